/* Rounds the numbers of a row before and after a step, as `hold` and `release` of sdk/stepping.ts do, to which it leaves lists and maps.
 * It is compiled as part of quickjs.c, for rows.c.
 *
 * Any read or write may run a getter or a setter, and that another step. So what is held is known by its position, and never by a pointer. */

enum { ROUND_WORD, ROUND_ANGLE, ROUND_FLOAT, ROUND_STRUCT, ROUND_ITEMS };

/* A `Plan` of sdk/stepping.ts. Those of its fields or items follow it, and `size` counts them all and itself. */
typedef struct {
    uint32_t kind, size, mask;
    /* Its name in the struct around it, and where the last such object had it. */
    JSAtom atom;
    uint32_t place;
    double scale, unit;
    /* Borrowed from the type. */
    JSValue of_sdk;
} RoundPlan;

/* What a place had when the step began: a number with its rounded value, or the SDK's `Held` of a list or a map. */
typedef struct { JSValue exact; double rounded; } Held;
#define HELD_NOTHING ((Held){JS_UNDEFINED, NAN})

typedef struct { Held *at; uint32_t len, capacity; bool has_objects; } Helds;

/* Of the `Helpers` of sdk/natives.ts. */
static struct { JSValue hold, release, lose, within, between; } rounding;

/* ---- Plans ---- */

static double rounding_number_of(JSContext *ctx, JSValueConst plan, const char *name) {
    double number = NAN;
    js_arith_to_float64(JS_GetPropertyStr(ctx, plan, name), &number);
    return number;
}

/* Borrowed. */
static JSValue rounding_part_of(JSContext *ctx, JSValueConst plan, const char *name) {
    JSValue part = JS_GetPropertyStr(ctx, plan, name);
    return JS_FreeValue(ctx, part), part;
}

/* Returns the size of a plan, and writes it unless `to` is null. Its atoms are never freed. */
static uint32_t rounding_plan(JSContext *ctx, JSValueConst plan, JSAtom atom, RoundPlan *to) {
    ROOKERY_FRAME(256);
    JSValue names = rounding_part_of(ctx, plan, "names");
    JSObject *plans = JS_VALUE_GET_OBJ(rounding_part_of(ctx, plan, "plans"));
    uint32_t size = 1;
    for (uint32_t at = 0; is_object(state_item(plans, at)); at++) {
        JSAtom name = to && is_object(names) ? JS_ValueToAtom(ctx, state_item(JS_VALUE_GET_OBJ(names), at)) : JS_ATOM_NULL;
        size += rounding_plan(ctx, state_item(plans, at), name, to ? to + size : NULL);
    }
    if (!to) return size;
    double scale = rounding_number_of(ctx, plan, "scale"), turn = floor(scale * 2 * M_PI + 0.5);
    int number = !isnan(rounding_number_of(ctx, plan, "words")) ? ROUND_WORD : scale ? ROUND_ANGLE : ROUND_FLOAT;
    *to = (RoundPlan){is_object(names) ? ROUND_STRUCT : size > 1 ? ROUND_ITEMS : number, size, .atom = atom, .scale = scale, .of_sdk = plan};
    if (to->kind == ROUND_ANGLE) to->mask = turn - 1, to->unit = 2 * M_PI / turn;
    return size;
}

#define FOR_EACH_FIELD(field, plan) for (RoundPlan *field = (plan) + 1, *end = (plan) + (plan)->size; field < end; field += field->size)

/* Makes room for what a plan holds, and returns its position. */
INLINE uint32_t rounding_reserve(Helds *helds, RoundPlan *plan) {
    uint32_t first = helds->len, len = helds->len += plan->size;
    if (unlikely(len > helds->capacity)) helds->at = state_grown(helds->at, (helds->capacity = len * 3 / 2) * sizeof(Held));
    ROOKERY_SHORT for (Held *held = helds->at + first, *end = helds->at + len; held < end; held++) *held = HELD_NOTHING;
    return first;
}

/* ---- Numbers ---- */

INLINE double rounding_of_word(RoundPlan *plan, double word) {
    return plan->kind == ROUND_WORD ? word / plan->scale : ((int32_t)word & plan->mask) * plan->unit;
}

INLINE double rounding_of(RoundPlan *plan, double number) {
    if (plan->kind == ROUND_FLOAT) return fabs(number) > __FLT_MAX__ ? number : (float)number;
    double word = floor(number * plan->scale + 0.5);
    if (unlikely(fabs(word) > INT32_MAX)) {
        if (plan->kind != ROUND_WORD) word = isfinite(word) ? fmod(word, 65536) : 0;
        else if (word != INT32_MIN) return number;
    }
    return rounding_of_word(plan, word);
}

