//! Serializes a match's state with serde, for saves and upgrades. Snapshots of a running match's memory are taken by
//! the host, not here.
//!
//! The default is JSON: an author can read a saved match, and a JSON module already contains the code for it
//! (MessagePack would add about 100 KB). A MessagePack module uses `serde_state!(msgpack)` for the same reason. Both
//! formats write field names, so a newer version may add fields.
//!
//! What is written is read as it was. For anything else writing panics with the path, which is how `save` refuses: the
//! match plays on, and is stored as an image.

mod check;

use serde::Serialize;
use serde::de::DeserializeOwned;

use self::check::Check;
use crate::types::Refusal;

/// Returns the state as JSON.
///
/// # Panics
/// When the type's own `Serialize` fails, or the state holds what JSON would not bring back: NaN, an infinity, a map
/// with keys that are neither strings nor numbers, `Some(None)`, or more than 127 levels.
pub fn write<T: Serialize>(state: &T) -> Vec<u8> {
    check::<true>(state);
    serde_json::to_vec(state).expect("the state cannot be written as JSON")
}

/// Decodes a state that [`write()`] wrote, or refuses with the decoding error.
pub fn read<T: DeserializeOwned>(saved: &[u8]) -> Result<T, Refusal> {
    serde_json::from_slice(saved).map_err(|error| Refusal::new(format!("the saved state does not fit: {error}")))
}

/// Returns the state as MessagePack, with field names.
///
/// # Panics
/// When the type's own `Serialize` fails, or the state holds `Some(None)` or more than 1,023 levels.
pub fn write_msgpack<T: Serialize>(state: &T) -> Vec<u8> {
    check::<false>(state);
    rmp_serde::to_vec_named(state).expect("the state cannot be written as MessagePack")
}

/// Decodes a state that [`write_msgpack`] wrote, or refuses with the decoding error.
pub fn read_msgpack<T: DeserializeOwned>(saved: &[u8]) -> Result<T, Refusal> {
    rmp_serde::from_slice(saved).map_err(|error| Refusal::new(format!("the saved state does not fit: {error}")))
}

/// Returns `saved` after `read` has taken it. A type's attributes, such as `skip_serializing_if` without `default`, can
/// make it write what it does not read.
///
/// # Panics
/// When `read` refuses.
pub fn readable<T>(saved: Vec<u8>, read: fn(&[u8]) -> Result<T, Refusal>) -> Vec<u8> {
    if let Err(refusal) = read(&saved) {
        panic!("cannot save a state that would not load: {refusal}");
    }
    saved
}

fn check<const JSON: bool>(state: &impl Serialize) {
    if let Err(unfit) = state.serialize(Check::<JSON>::default()) {
        panic!("{unfit}");
    }
}

#[cfg(test)]
mod tests;
