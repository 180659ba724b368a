//! A hash map keyed by match id, with a cheap hasher. The id is looked up for every message, and its bits are already random. The standard
//! maps' keyed hash, which guards against chosen keys, costs more than the rest of the look-up. Only nodes generate match ids.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

use rookery_protocol::MatchId;

pub(super) type IdMap<T> = HashMap<MatchId, T, BuildHasherDefault<IdHasher>>;

/// The hash multiplier: an odd number with well-spread bits (2^64 divided by the golden ratio).
const SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;

/// Hashes the random half of a match id by multiplying and rotating it. All ids on one thread are equal modulo the thread count, so their
/// low bits alone would fill few buckets. The product's upper half mixes all bits, and the rotation moves it to the bits that the map uses.
#[derive(Debug, Default)]
pub(super) struct IdHasher(u64);

impl Hasher for IdHasher {
    fn write_u128(&mut self, id: u128) {
        self.0 = (id as u64).wrapping_mul(SPREAD).rotate_left(26);
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(SPREAD).rotate_left(26);
        }
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::hash::BuildHasher;

    use super::*;

    #[test]
    fn ids_of_one_thread_are_spread_over_the_buckets() {
        let hasher = BuildHasherDefault::<IdHasher>::default();
        let buckets: HashSet<u64> = (0..1_024u128)
            .map(|number| hasher.hash_one(MatchId::from_u128(number * 64)) % 1_024)
            .collect();
        // Random hashes would hit some 647.
        assert!(buckets.len() > 500, "{}", buckets.len());
    }
}
