//! The move to the owner of the session's matches. `clients/typescript/test/shortcut.test.ts` has the same cases.

use rookery_client::machine::{Input, Message, SocketId};
use serde_json::{Value, json};

use super::conversation::{Conversation, held};

const OWNER: &str = "http://owner.test";

/// A seated session that has been offered the owner, and its first socket. `talk.socket` is the second one.
fn offered() -> (Conversation, SocketId) {
    let mut talk = Conversation::seated();
    talk.session = talk.session.with_shortcuts();
    let first = talk.socket;
    talk.push(json!({"type": "session.going_away", "reason": "direct", "within_ms": 0, "nodes": [OWNER]}));
    assert_eq!(talk.url, OWNER);
    talk.heard.clear();
    (talk, first)
}

fn push_on(talk: &mut Conversation, socket: SocketId, message: Value) {
    talk.step(Input::Heard(socket, Message::try_from(message).unwrap()));
}

fn close(talk: &mut Conversation, socket: SocketId) {
    let (code, reason) = (1001, String::new());
    talk.step(Input::Closed { socket, code, reason });
}

fn data(seq: u64) -> Value {
    json!({"type": "match.data", "match": "m", "seq": seq, "at": 0, "data": seq})
}

fn kinds(talk: &Conversation) -> Vec<&str> {
    talk.said.iter().map(|said| said["type"].as_str().unwrap()).collect()
}

fn opened() -> Value {
    let usual = json!({"type": "session.opened", "node": "owner", "resume_token": "r2", "gone": [], "nodes": []});
    super::conversation::changed(usual, held(10, 0))
}

#[test]
fn the_first_socket_carries_the_match_until_the_owner_has_opened_the_session() {
    for closes_first in [false, true] {
        let (mut talk, first) = offered();
        talk.step(Input::Connected(talk.socket));
        assert_eq!(talk.said[0]["via"], OWNER);
        talk.send("a");
        talk.ask(json!({"type": "match.create", "module": "x"}));
        assert_eq!(kinds(&talk), ["session.open", "match.send"]);
        push_on(&mut talk, first, data(11));
        if closes_first {
            close(&mut talk, first);
        }
        talk.answer("session.open", opened());
        talk.push(data(11));
        talk.push(data(12));
        assert_eq!(talk.heard, ["data 11", "online", "data 12"]);
        assert_eq!(kinds(&talk), ["match.send", "match.send", "match.create"]);
        assert!(!talk.session.has_socket(first));
        assert_eq!(talk.session.places().current(), OWNER);
    }
}

#[test]
fn the_move_waits_for_the_answers_to_requests() {
    let (mut talk, first) = offered();
    let call = talk.ask(json!({"type": "match.create", "module": "x"}));
    talk.step(Input::Connected(talk.socket));
    assert_eq!(kinds(&talk), ["match.create"]);
    let answer = json!({"type": "match.created", "match": "n", "id": talk.said[0]["id"]});
    push_on(&mut talk, first, answer);
    assert_eq!(talk.results[&call], "done");
    assert_eq!(kinds(&talk), ["match.create", "session.open"]);
}

#[test]
fn a_move_that_fails_leaves_the_session_where_it_was() {
    for fault in ["unreachable", "closed", "refused", "silent"] {
        let (mut talk, first) = offered();
        if fault != "unreachable" {
            talk.step(Input::Connected(talk.socket));
            talk.ask(json!({"type": "match.create", "module": "x"}));
        }
        let second = talk.socket;
        match fault {
            "closed" => close(&mut talk, second),
            "refused" => drop(talk.refuse("session.open", "forbidden", json!({}))),
            _ => {}
        }
        for _ in 0..6 {
            talk.now += 1000;
            push_on(&mut talk, first, json!({"type": "match.ack", "match": "m", "n": 0}));
        }
        assert!(talk.heard.is_empty(), "{fault}: {:?}", talk.heard);
        assert_eq!((talk.session.socket(), talk.session.has_socket(second)), (first, false));
        assert_eq!(kinds(&talk).contains(&"match.create"), fault != "unreachable");
    }
}

#[test]
fn a_line_of_chat_that_both_sockets_carry_is_heard_once() {
    let (mut talk, first) = offered();
    talk.step(Input::Connected(talk.socket));
    let line = json!({"type": "channel.message", "channel": "room:a", "message": 5});
    push_on(&mut talk, first, line.clone());
    talk.answer("session.open", opened());
    talk.push(json!({"type": "channel.joined", "channel": "room:a", "last": 4}));
    talk.push(line);
    assert_eq!(talk.heard, ["channel.message", "online", "channel.joined"]);
}
