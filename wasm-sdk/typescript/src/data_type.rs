//! The types as which a data file can be imported. `data.rs` makes their modules.

use crate::files::has_extension;

/// The attribute `type` of an import.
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

    /// The name of the module that has a file as this type.
    pub(crate) fn module_of(self, file: String) -> String {
        match self == Self::Json && has_extension(&file, &["json"]) {
            true => file,
            false => format!("{file}?{}", self.word()),
        }
    }
}
