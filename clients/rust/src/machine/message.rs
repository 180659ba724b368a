//! Client and server messages, and their encoding as JSON or MessagePack frames. Payloads are JSON values for modules of codec `json`, and
//! [`Tree::Bytes`] for those of codec `binary`.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use rookery_protocol::MatchId;
use rookery_protocol::client::{Encoding, PayloadCodec, Tree, TreeError};
use serde_json::Value;

use super::json;
use crate::payload::Payload;

/// The request fields that hold a module's payload. In MessagePack they are encoded as bytes.
const PAYLOADS: [&str; 4] = ["data", "ctx", "params", "value"];

/// The pseudo type of a [`Message`] that wraps an outgoing binary frame of synced state. It is also the name of that message's only field.
const STATE_FRAME: &str = "state.frame";

/// One message: its type, the number that an answer shares with its request, and its other fields.
#[derive(Clone, PartialEq, Default)]
pub struct Message {
    /// The message's `type`.
    pub kind: String,
    /// The number that pairs a request with its answer. Pushes have none.
    pub id: Option<i64>,
    /// All other fields.
    pub fields: BTreeMap<String, Tree>,
}

/// Formats the message without its `password` field, so that a room's password is not logged.
impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fields: BTreeMap<_, _> = self.fields.iter().filter(|(name, _)| *name != "password").collect();
        f.debug_struct("Message")
            .field("kind", &self.kind)
            .field("id", &self.id)
            .field("fields", &fields)
            .finish()
    }
}

/// A frame or value is not a valid message.
#[derive(Debug, thiserror::Error)]
pub enum BadMessage {
    /// The frame is not valid JSON or MessagePack.
    #[error("the frame cannot be read")]
    Frame(#[from] TreeError),
    /// The value is not an object with a `type`.
    #[error("the message is not an object with a `type`")]
    Shape,
}

impl Message {
    /// Creates a message of this type, without an id or fields.
    pub fn new(kind: impl Into<String>) -> Self {
        Self {
            kind: kind.into(),
            id: None,
            fields: BTreeMap::new(),
        }
    }

    /// Reads a frame.
    ///
    /// # Errors
    /// The frame is malformed, or is not an object with a `type`.
    pub fn read(encoding: Encoding, frame: &[u8]) -> Result<Self, BadMessage> {
        Self::try_from(match encoding {
            Encoding::Json => json::read(frame).map_err(TreeError::Json)?,
            Encoding::MsgPack => Tree::read(encoding, frame)?,
        })
    }

    pub(super) fn of_state_frame(frame: Bytes) -> Self {
        Self::new(STATE_FRAME).with(STATE_FRAME, Tree::Bytes(frame))
    }

    /// Returns the frame of synced state that this message wraps, if it wraps one. Only a session [with state](super::Session::with_state)
    /// sends such messages. Their frames are binary in both encodings.
    pub fn state_frame(&self) -> Option<&Bytes> {
        match self.fields.get(STATE_FRAME) {
            Some(Tree::Bytes(frame)) => Some(frame),
            _ => None,
        }
    }

    /// Encodes a request as a frame. A payload of bytes is sent as bytes, for a `binary` module; any other payload is encoded as JSON.
    pub fn write(self, encoding: Encoding) -> Bytes {
        if let Some(frame) = self.state_frame() {
            return frame.clone();
        }
        let mut fields = self.fields;
        match encoding {
            Encoding::Json => fields.values_mut().for_each(bytes_to_base64),
            Encoding::MsgPack => {
                for payload in PAYLOADS {
                    match fields.get_mut(payload) {
                        None | Some(Tree::Bytes(_)) => {}
                        Some(value) => *value = Tree::Bytes(value.write(Encoding::Json)),
                    }
                }
            }
        }
        fields.insert("type".into(), Tree::Text(self.kind));
        if let Some(id) = self.id {
            fields.insert("id".into(), Tree::Int(id));
        }
        Tree::Map(fields).write(encoding)
    }

