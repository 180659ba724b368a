//! Extends the simulation with a backup, and owners that die at any moment. The room, its replication, the backup's state machine and the
//! replay are the real ones. Messages between owner and backup are delayed and lost.

use std::cell::RefCell;

use rookery_executor::primary::{BackupChoice, KnownPages, OwnerInput, Pass, Primary, PrimaryIo};
use rookery_executor::room::{BackupRule, CapturedRoom, Rebuilt, RoomConfig};
use rookery_ownership::backup::{self, Backup};
use rookery_ownership::lease::Moment;
use rookery_ownership::message::{Batch, Body, ToBackup};
use rookery_ownership::row::{Configuration, Row, Swap};
use rookery_protocol::Digest;
use rookery_protocol::peer::Item;
use rookery_protocol::peer::replication::{Changes, Replication, ReplicationBody, Snapshot};

use super::*;

type BackupInput = backup::Input<NodeLife, Changes, Snapshot>;

pub(super) fn config(owner: &NodeLife, epoch: u64) -> RoomConfig {
    RoomConfig {
        backups: BackupRule::Wanted,
        ..RoomConfig::of_tests(owner.name.clone(), epoch)
    }
}

/// Records the owner's messages to its backup, and its requests to change the match's row.
struct Sent {
    /// The only node that can become the owner's backup.
    other: NodeLife,
    messages: RefCell<VecDeque<ToBackup<Changes, Snapshot>>>,
    swaps: RefCell<Vec<Swap<NodeLife>>>,
}

impl PrimaryIo for Sent {
    fn send(&self, _: &NodeLife, Replication { epoch, body, .. }: Replication) {
        let ReplicationBody::Append {
            after,
            up_to,
            changes: records,
        } = body
        else {
            panic!("nothing moves")
        };
        let body = Body::Append(Batch { after, up_to, records });
        self.messages.borrow_mut().push_back(ToBackup { epoch, body });
    }

    fn send_snapshot(&self, _: &NodeLife, (_, epoch, at): (MatchId, u64, u64), room: CapturedRoom, _: KnownPages) {
        let body = Body::Image {
            at,
            image: room.encode(),
        };
        self.messages.borrow_mut().push_back(ToBackup { epoch, body });
    }

    fn ask_row(&self, _: MatchId, swap: Option<Swap<NodeLife>>) {
        self.swaps.borrow_mut().extend(swap);
    }

    fn find_backup(&self, _: rookery_protocol::Digest, _: u64, except: Option<&NodeLife>) -> BackupChoice {
        except.map_or(BackupChoice::Node(self.other.clone()), |_| BackupChoice::Nobody)
    }

    fn keep_copy(&self, _: &NodeLife, _: MatchId, _: u64, _: CapturedRoom) -> bool {
        false
    }

    fn is_store_up(&self) -> bool {
        true
    }
}

pub(super) struct Pair {
    primary: Primary,
    sent: Sent,
    backup: Backup<NodeLife, Changes, Snapshot>,
    row: Row<NodeLife>,
    /// Every owner so far, keyed by the epoch in which it took over.
    owners: BTreeMap<u64, NodeLife>,
    /// The module versions that the room has run, by digest.
    modules: BTreeMap<Digest, Module>,
}

impl Pair {
    pub(super) fn new(now_ms: u64, room: &mut Room, mut owners: BTreeMap<u64, NodeLife>) -> Self {
        let (epoch, owner) = (room.epoch(), life(room.config().node.as_str()));
        let other = life(&format!("after-{epoch}"));
        owners.insert(epoch, owner.clone());
        let mut pair = Self {
            primary: Primary::new(room),
            backup: Backup::new(now_ms, other.clone(), owner.clone(), epoch + 1),
            sent: Sent {
                other,
                messages: RefCell::default(),
                swaps: RefCell::default(),
            },
            row: Row {
                configuration: Configuration {
                    epoch,
                    owner,
                    backup: None,
                },
                incarnation: 0,
                is_over: false,
            },
            owners,
            modules: BTreeMap::new(),
        };
        pair.step_backup(now_ms, BackupInput::Ready);
        pair
    }

    pub(super) fn owner_under(&self, epoch: u64) -> NodeLife {
        self.owners.range(..=epoch).next_back().unwrap().1.clone()
    }

