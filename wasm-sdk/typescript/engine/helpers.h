/* The end of quickjs.c: operators, new objects and loops for compiled code (../compiler/src/helpers.rs has the list). Arguments are borrowed
 * unless a comment says otherwise. */

/* The answer of a test that only the interpreter can make. */
#define UNKNOWN 2

ROOKERY_HELPER void compiled_destroy(JSValue value) { destroy(js->rt, value); }

ROOKERY_HELPER void compiled_release(JSValue value) { JS_FreeValueRT(js->rt, value); }

ROOKERY_HELPER void compiled_release_all(JSValue *values, JSValue *end) {
    for (; values < end; values++) JS_FreeValueRT(js->rt, *values);
}

/* ---- Operators ---- */

ROOKERY_HELPER int compiled_is_true(JSValue value) {
    return JS_VALUE_GET_TAG(value) == JS_TAG_STRING ? JS_VALUE_GET_STRING(value)->len != 0 : JS_ToBoolFree(js, js_dup(value));
}

ROOKERY_HELPER int compiled_strictly_equal(JSValue a, JSValue b) {
    if (is_object(a) || is_object(b) || JS_IsSymbol(a) || JS_IsSymbol(b) || JS_IsUndefined(a) || JS_IsUndefined(b)) return a == b;
    if (JS_VALUE_GET_TAG(a) != JS_TAG_STRING || JS_VALUE_GET_TAG(b) != JS_TAG_STRING) return js_strict_eq(js, a, b);
    JSString *one = JS_VALUE_GET_STRING(a), *other = JS_VALUE_GET_STRING(b);
    bool are_atoms = one->atom_type == JS_ATOM_TYPE_STRING && other->atom_type == JS_ATOM_TYPE_STRING;
    return one == other || (!are_atoms && js_string_eq(one, other));
}

ROOKERY_HELPER int compiled_loosely_equal(JSValue a, JSValue b) {
    bool a_is_none = JS_IsNull(a) || JS_IsUndefined(a), b_is_none = JS_IsNull(b) || JS_IsUndefined(b);
    if (a_is_none || b_is_none) return a_is_none && b_is_none;
    bool is_alike = JS_VALUE_GET_TAG(a) == JS_VALUE_GET_TAG(b) || (JS_IsNumber(a) && JS_IsNumber(b));
    return is_alike ? compiled_strictly_equal(a, b) : UNKNOWN;
}

ROOKERY_HELPER int compiled_instance_of(JSValue value, JSValue class) {
    if (!is_object(class)) return UNKNOWN;
    JSObject *function = JS_VALUE_GET_OBJ(class);
    if (function->class_id != JS_CLASS_BYTECODE_FUNCTION && function->class_id != JS_CLASS_C_FUNCTION) return UNKNOWN;
    /* That of `Function.prototype` cannot be changed. */
    for (JSObject *holder = function; holder != JS_VALUE_GET_OBJ(js->function_proto); holder = holder->shape->proto)
        if (!holder || holder->is_exotic || find_own_property1(holder, JS_ATOM_Symbol_hasInstance)) return UNKNOWN;
    if (!is_object(value)) return false;
    JSValue prototype = look_up(class, function, JS_ATOM_prototype);
    if (!is_object(prototype)) return UNKNOWN;
    JSObject *object = JS_VALUE_GET_OBJ(value);
    while (object->shape->proto)
        if ((object = object->shape->proto) == JS_VALUE_GET_OBJ(prototype)) return true;
    return object->class_id == JS_CLASS_PROXY ? UNKNOWN : false;
}

/* `key in holder` */
ROOKERY_HELPER int compiled_has(JSValue key, JSValue holder) {
    JSAtom atom = known_atom(key);
    if (!is_object(holder) || !atom) return UNKNOWN;
    for (JSObject *object = JS_VALUE_GET_OBJ(holder); object; object = object->shape->proto) {
        JSShapeProperty *about = find_own_property1(object, atom);
        if (about) return (about->flags & JS_PROP_TMASK) == JS_PROP_VARREF ? UNKNOWN : true;
        if (object->class_id == JS_CLASS_ARRAY && __JS_AtomIsTaggedInt(atom) && __JS_AtomToUInt32(atom) < object->u.array.count) return true;
        if (!is_ordinary(object, atom)) return UNKNOWN;
    }
    return false;
}

/* `+text` */
ROOKERY_HELPER JSValue compiled_number(JSValue text) {
    JSValue number = number_of_digits(text);
    return JS_IsUninitialized(number) ? ASK : number;
}

