//! Tests that synced state stays valid whatever rows a guest writes, that gateways can follow it, and that the module's author is warned
//! once.

use std::sync::Arc;

use rookery_state::wire::Frame;
use rookery_state::{BYTES_MAX, ChangeKind, Mirror, Puts, ROWS_MAX, Replica, Schema, Sight, Viewer};
use serde_json::{Value, json};

use super::world::{Dice, World, blob, word};

const SCHEMA: &str = r#"{"tables": [{"key": "none"},
    {"parent": 0, "path": ["cars"], "key": "text", "fields": [{"path": ["v"], "type": "float"}, {"path": ["name"], "type": "text", "optional": true}]},
    {"parent": 1, "path": ["hand"], "key": "index", "fields": [{"path": [], "type": "enum", "values": ["ace", "two"]}]},
    {"parent": 0, "path": ["dots"], "key": "int"}]}"#;

struct Pair {
    owner: Replica,
    gateway: Replica,
}

impl Pair {
    fn new(schema: Arc<Schema>) -> Pair {
        let owner = Replica::new(schema);
        Pair {
            gateway: owner.clone(),
            owner,
        }
    }

    /// Commits these encoded rows. Returns the gateway's view of the state, and the warnings for the module's author.
    fn put(&mut self, tables: &[(u32, Vec<u8>)]) -> (Value, String) {
        let (mut puts, mut faults) = (Puts::default(), Vec::new());
        tables.iter().for_each(|(table, rows)| puts.put(*table, rows.clone()));
        let moment = (self.owner.seq() + 1, 0);
        if let Some(step) = self.owner.commit(&puts, std::iter::empty(), moment, &mut faults) {
            self.gateway.follow(&step).unwrap();
        }
        assert_eq!(self.gateway.snapshot(), self.owner.snapshot());
        assert!(self.owner.rows() <= ROWS_MAX && self.owner.bytes() <= BYTES_MAX);
        let lines: Vec<_> = faults.iter().map(ToString::to_string).collect();
        (self.gateway.view(1), lines.join("\n"))
    }
}

fn pair() -> Pair {
    Pair::new(Arc::new(Schema::parse(SCHEMA).unwrap()))
}

fn rows(rows: &[Vec<u8>]) -> Vec<u8> {
    [word(rows.len() as i64), rows.concat()].concat()
}

fn car(key: &[u8], v: f32, has_name: i64, name: &[u8]) -> Vec<u8> {
    [blob(key), v.to_le_bytes().into(), word(has_name), blob(name)].concat()
}

fn card(parent: i64, index: i64, value: i64) -> Vec<u8> {
    [parent, index, value].map(word).concat()
}

#[test]
fn a_wrong_row_is_repaired_or_left_out_and_named_once() {
    let (a, plain) = (car(b"a", 1.0, 0, b""), json!({"v": 1.0, "name": null, "hand": []}));
    let cars = |cars: &[Vec<u8>]| (1, rows(cars));
    let cases = [
        (
            vec![cars(&[car(b"a", f32::NAN, 7, b"x\xffy")])],
            json!({"v": 0.0, "name": "x?y", "hand": []}),
            "state.cars: a value does not fit",
        ),
        (
            vec![cars(&[a.clone(), car(b"a", 2.0, 0, b"")])],
            plain.clone(),
            "state.cars: two rows have the same key",
        ),
        (
            vec![cars(&[a.clone(), car(&[b'k'; 257], 2.0, 0, b"")])],
            plain.clone(),
            "state.cars: a key has more than 256 bytes",
        ),
        (
            vec![cars(&[a.clone(), a[..7].into()])],
            plain.clone(),
            "state.cars: its bytes end within a row",
        ),
        (
            vec![(1, rows(&[car(b"a", 1.0, 0, b"secret")])), (77, rows(&[]))],
            plain.clone(),
            "state: a table was put that the schema does not have",
        ),
        (
            vec![(1, rows(std::slice::from_ref(&a))), (2, rows(&[card(1, 0, 0)]))],
            plain,
            "state.cars.hand: a row names a parent",
        ),
        (
            vec![(1, rows(std::slice::from_ref(&a))), (2, rows(&[card(0, 0, 9)]))],
            json!({"v": 1.0, "name": null, "hand": ["ace"]}),
            "state.cars.hand: a value",
        ),
    ];
    for (tables, expected, line) in cases {
        let mut pair = pair();
        let (state, lines) = pair.put(&tables);
        assert_eq!(state["cars"], json!({"a": expected}));
        assert!(lines.starts_with(line) && !lines.contains('\n'), "{lines}");
        assert!(!String::from_utf8_lossy(&pair.owner.snapshot()).contains("secret"));
        let seq = pair.owner.seq();
        assert_eq!(pair.put(&tables), (state, String::new()));
        assert_eq!(pair.owner.seq(), seq, "the same fault again is no change");
    }
}

