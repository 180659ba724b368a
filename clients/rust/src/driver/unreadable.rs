//! Counts unreadable frames. Each closes its connection, and resuming delivers it again, so without a limit the client would loop.

#![deny(clippy::disallowed_methods)]

use crate::machine::Time;

/// The number of unreadable frames, each within [`WITHIN_MS`] of the previous one, that stops the session.
const FRAMES_MAX: u32 = 3;
const WITHIN_MS: Time = 30_000;

#[derive(Default)]
pub(super) struct Unreadable {
    count: u32,
    last_at: Time,
}

impl Unreadable {
    /// Records an unreadable frame, and returns whether the session has to stop. If so, the count restarts.
    pub(super) fn is_last(&mut self, now: Time) -> bool {
        let earlier = if now < self.last_at + WITHIN_MS { self.count } else { 0 };
        (self.count, self.last_at) = ((earlier + 1) % FRAMES_MAX, now);
        self.count == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_frames_that_follow_each_other_stop_the_session() {
        let mut unreadable = Unreadable::default();
        let stops = [0, 1, 40_000, 41_000, 70_000, 70_001].map(|now| unreadable.is_last(now));
        assert_eq!(stops, [false, false, false, false, true, false]);
    }
}
