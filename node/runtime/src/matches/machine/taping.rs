//! Recording a match whole. Nothing here changes the match.

use super::{Match, State};
use crate::matches::tape::{Tape, TapePiece};

impl Match {
    /// Keeps all records from the base of the history on, until they are taken. Without effect if that is being done, or if the match has
    /// no history.
    pub fn begin_tape(&mut self) {
        if let (None, Ok(history)) = (&self.tape, &self.history) {
            self.tape = Some(Box::new(Tape::of(history.for_tape())));
        }
    }

    pub fn drop_tape(&mut self) {
        self.tape = None;
    }

    pub fn has_tape(&self) -> bool {
        self.tape.is_some()
    }

    /// Takes what the tape has. The last piece of a match that is over has its final state.
    pub fn cut_tape(&mut self) -> Vec<TapePiece> {
        let Some(mut tape) = self.tape.take() else {
            return Vec::new();
        };
        if self.state != State::Running && self.history.is_ok() && tape.lacks_end() {
            tape.end(self.part().clone(), self.state_hash());
        }
        let pieces = tape.cut(self.part());
        self.tape = Some(tape);
        pieces
    }

    /// Continues the tape of the match as it was under another version of its module.
    pub(super) fn continue_tape(&mut self, tape: Option<Box<Tape>>) {
        self.tape = tape;
        if let (Some(tape), Ok(history)) = (&mut self.tape, &self.history) {
            tape.begin_chapter(history.for_tape());
        }
    }
}
