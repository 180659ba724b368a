/* The walk: writes the objects of a match's state as the rows of docs/reference/state-tables.md. It is compiled as part of quickjs.c, whose types it
 * reads. sdk/walk.ts lays out its plan, and puts its faults into words.
 *
 * An entry that was set after its Map had lost one may have the key of a row that it is not. The walk names it after the table's rows, and the
 * node knows whether it had that key. `set` on a key that is there makes no entry, and a copy of a Map has lost none.
 *
 * Invariants: no value makes it fail, and it runs no JavaScript while it reads. So it needs no references, and shapes stay as they are.
 * No default and no limit decides who sees a row: where such a field is wrong, the rows that depend on it are left out. No number stands
 * for one that its field cannot hold: its row is left out, and a field of the root keeps its last value. */

#define STATE_ROWS_MAX 65536u
#define STATE_BYTES_MAX (1u << 20)
#define STATE_TABLES_MAX 64
#define STATE_KEY_BYTES_MAX 256u
#define STATE_GROUPS_MAX 64u
/* A call may log 100 lines. Further faults are told by later walks. */
#define STATE_FAULTS_MAX 16

/* These enums and the three structs of a plan are those of sdk/walk.ts. `path`, `fields` and `values` count words from the plan's start. */
enum { STATE_BOOL, STATE_INT, STATE_ENUM, STATE_FIXED, STATE_ANGLE, STATE_FLOAT, STATE_DOUBLE, STATE_TEXT, STATE_BYTES };
enum { KEY_NONE, KEY_INDEX, KEY_INT, KEY_SEAT, KEY_TEXT };
enum { IS_OPTIONAL = 1, IS_MANUAL = 2, IS_GROUPS = 4, HAS_CHILDREN = 8, IS_VIEWERS = 16, IS_SET = 128 };
enum { FAULT_TYPE, FAULT_GETTER, FAULT_RANGE, FAULT_KEY, FAULT_NUMBER_KEY, FAULT_ROWS, FAULT_BYTES, FAULT_GROUPS };

/* A property, and where the last object had it. */
typedef struct { JSAtom atom; JSShape *shape; uint32_t place; } StateStep;

/* `hides` has a bit for each table that loses rows by a wrong value. A label names a seat or a group, so it is never rounded. `last` is
 * the last number that a field of the root has held. */
typedef struct __attribute__((packed, aligned(4))) {
    uint32_t type, is_optional, path, path_len, values, values_len, mask, told, is_label;
    double scale;
    uint64_t hides;
    double last;
} StateField;

/* `rows`, `bytes` and what its fields `hid` are those of the last put. `told` has a bit for each kind of fault. */
typedef struct __attribute__((packed, aligned(4))) {
    uint32_t is_touched, parent, key, flags, path, path_len, fields, fields_len, row_bytes, rows, bytes, told;
    uint64_t hid;
} StateTable;

typedef struct { uint32_t len; StateTable tables[]; } StatePlan;

/* A row that may have children, or that is being written. `hides` are the tables that its wrong values and its ancestors' hide. */
typedef struct { JSValue key, value; uint32_t parent; uint64_t hides; } StateRow;

/* An entry that was set after a loss. If the node is to hear of it, `len` bytes from `at` in the output are its parent and its key. */
typedef struct { JSMapRecord *record; uint32_t at, len; } StateEntry;

enum { PATCHING_UNASKED, PATCHING_ALLOWED, PATCHING_REFUSED };

