//! Records a mock match's marks in its recording, and how long it asked to keep the recording.

use rookery_rules::op::Rejection;
use rookery_rules::recording::{MARKS_MAX, Note, too_many_marks};

/// A match's marks, and the days for which it keeps its recording.
#[derive(Default)]
pub(super) struct Notes {
    pub(super) marks: Vec<(u64, String)>,
    pub(super) kept_days: Option<u32>,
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
