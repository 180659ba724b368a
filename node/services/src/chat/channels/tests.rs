//! Tests of the chat channels' state machine, with a simulated database, sessions and nodes. Sessions join and leave while chat lines
//! arrive, are delayed or get lost.

use std::sync::Arc;

use proptest::prelude::*;
use rookery_protocol::NodeLife;

use super::*;

const JOINED_MAX: usize = 10;

/// Session `no` belongs to player `no`.
fn local(no: u8) -> LocalSession {
    LocalSession {
        player: PlayerId::from_u128(no.into()),
        session: SessionId::from_u128(no.into()),
    }
}

fn room() -> ChannelName {
    ChannelName::Room("a".into())
}

fn line(number: u64) -> ChatLine {
    ChatLine {
        message: number,
        from: Arc::from("someone"),
        text: Arc::from("x"),
        at: number,
    }
}

/// Returns what the database would return for a channel whose last line is `last`: the lines after `since`.
fn view(since: Option<u64>, last: u64) -> ChannelView {
    ChannelView {
        last,
        lines: (since.unwrap_or(last) + 1..=last).map(line).collect(),
        at_ms: 0,
    }
}

fn life(name: &str, generation: u64) -> NodeLife {
    let name = name.parse().unwrap();
    NodeLife { name, generation }
}

/// The channels' state machine, with a test driver that records what was sent.
#[derive(Default)]
struct World {
    channels: Channels,
    now_ms: u64,
    /// Whether the queues to other nodes are full.
    is_full: bool,
    pushed: Vec<(u8, ChannelMessage)>,
    sent: Vec<(NodeName, ChatWord)>,
}

impl World {
    fn step<T>(&mut self, step: impl FnOnce(&mut Channels, u64, &mut Vec<Effect>) -> T) -> T {
        let mut out = Vec::new();
        let result = step(&mut self.channels, self.now_ms, &mut out);
        for effect in out {
            match effect {
                Effect::Push { sessions, message, .. } => {
                    let ServerMessage::Channel(message) = message else {
                        panic!("{message:?} is not about channels")
                    };
                    let numbers = sessions.iter().map(|session| session.to_u128() as u8);
                    self.pushed.extend(numbers.map(|no| (no, message.clone())));
                }
                Effect::SendState { nodes, message } => {
                    for node in nodes {
                        if !self.channels.needs_resync(&node) {
                            self.send(node, &message);
                        }
                    }
                }
                Effect::SendLines { nodes, message } => nodes.into_iter().for_each(|node| self.send(node, &message)),
            }
        }
        result
    }

    fn send(&mut self, node: NodeName, message: &ChatWord) {
        if self.is_full {
            self.channels.queue_full(&node);
        } else {
            self.sent.push((node, message.clone()));
        }
    }

    /// Returns short descriptions of the messages that session `by` was sent since the last call.
    fn received(&mut self, by: u8) -> Vec<String> {
        let players = |players: &[String]| -> String {
            let number = |player: &String| player.parse::<PlayerId>().unwrap().to_u128().to_string();
            players.iter().map(number).collect::<Vec<_>>().join(",")
        };
        let own = self.pushed.extract_if(.., |(session, _)| *session == by);
        own.map(|(_, message)| match message {
            ChannelMessage::Joined { last, members, .. } => format!("joined at {last} with {}", players(&members)),
            ChannelMessage::Line { line, .. } => format!("line {}", line.message),
            ChannelMessage::Members { joined, left, .. } => format!("+{} -{}", players(&joined), players(&left)),
            other => format!("{other:?}"),
        })
        .collect()
    }

    fn sent(&mut self) -> Vec<ChatWord> {
        std::mem::take(&mut self.sent)
            .into_iter()
            .map(|(_, message)| message)
            .collect()
    }

    /// Makes session `no` request to join a channel, and starts processing that request.
    fn begin_join(&mut self, no: u8, name: &ChannelName, since: Option<u64>) {
        self.ask_to_join(no, name, since);
        let session = local(no).session;
        assert!(self.channels.begin_serving(session));
        assert_eq!(
            self.channels.next_requests(session).map(|requests| requests.len()),
            Some(1)
        );
        assert!(self.channels.next_requests(session).is_none());
        let begun = self.step(|channels, now_ms, out| channels.begin_join(now_ms, name, session, JOINED_MAX, out));
        assert!(begun.is_some());
    }

