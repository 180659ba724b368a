//! Tests sleeping matches: falling asleep and waking by one compare-and-swap each, alarms, their players, and upgrades.

use rookery_ownership::row::Swap;
use rookery_store::boards::Definitions;
use rookery_store::copy::copy;

use super::*;

suite! {
    a_match_falls_asleep_and_wakes_by_one_swap_each,
    an_alarm_is_due_at_its_time_and_gives_up_after_failures,
    a_player_finds_and_counts_their_sleepers,
    an_upgrade_reaches_those_that_slept_when_it_was_ordered_until_a_rollback,
    a_copy_of_the_database_has_the_sleepers_and_wakes_them,
}

fn save_of(id: MatchId) -> Save {
    Save {
        id,
        epoch: 1,
        incarnation: 0,
        event: 9,
        saved_by: "1.0.0".into(),
        state: "state".into(),
        part: "part".into(),
    }
}

fn sleep_of(row: &MatchRow) -> Sleep {
    Sleep {
        id: row.id,
        from: row.configuration.clone(),
        state: SleepState::Packed(row.id.to_string().into()),
        players: Vec::new(),
        awaited: Vec::new(),
        label: vec![("turn".into(), "'ä\"".into())],
        wakes_in_ms: None,
    }
}

async fn created(store: &Store) -> MatchRow {
    let id = store
        .create_match(NewMatch {
            is_running: true,
            ..new_match()
        })
        .await
        .unwrap()
        .id;
    row(store, id).await
}

async fn sleeper(store: &Store, change: impl FnOnce(&mut Sleep)) -> MatchId {
    let mut sleep = sleep_of(&created(store).await);
    change(&mut sleep);
    assert_eq!(store.sleep_matches(&[sleep.clone()], None).await.unwrap().len(), 1);
    sleep.id
}

async fn read(store: &Store, id: MatchId) -> Option<SleeperRow> {
    store.read_sleepers(&[id]).await.unwrap().pop()
}

async fn wake(store: &Store, asleep: &MatchRow, by: &str) -> MatchRow {
    let from = asleep.configuration.clone();
    let to = Configuration {
        epoch: from.epoch + 1,
        owner: node(by, 1),
        backup: None,
    };
    store
        .swap_and_read(&[(asleep.id, &Swap { from, to })], &[])
        .await
        .unwrap();
    row(store, asleep.id).await
}

async fn a_match_falls_asleep_and_wakes_by_one_swap_each(place: &Place) {
    let store = place.open().await;
    let (first, moved) = (created(&store).await, created(&store).await);
    wake(&store, &moved, "b").await;
    store
        .save_matches(&[
            save_of(first.id),
            Save {
                epoch: 2,
                ..save_of(moved.id)
            },
        ])
        .await
        .unwrap();
    let sleeps = [sleep_of(&moved), sleep_of(&first)];
    let asleep = store.sleep_matches(&sleeps, Some("eu".into())).await.unwrap();
    assert_eq!(asleep, BTreeSet::from([first.id]));
    assert!(store.read_save(moved.id).await.unwrap().is_some());

    let stored = read(&store, first.id).await.unwrap();
    assert!(stored.row.is_sleeping() && !stored.row.is_parked());
    assert_eq!(
        (&stored.label, stored.region.as_deref()),
        (&sleeps[0].label, Some("eu"))
    );
    assert_eq!(
        store.read_sleeper_state(first.id, 2).await.unwrap().unwrap(),
        first.id.to_string()
    );
    assert_eq!(store.read_sleeper_state(first.id, 1).await.unwrap(), None);
    assert_eq!(
        store.save_matches(&[save_of(first.id)]).await.unwrap().len(),
        1,
        "its last owner's save comes late"
    );
    assert!(store.read_save(first.id).await.unwrap().is_none());

    for (epoch, incarnation) in [(2, 1), (2, 1), (1, 5)] {
        store.reincarnate_sleeper(first.id, epoch, incarnation).await.unwrap();
        assert_eq!(row(&store, first.id).await.incarnation, 1);
    }
    let woken = wake(&store, &stored.row, "b").await;
    assert_eq!(wake(&store, &stored.row, "c").await, woken);
    assert!(
        store.sleep_matches(&sleeps, None).await.unwrap().is_empty(),
        "a write that comes again"
    );
    assert_eq!(store.count_sleepers().await.unwrap(), SleeperCount::default());
}

