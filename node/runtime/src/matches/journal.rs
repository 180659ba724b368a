//! The journal: the records of a match since some point, as bytes. A record has the event, its outcome and a checksum of its outputs and
//! effects. Applied to the state at that point, the records reproduce the match. [`machine`](super::machine) replays them.
//!
//! The encoding is compact, because every event of every match is written: a tick without outputs takes three bytes.
//! Rare events are MessagePack maps, so that they can get new fields. Appending a record allocates nothing but room in
//! the one buffer.
//!
//! Invariant: records are read as they were written. Anything else ends with an error, and takes no more memory than a
//! multiple of its length.

#![deny(clippy::disallowed_methods)]

use bytes::Bytes;
use rookery_protocol::client::LeaveReason;
use rookery_protocol::peer;
use rookery_protocol::trap::TrapKind;
use rookery_protocol::{MatchId, Seat};

use super::effect::EffectId;
use super::event::{Event, Outcome, Record};
use super::part::{SEAT_MAX, TIME_MS_MAX};
use super::varint::{Reader, put_number};
use crate::prefetch::Region;

mod checksum;

pub use self::checksum::Checksum;

/// The first byte of an encoded journal. A change of what [`Checksum`] covers needs a new version too: a checksum must
/// mean the same to every version that replays it.
const VERSION: u8 = 1;

/// The limit for numbers of events and inputs in a record. No match reaches it.
const NUMBER_MAX: u64 = 1 << 53;

/// The kinds of events, in the low five bits of a record's first byte. Numbers are never reused.
mod tag {
    /// The tag of a rare event, which is encoded as a length-prefixed MessagePack map.
    pub(super) const NAMED: u8 = 0;
    pub(super) const START: u8 = 1;
    pub(super) const SAVE: u8 = 2;
    pub(super) const TICK: u8 = 3;
    pub(super) const MESSAGE: u8 = 4;
    pub(super) const TIMER: u8 = 5;
    pub(super) const LEAVE: u8 = 6;
    pub(super) const SETTLED: u8 = 7;
    pub(super) const ADDRESSED: u8 = 8;
    pub(super) const RESYNC: u8 = 9;
    pub(super) const LAGGED_MESSAGE: u8 = 10;
}

const TAG_MASK: u8 = 0x1f;
const OUTCOME_SHIFT: u8 = 5;
/// The flag in a record's first byte for an event without outputs or effects, after which no checksum follows.
const SILENT: u8 = 0x80;

const LEAVE_REASONS: [LeaveReason; 5] = [
    LeaveReason::Left,
    LeaveReason::TimedOut,
    LeaveReason::Kicked,
    LeaveReason::Transferred,
    LeaveReason::Ended,
];

/// The encoded records of consecutive events of a match.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Journal {
    bytes: Vec<u8>,
    /// The number and the time of the event before the first record.
    after: (u64, u64),
    last_ms: u64,
    events: u64,
}

/// One decoded record.
#[derive(Debug, Clone, PartialEq)]
pub struct Recorded {
    pub no: u64,
    pub at_ms: u64,
    pub event: Event,
    pub outcome: Outcome,
    /// The checksum of the event's outputs and effects, see [`Checksum`]. 0 if it had none.
    pub sum: u64,
}

/// A journal that this version cannot read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JournalError {
    #[error("the journal has encoding {found}, this version reads {VERSION}")]
    Version { found: u8 },
    #[error("the journal is damaged at event {event}: {what}")]
    Damaged { event: u64, what: &'static str },
}

impl Journal {
    /// An empty journal whose first record will be the event after this one.
    pub fn after(event_no: u64, at_ms: u64) -> Journal {
        Journal {
            bytes: Vec::new(),
            after: (event_no, at_ms),
            last_ms: at_ms,
            events: 0,
        }
    }

    /// Empties the journal so that it continues after this event. The buffer is reused, and shrunk to `keep_bytes` if it is larger.
    pub(crate) fn restart(&mut self, event_no: u64, at_ms: u64, keep_bytes: usize) {
        self.bytes.clear();
        self.bytes.shrink_to(keep_bytes);
        let bytes = std::mem::take(&mut self.bytes);
        *self = Journal {
            bytes,
            ..Self::after(event_no, at_ms)
        };
    }

    /// Appends the record of the next event.
    pub fn push(&mut self, record: &Record, sum: u64) {
        debug_assert_eq!(record.no, self.after.0 + self.events + 1, "records follow each other");
        let out = &mut self.bytes;
        let (outcome, kind) = match record.outcome {
            Outcome::Applied => (0, None),
            Outcome::Refused => (1, None),
            Outcome::Trapped(kind) => (2, Some(kind)),
            Outcome::Stale => (3, None),
        };
        let silent = if sum == 0 { SILENT } else { 0 };
        out.push(tag_of(&record.event) | (outcome << OUTCOME_SHIFT) | silent);
        put_number(out, record.at_ms - self.last_ms);
        put_event(out, &record.event);
        if let Some(kind) = kind {
            out.push(kind.code());
        }
        if sum != 0 {
            out.extend_from_slice(&sum.to_le_bytes());
        }
        self.last_ms = record.at_ms;
        self.events += 1;
    }

