//! Tests commits of values and counters: they are atomic, idempotent per key, and written together with the end of a match.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rookery_rules::commit::ReceiptLimit;
use serde_json::value::to_raw_value;
use serde_json::{Value, json};

use super::*;

suite! {
    commits_in_one_transaction_come_out_as_one_after_the_other,
    two_nodes_that_trade_in_opposite_orders_do_not_collide_and_count_a_key_once,
    the_last_commits_of_a_match_share_the_transaction_of_its_end,
    a_commit_of_a_match_is_fenced_and_a_repeat_gets_the_first_answer,
    a_known_key_with_other_operations_is_refused,
    keys_and_lines_go_when_their_time_is_over,
    a_key_of_once_lasts_as_a_hash_unless_it_names_a_lifetime,
    the_receipts_of_a_player_are_bounded_and_no_key_counts_twice,
    nobody_changes_the_rows_that_are_locked_for_a_run,
}

const DAY_MS: u64 = 86_400_000;

fn read(ops: &[Value]) -> Result<Vec<Op>, Rejection> {
    let ops: Vec<_> = ops.iter().map(|op| to_raw_value(op).unwrap()).collect();
    Op::read_all("game", &ops.iter().map(Box::as_ref).collect::<Vec<_>>())
}

pub(super) fn commit(keys: &[&str], ops: &[Value]) -> Commit {
    Commit {
        keys: keys.iter().map(|key| CommitKey::once(key, DAY_MS).unwrap()).collect(),
        ops: read(ops).unwrap(),
        ..Commit::new("game", "duel", "operator".into(), 0)
    }
}

pub(super) fn add(owner: &str, amount: i64) -> Value {
    json!({"op": "add", "owner": owner, "name": "gold", "amount": amount, "ceiling": 50})
}

fn value_key(key: &str) -> ValueKey {
    ValueKey::checked("game", None, "c".into(), key.into()).unwrap()
}

async fn gold(store: &Store, owner: &str) -> i64 {
    let names = ["nobody", owner].map(|owner| ["game", owner, "gold"].map(String::from));
    store.counter_values(&names).await.unwrap()[1]
}

/// The amounts of a counter's ledger, oldest first. Each line must follow from the one before.
async fn amounts(store: &Store, owner: &str) -> Vec<i64> {
    let mut lines = store.read_ledger(["game", owner, "gold"], None, 10_000).await.unwrap();
    lines.reverse();
    let mut value = 0;
    for (number, line) in (1..).zip(&lines) {
        value += line.amount;
        assert_eq!((line.number, line.value), (number, value));
    }
    assert_eq!(gold(store, owner).await, value);
    lines.iter().map(|line| line.amount).collect()
}

/// An in-memory model of the commit rules, to compare the database with.
#[derive(Clone, Default)]
struct Model {
    ledgers: BTreeMap<String, Vec<i64>>,
    values: BTreeMap<String, String>,
    keys: BTreeSet<String>,
}

impl Model {
    fn gold(&self, owner: &str) -> i64 {
        self.ledgers.get(owner).into_iter().flatten().sum()
    }

    fn commit(&mut self, keys: &[&str], seen: Option<(&str, i64)>, ops: &[Value]) -> String {
        if keys.iter().any(|key| self.keys.contains(*key)) {
            return "repeat".into();
        }
        if seen.is_some_and(|(owner, value)| self.gold(owner) != value) {
            return "stale".into();
        }
        let mut next = self.clone();
        for (index, op) in ops.iter().enumerate() {
            let text = |field: &str| op[field].as_str().unwrap_or_default().to_owned();
            if let Some(amount) = op["amount"].as_i64() {
                match next.gold(&text("owner")) + amount {
                    ..0 => return format!("floor {index}"),
                    51.. => return format!("ceiling {index}"),
                    _ if amount == 0 => {}
                    _ => next.ledgers.entry(text("owner")).or_default().push(amount),
                }
            } else if op["version"] == "" && next.values.contains_key(&text("key")) {
                return format!("conflict {index}");
            } else if op["op"] == "put" {
                next.values.insert(text("key"), op["value"].to_string());
            } else {
                next.values.remove(&text("key"));
            }
        }
        next.keys.extend(keys.iter().map(|key| key.to_string()));
        *self = next;
        "applied".into()
    }
}

