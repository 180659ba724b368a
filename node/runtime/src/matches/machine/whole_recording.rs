//! Records a whole match into its recording buffer. Nothing here changes the match.

use super::{Match, State};
use crate::matches::recording_buffer::{RecordingBuffer, RecordingPiece};

impl Match {
    /// Starts buffering the match's recording, from the base snapshot of its history on. Does nothing if it is being recorded already, or
    /// has no history.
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

    /// Takes the pieces that the recording buffer holds. The last piece of a match that is over has its final state.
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

    /// Takes over the recording buffer from before an upgrade of the match's module, and starts a new chapter in it.
    pub(super) fn continue_recording(&mut self, recording_buffer: Option<Box<RecordingBuffer>>) {
        self.recording_buffer = recording_buffer;
        if let (Some(recording_buffer), Ok(history)) = (&mut self.recording_buffer, &self.history) {
            recording_buffer.begin_chapter(history.first_piece());
        }
    }
}
