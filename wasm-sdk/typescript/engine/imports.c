/* The imports of match.wit, state.wit and backend.wit as functions of JavaScript. A wrong argument throws, so that the author sees the line. */
#include <string.h>

#include "engine.h"

/* A script without a backend never calls it, and its component has a trap in its place. */
__attribute__((import_module("rookery:backend/requests@1.0.0"), import_name("ask")))
void rookery_backend_ask(uint32_t request, const void *json, uint32_t len);

/* Arguments: u a whole number, s a text, p a text or bytes; in capitals, or undefined. */
#define IMPORTS(X) \
    X(send, "uup") X(sendToSome, "pp") X(publish, "UsP") X(kick, "us") X(addBot, "s") X(setJoinable, "u") X(finish, "p") \
    X(now, "") X(unix, "") X(setTimer, "uu") X(cancelTimer, "u") X(bits, "") X(below, "u") X(unit, "") X(log, "us") \
    X(tell, "usp") X(transfer, "uusp") X(say, "ss") X(claim, "us") X(release, "s") \
    X(read, "uSss") X(write, "uSssPS") X(scan, "uSssu") X(readContent, "uss") X(openBackfill, "u") X(closeBackfill, "") \
    X(ask, "us")
#define ARGUMENTS_MAX 6

#define AS_ID(name, arguments) import_##name,
#define AS_ROW(name, arguments) {#name, arguments},
typedef enum { IMPORTS(AS_ID) } import;
static const struct { const char *name, *arguments; } imports[] = {IMPORTS(AS_ROW)};

typedef struct { uint32_t number; rookery_option bytes; bool is_text; } argument;

/* False after it has thrown. */
static bool convert(const char *function, char kind, JSValueConst value, argument *to) {
    *to = (argument){0};
    if (kind < 'a' && JS_IsUndefined(value)) return true;
    kind |= 0x20;
    to->bytes.is_some = true;
    size_t len = 0;
    double number;
    if (kind == 'u') {
        if (JS_IsNumber(value) && !JS_ToFloat64(js, &number, value) && number >= 0 && number <= UINT32_MAX && (to->number = number) == number)
            return true;
    } else if (JS_IsString(value)) {
        const char *text = JS_ToCStringLen(js, &len, value);
        to->bytes.value = rookery_bytes_of(text, len);
        return to->is_text = text != NULL;
    } else if (kind == 'p' && JS_GetTypedArrayType(value) == JS_TYPED_ARRAY_UINT8) {
        const uint8_t *bytes = JS_GetUint8Array(js, &len, value);
        to->bytes.value = rookery_bytes_of(bytes, len);
        return bytes != NULL;
    }
    const char *given = JS_ToCString(js, value);
    const char *wanted = kind == 'u' ? "a whole number from 0 to 4294967295" : kind == 's' ? "a string" : "a Uint8Array or a string";
    JS_ThrowTypeError(js, "%s takes %s, not %.60s", function, wanted, given ? given : "this");
    JS_FreeCString(js, given);
    return false;
}

double now_of_call;

#define NUMBER(i) a[i].number
#define BYTES(i) a[i].bytes.value
#define OPTION(i) a[i].bytes

