/* The end of quickjs.c: calls of compiled functions, and the interpreter as their slow path (../compiler). */

/* `build` exports what is marked so. */
#define ROOKERY_HELPER __attribute__((noinline))

extern JSContext *js;

#include "blocks.h"
#include "objects.h"
#include "caches.h"
#include "helpers.h"
#include "originals.h"

/* The arguments, the variables, the operand stack and the references of closures follow. Compiled code sets only what it or a stack trace
 * needs, and `complete` the rest. */
typedef struct {
    JSStackFrame base;
    JSValue this, new_target;
    JSValue *argv;
    int argc;
    union {
        /* The last checkpoint: its place in the bytecode, the depth of the stack, and the entry that it follows. */
        struct {
            uint16_t pc, depth, entry;
        };
        JSValue result;
    };
    JSValue values[];
} CompiledFrame;

/* ../compiler/src/layout.rs has the same numbers. */
#define AT(type, field, offset) _Static_assert(offsetof(type, field) == offset, #type "." #field);
AT(JSStackFrame, prev_frame, 0) AT(JSStackFrame, cur_func, 8) AT(JSStackFrame, cur_pc, 28) AT(JSStackFrame, is_strict_mode, 36)
AT(JSStackFrame, is_constructor, 37) AT(CompiledFrame, this, 48) AT(CompiledFrame, new_target, 56) AT(CompiledFrame, argv, 64)
AT(CompiledFrame, pc, 72) AT(CompiledFrame, values, 80) AT(JSObject, class_id, 10) AT(JSObject, shape, 12) AT(JSObject, prop, 16)
AT(JSObject, u.func.function_bytecode, 24) AT(JSObject, u.func.var_refs, 28) AT(JSObject, u.array.u.values, 28) AT(JSObject, u.array.count, 32)
AT(JSShape, id, 8) AT(JSShape, prop_count, 28) AT(ArrayLoops, shape, 4) AT(ArrayLoops, values_at, 8) AT(ArrayLoops, values, 16)
AT(JSVarRef, pvalue, 12) AT(JSFunctionBytecode, compiled, 8) AT(JSFunctionBytecode, entries, 12)
_Static_assert(JS_CLASS_ARRAY == 2 && JS_CLASS_C_FUNCTION == 12 && JS_CLASS_BYTECODE_FUNCTION == 13 && sizeof(PlaceCache) == 20, "layout.rs");

/* `argv` and `argc` in one value, so that all parameters fit into registers. */
typedef uint64_t Arguments;
#define ARGV(arguments) ((JSValue *)(uint32_t)(arguments))
#define ARGC(arguments) ((int)((arguments) >> 32))

static JSValue no_compiled_code(JSValue function, JSValue this, JSValue new_target, Arguments arguments) { __builtin_trap(); }

/* The compiled module puts its dispatcher at this place of the table. A compiled function borrows all that it is given. */
static JSValue (*volatile dispatcher)(JSValue, JSValue, JSValue, Arguments) = no_compiled_code;

static inline JSValue enter(JSValue function, JSValue this, JSValue new_target, int argc, JSValue *argv) {
    return dispatcher(function, this, new_target, (Arguments)argc << 32 | (uint32_t)argv);
}

static inline JSFunctionBytecode *compiled_bytecode(JSValue function) {
    JSObject *object = JS_VALUE_GET_OBJ(function);
    bool has_bytecode = is_object(function) && object->class_id == JS_CLASS_BYTECODE_FUNCTION;
    return has_bytecode && object->u.func.function_bytecode->compiled ? object->u.func.function_bytecode : NULL;
}

/* For callers in C, whose values may lose their last reference during the call. */
static no_inline JSValue enter_holding(JSValue function, JSValue this, JSValue new_target, int argc, JSValue *argv, int declared) {
    int count = min_int(argc, declared);
    if (js_check_stack_overflow(js->rt, count * sizeof(JSValue))) return JS_ThrowStackOverflow(js);
    JSValue held[count + 1];
    for (int i = 0; i < count; i++) held[i] = js_dup(argv[i]);
    held[count] = js_dup(this);
    JSValue result = enter(function, this, new_target, argc, argv);
    for (int i = 0; i <= count; i++) JS_FreeValue(js, held[i]);
    return result;
}

