//! Simulates a script with synced state through real gateway links. Calls fail, connections break, owners die, clients stall and resume on
//! other gateways, and upgrades change the schema. After every frame, a client's copy must equal a view that the owner had for its seat.

mod datagrams;

use std::sync::atomic::AtomicU64;
use std::time::Duration;

use rookery_datagrams::simulation::{CLIENT, Connection};
use rookery_features::scaled;
use rookery_gateway::FrameInput;
use rookery_protocol::peer::Returning;
use rookery_runtime::wasm::preinit::Budget;
use rookery_script::{ENGINE, Project};
use rookery_state::wire::{self, CONFIRM_FRAMES, ClientFrame, Kind};
use rookery_state::{Mirror, Schema};
use serde_json::{Value, json};

use super::failover::Pair;
use super::*;

/// The match script of these tests. Every seventh input throws after it has changed the state.
const SCRIPT: &str = r#"
import { t } from "rookery";
const Car = t.struct({ x: t.fixed(1 / 16).smooth(), count: t.int(), secret: t.text().owner(), /* more */ });
const State = t.struct({ ticks: t.int(), lag: t.int(), cars: t.bySeat(Car).history(500), sparks: t.map(t.int(), t.int()) });
export default class {
  static manifest = { name: "synced", tickHz: 20, durability: "replicated" };
  static schema = State;
  state = State.create();
  join(_, { seat }) { this.state.cars.set(seat, Car.create({ secret: `secret of ${seat}` })); }
  message(ctx, seat, n) {
    const { cars, sparks } = this.state, car = cars.get(seat), spark = ctx.random.below(9);
    Object.assign(car, { count: car.count + 1, secret: `secret of ${seat} at ${n}` });
    if (!sparks.delete(spark)) sparks.set(spark, n);
    this.state.lag = Math.max(this.state.lag, car.x - (ctx.asSeen("cars", seat)?.x ?? car.x));
    if (n % 7 === 0) { ctx.sync(); throw new Error("planned"); }
  }
  tick() { this.state.ticks++; for (const car of this.state.cars.values()) car.x += 1; }
}"#;

const MATCH: MatchId = MatchId::from_u128(7);

struct Versions {
    ticking: [Module; 2],
    quiet: [Module; 2],
    without_state: Module,
    /// A version of the module that changes 2,500 rows in each tick.
    crowded: Module,
}

fn versions() -> &'static Versions {
    static VERSIONS: OnceLock<Versions> = OnceLock::new();
    VERSIONS.get_or_init(|| {
        let engine = Engine::new(EngineConfig::default()).unwrap();
        let module = |text: &str| {
            let dir = tempfile::tempdir().unwrap();
            std::fs::write(dir.path().join("match.ts"), text).unwrap();
            let mut project = Project::new(dir.path(), |path| {
                std::fs::read_to_string(path).map_err(|error| error.to_string())
            });
            let budget = Budget {
                cpu: Duration::from_secs(10),
                memory_bytes: 32 << 20,
            };
            let component = engine.preinit(ENGINE, &project.match_logic("match.ts").unwrap(), budget, |_| ());
            engine.compile(&component.unwrap()).unwrap()
        };
        let both = |text: &str| {
            [
                module(text),
                module(&text.replace("/* more */", "gear: t.list(t.int())")),
            ]
        };
        Versions {
            ticking: both(SCRIPT),
            quiet: both(&SCRIPT.replace("tickHz: 20", "tickHz: 0")),
            crowded: module(&SCRIPT.replace(
                "tick() {",
                "tick() { for (let key = 9; key < 2509; key++) this.state.sparks.set(key, this.state.ticks);",
            )),
            without_state: module(&SCRIPT.replace("static schema = State;", "")),
        }
    })
}

/// One connection of a player.
struct Socket {
    player: PlayerId,
    attachment: Attachment,
    number: AtomicU64,
    has_state: bool,
    frames: Mutex<VecDeque<Bytes>>,
    ending: Mutex<Option<LateSeat>>,
}

