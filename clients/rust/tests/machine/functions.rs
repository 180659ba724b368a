//! Tests calls of backend functions. A call with an idempotency key is retried until the function has answered, and is applied once.

use std::collections::BTreeSet;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rookery_client::machine::CallId;
use serde_json::json;

use super::conversation::Conversation;

const CALL: &str = "function.call";

fn buy(talk: &mut Conversation, key: &str) -> CallId {
    talk.ask(json!({"type": CALL, "module": "shop", "function": "buy", "key": key, "fresh": true}))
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
