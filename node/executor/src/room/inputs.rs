//! Orders and answers the inputs of a match's seats and, in a paced match, passes them through the buffers of `pacing`.
//!
//! Pure. It decides which input is next, and the room applies it. Invariants: input `n` of a seat is applied only after `n - 1`, and only
//! once; a resent input is answered again; an input is acknowledged only once it is consumed; an unnumbered input is answered when it is
//! dropped.

#![deny(clippy::disallowed_methods)]

mod failed;
mod pacing;

use rookery_protocol::peer::{Item, UpBody};
use rookery_protocol::trouble::TroubleKind;
use rookery_protocol::{NodeLife, Seat};
use rookery_runtime::matches::event::{Amendment, Event, Outcome};
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::matches::part::HostPart;
use rookery_state::steps::StepRule;

pub(super) use self::failed::FailedInputs;
use self::failed::failure_of;
pub use self::failed::{INPUT_DROPPED, INPUT_MISFIT, INPUT_SLOWED};
pub(super) use self::pacing::{Due, Input};
use self::pacing::{Offered, Pacing};
use super::admission::holds_seat;
use super::effect::RoomEffect;
use super::log::Log;
use super::streams::Streams;

/// A match's buffered inputs, and the record of its failed ones.
#[derive(Debug, Default)]
pub(super) struct Inputs {
    /// The per-seat input buffers. `None` unless the module paces its inputs.
    pacing: Option<Box<Pacing>>,
    /// The number of steps whose input came too late. It is added to the metrics with the next paced input.
    missed_steps: u64,
    failed: FailedInputs,
}

impl Inputs {
    /// Takes over the record of failed inputs from the match's previous owner.
    pub(super) fn inherit(&mut self, failed: FailedInputs) {
        self.failed = failed;
    }

    pub(super) fn failed(&self) -> &FailedInputs {
        &self.failed
    }

    pub(super) fn pace_rule(&self) -> Option<&StepRule> {
        self.pacing.as_ref().map(|pacing| pacing.rule())
    }

    /// Adopts the module's pacing rule. If it has changed, the buffers are dropped and gateways are asked to resend those inputs.
    pub(super) fn follow(&mut self, game: &Match, streams: &mut Streams) {
        let (rule, tick_hz) = (game.module().manifest().pace(), game.part().start().tick_hz);
        if (self.pacing.as_ref().zip(rule.as_ref())).is_some_and(|(pacing, rule)| pacing.has_rule(rule, tick_hz)) {
            return;
        }
        let pacing = rule.map(|rule| Box::new(Pacing::new(rule, tick_hz)));
        let Some(before) = std::mem::replace(&mut self.pacing, pacing) else {
            return;
        };
        for seat in before.waiting_seats() {
            refuse_unnumbered(streams, seat, before.unnumbered_ids(seat), INPUT_DROPPED);
            let n = game.part().seat(seat).map_or(0, |seated| seated.last_n) + 1;
            if let Some(index) = streams.of_seat(seat) {
                streams[index].item(Item::Resend { seat, n });
            }
        }
    }

    /// Whether an input is the next one of the connection that holds its seat.
    pub(super) fn is_next(&self, part: &HostPart, input: &Input) -> bool {
        holds_seat(part, input.seat, input.attachment) && (input.n == 0 || input.n == self.expected(part, input))
    }

    fn expected(&self, part: &HostPart, input: &Input) -> u64 {
        let applied = part.seat(input.seat).map_or(0, |seated| seated.last_n);
        let waiting = (self.pacing.as_ref()).map_or(0, |pacing| pacing.last_n(input.seat, input.attachment));
        applied.max(waiting) + 1
    }

    /// Returns the index of the gateway's stream if an input is its seat's next in sequence. Otherwise answers it and returns `None`.
    pub(super) fn check_order(
        &mut self,
        part: &HostPart,
        (from, number): (&NodeLife, u64),
        input: &Input,
        streams: &mut Streams,
    ) -> Option<usize> {
        let (seat, attachment, n) = (input.seat, input.attachment, input.n);
        let seated = part.seat(seat)?;
        let (held, index) = (seated.attachment.as_ref()?.number, streams.find(from, number)?);
        let (stream, expected) = (&mut streams[index], self.expected(part, input));
        if attachment != held {
            if attachment < held {
                stream.item(Item::Replaced {
                    seat,
                    attachment,
                    is_resumed: false,
                });
            }
        } else if n == 0 || n == expected {
            return Some(index);
        } else if n > expected {
            stream.item(Item::Resend { seat, n: expected });
        } else if n <= seated.last_n {
            // The failures must come before the acknowledgement of their inputs.
            stream.repeat_failures(self.failed.items(seat));
            stream.acknowledge(seat, seated.last_n, part.last_seq());
        } else if let Some(pacing) = &mut self.pacing {
            pacing.repeated(seat, n);
        }
        None
    }

