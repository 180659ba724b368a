//! Tests synced rows from a script through the owner's replica, a gateway's replica and a viewer to the Rust client. The script (`rows.js`)
//! reuses keys, shifts lists, syncs between ticks and sometimes fails. The client's row events must reproduce its copy of the state, and
//! `asSeen` must equal what it drew.
//!
//! `ROOKERY_WRITE_GOLDEN=1` writes the frames and the results of `asSeen` of one seed, against which the other clients are tested.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use rookery_client::machine::{Joined, RowEvent, Subscription, SyncedCopy};
use rookery_protocol::client::{PayloadCodec, Role};
use rookery_protocol::output::Body;
use rookery_runtime::matches::event::{Event, Occupant};
use rookery_runtime::matches::machine::Applied;
use rookery_runtime::wasm::preinit::Budget;
use rookery_script::{ENGINE, Project};
use rookery_state::{Key, Replica, Sight, Viewer, wire};
use serde_json::{Value, json};

use super::*;

const MATCH: MatchId = MatchId::from_u128(7);
const SEAT: Seat = 1;
const GOLDEN: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../protocol/state/tests/golden/drawn.jsonl"
);
const GOLDEN_MS: u64 = 4_000;

/// The match time at which a run starts. With it, a client without jitter displays times in whole milliseconds, the resolution in which an
/// input names a time.
const START_MS: u64 = 1_000;

/// For this long after a row becomes visible and before it disappears, a client may draw it differently from `asSeen`. It interpolates a
/// row only while it can see it.
const EDGE_MS: u64 = 75;

fn module() -> Module {
    let engine = Engine::new(EngineConfig::default()).unwrap();
    let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/src/simulation");
    let mut project = Project::new(Path::new(dir), |path| {
        std::fs::read_to_string(path).map_err(|error| error.to_string())
    });
    let budget = Budget {
        cpu: Duration::from_secs(10),
        memory_bytes: 32 << 20,
    };
    let component = engine.preinit(ENGINE, &project.match_logic("rows.js").unwrap(), budget, |_| ());
    engine.compile(&component.unwrap()).unwrap()
}

/// Counts how often each kind of case was checked.
#[derive(Debug, Default)]
struct Counts {
    renewed_rows: usize,
    displaced_rows: usize,
    items_from_within: usize,
    blended_places: usize,
    rows_without_past: usize,
}

struct Run {
    game: Match,
    applied: Applied,
    now_ms: u64,
    gateway: Replica,
    viewer: Viewer,
    sight: Sight,
    client: SyncedCopy,
    /// For each table: the client's subscription to row events, and the rows rebuilt from those events.
    told: BTreeMap<&'static str, (Subscription, BTreeMap<Vec<Key>, Value>)>,
    /// The times at which a ball, identified by its `life` field, became visible or invisible.
    edges: Vec<(i64, u64)>,
    golden: Vec<Value>,
}

impl Run {
    fn new(module: &Module, seed: u64) -> Run {
        let mut start = StartRecord::new(MATCH, module, seed, 0);
        start.limits.call_cpu_us = 5_000_000;
        let (mut game, mut applied) = (Match::create(module, start).unwrap(), Applied::default());
        game.keep_history();
        let attachment = Attachment {
            number: 1,
            session: SessionId::from_u128(1),
            node: "one".parse().unwrap(),
            generation: 1,
        };
        let occupant = Occupant {
            player: PlayerId::from_u128(1),
            name: "Ana".into(),
            role: Role::Player,
            team: None,
            attachment,
            previous_seat: None,
            via: None,
        };
        let (seat, ctx) = (SEAT, Bytes::new());
        for event in [
            Event::Start,
            Event::Join { seat, occupant, ctx },
            Event::Tick { elapsed_ms: 0 },
        ] {
            game.apply(START_MS, event, &mut applied);
        }
        let client = SyncedCopy::new(&Joined {
            target: MATCH.to_string(),
            module: "rows".into(),
            seat: SEAT.into(),
            seq: 0,
            n: 0,
            at: 0,
            players: Vec::new(),
            codec: PayloadCodec::Json,
            tick_hz: 20,
            rejoined: false,
        });
        let mut run = Run {
            gateway: Replica::from_snapshot(&game.part().state().unwrap().snapshot()).unwrap(),
            viewer: Viewer::new(SEAT, 0),
            sight: Sight::default(),
            told: BTreeMap::new(),
            edges: Vec::new(),
            golden: Vec::new(),
            now_ms: START_MS,
            game,
            applied,
            client,
        };
        run.hear(&wire::schema_frame(0, &MATCH.to_string(), run.gateway.schema().text()));
        run.serve();
        for table in ["balls", "balls.gear", "log", "queue"] {
            (run.told).insert(table, (run.client.subscribe(table).unwrap(), BTreeMap::new()));
        }
        run.client.at(START_MS as f64);
        run
    }