#[test]
fn children_that_are_not_put_stay_with_their_parents() {
    let (mut pair, [a, b]) = (pair(), [b"a", b"b"].map(|key| car(key, 1.0, 0, b"")));
    pair.put(&[(2, rows(&[card(0, 0, 0), card(1, 0, 1)])), (1, rows(&[a, b.clone()]))]);
    let (state, _) = pair.put(&[(1, rows(&[car(b"c", 1.0, 0, b""), b]))]);
    assert_eq!(
        (&state["cars"]["b"]["hand"], &state["cars"]["c"]["hand"]),
        (&json!(["two"]), &json!([]))
    );
    assert_eq!(pair.owner.rows(), 4);
    let (same, line) = pair.put(&[(2, rows(&[]))]);
    assert_eq!(same, state);
    assert!(line.contains("without its parent"), "{line}");
}

#[test]
fn a_row_that_is_named_after_the_rows_is_removed_and_added_with_all_that_is_in_it() {
    let [a, b, c] = [b"a", b"b", b"c"].map(|key| car(key, 1.0, 0, b""));
    let hands = (2, rows(&[card(0, 0, 1), card(1, 0, 1), card(2, 0, 1)]));
    let cars = rows(&[a.clone(), b, c.clone()]);
    let changed = rows(&[a, car(b"b", 2.0, 0, b""), c]);
    // Keys that repeat, name no row or are cut off count for nothing.
    let named = rows(&[blob(b"c"), blob(b"b"), blob(b"c"), blob(b"x"), word(9)]);
    for (ignores, expected) in [(false, "-b -c +b +c -b -c +b +c"), (true, "~b")] {
        let mut pair = pair();
        let (mut viewer, mut mirror) = (Viewer::new(1, 0), Mirror::new(pair.owner.schema().clone()));
        let mut changes = Vec::new();
        for (seq, cars) in (1..).zip([cars.clone(), [&changed[..], &named].concat()]) {
            let (mut puts, mut faults) = (Puts::default(), Vec::new());
            puts.put(1, cars);
            puts.put(hands.0, hands.1.clone());
            if ignores {
                puts.ignore_renewals();
            }
            let step = pair.owner.commit(&puts, [(1, 0)].into_iter(), (seq, 0), &mut faults);
            pair.gateway.follow(&step.unwrap()).unwrap();
            assert_eq!((pair.gateway.snapshot(), faults), (pair.owner.snapshot(), vec![]));
            let frame = viewer.frame(&pair.gateway, &mut Sight::default()).unwrap().to_vec();
            let frame = Frame::read(&frame).unwrap();
            changes = mirror.apply(frame.kind.unwrap(), frame.body).unwrap();
        }
        let changes = changes.iter().map(|change| match change.kind {
            ChangeKind::Removed { .. } => format!("-{}", change.keys[0]),
            ChangeKind::Changed { .. } => format!("~{}", change.keys[0]),
            ChangeKind::Added => format!("+{}", change.keys[0]),
        });
        assert_eq!(Vec::from_iter(changes).join(" "), expected);
        assert_eq!(
            mirror.value()["cars"]["b"],
            json!({"v": 2.0, "name": null, "hand": ["two"]})
        );
    }
}

#[test]
fn rows_past_a_limit_are_left_out_until_there_is_room() {
    let (mut pair, dots) = (pair(), |count| rows(&Vec::from_iter((0..count).map(word))));
    let (state, line) = pair.put(&[(3, dots(70_000))]);
    assert_eq!(state["dots"].as_object().unwrap().len(), ROWS_MAX - 1);
    assert_eq!(
        line,
        "state.dots: the state has more than 65536 rows; the rest is left out"
    );
    let large = |key: &[u8]| car(key, 0.0, 1, &vec![b'x'; BYTES_MAX / 2]);
    let (state, line) = pair.put(&[(1, rows(&[large(b"a"), large(b"b")])), (3, dots(3))]);
    assert_eq!(
        ["cars", "dots"].map(|table| state[table].as_object().unwrap().len()),
        [1, 3]
    );
    assert_eq!(
        line,
        "state.cars: the state has more than 1048576 bytes; rows are left out"
    );
}

#[test]
fn damaged_rows_never_make_a_step_that_a_gateway_cannot_follow() {
    for seed in 0..30 {
        let mut dice = Dice::new(seed);
        let mut world = World::new(&mut dice);
        let mut pair = Pair::new(world.schema.clone());
        for _ in 0..60 {
            world.change(&mut dice);
            let mut tables = Vec::from_iter(
                world
                    .puts(None)
                    .iter()
                    .map(|(table, rows)| (table as u32, rows.to_vec())),
            );
            tables.retain(|_| !dice.one_in(10));
            for (_, rows) in &mut tables {
                let at = dice.below(rows.len());
                match dice.below(8) {
                    0 => rows.truncate(at),
                    1 | 2 => rows[at] = dice.below(256) as u8,
                    3 => rows.extend_from_within(..at),
                    _ => {}
                }
            }
            assert!(pair.put(&tables).0.is_object(), "seed {seed}");
        }
    }
}
