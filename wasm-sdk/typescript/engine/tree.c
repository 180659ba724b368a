/* Plain objects, arrays and Maps as bytes, for the kind "tree" of sdk/state.ts: synced state has too many for JavaScript and JSON. Whatever
 * is not plain is left to that file. This one is compiled as part of quickjs.c, and runs no JavaScript.
 *
 * Saved matches are in databases, so every later version must read this format. A value is a tag, and numbers are varints:
 *
 *   INT zigzag, FLOAT 4 bytes, DOUBLE 8 bytes, LATIN or WIDE length and characters
 *   SAME number              an object that was met before
 *   REST                     the next of the values that were left
 *   ARRAY length, value…     MAP size, (key, value)…
 *   OBJECT layout, value…    layouts are numbered as they come; a new one is followed by its count and its keys */

enum { TREE_UNDEFINED, TREE_NULL, TREE_FALSE, TREE_TRUE, TREE_INT, TREE_FLOAT, TREE_DOUBLE, TREE_LATIN, TREE_WIDE, TREE_SAME, TREE_REST,
       TREE_ARRAY, TREE_MAP, TREE_OBJECT };

#define TREE_DEPTH_MAX 32

typedef struct {
    JSContext *ctx;
    DynBuf out;
    JSValue rest;
    /* The objects that were met, with their numbers, and those that the script's top level holds. */
    JSMapState *met, *top_level;
    uint32_t rest_len, layouts_len;
    struct { JSShape *shape; uint32_t layout; } known[128];
    bool has_failed;
} TreeWriter;

static void tree_put(TreeWriter *w, uint8_t tag, uint32_t number) {
    dbuf_putc(&w->out, tag);
    dbuf_put_leb128(&w->out, number);
}

static void tree_put_text(TreeWriter *w, JSValue owned) {
    if (JS_IsException(owned)) return (void)(w->has_failed = true);
    JSString *string = JS_VALUE_GET_STRING(owned);
    tree_put(w, string->is_wide_char ? TREE_WIDE : TREE_LATIN, string->len);
    dbuf_put(&w->out, strv(string), string->len << string->is_wide_char);
    JS_FreeValue(w->ctx, owned);
}

/* Whether all properties are such as an assignment makes, with texts as keys. */
static bool tree_is_ordinary(JSContext *ctx, JSShape *shape) {
    for (JSShapeProperty *one = get_shape_prop(shape), *end = one + shape->prop_count; one < end; one++)
        if (one->atom != JS_ATOM_NULL && (one->flags != JS_PROP_C_W_E || JS_AtomGetKind(ctx, one->atom) != JS_ATOM_KIND_STRING)) return false;
    return true;
}

static bool tree_is_plain(JSContext *ctx, JSObject *object) {
    JSShape *shape = object->shape;
    int class_id = object->class_id;
    if (class_id != JS_CLASS_OBJECT && class_id != JS_CLASS_ARRAY && class_id != JS_CLASS_MAP) return false;
    if (!object->extensible || shape->proto != JS_VALUE_GET_OBJ(ctx->class_proto[class_id])) return false;
    if (class_id == JS_CLASS_OBJECT) return tree_is_ordinary(ctx, shape);
    if (class_id == JS_CLASS_ARRAY) {
        JSValue len = object->prop[0].u.value;
        return object->fast_array && shape->prop_count == 1 && get_shape_prop(shape)->flags & JS_PROP_WRITABLE &&
               JS_VALUE_GET_TAG(len) == JS_TAG_INT && JS_VALUE_GET_INT(len) == object->u.array.count;
    }
    struct list_head *link;
    list_for_each(link, &object->u.map_state->records) {
        JSMapRecord *record = list_entry(link, JSMapRecord, link);
        if (!record->empty && !JS_IsNumber(record->key) && !JS_IsString(record->key)) return false;
    }
    return shape->prop_count == 0;
}

