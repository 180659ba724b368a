//! Tests synced state on a simulated network: the session, the seat's copy and a predictor, against a node that stalls, drops inputs,
//! changes its schema and transfers the player.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rookery_client::machine::{
    CallId, CompactInput, Effect, Input, MatchEvent, Message, Places, Predictor, RowEvent, SeatId, Session, SocketId,
    StateError, Subscription, SyncedCopy, Ticket, Time,
};
use rookery_client::{Key, Payload};
use serde_json::{Value, json};

use super::synced_node::{Car, Down, Node, Push, TICK_MS, drive};

/// The time between two drawn frames.
const DRAW_MS: Time = 10;

struct Game {
    now: Time,
    chance: u64,
    /// The one-way latency. `jitter_ms` is the most random delay that is added to it.
    latency_ms: Time,
    jitter_ms: Time,
    node: Node,
    up: VecDeque<(Time, Message)>,
    down: VecDeque<(Time, Down)>,
    session: Session,
    socket: SocketId,
    seat: SeatId,
    copy: SyncedCopy,
    me: Option<Predictor<Car, Push>>,
    is_driving: bool,
    tickets: BTreeMap<CallId, Ticket>,
    sent: u64,
    /// The inputs that were refused, of which some may have been applied.
    refused: BTreeSet<u64>,
    /// The subscription to the events of the table of cars. `told` has the cars as those events describe them, and `events` counts the
    /// events.
    cars: Option<Subscription>,
    told: BTreeMap<String, Value>,
    events: usize,
    is_reading: bool,
}

impl Game {
    /// Creates a simulation whose client has received its first full view of the state.
    fn new(seed: u64, latency_ms: Time, jitter_ms: Time) -> Self {
        let mut game = Self {
            now: 0,
            chance: seed,
            latency_ms,
            jitter_ms,
            node: Node::new(),
            up: VecDeque::new(),
            down: VecDeque::new(),
            session: Session::new(Places::new("http://one.test").unwrap(), seed as u32).with_state(),
            socket: SocketId(0),
            seat: SeatId(0),
            copy: SyncedCopy::default(),
            me: None,
            is_driving: false,
            tickets: BTreeMap::new(),
            sent: 0,
            refused: BTreeSet::new(),
            cars: None,
            told: BTreeMap::new(),
            events: 0,
            is_reading: true,
        };
        game.step(Input::Start);
        let message = Message::new("match.join").with_text("match", "race");
        game.step(Input::Request {
            call: CallId(0),
            message,
        });
        game.pass(1_000);
        assert!(game.copy.has_view() && game.session.is_synced(game.seat));
        game.cars = Some(game.copy.subscribe("cars").unwrap());
        game.read_events();
        game
    }

    fn predict(&mut self) {
        self.me = Some(Predictor::new(&mut self.copy, ("cars", 1.into()), drive, 30).unwrap());
        self.is_driving = true;
    }

