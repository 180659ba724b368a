//! The one error of this crate.

/// Why a module cannot run in a match. The text follows "The WebAssembly of this package".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unfit(pub(crate) String);

impl From<wasmparser::BinaryReaderError> for Unfit {
    fn from(error: wasmparser::BinaryReaderError) -> Self {
        Self(format!("is not valid: {error}"))
    }
}