    fn ask_to_join(&mut self, no: u8, name: &ChannelName, since: Option<u64>) {
        let channel = name.seen_by(local(no).player);
        let request = ChannelRequest::Join { channel, since };
        let queued = self
            .channels
            .queue(local(no), PendingRequest { id: Some(1), request }, 64);
        assert!(queued.is_ok());
    }

    fn finish_join(&mut self, no: u8, name: &ChannelName, since: Option<u64>, view: ChannelView) -> bool {
        let join = Join {
            session: local(no).session,
            id: Some(1),
            channel: name.seen_by(local(no).player),
            since,
        };
        self.step(|channels, now_ms, out| channels.join(now_ms, name, &join, view, &[], out))
    }

    fn join(&mut self, no: u8, name: &ChannelName) {
        self.begin_join(no, name, None);
        assert!(self.finish_join(no, name, None, view(None, 0)));
    }

    fn leave(&mut self, no: u8, name: &ChannelName) {
        self.step(|channels, now_ms, out| channels.leave(now_ms, name, local(no).session, out));
    }

    fn receive(&mut self, name: &ChannelName, number: u64, local: &[LocalSession]) -> bool {
        self.step(|channels, now_ms, out| channels.receive(now_ms, name, line(number), local, out))
    }

    fn subscribe(&mut self, node: &str, seq: u64) {
        let message = ChatWord::Interest {
            seq,
            anew: true,
            more: false,
            add: vec![room().to_string()],
            drop: Vec::new(),
        };
        let node = node.parse().unwrap();
        self.step(|channels, _, out| channels.receive_state(&node, message, out));
    }
}

fn everything(seq: u64) -> ChatWord {
    ChatWord::Interest {
        seq,
        anew: true,
        more: false,
        add: vec![room().to_string()],
        drop: Vec::new(),
    }
}

fn members(players: &[u8]) -> ChatWord {
    ChatWord::Members {
        channel: room().to_string(),
        anew: true,
        joined: players.iter().map(|no| local(*no).player).collect(),
        left: Vec::new(),
    }
}

#[test]
fn lines_that_arrive_during_a_join_follow_its_answer_once_and_in_order() {
    let mut world = World::default();
    world.begin_join(1, &room(), Some(1));
    world.begin_join(2, &room(), None);
    let read = view(Some(1), 2);
    world.receive(&room(), 4, &[]);
    world.receive(&room(), 3, &[]);
    assert_eq!(world.received(1), [""; 0]);
    assert!(world.finish_join(1, &room(), Some(1), read));
    assert_eq!(world.received(1), ["joined at 4 with 1", "line 2", "line 3", "line 4"]);
    world.receive(&room(), 5, &[]);
    assert!(world.finish_join(2, &room(), None, view(None, 3)));
    world.receive(&room(), 5, &[]);
    world.receive(&room(), 6, &[]);
    assert_eq!(world.received(1), ["line 5", "+2 -", "line 6"]);
    assert_eq!(world.received(2), ["joined at 5 with 1,2", "line 6"]);
}

#[test]
fn a_node_that_comes_back_is_sent_everything_and_has_no_members_until_it_names_them() {
    let mut world = World::default();
    world.join(1, &room());
    assert_eq!(world.received(1), ["joined at 0 with 1"]);
    let (first, second) = (life("b", 1), life("b", 2));
    assert!(world.step(|channels, _, out| channels.add_node(&first, out)));
    assert_eq!(world.sent(), [everything(1), ChatWord::Check]);
    assert!(!world.channels.has_acknowledged(&first.name, 1));
    world.subscribe("b", 7);
    assert_eq!(world.sent(), [members(&[1]), ChatWord::Heard { seq: 7 }]);
    world.step(|channels, _, out| channels.receive_state(&first.name, ChatWord::Heard { seq: 1 }, out));
    world.step(|channels, _, out| channels.receive_state(&first.name, members(&[5]), out));
    assert!(world.channels.has_acknowledged(&first.name, 1));
    world.step(|channels, _, out| channels.notify_changes(out));
    assert_eq!(world.received(1), ["+5 -"]);

    assert!(world.step(|channels, _, out| channels.add_node(&second, out)));
    assert_eq!(world.sent(), [everything(1), ChatWord::Check]);
    assert_eq!(world.received(1), ["+ -5"]);
    assert!(!world.channels.has_acknowledged(&second.name, 1));
    assert!(
        !world.step(|channels, _, out| channels.add_node(&first, out)),
        "that life is over"
    );
    world.step(|channels, _, _| channels.remove_node(&first));
    assert!(world.step(|channels, _, out| channels.add_node(&second, out)));
    assert_eq!(world.sent(), [], "it is the same life");
}

