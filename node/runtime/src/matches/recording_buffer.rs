//! The tape of a match that is recorded whole: the records that were not handed out yet. It takes no image of its own. Now and then it
//! keeps a base that the match's history has made anyway, and so begins a chapter, which can be replayed without those before.
//!
//! Invariant: a piece has a base, or continues the piece before it.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use rookery_protocol::Digest;

use super::event::Record;
use super::journal::Journal;
use super::part::HostPart;
use crate::wasm::{Image, Module};

/// How long the events of a chapter take, and so a jump to any of them. A large base is kept less often: once in 4 s for 500 kB.
const CHAPTER_TIME_MIN: Duration = Duration::from_millis(500);
const CHAPTER_TIME_MAX: Duration = Duration::from_secs(5);
const CHAPTER_US_PER_BASE_BYTE: u64 = 8;

/// Where players seek in the recording, a base counts as this many times smaller: up to 2 MB, chapters have the shortest time.
const SOUGHT_DISCOUNT: u64 = 32;

/// The match time of a chapter before the discount applies. Otherwise the bases of a heavy match would soon fill its recording.
const SOUGHT_AFTER_MS: u64 = 20_000;

/// The records after which a chapter ends however quick they are, unless its base is larger.
const CHAPTER_BYTES: usize = 1 << 20;

/// A part of a whole recording as it was taken on the match's thread, to be encoded elsewhere.
#[derive(Debug)]
pub struct RecordingPiece {
    pub(super) image: Option<Image>,
    pub(super) base: Option<Box<HostPart>>,
    pub(super) journal: Journal,
    /// The host's part and the state hash of a match that is over.
    pub(super) end: Option<(Box<HostPart>, Option<Digest>)>,
}

impl RecordingPiece {
    /// The version of the module, if the piece begins a chapter.
    pub fn begins(&self) -> Option<Digest> {
        self.base.as_ref().map(|base| base.start().digest)
    }

    /// Its approximate size in memory.
    pub fn bytes(&self) -> usize {
        let parts = self.base.iter().chain(self.end.as_ref().map(|(last, _)| last));
        let parts: usize = parts.map(|part| part_bytes(part)).sum();
        size_of::<Self>() + self.image.as_ref().map_or(0, Image::bytes) + parts + self.journal.len()
    }

    fn is_empty(&self) -> bool {
        self.base.is_none() && self.journal.is_empty() && self.end.is_none()
    }
}

fn part_bytes(part: &HostPart) -> usize {
    size_of::<HostPart>() + part.ring.bytes() + part.published.bytes() + part.state().map_or(0, |state| state.bytes())
}

#[derive(Debug)]
pub(super) struct RecordingBuffer {
    /// The last pieces of earlier chapters.
    closed: Vec<RecordingPiece>,
    open: RecordingPiece,
    chapter_time: Duration,
    chapter_began_ms: u64,
    /// The chapter's records that were handed out.
    chapter_bytes: usize,
    has_ended: bool,
}

impl RecordingBuffer {
    /// Begins with a piece that has a base.
    pub(super) fn of(first: RecordingPiece) -> Self {
        Self {
            closed: Vec::new(),
            chapter_began_ms: first.base.as_ref().map_or(0, |base| base.now_ms()),
            open: first,
            chapter_time: Duration::ZERO,
            chapter_bytes: 0,
            has_ended: false,
        }
    }

    pub(super) fn note(&mut self, record: &Record, sum: u64) {
        self.open.journal.push(record, sum);
    }

    /// The history has a new base, after events that took so long. Returns whether a chapter should begin with it.
    pub(super) fn wants_base(
        &mut self,
        image: Option<&Image>,
        part: &HostPart,
        took: Duration,
        module: &Module,
    ) -> bool {
        self.chapter_time += took;
        let base_bytes = image.map_or(0, Image::bytes) + part_bytes(part);
        let is_sought = module.has_replay_gate() && part.now_ms() >= self.chapter_began_ms + SOUGHT_AFTER_MS;
        let discount = if is_sought { SOUGHT_DISCOUNT } else { 1 };
        let long_enough = Duration::from_micros(base_bytes as u64 * CHAPTER_US_PER_BASE_BYTE / discount);
        self.chapter_time >= long_enough.clamp(CHAPTER_TIME_MIN, CHAPTER_TIME_MAX)
            || self.chapter_bytes + self.open.journal.len() >= CHAPTER_BYTES.max(base_bytes)
    }

    pub(super) fn begin_chapter(&mut self, first: RecordingPiece) {
        self.chapter_began_ms = first.base.as_ref().map_or(0, |base| base.now_ms());
        let closed = std::mem::replace(&mut self.open, first);
        self.closed.extend((!closed.is_empty()).then_some(closed));
        (self.chapter_time, self.chapter_bytes) = (Duration::ZERO, 0);
    }

    /// Whether the pieces that were handed out lack the present state of a match that is over.
    pub(super) fn lacks_end(&self) -> bool {
        !self.has_ended || !self.open.is_empty()
    }

    pub(super) fn end(&mut self, last: HostPart, hash: Option<Digest>) {
        (self.open.end, self.has_ended) = (Some((Box::new(last), hash)), true);
    }

    /// Hands out all that has come since the last call. `part` is the match's.
    pub(super) fn cut(&mut self, part: &HostPart) -> Vec<RecordingPiece> {
        if !self.open.is_empty() {
            let next = RecordingPiece {
                image: None,
                base: None,
                journal: Journal::after(part.event_no(), part.now_ms()),
                end: None,
            };
            self.chapter_bytes += self.open.journal.len();
            self.closed.push(std::mem::replace(&mut self.open, next));
        }
        std::mem::take(&mut self.closed)
    }
}
