/* The end of quickjs.c, whose types it needs: the error of `object.method()` names a method that is missing. */

/* Whether the value on top of the stack at `pc` is what the call that ends at `end` calls. All ways there have the same depth of stack. */
static bool callee_is_called(const uint8_t *pc, const uint8_t *end) {
    for (int depth = 0; pc < end;) {
        const JSOpCode *info = &short_opcode_info(*pc);
        if (pc + info->size == end) return (*pc == OP_call_method || *pc == OP_tail_call_method) && get_u16(pc + 1) == depth;
        depth -= info->n_pop;
        if (info->fmt == OP_FMT_npop || info->fmt == OP_FMT_npop_u16) depth -= get_u16(pc + 1);
        if (info->fmt == OP_FMT_npopx) depth -= *pc - OP_call0;
        int jump = *pc == OP_goto ? get_i32(pc + 1) : *pc == OP_goto16 ? get_i16(pc + 1) : *pc == OP_goto8 ? get_i8(pc + 1) : info->size - 1;
        if (depth < 0 || jump < 0) return false;
        depth += info->n_push;
        pc += 1 + jump;
    }
    return false;
}

static no_inline JSValue rookery_not_a_function(JSContext *ctx) {
    JSStackFrame *frame = ctx->rt->current_stack_frame;
    JSFunctionBytecode *function = frame && frame->cur_pc ? JS_GetFunctionBytecode(frame->cur_func) : NULL;
    JSAtom name = JS_ATOM_NULL;
    if (function && frame->cur_pc <= function->byte_code_buf + function->byte_code_len)
        for (const uint8_t *pc = function->byte_code_buf; pc < frame->cur_pc; pc += short_opcode_info(*pc).size)
            if (*pc == OP_get_field2 && callee_is_called(pc + 5, frame->cur_pc)) name = get_u32(pc + 1);
    return name == JS_ATOM_NULL ? JS_ThrowTypeErrorNotAFunction(ctx) : JS_ThrowTypeErrorAtom(ctx, "%s is not a function", name);
}
