//! The numbered inputs of one seat that the owner has not acknowledged. They are kept here so that they can be resent,
//! to this owner or the next one.
//!
//! It does no IO. Invariants: the kept inputs are consecutive (`acked + 1`, `acked + 2`, …) and have at most
//! [`UNACKED_BYTES_MAX`]; a refused input does not use up its number, and no higher number is accepted until it comes
//! again.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;

use bytes::Bytes;

/// The most bytes of unacknowledged inputs that are kept for one seat. Further inputs are refused as rate-limited, so that one paused match
/// does not block the session's other matches.
pub(super) const UNACKED_BYTES_MAX: usize = 64 * 1_024;

/// Counted for each kept input in addition to its payload, so that the number of empty inputs is bounded too.
const INPUT_OVERHEAD_BYTES: usize = 64;

/// The most duplicate requests that may wait for the answer to one input. A well-behaved client repeats one only occasionally.
const REPEATS_MAX: usize = 8;

/// How many failed inputs are remembered, to answer requests that repeat them. It is as many as our clients have in flight.
const FAILURES_MAX: usize = 128;

/// The most unacknowledged inputs resent to a new owner at once. If there are more, only the first is sent until it is acknowledged.
const RESENT_AT_ONCE: usize = 3;

/// An input that is not acknowledged yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct UnackedInput {
    pub(super) n: u64,
    /// The client's request number, if it wants an answer.
    pub(super) id: Option<i64>,
    /// The request ids of duplicate requests for this input. Each gets its own answer.
    repeats: Vec<i64>,
    pub(super) data: Bytes,
}

impl UnackedInput {
    /// The numbers of all requests that are answered when this input is applied or dropped.
    pub(super) fn ids(&self) -> impl Iterator<Item = i64> + '_ {
        self.id.into_iter().chain(self.repeats.iter().copied())
    }
}

/// What to do with a numbered input.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Offer {
    /// The input was queued, and must be sent to the owner.
    Accepted,
    /// The input was already applied.
    Applied,
    /// The input was already sent to the owner. The duplicate request is answered together with the first.
    InFlight,
    /// The input was already sent to the owner, and has so many duplicate requests waiting that this one cannot wait for the answer too.
    TooManyRepeats,
    /// Inputs with lower numbers are missing, so the client must resend from `expected`. `notify` is true only the first time.
    Missing { expected: u64, notify: bool },
    /// The queue is full: too many bytes of inputs are unacknowledged.
    Full,
}

/// How inputs are resent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    All,
    /// Resends only the first input, and the others once it is acknowledged. Otherwise a node that has taken over hundreds of matches would
    /// get seconds of inputs for each, and the last match would stall until all the others had caught up.
    FirstAhead,
}

/// The numbered inputs of one seat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct InputQueue {
    unacked: VecDeque<UnackedInput>,
    unacked_bytes: usize,
    acked: u64,
    /// The latest inputs that had no effect, with the reasons.
    failures: VecDeque<(u64, Box<str>)>,
    /// The client was asked to resend from the expected number, and has not done so yet.
    resend_requested: bool,
    /// Whether only the first input was resent to the owner, and the others wait for its acknowledgement.
    holds_back: bool,
}

impl InputQueue {
    /// A queue that continues after input `n`.
    pub(super) fn after(n: u64) -> Self {
        Self {
            unacked: VecDeque::new(),
            unacked_bytes: 0,
            acked: n,
            failures: VecDeque::new(),
            resend_requested: false,
            holds_back: false,
        }
    }

    /// The number of the next input.
    pub(super) fn expected(&self) -> u64 {
        self.unacked.back().map_or(self.acked, |input| input.n) + 1
    }

    /// All inputs up to this number were applied.
    pub(super) fn acked(&self) -> u64 {
        self.acked
    }

