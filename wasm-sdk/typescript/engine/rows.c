/* `create`, `step` and `stepRows` of a struct, in the place of the methods of sdk/schema.ts. Those remain for pages, and take the rare cases.
 * It is compiled as part of quickjs.c. wasm-sdk/typescript/test/random-steps.ts shows that both agree. */

/* What a type keeps under a private name. The plans are that of `step`, and then that of `stepRows`. The values are borrowed. */
typedef struct {
    JSValue blank, names;
    bool has_made;
    RoundPlan plans[];
} RowsType;

/* A field of the root that a step has used. A map has a stand-in, and anything else is held whole. */
typedef struct { RoundPlan *plan; uint32_t held; JSValue map, stand_in; } UsedField;

/* A row that a step has used. These are also a hash table: `first` begins the bucket of this position. Links count from 1. */
typedef struct { JSValue key; uint32_t field, held, hash, next, first; } UsedRow;

#define ROWS_SPARE_MAX 8

/* A step that runs. Its lists and its proxy are kept for the next one. */
typedef struct RowsStep {
    struct RowsStep *outer, *inner;
    RoundPlan *plan;
    JSValue state, watched;
    Helds helds;
    UsedField *fields;
    UsedRow *used;
    uint32_t fields_len, fields_capacity, used_len, used_capacity;
} RowsStep;

/* The properties of `stepped` of sdk/losses.ts, in their order. */
enum { STEPPED_STEPS, STEPPED_ROW, STEPPED_SUSPECT };

static struct {
    JSAtom type, parts, complete;
    JSValue create, step, step_rows, keys_of, is_map, unwrapped;
    JSObject *stepped;
    JSShape *stand_in;
    /* Stand-ins of earlier steps, without maps. */
    JSObject *spare[ROWS_SPARE_MAX];
    uint32_t spare_len;
    /* `outermost` is no step, and stands before the first. */
    RowsStep outermost, *current;
} natives = {.current = &natives.outermost};

/* Takes the frame of a built-in function out of stack traces, as those of the SDK are. Its caller ends the frame all the same. */
INLINE void rows_hide_frame(JSContext *ctx) { ctx->rt->current_stack_frame = ctx->rt->current_stack_frame->prev_frame; }

INLINE RowsType *rows_type_of(JSContext *ctx, JSValueConst self) {
    JSProperty *property;
    rows_hide_frame(ctx);
    if (!is_object(self) || !find_own_property(&property, JS_VALUE_GET_OBJ(self), natives.type)) return NULL;
    return (RowsType *)JS_VALUE_GET_OBJ(property->u.value)->u.array_buffer->data;
}

/* ---- create ---- */

INLINE JSValue rows_copy(JSContext *ctx, JSObject *row) {
    JSObject *copy = bare_object(ctx, row->shape, JS_CLASS_OBJECT, row->shape->prop_size);
    if (!copy) return JS_EXCEPTION;
    ROOKERY_SHORT for (int at = 0; at < row->shape->prop_count; at++) copy->prop[at].u.value = js_dup(row->prop[at].u.value);
    return JS_MKPTR(JS_TAG_OBJECT, copy);
}

static bool rows_has_default(RowsType *type, JSAtom atom) {
    JSValue name;
    for (uint32_t at = 0; JS_IsString(name = state_item(JS_VALUE_GET_OBJ(type->names), at)); at++)
        if (known_atom(name) == atom) return true;
    return false;
}

/* False unless all that is given are plain values of fields. */
INLINE bool rows_fill(RowsType *type, JSObject *row, JSObject *given) {
    JSProperty *from = given->prop, *to;
    FOR_EACH_PROPERTY(about, given->shape) {
        JSValue value = from++->u.value;
        if ((about->flags & (JS_PROP_TMASK | JS_PROP_ENUMERABLE)) != JS_PROP_ENUMERABLE || !find_own_property(&to, row, about->atom)) return false;
        if (!JS_IsUndefined(value) || !rows_has_default(type, about->atom)) set_value(js, &to->u.value, js_dup(value));
    }
    return true;
}