static struct {
    StatePlan *plan;
    uint8_t *out;
    uint32_t len, capacity;
    /* Of tables with children. The first one stands for the root's parent. */
    StateRow *kept;
    uint32_t kept_len, kept_capacity;
    /* Of the tables that were written. */
    StateEntry *entries;
    uint32_t entries_len, entries_capacity;
    /* By table: the bytes of its rows and of the keys that follow them. 0 for a patch without either. */
    uint32_t put_bytes[STATE_TABLES_MAX];
    /* Whether patches may be written, and a bit for each table that is one, and for each that has a fault. */
    uint32_t patching;
    uint64_t patched, faulty;
    /* A bit for each table that is whole and has such keys, or is below one. */
    uint64_t renewed;
    /* The table that is being written: its limits, its rows so far, and whether it has met a limit. */
    StateTable *table;
    uint32_t end, rows_max, rows;
    bool is_cut, is_patch;
    /* Whether the call fails for a number that its field cannot hold, which is then a fault each time. */
    bool is_strict;
    StateRow row;
    JSValue faults;
    uint32_t faults_len;
} walk;

#define STATE_AT(type, offset) ((type *)((uint32_t *)walk.plan + (offset)))

/* Stands for the value of a property that has a getter. */
#define STATE_GETTER JS_UNINITIALIZED

/* resting.c: writes the current table as a patch if it can, and has rows rest when all tables are written. */
static bool resting_patch(JSContext *ctx, StateTable *table);
static void resting_settle(JSContext *ctx);

/* ---- Faults ---- */

/* Notes a fault, unless its kind was told before. It lies `depth` steps along the path of the field, or without one of the table. */
static no_inline void state_fault(JSContext *ctx, StateField *field, uint32_t depth, int kind, JSValueConst value) {
    walk.faulty |= 1ull << (walk.table - walk.plan->tables);
    if (walk.is_patch) return;
    if (JS_IsUninitialized(value)) kind = FAULT_GETTER, value = JS_UNDEFINED;
    if (field) walk.row.hides |= field->hides, walk.table->hid |= field->hides;
    bool fails_call = kind == FAULT_RANGE && walk.is_strict;
    if ((!fails_call && (field ? field->told : walk.table->told) >> kind & 1) || walk.faults_len == STATE_FAULTS_MAX) return;
    if (field) field->told |= 1 << kind;
    else walk.table->told |= 1 << kind;
    JSValue parts[5 + STATE_TABLES_MAX] = {js_int32(kind), js_dup(value), js_int32(walk.table - walk.plan->tables),
                                           js_int32(field ? field - STATE_AT(StateField, walk.table->fields) : -1), js_int32(depth)};
    int len = 5;
    for (StateRow *row = &walk.row; row != walk.kept; row = &walk.kept[row->parent]) parts[len++] = js_dup(row->key);
    if (!walk.faults_len) walk.faults = JS_NewArray(ctx);
    JS_DefinePropertyValueUint32(ctx, walk.faults, walk.faults_len++, JS_NewArrayFrom(ctx, len, parts), JS_PROP_C_W_E);
}

/* A bit for the current table, and for each table below it. */
static uint64_t state_below(void) {
    uint32_t index = walk.table - walk.plan->tables;
    uint64_t below = 1ull << index;
    for (uint32_t at = index + 1; at < walk.plan->len; at++) below |= (below >> walk.plan->tables[at].parent & 1) << at;
    return below;
}

/* Notes a value that `state_value` has refused, or that the field's path does not reach. Returns whether the field keeps its last value. */
static no_inline bool state_misfit(JSContext *ctx, StateField *field, uint32_t depth, JSValueConst value) {
    bool takes_numbers = field->type == STATE_INT || (field->type >= STATE_FIXED && field->type <= STATE_DOUBLE);
    bool is_range = depth == field->path_len && takes_numbers && !field->is_label && JS_IsNumber(value) && !(walk.table->flags & IS_VIEWERS);
    state_fault(ctx, field, depth, is_range ? FAULT_RANGE : FAULT_TYPE, value);
    if (!is_range || walk.table == walk.plan->tables) return is_range;
    walk.row.hides |= state_below(), walk.table->hid |= state_below();
    return false;
}

/* ---- Reading ---- */

