//! Simulates one player with several connections, at once and one after the other, through nodes whose clocks differ
//! and jump. The room and the links are the real ones; the transport delays and loses messages.
//!
//! The invariant: the connection whose client asked last has the seat, and no other connection believes that it has it.

use std::sync::atomic::AtomicU64;

use rookery_executor::room::RoomConfig;

use super::*;

/// The steps between two actions of the player. It is longer than a frame is in flight, because two joins closer than that have no defined
/// order.
const APART_STEPS: u64 = 10;

/// One connection of the player.
struct Tab {
    attachment: Attachment,
    number: AtomicU64,
    closed: AtomicBool,
    seat: Mutex<Option<Seat>>,
}

impl Listener for Tab {
    fn player(&self) -> PlayerId {
        PlayerId::from_u128(1)
    }
    fn name(&self) -> &str {
        "ana"
    }
    fn attachment(&self) -> &Attachment {
        &self.attachment
    }
    fn number(&self) -> u64 {
        self.number.load(Ordering::Relaxed)
    }
    fn take_number(&self, number: u64) {
        self.number.fetch_max(number, Ordering::Relaxed);
    }
    fn encoding(&self) -> Encoding {
        Encoding::Json
    }
    fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Relaxed)
    }
    fn push(&self, _: Bytes) {}
    fn push_latest(&self, _: MatchId, _: Arc<str>, _: Bytes) {}
    fn refuse_input(&self, _: Option<i64>, _: &str, _: u64) {}
    fn seated(&self, _: MatchId, seat: Seat) {
        *self.seat.lock() = Some(seat);
    }
    fn lose_seat(&self, match_id: MatchId) {
        self.forget_match(match_id);
    }
    fn forget_match(&self, _: MatchId) {
        *self.seat.lock() = None;
    }
    fn replaced(&self) {
        panic!("no session is resumed");
    }
    fn follow(self: &Arc<Self>, _: Moved) {
        panic!("nobody is transferred");
    }
    fn refuse_join(self: &Arc<Self>, _: MatchId, _: Option<i64>, _: Refusal) {}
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

struct Node {
    life: NodeLife,
    link: MatchLink<Tab>,
    uplink: Transport,
    down: VecDeque<(u64, DownFrame)>,
    clock_ms: u64,
}

struct TabSimulation {
    rng: Xoshiro256PlusPlus,
    now_ms: u64,
    room: Room,
    nodes: Vec<Node>,
    tabs: Vec<(usize, Arc<Tab>)>,
    asked_last: Option<usize>,
}

impl TabSimulation {
    fn new(seed: u64) -> Self {
        let match_id = MatchId::from_u128(7);
        let owner = life("owner");
        let game = Match::create(echo(), StartRecord::new(match_id, echo(), seed, 0)).unwrap();
        let mut room = Room::new(game, RoomConfig::of_tests(owner.name.clone(), 1));
        room.start(0, &mut Vec::new()).unwrap();
        room.open(0, &mut Vec::new());
        let node = |name| {
            let route = Route::Known {
                owner: owner.clone(),
                epoch: 1,
            };
            Node {
                life: life(name),
                link: MatchLink::new(match_id, 1, route),
                uplink: Transport::default(),
                down: VecDeque::new(),
                clock_ms: 1_000_000,
            }
        };
        Self {
            rng: Xoshiro256PlusPlus::seed_from_u64(seed),
            now_ms: 0,
            room,
            nodes: ["a", "b", "c"].map(node).into(),
            tabs: Vec::new(),
            asked_last: None,
        }
    }

    fn below(&mut self, count: usize) -> usize {
        (self.rng.next_u64() % count as u64) as usize
    }

    /// The player opens another connection, closes one, or joins again in one that lost the seat.
    fn act(&mut self) {
        let open: Vec<usize> = (0..self.tabs.len())
            .filter(|tab| !self.tabs[*tab].1.is_closed())
            .collect();
        match self.below(4) {
            0 if !open.is_empty() => {
                let tab = open[self.below(open.len())];
                self.join(tab);
            }
            1 if !open.is_empty() => {
                let which = open[self.below(open.len())];
                let (at, tab) = self.tabs[which].clone();
                tab.closed.store(true, Ordering::Relaxed);
                *tab.seat.lock() = None;
                let Node { link, uplink, .. } = &mut self.nodes[at];
                link.detach(self.now_ms, &tab, uplink);
            }
            _ => {
                // A wall clock may be set to anything at any time.
                let at = self.below(self.nodes.len());
                self.nodes[at].clock_ms = self.rng.next_u64() % 2_000_000;
                let number = self.nodes[at].clock_ms;
                let attachment = Attachment {
                    number,
                    session: SessionId::from_u128(self.tabs.len() as u128 + 1),
                    node: self.nodes[at].life.name.clone(),
                    generation: 1,
                };
                let tab = Tab {
                    attachment,
                    number: AtomicU64::new(number),
                    closed: AtomicBool::new(false),
                    seat: Mutex::default(),
                };
                self.tabs.push((at, Arc::new(tab)));
                self.join(self.tabs.len() - 1);
            }
        }
    }

