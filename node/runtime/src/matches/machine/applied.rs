//! The results of applying an event: outputs, effects and follow-up events, and why an event or a replay failed.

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
    /// The event's outputs. They are numbered, and already in the ring buffer for resending.
    pub outputs: Vec<Arc<Output>>,
    /// The change of the synced state.
    pub step: Option<Step>,
    /// The checksum of the synced tables that the guest has put. It does not cover the encoding of `step`, so that the encoding can change.
    pub put: Checksum,
    /// The effects that this event has added to the outbox.
    pub effects: Vec<(EffectId, Effect)>,
    /// The events that must be applied next, in this order and before other events of this match. Only "busy" answers to requests may be
    /// delayed.
    pub follow_ups: Vec<Event>,
    /// The reason that `start` or `join` gave for a refusal.
    pub refused: Option<String>,
    pub ended: Option<Ending>,
    /// Why the guest's call failed and its changes were undone.
    pub failure: Option<Failure>,
    /// The processor time of the guest's calls. Below a millisecond, the elapsed time is used instead.
    pub cpu: Duration,
    /// What the guest's `save` call reported about its timers. Set only by `Event::Save`, whether or not the call failed.
    pub timer_notes: TimerNotes,
    /// If the failed call was a timer's and had set that timer again, the time for which it did.
    pub timer_again_ms: Option<u64>,
    /// Whether the failed call had drawn random numbers, which the next call would get again.
    pub has_undone_draws: bool,
    /// Processor time of the failed call and of undoing it.
    pub cost: Duration,
    /// Set when the match cannot continue after the failure.
    pub given_up: Option<GivenUp>,
    /// The state that [`Event::Save`] returned.
    pub saved: Option<Bytes>,
    pub log: Vec<(LogLevel, String)>,
    /// The errors and warnings of this event, apart from a failed call.
    pub trouble: Vec<Occurrence>,
    /// Whether the guest has dropped an input, because that did not fit its schema.
    pub is_misfit: bool,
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
        self.is_misfit = false;
    }

    /// The checksum of all results of the event, as the journal stores it.
    pub(crate) fn checksum(&self) -> Checksum {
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
/// takes a hundred times as long as others (per MiB, 0.7 ms for the snapshot and 0.9 ms for an instance made from it), and
/// the other matches of the thread wait meanwhile.
pub(super) const UNDO_TIME_MAX: Duration = Duration::from_secs(1);

/// Why a match cannot continue after an aborted call.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GivenUp {
    #[error("the match had not begun")]
    AtTheStart,
    #[error("too many calls have failed lately")]
    TooOften,
    /// Undoing this match's failed calls has taken too much time lately. The other matches of the thread wait while it is rebuilt.
    #[error("putting the match back took too long lately: more than {} ms within a minute", UNDO_TIME_MAX.as_millis())]
    TooSlow,
    /// There is no history to rebuild the match from.
    #[error("the call cannot be undone: {0}")]
    NoHistory(String),
    /// The replay that was to undo the call reached a different state.
    #[error("the call could not be undone: the match {0}")]
    Diverged(#[source] Diverged),
}

/// The error of a replay whose results differ from what was recorded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("diverged at event {event}: {how}")]
pub struct Diverged {
    /// The number of the event at which the difference was found.
    pub event: u64,
    pub how: Divergence,
}

/// How a replay differs from its record.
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