#[test]
fn a_node_whose_queue_was_full_gets_nothing_more_until_it_gets_everything() {
    let mut world = World::default();
    let node = life("b", 1);
    world.join(1, &room());
    world.step(|channels, _, out| channels.add_node(&node, out));
    world.subscribe("b", 7);
    world.sent();
    world.is_full = true;
    world.join(2, &room());
    world.is_full = false;
    world.join(3, &room());
    assert_eq!(world.sent(), [], "it does not know of player 2");
    world.step(|channels, _, out| channels.queue_writable(&node.name, out));
    assert_eq!(world.sent(), [everything(1), members(&[1, 2, 3]), ChatWord::Check]);
    world.step(|channels, _, out| channels.queue_writable(&node.name, out));
    assert_eq!(world.sent(), [], "nothing was lost since");

    // A line that is lost is found by comparing with the store, which the node is asked to do.
    world.is_full = true;
    world.step(|channels, now_ms, out| channels.write(now_ms, &room(), line(1), &[], out));
    world.is_full = false;
    world.step(|channels, _, out| channels.queue_writable(&node.name, out));
    assert_eq!(world.sent().last(), Some(&ChatWord::Check));
    world.step(|channels, now_ms, out| channels.write(now_ms, &room(), line(2), &[], out));
    let lines = ChatWord::Lines {
        channel: room().to_string(),
        lines: vec![line(2)],
    };
    assert_eq!(world.sent(), [lines]);
}

#[test]
fn a_dm_reaches_all_sessions_of_its_players_without_a_join() {
    let mut world = World::default();
    let dm = ChannelName::Dm(local(1).player, local(2).player);
    assert!(!world.receive(&dm, 6, &[]), "neither player is here");
    assert_eq!(world.channels.open_count(), 0);
    let both = [local(1), local(2)];
    assert!(world.receive(&dm, 7, &both), "the store is to say what was before it");
    assert!(!world.receive(&dm, 8, &both), "one caller does that");
    assert_eq!(world.pushed, []);
    world.step(|channels, now_ms, out| channels.open(now_ms, &dm, 6, &both, out));
    let channels: Vec<(u8, String)> = world
        .pushed
        .iter()
        .filter_map(|(session, message)| match message {
            ChannelMessage::Line { channel, .. } => Some((*session, channel.clone())),
            _ => None,
        })
        .collect();
    let named = |no: u8, other: u8| (no, format!("dm:{}", local(other).player));
    assert_eq!(channels, [named(1, 2), named(2, 1), named(1, 2), named(2, 1)]);
    assert_eq!(world.received(1), ["line 7", "line 8"]);
    assert_eq!(world.received(2), ["line 7", "line 8"]);

    // Session 2 asks for what it missed: nothing later comes before that.
    world.begin_join(2, &dm, Some(7));
    world.receive(&dm, 9, &both);
    assert_eq!((world.received(1), world.received(2)), (vec!["line 9".into()], vec![]));
    assert!(world.finish_join(2, &dm, Some(7), view(Some(7), 8)));
    assert_eq!(world.received(2), ["joined at 9 with 1,2", "line 8", "line 9"]);

    // A refused join changes nothing: the withheld lines follow.
    world.ask_to_join(1, &dm, Some(9));
    world.receive(&dm, 10, &both);
    assert_eq!(world.received(1), [""; 0]);
    world.step(|channels, _, out| channels.join_refused(local(1).session, &dm, out));
    assert_eq!(world.received(1), ["line 10"]);

    world.leave(2, &dm);
    world.now_ms += DM_QUIET_MS - 1;
    world.step(|channels, now_ms, out| channels.close_quiet(now_ms, out));
    assert_eq!(world.channels.open_count(), 1);
    world.now_ms += 1;
    world.step(|channels, now_ms, out| channels.close_quiet(now_ms, out));
    assert_eq!(world.channels.open_count(), 0);
}

#[test]
fn a_refused_join_is_followed_by_as_many_withheld_lines_as_a_join_is_served() {
    for (last, first) in [(200, 1), (500, 1), (700, 201)] {
        let (mut world, both) = (World::default(), [local(1), local(2)]);
        let dm = ChannelName::Dm(local(1).player, local(2).player);
        world.ask_to_join(1, &dm, Some(0));
        for number in 1..=last {
            world.receive(&dm, number, &both);
        }
        world.step(|channels, now_ms, out| channels.open(now_ms, &dm, 0, &both, out));
        assert_eq!(world.received(1), [""; 0]);
        world.step(|channels, _, out| channels.join_refused(local(1).session, &dm, out));
        let lines: Vec<_> = (first..=last).map(|number| format!("line {number}")).collect();
        assert_eq!(world.received(1), lines);
    }
}

