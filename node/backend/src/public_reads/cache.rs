//! The answers of one public read, by the module's version and the query.
//!
//! Invariant: whatever queries strangers invent, it takes at most its size. The answer that was asked for least recently goes first, so
//! they push out each other's before those that many want.
#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use rookery_protocol::Digest;

/// What an entry takes beside its query and its answer.
const ENTRY_BYTES: usize = 256;

/// A version of the module, and the function's data.
pub(super) type Key = (Digest, Arc<str>);

/// The JSON that a function has returned, and when.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Answer {
    pub(super) json: Bytes,
    pub(super) at_ms: u64,
}

pub(super) struct Cache {
    keep_ms: u64,
    bytes_max: usize,
    bytes: usize,
    /// Each with the number of its last use.
    answers: HashMap<Key, (Answer, u64)>,
    by_use: BTreeMap<u64, Key>,
    uses: u64,
}

impl Cache {
    pub(super) fn new(keep_ms: u64, bytes_max: usize) -> Self {
        Self {
            keep_ms,
            bytes_max,
            bytes: 0,
            answers: HashMap::new(),
            by_use: BTreeMap::new(),
            uses: 0,
        }
    }

    /// Returns an answer that is still fresh.
    pub(super) fn get(&mut self, now_ms: u64, key: &Key) -> Option<Answer> {
        let answer = self.remove(key).filter(|answer| now_ms < answer.at_ms + self.keep_ms)?;
        self.put(key.clone(), answer.clone());
        Some(answer)
    }

    pub(super) fn put(&mut self, key: Key, answer: Answer) {
        if self.keep_ms == 0 {
            return;
        }
        self.remove(&key);
        self.uses += 1;
        self.bytes += size_of_entry(&key, &answer);
        self.by_use.insert(self.uses, key.clone());
        self.answers.insert(key, (answer, self.uses));
        while self.bytes > self.bytes_max
            && let Some((_, oldest)) = self.by_use.pop_first()
        {
            self.remove(&oldest);
        }
    }

    fn remove(&mut self, key: &Key) -> Option<Answer> {
        let (answer, used) = self.answers.remove(key)?;
        self.by_use.remove(&used);
        self.bytes -= size_of_entry(key, &answer);
        Some(answer)
    }
}

fn size_of_entry((_, data): &Key, answer: &Answer) -> usize {
    ENTRY_BYTES + data.len() + answer.json.len()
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
        let mut cache = Cache::new(100, 10_000);
        cache.put(key("a", "{}"), answer(50));
        assert_eq!(cache.get(149, &key("a", "{}")), Some(answer(50)));
        assert_eq!(cache.get(149, &key("b", "{}")), None);
        assert_eq!(cache.get(150, &key("a", "{}")), None);
        assert_eq!(cache.bytes, 0);
    }

    #[test]
    fn invented_queries_neither_grow_it_nor_push_out_a_popular_answer() {
        let mut cache = Cache::new(100, 10_000);
        cache.put(key("a", "{}"), answer(0));
        for number in 1_000..2_000 {
            cache.put(key("a", &number.to_string()), answer(0));
            assert!(number % 5 != 0 || cache.get(1, &key("a", "{}")).is_some());
        }
        assert_eq!((cache.answers.len(), cache.by_use.len()), (10, 10));
    }
}