    /// Passes a seat's next input through pacing. Returns it if it should be applied now, or `None` if it was buffered or dropped.
    pub(super) fn pace(
        &mut self,
        now_ms: u64,
        part: &HostPart,
        input: Input,
        streams: &mut Streams,
        log: &mut Log,
        out: &mut Vec<RoomEffect>,
    ) -> Option<Input> {
        let Some(pacing) = &mut self.pacing else {
            return Some(input);
        };
        let Input { seat, n, id, .. } = input;
        match pacing.offer(now_ms, part.next_tick_ms().unwrap_or(now_ms), input) {
            Offered::Passes(input) => return Some(input),
            Offered::Waits { missed } => self.missed_steps += missed,
            Offered::Overruns => {
                let line = format!(
                    "the inputs of seat {seat} wait for over 2 s: it sends more than the manifest's pace. Send steps by a \
                     prediction, and name other inputs as exceptions of the pace"
                );
                log.warn(now_ms, line, out);
            }
            // The gateway resends an input that has a number.
            Offered::Dropped if n > 0 => {}
            Offered::Dropped => {
                out.push(dropped(seat, "it sends more than the manifest's pace"));
                refuse_unnumbered(streams, seat, id, INPUT_DROPPED);
            }
        }
        None
    }

    /// Returns the next buffered input or leave to apply before the tick at `tick_due_ms`. `None` when the tick may begin, at which point
    /// clients are also told how fast to send.
    pub(super) fn next_due(&mut self, now_ms: u64, tick_due_ms: u64, streams: &mut Streams) -> Option<Due> {
        let pacing = self.pacing.as_mut()?;
        let due = pacing.next(now_ms, tick_due_ms);
        if due.is_none() {
            for (seat, pace) in pacing.advice(now_ms) {
                if let Some(index) = streams.of_seat(seat) {
                    streams[index].advise(seat, pace);
                }
            }
        }
        due
    }

    /// Returns the seat of a due input or leave, if its connection still holds that seat. Otherwise silently drops everything buffered for
    /// the seat, because an answer would reach the seat's next connection, which numbers its requests separately.
    pub(super) fn check_holder(&mut self, part: &HostPart, due: &Due) -> Option<Seat> {
        let (seat, attachment) = match due {
            Due::Input { input, .. } => (input.seat, input.attachment),
            Due::Leave { seat, attachment, .. } => (*seat, *attachment),
        };
        if holds_seat(part, seat, attachment) {
            return Some(seat);
        }
        self.pacing.as_mut()?.clear(seat);
        None
    }

    pub(super) fn take_missed_steps(&mut self) -> u64 {
        std::mem::take(&mut self.missed_steps)
    }

    /// The match time for a tick that runs now, and for its steps. A paced tick moves rows of synced state by whole steps, so it gets the
    /// time at which it was due. With the actual time, clients would draw a late tick's movement too slowly and the next one too fast.
    pub(super) fn tick_time_ms(&self, now_ms: u64, part: &HostPart) -> u64 {
        let hz = u64::from(part.start().tick_hz);
        match self.pacing {
            Some(_) => (now_ms * hz / 1_000 * 1_000)
                .div_ceil(hz)
                .max(part.now_ms())
                .min(now_ms),
            None => now_ms,
        }
    }

    /// Queues a seat's leave behind its buffered inputs. Returns false if it has none.
    pub(super) fn leave_later(&mut self, seat: Seat, attachment: u64, req: u64) -> bool {
        (self.pacing.as_mut()).is_some_and(|pacing| pacing.leave_later(seat, attachment, req))
    }

    /// Takes the seat's leave, if one waits.
    pub(super) fn take_leave(&mut self, seat: Seat) -> Option<Due> {
        self.pacing.as_mut()?.take_leave(seat)
    }

    /// Drops what waits for a seat. Its client is told which input was applied last, and may give the next numbers to other inputs.
    pub(super) fn drop_waiting(&mut self, seat: Seat, streams: &mut Streams) {
        if let Some(pacing) = &mut self.pacing {
            let ids = pacing.unnumbered_ids(seat);
            pacing.clear(seat);
            refuse_unnumbered(streams, seat, ids, INPUT_DROPPED);
        }
    }

    /// Updates the record of failed inputs after an event, and drops the input buffer of the seat that the event freed (`left`).
    pub(super) fn note(&mut self, part: &HostPart, applied: &Applied, left: Option<Seat>) {
        self.failed.note(applied, part);
        if let Some((pacing, seat)) = self.pacing.as_mut().zip(left) {
            pacing.remove(seat);
        }
    }

    /// The paced inputs that wait, as their gateways sent them.
    pub(super) fn waiting(&self) -> impl Iterator<Item = UpBody> {
        self.pacing.iter().flat_map(|pacing| pacing.waiting()).map(body_of)
    }
}

