//! Prefetches memory into the CPU cache shortly before it is used.
//!
//! With thousands of matches, a match's state has been evicted from the caches by the time of its next event. A short event then spends
//! most of its time on one cache miss after another. Prefetching loads the cache lines in parallel. Only x86-64 has a stable intrinsic for
//! it.

const LINE_BYTES: usize = 64;

/// A range of addresses to prefetch. It is never dereferenced, so the memory may have been freed.
#[derive(Debug, Default, Clone, Copy)]
pub struct Region {
    start: usize,
    end: usize,
}

impl Region {
    #[inline]
    pub fn of<T: ?Sized>(value: &T) -> Self {
        Self::at(std::ptr::from_ref(value).addr(), size_of_val(value))
    }

    #[inline]
    pub(crate) fn at(start: usize, len: usize) -> Self {
        Self {
            start,
            end: start + len,
        }
    }

    /// Returns this region with its start moved back by `before` bytes.
    #[inline]
    pub(crate) fn widened(self, before: usize) -> Self {
        Self {
            start: self.start.saturating_sub(before),
            ..self
        }
    }

    #[inline]
    pub fn prefetch(self) {
        (self.start / LINE_BYTES..self.end.div_ceil(LINE_BYTES)).for_each(|line| prefetch(line * LINE_BYTES));
    }
}

#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
#[inline]
fn prefetch(address: usize) {
    use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
    // SAFETY: every x86-64 has SSE, and the instruction is a hint that faults at no address.
    unsafe { _mm_prefetch::<_MM_HINT_T0>(std::ptr::without_provenance(address)) }
}

#[cfg(not(target_arch = "x86_64"))]
fn prefetch(_: usize) {}
