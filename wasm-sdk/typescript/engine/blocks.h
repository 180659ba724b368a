/* The end of quickjs.c: a list of spare blocks for each size, in front of QuickJS's allocator. Most objects die young, and the next one takes
 * the block of the last. To the allocator, and so to the cycle collector's threshold, a spare block is in use. */

/* Sizes go in steps of 8 bytes. The index of a size is that of its arenas, if it has some. */
#define BLOCK_SIZES 64

/* What a size may hold back from the others, in words of 8 bytes. */
#define SPARE_WORDS_MAX 1024

static struct {
    void *first;
    uint32_t words;
} spare_blocks[BLOCK_SIZES];

__attribute__((flatten)) static no_inline void *fresh_block(JSRuntime *rt, size_t size) {
    size_t index = (size - 1) / 8;
    void *block = allocate_block(rt, index < BLOCK_SIZES ? 8 * (index + 1) : size);
    if (block && index < BLOCK_SIZES) js_rc(block)->block_size_idx = index;
    return block;
}

INLINE void *take_block(JSRuntime *rt, size_t size) {
    size_t index = (size - 1) / 8;
    void *block = index < BLOCK_SIZES ? spare_blocks[index].first : NULL;
    if (unlikely(!block)) return fresh_block(rt, size);
    spare_blocks[index].first = *(void **)block;
    spare_blocks[index].words -= index + 1;
    return block;
}

INLINE void give_block(JSRuntime *rt, void *block) {
    size_t index = js_rc(block)->block_size_idx;
    if (unlikely(index >= BLOCK_SIZES || spare_blocks[index].words >= SPARE_WORDS_MAX)) return free_block(rt, block);
    *(void **)block = spare_blocks[index].first;
    spare_blocks[index].first = block;
    spare_blocks[index].words += index + 1;
}

void *js_malloc_rt(JSRuntime *rt, size_t size) { return take_block(rt, size); }

void *js_mallocz_rt(JSRuntime *rt, size_t size) {
    if ((size - 1) / 8 >= BLOCK_SIZES) return js_calloc_rt(rt, 1, size);
    void *block = take_block(rt, size);
    return block ? memset(block, 0, size) : NULL;
}

void js_free_rt(JSRuntime *rt, void *block) {
    if (block) give_block(rt, block);
}

void *js_realloc_rt(JSRuntime *rt, void *block, size_t size) {
    if (!block) return take_block(rt, size);
    if (js_rc(block)->block_size_idx >= BLOCK_SIZES || (size - 1) / 8 >= BLOCK_SIZES) return resize_block(rt, block, size);
    size_t used = js_arena_usable_size(rt, block);
    if (size <= used) return block;
    void *grown = take_block(rt, size);
    if (!grown) return NULL;
    JS_REF_COUNT(grown) = JS_REF_COUNT(block), JS_GC_TYPE(grown) = JS_GC_TYPE(block), JS_GC_MARK(grown) = JS_GC_MARK(block);
    memcpy(grown, block, used);
    give_block(rt, block);
    return grown;
}

void blocks_release(JSRuntime *rt) {
    for (size_t index = 0; index < BLOCK_SIZES; index++)
        while (spare_blocks[index].first) free_block(rt, take_block(rt, 8 * (index + 1)));
}
