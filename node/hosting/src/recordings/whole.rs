//! Assembles a whole-match recording from the pieces that the match's owners have written. It consists of chapters, each a snapshot (the
//! base) and the records after it. A match that is not recorded whole has one chapter with its most recent events.
//!
//! It does no IO. Invariant: chapters do not overlap. Where pieces overlap, those of the later owner win, since the match continued from
//! them.

#![deny(clippy::disallowed_methods)]

mod appearance;
mod cast;
mod file;

use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_protocol::Digest;
use rookery_protocol::client::PlayerInfo;
use rookery_runtime::matches::event::Outcome;
use rookery_runtime::matches::journal::{Journal, Recorded, Records};
use rookery_runtime::matches::part::{HostPart, StartRecord};
use rookery_runtime::matches::recording::{Recording, UnplayableError};

pub use self::appearance::Appearance;
use self::cast::Cast;
pub use self::file::{FileError, RecordingFile};

/// A run of event records that were written together. A piece that begins a chapter also has a snapshot (its base).
#[derive(Debug)]
pub struct Piece {
    sections: Recording,
    pub(super) epoch: u64,
    /// The match's start record, taken from the piece's snapshot. `None` if the piece has no snapshot.
    start: Option<Box<StartRecord>>,
    records: Records,
    after: u64,
    pub(super) last: u64,
    failed: Vec<u64>,
    appearances: Vec<Appearance>,
    cast: Cast,
    /// The match times of its first and its last event.
    times: (u64, u64),
}

impl Piece {
    /// Parses a piece written by the owner that got the match under `epoch`. Parsing stops at a damaged record, which a replay then
    /// reports.
    ///
    /// # Errors
    /// The piece's snapshot or the header of its journal cannot be read.
    pub fn read(sections: Recording, epoch: u64) -> Result<Arc<Self>, UnplayableError> {
        let base = (!sections.base.is_empty()).then(|| HostPart::decode(&sections.base));
        let base = base.transpose().map_err(UnplayableError::Part)?;
        let records = Records::read(sections.journal.clone()).map_err(UnplayableError::Journal)?;
        let (after, mut last_ms) = records.after();
        let (mut cast, mut first_ms) = (Cast::default(), None);
        base.iter().for_each(|base| cast.note_part(base));
        let (mut last, mut failed) = (after, Vec::new());
        let mut appearances: Vec<_> = base.iter().flat_map(Appearance::in_base).collect();
        for recorded in records.clone().flatten() {
            appearances.extend(Appearance::in_record(&recorded));
            cast.note(&recorded);
            (last, last_ms) = (recorded.no, recorded.at_ms);
            first_ms.get_or_insert(last_ms);
            failed.extend(matches!(recorded.outcome, Outcome::Trapped(_)).then_some(last));
        }
        HostPart::decode(&sections.last)
            .iter()
            .for_each(|end| cast.note_part(end));
        Ok(Arc::new(Self {
            sections,
            epoch,
            start: base.map(|base| Box::new(base.start().clone())),
            records,
            after,
            last,
            failed,
            appearances,
            cast,
            times: (first_ms.unwrap_or(last_ms), last_ms),
        }))
    }

    fn bytes(&self) -> usize {
        let sections = &self.sections;
        size_of::<Self>() + sections.image.len() + sections.base.len() + sections.journal.len() + sections.last.len()
    }
}

/// A snapshot and the events after it, which can be replayed without any earlier part of the recording.
#[derive(Debug)]
pub struct Chapter {
    /// The chapter's pieces. The first has the snapshot. The last may have events beyond `last`, which are ignored.
    pieces: Vec<Arc<Piece>>,
    last: u64,
}

impl Chapter {
    /// The number of the event just before the chapter's first event.
    pub fn after(&self) -> u64 {
        self.pieces[0].after
    }

    pub fn last(&self) -> u64 {
        self.last
    }

    /// The epoch at which the owner that wrote this chapter got the match.
    pub fn epoch(&self) -> u64 {
        self.pieces[0].epoch
    }

    /// The match time of its first event.
    pub fn first_ms(&self) -> u64 {
        self.pieces[0].times.0
    }

