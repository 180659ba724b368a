//! Payloads of match logic: JSON for modules of codec `json`, bytes for those of codec `binary`.

use bytes::Bytes;
use rookery_protocol::client::Tree;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::machine::{json_of, tree_of};

/// Data that is sent to or received from match logic.
#[derive(Debug, Clone, PartialEq)]
pub enum Payload {
    /// The payload of a module of codec `json`.
    Json(Value),
    /// The payload of a module of codec `binary`.
    Binary(Bytes),
}

impl Payload {
    /// Serializes a value as a JSON payload.
    ///
    /// # Errors
    /// The value cannot be represented in JSON, for example NaN, or a map whose keys are not strings.
    pub fn of(value: &impl Serialize) -> Result<Self, serde_json::Error> {
        // serde_json writes NaN as null, and MessagePack keeps it.
        let tree = (rmp_serde::to_vec_named(value).ok()).and_then(|bytes| rmp_serde::from_slice(&bytes).ok());
        if let Some(key) = tree.as_ref().and_then(|tree| key_of_nan(tree, "")) {
            let why = format_args!("the number at {key:?} is not finite (upgrade step \"values\")");
            return Err(serde::ser::Error::custom(why));
        }
        serde_json::to_value(value).map(Self::Json)
    }

    /// Returns the JSON value, or null for a binary payload.
    pub fn json(&self) -> &Value {
        match self {
            Self::Json(value) => value,
            Self::Binary(_) => &Value::Null,
        }
    }

    /// Returns the bytes, or an empty slice for a JSON payload.
    pub fn bytes(&self) -> &[u8] {
        match self {
            Self::Json(_) => &[],
            Self::Binary(bytes) => bytes,
        }
    }

    /// Deserializes the JSON into a type of your own.
    ///
    /// # Errors
    /// The payload does not fit the type.
    pub fn read<T: DeserializeOwned>(&self) -> Result<T, serde_json::Error> {
        T::deserialize(self.json())
    }
}

/// The nearest key above a number that is not finite.
fn key_of_nan<'a>(tree: &'a Tree, key: &'a str) -> Option<&'a str> {
    match tree {
        Tree::Float(number) => (!number.is_finite()).then_some(key),
        Tree::List(items) => items.iter().find_map(|item| key_of_nan(item, key)),
        Tree::Map(fields) => fields.iter().find_map(|(key, field)| key_of_nan(field, key)),
        Tree::Null | Tree::Bool(_) | Tree::Int(_) | Tree::Text(_) | Tree::Bytes(_) => None,
    }
}

/// Converts `()` to an empty payload, which is JSON null.
impl From<()> for Payload {
    fn from((): ()) -> Self {
        Self::Json(Value::Null)
    }
}

impl From<Value> for Payload {
    fn from(value: Value) -> Self {
        Self::Json(value)
    }
}

impl From<&Value> for Payload {
    fn from(value: &Value) -> Self {
        Self::Json(value.clone())
    }
}

impl From<Bytes> for Payload {
    fn from(bytes: Bytes) -> Self {
        Self::Binary(bytes)
    }
}

impl From<Vec<u8>> for Payload {
    fn from(bytes: Vec<u8>) -> Self {
        Self::Binary(bytes.into())
    }
}

impl From<Tree> for Payload {
    fn from(tree: Tree) -> Self {
        match tree {
            Tree::Bytes(bytes) => Self::Binary(bytes),
            json => Self::Json(json_of(json)),
        }
    }
}

impl From<Payload> for Tree {
    fn from(payload: Payload) -> Self {
        match payload {
            Payload::Json(value) => tree_of(value),
            Payload::Binary(bytes) => Self::Bytes(bytes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_that_json_lacks_is_refused_with_its_key() {
        let of = |x| Payload::of(&std::collections::BTreeMap::from([("at", [None, Some(x)])]));
        assert_eq!(of(1.5).unwrap().json()["at"][1], 1.5);
        assert!(of(f64::NAN).unwrap_err().to_string().contains(r#"at "at""#));
    }
}
