//! What comes out of an event: outputs, effects and follow-ups, and why an event or a replay failed.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rookery_protocol::output::Output;
use rookery_protocol::trouble::Occurrence;

use super::syncing::Step;
use crate::matches::effect::{Effect, EffectId};
use crate::matches::event::{EndReason, Event, Outcome, Record};
use crate::matches::journal::{Checksum, JournalError};
use crate::matches::part::TimerNotes;
use crate::wasm::Failure;
use crate::wasm::host::LogLevel;

/// What one event did. Pass the same value to [`Match::apply`](super::Match::apply) again and again to reuse its
/// buffers.
#[derive(Debug, Default)]
pub struct Applied {
    pub record: Record,
    /// Numbered, and already in the ring.
    pub outputs: Vec<Arc<Output>>,
    /// The change of the synced state.
    pub step: Option<Step>,
    /// The checksum of the tables that were put. The step's encoding is not covered, so that it can change.
    pub put: Checksum,
    /// New entries of the outbox.
    pub effects: Vec<(EffectId, Effect)>,
    /// Events to apply next, in this order and before other events of this match. Only answers ("busy") may wait for
    /// their turn.
    pub follow_ups: Vec<Event>,
    /// The reason that `start` or `join` gave for a refusal.
    pub refused: Option<String>,
    pub ended: Option<Ending>,
    /// Why the guest's share was undone.
    pub failure: Option<Failure>,
    /// Processor time of the guest's calls. Below a millisecond it is the time that has passed.
    pub cpu: Duration,
    /// Only of `save`, whether or not it has failed.
    pub timer_notes: TimerNotes,
    /// The failed call was that of a timer, and had set it again for this time.
    pub timer_again_ms: Option<u64>,
    /// The failed call had drawn random numbers, which the next call would get again.
    pub has_undone_draws: bool,
    /// Processor time of the failed call and of undoing it.
    pub cost: Duration,
    /// Set when the match cannot continue after the failure.
    pub given_up: Option<GivenUp>,
    /// The state that [`Event::Save`] returned.
    pub saved: Option<Bytes>,
    pub log: Vec<(LogLevel, String)>,
    /// The trouble of this event, apart from a failed call.
    pub trouble: Vec<Occurrence>,
}

impl Applied {
    pub(super) fn clear(&mut self) {
        self.outputs.clear();
        (self.step, self.put) = (None, Checksum::EMPTY);
        self.effects.clear();
        self.follow_ups.clear();
        self.refused = None;
        self.ended = None;
        self.failure = None;
        self.timer_again_ms = None;
        self.has_undone_draws = false;
        self.cost = Duration::ZERO;
        self.given_up = None;
        self.saved = None;
        self.log.clear();
        self.trouble.clear();
    }

    /// The checksum of all that came out of the event, as the journal stores it.
    pub fn checksum(&self) -> Checksum {
        let mut sum = self.put;
        self.outputs.iter().for_each(|output| sum.output(output));
        self.effects.iter().for_each(|(_, effect)| sum.effect(effect));
        if let Some(reason) = &self.refused {
            sum.bytes(reason.as_bytes());
        }
        if let Some(saved) = &self.saved {
            sum.bytes(saved);
        }
        if let Some(Ending::Finished { outcome }) = &self.ended {
            sum.bytes(outcome);
        }
        sum
    }
}

/// How a match ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ending {
    /// The match logic called `finish`.
    Finished {
        outcome: Bytes,
    },
    Stopped(EndReason),
}

/// The processor time that undoing failed calls of one match may take within a minute. A guest that has filled 64 MiB
/// takes a hundred times as long as others (per MiB 0.7 ms for the image and 0.9 ms for an instance made of it), and
/// the other matches of the thread wait meanwhile.
pub(super) const UNDO_TIME_MAX: Duration = Duration::from_secs(1);

/// Why a match cannot continue after an aborted call.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GivenUp {
    #[error("the match had not begun")]
    AtTheStart,
    #[error("too many calls have failed lately")]
    TooOften,
    /// The other matches of the thread wait while this one is rebuilt.
    #[error("putting the match back took too long lately: more than {} ms within a minute", UNDO_TIME_MAX.as_millis())]
    TooSlow,
    /// There is no history to rebuild the match from.
    #[error("the call cannot be undone: {0}")]
    NoHistory(String),
    /// The replay came to another state.
    #[error("the call could not be undone: the match {0}")]
    Diverged(#[source] Diverged),
}

/// A replay gave something else than what was recorded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("diverged at event {event}: {how}")]
pub struct Diverged {
    /// The number of the event at which it was found.
    pub event: u64,
    pub how: Divergence,
}

/// What differs.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Divergence {
    #[error("the record is that of another event than the next one, or of another time")]
    Order,
    #[error("it was {recorded:?} then and is {replayed:?} now{}", detail(.failure))]
    Outcome {
        recorded: Outcome,
        replayed: Outcome,
        failure: Option<Failure>,
    },
    #[error("what comes out of it is not what came out then")]
    Outputs,
    #[error("what the host keeps afterwards is not what it kept then")]
    State,
    #[error("there is no instance to replay it on: {0}")]
    Instance(Failure),
    #[error("its record cannot be read: {0}")]
    Record(JournalError),
}

fn detail(failure: &Option<Failure>) -> String {
    failure
        .as_ref()
        .map_or(String::new(), |failure| format!(" ({failure})"))
}
