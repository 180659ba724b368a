//! The requests `mark` and `keep_recording`, which a match makes about its own recording. Neither is answered.

use serde::Deserialize;

use crate::op::{self, Rejection, WHOLE_MAX};

/// The marks of one match. A viewer gets all of them in one message.
pub const MARKS_MAX: usize = 500;

const MARK_BYTES_MAX: usize = 200;

/// What a match says about its recording.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case", deny_unknown_fields)]
pub enum Note {
    /// Names the moment `at` of match time.
    Mark { at: u64, text: String },
    /// Without `days`, for as long as the operator allows.
    KeepRecording { days: Option<f64> },
}

impl Note {
    /// None if it is another request.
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

/// The trouble of a note that was refused.
pub fn dropped(why: &Rejection) -> String {
    format!("a request about the recording is dropped: {}", why.message)
}

/// Why a mark beyond [`MARKS_MAX`] is refused.
pub fn too_many_marks() -> Rejection {
    Rejection::invalid(format_args!("a match has at most {MARKS_MAX} marks"))
}
