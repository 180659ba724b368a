/* Patches: the walk (state.c) puts only the rows of a large map that were written to. It is compiled as part of quickjs.c.
 *
 * A row *rests* once it was put: each object from which its fields were read has the flag `is_resting` and a mark, which names the table and
 * the hash of the row's key. The first write to such an object takes the flag and notes the hash, and so does the Map when an entry is set.
 * A mark is no reference, so one that has outlived its row costs a look and no more.
 *
 * Invariants: a patch leads to the same step as the whole table. A row that could change unseen never rests, and is in each patch. At any
 * doubt, such as a wrong value or a limit, the table is put whole. All of this is memory of the match, and is undone and copied with it. */

/* Smaller tables are put whole in less time than it takes to ask the node. */
#define RESTING_ROWS_MIN 32
/* The most walks before a table is tried again of which too much has changed. */
#define RESTING_PAUSE_MAX 64
#define RESTING_PATCH 0x80000000u
#define RESTING_MAY_PATCH 0xffffffffu

/* In the part of a plain object that only other classes use. */
typedef struct { uint32_t table, round, hash; } RestingMark;
_Static_assert(sizeof(RestingMark) <= sizeof(((JSObject *)0)->u), "a mark fits");

typedef struct {
    /* Null while writes are not noted. It is only compared, since it may have been freed. */
    JSMapState *map;
    /* Counts the beginnings, so that the marks of earlier ones are void. */
    uint32_t round;
    /* The epoch of caches.h, if a row relies on its prototypes to lack a field. */
    uint32_t epoch;
    /* What the node has; the bytes may be fewer. */
    uint32_t rows, bytes;
    /* Three lists in one block: the keys that were deleted, the hashes that were noted, and the entries of the last patch. */
    JSValue *deleted;
    uint32_t *hashes;
    JSMapRecord **records;
    uint32_t deleted_len, hashes_len, records_len, capacity;
    uint32_t patches, pause, waited;
} Resting;

static Resting restings[STATE_TABLES_MAX];

/* ---- Writes ---- */

static void resting_note(Resting *resting, uint32_t hash) {
    if (resting->hashes_len == resting->capacity) resting->map = NULL;
    else resting->hashes[resting->hashes_len++] = hash;
}

static inline bool resting_holds(RestingMark *mark) { return restings[mark->table].map && restings[mark->table].round == mark->round; }

no_inline void rookery_wake(void *written) {
    JSObject *object = written;
    RestingMark *mark = (RestingMark *)&object->u;
    object->is_resting = false;
    if (resting_holds(mark)) resting_note(&restings[mark->table], mark->hash);
}

no_inline void rookery_entry_set(void *map, unsigned hash) {
    Resting *resting = &restings[((JSMapState *)map)->table];
    if (resting->map == map) resting_note(resting, hash);
}

/* Two texts with halves of surrogate pairs may be one key for the node. */
static bool resting_is_plain_key(JSValueConst key) {
    if (JS_VALUE_GET_TAG(key) != JS_TAG_STRING) return JS_IsNumber(key);
    JSString *text = JS_VALUE_GET_STRING(key);
    for (int at = 0; text->is_wide_char && at < text->len;)
        if (is_surrogate(string_getc(text, &at))) return false;
    return true;
}

no_inline void rookery_entry_deleted(void *entry) {
    JSMapRecord *record = entry;
    Resting *resting = &restings[record->map->table];
    if (resting->map != record->map || record->empty) return;
    if (resting->deleted_len == resting->capacity || !resting_is_plain_key(record->key)) resting->map = NULL;
    else resting->deleted[resting->deleted_len++] = js_dup(record->key);
}

/* ---- Coming to rest ---- */

/* False if another row has the object. */
static inline bool resting_mark(JSObject *object, RestingMark own) {
    RestingMark *mark = (RestingMark *)&object->u;
    if (object->is_resting && resting_holds(mark)) return mark->table == own.table && mark->hash == own.hash;
    object->is_resting = true, *mark = own;
    return true;
}

