//! Defines the types that a data file can be imported as. `data.rs` builds their modules.

use crate::files::has_extension;

/// The value of an import's `type` attribute: JSON, text or bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DataType {
    Json,
    Text,
    Bytes,
}

impl DataType {
    pub(crate) fn named(word: &str) -> Option<Self> {
        [Self::Json, Self::Text, Self::Bytes]
            .into_iter()
            .find(|one| one.word() == word)
    }

    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Json => "json",
            Self::Text => "text",
            Self::Bytes => "bytes",
        }
    }

    /// Returns the name of the module that imports `file` as this type.
    pub(crate) fn module_of(self, file: String) -> String {
        match self == Self::Json && has_extension(&file, &["json"]) {
            true => file,
            false => format!("{file}?{}", self.word()),
        }
    }
}
