//! Tracks what the guest has requested during the current event, and the resources that its current call has used.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rand_xoshiro::Xoshiro256PlusPlus;
use rookery_protocol::Seat;
use rookery_protocol::output::{Audience, Body, PublishedValue};
use rookery_protocol::trap::TrapKind;
use rookery_protocol::trouble::{Occurrence, TroubleKind};
use rookery_state::Puts;

use super::LogLevel;
use crate::matches::effect::Effect;
use crate::matches::event::Event;
use crate::matches::part::Leaver;
use crate::matches::part::TimerNotes;
use crate::wasm::cpu_time::thread_cpu_time_at_most;
use crate::wasm::trap::Failure;

/// What one event has requested so far, and how to roll back what took effect already. Empty between events.
pub(crate) struct Call {
    pub(crate) outputs: Vec<(Audience, Body)>,
    pub(crate) effects: Vec<Effect>,
    pub(crate) follow_ups: Vec<Event>,
    pub(crate) finished: Option<Bytes>,
    pub(crate) log: Vec<(LogLevel, String)>,
    pub(crate) trouble: Vec<Occurrence>,
    pub(crate) puts: Puts,
    /// Whether the event has reached the guest.
    pub(crate) has_called_guest: bool,
    /// How many milliseconds the sender's view of the match lagged behind when they sent this input.
    pub(crate) lag_ms: u32,
    /// The undo log of this event, in the order of the changes. It is rolled back from the end.
    pub(crate) undo: Vec<Undo>,
    pub(crate) random_was: Xoshiro256PlusPlus,
    /// Whether random draws of this event were rolled back.
    pub(crate) has_undone_draws: bool,
    pub(crate) timer_notes: TimerNotes,
    /// Why the host aborts the call.
    pub(crate) abort_reason: Option<Failure>,
    /// How many of the first entries of `outputs` come from the host itself. They remain if the guest's call is aborted.
    pub(crate) host_outputs: usize,
    /// How many of the first entries of `follow_ups` come from the host itself. They remain if the guest's call is aborted.
    pub(crate) host_follow_ups: usize,
    /// Whether the CPU time limit is off, because this is the replay of a recorded call that is known to return.
    pub(crate) is_untimed: bool,
    /// This event's depth in a chain of follow-up events, each caused by the one before; see
    /// [`FOLLOW_UP_DEPTH_MAX`](crate::matches::part::FOLLOW_UP_DEPTH_MAX).
    pub(crate) depth: u32,
    /// The match was empty when the event came.
    pub(crate) was_empty: bool,
    /// The player who is leaving a zone, if this event is their `leave` or the answer to a request that followed from it.
    pub(crate) leaver: Option<Leaver>,
    /// Whether the leaving player's write that this event answers succeeded. Set only if that alone decides whether the `leave` failed,
    /// whatever the guest does with the answer.
    pub(crate) is_written: Option<bool>,
    /// After a refused transfer: the traveller's former seat, and the messages that this event sends to that seat.
    pub(crate) returning: Option<(Seat, Vec<Bytes>)>,
    /// The payload size of the outbox, with the effects of this call. Calculated on first use.
    pub(super) outbox_bytes: Option<usize>,
    /// The requests of this call that found the outbox full and are made after all if it finishes the match, each with the index of its
    /// answer in `follow_ups`.
    pub(super) put_off: Vec<(usize, Effect)>,
    /// Whether this is the call `match.ending`.
    pub(crate) is_last: bool,
    /// For tests: aborts the next guest call at the host call with this number.
    #[cfg(test)]
    pub(crate) abort_at: Option<u32>,
    /// Whether the host does work before the guest's code runs, such as mapping a new instance's memory or copying a large input. That time
    /// is not charged to the guest.
    pub(crate) host_works_first: bool,
    /// The thread's CPU time from which the call's budget is counted. If `host_works_first` is set, it is `None` until the call's first
    /// time check.
    cpu_from: Option<Duration>,
    /// The CPU time that the calls of this event have used.
    pub(crate) cpu_used: Duration,
    /// The CPU time after which a guest call of this event is aborted.
    pub(crate) cpu_budget: Duration,
    /// The script's stack frames when the call was aborted, if the guest is an interpreter; see [`stack`](crate::wasm::stack).
    pub(crate) places: Vec<u32>,
    /// The number of the host call that wrote the last log line.
    pub(super) logged_at: u32,
    pub(super) host_calls: u32,
    pub(super) bytes: u64,
    pub(super) log_lines: u32,
}

