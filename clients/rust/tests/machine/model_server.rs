//! A small model of the server's side of one match, for one player: outputs with `seq`, inputs with `n`, published values, and a session
//! that can be opened on any connection. It follows docs/reference/protocol.md and can do what a cluster does: answer as the first release
//! or as one that resumes sessions, forget old outputs, refuse inputs for their rate, and restart from a save.

use std::collections::{BTreeMap, VecDeque};

use rookery_client::machine::SocketId;
use serde_json::{Value, json};

pub(super) const MATCH: &str = "01m3250v00000000000000000a";

#[derive(Clone)]
struct Output {
    seq: u64,
    key: Option<String>,
    data: Option<u64>,
}

/// The saved state from which a restored match continues.
#[derive(Clone, Default)]
pub(super) struct Save {
    /// The data of every input that the match has applied, in order, without those that a restore has undone.
    pub(super) applied: Vec<u64>,
    /// The published values with their `seq`.
    pub(super) values: BTreeMap<String, (u64, u64)>,
    n: u64,
}

#[derive(Default)]
pub(super) struct ModelServer {
    pub(super) state: Save,
    /// Whether a resumed session keeps its matches. If not, the client is told to join them again.
    pub(super) resumes: bool,
    /// Whether a client that joins again gets the outputs that it missed.
    pub(super) honours_since: bool,
    /// How many outputs that the client already has are sent again when it resumes.
    pub(super) repeats: usize,
    /// The messages in flight to the client on the current connection.
    pub(super) down: VecDeque<Value>,
    outputs: Vec<Output>,
    seq: u64,
    said: u64,
    saved: Save,
    connection: Option<SocketId>,
    is_seated: bool,
    asks_from: Option<u64>,
}

impl ModelServer {
    /// Switches to the client's new connection. Messages in flight on the old one are lost.
    pub(super) fn connect(&mut self, connection: SocketId) {
        self.cut();
        self.connection = Some(connection);
        self.asks_from = None;
    }

    pub(super) fn cut(&mut self) {
        self.connection = None;
        self.is_seated = false;
        self.down.clear();
    }

    /// Makes the match send the player a message. The messages are the numbers 1, 2, 3, …, so that a gap is visible.
    pub(super) fn say(&mut self) {
        self.said += 1;
        // Some outputs between are for others.
        self.seq += 1 + self.said % 3;
        self.output(None, Some(self.said));
    }

    pub(super) fn publish(&mut self, key: String, data: Option<u64>) {
        self.seq += 1;
        match data {
            Some(data) => drop(self.state.values.insert(key.clone(), (self.seq, data))),
            None => drop(self.state.values.remove(&key)),
        }
        self.output(Some(key), data);
    }

    pub(super) fn save(&mut self) {
        self.saved = self.state.clone();
    }

    /// Simulates the death of the match's node: the match continues from its last save.
    pub(super) fn restore(&mut self) {
        self.state = self.saved.clone();
        self.outputs.clear();
        self.seq += 1 << 40;
        self.asks_from = None;
        if self.is_seated {
            self.reset();
        }
    }

    /// Drops all but the newest outputs from the match's resend buffer.
    pub(super) fn forget(&mut self) {
        let old = self.outputs.len().saturating_sub(2);
        self.outputs.drain(..old);
    }

    pub(super) fn hear(&mut self, connection: SocketId, message: &Value, is_over_rate: bool) {
        if self.connection != Some(connection) {
            return;
        }
        match message["type"].as_str().unwrap() {
            "session.open" => self.open(message),
            "session.ping" => self.answer(message, json!({"type": "session.pong", "now": 0})),
            "match.join" | "match.quick" => self.join(message),
            "match.send" => self.input(message, is_over_rate),
            kind => panic!("the model has no {kind}"),
        }
    }

    fn open(&mut self, message: &Value) {
        let since = message["resume"]["matches"][MATCH].as_u64();
        let mut opened = json!({
            "type": "session.opened", "session": "s", "player": "p", "node": "n", "nodes": [], "resume_token": "r", "grace_ms": 15000,
            "heartbeat_ms": 15000, "resumed": false, "matches": [], "gone": [],
        });
        match since {
            None => self.answer(message, opened),
            Some(_) if !self.resumes => {
                opened["gone"] = json!([{"match": MATCH, "why": "join_again"}]);
                self.answer(message, opened);
            }
            Some(since) => {
                opened["resumed"] = true.into();
                opened["matches"] =
                    json!([{"match": MATCH, "seat": 1, "seq": since, "n": self.state.n, "codec": "json"}]);
                self.answer(message, opened);
                self.is_seated = true;
                self.catch_up(since);
            }
        }
    }

