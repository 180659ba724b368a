//! Paces inputs with a jitter buffer per seat. Before each tick, a fixed number of steps (the inputs that the pacing rule counts) is taken
//! from each buffer.
//!
//! Pure. The buffers are not part of the match's state. A buffered input is not applied, recorded or acknowledged, so undo, replay and
//! backups see only ordinary inputs, and its gateway resends it to the next owner. Invariants: a seat's inputs leave the buffer in order of
//! arrival; no seat makes more steps in a tick than the rule allows, however many it has missed.

#![deny(clippy::disallowed_methods)]

mod governor;

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use rookery_protocol::Seat;
use rookery_state::steps::StepRule;

use self::governor::{Governor, JITTER_MAX_MS};

/// The most bytes of inputs buffered for one seat. A gateway sends at most 64 KiB of numbered inputs. Unnumbered ones are dropped once the
/// buffer is half full.
const BYTES_MAX: usize = 256 << 10;

/// The bytes counted for each buffered input in addition to its payload.
const INPUT_OVERHEAD_BYTES: usize = 64;

/// The longest that an unnumbered input may wait in its buffer. One that would wait longer is dropped.
const UNNUMBERED_WAIT_MAX_MS: f32 = 1_000.0;

/// If an input would wait longer than this, its client sends faster than the pace, and the match's log gets a warning. A predicting client
/// is at most a second ahead.
const OVERRUN_MS: f32 = 2_000.0;

/// One input of a seat, as the gateway sent it.
#[derive(Debug)]
pub(in crate::room) struct Input {
    pub(in crate::room) seat: Seat,
    pub(super) attachment: u64,
    pub(super) n: u64,
    pub(super) id: Option<i64>,
    pub(super) data: Bytes,
    /// Whether the input came in a frame of synced state. If so, the state step that reflects it also acknowledges it.
    pub(super) is_in_frame: bool,
    /// The match time that the client was displaying when it sent the input.
    pub(super) seen_ms: Option<u64>,
}

/// The jitter buffers for one match's paced inputs, one per seat.
#[derive(Debug)]
pub(super) struct Pacing {
    rule: StepRule,
    tick_ms: f32,
    seats: BTreeMap<Seat, Buffer>,
    /// The time of the last tick for which seats were assigned their turns. `turns` has the turns not taken yet.
    dealt_ms: Option<u64>,
    turns: VecDeque<Seat>,
    ticks: usize,
    has_warned: bool,
}

#[derive(Debug, Default)]
struct Buffer {
    /// The attachment number of the connection whose inputs are in this buffer.
    attachment: u64,
    waiting: VecDeque<Waiting>,
    steps: u32,
    bytes: usize,
    /// The number of the last numbered input that was put in.
    last_n: u64,
    /// When the last paced input (step) arrived.
    arrived_ms: Option<u64>,
    not_before_ms: u64,
    /// Whether the seat has already applied a paced input (step) in its current turn.
    has_stepped: bool,
    /// The number of turns that found no paced input to apply, since the last one arrived.
    missed: u64,
    /// The id of the player's leave request, if one is queued behind the buffered inputs.
    leaving: Option<u64>,
    governor: Governor,
}

#[derive(Debug)]
struct Waiting {
    input: Input,
    is_step: bool,
    since_ms: u64,
}

/// The result of offering an input to its seat's buffer.
#[derive(Debug)]
pub(super) enum Offered {
    /// The input should be applied at once: it is exempt from pacing, and nothing is buffered before it.
    Passes(Input),
    /// The input was buffered. `missed` is how many of the seat's turns passed without a step because this input was late.
    Waits {
        missed: u64,
    },
    /// The input was buffered, and is the first in this match that will wait longer than `OVERRUN_MS`.
    Overruns,
    Dropped,
}

/// A buffered input or leave that must be applied before a tick.
#[derive(Debug)]
pub(in crate::room) enum Due {
    /// A buffered input to apply. `waited_ms` is its time in the buffer, or `None` if it is exempt from pacing.
    Input {
        input: Input,
        waited_ms: Option<u64>,
    },
    Leave {
        seat: Seat,
        attachment: u64,
        req: u64,
    },
}

impl Pacing {
    pub(super) fn new(rule: StepRule, tick_hz: u32) -> Self {
        Self {
            rule,
            tick_ms: 1_000.0 / tick_hz as f32,
            seats: BTreeMap::new(),
            dealt_ms: None,
            turns: VecDeque::new(),
            ticks: 0,
            has_warned: false,
        }
    }

