/* What sdk/wasm.ts is built on: windows, and calls between JavaScript and the modules that wasm-sdk/typescript/packages has rewritten. */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "engine.h"

#define SLOTS_MAX 64
#define PAGE 4096
/* A call costs more in the sandbox than the conversion of a number. */
#define ALWAYS static inline __attribute__((always_inline))
#define EXPORT(name) __attribute__((export_name(name)))

typedef union { int32_t i; int64_t l; float f; double d; } slot;

/* A letter for each parameter, a colon, and one for each result. */
typedef struct { const char *letters; uint8_t params, results; } signature;

typedef void dispatcher(uint32_t entry, slot *slots);

/* A package knows the address of `slots`. One that `unwinds` reads `has_thrown` behind them (packages/src/unwinding.rs). */
typedef struct {
    slot slots[SLOTS_MAX];
    int32_t has_thrown;
    bool unwinds;
    struct { JSValue function; signature of; } *imports;
    bool has_memory;
} instance;

typedef struct { uint8_t instance; uint32_t entry; signature of; } callable;

/* Each has an element of the table, where a package's dispatcher takes its place. They differ so that the linker keeps them apart. */
#define PLACES(X) X(0) X(1) X(2) X(3) X(4) X(5) X(6) X(7) X(8) X(9) X(10) X(11) X(12) X(13) X(14) X(15)
#define AS_FUNCTION(n) static void vacant_##n(uint32_t entry, slot *slots) { slots[0].i = n; __builtin_trap(); }
#define AS_POINTER(n) vacant_##n,
PLACES(AS_FUNCTION)
static dispatcher *volatile const dispatchers[] = {PLACES(AS_POINTER)};
#define INSTANCES_MAX (sizeof(dispatchers) / sizeof(dispatchers[0]))

static instance *instances[INSTANCES_MAX];
static uint32_t instances_len;

static callable *callables;
static uint32_t callables_len;

/* Of instances that have a memory. */
static uint64_t calls;

/* The import whose answer is repeated (sdk/wasm-clock.ts). `of` is null whenever JavaScript has run since. */
static struct { instance *of; uint32_t which; int32_t argument; slot answer; bool is_wanted; } repeated;

/* ---- The build (node/runtime/src/wasm/preinit/packages.rs) ---- */

static uint32_t no_build(const char *question, uint32_t len, const void *bytes, uint32_t bytes_len) { __builtin_trap(); }

/* Returns the length of the answer. Asked nothing, it writes that answer to `bytes`. */
static uint32_t (*volatile const build)(const char *, uint32_t, const void *, uint32_t) = no_build;

/* The element of the table where the build puts itself. */
EXPORT("preinit_build") uint32_t preinit_build(void) { return (uint32_t)build; }

static bool has_asked;

static JSValue ask(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    size_t len, bytes_len = 0;
    const uint8_t *bytes = JS_IsUndefined(argv[1]) ? NULL : JS_GetUint8Array(ctx, &bytes_len, argv[1]);
    const char *question = JS_HasException(ctx) ? NULL : JS_ToCStringLen(ctx, &len, argv[0]);
    if (!question) return JS_EXCEPTION;
    has_asked = true;
    uint32_t answer_len = build(question, len, bytes, bytes_len);
    JS_FreeCString(ctx, question);
    char *answer = rookery_malloc(answer_len);
    build(NULL, 0, answer, answer_len);
    JSValue text = JS_NewStringLen(ctx, answer, answer_len);
    free(answer);
    return text;
}

static JSValue file(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    const char *name = JS_ToCString(ctx, argv[0]);
    if (!name) return JS_EXCEPTION;
    rookery_bytes found = sources_file(name);
    JS_FreeCString(ctx, name);
    if (!found.at) return JS_UNDEFINED;
    return JS_ToBool(ctx, argv[1]) ? JS_NewStringLen(ctx, (const char *)found.at, found.len) : JS_NewUint8ArrayCopy(ctx, found.at, found.len);
}

/* Puts a block of zeros at the head of a list. False without memory. */
static bool push_zeros(void ***list, size_t len) {
    void **volatile block = malloc(len);
    if (!block) return false;
    memset(block, 0, len);
    *block = *list;
    *list = block;
    return true;
}

