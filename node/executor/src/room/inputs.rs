//! The inputs of seats: their order, their answers, and in a paced match their way through the buffers of `pacing`.
//!
//! Pure, as the room is. Invariants: input `n` of a seat is applied only after `n - 1`, and once; an input that is resent is answered
//! again; an input is acknowledged only when it is used up; one without a number is answered when it is dropped.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use rookery_protocol::client::LeaveReason;
use rookery_protocol::peer::{Item, Up, UpBody};
use rookery_protocol::trouble::TroubleKind;
use rookery_protocol::{NodeLife, PlayerId, Seat};
use rookery_runtime::matches::event::{Amendment, Event, Outcome};
use rookery_runtime::matches::part::HostPart;
use rookery_state::steps::StepRule;

use super::failed_inputs::{INPUT_DROPPED, INPUT_SLOWED, failure_of};
use super::pacing::{Due, Input, Offered, Pacing};
use super::{Phase, Room, RoomEffect};

const SLOWED: &str = "the seat is slowed down, because its calls keep failing";

/// An input that was wrongly taken for quiet is late by up to a tick, so ticks must be this frequent.
const HOLDING_TICK_HZ_MIN: u32 = 20;

impl Room {
    pub(super) fn input(&mut self, now_ms: u64, from: &NodeLife, number: u64, input: Input, out: &mut Vec<RoomEffect>) {
        let Input {
            seat, attachment, n, ..
        } = input;
        let Some(seated) = self.game.part().seat(seat) else {
            return;
        };
        let Some(held) = seated.attachment.as_ref().map(|attachment| attachment.number) else {
            return;
        };
        let applied = seated.last_n;
        if attachment != held {
            if let Some(stream) = self.stream_mut(from, number).filter(|_| attachment < held) {
                stream.item(Item::Replaced {
                    seat,
                    attachment,
                    is_resumed: false,
                });
            }
            return;
        }
        let Some(index) = self.stream_index(from, number) else {
            return;
        };
        let waiting = self.pacing.as_ref().map_or(0, |pacing| pacing.last_n(seat, attachment));
        let expected = applied.max(waiting) + 1;
        if n > expected {
            // The missing input may be one that was left to its gateway, and would come back at once.
            if !(self.has_copy_before_0_4 && self.is_slowed(now_ms, seat)) {
                self.streams[index].item(Item::Resend { seat, n: expected });
            }
        } else if n == 0 || n == expected {
            if let Some(input) = self.pace(now_ms, input, out) {
                self.apply_input(now_ms, Some(index), input, out);
            }
        } else if n <= applied {
            self.resend_failures(index, seat);
            let seq = self.game.part().last_seq();
            self.streams[index].acknowledge(seat, applied, seq);
        } else if let Some(pacing) = &mut self.pacing {
            pacing.repeated(seat, n);
        }
    }

    /// The pace of the match's inputs, if it has one.
    pub fn pace_rule(&self) -> Option<&StepRule> {
        self.pacing.as_ref().map(|pacing| pacing.rule())
    }

    /// Whether inputs that only change the match show with its next tick anyway, although they have no pace.
    pub(crate) fn may_hold_inputs(&self) -> bool {
        self.pacing.is_none() && self.head.synced && self.game.part().start().tick_hz >= HOLDING_TICK_HZ_MIN
    }

    /// Takes an input as [`Room::up`] does. If it reached the match, returns whether nothing came of it before the next tick, and its cost.
    pub(crate) fn watched_input(
        &mut self,
        now_ms: u64,
        from: &NodeLife,
        up: Up,
        out: &mut Vec<RoomEffect>,
    ) -> Option<(bool, Duration)> {
        let marks = |part: &HostPart| (part.last_seq(), part.next_wake_ms(), part.posted().len());
        let part = self.game.part();
        let (event_no, before) = (part.event_no(), (marks(part), out.len()));
        self.up(now_ms.max(part.now_ms()), from, up, out);
        let part = self.game.part();
        let is_quiet = before == (marks(part), out.len())
            && part.event_no() == event_no + 1
            && self.applied.record.outcome == Outcome::Applied
            && self.phase == Phase::Running
            && !self.is_busy();
        (part.event_no() > event_no).then_some((is_quiet, self.applied.cpu))
    }