async fn an_alarm_is_due_at_its_time_and_gives_up_after_failures(place: &Place) {
    let store = place.open().await;
    let due =
        async |within_ms| Vec::from_iter(store.due_sleepers(within_ms, 9).await.unwrap().iter().map(|due| due.id));
    let year_ms = 366 * 86_400_000;
    let late = sleeper(&store, |sleep| sleep.wakes_in_ms = Some(year_ms)).await;
    let soon = sleeper(&store, |sleep| sleep.wakes_in_ms = Some(0)).await;
    sleeper(&store, |_| {}).await;
    assert_eq!((due(0).await, due(year_ms).await), (vec![soon], vec![soon, late]));

    let overdue = Sql::both("update sleepers set wake_at = 1 where match_id = $1");
    for failures in 1..=WAKE_TRIES_MAX {
        assert!(due(year_ms).await.contains(&soon));
        let work = async |transaction: &mut Transaction| transaction.change(&overdue, args![soon.to_string()]).await;
        store.write(work).await.unwrap();
        store.note_wake_failure(soon, "no\0".into(), true).await.unwrap();
        assert_eq!(
            (due(50_000).await, read(&store, soon).await.unwrap().failures),
            (vec![], failures)
        );
    }
    assert_eq!(due(year_ms).await, [late]);
    assert_eq!(
        store.count_sleepers().await.unwrap(),
        SleeperCount {
            late: 0,
            all: 3,
            troubled: 1,
            pending_upgrades: 0
        }
    );
    assert_eq!(store.list_troubled_sleepers(None, 9).await.unwrap()[0].row.id, soon);
    let page = store.list_sleepers(None, 2).await.unwrap();
    assert_eq!(store.list_sleepers(Some(page[1].row.id), 2).await.unwrap().len(), 1);
}

async fn a_player_finds_and_counts_their_sleepers(place: &Place) {
    let (store, ana) = (place.open().await, player_id());
    let seated = sleeper(&store, |sleep| sleep.players = vec![player_id(), ana]).await;
    let awaited = sleeper(&store, |sleep| sleep.awaited = vec![ana]).await;
    let awake = created(&store).await.id;
    store
        .note_players(&[seated, awaited, awake].map(|id| (id, ana)))
        .await
        .unwrap();
    assert_eq!(store.count_sleepers_of(ana).await.unwrap(), 1);
    let awaiting = store.matches_awaiting(ana, "duel".into(), 9).await.unwrap();
    assert_eq!(
        BTreeSet::from_iter(awaiting.iter().map(|row| row.id)),
        [awaited, awake].into()
    );

    store.rouse_sleepers_of(ana).await.unwrap();
    let due = store.due_sleepers(0, 9).await.unwrap();
    assert_eq!(Vec::from_iter(due.iter().map(|due| due.id)), [seated]);

    let mut played = store.played_matches(ana, None, None, 2).await.unwrap();
    played.extend(
        store
            .played_matches(ana, Some("duel".into()), Some(played[1].row.id), 2)
            .await
            .unwrap(),
    );
    assert!(played.len() == 3 && played.is_sorted_by(|a, b| a.row.id > b.row.id));
    assert!(
        played
            .iter()
            .all(|played| played.seated_label.is_some() == (played.row.id == seated))
    );
    assert!(
        store
            .played_matches(ana, Some("other".into()), None, 2)
            .await
            .unwrap()
            .is_empty()
    );
}

