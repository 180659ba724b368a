//! Inputs by their schema. Between a gateway and the call of a guest every input is JSON, so peers and journals know nothing of this.
//!
//! ```text
//! JSON ──Packer::pack──▶ frame ──Unpacker::unpack──▶ JSON ──InputSchema::record──▶ record
//!        (a client)              (its gateway)              (the owner)
//! ```
//!
//! Invariant: nothing here decides that an input is a misfit. What a step does not take stays JSON, and the guest judges it.
//! Which inputs become records under [`MANIFEST_KEY`] must never change: that shows in the memory whose hash ends a recording.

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

/// The key in a manifest's `extra` under which a module has the schema of its inputs, and by which it asks for records.
pub const MANIFEST_KEY: &str = "packed-inputs";

/// No packed input expands to more JSON. Every node takes a frame with so much (`limits.frame`).
pub const JSON_BYTES_MAX: usize = 990;

/// The most fields of a type, with `type` and the nested ones.
const FIELDS_MAX: usize = 36;

/// Numbers from here on stay JSON, whose parser warns of integers that lose digits.
const NUMBER_LIMIT: f64 = 1e15;

/// An input, by the slots of its fields: a number, 0 or 1, the position in an enum, or 0 for a struct. NaN stands for a missing field.
type Values = [f64; FIELDS_MAX];

/// The types of a module's inputs that can be packed. docs/reference/protocol.md has its JSON.
#[derive(Debug)]
pub struct InputSchema {
    text: String,
    types: Vec<InputType>,
}

#[derive(Debug)]
struct InputType {
    /// The first is `type`, an enum of one value.
    fields: Vec<Field>,
    slots: usize,
}

#[derive(Debug)]
struct Field {
    /// The name as JSON, with its colon.
    key: String,
    slot: usize,
    is_optional: bool,
    kind: Kind,
}

#[derive(Debug)]
enum Kind {
    Bool,
    /// The values as JSON.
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

/// A checked input as a guest gets it: 0xC1, the position of its type, and eight bytes for each field. No client's payload looks like one,
/// because gateways pass only JSON to a module of that codec.
#[derive(Debug)]
pub struct Record {
    bytes: [u8; 2 + 8 * FIELDS_MAX],
    len: usize,
}

impl InputSchema {
    /// Reads and checks the JSON of a manifest or of an offer.
    ///
    /// # Errors
    /// It is no schema that this version knows.
    pub fn parse(text: &str) -> Result<Self, Damaged> {
        Ok(Self {
            types: declared::types_of(text).ok_or(Damaged("the schema of the inputs is not valid"))?,
            text: text.to_owned(),
        })
    }

    /// The JSON, as the module wrote it.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the record of an input that fits the schema exactly.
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
    /// Returns what the match gets for a number; none if it is out of range. To round twice changes nothing.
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