static no_inline JSValue state_look_up(JSObject *object, StateStep *step) {
    for (JSObject *holder = object; holder && holder->class_id == JS_CLASS_OBJECT; holder = holder->shape->proto) {
        JSProperty *property;
        JSShapeProperty *found = find_own_property(&property, holder, step->atom);
        if (!found) continue;
        if (found->flags & JS_PROP_TMASK) return STATE_GETTER;
        if (holder == object) step->shape = object->shape, step->place = property - object->prop;
        return property->u.value;
    }
    return JS_UNDEFINED;
}

static inline bool state_is(JSValueConst value, int class_id) {
    return JS_IsObject(value) && JS_VALUE_GET_OBJ(value)->class_id == class_id;
}

static inline bool state_is_absent(JSValueConst value) { return JS_IsUndefined(value) || JS_IsNull(value); }

/* Follows a path as far as it leads through objects, and returns the number of steps. */
static inline uint32_t state_follow(JSValue *value, StateStep *path, uint32_t len) {
    uint32_t depth = 0;
    for (; depth < len && state_is(*value, JS_CLASS_OBJECT); depth++) {
        JSObject *object = JS_VALUE_GET_OBJ(*value);
        *value = likely(object->shape == path[depth].shape) ? object->prop[path[depth].place].u.value : state_look_up(object, &path[depth]);
    }
    return depth;
}

static inline bool state_finite(JSValueConst value, double *number) {
    if (JS_VALUE_GET_TAG(value) == JS_TAG_INT) return *number = JS_VALUE_GET_INT(value), true;
    return JS_TAG_IS_FLOAT64(JS_VALUE_GET_TAG(value)) && isfinite(*number = JS_VALUE_GET_FLOAT64(value));
}

/* ---- Writing ---- */

/* Without memory the call fails, as it would anywhere else. */
static void *state_grown(void *old, uint32_t bytes) {
    void *grown = (realloc)(old, bytes);
    if (!grown) __builtin_trap();
    return grown;
}

static inline void state_reserve(uint32_t bytes) {
    if (unlikely(walk.len + bytes > walk.capacity)) walk.out = state_grown(walk.out, walk.capacity = (walk.len + bytes) * 3 / 2 + 256);
}

static inline void state_word(uint32_t word) {
    memcpy(walk.out + walk.len, &word, 4);
    walk.len += 4;
}

/* Writes a blob of UTF-8, in which half of a surrogate pair is U+FFFD. Writes nothing if that takes more than `most` bytes. */
static bool state_text(JSContext *ctx, JSValueConst value, uint32_t most) {
    bool is_flat = JS_VALUE_GET_TAG(value) == JS_TAG_STRING;
    if (!is_flat && JS_IsException(value = JS_ToString(ctx, value))) __builtin_trap();
    JSString *string = JS_VALUE_GET_STRING(value);
    uint32_t len = string->len, bytes = UINT32_MAX;
    if (len <= most) {
        state_reserve(3 * len + walk.table->row_bytes);
        uint8_t *start = walk.out + walk.len + 4, *to = start;
        if (string->is_wide_char) {
            for (int at = 0; at < len;) {
                uint32_t code = string_getc(string, &at);
                to += utf8_encode(to, is_surrogate(code) ? 0xFFFD : code);
            }
        } else {
            for (const uint8_t *from = str8(string), *end = from + len; from < end; from++) {
                if (likely(*from < 0x80)) *to++ = *from;
                else to += utf8_encode(to, *from);
            }
        }
        bytes = to - start;
    }
    if (bytes <= most) state_word(bytes), walk.len += bytes;
    if (!is_flat) JS_FreeValue(ctx, value);
    return bytes <= most;
}

static bool state_bytes(JSObject *array, uint32_t most) {
    uint32_t len = array->u.array.count;
    if (len > most) return false;
    state_reserve(len + walk.table->row_bytes);
    state_word(len);
    memcpy(walk.out + walk.len, array->u.array.u.uint8_ptr, len);
    walk.len += len;
    return true;
}

