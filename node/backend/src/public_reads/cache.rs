//! An LRU cache for the answers of one public read, by module version and query.
//!
//! Invariant: it never exceeds its size, whatever queries clients invent. One-off queries evict each other before they evict popular
//! answers.
#![deny(clippy::disallowed_methods)]

use std::sync::Arc;

use bytes::Bytes;
use moka::policy::EvictionPolicy;
use rookery_protocol::Digest;

/// The memory overhead of a cache entry, besides its query and its answer.
const ENTRY_BYTES: usize = 256;

/// The cache key of a public read's answer: the module's version and the function's input.
pub(super) type Key = (Digest, Arc<str>);

/// The JSON that a function has returned, and when.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Answer {
    pub(super) json: Bytes,
    pub(super) at_ms: u64,
}

pub(super) struct Cache {
    keep_ms: u64,
    answers: moka::sync::Cache<Key, Answer>,
}

impl Cache {
    pub(super) fn new(keep_ms: u64, bytes_max: u64) -> Self {
        let answers = moka::sync::Cache::builder()
            // The default policy would refuse new answers in favour of stale ones that were popular.
            .eviction_policy(EvictionPolicy::lru())
            .weigher(|(_, data): &Key, answer: &Answer| (ENTRY_BYTES + data.len() + answer.json.len()) as u32)
            .max_capacity(if keep_ms == 0 { 0 } else { bytes_max })
            .build();
        Self { keep_ms, answers }
    }

    /// Returns an answer that is still fresh.
    pub(super) fn get(&self, now_ms: u64, key: &Key) -> Option<Answer> {
        self.answers
            .get(key)
            .filter(|answer| now_ms < answer.at_ms + self.keep_ms)
    }

    pub(super) fn put(&self, key: Key, answer: Answer) {
        self.answers.insert(key, answer);
        // Otherwise moka evicts only after dozens of writes.
        self.answers.run_pending_tasks();
    }
}

#[cfg(test)]
mod tests {
    use rookery_runtime::wasm::module::digest_of;

    use super::*;

    fn key(version: &str, data: &str) -> Key {
        (digest_of(version.as_bytes()), data.into())
    }

    fn answer(at_ms: u64) -> Answer {
        let json = vec![b'1'; 740].into();
        Answer { json, at_ms }
    }

    #[test]
    fn an_answer_is_kept_for_its_time_and_its_version() {
        let cache = Cache::new(100, 10_000);
        cache.put(key("a", "{}"), answer(50));
        assert_eq!(cache.get(149, &key("a", "{}")), Some(answer(50)));
        assert_eq!(cache.get(149, &key("b", "{}")), None);
        assert_eq!(cache.get(150, &key("a", "{}")), None);
        let off = Cache::new(0, 10_000);
        off.put(key("a", "{}"), answer(50));
        assert_eq!(off.get(49, &key("a", "{}")), None);
    }

    #[test]
    fn invented_queries_neither_grow_it_nor_push_out_a_popular_answer() {
        let cache = Cache::new(100, 10_000);
        cache.put(key("a", "{}"), answer(0));
        for number in 1_000..2_000 {
            cache.put(key("a", &number.to_string()), answer(0));
            assert!(number % 5 != 0 || cache.get(1, &key("a", "{}")).is_some());
        }
        assert_eq!(cache.answers.iter().count(), 10);
    }
}
