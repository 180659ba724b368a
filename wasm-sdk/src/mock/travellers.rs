//! Tracks the players that a mock match has transferred away, so that a test can refuse a transfer. Messages that `answer` sends to such a
//! player's old seat are kept until the player returns.

use std::collections::BTreeMap;

use super::outputs::Output;
use crate::payload::Payload;
use crate::types::{Role, Seat, To};

#[derive(Default)]
pub(super) struct Travellers {
    pub(super) by_old_seat: BTreeMap<Seat, Traveller>,
    /// The number of the request whose failure is currently being passed to `answer`.
    pub(super) failed: Option<u32>,
}

#[derive(Clone)]
pub(super) struct Traveller {
    pub(super) player_id: String,
    pub(super) role: Role,
    pub(super) request: u32,
    pub(super) ctx: Payload,
    kept: Vec<Payload>,
}

impl Travellers {
    pub(super) fn depart(&mut self, seat: Seat, (player_id, role): (String, Role), request: u32, ctx: Payload) {
        let traveller = Traveller {
            player_id,
            role,
            request,
            ctx,
            kept: Vec::new(),
        };
        self.by_old_seat.insert(seat, traveller);
    }

    /// Keeps a message for the transferred players it is addressed to, if `answer` is now handling the failure of their transfer.
    pub(super) fn keep(&mut self, to: &To, data: &Payload) {
        let Some(failed) = self.failed else { return };
        let seats = match to {
            To::Seat(seat) => std::slice::from_ref(seat),
            To::Seats(seats) => seats,
            To::Everyone | To::Players | To::Spectators | To::Except(_) => return,
        };
        for (seat, traveller) in &mut self.by_old_seat {
            if traveller.request == failed && seats.contains(seat) {
                traveller.kept.push(data.clone());
            }
        }
    }

    /// Forgets the transfer of a player who now has a new seat, and returns the messages that were kept for them.
    pub(super) fn arrive(&mut self, player_id: &str, seat: Seat) -> Vec<Output> {
        let is_theirs = |old: &Seat, traveller: &mut Traveller| *old != seat && traveller.player_id == player_id;
        let output = |data| Output {
            to: To::Seat(seat),
            data,
            heard_by: vec![seat],
        };
        let mut outputs = Vec::new();
        self.by_old_seat.retain(|old, traveller| {
            let has_arrived = is_theirs(old, traveller);
            if has_arrived {
                outputs.extend(traveller.kept.drain(..).map(output));
            }
            !has_arrived
        });
        outputs
    }
}