    /// Roughly how long the frame is, to compare messages without writing them.
    pub(super) fn size(&self) -> usize {
        self.fields.values().map(size_of_tree).sum()
    }

    /// Returns whether this is a request that may give the player a seat in this match. Only a join by another match's id is known not to.
    pub(super) fn may_join(&self, target: &str) -> bool {
        let named = self.text("match");
        let is_other = named.parse::<MatchId>().is_ok() && !named.eq_ignore_ascii_case(target);
        self.is_join() && !is_other
    }

    pub(super) fn is_join(&self) -> bool {
        matches!(self.kind.as_str(), "match.join" | "match.quick" | "world.enter")
    }

    /// Returns whether the request carries a room's password. An empty password does not count.
    pub(super) fn has_password(&self) -> bool {
        self.get("password")
            .is_some_and(|password| *password != Tree::Null && password.as_text() != Some(""))
    }

    /// Sets a field.
    #[must_use]
    pub fn with(mut self, field: &str, value: Tree) -> Self {
        self.fields.insert(field.into(), value);
        self
    }

    /// Sets a field to a string.
    #[must_use]
    pub fn with_text(self, field: &str, text: impl Into<String>) -> Self {
        self.with(field, Tree::Text(text.into()))
    }

    /// Sets a field to an integer.
    #[must_use]
    pub fn with_number(self, field: &str, number: u64) -> Self {
        self.with(field, int(number))
    }

    /// Returns a field that is there and not null.
    pub fn get(&self, field: &str) -> Option<&Tree> {
        self.fields.get(field).filter(|value| **value != Tree::Null)
    }

    /// Returns a field's text; it is empty when there is none.
    pub fn text(&self, field: &str) -> &str {
        self.get(field).and_then(Tree::as_text).unwrap_or_default()
    }

    /// Returns a field's value if it is a non-negative integer.
    pub fn number(&self, field: &str) -> Option<u64> {
        self.get(field).and_then(whole)
    }

    /// Returns whether a field is present and `true`.
    pub fn is_true(&self, field: &str) -> bool {
        matches!(self.get(field), Some(Tree::Bool(true)))
    }

    /// Returns the items of a field that is a list.
    pub fn list(&self, field: &str) -> &[Tree] {
        match self.get(field) {
            Some(Tree::List(items)) => items,
            _ => &[],
        }
    }

    /// Returns the texts of a field that is a list of them.
    pub fn texts(&self, field: &str) -> Vec<String> {
        let texts = self.list(field).iter().filter_map(Tree::as_text);
        texts.map(str::to_owned).collect()
    }

    /// Takes a field out of the message as JSON.
    pub fn take_json(&mut self, field: &str) -> Value {
        json_of(self.fields.remove(field).unwrap_or_default())
    }

    /// Removes a payload field from the message and decodes it with the module's codec, whichever encoding the frame had.
    pub(super) fn take_payload(&mut self, field: &str, codec: PayloadCodec) -> Payload {
        read_payload(self.fields.remove(field).unwrap_or_default(), codec)
    }
}

impl TryFrom<Tree> for Message {
    type Error = BadMessage;

    fn try_from(tree: Tree) -> Result<Self, BadMessage> {
        let Tree::Map(mut fields) = tree else {
            return Err(BadMessage::Shape);
        };
        let Some(Tree::Text(kind)) = fields.remove("type") else {
            return Err(BadMessage::Shape);
        };
        let id = fields.remove("id").and_then(|id| id.as_int());
        Ok(Self { kind, id, fields })
    }
}

impl TryFrom<Value> for Message {
    type Error = BadMessage;

