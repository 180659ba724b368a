//! Where a client's WebSocket frames begin and end (RFC 6455, 5.2). Headers are parsed by the WebSocket library, which also gets every frame
//! that is unusual or wrong.
//!
//! Pure.

#![deny(clippy::disallowed_methods)]

use std::io::Cursor;

use bytes::Bytes;
use rookery_protocol::client::Encoding;
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Control, Data, OpCode};

/// The size of the longest WebSocket frame header: with a 64-bit length and a mask.
const HEADER_BYTES_MAX: usize = 14;

/// Parses the message at the start of `bytes`, and returns it unmasked, with the remaining bytes. `None` unless it is complete in a single
/// frame, of the type that `kind` returns for it.
pub(super) fn whole_message(bytes: &[u8], len_max: usize, kind: impl FnOnce(&[u8]) -> Data) -> Option<(Bytes, &[u8])> {
    let mut cursor = Cursor::new(bytes);
    let (header, len) = FrameHeader::parse(&mut cursor).ok()??;
    let is_ordinary = header.is_final && !(header.rsv1 || header.rsv2 || header.rsv3);
    let mask = header.mask.filter(|_| is_ordinary)?;
    let len = usize::try_from(len).ok().filter(|len| *len <= len_max)?;
    let (masked, rest) = bytes[cursor.position() as usize..].split_at_checked(len)?;
    let mut message = masked.to_vec();
    let (words, last) = message.as_chunks_mut();
    for word in words {
        *word = (u32::from_ne_bytes(*word) ^ u32::from_ne_bytes(mask)).to_ne_bytes();
    }
    last.iter_mut().zip(mask).for_each(|(byte, mask)| *byte ^= mask);
    (header.opcode == OpCode::Data(kind(&message))).then(|| (message.into(), rest))
}

/// The WebSocket frame type (text or binary) for a message. It follows the encoding, except that synced state is always binary.
pub(super) fn kind_of(encoding: Encoding, message: &[u8]) -> Data {
    match encoding {
        Encoding::Json if !is_state(message) => Data::Text,
        Encoding::Json | Encoding::MsgPack => Data::Binary,
    }
}

/// Whether a message is a frame of synced state.
pub(super) fn is_state(message: &[u8]) -> bool {
    message.first() == Some(&rookery_state::wire::MARK)
}

/// Tracks the WebSocket frame boundaries in a stream of bytes.
#[derive(Debug, Default)]
pub(super) struct Framing {
    /// A partly received frame header. `header_len` is its length so far.
    header: [u8; HEADER_BYTES_MAX],
    header_len: usize,
    payload_left: u64,
    /// The last data frame was not the last of its message.
    is_fragmented: bool,
    /// Whether a close frame or an invalid header was seen.
    has_ended: bool,
}

impl Framing {
    pub(super) fn is_between_messages(&self) -> bool {
        self.header_len == 0 && self.payload_left == 0 && !self.is_fragmented && !self.has_ended
    }

    /// Advances over the next bytes of the stream.
    pub(super) fn pass(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() && !self.has_ended {
            let passed = match self.payload_left.min(bytes.len() as u64) {
                0 => self.pass_header(bytes),
                payload => {
                    self.payload_left -= payload;
                    payload as usize
                }
            };
            bytes = &bytes[passed..];
        }
    }

