//! An example match: an endless arena at 20 ticks a second, where players and bots ("movers") chase pellets. Inputs and events use a custom
//! binary format with little-endian numbers (README.md beside this crate says the same for authors of clients).
//!
//! Client to match, with the type in byte 0:
//! - `1` steer: `i8 dx, i8 dy`, a direction of length 127 (shorter is slower, 0 0 stops),
//! - `2` dash: a short burst in the direction of steering,
//! - `3` colour: `u8 hue`.
//!
//! Match to client:
//! - the [`World`] as synced state;
//! - sent: `1, u32 seat, u16 score` (a mover has taken a pellet), `2, u32 a, u32 b` (two movers have bumped into each other).
//!
//! The rules are in `world.rs`, the bots in `bots.rs`; this file handles seats and encoding.

mod bots;
mod world;

use rookery_sdk::prelude::*;

use world::{Happening, World};

/// The minimum number of movers (players and bots). The match adds bots to reach it.
const MOVERS_MIN: usize = 4;
const BOT_NAMES: [&str; MOVERS_MIN] = ["Rook", "Jackdaw", "Magpie", "Crow"];

struct Arena {
    world: World,
}

/// A command that a client sends to its character.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Input {
    Steer { dx: i8, dy: i8 },
    Dash,
    Colour { hue: u8 },
}

impl Match for Arena {
    fn manifest() -> Manifest {
        Manifest::binary("arena")
            .version(env!("CARGO_PKG_VERSION"))
            .players(1..=32)
            .spectators(100)
            .tick_hz(20)
            .grace_ms(10_000)
            .quick_play()
    }

    fn start(ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
        let mut arena = Self { world: World::new() };
        arena.world.scatter(&mut ctx.random());
        arena.keep_company(ctx);
        Ok(arena)
    }

    fn join(&mut self, ctx: &mut Context, player: &Player, _data: Payload) -> Result<(), Refusal> {
        if player.role == Role::Player {
            self.world.enter(player.seat, false, &mut ctx.random());
            self.keep_company(ctx);
        }
        Ok(())
    }

    fn leave(&mut self, ctx: &mut Context, seat: Seat, _reason: LeaveReason) {
        if self.world.exit(seat) {
            self.keep_company(ctx);
        }
    }

    fn message(&mut self, _ctx: &mut Context, from: Seat, input: Payload) {
        match Input::decode(&input) {
            Some(Input::Steer { dx, dy }) => self.world.steer(from, dx, dy),
            Some(Input::Dash) => self.world.dash(from),
            Some(Input::Colour { hue }) => self.world.paint(from, hue),
            // A client of another version: the world goes on without its wish.
            None => {}
        }
    }

    fn tick(&mut self, ctx: &mut Context, elapsed_ms: u32) {
        let now_ms = ctx.now_ms();
        bots::think(&mut self.world, now_ms, &mut ctx.random());
        let mut happenings = Vec::new();
        self.world.step(now_ms, elapsed_ms, &mut ctx.random(), &mut happenings);
        for happening in happenings {
            ctx.send(To::Everyone, &encode_happening(happening));
        }
    }
}

impl Arena {
    /// Adds bots while the arena has too few movers, and removes the newest bot as players join.
    fn keep_company(&mut self, ctx: &mut Context) {
        while self.world.movers().len() < MOVERS_MIN {
            let taken = self.world.movers().filter(|mover| mover.is_bot).count();
            let Some(seat) = ctx.add_bot(BOT_NAMES[taken % BOT_NAMES.len()]) else {
                return;
            };
            self.world.enter(seat, true, &mut ctx.random());
        }
        while self.world.movers().len() > MOVERS_MIN {
            let Some(bot) = self
                .world
                .movers()
                .filter(|mover| mover.is_bot)
                .map(|mover| mover.seat)
                .next_back()
            else {
                return;
            };
            self.world.exit(bot);
            ctx.kick(bot, "a player has come");
        }
    }
}

impl Input {
    fn decode(bytes: &[u8]) -> Option<Self> {
        match *bytes {
            [1, dx, dy] => Some(Self::Steer {
                dx: dx.cast_signed(),
                dy: dy.cast_signed(),
            }),
            [2] => Some(Self::Dash),
            [3, hue] => Some(Self::Colour { hue }),
            _ => None,
        }
    }
}

fn encode_happening(happening: Happening) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(9);
    match happening {
        Happening::Scored { seat, score } => {
            bytes.push(1);
            bytes.extend_from_slice(&seat.0.to_le_bytes());
            bytes.extend_from_slice(&score.to_le_bytes());
        }
        Happening::Bumped { a, b } => {
            bytes.push(2);
            bytes.extend_from_slice(&a.0.to_le_bytes());
            bytes.extend_from_slice(&b.0.to_le_bytes());
        }
    }
    bytes
}

rookery_sdk::export!(Arena, state = world);
rookery_sdk::compact_heap!();

#[cfg(test)]
mod tests;
