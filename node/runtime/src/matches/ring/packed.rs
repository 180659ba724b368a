//! A compact encoding of a match's ring of recent outputs, for the snapshots sent to backups. The ring is most of a busy match's snapshot,
//! and after a node dies hundreds of snapshots are read and written at once.
//!
//! The encoding starts with the last dropped sequence number. Each output is then a tag, a length and the payload. A plain message also
//! has, after the tag, the deltas of its sequence number and time from the previous output, and its seat. All numbers are varints.

use std::sync::Arc;

use rookery_protocol::output::{Audience, Body, Output};
use rookery_protocol::peer;

use super::{OUTPUTS_MAX, Ring, size_of_output};
use crate::matches::varint::{Reader, put_number};

/// The tag of an output that is not a plain message. Its payload is the whole output, as a MessagePack map.
const NAMED: u8 = 0;
const TO_EVERYONE: u8 = 1;
const TO_ONE: u8 = 2;
const TO_OTHERS: u8 = 3;

impl Ring {
    pub(in crate::matches) fn pack(&self, out: &mut Vec<u8>) {
        put_number(out, self.dropped_to);
        let (mut seq, mut at_ms) = (0, 0);
        for output in &self.outputs {
            let (tag, seat, payload) = match (&output.body, &output.audience) {
                (Body::Data { data }, Audience::Everyone) => (TO_EVERYONE, 0, data),
                (Body::Data { data }, Audience::One(seat)) => (TO_ONE, *seat, data),
                (Body::Data { data }, Audience::Except(seat)) => (TO_OTHERS, *seat, data),
                _ => (NAMED, 0, &peer::encode(output)),
            };
            out.push(tag);
            if tag != NAMED {
                put_number(out, output.seq.wrapping_sub(seq));
                put_number(out, output.at_ms.wrapping_sub(at_ms));
                put_number(out, seat.into());
            }
            put_number(out, payload.len() as u64);
            out.extend_from_slice(payload);
            (seq, at_ms) = (output.seq, output.at_ms);
        }
    }

    /// Decodes a ring from all remaining bytes of `reader`. The payloads of plain messages are not copied: they share the reader's buffer.
    pub(in crate::matches) fn unpack(mut reader: Reader) -> Result<Ring, &'static str> {
        let mut ring = Ring::starting_after(reader.number_up_to(u64::MAX)?);
        let mut before = (0, 0);
        while reader.at < reader.bytes.len() {
            if ring.len() == OUTPUTS_MAX {
                return Err("more outputs than are kept");
            }
            let output = read_output(&mut reader, before)?;
            before = (output.seq, output.at_ms);
            ring.bytes += size_of_output(&output);
            ring.outputs.push_back(Arc::new(output));
        }
        Ok(ring)
    }
}

fn read_output(reader: &mut Reader, (seq, at_ms): (u64, u64)) -> Result<Output, &'static str> {
    let audience = match reader.byte()? {
        NAMED => return peer::decode(&reader.counted()?).map_err(|_| "an output that cannot be read"),
        TO_EVERYONE => |_| Audience::Everyone,
        TO_ONE => Audience::One,
        TO_OTHERS => Audience::Except,
        _ => return Err("an unknown kind of output"),
    };
    Ok(Output {
        seq: seq.wrapping_add(reader.number_up_to(u64::MAX)?),
        at_ms: at_ms.wrapping_add(reader.number_up_to(u64::MAX)?),
        audience: audience(reader.small()?),
        body: Body::Data {
            data: reader.counted()?,
        },
    })
}