ROOKERY_HELPER __attribute__((flatten)) JSValue compiled_type_of(JSValue value) {
    return JS_MKPTR(JS_TAG_STRING, js->rt->atom_array[js_operator_typeof(js, value)]);
}

ROOKERY_HELPER __attribute__((flatten)) int compiled_is_function(JSValue value) { return js_operator_typeof(js, value) == JS_ATOM_function; }

ROOKERY_HELPER JSValue compiled_count(JSValue value, int by) {
    double number;
    return js_arith_to_float64(value, &number) ? js_number(number + by) : ASK;
}

/* `fmod` takes a step for each bit between the two exponents. */
ROOKERY_HELPER double compiled_remainder(double a, double b) {
    int64_t whole_a = a, whole_b = b;
    if (fabs(a) < 0x1p53 && b >= 1 && b < 0x1p53 && whole_a == a && whole_b == b) return copysign(whole_a % whole_b, a);
    /* The difference of two floats within a factor of two is exact. */
    if (b <= a && a < 2 * b) return a - b;
    return fabs(a) < fabs(b) ? a : fmod(a, b);
}

/* Arithmetic on what has been taken for small whole numbers. */
ROOKERY_HELPER JSValue compiled_whole(JSValue a, JSValue b, int sign) {
    double x, y;
    if (!js_arith_to_float64(a, &x) || !js_arith_to_float64(b, &y)) return ASK;
    return js_number(sign == '+' ? x + y : sign == '-' ? x - y : sign == '*' ? x * y : compiled_remainder(x, y));
}

ROOKERY_HELPER int compiled_compare(JSValue a, JSValue b) {
    double x, y;
    if (!js_arith_to_float64(a, &x) || !js_arith_to_float64(b, &y)) return UNKNOWN;
    return x < y ? -1 : x > y ? 1 : x == y ? 0 : UNKNOWN;
}

ROOKERY_HELPER double compiled_power(double a, double b) { return js_math_pow(a, b); }

/* Calls a function of `Math`. */
ROOKERY_HELPER double compiled_math(JSObject *function, double a, double b) {
    JSCFunctionType code = function->u.cfunc.c_function;
    return function->u.cfunc.cproto == JS_CFUNC_f_f ? code.f_f(a) : code.f_f_f(a, b);
}

/* Takes both values, which may be anything. */
ROOKERY_HELPER JSValue compiled_add(JSValue a, JSValue b) {
    JSValue both[] = {a, b};
    return js_add_slow(js, both + 2) ? JS_EXCEPTION : both[0];
}

/* An operator whose operands are likely to be BigInts, by its opcode. It takes both values, which may be anything. */
ROOKERY_HELPER JSValue compiled_operator(JSValue a, JSValue b, int opcode) {
    JSValue both[] = {a, b};
    bool is_logic = opcode == OP_and || opcode == OP_or || opcode == OP_xor;
    if (is_logic && JS_VALUE_GET_TAG(a) == JS_TAG_BIG_INT && JS_VALUE_GET_TAG(b) == JS_TAG_BIG_INT) {
        JSBigInt *result = js_bigint_logic(js, JS_VALUE_GET_PTR(a), JS_VALUE_GET_PTR(b), opcode);
        JS_FreeValue(js, a), JS_FreeValue(js, b);
        return result ? JS_CompactBigInt(js, result) : JS_EXCEPTION;
    }
    if (opcode == OP_add) return compiled_add(a, b);
    bool is_bitwise = is_logic || opcode == OP_shl || opcode == OP_sar;
    return (is_bitwise ? js_binary_logic_slow : js_binary_arith_slow)(js, both + 2, opcode) ? JS_EXCEPTION : both[0];
}

/* Reads a property that is likely to have a getter. It returns a new reference. */
ROOKERY_HELPER JSValue compiled_get(JSValue receiver, JSAtom atom) {
    JSObject *holder = is_object(receiver) ? JS_VALUE_GET_OBJ(receiver) : NULL;
    for (; holder && !holder->is_exotic; holder = holder->shape->proto) {
        JSProperty *property;
        JSShapeProperty *about = find_own_property(&property, holder, atom);
        if (!about) continue;
        if ((about->flags & JS_PROP_TMASK) != JS_PROP_GETSET || !property->u.getset.getter) break;
        JSValue getter = js_dup(JS_MKPTR(JS_TAG_OBJECT, property->u.getset.getter)), value = call_borrowing(js, getter, receiver, 0, NULL);
        JS_FreeValue(js, getter);
        return value;
    }
    return JS_GetProperty(js, receiver, atom);
}

