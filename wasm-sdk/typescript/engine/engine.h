/* What the files of the engine share. */
#ifndef ENGINE_H
#define ENGINE_H

#include "quickjs.h"
#include "rookery.h"

/* The one context of an instance. */
extern JSContext *js;

/* sources.c: takes a bundle (wasm-sdk/typescript/src/bundle.rs), which must stay where it is. Returns the name of its first module. */
const char *sources_open(const uint32_t *bundle);

/* sources.c: what the bundle has beside its modules (wasm-sdk/typescript/src/wasm.rs), until it is wiped. */
rookery_bytes sources_file(const char *name);
void sources_wipe_files(void);

/* exports.c: logs what this function of the `Engine` makes of the value, and traps. */
_Noreturn void exports_fail(const char *explain, JSValue thrown);

/* webassembly.c: `Engine.wasm`, and what is done when the top level has run. */
JSValue webassembly_object(void);
void webassembly_wipe(void);

/* callbacks.h: calls an import of WebAssembly, notes that its exception goes on through the package, and throws what a package has swallowed. */
JSValue callbacks_call(JSContext *ctx, const void *instance, JSValueConst function, int argc, JSValueConst *argv);
void callbacks_unwinds(JSContext *ctx, const void *instance);
JSCFunction callbacks_throw_pending;

/* frames.h: lines for the node, which say where the frames are and what a frame's place is. They hold until the next one. */
const char *frames_chain(JSContext *ctx);
const char *frames_place(JSContext *ctx, uint32_t place);

/* describe.h: before a script is evaluated, and the text for the compiler afterwards. */
void compiled_prepare(void);
const char *compiled_describe(void);

/* blocks.h: gives the spare blocks back to the allocator. */
void blocks_release(JSRuntime *runtime);

/* seen.c: the time that the sender of the current input was showing, and what is done before each call. */
double seen_at_ms(void);
void seen_forget(void);

/* state.c, rows.c, seen.c and tree.c: functions of the `Engine` of sdk/host.ts. */
JSCFunction state_walk, state_atom, state_is_new, rows_install, rows_adopt, seen_install, tree_pack, tree_unpack;

/* input_records.c: takes the packed types of `static inputs`, and reads a record of one of them. */
void input_records_prepare(JSValueConst types);
JSValue input_records_read(JSContext *ctx, const uint8_t *bytes, uint32_t len);

/* imports.c: the `Host` of sdk/host.ts. */
JSValue imports_object(void);

/* imports.c: the match's time, which stands still during a call. NaN until the node has been asked. */
extern double now_of_call;

/* system.c: while no match runs the clock is this value, and the node is not asked. */
extern bool is_in_match;
extern double fixed_unix_ms;

#endif
