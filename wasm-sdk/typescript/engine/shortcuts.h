/* The end of quickjs.c: calls of built-in functions, and the common cases of those that games call most. None of them can be told from the long
 * way. */

#include "keys.h"
#include "lists.h"

/* For callers that hold all of these values until it returns. */
INLINE JSValue call_borrowing(JSContext *ctx, JSValueConst function, JSValueConst this, int argc, JSValueConst *argv) {
    return compiled_bytecode(function) ? enter(function, this, JS_UNDEFINED, argc, argv) : JS_Call(ctx, function, this, argc, argv);
}

/* `JS_CallFree` for getters, setters and traps, whose count of arguments is a constant. */
INLINE JSValue call_and_free(JSContext *ctx, JSValue function, JSValueConst this, int argc, JSValueConst *argv) {
    ROOKERY_FRAME(256);
    if (!compiled_bytecode(function)) return JS_CallFree(ctx, function, this, argc, argv);
    js_dup(this);
    for (int i = 0; i < argc; i++) js_dup(argv[i]);
    JSValue result = enter(function, this, JS_UNDEFINED, argc, argv);
    for (int i = 0; i < argc; i++) JS_FreeValue(ctx, argv[i]);
    JS_FreeValue(ctx, this);
    JS_FreeValue(ctx, function);
    return result;
}

/* Whether a proxy's target may have this property so that the answer of a trap must be checked against it. */
INLINE bool may_be_fixed(JSObject *target, JSAtom atom) {
    if (!plain_object_or_array(JS_MKPTR(JS_TAG_OBJECT, target))) return true;
    JSShapeProperty *about = find_own_property1(target, atom);
    return about && !(about->flags & JS_PROP_CONFIGURABLE);
}

/* ---- Map, Set and FinalizationRegistry ---- */

/* QuickJS's own hash multiplies to 128 bits, which WebAssembly has no instruction for. */
INLINE uint32_t hash_bits(uint64_t bits) {
    bits = (bits ^ bits >> 32) * 0x9e3779b97f4a7c15;
    return (bits ^ bits >> 32) * 0xd6e8feb86659fd93 >> 32;
}

/* Keys are mostly seats or count up, and such neighbours share no bucket. */
INLINE uint32_t hash_whole(uint32_t key) { return hash_bits(key >> 8) ^ (uint8_t)key ^ (uint8_t)key >> 4; }

INLINE JSMapRecord *record_of(JSMapState *map, JSValueConst key) {
    bool is_int = JS_VALUE_GET_TAG(key) == JS_TAG_INT;
    if (!is_int && !is_object(key)) return map_find_record(js, map, map_normalize_key_const(js, key));
    uint32_t hash = is_int ? hash_whole(key) : hash_bits((uint32_t)key);
    JSMapRecord *record = map->hash_table[hash & (map->hash_size - 1)];
    while (record && record->key != key && !(record->hash == hash && js_same_value_zero(js, record->key, key))) record = record->hash_next;
    return record;
}

/* The glue of packages with WebAssembly registers each of its objects as its own token, and QuickJS would search all entries for one. */
static JSValue unregister_quickly(JSContext *ctx, JSFinalizationRegistryData *registry, JSValueConst token) {
    for (bool has_found = false;; has_found = true) {
        JSWeakRefRecord *record = *get_first_weak_ref(token);
        while (record && !(record->kind == JS_WEAK_REF_KIND_FINALIZATION_REGISTRY_ENTRY && record->u.fin_rec_entry->token == token &&
                           record->u.fin_rec_entry->registry == registry))
            record = record->next_weak_ref;
        if (!record) return js_bool(has_found);
        JSFinRecEntry *entry = record->u.fin_rec_entry;
        list_del(&entry->link);
        delete_finrec_weakref(ctx->rt, entry);
        js_finrec_free(ctx->rt, entry);
    }
}

/* ---- DataView ---- */