#[test]
fn a_channel_stays_open_while_the_last_member_leaves_and_another_session_joins() {
    let mut world = World::default();
    world.step(|channels, _, out| channels.add_node(&life("b", 1), out));
    world.sent();
    world.join(1, &room());
    world.begin_join(2, &room(), None);
    world.sent();
    world.leave(1, &room());
    world.leave(1, &room());
    world.receive(&room(), 1, &[]);
    assert!(world.finish_join(2, &room(), None, view(None, 1)));
    world.receive(&room(), 2, &[]);
    assert_eq!(world.received(1), ["joined at 0 with 1"]);
    assert_eq!(world.received(2), ["joined at 1 with 2", "line 2"]);
    assert_eq!(world.sent(), [], "the subscription stands");

    // A session that is gone before its join is complete gets no answer, and keeps nothing open.
    world.begin_join(3, &room(), None);
    world.step(|channels, now_ms, out| channels.remove_session(now_ms, local(2).session, out));
    world.step(|channels, now_ms, out| channels.remove_session(now_ms, local(3).session, out));
    assert_eq!(world.channels.open_count(), 1);
    assert!(world.finish_join(3, &room(), None, view(None, 2)));
    assert_eq!((world.received(3), world.channels.open_count()), (vec![], 0));
    let ended = ChatWord::Interest {
        seq: 2,
        anew: false,
        more: false,
        add: Vec::new(),
        drop: vec![room().to_string()],
    };
    assert_eq!(world.sent(), [ended]);
}

/// A generated event for one chat room on one node.
#[derive(Debug, Clone)]
enum Happening {
    /// A chat line is committed. It reaches this node immediately, or stays in flight.
    Write {
        at_once: bool,
    },
    /// One of the chat lines in flight arrives. With `again`, it can arrive a second time.
    Arrive {
        which: usize,
        again: bool,
    },
    /// The connection breaks: lines that were on their way are lost.
    Break,
    /// The node compares the last chat line that it has with the database's.
    Compare,
    Pass {
        ms: u64,
    },
    /// The oldest database read of missing chat lines succeeds or fails.
    Answer {
        is_answered: bool,
    },
    /// A session asks to join, either resuming after its last line or without history.
    BeginJoin {
        session: u8,
        from_last: bool,
    },
    /// The database returns the chat room's current state for a joining session.
    View {
        session: u8,
    },
    FinishJoin {
        session: u8,
    },
    Leave {
        session: u8,
    },
    Close {
        session: u8,
    },
}

fn happening() -> impl Strategy<Value = Happening> {
    let session = || 0..3_u8;
    prop_oneof![
        8 => any::<bool>().prop_map(|at_once| Happening::Write { at_once }),
        4 => (any::<usize>(), any::<bool>()).prop_map(|(which, again)| Happening::Arrive { which, again }),
        1 => Just(Happening::Break),
        1 => Just(Happening::Compare),
        3 => (1..300_u64).prop_map(|ms| Happening::Pass { ms }),
        3 => prop::bool::weighted(0.8).prop_map(|is_answered| Happening::Answer { is_answered }),
        4 => (session(), any::<bool>()).prop_map(|(session, from_last)| Happening::BeginJoin { session, from_last }),
        4 => session().prop_map(|session| Happening::View { session }),
        4 => session().prop_map(|session| Happening::FinishJoin { session }),
        2 => session().prop_map(|session| Happening::Leave { session }),
        1 => session().prop_map(|session| Happening::Close { session }),
    ]
}

/// One client's view of the chat room.
#[derive(Debug, Default)]
struct Seen {
    /// The number of the chat line that the client must get next. `None` while it is not a member.
    next: Option<u64>,
    /// The number of the last chat line that the client has.
    last: u64,
    joining: Option<Joining>,
}

#[derive(Debug)]
struct Joining {
    since: Option<u64>,
    view: Option<ChannelView>,
}

/// A simulated chat room with its database, and clients that check every message.
#[derive(Default)]
struct Room {
    world: World,
    written: u64,
    under_way: Vec<u64>,
    reads: VecDeque<Gap>,
    clients: [Seen; 3],
}

