//! Simulates players whose sockets keep dying, and who reconnect through any node. Each side notices a dead socket immediately, late or
//! never. The room, the links and the clients' sessions are the real ones; the transport delays and loses messages. The layer between a
//! link and a client's socket is minimal here: it opens sessions and answers pings.
//!
//! The invariant: an application receives every player's messages once and in order, or is told of a gap by a reset. Each of its inputs is
//! applied once.

use rookery_client::machine::{
    CallId, Effect, Input, MatchEvent, Message, Places, SeatId, Session as ClientSession, SocketId, json_of, tree_of,
};
use rookery_protocol::client::ResumedMatch;
use rookery_protocol::peer::Returning;
use serde_json::json;
use tokio::sync::oneshot;

/// The clients' heartbeat interval. It is short, so that many sockets die in one run.
const HEARTBEAT_MS: u64 = 1_500;
/// How long opening a session waits for an answer from the owner of its match.
const FOUND_WITHIN_MS: u64 = 1_000;
/// How many steps run after the faults end. It allows for an unanswered input, which is resent after ten seconds.
const HEALING_STEPS: u64 = 1_600;

use rookery_executor::room::RoomConfig;

use super::*;

/// One connection. Its client reads the frames until the socket dies.
struct Connection {
    player: PlayerId,
    attachment: Attachment,
    number: Mutex<u64>,
    frames: Mutex<VecDeque<Bytes>>,
    seat: Mutex<Option<Seat>>,
    closed: AtomicBool,
    /// A newer connection has resumed the session.
    replaced: AtomicBool,
}

impl Listener for Connection {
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
        *self.number.lock()
    }
    fn take_number(&self, number: u64) {
        let mut held = self.number.lock();
        *held = number.max(*held);
    }
    fn encoding(&self) -> Encoding {
        Encoding::Json
    }
    fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Relaxed)
    }
    fn push(&self, frame: Bytes) {
        self.frames.lock().push_back(frame);
    }
    fn push_latest(&self, _: MatchId, _: Arc<str>, frame: Bytes) {
        self.push(frame);
    }
    fn refuse_input(&self, _: Option<i64>, _: &str, _: u64) {}
    fn seated(&self, _: MatchId, seat: Seat) {
        *self.seat.lock() = Some(seat);
    }
    fn lose_seat(&self, _: MatchId) {
        *self.seat.lock() = None;
    }
    fn forget_match(&self, _: MatchId) {
        *self.seat.lock() = None;
    }
    fn replaced(&self) {
        self.replaced.store(true, Ordering::Relaxed);
    }
    fn follow(self: &Arc<Self>, _: Moved) {
        panic!("nobody is transferred");
    }
    fn refuse_join(self: &Arc<Self>, _: MatchId, _: Option<i64>, refusal: Refusal) {
        panic!("everybody is let in: {refusal:?}");
    }
    fn join_refused(&self, _: MatchId) {}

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
        refuse_join_since,
        end_with_last_view
    );
}

/// A client's end of its socket, with the messages in flight to the gateway.
struct Line {
    socket: SocketId,
    at: usize,
    connection: Arc<Connection>,
    up: VecDeque<(u64, Message)>,
    opening: Option<Opening>,
}

/// A session that is being opened, and waits to get its client's previous seat back.
struct Opening {
    id: Option<i64>,
    by_ms: u64,
    seat: oneshot::Receiver<Result<ResumedMatch, Refusal>>,
}

/// A simulated player: the client's session, and the application's state.
struct Player {
    id: PlayerId,
    client: ClientSession,
    line: Option<Line>,
    seat: Option<SeatId>,
    /// The number of the last message that the player sent. `applied` is how many are known to be applied.
    said: u64,
    applied: u64,
    resets: u64,
    heard: BTreeMap<String, u64>,
}

struct Gateway {
    life: NodeLife,
    link: MatchLink<Connection>,
    uplink: Transport,
    down: VecDeque<(u64, DownFrame)>,
}

struct World {
    rng: Xoshiro256PlusPlus,
    now_ms: u64,
    room: Room,
    gateways: Vec<Gateway>,
    players: Vec<Player>,
    /// Connections whose sockets are dead, with the time at which their gateway notices.
    dying: Vec<(u64, usize, Arc<Connection>)>,
    sessions: u128,
    line_bytes: usize,
}

