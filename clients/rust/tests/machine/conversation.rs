//! A harness in which the test plays the server of a session: it sends any messages, and inspects what the client does in response.

use std::collections::BTreeMap;

use rookery_client::machine::{
    CallId, Effect, Input, LinkState, MatchEvent, Message, Over, Places, SeatId, Session, SocketId, Time,
};
use serde_json::{Value, json};

pub(super) fn joined(changes: Value) -> Value {
    let usual = json!({
        "type": "match.joined", "match": "m", "module": "x", "seat": 1, "seq": 10, "n": 0, "at": 0, "players": [], "codec": "json",
        "tick_hz": 0,
    });
    changed(usual, changes)
}

/// Returns the fields of a `session.opened` that resumes the session with its seat in match `m`.
pub(super) fn held(seq: u64, n: u64) -> Value {
    json!({"resumed": true, "matches": [{"match": "m", "seat": 1, "seq": seq, "n": n, "codec": "json"}]})
}

pub(super) fn changed(mut fields: Value, changes: Value) -> Value {
    let (Value::Object(all), Value::Object(changes)) = (&mut fields, changes) else {
        panic!("fields are objects")
    };
    all.extend(changes);
    fields
}

pub(super) struct Conversation {
    pub(super) now: Time,
    pub(super) socket: SocketId,
    pub(super) url: String,
    /// The messages that the client sent on the current connection, and that the test has not consumed yet.
    pub(super) said: Vec<Value>,
    /// The outcome of each of the application's calls that has settled.
    pub(super) results: BTreeMap<CallId, String>,
    /// Short descriptions of the events that the application has received.
    pub(super) heard: Vec<String>,
    pub(super) renewals: usize,
    pub(super) seat: SeatId,
    pub(super) session: Session,
    calls: u64,
}

impl Conversation {
    pub(super) fn new(nodes: &[&str]) -> Self {
        let mut places = Places::new("http://one.test").unwrap();
        places.learn(&nodes.iter().map(|node| (*node).to_owned()).collect::<Vec<_>>(), 0.0);
        let mut talk = Self {
            now: 1000,
            socket: SocketId(0),
            url: String::new(),
            said: Vec::new(),
            results: BTreeMap::new(),
            heard: Vec::new(),
            renewals: 0,
            seat: SeatId(0),
            session: Session::new(places, 1),
            calls: 0,
        };
        talk.step(Input::Token(Some("old".into())));
        talk.step(Input::Start);
        talk
    }

    /// A session that is open.
    pub(super) fn opened() -> Self {
        let mut talk = Self::new(&["http://one.test"]);
        talk.open(json!({}));
        talk
    }

    /// A session that is open and sits in match `m`.
    pub(super) fn seated() -> Self {
        let mut talk = Self::opened();
        talk.ask(json!({"type": "match.join", "match": "m"}));
        talk.answer("match.join", joined(json!({})));
        talk
    }

    pub(super) fn step(&mut self, input: Input) {
        for effect in self.session.step(self.now, input) {
            self.note(effect);
        }
    }

    /// Connects the socket, and answers the client's `session.open`. Returns that request.
    pub(super) fn open(&mut self, opened: Value) -> Value {
        self.step(Input::Connected(self.socket));
        let usual = json!({
            "type": "session.opened", "session": "s", "player": "p", "node": "n", "nodes": [], "resume_token": "r", "resumed": false,
            "matches": [], "gone": [], "grace_ms": 15000, "heartbeat_ms": 15000,
        });
        self.answer("session.open", changed(usual, opened))
    }

    /// Answers the oldest request of this type, and returns it.
    pub(super) fn answer(&mut self, kind: &str, mut answer: Value) -> Value {
        let index = self.said.iter().position(|message| message["type"] == kind);
        let index = index.unwrap_or_else(|| panic!("the client did not ask for {kind}, but {:?}", self.said));
        let asked = self.said.remove(index);
        answer["id"] = asked["id"].clone();
        self.push(answer);
        asked
    }

    pub(super) fn refuse(&mut self, kind: &str, code: &str, details: Value) -> Value {
        let error = json!({"type": "error", "code": code, "message": code, "details": details});
        self.answer(kind, error)
    }

    pub(super) fn push(&mut self, message: Value) {
        self.step(Input::Heard(self.socket, Message::try_from(message).unwrap()));
    }

    fn call(&mut self) -> CallId {
        self.calls += 1;
        CallId(self.calls)
    }

    pub(super) fn ask(&mut self, message: Value) -> CallId {
        let call = self.call();
        let message = Message::try_from(message).unwrap();
        self.step(Input::Request { call, message });
        call
    }

