//! Checked inputs on the mock host.

use rookery_sdk::Value;
use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
enum Input {
    Steer { turn: f32 },
    Play { card: u8 },
    Pass,
}

/// A test match that sends back each valid input.
struct Echo<const IS_JSON: bool>;

impl<const IS_JSON: bool> Match for Echo<IS_JSON> {
    fn manifest() -> Manifest {
        Manifest::binary("echo")
    }

    fn start(_: &mut Context, _: &Setup) -> Result<Self, Refusal> {
        Ok(Echo)
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        let input: Option<Input> = match IS_JSON {
            true => ctx.input_json(from, &input),
            false => ctx.input_msgpack(from, &input),
        };
        input.inspect(|input| ctx.send_json(from, input));
    }
}

/// Sends the inputs to a test match. Returns those that passed validation, and the match's log.
fn play<const IS_JSON: bool>(inputs: impl IntoIterator<Item = Payload>) -> (Vec<Value>, Vec<String>) {
    let mut host = mock::Host::<Echo<IS_JSON>>::start(json!(null)).unwrap();
    let ana = host.join("ana").unwrap();
    inputs.into_iter().for_each(|input| host.message(ana, input));
    let log = host.log().iter().map(|(_, line)| line.clone()).collect();
    (host.heard_json(ana), log)
}

#[test]
fn a_misfit_is_dropped_and_logged_once_with_the_players_text_as_text() {
    let deep = format!(r#"{{"type":"pass","x":{}{}}}"#, "[".repeat(40), "]".repeat(40));
    let inputs = [
        r#"{"type":"\n\u001b\u202e"}"#,
        r#"{"type":"__proto__"}"#,
        r#"{"type":"play","card":0.5}"#,
        r#"{"type":"play","card":", expected x at line 1"}"#,
        r#"{"type":"play"}"#,
        r#"{"type":"steer","turn":1e39}"#,
        &deep,
        r#"{"type":"play","card":3,"newer":true}"#,
    ];
    let (heard, log) = play::<true>(inputs.map(Payload::from));
    assert_eq!(heard, [json!({"type": "play", "card": 3})]);
    let reasons = [
        r"unknown variant `\n\u{1b}\u{202e}`, expected one of `steer`, `play`, `pass`",
        "invalid type: floating point `0.5`, expected u8",
        "missing field `card`",
        "a number is NaN, infinite or too large",
        "it is nested too deeply",
    ];
    let line = |reason| format!("an input of seat 1 is dropped: {reason}. This is logged once");
    assert_eq!(log, reasons.map(line));
}

#[test]
fn messagepack_with_nan_or_deep_nesting_does_not_fit() {
    let steer = |turn| Payload::of_msgpack(&Input::Steer { turn });
    let deep = Payload::from([vec![0x91; 5_000], vec![0]].concat());
    let (heard, log) = play::<false>([steer(f32::NAN), steer(f32::INFINITY), deep, steer(0.5)]);
    assert_eq!((heard, log.len()), (vec![json!({"type": "steer", "turn": 0.5})], 2));
}

#[test]
fn spoilt_bytes_never_panic_and_keep_the_log_short() {
    let spoilt = |good: Payload| {
        (0..3_000_usize).map(move |seed| {
            let mut bytes = good.to_vec();
            bytes[seed % good.len()] = (seed.wrapping_mul(2_654_435_761) >> 13) as u8;
            bytes.truncate(1 + good.len() - seed % 7 / 6 * (seed % good.len()));
            Payload::from(bytes)
        })
    };
    let good = Input::Steer { turn: 0.5 };
    for (heard, log) in [
        play::<true>(spoilt(Payload::of_json(&good))),
        play::<false>(spoilt(Payload::of_msgpack(&good))),
    ] {
        assert!(!heard.is_empty() && heard.iter().all(|input| input["turn"].is_number()));
        assert!((3..=32).contains(&log.len()), "{log:?}");
        assert!(!log.concat().contains(char::is_control), "{log:?}");
    }
}
