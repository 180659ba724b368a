//! A small LRU cache for values computed from large byte strings, such as a core module of several megabytes.
//!
//! Invariant: a value is found only by exactly the bytes that it was computed from. Keys are compared directly, which is many times faster
//! than computing a digest.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

/// The most entries in the cache. Beyond this, or beyond `BYTES_MAX` of keys, the least recently used are evicted.
const ENTRIES_MAX: usize = 24;
const BYTES_MAX: usize = 32 << 20;

#[derive(Debug)]
pub(super) struct Memo<T>(Mutex<VecDeque<Entry<T>>>);

type Entry<T> = (Box<[u8]>, Arc<T>);

impl<T> Memo<T> {
    pub(super) fn new() -> Self {
        Self(Mutex::default())
    }

    /// Returns the cached value for `key`, or caches the result of `make`. Errors are not cached. Racing threads may both call `make`.
    pub(super) fn get_or_make<E>(&self, key: &[u8], make: impl FnOnce() -> Result<T, E>) -> Result<Arc<T>, E> {
        if let Some(value) = self.get(key) {
            return Ok(value);
        }
        let value = Arc::new(make()?);
        if key.len() <= BYTES_MAX {
            let (mut entries, mut bytes) = (self.0.lock(), 0);
            entries.push_front((key.into(), Arc::clone(&value)));
            entries.truncate(ENTRIES_MAX);
            entries.retain(|(key, _)| {
                bytes += key.len();
                bytes <= BYTES_MAX
            });
        }
        Ok(value)
    }

    fn get(&self, key: &[u8]) -> Option<Arc<T>> {
        let mut entries = self.0.lock();
        let index = entries.iter().position(|(known, _)| **known == *key)?;
        let entry = entries.remove(index)?;
        entries.push_front(entry);
        Some(Arc::clone(&entries[0].1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_bytes_find_a_value_and_the_least_used_make_room() {
        let memo = Memo::new();
        let put = |key: &[u8], value| *memo.get_or_make(key, || Ok::<u8, ()>(value)).unwrap();
        assert_eq!([put(b"ab", 1), put(b"ac", 2), put(b"ab", 3)], [1, 2, 1]);
        for nth in 1..ENTRIES_MAX as u8 {
            put(&[nth], 0);
        }
        assert_eq!([put(b"ab", 4), put(b"ac", 5)], [1, 5]);
        put(&vec![0; BYTES_MAX - 2], 0);
        assert_eq!([put(b"ac", 6), put(b"ab", 7)], [5, 7]);
    }
}
