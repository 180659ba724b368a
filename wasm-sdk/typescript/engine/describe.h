/* The end of quickjs.c: what the compiler is told about an evaluated script, as JSON (../compiler/src/description.rs). */

#define SAY(...) dbuf_printf(out, __VA_ARGS__)
#define COMMA(index) ((index) ? "," : "")
#define ADDRESS(pointer) ((unsigned)(uintptr_t)(pointer))

static void describe_function(DynBuf *out, JSFunctionBytecode *b) {
    const char *file = JS_AtomToCString(js, b->filename);
    SAY("{\"at\":%u,\"code_at\":%u,\"code_len\":%d,\"is_strict\":%s,\"is_plain\":%s,\"arguments\":%d,\"stack\":%d,\"references\":%d,",
        ADDRESS(b), ADDRESS(b->byte_code_buf), b->byte_code_len, b->is_strict_mode ? "true" : "false",
        b->func_kind == JS_FUNC_NORMAL && b->realm == js ? "true" : "false", b->arg_count, b->stack_size, b->var_ref_count);
    SAY("\"has_objects\":%s,\"file\":[", JS_REF_COUNT(b) > 1 ? "true" : "false");
    for (int i = 0; file && file[i]; i++) SAY("%s%d", COMMA(i), (uint8_t)file[i]);
    SAY("],\"captured\":[");
    for (int i = 0; i < b->arg_count + b->var_count; i++) SAY("%s%s", COMMA(i), b->vardefs[i].is_captured ? "true" : "false");
    SAY("],\"constants\":[");
    for (int i = 0; i < b->cpool_count; i++) SAY("%s%llu", COMMA(i), (unsigned long long)b->cpool[i]);
    SAY("],\"inherited\":[");
    for (int i = 0; i < b->closure_var_count; i++) {
        JSClosureVar *variable = &b->closure_var[i];
        bool is_inherited = variable->closure_type == JS_CLOSURE_REF || variable->closure_type == JS_CLOSURE_GLOBAL_REF;
        SAY(is_inherited ? "%s%d" : "%snull", COMMA(i), variable->var_idx);
    }
    SAY("],\"borrowed\":[");
    for (int i = 0; i < b->closure_var_count; i++) {
        JSClosureVar *variable = &b->closure_var[i];
        const char *kind = variable->closure_type == JS_CLOSURE_ARG ? "Argument" : variable->closure_type == JS_CLOSURE_LOCAL ? "Variable" : NULL;
        SAY(kind ? "%s{\"%s\":%d}" : "%snull", COMMA(i), kind, variable->var_idx);
    }
    SAY("]}");
    JS_FreeCString(js, file);
}

static void describe_modules(DynBuf *out) {
    struct list_head *link;
    int count = 0;
    list_for_each(link, &js->loaded_modules) {
        JSModuleDef *module = list_entry(link, JSModuleDef, link);
        if (!is_object(module->func_obj)) continue;
        JSObject *function = JS_VALUE_GET_OBJ(module->func_obj);
        JSFunctionBytecode *b = function->u.func.function_bytecode;
        SAY("%s{\"function\":%u,\"has_run\":%s,\"variables\":[", COMMA(count++), ADDRESS(b),
            module->status == JS_MODULE_STATUS_EVALUATED ? "true" : "false");
        for (int i = 0; i < b->closure_var_count; i++) {
            JSVarRef *variable = function->u.func.var_refs[i];
            SAY("%s%u", COMMA(i), variable && variable->is_detached ? ADDRESS(variable->pvalue) : 0);
        }
        SAY("]}");
    }
}

static void describe_getters(DynBuf *out) {
    struct list_head *link;
    int count = 0;
    list_for_each(link, &js->rt->gc_obj_list) {
        JSObject *object = (JSObject *)list_entry(link, JSGCObjectHeader, link);
        if (JS_GC_TYPE(object) != JS_GC_OBJ_TYPE_JS_OBJECT) continue;
        JSShapeProperty *about = get_shape_prop(object->shape);
        for (int i = 0; i < object->shape->prop_count; i++) {
            JSObject *getter = (about[i].flags & JS_PROP_TMASK) == JS_PROP_GETSET ? object->prop[i].u.getset.getter : NULL;
            if (getter && getter->class_id == JS_CLASS_BYTECODE_FUNCTION) SAY("%s[%u,%u]", COMMA(count++), ADDRESS(object), about[i].atom);
        }
    }
}

