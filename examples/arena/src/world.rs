//! The arena's rules: movement, pellets and collisions. It knows nothing of encoding or the server; time and randomness are passed in.
//! Movers are ordered by seat and pellets by index, so that the same steps always give the same world.

use std::collections::BTreeMap;

use rookery_sdk::context::Random;
use rookery_sdk::{Seat, Synced};

const WIDTH: u16 = 1_000;
const HEIGHT: u16 = 600;

const PELLETS: usize = 12;
const MOVER_RADIUS: f32 = 16.0;
const PELLET_RADIUS: f32 = 7.0;
const SPEED_PER_S: f32 = 220.0;
const DASH_FACTOR: f32 = 2.6;
const DASH_MS: u32 = 220;
/// The dash cooldown, measured from the start of the previous dash.
const DASH_AGAIN_MS: u32 = 1_400;
/// The cooldown between bumps of the same two movers, so that they do not bump 20 times a second.
const BUMP_AGAIN_MS: u64 = 500;
/// How far two movers that bump are pushed apart beyond touching.
const BUMP_PUSH: f32 = 10.0;
/// The longest simulation step. After a pause (a failover, a slow machine), it keeps movers from jumping through the walls.
const STEP_MS_MAX: u32 = 200;

/// A point in the arena.
#[derive(Debug, Clone, Copy, PartialEq, Synced)]
pub(crate) struct Place {
    #[sync(fixed = 4, smooth)]
    pub(crate) x: f32,
    #[sync(fixed = 4, smooth)]
    pub(crate) y: f32,
}

impl Place {
    pub(crate) fn distance(self, other: Self) -> f32 {
        let (x, y) = (self.x - other.x, self.y - other.y);
        (x * x + y * y).sqrt()
    }

    fn random(random: &mut Random<'_>) -> Self {
        let margin = 2.0 * MOVER_RADIUS;
        let along = |size: u16, unit: f64| margin + unit as f32 * (f32::from(size) - 2.0 * margin);
        Self {
            x: along(WIDTH, random.unit()),
            y: along(HEIGHT, random.unit()),
        }
    }

    fn inside(self) -> Self {
        Self {
            x: self.x.clamp(MOVER_RADIUS, f32::from(WIDTH) - MOVER_RADIUS),
            y: self.y.clamp(MOVER_RADIUS, f32::from(HEIGHT) - MOVER_RADIUS),
        }
    }
}

/// A pellet. It does not use [`Place`], which clients would interpolate to the next pellet's position.
#[derive(Debug, Clone, Copy, Synced)]
struct Pellet {
    x: u16,
    y: u16,
}

impl Pellet {
    fn random(random: &mut Random<'_>) -> Self {
        let Place { x, y } = Place::random(random);
        Self {
            x: x as u16,
            y: y as u16,
        }
    }

    fn place(&self) -> Place {
        Place {
            x: self.x.into(),
            y: self.y.into(),
        }
    }
}

/// A character in the arena, controlled by a player or a bot.
#[derive(Debug, Clone, Synced)]
pub(crate) struct Mover {
    #[sync(skip)]
    pub(crate) seat: Seat,
    #[sync(rename = "bot")]
    pub(crate) is_bot: bool,
    #[sync(rename = "dashing")]
    is_dashing: bool,
    #[sync(flatten)]
    pub(crate) place: Place,
    pub(crate) hue: u8,
    pub(crate) score: u16,
    /// The direction of movement. Its length, at most 1, scales the speed.
    #[sync(skip)]
    heading: (f32, f32),
    /// The time left in the current dash. The next field is the time left until another dash is allowed.
    #[sync(skip)]
    dash_ms: u32,
    #[sync(skip)]
    dash_again_ms: u32,
    /// For a bot, the match time until which it keeps its current decision.
    #[sync(skip)]
    pub(crate) decided_until_ms: u64,
}

impl Mover {
    /// Steers to a direction of any length; longer than 1 counts as 1.
    pub(crate) fn head(&mut self, x: f32, y: f32) {
        let length = (x * x + y * y).sqrt();
        let scale = if length > 1.0 { 1.0 / length } else { 1.0 };
        self.heading = (x * scale, y * scale);
    }
}

/// An event in the arena that is sent to the players.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Happening {
    Scored { seat: Seat, score: u16 },
    Bumped { a: Seat, b: Seat },
}

/// The synced state. Every client sees all of it.
#[derive(Debug, Synced)]
pub(crate) struct World {
    width: u16,
    height: u16,
    movers: BTreeMap<Seat, Mover>,
    pellets: Vec<Pellet>,
    /// For each pair of movers, the time from which they may bump again.
    #[sync(skip)]
    bump_again_ms: BTreeMap<(Seat, Seat), u64>,
}

impl World {
    pub(crate) fn new() -> Self {
        Self {
            width: WIDTH,
            height: HEIGHT,
            movers: BTreeMap::new(),
            pellets: Vec::new(),
            bump_again_ms: BTreeMap::new(),
        }
    }

    /// Places all pellets at random positions.
    pub(crate) fn scatter(&mut self, random: &mut Random<'_>) {
        self.pellets = (0..PELLETS).map(|_| Pellet::random(random)).collect();
    }

    pub(crate) fn movers(&self) -> impl ExactSizeIterator<Item = &Mover> + DoubleEndedIterator {
        self.movers.values()
    }

