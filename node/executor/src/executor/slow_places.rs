//! Which slow thread a match goes to.
//!
//! A call on a slow thread runs to its end, and the other matches there wait. So a thread has matches of one module as long as there are
//! threads enough, and the system divides the processors between the modules. One module gets enough threads to use all processors, and no
//! more, however many of its matches loop.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::Digest;

/// Slow threads for each ordinary one: in all, and of one module.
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

    /// The number of the thread for one more match of this module.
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

    /// A match has left this thread.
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