    fn below(&mut self, end: u64) -> u64 {
        self.chance = self
            .chance
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.chance >> 33) % end
    }

    fn arrival(&mut self) -> Time {
        self.now + self.latency_ms + self.below(self.jitter_ms + 1)
    }

    fn step(&mut self, input: Input) {
        let effects = self.session.step(self.now, input);
        self.perform(effects);
    }

    fn perform(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Connect { socket, .. } => {
                    self.socket = socket;
                    self.step(Input::Connected(socket));
                }
                Effect::Say { message, .. } => {
                    let at = self.arrival();
                    self.up.push_back((at, message));
                }
                Effect::Close => {
                    (self.up, self.down) = Default::default();
                    self.node.cut();
                }
                Effect::Joined { seat, joined, .. } => (self.seat, self.copy) = (seat, SyncedCopy::new(&joined)),
                Effect::Match {
                    event: MatchEvent::Moved(joined) | MatchEvent::Seated(joined),
                    ..
                } => self.copy.sit(&joined),
                Effect::Done(call) => self.copy.drop_ticket(self.tickets.remove(&call).unwrap()),
                Effect::Refused { call, .. } => {
                    self.copy.drop_ticket(self.tickets.remove(&call).unwrap());
                    self.refused.insert(call.0);
                }
                _ => {}
            }
        }
    }

    fn cut(&mut self) {
        self.step(Input::Closed {
            socket: self.socket,
            code: 1006,
            reason: String::new(),
        });
    }

    fn pass(&mut self, ms: Time) {
        for _ in 0..ms / DRAW_MS {
            self.now += DRAW_MS;
            while let Some((_, message)) = self.up.pop_front_if(|(at, _)| *at <= self.now) {
                self.node.hear(message);
            }
            if self.now.is_multiple_of(TICK_MS) {
                self.node.tick();
            }
            for down in std::mem::take(&mut self.node.out) {
                let at = self.arrival();
                self.down.push_back((at, down));
            }
            while let Some((_, down)) = self.down.pop_front_if(|(at, _)| *at <= self.now) {
                self.hear(down);
            }
            if self.session.next_wake().is_some_and(|at| at <= self.now) {
                self.step(Input::Wake);
            }
            self.advance();
        }
    }

    fn hear(&mut self, down: Down) {
        let (frame, view) = match down {
            Down::Message(message) => return self.step(Input::Heard(self.socket, message.try_into().unwrap())),
            Down::Frame(frame, view) => (frame, view),
        };
        let heard = self.session.hear_state(self.now, self.socket, &frame).unwrap();
        assert_eq!(heard.seat, Some(self.seat));
        let shown = heard.effects.iter().filter_map(|effect| match effect {
            Effect::Done(call) => Some(self.tickets[call]),
            _ => None,
        });
        self.copy.apply(self.now, &frame, &shown.collect::<Vec<_>>()).unwrap();
        self.perform(heard.effects);
        if let Some(view) = view {
            assert_eq!(self.copy.value(), view, "the copy is what the seat sees");
        }
        if self.is_reading {
            self.read_events();
        }
    }

    /// Checks that each event is a real change, and that applying all events gives the client's copy of the state.
    fn read_events(&mut self) {
        let Some(cars) = self.cars else { return };
        // A hand is a table of its own.
        let own = |row: &Value| json!([row["x"], row["speed"], row["hp"], row["fuel"]]);
        while let Some(event) = self.copy.next_event(cars) {
            self.events += 1;
            match event {
                RowEvent::Add { key, row, .. } => assert_eq!(self.told.insert(key.to_string(), own(&row)), None),
                RowEvent::Remove { key, row, .. } => assert_eq!(self.told.remove(&key.to_string()), Some(own(&row))),
                RowEvent::Change { key, row, before, .. } => {
                    assert_ne!(own(&row), own(&before));
                    assert_eq!(self.told.insert(key.to_string(), own(&row)), Some(own(&before)));
                }
            }
        }
        let state = self.copy.value();
        let rows = state["cars"].as_object().unwrap().iter();
        assert_eq!(self.told, rows.map(|(key, row)| (key.clone(), own(row))).collect());
    }

    fn advance(&mut self) {
        let Some(mut me) = self.me.take() else { return };
        me.look(&self.copy);
        let advanced = me.advance(self.now as f64, |_| {
            if !self.is_driving {
                return Ok(None);
            }
            self.sent += 1;
            let push = Push {
                id: self.sent,
                force: self.below(7) as f64 - 2.5,
            };
            let (call, ticket) = (CallId(self.sent), self.copy.open_ticket());
            self.tickets.insert(call, ticket);
            let (data, shown_ms) = (Payload::of(&push).unwrap(), self.copy.shown_ms());
            let effects = (self.session).send_compact(
                self.now,
                CompactInput {
                    seat: self.seat,
                    call,
                    data,
                    shown_ms,
                },
            );
            self.perform(effects);
            Ok(Some((push, ticket)))
        });
        advanced.unwrap();
        me.show(&mut self.copy);
        self.me = Some(me);
    }

    /// Makes a random change: one of the other cars appears, disappears or moves, or any car is hit or draws a card.
    fn play(&mut self) {
        let (other, any) = (3 + self.below(6) as u32, 1 + self.below(8) as u32);
        let (way, what) = (self.below(200) as f64 / 16.0, self.below(12));
        match (what, self.node.cars.get_mut(&any)) {
            (0, _) => drop(self.node.cars.remove(&other)),
            (1, Some(car)) => car.hp = (car.hp + 1) % 2,
            (2, Some(car)) => car.hand = vec![7; way as usize % 3],
            _ => self.node.cars.entry(other).or_default().x += way,
        }
    }

    fn x_at(&mut self, seat: u32) -> f64 {
        self.copy.at(self.now as f64)["cars"][seat.to_string()]["x"]
            .as_f64()
            .unwrap()
    }
}

fn seeds(count: u64) -> impl Iterator<Item = u64> {
    let number = |name| std::env::var(name).ok().map(|number| number.parse().unwrap());
    let (only, count) = (number("ROOKERY_SEED"), number("ROOKERY_SIM_SEEDS").unwrap_or(count));
    only.map_or(0..count, |seed| seed..seed + 1)
        .inspect(|seed| println!("seed {seed}"))
}