/// The id of each client's first call, the join. Its other calls use the numbers of its messages.
const JOIN: CallId = CallId(0);

impl World {
    fn new(seed: u64, line_bytes: usize) -> Self {
        let match_id = MatchId::from_u128(7);
        let owner = life("owner");
        let game = Match::create(echo(), StartRecord::new(match_id, echo(), seed, 0)).unwrap();
        let mut room = Room::new(game, RoomConfig::of_tests(owner.name.clone(), 1));
        room.start(0, &mut Vec::new()).unwrap();
        room.open(0, &mut Vec::new());
        let gateway = |name| {
            let route = Route::Known {
                owner: owner.clone(),
                epoch: 1,
            };
            Gateway {
                life: life(name),
                link: MatchLink::new(match_id, 1, route),
                uplink: Transport::default(),
                down: VecDeque::new(),
            }
        };
        let mut world = Self {
            rng: Xoshiro256PlusPlus::seed_from_u64(seed),
            now_ms: 0,
            room,
            gateways: ["a", "b", "c"].map(gateway).into(),
            players: Vec::new(),
            dying: Vec::new(),
            sessions: 0,
            line_bytes,
        };
        for which in 0..4 {
            let places = Places::new("http://rookery.test").unwrap();
            let random = world.rng.next_u64() as u32;
            world.players.push(Player {
                id: PlayerId::from_u128(which as u128 + 1),
                client: ClientSession::new(places, random),
                line: None,
                seat: None,
                said: 0,
                applied: 0,
                resets: 0,
                heard: BTreeMap::new(),
            });
            let message = Message::new("match.join").with_text("match", match_id.to_string());
            world.tell(which, Input::Token(Some("token".into())));
            world.tell(which, Input::Start);
            world.tell(which, Input::Request { call: JOIN, message });
        }
        world
    }

    fn below(&mut self, count: usize) -> usize {
        (self.rng.next_u64() % count as u64) as usize
    }

    /// Feeds one input to a client's state machine, and performs the resulting effects.
    fn tell(&mut self, which: usize, input: Input) {
        for effect in self.players[which].client.step(self.now_ms, input) {
            match effect {
                Effect::Connect { socket, .. } => {
                    self.hang_up(which);
                    let at = self.below(3);
                    let connection = self.connection(which, at);
                    self.players[which].line = Some(Line {
                        socket,
                        at,
                        connection,
                        up: VecDeque::new(),
                        opening: None,
                    });
                    self.tell(which, Input::Connected(socket));
                }
                Effect::Say { socket, message } => {
                    let due_ms = self.now_ms + self.rng.next_u64() % 30;
                    let line = self.players[which].line.as_mut().filter(|line| line.socket == socket);
                    if let Some(line) = line {
                        let due_ms = line.up.back().map_or(due_ms, |(last_ms, _)| due_ms.max(*last_ms));
                        line.up.push_back((due_ms, message));
                    }
                }
                Effect::Close => self.hang_up(which),
                other => self.players[which].hear(other),
            }
        }
    }

    /// Makes the client abandon its socket. Its gateway notices immediately, or keeps writing to the socket for a while.
    fn hang_up(&mut self, which: usize) {
        let noticed_ms = self.now_ms + [0, 200, 3_000][self.below(3)];
        if let Some(line) = self.players[which].line.take() {
            self.dying.push((noticed_ms, line.at, line.connection));
        }
    }

    /// The network drops the player's socket. The client is told, or has to find out by itself.
    fn cut(&mut self, which: usize) {
        let Some(line) = &self.players[which].line else { return };
        let socket = line.socket;
        self.hang_up(which);
        if self.below(2) == 0 {
            let (code, reason) = (1006, String::new());
            self.tell(which, Input::Closed { socket, code, reason });
        }
    }

    /// A new connection of the player at a gateway.
    fn connection(&mut self, which: usize, at: usize) -> Arc<Connection> {
        self.sessions += 1;
        let number = 1_000 + self.sessions as u64;
        Arc::new(Connection {
            player: self.players[which].id,
            attachment: Attachment {
                number,
                session: SessionId::from_u128(self.sessions),
                node: self.gateways[at].life.name.clone(),
                generation: 1,
            },
            number: Mutex::new(number),
            frames: Mutex::default(),
            seat: Mutex::default(),
            closed: AtomicBool::new(false),
            replaced: AtomicBool::new(false),
        })
    }

