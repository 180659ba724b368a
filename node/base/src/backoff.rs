//! Exponential backoff for retries.
//!
//! The caller decides what is retried and when to give up. The first wait is short, because most failures are. Each wait is twice the
//! one before, up to a maximum, with a jitter of a quarter, because many callers start to wait at the same moment.

use std::time::Duration;

/// The jitter: a wait is up to this fraction shorter or longer.
const SPREAD: f64 = 0.25;

/// The backoff for retrying while the database does not answer. A short interruption is retried soon, and after an outage nobody waits much
/// longer than it lasted.
pub const STORE: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(2));

/// The state of one caller's backoff.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backoff {
    first: Duration,
    longest: Duration,
    next: Duration,
}

impl Backoff {
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self {
            first,
            longest,
            next: first,
        }
    }

    /// Returns the next wait. `chance` is a random number from 0 to 1.
    pub fn next(&mut self, chance: f64) -> Duration {
        let wait = self.next.mul_f64(1.0 - SPREAD + 2.0 * SPREAD * chance);
        self.next = (self.next * 2).min(self.longest);
        wait
    }

    /// Called after a success: the next wait is the first one again.
    pub fn reset(&mut self) {
        self.next = self.first;
    }

    /// Sleeps for the next backoff delay, with random jitter. For async code; pure state machines call `next` instead.
    pub async fn pause(&mut self) {
        tokio::time::sleep(self.next(rand::random())).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_double_up_to_the_longest_and_begin_anew_after_an_answer() {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(1));
        let waits: Vec<u128> = (0..6).map(|_| backoff.next(0.5).as_millis()).collect();
        assert_eq!(waits, [100, 200, 400, 800, 1_000, 1_000]);
        backoff.reset();
        assert_eq!(backoff.next(0.5), Duration::from_millis(100));
    }

    #[test]
    fn chance_spreads_a_wait_by_a_quarter_both_ways() {
        let wait = |chance| Backoff::new(Duration::from_secs(1), Duration::from_secs(9)).next(chance);
        assert_eq!(wait(0.0), Duration::from_millis(750));
        assert_eq!(wait(1.0), Duration::from_millis(1_250));
    }
}
