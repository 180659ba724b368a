//! Packs players' inputs into compact binary forms, using the module's input schema. From the gateway until the guest is called, every
//! input is JSON, so peer messages and journals are unaffected.
//!
//! ```text
//! JSON ──Packer::pack──▶ frame ──Unpacker::unpack──▶ JSON ──InputSchema::record──▶ record
//!        (a client)              (its gateway)              (the owner)
//! ```
//!
//! Invariant: nothing here rejects an input for not matching the schema. An input that a stage cannot convert stays JSON, and the guest
//! validates it. Which inputs become records under [`MANIFEST_KEY`] must never change: it affects guest memory, whose hash is stored at the
//! end of a recording.

mod codes;
mod declared;
mod fit;
mod json;
mod packer;
mod unpacker;

pub use self::packer::Packer;
pub use self::unpacker::Unpacker;
use crate::bits::Damaged;
use crate::wire::MARK;

/// The key in a manifest's `extra` that holds the module's input schema. Setting it also asks for inputs to be passed as binary `Record`s.
pub const MANIFEST_KEY: &str = "packed-inputs";

/// The maximum size of the JSON that a packed input expands to. Every node accepts a frame with this much, whatever its `limits.frame`.
pub const JSON_BYTES_MAX: usize = 990;

/// The maximum number of fields in an input type, counting `type` and nested fields.
const FIELDS_MAX: usize = 36;

/// Numbers of this magnitude or more are not packed. They stay JSON, whose parser warns about integers that lose precision.
const NUMBER_LIMIT: f64 = 1e15;

/// An input's field values by slot. Each is a number, 0 or 1 for a boolean, an enum's index, or 0 for a struct. NaN means missing.
type Values = [f64; FIELDS_MAX];

/// The schema of a module's input types that can be packed. docs/reference/protocol.md describes its JSON.
#[derive(Debug)]
pub struct InputSchema {
    text: String,
    types: Vec<InputType>,
}

#[derive(Debug)]
struct InputType {
    /// The input type's fields. The first is the tag `type`, an enum with a single value.
    fields: Vec<Field>,
    slots: usize,
}

#[derive(Debug)]
struct Field {
    /// The field's name as a JSON string, followed by a colon.
    key: String,
    slot: usize,
    is_optional: bool,
    kind: Kind,
}

#[derive(Debug)]
enum Kind {
    Bool,
    /// An enum, with each of its values as JSON text.
    Enum(Vec<String>),
    Number(Number),
    Struct(Vec<Field>),
}

#[derive(Debug)]
struct Number {
    is_whole: bool,
    min: f64,
    max: f64,
    grid: codes::Grid,
    round: Option<declared::Round>,
}

/// A validated input in the binary form that a guest gets: 0xC1, the index of its type, and eight bytes for each field. A client cannot
/// forge one, because gateways pass only JSON to a module with the JSON codec.
#[derive(Debug)]
pub struct Record {
    bytes: [u8; 2 + 8 * FIELDS_MAX],
    len: usize,
}

impl InputSchema {
    /// Parses and validates an input schema's JSON, from a manifest or from a node's offer to a client.
    ///
    /// # Errors
    /// The text is not a schema that this version supports.
    pub fn parse(text: &str) -> Result<Self, Damaged> {
        Ok(Self {
            types: declared::types_of(text).ok_or(Damaged("the schema of the inputs is not valid"))?,
            text: text.to_owned(),
        })
    }

    /// Returns the schema's JSON, as the module wrote it.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Converts a JSON input to a binary record. Returns `None` unless it matches the schema exactly.
    pub fn record(&self, json: &[u8]) -> Option<Record> {
        let input = json::read(self, json).filter(|input| input.is_in_range)?;
        let mut record = Record {
            bytes: [MARK; 2 + 8 * FIELDS_MAX],
            len: 2 + 8 * self.types[input.position].slots,
        };
        record.bytes[1] = input.position as u8;
        for (bytes, value) in record.bytes[2..record.len]
            .as_chunks_mut()
            .0
            .iter_mut()
            .zip(&input.values)
        {
            *bytes = value.to_le_bytes();
        }
        Some(record)
    }
}

impl Record {
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

impl Number {
    /// Range-checks a number and rounds it to the value that the match gets. `None` if it is out of range. The rounding is idempotent.
    fn checked(&self, value: f64) -> Option<f64> {
        if value < self.min || value > self.max || self.is_whole && f64::from(value as i32) != value {
            return None;
        }
        let rounded = match self.round.and_then(|round| Some((round, self.grid.steps(value)?))) {
            None => return Some(value),
            Some((declared::Round::Float, _)) => f64::from(value as f32),
            Some((declared::Round::Grid, steps)) => self.grid.value(steps),
        };
        // The sum turns -0 into 0, as JavaScript's JSON does.
        Some(rounded.max(self.min).min(self.max) + 0.0)
    }
}