static void tree_put_layout(TreeWriter *w, JSShape *shape) {
    __typeof__(w->known[0]) *known = &w->known[(uint32_t)shape * 0x9E3779B1u >> 25];
    if (known->shape == shape) return tree_put(w, TREE_OBJECT, known->layout);
    known->shape = shape;
    tree_put(w, TREE_OBJECT, known->layout = w->layouts_len++);
    JSShapeProperty *properties = get_shape_prop(shape);
    uint32_t count = 0;
    for (int at = 0; at < shape->prop_count; at++) count += properties[at].atom != JS_ATOM_NULL;
    dbuf_put_leb128(&w->out, count);
    for (int at = 0; at < shape->prop_count; at++)
        if (properties[at].atom != JS_ATOM_NULL) tree_put_text(w, JS_AtomToString(w->ctx, properties[at].atom));
}

static void tree_put_value(TreeWriter *w, JSValueConst value, int depth);

static void tree_put_contents(TreeWriter *w, JSObject *object, int depth) {
    if (object->class_id == JS_CLASS_OBJECT) {
        tree_put_layout(w, object->shape);
        for (int at = 0; at < object->shape->prop_count; at++)
            if (get_shape_prop(object->shape)[at].atom != JS_ATOM_NULL) tree_put_value(w, object->prop[at].u.value, depth);
    } else if (object->class_id == JS_CLASS_ARRAY) {
        tree_put(w, TREE_ARRAY, object->u.array.count);
        for (uint32_t at = 0; at < object->u.array.count; at++) tree_put_value(w, object->u.array.u.values[at], depth);
    } else {
        tree_put(w, TREE_MAP, object->u.map_state->record_count);
        struct list_head *link;
        list_for_each(link, &object->u.map_state->records) {
            JSMapRecord *record = list_entry(link, JSMapRecord, link);
            if (!record->empty) tree_put_value(w, record->key, depth), tree_put_value(w, record->value, depth);
        }
    }
}

static void tree_put_value(TreeWriter *w, JSValueConst value, int depth) {
    JSContext *ctx = w->ctx;
    if (w->has_failed) return;
    switch (JS_VALUE_GET_NORM_TAG(value)) {
    case JS_TAG_UNDEFINED: return (void)dbuf_putc(&w->out, TREE_UNDEFINED);
    case JS_TAG_NULL: return (void)dbuf_putc(&w->out, TREE_NULL);
    case JS_TAG_BOOL: return (void)dbuf_putc(&w->out, JS_VALUE_GET_BOOL(value) ? TREE_TRUE : TREE_FALSE);
    case JS_TAG_INT: return tree_put(w, TREE_INT, (uint32_t)JS_VALUE_GET_INT(value) << 1 ^ JS_VALUE_GET_INT(value) >> 31);
    case JS_TAG_FLOAT64: {
        double number = JS_VALUE_GET_FLOAT64(value);
        float narrow = number;
        dbuf_putc(&w->out, narrow == number ? TREE_FLOAT : TREE_DOUBLE);
        return (void)(narrow == number ? dbuf_put(&w->out, (void *)&narrow, 4) : dbuf_put(&w->out, (void *)&number, 8));
    }
    case JS_TAG_STRING:
    case JS_TAG_STRING_ROPE: return tree_put_text(w, JS_ToString(ctx, value));
    case JS_TAG_OBJECT: {
        uint32_t hash = map_hash_key(ctx, value), number = w->met->record_count;
        JSMapRecord *record = map_find_record_hash(ctx, w->met, value, hash);
        if (record) return tree_put(w, TREE_SAME, JS_VALUE_GET_INT(record->value));
        if (depth == TREE_DEPTH_MAX || map_find_record_hash(ctx, w->top_level, value, hash) || !tree_is_plain(ctx, JS_VALUE_GET_OBJ(value))) break;
        if (!(record = map_add_record(ctx, w->met, value, hash))) return (void)(w->has_failed = true);
        record->value = js_int32(number);
        return tree_put_contents(w, JS_VALUE_GET_OBJ(value), depth + 1);
    }
    }
    dbuf_putc(&w->out, TREE_REST);
    w->has_failed = JS_DefinePropertyValueUint32(ctx, w->rest, w->rest_len++, js_dup(value), JS_PROP_C_W_E) < 0;
}