    /// Makes the gateway process everything that has arrived from the client.
    fn serve(&mut self, which: usize) {
        loop {
            let now_ms = self.now_ms;
            let Some(line) = &mut self.players[which].line else {
                return;
            };
            if let Some(opening) = &mut line.opening {
                let seat = match opening.seat.try_recv() {
                    Ok(seat) => Some(seat.expect("the seat is kept")),
                    Err(_) if now_ms < opening.by_ms => return,
                    Err(_) if self.gateways[line.at].link.stop_returning(&line.connection) => None,
                    Err(_) => opening.seat.try_recv().ok().and_then(Result::ok),
                };
                let id = opening.id;
                line.opening = None;
                let opened = opened(&line.connection, id, true, seat);
                let socket = line.socket;
                self.tell(which, Input::Heard(socket, opened));
                continue;
            }
            let Some((_, message)) = line.up.pop_front_if(|(due_ms, _)| *due_ms <= now_ms) else {
                return;
            };
            let (socket, connection) = (line.socket, Arc::clone(&line.connection));
            match message.kind.as_str() {
                "session.open" => match resumed(&message) {
                    None => {
                        let opened = opened(&connection, message.id, false, None);
                        self.tell(which, Input::Heard(socket, opened));
                    }
                    Some((session, seq)) => {
                        let returning = Returning {
                            seq,
                            session: Some(session),
                            keeps_seat: true,
                        };
                        let (reply, seat) = oneshot::channel();
                        let (id, by_ms) = (message.id, now_ms + FOUND_WITHIN_MS);
                        line.opening = Some(Opening { id, by_ms, seat });
                        let at = line.at;
                        self.join(at, connection, None, Some(returning), Some(reply));
                    }
                },
                "session.ping" => {
                    let mut pong = Message::new("session.pong");
                    pong.id = message.id;
                    self.tell(which, Input::Heard(socket, pong));
                }
                "match.join" => {
                    let returning = message.number("since").map(|seq| Returning {
                        seq,
                        session: None,
                        keeps_seat: false,
                    });
                    let at = line.at;
                    self.join(at, connection, message.id, returning, None);
                }
                "match.send" => {
                    let Some(seat) = *connection.seat.lock() else { continue };
                    let data = json_of(message.get("data").unwrap().clone()).to_string();
                    let input = ClientInput {
                        id: message.id,
                        n: message.number("n"),
                        data: Payload::Json(data.into()),
                    };
                    let Gateway { link, uplink, .. } = &mut self.gateways[line.at];
                    link.send(now_ms, &connection, seat, input, uplink);
                }
                other => panic!("the client asks for {other}"),
            }
        }
    }

    /// Requests the player's seat for a session at gateway `at`.
    fn join(
        &mut self,
        at: usize,
        session: Arc<Connection>,
        id: Option<i64>,
        returning: Option<Returning>,
        reply: Option<oneshot::Sender<Result<ResumedMatch, Refusal>>>,
    ) {
        let request = SeatRequest {
            session,
            id,
            options: JoinOptions {
                place: None,
                role: JoinRole::Player,
                ctx: WirePayload::Absent,
                moved_from: None,
                returning,
                password: None,
                via: None,
            },
            reply,
        };
        let Gateway { link, uplink, .. } = &mut self.gateways[at];
        link.join(self.now_ms, request, uplink);
    }

    /// Makes the client read the frames that have arrived on its socket.
    fn read(&mut self, which: usize) {
        loop {
            let Some(line) = &self.players[which].line else { return };
            // What was missed waits until the session is open.
            if line.opening.is_some() {
                return;
            }
            let Some(frame) = line.connection.frames.lock().pop_front() else {
                return;
            };
            let message = Message::read(Encoding::Json, &frame).unwrap();
            self.tell(which, Input::Heard(line.socket, message));
        }
    }

