/* In QuickJS's parser: the order of the bytecode of `pattern = value`. QuickJS would jump over the pattern to the value and back, which
 * compiled code pays for as a loop. */

static void reverse_bytes(uint8_t *first, uint8_t *end) {
    for (uint8_t byte; first < --end; first++) byte = *first, *first = *end, *end = byte;
}

/* Parses `= value`, and moves its code before that of the pattern, which begins at `start` and has the labels from `first_label` on. */
static int parse_value_of_pattern(JSParseState *s, int start, int first_label) {
    JSFunctionDef *fd = s->cur_func;
    int middle = fd->byte_code.size;
    if (next_token(s)) return -1;
    emit_source_loc(s);
    if (js_parse_assign_expr(s)) return -1;
    if (dbuf_error(&fd->byte_code)) return JS_ThrowOutOfMemory(s->ctx), -1;
    int end = fd->byte_code.size;
    uint8_t *code = fd->byte_code.buf;
    reverse_bytes(code + start, code + middle);
    reverse_bytes(code + middle, code + end);
    reverse_bytes(code + start, code + end);
    /* The place of a label is after its instruction. */
    for (LabelSlot *label = fd->label_slots + first_label; label < fd->label_slots + fd->label_count; label++)
        if (label->pos > start) label->pos += label->pos <= middle ? end - middle : start - middle;
    fd->last_opcode_pos = -1;
    return true;
}
