//! Estimates the database round trip as the shortest recent response time. A busy server or node delays many responses, but hardly all.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

/// The minimum length of a measuring window. It also needs `WINDOW_ANSWERS` responses, so an outage's few late ones do not end it.
const WINDOW_MS: u64 = 2_000;
const WINDOW_ANSWERS: u32 = 8;

/// The upper bound on the estimated round trip to the database. It is needed because timeouts grow with the estimate.
const DISTANCE_MAX: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Distance {
    /// The shortest response time in the current window, and in the previous one.
    shortest: [Option<Duration>; 2],
    since_ms: u64,
    answers: u32,
}

impl Distance {
    pub(crate) fn note(&mut self, now_ms: u64, took: Duration) {
        if self.answers >= WINDOW_ANSWERS && now_ms >= self.since_ms + WINDOW_MS {
            (self.shortest, self.since_ms, self.answers) = ([None, self.shortest[0]], now_ms, 0);
        }
        self.shortest[0] = Some(self.shortest[0].unwrap_or(DISTANCE_MAX).min(took));
        self.answers += 1;
    }

    pub(crate) fn get(&self) -> Duration {
        self.shortest.into_iter().flatten().min().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_late_answers_are_no_distance_and_many_are() {
        let (mut distance, mut now_ms) = (Distance::default(), 0);
        let mut after = |answers: u32, took_ms| {
            for _ in 0..answers {
                now_ms += 3_000;
                distance.note(now_ms, Duration::from_millis(took_ms));
            }
            distance.get().as_millis()
        };
        assert_eq!(after(20, 1), 1);
        assert_eq!(after(8, 2_500), 1);
        assert_eq!(after(16, 150), 150);
        assert_eq!(after(16, 2_500), 1_000);
        assert_eq!(after(1, 2), 2);
    }
}