    /// The size of the records in bytes.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// The memory region where the next record will be written, for prefetching.
    pub(super) fn end(&self) -> Region {
        Region::at(self.bytes.as_ptr_range().end.addr(), 1)
    }

    pub fn is_empty(&self) -> bool {
        self.events == 0
    }

    /// The number of events.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// Encodes the journal for another machine or a file.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.bytes.len() + 24);
        out.push(VERSION);
        put_number(&mut out, self.after.0);
        put_number(&mut out, self.after.1);
        out.extend_from_slice(&self.bytes);
        out
    }

    /// The records, from the first one.
    pub fn records(&self) -> Records {
        Records {
            reader: Reader {
                bytes: Bytes::copy_from_slice(&self.bytes),
                at: 0,
            },
            no: self.after.0,
            at_ms: self.after.1,
            is_over: false,
        }
    }
}

/// Reads the records of an encoded journal, in order. Nothing follows an error.
#[derive(Debug, Clone)]
pub struct Records {
    reader: Reader,
    no: u64,
    at_ms: u64,
    is_over: bool,
}

impl Records {
    /// Reads what [`Journal::encode`] wrote.
    ///
    /// # Errors
    /// The journal has an unknown version, or no valid header.
    pub fn read(bytes: Bytes) -> Result<Records, JournalError> {
        let damaged = |what| JournalError::Damaged { event: 0, what };
        match bytes.first() {
            None => return Err(damaged("it is empty")),
            Some(&VERSION) => {}
            Some(&found) => return Err(JournalError::Version { found }),
        }
        let mut reader = Reader { bytes, at: 1 };
        let no = reader.number_up_to(NUMBER_MAX).map_err(damaged)?;
        let at_ms = reader.number_up_to(TIME_MS_MAX).map_err(damaged)?;
        Ok(Records {
            reader,
            no,
            at_ms,
            is_over: false,
        })
    }

    /// The number and the time of the event before the next record.
    pub fn after(&self) -> (u64, u64) {
        (self.no, self.at_ms)
    }

    /// Returns the remaining records up to the event `last`, still encoded. They can be appended to the encoding of the preceding journal.
    pub fn encoded_to(mut self, last: u64) -> Bytes {
        let from = self.reader.at;
        while self.no < last && self.next().is_some() {}
        self.reader.bytes.slice(from..self.reader.at)
    }

    fn record(&mut self) -> Result<Recorded, &'static str> {
        let reader = &mut self.reader;
        let first = reader.byte()?;
        let at_ms = self.at_ms + reader.number_up_to(TIME_MS_MAX)?;
        if at_ms > TIME_MS_MAX || self.no >= NUMBER_MAX {
            return Err("a time or a number that no match comes to");
        }
        let event = read_event(reader, first & TAG_MASK)?;
        let outcome = match (first & !SILENT) >> OUTCOME_SHIFT {
            0 => Outcome::Applied,
            1 => Outcome::Refused,
            2 => Outcome::Trapped(TrapKind::of_code(reader.byte()?).ok_or("an unknown kind of trap")?),
            _ => Outcome::Stale,
        };
        let sum = match first & SILENT {
            0 => u64::from_le_bytes(reader.take(8)?.as_ref().try_into().map_err(|_| "it is cut off")?),
            _ => 0,
        };
        self.no += 1;
        self.at_ms = at_ms;
        Ok(Recorded {
            no: self.no,
            at_ms,
            event,
            outcome,
            sum,
        })
    }
}

impl Iterator for Records {
    type Item = Result<Recorded, JournalError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.is_over || self.reader.at == self.reader.bytes.len() {
            return None;
        }
        let event = self.no + 1;
        let record = self.record().map_err(|what| JournalError::Damaged { event, what });
        self.is_over = record.is_err();
        Some(record)
    }
}

fn tag_of(event: &Event) -> u8 {
    match event {
        Event::Start => tag::START,
        Event::Save => tag::SAVE,
        Event::Tick { .. } => tag::TICK,
        Event::Message { .. } => tag::MESSAGE,
        Event::LaggedMessage { .. } => tag::LAGGED_MESSAGE,
        Event::Timer { .. } => tag::TIMER,
        Event::Leave { .. } => tag::LEAVE,
        Event::Settled { .. } => tag::SETTLED,
        Event::Addressed { .. } => tag::ADDRESSED,
        Event::Resync { attach: None, .. } => tag::RESYNC,
        Event::Load { .. }
        | Event::Upgrade { .. }
        | Event::Join { .. }
        | Event::Receive { .. }
        | Event::Arrive { .. }
        | Event::Return { .. }
        | Event::Answer { .. }
        | Event::Signal { .. }
        | Event::Resync { attach: Some(_), .. }
        | Event::Rejoin { .. }
        | Event::Unreserve { .. }
        | Event::Kick { .. }
        | Event::Amend(_)
        | Event::Reserve(_)
        | Event::End { .. } => tag::NAMED,
    }
}

