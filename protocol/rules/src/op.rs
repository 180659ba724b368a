//! Reads and checks the fields of operations and requests, in the format of docs/reference/backend-requests.md. An operation that passes can be stored by
//! both databases, so no commit makes a statement fail for the others of its transaction.

use std::borrow::Cow;
use std::fmt;
use std::ops::RangeInclusive;

use rookery_protocol::PlayerId;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// JSON supplied by a game's author, kept verbatim.
pub type Json = Box<RawValue>;

/// The largest amount or score. Every language can represent the integers up to this one exactly.
pub const WHOLE_MAX: i64 = (1 << 53) - 1;

/// The maximum length in bytes of a counter's name, and of the owner string of a counter or score.
pub(crate) const NAME_BYTES_MAX: usize = 128;

/// A callback that parses a player's id, given the field's name and its text. A node uses [`player`]; the mocks accept any name.
pub type ReadPlayer<'a> = &'a mut dyn FnMut(&str, &str) -> Result<PlayerId, Rejection>;

/// The error that a module receives when its request is refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rejection {
    pub error: String,
    pub message: String,
    /// The index of the commit's operation that caused the rejection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<usize>,
}

impl Rejection {
    pub fn new(error: &str, message: impl fmt::Display) -> Self {
        Self {
            error: error.to_owned(),
            message: message.to_string(),
            index: None,
        }
    }

    /// Creates an `invalid` rejection, for a request that is malformed or exceeds a limit.
    pub fn invalid(message: impl fmt::Display) -> Self {
        Self::new("invalid", message)
    }

    /// Whether the rejection is a mistake of the module's author, so that the function whose commit got it counts as failed. Any other
    /// rejection is returned to the function's caller as the answer.
    pub fn is_authors_fault(&self) -> bool {
        matches!(&*self.error, "invalid" | "not_found")
    }

    pub(crate) fn at(self, index: usize) -> Self {
        let index = Some(index);
        Self { index, ..self }
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.index {
            Some(index) => write!(f, "{}: operation {index}: {}", self.error, self.message),
            None => write!(f, "{}: {}", self.error, self.message),
        }
    }
}

/// The field `op` of a request or an operation.
///
/// # Errors
/// `invalid`.
pub fn op_of(json: &str) -> Result<Cow<'_, str>, Rejection> {
    #[derive(Deserialize)]
    struct Tagged<'a> {
        #[serde(borrow)]
        op: Cow<'a, str>,
    }
    read::<Tagged>(json).map(|tagged| tagged.op)
}

/// Deserializes a request or an operation. `T` should deny unknown fields, and therefore needs a field for `op`.
///
/// # Errors
/// `invalid`.
pub fn read<'a, T: Deserialize<'a>>(json: &'a str) -> Result<T, Rejection> {
    serde_json::from_str(json).map_err(|error| {
        // The place is one in a text that the author has never seen.
        let text = error.to_string();
        let message = text.rsplit_once(" at line ").map_or(&*text, |(message, _)| message);
        Rejection::invalid(format_args!("{message:.300}"))
    })
}

/// Checks that the length of `text` is in the range `bytes`, and that it has no control characters.
///
/// # Errors
/// `invalid`.
pub fn check_text(what: &str, text: &str, bytes: RangeInclusive<usize>) -> Result<(), Rejection> {
    if bytes.contains(&text.len()) && !text.contains(char::is_control) {
        return Ok(());
    }
    let (least, most) = bytes.into_inner();
    let message = format!("{what} is {least} to {most} bytes of text without control characters");
    Err(Rejection::invalid(message))
}

/// Checks that a number is within [`WHOLE_MAX`] of zero.
pub(crate) fn check_whole(what: &str, number: i64) -> Result<(), Rejection> {
    if (-WHOLE_MAX..=WHOLE_MAX).contains(&number) {
        return Ok(());
    }
    let message = format!("{what} is between -{WHOLE_MAX} and {WHOLE_MAX}, not {number}");
    Err(Rejection::invalid(message))
}

/// Reads a player's id.
///
/// # Errors
/// `invalid`.
pub fn player(what: &str, id: &str) -> Result<PlayerId, Rejection> {
    let wrong = |_| {
        Rejection::invalid(format_args!(
            "{what} is a player's id, not \"{:.64}\"",
            id.escape_debug().to_string()
        ))
    };
    id.parse().map_err(wrong)
}
