//! The game of `scripts/bench scripts` in Rust, like `match.ts`: a tick moves a hundred entities, and a message is read and echoed.

use rookery_sdk::prelude::*;

const SIDE: f64 = 1_000.0;

/// Each entity's position and velocity along each axis.
struct Movers(Vec<[(f64, f64); 2]>);

impl Match for Movers {
    fn manifest() -> Manifest {
        Manifest::json("movers")
            .durability(Durability::Memory)
            .players(1..=10)
            .tick_hz(10)
    }

    fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
        let mover = |n: f64| [(n * 9.0, n % 7.0 - 3.0), (n * 7.0, n % 5.0 - 2.0)];
        Ok(Self((0..100).map(f64::from).map(mover).collect()))
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        if let Ok(value) = input.json::<serde_json::Value>() {
            ctx.send_json(from, &value);
        }
    }

    fn tick(&mut self, _ctx: &mut Context, elapsed_ms: u32) {
        let seconds = f64::from(elapsed_ms) / 1_000.0;
        for (place, speed) in self.0.as_flattened_mut() {
            *place += *speed * seconds;
            if !(0.0..=SIDE).contains(place) {
                *speed = -*speed;
            }
        }
    }
}

rookery_sdk::export!(Movers);
rookery_sdk::compact_heap!();
