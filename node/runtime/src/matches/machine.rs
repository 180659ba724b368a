//! Applies events to a match, which consists of the guest and the host's part (`HostPart`: seats, timers and the like). [`Match::apply`] is
//! the entry point. It is deterministic: the same start record and the same events at the same times give the same outputs, effects and
//! state on any machine. There is no clock here, and effects are returned, not performed.
//!
//! Each event makes two sets of changes. The host's (an input is consumed, a timer has fired, a seat is free) are final whatever the guest
//! does. The guest's (outputs, timers, random draws, published values, requests) count only if the guest's call returned. Otherwise they
//! are rolled back, as if the guest had not been called.
//!
//! The guest's own memory cannot be rolled back, so it is rebuilt by a replay (`undo.rs`). A replay repeats the recorded decisions: calls
//! that were aborted are skipped, and calls that returned run without a time limit.
//!
//! An event goes through `events.rs` (the host's changes, then the guest's call; `seating.rs` and `leaving.rs` for seats) and `commit.rs`.
//! Its results are defined in `applied.rs`.

#![deny(clippy::disallowed_methods)]

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rookery_protocol::Digest;
use rookery_protocol::peer::{Budget, MatchUsage};
use rookery_protocol::trap::TrapKind;
use rookery_state::{BYTES_MAX, ROWS_MAX};
use wasmtime::Store;

use self::undo::UndoTime;
use super::event::{Event, Outcome};
use super::history::History;
use super::journal::{Journal, Recorded};
use super::part::{HostPart, StartRecord};
use super::recording_buffer::RecordingBuffer;
use super::ring::Ring;
use crate::prefetch::Region;
use crate::wasm::host::HostState;
use crate::wasm::host::bindings::MatchLogic;
use crate::wasm::instance::Instance;
use crate::wasm::limits::CpuBudgets;
use crate::wasm::module::digest_of;
use crate::wasm::spares::Use;
use crate::wasm::{Image, Module};

mod amend;
mod applied;
mod commit;
mod copy;
mod ending;
mod events;
mod insight;
mod leaving;
mod seating;
mod syncing;
mod undo;
mod upgrade;
mod whole_recording;

pub use self::applied::{Applied, Diverged, Divergence, Ending, GivenUp};
pub use self::syncing::Step;
pub use self::upgrade::{NotUpgraded, Saved};
pub use crate::wasm::Failure;
pub use crate::wasm::host::LogLevel;

/// For an input above this size, the time to copy it into the guest is not charged to the guest. Copying this much takes some 20 µs.
const MUCH_INPUT_BYTES: usize = 64 << 10;

/// One running match.
pub struct Match {
    instance: Instance,
    module: Module,
    state: State,
    call_mode: CallMode,
    cpu: CpuBudgets,
    undo_time: UndoTime,
    /// The snapshot and journal from which the match can be rebuilt, or the reason why there are none.
    history: Result<History, Arc<str>>,
    /// The records that have not been taken for the backup yet. `None` if the match is not being replicated.
    uncopied: Option<Box<Journal>>,
    /// The records that have not been taken for the database's journal yet. `None` unless the database has all records before them.
    unstored: Option<Box<Journal>>,
    /// The `HostPart` of the fresh instance that `unstored` continues, until that is taken for the database too.
    unstored_base: Option<Box<HostPart>>,
    /// The events that wait to be stored in the match's recording. `None` unless the whole match is recorded.
    recording_buffer: Option<Box<RecordingBuffer>>,
}

/// How calls of the guest are made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CallMode {
    /// The event runs for the first time, and the guest's call is subject to its budgets.
    Live,
    /// The event is being replayed, and the guest's call has no time limit.
    Replay,
    /// The event is being replayed, and the guest's call is skipped because it was aborted when it was recorded.
    Skip(TrapKind),
}

/// Whether an encoding of the host's part includes the ring of recent outputs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IncludeRing {
    Yes,
    No,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Running,
    Ended,
    /// A call was aborted and not undone: the guest's memory is inconsistent.
    Failed,
}

