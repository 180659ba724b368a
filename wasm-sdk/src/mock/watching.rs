//! The audience and the recording of a mock match.

use rookery_rules::op::Rejection;
use rookery_rules::recording::{MARKS_MAX, Note, too_many_marks};
use serde_json::json;

use super::Host;
use crate::matches::Match;

/// What the match has said about its recording.
#[derive(Default)]
pub(super) struct Notes {
    marks: Vec<(u64, String)>,
    kept_days: Option<u32>,
}

impl Notes {
    pub(super) fn take(&mut self, note: Note) -> Result<(), Rejection> {
        match note {
            Note::Mark { at, text } if self.marks.iter().any(|mark| mark.0 == at && mark.1 == text) => {}
            Note::Mark { .. } if self.marks.len() >= MARKS_MAX => return Err(too_many_marks()),
            Note::Mark { at, text } => self.marks.push((at, text)),
            Note::KeepRecording { days } => self.kept_days = Some(days.map_or(u32::MAX, |days| days as u32)),
        }
        Ok(())
    }
}

/// The audience and the recording.
impl<M: Match> Host<M> {
    /// Sets what [`Context::watchers`](crate::Context::watchers) returns.
    pub fn set_watchers(&mut self, watchers: u32) {
        self.signal("audience", json!({ "watchers": watchers }));
    }

    /// Returns the match's marks, each with its match time. One that a node would drop is a warning in the [log](Host::log).
    pub fn marks(&self) -> &[(u64, String)] {
        &self.ctx.host.notes.marks
    }

    /// Returns the last argument of [`Context::keep_recording`](crate::Context::keep_recording).
    pub fn kept_days(&self) -> Option<u32> {
        self.ctx.host.notes.kept_days
    }
}