    /// Accepts an input, or returns why not.
    pub(super) fn offer(&mut self, n: u64, id: Option<i64>, data: Bytes) -> Offer {
        let expected = self.expected();
        if n <= self.acked {
            return Offer::Applied;
        }
        if n < expected {
            return self.repeat(n, id);
        }
        if n > expected {
            return Offer::Missing {
                expected,
                notify: !std::mem::replace(&mut self.resend_requested, true),
            };
        }
        let bytes = data.len() + INPUT_OVERHEAD_BYTES;
        if self.unacked_bytes + bytes > UNACKED_BYTES_MAX && !self.unacked.is_empty() {
            return Offer::Full;
        }
        self.resend_requested = false;
        self.unacked_bytes += bytes;
        let repeats = Vec::new();
        self.unacked.push_back(UnackedInput { n, id, repeats, data });
        Offer::Accepted
    }

    fn repeat(&mut self, n: u64, id: Option<i64>) -> Offer {
        let (Some(id), Some(input)) = (id, self.unacked.iter_mut().find(|input| input.n == n)) else {
            return Offer::InFlight;
        };
        if input.repeats.len() == REPEATS_MAX {
            return Offer::TooManyRepeats;
        }
        input.repeats.push(id);
        Offer::InFlight
    }

    /// Notes that the client knows that it must resend from [`InputQueue::expected`], so that it is not asked again for
    /// each higher number.
    pub(super) fn set_resend_requested(&mut self) {
        self.resend_requested = true;
    }

