//! Tests of the history of smooth fields, which lag compensation uses.

use std::f64::consts::TAU;
use std::sync::Arc;

use rookery_state::{Puts, Replica, Schema};

use super::simulation::encoded_and_decoded;
use super::world::word;

const SCHEMA: &str = r#"{"tables": [{"key": "none"}, {"parent": 0, "path": ["cars"], "key": "seat", "history": 500, "fields": [
    {"path": ["x"], "type": "fixed", "scale": 2, "smooth": true, "jump": 100}, {"path": ["hp"], "type": "int"},
    {"path": ["angle"], "type": "angle", "bits": 4, "smooth": true}]}]}"#;

/// Commits a state with these cars at `at_ms`. Each is given as its seat, its x, and its angle in sixteenths of a turn.
fn sync(replica: &mut Replica, at_ms: u64, cars: &[(i64, i64, i64)]) {
    let rows = cars.iter().flat_map(|(seat, x, angle)| [*seat, x * 2, 100, *angle]);
    let mut puts = Puts::default();
    puts.put(
        1,
        std::iter::once(cars.len() as i64).chain(rows).flat_map(word).collect(),
    );
    replica.commit(&puts, std::iter::empty(), (at_ms + 1, at_ms), &mut Vec::new());
}

/// Returns a replica with a history of two cars. Car 7 appears at 700 ms, moves, is still from 750 to 950, and then jumps. Car 8 exists
/// from 750 until 1,000.
pub(crate) fn moved() -> Replica {
    let mut replica = Replica::new(Arc::new(Schema::parse(SCHEMA).unwrap()));
    sync(&mut replica, 0, &[]);
    sync(&mut replica, 700, &[(7, 0, 15)]);
    sync(&mut replica, 750, &[(8, 1, 0), (7, 10, 1)]);
    sync(&mut replica, 1_000, &[(7, 20, 1)]);
    sync(&mut replica, 1_050, &[(7, 500, 1)]);
    replica
}

#[test]
fn the_past_is_what_a_client_showed() {
    let replica = moved();
    let past = |seat, at_ms| replica.past(1, &word(seat), at_ms, 20);
    let x = |seat, at_ms| past(seat, at_ms).first().copied();
    assert_eq!(x(7, 699.0), None, "it was not there yet");
    assert_eq!(
        [700.0, 725.0, 750.0].map(|at_ms| x(7, at_ms)),
        [0.0, 5.0, 10.0].map(Some)
    );
    assert_eq!(
        [900.0, 975.0].map(|at_ms| x(7, at_ms)),
        [10.0, 15.0].map(Some),
        "it starts a tick before its change"
    );
    assert_eq!(
        [1_049.0, 1_050.0, 9e9].map(|at_ms| x(7, at_ms)),
        [20.0, 500.0, 500.0].map(Some),
        "a jump is not blended"
    );
    assert_eq!(
        [749.0, 999.0, 1_000.0].map(|at_ms| x(8, at_ms)),
        [None, Some(1.0), None]
    );
    assert!(
        (past(7, 712.5)[1] - TAU * 15.5 / 16.0).abs() < 1e-9,
        "by the shorter arc"
    );
    assert_eq!(replica.past(1, b"seven", 800.0, 20), [0.0; 0]);
    assert_eq!(replica.past(9, &word(7), 800.0, 20), [0.0; 0]);
}

#[test]
fn nobody_looks_back_further_than_the_history() {
    let mut replica = moved();
    (22..200).for_each(|tick| sync(&mut replica, tick * 50, &[(7, tick as i64, 0)]));
    for at_ms in [0.0, f64::NAN, f64::NEG_INFINITY] {
        assert_eq!(replica.past(1, &word(7), at_ms, 20), [189.0, 0.0]);
    }
    let encoded = serde_json::to_value(&replica).unwrap();
    assert!(
        encoded.as_array().unwrap().len() < SCHEMA.len() + 100,
        "old samples are dropped"
    );
}

#[test]
fn a_row_is_blended_between_its_own_changes_whatever_else_is_synced() {
    let mut replica = moved();
    sync(&mut replica, 1_100, &[(7, 500, 1), (9, 0, 0)]);
    sync(&mut replica, 1_110, &[(7, 500, 1), (9, 0, 0), (10, 0, 0)]);
    sync(&mut replica, 1_140, &[(7, 500, 1), (9, 0, 0), (10, 1, 0)]);
    sync(&mut replica, 1_160, &[(7, 550, 1), (9, 30, 0), (10, 1, 0)]);
    let copy = encoded_and_decoded(&replica);
    for replica in [&replica, &copy] {
        let xs = |seat| [1_105.0, 1_130.0, 1_150.0].map(|at_ms| replica.past(1, &word(seat), at_ms, 20)[0].round());
        assert_eq!(xs(9), [3.0, 15.0, 25.0], "from its addition");
        assert_eq!(xs(7), [500.0, 520.0, 540.0], "a tick before its change, after a rest");
    }
    let by_table = [1_130.0, 1_150.0].map(|at_ms| replica.past_by_table(1, &word(9), at_ms, 20)[0]);
    assert_eq!(by_table, [0.0, 15.0], "as a node of 0.2.0 has it");
}

#[test]
fn a_new_row_has_not_the_past_of_an_earlier_one_with_its_key() {
    let mut after_a_sync = moved();
    sync(&mut after_a_sync, 1_070, &[]);
    sync(&mut after_a_sync, 1_100, &[(7, 450, 1)]);
    let (mut within_a_sync, mut puts) = (moved(), Puts::default());
    puts.put(1, [1, 7, 900, 100, 1, 1, 7].into_iter().flat_map(word).collect());
    within_a_sync.commit(&puts, std::iter::empty(), (1_101, 1_100), &mut Vec::new());
    for replica in [encoded_and_decoded(&within_a_sync), within_a_sync, after_a_sync] {
        let x = |at_ms| replica.past(1, &word(7), at_ms, 20).first().copied();
        assert_eq!([1_000.0, 1_060.0, 1_100.0].map(x), [None, None, Some(450.0)]);
        assert_eq!(replica.past_by_table(1, &word(7), 1_000.0, 20)[0], 20.0);
    }
}