#[test]
fn through_any_faults_the_copy_and_its_events_are_right_and_inputs_are_applied_once_as_predicted() {
    for seed in seeds(8) {
        let mut game = Game::new(seed, 10 + seed % 4 * 30, 30);
        game.predict();
        for _ in 0..200 {
            match game.below(60) {
                0 => game.cut(),
                1 => game.node.upgrade(),
                2 if game.down.len() > 1 && game.node.out.is_empty() && game.me.as_ref().unwrap().row().is_some() => {
                    game.pass(1_000);
                    game.node.transfer();
                    game.pass(300);
                }
                3 => game.node.is_stalled = true,
                4..10 => game.node.is_stalled = false,
                10 => game.node.drops_next = true,
                _ => game.play(),
            }
            game.pass(TICK_MS);
            game.copy.at(game.now as f64);
        }
        (game.is_driving, game.node.is_stalled) = (false, false);
        game.pass(12_000);
        let applied = game.node.applied.iter().copied();
        assert!(
            applied.clone().is_sorted_by(|one, next| one < next),
            "once and in order"
        );
        let settled: BTreeSet<u64> = applied.chain(game.refused.iter().copied()).collect();
        assert_eq!((settled.len() as u64, game.tickets.len()), (game.sent, 0));
        assert!(
            game.node.compact.is_sorted_by(|one, next| one.0 < next.0),
            "a repeat is not compact"
        );
        assert!(game.node.compact.len() as u64 > game.sent / 2);
        let me = game.me.as_ref().unwrap();
        assert_eq!(
            (me.row(), me.mispredictions()),
            (game.node.cars.get(&game.node.seat), 0)
        );
        assert!(me.predictions() > 50, "{}", me.predictions());
    }
}

#[test]
fn a_client_without_inputs_confirms_every_sixteen_frames_and_a_resume_is_no_event() {
    let mut game = Game::new(1, 20, 0);
    for _ in 0..40 {
        game.node.cars.entry(3).or_default().x += 1.0;
        game.pass(TICK_MS);
    }
    game.pass(200);
    assert_eq!(game.node.unconfirmed_max, 16);
    let before = (game.events, game.copy.changes(), game.socket);
    game.cut();
    game.pass(1_000);
    assert_eq!((game.events, game.copy.changes()), (before.0, before.1));
    assert_ne!(game.socket, before.2);
    game.node.transfer();
    game.pass(200);
    assert_eq!(
        game.events,
        before.0 + 2 + 3,
        "the rows of another match are other rows"
    );
}

#[test]
fn the_moment_that_is_drawn_is_the_one_that_the_node_looks_back_to() {
    for seed in seeds(4) {
        let mut game = Game::new(seed, 75, 20);
        game.node.cars.insert(3, Car::default());
        game.pass(500);
        game.node.cars.insert(4, Car::default());
        game.pass(500);
        let (mut between, mut last_ms) = (0, 0);
        for draw in 0..600 {
            if draw % 5 == 0 {
                let way = [0.0, 0.0, 2.0, 3.0, 500.0][game.below(5) as usize];
                game.node.cars.entry(3).or_default().x += way;
                game.node.cars.entry(4).or_default().hp += 1;
            }
            game.pass(DRAW_MS);
            let (x, shown_ms) = (game.x_at(3), game.copy.shown_ms().unwrap());
            // The time is sent in whole milliseconds.
            let past = |ms: f64| game.node.replica.past(1, &3i32.to_le_bytes(), shown_ms as f64 + ms, 20)[0];
            assert!((past(-0.5) - 1e-9..=past(0.5) + 1e-9).contains(&x), "{x} at {shown_ms}");
            let behind = game.node.replica.at_ms() - shown_ms;
            assert!(
                shown_ms >= last_ms && (draw < 100 || (125..=220).contains(&behind)),
                "{behind}"
            );
            (between, last_ms) = (between + usize::from(x.fract() != 0.0), shown_ms);
        }
        assert!(between > 100, "{between}");
        game.predict();
        game.pass(200);
        assert_eq!(game.node.compact[0].1, Some(last_ms));
    }
}

#[test]
fn a_bump_is_one_misprediction_and_fades_out() {
    let mut game = Game::new(1, 75, 0);
    game.predict();
    game.pass(1_000);
    game.node.cars.get_mut(&1).unwrap().hp = 5;
    game.pass(500);
    assert_eq!(
        game.me.as_ref().unwrap().mispredictions(),
        0,
        "the step function does not write hp"
    );
    game.node.cars.get_mut(&1).unwrap().x += 50.0;
    let mut drawn = game.x_at(1);
    for draw in 0..150 {
        game.is_driving = draw < 50;
        game.pass(DRAW_MS);
        let before = std::mem::replace(&mut drawn, game.x_at(1));
        assert!((drawn - before).abs() < 7.0, "from {before} to {drawn}");
    }
    assert!((drawn - game.node.cars[&1].x).abs() < 0.01);
    assert_eq!(game.me.as_ref().unwrap().mispredictions(), 1);
}

