# shellcheck shell=bash disable=SC2154
# A part of `build`: mends wrong results of QuickJS-ng, and compiles V8's `Math` to math.o. ../test/engine compares both with Node.js,
# and node/runtime/src/matches/machine/scripts the corrections of the parser.

# within FILE FUNCTION SED_COMMAND: changes the definition of one function.
within() { change "$1" "/^[A-Za-z].*[ *]$2\([^;]*$/,/^\}/$3"; }

# A long string that `+` has made is a rope, which has a tag of its own.
within quickjs.c js_eq_slow 's/if \(tag1 == tag2\)/if (tag1 == tag2 || (tag_is_string(tag1) \&\& tag_is_string(tag2)))/'
within quickjs.c js_relational_slow '{/&& tag2 == JS_TAG_STRING/!s/(tag[12]) == JS_TAG_STRING/tag_is_string(\1)/}'
# `text += object` reads the variable before it converts the object, which may assign to the variable.
change quickjs.c '/CASE\(OP_add_loc\):/,/BREAK;/s/\(\*pv\) == JS_TAG_STRING/& \&\& !JS_IsObject(sp[-1])/'
# A string is the one primitive with properties of its own.
within quickjs.c JS_CopyDataProperties 's/^    bool is_enumerable;/& ROOKERY_COPY_CHARACTERS(target, source, excluded, setprop)/'
# "NaN" is the text of a number, so a typed array has no such property. In `with`, strict code cannot assign to one either.
within quickjs.c JS_AtomIsNumericIndex1 's/^    len = p->len;/& if (ROOKERY_IS_NAN(p)) return JS_NAN;/'
within quickjs.c JS_SetPropertyInternal2 's/^ +typed_array_oob:/& if (flags \& JS_PROP_NO_ADD) break;/'
# The shortest text of a power of two.
within dtoa.c js_dtoa '{/remove useless trailing zero digits/i ROOKERY_ROUND_UP_AT_POWER_OF_TWO
}'
# Of two negative numbers, that with the larger exponent is the smaller one.
within quickjs.c js_bigint_float64_cmp 's/if \(f < e\)/if ((f < e) != a_sign)/'
# A proxy may define a fixed property that is writable, such as the length of an array, unless it claims to make it read-only.
within quickjs.c js_proxy_define_own_property 's/&& !\(flags & JS_PROP_WRITABLE\)/\&\& ROOKERY_MAKES_READ_ONLY(flags)/'
within quickjs.c js_proxy_define_own_property 's/if \(flags & JS_PROP_HAS_WRITABLE\)/if (ROOKERY_MAKES_READ_ONLY(flags))/'
# An assignment that a proxy refuses to define throws in strict code.
within quickjs.c js_proxy_define_own_property 's/if \(flags & JS_PROP_THROW\)/if (flags \& JS_PROP_THROW || (flags \& JS_PROP_THROW_STRICT \&\& is_strict_mode(ctx)))/'
within quickjs.c JS_SetPropertyInternal2 's/^( +JS_PROP_HAS_VALUE)\);/\1 | (flags \& (JS_PROP_THROW | JS_PROP_THROW_STRICT)));/'
# A name is given in UTF-8 and kept in Latin 1 or UTF-16, so only one in ASCII can be found by its bytes.
within quickjs.c JS_NewAtomLen 's/\|\| !is_digit\(\*str\)/|| (!is_digit(*str) \&\& rookery_is_ascii(str, len))/'
# A registry does not keep a target alive that is its own token, as each object of wasm-bindgen is.
within quickjs.c js_finrec_register 's/js_dup\(token\)/token == target ? token : &/'
for name in js_finrec_{free,mark}; do within quickjs.c "$name" 's/JS_\w+\(rt, fre->token/if (fre->token != fre->target) &/'; done
# A shorter `length` deletes the items of an array with holes as it walks the shape. A deletion may compact the shape, which moves the other
# properties to the front, so the walk then begins again. Each compaction halves the shape, so the time stays linear.
within quickjs.c set_array_length 's/^( +)pr = &get_shape_prop\(sh\)\[i\];/\1if (!sh->deleted_prop_count) i = 0;\n&/'
# A deletion fails if there is no memory to copy a shared shape.
within quickjs.c set_array_length 's/delete_property\(ctx, p, pr->atom\);/if (delete_property(ctx, p, pr->atom) < 0) return -1;/'
within quickjs.c set_array_length 's/if \(unlikely\(!ret\)\)/if (ret < 0) return -1; &/'
within quickjs.c js_math_hypot 's/^\{/{ return rookery_math_hypot(ctx, argc, argv);/'
for file in quickjs.c dtoa.c; do change $file '/^#include "dtoa.h"/a #include "corrections.h"'; done