    /// Drops all inputs up to `n`, which were applied, and returns them in order.
    pub(super) fn acknowledge(&mut self, n: u64) -> impl Iterator<Item = UnackedInput> + '_ {
        self.acked = self.acked.max(n);
        std::iter::from_fn(move || {
            let first = self.unacked.pop_front_if(|input| input.n <= n)?;
            self.unacked_bytes -= first.data.len() + INPUT_OVERHEAD_BYTES;
            Some(first)
        })
    }

    /// Drops the inputs up to `n`, but stops at the first one whose client waits for an answer: only the owner's acknowledgement shows
    /// whether that one failed. Returns whether any were dropped.
    pub(super) fn acknowledge_unasked(&mut self, n: u64) -> bool {
        let unasked = |input: &&UnackedInput| input.n <= n && input.ids().next().is_none();
        let last = self.unacked.iter().take_while(unasked).last().map(|input| input.n);
        last.is_some_and(|n| self.acknowledge(n).count() > 0)
    }

    /// Records that the match logic failed on input `n`, which will still be acknowledged like the others. Returns the ids of the requests
    /// that must now be answered with that failure.
    pub(super) fn failed(&mut self, n: u64, reason: &str) -> Vec<i64> {
        let Some(input) = self.unacked.iter_mut().find(|input| input.n == n) else {
            return Vec::new();
        };
        let ids = input.ids().collect();
        input.id = None;
        input.repeats.clear();
        if self.failure_of(n).is_none() {
            if self.failures.len() == FAILURES_MAX {
                self.failures.pop_front();
            }
            self.failures.push_back((n, reason.into()));
        }
        ids
    }

    /// Why input `n` had no effect, if that is known.
    pub(super) fn failure_of(&self, n: u64) -> Option<&str> {
        let (_, reason) = self.failures.iter().find(|(failed, _)| *failed == n)?;
        Some(reason)
    }

    /// Drops all inputs and continues after `n`: the match was restored from an older state, or did not know the seat.
    pub(super) fn restart(&mut self, n: u64) {
        *self = Self::after(n);
    }

    /// The inputs that are not acknowledged, in order.
    pub(super) fn unacked(&self) -> impl Iterator<Item = &UnackedInput> {
        self.unacked.iter()
    }

    /// The inputs to resend now.
    pub(super) fn resend(&mut self, pace: Pace) -> impl Iterator<Item = &UnackedInput> {
        self.holds_back = pace == Pace::FirstAhead && self.unacked.len() > RESENT_AT_ONCE;
        self.unacked.iter().take(if self.holds_back { 1 } else { usize::MAX })
    }

    /// Whether some inputs are held back until the first resent one is acknowledged. New inputs wait behind them.
    pub(super) fn holds_back(&self) -> bool {
        self.holds_back
    }

    /// The numbers of all requests that wait for an answer.
    pub(super) fn ids(&self) -> impl Iterator<Item = i64> + '_ {
        self.unacked.iter().flat_map(UnackedInput::ids)
    }

    /// Whether there is room again, after an input was refused because the queue was full. Waits for half of it, so
    /// that the client can resend several.
    pub(super) fn has_room(&self) -> bool {
        self.unacked.is_empty() || self.unacked_bytes < UNACKED_BYTES_MAX / 2
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn data() -> Bytes {
        Bytes::from_static(b"x")
    }

    #[test]
    fn numbers_are_taken_in_order_and_each_once() {
        let mut inputs = InputQueue::after(0);
        assert_eq!(
            inputs.offer(2, None, data()),
            Offer::Missing {
                expected: 1,
                notify: true
            }
        );
        assert_eq!(
            inputs.offer(3, None, data()),
            Offer::Missing {
                expected: 1,
                notify: false
            }
        );
        assert_eq!(inputs.offer(1, Some(7), data()), Offer::Accepted);
        assert_eq!(inputs.offer(1, None, data()), Offer::InFlight);
        assert_eq!(
            inputs.offer(3, None, data()),
            Offer::Missing {
                expected: 2,
                notify: true
            }
        );
        assert_eq!(inputs.offer(2, None, data()), Offer::Accepted);
        let freed: Vec<_> = inputs.acknowledge(1).map(|input| (input.n, input.id)).collect();
        assert_eq!(freed, [(1, Some(7))]);
        assert_eq!(inputs.offer(1, None, data()), Offer::Applied);
        assert_eq!(inputs.unacked().map(|input| input.n).collect::<Vec<_>>(), [2]);
    }

    #[test]
    fn what_is_kept_is_bounded_and_one_large_input_is_still_taken() {
        let mut inputs = InputQueue::after(0);
        let large = Bytes::from(vec![0; UNACKED_BYTES_MAX]);
        assert_eq!(inputs.offer(1, None, large), Offer::Accepted);
        assert_eq!(inputs.offer(2, None, data()), Offer::Full);
        assert_eq!(inputs.acknowledge(1).count(), 1);
        assert_eq!(inputs.offer(2, None, data()), Offer::Accepted);
    }

    #[test]
    fn each_request_that_repeats_an_input_is_answered_with_it() {
        let mut inputs = InputQueue::after(0);
        assert_eq!(inputs.offer(1, None, data()), Offer::Accepted);
        for id in 0..8 {
            assert_eq!(inputs.offer(1, Some(id), data()), Offer::InFlight);
        }
        assert_eq!(inputs.offer(1, Some(8), data()), Offer::TooManyRepeats);
        assert_eq!(inputs.offer(1, None, data()), Offer::InFlight);
        assert!(inputs.ids().eq(0..8));
        let ids: Vec<i64> = inputs
            .acknowledge(1)
            .flat_map(|input| input.ids().collect::<Vec<_>>())
            .collect();
        assert!(ids.into_iter().eq(0..8));
    }

    proptest! {
        #[test]
        fn what_is_kept_is_dense(steps in prop::collection::vec((0u64..20, any::<bool>()), 0..200)) {
            let mut inputs = InputQueue::after(0);
            for (n, is_ack) in steps {
                if is_ack {
                    let n = n.min(inputs.expected() - 1);
                    inputs.acknowledge(n).for_each(drop);
                } else {
                    inputs.offer(n, None, data());
                }
                let kept: Vec<u64> = inputs.unacked().map(|input| input.n).collect();
                let dense: Vec<u64> = (inputs.acked() + 1..inputs.expected()).collect();
                prop_assert_eq!(kept, dense);
            }
        }
    }
}
