//! Tests of the limits of operations, and of the rules of relations. The cases in `cases.json` are run by nodes and the mock hosts.

mod rules {
    mod relations;
    mod world;
}

use rookery_rules::commit::Op;
use rookery_rules::op::Rejection;
use serde_json::value::to_raw_value;
use serde_json::{Value, json};

fn read(ops: &[Value]) -> Result<Vec<Op>, Rejection> {
    let ops: Vec<_> = ops.iter().map(|op| to_raw_value(op).unwrap()).collect();
    Op::read_all("game", &ops.iter().map(Box::as_ref).collect::<Vec<_>>())
}

#[test]
fn an_operation_that_a_database_could_not_take_is_refused_with_its_place() {
    let add = json!({"op": "add", "name": "gold", "amount": 1});
    let long = "x".repeat(600);
    for (op, cause) in [
        (json!({"op": "add", "name": "gold", "amount": 1.5}), "expected i64"),
        (
            json!({"op": "add", "name": "gold", "amount": 1_i64 << 53}),
            "an amount is between",
        ),
        (
            json!({"op": "add", "name": "gold", "amount": 1, "flor": 0}),
            "unknown field `flor`",
        ),
        (
            json!({"op": "add", "name": "go\0ld", "amount": 1}),
            "without control characters",
        ),
        (
            json!({"op": "add", "name": "gold", "amount": 1, "owner": long}),
            "an owner is 0 to 128 bytes",
        ),
        (
            json!({"op": "put", "collection": "c", "key": long, "value": 1}),
            "a key is 1 to 512 bytes",
        ),
        (
            json!({"op": "put", "collection": "c", "key": "k"}),
            "missing field `value`",
        ),
        (
            json!({"op": "delete", "collection": "c", "key": "k", "owner": "Ana"}),
            "a player's id",
        ),
        (json!({"op": "drop"}), "no operation \"drop\""),
        (json!(7), "invalid type"),
    ] {
        let why = read(&[add.clone(), op]).unwrap_err();
        assert!(why.index == Some(1) && why.message.contains(cause), "{why}");
    }
    assert!(read(&vec![add; 1_001]).unwrap_err().message.contains("at most 1000"));
}

#[test]
fn a_submission_beyond_a_limit_is_invalid() {
    for (field, value, says) in [
        ("score", json!(1_i64 << 53), "a score is between"),
        ("score", json!(1.5), "floating point"),
        ("owner", json!(""), "the owner of a score"),
        ("owner", json!("a\0b"), "control characters"),
        ("bucket", json!("b".repeat(129)), "a bucket"),
        ("board", json!("wi\0ns"), "name"),
        ("data", json!("d".repeat(1_023)), "1024 bytes"),
        ("period", json!(-1), "unknown field"),
    ] {
        let mut op = json!({"op": "submit", "board": "wins", "owner": "ana", "score": 1});
        op[field] = value;
        let refused = read(&[op]).unwrap_err();
        assert!(
            refused.error == "invalid" && refused.message.contains(says),
            "{refused}"
        );
    }
}
