//! The zone and the other seeded worlds of `scripts/bench game` in Rust. `rules.ts` is the same in TypeScript, and explains the parameters.
//!
//! A match uses one of the two tables.

use std::collections::BTreeMap;
use std::f64::consts::{PI, TAU};

use rookery_sdk::prelude::*;
use serde::Deserialize;

const EDGE: f64 = 4_095.0;
const TURN_RATE: f64 = 2.2;

#[derive(Deserialize, Default)]
struct Params {
    count: u32,
    every: usize,
    near: bool,
    steered: bool,
    lead: u32,
    ticks: u64,
}

#[derive(Synced, Default)]
struct Entity {
    name: String,
    #[sync(fixed = 16, smooth)]
    x: f64,
    #[sync(fixed = 16, smooth)]
    y: f64,
    #[sync(angle = 8, smooth)]
    angle: f64,
    hp: u8,
    mark: u8,
    #[sync(skip)]
    speed: f64,
    #[sync(skip)]
    turn: f64,
}

#[derive(Synced, Default)]
struct State {
    all: BTreeMap<Seat, Entity>,
    #[sync(near(x, y, radius = 750))]
    nearby: BTreeMap<Seat, Entity>,
}

struct Swarm {
    state: State,
    params: Params,
    random: Mulberry32,
    ticks_left: u64,
    waiting: bool,
}

impl Match for Swarm {
    fn manifest() -> Manifest {
        Manifest::binary("swarm")
            .durability(Durability::Memory)
            .players(1..=500)
            .tick_hz(20)
    }

    fn start(ctx: &mut Context, setup: &Setup) -> Result<Self, Refusal> {
        // `rookery build` starts a match without parameters, which gives an empty world.
        let params = setup.params.json::<Option<Params>>()?.unwrap_or_default();
        let mut random = Mulberry32(1);
        let mut state = State::default();
        let table = if params.near { &mut state.nearby } else { &mut state.all };
        for key in 1..=params.count {
            let [x, y, angle, speed] = [(); 4].map(|()| random.unit());
            let entity = Entity {
                name: format!("player{key}"),
                x: x * EDGE,
                y: y * EDGE,
                angle: angle * TAU,
                hp: 100,
                speed: 100.0 + 100.0 * speed,
                ..Entity::default()
            };
            table.insert(Seat(key), entity);
        }
        let mut swarm = Self {
            state,
            params,
            random,
            ticks_left: u64::MAX,
            waiting: false,
        };
        for _ in 0..swarm.params.lead {
            swarm.tick(ctx, 0);
        }
        if swarm.params.ticks > 0 {
            (swarm.waiting, swarm.ticks_left) = (true, swarm.params.ticks);
        }
        Ok(swarm)
    }

    fn message(&mut self, _ctx: &mut Context, from: Seat, input: Payload) {
        self.waiting = false;
        let table = if self.params.near {
            &mut self.state.nearby
        } else {
            &mut self.state.all
        };
        if let (true, Some(entity), &[turn, mark]) = (self.params.steered, table.get_mut(&from), &input[..]) {
            entity.turn = (f64::from(turn) - 1.0) * TURN_RATE;
            entity.mark = mark;
        }
    }

    fn tick(&mut self, _ctx: &mut Context, _elapsed_ms: u32) {
        if self.waiting || self.ticks_left == 0 {
            return;
        }
        self.ticks_left -= 1;
        let Self {
            state, params, random, ..
        } = self;
        let seconds = (49.0 + (random.unit() * 3.0).floor()) / 1_000.0;
        let table = if params.near { &mut state.nearby } else { &mut state.all };
        for entity in table.values_mut().step_by(params.every.max(1)) {
            if random.unit() < 0.01 {
                entity.hp = 1 + (random.unit() * 100.0) as u8;
            }
            if !params.steered && random.unit() < 0.05 {
                entity.turn = ((random.unit() * 3.0).floor() - 1.0) * TURN_RATE;
            }
            entity.advance(seconds);
        }
    }
}

impl Entity {
    fn advance(&mut self, seconds: f64) {
        let mut angle = self.angle + self.turn * seconds;
        let x = self.x + angle.cos() * self.speed * seconds;
        let y = self.y + angle.sin() * self.speed * seconds;
        if (0.0..=EDGE).contains(&x) {
            self.x = x;
        } else {
            angle = PI - angle;
        }
        if (0.0..=EDGE).contains(&y) {
            self.y = y;
        } else {
            angle = -angle;
        }
        self.angle = (angle % TAU + TAU) % TAU;
    }
}

/// A pseudo-random number generator that gives the same numbers in every language.
struct Mulberry32(u32);

impl Mulberry32 {
    fn unit(&mut self) -> f64 {
        self.0 = self.0.wrapping_add(0x6d2b_79f5);
        let mut bits = (self.0 ^ (self.0 >> 15)).wrapping_mul(1 | self.0);
        bits = bits.wrapping_add((bits ^ (bits >> 7)).wrapping_mul(61 | bits)) ^ bits;
        f64::from(bits ^ (bits >> 14)) / 4_294_967_296.0
    }
}

rookery_sdk::export!(Swarm, state = state);
