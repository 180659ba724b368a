/* `ctx.asSeen` for plain rows under numbers, whose smooth fields are their own. sdk/synced.ts does the rest. It is compiled as part of quickjs.c.
 *
 * A script that asks for one row after the other gets the next ones from the node with the same call. */

#define SEEN_KEYS_MAX 64
#define SEEN_MANY 0x80000000u

typedef struct { const double *at; uint32_t len; } SeenValues;

/* What the node has said in this call. The values lie in the call's memory. */
static struct {
    bool has_time, is_refused;
    double at_ms;
    /* The link of the entry that was last asked for. It is only compared. */
    struct list_head *last;
    uint32_t table, len, next;
    /* Rows that were fetched ahead, less two for each that was used. Fetching in vain stops, since it uses up the call's budgets. */
    int32_t wasted;
    int32_t keys[SEEN_KEYS_MAX];
    const double *values[SEEN_KEYS_MAX];
} as_seen;

/* The arguments of `seeing`, and the last shape of a row, which is held so that it stays as it is. */
static struct {
    JSValue synced, plans, of_sdk;
    JSAtom game, state;
    JSShape *shape;
} seeing;

void seen_forget(void) {
    if (as_seen.has_time) as_seen.has_time = as_seen.is_refused = false, as_seen.last = NULL, as_seen.len = as_seen.wasted = 0;
}

double seen_at_ms(void) {
    if (!as_seen.has_time) as_seen.has_time = true, as_seen.at_ms = rookery_state_seen_at();
    return as_seen.at_ms;
}

/* Asks for this entry and those after it. False if the node answers for one key only. */
static bool seen_ask_many(uint32_t table, uint32_t width, JSMapRecord *first) {
    uint32_t len = 0;
    for (struct list_head *link = &first->link; link != &first->map->records && len < SEEN_KEYS_MAX; link = link->next)
        as_seen.keys[len++] = JS_VALUE_GET_INT(plain_key(list_entry(link, JSMapRecord, link)->key));
    SeenValues all;
    rookery_state_past(table | SEEN_MANY, as_seen.keys, 4 * len, seen_at_ms(), &all);
    as_seen.table = table, as_seen.is_refused = !all.len, as_seen.len = all.len ? len : 0, as_seen.next = 1;
    as_seen.wasted += as_seen.len;
    for (uint32_t at = 0; at < as_seen.len; at++) {
        as_seen.values[at] = isnan(*all.at) ? NULL : all.at;
        all.at += isnan(*all.at) ? 1 : width;
    }
    return all.len;
}

/* The smooth fields of a row, or null if it did not exist. */
static const double *seen_values(uint32_t table, uint32_t width, JSMapRecord *record, int32_t key) {
    bool is_in_turn = record->link.prev == as_seen.last || record->link.prev->prev == as_seen.last;
    as_seen.last = &record->link;
    for (uint32_t left = as_seen.table == table ? as_seen.len : 0; left--;) {
        if (as_seen.next == as_seen.len) as_seen.next = 0;
        if (as_seen.keys[as_seen.next++] == key) return as_seen.wasted -= 2, as_seen.values[as_seen.next - 1];
    }
    if (is_in_turn && !as_seen.is_refused && as_seen.wasted < 2 * SEEN_KEYS_MAX && seen_ask_many(table, width, record)) return as_seen.values[0];
    SeenValues one;
    rookery_state_past(table, &key, 4, seen_at_ms(), &one);
    return one.len ? one.at : NULL;
}

/* Whether `{ ...row }` has the shape of the row. */
static no_inline bool seen_is_like_literal(JSShape *shape) {
    FOR_EACH_PROPERTY(about, shape) if (about->flags != JS_PROP_C_W_E || is_private(js, about->atom)) return false;
    if (!shape->is_hashed || shape->proto != JS_VALUE_GET_OBJ(js->class_proto[JS_CLASS_OBJECT])) return false;
    js_free_shape_null(js->rt, seeing.shape);
    seeing.shape = js_dup_shape(shape);
    return true;
}

/* A plain value of the object's own, borrowed; otherwise undefined. */
INLINE JSValue seen_own(JSValueConst holder, JSAtom atom) {
    JSProperty *property;
    JSShapeProperty *about = is_object(holder) ? find_own_property(&property, JS_VALUE_GET_OBJ(holder), atom) : NULL;
    return about && !(about->flags & JS_PROP_TMASK) ? property->u.value : JS_UNDEFINED;
}

/* Returns null where the SDK must do it. */
INLINE JSValue seen_row(JSContext *ctx, JSAtom name, JSValueConst key) {
    JSMapState *map = rows_plain_map(seen_own(seen_own(seen_own(seeing.synced, seeing.game), seeing.state), name));
    JSValue its_plan = seen_own(seeing.plans, name);
    if (!is_object(its_plan) || !map || JS_VALUE_GET_TAG(key) != JS_TAG_INT) return JS_NULL;
    JSMapRecord *record = record_of(map, key);
    if (!record || record->loss) return JS_UNDEFINED;
    JSObject *row = plain_object(record->value), *plan = JS_VALUE_GET_OBJ(its_plan);
    if (!row || (row->shape != seeing.shape && !seen_is_like_literal(row->shape))) return JS_NULL;
    uint32_t *words = plan->u.array.u.ptr, width = plan->u.array.count - 1;
    const double *values = seen_values(words[0], width, record, JS_VALUE_GET_INT(key));
    if (!values) return JS_UNDEFINED;
    JSValue copy = rows_copy(ctx, row);
    for (uint32_t at = 0; at < width && !JS_IsException(copy); at++) {
        JSProperty *property;
        if (!find_own_property(&property, JS_VALUE_GET_OBJ(copy), words[1 + at])) return JS_FreeValue(ctx, copy), JS_NULL;
        set_value(ctx, &property->u.value, js_number(values[at]));
    }
    return copy;
}

static JSValue seen_as_seen(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    JSValue row = JS_IsString(argv[0]) ? seen_row(ctx, known_atom(argv[0]), plain_key(argv[1])) : JS_NULL;
    return JS_IsNull(row) ? rows_hide_frame(ctx), call_borrowing(ctx, seeing.of_sdk, self, 2, argv) : row;
}

/* seeing(synced, plans, asSeen): returns the function that takes the place of `asSeen`. */
JSValue seen_install(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    seeing.synced = js_dup(argv[0]), seeing.plans = js_dup(argv[1]), seeing.of_sdk = js_dup(argv[2]);
    seeing.game = JS_NewAtom(ctx, "game"), seeing.state = JS_NewAtom(ctx, "state");
    return JS_NewCFunction(ctx, seen_as_seen, "asSeen", 2);
}