    pub(super) fn pass(
        &mut self,
        now_ms: u64,
        room: &mut Room,
        rng: &mut Xoshiro256PlusPlus,
        send: impl FnMut(&NodeLife, DownFrame) -> bool,
    ) {
        let module = room.game().module();
        self.modules.entry(module.digest()).or_insert_with(|| module.clone());
        if rng.next_u64().is_multiple_of(3) {
            for message in self.sent.messages.take() {
                if matches!(message.body, Body::Image { .. }) || !rng.next_u64().is_multiple_of(20) {
                    let from = self.row.configuration.owner.clone();
                    self.step_backup(now_ms, BackupInput::Message { from, message });
                }
            }
            for swap in self.sent.swaps.take() {
                self.row.swap(&swap);
                self.primary.input(OwnerInput::Row(Some(self.row.clone())));
            }
        }
        if rng.next_u64().is_multiple_of(100) {
            self.primary.input(OwnerInput::Refresh);
        }
        let pass = Pass {
            moment: Moment::without_lease(now_ms),
            is_writing: false,
            is_frozen: false,
        };
        self.primary.replicate(pass, room, &self.sent);
        self.primary.send_cleared(pass, room, send, &mut Vec::new());
    }

    /// Kills the owner, so that the backup takes the room over. Returns the new owner, or `None` if there is no backup.
    pub(super) fn kill_owner(&mut self, now_ms: u64, room: &mut Room) -> Option<NodeLife> {
        self.row.configuration.backup.as_ref()?;
        let gone = BackupInput::Gone(self.row.configuration.owner.clone());
        *room = self.step_backup(now_ms, gone).expect("the backup takes over");
        room.open(now_ms, &mut Vec::new());
        let next = Pair::new(now_ms, room, self.owners.clone());
        let before = std::mem::replace(self, next);
        self.modules = before.modules;
        Some(before.sent.other)
    }

    /// Feeds an input to the backup's state machine. Returns the new room if the backup has taken over.
    fn step_backup(&mut self, now_ms: u64, input: BackupInput) -> Option<Room> {
        let (mut effects, mut room) = (Vec::new(), None);
        self.backup.step(Moment::without_lease(now_ms), input, &mut effects);
        for effect in effects {
            match effect {
                backup::Effect::Answer { answer, .. } => self.primary.input(OwnerInput::Answer {
                    from: self.sent.other.clone(),
                    answer,
                }),
                backup::Effect::ReadRow | backup::Effect::Swap(_) => {
                    if let backup::Effect::Swap(swap) = effect {
                        self.row.swap(&swap);
                    }
                    room = self.step_backup(
                        now_ms,
                        BackupInput::Row {
                            asked_ms: now_ms,
                            row: Some(self.row.clone()),
                        },
                    );
                }
                backup::Effect::Own(copy) => {
                    let since = copy.journal.iter().map(|batch| &batch.records);
                    let rebuilt = Rebuilt::new(copy.image.as_ref().unwrap(), since, &self.modules).unwrap();
                    let config = config(&self.sent.other, copy.configuration.epoch);
                    room = Some(Room::rebuilt(now_ms, rebuilt, config, &mut Vec::new()));
                }
                backup::Effect::Drop => panic!("the row names no other backup"),
            }
        }
        room
    }
}

impl Simulation {
    fn replicated(seed: u64) -> Self {
        let mut simulation = Self::new(seed, 0);
        simulation.pair = Some(Pair::new(0, &mut simulation.room, BTreeMap::new()));
        simulation
    }

    /// Kills the owner if it has a backup. Some of its last frames still arrive, and not every gateway is told of the new owner.
    fn kill_owner(&mut self) -> bool {
        let now_ms = self.now_ms;
        let Some(owner) = (self.pair.as_mut()).and_then(|pair| pair.kill_owner(now_ms, &mut self.room)) else {
            return false;
        };
        for gateway in &mut self.gateways {
            gateway.uplink.queue.lock().clear();
            gateway.down.truncate(self.rng.next_u64() as usize % 3);
            if self.rng.next_u64().is_multiple_of(2) {
                gateway
                    .link
                    .located(now_ms, owner.clone(), self.room.epoch(), 0, &gateway.uplink);
            }
        }
        true
    }
}

#[test]
fn owners_that_die_at_any_moment_lose_double_and_reorder_nothing() {
    for seed in seeds() {
        println!("ROOKERY_SEED={seed}");
        let (mut simulation, mut deaths) = (Simulation::replicated(seed), 0);
        for _ in 0..500 {
            simulation.step(seed % 2 == 0);
            deaths += u32::from(simulation.one_in(20) && simulation.kill_owner());
        }
        simulation.heal();
        assert!(deaths > 3, "{deaths}");
        for (client, received) in simulation.gateways.iter().flat_map(|gateway| &gateway.clients) {
            assert_eq!((received.resets, received.acked), (0, INPUTS));
            assert!(received.from.contains_key(&client.player.to_string()));
            assert!(
                received.from.values().all(|last| *last == INPUTS),
                "{:?}",
                received.from
            );
        }
    }
}

