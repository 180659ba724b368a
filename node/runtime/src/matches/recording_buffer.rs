//! Buffers the records of a match that is recorded in full, until the caller takes them for storing. The buffer takes no snapshots of its
//! own. Now and then it keeps a base (a snapshot that later records build on) that the match's history has made anyway. That begins a
//! chapter, which can be replayed without the earlier ones.
//!
//! Invariant: each piece of the recording either has a base or continues the previous piece.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use rookery_protocol::Digest;

use super::event::Record;
use super::journal::Journal;
use super::part::HostPart;
use crate::wasm::{Image, Module};

/// The minimum time that a chapter's events take to run before a new chapter begins. A seek replays up to one chapter. A large snapshot
/// makes chapters longer: 4 s for 500 kB.
const CHAPTER_TIME_MIN: Duration = Duration::from_millis(500);
const CHAPTER_TIME_MAX: Duration = Duration::from_secs(5);
const CHAPTER_US_PER_BASE_BYTE: u64 = 8;

/// Divides a snapshot's size when the chapter length is computed for a recording in which players can seek. With it, snapshots of up to 2
/// MB get the shortest chapters.
const SOUGHT_DISCOUNT: u64 = 32;

/// How much match time a chapter must span before `SOUGHT_DISCOUNT` may shorten it. Otherwise the snapshots of a heavy match would soon
/// fill its recording.
const SOUGHT_AFTER_MS: u64 = 20_000;

/// A chapter ends once its records reach this size, however fast they run. If the snapshot is larger, its size is the limit instead.
const CHAPTER_BYTES: usize = 1 << 20;

/// A piece of a full-match recording. It is collected on the match's thread and encoded elsewhere.
#[derive(Debug)]
pub struct RecordingPiece {
    pub(super) image: Option<Image>,
    pub(super) base: Option<Box<HostPart>>,
    pub(super) journal: Journal,
    /// The final host-side state and state hash, if the match ended in this piece.
    pub(super) end: Option<(Box<HostPart>, Option<Digest>)>,
}

impl RecordingPiece {
    /// The digest of the match's module if this piece begins a chapter, otherwise `None`.
    pub fn begins(&self) -> Option<Digest> {
        self.base.as_ref().map(|base| base.start().digest)
    }

    /// The piece's approximate size in memory.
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
    /// The final pieces of earlier chapters, which the caller has not taken yet.
    closed: Vec<RecordingPiece>,
    open: RecordingPiece,
    chapter_time: Duration,
    chapter_began_ms: u64,
    /// The size of the current chapter's records that the caller has already taken.
    chapter_bytes: usize,
    has_ended: bool,
}

impl RecordingBuffer {
    /// Creates a buffer whose first piece is `first`, which must have a base snapshot.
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

    /// Returns whether a new chapter should begin at the snapshot that the match's history has just made. `took` is how long the events
    /// before that snapshot took to run.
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

    /// For a match that has ended: whether its current, final state is still missing from the pieces taken so far.
    pub(super) fn lacks_end(&self) -> bool {
        !self.has_ended || !self.open.is_empty()
    }

    pub(super) fn end(&mut self, last: HostPart, hash: Option<Digest>) {
        (self.open.end, self.has_ended) = (Some((Box::new(last), hash)), true);
    }

    /// Takes all pieces recorded since the last call. `part` is the match's current host-side state.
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
