/* The end of quickjs.c, whose types it needs: what the node is told about frames (node/runtime/src/wasm/stack.rs).
 * The place of a frame is its pointer into the bytecode, which lies at the same address in all instances of a script. */

static char frames_line[1024];

const char *frames_chain(JSContext *ctx) {
    snprintf(frames_line, sizeof(frames_line), "%zu %zu %zu", (size_t)&ctx->rt->current_stack_frame, offsetof(JSStackFrame, prev_frame),
             offsetof(JSStackFrame, cur_pc));
    return frames_line;
}

static JSFunctionBytecode *frames_function(JSRuntime *runtime, const uint8_t *pc) {
    struct list_head *link;
    list_for_each(link, &runtime->gc_obj_list) {
        JSGCObjectHeader *header = list_entry(link, JSGCObjectHeader, link);
        if (JS_GC_TYPE(header) != JS_GC_OBJ_TYPE_FUNCTION_BYTECODE) continue;
        JSFunctionBytecode *function = (JSFunctionBytecode *)header;
        if (function->byte_code_buf < pc && pc <= function->byte_code_buf + function->byte_code_len) return function;
    }
    return NULL;
}

/* The name of one of the function's objects, which is all that a method has. */
static const char *frames_object_name(JSContext *ctx, JSFunctionBytecode *function) {
    struct list_head *link;
    list_for_each(link, &ctx->rt->gc_obj_list) {
        JSGCObjectHeader *header = list_entry(link, JSGCObjectHeader, link);
        JSObject *object = (JSObject *)header;
        if (JS_GC_TYPE(header) == JS_GC_OBJ_TYPE_JS_OBJECT && js_class_has_bytecode(object->class_id) &&
            object->u.func.function_bytecode == function)
            return get_func_name(ctx, JS_MKPTR(JS_TAG_OBJECT, object));
    }
    return NULL;
}

/* What a function that begins at this place is assigned to, as in `Body.update = function`. Returns its length. */
static int frames_assigned_name(const char *code, int line, int column, const char **name) {
    const char *end = code;
    while (end && --line > 0) end = (end = strchr(end, '\n')) ? end + 1 : NULL;
    if (!end || column < 1) return 0;
    end += strnlen(end, column - 1);
    if (end - code < 3 || (strncmp(end - 3, " = ", 3) && strncmp(end - 2, ": ", 2))) return 0;
    end -= end[-2] == '=' ? 3 : 2;
    for (*name = end; *name > code && ((*name)[-1] == '.' || lre_js_is_ident_next((*name)[-1] & 127));) --*name;
    return end - *name;
}

/* Empty for code that `eval` has made. */
const char *frames_place(JSContext *ctx, uint32_t place) {
    const uint8_t *pc = (const uint8_t *)place;
    JSFunctionBytecode *function = frames_function(ctx->rt, pc);
    if (!function) return "";
    int column, line = find_line_num(ctx, function, pc - function->byte_code_buf - 1, &column);
    int first_line = function->line_num, first_column = function->col_num;
    const char *module = JS_AtomToCString(ctx, function->filename);
    const char *own = function->func_name ? JS_AtomToCString(ctx, function->func_name) : frames_object_name(ctx, function);
    const char *name = own;
    int len = own && *own ? strlen(own) : frames_assigned_name(rookery_code(module), first_line, first_column, &name);
    if (!len) len = strlen(name = "<anonymous>");
    rookery_original_place(module, &line, &column);
    rookery_original_place(module, &first_line, &first_column);
    snprintf(frames_line, sizeof(frames_line), "%s\t%d\t%d\t%d\t%.*s", module, first_line, line, column, len, name);
    JS_FreeCString(ctx, module);
    JS_FreeCString(ctx, own);
    return frames_line;
}
