/* The end of quickjs.c: the common cases of what built-in functions do with all properties of an object, read straight from its shape. None
 * of them can be told from the long way. */

#define FOR_EACH_PROPERTY(about, shape) \
    for (JSShapeProperty *about = get_shape_prop(shape), *end = about + (shape)->prop_count; about < end; about++)

INLINE JSObject *plain_object(JSValueConst value) {
    return is_object(value) && JS_VALUE_GET_OBJ(value)->class_id == JS_CLASS_OBJECT ? JS_VALUE_GET_OBJ(value) : NULL;
}

/* Gives an object another hashed shape. The caller sees to its values. */
static int take_shape(JSContext *ctx, JSObject *object, JSShape *shape) {
    JSProperty *values = js_realloc(ctx, object->prop, max_int(shape->prop_size, object->shape->prop_size) * sizeof(JSProperty));
    if (!values) return -1;
    ROOKERY_CHANGES(object)
    JSShape *old = object->shape;
    object->prop = values, object->shape = js_dup_shape(shape);
    js_free_shape(ctx->rt, old);
    return 0;
}

INLINE bool is_private(JSContext *ctx, JSAtom atom) { return JS_AtomGetKind(ctx, atom) == JS_ATOM_KIND_PRIVATE; }

/* Defines a property that an object lacks. It takes the value unless it answers ROOKERY_LONG_WAY. */
INLINE int define_quickly(JSContext *ctx, JSValueConst holder, JSAtom atom, JSValue value, int flags) {
    JSObject *object = JS_VALUE_GET_OBJ(holder);
    if (!is_object(holder) || !may_grow(object) || flags & ~(JS_PROP_C_W_E | JS_PROP_THROW) || find_own_property1(object, atom))
        return ROOKERY_LONG_WAY;
    JSProperty *property = add_property(ctx, object, atom, flags & JS_PROP_C_W_E);
    if (!property) return JS_FreeValue(ctx, value), -1;
    property->u.value = value;
    return true;
}

/* `...source` in the literal `target`. */
static int copy_quickly(JSContext *ctx, JSValueConst target, JSValueConst source) {
    JSObject *to = plain_object(target), *from = plain_object(source);
    if (!to || !from || to == from || !to->extensible) return ROOKERY_LONG_WAY;
    JSShape *shape = from->shape;
    bool is_alike = shape->is_hashed && shape->proto == to->shape->proto && !to->shape->prop_count;
    FOR_EACH_PROPERTY(about, shape) {
        if (about->flags & JS_PROP_TMASK || (about->atom && is_private(ctx, about->atom))) return ROOKERY_LONG_WAY;
        is_alike &= about->flags == JS_PROP_C_W_E;
    }
    if (is_alike && take_shape(ctx, to, shape)) return -1;
    for (int i = 0; i < shape->prop_count; i++) {
        JSShapeProperty *about = get_shape_prop(shape) + i;
        if (!(about->flags & JS_PROP_ENUMERABLE)) continue;
        JSValue value = js_dup(from->prop[i].u.value);
        if (is_alike) to->prop[i].u.value = value;
        else if (JS_DefinePropertyValue(ctx, target, about->atom, value, JS_PROP_C_W_E) < 0) return -1;
    }
    return 0;
}

/* Whether it is a string, and keeps its place among the keys since it is no index. */
INLINE bool is_name(JSRuntime *rt, JSAtom atom) {
    return !__JS_AtomIsTaggedInt(atom) && rt->atom_array[atom]->atom_type == JS_ATOM_TYPE_STRING && !may_be_index(rt->atom_array[atom]);
}

#define ASSIGNED_MAX 16