static JSValue rows_create(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    ROOKERY_FRAME(256);
    RowsType *type = rows_type_of(ctx, self);
    JSObject *given = plain_object(argv[0]), *blank = type ? JS_VALUE_GET_OBJ(type->blank) : NULL;
    if (!blank || !blank->extensible || !blank->shape->is_hashed || !(given || JS_IsUndefined(argv[0])))
        return JS_Call(ctx, natives.create, self, argc, argv);
    JSValue row = rows_copy(ctx, blank);
    if (JS_IsException(row)) return row;
    if (given && !rows_fill(type, JS_VALUE_GET_OBJ(row), given)) return JS_FreeValue(ctx, row), JS_Call(ctx, natives.create, self, argc, argv);
    if (!type->has_made) return row;
    JSValue whole = JS_Invoke(ctx, self, natives.complete, 2, (JSValue[]){row, argv[0]});
    return JS_FreeValue(ctx, row), whole;
}

/* ---- step ---- */

/* The next step of a suspect is observed, which the SDK does. */
INLINE bool rows_is_common(JSValueConst row, JSValueConst change) {
    return is_object(row) && row != natives.stepped->prop[STEPPED_SUSPECT].u.value && (compiled_bytecode(change) || JS_IsFunction(js, change));
}

INLINE RowsStep *rows_begin(void) {
    RowsStep *outer = natives.current;
    if (unlikely(!outer->inner)) *(outer->inner = state_grown(NULL, sizeof(RowsStep))) = (RowsStep){.outer = outer, .watched = JS_UNDEFINED};
    return natives.current = outer->inner;
}

INLINE JSValue rows_run(JSValueConst row, JSValueConst change, int argc, JSValueConst *argv) {
    JSProperty *stepped = natives.stepped->prop;
    double steps = 0;
    js_arith_to_float64(stepped[STEPPED_STEPS].u.value, &steps);
    stepped[STEPPED_STEPS].u.value = js_float64(steps + 1);
    set_value(js, &stepped[STEPPED_ROW].u.value, js_dup(row));
    return call_borrowing(js, change, JS_UNDEFINED, argc, argv);
}

INLINE JSValue rows_end(RowsStep *step, JSValue result, bool is_released) {
    while (step->helds.has_objects && step->helds.len) JS_FreeValue(js, step->helds.at[--step->helds.len].exact);
    step->helds.len = 0, step->helds.has_objects = false, natives.current = step->outer;
    if (!is_released) return JS_FreeValue(js, result), JS_EXCEPTION;
    return set_value(js, &natives.stepped->prop[STEPPED_ROW].u.value, JS_UNDEFINED), result;
}

static JSValue rows_step(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    ROOKERY_FRAME(256);
    RowsType *type = rows_type_of(ctx, self);
    if (!type || type->plans->size == 1 || !rows_is_common(argv[0], argv[2])) return JS_Call(ctx, natives.step, self, argc, argv);
    RowsStep *step = rows_begin();
    JSValue result = rounding_hold_all(&step->helds, rounding_reserve(&step->helds, type->plans), type->plans, argv[0]);
    if (!JS_IsException(result)) result = rows_run(argv[0], argv[2], 2, argv);
    return rows_end(step, result, !JS_IsException(result) && !JS_IsException(rounding_release_all(&step->helds, 0, type->plans, argv[0])));
}

/* ---- stepRows: the rows of a map ---- */

INLINE JSMapState *rows_plain_map(JSValueConst value) {
    JSObject *map = JS_VALUE_GET_OBJ(value);
    bool is_plain = state_is(value, JS_CLASS_MAP) && !map->shape->prop_count && map->shape->proto == JS_VALUE_GET_OBJ(js->class_proto[JS_CLASS_MAP]);
    return is_plain ? map->u.map_state : NULL;
}

/* True, false or an exception. */
INLINE JSValue rows_is_map(JSValueConst value) { return rows_plain_map(value) ? JS_TRUE : JS_Call(js, natives.is_map, JS_UNDEFINED, 1, &value); }

INLINE JSValue rows_get(JSValueConst map, JSValueConst key) {
    JSMapState *plain = rows_plain_map(map);
    if (unlikely(!plain)) return JS_Invoke(js, map, JS_ATOM_get, 1, (JSValue[]){key});
    JSMapRecord *record = record_of(plain, key);
    return record ? js_dup(record->value) : JS_UNDEFINED;
}