impl Match {
    /// Creates a match that has not started. Its first event is [`Event::Start`].
    pub fn create(module: &Module, start: StartRecord) -> Result<Match, Failure> {
        Self::restore(module, HostPart::new(start))
    }

    /// Creates a fresh instance for a match that ran elsewhere, with its `HostPart`. Its first event is
    /// [`Event::Load`]. The match may have run another version of the module before.
    pub fn restore(module: &Module, part: HostPart) -> Result<Match, Failure> {
        Self::assemble(module, part.under(module), None)
    }

    /// Creates a match from a snapshot of its guest's memory and the `HostPart` of the same moment. It continues as if it had
    /// never stopped.
    pub fn from_image(module: &Module, part: HostPart, image: &Image) -> Result<Match, Failure> {
        Self::assemble(module, part, Some(image))
    }

    /// Creates a match from its `HostPart` and a snapshot of the guest's memory. Without a snapshot, the guest is a fresh instance.
    pub(super) fn assemble(module: &Module, part: HostPart, image: Option<&Image>) -> Result<Match, Failure> {
        let mut instance = match image {
            Some(image) => module.restore(part, image)?,
            None => module.instantiate(part)?,
        };
        // What a component does while it is instantiated belongs to no event, so it is discarded.
        instance.state_mut().roll_back();
        instance.state_mut().call.log.clear();
        instance.state_mut().call.trouble.clear();
        Ok(Match {
            cpu: instance.state().part.start.limits.cpu(module.manifest()),
            instance,
            module: module.clone(),
            state: State::Running,
            call_mode: CallMode::Live,
            undo_time: UndoTime::default(),
            history: Err("nothing is kept of this match".into()),
            uncopied: None,
            unstored: None,
            unstored_base: None,
            recording_buffer: None,
        })
    }

    /// Drops the match. A later match of the same module may reuse its instance, with nothing of this one left in it.
    pub fn retire(self) {
        if self.state != State::Failed {
            self.instance.retire(Use::Match);
        }
    }

    /// Aborts the next call of the guest that reaches its host call with this number.
    #[cfg(test)]
    pub(super) fn abort_at_host_call(&mut self, host_call: Option<u32>) {
        self.host().call.abort_at = host_call;
    }

    /// Captures the guest's memory between two events. Pages that did not change since `previous` are shared with it.
    /// Fails if the module cannot be captured, and after a failed call.
    pub fn image(&mut self, previous: Option<&Image>) -> Result<Image, Failure> {
        self.instance.image(previous)
    }

    /// The memory regions that the next tick needs, for prefetching. The slowest to load comes first.
    pub fn regions(&mut self) -> [Region; 3] {
        let [guest, host] = self.instance.regions();
        [
            guest,
            host,
            self.history
                .as_ref()
                .map(|history| history.journal().end())
                .unwrap_or_default(),
        ]
    }

    pub fn part(&self) -> &HostPart {
        &self.instance.state().part
    }

    /// The size of the guest's memory.
    pub fn memory_bytes(&self) -> u64 {
        self.instance.state().guard.memory_bytes()
    }

    /// What the match holds and the peak usage of its calls, each with its limit.
    pub fn usage(&self) -> MatchUsage {
        let HostState { part, guard, peak, .. } = self.instance.state();
        let limits = &part.start.limits;
        let mut usage = MatchUsage {
            events: part.event_no,
            budgets: vec![
                Budget::new("memory_bytes", guard.memory_bytes(), limits.memory_bytes),
                Budget::new(
                    "published_keys",
                    part.published.keys() as u64,
                    limits.published_keys.into(),
                ),
                Budget::new("published_bytes", part.published.bytes() as u64, limits.published_bytes),
                Budget::new("requests", part.outbox.len() as u64, limits.outbox.into()),
                Budget::new("timers", part.timers.len() as u64, limits.timers.into()),
                Budget::new("call_host_calls", peak.host_calls.into(), limits.host_calls.into()),
                Budget::new("call_bytes", peak.bytes, limits.bytes_out),
                Budget::new("call_log_lines", peak.log_lines.into(), limits.log_lines.into()),
                Budget::new("call_us", peak.call_us.into(), self.cpu.call.as_micros() as u64),
                Budget::new("call_state_us", peak.state_us.into(), self.cpu.state.as_micros() as u64),
            ],
        };
        if let Some(state) = part.state() {
            usage
                .budgets
                .push(Budget::new("state_rows", state.rows() as u64, ROWS_MAX as u64));
            usage
                .budgets
                .push(Budget::new("state_bytes", state.bytes() as u64, BYTES_MAX as u64));
        }
        usage
    }