    pub(super) fn rule(&self) -> &StepRule {
        &self.rule
    }

    pub(super) fn has_rule(&self, rule: &StepRule, tick_hz: u32) -> bool {
        self.rule == *rule && self.tick_ms == 1_000.0 / tick_hz as f32
    }

    /// The number of the last input of this connection that waits or has waited.
    pub(super) fn last_n(&self, seat: Seat, attachment: u64) -> u64 {
        let buffer = self.seats.get(&seat).filter(|buffer| buffer.attachment == attachment);
        buffer.map_or(0, |buffer| buffer.last_n)
    }

    /// Offers a seat's next input to its buffer. The next tick is due at `tick_due_ms`.
    pub(super) fn offer(&mut self, now_ms: u64, tick_due_ms: u64, input: Input) -> Offered {
        let (is_step, step_ms) = (self.rule.is_step(&input.data), self.step_ms());
        let buffer = self.seats.entry(input.seat).or_default();
        if buffer.attachment != input.attachment {
            buffer.clear();
            buffer.attachment = input.attachment;
        }
        if !is_step && buffer.waiting.is_empty() {
            return Offered::Passes(input);
        }
        if is_step && (buffer.arrived_ms).is_none_or(|arrived_ms| now_ms > arrived_ms + JITTER_MAX_MS) {
            buffer.governor.rested();
            buffer.missed = 0;
            if buffer.steps == 0 {
                // Nothing says whether this one is early or late, so the ones behind it may be later by all of the jitter.
                buffer.not_before_ms = now_ms + buffer.governor.jitter_ms();
            }
        }
        let held_ticks = (buffer.not_before_ms.saturating_sub(tick_due_ms) as f32 / self.tick_ms).ceil();
        let ticks = held_ticks + (buffer.steps / self.rule.per_tick()) as f32;
        let wait_ms = (tick_due_ms as i64 - now_ms as i64) as f32 + ticks * self.tick_ms;
        let bytes = buffer.bytes + input.data.len() + INPUT_OVERHEAD_BYTES;
        let is_full = match input.n {
            0 => bytes > BYTES_MAX / 2 || wait_ms > UNNUMBERED_WAIT_MAX_MS,
            _ => bytes > BYTES_MAX,
        };
        if is_full && !buffer.waiting.is_empty() {
            return Offered::Dropped;
        }
        (buffer.bytes, buffer.last_n) = (bytes, buffer.last_n.max(input.n));
        buffer.waiting.push_back(Waiting {
            input,
            is_step,
            since_ms: now_ms,
        });
        if !is_step {
            return Offered::Waits { missed: 0 };
        }
        // The earlier steps of a tick wait for its last one, however punctual they are.
        let steps_behind = self.rule.per_tick() - 1 - buffer.steps % self.rule.per_tick();
        buffer.governor.arrived(now_ms, wait_ms - steps_behind as f32 * step_ms);
        buffer.steps += 1;
        buffer.arrived_ms = Some(now_ms);
        if wait_ms > OVERRUN_MS && !std::mem::replace(&mut self.has_warned, true) {
            return Offered::Overruns;
        }
        Offered::Waits {
            missed: std::mem::take(&mut buffer.missed),
        }
    }

    /// Records that the buffered input `n` was resent as a request. Unlike an input in a frame, it then needs its own acknowledgement.
    pub(super) fn repeated(&mut self, seat: Seat, n: u64) {
        let waiting = self
            .seats
            .get_mut(&seat)
            .into_iter()
            .flat_map(|buffer| &mut buffer.waiting);
        if let Some(waiting) = waiting.into_iter().find(|waiting| waiting.input.n == n) {
            waiting.input.is_in_frame = false;
        }
    }

    /// Queues a seat's leave behind its buffered inputs. Returns false if it has none.
    pub(super) fn leave_later(&mut self, seat: Seat, attachment: u64, req: u64) -> bool {
        let waits = |buffer: &&mut Buffer| buffer.attachment == attachment && !buffer.waiting.is_empty();
        let buffer = self.seats.get_mut(&seat).filter(waits);
        buffer.map(|buffer| buffer.leaving = Some(req)).is_some()
    }