    /// Sends the outputs that the client missed, and then the current published values. Sends a reset instead if some outputs are no longer
    /// kept.
    fn catch_up(&mut self, since: u64) {
        if !self.has(since) {
            return self.reset();
        }
        // Of published values only the current ones come, so a removed key shows by its absence.
        let said: Vec<Output> = self
            .outputs
            .iter()
            .filter(|output| output.key.is_none())
            .cloned()
            .collect();
        let missed = said.iter().filter(|output| output.seq > since).count();
        for output in &said[said.len().saturating_sub(missed + self.repeats)..] {
            self.push(output);
        }
        self.push_values();
    }

    fn has(&self, since: u64) -> bool {
        self.outputs.first().map_or(self.seq + 1, |output| output.seq) <= since + 1
    }

    fn join(&mut self, message: &Value) {
        self.is_seated = true;
        let since = message["since"].as_u64().filter(|_| self.honours_since);
        let seq = since.filter(|since| self.has(*since)).unwrap_or(self.seq);
        let joined = json!({
            "type": "match.joined", "match": MATCH, "module": "m", "seat": 1, "seq": seq, "n": self.state.n, "at": 0, "players": [],
            "codec": "json", "tick_hz": 0,
        });
        self.answer(message, joined);
        match since {
            None => self.push_values(),
            Some(since) => self.catch_up(since),
        }
    }

    fn input(&mut self, message: &Value, is_over_rate: bool) {
        let error =
            |code: &str, details: Value| json!({"type": "error", "code": code, "message": code, "details": details});
        let (n, due) = (message["n"].as_u64().unwrap(), self.state.n + 1);
        if !self.is_seated {
            return self.answer(message, error("match.not_joined", json!({})));
        }
        if is_over_rate {
            self.asks_from.get_or_insert(due);
            return self.answer(message, error("rate_limited", json!({"retry_ms": 50})));
        }
        if n > due {
            self.answer(message, error("unavailable", json!({"n": due})));
            if self.asks_from.is_none() {
                self.down
                    .push_back(json!({"type": "match.resend", "match": MATCH, "n": due}));
            }
            self.asks_from = Some(due);
            return;
        }
        if n == due {
            self.asks_from = None;
            self.state.n = n;
            self.state.applied.push(message["data"].as_u64().unwrap());
            self.answer(message, json!({"type": "match.applied", "match": MATCH, "n": n}));
            let ack = json!({"type": "match.ack", "match": MATCH, "n": n, "seq": self.seq});
            return self.down.push_back(ack);
        }
        self.answer(message, json!({"type": "match.applied", "match": MATCH, "n": n}));
    }

    fn reset(&mut self) {
        self.outputs.clear();
        self.down
            .push_back(json!({"type": "match.reset", "match": MATCH, "seq": self.seq, "n": self.state.n}));
        self.push_values();
    }

    fn push_values(&mut self) {
        for (key, (seq, data)) in self.state.values.clone() {
            let (key, data) = (Some(key), Some(data));
            self.push(&Output { seq, key, data });
        }
    }

    fn output(&mut self, key: Option<String>, data: Option<u64>) {
        let output = Output {
            seq: self.seq,
            key,
            data,
        };
        if self.is_seated {
            self.push(&output);
        }
        self.outputs.push(output);
    }

    fn push(&mut self, output: &Output) {
        let mut push = json!({"type": "match.data", "match": MATCH, "seq": output.seq, "at": 0});
        if let Some(key) = &output.key {
            push["key"] = key.as_str().into();
        }
        match output.data {
            Some(data) => push["data"] = data.into(),
            None => push["removed"] = true.into(),
        }
        self.down.push_back(push);
    }

    fn answer(&mut self, request: &Value, mut answer: Value) {
        answer["id"] = request["id"].clone();
        self.down.push_back(answer);
    }
}
