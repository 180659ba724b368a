//! Simulates one match and the gateways of its players, without sockets, clocks or threads. The room and the links are
//! the real ones. The transport between them delays messages, loses those in flight when a connection breaks, and is
//! full at times.
//!
//! Each seed is one run. A failing run prints its seed, and `ROOKERY_SEED=n` runs only that one.

#[macro_use]
mod unused;

mod answers;
mod ending;
mod failover;
mod returning;
mod rows;
mod synced;
mod tabs;

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use rookery_executor::room::{Room, RoomEffect};
use rookery_protocol::client::{Encoding, JoinRole, Payload, Tree};
use rookery_protocol::error::Refusal;
use rookery_protocol::output::Attachment;
use rookery_protocol::peer::{Down, DownFrame, Up, UpBody, WirePayload};
use rookery_protocol::{MatchId, NodeLife, PlayerId, Seat, SessionId};
use rookery_runtime::matches::event::EndReason;
use rookery_runtime::matches::machine::Match;
use rookery_runtime::matches::part::StartRecord;
use rookery_runtime::wasm::{Engine, EngineConfig, Module};

use super::link::{ClientInput, JoinOptions, MatchLink, Route, SeatRequest, Uplink};
use super::listener::LateSeat;
use super::listener::{Listener, Moved};

const SEEDS: u64 = 60;
const STEP_MS: u64 = 10;
const INPUTS: u64 = 40;
/// How many steps run after the faults end. It is enough for everything with a two-second retry to be resent, answered and acknowledged.
const HEALING_STEPS: u64 = 800;

fn echo() -> &'static Module {
    static ECHO: OnceLock<Module> = OnceLock::new();
    ECHO.get_or_init(|| {
        let engine = Engine::new(EngineConfig::default()).unwrap();
        let (_, component) = rookery_runtime::examples::BUNDLED
            .iter()
            .find(|(name, _)| *name == "echo")
            .unwrap();
        engine.compile(component).unwrap()
    })
}

fn life(name: &str) -> NodeLife {
    NodeLife {
        name: name.parse().unwrap(),
        generation: 1,
    }
}

/// One client: the frames that it was sent, and its seat.
struct Client {
    player: PlayerId,
    attachment: Attachment,
    frames: Mutex<Vec<Bytes>>,
    seat: Mutex<Option<Seat>>,
    /// Set once the test allows the match to end.
    over: AtomicBool,
    /// The client's seat while it waits for its final view of the ended match.
    ending: Mutex<Option<LateSeat>>,
}

