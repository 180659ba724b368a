//! A mock node with one synced match and one client, for `synced.rs`. Its rows and frames are those of the real `Replica` and `Viewer`.

use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_client::machine::{Message, Time};
use rookery_state::wire::{self, ClientFrame};
use rookery_state::{Puts, Replica, Schema, Sight, Viewer};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub(super) const TICK_MS: Time = 50;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Car {
    pub(super) x: f64,
    pub(super) speed: f64,
    pub(super) hp: i32,
    pub(super) hand: Vec<i32>,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Push {
    pub(super) id: u64,
    pub(super) force: f64,
}

pub(super) fn drive(car: &mut Car, push: &Push) {
    car.speed = car.speed * 0.9 + push.force * 0.37;
    car.x += car.speed / 3.0;
}

pub(super) enum Down {
    Message(Value),
    /// A frame, and what the seat sees after it.
    Frame(Vec<u8>, Option<Value>),
}

pub(super) struct Node {
    pub(super) cars: BTreeMap<u32, Car>,
    pub(super) seat: u32,
    pub(super) replica: Replica,
    pub(super) out: Vec<Down>,
    /// The ids of the inputs that were applied. `compact` has the ids of those that came in compact frames, with their times.
    pub(super) applied: Vec<u64>,
    pub(super) compact: Vec<(u64, Option<u64>)>,
    /// The most frames that the client had received and not confirmed.
    pub(super) unconfirmed_max: u64,
    pub(super) is_stalled: bool,
    /// Whether the next compact input is dropped silently, as by a rate limit.
    pub(super) drops_next: bool,
    /// The cars that the next tick sends as new rows, replacing those with the same key.
    pub(super) renewed: Vec<i32>,
    zone: u64,
    /// Whether the match uses the second version of the schema, which has one more field.
    is_upgraded: bool,
    n: u64,
    at_ms: u64,
    channel: u64,
    confirmed: u64,
    gateway: Option<Replica>,
    viewer: Option<Viewer>,
}

fn schema(is_upgraded: bool) -> Arc<Schema> {
    let mut fields = vec![
        json!({"path": ["x"], "type": "fixed", "scale": 16, "smooth": true, "jump": 100}),
        json!({"path": ["speed"], "type": "fixed", "scale": 256}),
        json!({"path": ["hp"], "type": "int"}),
    ];
    fields.extend(is_upgraded.then(|| json!({"path": ["fuel"], "type": "int"})));
    let tables = json!({"tables": [
        {"key": "none", "fields": []},
        {"parent": 0, "path": ["cars"], "key": "seat", "history": 1000, "fields": fields},
        {"parent": 1, "path": ["hand"], "key": "index", "see": {"owner": {"table": 1}}, "fields": [{"path": [], "type": "int"}]},
    ]});
    Arc::new(Schema::parse(&tables.to_string()).unwrap())
}

impl Node {
    pub(super) fn new() -> Self {
        Self {
            cars: [(1, Car::default())].into(),
            seat: 1,
            replica: Replica::new(schema(false)),
            out: Vec::new(),
            applied: Vec::new(),
            compact: Vec::new(),
            unconfirmed_max: 0,
            is_stalled: false,
            drops_next: false,
            renewed: Vec::new(),
            zone: 1,
            is_upgraded: false,
            n: 0,
            at_ms: 0,
            channel: 0,
            confirmed: 0,
            gateway: None,
            viewer: None,
        }
    }

    fn id(&self) -> String {
        format!("{:026}", self.zone)
    }

    fn seated(&self, kind: &str) -> Value {
        json!({
            "type": kind, "match": self.id(), "module": "race", "seat": self.seat, "seq": 0, "n": self.n, "codec": "json", "tick_hz": 20,
            "synced": true,
        })
    }

    fn announce(&mut self) {
        self.channel = (self.channel + 1) % 3;
        let frame = wire::schema_frame(self.channel, &self.id(), self.replica.schema().text());
        self.out.push(Down::Frame(frame, None));
        self.viewer = Some(Viewer::new(self.seat, self.channel));
    }

    pub(super) fn cut(&mut self) {
        self.viewer = None;
        self.out.clear();
    }

    pub(super) fn upgrade(&mut self) {
        self.is_upgraded ^= true;
        self.replica = Replica::new(schema(self.is_upgraded));
        if self.viewer.is_some() {
            self.announce();
        }
    }

    /// Moves the player, who must be connected, to a new match with the same cars.
    pub(super) fn transfer(&mut self) {
        let from = self.id();
        (self.zone, self.seat, self.n, self.at_ms) = (self.zone + 1, 3 - self.seat, 0, 0);
        self.replica = Replica::new(schema(self.is_upgraded));
        self.cars.entry(self.seat).or_default();
        let mut moved = self.seated("match.moved");
        (moved["match"], moved["to"]) = (from.into(), self.id().into());
        self.out.push(Down::Message(moved));
        self.announce();
    }

    /// Forgets the player's seat. Their next join gets another, with a new car.
    pub(super) fn reseat(&mut self) {
        (self.seat, self.n, self.viewer) = (self.seat + 1, 0, None);
        self.cars.insert(self.seat, Car::default());
        let kicked = json!({"type": "match.kicked", "match": self.id(), "reason": "restored"});
        self.out.push(Down::Message(kicked));
    }

    pub(super) fn hear(&mut self, message: Message) {
        if let Some(frame) = message.state_frame() {
            return self.hear_frame(ClientFrame::read(frame).unwrap());
        }
        let asked = Value::from(message);
        let is_seating = asked["type"] == "match.join" || asked["resume"].is_object();
        let mut answer = match asked["type"].as_str().unwrap() {
            "session.open" => {
                assert_eq!(asked["state"], 1);
                json!({"type": "session.opened", "resume_token": "r", "resumed": is_seating, "matches": [self.seated("")]})
            }
            "match.join" => self.seated("match.joined"),
            "match.send" if asked["match"] != self.id() => json!({"type": "error", "code": "match.not_joined"}),
            "match.send" if self.apply(asked["n"].as_u64().unwrap(), &asked["data"].to_string()) => {
                json!({"type": "match.applied"})
            }
            "match.send" => json!({"type": "error", "code": "unavailable", "details": {"n": self.n + 1}}),
            _ => json!({"type": "session.pong"}),
        };
        answer["id"] = asked["id"].clone();
        self.out.push(Down::Message(answer));
        if is_seating {
            self.announce();
        }
    }

    fn hear_frame(&mut self, frame: ClientFrame<'_>) {
        if frame.channel != self.channel {
            return;
        }
        self.unconfirmed_max = self.unconfirmed_max.max(frame.received.saturating_sub(self.confirmed));
        self.confirmed = frame.received;
        let Some(input) = frame.input else { return };
        let payload = str::from_utf8(input.payload).unwrap();
        self.compact
            .push((serde_json::from_str::<Push>(payload).unwrap().id, input.seen_ms));
        if !std::mem::take(&mut self.drops_next) {
            self.apply(input.n, payload);
        }
    }

    /// Applies input `n` if it is the next one, or asks for a resend after a gap. Returns whether the input has been applied, now or
    /// earlier.
    fn apply(&mut self, n: u64, payload: &str) -> bool {
        if n > self.n + 1 {
            self.out.push(Down::Message(
                json!({"type": "match.resend", "match": self.id(), "n": self.n + 1}),
            ));
        } else if n == self.n + 1 {
            let (push, car): (Push, _) = (
                serde_json::from_str(payload).unwrap(),
                self.cars.get_mut(&self.seat).unwrap(),
            );
            drive(car, &push);
            (car.x, car.speed) = (
                (car.x * 16.0 + 0.5).floor() / 16.0,
                (car.speed * 256.0 + 0.5).floor() / 256.0,
            );
            self.applied.push(push.id);
            self.n = n;
        }
        n <= self.n
    }

    pub(super) fn tick(&mut self) {
        self.at_ms += TICK_MS;
        let (mut cars, mut hands) = (vec![self.cars.len() as i32], vec![0]);
        for (place, (seat, car)) in (0..).zip(&self.cars) {
            cars.extend([*seat as i32, (car.x * 16.0) as i32, (car.speed * 256.0) as i32, car.hp]);
            cars.extend(self.is_upgraded.then_some(7));
            hands[0] += car.hand.len() as i32;
            hands.extend((0..).zip(&car.hand).flat_map(|(index, card)| [place, index, *card]));
        }
        cars.push(self.renewed.len() as i32);
        cars.append(&mut self.renewed);
        let mut puts = Puts::default();
        for (table, words) in (0..).zip([vec![1], cars, hands]) {
            puts.put(table, words.into_iter().flat_map(i32::to_le_bytes).collect());
        }
        let (mut faults, inputs, seq) = (Vec::new(), [(self.seat, self.n)], self.replica.seq() + 1);
        if let Some(viewer) = self.viewer.as_mut().filter(|_| self.is_stalled) {
            viewer.pause(self.gateway.as_ref().unwrap_or(&self.replica));
        }
        // Frames are made from a gateway's replica, which follows the owner's steps.
        let mut gateway = self.gateway.take().filter(|_| self.replica.seq() > 0);
        let step = self
            .replica
            .commit(&puts, inputs.into_iter(), (seq, self.at_ms), &mut faults);
        assert_eq!(faults, []);
        if let Some((gateway, step)) = gateway.as_mut().zip(step) {
            gateway.follow(&step).unwrap();
        }
        let gateway = gateway.unwrap_or_else(|| Replica::from_snapshot(&self.replica.snapshot()).unwrap());
        let gateway = self.gateway.insert(gateway);
        if let Some(viewer) = self.viewer.as_mut().filter(|_| !self.is_stalled)
            && let Some(frame) = viewer.frame(gateway, &mut Sight::default())
        {
            self.out
                .push(Down::Frame(frame.to_vec(), Some(gateway.view(self.seat))));
        }
    }
}
