//! The processor time of the calling thread, against which a call's budget is checked.
//!
//! The kernel has to be asked for it (some 0.5 µs), which is too dear at the beginning of every call. So a call begins
//! with a bound: what the thread had used when it was last asked, and all the time since. Invariant: the bound is never
//! below the true value, so no call is cut before it used up its budget; and above it by less than [`FRESH_FOR`].

use std::cell::Cell;
use std::time::{Duration, Instant};

use super::ticker::TICK;

/// How old a reading may be. As much as a call may exceed its budget anyway.
const FRESH_FOR: Duration = TICK;

/// The processor time that the calling thread has used.
pub fn thread_cpu_time() -> Duration {
    rookery_platform::clock::thread_cpu()
}

/// The same for the beginning of a call: the true value, or a little more.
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

/// What the thread had used at some time.
#[derive(Debug, Clone, Copy)]
struct Reading {
    at: Instant,
    used: Duration,
}

impl Reading {
    /// The most that the thread can have used until now; none if the reading is too old to say it well.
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
