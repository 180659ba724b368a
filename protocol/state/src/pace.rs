//! Whether a client keeps up with its frames, by its confirmations. The socket alone shows it too late: the kernel takes 64 KiB, which is 20
//! seconds of small frames.
//!
//! Invariant: a client counts as behind only while it owes a confirmation, so one that follows the protocol never stays behind.

use std::collections::VecDeque;

use crate::wire::{CONFIRM_BYTES, CONFIRM_FRAMES};

/// How long a confirmation may take once it is due.
const OVERDUE_MS: u64 = 1_000;

const UNCONFIRMED_BYTES_MAX: usize = 256 << 10;

/// A confirmation is due after this many bytes, whether or not the client counts the frames' headers.
const DUE_BYTES: usize = CONFIRM_BYTES + (1 << 10);

/// The frames of one channel that its client has not confirmed.
#[derive(Debug, Default)]
pub struct Pace {
    /// The frames since the last schema.
    sent: u64,
    /// Whether the client has ever confirmed. Nothing is expected of one that has not.
    confirms: bool,
    /// The time and size of each.
    unconfirmed: VecDeque<(u64, usize)>,
    bytes: usize,
}

impl Pace {
    /// A schema was sent, with which both sides count from zero.
    pub fn restart(&mut self) {
        *self = Pace {
            confirms: self.confirms,
            ..Pace::default()
        };
    }

    pub fn sent(&mut self, now_ms: u64, bytes: usize) {
        self.sent += 1;
        if self.confirms {
            self.unconfirmed.push_back((now_ms, bytes));
            self.bytes += bytes;
        }
    }

    /// The client has received this many frames. A number from before the last schema may be too high, and then confirms all.
    pub fn confirm(&mut self, received: u64) {
        self.confirms = true;
        while self.unconfirmed.len() as u64 > self.sent.saturating_sub(received)
            && let Some((_, bytes)) = self.unconfirmed.pop_front()
        {
            self.bytes -= bytes;
        }
    }

    /// Whether the client is to get no more frames until it confirms.
    pub fn is_behind(&self, now_ms: u64) -> bool {
        if self.unconfirmed.len() < CONFIRM_FRAMES && self.bytes < DUE_BYTES {
            return false;
        }
        let mut bytes = 0;
        let due = self.unconfirmed.iter().enumerate().find(|(index, (_, len))| {
            bytes += len;
            index + 1 >= CONFIRM_FRAMES || bytes >= DUE_BYTES
        });
        self.bytes >= UNCONFIRMED_BYTES_MAX || due.is_some_and(|(_, (at_ms, _))| now_ms >= at_ms + OVERDUE_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn confirming() -> Pace {
        let mut pace = Pace::default();
        pace.confirm(0);
        pace
    }

    #[test]
    fn a_client_is_behind_a_second_after_its_confirmation_was_due() {
        let mut pace = confirming();
        (0..15).for_each(|frame| pace.sent(frame * 60_000, 100));
        assert!(
            !pace.is_behind(1_000_000),
            "it owes nothing yet, however old the frames are"
        );
        pace.sent(1_000_000, 100);
        assert!(!pace.is_behind(1_000_999));
        assert!(pace.is_behind(1_001_000));
        pace.confirm(1);
        assert!(!pace.is_behind(1_001_000));
    }

    #[test]
    fn large_frames_make_a_client_behind_sooner() {
        let mut pace = confirming();
        pace.sent(0, 100 << 10);
        assert!(!pace.is_behind(999) && pace.is_behind(1_000));
        pace.sent(0, 200 << 10);
        assert!(pace.is_behind(0));
        pace.confirm(u64::MAX);
        assert!(!pace.is_behind(5_000));
    }

    #[test]
    fn a_client_that_never_confirms_is_not_held_to_it() {
        let mut pace = Pace::default();
        (0..1_000).for_each(|frame| pace.sent(frame, 1 << 10));
        assert!(!pace.is_behind(60_000));
    }
}
