//! Replays the transcripts of what a page draws: a state copy receives the frames, and a predictor runs the rules of
//! `clients/typescript/test/volley.ts`.

use std::collections::{BTreeMap, VecDeque};

use rookery_client::machine::{CallId, StateError, Subscription, SyncedCopy, Ticket};
use rookery_client::machine::{Effect, Input, Joined, Message, Places, Predictor, RowEvent, Session};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::super::conversation::joined;
use super::{bytes_of, compare, list, replay_all, text};

const NAMES: [&str; 4] = ["ships", "shots.by", "crates.holder", "ball"];
const HEARD: [&str; 5] = ["cards", "ships", "ships.marks", "shots", "crates"];

#[derive(Serialize, Deserialize)]
struct Volley {
    ball: Ball,
    ships: BTreeMap<u64, Ship>,
    shots: BTreeMap<String, Shot>,
    crates: BTreeMap<i32, Crate>,
}

#[derive(Serialize, Deserialize)]
struct Ball {
    x: f64,
}

#[derive(Serialize, Deserialize)]
struct Ship {
    x: f64,
    fired: i32,
    marks: BTreeMap<i32, Value>,
}

#[derive(Serialize, Deserialize)]
struct Shot {
    by: u64,
    x: f64,
    life: i32,
}

#[derive(Serialize, Deserialize)]
struct Crate {
    holder: u64,
    x: f64,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Controls {
    dx: f64,
    fire: i32,
    grab: bool,
}

fn act(state: &mut Volley, controls: &Controls, seat: u64) {
    let Some(ship) = state.ships.get_mut(&seat) else { return };
    if controls.fire > 0 {
        ship.fired += 1;
        let (by, x, life) = (seat, ship.x + 0.34, controls.fire);
        (state.shots).insert(format!("{seat}:{}", ship.fired), Shot { by, x, life });
        ship.marks.insert(ship.fired % 2, json!({"n": ship.fired}));
        if ship.fired % 3 == 0 {
            ship.marks.remove(&((ship.fired + 1) % 2));
        }
    }
    ship.x += controls.dx;
    state.ball.x += controls.dx / 3.0;
    let Some(held) = state.crates.get_mut(&1) else { return };
    if controls.grab {
        held.holder = if held.holder == seat { 0 } else { seat };
    }
    if held.holder == seat {
        held.x += controls.dx;
    }
}

fn glide(state: &mut Volley) {
    state.shots.retain(|_, shot| {
        shot.x += 7.71;
        shot.life -= 1;
        shot.life > 0
    });
}

#[test]
fn what_is_drawn_is_what_its_transcripts_say() {
    let steps = replay_all("drawing", Replay::new, Replay::step);
    assert!(steps > 500, "{steps} steps");
}

#[test]
fn a_prediction_of_rows_names_what_the_schema_lacks() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../transcripts/drawing/volley.json");
    let transcripts: Value = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    let mut replay = Replay::new(&transcripts[0]);
    (list(&transcripts[0]["steps"]).iter().take(2)).for_each(|step| replay.step(step).unwrap());
    for (names, why) in [
        (&["cards"][..], "\"cards\" is none"),
        (&["ships.marks"], "\"ships.marks\" is none"),
        (&["shots.x"], "\"shots.x\" is none"),
        (&["shots", "shots.by"], "has two for \"shots\""),
        (&[], "at least one name"),
    ] {
        let error = Predictor::of_rows(&mut replay.copy, names, act, 20).err();
        assert!(
            matches!(&error, Some(StateError::Table(text)) if text.contains(why)),
            "{error:?}"
        );
    }
}

struct Replay {
    slack: f64,
    copy: SyncedCopy,
    page: Option<(Predictor<Volley, Controls>, [Subscription; 5])>,
    /// The predicted inputs that no frame has reflected yet. `shown` counts the inputs before them.
    tickets: VecDeque<Ticket>,
    shown: u64,
}

impl Replay {
    fn new(transcript: &Value) -> Self {
        Self {
            slack: transcript["slack"].as_f64().unwrap(),
            copy: SyncedCopy::new(&seat_in(&transcript["match"], 1)),
            page: None,
            tickets: VecDeque::new(),
            shown: 0,
        }
    }