/* `build` has renamed the interpreter, which had this name. A frame of its own would take the node's stack and none of the engine's. */
static inline __attribute__((always_inline)) JSValue JS_CallInternal(JSContext *ctx, JSValueConst function, JSValueConst this,
                                                                     JSValueConst new_target, int argc, JSValueConst *argv, int flags) {
    JSFunctionBytecode *compiled = compiled_bytecode(function);
    if (compiled && flags & JS_CALL_FLAG_COPY_ARGV) return enter_holding(function, this, new_target, argc, argv, compiled->arg_count);
    if (compiled) return enter(function, this, new_target, argc, argv);
    if (is_object(function) && JS_VALUE_GET_OBJ(function)->class_id == JS_CLASS_C_FUNCTION)
        return js_call_c_function(ctx, function, this, argc, argv, flags);
    return js_interpret(ctx, function, this, new_target, argc, argv, flags);
}

#include "shortcuts.h"

/* An object gets room for as many properties as the last one of its class had after its constructor. */
ROOKERY_HELPER JSValue compiled_construct(JSValue function, JSValue new_target, Arguments arguments) {
    JSFunctionBytecode *callee = compiled_bytecode(function), *class = compiled_bytecode(new_target);
    bool is_simple = callee && class && JS_VALUE_GET_OBJ(function)->is_constructor;
    JSValue prototype = is_simple ? look_up(new_target, JS_VALUE_GET_OBJ(new_target), JS_ATOM_prototype) : ASK;
    if (!is_object(prototype))
        return JS_CallConstructorInternal(js, function, new_target, ARGC(arguments), ARGV(arguments), JS_CALL_FLAG_COPY_ARGV);
    JSValue this = callee->is_derived_class_constructor ? JS_UNDEFINED : new_instance(prototype, class->instance_size);
    if (JS_IsException(this)) return this;
    JSValue result = dispatcher(function, this, new_target, arguments);
    if (is_object(result) || JS_IsException(result) || JS_IsUndefined(this)) JS_FreeValue(js, this);
    else JS_FreeValue(js, result), result = this;
    if (is_object(result) && function == new_target) {
        int size = min_int(JS_VALUE_GET_OBJ(result)->shape->prop_count, HELD_PROPERTIES_MAX);
        if (class->instance_size != size) class->instance_size = size;
    }
    return result;
}

ROOKERY_HELPER JSValue compiled_overflow(void) { return JS_ThrowStackOverflow(js); }

/* ---- Frames ---- */

static inline JSFunctionBytecode *complete(CompiledFrame *frame) {
    JSStackFrame *sf = &frame->base;
    JSFunctionBytecode *b = JS_VALUE_GET_OBJ(sf->cur_func)->u.func.function_bytecode;
    sf->arg_buf = frame->values;
    sf->var_buf = sf->arg_buf + b->arg_count;
    sf->var_refs = (JSVarRef **)(sf->var_buf + b->var_count + b->stack_size);
    sf->var_ref_count = b->var_ref_count;
    sf->cur_gc_obj = NULL;
    return b;
}

ROOKERY_HELPER void compiled_close_all(CompiledFrame *frame) {
    complete(frame);
    close_var_refs(js->rt, &frame->base);
}

ROOKERY_HELPER void compiled_close(CompiledFrame *frame, int variable) { close_lexical_var(js, complete(frame), &frame->base, variable); }

/* Arrow functions and methods all have one shape, and functions with a prototype another, which `js_closure` would look up property by
 * property. `name` is that of the variable or the field which the function is given to, or 0. */