    fn join(&mut self, which: usize) {
        let (at, session) = self.tabs[which].clone();
        let ask = SeatRequest {
            session,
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
        let Node { link, uplink, .. } = &mut self.nodes[at];
        link.join(self.now_ms, ask, uplink);
        self.asked_last = Some(which);
    }

    fn step(&mut self, faults: bool) {
        self.now_ms += STEP_MS;
        let now_ms = self.now_ms;
        for at in 0..self.nodes.len() {
            let (delay_ms, breaks) = (self.rng.next_u64() % 30, faults && self.below(60) == 0);
            let node = &mut self.nodes[at];
            *node.uplink.due_ms.lock() = now_ms + delay_ms;
            if breaks {
                node.uplink.queue.lock().clear();
                node.down.clear();
                self.room.link_lost(&node.life.name);
                node.link.resend(now_ms, &node.uplink);
                node.link.connected(now_ms, &node.uplink);
            }
            loop {
                let due = node.uplink.queue.lock().pop_front_if(|(due_ms, _)| *due_ms <= now_ms);
                let Some((_, up)) = due else { break };
                self.room.up(now_ms, &node.life, up, &mut Vec::new());
                self.room.finish_busy(now_ms, &mut Vec::new());
            }
        }
        let (nodes, delay_ms) = (&mut self.nodes, self.rng.next_u64() % 30);
        self.room.flush(|to, frame| {
            let node = nodes.iter_mut().find(|node| node.life == *to).unwrap();
            node.down.push_back((now_ms + delay_ms, frame));
            true
        });
        for node in &mut self.nodes {
            while let Some((_, frame)) = node.down.pop_front_if(|(due_ms, _)| *due_ms <= now_ms) {
                node.link.receive_frame(now_ms, &life("owner"), frame, &node.uplink);
            }
            if now_ms.is_multiple_of(50) && node.link.needs_wake() {
                node.link.wake(now_ms, &node.uplink);
            }
        }
    }
}

impl TabSimulation {
    fn run(&mut self) {
        for step in 0..300 {
            if step % APART_STEPS == 0 && self.below(3) > 0 {
                self.act();
            }
            self.step(true);
        }
        for _ in 0..HEALING_STEPS {
            self.step(false);
        }
    }

    /// The session whose connection has the seat.
    fn holder(&self) -> Option<SessionId> {
        let part = self.room.game().part();
        let held = part.seat(part.seat_of(PlayerId::from_u128(1))?)?;
        let attachment = held.attachment.as_ref().filter(|_| held.away_since_ms.is_none());
        attachment.map(|attachment| attachment.session)
    }

    fn check_seats(&self, seed: u64) {
        for (_, tab) in &self.tabs {
            let believes = tab.seat.lock().is_some();
            let has = self.holder() == Some(tab.attachment.session);
            assert_eq!(believes, has, "seed {seed}: {:?}", tab.attachment);
        }
    }
}

#[test]
fn whoever_asked_last_has_the_seat_whatever_the_clocks_of_the_nodes_say() {
    let (mut seated, mut lower) = (0, 0);
    for seed in seeds() {
        let mut simulation = TabSimulation::new(seed);
        simulation.run();
        simulation.check_seats(seed);
        let last = &simulation.tabs[simulation.asked_last.unwrap()].1;
        if !last.is_closed() {
            assert_eq!(
                simulation.holder(),
                Some(last.attachment.session),
                "seed {seed}: not the last one"
            );
            seated += 1;
            let numbers = simulation.tabs.iter().map(|(_, tab)| tab.attachment.number);
            lower += usize::from(numbers.max() > Some(last.attachment.number));
        }
    }
    let is_one_seed = std::env::var("ROOKERY_SEED").is_ok();
    assert!(
        is_one_seed || (seated > 20 && lower > 10),
        "too few seeds say anything: {seated}, {lower}"
    );
}