/* packTree(root, numbers, topLevel, rest): returns the bytes. It adds to `numbers`, and leaves to `rest` also the keys of `topLevel`. */
JSValue tree_pack(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    TreeWriter w = {.ctx = ctx, .rest = argv[3]};
    if (!(w.met = JS_GetOpaque2(ctx, argv[1], JS_CLASS_MAP)) || !(w.top_level = JS_GetOpaque2(ctx, argv[2], JS_CLASS_MAP))) return JS_EXCEPTION;
    js_dbuf_init(ctx, &w.out);
    tree_put_value(&w, argv[0], 0);
    JSValue bytes = w.has_failed ? JS_EXCEPTION : dbuf_error(&w.out) ? JS_ThrowOutOfMemory(ctx) : JS_NewUint8ArrayCopy(ctx, w.out.buf, w.out.size);
    dbuf_free(&w.out);
    return bytes;
}

typedef struct {
    JSContext *ctx;
    const uint8_t *at, *end;
    /* Arrays: the objects by their numbers, and for each REST its holder and its key. */
    JSValue objects, holes;
    uint32_t objects_len, holes_len;
    /* For each layout the place of its count in `atoms`, which its keys follow. */
    DynBuf layouts, atoms;
} TreeReader;

static JSValue tree_damaged(TreeReader *r) { return JS_ThrowTypeError(r->ctx, "the saved state is damaged"); }

static bool tree_get_number(TreeReader *r, uint32_t *number) {
    int len = get_leb128(number, r->at, r->end);
    return len > 0 && (r->at += len);
}

static bool tree_get_bytes(TreeReader *r, void *to, uint32_t len) {
    return len <= r->end - r->at && (memcpy(to, r->at, len), r->at += len);
}

/* Returns JS_UNINITIALIZED for REST. */
static JSValue tree_get_value(TreeReader *r, int depth);

/* Reads a key, or any value that has no parts. */
static JSValue tree_get_key(TreeReader *r) {
    return r->at < r->end && *r->at < TREE_SAME ? tree_get_value(r, 0) : tree_damaged(r);
}

static bool tree_get_layout(TreeReader *r) {
    uint32_t count;
    if (!tree_get_number(r, &count)) return tree_damaged(r), false;
    dbuf_put_u32(&r->layouts, r->atoms.size / 4);
    dbuf_put_u32(&r->atoms, __JS_AtomFromUInt32(count));
    while (count--) {
        JSValue key = tree_get_key(r);
        JSAtom atom = JS_IsException(key) ? JS_ATOM_NULL : JS_ValueToAtom(r->ctx, key);
        JS_FreeValue(r->ctx, key);
        if (atom == JS_ATOM_NULL) return false;
        dbuf_put_u32(&r->atoms, atom);
    }
    return !(dbuf_error(&r->layouts) || dbuf_error(&r->atoms)) || (JS_ThrowOutOfMemory(r->ctx), false);
}

/* Reads what a holder has under a key: under `atom`, or in a Map under `key`. */
static bool tree_get_part(TreeReader *r, JSValueConst holder, JSAtom atom, JSValueConst key, int depth) {
    JSContext *ctx = r->ctx;
    JSValue value = tree_get_value(r, depth);
    if (JS_IsException(value)) return false;
    if (JS_IsUninitialized(value)) {
        value = JS_UNDEFINED;
        JSValue hole[] = {js_dup(holder), atom ? JS_AtomToValue(ctx, atom) : js_dup(key)};
        if (JS_DefinePropertyValueUint32(ctx, r->holes, r->holes_len++, JS_NewArrayFrom(ctx, 2, hole), JS_PROP_C_W_E) < 0) return false;
    }
    if (atom) return JS_DefinePropertyValue(ctx, holder, atom, value, JS_PROP_C_W_E) >= 0;
    JSValue map = js_map_set(ctx, holder, 2, (JSValueConst[]){key, value}, 0);
    JS_FreeValue(ctx, value);
    JS_FreeValue(ctx, map);
    return !JS_IsException(map);
}