/* Writes the columns of a value. False if the field cannot hold it. `room` is what the row's blobs may still take. */
static inline bool state_value(JSContext *ctx, StateField *field, JSValueConst value, uint32_t *room) {
    double number;
    switch (field->type) {
    case STATE_INT:
        if (likely(JS_VALUE_GET_TAG(value) == JS_TAG_INT)) return state_word(JS_VALUE_GET_INT(value)), true;
        if (field->is_label && !(state_finite(value, &number) && number == floor(number) && number >= INT32_MIN && number <= INT32_MAX))
            return false;
        /* fall through */
    case STATE_FIXED:
        if (!state_finite(value, &number)) return false;
        number = floor(number * field->scale + 0.5);
        if (unlikely(number > INT32_MAX || number < INT32_MIN)) return false;
        return state_word((int32_t)number), true;
    case STATE_ANGLE:
        if (!state_finite(value, &number)) return false;
        number = floor(number * field->scale + 0.5);
        if (unlikely(fabs(number) > INT32_MAX)) number = isfinite(number) ? fmod(number, 65536) : 0;
        return state_word((int32_t)number & field->mask), true;
    case STATE_FLOAT:
        if (!state_finite(value, &number) || unlikely(fabs(number) > __FLT_MAX__)) return false;
        return state_word((union { float number; uint32_t word; }){(float)number}.word), true;
    case STATE_DOUBLE:
        if (!state_finite(value, &number)) return false;
        return state_word(float64_as_uint64(number)), state_word(float64_as_uint64(number) >> 32), true;
    case STATE_BOOL:
        if (!JS_IsBool(value)) return false;
        return state_word(JS_VALUE_GET_BOOL(value) != 0), true;
    case STATE_ENUM: {
        if (!JS_IsString(value)) return false;
        JSAtom atom = JS_ValueToAtom(ctx, value), *values = STATE_AT(JSAtom, field->values);
        JS_FreeAtom(ctx, atom);
        for (uint32_t at = 0; at < field->values_len; at++)
            if (values[at] == atom) return state_word(at), true;
        return false;
    }
    default: {
        bool is_text = field->type == STATE_TEXT;
        if (is_text ? !JS_IsString(value) && !(walk.table->flags & IS_GROUPS && JS_IsNumber(value)) : !state_is(value, JS_CLASS_UINT8_ARRAY))
            return false;
        uint32_t before = walk.len;
        if (is_text ? state_text(ctx, value, *room) : state_bytes(JS_VALUE_GET_OBJ(value), *room)) return *room -= walk.len - before - 4, true;
        /* Small blobs end their table, so that rows are whole. One large blob must not hide all rows behind it. */
        if (walk.table->key == KEY_NONE || *room > STATE_BYTES_MAX / 16) state_fault(ctx, field, field->path_len, FAULT_BYTES, JS_UNDEFINED);
        else walk.is_cut = true;
        return state_word(0), true;
    }
    }
}

static bool state_key(JSContext *ctx, JSValueConst key, uint32_t *room) {
    double number;
    uint32_t before = walk.len;
    switch (walk.table->key) {
    case KEY_NONE: return true;
    case KEY_INDEX: return state_word(JS_VALUE_GET_INT(key)), true;
    case KEY_TEXT:
        if (JS_IsNumber(key)) state_fault(ctx, NULL, walk.table->path_len, FAULT_NUMBER_KEY, key);
        else if (!JS_IsString(key)) return false;
        if (!state_text(ctx, key, STATE_KEY_BYTES_MAX)) return false;
        if (walk.len - before - 4 > *room) walk.is_cut = true;
        else *room -= walk.len - before - 4;
        return true;
    default:
        if (!state_finite(key, &number) || number > INT32_MAX || number < (walk.table->key == KEY_SEAT ? 0 : INT32_MIN)) return false;
        return number == (int32_t)number && (state_word((int32_t)number), true);
    }
}

