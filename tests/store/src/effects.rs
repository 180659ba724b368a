//! Tests writing many effects in one transaction, and deleting rows that are no longer needed.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;

suite! {
    effects_in_one_transaction_come_out_as_one_after_the_other,
    an_effect_that_is_fenced_fails_alone,
    two_nodes_that_write_the_same_values_in_opposite_orders_do_not_collide,
    effects_are_forgotten_below_an_id_and_after_the_end,
    a_channel_goes_with_its_match_and_its_last_line,
    a_node_goes_when_it_is_long_silent_and_no_live_match_names_it,
}

fn key(key: &str) -> ValueKey {
    ValueKey {
        module: Some("duel".into()),
        owner: None,
        collection: "c".into(),
        key: key.into(),
    }
}

fn effect(match_id: MatchId, event: u64, change: Change) -> EffectWrite {
    let id = EffectId {
        match_id,
        incarnation: 0,
        event,
        index: 0,
    };
    EffectWrite { id, epoch: 1, change }
}

fn change(name: &str, value: Option<Bytes>, expect: Expect) -> Change {
    let key = key(name);
    Change::Value(ValueChange { key, value, expect })
}

fn put(name: &str) -> Change {
    change(name, Some("v".into()), Expect::Anything)
}

fn line(channel: &str) -> Change {
    Change::Line(Line {
        channel: channel.into(),
        sender: "a match".into(),
        text: "hello".into(),
    })
}

async fn live(store: &Store) -> MatchId {
    store.create_match(new_match()).await.unwrap().id
}

async fn count(store: &Store, query: &'static str) -> u64 {
    let rows = store.read(&Sql::both(query), args![]).await.unwrap();
    rows[0].unsigned("n").unwrap()
}

async fn effects_in_one_transaction_come_out_as_one_after_the_other(place: &Place) {
    const NAMES: [&str; 4] = ["a", "b", "ü", "\0"];
    let (store, mut random) = (place.open().await, StdRng::seed_from_u64(24));
    let matches = [live(&store).await, live(&store).await];
    let mut model: BTreeMap<String, ValueRow> = BTreeMap::new();
    let (mut event, mut lines) = (0, 0);
    for _ in 0..60 {
        let mut effects = Vec::new();
        for _ in 0..random.random_range(1..12) {
            event += 1;
            let name = NAMES[random.random_range(0..4)];
            let value = (name != "\0" && random.random_bool(0.7)).then(|| event.to_string().into());
            let known = model.get(name).map_or("none".into(), |row| row.version.clone());
            let change = match random.random_range(0..4) {
                0 => change(name, value, Expect::Anything),
                1 => change(name, value, Expect::Absent),
                2 => change(name, value, Expect::Version(known)),
                _ => line("room:hall"),
            };
            effects.push(effect(matches[random.random_range(0..2)], event, change));
        }
        // The first part was applied before, and its answer lost.
        let repeated = random.random_range(0..=effects.len());
        let first = store.apply_effects(&effects[..repeated]).await.unwrap();
        let answers = store.apply_effects(&effects).await.unwrap();
        for (no, (effect, answer)) in effects.iter().zip(answers).enumerate() {
            match (&effect.change, answer.unwrap()) {
                (Change::Line(_), Changed::Line(written)) => {
                    lines += 1;
                    assert_eq!((written.number, written.is_repeat), (lines, no < repeated));
                }
                (Change::Value(change), Changed::Value(outcome)) => {
                    assert!(
                        first
                            .get(no)
                            .is_none_or(|first| *first == Ok(Changed::Value(outcome.clone())))
                    );
                    follow(&mut model, change, outcome);
                }
                other => panic!("{other:?}"),
            }
        }
        let keys = NAMES.map(key);
        let stored = store.read_values(&keys.each_ref()).await.unwrap();
        assert_eq!(stored, NAMES.map(|name| model.get(name).cloned()));
        assert_eq!(
            count(&store, "select count(*) as n from storage").await,
            model.len() as u64
        );
    }
}

/// Checks a write's outcome against the model's values, then applies the write to the model.
fn follow(model: &mut BTreeMap<String, ValueRow>, change: &ValueChange, outcome: WriteOutcome) {
    let key = change.key.key.clone();
    let version = model.get(&key).map(|row| &row.version);
    let is_expected = match &change.expect {
        Expect::Anything => true,
        Expect::Absent => version.is_none(),
        Expect::Version(expected) => version == Some(expected),
    };
    match (is_expected, change.value.clone(), outcome) {
        (false, _, WriteOutcome::Conflict) => {}
        (true, Some(value), WriteOutcome::Stored { version }) => {
            model.insert(key.clone(), ValueRow { key, value, version });
        }
        (true, None, WriteOutcome::Deleted) => assert!(model.remove(&key).is_some()),
        (true, None, WriteOutcome::NotFound) => assert!(version.is_none()),
        other => panic!("{change:?}: {other:?}"),
    }
}

async fn an_effect_that_is_fenced_fails_alone(place: &Place) {
    let store = place.open().await;
    let (running, replaced, ended) = (live(&store).await, live(&store).await, live(&store).await);
    store.finish_match(end_of(ended, 1)).await.unwrap();
    let effects = [
        EffectWrite {
            epoch: 2,
            ..effect(replaced, 1, put("replaced"))
        },
        effect(running, 1, put("running")),
        effect(ended, 1, line("room:hall")),
        effect(match_id(), 1, put("unknown")),
    ];
    let answers = store.apply_effects(&effects).await.unwrap();
    let taken: Vec<bool> = answers.iter().map(Result::is_ok).collect();
    assert_eq!(taken, [false, true, false, false]);
    assert_eq!(count(&store, "select count(*) as n from storage").await, 1);
    assert_eq!(count(&store, "select count(*) as n from channel_lines").await, 0);
}