ROOKERY_HELPER JSValue compiled_closure(CompiledFrame *frame, JSFunctionBytecode *b, JSAtom name) {
    static JSShape *shapes[2];
    JSShape *shape = shapes[b->has_prototype];
    JSValue bytecode = js_dup(JS_MKPTR(JS_TAG_FUNCTION_BYTECODE, b));
    JSVarRef **var_refs = JS_VALUE_GET_OBJ(frame->base.cur_func)->u.func.var_refs;
    bool is_plain = b->func_kind == JS_FUNC_NORMAL;
    complete(frame);
    if (!is_plain || !shape) {
        JSValue closure = js_closure(js, bytecode, var_refs, &frame->base);
        JSShape *its = is_plain && is_object(closure) ? JS_VALUE_GET_OBJ(closure)->shape : NULL;
        if (its && its->is_hashed && its->prop_count == 2 + b->has_prototype) shapes[b->has_prototype] = js_dup_shape(its);
        return JS_DefineObjectName(js, closure, name, JS_PROP_CONFIGURABLE) ? JS_FreeValue(js, closure), JS_EXCEPTION : closure;
    }
    JSObject *closure = bare_object(js, shape, JS_CLASS_BYTECODE_FUNCTION, shape->prop_size);
    if (!closure) return JS_FreeValue(js, bytecode), JS_EXCEPTION;
    if (b->func_name && b->func_name != JS_ATOM_empty_string) name = b->func_name;
    closure->prop[0].u.value = js_int32(b->defined_arg_count);
    closure->prop[1].u.value = name ? JS_AtomToString(js, name) : js_dup(JS_MKPTR(JS_TAG_STRING, js->rt->atom_array[JS_ATOM_empty_string]));
    closure->u.func.function_bytecode = b;
    if (b->has_prototype) {
        closure->is_constructor = true;
        closure->prop[2].u.init.realm_and_id = (uintptr_t)JS_DupContext(js) | JS_AUTOINIT_ID_PROTOTYPE;
        closure->prop[2].u.init.opaque = NULL;
    }
    JSValue value = JS_MKPTR(JS_TAG_OBJECT, closure);
    if (!b->closure_var_count) return value;
    JSVarRef **own = take_block(js->rt, b->closure_var_count * sizeof(*own));
    if (!own) return JS_FreeValue(js, value), JS_ThrowOutOfMemory(js);
    closure->u.func.var_refs = own;
    bool is_whole = true;
    for (int i = 0; i < b->closure_var_count; i++) {
        JSClosureVar *variable = &b->closure_var[i];
        bool is_argument = variable->closure_type == JS_CLOSURE_ARG;
        if (!is_argument && variable->closure_type != JS_CLOSURE_LOCAL) own[i] = var_refs[variable->var_idx], JS_REF_COUNT(own[i])++;
        else is_whole &= (own[i] = get_var_ref(js, &frame->base, variable->var_idx, is_argument)) != NULL;
    }
    return is_whole ? value : (JS_FreeValue(js, value), JS_EXCEPTION);
}

/* ---- The slow path ---- */

#define RETURNED (-1)

/* Interprets from the frame's checkpoint to the next entry of its compiled code, and returns that entry's number. If the function ends first,
 * the frame has its result and the answer is RETURNED. An exception at the top of the stack is thrown.
 * `build` has copied the interpreter's loop to interpreter.h, whose variables these are. */
ROOKERY_HELPER int compiled_resume(CompiledFrame *frame) {
    ROOKERY_FRAME(384);
    JSFunctionBytecode *b = complete(frame);
    JSStackFrame *sf = &frame->base;
    JSContext *ctx = js, *caller_ctx = js;
    JSRuntime *rt = ctx->rt;
    JSValue func_obj = sf->cur_func, ret_val;
    JSObject *p = JS_VALUE_GET_OBJ(func_obj);
    JSVarRef **var_refs = p->u.func.var_refs;
    JSValue *arg_buf = sf->arg_buf, *var_buf = sf->var_buf, *stack_buf = var_buf + b->var_count, *sp = stack_buf + frame->depth;
    uint8_t *pc = b->byte_code_buf + frame->pc, *from = pc, *until = b->byte_code_buf + b->entries[frame->entry + 2];
    int opcode, i;
    if (unlikely(!math_places.are_known)) find_math_places();
#define this_obj frame->this
#define new_target frame->new_target
#define argc frame->argc
#define argv frame->argv
#define js_for_of_start(ctx, sp, is_async) begin_loop(sp - 1)
#define js_for_of_next(ctx, sp, offset) step_loop(sp + offset, sp)
#define JS_IteratorClose(ctx, iterator, is_throwing) close_loop(&iterator, is_throwing)
#undef SWITCH
#define SWITCH(pc) \
    if (pc <= from || pc >= until) goto left; \
    first: switch (opcode = *pc++)

    if (sp > stack_buf && JS_IsException(sp[-1])) {
        sp--;
        goto exception;
    }
    goto first;
#include "interpreter.h"
done:
    while (sp > stack_buf) JS_FreeValue(ctx, *--sp);
    frame->result = ret_val;
    return RETURNED;
done_generator:
    __builtin_trap();
left:
    if (pc == until) return frame->entry + 1;
    /* Every target of a jump is an entry. The list begins with their count. */
    int low = 0, high = b->entries[0];
    while (high - low > 1) {
        int middle = (low + high) / 2;
        *(b->byte_code_buf + b->entries[middle + 1] <= pc ? &low : &high) = middle;
    }
    return low;
#undef this_obj
#undef new_target
#undef argc
#undef argv
#undef js_for_of_start
#undef js_for_of_next
#undef JS_IteratorClose
}

#include "describe.h"