impl Listener for Socket {
    fn player(&self) -> PlayerId {
        self.player
    }
    fn name(&self) -> &str {
        "client"
    }
    fn attachment(&self) -> &Attachment {
        &self.attachment
    }
    fn number(&self) -> u64 {
        self.number.load(Ordering::Relaxed)
    }
    fn take_number(&self, number: u64) {
        self.number.store(number, Ordering::Relaxed);
    }
    fn encoding(&self) -> Encoding {
        Encoding::Json
    }
    fn is_closed(&self) -> bool {
        false
    }
    fn push(&self, frame: Bytes) {
        self.frames.lock().push_back(frame);
    }
    fn push_latest(&self, _: MatchId, _: Arc<str>, frame: Bytes) {
        self.push(frame);
    }
    fn state_channel(&self, _: MatchId) -> Option<u64> {
        self.has_state.then_some(3)
    }
    fn refuse_input(&self, _: Option<i64>, _: &str, _: u64) {}
    fn seated(&self, _: MatchId, _: Seat) {}
    fn lose_seat(&self, _: MatchId) {}
    fn forget_match(&self, _: MatchId) {}
    fn end_with_last_view(&self, _: &NodeLife, seat: LateSeat) {
        *self.ending.lock() = Some(seat);
    }
    fn replaced(&self) {}
    fn follow(self: &Arc<Self>, _: Moved) {
        panic!("nobody is transferred");
    }
    fn refuse_join(self: &Arc<Self>, _: MatchId, _: Option<i64>, refusal: Refusal) {
        panic!("everybody is let in: {refusal:?}");
    }
    fn join_refused(&self, _: MatchId) {}

    unused!(
        current_name,
        offer_packing,
        push_state,
        is_backed_up,
        seated_in_public,
        await_settlement,
        has_aborted,
        ask_password,
        ask_gate,
        enter_zone,
        refuse_join_since
    );
}

struct Player {
    socket: Arc<Socket>,
    gateway: usize,
    /// The player's seat, while this connection holds it.
    seat: Option<Seat>,
    seq: u64,
    next_n: u64,
    mirror: Option<Mirror>,
    /// The published values that the client has received, if it has not asked for synced state.
    published: BTreeMap<String, Value>,
    /// How many frames the client has received since the last schema, and how many of them it has acknowledged.
    received: (u64, u64),
    stalled_until_ms: u64,
    /// How many messages of each type and frames of each kind the client has read.
    counts: BTreeMap<String, u64>,
    /// The simulated network to the client's gateway, if the client uses datagrams. Otherwise frames arrive immediately.
    connection: Option<Connection>,
    /// The seat whose `secret` field has appeared in this client's datagrams.
    secret_of: Option<Seat>,
}

/// The views that the owners had, by seat, match time and input.
type Views = BTreeMap<(Seat, u64, u64), Vec<Value>>;

impl Player {
    fn read(&mut self, bytes: &[u8], views: &Views) {
        let Ok(frame) = wire::Frame::read(bytes) else {
            return self.read_message(&serde_json::from_slice(bytes).unwrap());
        };
        let kind = frame.kind.unwrap();
        *self.counts.entry(format!("{kind:?}")).or_default() += 1;
        if kind == Kind::Schema {
            let schema = Arc::new(Schema::parse(frame.schema().unwrap().1).unwrap());
            self.received = (0, 0);
            return (self.mirror.get_or_insert_with(|| Mirror::new(schema.clone()))).set_schema(schema);
        }
        self.received.0 += 1;
        let (mirror, seat) = (self.mirror.as_mut().unwrap(), self.seat.unwrap());
        mirror.apply(kind, frame.body).unwrap();
        let (state, n) = (mirror.value(), mirror.n());
        if state == json!({}) {
            return;
        }
        assert!(
            views[&(seat, mirror.at_ms(), n)].contains(&state),
            "seat {seat} has {state}"
        );
        assert_eq!(
            state["cars"][seat.to_string()]["count"],
            n - n / 7,
            "a frame shows its inputs"
        );
        assert_only_own_secret(&state.to_string(), seat);
    }

