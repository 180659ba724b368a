/* The exports of match.wit, which call the `Runner` of sdk/runner.ts, and the evaluation of a script before its image is taken
 * (node/runtime/src/wasm/preinit.rs). What a call throws is logged and becomes a trap, so the node undoes the call. */
#include <stdlib.h>
#include <string.h>

#define ROOKERY_EXPORTS
#define ROOKERY_LIBC
#include "engine.h"

/* Less than the stack that `build` links, so that there is room to make the error. */
#define STACK_BYTES (384 << 10)

#define METHODS(X) X(describe) X(start) X(join) X(leave) X(message) X(input) X(tick) X(timer) X(receive) X(answer) X(signal) X(resync) X(save) X(load)
#define AS_ID(name) method_##name,
#define AS_NAME(name) #name,
typedef enum { METHODS(AS_ID) METHODS_LEN } method;

JSContext *js;

/* The `Engine` of sdk/host.ts. */
static JSValue engine;
static JSValue runner, methods[METHODS_LEN];
static bool is_json;

/* The `Synced` of sdk/synced.ts and its method `settled`, if the script has a schema. */
static JSValue synced, settled;
static bool is_synced;

/* The `Backend` of sdk/backend.ts and its method `settled`, if the script uses the backend. */
static JSValue backend, backend_settled;
static bool has_backend;

/* Promises that were rejected in this call and have no handler. */
static JSValue *rejected;
static uint32_t rejected_len;

/* ---- Values ---- */

static JSValue text(rookery_bytes bytes) { return JS_NewStringLen(js, (const char *)bytes.at, bytes.len); }
static JSValue optional_text(rookery_option option) { return option.is_some ? text(option.value) : JS_UNDEFINED; }
static JSValue payload(rookery_bytes bytes) { return is_json ? text(bytes) : JS_NewUint8ArrayCopy(js, bytes.at, bytes.len); }
static JSValue number(uint32_t value) { return JS_NewUint32(js, value); }

/* Takes a text or bytes into the memory of the call. */
static rookery_bytes take_bytes(JSValue value) {
    rookery_writer copy = {0};
    size_t len;
    const void *at = JS_IsString(value) ? (const void *)JS_ToCStringLen(js, &len, value) : JS_GetUint8Array(js, &len, value);
    if (!at) __builtin_trap();
    rookery_put_bytes(&copy, rookery_bytes_of(at, len));
    if (JS_IsString(value)) JS_FreeCString(js, at);
    JS_FreeValue(js, value);
    return rookery_written(&copy);
}

_Noreturn void exports_fail(const char *explain, JSValue error) {
    /* An exception that a package has swallowed came first, and is the likely cause. */
    if (JS_IsException(callbacks_throw_pending(js, JS_UNDEFINED, 0, NULL))) error = JS_GetException(js);
    JSValue words = JS_Call(js, JS_GetPropertyStr(js, engine, explain), JS_UNDEFINED, 1, &error);
    /* Without memory, or before the SDK has run. */
    if (!JS_IsString(words)) words = JS_ToString(js, error);
    rookery_log(ROOKERY_ERROR, JS_IsString(words) ? take_bytes(words) : rookery_text("an error that cannot be shown"));
    __builtin_trap();
}

static _Noreturn void fail_with(JSValue error) { exports_fail("explain", error); }

static JSValue checked(JSValue value) {
    if (JS_IsException(value)) fail_with(JS_GetException(js));
    return value;
}

#define VALUES(...) sizeof((JSValue[]){__VA_ARGS__}) / sizeof(JSValue), (JSValue[]){__VA_ARGS__}

static JSValue list(int len, JSValue *values) {
    for (int i = 0; i < len; i++) checked(values[i]);
    return checked(JS_NewArrayFrom(js, len, values));
}

static JSValue pairs(rookery_pairs pairs) {
    JSValue *rows = rookery_scratch(pairs.len * sizeof(JSValue));
    for (uint32_t i = 0; i < pairs.len; i++) rows[i] = list(VALUES(text(pairs.at[i].name), text(pairs.at[i].value)));
    return list(pairs.len, rows);
}

static JSValue setup_of(const rookery_setup *setup) {
    JSValue *rows = rookery_scratch(setup->invited_len * sizeof(JSValue));
    for (uint32_t i = 0; i < setup->invited_len; i++) {
        const rookery_invitee *one = &setup->invited[i];
        rows[i] = list(VALUES(text(one->player_id), number(one->team), optional_text(one->party), text(one->properties)));
    }
    JSValue invited = list(setup->invited_len, rows);
    return list(VALUES(text(setup->match_id), optional_text(setup->name), payload(setup->params), invited, pairs(setup->extra)));
}

