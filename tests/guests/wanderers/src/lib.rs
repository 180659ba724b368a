//! The reference game of `scripts/bench game` in Rust (`rules.ts` in TypeScript). Ten players steer among fifty wanderers, all visible.

use std::collections::BTreeMap;

use rookery_sdk::prelude::*;

const SIDE: f64 = 1_000.0;
const WANDERERS: u32 = 50;
/// The offset of players' keys: the key of a player's body is this plus the seat.
const PLAYER_KEYS: u32 = 100;

#[derive(Synced, Default)]
struct Body {
    #[sync(fixed = 16, smooth)]
    x: f64,
    #[sync(fixed = 16, smooth)]
    y: f64,
    #[sync(skip)]
    dx: f64,
    #[sync(skip)]
    dy: f64,
    hp: u8,
    /// The last byte of the player's last input, by which the benchmark recognises the frame that shows the input.
    mark: u8,
}

impl Body {
    fn new([x, y]: [f64; 2], [dx, dy]: [f64; 2]) -> Self {
        Self {
            x,
            y,
            dx,
            dy,
            hp: 100,
            mark: 0,
        }
    }
}

#[derive(Synced, Default)]
struct Wanderers {
    bodies: BTreeMap<u32, Body>,
}

impl Match for Wanderers {
    fn manifest() -> Manifest {
        Manifest::binary("wanderers")
            .durability(Durability::Memory)
            .players(1..=10)
            .tick_hz(20)
    }

    fn start(ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
        let wanderer = |key| {
            let [x, y, dx, dy] = [(); 4].map(|()| ctx.random().unit());
            (key, Body::new([x * SIDE, y * SIDE], [dx - 0.5, dy - 0.5]))
        };
        Ok(Self {
            bodies: (0..WANDERERS).map(wanderer).collect(),
        })
    }

    fn join(&mut self, _ctx: &mut Context, player: &Player, _data: Payload) -> Result<(), Refusal> {
        self.bodies
            .insert(PLAYER_KEYS + player.seat.0, Body::new([SIDE / 2.0; 2], [0.3; 2]));
        Ok(())
    }

    fn message(&mut self, _ctx: &mut Context, from: Seat, input: Payload) {
        if let (Some(body), &[dx, dy, mark]) = (self.bodies.get_mut(&(PLAYER_KEYS + from.0)), &input[..]) {
            body.dx = f64::from(dx) / 100.0 - 0.5;
            body.dy = f64::from(dy) / 100.0 - 0.5;
            body.mark = mark;
        }
    }

    fn tick(&mut self, _ctx: &mut Context, _elapsed_ms: u32) {
        let mut bodies: Vec<&mut Body> = self.bodies.values_mut().collect();
        for body in &mut bodies {
            body.x = (body.x + body.dx * 10.0 + SIDE) % SIDE;
            body.y = (body.y + body.dy * 10.0 + SIDE) % SIDE;
        }
        for player in WANDERERS as usize..bodies.len() {
            let (x, y) = (bodies[player].x, bodies[player].y);
            for (other, body) in bodies.iter_mut().enumerate() {
                let (x, y) = (x - body.x, y - body.y);
                if other != player && x * x + y * y < 400.0 {
                    body.hp = body.hp.checked_sub(1).unwrap_or(100);
                }
            }
        }
    }
}

rookery_sdk::export!(Wanderers, state = self);
