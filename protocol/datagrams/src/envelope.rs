//! Encodes and decodes datagrams, and the mark that numbers frames on the WebSocket. No input makes anything here panic.
//!
//! ```text
//! datagram = flags, count, echo, varint(received), [varint(first), (varint(length), frame)…]
//! mark     = 0xC1, 0x07, varint(number)
//! ```
//!
//! Consecutive inputs are usually similar, so frames can be delta-compressed. If the flag for that is set, each frame but the first omits
//! one span of bytes that the previous frame has at the same offset, and has `varint(start), varint(span's length)` after its length.

#![deny(clippy::disallowed_methods)]

use std::borrow::Cow;
use std::ops::Range;

/// A datagram's maximum size, even with its omitted spans filled in. Every QUIC path has room for it, and every browser can send it.
pub const DATAGRAM_MAX: usize = 1_024;

/// The bytes of a datagram that are available for frames and their length prefixes, after the longest possible header.
pub const FRAMES_ROOM: usize = DATAGRAM_MAX - 3 - 2 * VARINT_MAX;

/// The maximum length of a varint in bytes. Numbers then stay below 2^49, so JavaScript represents them exactly.
const VARINT_MAX: usize = 7;

/// The prefix of a mark, the WebSocket frame that announces the next frame's number. It looks like a synced-state frame of a kind that is
/// otherwise unused in both directions.
const MARK: [u8; 2] = [0xC1, 0x07];

const SEES_LOSS: u8 = 1;
const ASKS: u8 = 2;
const SEES_FRESH_LOSS: u8 = 4;
const HAS_SPANS: u8 = 8;

/// The maximum number of bytes needed to encode the start and length of an omitted span.
const SPAN_BYTES: usize = 4;

/// The peer has broken the format or its rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a datagram or a mark is damaged: {0}")]
pub struct Damaged(pub &'static str);

/// The header of every datagram.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Header {
    /// Whether the sender has missed any of its peer's datagrams recently.
    pub sees_loss: bool,
    /// Whether the sender has missed one of its peer's datagrams in the last few seconds.
    pub sees_fresh_loss: bool,
    /// The sender wants an answer at once.
    pub asks: bool,
    /// The datagram's sequence number. It starts at 1, and wraps around.
    pub count: u8,
    /// The `count` of the last datagram that the sender got; 0 before the first.
    pub echo: u8,
    /// The sender has all frames up to this number.
    pub received: u64,
}

/// A parsed datagram, whose frame lengths have been validated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Envelope<'a> {
    pub header: Header,
    /// The number of the first frame; 0 if there is none.
    pub first: u64,
    /// Whole frames, each after its length.
    frames: Cow<'a, [u8]>,
}

impl<'a> Envelope<'a> {
    /// Reads a whole datagram. Unknown flags are ignored.
    ///
    /// # Errors
    /// The bytes are no such datagram.
    pub fn read(bytes: &'a [u8]) -> Result<Self, Damaged> {
        if bytes.len() > DATAGRAM_MAX {
            return Err(Damaged("it is too long"));
        }
        let ([flags, count, echo], mut frames) = bytes.split_first_chunk().ok_or(ENDS_EARLY)?;
        let header = Header {
            sees_loss: flags & SEES_LOSS != 0,
            sees_fresh_loss: flags & SEES_FRESH_LOSS != 0,
            asks: flags & ASKS != 0,
            count: *count,
            echo: *echo,
            received: read_varint(&mut frames)?,
        };
        let mut first = 0;
        if !frames.is_empty() {
            first = read_varint(&mut frames)?;
            if first == 0 || frames.is_empty() {
                return Err(Damaged("it has no frame, or one with the number 0"));
            }
        }
        let frames = match flags & HAS_SPANS {
            0 => Cow::Borrowed(frames),
            _ => Cow::Owned(fill_spans(frames)?),
        };
        let mut rest = &*frames;
        while !rest.is_empty() {
            read_frame(&mut rest)?;
        }
        Ok(Self { header, first, frames })
    }

    /// The frames, with their numbers.
    pub fn frames(&self) -> impl Iterator<Item = (u64, &[u8])> + Clone {
        let mut rest = &*self.frames;
        (self.first..).zip(std::iter::from_fn(move || read_frame(&mut rest).ok()))
    }
}