impl Room {
    fn happen(&mut self, happening: Happening) {
        let name = room();
        match happening {
            Happening::Write { at_once } => {
                self.written += 1;
                if at_once {
                    self.world.receive(&name, self.written, &[]);
                } else {
                    self.under_way.push(self.written);
                }
            }
            Happening::Arrive { which, again } => {
                if self.under_way.is_empty() {
                    return;
                }
                let which = which % self.under_way.len();
                let number = self.under_way[which];
                if !again {
                    self.under_way.swap_remove(which);
                }
                self.world.receive(&name, number, &[]);
            }
            Happening::Break => self.under_way.clear(),
            Happening::Compare => {
                let last = self.written;
                self.world
                    .step(|channels, now_ms, _| channels.set_last_known(now_ms, &name, last));
            }
            Happening::Pass { ms } => {
                self.world.now_ms += ms;
                let gaps = self.world.step(|channels, now_ms, _| channels.due_gaps(now_ms));
                self.reads.extend(gaps.into_iter().map(|(_, gap)| gap));
            }
            Happening::Answer { is_answered } => {
                let Some(gap) = self.reads.pop_front() else { return };
                let lines = (gap.after + 1..=gap.through).map(line).collect();
                self.world.step(|channels, now_ms, out| {
                    if is_answered {
                        channels.fill_gap(now_ms, &name, gap, lines, &[], out);
                    } else {
                        channels.read_failed(now_ms, &name);
                    }
                });
            }
            Happening::BeginJoin { session, from_last } => {
                let client = &mut self.clients[usize::from(session)];
                if client.joining.is_none() {
                    let since = from_last.then_some(client.last);
                    client.joining = Some(Joining { since, view: None });
                    self.world.begin_join(session, &name, since);
                }
            }
            Happening::View { session } => {
                if let Some(joining) = &mut self.clients[usize::from(session)].joining {
                    joining.view = Some(view(joining.since, self.written));
                }
            }
            Happening::FinishJoin { session } => {
                if let Some(joining) = &mut self.clients[usize::from(session)].joining
                    && let Some(view) = joining.view.take()
                {
                    let since = joining.since;
                    let is_done = self.world.finish_join(session, &name, since, view);
                    self.check();
                    if is_done {
                        self.clients[usize::from(session)].joining = None;
                    }
                }
            }
            Happening::Leave { session } => {
                self.world.leave(session, &name);
                self.check();
                self.clients[usize::from(session)].next = None;
            }
            Happening::Close { session } => {
                let id = local(session).session;
                self.world
                    .step(|channels, now_ms, out| channels.remove_session(now_ms, id, out));
                self.check();
                self.clients[usize::from(session)].next = None;
            }
        }
        self.check();
    }

    /// Makes every client read and check the messages that it was sent.
    fn check(&mut self) {
        for (session, message) in std::mem::take(&mut self.world.pushed) {
            let client = &mut self.clients[usize::from(session)];
            match message {
                ChannelMessage::Joined { last, truncated, .. } => {
                    let since = client.joining.as_ref().expect("it has asked").since;
                    assert!(!truncated && last <= self.written);
                    if let Some(next) = client.next.filter(|_| since.is_none()) {
                        assert_eq!(last + 1, next, "a member that joins again misses nothing");
                    }
                    client.next = Some(since.unwrap_or(last) + 1);
                }
                ChannelMessage::Line { line, .. } => {
                    assert_eq!(
                        client.next,
                        Some(line.message),
                        "session {session} gets each line once and in order"
                    );
                    client.next = Some(line.message + 1);
                    client.last = client.last.max(line.message);
                }
                ChannelMessage::Members { .. } => {}
                other => panic!("{other:?}"),
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn a_member_gets_each_line_above_its_floor_once_and_in_order(happenings in prop::collection::vec(happening(), 1..120)) {
        let mut room = Room::default();
        happenings.into_iter().for_each(|happening| room.happen(happening));
        // All is well again: joins are completed, and missing lines are read.
        for session in 0..3 {
            room.happen(Happening::View { session });
            room.happen(Happening::FinishJoin { session });
        }
        room.happen(Happening::Compare);
        for _ in 0..10 {
            room.happen(Happening::Pass { ms: 1_000 });
            while !room.reads.is_empty() {
                room.happen(Happening::Answer { is_answered: true });
            }
        }
        for client in &room.clients {
            prop_assert!(client.joining.is_none());
            prop_assert!(client.next.is_none_or(|next| next == room.written + 1), "{:?} of {}", client, room.written);
        }
    }
}
