/* The end of quickjs.c, whose types it needs: what the node is told about frames (runtime/src/wasm/stack.rs).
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

/* Empty for code that `eval` has made. */
const char *frames_place(JSContext *ctx, uint32_t place) {
    const uint8_t *pc = (const uint8_t *)place;
    JSFunctionBytecode *function = frames_function(ctx->rt, pc);
    if (!function) return "";
    int column, line = find_line_num(ctx, function, pc - function->byte_code_buf - 1, &column);
    int first_line = function->line_num, first_column = function->col_num;
    const char *module = JS_AtomToCString(ctx, function->filename);
    const char *name = function->func_name ? JS_AtomToCString(ctx, function->func_name) : NULL;
    rookery_original_place(module, &line, &column);
    rookery_original_place(module, &first_line, &first_column);
    snprintf(frames_line, sizeof(frames_line), "%s\t%d\t%d\t%d\t%s", module, first_line, line, column, name && *name ? name : "<anonymous>");
    JS_FreeCString(ctx, module);
    JS_FreeCString(ctx, name);
    return frames_line;
}
