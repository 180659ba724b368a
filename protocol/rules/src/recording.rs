//! The requests `mark` and `keep_recording`, which a match makes about its own recording. Neither is answered.

use serde::Deserialize;

use crate::op::{self, Rejection, WHOLE_MAX};

/// The maximum number of marks in one match's recording. A viewer gets all of them in one message.
pub const MARKS_MAX: usize = 500;

const MARK_BYTES_MAX: usize = 200;

/// A request that a match makes about its own recording.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case", deny_unknown_fields)]
pub enum Note {
    /// Labels the match time `at` in the recording with `text`.
    Mark { at: u64, text: String },
    /// Asks to keep the recording for `days`, or for as long as the operator allows if `days` is `None`.
    KeepRecording { days: Option<f64> },
}

impl Note {
    /// Parses a `mark` or `keep_recording` request. Returns `None` for any other request.
    pub fn read(json: &str) -> Option<Result<Self, Rejection>> {
        let is_note = matches!(&*op::op_of(json).ok()?, "mark" | "keep_recording");
        is_note.then(|| op::read(json).and_then(Self::checked))
    }

    fn checked(self) -> Result<Self, Rejection> {
        match &self {
            Self::Mark { at, .. } if *at > WHOLE_MAX as u64 => {
                Err(Rejection::invalid("`at` of a mark is no match time"))
            }
            Self::Mark { text, .. } => op::check_text("a mark", text, 1..=MARK_BYTES_MAX),
            Self::KeepRecording { days: Some(..=0.0) } => {
                Err(Rejection::invalid("a recording is kept for more than 0 days"))
            }
            Self::KeepRecording { .. } => Ok(()),
        }?;
        Ok(self)
    }
}

/// Returns the message to report for a match whose request about its recording was refused.
pub fn dropped(why: &Rejection) -> String {
    format!("a request about the recording is dropped: {}", why.message)
}

/// Returns the error for a mark that exceeds [`MARKS_MAX`].
pub fn too_many_marks() -> Rejection {
    Rejection::invalid(format_args!("a match has at most {MARKS_MAX} marks"))
}
