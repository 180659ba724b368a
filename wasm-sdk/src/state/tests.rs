//! Tests that saved state is read back unchanged, or that saving fails with the path of the offending value.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::*;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct World {
    cars: BTreeMap<String, Vec<f32>>,
    best: Option<f64>,
    cells: BTreeMap<(i8, i8), u8>,
    last: Option<Value>,
}

fn refusal<R>(save: impl FnOnce() -> R) -> String {
    let panic = catch_unwind(AssertUnwindSafe(save)).err().expect("it refuses");
    *panic.downcast().expect("with a text")
}

#[test]
fn what_json_would_change_is_refused_with_its_path_and_message_pack_keeps_it() {
    type Change = fn(&mut World);
    let cases: [(Change, &str); 3] = [
        (
            |world| world.cars = [("red".into(), vec![0.0, f32::INFINITY])].into(),
            r#"cannot save self.cars["red"][1], which is NaN or infinite"#,
        ),
        (|world| world.best = Some(f64::INFINITY), "self.best, which is NaN"),
        (
            |world| world.cells = [((1, 2), 3)].into(),
            "self.cells, which has a key",
        ),
    ];
    for (change, expected) in cases {
        let mut world = World::default();
        change(&mut world);
        let said = refusal(|| write(&world));
        assert!(said.contains(expected), "{said}");
        assert_eq!(read_msgpack::<World>(&write_msgpack(&world)).unwrap(), world);
    }
}

#[test]
fn some_of_nothing_is_refused_in_both_formats() {
    let world = World {
        last: Some(Value::Null),
        ..World::default()
    };
    for said in [refusal(|| write(&world)), refusal(|| write_msgpack(&world))] {
        assert!(said.starts_with("cannot save self.last, which is `Some`"), "{said}");
    }
}

#[test]
fn exactly_the_depths_that_can_be_read_are_written() {
    let nested = |depth: usize| (0..depth).fold(json!(1), |inner, _| Value::Array(vec![inner]));
    assert_eq!(read::<Value>(&write(&nested(127))).unwrap(), nested(127));
    assert!(read::<Value>(&serde_json::to_vec(&nested(128)).unwrap()).is_err());
    assert!(refusal(|| write(&nested(128))).ends_with("[0][0]…, which is nested too deeply to be read again"));
}

#[test]
fn a_state_that_its_own_type_does_not_read_is_refused() {
    #[derive(Serialize, Deserialize)]
    struct Forgetful {
        #[serde(skip_serializing_if = "Vec::is_empty")]
        hands: Vec<u8>,
    }
    let save = |hands| readable(write(&Forgetful { hands }), read::<Forgetful>);
    assert_eq!(save(vec![1]), br#"{"hands":[1]}"#);
    assert!(refusal(|| save(Vec::new())).contains("missing field `hands`"));
}
