/* Reads the usual input of `static inputs` straight from its bytes: a flat object without spaces, with all fields of its type and no others.
 * To parse it as JSON, check it and copy it costs several times as much. This file is compiled as part of quickjs.c, and runs no JavaScript.
 *
 * Invariant: the result is what `Inputs.check` of sdk/inputs.ts would return. Every other input is left to that, so nothing is refused here. */

#define PLAIN_FIELDS_MAX 16
/* Longer numbers are left to the parser, which also warns of integers that lose digits. */
#define PLAIN_WHOLE_DIGITS_MAX 9
#define PLAIN_NUMBER_MAX 24

/* This enum is that of sdk/inputs.ts. */
enum { PLAIN_BOOL, PLAIN_INT, PLAIN_NUMBER, PLAIN_ENUM };

typedef struct { const char *at; size_t len; } PlainText;
typedef struct { PlainText text; JSValue value; } PlainChoice;
typedef struct { PlainText name; uint32_t kind, choices_len; PlainChoice *choices; double least, most; } PlainField;

/* A type of input. Its fields are in the order of its shape. The first is `type`, an enum of one value. */
typedef struct { JSShape *shape; PlainField *fields; } PlainType;

static struct { PlainType *types; uint32_t len; } plain;

/* ---- Preparing. What is taken here is never freed. ---- */

static uint32_t plain_len(JSValueConst array) { return JS_VALUE_GET_OBJ(array)->u.array.count; }
static JSValue plain_at(JSValueConst array, uint32_t index) { return JS_VALUE_GET_OBJ(array)->u.array.u.values[index]; }

static PlainText plain_text(JSContext *ctx, JSValueConst string) {
    PlainText text;
    if (!(text.at = JS_ToCStringLen(ctx, &text.len, string))) __builtin_trap();
    return text;
}

/* Takes the `PlainType`s of sdk/inputs.ts. */
void plain_inputs_prepare(JSContext *ctx, JSValueConst types) {
    plain.types = state_grown(NULL, (plain_len(types) + 1) * sizeof(PlainType));
    for (uint32_t at = 0; at < plain_len(types); at++) {
        JSValue sample = plain_at(plain_at(types, at), 0), rows = plain_at(plain_at(types, at), 1);
        JSShape *shape = JS_VALUE_GET_OBJ(sample)->shape;
        if (!shape->is_hashed || shape->prop_count != plain_len(rows) || shape->prop_count > PLAIN_FIELDS_MAX) continue;
        PlainField *field = state_grown(NULL, shape->prop_count * sizeof(PlainField));
        plain.types[plain.len++] = (PlainType){js_dup_shape(shape), field};
        for (uint32_t index = 0; index < shape->prop_count; index++, field++) {
            JSValue row = plain_at(rows, index), values = plain_at(row, 4);
            *field = (PlainField){plain_text(ctx, plain_at(row, 0)), JS_VALUE_GET_INT(plain_at(row, 1)), plain_len(values)};
            JS_ToFloat64(ctx, &field->least, plain_at(row, 2));
            JS_ToFloat64(ctx, &field->most, plain_at(row, 3));
            if (field->choices_len) field->choices = state_grown(NULL, field->choices_len * sizeof(PlainChoice));
            for (uint32_t choice = 0; choice < field->choices_len; choice++)
                field->choices[choice] = (PlainChoice){plain_text(ctx, plain_at(values, choice)), js_dup(plain_at(values, choice))};
        }
    }
}

/* ---- Reading ---- */

static inline bool plain_is(PlainText one, PlainText other) {
    if (one.len != other.len) return false;
    for (size_t at = 0; at < one.len; at++)
        if (one.at[at] != other.at[at]) return false;
    return true;
}