async fn commits_in_one_transaction_come_out_as_one_after_the_other(place: &Place) {
    let (store, seed) = (place.open().await, rand::random());
    println!("seed {seed}");
    let (mut random, mut model, mut met) = (StdRng::seed_from_u64(seed), Model::default(), BTreeSet::new());
    let names = ["a", "b", "it's \"c\""];
    for round in 0..30 {
        let (mut commits, mut expected) = (Vec::new(), Vec::new());
        for _ in 0..random.random_range(1..20) {
            let keys = [0, 1].map(|which| format!("{which}/{}", random.random_range(round * 5..round * 5 + 40)));
            let keys: Vec<&str> = keys
                .iter()
                .take(random.random_range(0..3))
                .map(String::as_str)
                .collect();
            let mut ops = Vec::new();
            for _ in 0..random.random_range(0..4) {
                let (name, version) = (names[random.random_range(0..3)], random.random_bool(0.3).then_some(""));
                let value = [json!(null), json!("\0"), json!(round)][random.random_range(0..3)].clone();
                ops.push(match random.random_range(0..4) {
                    0 => json!({"op": "put", "collection": "c", "key": name, "value": value, "version": version}),
                    1 => json!({"op": "delete", "collection": "c", "key": name, "version": version}),
                    _ => add(name, random.random_range(-30..=30)),
                });
            }
            let owner = ["a", "nobody"][random.random_range(0..2)];
            let seen = random
                .random_bool(0.3)
                .then(|| (owner, model.gold(owner) + random.random_range(0..2)));
            expected.push(model.commit(&keys, seen, &ops));
            let mut commit = commit(&keys, &ops);
            commit.seen.extend(seen.map(|(owner, value)| {
                let (owner, name) = (owner.into(), "gold".into());
                Seen::Counter(SeenCounter { owner, name, value })
            }));
            commits.push(commit);
        }
        let id = store.create_match(new_match()).await.unwrap().id;
        let (_, outcomes) = store.finish_match_marking(end_of(id, 1), commits, None).await.unwrap();
        let word = |outcome: &Committed| match outcome {
            Committed::Applied(_) => "applied".into(),
            Committed::Repeat(_) => "repeat".into(),
            Committed::Stale(_) => "stale".into(),
            Committed::Refused(why) => format!("{} {}", why.error, why.index.unwrap()),
        };
        assert_eq!(outcomes.iter().map(word).collect::<Vec<String>>(), expected);
        met.extend(expected.iter().map(|word| word[..5].to_owned()));
        for name in names {
            assert_eq!(
                amounts(&store, name).await,
                model.ledgers.get(name).cloned().unwrap_or_default()
            );
            let stored = store.read_value(&value_key(name)).await.unwrap();
            assert_eq!(
                stored.map(|row| row.value),
                model.values.get(name).cloned().map(Bytes::from)
            );
        }
    }
    assert_eq!(met.len(), 6, "{met:?}");
    let (counters, _) = store.read_counters(("game", "nobody"), "", 10).await.unwrap();
    assert!(counters.is_empty(), "a counter that was only read has no row");
}

async fn two_nodes_that_trade_in_opposite_orders_do_not_collide_and_count_a_key_once(place: &Place) {
    let stores = [place.open().await, place.open().await];
    stores[0]
        .commit(commit(&[], &[add("a", 25), add("b", 25)]))
        .await
        .unwrap();
    let trades = [0, 1].map(|node| {
        let store = stores[node].clone();
        async move {
            let (mut applied, [from, to]) = (0, [["a", "b"], ["b", "a"]][node]);
            for no in 0..60 {
                let put = |key| json!({"op": "put", "collection": "c", "key": key, "value": no});
                let ops = [put(from), put(to), add(from, -1), add(to, 1), add(to, -1), add(from, 1)];
                let keys = [format!("{from}{no}"), format!("{to}{no}")];
                let outcome = store.commit(commit(&[&keys[0], &keys[1]], &ops)).await.unwrap();
                applied += usize::from(matches!(outcome, Committed::Applied(_)));
            }
            applied
        }
    });
    assert_eq!(all(trades).await.iter().sum::<usize>(), 60);
    assert_eq!(amounts(&stores[0], "a").await.len(), 1 + 2 * 60);
}

async fn the_last_commits_of_a_match_share_the_transaction_of_its_end(place: &Place) {
    let store = place.open().await;
    let id = store.create_match(new_match()).await.unwrap().id;
    let last = || vec![commit(&[], &[add("a", -1)]), commit(&[], &[add("a", 10)])];
    let (ended, outcomes) = store.finish_match_marking(end_of(id, 2), last(), None).await.unwrap();
    assert!(
        matches!(ended, Cas::Superseded(_)) && outcomes.is_empty(),
        "another epoch"
    );

    // A statement of the commit fails, after which the end must not be there either.
    let rename = async |sql| {
        let renamed = store.write(async |transaction| transaction.script(&Sql::both(sql)).await);
        renamed.await.unwrap();
    };
    rename("alter table ledger rename to away").await;
    store
        .finish_match_marking(end_of(id, 1), last(), None)
        .await
        .unwrap_err();
    assert!(row(&store, id).await.status.is_live());
    rename("alter table away rename to ledger").await;
    assert_eq!(gold(&store, "a").await, 0);

    let (ended, outcomes) = store.finish_match_marking(end_of(id, 1), last(), None).await.unwrap();
    assert!(matches!(
        (ended, &outcomes[..]),
        (Cas::Done, [Committed::Refused(_), Committed::Applied(_)])
    ));
    assert_eq!(
        store.finish_match_marking(end_of(id, 1), last(), None).await.unwrap(),
        (Cas::Done, Vec::new())
    );
    assert_eq!(amounts(&store, "a").await, [10]);
    assert_eq!(row(&store, id).await.commit_refused.as_deref(), Some("floor"));
}