/* The bytes of a number in little-endian order, or null. */
INLINE uint8_t *place_in_view(JSValueConst this, JSValueConst at, JSValueConst is_little, int class_id) {
    if (!is_object(this) || JS_VALUE_GET_OBJ(this)->class_id != JS_CLASS_DATAVIEW || at > INT32_MAX) return NULL;
    JSTypedArray *view = JS_VALUE_GET_OBJ(this)->u.typed_array;
    JSArrayBuffer *buffer = view->buffer->u.array_buffer;
    uint32_t size = 1 << typed_array_size_log2(class_id);
    bool is_inside = !buffer->detached && at + size <= view->length && (uint64_t)view->offset + view->length <= buffer->byte_length;
    return is_inside && !buffer->immutable && (is_little == JS_TRUE || size == 1) ? buffer->data + view->offset + (uint32_t)at : NULL;
}

/* ---- Calls ---- */

enum { NO_SHORTCUT, PUSH, POP, MAP_GET, MAP_HAS, IS_ARRAY, IS_FROZEN, PROTOTYPE_OF, HAS_OWN, CODE_AT, VIEW_GET, VIEW_SET, FUNCTION_CALL };

/* It is noted in each built-in function. */
static int shortcut_of(void *code, int magic) {
    if (code == js_array_push || code == js_array_pop) return magic ? NO_SHORTCUT : code == js_array_push ? PUSH : POP;
    if (code == js_map_get || code == js_map_has) return code == js_map_get ? MAP_GET : MAP_HAS;
    if (code == js_dataview_getValue || code == js_dataview_setValue) return code == js_dataview_getValue ? VIEW_GET : VIEW_SET;
    if (code == js_array_isArray) return IS_ARRAY;
    if (code == js_object_isSealed && magic) return IS_FROZEN;
    if (code == js_object_getPrototypeOf) return PROTOTYPE_OF;
    if (code == js_object_hasOwnProperty) return HAS_OWN;
    if (code == js_string_charCodeAt) return CODE_AT;
    return code == js_function_call ? FUNCTION_CALL : NO_SHORTCUT;
}

/* The result of a built-in function that cannot throw in the case at hand, and so needs no frame. Otherwise JS_UNINITIALIZED. */
INLINE JSValue without_frame(JSObject *callee, JSValue this, int argc, JSValue *argv) {
    JSObject *object = JS_VALUE_GET_OBJ(this);
    JSValue first = argc ? argv[0] : JS_UNDEFINED, value;
    int magic = callee->u.cfunc.magic;
    uint8_t *place;
    switch (callee->shortcut) {
    case PUSH:
        if (argc == 1 && is_object(this) && is_standard_array(object) && append_quickly(this, object->prop[0].u.value, first))
            return object->prop[0].u.value;
        break;
    case POP:
        if (may_resize(this) && object->u.array.count) return object->u.array.u.values[object->prop[0].u.value = --object->u.array.count];
        break;
    case MAP_GET:
    case MAP_HAS:
        if (!is_object(this) || object->class_id != JS_CLASS_MAP + magic) break;
        JSMapRecord *record = record_of(object->u.map_state, first);
        return callee->shortcut == MAP_HAS ? js_bool(record) : record ? js_dup(record->value) : JS_UNDEFINED;
    case IS_ARRAY:
        if (is_object(first) && JS_VALUE_GET_OBJ(first)->class_id == JS_CLASS_PROXY) break;
        return js_bool(is_object(first) && JS_VALUE_GET_OBJ(first)->class_id == JS_CLASS_ARRAY);
    case IS_FROZEN: return is_frozen_quickly(first);
    case PROTOTYPE_OF:
        if (!(object = plain_object_or_array(first))) break;
        return object->shape->proto ? js_dup(JS_MKPTR(JS_TAG_OBJECT, object->shape->proto)) : JS_NULL;
    case HAS_OWN:
        if (!plain_object_or_array(this)) break;
        JSAtom atom = known_atom(first);
        if (!atom) break;
        return js_bool((__JS_AtomIsTaggedInt(atom) && __JS_AtomToUInt32(atom) < elements_beside_shape(object)) || find_own_property1(object, atom));
    case CODE_AT:
        if (JS_VALUE_GET_TAG(this) != JS_TAG_STRING || first >= JS_VALUE_GET_STRING(this)->len) break;
        return js_int32(string_get(JS_VALUE_GET_STRING(this), first));
    case VIEW_GET:
        if ((place = place_in_view(this, first, argc > 1 ? argv[1] : JS_FALSE, magic)) && read_number(place, magic, &value)) return value;
        break;
    case VIEW_SET:
        if (argc > 1 && (place = place_in_view(this, first, argc > 2 ? argv[2] : JS_FALSE, magic)) && write_number(place, magic, argv[1]))
            return JS_UNDEFINED;
        break;
    }
    return JS_UNINITIALIZED;
}