/* Passes a string of ASCII without escapes, or else a run of letters, digits and signs. Returns where it ends; `at` if it is neither. */
static const char *plain_token(const char *at, const char *end) {
    const char *next = at;
    if (next < end && *next == '"') {
        while (++next < end && *next >= ' ' && *next <= '~' && *next != '\\')
            if (*next == '"') return next + 1;
        return at;
    }
    while (next < end && ((*next >= '0' && *next <= '9') || (*next >= 'a' && *next <= 'z') || *next == '-' || *next == '.')) next++;
    return next;
}

static inline PlainText plain_unquoted(PlainText token) { return (PlainText){token.at + 1, token.len - 2}; }

/* Reads a number of JSON that has no exponent. */
static bool plain_number(PlainText token, double *number) {
    const char *end = token.at + token.len, *first = token.at + (*token.at == '-'), *at = first;
    uint32_t whole = 0;
    while (at < end && *at >= '0' && *at <= '9') whole = 10 * whole + (*at++ - '0');
    if (at == first || at - first > PLAIN_WHOLE_DIGITS_MAX || (*first == '0' && at - first > 1)) return false;
    if (at == end) return *number = first == token.at ? whole : -(double)whole, true;
    if (*at++ != '.' || at == end || token.len > PLAIN_NUMBER_MAX) return false;
    for (; at < end; at++)
        if (*at < '0' || *at > '9') return false;
    /* A comma or a brace follows. */
    JSATODTempMem memory;
    return *number = js_atod(token.at, NULL, 10, 0, &memory), true;
}

/* The value is borrowed. */
static bool plain_value(PlainField *field, PlainText token, JSValue *value) {
    double number;
    switch (field->kind) {
    case PLAIN_BOOL:
        *value = js_bool(plain_is(token, (PlainText){"true", 4}));
        return JS_VALUE_GET_BOOL(*value) || plain_is(token, (PlainText){"false", 5});
    case PLAIN_ENUM:
        for (uint32_t at = 0; *token.at == '"' && at < field->choices_len; at++)
            if (plain_is(plain_unquoted(token), field->choices[at].text)) return *value = field->choices[at].value, true;
        return false;
    default:
        if (!plain_number(token, &number) || !(number >= field->least && number <= field->most)) return false;
        return *value = js_number(number), field->kind == PLAIN_NUMBER || number == (int32_t)number;
    }
}

/* Returns the checked input, or undefined if it is not plain. */
JSValue plain_inputs_read(JSContext *ctx, const uint8_t *bytes, uint32_t len) {
    const char *at = (const char *)bytes, *end = at + len;
    if (!plain.len || !len || *at != '{') return JS_UNDEFINED;
    PlainText names[PLAIN_FIELDS_MAX], tokens[PLAIN_FIELDS_MAX];
    uint32_t count = 0;
    do {
        const char *name = at + 1, *colon = plain_token(name, end);
        if (count == PLAIN_FIELDS_MAX || colon == name || *name != '"' || colon == end || *colon != ':') return JS_UNDEFINED;
        at = plain_token(colon + 1, end);
        if (at == colon + 1 || at == end) return JS_UNDEFINED;
        names[count] = plain_unquoted((PlainText){name, colon - name});
        tokens[count++] = (PlainText){colon + 1, at - colon - 1};
    } while (*at == ',');
    if (*at != '}' || at + 1 != end) return JS_UNDEFINED;

    /* With as many names as fields, and each field among them, no name is unknown or repeated. */
    for (PlainType *type = plain.types; type < plain.types + plain.len; type++) {
        JSProperty properties[PLAIN_FIELDS_MAX];
        uint32_t index = 0;
        for (; type->shape->prop_count == count && index < count; index++) {
            uint32_t given = 0;
            while (given < count && !plain_is(names[given], type->fields[index].name)) given++;
            if (given == count || !plain_value(&type->fields[index], tokens[given], &properties[index].u.value)) break;
        }
        if (index < count) continue;
        for (index = 0; index < count; index++) js_dup(properties[index].u.value);
        return JS_NewObjectFromShape(ctx, js_dup_shape(type->shape), JS_CLASS_OBJECT, properties);
    }
    return JS_UNDEFINED;
}
