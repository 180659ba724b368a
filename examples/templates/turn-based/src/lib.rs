//! Three in a row, for two players. Turn-based, in JSON.
//!
//! A client sends `{"cell": 0}` to `{"cell": 8}`. It has a live copy of the [`Game`]: its `cells` and whose `turn` it is.
//! After an illegal move, only the sender gets `{"error": why}`. The outcome is `{"winner": seat or null, "why"}`.

use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

/// The id of the only timer. It fires when the player to move has run out of time.
const TURN: u32 = 1;
const TURN_MS: u32 = 3 * 24 * 3_600_000;

const ROWS: [[usize; 3]; 8] = [
    [0, 1, 2],
    [3, 4, 5],
    [6, 7, 8],
    [0, 3, 6],
    [1, 4, 7],
    [2, 5, 8],
    [0, 4, 8],
    [2, 4, 6],
];

/// The state of the match. `serde_state!` saves and loads it with serde. Clients get the changes after each call.
#[derive(Debug, Default, Synced, Serialize, Deserialize)]
struct Game {
    cells: [Option<Seat>; 9],
    /// The players' seats. The first one moves first.
    #[sync(skip)]
    players: Vec<Seat>,
    turn: Option<Seat>,
}

/// What a client sends.
#[derive(Debug, Serialize, Deserialize)]
struct Move {
    cell: usize,
}

/// The result of the match.
#[derive(Debug, Serialize)]
struct Outcome {
    winner: Option<Seat>,
    why: &'static str,
}

/// The reason why a move was rejected.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
enum Illegal {
    NotAMove,
    NotYourTurn,
    Taken,
}

impl Match for Game {
    rookery_sdk::serde_state!();

    fn manifest() -> Manifest {
        Manifest::json(env!("CARGO_PKG_NAME"))
            .version(env!("CARGO_PKG_VERSION"))
            .players(2..=2)
            .spectators(20)
            .quick_play()
            // While nobody is connected the match sleeps in the database. Its timer wakes it, and so does a player.
            .grace_ms(10 * TURN_MS)
            .sleep_after_ms(30_000)
    }

    fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
        Ok(Self::default())
    }

    fn join(&mut self, ctx: &mut Context, player: &Player, _data: Payload) -> Result<(), Refusal> {
        if player.role != Role::Player {
            return Ok(());
        }
        self.players.push(player.seat);
        if self.players.len() == 2 {
            ctx.set_joinable(false);
            let first = ctx.random().below(2) as usize;
            self.give_turn(ctx, self.players[first]);
        }
        Ok(())
    }

    fn leave(&mut self, ctx: &mut Context, seat: Seat, _reason: LeaveReason) {
        self.players.retain(|player| *player != seat);
        // Who leaves before there are two leaves an open match; afterwards the other one has won.
        if self.turn.is_some() && self.players.len() == 1 {
            self.finish(ctx, Some(self.players[0]), "left");
        }
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        let placed = ctx
            .input_json(from, &input)
            .ok_or(Illegal::NotAMove)
            .and_then(|Move { cell }| self.place(from, cell));
        match placed {
            Err(illegal) => ctx.send_json(from, &json!({ "error": illegal })),
            Ok(()) if self.has_row(from) => self.finish(ctx, Some(from), "row"),
            Ok(()) if self.cells.iter().all(Option::is_some) => self.finish(ctx, None, "full"),
            Ok(()) => self.give_turn(ctx, self.other(from)),
        }
    }

    fn timer(&mut self, ctx: &mut Context, id: u32) {
        if let (TURN, Some(slow)) = (id, self.turn) {
            self.finish(ctx, Some(self.other(slow)), "time");
        }
    }
}

impl Game {
    /// Marks a cell for this seat, or returns why the move is illegal.
    fn place(&mut self, seat: Seat, cell: usize) -> Result<(), Illegal> {
        if self.turn != Some(seat) {
            return Err(Illegal::NotYourTurn);
        }
        match self.cells.get_mut(cell) {
            None => Err(Illegal::NotAMove),
            Some(Some(_)) => Err(Illegal::Taken),
            Some(free) => {
                *free = Some(seat);
                Ok(())
            }
        }
    }

    fn has_row(&self, seat: Seat) -> bool {
        ROWS.iter()
            .any(|row| row.iter().all(|cell| self.cells[*cell] == Some(seat)))
    }

    fn other(&self, seat: Seat) -> Seat {
        let mut others = self.players.iter().filter(|player| **player != seat);
        others.next().copied().unwrap_or(seat)
    }

    fn give_turn(&mut self, ctx: &mut Context, seat: Seat) {
        self.turn = Some(seat);
        ctx.set_timer(TURN, TURN_MS);
    }

    fn finish(&mut self, ctx: &mut Context, winner: Option<Seat>, why: &'static str) {
        self.turn = None;
        ctx.cancel_timer(TURN);
        ctx.finish_json(&Outcome { winner, why });
    }
}

rookery_sdk::export!(Game, state = self);
rookery_sdk::compact_heap!();

#[cfg(test)]
mod tests;
