//! Recording a match whole. Nothing here changes the match.

use super::{Match, State};
use crate::matches::recording_buffer::{RecordingBuffer, RecordingPiece};

impl Match {
    /// Keeps all records from the base of the history on, until they are taken. Without effect if that is being done, or if the match has
    /// no history.
    pub fn begin_recording(&mut self) {
        if let (None, Ok(history)) = (&self.recording_buffer, &self.history) {
            self.recording_buffer = Some(Box::new(RecordingBuffer::of(history.first_piece())));
        }
    }

    pub fn drop_recording(&mut self) {
        self.recording_buffer = None;
    }

    pub fn is_recorded_whole(&self) -> bool {
        self.recording_buffer.is_some()
    }

    /// Takes what the tape has. The last piece of a match that is over has its final state.
    pub fn cut_piece(&mut self) -> Vec<RecordingPiece> {
        let Some(mut recording_buffer) = self.recording_buffer.take() else {
            return Vec::new();
        };
        if self.state != State::Running && self.history.is_ok() && recording_buffer.lacks_end() {
            recording_buffer.end(self.part().clone(), self.state_hash());
        }
        let pieces = recording_buffer.cut(self.part());
        self.recording_buffer = Some(recording_buffer);
        pieces
    }

    /// Continues the tape of the match as it was under another version of its module.
    pub(super) fn continue_recording(&mut self, recording_buffer: Option<Box<RecordingBuffer>>) {
        self.recording_buffer = recording_buffer;
        if let (Some(recording_buffer), Ok(history)) = (&mut self.recording_buffer, &self.history) {
            recording_buffer.begin_chapter(history.first_piece());
        }
    }
}