static JSValue perform(import which, const argument *a) {
    uint32_t seat;
    switch (which) {
    case import_send: rookery_send((rookery_audience){NUMBER(0), NUMBER(1), 0}, BYTES(2)); break;
    case import_sendToSome: rookery_send(rookery_seats((const uint32_t *)BYTES(0).at, BYTES(0).len / 4), BYTES(1)); break;
    case import_publish:
        if (OPTION(0).is_some) rookery_publish_to(NUMBER(0), BYTES(1), OPTION(2));
        else rookery_publish(BYTES(1), OPTION(2));
        break;
    case import_kick: rookery_kick(NUMBER(0), BYTES(1)); break;
    case import_addBot: return rookery_add_bot(BYTES(0), &seat) ? JS_NewUint32(js, seat) : JS_UNDEFINED;
    case import_setJoinable: rookery_set_joinable(NUMBER(0)); break;
    case import_finish: rookery_finish(BYTES(0)); break;
    case import_now:
        if (!is_in_match || now_of_call != now_of_call) now_of_call = rookery_now();
        return JS_NewNumber(js, now_of_call);
    case import_unix: return JS_NewNumber(js, rookery_unix());
    case import_setTimer: rookery_set_timer(NUMBER(0), NUMBER(1)); break;
    case import_cancelTimer: rookery_cancel_timer(NUMBER(0)); break;
    case import_bits: return JS_NewBigUint64(js, rookery_random_bits());
    case import_below: return JS_NewUint32(js, rookery_random_below(NUMBER(0)));
    case import_unit: return JS_NewFloat64(js, rookery_random_unit());
    case import_log: rookery_log(NUMBER(0), BYTES(1)); break;
    case import_tell: rookery_tell(NUMBER(0), BYTES(1), BYTES(2)); break;
    case import_transfer: rookery_transfer(NUMBER(0), NUMBER(1), BYTES(2), BYTES(3)); break;
    case import_say: rookery_say(BYTES(0), BYTES(1)); break;
    case import_claim: rookery_claim(NUMBER(0), BYTES(1)); break;
    case import_release: rookery_release(BYTES(0)); break;
    case import_read: rookery_storage_read(NUMBER(0), OPTION(1), BYTES(2), BYTES(3)); break;
    case import_write: rookery_storage_write(NUMBER(0), OPTION(1), BYTES(2), BYTES(3), OPTION(4), OPTION(5)); break;
    case import_scan: rookery_storage_scan(NUMBER(0), OPTION(1), BYTES(2), BYTES(3), NUMBER(4)); break;
    case import_readContent: rookery_content_read(NUMBER(0), BYTES(1), BYTES(2)); break;
    case import_openBackfill: rookery_backfill_open(NUMBER(0)); break;
    case import_closeBackfill: rookery_backfill_close(); break;
    case import_ask: rookery_backend_ask(NUMBER(0), BYTES(1).at, BYTES(1).len); break;
    }
    return JS_UNDEFINED;
}

/* QuickJS fills `argv` up to the function's length with undefined. */
static JSValue call(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv, int which) {
    argument arguments[ARGUMENTS_MAX];
    const char *kinds = imports[which].arguments;
    int len = 0;
    while (kinds[len] && convert(imports[which].name, kinds[len], argv[len], &arguments[len])) len++;
    JSValue result = kinds[len] ? JS_EXCEPTION : perform(which, arguments);
    while (len--)
        if (arguments[len].is_text) JS_FreeCString(ctx, (const char *)arguments[len].bytes.value.at);
    return result;
}

/* Names and values in turn. */
static JSValue set_label(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    rookery_bytes *texts = rookery_scratch(argc * sizeof(rookery_bytes));
    argument text;
    int len = 0;
    while (len < argc && convert("setLabel", 's', argv[len], &text)) texts[len++] = text.bytes.value;
    bool is_whole = len == argc;
    if (is_whole) rookery_set_label((const rookery_pair *)texts, len / 2);
    while (len--) JS_FreeCString(ctx, (const char *)texts[len].at);
    return is_whole ? JS_UNDEFINED : JS_EXCEPTION;
}

static JSValue seen_at(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) { return JS_NewNumber(ctx, seen_at_ms()); }

/* A table, a number or a text as its key, and a time. */
static JSValue past(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    uint32_t table, word;
    double at_ms;
    size_t len = sizeof(word);
    const char *text = NULL;
    if (JS_ToUint32(ctx, &table, argv[0]) || JS_ToFloat64(ctx, &at_ms, argv[2])) return JS_EXCEPTION;
    if (JS_IsString(argv[1]) ? !(text = JS_ToCStringLen(ctx, &len, argv[1])) : JS_ToUint32(ctx, &word, argv[1])) return JS_EXCEPTION;
    struct { double *at; uint32_t len; } list;
    rookery_state_past(table, text ? text : (const char *)&word, len, at_ms, &list);
    if (text) JS_FreeCString(ctx, text);
    JSValue values = JS_NewArray(ctx);
    for (uint32_t i = 0; i < list.len && !JS_IsException(values); i++) JS_SetPropertyUint32(ctx, values, i, JS_NewNumber(ctx, list.at[i]));
    return values;
}

JSValue imports_object(void) {
    JSValue host = JS_NewObject(js);
    for (unsigned i = 0; i < sizeof(imports) / sizeof(imports[0]); i++) {
        JSValue function = JS_NewCFunctionMagic(js, call, imports[i].name, strlen(imports[i].arguments), JS_CFUNC_generic_magic, i);
        JS_SetPropertyStr(js, host, imports[i].name, function);
    }
    JS_SetPropertyStr(js, host, "setLabel", JS_NewCFunction(js, set_label, "setLabel", 0));
    JS_SetPropertyStr(js, host, "seenAt", JS_NewCFunction(js, seen_at, "seenAt", 0));
    JS_SetPropertyStr(js, host, "past", JS_NewCFunction(js, past, "past", 3));
    return host;
}
