//! Flow control for synced state: uses a client's acknowledgements to detect that it is falling behind. Socket backpressure would show this
//! too late, because the kernel buffers 64 KiB, which is 20 seconds of small frames.
//!
//! Invariant: a client counts as behind only while an acknowledgement is outstanding, so a client that follows the protocol never stays
//! behind.

use std::collections::VecDeque;

use crate::wire::{CONFIRM_BYTES, CONFIRM_FRAMES};

/// How long a client may take to send an acknowledgement that is due before it counts as behind.
const OVERDUE_MS: u64 = 1_000;

const UNCONFIRMED_BYTES_MAX: usize = 256 << 10;

/// How many unacknowledged bytes make an acknowledgement due. It has a margin for clients that do not count the frames' headers.
const DUE_BYTES: usize = CONFIRM_BYTES + (1 << 10);

/// Tracks the frames of one channel that the client has not acknowledged yet.
#[derive(Debug, Default)]
pub struct Pace {
    /// The number of frames sent since the last schema frame.
    sent: u64,
    /// Whether the client has ever sent an acknowledgement. A client that has not is never treated as behind.
    confirms: bool,
    /// The send time and size of each unacknowledged frame.
    unconfirmed: VecDeque<(u64, usize)>,
    bytes: usize,
}

impl Pace {
    /// Resets the frame count after a schema frame was sent, as the client also does.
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

    /// Records the client's acknowledgement of `received` frames. A count from before the last schema frame may be too high, and then
    /// acknowledges everything.
    pub fn confirm(&mut self, received: u64) {
        self.confirms = true;
        while self.unconfirmed.len() as u64 > self.sent.saturating_sub(received)
            && let Some((_, bytes)) = self.unconfirmed.pop_front()
        {
            self.bytes -= bytes;
        }
    }

    /// Whether the client has fallen behind, and should get no more frames until it acknowledges.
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
