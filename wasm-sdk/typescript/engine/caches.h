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
    MethodCache iterator, next, return_, constructor;
} own_caches;

/* While its epoch lasts and both methods are in their places, an array of this shape is iterated by index, with no `return` to call. */
typedef struct {
    uint32_t epoch;
    JSShape *shape;
    const JSValue *values_at, *next_at;
    JSValue values, next;
} ArrayLoops;
static ArrayLoops array_loops;

/* When the numbers run out, all are taken back. The shapes that caches held then are never freed. */
static no_inline void forget_numbers(void) {
    struct list_head *link;
    list_for_each(link, &js->rt->gc_obj_list) {
        JSGCObjectHeader *header = list_entry(link, JSGCObjectHeader, link);
        if (JS_GC_TYPE(header) == JS_GC_OBJ_TYPE_SHAPE) ((JSShape *)header)->id = ROOKERY_NO_ID;
    }
    memset(caches.begin, 0, caches.end - caches.begin);
    memset(&own_caches, 0, sizeof(own_caches));
    array_loops.epoch = 0;
    caches.last = caches.epoch = 1;
}

static uint32_t next_number(void) {
    if (unlikely(caches.last == ROOKERY_NO_ID - 1)) forget_numbers();
    return ++caches.last;
}

static inline uint32_t id_of(JSShape *shape) { return shape->id != ROOKERY_NO_ID ? shape->id : (shape->id = next_number()); }

/* Reading first leaves a shared page shared. */
static inline void watch(JSObject *object) {
    if (!object->is_watched) object->is_watched = true;
}

static inline bool is_object(JSValue value) { return JS_VALUE_GET_TAG(value) == JS_TAG_OBJECT; }

static inline bool is_c_function(JSObject *function, void *code) {
    return function && function->class_id == JS_CLASS_C_FUNCTION && (void *)function->u.cfunc.c_function.generic == code;
}

/* Whether a typed array may take the name for a number. */
static inline bool may_be_numeric(JSAtom atom) {
    JSString *name = js->rt->atom_array[atom];
    int first = name->len ? string_get(name, 0) : 0;
    return is_num(first) || first == '-' || first == 'I' || first == 'N';
}

/* Whether the shape says all about this property of the object. */
static no_inline bool is_ordinary_in_exotic(JSObject *object, JSAtom atom) {
    if (__JS_AtomIsTaggedInt(atom)) return object->class_id == JS_CLASS_ARRAY && __JS_AtomToUInt32(atom) >= object->u.array.count;
    if (object->class_id == JS_CLASS_ARRAY || object->class_id == JS_CLASS_STRING) return true;
    return is_typed_array(object->class_id) && !may_be_numeric(atom);
}

