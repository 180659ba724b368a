/* What `build` puts into the sources of QuickJS. */
#ifndef HOOKS_H
#define HOOKS_H

/* QuickJS watches the stack in linear memory. The node's own stack for the call (512 KiB) cannot be seen from here, and to exhaust it is a
 * trap. So each function that recurses takes more of the first than of the second, and deep recursion throws at the same depth everywhere. */
#define ROOKERY_FRAME(bytes) \
    char rookery_frame[bytes]; \
    __asm__ volatile("" : : "r"(rookery_frame))

/* Turns a place in a module's JavaScript into the place in the author's file. */
void rookery_original_place(const char *module, int *line, int *column);

#endif