/* Megabytes of base64 and of code have passed through the heap. Zeros are left out of a component. */
void webassembly_wipe(void) {
    sources_wipe_files();
    if (!has_asked) return;
    enum { PIECE = 4 * PAGE, HEADER = 16 };
    void **pieces = NULL, **runs = NULL;
    for (size_t pages = __builtin_wasm_memory_size(0); __builtin_wasm_memory_size(0) == pages && push_zeros(&pieces, PIECE);) {}
    /* Adjacent pieces are taken again as one block, which also wipes the allocator's headers between them. */
    for (size_t len = 0; pieces;) {
        void **piece = pieces;
        pieces = *piece;
        bool is_first = (uintptr_t)pieces + PIECE + HEADER != (uintptr_t)piece;
        free(piece);
        len += PIECE + HEADER;
        if (is_first) push_zeros(&runs, len - HEADER), len = 0;
    }
    for (void **run; (run = runs); free(run)) runs = *run;
}

/* ---- Windows ---- */

/* Copies from `from`, or zeros without one. A match copies each page that it writes to, so those that are right already are only read. */
static void fill(uint8_t *to, const uint8_t *from, size_t len) {
    static uint8_t zeros[PAGE];
    for (size_t at = 0; at < len; at += PAGE) {
        size_t part = len - at < PAGE ? len - at : PAGE;
        const uint8_t *wanted = from ? from + at : zeros;
        uint64_t differs = 0;
        for (size_t word = 0; word < part / 8; word++) differs |= ((const uint64_t *)(to + at))[word] ^ ((const uint64_t *)wanted)[word];
        if (differs) memcpy(to + at, wanted, part);
    }
}

static uint32_t number(JSValueConst value) {
    uint32_t whole = 0;
    JS_ToUint32(js, &whole, value);
    return whole;
}

/* Moves the window at an address, with its size, to a block of a new size. Returns its address, or 0 without memory. */
static JSValue move_window(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    uint8_t *old = (uint8_t *)number(argv[0]);
    size_t used = number(argv[1]), capacity = number(argv[2]), fresh_at = __builtin_wasm_memory_size(0) << 16;
    uint8_t *volatile moved = malloc(capacity);
    if (moved) {
        fill(moved, old, used);
        /* What the memory has just grown by is zero. Even reading it would map its pages, and each image would then compare them. */
        size_t from = (size_t)moved + used, end = (size_t)moved + capacity;
        if (from < fresh_at) fill(moved + used, NULL, (end < fresh_at ? end : fresh_at) - from);
        fill(old, NULL, used);
        free(old);
    }
    return JS_NewUint32(ctx, (uint32_t)moved);
}

static JSValue buffer(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    return JS_NewArrayBuffer(ctx, (uint8_t *)number(argv[0]), number(argv[1]), 0, NULL, NULL, false);
}

static JSValue detach(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    JS_DetachArrayBuffer(ctx, argv[0]);
    return JS_UNDEFINED;
}

/* ---- Values ---- */

/* The text is kept. */
static signature signature_of(JSValueConst text) {
    const char *letters = JS_ToCString(js, text);
    if (!letters) __builtin_trap();
    size_t params = strcspn(letters, ":");
    return (signature){letters, params, strlen(letters) - params - 1};
}

/* The values of the handles in the running calls (packages/src/references.rs). Handle 0 is null, and handle 1 the first of these. */
static JSValue *references;
static uint32_t references_len, references_capacity;

static __attribute__((noinline)) int32_t handle_of(JSValueConst value) {
    if (JS_IsNull(value)) return 0;
    if (references_len == references_capacity) {
        references_capacity = 2 * references_capacity + 64;
        references = rookery_realloc(references, references_capacity * sizeof(JSValue));
    }
    references[references_len++] = JS_DupValue(js, value);
    return references_len;
}

/* Handles and numbers have one type, so a stray index in an indirect call can pass off any number as a handle. */
static __attribute__((noinline)) JSValue referenced(uint32_t handle) {
    if (handle > references_len) exports_fail("explainThrough", JS_NewRangeError(js, "a reference of WebAssembly is out of bounds"));
    return handle ? JS_DupValue(js, references[handle - 1]) : JS_NULL;
}