impl Listener for Client {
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
        self.attachment.number
    }
    fn take_number(&self, number: u64) {
        assert_eq!(number, self.attachment.number, "nobody else wants the seat");
    }
    fn encoding(&self) -> Encoding {
        Encoding::Json
    }
    fn is_closed(&self) -> bool {
        false
    }
    fn push(&self, frame: Bytes) {
        self.frames.lock().push(frame);
    }
    fn push_latest(&self, _: MatchId, _: Arc<str>, frame: Bytes) {
        self.push(frame);
    }
    fn refuse_input(&self, _: Option<i64>, _: &str, _: u64) {}
    fn seated(&self, _: MatchId, seat: Seat) {
        *self.seat.lock() = Some(seat);
    }
    fn lose_seat(&self, _: MatchId) {
        panic!("nobody else wants the seat");
    }
    fn forget_match(&self, _: MatchId) {
        assert!(
            self.over.load(Ordering::Relaxed),
            "nobody leaves in this world before its end"
        );
    }
    fn end_with_last_view(&self, _: &NodeLife, seat: LateSeat) {
        *self.ending.lock() = Some(seat);
    }
    fn replaced(&self) {
        panic!("no session is resumed");
    }
    fn follow(self: &Arc<Self>, _: Moved) {
        panic!("nobody is transferred");
    }
    fn refuse_join(self: &Arc<Self>, _: MatchId, _: Option<i64>, _: Refusal) {
        panic!("everybody is let in");
    }
    fn join_refused(&self, _: MatchId) {
        panic!("everybody is let in");
    }

    unused!(
        current_name,
        state_channel,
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

/// What a client has read from its frames.
#[derive(Default)]
struct Received {
    read: usize,
    last_seq: u64,
    next_n: u64,
    acked: u64,
    resets: u64,
    ends: u64,
    is_waiting: bool,
    from: BTreeMap<String, u64>,
}

impl Received {
    /// Reads the new frames and checks them: `seq` rises, and no line of any player is missing, repeated or out of
    /// order.
    fn read(&mut self, client: &Client) {
        let frames = client.frames.lock();
        for frame in &frames[self.read..] {
            let tree = Tree::read(Encoding::Json, frame).unwrap();
            assert_eq!(self.ends, 0, "{tree:?} follows the end");
            let int = |key: &str| tree.get(key).and_then(Tree::as_int).unwrap() as u64;
            match tree.get("type").and_then(Tree::as_text).unwrap() {
                "match.data" => {
                    assert!(int("seq") > self.last_seq, "seq does not rise");
                    self.last_seq = int("seq");
                    let line = tree.get("data").unwrap().get("all").and_then(Tree::as_text).unwrap();
                    let mut parts = line.split(':');
                    let (who, n) = (parts.next().unwrap(), parts.next().unwrap().parse::<u64>().unwrap());
                    // A player who joined late begins with the line that comes next.
                    let before = self.from.entry(who.to_owned()).or_insert(n - 1);
                    if self.resets == 0 {
                        assert_eq!(n, *before + 1, "a line of {who} is missing, doubled or out of order");
                    } else {
                        assert!(n > *before, "a line of {who} came twice");
                    }
                    *before = n;
                }
                "match.joined" => {
                    self.last_seq = int("seq");
                    self.next_n = int("n") + 1;
                }
                "match.players" => {
                    assert!(int("seq") > self.last_seq);
                    self.last_seq = int("seq");
                }
                "match.ack" => {
                    let was_waiting = std::mem::take(&mut self.is_waiting);
                    assert!(int("n") > self.acked || was_waiting, "an acknowledgement does not rise");
                    self.acked = int("n");
                }
                "match.waiting" => self.is_waiting = true,
                "match.resend" => self.next_n = int("n"),
                "match.reset" => {
                    assert!(int("seq") >= self.last_seq);
                    self.last_seq = int("seq");
                    self.next_n = int("n") + 1;
                    self.acked = self.acked.max(int("n"));
                    self.resets += 1;
                }
                "match.ended" => self.ends += 1,
                other => panic!("unexpected {other}: {tree:?}"),
            }
        }
        self.read = frames.len();
    }
}

/// The transport from a link to the owner.
#[derive(Default)]
struct Transport {
    /// Messages in flight, each with the time at which it arrives.
    queue: Mutex<VecDeque<(u64, Up)>>,
    /// The arrival time that the next message sent will get.
    due_ms: Mutex<u64>,
}

impl Uplink for Transport {
    fn send(&self, _: &NodeLife, match_id: MatchId, stream: u64, body: UpBody) {
        let due_ms = *self.due_ms.lock();
        self.queue.lock().push_back((
            due_ms,
            Up {
                target: match_id,
                stream,
                body,
            },
        ));
    }
    fn locate(&self, _: MatchId) {}
}

struct GatewayNode {
    life: NodeLife,
    link: MatchLink<Client>,
    clients: Vec<(Arc<Client>, Received)>,
    uplink: Transport,
    down: VecDeque<(u64, Down)>,
    /// The transport to this node is full.
    full: bool,
}

struct Simulation {
    rng: Xoshiro256PlusPlus,
    now_ms: u64,
    room: Room,
    /// The room's backup, in runs in which owners die.
    pair: Option<failover::Pair>,
    gateways: Vec<GatewayNode>,
    line_bytes: usize,
}

impl Simulation {
    fn new(seed: u64, line_bytes: usize) -> Self {
        let match_id = MatchId::from_u128(7);
        let owner = life("owner");
        let game = Match::create(echo(), StartRecord::new(match_id, echo(), seed, 0)).unwrap();
        let config = failover::config(&owner, 1);
        let mut room = Room::new(game, config);
        let mut effects = Vec::new();
        room.start(0, &mut effects).unwrap();
        room.open(0, &mut Vec::new());
        let gateways = ["a", "b", "c"].into_iter().zip(1u128..).map(|(name, index)| {
            let life = life(name);
            let mut link = MatchLink::new(
                match_id,
                1,
                Route::Known {
                    owner: owner.clone(),
                    epoch: 1,
                },
            );
            let uplink = Transport::default();
            let clients = (0..2u128).map(|which| {
                let bits = index * 10 + which;
                let attachment = Attachment {
                    number: 1,
                    session: SessionId::from_u128(bits),
                    node: life.name.clone(),
                    generation: 1,
                };
                let client = Arc::new(Client {
                    player: PlayerId::from_u128(bits),
                    attachment,
                    frames: Mutex::default(),
                    seat: Mutex::default(),
                    over: AtomicBool::new(false),
                    ending: Mutex::default(),
                });
                let options = JoinOptions {
                    place: None,
                    role: JoinRole::Player,
                    ctx: WirePayload::Absent,
                    moved_from: None,
                    returning: None,
                    password: None,
                    via: None,
                };
                link.join(
                    0,
                    SeatRequest {
                        session: Arc::clone(&client),
                        id: None,
                        options,
                        reply: None,
                    },
                    &uplink,
                );
                (client, Received::default())
            });
            let clients = clients.collect();
            GatewayNode {
                life,
                link,
                clients,
                uplink,
                down: VecDeque::new(),
                full: false,
            }
        });
        let gateways = gateways.collect();
        Self {
            rng: Xoshiro256PlusPlus::seed_from_u64(seed),
            now_ms: 0,
            room,
            pair: None,
            gateways,
            line_bytes,
        }
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.rng.next_u64().is_multiple_of(count)
    }

    fn step(&mut self, faults: bool) {
        self.now_ms += STEP_MS;
        let now_ms = self.now_ms;
        for index in 0..self.gateways.len() {
            if faults {
                self.inject_fault(index);
            }
            self.send_inputs(index);
            let delay_ms = self.rng.next_u64() % 30;
            let gateway = &mut self.gateways[index];
            *gateway.uplink.due_ms.lock() = now_ms + delay_ms;
            // In order: a message never overtakes an earlier one.
            loop {
                let due = gateway
                    .uplink
                    .queue
                    .lock()
                    .pop_front_if(|(due_ms, _)| *due_ms <= now_ms);
                let Some((_, up)) = due else { break };
                let mut effects = Vec::new();
                self.room.up(now_ms, &gateway.life, up, &mut effects);
                self.room.finish_busy(now_ms, &mut effects);
                effects.retain(|effect| !matches!(effect, RoomEffect::Seated { .. }));
                assert!(effects.is_empty(), "{effects:?}");
            }
        }
        let gateways = &mut self.gateways;
        let delay_ms = self.rng.next_u64() % 30;
        let send = |to: &NodeLife, frame| {
            let gateway = gateways.iter_mut().find(|gateway| gateway.life == *to).unwrap();
            if gateway.full {
                return false;
            }
            gateway.down.push_back((now_ms + delay_ms, Down::Frame(frame)));
            true
        };
        match &mut self.pair {
            Some(pair) => pair.pass(now_ms, &mut self.room, &mut self.rng, send),
            None => self.room.flush(send),
        }
        for gateway in &mut self.gateways {
            while let Some((_, Down::Frame(frame))) = gateway.down.pop_front_if(|(due_ms, _)| *due_ms <= now_ms) {
                let owner = self
                    .pair
                    .as_ref()
                    .map_or(life("owner"), |pair| pair.owner_under(frame.epoch));
                gateway.link.receive_frame(now_ms, &owner, frame, &gateway.uplink);
            }
            if now_ms.is_multiple_of(50) && gateway.link.needs_wake() {
                gateway.link.wake(now_ms, &gateway.uplink);
            }
            for (client, received) in &mut gateway.clients {
                ending::serve_last_view(&mut self.room, &client.ending);
                received.read(client);
            }
        }
    }

    fn inject_fault(&mut self, index: usize) {
        let (break_up, break_down, toggle) = (self.one_in(60), self.one_in(60), self.one_in(40));
        let now_ms = self.now_ms;
        let gateway = &mut self.gateways[index];
        if break_up {
            gateway.uplink.queue.lock().clear();
            gateway.link.resend(now_ms, &gateway.uplink);
        }
        if break_down {
            gateway.down.clear();
            self.room.link_lost(&gateway.life.name);
        }
        if break_up || break_down {
            gateway.link.connected(now_ms, &gateway.uplink);
        }
        if toggle {
            gateway.full = !gateway.full;
            if !gateway.full {
                self.room.writable(now_ms, &gateway.life.name, &mut Vec::new());
            }
        }
    }

    fn send_inputs(&mut self, index: usize) {
        for which in 0..2 {
            let sends = self.one_in(4);
            let gateway = &mut self.gateways[index];
            let (client, received) = &mut gateway.clients[which];
            let Some(seat) = *client.seat.lock() else {
                continue;
            };
            let sends = sends && !client.over.load(Ordering::Relaxed);
            if sends && received.next_n >= 1 && received.next_n <= INPUTS {
                let n = received.next_n;
                received.next_n += 1;
                let line = format!("{{\"all\":\"{}:{n}:{}\"}}", client.player, "x".repeat(self.line_bytes));
                let ask = ClientInput {
                    id: None,
                    n: Some(n),
                    data: Payload::Json(line.into()),
                };
                gateway.link.send(self.now_ms, client, seat, ask, &gateway.uplink);
            }
        }
    }

    fn heal(&mut self) {
        for index in 0..self.gateways.len() {
            if std::mem::take(&mut self.gateways[index].full) {
                let name = self.gateways[index].life.name.clone();
                self.room.writable(self.now_ms, &name, &mut Vec::new());
            }
        }
        for _ in 0..HEALING_STEPS {
            self.step(false);
        }
    }
}

fn seeds() -> Vec<u64> {
    match std::env::var("ROOKERY_SEED") {
        Ok(seed) => vec![seed.parse().unwrap()],
        Err(_) => (0..SEEDS).collect(),
    }
}

/// Runs a simulation, and prints its seed if it fails.
fn run(seed: u64, line_bytes: usize) -> Simulation {
    let simulation = std::panic::catch_unwind(|| {
        let mut simulation = Simulation::new(seed, line_bytes);
        for _ in 0..600 {
            simulation.step(true);
        }
        simulation.heal();
        simulation
    });
    simulation.unwrap_or_else(|panic| {
        eprintln!("this was ROOKERY_SEED={seed}");
        std::panic::resume_unwind(panic)
    })
}

#[test]
fn broken_and_congested_connections_lose_double_and_reorder_nothing() {
    for seed in seeds() {
        let simulation = run(seed, 0);
        for gateway in &simulation.gateways {
            assert!(
                !gateway.link.needs_wake(),
                "seed {seed}: the link does not come to rest"
            );
            for (client, received) in &gateway.clients {
                assert_eq!(received.resets, 0, "seed {seed}: the ring holds all of this");
                assert_eq!(
                    received.acked, INPUTS,
                    "seed {seed}: inputs of {} were lost",
                    client.player
                );
                let everyone = simulation.gateways.iter().flat_map(|gateway| &gateway.clients);
                for (speaker, _) in everyone {
                    let lines = received.from.get(&speaker.player.to_string());
                    assert_eq!(
                        lines,
                        Some(&INPUTS),
                        "seed {seed}: lines of {} were lost",
                        speaker.player
                    );
                }
            }
        }
    }
}

#[test]
fn a_question_for_what_was_missed_is_asked_again_over_the_next_connection() {
    let mut simulation = Simulation::new(1, 0);
    for _ in 0..100 {
        simulation.step(false);
    }
    let asks = |uplink: &Transport| {
        let bodies = uplink.queue.lock();
        bodies
            .iter()
            .filter(|(_, up)| matches!(up.body, UpBody::Resume { .. }))
            .count()
    };
    let (owner, now_ms) = (life("owner"), simulation.now_ms);
    let GatewayNode { link, uplink, .. } = &mut simulation.gateways[0];
    uplink.queue.lock().clear();
    link.connected(now_ms, uplink);
    assert_eq!(asks(uplink), 0, "nothing is missing");
    let (stream, epoch) = (1, 1);
    let ahead = DownFrame {
        target: link.match_id(),
        stream,
        epoch,
        prev: 1 << 30,
        last: 1 << 30,
        head: None,
        served: None,
        items: vec![],
        waits: None,
        paces: Vec::new(),
    };
    link.receive_frame(now_ms, &owner, ahead.clone(), uplink);
    link.receive_frame(now_ms, &owner, ahead, uplink);
    assert_eq!(asks(uplink), 1, "one gap is one question");
    link.connected(now_ms, uplink);
    assert_eq!(asks(uplink), 2, "the question may have been lost with the connection");
}

#[test]
fn what_the_ring_no_longer_has_is_never_a_silent_gap() {
    // 240 lines of 12 kB are more than twice what the ring keeps.
    let mut resets = 0;
    for seed in seeds().into_iter().take(20) {
        let simulation = run(seed, 12_000);
        for gateway in &simulation.gateways {
            for (client, received) in &gateway.clients {
                assert_eq!(
                    received.acked, INPUTS,
                    "seed {seed}: inputs of {} were lost",
                    client.player
                );
                resets += received.resets;
            }
        }
    }
    assert!(
        resets > 0 || std::env::var("ROOKERY_SEED").is_ok(),
        "no seed was hard enough to need a reset"
    );
}

#[test]
fn everyone_hears_of_the_end_once_whatever_breaks_then() {
    for seed in seeds() {
        let mut simulation = Simulation::new(seed, 0);
        for _ in 0..100 {
            simulation.step(false);
        }
        for gateway in &simulation.gateways {
            gateway
                .clients
                .iter()
                .for_each(|(client, _)| client.over.store(true, Ordering::Relaxed));
        }
        let mut effects = Vec::new();
        simulation
            .room
            .end(simulation.now_ms, EndReason::Operator, &mut effects);
        assert_eq!(effects.len(), 1, "the row must hear of it: {effects:?}");
        for _ in 0..50 {
            simulation.step(true);
        }
        simulation.heal();
        for gateway in &simulation.gateways {
            for (client, received) in &gateway.clients {
                assert_eq!(received.ends, 1, "seed {seed}: {} and the end", client.player);
            }
        }
        // A lost confirmation is not resent. The room waits for it, but no longer than this.
        assert!(
            simulation.room.is_done(simulation.now_ms + 10_000),
            "seed {seed}: the room waits for ever"
        );
    }
}

#[test]
fn a_gateway_that_was_given_up_and_comes_back_is_told_what_its_players_missed() {
    let mut resets = 0;
    for seed in seeds() {
        let mut simulation = Simulation::new(seed, 0);
        for step in 0..600 {
            simulation.step(true);
            if step % 150 == 149 {
                // The node was paused. When it runs again it reports who has a seat there.
                let now_ms = simulation.now_ms;
                let gateway = &mut simulation.gateways[step / 150 % 3];
                simulation
                    .room
                    .gateway_gone(now_ms, &gateway.life.name, 1, &mut Vec::new());
                gateway.down.clear();
                gateway.full = false;
                gateway.link.resend(now_ms, &gateway.uplink);
            }
        }
        simulation.heal();
        for gateway in &simulation.gateways {
            for (client, received) in &gateway.clients {
                assert_eq!(
                    received.acked, INPUTS,
                    "seed {seed}: inputs of {} were lost",
                    client.player
                );
                resets += received.resets;
            }
        }
    }
    assert!(
        resets > 0 || std::env::var("ROOKERY_SEED").is_ok(),
        "nobody was told of a gap"
    );
}

#[test]
fn a_gateway_that_was_given_up_gets_its_seats_back_although_its_report_was_lost() {
    for is_paused in [false, true] {
        let mut simulation = Simulation::new(1, 0);
        match is_paused {
            true => simulation.heal(),
            false => (0..10).for_each(|_| simulation.step(false)),
        }
        let (now_ms, gateway) = (simulation.now_ms, &mut simulation.gateways[0]);
        simulation
            .room
            .gateway_gone(now_ms, &gateway.life.name, 1, &mut Vec::new());
        if is_paused {
            gateway.link.notify_paused("owner");
        }
        simulation.heal();
        for (_, received) in &simulation.gateways[0].clients {
            assert_eq!((received.acked, received.is_waiting), (INPUTS, false));
        }
    }
}

#[test]
fn a_seat_that_was_given_up_hears_nothing_before_its_reset_although_a_neighbour_opens_the_stream_again() {
    let mut simulation = Simulation::new(1, 0);
    (0..30).for_each(|_| simulation.step(false));
    let name = simulation.gateways[0].life.name.clone();
    simulation
        .room
        .gateway_gone(simulation.now_ms, &name, 1, &mut Vec::new());
    // The others play on.
    (0..30).for_each(|_| simulation.step(false));
    let GatewayNode {
        link, clients, uplink, ..
    } = &mut simulation.gateways[0];
    let request = SeatRequest {
        session: Arc::clone(&clients[0].0),
        id: None,
        options: JoinOptions {
            place: None,
            role: JoinRole::Player,
            ctx: WirePayload::Absent,
            moved_from: None,
            returning: None,
            password: None,
            via: None,
        },
        reply: None,
    };
    link.join(simulation.now_ms, request, uplink);
    // Who joins again takes the lines as they come.
    clients[0].1.from.clear();
    simulation.heal();
    let neighbour = &simulation.gateways[0].clients[1].1;
    assert_eq!((neighbour.resets, neighbour.acked), (1, INPUTS));
}

#[test]
fn an_answer_to_an_earlier_connections_detach_leaves_the_seat_alone() {
    let mut simulation = Simulation::new(1, 0);
    (0..10).for_each(|_| simulation.step(false));
    let gateway = &mut simulation.gateways[0];
    let seat = gateway.clients[0].0.seat.lock().unwrap();
    let again = Up {
        target: gateway.link.match_id(),
        stream: 1,
        body: UpBody::Detach {
            req: 99,
            seat,
            attachment: 0,
        },
    };
    gateway.uplink.queue.lock().push_back((0, again));
    simulation.heal();
    assert_eq!(simulation.gateways[0].clients[0].1.acked, INPUTS);
}

#[test]
fn a_link_looks_for_its_match_when_a_later_life_of_the_owner_does_not_have_it() {
    let gateway = &mut Simulation::new(1, 0).gateways[0];
    let later = NodeLife {
        generation: 2,
        ..life("owner")
    };
    gateway.link.not_here(&later, 1, 0, &gateway.uplink);
    assert_eq!(gateway.link.route(), &Route::Locating { epoch: 1 });
}

#[test]
fn a_link_looks_for_its_match_when_the_owner_has_dropped_it_under_a_later_epoch() {
    let gateway = &mut Simulation::new(1, 0).gateways[0];
    gateway.link.not_here(&life("owner"), 1, 2, &gateway.uplink);
    assert_eq!(gateway.link.route(), &Route::Locating { epoch: 2 });
}
