//! Implements the `Leave` event, which frees a seat. In a consistent zone, the same event also calls each seat's `leave` when the zone
//! ends, and retries a `leave` that has trapped.

use rookery_protocol::client::{Departure, LeaveReason};
use rookery_protocol::output::{Audience, Body};
use rookery_protocol::{PlayerId, Seat};

use super::Match;
use super::events::CallResult;
use crate::matches::effect::Effect;
use crate::matches::event::Event;
use crate::matches::part::Leaver;
use crate::matches::refusal;
use crate::matches::seats::SeatState;
use crate::wasm::host::{HostState, bindings};

impl Match {
    pub(super) fn leave(&mut self, seat: Seat, reason: LeaveReason) -> CallResult {
        let part = &mut self.host().part;
        let (is_consistent, has_ended) = (part.is_consistent(), part.departures.has_ended(seat));
        if let Some(owed) = part.departures.owed(seat).filter(|owed| owed.reason == reason) {
            return self.call_leave(seat, Some(owed.player), reason);
        }
        if is_consistent && reason == LeaveReason::Ended {
            // The player keeps the seat, through which they hear of the end.
            let Some(player) = part.seat(seat).filter(|_| !has_ended).map(|seated| seated.player) else {
                return CallResult::Stale;
            };
            part.departures.end_seat(seat);
            return self.call_leave(seat, player, reason);
        }
        let Some(state) = part.seats.remove(seat) else {
            return CallResult::Stale;
        };
        self.host().announce_leave(seat, &state, reason);
        let may_stay = is_consistent && reason == LeaveReason::Transferred;
        if !may_stay {
            self.host().part.published.remove_seat(seat);
        }
        let called = match has_ended {
            true => CallResult::Done,
            false => self.call_leave(seat, state.player, reason),
        };
        match called {
            CallResult::Failed(_) if may_stay => self.host().cancel_transfer(seat, state),
            _ if may_stay => self.host().part.published.remove_seat(seat),
            _ => {}
        }
        called
    }

    fn call_leave(&mut self, seat: Seat, player: Option<PlayerId>, reason: LeaveReason) -> CallResult {
        let host = self.host();
        host.call.leaver = player.filter(|_| host.part.is_zone()).map(|player| Leaver {
            seat,
            player,
            reason,
            steps: 0,
        });
        let reason = match reason {
            LeaveReason::Left => bindings::LeaveReason::Left,
            LeaveReason::TimedOut => bindings::LeaveReason::TimedOut,
            LeaveReason::Kicked => bindings::LeaveReason::Kicked,
            LeaveReason::Transferred => bindings::LeaveReason::Transferred,
            LeaveReason::Ended => bindings::LeaveReason::Ended,
        };
        self.call_guest(|guest, store| guest.call_leave(store, seat, reason))
            .into()
    }
}

impl HostState {
    fn announce_leave(&mut self, seat: Seat, state: &SeatState, reason: LeaveReason) {
        if reason == LeaveReason::TimedOut {
            self.part.note_lapse(seat, state);
        }
        if reason == LeaveReason::Transferred && state.attachment.is_some() {
            self.call.outputs.push((Audience::One(seat), Body::Transferring));
        }
        let news = Body::Players {
            joined: Vec::new(),
            left: vec![Departure { seat, reason }],
            away: Vec::new(),
            back: Vec::new(),
        };
        self.send_to_others(seat, news);
    }

    /// Cancels a player's transfer and gives them their seat back, because their `leave` call has trapped. The guest still has their
    /// belongings, so the transfer must not carry those away.
    fn cancel_transfer(&mut self, seat: Seat, state: SeatState) {
        self.call.host_outputs = 0;
        self.roll_back();
        // An earlier transfer of the player may still lack its receipt.
        let is_of_seat = |effect: &Effect| matches!(effect, Effect::Transfer { seat: left, .. } if *left == seat);
        let transfer = self
            .part
            .outbox
            .iter()
            .find_map(|(id, effect)| is_of_seat(effect).then_some(*id));
        self.part.seats.insert(seat, state);
        if let Some(request) = transfer.and_then(|effect| self.part.settle(effect)?.request()) {
            self.call.follow_ups.push(Event::Answer {
                request,
                effect: None,
                outcome: Err(refusal::error("this zone's `leave` failed")),
            });
            self.call.host_follow_ups = self.call.follow_ups.len();
        }
    }
}