static __attribute__((noinline)) bool convert(char letter, JSValueConst value, slot *to) {
    if (letter == 'l') return !JS_ToBigInt64(js, &to->l, value);
    if (letter == 'i') return !JS_ToInt32(js, &to->i, value);
    if (letter == 'r') return to->i = handle_of(value), true;
    double number;
    if (JS_ToFloat64(js, &number, value)) return false;
    if (letter == 'f') to->f = number;
    else to->d = number;
    return true;
}

/* False after it has thrown. */
ALWAYS bool to_slot(char letter, JSValueConst value, slot *to) {
    int tag = JS_VALUE_GET_TAG(value);
    bool is_int = tag == JS_TAG_INT || tag == JS_TAG_BOOL;
    if (letter == 'i' && is_int) return to->i = JS_VALUE_GET_INT(value), true;
    if ((letter != 'f' && letter != 'd') || !(is_int || JS_TAG_IS_FLOAT64(tag))) return convert(letter, value, to);
    double number = is_int ? JS_VALUE_GET_INT(value) : JS_VALUE_GET_FLOAT64(value);
    if (letter == 'f') to->f = number;
    else to->d = number;
    return true;
}

ALWAYS JSValue of_slot(char letter, slot from) {
    if (letter == 'i') return JS_NewInt32(js, from.i);
    if (letter == 'r') return referenced(from.i);
    if (letter == 'l') return JS_NewBigInt64(js, from.l);
    double number = letter == 'f' ? from.f : from.d;
    int32_t whole = __builtin_wasm_trunc_saturate_s_i32_f64(number);
    return (slot){.d = whole}.l == (slot){.d = number}.l ? JS_NewInt32(js, whole) : JS_NewFloat64(js, number);
}

/* ---- Calls of a package ---- */

static inline JSValue dispatch(JSContext *ctx, callable it, JSValueConst *argv) {
    slot slots[SLOTS_MAX];
    for (int i = 0; i < it.of.params; i++)
        if (!to_slot(it.of.letters[i], argv[i], &slots[i])) return JS_EXCEPTION;
    calls += instances[it.instance]->has_memory;
    dispatchers[it.instance](it.entry, slots);
    repeated.of = NULL;
    if (instances[it.instance]->has_thrown) return instances[it.instance]->has_thrown = false, JS_EXCEPTION;
    const char *results = it.of.letters + it.of.params + 1;
    if (it.of.results < 2) return it.of.results ? of_slot(*results, slots[0]) : JS_UNDEFINED;
    JSValue all = JS_NewArray(ctx);
    for (int i = 0; i < it.of.results && !JS_IsException(all); i++) JS_SetPropertyUint32(ctx, all, i, of_slot(results[i], slots[i]));
    return all;
}

/* QuickJS fills `argv` up to the function's length with undefined. */
static JSValue call(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv, int which) {
    uint32_t outer = references_len;
    JSValue result = dispatch(ctx, callables[which], argv);
    while (references_len > outer) JS_FreeValue(ctx, references[--references_len]);
    return result;
}

/* The function for an instance's entry, with its signature. */
static JSValue function(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    if (callables_len > INT16_MAX) return JS_ThrowRangeError(ctx, "a script can use %d functions of WebAssembly at most", INT16_MAX);
    if (callables_len % 256 == 0) callables = rookery_realloc(callables, (callables_len + 256) * sizeof(callable));
    callable *it = &callables[callables_len];
    *it = (callable){number(argv[0]), number(argv[1]), signature_of(argv[2])};
    return JS_NewCFunctionMagic(ctx, call, "WebAssembly", it->of.params, JS_CFUNC_generic_magic, callables_len++);
}

/* Tells an instance the address and the size of its window. */
static JSValue place(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    uint32_t which = number(argv[0]);
    slot *slots = instances[which]->slots;
    slots[0].i = number(argv[1]);
    slots[1].i = number(argv[2]);
    dispatchers[which](0, slots);
    return JS_UNDEFINED;
}

static JSValue count_calls(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) { return JS_NewNumber(ctx, calls); }

/* ---- Calls of JavaScript ---- */

/* Takes whether it has a memory, whether it unwinds, and then the functions that it imports and their signatures, in turn. Returns its
 * number and its element of the table, or undefined if there are too many. */