/* The functions below return the number that is to be written in the place of a value, or this, or an exception. */
#define ROUND_STAYS JS_UNDEFINED

static JSValue rounding_hold_all(Helds *helds, uint32_t at, RoundPlan *plan, JSValueConst object);
static JSValue rounding_release_all(Helds *helds, uint32_t at, RoundPlan *plan, JSValueConst object);

INLINE JSValue rounding_hold(Helds *helds, uint32_t at, RoundPlan *plan, JSValueConst value) {
    double number;
    if (plan->kind >= ROUND_STRUCT) return is_object(value) ? rounding_hold_all(helds, at, plan, value) : ROUND_STAYS;
    if (!state_finite(value, &number)) return ROUND_STAYS;
    double rounded = rounding_of(plan, number);
    helds->at[at] = (Held){value, rounded};
    /* A client has no -0. */
    return rounded != number || number == 0 ? js_number(rounded) : ROUND_STAYS;
}

static no_inline bool rounding_lose(RoundPlan *plan, JSValueConst when, JSValueConst wanted, double rounded, JSValueConst holder) {
    JSValue key = is_object(holder) ? value_of_atom(js, plan->atom) : JS_UNDEFINED;
    JSValue result = call_borrowing(js, rounding.lose, JS_UNDEFINED, 6, (JSValue[]){plan->of_sdk, when, wanted, js_number(rounded), holder, key});
    return JS_FreeValue(js, key), !JS_IsException(result);
}

/* `holder` is the struct that has the value, if a warning may look at it. */
INLINE JSValue rounding_release(Helds *helds, uint32_t at, RoundPlan *plan, JSValueConst value, JSValueConst holder) {
    if (plan->kind >= ROUND_STRUCT) return is_object(value) ? rounding_release_all(helds, at, plan, value) : ROUND_STAYS;
    Held had = helds->at[at];
    double number, exact;
    bool is_finite = state_finite(value, &number), was_inexact = js_arith_to_float64(had.exact, &exact) && exact != had.rounded;
    if (is_finite && number == had.rounded && !was_inexact) return ROUND_STAYS;
    double rounded = is_finite ? rounding_of(plan, number) : NAN;
    if (rounded == had.rounded) {
        if (rounded != number && !rounding_lose(plan, rounding.within, value, had.rounded, holder)) return JS_EXCEPTION;
        if (was_inexact) return exact != number ? had.exact : ROUND_STAYS;
    } else if (was_inexact && !rounding_lose(plan, rounding.between, had.exact, had.rounded, JS_UNDEFINED)) {
        return JS_EXCEPTION;
    }
    /* NaN differs from itself, so the SDK writes it again. */
    if (!is_finite) return js_arith_to_float64(value, &number) && isnan(number) ? value : ROUND_STAYS;
    return rounded != number ? js_number(rounded) : ROUND_STAYS;
}

/* ---- Structs ---- */

/* Where an object has a field as a plain value of its own, or null. */
INLINE JSValue *rounding_place(JSValueConst holder, RoundPlan *field) {
    JSObject *object = JS_VALUE_GET_OBJ(holder);
    JSShapeProperty *about = get_shape_prop(object->shape) + field->place;
    if (unlikely(field->place >= object->shape->prop_count || about->atom != field->atom)) {
        if (!(about = find_own_property1(object, field->atom))) return NULL;
        field->place = about - get_shape_prop(object->shape);
    }
    return likely(is_writable(about)) ? &object->prop[field->place].u.value : NULL;
}

INLINE JSValue rounding_get(JSValueConst holder, RoundPlan *field) {
    JSValue *place = rounding_place(holder, field);
    return likely(place) ? js_dup(*place) : JS_GetProperty(js, holder, field->atom);
}

/* Takes the result of holding or releasing. False after an exception. */
INLINE bool rounding_put(JSValueConst holder, RoundPlan *field, JSValue number) {
    if (number == ROUND_STAYS || JS_IsException(number)) return number == ROUND_STAYS;
    JSValue *place = rounding_place(holder, field);
    if (unlikely(!place)) return JS_SetProperty(js, holder, field->atom, number) >= 0;
    if (*place == number) return true;
    ROOKERY_WRITES(JS_VALUE_GET_OBJ(holder))
    return set_value(js, place, number), true;
}

