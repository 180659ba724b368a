//! Calls of functions: one with a key is repeated until the function has answered, and counts once.

use std::collections::BTreeSet;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rookery_client::machine::{CallId, Input};
use serde_json::{Value, json};

use super::conversation::Conversation;

const CALL: &str = "function.call";

fn buy(talk: &mut Conversation, key: &str) -> CallId {
    talk.ask(json!({"type": CALL, "module": "shop", "function": "buy", "key": key, "fresh": true}))
}

fn is_asking(talk: &Conversation) -> bool {
    talk.said.iter().any(|message| message["type"] == CALL)
}

/// Lets time pass until the call is sent, or for 5 s. Returns the time that has passed.
fn wait_for_repeat(talk: &mut Conversation) -> u64 {
    let before = talk.now;
    talk.pass_until(5000, |talk| {
        while talk.said.iter().any(|message| message["type"] == "session.ping") {
            talk.pong();
        }
        is_asking(talk)
    });
    talk.now - before
}

#[test]
fn under_cut_sockets_and_outages_every_call_is_answered_once_and_only_its_first_attempt_is_fresh() {
    for seed in 0..200 {
        let mut chance = StdRng::seed_from_u64(seed);
        let mut talk = Conversation::opened();
        let mut calls = Vec::new();
        let mut seen = BTreeSet::new();
        for turn in 0..80 {
            let is_rough = turn < 20;
            if is_rough && chance.random_bool(0.5) {
                calls.push(buy(&mut talk, &format!("k{turn}")));
            }
            for asked in std::mem::take(&mut talk.said) {
                let Some(key) = asked["key"].as_str() else {
                    talk.push(json!({"type": "session.pong", "id": asked["id"]}));
                    continue;
                };
                let is_first = seen.insert(key.to_owned());
                assert_eq!(asked["fresh"] == true, is_first, "seed {seed}: {asked}");
                if !is_rough || chance.random_bool(0.15) {
                    talk.push(json!({"type": "function.result", "id": asked["id"], "data": key}));
                } else if chance.random_bool(0.5) {
                    talk.push(json!({"type": "error", "id": asked["id"], "code": "unavailable"}));
                }
            }
            if turn == 19 || (is_rough && chance.random_bool(0.3)) {
                let unread = talk.said.iter().filter_map(|asked| asked["key"].as_str());
                seen.extend(unread.map(str::to_owned));
                talk.cut();
                talk.open(json!({}));
            } else {
                talk.pass(chance.random_range(0..500));
            }
        }
        assert!(
            calls.iter().all(|call| talk.result(*call) == Some("done")),
            "seed {seed}: {:?}",
            talk.results
        );
    }
}

#[test]
fn an_unavailable_node_is_asked_less_and_less_often_and_then_the_outcome_is_unknown() {
    let mut talk = Conversation::opened();
    let call = buy(&mut talk, "k");
    talk.refuse(CALL, "unavailable", json!({"retry_ms": 700}));
    let mut pauses = Vec::new();
    while talk.result(call).is_none() {
        pauses.push(wait_for_repeat(&mut talk));
        talk.refuse(CALL, "unavailable", json!({}));
    }
    assert_eq!(pauses[..6], [700, 500, 1000, 2000, 4000, 4000]);
    assert_eq!((pauses.len(), talk.result(call)), (13, Some("timeout")));
}

#[test]
fn only_the_function_can_say_that_a_repeated_call_has_not_counted() {
    for (code, first, repeated) in [
        ("function.refused", Some("function.refused"), Some("function.refused")),
        ("rate_limited", Some("rate_limited"), None),
        ("unknown_type", Some("unknown_type"), Some("connection_lost")),
    ] {
        let mut talk = Conversation::opened();
        let (one, two) = (buy(&mut talk, "a"), buy(&mut talk, "b"));
        talk.refuse(CALL, code, json!({}));
        talk.cut();
        talk.open(json!({}));
        talk.refuse(CALL, code, json!({}));
        assert_eq!((talk.result(one), talk.result(two)), (first, repeated));
    }
}

#[test]
fn a_call_without_a_key_a_new_group_and_a_cancelled_call_are_not_repeated() {
    let mut talk = Conversation::opened();
    let cancelled = buy(&mut talk, "k");
    talk.refuse(CALL, "unavailable", json!({}));
    talk.step(Input::Cancel(cancelled));
    assert_eq!(wait_for_repeat(&mut talk), 5000);
    let once = [CALL, "group.create"].map(|kind| talk.ask(json!({"type": kind})));
    talk.cut();
    talk.open(json!({}));
    assert_eq!(once.map(|call| talk.result(call)), [Some("connection_lost"); 2]);
    assert_eq!(talk.said, Vec::<Value>::new());
}

#[test]
fn the_channel_of_a_group_that_removed_the_player_is_not_resumed() {
    let mut talk = Conversation::opened();
    talk.ask(json!({"type": "channel.join", "channel": "group:g"}));
    talk.answer(
        "channel.join",
        json!({"type": "channel.joined", "channel": "group:g", "last": 3}),
    );
    talk.push(json!({"type": "channel.left", "channel": "group:g"}));
    talk.cut();
    assert_eq!(talk.open(json!({}))["resume"]["channels"], json!({}));
}

#[test]
fn a_session_that_the_gate_refuses_stays_offline_and_one_whose_gate_fails_is_tried_again() {
    for (code, link, result) in [
        ("forbidden", "offline", Some("forbidden")),
        ("unavailable", "retrying", None),
    ] {
        let mut talk = Conversation::new(&[]);
        let call = buy(&mut talk, "k");
        talk.step(Input::Connected(talk.socket));
        talk.refuse("session.open", code, json!({"reason": "banned"}));
        assert_eq!((talk.last_heard(), talk.result(call)), (link, result));
    }
}