static JSValue add_instance(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    if (instances_len == INSTANCES_MAX) return JS_UNDEFINED;
    instance *it = instances[instances_len] = rookery_malloc(sizeof(instance));
    *it = (instance){.imports = rookery_malloc(argc / 2 * sizeof(*it->imports)), .has_memory = JS_ToBool(ctx, argv[0])};
    it->unwinds = JS_ToBool(ctx, argv[1]);
    for (int i = 0; i < (argc - 2) / 2; i++) {
        it->imports[i].function = JS_DupValue(ctx, argv[2 + 2 * i]);
        it->imports[i].of = signature_of(argv[3 + 2 * i]);
    }
    JSValue both[] = {JS_NewUint32(ctx, instances_len), JS_NewUint32(ctx, (uint32_t)dispatchers[instances_len])};
    instances_len++;
    return JS_NewArrayFrom(ctx, 2, both);
}

/* False after it has thrown. A conversion may run JavaScript that uses the slots, so they are written last. */
static __attribute__((noinline)) bool to_slots(signature of, JSValueConst list, slot *to) {
    slot results[of.results];
    for (int i = 0; i < of.results; i++) {
        JSValue one = JS_GetPropertyUint32(js, list, i);
        bool is_well = !JS_IsException(one) && convert(of.letters[of.params + 1 + i], one, &results[i]);
        JS_FreeValue(js, one);
        if (!is_well) return false;
    }
    memcpy(to, results, sizeof(results));
    return true;
}

/* Unless the package unwinds, what is thrown here ends the call of the match. */
ALWAYS void call_import(instance *it, uint32_t which) {
    signature of = it->imports[which].of;
    JSValue arguments[of.params + 2];
    int32_t first = it->slots[0].i;
    bool are_counted = false;
    repeated.of = NULL;
    for (int i = 0; i < of.params; i++) {
        arguments[i] = of_slot(of.letters[i], it->slots[i]);
        are_counted |= JS_VALUE_HAS_REF_COUNT(arguments[i]);
    }
    JSValue result = callbacks_call(js, it, it->imports[which].function, of.params, arguments);
    for (int i = 0; are_counted && i < of.params; i++) JS_FreeValue(js, arguments[i]);
    bool is_well = !JS_IsException(result);
    if (is_well && of.results) is_well = of.results == 1 ? to_slot(of.letters[of.params + 1], result, it->slots) : to_slots(of, result, it->slots);
    if (!is_well && !it->unwinds) exports_fail("explainThrough", JS_GetException(js));
    if (JS_VALUE_HAS_REF_COUNT(result)) JS_FreeValue(js, result);
    if (!is_well) callbacks_unwinds(js, it), it->has_thrown = true;
    if (repeated.is_wanted) repeated = (typeof(repeated)){it, which, first, it->slots[0]};
}

EXPORT("package_import") void package_import(instance *it, uint32_t which) {
    if (it == repeated.of && which == repeated.which && it->slots[0].i == repeated.argument) it->slots[0] = repeated.answer;
    else call_import(it, which);
}

static JSValue repeat_answer(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    repeated.is_wanted = true;
    return JS_UNDEFINED;
}

static JSValue trap(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) { exports_fail("explainThrough", argv[0]); }

/* After a package has trapped in the build, the frames of JavaScript are still there. */
EXPORT("preinit_trapped") void preinit_trapped(void) { exports_fail("explainTrap", JS_UNDEFINED); }

JSValue webassembly_object(void) {
    static const JSCFunctionListEntry functions[] = {
        JS_CFUNC_DEF("ask", 2, ask),           JS_CFUNC_DEF("file", 2, file),         JS_CFUNC_DEF("moveWindow", 3, move_window),
        JS_CFUNC_DEF("buffer", 2, buffer),     JS_CFUNC_DEF("detach", 1, detach),     JS_CFUNC_DEF("addInstance", 2, add_instance),
        JS_CFUNC_DEF("function", 3, function), JS_CFUNC_DEF("place", 3, place),       JS_CFUNC_DEF("calls", 0, count_calls),
        JS_CFUNC_DEF("throwSwallowed", 0, callbacks_throw_pending), JS_CFUNC_DEF("trap", 1, trap),
        JS_CFUNC_DEF("repeatAnswer", 0, repeat_answer),
    };
    JSValue all = JS_NewObject(js);
    JS_SetPropertyFunctionList(js, all, functions, sizeof(functions) / sizeof(functions[0]));
    return all;
}
