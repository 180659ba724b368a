/* The end of quickjs.c: the common cases of what built-in functions do with arrays. None of them can be told from the long way. */

/* Defines the element after the last one if there is room for it. */
INLINE int append_quickly(JSValueConst array, JSValueConst key, JSValueConst value) {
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
    JSValue array = array_with_room(js, length <= 4096 ? length : 0);
    if (!JS_IsException(array)) JS_VALUE_GET_OBJ(array)->prop[0].u.value = length;
    return array;
}

/* ---- In the place of functions that the methods of arrays call for each element ---- */

INLINE JSValue to_object(JSContext *ctx, JSValueConst value) { return is_object(value) ? js_dup(value) : JS_ToObject(ctx, value); }

INLINE int to_bool(JSContext *ctx, JSValue value) { return JS_IsBool(value) ? JS_VALUE_GET_INT(value) : JS_ToBoolFree(ctx, value); }

INLINE int length_of(JSContext *ctx, int64_t *length, JSValueConst list) {
    ROOKERY_LENGTH(list, length)
    return js_get_length64(ctx, length, list);
}

INLINE int try_element(JSContext *ctx, JSValueConst list, int64_t index, JSValue *element) {
    ROOKERY_ELEMENT(list, index, element)
    return JS_TryGetPropertyInt64(ctx, list, index, element);
}

INLINE JSValue element_at(JSContext *ctx, JSValueConst list, JSValue index) {
    JSObject *array = JS_VALUE_GET_OBJ(list);
    bool is_there = is_object(list) && array->class_id == JS_CLASS_ARRAY && index < array->u.array.count;
    return is_there ? js_dup(array->u.array.u.values[index]) : JS_GetPropertyValue(ctx, list, index);
}

/* These two have the flags of a plain property. The first borrows the value, and the second takes it. */
INLINE int define_copy(JSContext *ctx, JSValueConst list, int64_t index, JSValueConst value, int flags) {
    JSObject *array = JS_VALUE_GET_OBJ(list);
    bool is_fast = is_object(list) && array->class_id == JS_CLASS_ARRAY && array->fast_array;
    if (is_fast && index == array->u.array.u1.size && index == array->u.array.count && expand_fast_array(ctx, array, index + 1)) return -1;
    return append_quickly(list, js_int64(index), value) ? true : JS_DefinePropertyValueInt64Const(ctx, list, index, value, flags);
}

INLINE int define_element(JSContext *ctx, JSValueConst list, int64_t index, JSValue value, int flags) {
    int result = define_copy(ctx, list, index, value, flags);
    return JS_FreeValue(ctx, value), result;
}

/* ---- Whole arrays ---- */

/* Whether an array has a plain value at each index, side by side. Those of a frozen one follow its length. */
static bool elements_of(JSValueConst list, JSValue **elements, uint32_t *count) {
    JSObject *array = JS_VALUE_GET_OBJ(list);
    if (!is_object(list) || array->class_id != JS_CLASS_ARRAY || array->prop[0].u.value > INT32_MAX) return false;
    *count = array->prop[0].u.value;
    *elements = array->fast_array ? array->u.array.u.values : &array->prop[1].u.value;
    if (array->fast_array) return *count == array->u.array.count;
    if (*count >= array->shape->prop_count) return false;
    JSShapeProperty *about = get_shape_prop(array->shape) + 1;
    for (uint32_t i = 0; i < *count; i++)
        if (about[i].atom != __JS_AtomFromUInt32(i) || about[i].flags & JS_PROP_TMASK) return false;
    return true;
}

INLINE bool may_resize(JSValueConst list) {
    JSObject *array = JS_VALUE_GET_OBJ(list);
    return is_object(list) && is_standard_array(array) && array->extensible && array->prop[0].u.value == array->u.array.count &&
           get_shape_prop(array->shape)->flags & JS_PROP_WRITABLE;
}

/* `...list` in a literal or a call. The three values are the new array, the next index and the list. */
static int spread_quickly(JSValue *three) {
    JSValue *elements;
    uint32_t count;
    JSObject *array = JS_VALUE_GET_OBJ(three[0]);
    if (!may_resize(three[0]) || three[1] != array->u.array.count || !elements_of(three[2], &elements, &count) || !iterates_by_index(three[2]))
        return ROOKERY_LONG_WAY;
    uint32_t length = array->u.array.count + count;
    if (length > array->u.array.u1.size && expand_fast_array(js, array, length)) return -1;
    push_copies(array, elements, count);
    three[1] = js_int32(length);
    return 0;
}

