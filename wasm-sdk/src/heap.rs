//! The allocator behind [`compact_heap!`](crate::compact_heap): the standard library's dlmalloc, with a different source of memory. The
//! heap starts right after the module's data, inside the instance's initial memory, and grows in small steps.

#![allow(unsafe_code)]

use std::alloc::{GlobalAlloc, Layout};
use std::arch::wasm32::{memory_grow, memory_size};
use std::cell::{Cell, UnsafeCell};
use std::ptr;

use dlmalloc::{Allocator, Dlmalloc};

const WASM_PAGE_BYTES: usize = 64 << 10;

/// The granularity by which the heap grows. It is small because the allocator writes a marker at the end of its memory, which should fall
/// in a page that is written anyway.
const STEP_BYTES: usize = 256;

unsafe extern "C" {
    /// Linker symbols: `__heap_base` is the first address after the stack and data, and `__heap_end` is the end of the initial memory.
    static __heap_base: u8;
    static __heap_end: u8;
}

/// Hands out linear memory in order, and never takes it back.
struct Source {
    /// The start and end addresses of the memory not handed out yet. `None` before the first allocation.
    left: Cell<Option<(usize, usize)>>,
}

impl Source {
    fn take(&self, bytes: usize) -> Option<*mut u8> {
        let initial = ((&raw const __heap_base).addr(), (&raw const __heap_end).addr());
        let (mut start, mut end) = self.left.get().unwrap_or(initial);
        if bytes > end - start {
            // Memory that somebody else has added meanwhile is theirs.
            let size = memory_size(0).checked_mul(WASM_PAGE_BYTES)?;
            if size != end {
                start = size;
            }
            end = start.checked_add(bytes)?.checked_next_multiple_of(WASM_PAGE_BYTES)?;
            if memory_grow(0, (end - size) / WASM_PAGE_BYTES) == usize::MAX {
                return None;
            }
        }
        self.left.set(Some((start + bytes, end)));
        Some(ptr::with_exposed_provenance_mut(start))
    }
}

// SAFETY: each byte behind the data is handed out once, when it exists, and nothing has written to it.
unsafe impl Allocator for Source {
    fn alloc(&self, bytes: usize) -> (*mut u8, usize, u32) {
        self.take(bytes)
            .map_or((ptr::null_mut(), 0, 0), |start| (start, bytes, 0))
    }

    fn remap(&self, _: *mut u8, _: usize, _: usize, _: bool) -> *mut u8 {
        ptr::null_mut()
    }

    fn free_part(&self, _: *mut u8, _: usize, _: usize) -> bool {
        false
    }

    fn free(&self, _: *mut u8, _: usize) -> bool {
        false
    }

    fn can_release_part(&self, _: u32) -> bool {
        false
    }

    fn allocates_zeros(&self) -> bool {
        true
    }

    fn page_size(&self) -> usize {
        STEP_BYTES
    }
}

struct State(UnsafeCell<Dlmalloc<Source>>);

// SAFETY: there is one thread, since nodes refuse shared memory.
unsafe impl Sync for State {}

static STATE: State = {
    let mut heap = Dlmalloc::new_with_allocator(Source { left: Cell::new(None) });
    assert!(heap.set_granularity(STEP_BYTES));
    State(UnsafeCell::new(heap))
};

/// The global allocator that `compact_heap!` installs. It owns the initial memory after the module's data.
pub struct Heap;

// SAFETY: the caller's promises are those that the allocator needs. It calls nothing that allocates, so it is never
// borrowed twice.
unsafe impl GlobalAlloc for Heap {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        unsafe { (*STATE.0.get()).malloc(layout.size(), layout.align()) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { (*STATE.0.get()).free(block, layout.size(), layout.align()) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        unsafe { (*STATE.0.get()).realloc(block, layout.size(), layout.align(), bytes) }
    }
}
