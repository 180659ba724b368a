//! The notice that `rookery node` and `rookery load` print when they are a development build.

/// The notice that a development build prints. `None` in an optimised build.
pub(crate) const NOTICE: Option<&str> = if cfg!(debug_assertions) {
    Some("this is a development build; for production or measurements, use `cargo build --release -p rookery`")
} else {
    None
};
