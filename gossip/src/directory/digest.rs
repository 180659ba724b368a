//! Checksums with which a node that holds directory entries and a replica of them cheaply check that they agree. Each keeps a checksum for
//! each of a fixed number of buckets, and nothing else is sent while they match. It is a Merkle tree of one level; anti-entropy in Dynamo
//! uses deeper ones (DeCandia et al., 2007), but with some thousand entries between two nodes a second level would save nothing.
//!
//! A checksum is the count and the wrapping sum of a 64-bit hash of (key, generation, version), so an entry is added or removed in constant
//! time. Two different sets match by chance once in 2^64, and then only until the next change.
#![deny(clippy::disallowed_methods)]

use super::key::{BUCKETS, Key};

/// Returns a key's checksum bucket. It is the key's first hash bits, so the keys of one class and bucket are adjacent in key order.
pub(super) fn bucket(key: Key) -> u8 {
    key.bytes()[1] >> 2
}

/// The checksum of a set of directory entries: their count, and the sum of their hashes.
pub(super) type Sum = (u32, u64);

/// The checksums, by bucket, of the entries that one node has stored on one replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Checksums {
    sums: Box<[Sum; BUCKETS]>,
}

impl Default for Checksums {
    fn default() -> Self {
        Self {
            sums: Box::new([(0, 0); BUCKETS]),
        }
    }
}

impl Checksums {
    pub(super) fn add(&mut self, key: Key, generation: u64, version: u64) {
        let (count, hash) = &mut self.sums[usize::from(bucket(key))];
        *count += 1;
        *hash = hash.wrapping_add(fingerprint(key, generation, version));
    }

    pub(super) fn remove(&mut self, key: Key, generation: u64, version: u64) {
        let (count, hash) = &mut self.sums[usize::from(bucket(key))];
        *count -= 1;
        *hash = hash.wrapping_sub(fingerprint(key, generation, version));
    }

    pub(super) fn clear(&mut self) {
        self.sums.fill((0, 0));
    }

    pub(super) fn total(&self) -> Sum {
        self.sums.iter().fold((0, 0), |(counts, hashes), (count, hash)| {
            (counts + count, hashes.wrapping_add(*hash))
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.total().0 == 0
    }

    pub(super) fn sums(&self) -> Vec<Sum> {
        self.sums.to_vec()
    }
}

/// Hashes an entry's key, generation and version with two rounds of splitmix64's finaliser. Nodes compare it, so it must never change.
fn fingerprint(key: Key, generation: u64, version: u64) -> u64 {
    let bytes = key.bytes();
    let half = |at: usize| u64::from_le_bytes(std::array::from_fn(|index| bytes[at + index]));
    let first = mix(half(0) ^ generation.rotate_left(17));
    mix(first ^ half(8) ^ mix(version))
}

fn mix(mut mixed: u64) -> u64 {
    mixed = mixed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_number_of_an_entry_is_the_same_in_every_version() {
        assert_eq!(fingerprint(Key::new(1, b"x"), 2, 3), 10_031_235_579_838_229_949);
    }

    proptest! {
        /// Equal sets have equal checksums in any insertion order, and removing all entries leaves the empty checksum.
        #[test]
        fn sums_are_of_sets(entries in prop::collection::btree_set((0u8..40, 0u64..3, 0u64..5), 0..60), skipped in 0usize..60) {
            let put = |checksums: &mut Checksums, (name, generation, version): &(u8, u64, u64)| {
                checksums.add(Key::new(1, &[*name]), *generation, *version);
            };
            let (mut forth, mut back) = (Checksums::default(), Checksums::default());
            entries.iter().for_each(|entry| put(&mut forth, entry));
            entries.iter().rev().for_each(|entry| put(&mut back, entry));
            prop_assert_eq!(&forth, &back);
            prop_assert_eq!(forth.total().0 as usize, entries.len());
            if let Some((name, generation, version)) = entries.iter().nth(skipped) {
                back.remove(Key::new(1, &[*name]), *generation, *version);
                prop_assert_ne!(forth.total(), back.total());
            }
            for (name, generation, version) in &entries {
                forth.remove(Key::new(1, &[*name]), *generation, *version);
            }
            prop_assert_eq!(forth, Checksums::default());
        }
    }
}