/* Replaces the `x`, `y` and `radius` of a viewer by an eye that no row is near. Without them it would look from its own row. */
static no_inline void state_blind(uint8_t *columns) {
    static const struct { uint32_t is_there; float value; } eye[] = {{1, __FLT_MAX__}, {1, __FLT_MAX__}, {1, 0}};
    memcpy(columns, eye, sizeof(eye));
}

/* Writes a row, leaves it out, or cuts the table before it. `position` is that of its parent among the parent table's rows. */
static void state_row(JSContext *ctx, JSValueConst key, JSValueConst row, uint32_t position) {
    StateTable *table = walk.table;
    bool is_root = table == walk.plan->tables;
    double number;
    uint32_t before = walk.len, room = walk.end - before - table->row_bytes;
    if (unlikely(walk.rows == walk.rows_max || before + table->row_bytes > walk.end)) {
        walk.is_cut = true;
        return;
    }
    walk.row.key = key, walk.row.value = row, walk.row.hides = walk.kept[walk.row.parent].hides;
    state_reserve(table->row_bytes);
    if (table->parent) state_word(position);
    if (unlikely(!state_key(ctx, key, &room))) {
        walk.len = before;
        return state_fault(ctx, NULL, table->path_len, FAULT_KEY, key);
    }
    for (StateField *field = STATE_AT(StateField, table->fields), *end = field + table->fields_len; field < end; field++) {
        JSValue value = row;
        uint32_t depth = state_follow(&value, STATE_AT(StateStep, field->path), field->path_len), columns = walk.len;
        bool is_reached = depth == field->path_len;
        if (field->is_optional) state_word(1);
        if (likely(is_reached && state_value(ctx, field, value, &room))) {
            if (unlikely(is_root) && state_finite(value, &number)) field->last = number;
            continue;
        }
        bool is_absent = is_reached && field->is_optional && state_is_absent(value);
        if (!is_absent && state_misfit(ctx, field, depth, value) && state_value(ctx, field, js_float64(field->last), &room)) continue;
        walk.len = columns;
        for (int words = 1 + field->is_optional + (field->type == STATE_DOUBLE); words--;) state_word(0);
    }
    bool is_hidden = unlikely(walk.row.hides) && walk.row.hides >> (table - walk.plan->tables) & 1;
    if (is_hidden && table->flags & IS_VIEWERS) state_blind(walk.out + before + 4), is_hidden = false;
    if (unlikely(walk.is_cut || is_hidden)) {
        walk.len = before;
        return;
    }
    walk.rows++;
    if (!(table->flags & HAS_CHILDREN)) return;
    if (walk.kept_len == walk.kept_capacity) walk.kept = state_grown(walk.kept, (walk.kept_capacity *= 2) * sizeof(StateRow));
    walk.kept[walk.kept_len++] = walk.row;
}

/* Writes the row of an entry that was set after a loss, and notes the entry. */
static no_inline void state_new_row(JSContext *ctx, JSMapRecord *record, uint32_t position) {
    uint32_t at = walk.len, rows = walk.rows, len = 0;
    state_row(ctx, record->key, record->value, position);
    if (walk.rows > rows && record->loss == ROOKERY_LOST_LATELY) {
        uint32_t key = walk.table->parent ? 4 : 0;
        if (walk.table->key == KEY_TEXT) memcpy(&len, walk.out + at + key, 4);
        len += key + 4;
    }
    if (walk.entries_len == walk.entries_capacity)
        walk.entries = state_grown(walk.entries, (walk.entries_capacity = 2 * walk.entries_capacity + 8) * sizeof(StateEntry));
    walk.entries[walk.entries_len++] = (StateEntry){record, at, len};
}

/* A member of a set is only its key, so it is the same whenever it is added. */
static inline void state_entry(JSContext *ctx, JSMapRecord *record, uint32_t position) {
    bool is_member = walk.table->flags & IS_SET;
    if (likely(!record->loss || is_member)) state_row(ctx, record->key, is_member ? JS_TRUE : record->value, position);
    else state_new_row(ctx, record, position);
}

