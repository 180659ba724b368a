//! A seeded simulation of one client and one match, with every fault that can occur between them. `ROOKERY_SEED=17` runs one seed, and
//! `ROOKERY_SIM_SEEDS=2000` runs that many.

use std::collections::{BTreeMap, VecDeque};

use rookery_client::Payload;
use rookery_client::machine::{CallId, Effect, Input, MatchEvent, Message, Places, SeatId, Session, SocketId, Time};
use rookery_features::scaled;
use serde_json::{Value, json};

use super::model_server::ModelServer;

const SEEDS: u64 = 400;
const STEPS: usize = 400;

struct World {
    now: Time,
    server: ModelServer,
    client: Session,
    random: u32,
    socket: SocketId,
    /// The messages in flight to the server.
    up: VecDeque<Value>,
    calls: u64,
    seat: Option<SeatId>,
    sent: u64,
    published: u64,
    /// How many times the match was restored from a save, which undoes the inputs applied since that save.
    restores: usize,
    heard: Vec<u64>,
    may_gap: bool,
    resets: u64,
    overflows: u64,
    values: BTreeMap<String, u64>,
    settled: BTreeMap<CallId, String>,
    /// The inputs by the calls that sent them.
    asked: BTreeMap<CallId, u64>,
}

impl World {
    fn new(seed: u64) -> Self {
        let places = Places::new("http://one.test").unwrap();
        let mut server = ModelServer::default();
        server.resumes = true;
        let mut world = Self {
            now: 0,
            server,
            client: Session::new(places, seed as u32),
            random: (seed as u32).wrapping_mul(2_654_435_761),
            socket: SocketId(0),
            up: VecDeque::new(),
            calls: 0,
            seat: None,
            sent: 0,
            published: 0,
            restores: 0,
            heard: Vec::new(),
            may_gap: true,
            resets: 0,
            overflows: 0,
            values: BTreeMap::new(),
            settled: BTreeMap::new(),
            asked: BTreeMap::new(),
        };
        world.step(Input::Token(Some("t".into())));
        world.step(Input::Start);
        let call = world.call();
        let message = Message::try_from(json!({"type": "match.quick", "module": "m"})).unwrap();
        world.step(Input::Request { call, message });
        world
    }

    fn below(&mut self, limit: u32) -> u32 {
        self.random = self.random.wrapping_mul(1_103_515_245).wrapping_add(12345);
        (self.random >> 8) % limit
    }

    fn chance(&mut self, one_in: u32) -> bool {
        self.below(one_in) == 0
    }

    fn call(&mut self) -> CallId {
        self.calls += 1;
        CallId(self.calls)
    }

    fn step(&mut self, input: Input) {
        for effect in self.client.step(self.now, input) {
            self.perform(effect);
        }
    }

    fn perform(&mut self, effect: Effect) {
        match effect {
            Effect::Connect { socket, .. } => {
                self.socket = socket;
                self.up.clear();
                self.server.connect(socket);
                self.step(Input::Connected(socket));
            }
            Effect::Say { socket, message } if socket == self.socket => self.up.push_back(message.into()),
            Effect::Say { .. } => {}
            Effect::Close => self.server.cut(),
            Effect::Answered { call, .. } | Effect::Done(call) => self.settle(call, "done"),
            Effect::Joined { call, seat, .. } => {
                self.seat = Some(seat);
                self.settle(call, "done");
            }
            Effect::Refused { call, error } => self.settle(call, error.code.as_str()),
            Effect::Match { event, .. } => self.hear(event),
            Effect::Link { .. } | Effect::Push(_) | Effect::Renew => {}
        }
    }

    fn settle(&mut self, call: CallId, how: &str) {
        let before = self.settled.insert(call, how.to_owned());
        assert_eq!(before, None, "{call:?} is settled twice");
    }

    fn hear(&mut self, event: MatchEvent) {
        let number = |data: Payload| data.json().as_u64().expect("the match says numbers");
        match event {
            MatchEvent::Data { data, .. } => {
                let said = number(data);
                let last = self.heard.last().copied().unwrap_or_default();
                assert!(said > last, "{said} came after {last}");
                assert!(
                    said == last + 1 || self.may_gap,
                    "what came between {last} and {said} is missing, and no reset was told"
                );
                self.heard.push(said);
                self.may_gap = false;
            }
            MatchEvent::Reset { .. } => {
                self.resets += 1;
                self.may_gap = true;
                self.values.clear();
            }
            MatchEvent::Value { key, value: None, .. } => drop(self.values.remove(&key)),
            MatchEvent::Value {
                key,
                value: Some(value),
                ..
            } => {
                let value = number(value);
                let before = self.values.get(&key).copied().unwrap_or_default();
                assert!(value >= before, "{key} went back from {before} to {value}");
                self.values.insert(key, value);
            }
            MatchEvent::Over(why) => panic!("the match is not over: {why:?}"),
            MatchEvent::Seated(_) | MatchEvent::Players(_) | MatchEvent::Waiting(_) | MatchEvent::Moved(_) => {}
        }
    }