    fn read_message(&mut self, message: &Value) {
        let (kind, int) = (message["type"].as_str().unwrap(), |key: &str| {
            message[key].as_u64().unwrap()
        });
        *self.counts.entry(kind.to_owned()).or_default() += 1;
        match kind {
            "match.joined" => {
                assert_eq!(message["synced"], true);
                (self.seat, self.seq, self.next_n) = (Some(int("seat") as Seat), int("seq"), int("n") + 1);
                self.published.clear();
            }
            "match.players" => self.seq = int("seq"),
            "match.resend" => self.next_n = int("n"),
            "match.data" => {
                assert_only_own_secret(&message.to_string(), self.seat.unwrap());
                let key = message["key"].as_str().unwrap().to_owned();
                match message["removed"] == true {
                    true => self.published.remove(&key),
                    false => self.published.insert(key, message["data"].clone()),
                };
            }
            "match.ended" => self.seat = None,
            "match.ack" | "match.waiting" => {}
            _ => panic!("unexpected {message}"),
        }
    }

    fn state(&self) -> Value {
        let Some(mirror) = &self.mirror else {
            let mut state = self.published.get("state").cloned().unwrap_or(json!({}));
            for (key, value) in &self.published {
                key.split_once('/')
                    .into_iter()
                    .for_each(|(table, key)| state[table][key] = value.clone());
            }
            return state;
        };
        without_empty_tables(mirror.value())
    }

    fn count(&self, what: &str) -> u64 {
        self.counts.get(what).copied().unwrap_or(0)
    }
}

fn without_empty_tables(mut state: Value) -> Value {
    state.as_object_mut().unwrap().retain(|_, table| *table != json!({}));
    state
}

fn assert_only_own_secret(text: &str, seat: Seat) {
    let own = text.matches(&format!("secret of {seat}")).count();
    assert_eq!(text.matches("secret of").count(), own, "seat {seat} got {text}");
}

struct Gateway {
    life: NodeLife,
    link: MatchLink<Socket>,
    uplink: Transport,
    down: VecDeque<DownFrame>,
    is_full: bool,
}

struct Game {
    rng: Xoshiro256PlusPlus,
    now_ms: u64,
    room: Room,
    pair: Pair,
    gateways: Vec<Gateway>,
    players: Vec<Player>,
    views: Views,
    seen: datagrams::Seen,
}

impl Game {
    /// Starts a game of five players on three gateways. The last player has an old client.
    fn new(seed: u64, module: &Module) -> Game {
        let mut start = StartRecord::new(MATCH, module, seed, 0);
        start.limits.traps_max = 1_000;
        let mut room = Room::new(
            Match::create(module, start).unwrap(),
            failover::config(&life("owner"), 1),
        );
        room.start(0, &mut Vec::new()).unwrap();
        room.open(0, &mut Vec::new());
        let gateways = ["a", "b", "c"].map(|name| Gateway {
            life: life(name),
            link: MatchLink::new(
                MATCH,
                1,
                Route::Known {
                    owner: life("owner"),
                    epoch: 1,
                },
            ),
            uplink: Transport::default(),
            down: VecDeque::new(),
            is_full: false,
        });
        let mut game = Game {
            rng: Xoshiro256PlusPlus::seed_from_u64(seed),
            now_ms: 0,
            pair: Pair::new(0, &mut room, BTreeMap::new()),
            room,
            gateways: gateways.into(),
            players: Vec::new(),
            views: Views::new(),
            seen: datagrams::Seen::default(),
        };
        for index in 0..5 {
            let socket = game.connect(index, index % 3, None);
            game.players.push(Player {
                socket,
                gateway: index % 3,
                seat: None,
                seq: 0,
                next_n: 1,
                mirror: None,
                published: BTreeMap::new(),
                received: (0, 0),
                stalled_until_ms: 0,
                counts: BTreeMap::new(),
                connection: None,
                secret_of: None,
            });
        }
        game
    }