    /// Makes the application send its next message, even without a connection. Nothing is sent until all players are seated.
    fn speak(&mut self, which: usize) {
        if self.players.iter().any(|player| player.seat.is_none()) {
            return;
        }
        let player = &mut self.players[which];
        let Some(seat) = player.seat.filter(|_| player.said < INPUTS) else {
            return;
        };
        player.said += 1;
        let line = format!("{}:{}:{}", player.id, player.said, "x".repeat(self.line_bytes));
        let (call, data) = (
            CallId(player.said),
            rookery_client::Payload::of(&json!({"all": line})).unwrap(),
        );
        self.tell(which, Input::Send { seat, call, data });
    }

    fn step(&mut self, faults: bool) {
        self.now_ms += STEP_MS;
        let now_ms = self.now_ms;
        for which in 0..self.players.len() {
            if faults && self.below(150) == 0 {
                self.cut(which);
            }
            while self.players[which]
                .client
                .next_wake()
                .is_some_and(|wake_ms| wake_ms <= now_ms)
            {
                self.tell(which, Input::Wake);
            }
            self.serve(which);
            self.read(which);
            if self.below(4) == 0 {
                self.speak(which);
            }
        }
        for (at, connection) in self.gone(now_ms) {
            connection.closed.store(true, Ordering::Relaxed);
            let Gateway { link, uplink, .. } = &mut self.gateways[at];
            link.detach(now_ms, &connection, uplink);
        }
        self.carry(faults);
    }

    /// Takes the connections that their gateways now notice are dead, or close because the session was resumed elsewhere.
    fn gone(&mut self, now_ms: u64) -> Vec<(usize, Arc<Connection>)> {
        for line in self.players.iter().filter_map(|player| player.line.as_ref()) {
            let is_replaced = line.connection.replaced.load(Ordering::Relaxed);
            assert!(!is_replaced, "the newest connection counts");
        }
        let is_gone = |(noticed_ms, _, connection): &mut (u64, usize, Arc<Connection>)| {
            now_ms >= *noticed_ms || connection.replaced.load(Ordering::Relaxed)
        };
        self.dying
            .extract_if(.., is_gone)
            .map(|(_, at, connection)| (at, connection))
            .collect()
    }

    /// Carries messages between the gateways and the owner.
    fn carry(&mut self, faults: bool) {
        let now_ms = self.now_ms;
        for at in 0..self.gateways.len() {
            let (delay_ms, breaks) = (self.rng.next_u64() % 30, faults && self.below(100) == 0);
            let gateway = &mut self.gateways[at];
            *gateway.uplink.due_ms.lock() = now_ms + delay_ms;
            if breaks {
                gateway.uplink.queue.lock().clear();
                gateway.down.clear();
                self.room.link_lost(&gateway.life.name);
                gateway.link.resend(now_ms, &gateway.uplink);
                gateway.link.connected(now_ms, &gateway.uplink);
            }
            loop {
                let due = gateway
                    .uplink
                    .queue
                    .lock()
                    .pop_front_if(|(due_ms, _)| *due_ms <= now_ms);
                let Some((_, up)) = due else { break };
                self.room.up(now_ms, &gateway.life, up, &mut Vec::new());
                self.room.finish_busy(now_ms, &mut Vec::new());
            }
        }
        let (gateways, delay_ms) = (&mut self.gateways, self.rng.next_u64() % 30);
        self.room.flush(|to, frame| {
            let gateway = gateways.iter_mut().find(|gateway| gateway.life == *to).unwrap();
            gateway.down.push_back((now_ms + delay_ms, frame));
            true
        });
        for gateway in &mut self.gateways {
            while let Some((_, frame)) = gateway.down.pop_front_if(|(due_ms, _)| *due_ms <= now_ms) {
                gateway
                    .link
                    .receive_frame(now_ms, &life("owner"), frame, &gateway.uplink);
            }
            if now_ms.is_multiple_of(50) && gateway.link.needs_wake() {
                gateway.link.wake(now_ms, &gateway.uplink);
            }
        }
    }
}

impl Player {
    /// Handles an effect that the client reports to the application.
    fn hear(&mut self, effect: Effect) {
        match effect {
            Effect::Joined { call: JOIN, seat, .. } => self.seat = Some(seat),
            Effect::Done(CallId(n)) => {
                assert_eq!(n, self.applied + 1, "inputs are applied in order");
                self.applied = n;
            }
            Effect::Match { event, .. } => match event {
                MatchEvent::Data { data, .. } => self.hear_line(data.json()["all"].as_str().unwrap()),
                MatchEvent::Reset { .. } => self.resets += 1,
                MatchEvent::Players(_) | MatchEvent::Seated(_) | MatchEvent::Waiting(_) => {}
                other => panic!("the match goes on: {other:?}"),
            },
            Effect::Link { .. } => {}
            other => panic!("unexpected: {other:?}"),
        }
    }

