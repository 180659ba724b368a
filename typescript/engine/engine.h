/* What the files of the engine share. */
#ifndef ENGINE_H
#define ENGINE_H

#include "quickjs.h"
#include "rookery.h"

/* The one context of an instance. */
extern JSContext *js;

/* sources.c: takes a bundle (typescript/src/bundle.rs), which must stay where it is. Returns the name of its first module. */
const char *sources_open(const uint32_t *bundle);

/* frames.h: lines for the node, which say where the frames are and what a frame's place is. They hold until the next one. */
const char *frames_chain(JSContext *ctx);
const char *frames_place(JSContext *ctx, uint32_t place);

/* describe.h: before a script is evaluated, and the text for the compiler afterwards. */
void compiled_prepare(void);
const char *compiled_describe(void);

/* state.c and tree.c: functions of the `Engine` of sdk/host.ts. */
JSCFunction state_walk, state_atom, state_is_new, tree_pack, tree_unpack;

/* imports.c: the `Host` of sdk/host.ts. */
JSValue imports_object(void);

/* system.c: while no match runs the clock is this value, and the node is not asked. */
extern bool is_in_match;
extern double fixed_unix_ms;

#endif
