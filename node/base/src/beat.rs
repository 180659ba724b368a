//! Provides sleeps for periodic work that end on instants shared by the whole process (`rookery_platform::beat`), so that wake-ups are
//! coalesced.
//!
//! Such a sleep may be much shorter than requested, so do not use it as a retry delay or a timeout.

use std::time::Duration;

pub use rookery_platform::beat::BEAT;
use tokio::time::{Instant, Sleep, sleep_until};

/// Sleeps for at most `time`: until the last tick of the process's shared timer within that time, so that wake-ups are coalesced.
pub fn within(time: Duration) -> Sleep {
    sleep_until(rookery_platform::beat::last_within(Instant::now().into_std(), time).into())
}

/// Sleeps until the next tick of the process's shared timer (the beat), on which an idle node wakes anyway.
pub fn next() -> Sleep {
    within(BEAT)
}