    fn connect(&mut self, player: usize, gateway: usize, returning: Option<Returning>) -> Arc<Socket> {
        let (gateway, number) = (&mut self.gateways[gateway], self.now_ms + 1);
        let socket = Arc::new(Socket {
            player: PlayerId::from_u128(player as u128),
            attachment: Attachment {
                number,
                session: SessionId::from_u128(u128::from(number) * 10 + player as u128),
                node: gateway.life.name.clone(),
                generation: 1,
            },
            number: number.into(),
            has_state: player < 4,
            frames: Mutex::default(),
            ending: Mutex::default(),
        });
        let request = SeatRequest {
            session: Arc::clone(&socket),
            id: None,
            options: JoinOptions {
                place: None,
                role: JoinRole::Player,
                ctx: WirePayload::Absent,
                moved_from: None,
                returning,
                password: None,
                via: None,
            },
            reply: None,
        };
        gateway.link.join(self.now_ms, request, &gateway.uplink);
        socket
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.rng.next_u64().is_multiple_of(count)
    }

    /// Calls `act` on the room, and records the resulting view of each seat.
    fn with_room(&mut self, act: impl FnOnce(&mut Room, u64, &mut Vec<RoomEffect>)) {
        let seq_of = |room: &Room| room.game().part().state().map(|state| state.seq());
        let before = seq_of(&self.room);
        let end = self.room.match_end().cloned();
        act(&mut self.room, self.now_ms, &mut Vec::new());
        self.room.finish_busy(self.now_ms, &mut Vec::new());
        assert_eq!(self.room.match_end(), end.as_ref());
        if seq_of(&self.room) != before {
            self.note_views();
        }
    }

    fn note_views(&mut self) {
        let Some(state) = self.room.game().part().state() else {
            return;
        };
        for (seat, n) in (1..=5).filter_map(|seat| Some((seat, state.input_of(seat)?))) {
            self.views
                .entry((seat, state.at_ms(), n))
                .or_default()
                .push(state.view(seat));
        }
    }

    fn step(&mut self, ticks: bool) {
        self.now_ms += STEP_MS;
        (0..self.players.len()).for_each(|player| self.play(player));
        for index in 0..self.gateways.len() {
            let (life, sent) = (
                self.gateways[index].life.clone(),
                self.gateways[index].uplink.queue.lock().split_off(0),
            );
            for (_, up) in sent {
                self.with_room(|room, now_ms, out| room.up(now_ms, &life, up, out));
            }
        }
        if ticks {
            self.with_room(|room, now_ms, out| room.wake(now_ms, || true, out));
        }
        let gateways = &mut self.gateways;
        self.pair.pass(self.now_ms, &mut self.room, &mut self.rng, |to, frame| {
            let gateway = gateways.iter_mut().find(|gateway| gateway.life == *to).unwrap();
            gateway.down.extend((!gateway.is_full).then_some(frame));
            !gateway.is_full
        });
        for gateway in gateways {
            while let Some(frame) = gateway.down.pop_front_if(|_| !self.rng.next_u64().is_multiple_of(3)) {
                let owner = self.pair.owner_under(frame.epoch);
                gateway.link.receive_frame(self.now_ms, &owner, frame, &gateway.uplink);
            }
            if self.now_ms.is_multiple_of(50) && gateway.link.needs_wake() {
                gateway.link.wake(self.now_ms, &gateway.uplink);
            }
        }
    }

