/* Bytecode for the ways out of a block or a loop that QuickJS gets wrong. corrections.sh has its parser call these functions. */

static void emit_iterator_close(JSParseState *s, bool is_async, bool preserve_completion);

/* A closure shares a variable's slot in the frame until the scope is left. An exception or a `return` skips the code that leaves it, and
 * after `catch` or `finally` the function may enter it again. So both begin by leaving each scope of their `try`, from the `first` on.
 * That takes no instruction for a variable that no closure captures. */
static void leave_scopes_since(JSParseState *s, int first) {
    for (int scope = first; scope < s->cur_func->scope_count; scope++) {
        emit_op(s, OP_leave_scope);
        emit_u16(s, scope);
    }
}

/* In `a: b: for (…)` both labels are the loop's. */
static bool has_label(const BlockEnv *loop, JSAtom name) {
    while (loop->label_name != name && loop->prev && loop->prev->is_before_label) loop = loop->prev;
    return loop->label_name == name;
}

/* An exception that leaves `for await` must wait for the iterator's `return`, and must not call it if the iterator itself has failed. The
 * interpreter's unwinding can do neither, so the loop gets a handler in bytecode. */
typedef struct {
    int handler;
    /* A hidden variable, which is false while the loop waits for the iterator. */
    int is_in_round;
} AsyncLoop;

/* Replaces the mark that `for_await_of_start` has pushed for the unwinding. */
static int begin_async_loop(JSParseState *s, AsyncLoop *loop) {
    emit_op(s, OP_drop);
    loop->handler = emit_goto(s, OP_catch, -1);
    loop->is_in_round = add_var(s->ctx, s->cur_func, JS_ATOM__ret_);
    return loop->handler < 0 || loop->is_in_round < 0 ? -1 : 0;
}

static void set_in_round(JSParseState *s, const AsyncLoop *loop, bool is_in_round) {
    emit_op(s, is_in_round ? OP_push_true : OP_push_false);
    emit_op(s, OP_put_loc);
    emit_u16(s, loop->is_in_round);
}

/* Emits the handler. The comments show the stack. */
static void end_async_loop(JSParseState *s, const AsyncLoop *loop) {
    int end = emit_goto(s, OP_goto, -1);
    emit_label(s, loop->handler); /* iterator next error */
    emit_op(s, OP_get_loc);
    emit_u16(s, loop->is_in_round);
    int close = emit_goto(s, OP_if_true, -1);
    emit_op(s, OP_throw);

    emit_label(s, close);
    emit_op(s, OP_nip);
    emit_op(s, OP_swap);
    int closed = emit_goto(s, OP_catch, -1);
    emit_op(s, OP_dup2);
    emit_op(s, OP_undefined); /* error iterator catch iterator catch undefined */
    emit_iterator_close(s, true, false);
    emit_op(s, OP_drop);
    emit_op(s, OP_undefined);

    emit_label(s, closed); /* error iterator ignored_error */
    emit_op(s, OP_drop);
    emit_op(s, OP_drop);
    emit_op(s, OP_throw);
    emit_label(s, end);
}

/* `yield*` jumps to `label` if its delegate has no `return`. Only that path awaits the value. */
static void emit_missing_return(JSParseState *s, int label, bool is_async) {
    int end = emit_goto(s, OP_goto, -1);
    emit_label(s, label);
    if (is_async) emit_op(s, OP_await);
    emit_label(s, end);
}