async fn a_commit_of_a_match_is_fenced_and_a_repeat_gets_the_first_answer(place: &Place) {
    let store = place.open().await;
    let match_id = store.create_match(new_match()).await.unwrap().id;
    let apply = async |epoch, incarnation, event, key, amount| {
        let id = EffectId {
            match_id,
            incarnation,
            event,
            index: 0,
        };
        let change = Change::Commit(Box::new(commit(&[key], &[add("a", amount)])));
        let answers = store.apply_effects(&[EffectWrite { id, epoch, change }]).await;
        answers.unwrap().remove(0)
    };
    assert_eq!(apply(2, 0, 1, "pay", 10).await, Err(Fenced));
    let refused = apply(1, 0, 1, "buy", -5).await;
    let results = vec![json!({"value": 10})];
    for _ in 0..2 {
        assert_eq!(
            apply(1, 0, 2, "pay", 10).await,
            Ok(Changed::Commit(Committed::Applied(results.clone())))
        );
    }
    assert_eq!(
        apply(1, 0, 1, "buy", -5).await,
        refused,
        "although the purse would pay now"
    );
    // The match is restored from an older save, and asks again under a new id.
    let repeat = Committed::Repeat(Receipt::Results(results));
    assert_eq!(apply(1, 1, 2, "pay", 10).await, Ok(Changed::Commit(repeat)));
    assert_eq!(amounts(&store, "a").await, [10]);
}

async fn a_known_key_with_other_operations_is_refused(place: &Place) {
    let store = place.open().await;
    let match_id = store.create_match(new_match()).await.unwrap().id;
    let asked = |event: u64, key: Option<&str>, amount: i64| {
        let request = json!({"op": "commit", "key": key, "ops": [add("a", amount)]});
        let commit = Commit::new("game", "duel", String::new(), 0);
        let commit = commit.of_match((match_id, &event.to_string()), &request.to_string(), DAY_MS);
        let id = EffectId {
            match_id,
            incarnation: 0,
            event,
            index: 0,
        };
        let change = Change::Commit(Box::new(commit.unwrap()));
        EffectWrite { id, epoch: 1, change }
    };
    let apply = async |effect| match store.apply_effects(&[effect]).await.unwrap().remove(0) {
        Ok(Changed::Commit(committed)) => committed,
        other => panic!("{other:?}"),
    };
    // The key's row is inserted for a commit that is refused, and gets the digest of the one that is applied.
    let both = [asked(1, Some("buy"), -5), asked(2, Some("buy"), 10)];
    store.apply_effects(&both).await.unwrap();
    let repeat = Committed::Repeat(Receipt::Results(vec![json!({"value": 10})]));
    assert_eq!(apply(asked(3, Some("buy"), 10)).await, repeat);
    for _repeat in 0..2 {
        let refused = apply(asked(4, Some("buy"), 7)).await;
        assert!(matches!(refused, Committed::Refused(why) if why.error == "key_reused"));
    }

    // Commits without a key count each, and take no key from an author.
    for (event, key) in [(6, None), (7, None), (8, Some("7"))] {
        assert!(matches!(apply(asked(event, key, 1)).await, Committed::Applied(_)));
    }

    let forget = Sql::both("update commit_keys set ops_digest = null");
    store
        .write(async |transaction| transaction.script(&forget).await)
        .await
        .unwrap();
    assert_eq!(
        apply(asked(9, Some("buy"), 7)).await,
        repeat,
        "a key that 0.4.0 has stored has no digest"
    );
    assert_eq!(amounts(&store, "a").await, [10, 1, 1, 1]);
}

