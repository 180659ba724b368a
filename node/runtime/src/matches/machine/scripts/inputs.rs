//! Tests that the node validates simple inputs against `static inputs` itself, and passes them to the guest as records. The SDK's check is
//! the reference; it handles every input that ends in a space.

use std::sync::Arc;

use rookery_state::inputs::{InputSchema, Unpacker};
use serde_json::Value;

use super::*;

/// A test match that replies with its input's entries, and with whether the SDK has checked the input. It detects that check by its call of
/// `Array.isArray`.
const GAME: &str = "import { t } from 'rookery';
export default class Game {
  static manifest = { name: 'game' };
  static inputs = t.tagged({
    say: t.struct({ text: t.text() }),
    stop: t.struct({}),
    fly: t.struct({ x: t.double(), on: t.bool() }),
    pick: t.struct({ n: t.int().min(-5).max(51).default(7), how: t.enum(['a', 'b\"', '']) }),
    7: t.struct({ way: t.optional(t.enum('up', 'süd')), note: t.optional(t.text()) }),
    aim: t.struct({
      at: t.optional(t.struct({ x: t.fixed(1 / 16).min(-1).max(1), y: t.angle(8) })),
      push: t.float().min(-1).max(0.3).rounded(),
      far: t.fixed(1 / 3).min(-1.1).max(99).rounded(),
      turn: t.angle(8).rounded(),
    }),
  });
  start() { const { isArray } = Array; Array.isArray = (value) => (this.isChecked = true, isArray(value)); }
  message(ctx, from, input, n) {
    const entries = Object.entries(input).map(([key, value]) => `${key} ${typeof value} ${Object.is(value, -0) ? '-0' : JSON.stringify(value)}`);
    ctx.send(from, [entries, !!this.isChecked]);
    delete input.type, input.more = n, this.isChecked = false;
  }
}";

