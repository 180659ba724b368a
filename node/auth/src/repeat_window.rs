//! For how long a client that lost the answer to a refresh may repeat it. An outage of the store does not count. Pure.
#![deny(clippy::disallowed_methods)]

use std::time::{Duration, Instant};

/// After this time the old token is taken for stolen.
const REPEAT_WITHIN: Duration = Duration::from_secs(30);

/// When the last outage began and ended. Outages in close succession count as one.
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

    /// How old a refresh may be that is repeated now.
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