    /// Whether the match still takes events.
    pub fn is_running(&self) -> bool {
        self.state == State::Running
    }

    /// Whether a call was aborted and not undone, so that the guest cannot be called again.
    pub fn has_failed(&self) -> bool {
        self.state == State::Failed
    }

    /// Like [`Match::encode_part`], but also encodes the match time until which no seat's grace period ends. [`HostPart::take_seat_hold`]
    /// reads that back.
    pub fn encode_part_with_hold(&mut self, ring: IncludeRing, seats_held_until_ms: Option<u64>) -> Bytes {
        self.host().part.seats_held_until_ms = seats_held_until_ms.and_then(std::num::NonZeroU64::new);
        let bytes = self.encode_part(ring);
        self.host().part.seats_held_until_ms = None;
        bytes
    }

    /// Encodes the match's `HostPart`. Leave out the ring of recent outputs if the match will continue as a new incarnation, whose output
    /// numbers start above all that are in the ring.
    pub fn encode_part(&mut self, ring: IncludeRing) -> Bytes {
        let part = &mut self.host().part;
        part.drop_expired_forwards();
        match ring {
            IncludeRing::Yes => part.encode().into(),
            IncludeRing::No => {
                let none = Ring::starting_after(part.last_seq());
                let ring = std::mem::replace(&mut part.ring, none);
                let bytes = part.encode();
                part.ring = ring;
                bytes.into()
            }
        }
    }

    /// Drops the buffered outputs up to `seq`, which every gateway has confirmed. This is not an event: no later event depends on what is
    /// dropped here, and a replay does without it.
    pub fn confirm_outputs(&mut self, seq: u64) {
        self.host().part.confirm_outputs(seq);
    }

    /// A hash by which two copies of a match are compared. It covers all that follows from the match's events, but not
    /// where its players are connected. A guest that cannot be captured is left out. None if the guest's memory is
    /// inconsistent after a failed call.
    pub fn state_hash(&mut self) -> Option<Digest> {
        let mut state = self.part().comparable();
        if self.module.captures().is_ok() {
            let before = self.history.as_ref().ok().and_then(History::image);
            let image = self.instance.image(before).ok()?;
            state.extend_from_slice(&image.hash().0);
        }
        Some(digest_of(&state))
    }

    /// Applies one event at a match time. The match's clock never runs back: an earlier time counts as the current one.
    /// `applied` is overwritten.
    pub fn apply(&mut self, at_ms: u64, event: Event, applied: &mut Applied) {
        self.call_mode = CallMode::Live;
        self.step(at_ms, event, applied);
        if let Ok(history) = &mut self.history {
            let sum = applied.checksum();
            history.note(&applied.record, sum);
            for journal in [&mut self.uncopied, &mut self.unstored].into_iter().flatten() {
                journal.push(&applied.record, sum.value());
            }
            if let Some(recording_buffer) = &mut self.recording_buffer {
                recording_buffer.note(&applied.record, sum.value());
            }
        }
        if let Some(failure) = &mut applied.failure {
            self.name_frames(failure);
            self.undo(applied);
        }
    }

