//! Packs a client's inputs into binary frames for one channel. Each is delta-encoded against the last, so every frame must be sent.

use super::codes::{Previous, write_counter, write_value};
use super::{Field, InputSchema, Kind, Values, json};
use crate::bits::{Damaged, Writer};
use crate::wire::{IS_FIRST, IS_PACKED, Input, OFFER, read_header, write_header};

/// Packs inputs by the schema that a node has offered.
#[derive(Debug)]
pub struct Packer {
    channel: u64,
    /// The number of the node's schema offer. It is cleared once the first packed frame has sent it.
    offer: Option<u8>,
    schema: InputSchema,
    previous: Previous,
}

impl Packer {
    /// Creates a packer from the frame in which a node offers an input schema. Returns `None` for any other frame.
    ///
    /// # Errors
    /// The bytes are not a frame, or the offered schema is invalid.
    pub fn of_offer(frame: &[u8]) -> Result<Option<Self>, Damaged> {
        let (channel, OFFER, mut bits) = read_header(frame)? else {
            return Ok(None);
        };
        let offer = Some(bits.byte()?);
        let schema = InputSchema::parse(str::from_utf8(bits.rest()).unwrap_or_default())?;
        Ok(Some(Self {
            channel,
            offer,
            previous: Previous::new(&schema),
            schema,
        }))
    }

    /// Packs an input into a frame, which also acknowledges `received` frames. `None` if the input does not have its type's shape.
    pub fn pack(&mut self, received: u64, input: Input<'_>) -> Option<Vec<u8>> {
        let read = json::read(&self.schema, input.payload)?;
        let (mut out, previous) = (Writer::with_capacity(32), &mut self.previous);
        let flags = IS_PACKED | self.offer.map_or(0, |_| IS_FIRST);
        write_header(&mut out, self.channel, flags);
        if let Some(offer) = self.offer.take() {
            out.byte(offer);
        }
        write_counter(&mut out, received, &mut previous.received);
        write_counter(&mut out, input.n, &mut previous.n);
        out.bit(input.seen_ms.is_some());
        if let Some(seen_ms) = input.seen_ms {
            write_counter(&mut out, seen_ms, &mut previous.seen_ms);
        }
        out.count(read.position);
        let fields = &self.schema.types[read.position].fields[1..];
        write_fields(&mut out, fields, &read.values, &mut previous.values[read.position]);
        Some(out.into_bytes())
    }
}

fn write_fields(out: &mut Writer, fields: &[Field], values: &Values, previous: &mut [f64]) {
    for field in fields {
        let value = values[field.slot];
        if field.is_optional {
            out.bit(!value.is_nan());
        }
        if value.is_nan() {
            continue;
        }
        let last = std::mem::replace(&mut previous[field.slot], value);
        match &field.kind {
            Kind::Bool => out.bit(value != 0.0),
            Kind::Struct(fields) => write_fields(out, fields, values, previous),
            Kind::Enum(_) | Kind::Number(_) if value.to_bits() == last.to_bits() => out.bit(false),
            Kind::Enum(_) => {
                out.bit(true);
                out.count(value as usize);
            }
            Kind::Number(number) => {
                out.bit(true);
                write_value(out, number.grid, value, last);
            }
        }
    }
}