static JSValue state_item(JSObject *array, uint32_t index) {
    if (likely(array->fast_array)) return index < array->u.array.count ? array->u.array.u.values[index] : JS_UNDEFINED;
    JSProperty *property;
    JSShapeProperty *found = find_own_property(&property, array, __JS_AtomFromUInt32(index));
    return !found ? JS_UNDEFINED : found->flags & JS_PROP_TMASK ? STATE_GETTER : property->u.value;
}

static void state_list(JSContext *ctx, JSObject *array, uint32_t position) {
    double len = 0;
    state_finite(array->prop[0].u.value, &len);
    bool is_groups = walk.table->flags & IS_GROUPS;
    double number;
    for (uint32_t at = 0, first = walk.rows; at < len && at <= STATE_ROWS_MAX && !walk.is_cut; at++) {
        JSValue item = state_item(array, at);
        uint32_t index = is_groups ? walk.rows - first : at;
        if (is_groups && state_is_absent(item)) continue;
        if (is_groups && index == STATE_GROUPS_MAX) return state_fault(ctx, NULL, walk.table->path_len, FAULT_GROUPS, JS_UNDEFINED);
        /* As an empty text it would be a group that all such viewers share. */
        if (is_groups && !JS_IsString(item) && !state_finite(item, &number)) {
            walk.row.key = js_int32(at);
            state_fault(ctx, STATE_AT(StateField, walk.table->fields), 0, FAULT_TYPE, item);
        } else state_row(ctx, js_int32(index), item, position);
    }
}

/* Writes the table's rows under one row of its parent. */
static void state_collection(JSContext *ctx, JSValue value, uint32_t position) {
    StateTable *table = walk.table;
    uint32_t depth = state_follow(&value, STATE_AT(StateStep, table->path), table->path_len);
    bool is_reached = depth == table->path_len;
    if (is_reached && table->flags & (IS_OPTIONAL | IS_GROUPS) && state_is_absent(value)) return;
    if (table->key == KEY_NONE) {
        if (!is_reached) state_fault(ctx, NULL, depth, FAULT_TYPE, value);
        state_row(ctx, JS_UNDEFINED, is_reached ? value : JS_UNDEFINED, position);
    } else if (!is_reached || !state_is(value, table->key == KEY_INDEX ? JS_CLASS_ARRAY : table->flags & IS_SET ? JS_CLASS_SET : JS_CLASS_MAP)) {
        state_fault(ctx, NULL, depth, FAULT_TYPE, value);
    } else if (table->key == KEY_INDEX) {
        state_list(ctx, JS_VALUE_GET_OBJ(value), position);
    } else {
        JSMapState *map = JS_VALUE_GET_OBJ(value)->u.map_state;
        if (map->loss == ROOKERY_LOST_LATELY) map->loss = ROOKERY_LOST_EARLIER;
        struct list_head *link;
        list_for_each(link, &map->records) {
            JSMapRecord *record = list_entry(link, JSMapRecord, link);
            if (likely(!record->empty)) state_entry(ctx, record, position);
            if (unlikely(walk.is_cut)) break;
        }
    }
}

/* ---- Tables ---- */

static void state_forget(uint32_t path, uint32_t len) {
    for (uint32_t at = 0; at < len; at++) STATE_AT(StateStep, path)[at].shape = NULL;
}

/* Names the rows of the entries from `first` on. The node drops what is in a row that it replaces, so manual tables below are read too. */
static no_inline void state_renewed(uint32_t first) {
    uint32_t start = walk.len, count = 0;
    for (StateEntry *entry = walk.entries + first; entry < walk.entries + walk.entries_len; entry++) {
        if (!entry->len) continue;
        state_reserve(4 + entry->len);
        if (!count++) walk.len += 4;
        memcpy(walk.out + walk.len, walk.out + entry->at, entry->len);
        walk.len += entry->len;
    }
    if (!count) return;
    memcpy(walk.out + start, &count, 4);
    walk.renewed |= state_below();
}