/* Reads by a key that is a symbol, which libraries often ask their proxies for. It returns a new reference. */
ROOKERY_HELPER JSValue compiled_get_symbol(JSValue receiver, JSValue symbol) {
    JSAtom atom = atom_of_name(js->rt, JS_VALUE_GET_STRING(symbol));
    JSValue value = is_object(receiver) ? look_up(receiver, JS_VALUE_GET_OBJ(receiver), atom) : ASK;
    return JS_IsException(value) ? JS_GetProperty(js, receiver, atom) : js_dup(value);
}

/* ---- New objects ---- */

/* The room that an object has after it has grown to so many properties. */
INLINE int room_for(JSShape *shape, int properties) {
    int size = shape->prop_size;
    while (size < properties) size = size * 3 / 2;
    return size;
}

INLINE JSValue new_instance(JSValue prototype, int properties) {
    JSShape *shape = find_hashed_shape_proto(js->rt, JS_VALUE_GET_OBJ(prototype));
    return shape ? object_of_shape(js, shape, JS_CLASS_OBJECT, room_for(shape, properties)) : JS_NewObjectProto(js, prototype);
}

static no_inline JSShape *shape_of_literal(const JSAtom *names) {
    JSValue model = JS_NewObject(js);
    bool is_made = !JS_IsException(model);
    for (; is_made && *names; names++) is_made = JS_DefinePropertyValue(js, model, *names, JS_UNDEFINED, JS_PROP_C_W_E) > 0;
    JSShape *shape = is_made ? js_dup_shape(JS_VALUE_GET_OBJ(model)->shape) : NULL;
    JS_FreeValue(js, model);
    return shape;
}

/* The object of a literal, which has its first fields already, all undefined. Their names end with 0, and the cache holds their shape. */
ROOKERY_HELPER JSValue compiled_object(const JSAtom *names, JSShape **cache) {
    if (unlikely(!*cache) && !(*cache = shape_of_literal(names))) return JS_EXCEPTION;
    return object_of_shape(js, *cache, JS_CLASS_OBJECT, 0);
}

/* Takes the values. */
ROOKERY_HELPER JSValue compiled_array(JSValue *values, int count) {
    JSValue array = array_with_room(js, count);
    if (JS_IsException(array)) return compiled_release_all(values, values + count), array;
    JSObject *object = JS_VALUE_GET_OBJ(array);
    JSValue *elements = object->u.array.u.values;
    object->prop[0].u.value = js_int32(object->u.array.count = count);
    /* A plain loop would become a call of `memcpy`. */
    ROOKERY_SHORT for (int i = 0; i < count; i++) elements[i] = ((volatile JSValue *)values)[i];
    return array;
}

/* ---- `for … of` and destructuring ---- */

/* QuickJS keeps an iterator and its method `next` on the stack. For an array that is iterated as the standard has it, compiled code keeps the
 * array itself and a cursor. The iterator is made only if the script could come to see it. */
#define CURSOR(index) JS_MKVAL(JS_TAG_UNINITIALIZED, index)

static inline JSObject *array_iterators(void) { return JS_VALUE_GET_OBJ(js->class_proto[JS_CLASS_ARRAY_ITERATOR]); }

static JSValue array_iterator_next = JS_UNDEFINED;

static int make_iterator(JSValue *loop) {
    JSValue iterator = js_create_array_iterator(js, loop[0], 0, NULL, JS_ITERATOR_KIND_VALUE);
    if (JS_IsException(iterator)) return -1;
    JS_VALUE_GET_OBJ(iterator)->u.array_iterator_data->idx = JS_VALUE_GET_INT(loop[1]);
    set_value(js, &loop[0], iterator);
    loop[1] = js_dup(array_iterator_next);
    return 0;
}

/* The plain value of a property that the object itself has. It stays at this address until the epoch ends. */
static const JSValue *watched_place(JSObject *object, JSAtom atom) {
    JSProperty *property;
    JSShapeProperty *about = find_own_property(&property, object, atom);
    watch(object);
    return about && !(about->flags & JS_PROP_TMASK) ? &property->u.value : NULL;
}

static no_inline void renew_array_loops(void) {
    for (JSObject *holder = array_iterators(); holder; holder = holder->shape->proto) {
        if (holder->is_exotic || find_own_property1(holder, JS_ATOM_return)) return;
        watch(holder);
    }
    const JSValue *values_at = watched_place(js->array_shape->proto, JS_ATOM_Symbol_iterator);
    const JSValue *next_at = watched_place(array_iterators(), JS_ATOM_next);
    if (values_at && next_at)
        array_loops = (ArrayLoops){caches.epoch, js->array_shape, values_at, next_at, js->array_proto_values, array_iterator_next};
}