impl Call {
    pub(super) fn new(random: Xoshiro256PlusPlus, cpu_budget: Duration) -> Call {
        Call {
            outputs: Vec::new(),
            effects: Vec::new(),
            follow_ups: Vec::new(),
            finished: None,
            log: Vec::new(),
            trouble: Vec::new(),
            puts: Puts::default(),
            has_called_guest: false,
            lag_ms: 0,
            undo: Vec::new(),
            random_was: random,
            has_undone_draws: false,
            timer_notes: TimerNotes::default(),
            abort_reason: None,
            host_outputs: 0,
            host_follow_ups: 0,
            is_untimed: false,
            depth: 0,
            was_empty: false,
            leaver: None,
            is_written: None,
            returning: None,
            outbox_bytes: None,
            put_off: Vec::new(),
            is_last: false,
            #[cfg(test)]
            abort_at: None,
            host_works_first: true,
            cpu_from: None,
            cpu_used: Duration::ZERO,
            cpu_budget,
            places: Vec::new(),
            logged_at: 0,
            host_calls: 0,
            bytes: 0,
            log_lines: 0,
        }
    }

    /// Resets the budgets for a call. What the event has collected stays.
    pub(crate) fn begin(&mut self, now: Instant) {
        self.abort_reason = None;
        self.has_called_guest = true;
        self.cpu_from = (!self.host_works_first).then(|| thread_cpu_time_at_most(now));
        self.logged_at = 0;
        self.outbox_bytes = None;
        self.put_off.clear();
        self.host_calls = 0;
        self.bytes = 0;
        self.log_lines = 0;
    }

    /// Counts an error or warning that the host detected. One call may cause thousands, so those of the same kind are summed here.
    pub(crate) fn count(&mut self, kind: TroubleKind, example: &str) {
        match self.trouble.iter_mut().find(|it| it.kind == kind && it.place.is_none()) {
            Some(before) => before.count += 1,
            None => self.trouble.push(Occurrence::new(kind, example)),
        }
    }

    /// Counts an error or warning that the host has detected, and writes it to the match's log.
    pub(crate) fn warn(&mut self, kind: TroubleKind, line: String) {
        self.count(kind, &line);
        self.log.push((LogLevel::Warn, line));
    }

    /// The CPU time of the call so far.
    pub(crate) fn cpu_until(&mut self, cpu_now: Duration) -> Duration {
        cpu_now.saturating_sub(*self.cpu_from.get_or_insert(cpu_now))
    }

    /// The error that the guest logged in its last host call, if any. SDKs report a panic or exception this way just before they trap.
    pub(crate) fn last_words(&self) -> Option<&str> {
        let (level, line) = self.log.last()?;
        (*level == LogLevel::Error && self.logged_at > 0 && self.logged_at == self.host_calls).then_some(line)
    }

    /// Whether the call has called any host function.
    pub(crate) fn has_asked(&self) -> bool {
        self.host_calls > 0
    }

    /// Checks the call's CPU time against its budget.
    pub(crate) fn is_over_time(&mut self, used: Duration) -> bool {
        let budget = self.cpu_budget;
        if self.is_untimed || used <= budget.saturating_add(rookery_platform::clock::thread_cpu_error()) {
            return false;
        }
        self.abort_reason.get_or_insert_with(|| {
            Failure::new(
                TrapKind::Time,
                format!("used more than {} of CPU time in one call", Millis(budget)),
            )
        });
        true
    }
}

/// A change that took effect before its event was committed.
pub(crate) enum Undo {
    Published {
        to: Option<Seat>,
        key: Arc<str>,
        was: Option<PublishedValue>,
    },
    Timer {
        id: u32,
        was: Option<u64>,
    },
    Label(Vec<(String, String)>),
    Joinable(bool),
    Backfill(Option<u32>),
    /// The seat was assigned in this event.
    Seated(Seat),
}

struct Millis(Duration);

impl std::fmt::Display for Millis {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ms", self.0.as_secs_f64() * 1_000.0)
    }
}
