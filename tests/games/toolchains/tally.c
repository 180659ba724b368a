/* State on the heap, strings, a file that is missing, a `longjmp`, and a callback. */
#include <emscripten.h>
#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>

typedef struct entry { unsigned total; struct entry *before; } entry;

static entry *last;
static jmp_buf refused;

EM_JS(int, weigh, (const char *text), { return Module["weigh"](UTF8ToString(text)); });

__attribute__((noinline)) static void append(int number) {
    if (number % 5 == 0) longjmp(refused, 1);
    char text[32];
    snprintf(text, sizeof(text), "number %d", number);
    entry *next = malloc(sizeof(entry));
    *next = (entry){(last ? last->total : 0) * 31 + weigh(text), last};
    last = next;
}

EMSCRIPTEN_KEEPALIVE int add(int number) {
    if (fopen("missing", "r")) abort();
    if (setjmp(refused)) return -1;
    append(number);
    return last->total;
}

int main(void) { puts("ready"); }