/* Whether the value is an array that is iterated as the standard has it. */
INLINE bool iterates_by_index(JSValueConst list) {
    JSObject *array = JS_VALUE_GET_OBJ(list);
    return is_object(list) && array->class_id == JS_CLASS_ARRAY &&
           cached_method(array, JS_ATOM_Symbol_iterator, &own_caches.iterator) == js->array_proto_values &&
           cached_method(array_iterators(), JS_ATOM_next, &own_caches.next) == array_iterator_next;
}

static int begin_loop(JSValue *loop) {
    if (!iterates_by_index(loop[0])) return js_for_of_start(js, loop + 1, false);
    if (array_loops.epoch != caches.epoch) renew_array_loops();
    loop[1] = CURSOR(0);
    return 0;
}

/* Puts the value and whether the loop is done at `top`. */
static int step_loop(JSValue *loop, JSValue *top) {
    if (JS_IsUninitialized(loop[1])) {
        JSObject *array = JS_VALUE_GET_OBJ(loop[0]);
        uint32_t index = JS_VALUE_GET_INT(loop[1]);
        if (index < array->u.array.count) {
            loop[1] = CURSOR(index + 1), top[0] = js_dup(array->u.array.u.values[index]), top[1] = JS_FALSE;
            return 0;
        }
        if (array->prop[0].u.value <= index) {
            set_value(js, &loop[0], JS_UNDEFINED);
            loop[1] = JS_UNDEFINED;
        } else if (make_iterator(loop)) {
            return -1;
        }
    }
    return js_for_of_next(js, top, loop - top);
}

/* Whether a loop that has not ended can be left without a call of `return`. */
ROOKERY_HELPER int compiled_may_leave(JSValue next) {
    return JS_IsUninitialized(next) && JS_IsUndefined(cached_method(array_iterators(), JS_ATOM_return, &own_caches.return_));
}

/* The interpreter has dropped `next` already. */
static int close_loop(JSValue *loop, bool is_throwing) {
    if (compiled_may_leave(loop[1])) return 0;
    if (JS_IsUninitialized(loop[1])) {
        if (make_iterator(loop)) return -1;
        JS_FreeValue(js, loop[1]);
    }
    return JS_IteratorClose(js, loop[0], is_throwing);
}

/* Whether these are an iterator of a Map or a Set, and the standard's method for it. */
INLINE bool walks_map(JSValueConst iterator, JSValueConst next) {
    return is_object(iterator) && is_object(next) && is_c_function(JS_VALUE_GET_OBJ(next), js_map_iterator_next) &&
           JS_VALUE_GET_OBJ(iterator)->class_id == JS_CLASS_MAP_ITERATOR + JS_VALUE_GET_OBJ(next)->u.cfunc.magic;
}

/* `for (const [key, value] of map)`: puts both at `top`, without an array. False at the end, and for any other loop. */
ROOKERY_HELPER int compiled_step_entries(JSValue *loop, JSValue *top) {
    if (!walks_map(loop[0], loop[1])) return false;
    JSMapIteratorData *walk = JS_VALUE_GET_OBJ(loop[0])->u.map_iterator_data;
    if (walk->kind != JS_ITERATOR_KIND_KEY_AND_VALUE) return false;
    int is_done;
    walk->kind = JS_ITERATOR_KIND_VALUE;
    top[1] = js_map_iterator_next(js, loop[0], 0, NULL, &is_done, JS_VALUE_GET_OBJ(loop[1])->u.cfunc.magic);
    walk->kind = JS_ITERATOR_KIND_KEY_AND_VALUE;
    if (!is_done) top[0] = js_dup(walk->cur_record->key);
    return !is_done;
}

/* These two return the last value that the instruction pushes. */
ROOKERY_HELPER JSValue compiled_begin_loop(JSValue *loop) {
    if (!begin_loop(loop)) return JS_NewCatchOffset(js, 0);
    loop[1] = JS_UNDEFINED;
    return JS_EXCEPTION;
}

ROOKERY_HELPER JSValue compiled_step_loop(JSValue *loop, JSValue *top) {
    if (walks_map(loop[0], loop[1])) {
        int is_done;
        top[0] = js_map_iterator_next(js, loop[0], 0, NULL, &is_done, JS_VALUE_GET_OBJ(loop[1])->u.cfunc.magic);
        if (likely(!is_done && !JS_IsException(top[0]))) return JS_FALSE;
        set_value(js, &loop[0], JS_UNDEFINED);
        return top[0] = JS_UNDEFINED, is_done ? JS_TRUE : JS_EXCEPTION;
    }
    if (!step_loop(loop, top)) return top[1];
    top[0] = JS_UNDEFINED;
    return JS_EXCEPTION;
}
