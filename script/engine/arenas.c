/* Appended to quickjs.c, whose allocator it uses. */

void rookery_fill_gaps(JSRuntime *rt) {
    for (int size = 0; size < JS_ARENA_BLOCK_SIZE_COUNT; size++) {
        struct list_head *open = &rt->arena_state.free_arena_list[size], *link;
        JSArena *emptiest = NULL;
        list_for_each(link, open) {
            JSArena *arena = list_entry(link, JSArena, free_link);
            if (!emptiest || arena->n_used_blocks < emptiest->n_used_blocks) emptiest = arena;
        }
        if (!emptiest) continue;
        /* This one stays open. Blocks are taken from the first of the list, which leaves it when it is full. */
        list_del(&emptiest->free_link);
        while (!list_empty(open)) js_arena_malloc(rt, arena_block_sizes[size] - sizeof(JSMallocBlockHeader));
        list_add(&emptiest->free_link, open);
    }
}
