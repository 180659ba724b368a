//! Lets a test refuse a transfer of a mock match.

use super::{Host, Sender};
use crate::context::REFUSED_FOR;
use crate::matches::Match;
use crate::types::{Failure, Seat};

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
        let seated = self.admit(&traveller.player_id, traveller.role, traveller.ctx, Some(from));
        seated.expect("a match may not refuse a player who comes back")
    }
}
