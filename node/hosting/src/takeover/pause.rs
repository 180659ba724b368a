//! Decides when players are told that their matches are paused because the node's lease was not renewed in the database, and measures the
//! pause.
//!
//! It does no IO. The pause itself is enforced to the millisecond in `ownership::lease` and `owner::fence`. These are only notices for
//! people: if a suspended node renews its lease as soon as it wakes, none is sent.

#![deny(clippy::disallowed_methods)]

// Only the driver reads a clock.
#[allow(clippy::disallowed_methods)]
pub(super) mod task;

/// How long the lease must have been expired before players are told of a pause. A renewal takes only some milliseconds.
const ANNOUNCED_AFTER_MS: u64 = 500;

/// The start or end of a pause, to be announced to players.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Notice {
    Begins,
    /// The matches continue after a pause of this length.
    Ends {
        lasted_ms: u64,
    },
}

/// Tracks how long matches have been paused, and whether that has been announced.
#[derive(Debug, Default)]
pub(super) struct PauseNotices {
    closed_since_ms: Option<u64>,
    is_announced: bool,
}

impl PauseNotices {
    /// Updates the tracker with whether the lease's fence is open, so that matches may send. Returns the notice that is due, if any.
    pub(super) fn look(&mut self, now_ms: u64, is_open: bool) -> Option<Notice> {
        if !is_open {
            let since_ms = *self.closed_since_ms.get_or_insert(now_ms);
            let is_time = now_ms >= since_ms + ANNOUNCED_AFTER_MS && !self.is_announced;
            self.is_announced |= is_time;
            return is_time.then_some(Notice::Begins);
        }
        let since_ms = self.closed_since_ms.take()?;
        let lasted_ms = now_ms - since_ms;
        std::mem::take(&mut self.is_announced).then_some(Notice::Ends { lasted_ms })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_is_announced_once_when_it_begins_and_once_when_it_ends() {
        let mut notices = PauseNotices::default();
        let looks = [
            (0, true),
            (250, false),
            (500, false),
            (750, false),
            (1_000, false),
            (9_250, true),
            (9_500, true),
        ];
        let said = looks.map(|(now_ms, is_open)| notices.look(now_ms, is_open));
        let ends = Some(Notice::Ends { lasted_ms: 9_000 });
        assert_eq!(said, [None, None, None, Some(Notice::Begins), None, ends, None]);
        assert_eq!(notices.look(9_750, false), None);
    }

    #[test]
    fn a_lease_that_is_renewed_at_once_is_nobodys_business() {
        let mut notices = PauseNotices::default();
        assert_eq!(notices.look(60_000, false), None);
        assert_eq!(notices.look(60_250, true), None);
    }
}
