//! Tests inputs that are declared by a schema, on the mock host. wasm-sdk/typescript/test/input-cases.test.ts checks the same declaration
//! in TypeScript against the same cases.

use std::collections::{BTreeMap, BTreeSet};

use rookery_sdk::Value;
use rookery_sdk::prelude::*;
use serde::Serialize;

const CASES: &str = include_str!("../typescript/test/input-cases.json");

#[derive(Input, Serialize)]
#[serde(tag = "type", rename_all = "lowercase", rename_all_fields = "camelCase")]
enum Input {
    #[serde(rename = "7")]
    Seven {
        way: Option<Way>,
        #[input(min = 1, max = 3)]
        note: Option<String>,
    },
    Stop,
    Say {
        text: String,
    },
    Pick {
        #[input(min = -5, max = 51, default = 7)]
        n: i32,
        card: u8,
        is_last: bool,
    },
    Aim {
        at: Option<Spot>,
        #[input(min = -1, max = 0.5, rounded)]
        push: f32,
        #[input(rounded, fixed = 100, min = 1e-7, max = 99)]
        far: f64,
        #[input(angle = 8, rounded)]
        turn: f64,
        free: f64,
    },
    Go(Spot),
    Build {
        #[input(max = 3)]
        path: Vec<Digit>,
        #[input(min = 2)]
        tags: BTreeSet<String>,
        bids: BTreeMap<Seat, i32>,
        #[input(bytes)]
        blob: Vec<u8>,
        next: Option<Next>,
    },
    Odd {
        value_of: bool,
    },
}

#[derive(Input, Serialize)]
#[serde(rename_all = "lowercase")]
enum Way {
    Up,
    #[serde(rename = "süd")]
    South,
}

#[derive(Input, Serialize)]
struct Spot {
    #[input(fixed = 16, min = -1)]
    x: f64,
    #[input(angle = 8)]
    y: f64,
}

#[derive(Input, Serialize)]
struct Digit(#[input(max = 9)] u8);

#[derive(Input, Serialize)]
#[serde(tag = "type", rename_all = "lowercase")]
enum Next {
    Wait { ms: i32 },
}

/// A test match that keeps the last input that matched the schema, and the bytes that it received.
#[derive(Default)]
struct Echo {
    got: Option<Value>,
    came: Payload,
}

impl Match for Echo {
    fn manifest() -> Manifest {
        Manifest::json("echo").inputs::<Input>()
    }

    fn start(_: &mut Context, _: &Setup) -> Result<Self, Refusal> {
        Ok(Self::default())
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        self.got = ctx.input::<Input>(from, &input).map(|input| json!(input));
        self.came = input;
    }
}

/// A test match that receives a test's bytes unchecked, which a module with an input schema never does.
struct Raw(usize);

impl Match for Raw {
    fn manifest() -> Manifest {
        Manifest::binary("raw")
    }

    fn start(_: &mut Context, _: &Setup) -> Result<Self, Refusal> {
        Ok(Self(0))
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        if let Some(Input::Aim { push, far, .. }) = ctx.input(from, &input) {
            assert!((-1.0..=0.5).contains(&push) && far <= 99.0);
            self.0 += 1;
        }
    }
}

fn played<M: Match>(inputs: impl IntoIterator<Item = impl Into<Payload>>) -> mock::Host<M> {
    let mut host = mock::Host::start(json!(null)).unwrap();
    let ana = host.join("ana").unwrap();
    inputs.into_iter().for_each(|input| host.message(ana, input));
    host
}

/// Normalises away the differences that only one of Rust and TypeScript has: integer or float, `None` or a missing field, and the tag 7 or
/// "7".
fn plain(value: &Value) -> Value {
    match value {
        Value::Number(number) => json!(number.as_f64()),
        Value::String(text) if text == "7" => json!(7.0),
        Value::Array(items) => items.iter().map(plain).collect(),
        Value::Object(fields) => {
            let given = fields.iter().filter(|(_, value)| !value.is_null());
            given.map(|(name, value)| (name.clone(), plain(value))).collect()
        }
        other => other.clone(),
    }
}

#[test]
fn the_schema_is_the_text_that_typescript_writes() {
    let file: Value = serde_json::from_str(CASES).unwrap();
    assert_eq!(Echo::manifest().property("packed-inputs"), file["schema"].as_str());
}

#[test]
fn each_input_gives_the_value_or_the_misfit_that_it_gives_in_typescript_packed_or_not() {
    let (file, mut records): (Value, _) = (serde_json::from_str(CASES).unwrap(), 0);
    for case in file["cases"].as_array().unwrap() {
        // A node makes no record of JSON with a space.
        for sent in [case[0].to_string(), format!("{} ", case[0])] {
            let host = played::<Echo>([sent.as_str()]);
            let outcome = host.game().got.as_ref().map_or_else(|| json!(host.misfits()[0]), plain);
            assert_eq!(outcome, plain(&case[1]), "{sent}");
            records += usize::from(host.game().came[0] == 0xC1);
        }
    }
    assert!(records >= 8, "{records}");
}

#[test]
fn a_field_is_logged_once_however_often_it_is_wrong_or_unknown() {
    let wrong = (256..300).map(|card| json!({"type": "pick", "card": card, "isLast": true}));
    let unknown = (0..40).map(|number| json!({"type": "stop", format!("x{number}"): 1}));
    let host = played::<Echo>(wrong.chain(unknown));
    let dropped = "an input of seat 1 is dropped: input(pick).card is 256, not a whole number from 0 to 255. This is logged once for each field";
    let lost = r#"input(stop) has the field "x0", which the schema of the inputs lacks, so the match does not get it"#;
    assert_eq!(host.log(), [(Level::Warn, dropped.into()), (Level::Debug, lost.into())]);
    assert_eq!(host.misfits().len(), 44);
}

#[test]
fn spoilt_records_and_deep_json_never_panic_or_get_past_the_bounds() {
    let aim = json!({"type": "aim", "at": {"x": 0, "y": 0}, "push": 0.25, "far": 1, "turn": 0, "free": 0});
    let record = played::<Echo>([aim]).game().came.to_vec();
    let spoilt = (0..3_000_usize).map(|seed| {
        let mut bytes = record.clone();
        bytes[seed % record.len()] = (seed.wrapping_mul(2_654_435_761) >> 13) as u8;
        bytes.truncate(record.len() - seed % 7 / 6 * (seed % record.len()));
        bytes
    });
    let host = played::<Raw>(spoilt.chain([vec![b'['; 5_000]]));
    assert!((1_000..2_900).contains(&host.game().0), "{}", host.game().0);
    assert_eq!(
        host.misfits().last().unwrap(),
        "input is nested too deeply, or is no JSON"
    );
}

#[test]
fn inputs_that_cannot_be_packed_declare_nothing() {
    assert_eq!(Manifest::json("chat").inputs::<Chat>(), Manifest::json("chat"));
    assert!(
        Manifest::json("ways")
            .inputs::<Way>()
            .property("packed-inputs")
            .unwrap()
            .starts_with(r#"[{"type":"up","fields":[]}"#)
    );

    #[derive(Input, Serialize)]
    enum Chat {
        Say { text: String },
    }
}

#[test]
#[should_panic(expected = "cannot be used with `Manifest::binary`")]
fn a_binary_module_has_no_schema_of_inputs() {
    Manifest::binary("raw").inputs::<Input>();
}
