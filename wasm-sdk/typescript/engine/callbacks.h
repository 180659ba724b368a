/* The end of quickjs.c, whose types it needs: notices when a package swallows an exception of the author's callback.
 *
 * An exception is pending once it has left the last of the author's frames within an import of WebAssembly. It is no longer pending when
 * the package reports it: as it is, as another exception of the same call, or as a rejection. One that is still pending at the end of the
 * match's call fails that call, as an unhandled rejection does. Nothing here changes which code runs. */

/* The frame that was the newest when the innermost import began, and the instance that has called it. */
static JSStackFrame *callbacks_boundary;
static const void *callbacks_instance;

/* The first exception that is pending, and where the author's code had called the package. `caller` is only compared. */
static struct { bool is_set; JSValue thrown; JSStackFrame *caller; const uint8_t *pc; } pending;

/* What the glue has last thrown through WebAssembly, such as a `longjmp`. It may pass the author's frames on its way to its `setjmp`. */
static JSValue callbacks_unwound = JS_UNINITIALIZED;
static const void *callbacks_unwound_instance;

static JSFunctionBytecode *callbacks_bytecode(JSStackFrame *frame) {
    JSObject *function = JS_VALUE_GET_OBJ(frame->cur_func);
    return JS_IsObject(frame->cur_func) && js_class_has_bytecode(function->class_id) ? function->u.func.function_bytecode : NULL;
}

static bool callbacks_is_authors(JSContext *ctx, JSStackFrame *frame) {
    char name[1024];
    JSFunctionBytecode *function = callbacks_bytecode(frame);
    return function && rookery_is_authors(JS_AtomGetStr(ctx, name, sizeof(name), function->filename));
}

JSValue callbacks_call(JSContext *ctx, const void *instance, JSValueConst function, int argc, JSValueConst *argv) {
    JSStackFrame *outer = callbacks_boundary;
    const void *outer_instance = callbacks_instance;
    callbacks_boundary = ctx->rt->current_stack_frame, callbacks_instance = instance;
    JSValue result = call_borrowing(ctx, function, JS_UNDEFINED, argc, argv);
    callbacks_boundary = outer, callbacks_instance = outer_instance;
    return result;
}

void callbacks_unwinds(JSContext *ctx, const void *instance) {
    if (pending.is_set) return;
    callbacks_unwound_instance = instance;
    set_value(ctx, &callbacks_unwound, js_dup(ctx->rt->current_exception));
}

JSValue callbacks_throw_pending(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    if (!pending.is_set) return JS_UNDEFINED;
    pending.is_set = false;
    return JS_Throw(ctx, pending.thrown);
}

static no_inline void callbacks_reported(JSContext *ctx, JSValueConst thrown) {
    if (!pending.is_set || !js_same_value(ctx, thrown, pending.thrown)) return;
    pending.is_set = false;
    JS_FreeValue(ctx, pending.thrown);
}

static no_inline void callbacks_reaches(JSContext *ctx, JSStackFrame *frame) {
    if (pending.is_set && callbacks_is_authors(ctx, frame)) callbacks_reported(ctx, ctx->rt->current_exception);
}

/* An error that the package has made of the pending exception gets that as its `cause`, which has the author's line. */
static void callbacks_converted(JSContext *ctx, JSValueConst error) {
    bool takes_cause = JS_IsError(error) && error != pending.thrown && !find_own_property1(JS_VALUE_GET_OBJ(error), JS_ATOM_cause);
    if (takes_cause) JS_DefinePropertyValue(ctx, error, JS_ATOM_cause, js_dup(pending.thrown), JS_PROP_WRITABLE | JS_PROP_CONFIGURABLE);
    callbacks_reported(ctx, pending.thrown);
}

/* Whether an object has a string of its own under this name, which contains the text. */
static bool callbacks_says(JSContext *ctx, JSValueConst object, JSAtom name, const char *text) {
    JSProperty *value;
    JSShapeProperty *property = JS_IsObject(object) ? find_own_property(&value, JS_VALUE_GET_OBJ(object), name) : NULL;
    if (!property || (property->flags & JS_PROP_TMASK) != JS_PROP_NORMAL || !JS_IsString(value->u.value)) return false;
    const char *whole = JS_ToCString(ctx, value->u.value);
    bool has = whole && strstr(whole, text);
    JS_FreeCString(ctx, whole);
    return has;
}

/* Whether wasm-bindgen's glue has tried to call a callback that is undefined, as a misspelt one is. No frame is the author's then. */
static bool callbacks_is_missing(JSContext *ctx, JSStackFrame *frame, JSValueConst thrown) {
    if (!callbacks_says(ctx, thrown, JS_ATOM_message, "property 'call' of")) return false;
    while (frame && frame->prev_frame != callbacks_boundary) frame = frame->prev_frame;
    return frame && callbacks_says(ctx, frame->cur_func, JS_ATOM_name, "__wbg_call_");
}

/* After an `await` in a package, the author's frames are gone, and its async function stands for them. */
static bool callbacks_is_caller(JSContext *ctx, JSStackFrame *frame) {
    JSFunctionBytecode *function = callbacks_bytecode(frame);
    return function && (function->func_kind & JS_FUNC_ASYNC || callbacks_is_authors(ctx, frame));
}

static no_inline void callbacks_leaves(JSContext *ctx, JSStackFrame *frame) {
    JSValue thrown = ctx->rt->current_exception;
    JSStackFrame *caller = frame->prev_frame;
    if (pending.is_set) {
        while (caller && !callbacks_bytecode(caller)) caller = caller->prev_frame;
        if (caller && caller == pending.caller && caller->cur_pc == pending.pc) callbacks_converted(ctx, thrown);
    } else if (callbacks_boundary && (callbacks_is_authors(ctx, frame) || callbacks_is_missing(ctx, frame, thrown))) {
        if (thrown == callbacks_unwound && callbacks_instance == callbacks_unwound_instance) return;
        for (; caller && caller != callbacks_boundary; caller = caller->prev_frame)
            if (callbacks_is_authors(ctx, caller)) return;
        while (caller && !callbacks_is_caller(ctx, caller)) caller = caller->prev_frame;
        pending = (typeof(pending)){true, js_dup(thrown), caller, caller ? caller->cur_pc : NULL};
    }
}
