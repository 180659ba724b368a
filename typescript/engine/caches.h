/* The end of quickjs.c: how compiled code (../compiler) finds properties. Each site has a cache, which these functions fill when it misses.
 *
 * A cache names a shape by its id, which the shape loses when it is changed in place, so it keeps no shape alive. What a cache says about
 * prototypes or globals holds for one epoch, which ends when an object that it relies on gains, loses or redefines a property.
 *
 * Invariant: nothing here runs JavaScript or frees a value. Where that would be needed the answer is ASK or null, and the interpreter takes over.
 * Values that are returned are borrowed. */

#define ASK JS_EXCEPTION

typedef struct {
    uint32_t id, offset;
} FieldCache;

/* The value is at `(object->prop & mask) + offset`. */
typedef struct {
    uint32_t id, epoch, mask, offset;
} MethodCache;

typedef struct {
    uint32_t epoch;
    JSValue *place;
} GlobalCache;

/* A site that adds its property holds both shapes, or each new object would build them again. */
typedef struct {
    FieldCache own;
    JSShape *from, *to;
    uint32_t epoch;
} PlaceCache;

/* Larger shapes are not held, since a shape with two holders is copied when it grows. */
#define HELD_PROPERTIES_MAX 96

/* The compiler sets `begin` and `end` around all caches. */
static struct {
    uint32_t last, epoch;
    char *begin, *end;
} caches = {.last = 1, .epoch = 1};

/* For the lookups that helpers make themselves. */
static struct {
    MethodCache iterator, next, return_, has_instance, constructor;
} own_caches;

/* When the numbers run out, all are taken back. The shapes that caches held then are never freed. */
static no_inline void forget_numbers(void) {
    struct list_head *link;
    list_for_each(link, &js->rt->gc_obj_list) {
        JSGCObjectHeader *header = list_entry(link, JSGCObjectHeader, link);
        if (JS_GC_TYPE(header) == JS_GC_OBJ_TYPE_SHAPE) ((JSShape *)header)->id = ROOKERY_NO_ID;
    }
    memset(caches.begin, 0, caches.end - caches.begin);
    memset(&own_caches, 0, sizeof(own_caches));
    caches.last = caches.epoch = 1;
}

static uint32_t next_number(void) {
    if (unlikely(caches.last == ROOKERY_NO_ID - 1)) forget_numbers();
    return ++caches.last;
}

void rookery_end_epoch(void) { caches.epoch = next_number(); }

static inline uint32_t id_of(JSShape *shape) { return shape->id != ROOKERY_NO_ID ? shape->id : (shape->id = next_number()); }

/* Reading first leaves a shared page shared. */
static inline void watch(JSObject *object) {
    if (!object->is_watched) object->is_watched = true;
}

static inline bool is_object(JSValue value) { return JS_VALUE_GET_TAG(value) == JS_TAG_OBJECT; }

static inline bool is_c_function(JSObject *function, void *code) {
    return function && function->class_id == JS_CLASS_C_FUNCTION && (void *)function->u.cfunc.c_function.generic == code;
}

/* Whether the shape says all about this property of the object. */
static inline bool is_ordinary(JSObject *object, JSAtom atom) {
    if (likely(!object->is_exotic)) return true;
    if (__JS_AtomIsTaggedInt(atom)) return object->class_id == JS_CLASS_ARRAY && __JS_AtomToUInt32(atom) >= object->u.array.count;
    if (object->class_id == JS_CLASS_ARRAY || object->class_id == JS_CLASS_STRING) return true;
    if (!is_typed_array(object->class_id)) return false;
    JSString *name = js->rt->atom_array[atom];
    int first = name->len ? string_get(name, 0) : 0;
    return !is_num(first) && first != '-' && first != 'I' && first != 'N';
}

/* A property that is no plain value. */
static no_inline JSValue special_value(JSValue receiver, JSShapeProperty *about, JSProperty *property) {
    if ((about->flags & JS_PROP_TMASK) == JS_PROP_VARREF) {
        JSValue value = *property->u.var_ref->pvalue;
        return JS_IsUninitialized(value) ? ASK : value;
    }
    if ((about->flags & JS_PROP_TMASK) != JS_PROP_GETSET || !is_object(receiver)) return ASK;
    JSObject *getter = property->u.getset.getter, *object = JS_VALUE_GET_OBJ(receiver);
    if (is_c_function(getter, js_typed_array_get_length) && is_typed_array(object->class_id)) return js_int32(object->u.array.count);
    if (is_c_function(getter, js_map_get_size) && object->class_id == JS_CLASS_MAP + getter->u.cfunc.magic)
        return js_uint32(object->u.map_state->record_count);
    return ASK;
}

