//! Chooses the slow thread for a match whose guest calls take too long.
//!
//! A call on a slow thread runs to completion while the other matches there wait. So, as long as there are enough threads, each one runs
//! matches of a single module, and the OS divides the processors between modules. One module gets enough threads to use all processors and
//! no more, however many of its matches are stuck in a loop.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::Digest;

/// The number of slow threads per ordinary thread. One module may use `MODULE_THREADS` of them.
const THREADS: usize = 16;
const MODULE_THREADS: usize = 2;

/// The module for which each slow thread was last started, and how many matches it has.
#[derive(Debug)]
pub(super) struct SlowPlaces(Vec<(Digest, usize)>);

impl SlowPlaces {
    pub(super) fn new(homes: usize) -> Self {
        Self(vec![(Digest([0; 32]), 0); homes * THREADS])
    }

    pub(super) fn threads(&self) -> usize {
        self.0.len()
    }

    /// Chooses a slow thread for one more match of this module, counts the match there, and returns the thread's index.
    pub(super) fn take(&mut self, module: Digest) -> usize {
        let is_own = |(of, matches): (Digest, usize)| of == module && matches > 0;
        let own = self.0.iter().filter(|thread| is_own(**thread)).count();
        let may_start = own < self.threads() / THREADS * MODULE_THREADS;
        let fitness = |number: &usize| {
            let thread @ (_, matches) = self.0[*number];
            (!(is_own(thread) || matches == 0 && may_start), matches)
        };
        let number = (0..self.threads()).min_by_key(fitness).unwrap_or(0);
        let (of, matches) = &mut self.0[number];
        if *matches == 0 {
            *of = module;
        }
        *matches += 1;
        number
    }

    /// Records that a match has left the slow thread with this index.
    pub(super) fn leave(&mut self, number: usize) {
        self.0[number].1 -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_gets_few_threads_and_shares_none_while_one_is_free() {
        let mut places = SlowPlaces::new(1);
        let mut take = |module| places.take(Digest([module; 32]));
        assert_eq!([1, 1, 1, 1, 1, 2, 1].map(&mut take), [0, 1, 0, 1, 0, 2, 1]);
        assert_eq!(Vec::from_iter((3..16).map(&mut take)), Vec::from_iter(3..16));
        assert_eq!(take(16), 2, "the one with the fewest matches");
        places.leave(7);
        assert_eq!(places.take(Digest([17; 32])), 7);
    }
}