# Each round of a loop has its own variables, however the round before has ended. See exits.h.
change quickjs.c '/^static int js_parse_skip_parens_token\(/i #include "exits.h"'
statement() { within quickjs.c js_parse_statement_or_decl "$1"; }
statement 's|/\* test expression \*/|break_entry.scope_level = block_scope_level;|'
statement 's/int label_catch, label_catch2,/& first_scope = s->cur_func->scope_count,/'
statement '{/push_scope\(s\); +\/\* catch variable/{N;s/.*/emit_label(s, label_catch); leave_scopes_since(s, first_scope); push_scope(s);/}}'
statement 's/int saved_eval_ret_idx = 0;/& leave_scopes_since(s, first_scope);/'
# A loop has a line of its own, which is all that `while (true) {}` has when its call is cut off.
statement 's/^    case TOK_(WHILE|DO|FOR):$/& emit_source_loc(s);/'
# A loop may have several labels.
change quickjs.c 's/^    uint8_t is_regular_stmt : 1/&, is_before_label : 1/; s/^    be->is_regular_stmt = /&be->is_before_label = /'
statement 's/fd->top_break->is_regular_stmt = 1;/& break_entry.is_before_label = is_label(s);/'
within quickjs.c emit_break 's/\|\| top->label_name == name/|| has_label(top, name)/'
# An exception that leaves `for await`.
loop() { within quickjs.c js_parse_for_in_of "$1"; }
loop 's/BlockEnv break_entry;/& AsyncLoop loop;/'
loop 's/emit_op\(s, OP_for_await_of_start\);/{ & if (begin_async_loop(s, \&loop)) return -1; }/'
loop 's/emit_op\(s, OP_dup3\);/set_in_round(s, \&loop, false); &/'
loop 's/emit_op\(s, OP_iterator_get_value_done\);/& set_in_round(s, \&loop, true);/'
loop 's/emit_iterator_close\(s, is_async, false\);/& if (is_async) end_async_loop(s, \&loop);/'
# `yield*` does not await the value that its delegate's `return` has finished with.
change quickjs.c 's/^static void emit_return\(JSParseState \*s, bool hasval/&, bool awaits/; s/(emit_return\(s, \w+)\)/\1, true)/'
within quickjs.c emit_return 's/== JS_FUNC_ASYNC_GENERATOR/& \&\& awaits/'
change quickjs.c '/emit_label\(s, label_return1\);/,/emit_return/{s/emit_label.*/emit_missing_return(s, label_return1, is_async);/; s/true\)/false)/}'
# The error of a regular expression already has a stack, which would be kept in place of the one with its line.
within quickjs.c js_parse_postfix_expr 's|/\* add the line number info \*/|ROOKERY_FORGET_STACK(s->ctx, s->ctx->rt->current_exception)|'
# `page.of / 2` is a division. See lookahead.h.
change quickjs.c '/^static int js_parse_skip_parens_token\(/i #include "lookahead.h"'
within quickjs.c js_parse_skip_parens_token '{s/int last_tok,/Lookahead ahead = {AHEAD_OPERAND}; int/; /last_tok = 0;/d}'
within quickjs.c js_parse_skip_parens_token 's/is_regexp_allowed\(last_tok\)/begins_regexp(s, \&ahead)/'
change quickjs.c '/last_tok is only used to recognize regexps/,/^        \}$/c ahead.next = after_token(s, &ahead, state, level);'
# `{ [key]: value }` converts the key before it evaluates the value.
within quickjs.c js_parse_object_literal "s/if \(js_parse_expect\(s, ':'\)\)/if (name == JS_ATOM_NULL) emit_op(s, OP_to_propkey); &/"
# A module that has only waited for another's `await` is finished too. Otherwise a later import of it would wait for ever.
within quickjs.c js_set_module_evaluated 's/m->status = JS_MODULE_STATUS_EVALUATED;/& m->async_evaluation = false;/'

# V8's functions take the names of the C library's, so the linker prefers them for every caller. This is V8 11.2, and Node.js 20 has 11.3.
unpack v8-0.68.0 81c69410b7435f1b74e82e243ba906d71e8b9bb350828291418b9311dbd77222 4 v8/src/base/ieee754.cc
change ieee754.cc '/^#include|^(\} +\/\/ )?namespace (v8|base|ieee754)/d'
# Unquoted: the compiler may have arguments of its own.
# shellcheck disable=SC2086
$GUEST_CC --target=wasm32-wasi -O2 -mnontrapping-fptoint -ffp-contract=off -fno-exceptions -std=c++17 -nostdinc++ \
    -isystem "$sysroot/usr/include/wasm32-wasi" -I . -c "$here/math.cc" -o math.o