/* Looks at this object and its prototypes. */
static inline JSValue look_up(JSValue receiver, JSObject *object, JSAtom atom) {
    for (; object; object = object->shape->proto) {
        JSProperty *property;
        JSShapeProperty *about = find_own_property(&property, object, atom);
        if (about) return about->flags & JS_PROP_TMASK ? special_value(receiver, about, property) : property->u.value;
        if (!is_ordinary(object, atom)) return ASK;
    }
    return JS_UNDEFINED;
}

static inline uint32_t offset_of(JSObject *object, JSProperty *property) { return (char *)property - (char *)object->prop; }

ROOKERY_HELPER JSValue compiled_field(JSObject *object, JSAtom atom, FieldCache *cache) {
    JSValue receiver = JS_MKPTR(JS_TAG_OBJECT, object);
    JSProperty *property;
    JSShapeProperty *about = find_own_property(&property, object, atom);
    if (!about) return is_ordinary(object, atom) ? look_up(receiver, object->shape->proto, atom) : ASK;
    if (about->flags & JS_PROP_TMASK) return special_value(receiver, about, property);
    *cache = (FieldCache){id_of(object->shape), offset_of(object, property)};
    return property->u.value;
}

ROOKERY_HELPER JSValue compiled_method(JSValue receiver, JSAtom atom, MethodCache *cache) {
    static const JSValue absent = JS_UNDEFINED;
    if (!is_object(receiver)) {
        JSValue prototype = JS_GetPrototypePrimitive(js, receiver);
        return is_object(prototype) && atom != JS_ATOM_length ? look_up(receiver, JS_VALUE_GET_OBJ(prototype), atom) : ASK;
    }
    JSObject *object = JS_VALUE_GET_OBJ(receiver);
    const JSValue *place = &absent;
    uint32_t mask = 0;
    for (JSObject *holder = object; holder; holder = holder->shape->proto) {
        JSProperty *property;
        JSShapeProperty *about = find_own_property(&property, holder, atom);
        if (holder != object) watch(holder);
        if (about && about->flags & JS_PROP_TMASK) return special_value(receiver, about, property);
        if (about) {
            place = &property->u.value;
            mask = holder == object ? ~0u : 0;
            break;
        }
        if (!is_ordinary(holder, atom)) return ASK;
    }
    /* An exotic object may have this shape too: a proxy, which has no prototype, or a typed array. */
    if (mask || (object->shape->proto && !JS_AtomIsNumericIndex(js, atom))) {
        uint32_t id = id_of(object->shape);
        *cache = (MethodCache){id, caches.epoch, mask, (uint32_t)place - ((uint32_t)object->prop & mask)};
    }
    return *place;
}

static inline JSValue cached_method(JSObject *object, JSAtom atom, MethodCache *cache) {
    if (likely(cache->id == object->shape->id && cache->epoch == caches.epoch))
        return *(JSValue *)(((uint32_t)object->prop & cache->mask) + cache->offset);
    return compiled_method(JS_MKPTR(JS_TAG_OBJECT, object), atom, cache);
}

ROOKERY_HELPER JSValue compiled_length(JSValue value) {
    switch (JS_VALUE_GET_TAG(value)) {
    case JS_TAG_OBJECT: return look_up(value, JS_VALUE_GET_OBJ(value), JS_ATOM_length);
    case JS_TAG_STRING: return js_int32(JS_VALUE_GET_STRING(value)->len);
    case JS_TAG_STRING_ROPE: return js_int32(JS_VALUE_GET_STRING_ROPE(value)->len);
    default: return ASK;
    }
}

ROOKERY_HELPER JSValue compiled_global(JSAtom atom, GlobalCache *cache) {
    JSObject *scopes[] = {JS_VALUE_GET_OBJ(js->global_var_obj), JS_VALUE_GET_OBJ(js->global_obj)};
    for (size_t i = 0; i < countof(scopes); i++) {
        JSProperty *property;
        JSShapeProperty *about = find_own_property(&property, scopes[i], atom);
        watch(scopes[i]);
        if (!about) continue;
        if (about->flags & JS_PROP_TMASK || JS_IsUninitialized(property->u.value)) break;
        *cache = (GlobalCache){caches.epoch, &property->u.value};
        return property->u.value;
    }
    return ASK;
}

/* ---- Elements ---- */

/* A whole number may have the tag of a float. */
static inline JSValue plain_key(JSValue key) {
    return JS_TAG_IS_FLOAT64(JS_VALUE_GET_TAG(key)) ? js_number(JS_VALUE_GET_FLOAT64(key)) : key;
}