/* Writes a table under the kept rows from `first` to before `last`. */
static void state_table(JSContext *ctx, StateTable *table, uint32_t first, uint32_t last, uint32_t rows_max, uint32_t bytes_max) {
    StateField *fields = STATE_AT(StateField, table->fields);
    state_forget(table->path, table->path_len);
    for (uint32_t at = 0; at < table->fields_len; at++) state_forget(fields[at].path, fields[at].path_len);
    uint32_t start = walk.len, first_entry = walk.entries_len;
    walk.table = table, walk.end = start + bytes_max, walk.rows_max = rows_max, walk.rows = 0, walk.is_cut = false;
    table->hid = 0;
    if (walk.patching != PATCHING_REFUSED && resting_patch(ctx, table)) return;
    state_reserve(4);
    walk.len += 4;
    for (uint32_t parent = first; parent < last && !walk.is_cut; parent++) {
        if (unlikely(walk.kept[parent].hides) && walk.kept[parent].hides >> (table - walk.plan->tables) & 1) continue;
        walk.row = (StateRow){JS_UNDEFINED, JS_UNDEFINED, parent};
        state_collection(ctx, walk.kept[parent].value, parent - first);
    }
    memcpy(walk.out + start, &walk.rows, 4);
    table->rows = walk.rows, table->bytes = walk.len - start;
    if (unlikely(walk.entries_len > first_entry)) state_renewed(first_entry);
    walk.put_bytes[table - walk.plan->tables] = walk.len - start;
}

/* The limit is that of the rows, and each table has their count besides. */
static uint32_t state_bytes_max(void) { return STATE_BYTES_MAX + 4 * walk.plan->len; }

/* The most that each due table may have for all tables to fit into `room`. So the largest are cut, and small ones stay whole. */
static uint32_t state_share(uint64_t due, bool of_rows, uint32_t room) {
    uint32_t low = 0, high = room;
    while (low < high) {
        uint32_t share = (low + high + 1) / 2, sum = 0;
        for (uint32_t at = 0; at < walk.plan->len; at++) {
            uint32_t size = of_rows ? walk.plan->tables[at].rows : walk.plan->tables[at].bytes;
            sum += due >> at & 1 && size > share ? share : size;
        }
        if (sum <= room) low = share;
        else high = share - 1;
    }
    return low;
}

/* Writes the due tables one behind the other, each within these limits. False if together they are too large: then only their sizes count. */
static bool state_tables(JSContext *ctx, uint64_t due, uint32_t rows_max, uint32_t bytes_max, bool is_last) {
    uint32_t first[STATE_TABLES_MAX], rows = 0, bytes = 0;
    bool fits = true;
    walk.len = 0, walk.kept_len = 1, walk.entries_len = 0, walk.patched = 0;
    for (uint32_t at = 0; at < walk.plan->len; at++) {
        StateTable *table = &walk.plan->tables[at];
        first[at] = walk.kept_len;
        if (due >> at & 1) {
            if (!fits && !is_last) walk.len = 0;
            uint32_t from = at ? first[table->parent] : 0, len = at ? walk.plan->tables[table->parent].rows : 1;
            if (at) state_table(ctx, table, from, from + len, rows_max, max_uint32(bytes_max, 4));
            else state_table(ctx, table, from, len, 1, max_uint32(bytes_max, 4 + table->row_bytes));
            if (walk.is_cut && is_last) state_fault(ctx, NULL, table->path_len, walk.rows == rows_max ? FAULT_ROWS : FAULT_BYTES, js_int32(walk.rows));
            fits &= !walk.is_cut;
        }
        rows += table->rows, bytes += table->bytes;
        fits &= rows <= STATE_ROWS_MAX && bytes <= state_bytes_max();
    }
    return fits;
}

/* The tables that are read with these. The node keeps a manual table while the field that decides on it changes. So one is read when a
 * wrong value hides its rows, and again when that may be mended. */
