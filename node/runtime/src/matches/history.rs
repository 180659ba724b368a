//! Keeps what a match can be rebuilt from: a base (a snapshot of the guest and of `HostPart`) and the journal of events since. Replaying
//! the journal on the base gives the match as it is now. [`machine`](super::machine) replays the individual events.
//!
//! Invariant: `rebuild` reaches the match's own state, or returns where it differs.

#![deny(clippy::disallowed_methods)]

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use super::event::{Outcome, Record};
use super::journal::{Checksum, Journal, JournalError};
use super::machine::{Applied, Diverged, Divergence, Match};
use super::part::HostPart;
use super::recording_buffer::RecordingPiece;
use crate::wasm::{Image, Module};

/// The journal size at which a new base snapshot is always taken.
const JOURNAL_BYTES_MAX: usize = 1 << 20;

/// A new base snapshot is due once the events since the last one have taken this long to run. A rebuild takes about as long again, and
/// holds up all matches of the thread.
const EVENT_TIME_MAX: Duration = Duration::from_millis(8);

/// The journal size at which a new base snapshot is due while the match is empty. Nobody will ask what happened then, and a
/// node may have thousands of idle matches that all record their ticks. This is enough for some 1,300 ticks without
/// outputs (two minutes at 10 Hz), and a power of two because the buffer grows in such steps.
const JOURNAL_BYTES_IDLE: usize = 4 << 10;

/// The capacity of the journal's buffer that is kept after a new base snapshot, while the match has players. Busy matches write some 100
/// KiB between two snapshots, and a buffer that grows from nothing is copied with each doubling.
const BUFFER_BYTES_BUSY: usize = 32 << 10;

/// The longest record of a tick, which is the usual event of an empty match.
const TICK_BYTES_MAX: usize = 16;

/// A new base snapshot is not due until the events since the last one have taken this many times as long as that snapshot did. So snapshots
/// cost at most a tenth of the time of events. Most guests need 0.3 ms for one, but a guest with many megabytes needs longer than replaying
/// a long journal.
const EVENT_TIME_PER_BASE_TIME: u32 = 10;

/// Events that take at least this long are slow. The history keeps them past the next snapshot, for profiling from a recording.
const TELLING: Duration = Duration::from_millis(2);

/// A snapshot of a match (the base) and the records of the events since, from which the match can be rebuilt.
#[derive(Debug, Clone)]
pub struct History {
    /// The guest's memory in the base snapshot. `None` for a fresh instance.
    image: Option<Image>,
    /// The `HostPart` of the base snapshot. It includes the ring of recent outputs, since whether the guest is called may depend on the
    /// outputs that a seat has missed. It is boxed because the rest of a room is fetched from memory for every tick.
    part: Box<HostPart>,
    journal: Journal,
    /// The approximate time that the events since the base snapshot took to run.
    event_time: Duration,
    /// The time that taking the base snapshot took; zero for a fresh instance.
    base_time: Duration,
    /// Whether the journal has a call that failed or was slow.
    is_telling: bool,
    /// The previous snapshot and journal, kept if they contain a failed or slow call. Such a call is followed by a new snapshot at once, so
    /// recordings would otherwise never include it.
    earlier: Option<Arc<History>>,
}

impl History {
    /// The history of a match that has not started.
    pub(super) fn new(part: HostPart) -> History {
        let journal = Journal::after(part.event_no(), part.now_ms());
        Self::of_instance(part, journal)
    }

    /// The history of a fresh instance that began with `part`.
    pub(super) fn of_instance(part: HostPart, journal: Journal) -> History {
        History {
            image: None,
            journal,
            part: Box::new(part),
            event_time: Duration::ZERO,
            base_time: Duration::ZERO,
            is_telling: false,
            earlier: None,
        }
    }

    /// Makes the match's current state the new base snapshot, and empties the journal.
    pub(super) fn renew(&mut self, image: Image, part: HostPart) {
        let keep_bytes = match part.human_count() {
            0 => JOURNAL_BYTES_IDLE,
            _ => BUFFER_BYTES_BUSY,
        };
        if !self.journal.is_empty() {
            self.earlier = None;
            self.earlier = std::mem::take(&mut self.is_telling).then(|| Arc::new(self.clone()));
        }
        self.journal.restart(part.event_no(), part.now_ms(), keep_bytes);
        (self.image, *self.part) = (Some(image), part);
        self.event_time = Duration::ZERO;
    }

    pub(super) fn note(&mut self, record: &Record, sum: Checksum) {
        self.is_telling |= matches!(record.outcome, Outcome::Trapped(_));
        self.journal.push(record, sum.value());
    }