    fn send(&mut self) {
        if let Some(seat) = self.seat {
            self.sent += 1;
            let (call, data) = (self.call(), Value::from(self.sent).into());
            self.asked.insert(call, self.sent);
            self.step(Input::Send { seat, call, data });
        }
    }

    /// Breaks the connection, and loses all messages in flight. The client is notified at once, unless `is_half_open`, in which case it
    /// must detect that itself.
    fn cut(&mut self, is_half_open: bool) {
        self.server.cut();
        self.up.clear();
        if !is_half_open {
            let (socket, code, reason) = (self.socket, 1006, String::new());
            self.step(Input::Closed { socket, code, reason });
        }
    }

    /// Simulates an application that does not read its events, so that the driver drops them.
    fn overflow(&mut self) {
        if let Some(seat) = self.seat {
            self.overflows += 1;
            self.step(Input::Overflow(seat));
        }
    }

    fn deliver(&mut self, is_over_rate: bool) -> bool {
        let up = self.up.pop_front();
        if let Some(message) = &up {
            self.server.hear(self.socket, message, is_over_rate);
        }
        let down = self.server.down.pop_front();
        let is_something = up.is_some() || down.is_some();
        if let Some(message) = down {
            self.step(Input::Heard(self.socket, Message::try_from(message).unwrap()));
        }
        is_something
    }

    fn pass(&mut self, ms: u32) {
        let until = self.now + Time::from(ms);
        let mut wakes = 0;
        while let Some(at) = self.client.next_wake().filter(|at| *at <= until) {
            self.now = self.now.max(at);
            self.step(Input::Wake);
            wakes += 1;
            assert!(wakes < 1000, "the client wakes up again and again");
        }
        self.now = until;
    }

    /// Runs without faults for `rounds` of 100 ms. That is shorter than the timeout after which the client resends unanswered inputs
    /// anyway.
    fn heal(&mut self, rounds: usize) {
        self.step(Input::Hint);
        for _ in 0..rounds {
            while self.deliver(false) {}
            self.pass(100);
        }
    }

    fn disturb(&mut self) {
        match self.below(15) {
            0 => {
                let is_half_open = self.chance(3);
                self.cut(is_half_open);
            }
            1 => {
                self.server.resumes = self.chance(2);
                self.server.honours_since = self.chance(2);
                self.server.repeats = self.below(3) as usize;
            }
            2 => self.server.forget(),
            3 => self.server.save(),
            4 if self.chance(4) => {
                self.restores += 1;
                self.server.restore();
            }
            4 => {}
            5 => {
                let ms = self.below(4000);
                self.pass(ms);
            }
            6 | 7 => {
                let key = format!("k{}", self.below(4));
                self.published += 1;
                let value = (!self.chance(4)).then_some(self.published);
                self.server.publish(key, value);
            }
            8 | 9 => self.server.say(),
            10 if self.chance(4) => self.overflow(),
            _ => self.send(),
        }
    }

    fn play(&mut self) {
        for _ in 0..STEPS {
            self.disturb();
            for _ in 0..self.below(6) {
                let is_over_rate = self.chance(40);
                self.deliver(is_over_rate);
            }
            let ms = self.below(40);
            self.pass(ms);
        }
        self.heal(80);
        self.server.say();
        self.heal(5);
    }

    fn check(&self) {
        let applied = &self.server.state.applied;
        assert!(
            applied.is_sorted_by(|a, b| a < b),
            "an input was applied twice or late: {applied:?}"
        );
        for (call, input) in &self.asked {
            let settled = self.settled.get(call).map(String::as_str);
            assert_eq!(settled, Some("done"), "input {input}");
            // What came after the last save is forgotten when a match's node dies.
            assert!(
                self.restores > 0 || applied.contains(input),
                "input {input} was not applied"
            );
        }
        let published = self
            .server
            .state
            .values
            .iter()
            .map(|(key, (_, data))| (key.clone(), *data));
        assert_eq!(self.values, published.collect());
        assert!(!self.heard.is_empty());
    }
}

#[test]
fn whatever_happens_to_the_connection_outputs_come_in_order_and_once_and_inputs_are_applied_in_order_and_once() {
    let number = |name| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let seeds = match number("ROOKERY_SEED") {
        Some(seed) => seed..seed + 1,
        None => 1..number("ROOKERY_SIM_SEEDS").unwrap_or(scaled(100, SEEDS)) + 1,
    };
    let count = seeds.end - seeds.start;
    let (mut resets, mut heard, mut applied, mut overflows) = (0, 0, 0, 0);
    for seed in seeds {
        let played = std::panic::catch_unwind(|| {
            let mut world = World::new(seed);
            world.play();
            world.check();
            world
        });
        let world = played.unwrap_or_else(|_| panic!("ROOKERY_SEED={seed} shows it again"));
        resets += world.resets;
        overflows += world.overflows;
        heard += world.heard.len() as u64;
        applied += world.server.state.applied.len() as u64;
    }
    // The disturbances were there, and most of the play went on through them.
    assert!(
        resets > count && overflows > count && heard > 20 * count && applied > 30 * count,
        "{resets} resets, {overflows} overflows, {heard} heard, {applied} applied"
    );
}
