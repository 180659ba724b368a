# shellcheck shell=bash
# A part of `build`: has QuickJS tell resting.c of writes to objects and Maps. Additions and deletions of properties are in ROOKERY_CHANGES.

# The flag is that of `JS_WriteObject`, which nothing calls.
change quickjs.c 's/tmp_mark/is_resting/'
change quickjs.c '/^ +CASE\(OP_put_field\):/,/BREAK;/s/set_value\(ctx, &pr->u.value/ROOKERY_WRITES(p) &/'
change quickjs.c '/\/\* fast case \*\//{n;s/set_value\(ctx, &pr->u.value, val\);/ROOKERY_WRITES(p1) &/}'
change quickjs.c 's/^ redo_prop_update:/& ROOKERY_WRITES(p)/'
change quickjs.c 's/ref_count : 29, loss : 2;/ref_count : 28, is_listed : 1, loss : 2;/; s/uint8_t loss;/uint8_t loss, table;/'
change quickjs.c 's/^    mr->empty = false;/& mr->is_listed = false; ROOKERY_SETS(s, h)/'
inside 's/JS_FreeValue\(ctx, mr->value\);/ROOKERY_SETS(s, h) &/' js_map_set
first map_delete_record 'if (unlikely(s->table)) rookery_entry_deleted(mr);'
