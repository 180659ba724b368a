/* The end of quickjs.c, whose types it needs: notices when a package swallows an exception of the author's callback.
 *
 * An exception is pending once it has left the last of the author's frames within an import of WebAssembly. It is no longer pending when
 * the package reports it: as it is, as another exception of the same call, or as a rejection. One that is still pending at the end of the
 * match's call fails that call, as an unhandled rejection does. Nothing here changes which code runs. */

/* The frame that was the newest when the innermost import began. */
static JSStackFrame *callbacks_boundary;

/* The first exception that is pending, and where the author's code had called the package. `caller` is only compared. */
static struct { bool is_set; JSValue thrown; JSStackFrame *caller; const uint8_t *pc; } pending;

/* What the glue has last thrown through WebAssembly, such as a `longjmp`. It may pass the author's frames on its way to its `setjmp`. */
static JSValue callbacks_unwound = JS_UNINITIALIZED;

static JSFunctionBytecode *callbacks_bytecode(JSStackFrame *frame) {
    JSObject *function = JS_VALUE_GET_OBJ(frame->cur_func);
    return JS_IsObject(frame->cur_func) && js_class_has_bytecode(function->class_id) ? function->u.func.function_bytecode : NULL;
}

static bool callbacks_is_authors(JSContext *ctx, JSStackFrame *frame) {
    char name[1024];
    JSFunctionBytecode *function = callbacks_bytecode(frame);
    return function && rookery_is_authors(JS_AtomGetStr(ctx, name, sizeof(name), function->filename));
}

JSValue callbacks_call(JSContext *ctx, JSValueConst function, int argc, JSValueConst *argv) {
    JSStackFrame *outer = callbacks_boundary;
    callbacks_boundary = ctx->rt->current_stack_frame;
    JSValue result = JS_Call(ctx, function, JS_UNDEFINED, argc, argv);
    callbacks_boundary = outer;
    return result;
}

void callbacks_unwinds(JSContext *ctx) {
    if (!pending.is_set) set_value(ctx, &callbacks_unwound, js_dup(ctx->rt->current_exception));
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

static no_inline void callbacks_leaves(JSContext *ctx, JSStackFrame *frame) {
    JSValue thrown = ctx->rt->current_exception;
    JSStackFrame *caller = frame->prev_frame;
    if (pending.is_set) {
        while (caller && !callbacks_bytecode(caller)) caller = caller->prev_frame;
        if (caller && caller == pending.caller && caller->cur_pc == pending.pc) callbacks_converted(ctx, thrown);
    } else if (callbacks_boundary && thrown != callbacks_unwound && callbacks_is_authors(ctx, frame)) {
        for (; caller && caller != callbacks_boundary; caller = caller->prev_frame)
            if (callbacks_is_authors(ctx, caller)) return;
        while (caller && !callbacks_is_authors(ctx, caller)) caller = caller->prev_frame;
        pending = (typeof(pending)){true, js_dup(thrown), caller, caller ? caller->cur_pc : NULL};
    }
}