    fn try_from(value: Value) -> Result<Self, BadMessage> {
        Self::try_from(tree_of(value))
    }
}

impl From<Message> for Value {
    fn from(message: Message) -> Self {
        let mut fields = message.fields;
        fields.insert("type".into(), Tree::Text(message.kind));
        if let Some(id) = message.id {
            fields.insert("id".into(), Tree::Int(id));
        }
        json_of(Tree::Map(fields))
    }
}

/// Decodes a payload from a JSON or MessagePack frame. A value that is invalid for the codec becomes null, or is returned unchanged.
pub(super) fn read_payload(payload: Tree, codec: PayloadCodec) -> Payload {
    match (codec, payload) {
        (PayloadCodec::Binary, Tree::Text(text)) => match BASE64.decode(&text) {
            Ok(bytes) => Payload::Binary(bytes.into()),
            Err(_) => Payload::Json(text.into()),
        },
        (PayloadCodec::Json, Tree::Bytes(bytes)) => Payload::Json(json::read(&bytes).unwrap_or_default()),
        (PayloadCodec::Binary | PayloadCodec::Json, payload) => payload.into(),
    }
}

pub(super) fn read_codec(text: &str) -> PayloadCodec {
    match text {
        "binary" => PayloadCodec::Binary,
        _ => PayloadCodec::Json,
    }
}

pub(super) fn int(number: u64) -> Tree {
    i64::try_from(number).map_or(Tree::Float(number as f64), Tree::Int)
}

/// Returns the value as a non-negative integer, if it is one. Whole floats count too, since some JSON encoders write `7.0`.
pub(super) fn whole(value: &Tree) -> Option<u64> {
    match value {
        Tree::Int(int) => u64::try_from(*int).ok(),
        Tree::Float(float) if float.fract() == 0.0 && *float >= 0.0 => Some(*float as u64),
        Tree::Float(_) | Tree::Null | Tree::Bool(_) | Tree::Text(_) => None,
        Tree::Bytes(_) | Tree::List(_) | Tree::Map(_) => None,
    }
}

fn size_of_tree(value: &Tree) -> usize {
    match value {
        Tree::Text(text) => text.len(),
        Tree::Bytes(bytes) => bytes.len(),
        Tree::List(items) => items.iter().map(|item| 1 + size_of_tree(item)).sum(),
        Tree::Map(entries) => entries
            .iter()
            .map(|(key, value)| 4 + key.len() + size_of_tree(value))
            .sum(),
        Tree::Null | Tree::Bool(_) | Tree::Int(_) => 4,
        Tree::Float(_) => 9,
    }
}

fn bytes_to_base64(value: &mut Tree) {
    match value {
        Tree::Bytes(bytes) => *value = Tree::Text(BASE64.encode(bytes)),
        Tree::List(items) => items.iter_mut().for_each(bytes_to_base64),
        Tree::Map(entries) => entries.values_mut().for_each(bytes_to_base64),
        Tree::Null | Tree::Bool(_) | Tree::Int(_) | Tree::Float(_) | Tree::Text(_) => {}
    }
}

/// Returns JSON as a tree.
pub fn tree_of(value: Value) -> Tree {
    match value {
        Value::Null => Tree::Null,
        Value::Bool(value) => Tree::Bool(value),
        Value::Number(number) => match number.as_i64() {
            Some(int) => Tree::Int(int),
            None => number.as_f64().map_or(Tree::Null, Tree::Float),
        },
        Value::String(text) => Tree::Text(text),
        Value::Array(items) => Tree::List(items.into_iter().map(tree_of).collect()),
        Value::Object(entries) => Tree::Map(entries.into_iter().map(|(key, value)| (key, tree_of(value))).collect()),
    }
}

/// Returns a tree as JSON, with bytes as base64.
pub fn json_of(tree: Tree) -> Value {
    match tree {
        Tree::Null => Value::Null,
        Tree::Bool(value) => value.into(),
        Tree::Int(value) => value.into(),
        Tree::Float(value) => value.into(),
        Tree::Text(text) => text.into(),
        Tree::Bytes(bytes) => BASE64.encode(bytes).into(),
        Tree::List(items) => items.into_iter().map(json_of).collect(),
        Tree::Map(entries) => Value::Object(entries.into_iter().map(|(key, value)| (key, json_of(value))).collect()),
    }
}