static bool resting_is_inherited(Resting *resting, JSObject *object, JSAtom atom) {
    resting->epoch = caches.epoch;
    while ((object = object->shape->proto) && !find_own_property1(object, atom)) watch(object);
    return object;
}

static void resting_row(Resting *resting, JSMapRecord *record) {
    RestingMark mark = {resting - restings, resting->round, record->hash};
    StateTable *table = &walk.plan->tables[mark.table];
    bool rests = true;
    for (StateField *field = STATE_AT(StateField, table->fields), *end = field + table->fields_len; field < end; field++) {
        JSValue value = record->value;
        StateStep *step = STATE_AT(StateStep, field->path);
        for (StateStep *last = step + field->path_len; step < last && state_is(value, JS_CLASS_OBJECT); step++) {
            JSObject *object = JS_VALUE_GET_OBJ(value);
            JSProperty *property;
            bool is_own = find_own_property(&property, object, step->atom);
            rests &= resting_mark(object, mark) && value != js->global_obj && (is_own || !resting_is_inherited(resting, object, step->atom));
            value = is_own ? property->u.value : JS_UNDEFINED;
        }
        /* Bytes are written to without a trace. */
        rests &= !is_object(value);
    }
    if (!rests) resting_note(resting, record->hash);
}

/* The Map of a table that may have patches, or null. */
static JSMapState *resting_map_of(StateTable *table) {
    if (table->parent || table->key < KEY_INT || table->flags & (IS_MANUAL | HAS_CHILDREN)) return NULL;
    if (walk.kept_len < 2 || walk.kept[1].hides) return NULL;
    JSValue value = walk.kept[1].value;
    bool is_reached = state_follow(&value, STATE_AT(StateStep, table->path), table->path_len) == table->path_len;
    return is_reached && state_is(value, table->flags & IS_SET ? JS_CLASS_SET : JS_CLASS_MAP) ? JS_VALUE_GET_OBJ(value)->u.map_state : NULL;
}

static bool resting_may_patch(void) {
    if (walk.patching == PATCHING_UNASKED) {
        struct { double *at; uint32_t len; } answer;
        rookery_state_past(RESTING_MAY_PATCH, "", 0, 0, &answer);
        walk.patching = answer.len ? PATCHING_ALLOWED : PATCHING_REFUSED;
    }
    return walk.patching == PATCHING_ALLOWED;
}

/* After a table was written whole. It asks nothing, since in `start` and `load` an owner and its backup of 0.3.0 may answer differently. */
static void resting_begin(Resting *resting, StateTable *table) {
    if (resting->patches > 1) resting->pause = 0;
    (free)(resting->deleted);
    resting->map = NULL, resting->deleted = NULL, resting->patches = resting->epoch = 0;
    if (table->rows < RESTING_ROWS_MIN || resting->waited++ < resting->pause) return;
    resting->waited = 0, resting->pause = min_uint32(2 * resting->pause + 1, RESTING_PAUSE_MAX);
    JSMapState *map = resting_map_of(table);
    if (!map || walk.faulty >> (resting - restings) & 1 || restings[map->table].map == map || walk.patching == PATCHING_REFUSED) return;
    /* A row of a patch costs about three times as much as one of a whole table. */
    uint32_t capacity = resting->capacity = table->rows / 3;
    if (!(resting->deleted = (malloc)(capacity * (sizeof(JSValue) + sizeof(uint32_t) + sizeof(JSMapRecord *))))) return;
    resting->hashes = (uint32_t *)(resting->deleted + capacity), resting->records = (JSMapRecord **)(resting->hashes + capacity);
    resting->map = map, resting->round++, map->table = resting - restings;
    resting->rows = table->rows, resting->bytes = table->bytes;
    for (struct list_head *link = map->records.next; link != &map->records && resting->map; link = link->next) {
        JSMapRecord *record = list_entry(link, JSMapRecord, link);
        if (record->empty) continue;
        if (resting_is_plain_key(record->key)) resting_row(resting, record);
        else resting->map = NULL;
    }
}