    /// Puts a message into its seat's buffer, as of the time at which it arrived, if it is the seat's next paced input. This calls no
    /// guest, and a refusal leaves with the next tick. Returns false for every other message, which is for [`Room::up`].
    pub fn offer_step(&mut self, arrived_ms: u64, from: &NodeLife, up: &Up, out: &mut Vec<RoomEffect>) -> bool {
        let (Phase::Running, Some(pacing), Some(input)) = (&self.phase, &self.pacing, input_of(&up.body)) else {
            return false;
        };
        let Input {
            seat, attachment, n, ..
        } = input;
        let applied = self.game.part().seat(seat).map_or(0, |seated| seated.last_n);
        (n == 0 || n == applied.max(pacing.last_n(seat, attachment)) + 1)
            && self.holds_seat(seat, attachment)
            && self.stream_index(from, up.stream).is_some()
            && self.pace(arrived_ms, input, out).is_none()
    }

    /// The paced inputs that wait, as their gateways sent them.
    pub(crate) fn waiting_inputs(&self) -> impl Iterator<Item = UpBody> {
        self.pacing.iter().flat_map(|pacing| pacing.waiting()).map(|input| {
            let (
                &Input {
                    seat,
                    attachment,
                    n,
                    id,
                    seen_ms,
                    ..
                },
                data,
            ) = (input, input.data.clone());
            match input.is_in_frame {
                true => UpBody::FrameInput {
                    seat,
                    attachment,
                    n,
                    seen_ms,
                    data,
                },
                false => UpBody::Input {
                    seat,
                    attachment,
                    n,
                    id,
                    data,
                },
            }
        })
    }

    /// Takes an input that was parked with the match, if it is its seat's next one. Its gateway may be gone.
    pub(super) fn parked_input(&mut self, now_ms: u64, body: &UpBody, out: &mut Vec<RoomEffect>) {
        let Some(
            input @ Input {
                seat, attachment, n, ..
            },
        ) = input_of(body)
        else {
            return;
        };
        let applied = self.game.part().seat(seat).map_or(0, |seated| seated.last_n);
        let waiting = self.pacing.as_ref().map_or(0, |pacing| pacing.last_n(seat, attachment));
        if self.phase == Phase::Running
            && self.holds_seat(seat, attachment)
            && (n == 0 || n == applied.max(waiting) + 1)
            && let Some(input) = self.pace(now_ms, input, out)
        {
            let index = self.streams.iter().position(|stream| stream.has(seat));
            self.apply_input(now_ms, index, input, out);
            self.run_follow_ups(now_ms, out);
        }
    }

    /// Returns the input if it is to be applied now.
    fn pace(&mut self, now_ms: u64, input: Input, out: &mut Vec<RoomEffect>) -> Option<Input> {
        let Some(pacing) = &mut self.pacing else {
            return Some(input);
        };
        let Input { seat, n, id, .. } = input;
        match pacing.offer(now_ms, self.game.part().next_tick_ms().unwrap_or(now_ms), input) {
            Offered::Passes(input) => return Some(input),
            Offered::Waits { missed } => self.missed_steps += missed,
            Offered::Overruns => {
                let line = format!(
                    "the inputs of seat {seat} wait for over 2 s: it sends more than the manifest's pace. Send steps by a \
                     prediction, and name other inputs as exceptions of the pace"
                );
                self.warn(now_ms, line, out);
            }
            // The gateway resends an input that has a number.
            Offered::Dropped if n > 0 => {}
            Offered::Dropped => {
                out.push(dropped(seat, "it sends more than the manifest's pace"));
                self.refuse_unnumbered(seat, id, INPUT_DROPPED);
            }
        }
        None
    }

    /// Answers the requests of inputs without a number that the match logic will not get.
    fn refuse_unnumbered(&mut self, seat: Seat, ids: impl IntoIterator<Item = i64>, reason: &str) {
        for id in ids {
            if let Some(stream) = self.streams.iter_mut().find(|stream| stream.has(seat)) {
                let (id, reason) = (Some(id), reason.to_owned());
                stream.input_failed(Item::Failed { seat, n: 0, id, reason });
            }
        }
    }