    fn hear(&mut self, frame: &[u8]) {
        self.client.apply(self.now_ms, frame, &[]).unwrap();
        let hex: String = frame.iter().map(|byte| format!("{byte:02x}")).collect();
        self.golden
            .extend((self.now_ms < GOLDEN_MS).then(|| json!({"frame": hex})));
    }

    fn serve(&mut self) {
        if let Some(frame) = self.viewer.frame(&self.gateway, &mut self.sight).map(<[u8]>::to_vec) {
            self.hear(&frame);
        }
    }

    fn apply(&mut self, event: Event, counts: &mut Counts) {
        self.game.apply(self.now_ms, event, &mut self.applied);
        assert_eq!(self.applied.given_up, None, "{:?}", self.applied.log);
        let Some(step) = self.applied.step.take() else { return };
        let before = (self.gateway.value(), self.client.value());
        self.gateway.follow(&step.bytes).unwrap();
        self.serve();
        let after = (self.gateway.value(), self.client.value());
        self.check_map("balls", &after.1, counts);
        self.check_map("balls.gear", &after.1, counts);
        self.check_list("log", &before.1["log"], &after.1["log"], counts);
        self.check_list("queue", &before.1["queue"], &after.1["queue"], counts);
        self.check_sight(&before, &after, counts);
    }

    /// Checks that the row events of a map table reproduce the client's rows, and that a row keeps its identity exactly as long as its
    /// `life` field is unchanged.
    fn check_map(&mut self, table: &str, state: &Value, counts: &mut Counts) {
        let own = |row: &Value| json!([row["life"], row["hp"], row["x"], row["y"]]);
        let ((events, told), mut removed) = (self.told.get_mut(table).unwrap(), BTreeMap::new());
        while let Some(event) = self.client.next_event(*events) {
            let keys = |parents: Vec<Key>, key| [parents, vec![key]].concat();
            match event {
                RowEvent::Remove { key, parents, row } => {
                    let keys = keys(parents, key);
                    assert_eq!(told.remove(&keys), Some(own(&row)));
                    removed.insert(keys, row["life"].clone());
                }
                RowEvent::Add { key, parents, row } => {
                    let keys = keys(parents, key);
                    assert_ne!(removed.get(&keys), Some(&row["life"]), "a copy is the same row");
                    counts.renewed_rows += usize::from(removed.contains_key(&keys));
                    assert_eq!(told.insert(keys, own(&row)), None);
                }
                RowEvent::Change {
                    key,
                    parents,
                    row,
                    before,
                } => {
                    assert_eq!(row["life"], before["life"], "a new row in {table} is no change");
                    assert_eq!(told.insert(keys(parents, key), own(&row)), Some(own(&before)));
                }
            }
        }
        let mut rows = BTreeMap::new();
        for (key, ball) in state["balls"].as_object().unwrap() {
            let key = Key::Int(key.parse().unwrap());
            let gear = ball["gear"].as_object().unwrap().iter();
            match table {
                "balls" => rows.extend([(vec![key], own(ball))]),
                _ => rows.extend(gear.map(|(name, gear)| (vec![key.clone(), name.as_str().into()], own(gear)))),
            }
        }
        assert_eq!(*told, rows);
    }

