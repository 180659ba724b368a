//! Payloads: the fields of a frame whose content belongs to a module's match logic. They are opaque here: a [`Payload`] keeps the bytes as
//! they came, and becomes the module's bytes only when the module's codec is known.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The encoding of one connection's frames: JSON or MessagePack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Encoding {
    /// `rookery.v1.json`: text frames.
    Json,
    /// `rookery.v1.msgpack`: binary frames.
    MsgPack,
}

/// How a module's payload bytes travel to clients (`codec` in match.wit).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum PayloadCodec {
    Json,
    Binary,
}

/// A payload as the client sent it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Payload {
    /// The field was not there.
    #[default]
    Absent,
    /// The text of one JSON value, from a JSON frame.
    Json(Bytes),
    /// `bin` (or `str`, taken as its UTF-8 bytes) from a MessagePack frame.
    Raw(Bytes),
}

/// A payload that a module sends to a client, with the codec that determines how it is encoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PayloadOut {
    pub codec: PayloadCodec,
    pub bytes: Bytes,
}