static bool rows_set(JSValueConst map, JSValueConst key, JSValueConst row) {
    JSValue both[] = {key, row}, result = rows_plain_map(map) ? js_map_set(js, map, 2, both, 0) : JS_Invoke(js, map, JS_ATOM_set, 2, both);
    return JS_FreeValue(js, result), !JS_IsException(result);
}

INLINE void rows_link(RowsStep *step, uint32_t at) {
    UsedRow *bucket = &step->used[step->used[at].hash & (step->used_capacity - 1)];
    step->used[at].next = bucket->first, bucket->first = at + 1;
}

static no_inline void rows_grow(RowsStep *step) {
    step->used = state_grown(step->used, (step->used_capacity = max_uint32(4, 2 * step->used_capacity)) * sizeof(UsedRow));
    for (uint32_t at = 0; at < step->used_capacity; at++) step->used[at].first = 0;
    for (uint32_t at = 0; at < step->used_len; at++) rows_link(step, at);
}

/* Returns the position of what is held of a row. One that was not used before is listed, and has nothing held yet. */
INLINE uint32_t rows_note(RowsStep *step, uint32_t field, JSValueConst given) {
    JSValue key = JS_VALUE_GET_TAG(given) == JS_TAG_INT ? given : plain_key(map_normalize_key_const(js, given));
    uint32_t hash = field + (JS_VALUE_GET_TAG(key) == JS_TAG_INT ? hash_bits(key) : map_hash_key(js, key));
    if (unlikely(step->used_len == step->used_capacity)) rows_grow(step);
    for (uint32_t link = step->used[hash & (step->used_capacity - 1)].first; link; link = step->used[link - 1].next) {
        UsedRow *row = &step->used[link - 1];
        if (row->hash == hash && row->field == field && (row->key == key || js_same_value_zero(js, row->key, key))) return row->held;
    }
    UsedRow *row = &step->used[step->used_len];
    row->key = js_dup(key), row->field = field, row->hash = hash;
    rows_link(step, step->used_len++);
    return row->held = rounding_reserve(&step->helds, step->fields[field].plan + 1);
}

/* The step and the field of a stand-in; null if it was kept beyond its step. */
INLINE RowsStep *rows_step_of(JSValueConst stand_in, uint32_t *field) {
    for (RowsStep *step = natives.current; step && is_object(stand_in); step = step->outer)
        for (*field = 0; *field < step->fields_len; ++*field)
            if (step->fields[*field].stand_in == stand_in) return step;
    return NULL;
}

static JSValue rows_pass_on(JSValueConst stand_in, JSAtom method, int argc, JSValueConst *argv) {
    JSValue map = JS_GetPropertyStr(js, stand_in, "all");
    return JS_IsException(map) ? map : JS_InvokeFree(js, map, method, argc, argv);
}

static JSValue rows_stand_in_get(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    ROOKERY_FRAME(256);
    uint32_t at;
    RowsStep *step = rows_step_of(self, &at);
    if (!step) return rows_pass_on(self, JS_ATOM_get, 1, argv);
    UsedField field = step->fields[at];
    uint32_t fresh = step->helds.len, held = rows_note(step, at, argv[0]);
    JSValue row = rows_get(field.map, argv[0]), kept = held == fresh ? rounding_hold(&step->helds, held, field.plan + 1, row) : ROUND_STAYS;
    if (kept == ROUND_STAYS) return row;
    JS_FreeValue(ctx, row);
    return !JS_IsException(kept) && rows_set(field.map, argv[0], kept) ? rows_get(field.map, argv[0]) : JS_EXCEPTION;
}

static JSValue rows_stand_in_set(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    ROOKERY_FRAME(256);
    uint32_t at;
    RowsStep *step = rows_step_of(self, &at);
    if (!step) return rows_pass_on(self, JS_ATOM_set, 2, argv);
    rows_note(step, at, argv[0]);
    return rows_set(step->fields[at].map, argv[0], argv[1]) ? js_dup(self) : JS_EXCEPTION;
}

INLINE bool rows_release(RowsStep *step, uint32_t field, JSValueConst map, JSValueConst key, uint32_t held) {
    JSValue row = rows_get(map, key);
    JSValue kept = JS_IsException(row) ? row : rounding_release(&step->helds, held, step->fields[field].plan + 1, row, JS_UNDEFINED);
    JS_FreeValue(js, row);
    return kept == ROUND_STAYS || (!JS_IsException(kept) && rows_set(map, key, kept));
}