/* JS_ATOM_NULL for a key that only the interpreter converts. */
static inline JSAtom atom_of_key(JSValue key) {
    int tag = JS_VALUE_GET_TAG(key);
    if (tag == JS_TAG_INT && JS_VALUE_GET_INT(key) >= 0) return __JS_AtomFromUInt32(JS_VALUE_GET_INT(key));
    if (tag == JS_TAG_STRING && JS_VALUE_GET_STRING(key)->atom_type == JS_ATOM_TYPE_STRING) {
        JSString *name = JS_VALUE_GET_STRING(key);
        if (name->len && !is_num(string_get(name, 0))) return JS_DupAtom(js, js_get_atom_index(js->rt, name));
    }
    return tag == JS_TAG_STRING || tag == JS_TAG_SYMBOL || tag == JS_TAG_INT ? JS_ValueToAtom(js, key) : JS_ATOM_NULL;
}

static inline bool inherits_no_index(JSObject *array) {
    JSObject *prototype = array->shape->proto;
    return js->std_array_prototype && prototype == JS_VALUE_GET_OBJ(js->class_proto[JS_CLASS_ARRAY]) && !prototype->u.array.count;
}

static inline bool is_standard_array(JSObject *object) {
    return object->class_id == JS_CLASS_ARRAY && object->fast_array && inherits_no_index(object);
}

static JSValue character(JSString *text, uint32_t index) {
    static JSAtom atoms[128];
    int code = index < text->len ? string_get(text, index) : -1;
    if (code < 0 || code >= countof(atoms)) return ASK;
    /* The atom of a digit has no string. */
    if (is_num(code)) {
        static JSValue digits[10];
        JSValue *digit = &digits[code - '0'];
        if (!JS_IsString(*digit)) *digit = js_new_string_char(js, code);
        return *digit;
    }
    if (!atoms[code]) atoms[code] = JS_NewAtomLen(js, &(char){code}, 1);
    return atoms[code] ? JS_MKPTR(JS_TAG_STRING, js->rt->atom_array[atoms[code]]) : ASK;
}

ROOKERY_HELPER JSValue compiled_element(JSValue receiver, JSValue key) {
    key = plain_key(key);
    bool is_index = key <= INT32_MAX;
    if (!is_object(receiver)) return is_index && JS_VALUE_GET_TAG(receiver) == JS_TAG_STRING ? character(JS_VALUE_GET_STRING(receiver), key) : ASK;
    JSObject *object = JS_VALUE_GET_OBJ(receiver);
    JSValue value;
    if (is_index && object->fast_array) {
        if (object->class_id == JS_CLASS_BIG_INT64_ARRAY || object->class_id == JS_CLASS_BIG_UINT64_ARRAY) return ASK;
        if (!js_get_fast_array_element(js, object, key, &value)) return look_up(receiver, object, __JS_AtomFromUInt32(key));
        if (JS_VALUE_HAS_REF_COUNT(value)) JS_REF_COUNT(JS_VALUE_GET_PTR(value))--;
        return value;
    }
    if (is_index && object->class_id == JS_CLASS_ARRAY && inherits_no_index(object) && !find_own_property1(object, __JS_AtomFromUInt32(key)))
        return JS_UNDEFINED;
    JSAtom atom = atom_of_key(key);
    if (!atom) return ASK;
    value = look_up(receiver, object, atom);
    JS_FreeAtom(js, atom);
    return value;
}

/* ---- Places, to which compiled code then writes ---- */

static inline bool is_writable(JSShapeProperty *about) {
    return (about->flags & (JS_PROP_TMASK | JS_PROP_WRITABLE | JS_PROP_LENGTH)) == JS_PROP_WRITABLE;
}

static inline bool may_grow(JSObject *object) { return !object->is_exotic && object->extensible; }

/* Whether an assignment to a property that the object lacks adds it. */
static bool prototypes_allow(JSObject *object, JSAtom atom) {
    while ((object = object->shape->proto)) {
        JSShapeProperty *about = find_own_property1(object, atom);
        watch(object);
        if (about) return is_writable(about);
        if (object->is_exotic) return false;
    }
    return true;
}

static JSValue *added_place(JSObject *object, JSAtom atom) {
    JSProperty *property = add_property(js, object, atom, JS_PROP_C_W_E);
    if (!property) return NULL;
    property->u.value = JS_UNDEFINED;
    return &property->u.value;
}

