/* Near the top of quickjs.c: the functions of shortcuts.h, which `build` has its built-in functions try first, and what
 * its parser of JSON reports. */

static inline JSValue call_borrowing(JSContext *ctx, JSValueConst function, JSValueConst this, int argc, JSValueConst *argv);
static inline int append_quickly(JSValueConst array, JSValueConst key, JSValueConst value);
static inline bool has_standard_species(JSValueConst array);
static JSValue array_of_length(JSValueConst length);

/* The length of an array, unless it is so large that it is a float. */
#define ROOKERY_LENGTH(array, length) \
    if (JS_IsObject(array) && JS_VALUE_GET_OBJ(array)->class_id == JS_CLASS_ARRAY && JS_VALUE_GET_OBJ(array)->prop[0].u.value <= INT32_MAX) \
        return *(length) = JS_VALUE_GET_OBJ(array)->prop[0].u.value, 0;

#define ROOKERY_ELEMENT(list, index, element) \
    if (JS_IsObject(list) && JS_VALUE_GET_OBJ(list)->class_id == JS_CLASS_ARRAY && (uint64_t)index < JS_VALUE_GET_OBJ(list)->u.array.count) \
        return *(element) = js_dup(JS_VALUE_GET_OBJ(list)->u.array.u.values[index]), true;

/* Tells the SDK of a number in JSON that may have lost digits (exports.c), with the reviver if the parser keeps a `record` for one. */
static JSValueConst rookery_reviver;
void rookery_large_number(const char *text, size_t len, JSValueConst reviver);
#define ROOKERY_NUMBER(parser, value, record) \
    if (unlikely(fabs(JS_VALUE_GET_FLOAT64(value)) >= 0x1p53)) \
        rookery_large_number((const char *)(parser)->token.ptr, (parser)->buf_ptr - (parser)->token.ptr, (record) ? rookery_reviver : JS_UNDEFINED);