/* All rows of a map that has taken the place of the one that was used. */
static no_inline bool rows_release_all(RowsStep *step, uint32_t field, JSValueConst map) {
    JSValue keys = JS_Call(js, natives.keys_of, JS_UNDEFINED, 1, &map);
    bool is_released = !JS_IsException(keys);
    for (uint32_t at = 0; is_released && at < JS_VALUE_GET_OBJ(keys)->u.array.count; at++) {
        JSValue key = state_item(JS_VALUE_GET_OBJ(keys), at);
        is_released = rows_release(step, field, map, key, rows_note(step, field, key));
    }
    return JS_FreeValue(js, keys), is_released;
}

/* ---- stepRows: the root ---- */

/* The step of a proxy, and the plan of a field of its root. Null if the step is over, or the field has no numbers. */
INLINE RoundPlan *rows_field_of(JSValueConst watched, JSAtom atom, RowsStep **step) {
    for (*step = natives.current; *step; *step = (*step)->outer) {
        if ((*step)->watched != watched) continue;
        FOR_EACH_FIELD(field, (*step)->plan) if (field->atom == atom) return field;
    }
    return NULL;
}

INLINE UsedField *rows_used_field(RowsStep *step, RoundPlan *plan) {
    for (UsedField *field = step->fields; field < step->fields + step->fields_len; field++)
        if (field->plan == plan) return field;
    return NULL;
}

INLINE void rows_use_field(RowsStep *step, UsedField field) {
    if (unlikely(step->fields_len == step->fields_capacity)) step->fields = state_grown(step->fields, (step->fields_capacity += 4) * sizeof(field));
    step->fields[step->fields_len++] = field;
}

static uint32_t rows_use_whole(RowsStep *step, RoundPlan *plan) {
    uint32_t held = rounding_reserve(&step->helds, plan);
    rows_use_field(step, (UsedField){plan, held, JS_UNDEFINED, JS_UNDEFINED});
    return held;
}

/* Takes the map, and lends its stand-in. */
INLINE JSValue rows_use_map(RowsStep *step, RoundPlan *plan, JSValue map, JSObject *stand_in) {
    stand_in->prop[0].u.value = js_dup(map);
    rows_use_field(step, (UsedField){plan, 0, map, JS_MKPTR(JS_TAG_OBJECT, stand_in)});
    return JS_MKPTR(JS_TAG_OBJECT, stand_in);
}

/* The common cases of `rows_watched_get` for compiled code, under the rules of caches.h. To ask again changes nothing more. */
static no_inline JSValue rows_watched_field(JSValueConst watched, JSAtom atom) {
    RowsStep *step;
    RoundPlan *plan = rows_field_of(watched, atom, &step);
    JSValue *place = plan ? rounding_place(step->state, plan) : NULL;
    if (!place) return ASK;
    UsedField *used = rows_used_field(step, plan);
    if (used) return used->map == *place ? used->stand_in : *place;
    if (plan->kind != ROUND_ITEMS || !rows_plain_map(*place) || !natives.spare_len) return ASK;
    return rows_use_map(step, plan, js_dup(*place), natives.spare[--natives.spare_len]);
}

static JSValue rows_watched_get(JSValueConst watched, JSAtom atom) {
    ROOKERY_FRAME(256);
    RowsStep *step;
    RoundPlan *plan = rows_field_of(watched, atom, &step);
    if (js_check_stack_overflow(js->rt, 0)) return JS_ThrowStackOverflow(js);
    if (!plan) return JS_GetProperty(js, JS_VALUE_GET_OBJ(watched)->u.proxy_data->target, atom);
    JSValue value = rounding_get(step->state, plan);
    if (JS_IsException(value)) return value;
    UsedField *used = rows_used_field(step, plan);
    if (used) return used->map == value ? (JS_FreeValue(js, value), js_dup(used->stand_in)) : value;
    JSValue is_map = plan->kind == ROUND_ITEMS ? rows_is_map(value) : JS_FALSE;
    if (is_map != JS_TRUE) {
        JSValue kept = JS_IsException(is_map) ? is_map : rounding_hold(&step->helds, rows_use_whole(step, plan), plan, value);
        JS_FreeValue(js, value);
        return rounding_put(step->state, plan, kept) ? rounding_get(step->state, plan) : JS_EXCEPTION;
    }
    JSObject *stand_in =
        natives.spare_len ? natives.spare[--natives.spare_len] : bare_object(js, natives.stand_in, JS_CLASS_OBJECT, natives.stand_in->prop_size);
    return stand_in ? js_dup(rows_use_map(step, plan, value, stand_in)) : (JS_FreeValue(js, value), JS_EXCEPTION);
}