    /// Checks that applying a list's events to a copy of the old list gives the new one, and that they name the items that were added and
    /// removed.
    fn check_list(&mut self, table: &str, before: &Value, after: &Value, counts: &mut Counts) {
        let id = |item: &Value| item.as_i64().or(item["id"].as_i64()).unwrap();
        let [was, is] = [before, after].map(|list| Vec::from_iter(list.as_array().unwrap().iter().map(id)));
        let (mut copy, mut gone, mut came) = (before.as_array().unwrap().clone(), BTreeSet::new(), BTreeSet::new());
        while let Some(event) = self.client.next_event(self.told[table].0) {
            match event {
                RowEvent::Remove { key, row, .. } => {
                    gone.insert(id(&row));
                    assert_eq!((copy.pop(), Key::Int(copy.len() as i32)), (Some(row), key));
                }
                RowEvent::Add { key, row, .. } => {
                    came.insert(id(&row));
                    assert_eq!(key, Key::Int(copy.len() as i32));
                    copy.push(row);
                }
                RowEvent::Change { key, row, before, .. } => {
                    let place: usize = key.to_string().parse().unwrap();
                    assert_ne!(row, before);
                    assert_eq!(std::mem::replace(&mut copy[place], row), before);
                }
            }
        }
        assert_eq!(Value::from(copy), *after);
        // An item that takes the very place of another is a change.
        let only_in = |own: &[i64], other: &[i64]| -> BTreeSet<i64> {
            let is_replaced = |place: usize| other.get(place).is_some_and(|there| !own.contains(there));
            let places = (0..own.len()).filter(|place| !other.contains(&own[*place]) && !is_replaced(*place));
            places.map(|place| own[place]).collect()
        };
        counts.items_from_within += gone.iter().filter(|id| was.last() != Some(id)).count();
        let expected = (only_in(&was, &is), only_in(&is, &was));
        assert_eq!((gone, came), expected, "the items of {table}, from {before} to {after}");
    }

    /// Checks that a visible row is displaced only by one that is clearly nearer. `before` and `after` each hold the full state and the
    /// client's state.
    fn check_sight(&mut self, before: &(Value, Value), after: &(Value, Value), counts: &mut Counts) {
        let distances = |state: &Value| -> BTreeMap<i64, f64> {
            let away = |ball: &Value, axis| ball[axis].as_f64().unwrap() - state["ships"]["1"][axis].as_f64().unwrap();
            let balls = state["balls"].as_object().unwrap().values();
            (balls.map(|ball| (ball["life"].as_i64().unwrap(), away(ball, "x").hypot(away(ball, "y"))))).collect()
        };
        let [existed, had, exists, has] = [&before.0, &before.1, &after.0, &after.1].map(distances);
        let entered = || has.iter().filter(|(life, _)| !had.contains_key(life));
        for (life, distance) in exists
            .iter()
            .filter(|(life, _)| had.contains_key(life) && !has.contains_key(life))
        {
            self.edges.push((*life, self.now_ms));
            for (_, nearer) in entered().filter(|_| *distance <= 300.0) {
                assert!(
                    nearer * 1.1 <= distance + 1e-9,
                    "a row at {distance} gave way to one at {nearer}"
                );
                counts.displaced_rows += 1;
            }
        }
        let entered = entered().filter(|(life, _)| existed.contains_key(life));
        self.edges.extend(entered.map(|(life, _)| (*life, self.now_ms)));
    }

