/* The end of quickjs.c: makes and frees plain objects, arrays and closures without a call for each of their parts. */

static no_inline void give_up_object(JSContext *ctx, JSObject *object, JSProperty *values, JSShape *shape) {
    js_free(ctx, object);
    js_free(ctx, values);
    js_free_shape(ctx->rt, shape);
    JS_ThrowOutOfMemory(ctx);
}

/* The caller gives it values for the shape's properties. It has room for `slots` of them, which the shape's own size must not exceed. */
INLINE JSObject *bare_object(JSContext *ctx, JSShape *shape, int class_id, int slots) {
    JSRuntime *rt = ctx->rt;
    js_dup_shape(shape);
    js_trigger_gc(rt, sizeof(JSObject) + slots * sizeof(JSProperty));
    JSObject *object = take_block(rt, sizeof(JSObject));
    JSProperty *values = take_block(rt, slots * sizeof(JSProperty));
    if (unlikely(!object || !values)) return give_up_object(ctx, object, values, shape), NULL;
    bool is_array = class_id == JS_CLASS_ARRAY;
    *object = (JSObject){
        .extensible = true, .is_exotic = is_array, .fast_array = is_array, .class_id = class_id, .shape = shape, .prop = values, .u.func = {0}};
    JS_REF_COUNT(object) = 1;
    add_gc_object(rt, &object->header, JS_GC_OBJ_TYPE_JS_OBJECT);
    return object;
}

/* All of its properties are undefined. */
INLINE JSValue object_of_shape(JSContext *ctx, JSShape *shape, int class_id, int slots) {
    JSObject *object = bare_object(ctx, shape, class_id, max_int(slots, shape->prop_size));
    if (!object) return JS_EXCEPTION;
    ROOKERY_SHORT for (int i = 0; i < shape->prop_count; i++) object->prop[i].u.value = JS_UNDEFINED;
    return JS_MKPTR(JS_TAG_OBJECT, object);
}

/* An empty array with room for so many elements. */
INLINE JSValue array_with_room(JSContext *ctx, uint32_t room) {
    JSObject *array = bare_object(ctx, ctx->array_shape, JS_CLASS_ARRAY, ctx->array_shape->prop_size);
    if (!array) return JS_EXCEPTION;
    JSValue value = JS_MKPTR(JS_TAG_OBJECT, array);
    array->prop[0].u.value = js_int32(0);
    if (!room) return value;
    /* Few sizes, as in `expand_fast_array`. */
    room = room <= 4 ? 4 : room <= 16 ? 16 : room;
    array->u.array.u.values = take_block(ctx->rt, room * sizeof(JSValue));
    if (unlikely(!array->u.array.u.values)) return JS_FreeValue(ctx, value), JS_ThrowOutOfMemory(ctx);
    array->u.array.u1.size = room;
    return value;
}

static JSValue empty_array(JSContext *ctx) { return array_with_room(ctx, 0); }

/* The array has room for them, and no holes. */
INLINE void push_copies(JSObject *array, const JSValue *values, uint32_t count) {
    JSValue *end = array->u.array.u.values + array->u.array.count;
    array->prop[0].u.value = js_int32(array->u.array.count += count);
    ROOKERY_SHORT for (uint32_t i = 0; i < count; i++) end[i] = js_dup(values[i]);
}

static no_inline JSValue array_of(JSContext *ctx, int count, JSValueConst *values) {
    JSValue array = array_with_room(ctx, count);
    if (!JS_IsException(array)) push_copies(JS_VALUE_GET_OBJ(array), values, count);
    return array;
}

INLINE bool is_simple_to_free(JSObject *object) {
    int class_id = object->class_id;
    return !object->first_weak_ref && (class_id == JS_CLASS_OBJECT || class_id == JS_CLASS_ARRAY || class_id == JS_CLASS_BYTECODE_FUNCTION);
}

/* Releases a part of a dead object. A simple object that dies with it joins `dead`, a list through its own header. */
INLINE void release_part(JSRuntime *rt, JSValue value, JSObject **dead) {
    JSObject *object = JS_VALUE_GET_OBJ(value);
    if (!JS_VALUE_HAS_REF_COUNT(value) || --JS_REF_COUNT(object) > 0) return;
    if (!JS_IsObject(value) || !is_simple_to_free(object)) return js_free_value_rt(rt, value);
    remove_gc_object(&object->header);
    object->header.link.next = (struct list_head *)*dead;
    *dead = object;
}

static no_inline void free_special_property(JSRuntime *rt, JSProperty *property, int flags) { free_property(rt, property, flags); }

/* Frees a value that has lost its last reference. */
INLINE void destroy(JSRuntime *rt, JSValue value) {
    JSObject *object = JS_VALUE_GET_OBJ(value), *dead = NULL;
    if (!JS_IsObject(value) || rt->gc_phase != JS_GC_PHASE_NONE || !is_simple_to_free(object)) return free_any_value(rt, value);
    rt->gc_phase = JS_GC_PHASE_DECREF;
    remove_gc_object(&object->header);
    for (;;) {
        JSShape *shape = object->shape;
        JSShapeProperty *about = get_shape_prop(shape);
        JSProperty *property = object->prop;
        if (object->class_id == JS_CLASS_ARRAY) {
            JSValue *element = object->u.array.u.values;
            for (JSValue *end = element + object->u.array.count; element < end; element++) release_part(rt, *element, &dead);
            if (object->u.array.u.values) give_block(rt, object->u.array.u.values);
        } else if (object->class_id == JS_CLASS_BYTECODE_FUNCTION) {
            js_bytecode_function_finalizer(rt, JS_MKPTR(JS_TAG_OBJECT, object));
        }
        for (JSProperty *end = property + shape->prop_count; property < end; property++, about++) {
            if (unlikely(about->flags & JS_PROP_TMASK)) free_special_property(rt, property, about->flags);
            else release_part(rt, property->u.value, &dead);
        }
        give_block(rt, object->prop);
        give_block(rt, object);
        js_free_shape(rt, shape);
        if (!dead) break;
        object = dead, dead = (JSObject *)dead->header.link.next;
    }
    if (list_empty(&rt->gc_zero_ref_count_list)) rt->gc_phase = JS_GC_PHASE_NONE;
    else free_zero_refcount(rt);
}

static no_inline void js_free_value_rt(JSRuntime *rt, JSValue value) { destroy(rt, value); }