    /// Makes a client read its new frames, and then acknowledge them or send an input. The client displays the match 200 ms in the past.
    fn play(&mut self, index: usize) {
        let (sends, now_ms) = (self.one_in(8), self.now_ms);
        let player = &mut self.players[index];
        ending::serve_last_view(&mut self.room, &player.socket.ending);
        if now_ms < player.stalled_until_ms {
            return;
        }
        let carried = player.carry(now_ms, &mut self.seen);
        let [frames, mut arrived] =
            carried.unwrap_or_else(|| [player.socket.frames.lock().split_off(0).into(), Vec::new()]);
        frames.iter().for_each(|frame| player.read(frame, &self.views));
        let (Some(seat), Gateway { link, uplink, .. }) = (player.seat, &mut self.gateways[player.gateway]) else {
            return;
        };
        let sends = sends && player.next_n <= INPUTS;
        if sends || player.received.0 >= player.received.1 + CONFIRM_FRAMES as u64 {
            player.received.1 = player.received.0;
            let (n, payload, seen_ms) = (
                player.next_n,
                player.next_n.to_string(),
                Some(now_ms.saturating_sub(200)),
            );
            player.next_n += u64::from(sends);
            let input = sends.then_some(wire::Input {
                n,
                seen_ms,
                payload: payload.as_bytes(),
            });
            let (channel, received) = (3, player.received.0);
            let frame = ClientFrame {
                channel,
                received,
                input,
            }
            .encode()
            .into();
            match &mut player.connection {
                Some(connection) => connection.send(CLIENT, frame),
                None => arrived.push(frame),
            }
        }
        for bytes in arrived {
            let frame = ClientFrame::read(&bytes).unwrap();
            link.confirm_frames(now_ms, &player.socket, seat, frame.received);
            let Some(wire::Input { n, seen_ms, payload }) = frame.input else {
                continue;
            };
            let data = bytes.slice_ref(payload);
            match player.mirror.is_some() {
                true => link.send_from_frame(now_ms, &player.socket, seat, FrameInput { n, seen_ms, data }, uplink),
                false => {
                    let (id, n, data) = (None, Some(n), Payload::Json(data));
                    link.send(now_ms, &player.socket, seat, ClientInput { id, n, data }, uplink);
                }
            }
        }
    }

    fn disturb(&mut self, versions: &[Module; 2]) {
        let (index, player, now_ms) = (
            self.rng.next_u64() as usize % 3,
            self.rng.next_u64() as usize % 5,
            self.now_ms,
        );
        let (fault, gateway) = (self.rng.next_u64() % 160, &mut self.gateways[index]);
        match fault {
            0..3 => {
                gateway.uplink.queue.lock().clear();
                gateway.link.resend(now_ms, &gateway.uplink);
            }
            3..8 => {
                gateway.down.clear();
                self.room.link_lost(&gateway.life.name);
                gateway.link.connected(now_ms, &gateway.uplink);
            }
            8..10 => gateway.is_full = true,
            10..30 => self.make_room(index),
            30 => self.players[player].stalled_until_ms = now_ms + 3_000,
            31 if self.players[player].seat.is_some() => self.resume(player, index),
            32 => self.kill_owner(),
            33 if now_ms.is_multiple_of(20) => {
                let next = versions
                    .iter()
                    .find(|next| next.digest() != self.room.game().module().digest());
                self.with_room(|room, now_ms, out| room.upgrade(now_ms, next.unwrap(), out).unwrap());
                // The planned failures would have the room rest for a rollback, which nothing here carries out.
                self.room.keep_version(now_ms);
            }
            _ => {}
        }
    }

    fn make_room(&mut self, gateway: usize) {
        if std::mem::take(&mut self.gateways[gateway].is_full) {
            let name = self.gateways[gateway].life.name.clone();
            self.with_room(|room, now_ms, out| room.writable(now_ms, &name, out));
        }
    }

    fn resume(&mut self, index: usize, gateway: usize) {
        let (old, from) = (Arc::clone(&self.players[index].socket), self.players[index].gateway);
        let Gateway { link, uplink, .. } = &mut self.gateways[from];
        link.detach(self.now_ms, &old, uplink);
        let returning = Returning {
            seq: self.players[index].seq,
            session: Some(old.attachment.session),
            keeps_seat: false,
        };
        let socket = self.connect(index, gateway, Some(returning));
        let player = &mut self.players[index];
        (player.socket, player.gateway, player.seat) = (socket, gateway, None);
        if let Some(old) = &mut player.connection {
            *old = Connection::new(old.below(u64::MAX), self.now_ms, old.weather);
        }
    }

    fn kill_owner(&mut self) {
        let Some(owner) = self.pair.kill_owner(self.now_ms, &mut self.room) else {
            return;
        };
        for gateway in &mut self.gateways {
            gateway.uplink.queue.lock().clear();
            gateway.down.truncate(self.rng.next_u64() as usize % 3);
            (gateway.link).located(self.now_ms, owner.clone(), self.room.epoch(), 0, &gateway.uplink);
        }
    }