static int rows_watched_set(JSValueConst watched, JSAtom atom, JSValueConst value) {
    RowsStep *step;
    RoundPlan *plan = rows_field_of(watched, atom, &step);
    if (js_check_stack_overflow(js->rt, 0)) return JS_ThrowStackOverflow(js), -1;
    if (plan && !rows_used_field(step, plan)) rows_use_whole(step, plan);
    JSValue plain = is_object(value) ? JS_Call(js, natives.unwrapped, JS_UNDEFINED, 1, &value) : js_dup(value);
    return JS_IsException(plain) ? -1 : JS_SetProperty(js, JS_VALUE_GET_OBJ(watched)->u.proxy_data->target, atom, plain);
}

INLINE bool rows_release_field(RowsStep *step, uint32_t at) {
    UsedField field = step->fields[at];
    JSValue value = rounding_get(step->state, field.plan);
    if (JS_IsException(value)) return false;
    bool is_released = true;
    if (!is_object(field.stand_in)) {
        is_released = rounding_put(step->state, field.plan, rounding_release(&step->helds, field.held, field.plan, value, JS_UNDEFINED));
    } else if (value == field.map) {
        for (uint32_t row = 0; row < step->used_len && is_released; row++)
            if (step->used[row].field == at) is_released = rows_release(step, at, value, step->used[row].key, step->used[row].held);
    } else {
        is_released = rows_release_all(step, at, value);
    }
    return JS_FreeValue(js, value), is_released;
}

/* Whether the script could tell that the object is used again. */
INLINE bool rows_is_known(JSObject *object) { return JS_REF_COUNT(object) > 1 || object->first_weak_ref || !object->extensible; }

INLINE void rows_spare(JSValue stand_in) {
    JSObject *object = JS_VALUE_GET_OBJ(stand_in);
    if (!is_object(stand_in) || rows_is_known(object) || object->shape != natives.stand_in || natives.spare_len == ROWS_SPARE_MAX)
        return JS_FreeValue(js, stand_in);
    natives.spare[natives.spare_len++] = object;
    set_value(js, &object->prop[0].u.value, JS_UNDEFINED);
}

INLINE void rows_forget(RowsStep *step) {
    for (UsedRow *row = step->used; step->used_len; step->used_len--, row++)
        step->used[row->hash & (step->used_capacity - 1)].first = 0, JS_FreeValue(js, row->key);
    for (UsedField *field = step->fields; step->fields_len; step->fields_len--, field++)
        rows_spare(field->stand_in), JS_FreeValue(js, field->map);
    JSObject *proxy = JS_VALUE_GET_OBJ(step->watched);
    set_value(js, rows_is_known(proxy) ? &step->watched : &proxy->u.proxy_data->target, JS_UNDEFINED);
}

#define ROWS_ARGUMENTS_MAX 16

static JSValue rows_step_rows(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    ROOKERY_FRAME(256);
    RowsType *type = rows_type_of(ctx, self);
    JSObject *state = plain_object(argv[0]);
    if (!type || !state || !state->extensible || argc > ROWS_ARGUMENTS_MAX || !rows_is_common(argv[0], argv[1]))
        return JS_Call(ctx, natives.step_rows, self, argc, argv);
    RowsStep *step = rows_begin();
    if (is_object(step->watched)) JS_VALUE_GET_OBJ(step->watched)->u.proxy_data->target = js_dup(argv[0]);
    else if (JS_IsException(step->watched = JS_NewProxy(ctx, argv[0], rows_handler))) return rows_end(step, JS_EXCEPTION, false);
    step->plan = type->plans + type->plans->size, step->state = argv[0];
    JSValue arguments[ROWS_ARGUMENTS_MAX];
    ROOKERY_SHORT for (int at = 1; at < argc; at++) arguments[at - 1] = at == 1 ? step->watched : argv[at];
    JSValue result = rows_run(argv[0], argv[1], argc - 1, arguments);
    bool is_released = !JS_IsException(result);
    for (uint32_t at = 0; at < step->fields_len && is_released; at++) is_released = rows_release_field(step, at);
    rows_forget(step);
    return rows_end(step, result, is_released);
}

