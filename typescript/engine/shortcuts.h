/* The end of quickjs.c: the common cases of built-in functions that games call most. None of them can be told from the long way. */

/* For callers that hold all of these values until it returns. */
static inline JSValue call_borrowing(JSContext *ctx, JSValueConst function, JSValueConst this, int argc, JSValueConst *argv) {
    return compiled_bytecode(function) ? enter(function, this, JS_UNDEFINED, argc, argv) : JS_Call(ctx, function, this, argc, argv);
}

/* Defines the element after the last one if there is room for it. */
static inline int append_quickly(JSValueConst array, JSValueConst key, JSValueConst value) {
    JSObject *object = JS_VALUE_GET_OBJ(array);
    if (!is_object(array) || object->class_id != JS_CLASS_ARRAY || !object->fast_array || !object->extensible) return false;
    if (key != object->u.array.count || key >= object->u.array.u1.size || !(get_shape_prop(object->shape)->flags & JS_PROP_WRITABLE))
        return false;
    object->u.array.u.values[object->u.array.count++] = js_dup(value);
    if (object->prop[0].u.value == key) object->prop[0].u.value = key + 1;
    return true;
}

/* Whether `map` and its like make a plain array of this one. */
static inline bool has_standard_species(JSValueConst array) {
    if (!is_object(array) || JS_VALUE_GET_OBJ(array)->class_id != JS_CLASS_ARRAY) return false;
    if (cached_method(JS_VALUE_GET_OBJ(array), JS_ATOM_constructor, &own_caches.constructor) != js->array_ctor) return false;
    JSProperty *property;
    JSShapeProperty *about = find_own_property(&property, JS_VALUE_GET_OBJ(js->array_ctor), JS_ATOM_Symbol_species);
    return about && (about->flags & JS_PROP_TMASK) == JS_PROP_GETSET && is_c_function(property->u.getset.getter, js_get_this);
}

/* The caller is about to fill it, so a short one gets its room at once. */
static JSValue array_of_length(JSValueConst length) {
    JSValue array = JS_NewArray(js);
    if (JS_IsException(array)) return array;
    JS_VALUE_GET_OBJ(array)->prop[0].u.value = length;
    if (length && length <= 4096 && expand_fast_array(js, JS_VALUE_GET_OBJ(array), length)) return JS_FreeValue(js, array), JS_EXCEPTION;
    return array;
}

/* Calls what is not compiled. Methods that cannot throw in the case at hand need no frame. */
ROOKERY_HELPER JSValue compiled_call(JSValue function, JSValue this, Arguments arguments) {
    JSObject *callee = JS_VALUE_GET_OBJ(function), *object = JS_VALUE_GET_OBJ(this);
    JSValue *argv = ARGV(arguments);
    int argc = ARGC(arguments);
    if (!is_object(function) || callee->class_id != JS_CLASS_C_FUNCTION)
        return js_interpret(js, function, this, JS_UNDEFINED, argc, argv, JS_CALL_FLAG_COPY_ARGV);
    int magic = callee->u.cfunc.magic;
    if (is_object(this) && argc == 1) {
        if (is_c_function(callee, js_array_push) && !magic && is_standard_array(object) && append_quickly(this, object->prop[0].u.value, argv[0]))
            return object->prop[0].u.value;
        if (is_c_function(callee, js_map_get) && object->class_id == JS_CLASS_MAP + magic) return js_map_get(js, this, 1, argv, magic);
        if (is_c_function(callee, js_map_has) && object->class_id == JS_CLASS_MAP + magic) return js_map_has(js, this, 1, argv, magic);
    }
    if (is_object(this) && is_c_function(callee, js_array_pop) && !magic && object->class_id == JS_CLASS_ARRAY && object->u.array.count &&
        object->prop[0].u.value == object->u.array.count && get_shape_prop(object->shape)->flags & JS_PROP_WRITABLE)
        return object->u.array.u.values[object->prop[0].u.value = --object->u.array.count];
    return js_call_c_function(js, function, this, argc, argv, JS_CALL_FLAG_COPY_ARGV);
}
