//! The tape of a match that is recorded whole.
//!
//! Pure, as the room is.

#![deny(clippy::disallowed_methods)]

use rookery_runtime::matches::tape::TapePiece;

use super::Room;

impl Room {
    /// Records the match from the base of its history on. The first piece is due at once.
    pub(crate) fn begin_tape(&mut self) {
        self.game.begin_tape();
        self.is_tape_due = self.game.has_tape();
    }

    pub(crate) fn drop_tape(&mut self) {
        self.game.drop_tape();
        self.is_tape_due = false;
    }

    /// Whether the tape should be cut without waiting for the next order.
    pub(crate) fn is_tape_due(&self) -> bool {
        self.is_tape_due
    }

    /// None if the match is not recorded, or not released: it may yet turn out not to be ours.
    pub(crate) fn cut_tape(&mut self) -> Option<Vec<TapePiece>> {
        (self.game.has_tape() && self.is_open()).then(|| {
            self.is_tape_due = false;
            self.game.cut_tape()
        })
    }
}
