/* What `build` puts into the sources of QuickJS. */
#ifndef HOOKS_H
#define HOOKS_H

/* QuickJS watches the stack in linear memory. The node's own stack for the call (512 KiB) cannot be seen from here, and to exhaust it is a
 * trap. So each function that recurses takes more of the first than of the second, and deep recursion throws at the same depth everywhere. */
#define ROOKERY_FRAME(bytes) \
    char rookery_frame[bytes]; \
    __asm__ volatile("" : : "r"(rookery_frame))

/* QuickJS frees a shape with its last object, so each `{x, y, z}` would build the shapes of `{x}` and `{x, y}` anew. The newest small ones
 * of plain objects are kept. Their prototype lives anyway, so they keep no object alive. */
#define ROOKERY_KEEP_SHAPE(ctx, shape) \
    extern bool is_in_match; \
    if (is_in_match && (shape)->is_hashed && (shape)->prop_count <= 12 && \
        (shape)->proto == JS_VALUE_GET_OBJ((ctx)->class_proto[JS_CLASS_OBJECT])) { \
        static JSShape *kept[64]; \
        static unsigned count; \
        JSShape **place = &kept[count++ % countof(kept)], *oldest = *place; \
        *place = js_dup_shape(shape); \
        js_free_shape_null((ctx)->rt, oldest); \
    }

/* `js_poll_interrupts` after a jump. With every ten thousandth the frame notes where it is. */
#define ROOKERY_POLL(ctx, frame, pc) (unlikely(--(ctx)->interrupt_counter <= 0) && ((frame)->cur_pc = (pc) + 1, __js_poll_interrupts(ctx)))

/* resting.c hears of each write to a property of a plain object, and to an entry of a Map. A short way that writes must say so too. */
void rookery_wake(void *object);
void rookery_entry_set(void *map, unsigned hash);
void rookery_entry_deleted(void *entry);
#define ROOKERY_WRITES(object) \
    if (unlikely((object)->is_resting)) rookery_wake(object);
#define ROOKERY_SETS(map, hash) \
    if (unlikely((map)->table)) rookery_entry_set(map, hash);

/* The caches of compiled code (caches.h) hear that an object's properties are about to be added to, removed or redefined. */
#define ROOKERY_NO_ID 0xffffffffu
void rookery_watched_changes(void *object);
#define ROOKERY_CHANGES(object) \
    ROOKERY_WRITES(object) \
    if (unlikely((object)->is_watched)) (object)->is_watched = false, rookery_watched_changes(object);

/* When a Map has last lost an entry: never, before the last walk that read it, or since. */
enum { ROOKERY_LOST_NEVER, ROOKERY_LOST_EARLIER, ROOKERY_LOST_LATELY };

/* Turns a place in a module's JavaScript into the place in the author's file. */
void rookery_original_place(const char *module, int *line, int *column);

/* The JavaScript of a module, or null. */
const char *rookery_code(const char *module);

/* Whether the author has written a module: it is neither of the SDK, nor of a package, nor generated glue. */
_Bool rookery_is_authors(const char *module);

/* The imports of state.wit. A script without a schema never calls them, and its component has traps in their place. */
#define ROOKERY_STATE(name) __attribute__((import_module("rookery:state/tables@1.0.0"), import_name(name)))
ROOKERY_STATE("put") void rookery_state_put(unsigned table, const void *rows, unsigned len);
ROOKERY_STATE("seen-at") double rookery_state_seen_at(void);
ROOKERY_STATE("past") void rookery_state_past(unsigned table, const void *key, unsigned len, double at_ms, void *list);

#endif