    /// Takes the seat's leave, if one waits.
    pub(super) fn take_leave(&mut self, seat: Seat) -> Option<Due> {
        let buffer = self.seats.get_mut(&seat)?;
        let (attachment, req) = (buffer.attachment, buffer.leaving.take()?);
        Some(Due::Leave { seat, attachment, req })
    }

    /// Drops the inputs of a seat whose client will send them again.
    pub(super) fn clear(&mut self, seat: Seat) {
        if let Some(buffer) = self.seats.get_mut(&seat) {
            buffer.clear();
        }
    }

    /// The request ids of a seat's buffered unnumbered inputs. Such inputs are never resent.
    pub(super) fn unnumbered_ids(&self, seat: Seat) -> Vec<i64> {
        let waiting = self.seats.get(&seat).into_iter().flat_map(|buffer| &buffer.waiting);
        let unnumbered = waiting.filter(|waiting| waiting.input.n == 0);
        unnumbered.filter_map(|waiting| waiting.input.id).collect()
    }

    /// Forgets a seat that was left.
    pub(super) fn remove(&mut self, seat: Seat) {
        self.seats.remove(&seat);
    }

    /// All inputs that wait, each seat's in their order.
    pub(super) fn waiting(&self) -> impl Iterator<Item = &Input> {
        let waiting = self.seats.values().flat_map(|buffer| &buffer.waiting);
        waiting.map(|waiting| &waiting.input)
    }

    /// The seats that have buffered inputs.
    pub(super) fn waiting_seats(&self) -> impl Iterator<Item = Seat> + '_ {
        let waiting = self.seats.iter().filter(|(_, buffer)| !buffer.waiting.is_empty());
        waiting.map(|(seat, _)| *seat)
    }

    /// Returns the next buffered input or leave to apply before the tick at `tick_due_ms`. `None` when the tick may begin.
    pub(super) fn next(&mut self, now_ms: u64, tick_due_ms: u64) -> Option<Due> {
        if self.dealt_ms.replace(tick_due_ms) != Some(tick_due_ms) {
            self.deal();
        }
        loop {
            let seat = *self.turns.front()?;
            let Some(buffer) = self.seats.get_mut(&seat) else {
                self.turns.pop_front();
                continue;
            };
            // A turn is the seat's first input and all behind it up to its next step.
            if let Some(due) = buffer.take(now_ms) {
                return Some(due);
            }
            buffer.has_stepped = false;
            self.turns.pop_front();
            if buffer.waiting.is_empty()
                && let Some(leave) = self.take_leave(seat)
            {
                return Some(leave);
            }
        }
    }

    fn step_ms(&self) -> f32 {
        self.tick_ms / self.rule.per_tick() as f32
    }

    /// Assigns each seat its turns for the next tick. The first seat rotates, so that none always wins a tie.
    fn deal(&mut self) {
        self.ticks += 1;
        self.turns.clear();
        for _ in 0..self.rule.per_tick() {
            self.turns.extend(self.seats.keys());
        }
        self.turns
            .rotate_left(self.ticks.checked_rem(self.seats.len()).unwrap_or(0));
    }

    /// Returns the sending rates that clients should now be told, in thousandths of the nominal rate.
    pub(super) fn advice(&mut self, now_ms: u64) -> impl Iterator<Item = (Seat, u16)> + '_ {
        let step_ms = self.step_ms();
        let seats = self.seats.iter_mut();
        seats.filter_map(move |(seat, buffer)| Some((*seat, buffer.governor.advise(now_ms, step_ms)?)))
    }
}

impl Buffer {
    /// Takes the next input of the current turn.
    fn take(&mut self, now_ms: u64) -> Option<Due> {
        let may_step = !self.has_stepped && now_ms >= self.not_before_ms;
        let Some(next) = self.waiting.pop_front_if(|next| may_step || !next.is_step) else {
            self.missed += u64::from(may_step);
            return None;
        };
        self.bytes -= next.input.data.len() + INPUT_OVERHEAD_BYTES;
        self.steps -= u32::from(next.is_step);
        self.has_stepped |= next.is_step;
        Some(Due::Input {
            waited_ms: next.is_step.then(|| now_ms.saturating_sub(next.since_ms)),
            input: next.input,
        })
    }

    fn clear(&mut self) {
        self.waiting.clear();
        (self.steps, self.bytes, self.last_n) = (0, 0, 0);
        (self.arrived_ms, self.leaving) = (None, None);
    }
}

#[cfg(test)]
mod tests;
