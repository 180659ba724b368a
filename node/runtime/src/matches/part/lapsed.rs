//! Remembers the players whose grace period has run out, so that they get their team again when they come back.
//!
//! Invariant: no event depends on this list. The owner reads it, and puts what it decides into the `Join` event. So recordings of 0.3.0,
//! which keep no such list, replay the same.

use rookery_protocol::client::Role;
use rookery_protocol::peer::seats::Via;
use rookery_protocol::{PlayerId, Seat};
use serde::{Deserialize, Serialize};

use super::HostPart;
use crate::matches::seats::SeatState;

/// How many players with an expired grace period are remembered; the oldest are dropped. Each zone save has them all, in about 20 KB.
const LAPSED_MAX: usize = 256;

/// A seat whose grace period has run out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lapsed {
    pub player: PlayerId,
    pub seat: Seat,
    pub team: Option<u32>,
    pub via: Option<Via>,
}

impl HostPart {
    /// The players whose grace period has run out, and who have not rejoined as players since.
    pub fn lapsed(&self) -> &[Lapsed] {
        &self.lapsed
    }

    /// Remembers a player whose grace period has run out. Spectators are not remembered, since a crowd of them would displace the players.
    pub(crate) fn note_lapse(&mut self, seat: Seat, state: &SeatState) {
        let (Some(player), Role::Player) = (state.player, state.role) else {
            return;
        };
        self.forget_lapse(player);
        if self.lapsed.len() >= LAPSED_MAX {
            self.lapsed.remove(0);
        }
        let (team, via) = (state.team, state.via.clone());
        self.lapsed.push(Lapsed {
            player,
            seat,
            team,
            via,
        });
    }

    pub(crate) fn forget_lapse(&mut self, player: PlayerId) {
        self.lapsed.retain(|lapsed| lapsed.player != player);
    }
}