static void describe_methods(DynBuf *out) {
    struct list_head *link;
    int count = 0;
    list_for_each(link, &js->rt->gc_obj_list) {
        JSObject *object = (JSObject *)list_entry(link, JSGCObjectHeader, link);
        if (JS_GC_TYPE(object) != JS_GC_OBJ_TYPE_JS_OBJECT) continue;
        JSShapeProperty *about = get_shape_prop(object->shape);
        for (int i = 0; i < object->shape->prop_count; i++) {
            JSValue value = about[i].flags & JS_PROP_TMASK ? JS_UNDEFINED : object->prop[i].u.value;
            JSObject *function = JS_VALUE_GET_OBJ(value);
            int class_id = is_object(value) ? function->class_id : 0;
            /* A built-in function is made when it is first read. */
            bool is_unread = (about[i].flags & JS_PROP_TMASK) == JS_PROP_AUTOINIT;
            if (is_unread || class_id == JS_CLASS_C_FUNCTION) SAY("%s[%u,0]", COMMA(count++), about[i].atom);
            if (class_id == JS_CLASS_BYTECODE_FUNCTION) SAY("%s[%u,%u]", COMMA(count++), about[i].atom, ADDRESS(function->u.func.function_bytecode));
        }
    }
}

static void describe_original(DynBuf *out, Original original, const void *place_at) {
    SAY("{\"name\":%u,\"value\":%llu,\"place_at\":%u}", original.name, (unsigned long long)original.value, ADDRESS(place_at));
}

/* The memory has been copied by now, so the text is in no image. */
const char *compiled_describe(void) {
    static const char *const opcodes[][2] = {
#define FMT(format)
#define DEF(name, size, pops, pushes, format) {#name, #format},
#define def(name, size, pops, pushes, format)
#include "quickjs-opcode.h"
    };
    JSRuntime *rt = js->rt;
    DynBuf text, *out = &text;
    dbuf_init(out);
    SAY("{\"array_loops_at\":%u,", ADDRESS(&array_loops));
    SAY("\"current_frame_at\":%u,\"stack_limit\":%u,\"epoch_at\":%u,\"bounds_of_caches_at\":%u,\"dispatcher\":%u,\"empty_text\":%u,\"opcodes\":[",
        ADDRESS(&rt->current_stack_frame), ADDRESS(rt->stack_limit), ADDRESS(&caches.epoch), ADDRESS(&caches.begin), ADDRESS(dispatcher),
        JS_ATOM_empty_string);
    for (int i = 0; i < OP_COUNT; i++) {
        const JSOpCode *about = &short_opcode_info(i);
        SAY("%s{\"name\":\"%s\",\"format\":\"%s\",\"size\":%d,\"pops\":%d,\"pushes\":%d}", COMMA(i), opcodes[i][0], opcodes[i][1], about->size,
            about->n_pop, about->n_push);
    }
    SAY("],\"gathered_at\":%u,\"math_object\":", ADDRESS(gathered));
    describe_original(out, math_object, &math_places.object);
    SAY(",\"math\":{");
    for (size_t i = 0; i < countof(math_names); i++) {
        SAY("%s\"%s\":", COMMA(i), math_names[i]);
        describe_original(out, math_functions[i], &math_places.functions[i]);
    }
    SAY("},\"scans\":{");
    for (size_t i = 0; i < countof(scan_names); i++) {
        SAY("%s\"%s\":", COMMA(i), scan_names[i]);
        describe_original(out, scan_methods[i], NULL);
    }
    static const char *const names[] = {"Infinity", "NaN", "PI", "get", "has", "push", "random", "undefined"};
    SAY("},\"names\":{");
    for (size_t i = 0; i < countof(names); i++) SAY("%s\"%s\":%u", COMMA(i), names[i], JS_NewAtom(js, names[i]));
    SAY("},\"texts\":[");
    for (int i = 0; i < rt->atom_size; i++) {
        JSAtomStruct *atom = rt->atom_array[i];
        SAY("%s%u", COMMA(i), i && !atom_is_free(atom) && atom->atom_type == JS_ATOM_TYPE_STRING ? ADDRESS(atom) : 0);
    }
    SAY("],\"modules\":[");
    describe_modules(out);
    SAY("],\"getters\":[");
    describe_getters(out);
    SAY("],\"methods\":[");
    describe_methods(out);
    SAY("],\"functions\":[");
    struct list_head *link;
    int count = 0;
    list_for_each(link, &rt->gc_obj_list) {
        JSGCObjectHeader *header = list_entry(link, JSGCObjectHeader, link);
        if (JS_GC_TYPE(header) != JS_GC_OBJ_TYPE_FUNCTION_BYTECODE) continue;
        SAY("%s", COMMA(count++));
        describe_function(out, (JSFunctionBytecode *)header);
    }
    SAY("]}");
    dbuf_putc(out, 0);
    return dbuf_error(out) ? NULL : (const char *)text.buf;
}