    /// Applies a recorded event again and checks that it gives the recorded outcome and outputs. After an error the
    /// match must be dropped.
    ///
    /// # Errors
    /// The event, its outcome or its outputs differ from the record.
    pub fn replay(&mut self, recorded: Recorded, applied: &mut Applied) -> Result<(), Diverged> {
        let Recorded {
            no,
            at_ms,
            event,
            outcome,
            sum,
        } = recorded;
        let diverged = |how| Err(Diverged { event: no, how });
        if no != self.part().event_no + 1 || at_ms < self.part().now_ms {
            return diverged(Divergence::Order);
        }
        self.call_mode = match outcome {
            Outcome::Trapped(kind) => CallMode::Skip(kind),
            Outcome::Applied | Outcome::Refused | Outcome::Stale => CallMode::Replay,
        };
        self.host().call.is_untimed = true;
        self.step(at_ms, event, applied);
        self.host().call.is_untimed = false;
        if applied.record.outcome != outcome {
            return diverged(Divergence::Outcome {
                recorded: outcome,
                replayed: applied.record.outcome,
                failure: applied.failure.take(),
            });
        }
        if applied.checksum().value() != sum {
            return diverged(Divergence::Outputs);
        }
        Ok(())
    }

    fn step(&mut self, at_ms: u64, event: Event, applied: &mut Applied) {
        self.begin();
        let part = &mut self.host().part;
        part.now_ms = part.now_ms.max(at_ms);
        part.event_no += 1;
        let pending = part.pending.iter().position(|follow_up| follow_up.event == event);
        let depth = pending
            .and_then(|index| part.pending.remove(index))
            .map_or(0, |follow_up| follow_up.depth);
        let was_empty = self.part().human_count() == 0;
        let is_of_state = matches!(
            event,
            Event::Start | Event::Load { .. } | Event::Upgrade { .. } | Event::Save
        );
        let budget = if is_of_state { self.cpu.state } else { self.cpu.call };
        if is_of_state && !matches!(event, Event::Save) {
            self.begin_state();
        }
        let call = &mut self.host().call;
        call.has_called_guest = false;
        call.lag_ms = match event {
            Event::LaggedMessage { lag_ms, .. } => lag_ms,
            _ => 0,
        };
        (call.depth, call.was_empty) = (depth, was_empty);
        (call.cpu_budget, call.cpu_used) = (budget, Duration::ZERO);
        call.host_works_first = event.input_bytes() > MUCH_INPUT_BYTES;
        let call_result = match self.state {
            State::Running => self.run(&event),
            State::Ended | State::Failed => self.run_after_end(&event),
        };
        self.commit(event, call_result, applied);
        let HostState { call, peak, .. } = self.host();
        applied.cpu = call.cpu_used;
        let peak_us = if is_of_state {
            &mut peak.state_us
        } else {
            &mut peak.call_us
        };
        *peak_us = (*peak_us).max(u32::try_from(applied.cpu.as_micros()).unwrap_or(u32::MAX));
    }

    /// Calls the guest, unless the record says that this call was aborted.
    fn call_guest<R>(
        &mut self,
        call: impl FnOnce(&MatchLogic, &mut Store<HostState>) -> wasmtime::Result<R>,
    ) -> Result<R, Failure> {
        match self.call_mode {
            CallMode::Live | CallMode::Replay => self.instance.call(call),
            CallMode::Skip(kind) => Err(Failure::new(kind, "it was cut off when it was recorded")),
        }
    }

    fn host(&mut self) -> &mut HostState {
        self.instance.state_mut()
    }

    fn begin(&mut self) {
        let host = self.host();
        host.call.random_was = host.part.random.clone();
        host.call.has_undone_draws = false;
        host.call.host_outputs = 0;
        host.call.host_follow_ups = 0;
        host.call.leaver = None;
        host.call.is_written = None;
    }
}

#[cfg(test)]
mod conformance;
#[cfg(test)]
mod hostile;
#[cfg(test)]
mod images;
#[cfg(test)]
mod scripts;
#[cfg(test)]
mod stage;
#[cfg(test)]
mod tests;
