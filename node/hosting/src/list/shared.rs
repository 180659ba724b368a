//! Decides which watchers of a list share an answer, and which answers are kept. It gathers nothing itself.
//!
//! Time is cut into periods, and an answer is good until the end of the period in which it was first asked for. Clients poll more often
//! than periods end, so one watcher causes one answer in each period, and so does a crowd. If an answer's life began with its request, a
//! crowd would renew it the moment it ends and a few watchers some time later, and the crowd would cost more.
//!
//! Invariant: at most [`ANSWERS_MAX`] answers and [`BYTES_MAX`] bytes are kept. The answer that was not asked for longest goes first, so
//! invented queries do not displace a list that many watch.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

/// Clients poll every 1.5 s. The rest is for timers that are late and for jitter.
const PERIOD_MS: u64 = 2000;
/// A game has a list for each mode and region. Answers are searched one by one, the one that was used last first.
const ANSWERS_MAX: usize = 1024;
/// A page of 100 matches with a small label takes 30 KiB, and the largest possible page 5 MiB.
const BYTES_MAX: usize = 16 << 20;

/// Names an answer for [`SharedAnswers::grow`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AnswerNumber(u64);

/// The answers of the current period. `A` is a handle whose clones share the answer.
#[derive(Debug, Default)]
pub(crate) struct SharedAnswers<Q, A> {
    period: u64,
    /// The one that was used last comes first.
    kept: VecDeque<Kept<Q, A>>,
    bytes: usize,
    last_number: u64,
}

#[derive(Debug)]
struct Kept<Q, A> {
    /// Spares the comparison of long queries that differ only at their end.
    hash: u64,
    query: Q,
    answer: A,
    number: AnswerNumber,
    bytes: usize,
}

impl<Q: Clone + Eq + Hash, A: Clone + Default> SharedAnswers<Q, A> {
    /// Returns this period's answer to a query, which is a new and empty one for the first who asks.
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

    /// How many answers watchers cause in a minute. Each begins at a time of its own, and each of its polls is up to 400 ms late.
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