fn put_event(out: &mut Vec<u8>, event: &Event) {
    match event {
        Event::Start | Event::Save => {}
        Event::Tick { elapsed_ms } => put_number(out, u64::from(*elapsed_ms)),
        Event::Message { seat, n, data } | Event::LaggedMessage { seat, n, data, .. } => {
            put_number(out, u64::from(*seat));
            put_number(out, *n);
            put_number(out, data.len() as u64);
            out.extend_from_slice(data);
            if let Event::LaggedMessage { lag_ms, .. } = event {
                put_number(out, u64::from(*lag_ms));
            }
        }
        Event::Timer { id } => put_number(out, u64::from(*id)),
        Event::Leave { seat, reason } => {
            put_number(out, u64::from(*seat));
            let code = LEAVE_REASONS.iter().position(|known| known == reason);
            out.push(code.expect("every reason is in the list") as u8);
        }
        Event::Settled { effect } => put_effect_id(out, *effect),
        Event::Addressed { effect, to } => {
            put_effect_id(out, *effect);
            out.extend_from_slice(&to.to_u128().to_le_bytes());
        }
        Event::Resync { seat, attach: None } => put_number(out, u64::from(*seat)),
        Event::Load { .. }
        | Event::Upgrade { .. }
        | Event::Join { .. }
        | Event::Receive { .. }
        | Event::Arrive { .. }
        | Event::Return { .. }
        | Event::Answer { .. }
        | Event::Signal { .. }
        | Event::Resync { attach: Some(_), .. }
        | Event::Rejoin { .. }
        | Event::Unreserve { .. }
        | Event::Kick { .. }
        | Event::Amend(_)
        | Event::Reserve(_)
        | Event::End { .. } => {
            // Reserves four bytes for the length, which is known only afterwards.
            let start = out.len();
            out.extend_from_slice(&[0; 4]);
            rmp_serde::encode::write_named(out, event).expect("plain data into memory");
            let len = (out.len() - start - 4) as u32;
            out[start..start + 4].copy_from_slice(&len.to_le_bytes());
        }
    }
}

fn read_event(reader: &mut Reader, tag: u8) -> Result<Event, &'static str> {
    let event = match tag {
        tag::START => Event::Start,
        tag::SAVE => Event::Save,
        tag::TICK => Event::Tick {
            elapsed_ms: reader.small()?,
        },
        tag::MESSAGE => {
            let seat = reader.seat()?;
            let n = reader.number_up_to(NUMBER_MAX)?;
            let data = reader.counted()?;
            Event::Message { seat, n, data }
        }
        tag::LAGGED_MESSAGE => Event::LaggedMessage {
            seat: reader.seat()?,
            n: reader.number_up_to(NUMBER_MAX)?,
            data: reader.counted()?,
            lag_ms: reader.small()?,
        },
        tag::TIMER => Event::Timer { id: reader.small()? },
        tag::LEAVE => {
            let seat = reader.seat()?;
            let reason = LEAVE_REASONS.get(usize::from(reader.byte()?));
            let reason = *reason.ok_or("an unknown reason of leaving")?;
            Event::Leave { seat, reason }
        }
        tag::SETTLED => Event::Settled {
            effect: reader.effect_id()?,
        },
        tag::ADDRESSED => {
            let effect = reader.effect_id()?;
            let id: [u8; 16] = reader.take(16)?.as_ref().try_into().map_err(|_| "it is cut off")?;
            let to = MatchId::from_u128(u128::from_le_bytes(id));
            Event::Addressed { effect, to }
        }
        tag::RESYNC => Event::Resync {
            seat: reader.seat()?,
            attach: None,
        },
        tag::NAMED => {
            let len = u32::from_le_bytes(reader.take(4)?.as_ref().try_into().map_err(|_| "it is cut off")?);
            let bytes = reader.take(len as usize)?;
            let event: Event = peer::decode(&bytes).map_err(|_| "an event that cannot be read")?;
            if tag_of(&event) != tag::NAMED {
                return Err("an event in an encoding that is not its own");
            }
            match &event {
                Event::Join { seat, .. }
                | Event::Kick { seat, .. }
                | Event::Resync { seat, .. }
                | Event::Rejoin { seat, .. }
                    if *seat > SEAT_MAX =>
                {
                    return Err("a seat that no match comes to");
                }
                _ => event,
            }
        }
        _ => return Err("an unknown kind of event"),
    };
    Ok(event)
}

fn put_effect_id(out: &mut Vec<u8>, id: EffectId) {
    put_number(out, u64::from(id.incarnation));
    put_number(out, id.event);
    put_number(out, u64::from(id.index));
}

impl Reader {
    fn seat(&mut self) -> Result<Seat, &'static str> {
        Ok(self.number_up_to(u64::from(SEAT_MAX))? as Seat)
    }

    fn effect_id(&mut self) -> Result<EffectId, &'static str> {
        Ok(EffectId {
            incarnation: self.small()?,
            event: self.number_up_to(NUMBER_MAX)?,
            index: self.small()?,
        })
    }
}

#[cfg(test)]
mod tests;