#[test]
fn a_new_row_under_an_old_key_is_removed_and_added_and_neither_blended_nor_faded_in() {
    let mut game = Game::new(1, 20, 0);
    game.node.cars.insert(3, Car::default());
    game.predict();
    game.is_driving = false;
    game.pass(500);
    let (events, mut drawn) = (game.events, BTreeSet::new());
    for draw in 0..50 {
        if draw == 10 {
            game.node.cars.values_mut().for_each(|car| car.x = 50.0);
            game.node.renewed = vec![1, 3];
        }
        game.pass(DRAW_MS);
        drawn.extend([1, 3].map(|seat| game.x_at(seat).to_string()));
    }
    assert_eq!(
        (Vec::from_iter(drawn).join(" "), game.events),
        ("0 50".into(), events + 4)
    );
}

#[test]
fn a_repeat_that_is_answered_during_a_stall_is_no_misprediction() {
    let mut game = Game::new(1, 20, 0);
    game.predict();
    game.node.is_stalled = true;
    game.pass(200);
    game.node.drops_next = true;
    game.pass(70);
    game.is_driving = false;
    game.pass(200);
    game.node.is_stalled = false;
    game.pass(200);
    let me = game.me.as_ref().unwrap();
    assert_eq!((me.predictions(), me.mispredictions(), game.tickets.len()), (1, 0, 0));
}

#[test]
fn a_new_seat_is_predicted_without_the_inputs_of_the_old_one() {
    let mut game = Game::new(1, 20, 0);
    game.predict();
    game.node.is_stalled = true;
    game.pass(200);
    game.is_driving = false;
    game.pass(100);
    assert!(!game.tickets.is_empty());
    game.node.reseat();
    game.node.is_stalled = false;
    game.pass(200);
    assert_ne!(game.node.cars[&1], Car::default());
    assert_eq!(game.me.as_ref().unwrap().row(), Some(&Car::default()));
}

#[test]
fn a_frame_leaves_a_request_to_its_answer() {
    let mut game = Game::new(1, 10, 0);
    let (seat, call, data) = (game.seat, CallId(1), json!(1).into());
    game.step(Input::Send { seat, call, data });
    // A step on channel 1 that shows one more input.
    let heard = game.session.hear_state(game.now, game.socket, &[0xC1, 8, 50, 1, 0]);
    assert_eq!(heard.map(|heard| (heard.seat, heard.effects)), Ok((Some(seat), vec![])));
}

#[test]
fn the_events_of_a_slow_reader_are_merged() {
    let mut game = Game::new(1, 10, 0);
    game.is_reading = false;
    game.node.renewed.push(1);
    for tick in 0..50 {
        game.node.cars.extend((3..103).map(|seat| {
            (
                seat,
                Car {
                    hp: tick,
                    ..Car::default()
                },
            )
        }));
        game.pass(TICK_MS);
    }
    let first = game.copy.next_event(game.cars.unwrap());
    assert!(
        matches!(first, Some(RowEvent::Remove { .. })),
        "a new row stays one: {first:?}"
    );
    game.told.clear();
    game.read_events();
    assert!((100..1_500).contains(&game.events), "{}", game.events);
}

#[test]
fn a_wrong_table_key_or_rate_is_named_and_a_damaged_frame_is_refused() {
    let mut game = Game::new(1, 10, 0);
    let mut why = |table, key: Key, hz| Predictor::new(&mut game.copy, (table, key), drive, hz).err().unwrap();
    let table = |why: &str| StateError::Table(why.into());
    assert_eq!(
        why("car", 1.into(), 30),
        table(r#"the state has no table "car": it has "", "cars", "cars.hand""#)
    );
    assert_eq!(
        why("cars.hand", 1.into(), 30),
        table(r#""cars.hand" is no top-level table"#)
    );
    assert_eq!(
        why("cars", "1".into(), 30),
        table(r#"the keys of "cars" are numbers, not "1""#)
    );
    assert_eq!(why("cars", 1.into(), 0), StateError::Rate(0));
    assert!(game.session.hear_state(game.now, game.socket, &[0xC1]).is_err());
    assert!(game.copy.apply(game.now, &[0xC1, 8, 1, 0, 0xFF], &[]).is_err());
    game.is_reading = false;
    game.cut();
    game.pass(1_000);
    assert_eq!(game.copy.next_event(game.cars.unwrap()), None);
    assert_eq!(game.copy.row("cars", 1.into()).unwrap().unwrap()["hp"], 0);
}