async fn an_upgrade_reaches_those_that_slept_when_it_was_ordered_until_a_rollback(place: &Place) {
    let store = place.open().await;
    let (old, new) = (modules::module("duel", 7), modules::module("duel", 8));
    for module in [&old, &new] {
        modules::put(&store, module).await;
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let before = sleeper(&store, |_| {}).await;
    assert_eq!(store.order_sleeper_upgrade("duel", new.digest, false).await.unwrap(), 1);
    tokio::time::sleep(Duration::from_millis(5)).await;
    let after = sleeper(&store, |_| {}).await;
    assert_eq!(read(&store, before).await.unwrap().upgrade, Some((new.digest, false)));
    assert_eq!(read(&store, after).await.unwrap().upgrade, None);

    let left = store.left_behind("duel", new.digest, 9).await.unwrap();
    assert_eq!((left.count, left.sleeping, left.rows[0].0.id), (1, 1, after));
    assert_eq!(
        store
            .live_matches_of_module("duel", Some(new.digest), 9)
            .await
            .unwrap()
            .len(),
        2
    );
    assert!(store.missed_upgrades().await.unwrap().is_empty());

    store.owe_upgrade(before, "duel".into()).await.unwrap();
    let asleep = read(&store, before).await.unwrap().row;
    let woken = wake(&store, &asleep, "b").await;
    let owed = store.pending_upgrades(0).await.unwrap();
    assert!(owed.len() == 1 && (owed[0].id, owed[0].to, owed[0].is_ordered) == (before, new.digest, true));
    assert!(store.missed_upgrades().await.unwrap().is_empty());
    assert_eq!(store.left_behind("duel", new.digest, 9).await.unwrap().count, 1);
    store.settle_upgrade(before).await.unwrap();
    assert_eq!(store.left_behind("duel", new.digest, 9).await.unwrap().count, 2);
    assert_eq!(store.missed_upgrades().await.unwrap()[0].example, before);
    store.sleep_matches(&[sleep_of(&woken)], None).await.unwrap();
    store.order_sleeper_upgrade("duel", new.digest, false).await.unwrap();
    let newest = modules::module("duel", 9);
    modules::put(&store, &newest).await;
    assert_eq!(
        store.remove_module("duel", &new.digest).await.unwrap(),
        ModuleRemoval::Awaited { matches: 2 }
    );
    assert!(
        store
            .move_module_head_with("duel", &newest.digest, &new.digest, &Definitions::default())
            .await
            .unwrap()
            .unwrap()
    );

    assert!(store.awake_module_matches().await.unwrap().is_empty());
    assert_eq!(
        store.remove_module("duel", &old.digest).await.unwrap(),
        ModuleRemoval::Used { matches: 2 }
    );
    assert!(
        store
            .move_module_head_with("duel", &new.digest, &old.digest, &Definitions::default())
            .await
            .unwrap()
            .unwrap()
    );
    assert_eq!(read(&store, before).await.unwrap().upgrade, None);
}

async fn a_copy_of_the_database_has_the_sleepers_and_wakes_them(place: &Place) {
    let source = Place::sqlite();
    let store = source.open().await;
    let id = sleeper(&store, |sleep| sleep.wakes_in_ms = Some(0)).await;
    let (stored, saved) = (
        read(&store, id).await.unwrap(),
        store.read_sleeper_state(id, 2).await.unwrap(),
    );
    store.close().await;
    copy(&source.url, &place.url, |_| {}).await.unwrap();

    let store = place.open().await;
    assert_eq!(
        (
            read(&store, id).await.as_ref(),
            store.read_sleeper_state(id, 2).await.unwrap()
        ),
        (Some(&stored), saved)
    );
    assert_eq!(store.due_sleepers(1_000, 9).await.unwrap()[0].id, id);
    wake(&store, &stored.row, "b").await;
    assert_eq!(read(&store, id).await, None);
}