static bool resting_has_blobs(StateTable *table) {
    bool has_blobs = table->key == KEY_TEXT;
    for (uint32_t at = 0; at < table->fields_len; at++) has_blobs |= STATE_AT(StateField, table->fields)[at].type >= STATE_TEXT;
    return has_blobs;
}

static void resting_settle(JSContext *ctx) {
    for (uint32_t index = 1; index < walk.plan->len; index++) {
        Resting *resting = &restings[index];
        StateTable *table = &walk.plan->tables[index];
        if (!resting->deleted && table->rows < RESTING_ROWS_MIN) continue;
        while (resting->deleted_len) JS_FreeValue(ctx, resting->deleted[--resting->deleted_len]);
        resting->hashes_len = 0;
        if (!(walk.patched >> index & 1)) {
            resting_begin(resting, table);
            continue;
        }
        resting->patches++, resting->rows = resting->map->record_count;
        resting->bytes = resting_has_blobs(table) ? table->bytes : 4 + resting->rows * table->row_bytes;
        for (uint32_t at = 0; at < resting->records_len; at++) resting_row(resting, resting->records[at]);
    }
}

/* ---- Patches ---- */

/* Lists the entries with the hashes that were noted, each once. False if they do not make a patch. */
static bool resting_gather(Resting *resting, JSMapState *map) {
    bool is_whole = true;
    resting->records_len = 0;
    for (uint32_t *hash = resting->hashes; hash < resting->hashes + resting->hashes_len; hash++) {
        for (JSMapRecord *record = map->hash_table[*hash & (map->hash_size - 1)]; record; record = record->hash_next) {
            if (record->hash != *hash || record->is_listed) continue;
            is_whole &= resting->records_len < resting->capacity && resting_is_plain_key(record->key);
            if (is_whole) record->is_listed = true, resting->records[resting->records_len++] = record;
        }
    }
    for (uint32_t at = 0; at < resting->records_len; at++) resting->records[at]->is_listed = false;
    return is_whole;
}

/* Writes the keys that were deleted, and returns their number. A member of a set that was added again is the same. */
static uint32_t resting_deleted(JSContext *ctx, Resting *resting) {
    uint32_t start = walk.len, count = 0, room = STATE_BYTES_MAX / 2;
    state_reserve(4);
    walk.len += 4;
    for (JSValue *key = resting->deleted; key < resting->deleted + resting->deleted_len && !walk.is_cut; key++) {
        state_reserve(4);
        if (!(walk.table->flags & IS_SET && map_find_record(ctx, resting->map, *key))) count += state_key(ctx, *key, &room);
    }
    memcpy(walk.out + start, &count, 4);
    return count;
}

static bool resting_patch(JSContext *ctx, StateTable *table) {
    uint32_t index = table - walk.plan->tables, start = walk.len, first_entry = walk.entries_len;
    Resting *resting = &restings[index];
    JSMapState *map = resting->map;
    if (!map || map != resting_map_of(table) || map->table != index || (resting->epoch && resting->epoch != caches.epoch)) return false;
    if (!resting_may_patch() || !resting_gather(resting, map)) return false;
    walk.is_patch = true, walk.row = (StateRow){JS_UNDEFINED, JS_UNDEFINED, 1};
    state_reserve(4);
    walk.len += 4;
    for (uint32_t at = 0; at < resting->records_len; at++) state_entry(ctx, resting->records[at], 0);
    memcpy(walk.out + start, &(uint32_t){walk.rows | RESTING_PATCH}, 4);
    /* For the limits the node counts each row of a patch as a further one. */
    table->rows = resting->rows + walk.rows, table->bytes = resting->bytes + walk.len - start - 4;
    if (!resting_deleted(ctx, resting) && !walk.rows) walk.len = start;
    walk.is_patch = false;
    if (walk.is_cut || walk.faulty >> index & 1) {
        walk.len = start, walk.entries_len = first_entry, walk.rows = 0, walk.is_cut = false;
        return false;
    }
    if (map->loss == ROOKERY_LOST_LATELY) map->loss = ROOKERY_LOST_EARLIER;
    walk.patched |= 1ull << index, walk.put_bytes[index] = walk.len - start;
    return true;
}
