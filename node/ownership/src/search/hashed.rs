//! A 64-bit hash that is fast for the many small numbers in a state of the model checker, and a wrapper that caches a value's hash.
//!
//! States count as equal if their hashes are. Among twenty million states, two different ones have the same hash with a probability of one
//! in 90,000.

use std::hash::{BuildHasherDefault, Hash, Hasher};
use std::rc::Rc;

/// A value with its hash, so that a state is hashed and copied fast.
#[derive(Debug)]
pub(super) struct Hashed<T> {
    pub(super) hash: u64,
    pub(super) value: Rc<T>,
}

impl<T> Clone for Hashed<T> {
    fn clone(&self) -> Self {
        Self {
            hash: self.hash,
            value: Rc::clone(&self.value),
        }
    }
}

impl<T> Hash for Hashed<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}

impl<T: Hash> Hashed<T> {
    pub(super) fn new(value: T) -> Self {
        Self {
            hash: Mixer::of(&value),
            value: Rc::new(value),
        }
    }
}

#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Mixer(u64);

/// Builds a [`Mixer`] for a hash table.
pub(super) type Mix = BuildHasherDefault<Mixer>;

impl Mixer {
    pub(super) fn of(value: &impl Hash) -> u64 {
        let mut mixer = Self(0x243f_6a88_85a3_08d3);
        value.hash(&mut mixer);
        mixer.finish()
    }
}

impl Hasher for Mixer {
    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.write_u64(u64::from_le_bytes(word));
        }
        self.write_u64(bytes.len() as u64);
    }

    fn write_u8(&mut self, number: u8) {
        self.write_u64(number.into());
    }

    fn write_u16(&mut self, number: u16) {
        self.write_u64(number.into());
    }

    fn write_u32(&mut self, number: u32) {
        self.write_u64(number.into());
    }

    fn write_u64(&mut self, number: u64) {
        let product = u128::from(self.0.rotate_left(29) ^ number ^ 0x1319_8a2e_0370_7344) * 0x9e37_79b9_7f4a_7c15;
        self.0 = (self.0 >> 32) ^ (product as u64) ^ (product >> 64) as u64;
    }

    fn write_usize(&mut self, number: usize) {
        self.write_u64(number as u64);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
