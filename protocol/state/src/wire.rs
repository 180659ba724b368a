//! The headers of the binary frames between a node and a client, in both directions. docs/reference/protocol.md has the format.

use crate::bits::{Damaged, Reader, Writer};

/// The first byte of every synced-state frame. No MessagePack value or UTF-8 text starts with this byte.
pub const MARK: u8 = 0xC1;

/// A client sends an acknowledgement each time it has received this many frames.
pub const CONFIRM_FRAMES: usize = 16;

/// A client sends an acknowledgement each time it has received this many bytes.
pub const CONFIRM_BYTES: usize = 64 << 10;

/// The length of a match's id as text.
const MATCH_ID_BYTES: usize = 26;

/// The kind of frame that tells a client how fast to produce paced inputs. It has no rows, and is not counted in acknowledgements.
const PACE: u64 = 5;

/// How long a pace (the input speed that a node asks of a client) stays in effect, in milliseconds of the frames' match time.
pub const PACE_HOLDS_MS: u64 = 1_000;

/// The kind of the frame that offers an input schema to a client. It does not count towards the frames that a client acknowledges.
pub(crate) const OFFER: u64 = 6;

const HAS_INPUT: u64 = 1;
const HAS_SEEN: u64 = 2;
/// The header flag of a client frame with a packed input. It is never set with [`HAS_SEEN`], since all three flags mark a datagram.
pub(crate) const IS_PACKED: u64 = 4;
/// The header flag, used with [`IS_PACKED`], of the first packed frame, which names the offered schema and depends on no earlier frame.
pub(crate) const IS_FIRST: u64 = 1;

/// The kinds of frames from a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Step = 0,
    /// A state update after a pause in changes: every row's previous movement counts as zero in its deltas.
    StepAfterRest = 1,
    CatchUp = 2,
    View = 3,
    Schema = 4,
}

/// A frame from a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Frame<'a> {
    pub channel: u64,
    /// The frame's kind. `None` for a [pace](read_pace), an [offer](crate::inputs::Packer::of_offer), and for a kind of a later version,
    /// which a client ignores.
    pub kind: Option<Kind>,
    pub body: &'a [u8],
}

impl<'a> Frame<'a> {
    /// Parses a frame's header.
    ///
    /// # Errors
    /// The bytes are not a synced-state frame.
    pub fn read(bytes: &'a [u8]) -> Result<Self, Damaged> {
        let (channel, kind, bits) = read_header(bytes)?;
        let kinds = [Kind::Step, Kind::StepAfterRest, Kind::CatchUp, Kind::View, Kind::Schema];
        Ok(Frame {
            channel,
            kind: kinds.get(kind as usize).copied(),
            body: bits.rest(),
        })
    }

    /// Reads the input counter of a frame with rows. For a full view it is the number of the seat's last applied input. For other frames it
    /// is the increase since the previous frame.
    ///
    /// # Errors
    /// The body is too short.
    pub fn inputs(&self) -> Result<u64, Damaged> {
        let mut bits = Reader::new(self.body);
        bits.varint()?;
        bits.varint()
    }

    /// The match's id and the schema's JSON, from a frame of the kind [`Kind::Schema`].
    ///
    /// # Errors
    /// The body is too short, or is not valid text.
    pub fn schema(&self) -> Result<(&'a str, &'a str), Damaged> {
        let text = str::from_utf8(self.body).ok();
        text.and_then(|text| text.split_at_checked(MATCH_ID_BYTES))
            .ok_or(Damaged("a schema is no text"))
    }
}

/// Returns the frame that ties a channel to a match and its schema.
pub fn schema_frame(channel: u64, match_id: &str, schema: &str) -> Vec<u8> {
    let mut out = Writer::default();
    write_header(&mut out, channel, Kind::Schema as u64);
    [out.finish(), match_id.as_bytes(), schema.as_bytes()].concat()
}

/// Returns the frame that tells a client how fast to make its paced inputs, in thousandths.
pub fn pace_frame(channel: u64, pace: u16) -> Vec<u8> {
    let mut out = Writer::default();
    write_header(&mut out, channel, PACE);
    out.varint(pace.into());
    out.finish().to_vec()
}

/// Parses a pace frame, which tells a client how fast to produce paced inputs, as a factor from 0.25 to 2. Returns `None` for any other
/// frame.
///
/// # Errors
/// The bytes are not a frame, or are truncated.
pub fn read_pace(bytes: &[u8]) -> Result<Option<f64>, Damaged> {
    let (_, kind, mut bits) = read_header(bytes)?;
    let pace = (kind == PACE).then(|| bits.varint()).transpose()?;
    Ok(pace.map(|pace| pace.clamp(250, 2_000) as f64 / 1_000.0))
}

/// Returns the channel of a client's frame if its input is packed. Only that channel's [`Unpacker`](crate::inputs::Unpacker) reads it.
pub fn packed_channel(bytes: &[u8]) -> Option<u64> {
    let (channel, flags, _) = read_header(bytes).ok()?;
    (flags & !IS_FIRST == IS_PACKED).then_some(channel)
}

/// A binary frame from a client: an acknowledgement of the frames that it has received, and optionally an input.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClientFrame<'a> {
    pub channel: u64,
    /// How many frames the client has received on this channel since the last schema frame.
    pub received: u64,
    pub input: Option<Input<'a>>,
}

/// An input in a client's frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Input<'a> {
    /// The input's sequence number, or 0 if it is unnumbered.
    pub n: u64,
    /// The match time that the client was displaying when it made the input.
    pub seen_ms: Option<u64>,
    pub payload: &'a [u8],
}

impl<'a> ClientFrame<'a> {
    /// Parses a client's frame.
    ///
    /// # Errors
    /// The bytes are not a valid client frame.
    pub fn read(bytes: &'a [u8]) -> Result<Self, Damaged> {
        let (channel, flags, mut bits) = read_header(bytes)?;
        let received = bits.varint()?;
        let input = match flags {
            0 if bits.rest().is_empty() => None,
            _ if flags & !HAS_SEEN == HAS_INPUT => Some(Input {
                n: Some(bits.varint()?)
                    .filter(|n| *n < 1 << 53)
                    .ok_or(Damaged("the input's number is too large"))?,
                seen_ms: (flags & HAS_SEEN != 0).then(|| bits.varint()).transpose()?,
                payload: bits.rest(),
            }),
            _ => return Err(Damaged("its flags do not fit its length, or are unknown")),
        };
        Ok(ClientFrame {
            channel,
            received,
            input,
        })
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut out = Writer::default();
        let flags = (self.input).map_or(0, |input| HAS_INPUT | input.seen_ms.map_or(0, |_| HAS_SEEN));
        write_header(&mut out, self.channel, flags);
        out.varint(self.received);
        if let Some(input) = self.input {
            out.varint(input.n);
            input.seen_ms.into_iter().for_each(|seen_ms| out.varint(seen_ms));
        }
        [out.finish(), self.input.map_or(&[], |input| input.payload)].concat()
    }
}

pub(crate) fn write_header(out: &mut Writer, channel: u64, low_bits: u64) {
    out.byte(MARK);
    out.varint(channel * 8 + low_bits);
}

pub(crate) fn read_header(bytes: &[u8]) -> Result<(u64, u64, Reader<'_>), Damaged> {
    let mut bits = Reader::new(bytes);
    if bits.byte()? != MARK {
        return Err(Damaged("it does not begin with 0xC1"));
    }
    let number = bits.varint()?;
    Ok((number / 8, number % 8, bits))
}
