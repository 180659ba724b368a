//! Replays the transcripts of packed inputs.

use std::collections::BTreeMap;

use rookery_client::machine::{CallId, CompactInput, Effect, SeatId, Session};
use rookery_state::wire::packed_channel;
use serde_json::Value;
use serde_json::value::RawValue;

use super::state::seated;
use super::{bytes_of, compare, replay_all, text, write_bytes};

#[test]
fn inputs_are_packed_as_their_transcripts_say() {
    let begin = |transcript: &Value| {
        let (session, seat, _) = seated(transcript);
        (session, seat, 0)
    };
    let steps = replay_all("inputs", begin, step);
    assert!(steps > 400, "{steps} steps");
}

fn step((session, seat, calls): &mut (Session, SeatId, u64), step: &Value) -> Result<(), String> {
    if let Some(frame) = bytes_of(&step["in"]) {
        let heard = session.hear_state(0, session.socket(), &frame);
        return heard.map(drop).map_err(|damaged| damaged.to_string());
    }
    *calls += 1;
    let input = CompactInput {
        seat: *seat,
        call: CallId(*calls),
        data: exactly(&text(&step["send"])).into(),
        shown_ms: step["shown"].as_u64(),
    };
    let effects = session.send_compact(0, input);
    let [Effect::Say { message, .. }] = &effects[..] else {
        return Err(format!("the input causes {effects:?}"));
    };
    let frame = message.state_frame().unwrap();
    let packed = packed_channel(frame).map(|_| write_bytes(frame));
    compare("the packed frame", &packed.into(), &step["packed"])
}

/// Parses JSON with exactly rounded floats. serde_json alone may be off by one unit in the last place.
fn exactly(json: &str) -> Value {
    if let Ok(fields) = serde_json::from_str::<BTreeMap<String, &RawValue>>(json) {
        return (fields.into_iter().map(|(name, value)| (name, exactly(value.get())))).collect();
    }
    match json.parse::<Value>().unwrap() {
        value if value.is_f64() => json.parse::<f64>().unwrap().into(),
        value => value,
    }
}