/* See declarations.h. Only an integer promises its digits, and the parser goes on whatever becomes of the warning. */
void rookery_large_number(const char *at, size_t len, JSValueConst reviver) {
    if (strspn(at, "-0123456789") < len) return;
    JSValue tell = JS_GetPropertyStr(js, engine, "largeInteger"), digits = JS_NewStringLen(js, at, len);
    if (JS_IsException(digits) || JS_IsException(JS_Call(js, tell, JS_UNDEFINED, VALUES(digits, reviver)))) JS_FreeValue(js, JS_GetException(js));
    JS_FreeValue(js, digits);
    JS_FreeValue(js, tell);
}

/* stringify(value): its JSON, or undefined if there is a doubt (declarations.h) or an error. A `toJSON` may call this again. */
static JSValue stringify(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    extern bool rookery_is_json_doubtful;
    bool was_doubtful = rookery_is_json_doubtful;
    rookery_is_json_doubtful = false;
    JSValue json = JS_JSONStringify(ctx, argv[0], JS_UNDEFINED, JS_UNDEFINED);
    if (JS_IsException(json) || rookery_is_json_doubtful) JS_FreeValue(ctx, JS_IsException(json) ? JS_GetException(ctx) : json), json = JS_UNDEFINED;
    rookery_is_json_doubtful = was_doubtful;
    return json;
}

/* ---- Promises ---- */

static void track(JSContext *ctx, JSValueConst promise, JSValueConst reason, bool is_handled, void *opaque) {
    if (!is_handled) {
        rejected = rookery_realloc(rejected, (rejected_len + 1) * sizeof(JSValue));
        rejected[rejected_len++] = JS_DupValue(ctx, promise);
        return;
    }
    for (uint32_t i = rejected_len; i--;) {
        if (JS_VALUE_GET_PTR(rejected[i]) != JS_VALUE_GET_PTR(promise)) continue;
        JS_FreeValue(ctx, rejected[i]);
        rejected[i] = rejected[--rejected_len];
        return;
    }
}

/* Runs all jobs. Throws what a package has swallowed, or the reason of a rejection that nobody has handled by then. */
static JSValue settle(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    JSContext *ran_in;
    int ran;
    while ((ran = JS_ExecutePendingJob(JS_GetRuntime(ctx), &ran_in)) > 0) {}
    if (ran < 0 || JS_IsException(callbacks_throw_pending(ctx, self, 0, NULL))) return JS_EXCEPTION;
    if (!rejected_len) return JS_UNDEFINED;
    JSValue reason = JS_PromiseResult(ctx, rejected[0]);
    while (rejected_len) JS_FreeValue(ctx, rejected[--rejected_len]);
    return JS_Throw(ctx, reason);
}

/* ---- Calls ---- */

static JSValue call(method which, int len, JSValue *arguments) {
    now_of_call = __builtin_nan("");
    seen_forget();
    for (int i = 0; i < len; i++) checked(arguments[i]);
    JSValue result = checked(JS_Call(js, methods[which], runner, len, arguments));
    for (int i = 0; i < len; i++) JS_FreeValue(js, arguments[i]);
    checked(settle(js, JS_UNDEFINED, 0, NULL));
    if (which == method_describe || which == method_save) return result;
    if (has_backend) checked(JS_Call(js, backend_settled, backend, 0, NULL));
    if (is_synced) checked(JS_Call(js, settled, synced, 0, NULL));
    return result;
}

static rookery_result verdict(JSValue refusal) { return JS_IsString(refusal) ? rookery_refuse(take_bytes(refusal)) : rookery_ok(); }

static uint32_t number_at(JSValueConst row, uint32_t index) {
    uint32_t value = 0;
    JS_ToUint32(js, &value, JS_GetPropertyUint32(js, row, index));
    return value;
}

static rookery_bytes text_at(JSValueConst row, uint32_t index) { return take_bytes(JS_GetPropertyUint32(js, row, index)); }

rookery_manifest match_describe(void) {
    JSValue row = call(method_describe, 0, NULL);
    uint32_t extra_len = number_at(row, 11);
    rookery_pair *extra = rookery_scratch(extra_len * sizeof(rookery_pair));
    for (uint32_t i = 0; i < extra_len; i++) extra[i] = (rookery_pair){text_at(row, 12 + 2 * i), text_at(row, 13 + 2 * i)};
    rookery_manifest manifest = {text_at(row, 0),   text_at(row, 1),   number_at(row, 2),  number_at(row, 3),
                                 number_at(row, 4), number_at(row, 5), number_at(row, 6),  number_at(row, 7),
                                 number_at(row, 8), number_at(row, 9), number_at(row, 10), {extra, extra_len}};
    JS_FreeValue(js, row);
    return manifest;
}