    fn step(&mut self, step: &Value) -> Result<(), String> {
        let now = step["at"].as_u64().unwrap();
        if let Some(frame) = bytes_of(&step["in"]) {
            let n = step["n"].as_u64().unwrap();
            let count = n - std::mem::replace(&mut self.shown, n);
            let shown = Vec::from_iter(self.tickets.drain(..count as usize));
            return self.copy.apply(now, &frame, &shown).map_err(|error| error.to_string());
        }
        let Some(seat) = step["seat"].as_u64() else {
            return self.draw(now as f64, step);
        };
        self.tickets.drain(..).for_each(|ticket| self.copy.drop_ticket(ticket));
        self.shown = 0;
        self.copy.sit(&seat_in(&step["moved"], seat));
        Ok(())
    }

    fn draw(&mut self, now: f64, step: &Value) -> Result<(), String> {
        let copy = &mut self.copy;
        let (me, subscriptions) = self.page.get_or_insert_with(|| {
            let mut me = Predictor::of_rows(copy, &NAMES, act, 20).unwrap();
            me.set_tick(glide);
            (me, HEARD.map(|name| copy.subscribe_shown(name).unwrap()))
        });
        me.look(copy);
        let advanced = me.advance(now, |_| {
            Ok(step.get("input").map(|input| {
                let ticket = copy.open_ticket();
                self.tickets.push_back(ticket);
                (Controls::deserialize(input).unwrap(), ticket)
            }))
        });
        advanced.map_err(|error| error.to_string())?;
        me.show(copy);
        let scene = copy.at(now);
        let mut events = Vec::new();
        for (name, subscription) in HEARD.into_iter().zip(*subscriptions) {
            events.extend(std::iter::from_fn(|| copy.next_event(subscription)).filter_map(|event| told(name, event)));
        }
        events.sort();
        compare("the events", &events.into(), &list(&step["events"]).into())?;
        compare("the mispredictions", &me.mispredictions().into(), &step["wrong"])?;
        let mut places = json!({"ball": scene["ball"]["x"]});
        for name in ["ships", "shots", "crates"] {
            for (key, row) in scene[name].as_object().unwrap() {
                let id = format!("{name} {key}");
                places[&id] = row["x"].clone();
            }
        }
        for (id, x) in places.as_object_mut().unwrap() {
            let expected = &step["shown"][id];
            if (expected.as_f64()).is_some_and(|expected| (expected - x.as_f64().unwrap()).abs() <= self.slack) {
                x.clone_from(expected);
            }
        }
        compare("the places", &places, &step["shown"])
    }
}

/// Formats a row event as transcripts record it. `None` for an event that they do not record.
fn told(name: &str, event: RowEvent<Value>) -> Option<String> {
    let (sign, key, parents, row) = match event {
        RowEvent::Add { key, parents, row } => ('+', key, parents, row),
        RowEvent::Remove { key, parents, row } => ('-', key, parents, row),
        RowEvent::Change { key, parents, row, .. } => (name == "ships.marks").then_some(('~', key, parents, row))?,
    };
    let last = if name == "cards" {
        row.to_string()
    } else {
        key.to_string()
    };
    let words = [name.to_owned()]
        .into_iter()
        .chain(parents.iter().map(ToString::to_string));
    Some(format!("{sign}{} {last}", Vec::from_iter(words).join(" ")))
}

/// Returns the `Joined` that a session produces for this seat in the match `target`.
fn seat_in(target: &Value, seat: u64) -> Joined {
    let mut session = Session::new(Places::new("http://one.test").unwrap(), 1);
    session.step(0, Input::Start);
    let socket = session.socket();
    let heard = |message: Value| Input::Heard(socket, message.try_into().unwrap());
    session.step(0, Input::Connected(socket));
    session.step(0, heard(json!({"type": "session.opened", "id": -1})));
    let (call, message) = (CallId(0), Message::new("match.join").with_text("match", text(target)));
    session.step(0, Input::Request { call, message });
    let answer = joined(json!({"id": -2, "match": target, "seat": seat, "tick_hz": 20}));
    match session.step(0, heard(answer)).pop() {
        Some(Effect::Joined { joined, .. }) => joined,
        other => panic!("the session has no seat: {other:?}"),
    }
}
