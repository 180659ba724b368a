//! A template for a realtime game: tag, at 20 ticks a second, in MessagePack. The player who is "it" chases the others.
//!
//! A client sends an [`Input`]. It has a live copy of the [`Game`], without the skipped fields, and receives a [`Tagged`] for each tag.

use std::collections::BTreeMap;

use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

/// The side length of the square playing field.
const SIDE: f32 = 100.0;
const STEPS_A_SECOND: f32 = 20.0;
/// The distance below which two players touch.
const REACH: f32 = 3.0;
/// After a tag, nobody can be tagged for this long, so that two players do not tag each other on every tick.
const REST_MS: u64 = 1_000;

/// The state of the match. It uses a `BTreeMap` and not a `HashMap`, because the order of the players affects the rules, and a replay must
/// give the same result. Clients get the changes after each tick.
#[derive(Debug, Default, Synced, Serialize, Deserialize)]
struct Game {
    movers: BTreeMap<Seat, Mover>,
    it: Option<Seat>,
    #[sync(skip)]
    rest_until_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Synced, Serialize, Deserialize)]
struct Mover {
    /// The horizontal position. It is sent in sixteenths of a unit, and clients interpolate it.
    #[sync(fixed = 16, smooth)]
    x: f32,
    #[sync(fixed = 16, smooth)]
    y: f32,
    /// The direction of movement, a vector of length at most 1.
    #[sync(skip)]
    heading: (f32, f32),
    tags: u32,
}

/// What a client sends.
#[derive(Debug, Serialize, Deserialize)]
enum Input {
    /// Sets the direction of movement, a vector of length at most 1. (0, 0) stops.
    Steer { x: f32, y: f32 },
}

/// The event that all players receive when somebody is tagged.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Tagged {
    by: Seat,
    seat: Seat,
}

impl Match for Game {
    rookery_sdk::serde_state!(msgpack);

    fn manifest() -> Manifest {
        Manifest::binary(env!("CARGO_PKG_NAME"))
            .version(env!("CARGO_PKG_VERSION"))
            .remove_failing_players()
            .players(1..=16)
            .spectators(100)
            .tick_hz(20)
            .quick_play()
            .come_back()
    }

    fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
        Ok(Self::default())
    }

    fn join(&mut self, ctx: &mut Context, player: &Player, _data: Payload) -> Result<(), Refusal> {
        if player.role != Role::Player {
            return Ok(());
        }
        let mut somewhere = || ctx.random().unit() as f32 * SIDE;
        let mover = Mover {
            x: somewhere(),
            y: somewhere(),
            heading: (0.0, 0.0),
            tags: 0,
        };
        self.movers.insert(player.seat, mover);
        self.it.get_or_insert(player.seat);
        Ok(())
    }

    fn leave(&mut self, ctx: &mut Context, seat: Seat, _reason: LeaveReason) {
        if self.movers.remove(&seat).is_none() {
            return;
        }
        if self.it == Some(seat) {
            let left: Vec<Seat> = self.movers.keys().copied().collect();
            self.it = ctx.random().pick(&left).copied();
        }
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        // An input that does not fit is logged and dropped, and so is one with a number that is not finite.
        if let (Some(Input::Steer { x, y }), Some(mover)) =
            (ctx.input_msgpack(from, &input), self.movers.get_mut(&from))
        {
            mover.steer(x, y);
        }
    }

    fn tick(&mut self, ctx: &mut Context, elapsed_ms: u32) {
        let seconds = elapsed_ms as f32 / 1_000.0;
        for mover in self.movers.values_mut() {
            mover.run(seconds);
        }
        if let Some(tagged) = self.tag(ctx.now_ms()) {
            ctx.send_msgpack(To::Everyone, &tagged);
        }
    }
}

impl Mover {
    fn steer(&mut self, x: f32, y: f32) {
        let scale = x.hypot(y).max(1.0);
        self.heading = (x / scale, y / scale);
    }

    fn run(&mut self, seconds: f32) {
        self.x = (self.x + self.heading.0 * STEPS_A_SECOND * seconds).clamp(0.0, SIDE);
        self.y = (self.y + self.heading.1 * STEPS_A_SECOND * seconds).clamp(0.0, SIDE);
    }

    fn is_near(&self, other: &Self) -> bool {
        (self.x - other.x).hypot(self.y - other.y) < REACH
    }
}

impl Game {
    /// Lets the player who is "it" tag the first other player within reach.
    fn tag(&mut self, now_ms: u64) -> Option<Tagged> {
        let by = self.it.filter(|_| now_ms >= self.rest_until_ms)?;
        let hunter = self.movers.get(&by)?;
        let (seat, _) = self
            .movers
            .iter()
            .find(|(seat, mover)| **seat != by && mover.is_near(hunter))?;
        let seat = *seat;
        self.it = Some(seat);
        self.rest_until_ms = now_ms + REST_MS;
        if let Some(hunter) = self.movers.get_mut(&by) {
            hunter.tags += 1;
        }
        Some(Tagged { by, seat })
    }
}

rookery_sdk::export!(Game, state = self);
rookery_sdk::compact_heap!();

#[cfg(test)]
mod tests;