    pub(super) fn send(&mut self, data: &str) -> CallId {
        let (seat, call, data) = (self.seat, self.call(), serde_json::Value::from(data).into());
        self.step(Input::Send { seat, call, data });
        call
    }

    pub(super) fn leave(&mut self) -> CallId {
        let (seat, call) = (self.seat, self.call());
        self.step(Input::Leave { seat, call });
        call
    }

    pub(super) fn result(&self, call: CallId) -> Option<&str> {
        self.results.get(&call).map(String::as_str)
    }

    pub(super) fn last_heard(&self) -> &str {
        self.heard.last().map_or("", String::as_str)
    }

    /// The inputs that the client sent, as `n:data`.
    pub(super) fn inputs(&self) -> Vec<String> {
        let inputs = self.said.iter().filter(|message| message["type"] == "match.send");
        let short = |input: &Value| format!("{}:{}", input["n"], input["data"].as_str().unwrap());
        inputs.map(short).collect()
    }

    /// Closes the connection, and waits until the client opens the next socket.
    pub(super) fn cut(&mut self) {
        self.cut_with(1006, "");
    }

    pub(super) fn cut_with(&mut self, code: u16, reason: &str) {
        let (socket, reason) = (self.socket, reason.to_owned());
        self.step(Input::Closed { socket, code, reason });
        self.reconnect();
    }

    pub(super) fn reconnect(&mut self) {
        let before = self.socket;
        self.pass_until(20_000, |talk| talk.socket != before);
    }

    pub(super) fn pass(&mut self, ms: Time) {
        self.pass_until(ms, |_| false);
    }

    /// Advances time by `ms` or until `is_enough` holds, and wakes the client at the times that it asks for.
    fn pass_until(&mut self, ms: Time, is_enough: impl Fn(&Self) -> bool) {
        let until = self.now + ms;
        let mut wakes = 0;
        while !is_enough(self) {
            let Some(wake_at) = self.session.next_wake().filter(|at| *at <= until) else {
                self.now = until;
                return;
            };
            self.now = self.now.max(wake_at);
            self.step(Input::Wake);
            wakes += 1;
            assert!(wakes < 1000, "the client wakes up again and again");
        }
    }

    fn note(&mut self, effect: Effect) {
        match effect {
            Effect::Connect { socket, url } => {
                (self.socket, self.url) = (socket, url);
                self.said.clear();
            }
            Effect::Say { message, .. } => self.said.push(message.into()),
            Effect::Close => {}
            Effect::Renew => self.renewals += 1,
            Effect::Answered { call, .. } | Effect::Done(call) => self.settle(call, "done"),
            Effect::Joined { call, seat, .. } => {
                self.seat = seat;
                self.settle(call, "done");
            }
            Effect::Refused { call, error } => self.settle(call, error.code.as_str()),
            Effect::Link { state, .. } => self.heard.push(
                match state {
                    LinkState::Online => "online",
                    LinkState::Retrying => "retrying",
                    LinkState::Offline => "offline",
                }
                .into(),
            ),
            Effect::Push(message) => self.heard.push(message.kind),
            Effect::Match { event, .. } => self.heard.push(in_short(event)),
        }
    }

    fn settle(&mut self, call: CallId, how: &str) {
        let before = self.results.insert(call, how.to_owned());
        assert_eq!(before, None, "{call:?} is settled twice");
    }
}

fn in_short(event: MatchEvent) -> String {
    match event {
        MatchEvent::Seated(_) => "seated".into(),
        MatchEvent::Data { data, .. } => format!("data {}", data.json()),
        MatchEvent::Value { key, value: None, .. } => format!("value {key} removed"),
        MatchEvent::Value {
            key,
            value: Some(value),
            ..
        } => format!("value {key}: {}", value.json()),
        MatchEvent::Players(_) => "players".into(),
        MatchEvent::Waiting(Some(why)) => format!("waiting: {why}"),
        MatchEvent::Waiting(None) => "goes on".into(),
        MatchEvent::Reset { .. } => "reset".into(),
        MatchEvent::Moved(_) => "moved".into(),
        MatchEvent::Over(Over::Ended(result)) => format!("ended: {}", result.json()),
        MatchEvent::Over(Over::Failed(reason)) => format!("failed: {reason}"),
        MatchEvent::Over(Over::Kicked(reason)) => format!("kicked: {reason}"),
        MatchEvent::Over(Over::Refused(error)) => format!("refused: {}", error.code),
        MatchEvent::Over(Over::Lost) => "lost".into(),
        MatchEvent::Over(Over::Replaced) => "replaced".into(),
        MatchEvent::Over(Over::Left) => "left".into(),
    }
}
