//! Fuzz targets for player inputs that have a schema: the packed frames that a gateway expands, and the JSON that an owner checks. The
//! first piece of a fuzz input is a schema. If it is invalid, [`SCHEMA`] is used instead.

use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_state::inputs::{InputSchema, JSON_BYTES_MAX, Packer, Unpacker};
use rookery_state::wire::Input;
use serde_json::value::RawValue;

use super::state::{joined, pieces};

const SCHEMA: &str = r#"[{"type":7,"fields":[{"name":"x","kind":"number"}]},{"type":"go","fields":[{"name":"on","kind":"bool"},
{"name":"way","kind":"enum","values":["a","b\""],"optional":true},{"name":"at","kind":"struct","optional":true,"fields":[
{"name":"n","kind":"int","min":-5,"max":51},{"name":"f","kind":"number","max":0.3,"round":"float"},
{"name":"g","kind":"number","scale":256,"unit":6.283185307179586,"round":"grid"}]}]}]"#;

const INPUTS: [&str; 4] = [
    r#"{"type":7,"x":-1.2345678901234567e-7}"#,
    r#"{"x":0.25,"type":7}"#,
    r#"{"type":"go","on":true}"#,
    r#"{"type":"go","on":false,"way":"b\"","at":{"n":3,"f":0.1,"g":2}}"#,
];

/// Returns the schema in `text` (or the default one if it is invalid), with a client's packer and a gateway's unpacker for it.
fn ends(text: &[u8]) -> (Arc<InputSchema>, Packer, Unpacker) {
    let schema = InputSchema::parse(str::from_utf8(text).unwrap_or_default()).or_else(|_| InputSchema::parse(SCHEMA));
    let (schema, mut unpacker) = (Arc::new(schema.expect("it is valid")), Unpacker::default());
    let packer = Packer::of_offer(&unpacker.offer(0, &schema)).ok().flatten();
    (schema, packer.expect("it was just offered"), unpacker)
}

fn input_of(payload: &[u8]) -> Input<'_> {
    let (n, seen_ms) = (payload.len() as u64, Some(70));
    Input { n, seen_ms, payload }
}

pub(super) fn packed(input: &[u8]) {
    let mut pieces = pieces(input);
    let (_, _, mut unpacker) = ends(pieces.next().unwrap_or_default());
    for piece in pieces {
        match unpacker.unpack(piece).map(|frame| frame.input.expect("it is one")) {
            Ok(Input { n, payload, .. }) => {
                assert!(payload.len() <= JSON_BYTES_MAX && n < 1 << 53);
                serde_json::from_slice::<&RawValue>(payload).expect("it expands to JSON");
            }
            Err(_) => assert!(unpacker.unpack(piece).is_err(), "a gateway reads a damaged frame twice"),
        }
    }
}

pub(super) fn packed_seeds() -> Vec<Vec<u8>> {
    let (_, mut packer, _) = ends(b"");
    seeds(&INPUTS.map(|json| packer.pack(1, input_of(json.as_bytes())).expect("it fits")))
}

pub(super) fn checked(input: &[u8]) {
    let mut pieces = pieces(input);
    let (schema, mut packer, mut unpacker) = ends(pieces.next().unwrap_or_default());
    let record_of = |json: &[u8]| schema.record(json).map(|record| record.as_bytes().to_vec());
    for json in pieces {
        let record = record_of(json);
        let Some(frame) = packer.pack(1, input_of(json)) else {
            assert_eq!(record, None);
            continue;
        };
        let fields: BTreeMap<String, &RawValue> = serde_json::from_slice(json).expect("only JSON is taken");
        let expanded = unpacker.unpack(&frame).ok().and_then(|frame| frame.input);
        let expanded = expanded.expect("it was just packed").payload;
        if schema.text() == SCHEMA {
            assert_eq!(record_of(expanded), record);
            if let Some((record, x)) = record.zip(fields.get("x")) {
                assert_eq!(record[10..], x.get().parse::<f64>().expect("a number").to_le_bytes());
            }
        }
    }
}

pub(super) fn checked_seeds() -> Vec<Vec<u8>> {
    seeds(&INPUTS.map(Vec::from))
}

fn seeds(pieces: &[Vec<u8>]) -> Vec<Vec<u8>> {
    Vec::from(["", SCHEMA].map(|schema| joined(&[&[Vec::from(schema)], pieces].concat())))
}
