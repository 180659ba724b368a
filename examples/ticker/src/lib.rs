//! An example match that ticks 20 times a second and does nothing. It is used to measure the cost of an idle match.

use rookery_sdk::prelude::*;

struct Ticker;

impl Match for Ticker {
    fn manifest() -> Manifest {
        // It has no state that anybody would miss.
        Manifest::json("ticker")
            .players(1..=1_000)
            .tick_hz(20)
            .durability(Durability::Memory)
    }

    fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
        Ok(Self)
    }
}

rookery_sdk::export!(Ticker);
rookery_sdk::compact_heap!();