rookery_result match_start(const rookery_setup *setup) { return verdict(call(method_start, VALUES(setup_of(setup)))); }

rookery_result match_join(const rookery_player *player, rookery_bytes ctx) {
    JSValue team = player->has_team ? number(player->team) : JS_UNDEFINED;
    JSValue row = list(VALUES(number(player->seat), text(player->player_id), text(player->display_name), number(player->role), team,
                              pairs(player->extra)));
    return verdict(call(method_join, VALUES(row, payload(ctx))));
}

void match_leave(uint32_t seat, rookery_leave_reason reason) { call(method_leave, VALUES(number(seat), number(reason))); }

void match_message(uint32_t seat, uint32_t n, rookery_bytes data) {
    JSValue input = checked(input_records_read(js, data.at, data.len));
    if (JS_IsUndefined(input)) call(method_message, VALUES(number(seat), number(n), payload(data)));
    else call(method_input, VALUES(number(seat), number(n), input));
}

void match_tick(uint32_t elapsed_ms) { call(method_tick, VALUES(number(elapsed_ms))); }
void match_timer(uint32_t id) { call(method_timer, VALUES(number(id))); }
void match_receive(rookery_bytes sender, rookery_bytes data) { call(method_receive, VALUES(text(sender), payload(data))); }
void match_resync(uint32_t seat) { call(method_resync, VALUES(number(seat))); }
rookery_bytes match_save(void) { return take_bytes(call(method_save, 0, NULL)); }

/* The node asks a fresh instance what the places in this array are (node/runtime/src/wasm/stack.rs). */
static void name_places(rookery_bytes array) {
    rookery_log(ROOKERY_DEBUG, rookery_text(frames_chain(js)));
    uint32_t place = 0;
    for (uint32_t i = 0; i < array.len; i++) {
        if (array.at[i] >= '0' && array.at[i] <= '9') place = 10 * place + array.at[i] - '0';
        else if (place) rookery_log(ROOKERY_DEBUG, rookery_text(frames_place(js, place))), place = 0;
    }
}

void match_signal(rookery_bytes topic, rookery_bytes data) {
    static const char stack[] = "rookery.stack";
    if (topic.len == sizeof(stack) - 1 && !memcmp(topic.at, stack, topic.len)) name_places(data);
    else call(method_signal, VALUES(text(topic), text(data)));
}

void match_answer(uint32_t request, const rookery_outcome *outcome) {
    JSValue *rows = rookery_scratch(outcome->len * sizeof(JSValue));
    for (uint32_t i = 0; i < outcome->len; i++) {
        const rookery_entry *entry = &outcome->entries[i];
        rows[i] = list(VALUES(text(entry->key), payload(entry->data), text(entry->version)));
    }
    call(method_answer, VALUES(number(request), outcome->failed ? text(outcome->error) : list(outcome->len, rows)));
}

rookery_result match_load(const rookery_setup *setup, rookery_bytes saved_by, rookery_bytes state) {
    return verdict(call(method_load, VALUES(setup_of(setup), text(saved_by), payload(state))));
}

/* ---- Evaluation ---- */

static JSValue encode(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    size_t len;
    const char *at = JS_ToCStringLen(ctx, &len, argv[0]);
    if (!at) return JS_EXCEPTION;
    JSValue bytes = JS_NewUint8ArrayCopy(ctx, (const uint8_t *)at, len);
    JS_FreeCString(ctx, at);
    return bytes;
}

static JSValue decode(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    size_t len;
    const uint8_t *at = JS_GetUint8Array(ctx, &len, argv[0]);
    return at ? text(rookery_bytes_of(at, len)) : JS_EXCEPTION;
}

static JSValue is_proxy(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) { return JS_NewBool(ctx, JS_IsProxy(argv[0])); }

static JSValue set_clock(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    return JS_ToFloat64(ctx, &fixed_unix_ms, argv[0]) ? JS_EXCEPTION : JS_UNDEFINED;
}

ROOKERY_EXPORT("preinit_input") void *preinit_input(uint32_t len) { return rookery_malloc(len); }

ROOKERY_EXPORT("preinit_is_synced") uint32_t preinit_is_synced(void) { return is_synced; }

ROOKERY_EXPORT("preinit_has_backend") uint32_t preinit_has_backend(void) { return has_backend; }

ROOKERY_EXPORT("preinit_describe") const char *preinit_describe(void) { return compiled_describe(); }

/* A match copies each page that it writes to. Its first objects shall lie side by side, and not in the gaps that the parser has left all over
 * the heap. The allocator takes the smallest gap that fits, so large ones stay. */