#[test]
fn an_end_that_anybody_has_heard_is_heard_by_all_although_the_owner_dies() {
    let mut ended = Vec::new();
    for seed in seeds() {
        let mut simulation = Simulation::replicated(seed);
        (0..100).for_each(|_| simulation.step(false));
        let clients = simulation.gateways.iter().flat_map(|gateway| &gateway.clients);
        clients.for_each(|(client, _)| client.over.store(true, Ordering::Relaxed));
        simulation
            .room
            .end(simulation.now_ms, EndReason::Operator, &mut Vec::new());
        (0..seed % 8).for_each(|_| simulation.step(false));
        simulation.kill_owner();
        simulation.heal();
        ended.push(simulation.room.match_end().is_some());
        for (_, received) in simulation.gateways.iter().flat_map(|gateway| &gateway.clients) {
            assert_eq!(Some(received.ends), ended.last().copied().map(u64::from), "seed {seed}");
        }
    }
    assert!(ended.len() == 1 || ended.contains(&true) && ended.contains(&false));
}

/// The numbers of the inputs that a gateway has sent since the last call.
fn inputs_sent(gateway: &GatewayNode) -> Vec<u64> {
    let sent = std::mem::take(&mut *gateway.uplink.queue.lock());
    let numbers = sent.into_iter().filter_map(|(_, up)| match up.body {
        UpBody::Input { n, .. } => Some(n),
        _ => None,
    });
    numbers.collect()
}

fn send_input(gateway: &mut GatewayNode, n: u64) {
    let client = Arc::clone(&gateway.clients[0].0);
    let seat = client.seat.lock().unwrap();
    let input = ClientInput {
        id: None,
        n: Some(n),
        data: Payload::Json("1".into()),
    };
    gateway.link.send(0, &client, seat, input, &gateway.uplink);
}

/// Returns a gateway that holds six inputs of one seat and has sent only the first to a new owner. Also returns an empty frame that
/// continues the gateway's stream.
fn with_backlog() -> (GatewayNode, DownFrame) {
    let mut simulation = Simulation::new(1, 0);
    let (mut gateway, mut last) = (simulation.gateways.remove(0), None);
    for (_, up) in std::mem::take(&mut *gateway.uplink.queue.lock()) {
        simulation.room.up(0, &gateway.life, up, &mut Vec::new());
        simulation.room.finish_busy(0, &mut Vec::new());
    }
    simulation.room.flush(|_, frame| {
        last = Some(frame.clone());
        gateway.link.receive_frame(0, &life("owner"), frame, &gateway.uplink);
        true
    });
    (1..=5).for_each(|n| send_input(&mut gateway, n));
    assert_eq!(inputs_sent(&gateway), [1, 2, 3, 4, 5]);
    gateway.link.located(0, life("next"), 2, 0, &gateway.uplink);
    send_input(&mut gateway, 6);
    assert_eq!(inputs_sent(&gateway), [1]);
    let last = last.unwrap();
    let frame = DownFrame {
        epoch: 2,
        prev: last.last,
        head: None,
        items: Vec::new(),
        ..last
    };
    (gateway, frame)
}

#[test]
fn a_new_owner_gets_a_backlog_after_its_first_input_and_not_again_with_a_new_backup() {
    let (mut gateway, frame) = with_backlog();
    let seat = gateway.clients[0].0.seat.lock().unwrap();
    let mut receive = |from: &str, epoch: u64, items: Vec<Item>| {
        let frame = DownFrame {
            epoch,
            items,
            ..frame.clone()
        };
        gateway.link.receive_frame(0, &life(from), frame, &gateway.uplink);
        inputs_sent(&gateway)
    };
    assert_eq!(
        receive("next", 2, vec![Item::Ack { seat, n: 1, seq: 0 }]),
        [2, 3, 4, 5, 6]
    );
    assert!(receive("next", 3, Vec::new()).is_empty());
    // In between another node may have had the match.
    assert_eq!(receive("next", 5, Vec::new()), [2]);
    assert_eq!(receive("third", 6, Vec::new()), [2]);
}

#[test]
fn nothing_overtakes_a_backlog_and_it_does_not_wait_for_ever() {
    let causes: [fn(&mut GatewayNode, &Arc<Client>); 4] = [
        |gateway, _| send_input(gateway, 0),
        |gateway, client| assert!(gateway.link.leave(0, client, None, &gateway.uplink)),
        |gateway, client| gateway.link.detach(0, client, &gateway.uplink),
        |gateway, _| gateway.link.wake(2_000, &gateway.uplink),
    ];
    for cause in causes {
        let (mut gateway, _) = with_backlog();
        let client = Arc::clone(&gateway.clients[0].0);
        cause(&mut gateway, &client);
        gateway.uplink.queue.lock().truncate(6);
        assert_eq!(inputs_sent(&gateway), [1, 2, 3, 4, 5, 6]);
    }
}
