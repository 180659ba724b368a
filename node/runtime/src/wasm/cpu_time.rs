//! Measures the CPU time of the calling thread, against which a guest call's budget is checked.
//!
//! Reading it takes a system call (about 0.5 µs), which is too expensive at the start of every call. So a call starts from an upper bound:
//! the last reading plus the wall time since. Invariant: the bound is never below the true value, so no call is aborted before it has used
//! its budget. It exceeds the true value by less than [`FRESH_FOR`].

use std::cell::Cell;
use std::time::{Duration, Instant};

use super::ticker::TICK;

/// How long a reading of the thread's CPU time may be reused. It equals the time by which a call may overrun its budget anyway.
const FRESH_FOR: Duration = TICK;

/// The processor time that the calling thread has used.
pub fn thread_cpu_time() -> Duration {
    rookery_platform::clock::thread_cpu()
}

/// An upper bound on the calling thread's CPU time, for the start of a guest call: the true value or slightly more. It avoids a system call
/// if the last reading is recent.
pub(super) fn thread_cpu_time_at_most(now: Instant) -> Duration {
    thread_local! {
        static LAST: Cell<Option<Reading>> = const { Cell::new(None) };
    }
    let bound = LAST.get().and_then(|last| last.bound_at(now));
    bound.unwrap_or_else(|| {
        let used = thread_cpu_time();
        LAST.set(Some(Reading { at: now, used }));
        used
    })
}

/// A reading of the thread's CPU time, and when it was taken.
#[derive(Debug, Clone, Copy)]
struct Reading {
    at: Instant,
    used: Duration,
}

impl Reading {
    /// An upper bound on the thread's CPU time at `now`. `None` if the reading is too old to give a tight bound.
    fn bound_at(self, now: Instant) -> Option<Duration> {
        let since = now.saturating_duration_since(self.at);
        (since < FRESH_FOR).then_some(self.used + since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_begins_with_all_the_time_since_the_last_reading_until_that_is_too_old() {
        let (at, used) = (Instant::now(), Duration::from_millis(70));
        let bound = |since| Reading { at, used }.bound_at(at + since);
        assert_eq!(bound(Duration::ZERO), Some(used));
        assert_eq!(
            bound(Duration::from_micros(999)),
            Some(used + Duration::from_micros(999))
        );
        assert_eq!(bound(FRESH_FOR), None);
    }

    #[test]
    fn the_bound_is_never_below_what_was_used() {
        for _ in 0..10_000 {
            let before = thread_cpu_time();
            assert!(thread_cpu_time_at_most(Instant::now()) >= before);
        }
    }
}
