/* The end of quickjs.c: the built-in functions that compiled code does in their place, and how it sees that a script has not replaced them. */

static const char *const math_names[] = {"abs",  "acos",   "asin",  "atan", "atan2", "ceil", "cos", "exp",   "floor", "fround", "hypot",
                                         "imul", "log",    "max",   "min",  "pow",   "round", "sign", "sin", "sqrt",  "tan",    "trunc"};
static const char *const scan_names[] = {"every", "filter", "find", "findIndex", "map", "reduce", "some"};

/* A property as it was before the script ran. */
typedef struct {
    JSAtom name;
    JSValue value;
} Original;

static Original math_object, math_functions[countof(math_names)], scan_methods[countof(scan_names)];

/* Where the global `Math` and its functions have their values now. While that is unknown they point to `nowhere`, and a guard fails. */
static struct {
    bool are_known;
    const JSValue *object, *functions[countof(math_names)];
} math_places;
static const JSValue nowhere = JS_UNDEFINED;

static void forget_math_places(void) {
    math_places.are_known = false, math_places.object = &nowhere;
    for (size_t i = 0; i < countof(math_names); i++) math_places.functions[i] = &nowhere;
}

static no_inline void find_math_places(void) {
    bool is_hidden = watched_place(JS_VALUE_GET_OBJ(js->global_var_obj), math_object.name);
    if (!is_hidden) math_places.object = watched_place(JS_VALUE_GET_OBJ(js->global_obj), math_object.name) ?: &nowhere;
    for (size_t i = 0; i < countof(math_names); i++)
        math_places.functions[i] = watched_place(JS_VALUE_GET_OBJ(math_object.value), math_functions[i].name) ?: &nowhere;
    math_places.are_known = true;
}

no_inline void rookery_watched_changes(void *object) {
    JSValue value = JS_MKPTR(JS_TAG_OBJECT, object);
    if (value == math_object.value || value == js->global_obj || value == js->global_var_obj) forget_math_places();
    caches.epoch = next_number();
}

static Original original(JSValueConst holder, const char *name) { return (Original){JS_NewAtom(js, name), JS_GetPropertyStr(js, holder, name)}; }

/* Before the script runs. */
void compiled_prepare(void) {
    math_object = original(js->global_obj, "Math");
    for (size_t i = 0; i < countof(math_names); i++) math_functions[i] = original(math_object.value, math_names[i]);
    for (size_t i = 0; i < countof(scan_names); i++) scan_methods[i] = original(js->class_proto[JS_CLASS_ARRAY], scan_names[i]);
    forget_math_places();
    /* Without this QuickJS overlooks that one of them gets an index, and goes on to treat arrays as standard. */
    JS_VALUE_GET_OBJ(js->class_proto[JS_CLASS_OBJECT])->is_prototype = JS_VALUE_GET_OBJ(js->class_proto[JS_CLASS_ARRAY])->is_prototype = true;
    array_iterator_next = JS_GetProperty(js, js->class_proto[JS_CLASS_ARRAY_ITERATOR], JS_ATOM_next);
}

/* What `filter` or `map` has found so far, without references: a guard may still fail. */
static JSValue gathered[1024];

ROOKERY_HELPER int compiled_may_gather(JSValue list) {
    return JS_VALUE_GET_OBJ(list)->u.array.count <= countof(gathered) && has_standard_species(list);
}

ROOKERY_HELPER JSValue compiled_gathered(JSValue *end) { return array_of(js, end - gathered, gathered); }