/* NaN for what is no number. */
INLINE double rounding_number(JSValueConst value) { return JS_VALUE_GET_TAG(value) == JS_TAG_INT ? JS_VALUE_GET_INT(value) : JS_VALUE_GET_FLOAT64(value); }

/* NaN unless the number is well within its type. */
INLINE double rounding_quickly(RoundPlan *plan, double number) {
    double word = floor(number * plan->scale + 0.5);
    if (plan->kind == ROUND_FLOAT) return fabs(number) <= __FLT_MAX__ ? (float)number : NAN;
    return fabs(word) <= INT32_MAX ? rounding_of_word(plan, word) : NAN;
}

INLINE bool rounding_is_in_place(RoundPlan *field, JSShapeProperty *abouts, uint32_t count) {
    return field->kind < ROUND_STRUCT && field->place < count && abouts[field->place].atom == field->atom && is_writable(abouts + field->place);
}

/* These two take the fields that were rounded before the step and lose nothing, and return the first other one. They call nothing, so their
 * variables stay in registers. */
static no_inline RoundPlan *rounding_hold_common(Held *held, RoundPlan *field, RoundPlan *end, JSObject *object) {
    JSShapeProperty *abouts = get_shape_prop(object->shape);
    JSProperty *properties = object->prop;
    for (uint32_t count = object->shape->prop_count; field < end && rounding_is_in_place(field, abouts, count); field++, held++) {
        JSValue value = properties[field->place].u.value;
        double number = rounding_number(value);
        bool is_whole = JS_VALUE_GET_TAG(value) == JS_TAG_INT && field->scale == 1;
        if (!is_whole && (rounding_quickly(field, number) != number || value == js_float64(-0.0))) break;
        *held = (Held){value, number};
    }
    return field;
}

static no_inline RoundPlan *rounding_release_common(Held *held, RoundPlan *field, RoundPlan *end, JSObject *object) {
    JSShapeProperty *abouts = get_shape_prop(object->shape);
    JSProperty *properties = object->prop;
    for (uint32_t count = object->shape->prop_count; field < end && rounding_is_in_place(field, abouts, count); field++, held++) {
        JSValue *place = &properties[field->place].u.value;
        if (rounding_number(held->exact) != held->rounded) break;
        if (*place == held->exact) continue;
        double number = rounding_number(*place), rounded = rounding_quickly(field, number);
        if (rounded == number) continue;
        if (isnan(rounded) || rounded == held->rounded || object->is_resting) break;
        *place = js_number(rounded);
    }
    return field;
}

static JSValue rounding_hold_all(Helds *helds, uint32_t at, RoundPlan *plan, JSValueConst object) {
    ROOKERY_FRAME(256);
    if (plan->kind == ROUND_ITEMS) {
        JSValue held = call_borrowing(js, rounding.hold, JS_UNDEFINED, 2, (JSValue[]){plan->of_sdk, object});
        return JS_IsException(held) ? held : (helds->at[at].exact = held, helds->has_objects = true, ROUND_STAYS);
    }
    FOR_EACH_FIELD(field, plan) {
        if ((field = rounding_hold_common(helds->at + at + (field - plan), field, end, JS_VALUE_GET_OBJ(object))) == end) break;
        JSValue value = rounding_get(object, field), kept = rounding_hold(helds, at + (field - plan), field, value);
        JS_FreeValue(js, value);
        if (JS_IsException(value) || !rounding_put(object, field, kept)) return JS_EXCEPTION;
    }
    return ROUND_STAYS;
}

static JSValue rounding_release_all(Helds *helds, uint32_t at, RoundPlan *plan, JSValueConst object) {
    ROOKERY_FRAME(256);
    if (plan->kind == ROUND_ITEMS) return call_borrowing(js, rounding.release, JS_UNDEFINED, 3, (JSValue[]){plan->of_sdk, object, helds->at[at].exact});
    FOR_EACH_FIELD(field, plan) {
        if ((field = rounding_release_common(helds->at + at + (field - plan), field, end, JS_VALUE_GET_OBJ(object))) == end) break;
        JSValue value = rounding_get(object, field);
        if (JS_IsException(value)) return value;
        JSValue kept = rounding_release(helds, at + (field - plan), field, value, object);
        JS_FreeValue(js, value);
        if (!rounding_put(object, field, kept)) return JS_EXCEPTION;
    }
    return ROUND_STAYS;
}