static JSValue tree_get_object(TreeReader *r, int tag, uint32_t len, int depth) {
    JSContext *ctx = r->ctx;
    uint32_t keys = 0;
    if (tag == TREE_OBJECT) {
        if (len > r->layouts.size / 4) return tree_damaged(r);
        if (len == r->layouts.size / 4 && !tree_get_layout(r)) return JS_EXCEPTION;
        keys = get_u32(r->layouts.buf + 4 * len);
        len = __JS_AtomToUInt32(get_u32(r->atoms.buf + 4 * keys++));
    }
    JSValue object = tag == TREE_OBJECT ? JS_NewObject(ctx) : tag == TREE_ARRAY ? JS_NewArray(ctx) : js_map_constructor(ctx, JS_UNDEFINED, 0, NULL, 0);
    bool is_whole = !JS_IsException(object) && JS_DefinePropertyValueUint32(ctx, r->objects, r->objects_len++, js_dup(object), JS_PROP_C_W_E) >= 0;
    for (uint32_t at = 0; is_whole && at < len; at++) {
        JSAtom atom = tag == TREE_OBJECT ? get_u32(r->atoms.buf + 4 * (keys + at)) : tag == TREE_ARRAY ? __JS_AtomFromUInt32(at) : JS_ATOM_NULL;
        JSValue key = atom ? JS_UNDEFINED : tree_get_key(r);
        is_whole = !JS_IsException(key) && tree_get_part(r, object, atom, key, depth);
        JS_FreeValue(ctx, key);
    }
    return is_whole ? object : (JS_FreeValue(ctx, object), JS_EXCEPTION);
}

static JSValue tree_get_value(TreeReader *r, int depth) {
    uint8_t tag;
    uint32_t number;
    float narrow;
    double wide;
    if (!tree_get_bytes(r, &tag, 1)) return tree_damaged(r);
    switch (tag) {
    case TREE_UNDEFINED: return JS_UNDEFINED;
    case TREE_NULL: return JS_NULL;
    case TREE_FALSE: return JS_FALSE;
    case TREE_TRUE: return JS_TRUE;
    case TREE_REST: return JS_UNINITIALIZED;
    case TREE_FLOAT: return tree_get_bytes(r, &narrow, 4) ? js_float64(narrow) : tree_damaged(r);
    case TREE_DOUBLE: return tree_get_bytes(r, &wide, 8) ? js_float64(wide) : tree_damaged(r);
    }
    if (tag > TREE_OBJECT || !tree_get_number(r, &number)) return tree_damaged(r);
    if (tag == TREE_INT) return js_int32(number >> 1 ^ -(number & 1));
    if (tag == TREE_SAME) return JS_GetPropertyUint32(r->ctx, r->objects, number);
    if (tag > TREE_REST) return depth < TREE_DEPTH_MAX ? tree_get_object(r, tag, number, depth + 1) : tree_damaged(r);
    bool is_wide = tag == TREE_WIDE;
    if (number > (r->end - r->at) >> is_wide) return tree_damaged(r);
    JSString *string = js_alloc_string(r->ctx, number, is_wide);
    if (!string) return JS_EXCEPTION;
    tree_get_bytes(r, strv(string), number << is_wide);
    if (!is_wide) str8(string)[number] = 0;
    return JS_MKPTR(JS_TAG_STRING, string);
}

/* unpackTree(bytes, objects, holes): returns the root, which must be no REST. It adds to `objects`, and fills `holes`. */
JSValue tree_unpack(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    TreeReader r = {.ctx = ctx, .objects = argv[1], .holes = argv[2]};
    size_t len;
    if (!(r.at = JS_GetUint8Array(ctx, &len, argv[0])) || js_get_length32(ctx, &r.objects_len, r.objects)) return JS_EXCEPTION;
    r.end = r.at + len;
    js_dbuf_init(ctx, &r.layouts);
    js_dbuf_init(ctx, &r.atoms);
    JSValue root = tree_get_value(&r, 0);
    for (size_t at = 0; at < r.atoms.size; at += 4) JS_FreeAtom(ctx, get_u32(r.atoms.buf + at));
    dbuf_free(&r.layouts);
    dbuf_free(&r.atoms);
    return JS_IsUninitialized(root) ? tree_damaged(&r) : root;
}