    pub fn start(&self) -> &StartRecord {
        self.pieces[0].start.as_ref().expect("a chapter begins with a base")
    }

    pub fn digest(&self) -> Digest {
        self.start().digest
    }

    /// The piece that has the state after the chapter's last event.
    fn end(&self) -> Option<&Piece> {
        let piece = self.pieces.last()?;
        (piece.last == self.last && !piece.sections.last.is_empty()).then_some(piece)
    }

    /// The chapter as a recording of its own, without a component.
    pub fn recording(&self) -> Recording {
        let (first, end) = (&self.pieces[0], self.end());
        if self.pieces.len() == 1 && first.last == self.last {
            return first.sections.clone();
        }
        let (after, at_ms) = first.records.after();
        let mut journal = Journal::after(after, at_ms).encode();
        for piece in &self.pieces {
            journal.extend_from_slice(&piece.records.clone().encoded_to(self.last));
        }
        Recording {
            journal: journal.into(),
            last: end.map(|end| end.sections.last.clone()).unwrap_or_default(),
            hash: end.and_then(|end| end.sections.hash),
            ..first.sections.clone()
        }
    }

    fn cut_off(&mut self, last: u64) {
        if last < self.last {
            let kept = self.pieces.partition_point(|piece| piece.after < last);
            self.pieces.truncate(kept.max(1));
            self.last = last;
        }
    }
}

/// A discontinuity in a recording: events are missing, or the match went back to a save.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gap {
    /// The last event before the gap; 0 if the recording lacks the match's start.
    pub after: u64,
    /// The first event after the gap. `None` if the recording stops before the match's end or its current state.
    pub next: Option<u64>,
    /// If the match was restored from a save here, the number of recorded events that this undid. They are left out of the recording.
    pub undone: Option<u64>,
}

#[derive(Debug, Default)]
pub struct WholeRecording {
    chapters: Vec<Chapter>,
    /// The events after which the match continued from a save, each with the number of undone events.
    restorations: Vec<(u64, u64)>,
}

impl WholeRecording {
    /// Assembles a recording from pieces. Those of one epoch must be in the order of writing; some may be missing or duplicated.
    pub fn of(pieces: impl IntoIterator<Item = Arc<Piece>>) -> Self {
        let mut pieces: Vec<Arc<Piece>> = pieces.into_iter().collect();
        pieces.sort_by_key(|piece| piece.epoch);
        let mut whole = Self::default();
        for piece in pieces {
            if let Some(start) = &piece.start {
                whole.go_back(piece.after, start.incarnation);
                whole.chapters.push(Chapter {
                    last: piece.last,
                    pieces: vec![piece],
                });
            } else if let Some(chapter) = whole.chapters.last_mut()
                && (chapter.pieces[0].epoch, chapter.last) == (piece.epoch, piece.after)
            {
                chapter.last = piece.last;
                chapter.pieces.push(piece);
            }
        }
        whole
    }

    /// Drops everything recorded after `event`, because the match continued from there as `incarnation`.
    fn go_back(&mut self, event: u64, incarnation: u32) {
        let Some(before) = self.chapters.last() else { return };
        self.restorations.retain(|(after, _)| *after <= event);
        if before.start().incarnation != incarnation {
            self.restorations.retain(|(after, _)| *after < event);
            self.restorations.push((event, before.last.saturating_sub(event)));
        }
        while self.chapters.pop_if(|chapter| chapter.after() >= event).is_some() {}
        if let Some(chapter) = self.chapters.last_mut() {
            chapter.cut_off(event);
        }
    }

    pub fn chapters(&self) -> &[Chapter] {
        &self.chapters
    }

    /// The numbers of the first and the last event. The recording is empty if the first is greater than the last.
    pub fn span(&self) -> (u64, u64) {
        let first = self.chapters.first().map_or(0, Chapter::after) + 1;
        (first, self.chapters.last().map_or(0, Chapter::last))
    }

    /// The match times of the first and the last event.
    pub fn times(&self) -> (u64, u64) {
        let first = self.chapters.first().map_or(0, Chapter::first_ms);
        let last = self.chapters.last().and_then(|chapter| chapter.pieces.last());
        (first, last.map_or(0, |piece| piece.times.1).max(first))
    }