/* ---- The `Natives` of sdk/natives.ts ---- */

/* Returns the method that was there. */
static JSValue rows_replace(JSContext *ctx, JSValueConst prototype, const char *name, JSCFunction *code, int length) {
    JSValue old = JS_GetPropertyStr(ctx, prototype, name);
    JS_DefinePropertyValueStr(ctx, prototype, name, JS_NewCFunction(ctx, code, name, length), JS_PROP_WRITABLE | JS_PROP_CONFIGURABLE);
    return old;
}

static JSAtom rows_private_name(JSContext *ctx) { return js_symbol_to_atom(ctx, JS_NewSymbolFromAtom(ctx, JS_ATOM_brand, JS_ATOM_TYPE_PRIVATE)); }

JSValue rows_install(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
#define HELPER(name) JS_GetPropertyStr(ctx, argv[2], name)
    rounding.hold = HELPER("hold"), rounding.release = HELPER("release"), rounding.lose = HELPER("lose");
    rounding.within = JS_NewAtomString(ctx, "within"), rounding.between = JS_NewAtomString(ctx, "between");
    natives.keys_of = HELPER("keysOf"), natives.is_map = HELPER("isMap"), natives.unwrapped = HELPER("unwrapped");
    natives.stepped = JS_VALUE_GET_OBJ(HELPER("stepped"));
#undef HELPER
    natives.type = rows_private_name(ctx), natives.parts = rows_private_name(ctx), natives.complete = JS_NewAtom(ctx, "complete");
    natives.create = rows_replace(ctx, argv[0], "create", rows_create, 1);
    natives.step = rows_replace(ctx, argv[0], "step", rows_step, 3);
    natives.step_rows = rows_replace(ctx, argv[0], "stepRows", rows_step_rows, 2);
    JSValue prototype = JS_NewObjectProto(ctx, argv[1]), stand_in = JS_NewObjectProto(ctx, prototype);
    rows_replace(ctx, prototype, "get", rows_stand_in_get, 1);
    rows_replace(ctx, prototype, "use", rows_stand_in_get, 1);
    rows_replace(ctx, prototype, "set", rows_stand_in_set, 2);
    JS_DefinePropertyValueStr(ctx, stand_in, "all", JS_UNDEFINED, JS_PROP_C_W_E);
    natives.stand_in = JS_VALUE_GET_OBJ(stand_in)->shape;
    rows_handler = JS_NewObjectProto(ctx, JS_NULL);
    return JS_UNDEFINED;
}

JSValue rows_adopt(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv) {
    if (!natives.type) return JS_ThrowTypeError(ctx, "the SDK's schemas were evaluated before its globals");
    JSValue parts = argv[1], of_step = rounding_part_of(ctx, parts, "step"), of_rows = rounding_part_of(ctx, parts, "rows");
    uint32_t first = rounding_plan(ctx, of_step, JS_ATOM_NULL, NULL), all = first + rounding_plan(ctx, of_rows, JS_ATOM_NULL, NULL);
    JSValue buffer = JS_NewArrayBufferCopy(ctx, NULL, sizeof(RowsType) + all * sizeof(RoundPlan));
    if (JS_IsException(buffer)) return buffer;
    RowsType *type = (RowsType *)JS_VALUE_GET_OBJ(buffer)->u.array_buffer->data;
    *type = (RowsType){rounding_part_of(ctx, parts, "blank"), rounding_part_of(ctx, parts, "names"), rounding_part_of(ctx, parts, "hasMade") == JS_TRUE};
    rounding_plan(ctx, of_step, JS_ATOM_NULL, type->plans);
    rounding_plan(ctx, of_rows, JS_ATOM_NULL, type->plans + first);
    bool is_kept = JS_DefinePropertyValue(ctx, argv[0], natives.type, buffer, 0) > 0;
    return is_kept && JS_DefinePropertyValue(ctx, argv[0], natives.parts, js_dup(parts), 0) > 0 ? JS_UNDEFINED : JS_EXCEPTION;
}