/* Calls what is not compiled. The common kinds of built-in functions get their frame here, as `js_call_c_function` would make it. */
ROOKERY_HELPER JSValue compiled_call(JSValue function, JSValue this, Arguments arguments) {
    JSObject *callee = JS_VALUE_GET_OBJ(function);
    JSValue *argv = ARGV(arguments), result;
    int argc = ARGC(arguments);
    if (is_object(function) && callee->class_id == JS_CLASS_BOUND_FUNCTION) return js_call_bound_function(js, function, this, argc, argv, 0);
    if (!is_object(function) || callee->class_id != JS_CLASS_C_FUNCTION)
        return js_interpret(js, function, this, JS_UNDEFINED, argc, argv, JS_CALL_FLAG_COPY_ARGV);
    if (callee->shortcut) {
        bool is_indirect = callee->shortcut == FUNCTION_CALL && argc && is_object(this) && JS_VALUE_GET_OBJ(this)->class_id == JS_CLASS_C_FUNCTION;
        result = without_frame(is_indirect ? JS_VALUE_GET_OBJ(this) : callee, is_indirect ? argv[0] : this, argc - is_indirect, argv + is_indirect);
        if (!JS_IsUninitialized(result)) return result;
    }
    JSRuntime *rt = js->rt;
    int kind = callee->u.cfunc.cproto;
    if (argc < callee->u.cfunc.length || (kind != JS_CFUNC_generic && kind != JS_CFUNC_generic_magic) || js_check_stack_overflow(rt, 0))
        return js_call_c_function(js, function, this, argc, argv, JS_CALL_FLAG_COPY_ARGV);
    JSStackFrame frame;
    frame.prev_frame = rt->current_stack_frame, frame.cur_func = function, frame.cur_pc = NULL;
    frame.arg_buf = argv, frame.arg_count = argc, frame.is_strict_mode = frame.is_constructor = false;
    rt->current_stack_frame = &frame;
    JSCFunctionType code = callee->u.cfunc.c_function;
    result = kind == JS_CFUNC_generic ? code.generic(js, this, argc, argv) : code.generic_magic(js, this, argc, argv, callee->u.cfunc.magic);
    rt->current_stack_frame = frame.prev_frame;
    return result;
}

/* ---- `compiled_call` of a built-in function with one argument, which the name of the method suggests. These need no registers saved. ---- */

INLINE JSValue ask_map(int shortcut, JSValue function, JSValue this, Arguments one) {
    JSObject *callee = JS_VALUE_GET_OBJ(function), *object = JS_VALUE_GET_OBJ(this);
    JSValue key = *ARGV(one);
    bool is_int = JS_VALUE_GET_TAG(key) == JS_TAG_INT;
    if (is_int && callee->shortcut == shortcut && is_object(this) && object->class_id == JS_CLASS_MAP + callee->u.cfunc.magic) {
        uint32_t hash = hash_whole(key);
        JSMapRecord *record = object->u.map_state->hash_table[hash & (object->u.map_state->hash_size - 1)];
        while (record && record->hash != hash) record = record->hash_next;
        if (!record || record->key == key) return shortcut == MAP_HAS ? js_bool(record) : record ? js_dup(record->value) : JS_UNDEFINED;
    }
    return compiled_call(function, this, one);
}

ROOKERY_HELPER JSValue compiled_call_get(JSValue function, JSValue this, Arguments one) { return ask_map(MAP_GET, function, this, one); }

ROOKERY_HELPER JSValue compiled_call_has(JSValue function, JSValue this, Arguments one) { return ask_map(MAP_HAS, function, this, one); }

ROOKERY_HELPER JSValue compiled_call_push(JSValue function, JSValue this, Arguments one) {
    JSObject *callee = JS_VALUE_GET_OBJ(function);
    JSValue length = callee->shortcut == PUSH ? without_frame(callee, this, 1, ARGV(one)) : JS_UNINITIALIZED;
    return JS_IsUninitialized(length) ? compiled_call(function, this, one) : length;
}
