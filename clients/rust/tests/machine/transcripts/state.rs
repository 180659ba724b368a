//! Replays the transcripts of synced state. In this client the session routes and confirms frames, and a state copy applies them. A frame's
//! last applied input can be observed only through the compact inputs that it settles, so the replay sends some first.

use rookery_client::Key;
use rookery_client::machine::{
    CallId, CompactInput, Effect, Input, Message, Places, RowEvent, SeatId, Session, Subscription, SyncedCopy,
};
use serde_json::{Value, json};

use super::super::conversation::joined;
use super::{bytes_of, compare, list, replay_all, text, write_bytes};

/// How many inputs the replay sends at its start. They go out before there is a channel, so they confirm no frames.
const INPUTS: u64 = 128;

#[test]
fn frames_of_synced_state_give_what_their_transcripts_say() {
    let steps = replay_all("state", Replay::new, Replay::step);
    assert!(steps > 100, "{steps} steps");
}

/// A session with a seat in the transcript's match.
pub(super) fn seated(transcript: &Value) -> (Session, SeatId, SyncedCopy) {
    let mut session = Session::new(Places::new("http://one.test").unwrap(), 1).with_state();
    let target = text(&transcript["match"]);
    session.step(0, Input::Start);
    let socket = session.socket();
    let heard = |message: Value| Input::Heard(socket, message.try_into().unwrap());
    session.step(0, Input::Connected(socket));
    session.step(0, heard(json!({"type": "session.opened", "id": -1})));
    let (call, message) = (CallId(0), Message::new("match.join").with_text("match", &target));
    session.step(0, Input::Request { call, message });
    let effects = session.step(0, heard(joined(json!({"id": -2, "match": target, "synced": true}))));
    let [Effect::Joined { seat, joined, .. }] = &effects[..] else {
        panic!("the session has no seat: {effects:?}")
    };
    (session, *seat, SyncedCopy::new(joined))
}

struct Replay {
    session: Session,
    copy: SyncedCopy,
    /// How many inputs the frames have settled.
    settled: u64,
    /// The table whose events the transcript records, and the subscription to them, which begins with the first view.
    listens: Option<(String, Option<Subscription>)>,
}

impl Replay {
    fn new(transcript: &Value) -> Self {
        let (mut session, seat, copy) = seated(transcript);
        for call in (1..=INPUTS).map(CallId) {
            session.send_compact(
                0,
                CompactInput {
                    seat,
                    call,
                    data: ().into(),
                    shown_ms: None,
                },
            );
        }
        Self {
            session,
            copy,
            settled: 0,
            listens: transcript["listens"].as_str().map(|table| (table.to_owned(), None)),
        }
    }

    fn step(&mut self, step: &Value) -> Result<(), String> {
        let frame = bytes_of(&step["in"]).unwrap();
        let heard = self
            .session
            .hear_state(0, self.session.socket(), &frame)
            .and_then(|heard| {
                if heard.seat.is_some() {
                    self.copy.apply(0, &frame, &[])?;
                }
                Ok(heard.effects)
            });
        let effects = match (heard, step["damaged"] == true) {
            (Ok(effects), false) => effects,
            (Ok(_), true) => return Err("a damaged frame is taken".into()),
            (Err(damaged), false) => return Err(format!("the frame is refused: {damaged}")),
            (Err(_), true) => return Ok(()),
        };
        let (settled_before, mut written) = (self.settled, Vec::new());
        for effect in effects {
            match effect {
                Effect::Say { message, .. } => written.push(write_bytes(message.state_frame().unwrap())),
                Effect::Done(_) => self.settled += 1,
                other => return Err(format!("the frame causes {other:?}")),
            }
        }
        compare("the confirmations", &written.into(), &list(&step["out"]).into())?;
        let settled = step["n"].as_u64().unwrap_or_default().max(settled_before);
        compare("the settled inputs", &self.settled.into(), &settled.into())?;
        let pace = step["pace"].as_f64().unwrap_or(1.0);
        compare("the pace", &self.copy.pace().into(), &pace.into())?;
        let Some(state) = step.get("state") else { return Ok(()) };
        compare("the time", &self.copy.time_ms().into(), &step["at"])?;
        compare("the events", &self.events().into(), &list(&step["events"]).into())?;
        let got = self.copy.value();
        match is_same(&got, state) {
            true => Ok(()),
            false => compare("the state", &got, state),
        }
    }

    fn events(&mut self) -> Vec<Value> {
        let Some((table, events)) = &mut self.listens else {
            return Vec::new();
        };
        let events = *events.get_or_insert_with(|| self.copy.subscribe(table).unwrap());
        let keys = |parents: Vec<Key>, key| {
            Value::from_iter(parents.into_iter().chain([key]).map(|key| match key {
                Key::Int(key) => json!(key),
                Key::Text(key) => json!(*key),
            }))
        };
        let events = std::iter::from_fn(|| self.copy.next_event(events)).map(|event| match event {
            RowEvent::Add { key, parents, row } => json!(["add", keys(parents, key), row]),
            RowEvent::Remove { key, parents, row } => json!(["remove", keys(parents, key), row]),
            RowEvent::Change {
                key,
                parents,
                row,
                before,
            } => json!(["change", keys(parents, key), row, before]),
        });
        events.collect()
    }
}

/// Compares a value of the state copy with a transcript's. The copy has bytes as lists of numbers, and null for an absent value.
fn is_same(got: &Value, expected: &Value) -> bool {
    if let Some(bytes) = bytes_of(expected) {
        return *got == json!(bytes);
    }
    match (got, expected) {
        (Value::Number(one), Value::Number(other)) if one.is_f64() || other.is_f64() => {
            let (one, other) = (one.as_f64().unwrap(), other.as_f64().unwrap());
            (one - other).abs() <= 1e-6 * other.abs()
        }
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| is_same(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            let mut names = one.keys().chain(other.keys());
            names.all(|name| is_same(&got[name], &expected[name]))
        }
        _ => got == expected,
    }
}