    /// Returns how many of the bytes belong to the header.
    fn pass_header(&mut self, bytes: &[u8]) -> usize {
        let had = std::mem::take(&mut self.header_len);
        let has = HEADER_BYTES_MAX.min(had + bytes.len());
        self.header[had..has].copy_from_slice(&bytes[..has - had]);
        let mut cursor = Cursor::new(&self.header[..has]);
        match FrameHeader::parse(&mut cursor) {
            Ok(Some((header, len))) => {
                match header.opcode {
                    OpCode::Data(_) => self.is_fragmented = !header.is_final,
                    OpCode::Control(kind) => self.has_ended = kind == Control::Close,
                }
                self.payload_left = len;
                return cursor.position() as usize - had;
            }
            Ok(None) => self.header_len = has,
            Err(_) => self.has_ended = true,
        }
        has - had
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const TEXT: OpCode = OpCode::Data(Data::Text);

    fn json(message: &[u8]) -> Data {
        kind_of(Encoding::Json, message)
    }

    fn frame(opcode: OpCode, is_final: bool, payload: &[u8]) -> Vec<u8> {
        let (mask, mut bytes) = ([1, 22, 133, 244], Vec::new());
        let header = FrameHeader {
            opcode,
            is_final,
            mask: Some(mask),
            ..FrameHeader::default()
        };
        header.format(payload.len() as u64, &mut bytes).unwrap();
        bytes.extend(payload.iter().zip(mask.iter().cycle()).map(|(byte, mask)| byte ^ mask));
        bytes
    }

    #[test]
    fn only_a_whole_masked_message_of_the_right_kind_and_size_is_taken() {
        let good = frame(TEXT, true, b"hello");
        let taken = |bytes: &[u8], len_max| whole_message(bytes, len_max, json).map(|(text, _)| text);
        assert_eq!(taken(&good, 5).unwrap(), "hello");
        assert_eq!(taken(&good, 4), None);
        assert_eq!(whole_message(&good, 5, |_| Data::Binary), None);
        let like_state = [rookery_state::wire::MARK];
        assert_eq!(taken(&frame(TEXT, true, &like_state), 5), None);
        assert!(taken(&frame(OpCode::Data(Data::Binary), true, &like_state), 5).is_some());
        assert!((0..good.len()).all(|len| taken(&good[..len], 5).is_none()));
        // The bits of the first byte are the last frame's, three reserved ones and the kind; the next is the mask's.
        for bit in 0..9 {
            let mut other = good.clone();
            other[bit / 8] ^= 0x80 >> (bit % 8);
            assert_eq!(taken(&other, 5), None, "bit {bit}");
        }
    }

    #[test]
    fn nothing_is_a_message_after_a_close_or_a_wrong_header() {
        for end in [OpCode::Control(Control::Close), OpCode::Data(Data::Reserved(3))] {
            let mut framing = Framing::default();
            framing.pass(&[frame(end, true, b""), frame(TEXT, true, b"x")].concat());
            assert!(!framing.is_between_messages());
        }
    }

    proptest! {
        #[test]
        fn a_message_is_unmasked_whatever_its_length(message in prop::collection::vec(any::<u8>(), 0..300), rest: Vec<u8>) {
            let bytes = [frame(TEXT, true, &message), rest.clone()].concat();
            prop_assert_eq!(whole_message(&bytes, 300, |_| Data::Text), Some((message.into(), &rest[..])));
        }

        #[test]
        fn the_ends_of_messages_are_found_however_the_bytes_are_cut(
            frames in prop::collection::vec((0..3, prop::sample::select(vec![0, 1, 125, 126, 65_536])), 1..6),
            step in 1..40_usize,
        ) {
            let (mut bytes, mut ends, mut is_open) = (Vec::new(), Vec::new(), false);
            for (kind, len) in frames {
                let data = if is_open { OpCode::Data(Data::Continue) } else { TEXT };
                if kind == 0 {
                    bytes.extend(frame(OpCode::Control(Control::Ping), true, &vec![7; len.min(125)]));
                } else {
                    is_open = kind == 1;
                    bytes.extend(frame(data, !is_open, &vec![7; len]));
                }
                ends.extend((!is_open).then_some(bytes.len()));
            }
            let (mut framing, mut at) = (Framing::default(), 0);
            for piece in bytes.chunks(step) {
                framing.pass(piece);
                at += piece.len();
                assert_eq!(framing.is_between_messages(), ends.contains(&at), "at {at}");
            }
        }
    }
}
