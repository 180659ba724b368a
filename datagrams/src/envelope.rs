//! The bytes of a datagram, and of the mark that numbers frames on the socket. No bytes make anything here panic.
//!
//! ```text
//! datagram = flags, count, echo, varint(received), [varint(first), (varint(length), frame)…]
//! mark     = 0xC1, 0x07, varint(number)
//! ```

#![deny(clippy::disallowed_methods)]

/// The largest datagram. Every path that carries QUIC has room for it, and every browser sends it.
pub const DATAGRAM_MAX: usize = 1_024;

/// The room for frames with their lengths, after the longest header.
pub const FRAMES_ROOM: usize = DATAGRAM_MAX - 3 - 2 * VARINT_MAX;

/// Numbers stay below 2^49, so JavaScript counts them exactly.
const VARINT_MAX: usize = 7;

/// A frame of synced state of a kind that no other has, in both directions.
const MARK: [u8; 2] = [0xC1, 0x07];

const SEES_LOSS: u8 = 1;
const ASKS: u8 = 2;
const SEES_FRESH_LOSS: u8 = 4;

/// The peer has broken the format or its rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a datagram or a mark is damaged: {0}")]
pub struct Damaged(pub &'static str);

/// What every datagram says.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Header {
    /// The sender has missed datagrams of late.
    pub sees_loss: bool,
    /// It has missed one in the last seconds.
    pub sees_fresh_loss: bool,
    /// The sender wants an answer at once.
    pub asks: bool,
    /// Counts the sender's datagrams from 1, and wraps.
    pub count: u8,
    /// The `count` of the last datagram that the sender got; 0 before the first.
    pub echo: u8,
    /// The sender has all frames up to this number.
    pub received: u64,
}

/// A datagram whose lengths are checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Envelope<'a> {
    pub header: Header,
    /// The number of the first frame; 0 if there is none.
    pub first: u64,
    frames: &'a [u8],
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
        let mut rest = frames;
        while !rest.is_empty() {
            read_frame(&mut rest)?;
        }
        Ok(Self { header, first, frames })
    }

    /// The frames, with their numbers.
    pub fn frames(&self) -> impl Iterator<Item = (u64, &'a [u8])> + use<'a> {
        let mut rest = self.frames;
        (self.first..).zip(std::iter::from_fn(move || read_frame(&mut rest).ok()))
    }
}

/// Appends a datagram. The frames must fit into [`FRAMES_ROOM`].
pub fn write<'a>(out: &mut Vec<u8>, header: Header, first: u64, frames: impl IntoIterator<Item = &'a [u8]>) {
    let flags = u8::from(header.sees_loss) * SEES_LOSS
        + u8::from(header.sees_fresh_loss) * SEES_FRESH_LOSS
        + u8::from(header.asks) * ASKS;
    out.extend([flags, header.count, header.echo]);
    write_varint(out, header.received);
    for (index, frame) in frames.into_iter().enumerate() {
        if index == 0 {
            write_varint(out, first);
        }
        write_varint(out, frame.len() as u64);
        out.extend_from_slice(frame);
    }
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

/// Returns the number in a mark; none for any other frame.
///
/// # Errors
/// The frame begins as a mark, and is none.
pub fn read_mark(frame: &[u8]) -> Result<Option<u64>, Damaged> {
    let Some(mut rest) = frame.strip_prefix(&MARK) else {
        return Ok(None);
    };
    let number = read_varint(&mut rest)?;
    rest.is_empty().then_some(Some(number)).ok_or(Damaged("it is too long"))
}

const ENDS_EARLY: Damaged = Damaged("it ends too early");

fn read_frame<'a>(bytes: &mut &'a [u8]) -> Result<&'a [u8], Damaged> {
    let len = usize::try_from(read_varint(bytes)?).map_err(|_| ENDS_EARLY)?;
    bytes.split_off(..len).ok_or(ENDS_EARLY)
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
