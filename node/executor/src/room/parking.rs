//! A room that continues after it was parked, or that ends because it cannot.
//!
//! Pure, as the room is. The last call of such an end has the reason `draining`, which every module knows.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::peer::UpBody;
use rookery_runtime::matches::event::EndReason;

use super::{Resumption, Room, RoomEffect};

/// The reason of a match that was not in the store when its node had to stop.
pub const NOT_PARKED: &str = "not_parked";

/// The reason of a match that no node resumed within `matches.parked_for`.
pub const PARKED_TOO_LONG: &str = "parked_too_long";

/// The time for players to come back, whatever the grace period. After a long stop clients try every 8 s, browsers add up to 5 s, and a
/// load balancer takes some more to notice the node.
const SEATS_HELD_MS: u64 = 30_000;

impl Room {
    /// Lets no grace period end for a while, because the players may find no node that takes them.
    pub(crate) fn hold_seats(&mut self, now_ms: u64) {
        self.seats_held_until_ms = now_ms + SEATS_HELD_MS;
        // One player must not confirm outputs away that the others have missed.
        self.keeps_outputs_until_ms = self.seats_held_until_ms;
    }

    /// Continues a parked match with the inputs that waited, in place of [`Room::release`].
    pub(crate) fn unpark(&mut self, now_ms: u64, inputs: &[UpBody], out: &mut Vec<RoomEffect>) {
        self.hold_seats(now_ms);
        if self.saving.is_some() {
            // The logic of a saved match may rely on this signal to notice that the wall clock has run on.
            self.resumption = Some(Resumption::Restored);
        }
        self.release(now_ms, out);
        for input in inputs {
            self.parked_input(now_ms, input, out);
        }
    }

    /// Makes the last call, and fails the match with this reason.
    pub(crate) fn end_by_stop(&mut self, now_ms: u64, reason: &'static str, out: &mut Vec<RoomEffect>) {
        if self.match_end.is_none() {
            self.stop_reason = reason;
            self.end(now_ms, EndReason::Draining, out);
        }
    }
}
