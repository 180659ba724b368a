//! The compact encoding of a `HostPart` for backups: the usual encoding without the ring of recent outputs, prefixed by its length, and
//! then the ring in a compact form. It is never stored in the database.

use bytes::Bytes;

use super::{DecodeError, HostPart};
use crate::matches::ring::Ring;
use crate::matches::varint::{Reader, put_number};

/// The first byte of a packed `HostPart`. The version bytes of the usual encoding stay below it.
const PACKED: u8 = 0x80;

impl HostPart {
    pub fn pack(mut self) -> Vec<u8> {
        let ring = std::mem::take(&mut self.ring);
        let (rest, mut out) = (self.encode(), vec![PACKED]);
        put_number(&mut out, rest.len() as u64);
        out.extend_from_slice(&rest);
        ring.pack(&mut out);
        out
    }

    /// Decodes what [`pack`](Self::pack) or [`encode`](Self::encode) wrote.
    pub fn unpack(bytes: Bytes) -> Result<HostPart, DecodeError> {
        if bytes.first() != Some(&PACKED) {
            return Self::decode(&bytes);
        }
        let impossible = |what| DecodeError::Impossible { what };
        let mut reader = Reader { bytes, at: 1 };
        let mut part = Self::decode(&reader.counted().map_err(impossible)?)?;
        part.ring = Ring::unpack(reader).map_err(impossible)?;
        part.find_impossible().map(impossible).map_or(Ok(part), Err)
    }
}
