//! Serializes a match's state with serde, for saves and upgrades. Snapshots of a running match's memory are taken by
//! the host, not here.
//!
//! The default is JSON: an author can read a saved match, and a JSON module already contains the code for it
//! (MessagePack would add about 100 KB). A MessagePack module uses `serde_state!(msgpack)` for the same reason. Both
//! formats write field names, so a newer version may add fields.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::types::Refusal;

/// Returns the state as JSON.
///
/// # Panics
/// When the type's own `Serialize` fails, or a map has keys that are neither strings nor integers.
pub fn write<T: Serialize>(state: &T) -> Vec<u8> {
    serde_json::to_vec(state).expect("the state cannot be written as JSON")
}

/// Decodes a state that [`write()`] wrote, or refuses with the decoding error.
pub fn read<T: DeserializeOwned>(saved: &[u8]) -> Result<T, Refusal> {
    serde_json::from_slice(saved).map_err(|error| Refusal::new(format!("the saved state does not fit: {error}")))
}

/// Returns the state as MessagePack, with field names.
///
/// # Panics
/// When the type's own `Serialize` fails.
pub fn write_msgpack<T: Serialize>(state: &T) -> Vec<u8> {
    rmp_serde::to_vec_named(state).expect("the state cannot be written as MessagePack")
}

/// Decodes a state that [`write_msgpack`] wrote, or refuses with the decoding error.
pub fn read_msgpack<T: DeserializeOwned>(saved: &[u8]) -> Result<T, Refusal> {
    rmp_serde::from_slice(saved).map_err(|error| Refusal::new(format!("the saved state does not fit: {error}")))
}