static uint64_t state_due(uint64_t due) {
    for (uint64_t before = 0; due != before;) {
        before = due;
        for (uint32_t at = 0; at < walk.plan->len; at++) {
            StateTable *table = &walk.plan->tables[at];
            if (!(table->flags & IS_MANUAL) && due >> table->parent & 1) due |= 1ull << at;
            if (due >> at & 1) due |= 1ull << table->parent | table->hid;
        }
    }
    return due;
}

/* walk(plan, state, put, isStrict): puts the tables that are due, to the node if `put` is undefined. Returns the new faults, if there are any. */
JSValue state_walk(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    if (!state_is(argv[0], JS_CLASS_UINT32_ARRAY)) return JS_ThrowTypeError(ctx, "not a plan");
    StatePlan *plan = walk.plan = JS_VALUE_GET_OBJ(argv[0])->u.array.u.ptr;
    if (!walk.kept) walk.kept = state_grown(NULL, (walk.kept_capacity = 8) * sizeof(StateRow));
    walk.kept[0] = (StateRow){JS_UNDEFINED, argv[1]};
    walk.faults = JS_UNDEFINED, walk.faults_len = 0, walk.renewed = walk.faulty = 0;
    walk.is_strict = JS_ToBool(ctx, argv[3]);
    walk.patching = JS_IsUndefined(argv[2]) ? PATCHING_UNASKED : PATCHING_REFUSED;
    uint64_t due = 1;
    for (uint32_t at = 1; at < plan->len; at++) due |= (uint64_t)plan->tables[at].is_touched << at, plan->tables[at].is_touched = false;
    for (uint64_t read = 0; (due = state_due(due | walk.renewed)) != read; read = due) {
        if (state_tables(ctx, due, STATE_ROWS_MAX, state_bytes_max(), false)) continue;
        /* Patches overstate the sizes of their tables. */
        walk.patching = PATCHING_REFUSED;
        if (walk.patched && state_tables(ctx, due, STATE_ROWS_MAX, state_bytes_max(), false)) continue;
        state_tables(ctx, due, state_share(due, true, STATE_ROWS_MAX), state_share(due, false, state_bytes_max()), true);
    }
    if (JS_IsUndefined(argv[2])) resting_settle(ctx);

    for (uint32_t at = 0; at < walk.entries_len; at++) walk.entries[at].record->loss = ROOKERY_LOST_NEVER;

    JSValue faults = walk.faults;
    const uint8_t *rows = walk.out;
    for (uint32_t at = 0; at < plan->len; at++) {
        uint32_t len = walk.put_bytes[at];
        if (!(due >> at & 1) || !len) continue;
        if (JS_IsUndefined(argv[2])) rookery_state_put(at, rows, len);
        else {
            JSValue arguments[] = {js_int32(at), JS_NewUint8ArrayCopy(ctx, rows, len)};
            JSValue result = JS_IsException(arguments[1]) ? JS_EXCEPTION : JS_Call(ctx, argv[2], JS_UNDEFINED, 2, vc(arguments));
            JS_FreeValue(ctx, arguments[1]);
            if (JS_IsException(result)) return JS_FreeValue(ctx, faults), result;
            JS_FreeValue(ctx, result);
        }
        rows += len;
    }
    return faults;
}

/* isNew(map, key): whether the entry was set after a loss, and no walk has read it. A row that the node has under its key is another one. */
JSValue state_is_new(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    if (!state_is(argv[0], JS_CLASS_MAP)) return JS_FALSE;
    JSMapRecord *record = map_find_record(ctx, JS_VALUE_GET_OBJ(argv[0])->u.map_state, map_normalize_key_const(ctx, argv[1]));
    return js_bool(record && record->loss);
}

/* atom(text): the number by which a plan names a property or the value of an enum. It is never freed. */
JSValue state_atom(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    JSAtom atom = JS_ValueToAtom(ctx, argv[0]);
    return atom == JS_ATOM_NULL ? JS_EXCEPTION : js_uint32(atom);
}