    /// Plays all inputs without faults, and then lets everything arrive.
    fn settle(&mut self) {
        (0..3).for_each(|gateway| self.make_room(gateway));
        (0..1_000).for_each(|_| self.step(true));
        (0..100).for_each(|_| self.step(false));
    }

    fn assert_all_have_the_end(&self) {
        let state = self.room.game().part().state().unwrap();
        for player in &self.players {
            let seat = player.seat.unwrap();
            assert_eq!(state.input_of(seat), Some(INPUTS));
            assert_eq!(player.state(), without_empty_tables(state.view(seat)), "seat {seat}");
            // Not asked of a link without seats: a new owner has no stream to answer it on, so it waits for its timeouts.
            assert!(!self.gateways[player.gateway].link.needs_wake());
        }
    }
}

/// Runs all scenarios in one test, because each test process would compile the script engine again.
#[test]
fn synced_state_rides_through_everything() {
    undisturbed_clients_get_one_frame_a_tick_and_no_acknowledgements();
    a_stalled_client_gets_one_catch_up();
    a_version_without_state_takes_the_rows_away();
    a_client_that_is_behind_gets_the_last_state_before_the_end();
    a_gateway_that_is_behind_sends_the_last_state_before_the_end();
    an_input_in_a_frame_that_crosses_the_end_is_not_refused();
    old_clients_take_turns_when_their_rows_are_too_much_work();
    let count = std::env::var("ROOKERY_SEEDS").map_or(scaled(2, 6), |seeds| seeds.parse().unwrap());
    let seeds = || seeds().into_iter().take(count).chain(SEEDS..count as u64);
    datagrams::every_promise_holds_over_datagrams(seeds());
    for seed in seeds() {
        println!("ROOKERY_SEED={seed}");
        let versions = [&versions().ticking, &versions().quiet][seed as usize % 2];
        let mut game = Game::new(seed, &versions[0]);
        for _ in 0..700 {
            game.disturb(versions);
            game.step(true);
        }
        game.settle();
        game.assert_all_have_the_end();
    }
}

fn undisturbed_clients_get_one_frame_a_tick_and_no_acknowledgements() {
    let mut game = Game::new(1, &versions().ticking[0]);
    game.settle();
    game.assert_all_have_the_end();
    let state = game.players[0].state();
    assert!(
        (3..=4).contains(&state["lag"].as_u64().unwrap()),
        "200 ms are four ticks: {state}"
    );
    for player in &game.players[..4] {
        let steps = player.count("Step") + player.count("StepAfterRest");
        // A failed input may be shown at once, and the backup's first copy is followed by a view.
        assert!(
            steps.abs_diff(state["ticks"].as_u64().unwrap()) < 15,
            "{steps} steps for {state}"
        );
        assert_eq!(
            ["match.ack", "match.data", "CatchUp"].map(|what| player.count(what)),
            [0; 3]
        );
    }
    assert!(game.players[4].count("match.ack") > 10);
}

fn a_stalled_client_gets_one_catch_up() {
    let mut game = Game::new(2, &versions().ticking[0]);
    (0..100).for_each(|_| game.step(true));
    game.players[0].stalled_until_ms = 9_000;
    (0..790).for_each(|_| game.step(true));
    let waiting = game.players[0].socket.frames.lock().len();
    assert!(
        (30..50).contains(&waiting),
        "16 frames and a second more, not {waiting}"
    );
    game.settle();
    game.assert_all_have_the_end();
    assert_eq!(game.players[0].count("CatchUp"), 1);
}

fn a_version_without_state_takes_the_rows_away() {
    let mut game = Game::new(3, &versions().ticking[0]);
    game.settle();
    game.with_room(|room, now_ms, out| room.upgrade(now_ms, &versions().without_state, out).unwrap());
    (0..100).for_each(|_| game.step(true));
    assert!(game.players.iter().all(|player| player.state() == json!({})));
    game.with_room(|room, now_ms, out| room.upgrade(now_ms, &versions().ticking[1], out).unwrap());
    game.settle();
    game.assert_all_have_the_end();
}

