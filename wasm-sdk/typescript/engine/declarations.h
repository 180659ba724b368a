/* Near the top of quickjs.c: the functions that shortcuts.sh has its built-in functions try first, and what its parser of JSON reports. */

#define INLINE static inline __attribute__((always_inline))

/* Before a loop that mostly has few rounds. */
#define ROOKERY_SHORT _Pragma("clang loop unroll(disable)")

/* A short way that does not apply answers this, or JS_UNINITIALIZED in the place of a value, and has done nothing. */
#define ROOKERY_LONG_WAY (-2)
#define ROOKERY_TRY(attempt) { int result = attempt; if (result != ROOKERY_LONG_WAY) return result; }
#define ROOKERY_TRY_VALUE(attempt) { JSValue result = attempt; if (!JS_IsUninitialized(result)) return result; }

/* objects.h */
static JSValue empty_array(JSContext *ctx);
static JSValue array_of(JSContext *ctx, int count, JSValueConst *values);
static void js_free_value_rt(JSRuntime *rt, JSValue value);

/* caches.h */
INLINE JSAtom atom_at_hand(JSRuntime *rt, JSValue key);
INLINE JSValue value_of_atom(JSContext *ctx, JSAtom atom);
INLINE JSValue number_of_digits(JSValueConst text);

/* lists.h */
INLINE int append_quickly(JSValueConst array, JSValueConst key, JSValueConst value);
static inline bool has_standard_species(JSValueConst array);
static JSValue array_of_length(JSValueConst length);
INLINE JSValue to_object(JSContext *ctx, JSValueConst value);
INLINE int to_bool(JSContext *ctx, JSValue value);
INLINE int length_of(JSContext *ctx, int64_t *length, JSValueConst list);
INLINE int try_element(JSContext *ctx, JSValueConst list, int64_t index, JSValue *element);
INLINE JSValue element_at(JSContext *ctx, JSValueConst list, JSValue index);
INLINE int define_copy(JSContext *ctx, JSValueConst list, int64_t index, JSValueConst value, int flags);
INLINE int define_element(JSContext *ctx, JSValueConst list, int64_t index, JSValue value, int flags);
static int spread_quickly(JSValue *three);
static int spread_map_quickly(JSValueConst list, uint32_t *index, JSValueConst iterator, JSValueConst next);
static JSValue slice_quickly(JSValueConst list, int argc, JSValueConst *argv, bool is_splice);
static int fill_set_quickly(JSValueConst set, JSValueConst add, JSValueConst list);

/* keys.h */
INLINE int define_quickly(JSContext *ctx, JSValueConst holder, JSAtom atom, JSValue value, int flags);
static int copy_quickly(JSContext *ctx, JSValueConst target, JSValueConst source);
static int assign_quickly(JSContext *ctx, JSValueConst target, JSValueConst source);
static JSValue list_quickly(JSContext *ctx, JSValueConst value, bool wants_values);
static JSValue enumerate_quickly(JSContext *ctx, JSValue value);
INLINE JSValue is_frozen_quickly(JSValueConst value);
static int freeze_quickly(JSContext *ctx, JSValueConst value);

/* shortcuts.h */
struct JSFinalizationRegistryData;
INLINE JSValue call_borrowing(JSContext *ctx, JSValueConst function, JSValueConst this, int argc, JSValueConst *argv);
INLINE JSValue call_and_free(JSContext *ctx, JSValue function, JSValueConst this, int argc, JSValueConst *argv);
INLINE bool may_be_fixed(JSObject *target, JSAtom atom);
INLINE uint32_t hash_bits(uint64_t bits);
INLINE uint32_t hash_whole(uint32_t key);
static JSValue unregister_quickly(JSContext *ctx, struct JSFinalizationRegistryData *registry, JSValueConst token);
static int shortcut_of(void *code, int magic);

#define ROOKERY_HASH(tag, key) \
    (tag == JS_TAG_FLOAT64 && key.d >= INT32_MIN && key.d <= INT32_MAX && key.d == (int)key.d ? hash_whole((int)key.d) : hash_bits(key.u64))

/* No number begins with a small letter. */
#define ROOKERY_TEXT_TO_NUMBER(text) \
    if (JS_VALUE_GET_TAG(text) == JS_TAG_STRING && JS_VALUE_GET_STRING(text)->len) { \
        int first = string_get(JS_VALUE_GET_STRING(text), 0); \
        JSValue number = first >= 'a' && first <= 'z' ? JS_NAN : number_of_digits(text); \
        if (!JS_IsUninitialized(number)) return JS_FreeValue(ctx, text), number; \
    }

#define ROOKERY_LIST(object, flags, kind) \
    if (flags == (JS_GPN_ENUM_ONLY | JS_GPN_STRING_MASK) && kind != JS_ITERATOR_KIND_KEY_AND_VALUE) \
        ROOKERY_TRY_VALUE(list_quickly(ctx, object, kind == JS_ITERATOR_KIND_VALUE))

#define ROOKERY_FREEZE(object) \
    { int result = freeze_quickly(ctx, object); if (result != ROOKERY_LONG_WAY) return result ? JS_EXCEPTION : js_dup(object); }

#define ROOKERY_FILL_SET(set, add, list) \
    switch (fill_set_quickly(set, add, list)) { case 0: return JS_FreeValue(ctx, add), set; case -1: goto fail; }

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

/* Notes a value that JSON may not hold as it is, or one that lies as deep as the node allows, for `stringify` of exports.c. */
bool rookery_is_json_doubtful;
#define ROOKERY_DOUBT(value, holders) \
    if (JS_IsObject(value) ? (JS_VALUE_GET_OBJ(value)->class_id != JS_CLASS_OBJECT && JS_VALUE_GET_OBJ(value)->class_id != JS_CLASS_ARRAY) || \
                                 JS_VALUE_GET_OBJ(holders)->u.array.count >= 127 \
        : JS_TAG_IS_FLOAT64(JS_VALUE_GET_TAG(value)) ? !isfinite(JS_VALUE_GET_FLOAT64(value)) : JS_IsSymbol(value)) \
        rookery_is_json_doubtful = true;

/* rows.c: the traps of the proxies that have this handler. */
static JSValue rows_handler;
static JSValue rows_watched_get(JSValueConst watched, JSAtom atom);
static JSValue rows_watched_field(JSValueConst watched, JSAtom atom);
static int rows_watched_set(JSValueConst watched, JSAtom atom, JSValueConst value);
#define ROOKERY_IS_WATCHED(proxy) (JS_VALUE_GET_OBJ(proxy)->u.proxy_data->handler == rows_handler)

/* callbacks.h: an exception reaches a frame, leaves it, or becomes a rejection. */
static void callbacks_reaches(JSContext *ctx, JSStackFrame *frame);
static void callbacks_leaves(JSContext *ctx, JSStackFrame *frame);
static void callbacks_reported(JSContext *ctx, JSValueConst thrown);
