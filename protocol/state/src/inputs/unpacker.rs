//! Expands a client's packed input frames to JSON on the gateway, for one channel, and offers input schemas to the client. It must get
//! every packed frame of the channel in order, even one whose input is then refused.
//!
//! Invariant: a frame is decoded with the schema that the client packed it with, even if the match now uses another. After a corrupt frame,
//! none is decoded until the client starts over.

use std::collections::VecDeque;
use std::sync::Arc;

use super::codes::{Previous, read_counter, read_value};
use super::{Field, InputSchema, Kind};
use crate::bits::{Damaged, Reader, Writer};
use crate::wire::{ClientFrame, IS_FIRST, Input, OFFER, read_header, write_header};

/// How many of the most recently offered schemas are kept. A client may start packing with any of them.
const OFFERS_MAX: usize = 8;

/// Expands a client's packed inputs.
#[derive(Debug, Default)]
pub struct Unpacker {
    /// The schemas offered to the client, with their numbers, newest first.
    offers: VecDeque<(u8, Arc<InputSchema>)>,
    taken: Option<(Arc<InputSchema>, Previous)>,
    json: Vec<u8>,
}

impl Unpacker {
    /// Returns the frame that offers a schema to the client.
    pub fn offer(&mut self, channel: u64, schema: &Arc<InputSchema>) -> Vec<u8> {
        let newest = self.offers.front();
        if newest.is_none_or(|(_, newest)| newest.text != schema.text) {
            let number = newest.map_or(0, |(number, _)| number.wrapping_add(1));
            self.offers.truncate(OFFERS_MAX - 1);
            self.offers.push_front((number, Arc::clone(schema)));
        }
        let mut out = Writer::default();
        write_header(&mut out, channel, OFFER);
        out.byte(self.offers[0].0);
        [out.finish(), schema.text.as_bytes()].concat()
    }

    /// Expands a [packed frame](crate::wire::packed_channel) to the equivalent frame with a JSON input.
    ///
    /// # Errors
    /// The frame is corrupt, or does not follow from an offered schema and the preceding frames.
    pub fn unpack(&mut self, frame: &[u8]) -> Result<ClientFrame<'_>, Damaged> {
        let mut taken = self.taken.take();
        let (channel, flags, mut bits) = read_header(frame)?;
        if flags & IS_FIRST != 0 {
            let named = bits.byte()?;
            let offer = self.offers.iter().find(|(number, _)| *number == named);
            taken = offer.map(|(_, schema)| (Arc::clone(schema), Previous::new(schema)));
        }
        let (schema, mut previous) = taken.ok_or(Damaged("a packed input follows no offer, or a damaged input"))?;
        let received = read_counter(&mut bits, &mut previous.received)?;
        let n = read_counter(&mut bits, &mut previous.n)?;
        let seen_ms = bits.bit()?.then(|| read_counter(&mut bits, &mut previous.seen_ms));
        let seen_ms = seen_ms.transpose()?;
        let position = bits.count()?;
        let of_type = schema.types.get(position).ok_or(Damaged("an input is of no type"))?;
        self.json.clear();
        expand(
            &mut bits,
            &of_type.fields,
            &mut previous.values[position],
            &mut self.json,
        )?;
        if !bits.rest().is_empty() {
            return Err(Damaged("bytes follow a packed input"));
        }
        self.taken = Some((schema, previous));
        let payload = &self.json;
        Ok(ClientFrame {
            channel,
            received,
            input: Some(Input { n, seen_ms, payload }),
        })
    }
}

fn expand(bits: &mut Reader<'_>, fields: &[Field], previous: &mut [f64], json: &mut Vec<u8>) -> Result<(), Damaged> {
    json.push(b'{');
    for field in fields {
        if field.is_optional && !bits.bit()? {
            continue;
        }
        json.extend_from_slice(field.key.as_bytes());
        let last = &mut previous[field.slot];
        match &field.kind {
            Kind::Bool => json.extend_from_slice(if bits.bit()? { b"true" } else { b"false" }),
            Kind::Struct(fields) => expand(bits, fields, previous, json)?,
            Kind::Enum(values) => {
                // The first slot is `type`, which has no bits.
                if field.slot > 0 && bits.bit()? {
                    *last = bits.count()? as f64;
                }
                let value = values.get(*last as usize).ok_or(Damaged("an enum lacks a value"))?;
                json.extend_from_slice(value.as_bytes());
            }
            Kind::Number(number) => {
                if bits.bit()? {
                    *last = read_value(bits, number.grid, *last)?;
                }
                write_number(json, *last);
            }
        }
        json.push(b',');
    }
    json.pop_if(|byte| *byte == b',');
    json.push(b'}');
    Ok(())
}

/// Writes a number as JSON, with the fewest digits that parse back to the same value.
fn write_number(json: &mut Vec<u8>, value: f64) {
    let whole = value as i64;
    let written = match (whole as f64).to_bits() == value.to_bits() {
        true => serde_json::to_writer(json, &whole),
        false => serde_json::to_writer(json, &value),
    };
    written.expect("a vector takes all bytes");
}