static void fill_gaps(void) {
    size_t pages = __builtin_wasm_memory_size(0);
    for (int block = 0; block < 16384 && __builtin_wasm_memory_size(0) == pages; block++) {
        void *volatile kept = malloc(1);
        (void)kept;
    }
}

/* Evaluates the bundle's first module. Its default export is a function that returns the runner; that of tests returns none. */
ROOKERY_EXPORT("preinit") void preinit(const uint32_t *bundle) {
    JSRuntime *runtime = JS_NewRuntime();
    JS_SetMaxStackSize(runtime, STACK_BYTES);
    js = JS_NewContext(runtime);
    if (!js) __builtin_trap();
    compiled_prepare();
    engine = JS_NewObject(js);
    JS_SetPropertyStr(js, engine, "host", imports_object());
    JS_SetPropertyStr(js, engine, "wasm", webassembly_object());
    JS_SetPropertyStr(js, engine, "settle", JS_NewCFunction(js, settle, "settle", 0));
    JS_SetPropertyStr(js, engine, "encode", JS_NewCFunction(js, encode, "encode", 1));
    JS_SetPropertyStr(js, engine, "decode", JS_NewCFunction(js, decode, "decode", 1));
    JS_SetPropertyStr(js, engine, "stringify", JS_NewCFunction(js, stringify, "stringify", 1));
    JS_SetPropertyStr(js, engine, "setClock", JS_NewCFunction(js, set_clock, "setClock", 1));
    JS_SetPropertyStr(js, engine, "isProxy", JS_NewCFunction(js, is_proxy, "isProxy", 1));
    JS_SetPropertyStr(js, engine, "walk", JS_NewCFunction(js, state_walk, "walk", 4));
    JS_SetPropertyStr(js, engine, "atom", JS_NewCFunction(js, state_atom, "atom", 1));
    JS_SetPropertyStr(js, engine, "isNew", JS_NewCFunction(js, state_is_new, "isNew", 2));
    JS_SetPropertyStr(js, engine, "install", JS_NewCFunction(js, rows_install, "install", 3));
    JS_SetPropertyStr(js, engine, "adopt", JS_NewCFunction(js, rows_adopt, "adopt", 2));
    JS_SetPropertyStr(js, engine, "seeing", JS_NewCFunction(js, seen_install, "seeing", 3));
    JS_SetPropertyStr(js, engine, "packTree", JS_NewCFunction(js, tree_pack, "packTree", 4));
    JS_SetPropertyStr(js, engine, "unpackTree", JS_NewCFunction(js, tree_unpack, "unpackTree", 3));
    JS_SetPropertyStr(js, JS_GetGlobalObject(js), "rookeryEngine", JS_DupValue(js, engine));
    JS_SetHostPromiseRejectionTracker(runtime, track, NULL);

    JSValue loading = checked(JS_LoadModule(js, "", sources_open(bundle), JS_UNDEFINED));
    checked(settle(js, JS_UNDEFINED, 0, NULL));
    if (JS_PromiseState(js, loading) != JS_PROMISE_FULFILLED)
        fail_with(JS_NewString(js, "the script awaits something that does not happen while it is evaluated"));
    runner = checked(JS_Call(js, JS_GetPropertyStr(js, JS_PromiseResult(js, loading), "default"), JS_UNDEFINED, 0, NULL));
    if (JS_IsUndefined(runner)) return;

    static const char *const names[] = {METHODS(AS_NAME)};
    for (int i = 0; i < METHODS_LEN; i++) methods[i] = JS_GetPropertyStr(js, runner, names[i]);
    synced = JS_GetPropertyStr(js, runner, "synced");
    if ((is_synced = JS_IsObject(synced))) settled = JS_GetPropertyStr(js, synced, "settled");
    backend = JS_GetPropertyStr(js, runner, "backend");
    if ((has_backend = JS_IsObject(backend))) backend_settled = JS_GetPropertyStr(js, backend, "settled");
    JSValue inputs = JS_GetPropertyStr(js, runner, "inputs");
    if (JS_IsObject(inputs)) input_records_prepare(JS_GetPropertyStr(js, inputs, "records"));
    is_json = match_describe().codec == ROOKERY_JSON;
    rookery_call_is_over();
    is_in_match = true;
    /* A collection writes to every object, and so copies pages that matches could share. The first one comes as late as any other. */
    JS_RunGC(runtime);
    blocks_release(runtime);
    webassembly_wipe();
    fill_gaps();
    JSMemoryUsage usage;
    JS_ComputeMemoryUsage(runtime, &usage);
    JS_SetGCThreshold(runtime, usage.malloc_size * 3 / 2);
}