fn a_client_that_is_behind_gets_the_last_state_before_the_end() {
    let mut game = Game::new(4, &versions().ticking[0]);
    (0..100).for_each(|_| game.step(true));
    game.players[0].stalled_until_ms = 9_500;
    (0..800).for_each(|_| game.step(true));
    game.room.end(game.now_ms, EndReason::Operator, &mut Vec::new());
    (0..100).for_each(|_| game.step(false));
    assert_eq!(
        ["CatchUp", "match.ended"].map(|what| game.players[0].count(what)),
        [1, 1]
    );
    assert_eq!(game.players[0].state()["ticks"], game.players[1].state()["ticks"]);
}

fn a_gateway_that_is_behind_sends_the_last_state_before_the_end() {
    for (way, is_taken_over) in ending::WAYS.into_iter().flat_map(|way| [(way, false), (way, true)]) {
        let mut game = Game::new(7, &versions().ticking[0]);
        (0..100).for_each(|_| game.step(true));
        let seats = Vec::from_iter(game.players.iter().map(|player| player.seat.unwrap()));
        // This gateway has the old client too.
        game.gateways[1].is_full = true;
        (0..100).for_each(|_| game.step(true));
        if is_taken_over {
            game.kill_owner();
        }
        (0..500).for_each(|_| game.step(true));
        let Gateway {
            life,
            link,
            uplink,
            is_full,
            ..
        } = &mut game.gateways[1];
        *is_full = false;
        way.end(game.now_ms, &mut game.room, life, link, uplink);
        game.note_views();
        (0..100).for_each(|_| game.step(false));
        let state = game.room.game().part().state().unwrap();
        for (player, seat) in game.players.iter().zip(seats) {
            let last = without_empty_tables(state.view(seat));
            assert_eq!(
                (player.state(), player.count("match.ended")),
                (last, 1),
                "{way:?}, seat {seat}"
            );
        }
    }
}

fn an_input_in_a_frame_that_crosses_the_end_is_not_refused() {
    let mut game = Game::new(6, &versions().ticking[0]);
    (0..100).for_each(|_| game.step(true));
    let seat = game.players[0].seat.unwrap();
    game.room.end(game.now_ms, EndReason::Operator, &mut Vec::new());
    (0..100).for_each(|_| game.step(false));
    let player = &game.players[0];
    assert_eq!(player.count("match.ended"), 1);
    let input = FrameInput {
        n: player.next_n,
        seen_ms: None,
        data: Bytes::from("1"),
    };
    let Gateway { link, uplink, .. } = &mut game.gateways[player.gateway];
    link.send_from_frame(game.now_ms, &player.socket, seat, input, uplink);
    assert_eq!(player.socket.frames.lock().pop_front(), None);
}

fn old_clients_take_turns_when_their_rows_are_too_much_work() {
    let mut game = Game::new(5, &versions().crowded);
    let sockets: Vec<_> = (10..13).map(|player| game.connect(player, 0, None)).collect();
    let ticks_got = |socket: &Arc<Socket>| {
        let frames = socket.frames.lock().split_off(0);
        let frames = frames
            .iter()
            .filter(|frame| frame.windows(13).any(|bytes| bytes == br#""key":"state""#));
        frames.count()
    };
    game.players.clear();
    (0..60).for_each(|_| game.step(true));
    (0..20).for_each(|_| game.step(false));
    sockets.iter().for_each(|socket| socket.frames.lock().clear());
    // The gateway's clock stands nearly still, as if the match ticked five times as often.
    for _ in 0..12 {
        let tick_ms = game.room.game().part().next_tick_ms().unwrap();
        game.room.wake(tick_ms, || true, &mut Vec::new());
        game.step(false);
    }
    (0..20).for_each(|_| game.step(false));
    let got: Vec<_> = sockets.iter().map(ticks_got).collect();
    assert!(got.iter().all(|got| (2..8).contains(got)), "of 12 ticks: {got:?}");
    assert!(!game.gateways[0].link.needs_wake(), "all have the last state");
}
