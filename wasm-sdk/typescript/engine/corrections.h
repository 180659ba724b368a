/* What corrections.sh puts into the sources of QuickJS. */

/* `{ ...text }`. */
#define ROOKERY_COPY_CHARACTERS(target, source, excluded, assigns) \
    if (unlikely(JS_IsString(source))) { \
        JSValue object = JS_ToObject(ctx, source); \
        int result = JS_IsException(object) ? -1 : JS_CopyDataProperties(ctx, target, object, excluded, assigns); \
        return JS_FreeValue(ctx, object), result; \
    }

#define ROOKERY_IS_NAN(name) ((name)->len == 3 && string_get(name, 0) == 'N' && string_get(name, 1) == 'a' && string_get(name, 2) == 'N')

#define ROOKERY_MAKES_READ_ONLY(flags) (((flags) & (JS_PROP_HAS_WRITABLE | JS_PROP_WRITABLE)) == JS_PROP_HAS_WRITABLE)

#define ROOKERY_FORGET_STACK(ctx, error) \
    if (JS_IsError(error)) set_value(ctx, &JS_VALUE_GET_OBJ(error)->u.object_data, JS_UNDEFINED);

/* `js_dtoa` takes ever fewer digits, rounded to nearest, as long as they read back as the number. Below a power of two floats lie twice as
 * close as above it. So the nearest digits may stand for the float below, while the next higher ones still stand for this one. */
#define ROOKERY_READS_BACK(digits) \
    (mpb_set_u64(tmp1, digits), mul_pow_round_to_d(&e1, tmp1, radix1, radix_shift, E - P, JS_RNDN) == m && e1 == e)
#define ROOKERY_ROUND_UP_AT_POWER_OF_TWO \
    if (m == (uint64_t)1 << 52 && P_found && !ROOKERY_READS_BACK(mant) && ROOKERY_READS_BACK(mant + 1) && ++mant == mant_max1) mant /= radix, E++;

static inline bool rookery_is_ascii(const char *text, size_t len) {
    while (len && !(text[len - 1] & 0x80)) len--;
    return !len;
}

#ifdef QUICKJS_H
/* math.cc */
double rookery_hypot(const double *numbers, int len);

static inline JSValue rookery_math_hypot(JSContext *ctx, int argc, JSValueConst *argv) {
    double few[4], *numbers = argc <= countof(few) ? few : js_malloc(ctx, argc * sizeof(double));
    if (!numbers) return JS_EXCEPTION;
    int len = 0;
    while (len < argc && !JS_ToFloat64(ctx, &numbers[len], argv[len])) len++;
    JSValue result = len < argc ? JS_EXCEPTION : JS_NewFloat64(ctx, rookery_hypot(numbers, len));
    if (numbers != few) js_free(ctx, numbers);
    return result;
}
#endif