static no_inline JSValue *add_and_remember(JSObject *object, JSAtom atom, PlaceCache *cache) {
    if (!object->shape->is_hashed || object->shape->prop_count >= HELD_PROPERTIES_MAX) return added_place(object, atom);
    JSShape *from = js_dup_shape(object->shape), *old_from = cache->from, *old_to = cache->to;
    JSValue *place = added_place(object, atom);
    if (!place) return js_free_shape(js->rt, from), NULL;
    cache->from = from, cache->to = js_dup_shape(object->shape), cache->epoch = caches.epoch;
    /* What only these shapes keep alive, the script cannot reach. */
    js_free_shape_null(js->rt, old_from);
    js_free_shape_null(js->rt, old_to);
    return place;
}

static inline JSValue *add_as_remembered(JSObject *object, PlaceCache *cache) {
    JSShape *from = cache->from, *to = cache->to;
    size_t bytes = to->prop_size * sizeof(JSProperty);
    if (to->prop_size != from->prop_size && js_arena_usable_size(js->rt, object->prop) < bytes) {
        JSProperty *grown = js_realloc(js, object->prop, bytes);
        if (!grown) return NULL;
        object->prop = grown;
    }
    object->shape = js_dup_shape(to);
    JS_REF_COUNT(from)--;
    JSValue *place = &object->prop[to->prop_count - 1].u.value;
    *place = JS_UNDEFINED;
    return place;
}

ROOKERY_HELPER JSValue *compiled_existing_place(JSObject *object, JSAtom atom, FieldCache *cache) {
    JSProperty *property;
    JSShapeProperty *about = find_own_property(&property, object, atom);
    if (!about || !is_writable(about)) return NULL;
    *cache = (FieldCache){id_of(object->shape), offset_of(object, property)};
    return &property->u.value;
}

ROOKERY_HELPER JSValue *compiled_field_place(JSObject *object, JSAtom atom, PlaceCache *cache) {
    if (object->shape == cache->from && cache->epoch == caches.epoch && may_grow(object) && !object->is_watched)
        return add_as_remembered(object, cache);
    JSProperty *property;
    JSShapeProperty *about = find_own_property(&property, object, atom);
    if (!about) return may_grow(object) && prototypes_allow(object, atom) ? add_and_remember(object, atom, cache) : NULL;
    if (!is_writable(about)) return NULL;
    cache->own = (FieldCache){id_of(object->shape), offset_of(object, property)};
    return &property->u.value;
}

/* For a literal or a field of a class, which ask no prototype. */
ROOKERY_HELPER JSValue *compiled_new_place(JSObject *object, JSAtom atom, PlaceCache *cache) {
    if (!may_grow(object)) return NULL;
    if (object->shape == cache->from && !object->is_watched) return add_as_remembered(object, cache);
    return find_own_property1(object, atom) ? NULL : add_and_remember(object, atom, cache);
}

/* A typed array gets the value here, and the place is a dummy. */
ROOKERY_HELPER JSValue *compiled_element_place(JSObject *object, JSValue key, JSValue value) {
    key = plain_key(key);
    if (key <= INT32_MAX && object->fast_array) {
        static JSValue dummy;
        uint32_t index = key, count = object->u.array.count;
        if (is_typed_array(object->class_id)) {
            bool is_big = object->class_id == JS_CLASS_BIG_INT64_ARRAY || object->class_id == JS_CLASS_BIG_UINT64_ARRAY;
            if (is_big || index >= count || !JS_IsNumber(value) || typed_array_is_immutable(object)) return NULL;
            JS_SetPropertyValue(js, JS_MKPTR(JS_TAG_OBJECT, object), key, value, 0);
            return &dummy;
        }
        if (!is_standard_array(object) || index > count) return NULL;
        if (index == count) {
            bool may_append = object->extensible && get_shape_prop(object->shape)->flags & JS_PROP_WRITABLE;
            if (!may_append || add_fast_array_element(js, object, JS_UNDEFINED, 0) <= 0) return NULL;
        }
        return &object->u.array.u.values[index];
    }
    JSAtom atom = atom_of_key(key);
    if (!atom) return NULL;
    JSProperty *property;
    JSShapeProperty *about = find_own_property(&property, object, atom);
    JSValue *place = about && is_writable(about) ? &property->u.value : NULL;
    if (!about && may_grow(object) && prototypes_allow(object, atom)) place = added_place(object, atom);
    JS_FreeAtom(js, atom);
    return place;
}

ROOKERY_HELPER JSValue *compiled_private_place(JSObject *object, JSValue name) {
    JSProperty *property;
    if (JS_VALUE_GET_TAG(name) != JS_TAG_SYMBOL || !find_own_property(&property, object, js_symbol_to_atom(js, name))) return NULL;
    return &property->u.value;
}