/// Appends a datagram. The frames must fit into [`FRAMES_ROOM`].
pub fn write<'a>(out: &mut Vec<u8>, header: Header, first: u64, frames: impl Iterator<Item = &'a [u8]> + Clone) {
    let later = frames.clone().zip(frames.clone().skip(1));
    let spans = later.map(|(before, frame)| (frame, common_span(before, frame)));
    let saved = spans.clone().map(|(_, span)| span.len() as isize - SPAN_BYTES as isize);
    let has_spans = saved.sum::<isize>() > 0;
    let flags = [
        (header.sees_loss, SEES_LOSS),
        (header.asks, ASKS),
        (header.sees_fresh_loss, SEES_FRESH_LOSS),
        (has_spans, HAS_SPANS),
    ];
    let flags = flags.map(|(is_set, flag)| u8::from(is_set) * flag).iter().sum();
    out.extend([flags, header.count, header.echo]);
    write_varint(out, header.received);
    for (index, frame) in frames.take(if has_spans { 1 } else { usize::MAX }).enumerate() {
        if index == 0 {
            write_varint(out, first);
        }
        write_varint(out, frame.len() as u64);
        out.extend_from_slice(frame);
    }
    for (frame, span) in spans.take(if has_spans { usize::MAX } else { 0 }) {
        [frame.len(), span.start, span.len()]
            .into_iter()
            .for_each(|number| write_varint(out, number as u64));
        out.extend_from_slice(&frame[..span.start]);
        out.extend_from_slice(&frame[span.end..]);
    }
}

/// Returns the longest byte range in which two frames are equal, or the first one if there is a tie.
fn common_span(before: &[u8], frame: &[u8]) -> Range<usize> {
    let (mut longest, mut start) = (0..0, 0);
    for (at, (old, new)) in before.iter().zip(frame).enumerate() {
        if old != new {
            start = at + 1;
        } else if at + 1 - start > longest.len() {
            longest = start..at + 1;
        }
    }
    longest
}

/// Decompresses a datagram's frames by filling in the spans omitted from each. Returns the whole frames, each prefixed by its length.
fn fill_spans(mut bytes: &[u8]) -> Result<Vec<u8>, Damaged> {
    let (mut out, first) = (Vec::with_capacity(2 * bytes.len()), read_frame(&mut bytes)?);
    write_varint(&mut out, first.len() as u64);
    let mut before = out.len()..out.len() + first.len();
    out.extend_from_slice(first);
    while !bytes.is_empty() {
        let (len, start, span) = (read_len(&mut bytes)?, read_len(&mut bytes)?, read_len(&mut bytes)?);
        if start + span > len.min(before.len()) || out.len() + len > FRAMES_ROOM {
            return Err(Damaged("a span is out of place, or makes it too long"));
        }
        let (head, tail) = bytes.split_off(..len - span).ok_or(ENDS_EARLY)?.split_at(start);
        write_varint(&mut out, len as u64);
        let from = std::mem::replace(&mut before, out.len()..out.len() + len).start + start;
        out.extend_from_slice(head);
        out.extend_from_within(from..from + span);
        out.extend_from_slice(tail);
    }
    Ok(out)
}

/// How much of [`FRAMES_ROOM`] a frame takes.
pub fn room_for(frame: &[u8]) -> usize {
    frame.len() + 1 + usize::from(frame.len() >= 128)
}

/// Returns the frame that says which number the next frame on the socket has.
pub fn mark(number: u64) -> Vec<u8> {
    let mut out = MARK.to_vec();
    write_varint(&mut out, number);
    out
}

/// Parses a mark, the WebSocket frame that announces the next frame's number, and returns that number. `None` for any other frame.
///
/// # Errors
/// The frame begins like a mark, but is malformed.
pub(crate) fn read_mark(frame: &[u8]) -> Result<Option<u64>, Damaged> {
    let Some(mut rest) = frame.strip_prefix(&MARK) else {
        return Ok(None);
    };
    let number = read_varint(&mut rest)?;
    rest.is_empty().then_some(Some(number)).ok_or(Damaged("it is too long"))
}

const ENDS_EARLY: Damaged = Damaged("it ends too early");

fn read_frame<'a>(bytes: &mut &'a [u8]) -> Result<&'a [u8], Damaged> {
    let len = read_len(bytes)?;
    bytes.split_off(..len).ok_or(ENDS_EARLY)
}

fn read_len(bytes: &mut &[u8]) -> Result<usize, Damaged> {
    let len = Some(read_varint(bytes)?).filter(|len| *len <= DATAGRAM_MAX as u64);
    len.map(|len| len as usize).ok_or(ENDS_EARLY)
}

fn read_varint(bytes: &mut &[u8]) -> Result<u64, Damaged> {
    let mut value = 0;
    for index in 0..VARINT_MAX {
        let byte = bytes.split_off_first().ok_or(ENDS_EARLY)?;
        value |= u64::from(byte & 127) << (7 * index);
        if *byte < 128 {
            return Ok(value);
        }
    }
    Err(Damaged("a number is too large"))
}

fn write_varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 128 {
        out.push(value as u8 | 128);
        value >>= 7;
    }
    out.push(value as u8);
}
