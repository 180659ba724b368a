//! Holds a game author's JSON within a message, such as a notification's `data`. It is passed on verbatim, never parsed into a tree.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};
use serde_json::value::RawValue;

use super::decode::is_json_text;

/// The text of exactly one JSON value. Clients get it as a payload. Serde embeds it in JSON, and writes it as a string in binary formats.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JsonText(Arc<str>);

impl JsonText {
    /// Returns the text as JSON; none if it is not one JSON value, or has a [reserved key](super::BadPayload::ReservedKey).
    pub fn new(text: &str) -> Option<Self> {
        is_json_text(text.as_bytes()).then(|| Self(text.into()))
    }

    /// Returns the bytes as JSON; none if they are not one JSON value.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Self::new(std::str::from_utf8(bytes).ok()?)
    }

    /// Returns the text as JSON, or as a JSON string if [`JsonText::new`] refuses it. Use it where refusing is too late, as for stored data.
    pub fn or_string(text: &str) -> Self {
        Self::new(text).unwrap_or_else(|| Self(serde_json::Value::from(text).to_string().into()))
    }

    /// Parses bytes into a tree; none if [`JsonText::from_bytes`] refuses them, or they are nested too deeply.
    pub fn tree_of(bytes: &[u8]) -> Option<serde_json::Value> {
        is_json_text(bytes).then(|| serde_json::from_slice(bytes).ok())?
    }

    /// Returns the JSON text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl From<&RawValue> for JsonText {
    fn from(value: &RawValue) -> Self {
        Self(value.get().into())
    }
}

impl Serialize for JsonText {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if !serializer.is_human_readable() {
            return serializer.serialize_str(&self.0);
        }
        let raw: &RawValue = serde_json::from_str(&self.0).map_err(ser::Error::custom)?;
        raw.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for JsonText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return Ok(Self::from(&*Box::<RawValue>::deserialize(deserializer)?));
        }
        // One value that cannot be passed on must not fail the other players' in the same message.
        Ok(Self::or_string(&String::deserialize(deserializer)?))
    }
}
