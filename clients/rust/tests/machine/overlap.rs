//! Tests overlapping joins, cancels and leaves, and the other rules that the TypeScript client has for real pages.

use std::collections::BTreeMap;

use rookery_client::machine::{CallId, Effect, Input, Message, Places, SeatId, Session, SocketId};
use serde_json::{Value, json};

use super::conversation::{Conversation, held, joined};

fn join() -> Value {
    json!({"type": "match.join", "match": "m"})
}

fn said(talk: &Conversation) -> Vec<&str> {
    talk.said
        .iter()
        .filter_map(|message| message["type"].as_str())
        .collect()
}

#[test]
fn join_cancel_join_is_one_request_and_ends_with_a_seat() {
    let mut talk = Conversation::opened();
    let first = talk.ask(join());
    talk.step(Input::Cancel(first));
    let second = talk.ask(join());
    talk.answer("match.join", joined(json!({})));
    assert_eq!((talk.result(second), said(&talk)), (Some("done"), vec!["match.abort"]));
}

#[test]
fn a_join_waits_for_the_leave_before_it_unless_it_names_another_match() {
    let mut talk = Conversation::seated();
    talk.leave();
    talk.ask(json!({"type": "match.quick", "module": "x"}));
    talk.ask(json!({"type": "match.join", "match": "01m3250v00000000000000000a"}));
    assert_eq!(said(&talk), ["match.leave", "match.join"]);
    talk.answer("match.leave", json!({"type": "match.left", "match": "m"}));
    assert_eq!(said(&talk), ["match.join", "match.quick"]);
}

#[test]
fn a_leave_is_done_when_the_session_ends_before_its_answer() {
    for end in [Input::Stop, Input::Heard(SocketId(1), Message::new("session.replaced"))] {
        let mut talk = Conversation::seated();
        let leave = talk.leave();
        talk.step(end);
        assert_eq!(talk.result(leave), Some("done"));
    }
}

#[test]
fn a_player_who_signed_out_elsewhere_stays_offline() {
    let mut talk = Conversation::seated();
    talk.cut_with(1008, "signed_out");
    assert_eq!((talk.last_heard(), talk.renewals), ("offline", 0));
}

#[test]
fn a_latest_value_that_is_too_large_is_reported_and_not_sent_again() {
    let mut talk = Conversation::seated();
    let (seat, name, data) = (talk.seat, "world".to_owned(), json!("x".repeat(70_000)).into());
    talk.step(Input::Latest { seat, name, data });
    let small = talk.send("small");
    talk.cut_with(1009, "too_large");
    talk.open(held(10, 0));
    assert_eq!((talk.inputs(), talk.result(small)), (vec!["1:small".to_owned()], None));
    assert!(talk.heard.contains(&"error".to_owned()));
}

#[test]
fn a_healthy_node_is_found_behind_a_draining_and_a_dead_one() {
    let mut talk = Conversation::new(&[]);
    for _ in 0..6 {
        match talk.url.as_str() {
            "http://healthy.test" => return,
            "http://dead.test" => talk.cut(),
            _ => {
                talk.step(Input::Connected(talk.socket));
                let nodes = json!({"nodes": ["http://dead.test", "http://healthy.test"]});
                talk.refuse("session.open", "draining", nodes);
                talk.reconnect();
            }
        }
    }
    panic!("the healthy node is not tried");
}

#[test]
fn a_path_is_kept_and_other_nodes_can_be_ignored() {
    let nodes = ["https://other/two/".to_owned()];
    for url in [
        "https://host/game/",
        "wss://host/game/v1/ws",
        "https://host/game/index.html?x=1",
    ] {
        let mut places = Places::new(url).unwrap();
        places.learn(&nodes, 0.0);
        assert_eq!(places.all(), ["https://host/game", "https://other/two"]);
    }
    let mut places = Places::new("https://host").unwrap().without_learning();
    places.learn(&nodes, 0.0);
    places.leave(&nodes);
    assert_eq!(places.all(), ["https://host"]);
}

/// A session, and a server that takes its requests in any order.
struct World {
    session: Session,
    socket: SocketId,
    asked: Vec<Message>,
    is_seated: bool,
    /// The calls that have not settled yet.
    open: BTreeMap<CallId, &'static str>,
    held: Vec<SeatId>,
}

impl World {
    fn step(&mut self, input: Input) {
        for effect in self.session.step(0, input) {
            match effect {
                Effect::Connect { socket, .. } => self.socket = socket,
                Effect::Say { message, .. } => self.asked.push(message),
                Effect::Joined { call, seat, .. } => {
                    self.open.remove(&call).expect("a call settles once");
                    self.held.push(seat);
                }
                Effect::Done(call) => drop(self.open.remove(&call).expect("a call settles once")),
                Effect::Refused { error, .. } => panic!("{error}"),
                _ => {}
            }
        }
    }

    fn answer(&mut self, index: usize) {
        let asked = self.asked.remove(index);
        let mut answer = match asked.kind.as_str() {
            "session.open" => json!({"type": "session.opened"}),
            "match.leave" => json!({"type": "match.left", "match": "m"}),
            // The abort comes too late for its join.
            "match.abort" => json!({"type": "match.aborting"}),
            _ => joined(json!({})),
        };
        if asked.kind != "match.abort" {
            self.is_seated = answer["type"] == "match.joined";
        }
        answer["id"] = asked.id.into();
        self.step(Input::Heard(self.socket, answer.try_into().unwrap()));
    }
}

#[test]
fn after_random_joins_cancels_and_leaves_the_player_sits_exactly_while_a_join_has_not_left() {
    for seed in 1..=2_000_u32 {
        let mut state = seed.wrapping_mul(0x9e37_79b1);
        let mut below = |count: usize| {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (state >> 16) as usize % count
        };
        let mut world = World {
            session: Session::new(Places::new("http://one.test").unwrap(), seed),
            socket: SocketId(0),
            asked: Vec::new(),
            is_seated: false,
            open: BTreeMap::new(),
            held: Vec::new(),
        };
        world.step(Input::Start);
        world.step(Input::Connected(world.socket));
        for call in (1..=20).map(CallId) {
            let waiting = world
                .open
                .iter()
                .rfind(|(_, what)| **what == "join")
                .map(|(call, _)| *call);
            match (below(5), waiting) {
                (0, _) => {
                    world.open.insert(call, "join");
                    let message = join().try_into().unwrap();
                    world.step(Input::Request { call, message });
                }
                (1, Some(call)) => {
                    world.open.remove(&call);
                    world.step(Input::Cancel(call));
                }
                (2, _) if !world.held.is_empty() => {
                    world.open.insert(call, "leave");
                    let seat = world.held.remove(below(world.held.len()));
                    world.step(Input::Leave { seat, call });
                }
                _ if !world.asked.is_empty() => world.answer(below(world.asked.len())),
                _ => {}
            }
        }
        while !world.asked.is_empty() {
            world.answer(below(world.asked.len()));
        }
        assert_eq!(world.open, BTreeMap::new(), "seed {seed}: every call settles");
        assert_eq!(world.is_seated, !world.held.is_empty(), "seed {seed}");
    }
}