/* `...map`, `...map.keys()` and their like: takes what the iterator has left, so that the long way finds it at its end. */
static int spread_map_quickly(JSValueConst list, uint32_t *index, JSValueConst iterator, JSValueConst next) {
    JSObject *array = JS_VALUE_GET_OBJ(list);
    if (!walks_map(iterator, next) || !may_resize(list) || *index != array->u.array.count) return 0;
    JSMapIteratorData *walk = JS_VALUE_GET_OBJ(iterator)->u.map_iterator_data;
    if (!is_object(walk->obj)) return 0;
    uint32_t room = *index + JS_VALUE_GET_OBJ(walk->obj)->u.map_state->record_count;
    if (room > array->u.array.u1.size && expand_fast_array(js, array, room)) return -1;
    while (*index < room) {
        int is_done;
        JSValue value = js_map_iterator_next(js, iterator, 0, NULL, &is_done, JS_VALUE_GET_OBJ(next)->u.cfunc.magic);
        if (JS_IsException(value)) return -1;
        if (is_done) break;
        array->u.array.u.values[*index] = value;
        array->prop[0].u.value = js_int32(array->u.array.count = ++*index);
    }
    return 0;
}

/* A whole number as an index from the start, or from the end if it is negative. */
INLINE uint32_t clamped(JSValueConst index, uint32_t count) {
    int at = JS_VALUE_GET_INT(index);
    return at < 0 ? max_int(at + count, 0) : min_int(at, count);
}

static JSValue slice_quickly(JSValueConst list, int argc, JSValueConst *argv, bool is_splice) {
    JSValue *elements, first = argv[0], second = argv[1];
    uint32_t count;
    if (JS_IsUndefined(first) && !is_splice) first = js_int32(0);
    if (is_splice ? argc == 1 : JS_IsUndefined(second)) second = js_int32(INT32_MAX);
    if (JS_VALUE_GET_TAG(first | second) != JS_TAG_INT || !elements_of(list, &elements, &count) || !has_standard_species(list) ||
        (is_splice && !may_resize(list)))
        return JS_UNINITIALIZED;
    uint32_t start = clamped(first, count);
    uint32_t taken = max_int(is_splice ? min_int(JS_VALUE_GET_INT(second), count - start) : clamped(second, count) - start, 0);
    JSValue result = array_with_room(js, taken);
    if (JS_IsException(result)) return result;
    push_copies(JS_VALUE_GET_OBJ(result), elements + start, taken);
    if (!is_splice) return result;
    JSObject *array = JS_VALUE_GET_OBJ(list);
    uint32_t added = max_int(argc - 2, 0), length = count - taken + added;
    if (length > array->u.array.u1.size && expand_fast_array(js, array, length)) return JS_FreeValue(js, result), JS_EXCEPTION;
    elements = array->u.array.u.values + start;
    for (uint32_t i = 0; i < taken; i++) JS_FreeValue(js, elements[i]);
    memmove(elements + added, elements + taken, (count - start - taken) * sizeof(JSValue));
    for (uint32_t i = 0; i < added; i++) elements[i] = js_dup(argv[2 + i]);
    array->prop[0].u.value = js_int32(array->u.array.count = length);
    return result;
}

/* `new Set(list)`, whose method `add` has been read. */
static int fill_set_quickly(JSValueConst set, JSValueConst add, JSValueConst list) {
    JSValue *elements;
    uint32_t count;
    if (!is_object(add) || !is_c_function(JS_VALUE_GET_OBJ(add), js_map_set) || JS_VALUE_GET_OBJ(add)->u.cfunc.magic != MAGIC_SET ||
        JS_VALUE_GET_OBJ(set)->class_id != JS_CLASS_SET || !elements_of(list, &elements, &count) || !iterates_by_index(list))
        return ROOKERY_LONG_WAY;
    for (uint32_t i = 0; i < count; i++)
        if (check_exception_free(js, js_map_set(js, set, 1, &elements[i], MAGIC_SET))) return -1;
    return 0;
}