    fn hear_line(&mut self, line: &str) {
        let mut parts = line.split(':');
        let (who, n) = (parts.next().unwrap(), parts.next().unwrap().parse::<u64>().unwrap());
        let before = self.heard.entry(who.to_owned()).or_insert(n - 1);
        let follows = if self.resets == 0 {
            n == *before + 1
        } else {
            n > *before
        };
        assert!(follows, "{:?} hears line {n} of {who} after {before}", self.id);
        *before = n;
    }
}

/// The session and the last `seq` that a client names when it comes back.
fn resumed(message: &Message) -> Option<(SessionId, u64)> {
    let resume = json_of(message.get("resume")?.clone());
    let seq = resume["matches"].as_object()?.values().next()?.as_u64()?;
    Some((resume["token"].as_str()?.parse().unwrap(), seq))
}

/// Builds `session.opened` as `session::host` does. The token is the session's id. If the match's owner has not answered, the client is
/// told to join again.
fn opened(connection: &Connection, id: Option<i64>, is_resumed: bool, seat: Option<ResumedMatch>) -> Message {
    let matches = seat.iter().map(|seat| {
        let ResumedMatch {
            target, seat, seq, n, ..
        } = seat;
        json!({"match": target, "seat": seat, "seq": seq, "n": n, "codec": "json"})
    });
    let gone = (is_resumed && seat.is_none()).then(|| json!({"match": MatchId::from_u128(7), "why": "join_again"}));
    let opened = json!({
        "type": "session.opened", "id": id, "session": connection.attachment.session, "player": connection.player,
        "node": connection.attachment.node.to_string(), "nodes": [], "resume_token": connection.attachment.session,
        "resumed": is_resumed, "matches": matches.collect::<Vec<_>>(), "gone": Vec::from_iter(gone), "grace_ms": 15_000,
        "heartbeat_ms": HEARTBEAT_MS,
    });
    Message::try_from(tree_of(opened)).unwrap()
}

fn play(seed: u64, line_bytes: usize) -> World {
    let played = std::panic::catch_unwind(|| {
        let mut world = World::new(seed, line_bytes);
        for _ in 0..2_000 {
            world.step(true);
        }
        for _ in 0..HEALING_STEPS {
            world.step(false);
        }
        for player in &world.players {
            assert_eq!(player.said, INPUTS, "{:?} has not spoken to the end", player.id);
            assert_eq!(player.applied, INPUTS, "inputs of {:?} were lost", player.id);
        }
        world
    });
    played.unwrap_or_else(|panic| {
        eprintln!("this was ROOKERY_SEED={seed}");
        std::panic::resume_unwind(panic)
    })
}

#[test]
fn players_whose_sockets_die_miss_nothing_and_repeat_nothing_on_whichever_node_they_come_back() {
    let mut sessions = 0;
    for seed in seeds() {
        let world = play(seed, 0);
        sessions += world.sessions;
        for player in &world.players {
            assert_eq!(player.resets, 0, "seed {seed}: the ring holds all of this");
            for (who, last) in &player.heard {
                assert_eq!(*last, INPUTS, "seed {seed}: {:?} lacks lines of {who}", player.id);
            }
            assert_eq!(player.heard.len(), world.players.len(), "seed {seed}");
        }
    }
    assert!(
        sessions > 10 * seeds().len() as u128,
        "too few connections broke: {sessions}"
    );
}

#[test]
fn who_was_away_for_longer_than_the_ring_reaches_is_told_so() {
    let mut resets = 0;
    for seed in seeds().into_iter().take(20) {
        let world = play(seed, 12_000);
        resets += world.players.iter().map(|player| player.resets).sum::<u64>();
    }
    let is_one_seed = std::env::var("ROOKERY_SEED").is_ok();
    assert!(is_one_seed || resets > 0, "no seed was hard enough to need a reset");
}