async fn keys_and_lines_go_when_their_time_is_over(place: &Place) {
    let store = place.open().await;
    let mut brief = commit(&["brief"], &[add("a", 1)]);
    brief.keys[0].keep_ms = 0;
    store.commit(brief).await.unwrap();
    store.commit(commit(&["long"], &[add("a", 1)])).await.unwrap();
    tokio::time::sleep(Duration::from_millis(5)).await;
    assert_eq!(store.sweep_commit_keys(10).await.unwrap(), 1);
    assert!(store.read_receipt("game", "once/brief").await.unwrap().is_none());
    assert!(store.read_receipt("game", "once/long").await.unwrap().is_some());
    assert_eq!(store.sweep_ledger(DAY_MS, 10).await.unwrap(), 0);
    assert_eq!(store.sweep_ledger(0, 10).await.unwrap(), 2);
    store.commit(commit(&[], &[add("a", 1)])).await.unwrap();
    let lines = store.read_ledger(["game", "a", "gold"], None, 10).await.unwrap();
    assert_eq!(
        lines.iter().map(|line| (line.number, line.value)).collect::<Vec<_>>(),
        [(3, 3)]
    );
}

async fn a_key_of_once_lasts_as_a_hash_unless_it_names_a_lifetime(place: &Place) {
    let store = place.open().await;
    let is_applied = async |key, is_brief| {
        let mut commit = commit(&[key], &[add("a", 1)]);
        (commit.keys[0].keep_ms, commit.keys[0].is_brief) = (1, is_brief);
        let committed = store.commit(commit).await.unwrap();
        tokio::time::sleep(Duration::from_millis(5)).await;
        matches!(committed, Committed::Applied(_))
    };
    let mut applied = Vec::new();
    for sweeps in [false, false, true, true] {
        if sweeps {
            store.sweep_commit_keys(10).await.unwrap();
            assert!(store.read_receipt("game", "once/receipt-17").await.unwrap().is_none());
        }
        applied.push((is_applied("receipt-17", false).await, is_applied("gift", true).await));
    }
    assert_eq!(applied, [(true, true), (false, true), (false, true), (false, true)]);
    assert_eq!(gold(&store, "a").await, 5);
}

async fn the_receipts_of_a_player_are_bounded_and_no_key_counts_twice(place: &Place) {
    let (store, ana) = (place.open().await, player_id());
    let (bytes, keep_ms) = (32_000, DAY_MS);
    let receipt = |no: usize| match no % 2 {
        0 => Receipt::Data(json!("a".repeat(1_000)).to_string()),
        _ => Receipt::Refused("b".repeat(1_000)),
    };
    let call = async |player, no: usize| {
        let mut commit = Commit {
            player: Some(player),
            receipt: Some(receipt(no)),
            receipt_limit: Some(ReceiptLimit { bytes, keep_ms }),
            ..commit(&[&format!("{player}/{no:0>150}")], &[])
        };
        commit.keys[0].caller = Some(player);
        store.commit(commit).await.unwrap()
    };
    let mut made = 0;
    while matches!(call(ana, made).await, Committed::Applied(_)) {
        made += 1;
        assert!(made < 40);
    }
    assert!(made > 20, "{made}");
    assert!(matches!(call(ana, made).await, Committed::Refused(why) if why.error == ReceiptLimit::REACHED));
    assert!(matches!(call(player_id(), 0).await, Committed::Applied(_)));
    for no in 0..made {
        let expected = match no % 2 {
            // A quarter of the limit, and the answer that it ends in.
            _ if no + 8 >= made => receipt(no),
            0 => Receipt::Data("null".into()),
            _ => Receipt::Refused("the reason is no longer kept".into()),
        };
        assert_eq!(call(ana, no).await, Committed::Repeat(expected), "{no} of {made}");
    }

    let hours_pass = Sql::both("update receipt_accounts set at = at - 7200000");
    let passed = store.write(async |transaction| transaction.script(&hours_pass).await);
    passed.await.unwrap();
    assert!(matches!(call(ana, made).await, Committed::Applied(_)));
}

async fn nobody_changes_the_rows_that_are_locked_for_a_run(place: &Place) {
    let (store, other) = (place.open().await, place.open().await);
    // The first round locks a counter that has no row yet.
    for round in 0..2 {
        let (owner, name, value) = ("a".into(), "gold".into(), round);
        let run = Commit {
            seen: vec![Seen::Counter(SeenCounter { owner, name, value })],
            ..commit(&[&format!("run {round}")], &[add("b", 1)])
        };
        store.lock_rows_of(&run).await.unwrap().release().await;
        assert_eq!(gold(&store, "b").await, round, "locking commits nothing");

        let locks = store.lock_rows_of(&run).await.unwrap();
        let credit = commit(&[&format!("credit {round}")], &[add("a", 1)]);
        let mut crediting = std::pin::pin!(other.commit(credit.clone()));
        let early = tokio::time::timeout(Duration::from_millis(100), &mut crediting).await;
        assert!(!matches!(early, Ok(Ok(_))), "{early:?}");
        assert!(matches!(locks.commit(&run).await, Ok(Committed::Applied(_))));
        other.commit(credit).await.unwrap();
    }
    assert_eq!([amounts(&store, "a").await, amounts(&store, "b").await], [[1, 1]; 2]);
}
