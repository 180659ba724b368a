//! The players whom a mock match has transferred, so that a test can refuse a transfer. What `answer` sends to a traveller's old seat is
//! kept here until they return.

use std::collections::BTreeMap;

use super::recorder::Occupant;
use super::{Host, Output, Sender};
use crate::context::REFUSED_FOR;
use crate::matches::Match;
use crate::payload::Payload;
use crate::types::{Failure, Seat, To};

#[derive(Default)]
pub(super) struct Travellers {
    by_old_seat: BTreeMap<Seat, Traveller>,
    /// The request whose failure `answer` is being told.
    pub(super) failed: Option<u32>,
}

#[derive(Clone)]
struct Traveller {
    occupant: Occupant,
    request: u32,
    ctx: Payload,
    kept: Vec<Payload>,
}

impl Travellers {
    pub(super) fn depart(&mut self, seat: Seat, occupant: Occupant, request: u32, ctx: Payload) {
        let traveller = Traveller {
            occupant,
            request,
            ctx,
            kept: Vec::new(),
        };
        self.by_old_seat.insert(seat, traveller);
    }

    /// Keeps a message for the travellers that it names, if the failure of their transfer is being answered.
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

    /// Forgets the journey of a player who has a new seat, and returns the messages that were kept for them.
    pub(super) fn arrive(&mut self, player_id: &str, seat: Seat) -> Vec<Output> {
        let is_theirs =
            |old: &Seat, traveller: &mut Traveller| *old != seat && traveller.occupant.player_id == player_id;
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

impl<M: Match> Host<M> {
    /// Refuses the transfer of the player who had this seat. `answer` gets [`Failure::Refused`] with this
    /// [reason](crate::Context::refusal_reason), and the player returns through `join`. Returns their new seat.
    ///
    /// # Panics
    /// When nobody is being transferred from the seat, or the match refuses the player.
    pub fn refuse_transfer(&mut self, seat: Seat, reason: &str) -> Seat {
        let traveller = self.ctx.host.travellers.by_old_seat.get(&seat).cloned();
        let traveller = traveller.expect("nobody is being transferred from this seat");
        self.answer(traveller.request, Err(Failure::Other([REFUSED_FOR, reason].concat())));
        let from = Sender {
            id: self.id().to_owned(),
            module: M::manifest().name,
        };
        let Occupant { player_id, role, .. } = traveller.occupant;
        let seated = self.admit(&player_id, role, traveller.ctx, Some(from));
        seated.expect("a match may not refuse a player who comes back")
    }
}
