//! Measures a game on one thread and without a node, for `scripts/bench scripts`: a new match, a message, a tick, and a match's memory.
//!
//! ```text
//! runtime COMPONENT CACHE    CACHE is a folder for compiled engines
//! ```
//!
//! It prints one line of JSON. Each time is the median of several rounds.

use std::time::{Duration, Instant};

use bytes::Bytes;
use rookery_protocol::client::Role;
use rookery_protocol::output::Attachment;
use rookery_protocol::{MatchId, PlayerId, Seat, SessionId};
use rookery_runtime::matches::event::{Event, Occupant};
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::matches::part::StartRecord;
use rookery_runtime::wasm::{Engine, EngineConfig, Module};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const TICK_MS: u64 = 100;

const ROUNDS: usize = 7;

/// Returns the time of one `call`: the mean over `calls` calls, as the median of all rounds.
fn each(calls: u32, mut call: impl FnMut()) -> Duration {
    let round = |_| {
        let began = Instant::now();
        (0..calls).for_each(|_| call());
        began.elapsed() / calls
    };
    middle((0..ROUNDS).map(round).collect())
}

fn middle(mut times: Vec<Duration>) -> Duration {
    times.sort();
    times[times.len() / 2]
}

/// A match in play, with one player.
struct Playing {
    game: Match,
    applied: Applied,
    now_ms: u64,
    seat: Seat,
}

impl Playing {
    /// Creates a match that keeps its history so that failed calls can be undone, like a node's matches.
    fn recorded(module: &Module) -> Playing {
        let start = StartRecord::new(MatchId::from_u128(1), module, 42, 1_700_000_000_000);
        let mut playing = Playing {
            game: Match::create(module, start).expect("the guest is sound"),
            applied: Applied::default(),
            now_ms: 0,
            seat: 0,
        };
        playing.game.keep_history();
        playing.apply(Event::Start);
        playing
    }

    fn with_player(mut self) -> Playing {
        let occupant = Occupant {
            player: PlayerId::from_u128(1),
            name: "Ana".into(),
            role: Role::Player,
            team: None,
            attachment: Attachment {
                number: 1,
                session: SessionId::from_u128(1),
                node: "bench".parse().expect("a node's name"),
                generation: 1,
            },
            previous_seat: None,
            via: None,
        };
        self.seat = 1;
        let (seat, ctx) = (self.seat, Bytes::new());
        self.apply(Event::Join { seat, occupant, ctx });
        assert!(self.game.part().seat(self.seat).is_some());
        self
    }

    fn apply(&mut self, event: Event) {
        self.game.apply(self.now_ms, event, &mut self.applied);
        assert!(self.applied.failure.is_none() && self.applied.refused.is_none());
    }

    fn message(&mut self, data: Bytes) {
        let seat = self.seat;
        self.apply(Event::Message { seat, n: 0, data });
    }

    fn tick(&mut self) {
        self.now_ms += TICK_MS;
        let elapsed_ms = TICK_MS as u32;
        self.apply(Event::Tick { elapsed_ms });
    }

    /// Does the owner's bookkeeping after an event that lasted `took`: notes its time, and renews the history's base snapshot when that is
    /// due.
    fn keep_record(&mut self, took: Duration) {
        if self.game.note_event_time(took) {
            let began = Instant::now();
            self.game.renew_base();
            self.game.note_base_time(began.elapsed());
        }
    }

    /// Runs one tick, including the owner's bookkeeping for undoing failed calls.
    fn recorded_tick(&mut self) {
        let began = Instant::now();
        self.tick();
        self.keep_record(began.elapsed());
    }
}

/// Reads this process's memory use of the given `kind`, in bytes. `Rss:` counts a shared page for each match that maps it, and `Pss:` once.
fn resident_bytes(kind: &str) -> usize {
    let sums = std::fs::read_to_string("/proc/self/smaps_rollup").expect("this is Linux");
    let line = sums.lines().find_map(|line| line.strip_prefix(kind));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<usize>().ok());
    kib.expect("every process has it") << 10
}

/// Measures a game with the JSON codec as a node runs it: with its history, and including the time for base snapshots. Prints the figures.
fn measure_game(module: &Module) {
    let before = ["Pss:", "Rss:"].map(|kind| (kind, resident_bytes(kind)));
    let mut matches = Vec::new();
    while matches.len() < 500 {
        let mut playing = Playing::recorded(module);
        (0..20).for_each(|_| playing.recorded_tick());
        playing.game.renew_base();
        matches.push(playing);
    }
    let [kib, rss_kib] =
        before.map(|(kind, before)| resident_bytes(kind).saturating_sub(before) / 1_024 / matches.len());
    let create = each(50, || matches.push(Playing::recorded(module)));
    let mut playing = Playing::recorded(module).with_player();
    let message = each(5_000, || {
        let began = Instant::now();
        playing.message(Bytes::from_static(br#"{"kind":"steer","x":0.5,"y":-1,"step":1234}"#));
        playing.keep_record(began.elapsed());
    });
    assert_eq!(playing.applied.outputs.len(), 1, "it comes back");
    let tick = each(1_000, || playing.recorded_tick());
    let [create, message, tick] = [create, message, tick].map(|time| time.as_secs_f64() * 1e6);
    println!(
        "{}",
        serde_json::json!({"create_us": create, "message_us": message, "tick_us": tick, "kib_per_match": kib, "rss_kib": rss_kib})
    );
}

fn main() {
    let shared_cache_dir = std::env::args_os().nth(2).map(Into::into);
    let engine = Engine::new(EngineConfig {
        cache_dir: None,
        shared_cache_dir,
    })
    .expect("this machine runs WebAssembly");
    let file = std::env::args_os().nth(1).expect("usage: runtime COMPONENT CACHE");
    let component = std::fs::read(file).expect("the component can be read");
    measure_game(&engine.compile(&component).expect("it is match logic"));
}