/* `Object.assign` of plain values to properties that the target has. */
static int assign_quickly(JSContext *ctx, JSValueConst target, JSValueConst source) {
    JSObject *to = plain_object(target), *from = plain_object(source);
    if (!to || !from || from->shape->prop_count > ASSIGNED_MAX) return ROOKERY_LONG_WAY;
    JSValue *places[ASSIGNED_MAX];
    int count = 0;
    FOR_EACH_PROPERTY(about, from->shape) {
        if ((about->flags & (JS_PROP_TMASK | JS_PROP_ENUMERABLE)) != JS_PROP_ENUMERABLE || !is_name(ctx->rt, about->atom)) return ROOKERY_LONG_WAY;
        if (!(places[count++] = compiled_existing_place(to, about->atom, &(FieldCache){0}))) return ROOKERY_LONG_WAY;
    }
    for (int i = 0; i < count; i++) set_value(ctx, places[i], js_dup(from->prop[i].u.value));
    return 0;
}

#define SORTED_KEYS_MAX 32

/* `Object.keys` and `Object.values` of a small object. */
static JSValue list_quickly(JSContext *ctx, JSValueConst value, bool wants_values) {
    JSObject *object = plain_object(value);
    if (!object || object->shape->prop_count > SORTED_KEYS_MAX) return JS_UNINITIALIZED;
    JSShapeProperty *first = get_shape_prop(object->shape), *sorted[SORTED_KEYS_MAX];
    int count = 0;
    FOR_EACH_PROPERTY(about, object->shape) {
        if (!(about->flags & JS_PROP_ENUMERABLE)) continue;
        bool is_index = __JS_AtomIsTaggedInt(about->atom);
        if (about->flags & JS_PROP_TMASK || !(is_index || is_name(ctx->rt, about->atom))) return JS_UNINITIALIZED;
        int at = count++;
        for (; is_index && at && !(__JS_AtomIsTaggedInt(sorted[at - 1]->atom) && sorted[at - 1]->atom < about->atom); at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = about;
    }
    JSValue list = array_with_room(ctx, count);
    if (JS_IsException(list)) return list;
    JSObject *array = JS_VALUE_GET_OBJ(list);
    for (int i = 0; i < count; i++) {
        JSValue element = wants_values ? js_dup(object->prop[sorted[i] - first].u.value) : JS_AtomToValue(ctx, sorted[i]->atom);
        if (JS_IsException(element)) return JS_FreeValue(ctx, list), element;
        array->u.array.u.values[array->u.array.count++] = element;
    }
    array->prop[0].u.value = js_int32(count);
    return list;
}

/* QuickJS keeps the keys of `for … in` as the properties of its iterator, which can therefore have the object's own shape. This takes the
 * value unless it answers JS_UNINITIALIZED. */
static JSValue enumerate_quickly(JSContext *ctx, JSValue value) {
    JSObject *object = plain_object(value);
    if (!object || !object->shape->is_hashed) return JS_UNINITIALIZED;
    FOR_EACH_PROPERTY(about, object->shape) if (about->flags & JS_PROP_TMASK || !is_name(ctx->rt, about->atom)) return JS_UNINITIALIZED;
    for (JSObject *prototype = object->shape->proto; prototype; prototype = prototype->shape->proto) {
        if (prototype->is_exotic) return JS_UNINITIALIZED;
        FOR_EACH_PROPERTY(about, prototype->shape) if (about->flags & JS_PROP_ENUMERABLE) return JS_UNINITIALIZED;
    }
    JSForInIterator *state = js_malloc(ctx, sizeof(*state));
    JSValue iterator = state ? object_of_shape(ctx, object->shape, JS_CLASS_FOR_IN_ITERATOR, 0) : JS_EXCEPTION;
    if (JS_IsException(iterator)) return js_free(ctx, state), JS_FreeValue(ctx, value), iterator;
    *state = (JSForInIterator){.obj = value};
    JS_VALUE_GET_OBJ(iterator)->u.for_in_iterator = state;
    return iterator;
}

/* ---- Frozen objects. QuickJS gives each a shape of its own, which no cache knows; here those that are alike share one. ---- */

INLINE JSObject *plain_object_or_array(JSValueConst value) {
    JSObject *object = JS_VALUE_GET_OBJ(value);
    return is_object(value) && (object->class_id == JS_CLASS_OBJECT || object->class_id == JS_CLASS_ARRAY) ? object : NULL;
}

INLINE uint32_t elements_beside_shape(JSObject *object) { return object->fast_array ? object->u.array.count : 0; }

INLINE JSValue is_frozen_quickly(JSValueConst value) {
    JSObject *object = plain_object_or_array(value);
    if (!object) return JS_UNINITIALIZED;
    if (object->extensible || elements_beside_shape(object)) return JS_FALSE;
    FOR_EACH_PROPERTY(about, object->shape) {
        if (about->flags & (JS_PROP_CONFIGURABLE | JS_PROP_WRITABLE)) return is_private(js, about->atom) ? JS_UNINITIALIZED : JS_FALSE;
    }
    return JS_TRUE;
}

/* The property with this number that an object will have when it is frozen. The elements of an array follow the others. */
INLINE JSShapeProperty frozen_property(JSShape *shape, uint32_t index) {
    if (index >= shape->prop_count) return (JSShapeProperty){.atom = __JS_AtomFromUInt32(index - shape->prop_count), .flags = JS_PROP_ENUMERABLE};
    JSShapeProperty *about = get_shape_prop(shape) + index;
    return (JSShapeProperty){.atom = about->atom, .flags = about->flags & ~(JS_PROP_CONFIGURABLE | JS_PROP_WRITABLE)};
}

static bool is_frozen_form(JSShape *frozen, JSShape *shape, uint32_t count) {
    if (frozen->proto != shape->proto || frozen->prop_count != count) return false;
    for (uint32_t i = 0; i < count; i++) {
        JSShapeProperty wanted = frozen_property(shape, i), *about = get_shape_prop(frozen) + i;
        if (about->atom != wanted.atom || about->flags != wanted.flags) return false;
    }
    return true;
}

static int freeze_quickly(JSContext *ctx, JSValueConst value) {
    JSRuntime *rt = ctx->rt;
    JSObject *object = plain_object_or_array(value);
    if (!object || object->is_prototype || object->shape->deleted_prop_count) return ROOKERY_LONG_WAY;
    JSShape *shape = object->shape, *frozen;
    uint32_t elements = elements_beside_shape(object), named = shape->prop_count, count = named + elements;
    uint32_t hash = shape_initial_hash(shape->proto);
    for (uint32_t i = 0; i < count; i++) {
        JSShapeProperty wanted = frozen_property(shape, i);
        if (wanted.flags & JS_PROP_TMASK || is_private(ctx, wanted.atom)) return ROOKERY_LONG_WAY;
        hash = shape_hash(rt, hash, wanted.atom, wanted.flags);
    }
    frozen = rt->shape_hash[get_shape_hash(hash, rt->shape_hash_bits)];
    while (frozen && !(frozen->hash == hash && is_frozen_form(frozen, shape, count))) frozen = frozen->shape_hash_next;
    if (frozen) {
        if (take_shape(ctx, object, frozen)) return -1;
        if (object->fast_array) {
            memcpy(object->prop + named, object->u.array.u.values, elements * sizeof(JSValue));
            js_free(ctx, object->u.array.u.values);
            object->u.array.u.values = NULL, object->u.array.count = object->u.array.u1.size = 0, object->fast_array = false;
        }
    } else {
        if (object->fast_array ? convert_fast_array_to_array(ctx, object) : js_shape_prepare_update(ctx, object, NULL)) return -1;
        frozen = object->shape;
        FOR_EACH_PROPERTY(about, frozen) about->flags &= ~(JS_PROP_CONFIGURABLE | JS_PROP_WRITABLE);
        if (2 * (rt->shape_hash_count + 1) > rt->shape_hash_size) resize_shape_hash(rt, rt->shape_hash_bits + 1);
        frozen->hash = hash, frozen->is_hashed = true;
        js_shape_hash_link(rt, frozen);
    }
    object->extensible = false;
    return 0;
}
