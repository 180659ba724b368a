//! Maps by match id. The id is looked up for every message, and its bits are random already: the keyed hash that guards the standard
//! maps against chosen keys cost more than the rest of the look-up. Only nodes make ids of matches.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

use rookery_protocol::MatchId;

pub(super) type IdMap<T> = HashMap<MatchId, T, BuildHasherDefault<IdHasher>>;

/// An odd number with its bits well spread (2^64 divided by the golden ratio).
const SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;

/// Hashes the random half of an id. All ids of one thread have the same remainder, so the low bits alone would put them into few
/// buckets; the product has bits of all in its upper half, which the rotation puts where the map looks.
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
