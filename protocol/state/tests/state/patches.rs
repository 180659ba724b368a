//! Tests the fast paths for large tables with few changes: patches, incrementally updated indexes, and samples that share rows. Each must
//! give the same result as the full computation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rookery_state::{Puts, Replica, Schema, Sight, Viewer};

use super::simulation::encoded_and_decoded;
use super::world::{Dice, word};

const ROWS: usize = 300;

/// Row keys, one in each chunk of a sample. A table with only these rows is too small for any fast path.
const FEW: [i64; 3] = [1, 150, 299];

type Rows = BTreeMap<i64, [i64; 3]>;

/// Returns a replica with two tables for the same rows: one visible by distance, and one visible to each row's owner.
fn replica() -> Replica {
    let rest = r#""parent": 0, "key": "seat", "fields": [{"path": ["x"], "type": "int", "smooth": true},
        {"path": ["y"], "type": "int", "smooth": true}, {"path": ["by"], "type": "int"}]"#;
    let text = format!(
        r#"{{"tables": [{{"key": "none"}},
        {{"path": ["near"], "history": 500, "see": {{"near": {{"x": 0, "y": 1, "radius": 30}}}}, {rest}}},
        {{"path": ["own"], "see": {{"owner": {{"table": 2, "field": 2}}}}, {rest}}}]}}"#
    );
    Replica::new(Arc::new(Schema::parse(&text).unwrap()))
}

fn puts(rows: &Rows, is_put: impl Fn(&i64) -> bool, deleted: &[i64], flag: i64) -> Puts {
    let rows = Vec::from_iter(rows.iter().rev().filter(|(key, _)| is_put(key)));
    let mut words = vec![rows.len() as i64 | flag];
    words.extend(rows.into_iter().flat_map(|(key, [x, y, by])| [*key, *x, *y, *by]));
    words.push(deleted.len() as i64);
    words.extend(deleted);
    let mut puts = Puts::default();
    assert!(puts.allow_patches());
    for table in [1, 2] {
        puts.put(table, words.iter().copied().flat_map(word).collect());
    }
    assert!(!puts.allow_patches(), "a second patch would replace the first");
    puts
}

/// Makes `count` random changes to `rows`. Returns the keys that were set, and those that were deleted.
fn change(rows: &mut Rows, count: usize, dice: &mut Dice) -> (BTreeSet<i64>, Vec<i64>) {
    let (mut set, mut deleted) = (BTreeSet::new(), Vec::new());
    for _ in 0..count {
        let key = FEW.get(dice.below(15)).copied().unwrap_or(dice.below(ROWS) as i64);
        if dice.one_in(20) {
            rows.remove(&key);
            deleted.push(key);
        }
        if !dice.one_in(3) {
            rows.insert(key, [100, 100, 4].map(|limit| dice.below(limit) as i64 - 1));
            set.insert(key);
        }
    }
    (set, deleted)
}

#[test]
fn the_short_ways_give_the_same_steps_frames_and_past() {
    for seed in 0..4 {
        let (mut dice, mut rows) = (Dice::new(seed), Rows::new());
        let [mut patched, mut whole, mut small, mut gateway] = [(); 4].map(|()| replica());
        let (mut sight, mut viewer, mut twin) = (Sight::default(), Viewer::new(1, 0), Viewer::new(1, 0));
        for tick in 1..300 {
            let count = if tick % 100 == 1 { 9 * ROWS } else { dice.below(6) };
            let (set, deleted) = change(&mut rows, count, &mut dice);
            let commit = |replica: &mut Replica, puts: Puts| {
                replica.commit(&puts, [(1, tick)].into_iter(), (tick, tick * 50), &mut Vec::new())
            };
            let step = commit(&mut patched, puts(&rows, |key| set.contains(key), &deleted, 1 << 31));
            assert_eq!(
                step,
                commit(&mut whole, puts(&rows, |_| true, &deleted, 0)),
                "seed {seed}, tick {tick}"
            );
            commit(&mut small, puts(&rows, |key| FEW.contains(key), &deleted, 0));
            gateway.follow(&step.unwrap()).unwrap();
            if !dice.one_in(10) {
                assert_eq!(
                    viewer.frame(&gateway, &mut sight),
                    twin.frame(&gateway, &mut Sight::default()),
                    "seed {seed}, tick {tick}"
                );
            }
            if dice.one_in(40) {
                patched = encoded_and_decoded(&patched);
            }
            let at_ms = (tick * 50) as f64 - dice.below(500) as f64;
            let past = |replica: &Replica| FEW.map(|key| replica.past(1, &word(key), at_ms, 20));
            assert_eq!(past(&patched), past(&small), "seed {seed}, tick {tick}");
        }
    }
}
