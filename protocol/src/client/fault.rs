//! Describes what is wrong with a client's frame, in messages meant for the client's developer.

use std::borrow::Cow;
use std::fmt;

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Fault(Cow<'static, str>);

impl Fault {
    pub(super) const fn fixed(text: &'static str) -> Self {
        Self(Cow::Borrowed(text))
    }

    pub(super) fn new(text: String) -> Self {
        Self(Cow::Owned(text))
    }

    pub(super) fn wrong(field: &str, wanted: &str) -> Self {
        Self::new(format!("`{field}` must be {wanted}"))
    }

    pub(super) fn into_message(self) -> String {
        self.0.into_owned()
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
