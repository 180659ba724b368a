//! The limits of a match's label. The node fails a call that exceeds them; checking them first gives match logic an error to handle.

use crate::types::Refusal;

/// The maximum number of keys in a match's label.
pub(crate) const LABEL_KEYS_MAX: usize = 16;
/// The maximum length of a key or a value in a match's label, in bytes.
pub(crate) const LABEL_TEXT_BYTES_MAX: usize = 256;

/// A label that exceeds a limit. In `start` and `join`, `?` turns it into a [`Refusal`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BadLabel(String);

impl From<BadLabel> for Refusal {
    fn from(error: BadLabel) -> Self {
        Self::new(error.0)
    }
}

pub(crate) fn check(label: &[(&str, &str)]) -> Result<(), BadLabel> {
    let keys = label.len();
    if keys > LABEL_KEYS_MAX {
        return Err(BadLabel(format!(
            "a label has at most {LABEL_KEYS_MAX} keys, not {keys}"
        )));
    }
    for (key, value) in label {
        check_text(format_args!("a key"), key)?;
        check_text(format_args!("`{key}`"), value)?;
    }
    Ok(())
}

fn check_text(what: std::fmt::Arguments<'_>, text: &str) -> Result<(), BadLabel> {
    match text.len() {
        0..=LABEL_TEXT_BYTES_MAX => Ok(()),
        bytes => Err(BadLabel(format!(
            "{what} of a label has at most {LABEL_TEXT_BYTES_MAX} bytes, not {bytes}"
        ))),
    }
}