    /// Returns the history for a recording. It starts at the previous base snapshot if that was kept, or else at the current one.
    pub(super) fn for_recording(&self) -> Cow<'_, History> {
        let Some(earlier) = &self.earlier else {
            return Cow::Borrowed(self);
        };
        let mut whole = History::clone(earlier);
        for recorded in self.journal.records().flatten() {
            let record = Record {
                no: recorded.no,
                at_ms: recorded.at_ms,
                event: recorded.event,
                outcome: recorded.outcome,
                answers: Vec::new(),
            };
            whole.journal.push(&record, recorded.sum);
        }
        Cow::Owned(whole)
    }

    /// Returns the base snapshot and the records since, as the first piece of a chapter of a whole-match recording.
    pub(super) fn first_piece(&self) -> RecordingPiece {
        RecordingPiece {
            image: self.image.clone(),
            base: Some(self.part.clone()),
            journal: self.journal.clone(),
            end: None,
        }
    }

    /// Adds the time that the last events took, and returns whether a new base snapshot is due. The time does not count after an undo,
    /// which has just taken a snapshot.
    pub(super) fn is_base_due(&mut self, took: Duration, is_idle: bool) -> bool {
        if self.journal.is_empty() {
            return false;
        }
        self.event_time += took;
        self.is_telling |= took >= TELLING;
        let is_due =
            self.event_time > EVENT_TIME_MAX || is_idle && self.journal.len() > JOURNAL_BYTES_IDLE - TICK_BYTES_MAX;
        is_due && self.event_time > self.base_time * EVENT_TIME_PER_BASE_TIME || self.journal.len() > JOURNAL_BYTES_MAX
    }

    pub(super) fn event_time(&self) -> Duration {
        self.event_time
    }

    pub(super) fn set_base_time(&mut self, took: Duration) {
        self.base_time = took;
    }

    /// The guest's memory in the base snapshot. `None` for a fresh instance.
    pub fn image(&self) -> Option<&Image> {
        self.image.as_ref()
    }

    /// The `HostPart` (seats, timers and the like) of the base snapshot.
    pub(crate) fn part(&self) -> &HostPart {
        &self.part
    }

    pub fn into_part(self) -> HostPart {
        *self.part
    }

    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    /// Makes a copy of the match by replaying the journal on the base snapshot.
    pub(super) fn rebuild(&self, module: &Module) -> Result<Match, Diverged> {
        let mut records = self.journal.records();
        let instance = |failure| Diverged {
            event: self.part.event_no(),
            how: Divergence::Instance(failure),
        };
        let mut rebuilt = Match::assemble(module, self.part().clone(), self.image.as_ref()).map_err(instance)?;
        let mut applied = Applied::default();
        loop {
            let event = records.after().0 + 1;
            let Some(recorded) = records.next() else {
                return Ok(rebuilt);
            };
            let unreadable = |error: JournalError| Diverged {
                event,
                how: Divergence::Record(error),
            };
            rebuilt.replay(recorded.map_err(unreadable)?, &mut applied)?;
        }
    }
}

#[cfg(test)]
mod tests {
    use rookery_protocol::{Digest, MatchId};

    use super::super::event::Event;
    use super::super::part::StartRecord;
    use super::*;
    use crate::wasm::Manifest;

    fn history() -> History {
        let start = StartRecord::of_manifest(MatchId::from_u128(1), &Manifest::unknown(), Digest([0; 32]), 0, 0);
        History::new(HostPart::new(start))
    }

    fn message(no: u64, bytes: usize) -> Record {
        Record {
            no,
            at_ms: 0,
            event: Event::Message {
                seat: 1,
                n: 0,
                data: vec![0; bytes].into(),
            },
            outcome: Outcome::Applied,
            answers: Vec::new(),
        }
    }

    #[test]
    fn a_base_is_made_anew_when_enough_was_played_for_what_it_costs() {
        for (base_took_ms, enough_ms) in [(0, 8), (1, 10), (3, 30)] {
            let mut history = history();
            history.set_base_time(Duration::from_millis(base_took_ms));
            assert!(
                !history.is_base_due(Duration::from_secs(1), false),
                "nothing was played since"
            );
            history.note(&message(1, 10), Checksum::EMPTY);
            assert!(!history.is_base_due(Duration::from_millis(enough_ms), false));
            assert!(history.is_base_due(Duration::from_micros(1), false));
        }
    }

    #[test]
    fn a_journal_has_an_end() {
        let mut history = history();
        let events = (1..1_000).take_while(|no| {
            history.note(&message(*no, 10_000), Checksum::EMPTY);
            !history.is_base_due(Duration::ZERO, false)
        });
        assert_eq!(events.count(), JOURNAL_BYTES_MAX / 10_000);
    }

    #[test]
    fn of_an_idle_match_little_is_kept_unless_bases_are_dear() {
        let ticks = |base_time: Duration| {
            let mut history = history();
            history.set_base_time(base_time);
            let ticks = (1..).take_while(|no| {
                let tick = Record {
                    event: Event::Tick { elapsed_ms: 100 },
                    ..message(*no, 0)
                };
                history.note(&tick, Checksum::EMPTY);
                !history.is_base_due(Duration::from_micros(1), true)
            });
            (ticks.count(), history.journal.len())
        };
        let (cheap, bytes) = ticks(Duration::from_micros(10));
        assert!(
            cheap > 1_000 && bytes <= JOURNAL_BYTES_IDLE,
            "{cheap} ticks, {bytes} bytes"
        );
        assert_eq!(ticks(Duration::from_micros(300)).0, 3_000);
    }
}
