//! Tests a sleeping match on the mock host, with a timer that is longer than `match.wit` can represent.

use rookery_sdk::mock::Host;
use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

const DAY_MS: u64 = 86_400_000;

#[derive(Default, Serialize, Deserialize)]
struct Lease {
    ticks: u64,
    slept_ms: u64,
    ended_at_ms: Vec<u64>,
    #[serde(skip)]
    is_first_copy: bool,
}

impl Match for Lease {
    fn manifest() -> Manifest {
        let manifest = Manifest::json("lease").tick_hz(10);
        manifest.sleep_after_ms(1_000).long_grace_ms(365 * DAY_MS)
    }

    fn start(ctx: &mut Context, _: &Setup) -> Result<Self, Refusal> {
        assert!(ctx.set_timer_until(1, 100 * DAY_MS));
        Ok(Self {
            is_first_copy: true,
            ..Self::default()
        })
    }

    fn message(&mut self, _: &mut Context, _: Seat, _: Payload) {}

    fn tick(&mut self, _: &mut Context, _: u32) {
        self.ticks += 1;
    }

    fn timer(&mut self, ctx: &mut Context, id: u32) {
        if !ctx.set_timer_until(id, 100 * DAY_MS) {
            self.ended_at_ms.push(ctx.now_ms());
        }
    }

    fn signal(&mut self, _: &mut Context, signal: Signal) {
        self.slept_ms += signal.slept_ms().unwrap_or_default();
    }

    rookery_sdk::serde_state!();
}

#[test]
fn a_long_timer_fires_once_at_its_moment_while_ticks_pause() {
    let mut host = Host::<Lease>::builder().start().unwrap();
    host.advance(1_000);
    host.sleep(99 * DAY_MS).unwrap();
    assert!(host.game().ended_at_ms.is_empty() && !host.game().is_first_copy);
    host.sleep(30 * DAY_MS).unwrap();
    host.advance(1_000);
    let game = host.game();
    assert_eq!(
        (&game.ended_at_ms[..], game.slept_ms, game.ticks),
        (&[100 * DAY_MS][..], 129 * DAY_MS, 20)
    );
}