    /// Applies the next input of its seat, and answers it in the stream at `index`.
    fn apply_input(&mut self, now_ms: u64, index: Option<usize>, input: Input, out: &mut Vec<RoomEffect>) {
        let Input { seat, n, id, data, .. } = input;
        // The answer must come before the results of the input: one of them may be the end of the seat, which answers
        // everything that is still open.
        let place = index.map(|index| (index, self.streams[index].place()));
        let event = if !self.is_slowed(now_ms, seat) {
            match self.lag_ms(now_ms, input.seen_ms) {
                0 => Event::Message { seat, n, data },
                lag_ms => Event::LaggedMessage { seat, n, lag_ms, data },
            }
        } else if n == 0 {
            out.push(dropped(seat, SLOWED));
            return self.refuse_unnumbered(seat, id, INPUT_SLOWED);
        } else if self.has_copy_before_0_4 {
            // That copy cannot skip an input. The gateway resends it until the pause is over.
            return self.drop_waiting_inputs(seat);
        } else {
            out.push(dropped(seat, SLOWED));
            Event::Amend(Box::new(Amendment {
                skipped_input: Some((seat, n)),
                ..Amendment::default()
            }))
        };
        self.apply(now_ms, event, out);
        let mut is_applied = self.applied.record.outcome == Outcome::Applied;
        if let Some((_, reason)) = failure_of(&self.applied.record).filter(|_| self.applied.given_up.is_none()) {
            let reason = reason.to_owned();
            // The number of a failed input is used up, and acknowledged like any other.
            is_applied = n > 0;
            if let Some(index) = index.filter(|_| n > 0 || id.is_some()) {
                let id = id.filter(|_| n == 0);
                self.streams[index].input_failed(Item::Failed { seat, n, id, reason });
            }
        }
        self.begin_follow_ups(now_ms, out);
        // An input that ends the match is not acknowledged: the end is its answer.
        let is_shown = input.is_in_frame && n > 0 && self.head.synced;
        let Some((index, place)) = place.filter(|_| is_applied && !is_shown) else {
            return;
        };
        if n > 0 {
            let acked = self.game.part().seat(seat).map_or(n, |seated| seated.last_n);
            self.streams[index].acknowledge(seat, acked, self.game.part().last_seq());
        } else if let Some(id) = id {
            self.streams[index].item_at(place, Item::Applied { seat, id });
        }
    }

    /// Applies the paced inputs of the tick that is due, while there is time and at least one. Returns whether the tick may begin.
    pub(super) fn apply_paced(
        &mut self,
        now_ms: u64,
        due_ms: u64,
        has_time: &impl Fn() -> bool,
        out: &mut Vec<RoomEffect>,
    ) -> bool {
        while let Some(due) = self.pacing.as_mut().and_then(|pacing| pacing.next(now_ms, due_ms)) {
            let at_ms = self.tick_time_ms(now_ms);
            self.apply_due(at_ms, due, out);
            if !self.drain_follow_ups(at_ms, has_time, out)
                || self.phase != Phase::Running
                || self.game.part().is_finishing()
                || !has_time()
            {
                return false;
            }
        }
        for (seat, pace) in self.pacing.iter_mut().flat_map(|pacing| pacing.advice(now_ms)) {
            if let Some(stream) = self.streams.iter_mut().find(|stream| stream.has(seat)) {
                stream.advise(seat, pace);
            }
        }
        true
    }

    /// The match time of a tick that runs now, and of its steps. A paced tick moves rows by whole steps, so it has the time at which it was
    /// due: with the time at which it runs, clients would draw a late one slow and the next one fast.
    pub(super) fn tick_time_ms(&self, now_ms: u64) -> u64 {
        let part = self.game.part();
        let hz = u64::from(part.start().tick_hz);
        match self.pacing {
            Some(_) => (now_ms * hz / 1_000 * 1_000)
                .div_ceil(hz)
                .max(part.now_ms())
                .min(now_ms),
            None => now_ms,
        }
    }

    fn apply_due(&mut self, now_ms: u64, due: Due, out: &mut Vec<RoomEffect>) {
        let (Due::Input {
            input: Input { seat, attachment, .. },
            ..
        }
        | Due::Leave { seat, attachment, .. }) = due;
        if !self.holds_seat(seat, attachment) {
            // An answer would reach the seat's next connection, whose requests have numbers of their own.
            return self.pacing.iter_mut().for_each(|pacing| pacing.clear(seat));
        }
        // The inputs of a player whose socket has closed still count.
        let index = self.streams.iter().position(|stream| stream.has(seat));
        match due {
            Due::Input { input, waited_ms } => {
                self.counts.paced += u64::from(waited_ms.is_some());
                self.counts.paced_wait_ms += waited_ms.unwrap_or(0);
                self.counts.paced_missed += std::mem::take(&mut self.missed_steps);
                self.apply_input(now_ms, index, input, out);
            }
            Due::Leave { req, .. } => {
                let reason = LeaveReason::Left;
                self.apply(now_ms, Event::Leave { seat, reason }, out);
                self.begin_follow_ups(now_ms, out);
                if let Some(index) = index {
                    self.streams[index].item(Item::Left { req, seat });
                }
            }
        }
    }

