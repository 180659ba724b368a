//! Caches match lists for the clients that poll them: decides which requests share an answer, and which answers are kept. It gathers no
//! list itself.
//!
//! Time is divided into fixed periods, and an answer is valid until the end of the period in which it was first requested. Clients poll
//! more often than periods end, so one client causes one answer per period, and so does a crowd. If an answer expired a fixed time after
//! its request, a crowd would renew it at once and a few clients only later, so the crowd would cost more.
//!
//! Invariant: at most [`ANSWERS_MAX`] answers and [`BYTES_MAX`] bytes are kept. The least recently used answer is evicted first, so made-up
//! queries do not displace a list that many clients watch.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

/// The period for which a match list is cached. Clients poll every 1.5 s, and the rest allows for late timers and jitter.
const PERIOD_MS: u64 = 2000;
/// The most cached answers, enough for a list for each mode and region of a game. They are searched linearly, most recently used first.
const ANSWERS_MAX: usize = 1024;
/// The size limit of the cache of match lists. A page of 100 matches with a small label takes 30 KiB, and the largest possible page 5 MiB.
const BYTES_MAX: usize = 16 << 20;

/// Identifies a cached answer for [`SharedAnswers::grow`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AnswerNumber(u64);

/// The answers of the current period. `A` is a handle whose clones share the answer.
#[derive(Debug, Default)]
pub(crate) struct SharedAnswers<Q, A> {
    period: u64,
    /// The cached answers, most recently used first.
    kept: VecDeque<Kept<Q, A>>,
    bytes: usize,
    last_number: u64,
}

#[derive(Debug)]
struct Kept<Q, A> {
    /// The query's hash, which avoids comparing long queries that differ only at their end.
    hash: u64,
    query: Q,
    answer: A,
    number: AnswerNumber,
    bytes: usize,
}

impl<Q: Clone + Eq + Hash, A: Clone + Default> SharedAnswers<Q, A> {
    /// Returns the cached answer to a query for the current period. The first caller gets a new, empty one.
    pub(crate) fn share(&mut self, now_ms: u64, query: &Q, query_bytes: usize) -> (A, AnswerNumber) {
        if now_ms / PERIOD_MS > self.period {
            self.period = now_ms / PERIOD_MS;
            self.kept.clear();
            self.bytes = 0;
        }
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(query);
        let index = self
            .kept
            .iter()
            .position(|kept| kept.hash == hash && kept.query == *query);
        let kept = index.and_then(|index| self.kept.remove(index)).unwrap_or_else(|| {
            self.last_number += 1;
            self.bytes += query_bytes;
            Kept {
                hash,
                query: query.clone(),
                answer: A::default(),
                number: AnswerNumber(self.last_number),
                bytes: query_bytes,
            }
        });
        let shared = (kept.answer.clone(), kept.number);
        self.kept.push_front(kept);
        self.trim();
        shared
    }

    /// Notes the size of an answer that has been gathered, if it is still kept.
    pub(crate) fn grow(&mut self, number: AnswerNumber, bytes: usize) {
        if let Some(kept) = self.kept.iter_mut().find(|kept| kept.number == number) {
            kept.bytes += bytes;
            self.bytes += bytes;
            self.trim();
        }
    }

    fn trim(&mut self) {
        while (self.kept.len() > ANSWERS_MAX || self.bytes > BYTES_MAX)
            && let Some(oldest) = self.kept.pop_back()
        {
            self.bytes -= oldest.bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    const POLL_MS: u64 = 1500;

    /// Simulates `watchers` clients that poll a list for a minute, and returns how many answers they cause. Each starts at a random time,
    /// and each poll is up to 400 ms late.
    fn answers_for(watchers: usize, rng: &mut StdRng) -> usize {
        let mut polls = Vec::new();
        for _ in 0..watchers {
            let mut at = rng.random_range(0..POLL_MS);
            while at < 60_000 {
                polls.push(at);
                at += POLL_MS + rng.random_range(0..400);
            }
        }
        polls.sort_unstable();
        let mut answers = SharedAnswers::<u8, ()>::default();
        let numbers = polls.into_iter().map(|at| answers.share(at, &0, 0).1.0);
        numbers.collect::<BTreeSet<_>>().len()
    }

    #[test]
    fn a_thousand_watchers_cause_as_many_answers_as_ten_or_one() {
        for seed in 0..10 {
            let mut rng = StdRng::seed_from_u64(seed);
            let counts = [1, 10, 1000].map(|watchers| answers_for(watchers, &mut rng));
            assert_eq!(counts, [30; 3], "seed {seed}");
        }
    }

    #[test]
    fn invented_queries_stay_within_the_bounds_and_do_not_displace_a_watched_list() {
        for (query_bytes, answer_bytes) in [(0, 0), (64 << 10, 0), (10, 1 << 20)] {
            let mut answers = SharedAnswers::<usize, ()>::default();
            let (_, watched) = answers.share(0, &0, 0);
            for invented in 1..3 * ANSWERS_MAX {
                let (_, number) = answers.share(0, &invented, query_bytes);
                answers.grow(number, answer_bytes);
                assert_ne!(number, watched);
                if invented % 10 == 0 {
                    assert_eq!(answers.share(0, &0, 0).1, watched);
                }
                let held = (answers.kept.len() - 1) * (query_bytes + answer_bytes);
                assert!(answers.kept.len() <= ANSWERS_MAX && held <= BYTES_MAX, "{held} bytes");
            }
        }
    }

    #[test]
    fn an_answer_that_comes_after_its_period_takes_no_room() {
        let mut answers = SharedAnswers::<u8, ()>::default();
        let (_, late) = answers.share(PERIOD_MS - 1, &0, 7);
        let (_, next) = answers.share(PERIOD_MS, &0, 7);
        answers.grow(late, BYTES_MAX);
        assert_ne!(late, next);
        assert_eq!((answers.share(PERIOD_MS, &0, 7).1, answers.bytes), (next, 7));
    }
}