    /// The index of the chapter that shows this match time.
    pub fn chapter_at(&self, at_ms: u64) -> usize {
        let begun = self.chapters.partition_point(|chapter| chapter.first_ms() <= at_ms);
        begun.saturating_sub(1)
    }

    /// All players and bots that have played in the recording, ordered by seat.
    pub fn cast(&self) -> Vec<PlayerInfo> {
        self.cast_until(u64::MAX)
    }

    /// The players and bots that have appeared up to this match time, ordered by seat.
    pub fn cast_until(&self, until_ms: u64) -> Vec<PlayerInfo> {
        let members = self.chapters.iter().flat_map(|chapter| {
            let all = chapter.pieces.iter().flat_map(|piece| &piece.cast.members);
            all.filter(move |(event, at_ms, _)| *event <= chapter.last && *at_ms <= until_ms)
        });
        let by_seat: BTreeMap<_, _> = members.map(|(.., member)| (member.seat, member)).collect();
        by_seat.into_values().cloned().collect()
    }

    /// The match's `HostPart` (seats, timers and the like) after the last event, if the recording [has it](Self::has_end).
    pub fn last_part(&self) -> Option<HostPart> {
        HostPart::decode(&self.chapters.last()?.end()?.sections.last).ok()
    }

    /// The index of the chapter that has this event.
    pub fn chapter_of(&self, event: u64) -> Option<usize> {
        let index = self.chapters.partition_point(|chapter| chapter.last < event);
        (self.chapters.get(index)?.after() < event).then_some(index)
    }

    /// The records from this event on, each with its chapter. Nothing is replayed, and earlier pieces are not read.
    pub fn records(&self, from: u64) -> impl Iterator<Item = (&Chapter, Recorded)> {
        let chapters = self.chapters.iter().skip_while(move |chapter| chapter.last < from);
        chapters.flat_map(move |chapter| {
            let pieces = chapter.pieces.iter().skip_while(move |piece| piece.last < from);
            let records = pieces.flat_map(|piece| piece.records.clone().flatten());
            let wanted = records.filter(move |recorded| (from..=chapter.last).contains(&recorded.no));
            wanted.map(move |recorded| (chapter, recorded))
        })
    }

    /// The events whose calls were aborted.
    pub fn failed(&self) -> impl DoubleEndedIterator<Item = u64> {
        self.chapters.iter().flat_map(|chapter| {
            let failed = chapter.pieces.iter().flat_map(|piece| &piece.failed);
            failed.copied().filter(|event| *event <= chapter.last)
        })
    }

    /// The players who are named in the recording. A player may appear many times.
    pub fn appearances(&self) -> impl Iterator<Item = &Appearance> {
        self.chapters.iter().flat_map(|chapter| {
            let all = chapter.pieces.iter().flat_map(|piece| &piece.appearances);
            all.filter(|appearance| appearance.event <= chapter.last)
        })
    }

    /// Whether the recording has the match's state after its last event: the final state, or the state when the owner was asked for it.
    pub fn has_end(&self) -> bool {
        self.chapters.last().is_some_and(|chapter| chapter.end().is_some())
    }

    pub fn gaps(&self) -> Vec<Gap> {
        let (mut gaps, mut after) = (Vec::new(), 0);
        for chapter in &self.chapters {
            let restored = self.restorations.iter().find(|(event, _)| *event == chapter.after());
            let undone = restored.map(|(_, undone)| *undone);
            if chapter.after() > after || undone.is_some() {
                let next = Some(chapter.after() + 1);
                gaps.push(Gap { after, next, undone });
            }
            after = chapter.last;
        }
        let (next, undone) = (None, None);
        gaps.extend((!self.has_end()).then_some(Gap { after, next, undone }));
        gaps
    }

    /// Its approximate size in memory.
    pub fn bytes(&self) -> usize {
        let pieces = self.chapters.iter().flat_map(|chapter| &chapter.pieces);
        pieces.map(|piece| piece.bytes()).sum()
    }
}

#[cfg(test)]
mod tests;
