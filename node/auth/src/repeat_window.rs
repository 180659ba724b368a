//! Decides for how long a client that lost the answer to a token refresh may retry it. The time of a database outage does not count. No IO.
#![deny(clippy::disallowed_methods)]

use std::time::{Duration, Instant};

/// How long a replaced refresh token may be presented again. After that it is treated as stolen.
const REPEAT_WITHIN: Duration = Duration::from_secs(30);

/// Tracks when the last database outage began and ended, to extend a refresh's retry window. Outages in close succession count as one.
#[derive(Default)]
pub(crate) struct RepeatWindow {
    began_at: Option<Instant>,
    ended_at: Option<Instant>,
}

impl RepeatWindow {
    pub(crate) fn store_changed(&mut self, now: Instant, is_up: bool) {
        self.began_at = self.recent_outage(now).or(Some(now));
        self.ended_at = is_up.then_some(now);
    }

    /// The maximum age of a token refresh that may be retried now.
    pub(crate) fn length(&self, now: Instant) -> Duration {
        REPEAT_WITHIN
            + self
                .recent_outage(now)
                .map_or(Duration::ZERO, |began_at| now - began_at)
    }

    fn recent_outage(&self, now: Instant) -> Option<Instant> {
        self.began_at
            .filter(|_| self.ended_at.is_none_or(|at| now - at < REPEAT_WITHIN))
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods)]
mod tests {
    use super::*;

    #[test]
    fn a_refresh_from_before_an_outage_can_be_repeated_shortly_after_it() {
        let (mut window, start) = (RepeatWindow::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(window.length(at(0)), REPEAT_WITHIN);
        for (seconds, is_up) in [(0, false), (50, true), (55, false), (60, true)] {
            window.store_changed(at(seconds), is_up);
        }
        assert_eq!([80, 90].map(|seconds| window.length(at(seconds)).as_secs()), [110, 30]);
    }
}
