# shellcheck shell=bash
# A part of `build`: has QuickJS try the short ways of blocks.h, objects.h, keys.h, lists.h and shortcuts.h. declarations.h announces them.

# inside SED_SCRIPT FUNCTION...: changes the definitions of these functions.
inside() {
    local name
    for name in "${@:2}"; do change quickjs.c "/^[A-Za-z].*[ *]$name\([^;]*$/,/^\}/{$1}"; done
}
# behind FUNCTION NAME ATTRIBUTE: renames a definition, so that one of ours takes its calls.
behind() { change quickjs.c "s/^(static )?(void \*?)$1\(([^;]*)$/static $3 \2$2(\3/"; }

behind js_malloc_rt allocate_block inline
behind js_realloc_rt resize_block no_inline
behind js_free_rt free_block no_inline
behind js_free_value_rt free_any_value no_inline
change quickjs.c '/^void \*js_mallocz_rt\(/,/^\}/d'
change quickjs.c 's/^    arena_zero_block\(rt\)->u.block_idx = .*/& arena_zero_block(rt)->block_size_idx = 0xff;/'
first JS_NewArray 'return empty_array(ctx);'
first js_create_array 'return array_of(ctx, len, tab);'

change quickjs.c '/^static int js_parse_destructuring_element\(/i #include "patterns.h"'
inside '/emit_goto\(s, OP_goto, label_parse\);/{N;s/.*/emit_source_loc(s);/}' js_parse_destructuring_element
inside 's/^        label_done = emit_goto/if (!hasval) return parse_value_of_pattern(s, start_addr, label_parse); &/' js_parse_destructuring_element

first js_get_length64 'ROOKERY_LENGTH(obj, pres)'
first js_get_length32 'ROOKERY_LENGTH(obj, pres)'
first JS_TryGetPropertyInt64 'ROOKERY_ELEMENT(obj, idx, pval)'
appends='(flags \& JS_PROP_C_W_E) == JS_PROP_C_W_E \&\& append_quickly'
first JS_DefinePropertyValueValue "if ($appends(this_obj, prop, val)) return JS_FreeValue(ctx, val), true;"
first JS_DefinePropertyValueInt64Const "if ($appends(this_obj, js_int64(idx), val)) return true;"
first JS_ArraySpeciesCreate 'if (len_val <= INT32_MAX \&\& has_standard_species(obj)) return array_of_length(len_val);'
inside 's/JS_Call\(/call_borrowing(/' js_array_{every,reduce,find,cmp_generic,from} js_map_forEach
inside 's/JS_ToObject\(/to_object(/; s/js_get_length64\(/length_of(/; s/JS_TryGetPropertyInt64\(/try_element(/; s/JS_ToBoolFree\(/to_bool(/
    s/JS_GetPropertyValue\(/element_at(/; s/JS_DefinePropertyValueInt64\(/define_element(/; s/JS_DefinePropertyValueInt64Const\(/define_copy(/' \
    js_array_{every,reduce,find,sort,includes,indexOf}
first js_array_slice 'ROOKERY_TRY_VALUE(slice_quickly(this_val, argc, argv, splice))'
first js_append_enumerate 'ROOKERY_TRY(spread_quickly(sp - 3))'
inside 's/^ +general_case:/& if (spread_map_quickly(sp[-3], \&pos, enumobj, method)) goto exception;/' js_append_enumerate
inside 's/^        iter = JS_GetIterator/ROOKERY_FILL_SET(obj, adder, arr) &/' js_map_constructor

first JS_DefinePropertyValue 'ROOKERY_TRY(define_quickly(ctx, this_obj, prop, val, flags))'
first JS_CopyDataProperties 'if (!setprop \&\& !JS_IsObject(excluded)) ROOKERY_TRY(copy_quickly(ctx, target, source))'
first JS_CopyDataProperties 'if (setprop \&\& !JS_IsObject(excluded)) ROOKERY_TRY(assign_quickly(ctx, target, source))'
first JS_GetOwnPropertyNames2 'ROOKERY_LIST(obj1, flags, kind)'
first build_for_in_iterator 'ROOKERY_TRY_VALUE(enumerate_quickly(ctx, obj))'
first js_object_isSealed 'if (is_frozen) ROOKERY_TRY_VALUE(is_frozen_quickly(argv[0]))'
first js_object_seal 'if (freeze_flag) ROOKERY_FREEZE(argv[0])'
inside 's/JS_CallFree\(/call_and_free(/' js_proxy_{get,set,has} JS_GetPropertyInternal call_setter
inside 's/res = (JS_GetOwnPropertyInternal\(ctx, &desc, )(JS_VALUE_GET_OBJ\(s->target\), atom\))/res = may_be_fixed(\2 ? \1\2 : 0/' \
    js_proxy_{get,set}
first JS_ValueToAtom 'JSAtom known = atom_at_hand(ctx->rt, val); if (known) return JS_DupAtom(ctx, known);'
change quickjs.c 's/JS_AtomToValue\(ctx, (get_u32\(pc\)|atom|prop)\)/value_of_atom(ctx, \1)/'
first JS_ToNumberHintFree 'ROOKERY_TEXT_TO_NUMBER(val)'

change quickjs.c 's/^    uint8_t is_HTMLDDA : 1;.*;/& uint8_t shortcut : 6;/'
inside 's/^    p->u.cfunc.magic = magic;/& p->shortcut = shortcut_of(func, magic);/' JS_NewCFunction3
inside 's/wyhash_u64\(rt->hash_key, tag, u.u64\)/ROOKERY_HASH(tag, u)/' map_hash_key
inside 's/it = (JS_GetOpaque2)/it = JS_GetOpaque(this_val, JS_CLASS_MAP_ITERATOR + magic) ?: \1/' js_map_iterator_next
inside 's/if \(js_same_value_zero\(ctx, mr->key, key\)/if (mr->key == key || (mr->hash == h \&\& js_same_value_zero(ctx, mr->key, key))/' \
    map_find_record_hash
inside 's/new_hash_size = 4;/new_hash_size = 8;/' map_hash_resize
change quickjs.c 's/^\} JSFinRecEntry;/void *registry; &/; s/^\} JSFinalizationRegistryData;/bool has_other_tokens; &/'
inside 's/^    frd->ctx = ctx;/& frd->has_other_tokens = false;/' js_finrec_constructor
inside 's/^    fre->target = target;/& fre->registry = frd; frd->has_other_tokens |= token != target \&\& !JS_IsUndefined(token);/' js_finrec_register
inside 's/^    struct list_head removed;/& if (!frd->has_other_tokens) return unregister_quickly(ctx, frd, token);/' js_finrec_unregister

# A call costs more in the sandbox, which checks the stack and the budget in each.
small='js_arena_(malloc|free|usable_size)|free_property|js_trigger_gc|find_own_property1?|map_find_record_hash|mark_children'
small+='|find_hashed_shape_prop|js_map_iterator_next|map_decref_record|get_var_ref|free_var_ref|close_var_refs?'
change quickjs.c "s/^static (inline )?(.*[ *]($small)\()/static inline __attribute__((always_inline)) \2/"
change quickjs.c 's/^(static )?(void|JSValue) \*?(js_malloc|free_object|free_zero_refcount|JS_NewObjectFromShape|js_array_finalizer)\(/__attribute__((flatten)) &/'