/// The pending answer to an input that is being applied.
pub(super) struct Reply {
    seat: Seat,
    n: u64,
    id: Option<i64>,
    /// Whether the input is acknowledged by the step of synced state that reflects it, and so needs no separate acknowledgement.
    is_shown: bool,
    /// The index of the input's stream, and the position in that stream for the answer. The answer must precede the input's results: one of
    /// them may end the seat, which answers every request that is still open.
    place: Option<(usize, usize)>,
}

impl Reply {
    /// Begins the answer to an input that came through the stream at `index`.
    pub(super) fn begin(input: &Input, index: Option<usize>, is_synced: bool, streams: &Streams) -> Self {
        Self {
            seat: input.seat,
            n: input.n,
            id: input.id,
            is_shown: input.is_in_frame && input.n > 0 && is_synced,
            place: index.map(|index| (index, streams[index].place())),
        }
    }

    /// Reports to the gateway if the input's event failed. Returns the reply if the input still needs an acknowledgement. An input that
    /// ends the match gets none, since the end is its answer.
    pub(super) fn after(self, applied: &Applied, streams: &mut Streams) -> Option<Self> {
        let Self { seat, n, id, .. } = self;
        let mut is_used_up = applied.record.outcome == Outcome::Applied;
        if let Some((_, reason)) = failure_of(applied).filter(|_| applied.given_up.is_none()) {
            // The number of a failed input is used up, and acknowledged like any other.
            is_used_up = n > 0;
            if let Some((index, _)) = self.place.filter(|_| n > 0 || id.is_some()) {
                let (id, reason) = (id.filter(|_| n == 0), reason.to_owned());
                streams[index].input_failed(Item::Failed { seat, n, id, reason });
            }
        }
        (is_used_up && !self.is_shown).then_some(self)
    }

    pub(super) fn acknowledge(self, part: &HostPart, streams: &mut Streams) {
        let (Self { seat, n, id, .. }, Some((index, place))) = (&self, self.place) else {
            return;
        };
        if *n > 0 {
            let acked = part.seat(*seat).map_or(*n, |seated| seated.last_n);
            streams[index].acknowledge(*seat, acked, part.last_seq());
        } else if let Some(id) = *id {
            streams[index].item_at(place, Item::Applied { seat: *seat, id });
        }
    }
}

/// Builds the event that gives an input to the match logic. It includes how far in the past the client was showing the match, capped at the
/// length of the state's history. The client reports that time itself.
pub(super) fn event_of(now_ms: u64, part: &HostPart, input: Input) -> Event {
    let Input { seat, n, data, .. } = input;
    let lag_ms = (input.seen_ms).map_or(0, |seen_ms| now_ms.max(part.now_ms()).saturating_sub(seen_ms));
    let history_ms = part.state().map_or(0, |state| state.schema().history_ms());
    match lag_ms.min(history_ms.into()) as u32 {
        0 => Event::Message { seat, n, data },
        lag_ms => Event::LaggedMessage { seat, n, lag_ms, data },
    }
}

/// Drops the input of a seat that is slowed down. Returns the event that uses up its number, if it has one.
pub(super) fn skip(input: &Input, streams: &mut Streams, out: &mut Vec<RoomEffect>) -> Option<Event> {
    let Input { seat, n, id, .. } = *input;
    out.push(dropped(seat, "the seat is slowed down, because its calls keep failing"));
    if n == 0 {
        refuse_unnumbered(streams, seat, id, INPUT_SLOWED);
        return None;
    }
    Some(Event::Amend(Box::new(Amendment {
        skipped_input: Some((seat, n)),
        ..Amendment::default()
    })))
}

/// Sends a failure for each of these unnumbered inputs, which the match logic will not get.
fn refuse_unnumbered(streams: &mut Streams, seat: Seat, ids: impl IntoIterator<Item = i64>, reason: &str) {
    for id in ids {
        if let Some(index) = streams.of_seat(seat) {
            let (id, reason) = (Some(id), reason.to_owned());
            streams[index].input_failed(Item::Failed { seat, n: 0, id, reason });
        }
    }
}

fn dropped(seat: Seat, why: &str) -> RoomEffect {
    RoomEffect::trouble(
        TroubleKind::InputDropped,
        format!("an input of seat {seat} is dropped: {why}"),
    )
}

/// Converts a gateway's message into an `Input`. `None` if the message is not an input.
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

/// Converts an input back into the message in which its gateway sent it.
fn body_of(input: &Input) -> UpBody {
    let (seat, attachment, n, data) = (input.seat, input.attachment, input.n, input.data.clone());
    match input.is_in_frame {
        true => UpBody::FrameInput {
            seat,
            attachment,
            n,
            seen_ms: input.seen_ms,
            data,
        },
        false => UpBody::Input {
            seat,
            attachment,
            n,
            id: input.id,
            data,
        },
    }
}
