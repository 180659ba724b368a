// A mod of arena. These rules run on the server, and change `self.state`.

pub mod schema;

use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

use schema::*;

/// The whole match. With `#[serde(default)]` a running match can be upgraded to a version with more fields.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Game {
    state: State,
    // Any other field stays on the server.
}

impl Match for Game {
    rookery_sdk::serde_state!();

    fn manifest() -> Manifest {
        Manifest::json(env!("CARGO_PKG_NAME"))
            .version(env!("CARGO_PKG_VERSION"))
            .title("Capture flags")
            .author("ana")
            .description("A mod of arena.")
            .tick_hz(30)
            .pace(30, &[])
            .players(1..=64)
            .come_back()
            .inputs::<Input>()
            .quick_play()
    }

    fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
        // Your rules for what is there before the first player.
        Ok(Self::default())
    }

    fn join(&mut self, _ctx: &mut Context, player: &Player, _data: Payload) -> Result<(), Refusal> {
        if player.role == Role::Spectator {
            return Ok(());
        }
        // Your rules for how a player begins.
        let row = Pilot {
            name: player.name.clone(),
            score: 0,
        };
        self.state.pilots.insert(player.seat, row);
        let row = Ship {
            x: 0.0,
            y: 0.0,
            vx: 0.0,
            vy: 0.0,
            angle: 0.0,
            reload: 0,
            fired: 0,
            hp: 0,
            is_shielded: false,
            charges: 0,
        };
        self.state.ships.insert(player.seat, row);
        Ok(())
    }

    fn leave(&mut self, _ctx: &mut Context, seat: Seat, _reason: LeaveReason) {
        // Your rules for what goes with a player.
        self.state.pilots.remove(&seat);
        self.state.ships.remove(&seat);
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        let Some(input) = ctx.input::<Input>(from, &input) else {
            return;
        };
        match input {
            Input::Fly { .. } => {
                // Your rules for this input of the seat `from`.
            }
        }
    }

    fn tick(&mut self, _ctx: &mut Context, _elapsed_ms: u32) {
        // Your rules for what happens as time passes.
    }
}

rookery_sdk::export!(Game, state = state);
rookery_sdk::compact_heap!();

#[cfg(test)]
mod tests;