#[test]
fn a_plain_input_is_what_the_check_would_make_of_it_and_every_other_is_left_to_that() {
    let fly = |x| format!(r#"{{"type":"fly","x":{x},"on":true}}"#);
    let pick = |n| format!(r#"{{"how":"a","n":{n},"type":"pick"}}"#);
    let split = str::split_whitespace;
    let plain = split(r#"{"type":"stop"} {"on":false,"type":"fly","x":1} {"type":"pick","n":0,"how":""}"#)
        .map(String::from)
        .chain(split("0 -0 -0.0 0.1 999999999 -0.30000000000000004 0.0000012345678901234567").map(fly))
        .chain(split("1e3 1E+3 4294967297 5e-324 2.4703282292062328e-324 -1e-999 1.000000000000000111").map(fly))
        .chain(split(r#"{"type":"pick","how":"a"} {"type":"pick","n":1,"how":"b\""} {"type":7}"#).map(String::from))
        .chain(split("-5 51 -0 3.0").map(pick));
    let others = r#"{} { {" {"type" {"type": {"type":"stop" {"type":"stop",} {"type":"stop"}} {"type":stop} {"type":"go"} [] {"type":70}
        {"type":"stop","a":1} {"type":"stop","type":"stop"} {"type":"st\u006fp"} {"type":"say","text":"a"}
        {"type":"fly","x":1,"x":2} {"type":"fly","x":1,"on":1} {"type":"fly","x":1,"on":"true"}"#;
    let others = (split(others).map(String::from))
        .chain(split(r#"01 1. .5 - --1 1-1 1.2.3 1e +1 1e999 0x1 9007199254740993 null true "1" [1]"#).map(fly))
        .chain(split("-6 52 0.5").map(pick));
    let mut stage = started(&module(GAME), 1);
    let mut reply = |input: &str| {
        // This clears what an input that was dropped has left.
        stage.send(1, br#"{"type":"stop"}"#);
        stage.send(1, input.as_bytes());
        assert!(stage.last.failure.is_none(), "{input}");
        stage.result()
    };
    for input in plain {
        let checked = reply(&format!("{input} "));
        assert_eq!(reply(&input).replace(",false]", ",true]"), checked, "{input}");
        assert!(reply(&input).ends_with(",false]"), "{input}");
    }
    for input in others {
        assert_eq!(reply(&input), reply(&format!("{input} ")), "{input}");
    }
}

/// Plays a transcript whose frames all three clients produce. Packed and JSON inputs must give the match the same values and the same
/// rejections.
#[test]
fn packed_and_json_inputs_give_the_match_the_same_values_and_the_same_misfits() {
    let transcripts: Vec<Value> =
        serde_json::from_str(include_str!("../../../../../../clients/transcripts/inputs/seeded.json")).unwrap();
    let module = module(GAME);
    let schema = Arc::new(InputSchema::parse(module.inputs().unwrap().text()).unwrap());
    let (mut stages, mut gateway) = ([(); 2].map(|()| started(&module, 1)), Unpacker::default());
    let (mut records, mut packed_misfits, mut unpacked) = (0, 0, 0);
    for transcript in &transcripts {
        let mut n = 0;
        for step in transcript["steps"].as_array().unwrap() {
            if let Some(frame) = bytes_of(&step["in"]) {
                assert!(
                    frame[1] % 8 != 6 || frame == gateway.offer(3, &schema),
                    "{}",
                    schema.text()
                );
                continue;
            }
            n += 1;
            let sent = step["send"].as_str().unwrap();
            let predicted = step["predicted"].as_str().unwrap_or(sent).as_bytes();
            let packed = bytes_of(&step["packed"]).map(|frame| gateway.unpack(&frame).unwrap().input.unwrap());
            assert!(packed.is_none_or(|input| (input.n, input.seen_ms) == (n, step["shown"].as_u64())));
            let arrived = packed.map_or(predicted, |input| input.payload);
            let record_of = |json| schema.record(json).map(|record| record.as_bytes().to_vec());
            assert_eq!(record_of(arrived), record_of(sent.as_bytes()), "{sent}");

            let got = outcome(&mut stages[0], arrived);
            assert_eq!(got, outcome(&mut stages[1], format!("{sent} ").as_bytes()), "{sent}");
            records += usize::from(stages[0].result().ends_with(",false]"));
            packed_misfits += usize::from(packed.is_some() && got.contains("is dropped"));
            unpacked += usize::from(packed.is_none());
        }
    }
    assert!(
        records > 200 && packed_misfits > 30 && unpacked > 30,
        "{records}, {packed_misfits}, {unpacked}"
    );
}

#[test]
fn the_sdk_declares_as_much_as_the_node_takes() {
    let module = module(
        "import { t } from 'rookery';
        const named = (name) => t.struct({ [name]: t.bool() });
        const many = Object.fromEntries(Array.from({ length: 200 }, (_, at) => [`t${at}`, named('x'.repeat(at < 30 ? 700 : 1))]));
        const odd = { 0.5: named('x'), lone: named('\\ud800'), inherited: named('constructor'), long: named('é'.repeat(465)) };
        export default class Game {
          static manifest = { name: 'game' };
          static inputs = t.tagged({ ...odd, fits: named('x'.repeat(929)), ...many });
        }",
    );
    assert!(module.inputs().unwrap().text().starts_with(r#"[{"type":"fits""#));
}

/// Sends an input, and returns what the match received and logged, regardless of whether the node or the SDK checked it.
fn outcome(stage: &mut Stage, input: &[u8]) -> String {
    stage.send(1, br#"{"type":"stop"}"#);
    assert!(stage.send(1, input).failure.is_none());
    let got = stage.result().replace(",false]", ",true]");
    format!("{got} {:?} {:?}", stage.last.log, stage.last.trouble)
}

fn bytes_of(value: &Value) -> Option<Vec<u8>> {
    let hex = value["$bytes"].as_str()?;
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    Some((0..hex.len()).step_by(2).map(byte).collect())
}