INLINE bool is_ordinary(JSObject *object, JSAtom atom) {
    return likely(!object->is_exotic) || (object->class_id == JS_CLASS_ARRAY && !__JS_AtomIsTaggedInt(atom)) || is_ordinary_in_exotic(object, atom);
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
INLINE JSValue look_up(JSValue receiver, JSObject *object, JSAtom atom) {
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
    if (!about && object->class_id == JS_CLASS_PROXY) return rows_watched_field(receiver, atom);
    if (!about) return is_ordinary(object, atom) ? look_up(receiver, object->shape->proto, atom) : ASK;
    if (about->flags & JS_PROP_TMASK) return special_value(receiver, about, property);
    *cache = (FieldCache){id_of(object->shape), offset_of(object, property)};
    return property->u.value;
}

ROOKERY_HELPER JSValue compiled_method(JSValue receiver, JSAtom atom, MethodCache *cache) {
    static const JSValue absent = JS_UNDEFINED;
    if (!is_object(receiver)) {
        JSValue prototype = JS_IsString(receiver) ? js->class_proto[JS_CLASS_STRING] : JS_GetPrototypePrimitive(js, receiver);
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
    if (mask || (object->shape->proto && !(may_be_numeric(atom) && JS_AtomIsNumericIndex(js, atom)))) {
        uint32_t id = id_of(object->shape);
        *cache = (MethodCache){id, caches.epoch, mask, (uint32_t)place - ((uint32_t)object->prop & mask)};
    }
    return *place;
}

INLINE JSValue cached_method(JSObject *object, JSAtom atom, MethodCache *cache) {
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

/* Of an atom's string, which is never a slice. The first byte of a wide one may look like a digit too. */
INLINE bool may_be_index(JSString *name) { return is_num(*(uint8_t *)&name[1]); }

/* A string does not know its atom, which QuickJS finds through the hash table. An entry of this cache is checked before it is believed. */
INLINE JSAtom atom_of_name(JSRuntime *rt, JSString *name) {
    static JSAtom recent[128];
    JSAtom *atom = &recent[(uint32_t)name / 8 % countof(recent)];
    return likely(rt->atom_array[*atom] == name) ? *atom : (*atom = js_get_atom_index(rt, name));
}

/* The atom of a key that is one already, borrowed. Otherwise JS_ATOM_NULL. */
INLINE JSAtom atom_at_hand(JSRuntime *rt, JSValue key) {
    if (key <= INT32_MAX) return __JS_AtomFromUInt32(key);
    JSString *name = JS_VALUE_GET_STRING(key);
    int tag = JS_VALUE_GET_TAG(key);
    bool is_atom = tag == JS_TAG_SYMBOL || (tag == JS_TAG_STRING && name->atom_type == JS_ATOM_TYPE_STRING && !may_be_index(name));
    return is_atom ? atom_of_name(rt, name) : JS_ATOM_NULL;
}

INLINE JSValue value_of_atom(JSContext *ctx, JSAtom atom) {
    if (__JS_AtomIsTaggedInt(atom)) return JS_AtomToValue(ctx, atom);
    JSString *name = ctx->rt->atom_array[atom];
    return js_dup(JS_MKPTR(name->atom_type == JS_ATOM_TYPE_STRING ? JS_TAG_STRING : JS_TAG_SYMBOL, name));
}

/* The number of a text that is an index, as the keys of `for … in` and of a proxy's traps are. Otherwise JS_UNINITIALIZED. */
INLINE JSValue number_of_digits(JSValueConst text) {
    uint32_t index;
    bool is_index = JS_VALUE_GET_TAG(text) == JS_TAG_STRING && is_num_string(&index, JS_VALUE_GET_STRING(text)) && index <= INT32_MAX;
    return is_index ? js_int32(index) : JS_UNINITIALIZED;
}

static no_inline JSAtom search_atom(JSValue key) {
    JSValue index = JS_VALUE_GET_TAG(key) == JS_TAG_STRING ? number_of_digits(key) : plain_key(key);
    if (index <= INT32_MAX) return __JS_AtomFromUInt32(index);
    if (JS_VALUE_GET_TAG(key) != JS_TAG_STRING) return JS_ATOM_NULL;
    JSRuntime *rt = js->rt;
    JSString *text = JS_VALUE_GET_STRING(key);
    uint32_t hash = js_string_hash(rt, text);
    for (JSAtom atom = rt->atom_hash[hash & (rt->atom_hash_size - 1)]; atom; atom = rt->atom_array[atom]->hash_next) {
        JSString *name = rt->atom_array[atom];
        if (name->hash == hash && name->atom_type == JS_ATOM_TYPE_STRING && js_string_eq(name, text)) return atom;
    }
    return JS_ATOM_NULL;
}

/* The atom of a key, borrowed. JS_ATOM_NULL if it has none yet, or only the interpreter converts it. */
INLINE JSAtom known_atom(JSValue key) {
    JSAtom atom = atom_at_hand(js->rt, key);
    return likely(atom) ? atom : search_atom(key);
}

/* A new reference to the atom of a key that `known_atom` does not know; JS_ATOM_NULL for one that only the interpreter converts. */
static JSAtom new_atom(JSValue key) {
    key = plain_key(key);
    return JS_VALUE_GET_TAG(key) == JS_TAG_STRING || JS_VALUE_GET_TAG(key) == JS_TAG_INT ? JS_ValueToAtom(js, key) : JS_ATOM_NULL;
}

/* These two are for the common kinds of typed arrays, and answer whether it was one. A view's place need not be aligned. */
INLINE bool read_number(const uint8_t *place, int class_id, JSValue *value) {
    switch (class_id) {
    case JS_CLASS_UINT8_ARRAY: return *value = js_int32(*place), true;
    case JS_CLASS_INT32_ARRAY: return *value = js_int32(get_u32(place)), true;
    case JS_CLASS_UINT32_ARRAY: return *value = js_uint32(get_u32(place)), true;
    case JS_CLASS_FLOAT32_ARRAY: return *value = js_float64(__builtin_bit_cast(float, get_u32(place))), true;
    case JS_CLASS_FLOAT64_ARRAY: return *value = js_float64(__builtin_bit_cast(double, get_u64(place))), true;
    default: return false;
    }
}

INLINE bool write_number(uint8_t *place, int class_id, JSValueConst value) {
    bool is_int = JS_VALUE_GET_TAG(value) == JS_TAG_INT;
    double number = is_int ? JS_VALUE_GET_INT(value) : JS_VALUE_GET_FLOAT64(value);
    switch (class_id) {
    case JS_CLASS_UINT8_ARRAY: return is_int && (*place = value, true);
    case JS_CLASS_INT32_ARRAY:
    case JS_CLASS_UINT32_ARRAY: return is_int && (put_u32(place, value), true);
    case JS_CLASS_FLOAT32_ARRAY: return !isnan(number) && (put_u32(place, __builtin_bit_cast(uint32_t, (float)number)), true);
    case JS_CLASS_FLOAT64_ARRAY: return !isnan(number) && (put_u64(place, __builtin_bit_cast(uint64_t, number)), true);
    default: return false;
    }
}

INLINE uint8_t *typed_place(JSObject *array, uint32_t index) {
    return array->u.array.u.uint8_ptr + (index << typed_array_size_log2(array->class_id));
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

static no_inline JSValue other_element(JSValue receiver, JSValue key, JSAtom atom) {
    bool is_index = __JS_AtomIsTaggedInt(atom);
    uint32_t index = __JS_AtomToUInt32(atom);
    if (!is_object(receiver)) return is_index && JS_VALUE_GET_TAG(receiver) == JS_TAG_STRING ? character(JS_VALUE_GET_STRING(receiver), index) : ASK;
    JSObject *object = JS_VALUE_GET_OBJ(receiver);
    JSValue value;
    if (is_index && object->fast_array) {
        if (object->class_id == JS_CLASS_BIG_INT64_ARRAY || object->class_id == JS_CLASS_BIG_UINT64_ARRAY) return ASK;
        if (js_get_fast_array_element(js, object, index, &value)) {
            if (JS_VALUE_HAS_REF_COUNT(value)) JS_REF_COUNT(JS_VALUE_GET_PTR(value))--;
            return value;
        }
    }
    atom = atom ? JS_DupAtom(js, atom) : new_atom(key);
    if (!atom) return ASK;
    value = look_up(receiver, object, atom);
    JS_FreeAtom(js, atom);
    return value;
}

ROOKERY_HELPER JSValue compiled_element(JSValue receiver, JSValue key) {
    JSObject *object = JS_VALUE_GET_OBJ(receiver);
    JSAtom atom = known_atom(key);
    if (unlikely(!is_object(receiver) || !atom)) return other_element(receiver, key, atom);
    JSValue value;
    if (__JS_AtomIsTaggedInt(atom) && object->fast_array) {
        uint32_t index = __JS_AtomToUInt32(atom);
        if (index >= object->u.array.count) return is_standard_array(object) ? JS_UNDEFINED : other_element(receiver, key, atom);
        if (object->class_id == JS_CLASS_ARRAY) return object->u.array.u.values[index];
        bool is_read = is_typed_array(object->class_id) && read_number(typed_place(object, index), object->class_id, &value);
        return is_read ? value : other_element(receiver, key, atom);
    }
    JSProperty *property;
    JSShapeProperty *about = find_own_property(&property, object, atom);
    if (about) return about->flags & JS_PROP_TMASK ? special_value(receiver, about, property) : property->u.value;
    if (__JS_AtomIsTaggedInt(atom) && object->class_id == JS_CLASS_ARRAY && inherits_no_index(object)) return JS_UNDEFINED;
    return is_ordinary(object, atom) ? look_up(receiver, object->shape->proto, atom) : ASK;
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

INLINE JSValue *add_as_remembered(JSObject *object, PlaceCache *cache) {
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
    ROOKERY_WRITES(object)
    JSProperty *property;
    JSShapeProperty *about = find_own_property(&property, object, atom);
    if (!about || !is_writable(about)) return NULL;
    *cache = (FieldCache){id_of(object->shape), offset_of(object, property)};
    return &property->u.value;
}

ROOKERY_HELPER JSValue *compiled_field_place(JSObject *object, JSAtom atom, PlaceCache *cache) {
    ROOKERY_WRITES(object)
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
    ROOKERY_WRITES(object)
    if (!may_grow(object)) return NULL;
    if (object->shape == cache->from && !object->is_watched) return add_as_remembered(object, cache);
    return find_own_property1(object, atom) ? NULL : add_and_remember(object, atom, cache);
}

/* Whether an assignment to an index that the object lacks fills a hole of an array. */
static inline bool is_hole(JSObject *object, JSAtom index) {
    return object->class_id == JS_CLASS_ARRAY && object->extensible && inherits_no_index(object) && object->prop[0].u.value <= INT32_MAX &&
           __JS_AtomToUInt32(index) < object->prop[0].u.value;
}

/* An object whose first key is an index is mostly a table, with other keys than any other. It gets a shape of its own at once, with room. */
static int make_table(JSObject *object) {
    return js_shape_prepare_update(js, object, NULL) || resize_properties(js, &object->shape, object, 8);
}

/* A typed array gets the value here, and the place is a dummy. */
ROOKERY_HELPER JSValue *compiled_element_place(JSObject *object, JSValue key, JSValue value) {
    JSAtom atom = known_atom(key);
    if (__JS_AtomIsTaggedInt(atom) && object->fast_array) {
        static JSValue dummy;
        uint32_t index = __JS_AtomToUInt32(atom), count = object->u.array.count;
        if (is_typed_array(object->class_id)) {
            bool is_big = object->class_id == JS_CLASS_BIG_INT64_ARRAY || object->class_id == JS_CLASS_BIG_UINT64_ARRAY;
            if (is_big || index >= count || !JS_IsNumber(value) || typed_array_is_immutable(object)) return NULL;
            if (!write_number(typed_place(object, index), object->class_id, value))
                JS_SetPropertyValue(js, JS_MKPTR(JS_TAG_OBJECT, object), js_int32(index), value, 0);
            return &dummy;
        }
        if (!is_standard_array(object) || index > count) return NULL;
        if (index == count) {
            bool may_append = object->extensible && get_shape_prop(object->shape)->flags & JS_PROP_WRITABLE;
            if (!may_append || add_fast_array_element(js, object, JS_UNDEFINED, 0) <= 0) return NULL;
        }
        return &object->u.array.u.values[index];
    }
    ROOKERY_WRITES(object)
    atom = atom ? JS_DupAtom(js, atom) : new_atom(key);
    if (!atom) return NULL;
    JSProperty *property;
    JSShapeProperty *about = find_own_property(&property, object, atom);
    JSValue *place = about && is_writable(about) ? &property->u.value : NULL;
    if (!about && __JS_AtomIsTaggedInt(atom) && is_hole(object, atom)) {
        place = added_place(object, atom);
    } else if (!about && may_grow(object) && prototypes_allow(object, atom)) {
        bool is_table = __JS_AtomIsTaggedInt(atom) && !object->shape->prop_count && object->shape->is_hashed;
        if (!is_table || !make_table(object)) place = added_place(object, atom);
    }
    JS_FreeAtom(js, atom);
    return place;
}

ROOKERY_HELPER JSValue *compiled_private_place(JSObject *object, JSValue name) {
    JSProperty *property;
    if (JS_VALUE_GET_TAG(name) != JS_TAG_SYMBOL || !find_own_property(&property, object, js_symbol_to_atom(js, name))) return NULL;
    return &property->u.value;
}
