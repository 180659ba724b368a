//! Resolves a round of two simultaneous moves. Pure logic, without seats, time or the server.

use serde::{Deserialize, Serialize};

const HEALS: u32 = 3;

/// What a duellist does in a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Move {
    /// Deals 2 damage, or 3 to an opponent who is healing.
    Strike,
    /// Blocks a strike, and deals 1 damage to the striker.
    Guard,
    /// Restores 2 health, unless the opponent strikes. Allowed three times per duel.
    Heal,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fighter {
    pub(crate) health: i32,
    pub(crate) heals_left: u32,
}

impl Fighter {
    pub(crate) fn new(health: i32) -> Self {
        Self {
            health,
            heals_left: HEALS,
        }
    }

    /// Applies the effect of both moves to this fighter.
    fn suffer(&mut self, own: Move, other: Move, health_max: i32) {
        let change = match (own, other) {
            (Move::Strike, Move::Strike) => -2,
            (Move::Strike, Move::Guard) => -1,
            (Move::Heal, Move::Strike) => -3,
            (Move::Heal, Move::Guard | Move::Heal) => 2,
            (Move::Strike, Move::Heal) | (Move::Guard, _) => 0,
        };
        if own == Move::Heal {
            self.heals_left = self.heals_left.saturating_sub(1);
        }
        self.health = (self.health + change).min(health_max);
    }
}

/// Plays both moves at once.
pub(crate) fn clash(left: &mut Fighter, left_move: Move, right: &mut Fighter, right_move: Move, health_max: i32) {
    left.suffer(left_move, right_move, health_max);
    right.suffer(right_move, left_move, health_max);
}
