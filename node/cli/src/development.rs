//! What the development build says of itself, where its speed could be taken for the product's.

/// None in an optimised build.
pub(crate) const NOTICE: Option<&str> = if cfg!(debug_assertions) {
    Some("this is a development build; for production or measurements, use `cargo build --release -p rookery`")
} else {
    None
};
