//! Tests matches with an owner and a backup, and what the database keeps of lost matches.

use rookery_ownership::row::Swap;
use rookery_protocol::peer::insight::LogLine;

use super::*;

suite! {
    of_an_owner_and_its_backup_that_swap_many_rows_at_once_one_wins_each,
    a_third_node_changes_a_pair_only_when_both_are_over,
    a_stored_match_waits_three_minutes_for_a_spared_pair,
    recordings_are_bounded_and_go_with_their_match,
    a_log_keeps_its_newest_lines_as_they_were_and_goes_with_its_match,
}

async fn pair(store: &Store, durability: Durability, owner: &NodeLife, backup: &NodeLife) -> MatchId {
    let new = NewMatch {
        durability,
        owner: owner.clone(),
        backup: Some(backup.clone()),
        ..new_match()
    };
    let id = store.create_match(new).await.unwrap().id;
    assert_eq!(store.set_running(id, 1, owner).await.unwrap(), Cas::Done);
    id
}

async fn of_an_owner_and_its_backup_that_swap_many_rows_at_once_one_wins_each(place: &Place) {
    let store = place.open().await;
    let [a, b, c] = ["a", "b", "c"].map(|name| node(name, 1));
    let mut ids = Vec::new();
    for _ in 0..20 {
        ids.push(pair(&store, Durability::Replicated, &a, &b).await);
    }
    let from = row(&store, ids[0]).await.configuration;
    let swap = async |from: &Configuration, to: &Configuration| {
        let swap = Swap {
            from: from.clone(),
            to: to.clone(),
        };
        store
            .swap_and_read(&ids.iter().map(|id| (*id, &swap)).collect::<Vec<_>>(), &[])
            .await
            .unwrap();
        store.read_matches(&ids).await.unwrap()
    };
    let (taken, replaced) = (from.next(b.clone(), None), from.next(a, Some(c)));
    for other in [
        Configuration {
            epoch: 2,
            ..from.clone()
        },
        Configuration {
            owner: node("a", 2),
            ..from.clone()
        },
        Configuration {
            backup: Some(node("b", 2)),
            ..from.clone()
        },
        Configuration {
            backup: None,
            ..from.clone()
        },
    ] {
        swap(&other, &taken).await;
        assert_eq!(store.backed_up_by(&b).await.unwrap().len(), 20, "{other:?}");
    }
    let (first, second) = tokio::join!(swap(&from, &taken), swap(&from, &replaced));
    assert_eq!((first.len(), &first), (20, &second));
    assert!(
        first
            .values()
            .all(|row| [&taken, &replaced].contains(&&row.configuration))
    );
    assert!(store.backed_up_by(&b).await.unwrap().is_empty());
}

async fn a_third_node_changes_a_pair_only_when_both_are_over(place: &Place) {
    let store = place.open().await;
    let register = async |called: &str| {
        let registration = Registration {
            name: name(called),
            client: String::new(),
            peer: String::new(),
            version: String::new(),
        };
        node(called, store.register_node(&registration).await.unwrap())
    };
    let (a, b) = (register("a").await, register("b").await);
    let (unsaved, saved) = (
        pair(&store, Durability::Replicated, &a, &b).await,
        pair(&store, Durability::Stored, &b, &a).await,
    );
    let next = register("a").await;
    assert_eq!(store.dissolve_dead_pairs_except(60_000, &[]).await.unwrap(), []);
    assert_eq!(row(&store, saved).await.configuration.backup, Some(a));

    tokio::time::sleep(Duration::from_millis(50)).await;
    assert_eq!(store.dissolve_dead_pairs_except(10, &[]).await.unwrap(), [unsaved]);
    assert_eq!(row(&store, unsaved).await.reason.as_deref(), Some("node_died"));
    let taken = store.take_over_unleased(&next, 10, 10).await.unwrap();
    assert_eq!(
        taken.iter().map(|row| (row.id, row.incarnation)).collect::<Vec<_>>(),
        [(saved, 1)]
    );
}

async fn a_stored_match_waits_three_minutes_for_a_spared_pair(place: &Place) {
    const FALL_SILENT: Sql = Sql::both("update nodes set renewed_at = (select now_ms from clock) - $1");
    let store = place.open().await;
    let lives = [
        node("a", register(&store, "a").await),
        node("b", register(&store, "b").await),
    ];
    let ids = [
        pair(&store, Durability::Replicated, &lives[0], &lives[1]).await,
        pair(&store, Durability::Stored, &lives[0], &lives[1]).await,
    ];
    tokio::time::sleep(Duration::from_millis(50)).await;
    for (silent_ms, are_pairs) in [(170_000_u64, [true, true]), (190_000, [true, false])] {
        let mut transaction = store.database().begin().await.unwrap();
        transaction.change(&FALL_SILENT, args![silent_ms]).await.unwrap();
        transaction.commit().await.unwrap();
        assert_eq!(store.dissolve_dead_pairs_except(10, &lives).await.unwrap(), []);
        let rows = store.read_matches(&ids).await.unwrap();
        assert_eq!(ids.map(|id| rows[&id].configuration.backup.is_some()), are_pairs);
    }
}

async fn recordings_are_bounded_and_go_with_their_match(place: &Place) {
    let store = place.open().await;
    let id = store.create_match(new_match()).await.unwrap().id;
    let other = store.create_match(new_match()).await.unwrap().id;
    assert!(!store.keep_recording(match_id(), b"none", 10).await.unwrap());
    assert!(store.keep_recording(id, b"first\0", 10).await.unwrap());
    assert!(!store.keep_recording(other, b"second", 10).await.unwrap());
    assert_eq!(store.read_recording(id).await.unwrap().unwrap(), "first\0");
    let finish = Finish {
        id,
        epoch: 1,
        status: FinalStatus::Failed,
        outcome: None,
        reason: None,
    };
    store.finish_match(finish).await.unwrap();
    tokio::time::sleep(Duration::from_millis(20)).await;
    assert_eq!(store.sweep_matches(0, 10).await.unwrap(), 1);
    assert_eq!(store.read_recording(id).await.unwrap(), None);
    assert!(store.keep_recording(other, b"second", 10).await.unwrap());
}

async fn a_log_keeps_its_newest_lines_as_they_were_and_goes_with_its_match(place: &Place) {
    let store = place.open().await;
    let id = store.create_match(new_match()).await.unwrap().id;
    let line = |at_us: u64| LogLine {
        trouble: None,
        at_us,
        level: "info".into(),
        text: format!("{at_us} \0'\"\n😀"),
        failure: None,
    };
    for first in [1, 3, 5, 5, 7] {
        let logs = [(id, vec![line(first), line(first + 1)]), (match_id(), vec![line(1)])];
        store.append_logs(&logs, 4 * line(1).bytes() as u64).await.unwrap();
    }
    assert_eq!(store.read_log(id, 0).await.unwrap(), [5, 6, 7, 8].map(line));
    assert_eq!(store.read_log(id, 7).await.unwrap(), [line(8)]);
    assert_eq!(store.read_log(id, u64::MAX).await.unwrap(), []);
    assert!(store.last_failures(&[id]).await.unwrap().is_empty());
    let finish = Finish {
        id,
        epoch: 1,
        status: FinalStatus::Failed,
        outcome: None,
        reason: None,
    };
    store.finish_match(finish).await.unwrap();
    tokio::time::sleep(Duration::from_millis(20)).await;
    assert_eq!(store.sweep_matches(0, 10).await.unwrap(), 1);
    assert_eq!(store.read_log(id, 0).await.unwrap(), []);
}
