//! A player of `tests/guests/wanderers/paced.ts` on the Rust client. It draws 60 times a second and makes its inputs at the node's pace,
//! as a game does.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use rookery_client::{Match, Rookery, Transport, World};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use tokio::time::{MissedTickBehavior, interval_at, timeout};

/// A player's row has this key plus the seat.
const PLAYER_KEYS: u64 = 100;
const DRAW_EVERY: Duration = Duration::from_micros(16_667);

#[derive(Serialize, Deserialize)]
struct Row {
    /// The game copies it from the last input.
    mark: u8,
}

#[derive(Serialize)]
#[serde(tag = "type", rename = "steer")]
struct Steer {
    dx: u8,
    dy: u8,
    mark: u8,
}

pub(crate) struct Player {
    game: Rookery,
    game_match: Match,
    world: World<IgnoredAny>,
}

/// What a player has seen while it was counted.
pub(crate) struct Seen {
    pub(crate) transport: Transport,
    pub(crate) gaps_ms: Vec<f64>,
    /// From each input to the frame that shows it.
    pub(crate) inputs_ms: Vec<f64>,
    pub(crate) switches: u64,
}

impl Player {
    /// Returns when the session uses this transport.
    pub(crate) async fn connect(url: &str, transport: Transport) -> anyhow::Result<Rookery> {
        let connect = Rookery::connect(url).synced_state();
        let game = connect
            .datagrams(transport == Transport::Datagrams)
            .guest("bot")
            .await?;
        let mut transports = game.watch_transport();
        let used = timeout(Duration::from_secs(20), transports.wait_for(|used| *used == transport));
        used.await.context("datagrams do not work")??;
        Ok(game)
    }

    pub(crate) async fn join(game: Rookery, id: &str) -> anyhow::Result<Self> {
        let game_match = game.join(id, ()).await?;
        let world = game_match.sync().await?;
        Ok(Self {
            game,
            game_match,
            world,
        })
    }

    pub(crate) async fn play(self, counted: Range<Instant>) -> anyhow::Result<Seen> {
        let (key, mut transports) = (PLAYER_KEYS + self.game_match.seat(), self.game.watch_transport());
        let mut seen = Seen {
            transport: *transports.borrow_and_update(),
            gaps_ms: Vec::new(),
            inputs_ms: Vec::new(),
            switches: 0,
        };
        let mut me = self.world.predict("bodies", key, |_: &mut Row, _: &Steer| {}, 20)?;
        let mut draws = interval_at(
            (Instant::now() + DRAW_EVERY.mul_f64(3.0 * rand::random::<f64>())).into(),
            DRAW_EVERY,
        );
        draws.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let (mut waiting, mut mark, mut direction) = (VecDeque::<(u8, Instant)>::new(), 0, (50, 50));
        let mut framed_at = Instant::now();
        let ms = |since: Instant, now: Instant| (now - since).as_secs_f64() * 1_000.0;
        // The last frames and inputs count however late they are.
        while framed_at < counted.end || waiting.front().is_some_and(|(_, at)| *at < counted.end) {
            tokio::select! {
                _ = draws.tick() => me.advance(Instant::now(), |_| {
                    if rand::random() {
                        direction = (rand::random_range(0..=100), rand::random_range(0..=100));
                    }
                    mark = mark % 255 + 1;
                    waiting.push_back((mark, Instant::now()));
                    Some(Steer { dx: direction.0, dy: direction.1, mark })
                })?,
                goes_on = self.world.changed() => {
                    ensure!(goes_on, "the match is over");
                    let now = Instant::now();
                    seen.gaps_ms.extend(counted.contains(&framed_at).then(|| ms(framed_at, now)));
                    framed_at = now;
                    let shown = self.world.row::<Row>("bodies", key)?.context("the player has no row")?.mark;
                    let count = waiting.iter().position(|(mark, _)| *mark == shown).map_or(0, |at| at + 1);
                    let times = waiting.drain(..count).map(|(_, at)| at).filter(|at| counted.contains(at));
                    seen.inputs_ms.extend(times.map(|at| ms(at, now)));
                }
                _ = transports.changed() => seen.switches += 1,
            }
            ensure!(
                Instant::now() < counted.end + Duration::from_secs(60),
                "an input never shows"
            );
        }
        Ok(seen)
    }
}