    pub(crate) fn movers_mut(&mut self) -> impl Iterator<Item = &mut Mover> {
        self.movers.values_mut()
    }

    pub(crate) fn pellets(&self) -> Vec<Place> {
        self.pellets.iter().map(Pellet::place).collect()
    }

    pub(crate) fn enter(&mut self, seat: Seat, is_bot: bool, random: &mut Random<'_>) {
        let mover = Mover {
            seat,
            is_bot,
            is_dashing: false,
            place: Place::random(random),
            // Neighbouring seats differ clearly: a step of about 100 of 256 around the circle of hues.
            hue: (seat.0.wrapping_mul(97) % 256) as u8,
            score: 0,
            heading: (0.0, 0.0),
            dash_ms: 0,
            dash_again_ms: 0,
            decided_until_ms: 0,
        };
        self.movers.insert(seat, mover);
    }

    /// Removes a mover; false when there was none.
    pub(crate) fn exit(&mut self, seat: Seat) -> bool {
        self.bump_again_ms.retain(|(a, b), _| *a != seat && *b != seat);
        self.movers.remove(&seat).is_some()
    }

    pub(crate) fn steer(&mut self, seat: Seat, dx: i8, dy: i8) {
        if let Some(mover) = self.movers.get_mut(&seat) {
            mover.head(f32::from(dx) / 127.0, f32::from(dy) / 127.0);
        }
    }

    pub(crate) fn dash(&mut self, seat: Seat) {
        if let Some(mover) = self.movers.get_mut(&seat).filter(|mover| mover.dash_again_ms == 0) {
            mover.dash_ms = DASH_MS;
            mover.dash_again_ms = DASH_AGAIN_MS;
        }
    }

    pub(crate) fn paint(&mut self, seat: Seat, hue: u8) {
        if let Some(mover) = self.movers.get_mut(&seat) {
            mover.hue = hue;
        }
    }

    /// Advances the simulation by `elapsed_ms`, and appends the resulting events to `happenings`.
    pub(crate) fn step(
        &mut self,
        now_ms: u64,
        elapsed_ms: u32,
        random: &mut Random<'_>,
        happenings: &mut Vec<Happening>,
    ) {
        let elapsed_ms = elapsed_ms.min(STEP_MS_MAX);
        for mover in self.movers.values_mut() {
            mover.advance(elapsed_ms);
        }
        self.bump(now_ms, happenings);
        self.take_pellets(random, happenings);
    }

    /// Pushes apart the movers that touch each other.
    fn bump(&mut self, now_ms: u64, happenings: &mut Vec<Happening>) {
        let seats: Vec<Seat> = self.movers.keys().copied().collect();
        for (index, a) in seats.iter().enumerate() {
            for b in &seats[index + 1..] {
                let (at_a, at_b) = (self.movers[a].place, self.movers[b].place);
                let distance = at_a.distance(at_b);
                if distance >= 2.0 * MOVER_RADIUS {
                    continue;
                }
                // On the very same spot there is no direction: apart along x, the lower seat to the left.
                let (x, y) = if distance > 0.0 {
                    ((at_b.x - at_a.x) / distance, (at_b.y - at_a.y) / distance)
                } else {
                    (1.0, 0.0)
                };
                let push = (2.0 * MOVER_RADIUS - distance + BUMP_PUSH) / 2.0;
                for (seat, sign) in [(a, -push), (b, push)] {
                    if let Some(mover) = self.movers.get_mut(seat) {
                        mover.place = Place {
                            x: mover.place.x + x * sign,
                            y: mover.place.y + y * sign,
                        }
                        .inside();
                    }
                }
                let again_ms = self.bump_again_ms.entry((*a, *b)).or_insert(0);
                if now_ms >= *again_ms {
                    *again_ms = now_ms + BUMP_AGAIN_MS;
                    happenings.push(Happening::Bumped { a: *a, b: *b });
                }
            }
        }
    }

    /// Awards each touched pellet to the nearest mover, and spawns a new one.
    fn take_pellets(&mut self, random: &mut Random<'_>, happenings: &mut Vec<Happening>) {
        for pellet in &mut self.pellets {
            let reach = MOVER_RADIUS + PELLET_RADIUS;
            let nearest = self
                .movers
                .values_mut()
                .map(|mover| (mover.place.distance(pellet.place()), mover))
                .filter(|(distance, _)| *distance < reach)
                .min_by(|(left, _), (right, _)| left.total_cmp(right));
            if let Some((_, mover)) = nearest {
                mover.score = mover.score.saturating_add(1);
                happenings.push(Happening::Scored {
                    seat: mover.seat,
                    score: mover.score,
                });
                *pellet = Pellet::random(random);
            }
        }
    }
}

impl Mover {
    /// Moves this character along its heading for `elapsed_ms`.
    fn advance(&mut self, elapsed_ms: u32) {
        let speed = SPEED_PER_S * if self.dash_ms > 0 { DASH_FACTOR } else { 1.0 };
        let way = speed * elapsed_ms as f32 / 1_000.0;
        let place = Place {
            x: self.place.x + self.heading.0 * way,
            y: self.place.y + self.heading.1 * way,
        };
        self.place = place.inside();
        self.dash_ms = self.dash_ms.saturating_sub(elapsed_ms);
        self.dash_again_ms = self.dash_again_ms.saturating_sub(elapsed_ms);
        self.is_dashing = self.dash_ms > 0;
    }
}