    /// A player who has left and joins again gets a new seat, although the leave still waited behind inputs.
    pub(super) fn leave_before_join(&mut self, now_ms: u64, player: PlayerId, out: &mut Vec<RoomEffect>) {
        if let Some(pacing) = &mut self.pacing
            && let Some(leave) = (self.game.part().seat_of(player)).and_then(|seat| pacing.take_leave(seat))
        {
            self.apply_due(now_ms, leave, out);
            self.run_follow_ups(now_ms, out);
        }
    }

    /// The seat's client is told which input was applied last, and may give the next numbers to other inputs.
    pub(super) fn drop_waiting_inputs(&mut self, seat: Seat) {
        if let Some(pacing) = &mut self.pacing {
            let ids = pacing.unnumbered_ids(seat);
            pacing.clear(seat);
            self.refuse_unnumbered(seat, ids, INPUT_DROPPED);
        }
    }

    /// Follows the pace of the match's module. If that has changed, the gateways are asked for the inputs that waited.
    pub(super) fn follow_pace(&mut self) {
        let (rule, tick_hz) = (self.game.module().manifest().pace(), self.game.part().start().tick_hz);
        if (self.pacing.as_ref().zip(rule.as_ref())).is_some_and(|(pacing, rule)| pacing.has_rule(rule, tick_hz)) {
            return;
        }
        let pacing = rule.map(|rule| Box::new(Pacing::new(rule, tick_hz)));
        let Some(before) = std::mem::replace(&mut self.pacing, pacing) else {
            return;
        };
        for seat in before.waiting_seats() {
            self.refuse_unnumbered(seat, before.unnumbered_ids(seat), INPUT_DROPPED);
            let n = self.game.part().seat(seat).map_or(0, |seated| seated.last_n) + 1;
            if let Some(stream) = self.streams.iter_mut().find(|stream| stream.has(seat)) {
                stream.item(Item::Resend { seat, n });
            }
        }
    }

    /// How far in the past a client was showing the match, as far as the state's history reaches. The time is the client's word.
    fn lag_ms(&self, now_ms: u64, seen_ms: Option<u64>) -> u32 {
        let part = self.game.part();
        let lag_ms = seen_ms.map_or(0, |seen_ms| now_ms.max(part.now_ms()).saturating_sub(seen_ms));
        let history_ms = part.state().map_or(0, |state| state.schema().history_ms());
        lag_ms.min(history_ms.into()) as u32
    }

    /// Resends the failures of a seat's inputs. They must come before the acknowledgement of these inputs.
    pub(super) fn resend_failures(&mut self, index: usize, seat: Seat) {
        self.streams[index].repeat_failures(self.failed_inputs.items(seat));
    }
}

fn dropped(seat: Seat, why: &str) -> RoomEffect {
    RoomEffect::trouble(
        TroubleKind::InputDropped,
        format!("an input of seat {seat} is dropped: {why}"),
    )
}

/// The input that a gateway's message is, if it is one.
pub(super) fn input_of(body: &UpBody) -> Option<Input> {
    let (seat, attachment, n, data, id, seen_ms) = match body {
        UpBody::Input {
            seat,
            attachment,
            n,
            id,
            data,
        } => (seat, attachment, n, data, *id, None),
        UpBody::FrameInput {
            seat,
            attachment,
            n,
            seen_ms,
            data,
        } => (seat, attachment, n, data, None, *seen_ms),
        UpBody::Join(_)
        | UpBody::Leave { .. }
        | UpBody::Detach { .. }
        | UpBody::Here { .. }
        | UpBody::Resume { .. }
        | UpBody::Watch(_)
        | UpBody::Confirm { .. } => return None,
    };
    Some(Input {
        seat: *seat,
        attachment: *attachment,
        n: *n,
        id,
        data: data.clone(),
        is_in_frame: matches!(body, UpBody::FrameInput { .. }),
        seen_ms,
    })
}
