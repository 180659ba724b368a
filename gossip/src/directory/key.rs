//! Defines the directory's keys, and helpers that iterate over tables of them.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Bound;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The number of buckets into which keys are split when two nodes compare checksums (`digest.rs`). With 10,000 entries between two nodes a
/// bucket has 160, all of which are listed if one differs.
pub(super) const BUCKETS: usize = 64;

/// A directory key: one byte for its class (the kind of thing, by which the directory counts), and fifteen bytes of hash. Two names collide
/// with a probability of one in 2^120.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Key([u8; 16]);

impl Key {
    /// Derives the key for `name` in `class`, by hashing the name.
    pub fn new(class: u8, name: &[u8]) -> Self {
        let digest = ring::digest::digest(&ring::digest::SHA256, name);
        let mut key = [0; 16];
        key.copy_from_slice(&digest.as_ref()[..16]);
        key[0] = class;
        Self(key)
    }

    /// Returns the key's class: the kind of thing that it names.
    pub fn class(self) -> u8 {
        self.0[0]
    }

    /// The lowest key of a class.
    pub(super) fn first_of(class: u8) -> Self {
        let mut key = [0; 16];
        key[0] = class;
        Self(key)
    }

    /// Returns the lowest key of a class in a bucket.
    fn first_in(class: u8, bucket: u8) -> Self {
        let mut key = Self::first_of(class);
        key.0[1] = bucket << 2;
        key
    }

    fn last_in(class: u8, bucket: u8) -> Self {
        let mut key = [u8::MAX; 16];
        (key[0], key[1]) = (class, (bucket << 2) | 3);
        Self(key)
    }

    pub(super) fn bytes(self) -> [u8; 16] {
        self.0
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.0[0])?;
        self.0[1..5].iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// Iterates over a table's keys in one bucket. They form one contiguous range per class.
pub(super) fn keys_in<V>(table: &BTreeMap<Key, V>, bucket: u8) -> impl Iterator<Item = Key> {
    debug_assert!(usize::from(bucket) < BUCKETS);
    let class_from = |class: u8| table.range(Key::first_of(class)..).next().map(|(key, _)| key.class());
    let next = move |class: &u8| class.checked_add(1).and_then(class_from);
    std::iter::successors(class_from(0), next).flat_map(move |class| {
        let within = Key::first_in(class, bucket)..=Key::last_in(class, bucket);
        table.range(within).map(|(key, _)| *key)
    })
}

/// Returns the next keys after `last` in a round-robin over the table, in proportion to `passed`, so each comes up once per `round`.
pub(super) fn turn<V>(table: &BTreeMap<Key, V>, last: Option<Key>, passed: Duration, round: Duration) -> Vec<Key> {
    let share = passed.as_secs_f64() / round.as_secs_f64();
    // Rounded up, so that a round is never longer than it should be.
    let count = ((table.len() as f64 * share).ceil() as usize).min(table.len());
    let after = last.map_or(Bound::Unbounded, Bound::Excluded);
    let behind = table.range((after, Bound::Unbounded)).map(|(key, _)| *key);
    behind.chain(table.keys().copied()).take(count).collect()
}
