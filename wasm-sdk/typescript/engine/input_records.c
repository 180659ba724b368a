/* Makes an input of `static inputs` from the record in which the node hands it over, checked (protocol/state/src/inputs.rs). This file is compiled as
 * part of quickjs.c, and runs no JavaScript.
 *
 * Invariant: the result is what `Inputs.check` of sdk/inputs.ts would return for the input's JSON. */

#define RECORD_MARK 0xc1
#define RECORD_FIELDS_MAX 36

/* A type of input, or a field. A struct has a shape, and its fields in that order. A boolean and an enum have choices. */
typedef struct RecordField {
    JSShape *shape;
    struct RecordField *fields;
    /* How many numbers the fields of a struct have in a record. */
    uint32_t slots;
    JSValue choices, if_missing;
} RecordField;

static struct { RecordField *types; uint32_t len; } records;

static uint32_t record_len(JSValueConst array) { return JS_VALUE_GET_OBJ(array)->u.array.count; }

static JSValue record_at(JSValueConst array, uint32_t index) {
    if (index >= record_len(array)) __builtin_trap();
    return JS_VALUE_GET_OBJ(array)->u.array.u.values[index];
}

static RecordField record_struct(JSValueConst given) {
    JSShape *shape = JS_VALUE_GET_OBJ(record_at(given, 0))->shape;
    if (shape->prop_count > RECORD_FIELDS_MAX) __builtin_trap();
    RecordField made = {shape, state_grown(NULL, (shape->prop_count + 1) * sizeof(RecordField))};
    for (uint32_t at = 0; at < shape->prop_count; at++) {
        JSValue row = record_at(record_at(given, 1), at);
        RecordField field = JS_IsObject(record_at(row, 1)) ? record_struct(record_at(row, 1)) : (RecordField){0};
        field.choices = record_at(row, 0);
        field.if_missing = record_at(row, 2);
        made.fields[at] = field;
        made.slots += 1 + field.slots;
    }
    return made;
}

/* Takes the `RecordStruct`s of sdk/input-schema.ts, which are never changed or freed. */
void input_records_prepare(JSValueConst types) {
    records.types = state_grown(NULL, (record_len(types) + 1) * sizeof(RecordField));
    for (; records.len < record_len(types); records.len++) records.types[records.len] = record_struct(record_at(types, records.len));
}

static JSValue record_object(JSContext *ctx, RecordField *of, const uint8_t *bytes) {
    JSProperty properties[RECORD_FIELDS_MAX];
    uint32_t count = of->shape->prop_count;
    bool has_shape = of->shape->is_hashed;
    for (uint32_t at = 0; at < count; at++) {
        RecordField *field = &of->fields[at];
        double number;
        memcpy(&number, bytes, 8);
        JSValue value = isnan(number)                 ? js_dup(field->if_missing)
                        : field->shape                ? record_object(ctx, field, bytes + 8)
                        : JS_IsObject(field->choices) ? js_dup(record_at(field->choices, number))
                                                      : js_number(number);
        /* The call fails, so nothing needs to be freed. */
        if (JS_IsException(value)) return value;
        has_shape &= !JS_IsUndefined(value);
        properties[at].u.value = value;
        bytes += 8 * (1 + field->slots);
    }
    if (has_shape) return JS_NewObjectFromShape(ctx, js_dup_shape(of->shape), JS_CLASS_OBJECT, properties);
    JSValue object = JS_NewObject(ctx);
    for (uint32_t at = 0; at < count && !JS_IsException(object); at++) {
        JSValue value = properties[at].u.value;
        if (!JS_IsUndefined(value) && JS_DefinePropertyValue(ctx, object, get_shape_prop(of->shape)[at].atom, value, JS_PROP_C_W_E) < 0)
            return JS_EXCEPTION;
    }
    return object;
}

/* Returns the input, or undefined if the bytes are no record. */
JSValue input_records_read(JSContext *ctx, const uint8_t *bytes, uint32_t len) {
    if (len < 2 || bytes[0] != RECORD_MARK || bytes[1] >= records.len || len != 2 + 8 * records.types[bytes[1]].slots) return JS_UNDEFINED;
    return record_object(ctx, &records.types[bytes[1]], bytes + 2);
}