    /// Asks the match for the balls as of `shown_ms`, and compares them with what the client drew at that time.
    fn check_seen(&mut self, shown_ms: u64, drawn: &Value, counts: &mut Counts) {
        let event = Event::LaggedMessage {
            seat: SEAT,
            n: 0,
            lag_ms: (self.now_ms - shown_ms).try_into().unwrap(),
            data: Bytes::from_static(b"0"),
        };
        self.apply(event, counts);
        let Body::Data { data } = &self.applied.outputs[0].body else {
            panic!("the match answers")
        };
        let (answer, mut places) = (serde_json::from_slice::<Value>(data).unwrap(), BTreeMap::new());
        for (key, ball) in drawn["balls"].as_object().unwrap() {
            let (life, seen) = (&answer[key]["life"], &answer[key]["seen"]);
            let is_edge = |(of, at_ms): &(i64, u64)| life == of && at_ms.abs_diff(shown_ms) <= EDGE_MS;
            if *life != ball["life"] {
                assert_eq!(*seen, Value::Null, "a new row has no past");
                counts.rows_without_past += usize::from(!life.is_null());
            } else if !self.edges.iter().any(is_edge) {
                let number = |value: &Value| value.as_f64().unwrap_or(f64::NAN);
                let miss = (number(&seen[0]) - number(&ball["x"])).hypot(number(&seen[1]) - number(&ball["y"]));
                assert!(
                    miss < 1e-9,
                    "asSeen has {seen} at {shown_ms}, and the client drew {ball}"
                );
                counts.blended_places += usize::from(number(&ball["x"]).fract() != 0.0);
                places.insert(key, seen);
            }
        }
        (self.golden).extend((self.now_ms < GOLDEN_MS).then(|| json!({"shown": shown_ms, "seen": places})));
    }
}

fn play(module: &Module, seed: u64, counts: &mut Counts) -> Vec<Value> {
    let (mut run, mut dice) = (Run::new(module, seed), Xoshiro256PlusPlus::seed_from_u64(seed));
    let (mut tick_ms, mut drawn) = (START_MS + 50, VecDeque::new());
    for now_ms in START_MS + 1..9_000 {
        run.now_ms = now_ms;
        let mut below = |count| dice.next_u64() % count;
        if now_ms >= tick_ms {
            run.apply(Event::Tick { elapsed_ms: 50 }, counts);
            // Some ticks are late.
            tick_ms = (now_ms / 50 + 1) * 50 + [0, 0, 1, 3, 30][below(5) as usize];
        }
        while below(15) == 0 {
            let (seat, n, data) = (SEAT, 0, Bytes::from_static(b"\"act\""));
            run.apply(Event::Message { seat, n, data }, counts);
        }
        if now_ms % 17 == 0 && now_ms > START_MS + 200 {
            let state = run.client.at(now_ms as f64);
            drawn.push_back((now_ms + below(100), run.client.shown_ms().unwrap(), state));
        }
        while let Some((_, shown_ms, state)) = drawn.pop_front_if(|(due_ms, ..)| *due_ms <= now_ms) {
            run.check_seen(shown_ms, &state, counts);
        }
        // This keeps undoing short, and gives the recording a base with a history in it.
        if now_ms % 500 == 0 {
            run.game.renew_base();
        }
    }
    let mut playback = run.game.capture().unwrap().record().play_on(module).unwrap();
    while let Some(replayed) = playback.next(&mut run.applied) {
        replayed.unwrap();
    }
    playback.finish().unwrap();
    run.golden
}

#[test]
fn the_events_rebuild_a_clients_copy_and_as_seen_is_what_it_drew() {
    let (module, mut counts) = (module(), Counts::default());
    let only = std::env::var("ROOKERY_SEED")
        .ok()
        .map(|seed| seed.parse::<u64>().unwrap());
    let count = std::env::var("ROOKERY_SIM_SEEDS").map_or(4, |count| count.parse().unwrap());
    for seed in only.map_or(0..count, |seed| seed..seed + 1) {
        println!("seed {seed}");
        let golden = play(&module, seed, &mut counts);
        if seed == 0 && std::env::var_os("ROOKERY_WRITE_GOLDEN").is_some() {
            std::fs::write(GOLDEN, String::from_iter(golden.iter().map(|line| format!("{line}\n")))).unwrap();
        }
    }
    println!("{counts:?}");
    let Counts {
        renewed_rows,
        displaced_rows,
        items_from_within,
        blended_places,
        rows_without_past,
    } = counts;
    let all = [
        renewed_rows,
        displaced_rows,
        items_from_within,
        blended_places,
        rows_without_past,
    ];
    assert!(only.is_some() || all.iter().all(|count| *count > 20), "{counts:?}");
}