async fn two_nodes_that_write_the_same_values_in_opposite_orders_do_not_collide(place: &Place) {
    let stores = [place.open().await, place.open().await];
    let writers = stores
        .into_iter()
        .zip([false, true])
        .map(|(store, is_reversed)| async move {
            let (id, mut won) = (live(&store).await, 0);
            for round in 0..20 {
                let mut changes: Vec<Change> = (0..20)
                    .map(|no| match no % 4 {
                        0 => change(&format!("{round}/{no}"), Some("v".into()), Expect::Absent),
                        1 => change(&format!("{}", no - 2), None, Expect::Anything),
                        2 => line(&format!("room:{no}")),
                        _ => put(&no.to_string()),
                    })
                    .collect();
                if is_reversed {
                    changes.reverse();
                }
                let effects: Vec<_> = (round * 20..)
                    .zip(changes)
                    .map(|(event, change)| effect(id, event, change))
                    .collect();
                let answers = store.apply_effects(&effects).await.unwrap();
                let conflict = Ok(Changed::Value(WriteOutcome::Conflict));
                won += 5 - answers.iter().filter(|answer| **answer == conflict).count();
            }
            won
        });
    assert_eq!(all(writers).await.iter().sum::<usize>(), 20 * 5);
}

async fn effects_are_forgotten_below_an_id_and_after_the_end(place: &Place) {
    let store = place.open().await;
    let (zone, other) = (live(&store).await, live(&store).await);
    let mut effects: Vec<_> = (0..10).map(|event| effect(zone, event, put("k"))).collect();
    effects.extend((0..4).map(|event| effect(other, event, put("k"))));
    // The first two are of a later incarnation, whose events count on from an older save.
    effects[..2].iter_mut().for_each(|effect| effect.id.incarnation = 1);
    let first = store.apply_effects(&effects).await.unwrap();

    let before = [effects[7].id];
    for deleted in [3, 2, 0] {
        assert_eq!(store.forget_effects(&before, 3).await.unwrap(), deleted);
    }
    for kept in [0..2, 7..14] {
        assert_eq!(store.apply_effects(&effects[kept.clone()]).await.unwrap(), first[kept]);
    }

    store.finish_match(end_of(other, 1)).await.unwrap();
    assert_eq!(store.sweep_effects(60_000, 3).await.unwrap(), 0);
    for deleted in [3, 1, 0] {
        assert_eq!(store.sweep_effects(0, 3).await.unwrap(), deleted);
    }
    assert_eq!(count(&store, "select count(*) as n from applied_effects").await, 5);
}

async fn a_channel_goes_with_its_match_and_its_last_line(place: &Place) {
    let store = place.open().await;
    let (running, ended) = (live(&store).await, live(&store).await);
    let names = [running, ended, match_id()].map(|id| format!("match:{id}"));
    let names = [&names[0], &names[1], &names[2], "room:hall"];
    let effects: Vec<_> = (0..)
        .zip(names)
        .map(|(event, name)| effect(running, event, line(name)))
        .collect();
    store.apply_effects(&effects).await.unwrap();
    store.finish_match(end_of(ended, 1)).await.unwrap();

    assert_eq!(store.sweep_lines("", 10, 60_000, 1).await.unwrap().deleted, 0);
    assert_eq!(store.sweep_lines("", 10, 60_000, 0).await.unwrap().deleted, 4 + 2);
    let mut left = store.last_lines(&names).await.unwrap();
    left.sort();
    assert_eq!(left, [(names[0].to_owned(), 1), (names[3].to_owned(), 1)]);
}

async fn a_node_goes_when_it_is_long_silent_and_no_live_match_names_it(place: &Place) {
    const AGED: Sql = Sql::both("update nodes set generation = generation - 100000, renewed_at = renewed_at - 100000");
    let store = place.open().await;
    let mut lives = BTreeMap::new();
    for name in ["backup", "owner", "past", "renewing", "silent"] {
        lives.insert(name, node(name, register(&store, name).await - 100_000));
    }
    let aged = store.write(async |transaction| transaction.change(&AGED, args![]).await);
    aged.await.unwrap();
    assert!(store.renew_node(&lives["renewing"]).await.unwrap());
    let stopped = node("stopped", register(&store, "stopped").await);
    store.release_node(&stopped).await.unwrap();
    for (owner, backup) in [("owner", Some("backup")), ("past", None)] {
        let new = NewMatch {
            owner: lives[owner].clone(),
            backup: backup.map(|backup| lives[backup].clone()),
            ..new_match()
        };
        let id = store.create_match(new).await.unwrap().id;
        if owner == "past" {
            store.finish_match(end_of(id, 1)).await.unwrap();
        }
    }

    assert_eq!(store.sweep_nodes(50_000).await.unwrap(), 2);
    let left = store.list_nodes().await.unwrap();
    let left: Vec<&str> = left.iter().map(|row| row.life.name.as_str()).collect();
    assert_eq!(left, ["backup", "owner", "renewing", "stopped"]);
    assert!(!store.renew_node(&lives["silent"]).await.unwrap());
    assert!(register(&store, "silent").await > lives["silent"].generation);
}
