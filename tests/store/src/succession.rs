//! Changes of a match's owner, and saved states.

use rookery_protocol::TicketId;

use super::*;

suite! {
    of_two_swaps_from_one_epoch_one_wins,
    a_dead_nodes_matches_are_lost_once_and_only_without_backup,
    what_is_leased_is_not_lost_with_its_node,
    a_match_is_taken_over_once_and_only_after_its_owners_lease,
    a_named_match_that_nothing_saves_is_lost_after_its_owners_lease,
    a_node_that_stops_or_is_forgotten_has_no_lease,
    a_match_that_its_owner_does_not_run_is_begun_anew_once,
    the_newest_state_of_a_match_is_kept_and_an_older_epoch_is_refused,
    a_state_goes_with_its_match,
    a_parked_match_is_neither_lost_nor_taken_over_and_resumes_once,
    a_match_ran_as_long_as_the_life_that_saved_it_last,
    an_image_counts_until_a_newer_state_is_saved_or_its_match_ends,
    matches_that_never_began_go_to_another_owner,
    when_the_databases_clock_steps_nobody_loses_what_they_renew,
    nothing_is_taken_when_another_task_is_the_first_to_see_the_clock_step,
    a_ticket_outlives_a_step_of_the_databases_clock,
    old_rows_are_deleted_after_a_small_step_of_the_clock_and_kept_after_a_large_one,
    matches_without_a_lease_are_lost_when_their_node_never_returns,
}

async fn of_two_swaps_from_one_epoch_one_wins(place: &Place) {
    let store = place.open().await;
    let new = NewMatch {
        backup: Some(node("b", 1)),
        ..new_match()
    };
    let id = store.create_match(new).await.unwrap().id;
    let from = row(&store, id).await.configuration;
    let to = |owner: &str, backup: Option<&str>| Configuration {
        epoch: 2,
        owner: node(owner, 1),
        backup: backup.map(|backup| node(backup, 1)),
    };
    let swap = |to: Configuration| Swap {
        id,
        from: from.clone(),
        to,
        new_incarnation: true,
    };
    let swaps = [swap(to("b", None)), swap(to("a", Some("c")))];
    let tries = swaps.clone().map(|swap| {
        let store = store.clone();
        async move { store.swap_owner(&swap).await.unwrap() }
    });
    let answers = all(tries).await;
    let winner = answers.iter().position(|answer| *answer == Cas::Done).unwrap();
    let now = row(&store, id).await;
    assert_eq!(now.configuration, swaps[winner].to);
    assert_eq!(now.incarnation, 1);
    assert_eq!(answers[1 - winner], Cas::Superseded(Some(Box::new(now.clone()))));
    // Repeating the swap succeeds without another change.
    assert_eq!(store.swap_owner(&swaps[winner]).await.unwrap(), Cas::Done);
    assert_eq!(row(&store, id).await, now);
    // Every part of the old configuration must match.
    for from in [
        Configuration {
            epoch: 1,
            ..now.configuration.clone()
        },
        Configuration {
            owner: node("z", 1),
            ..now.configuration.clone()
        },
        Configuration {
            owner: node(now.configuration.owner.name.as_str(), 9),
            ..now.configuration.clone()
        },
        Configuration {
            backup: Some(node("z", 1)),
            ..now.configuration.clone()
        },
    ] {
        let swap = Swap {
            id,
            from,
            to: Configuration {
                epoch: 3,
                owner: node("z", 3),
                backup: None,
            },
            new_incarnation: false,
        };
        assert!(matches!(
            store.swap_owner(&swap).await.unwrap(),
            Cas::Superseded(Some(_))
        ));
    }
    // The old owner can neither start nor end the match.
    assert!(matches!(
        store.finish_match(end_of(id, 1)).await.unwrap(),
        Cas::Superseded(Some(_))
    ));
}

async fn a_dead_nodes_matches_are_lost_once_and_only_without_backup(place: &Place) {
    let store = place.open().await;
    let mut create = Vec::new();
    for (owner, backup, runs) in [
        (node("a", 1), None, true),
        (node("a", 2), None, true),
        (node("a", 3), None, true),
        (node("a", 1), Some(node("b", 1)), true),
        (node("a", 1), None, false),
        (node("b", 1), None, true),
    ] {
        let new = NewMatch {
            owner: owner.clone(),
            backup,
            quick_key: Some(format!("m{}", create.len())),
            ..new_match()
        };
        let id = store.create_match(new).await.unwrap().id;
        if runs {
            assert_eq!(store.set_running(id, 1, &owner).await.unwrap(), Cas::Done);
        }
        create.push(id);
    }
    let asks = (0..4).map(|_| {
        let store = store.clone();
        async move { store.lose_matches_of(&name("a"), 2).await.unwrap() }
    });
    let mut lost: Vec<MatchId> = all(asks).await.concat();
    lost.sort();
    let mut expected = vec![create[0], create[1]];
    expected.sort();
    assert_eq!(lost, expected, "each is returned to exactly one of those who asked");
    assert_eq!(row(&store, create[0]).await.status, MatchStatus::Lost);
    assert_eq!(row(&store, create[0]).await.reason.as_deref(), Some("node_died"));
    assert_eq!(crate::live_ids(&store).await.len(), 4);
    let again = NewMatch {
        quick_key: Some("m0".into()),
        ..new_match()
    };
    store.create_match(again).await.unwrap();
}

fn zone(name: &str, owner: &NodeLife) -> NewMatch {
    NewMatch {
        kind: MatchKind::Zone,
        owner: owner.clone(),
        ..named(name)
    }
}

/// Creates a match and marks it as running.
async fn run(store: &Store, new: NewMatch) -> MatchId {
    let owner = new.owner.clone();
    let id = store.create_match(new).await.unwrap().id;
    assert_eq!(store.set_running(id, 1, &owner).await.unwrap(), Cas::Done);
    id
}

async fn life(store: &Store, node_name: &str) -> NodeLife {
    node(node_name, register(store, node_name).await)
}

/// A lease duration so long that no lease in these tests expires. With `NO_TIME_MS`, a lease expires as soon as the clock moves.
const LONG_MS: u64 = 600_000;

const NO_TIME_MS: u64 = 0;

async fn what_is_leased_is_not_lost_with_its_node(place: &Place) {
    let store = place.open().await;
    let owner = life(&store, "a").await;
    let stored = NewMatch {
        durability: Durability::Stored,
        owner: owner.clone(),
        ..new_match()
    };
    let named = NewMatch {
        owner: owner.clone(),
        ..named("hall")
    };
    for new in [zone("w/square", &owner), stored, named] {
        run(&store, new).await;
    }
    let memory = run(
        &store,
        NewMatch {
            owner: owner.clone(),
            ..new_match()
        },
    )
    .await;
    let lost = store.lose_matches_of(&owner.name, owner.generation).await.unwrap();
    assert_eq!(lost, [memory]);
    assert_eq!(store.leased_by(&owner).await.unwrap().len(), 3);
}

async fn a_match_is_taken_over_once_and_only_after_its_owners_lease(place: &Place) {
    let store = place.open().await;
    let (a, b) = (life(&store, "a").await, life(&store, "b").await);
    let mut zones = BTreeSet::new();
    for number in 0..10 {
        zones.insert(run(&store, zone(&format!("w/{number}"), &a)).await);
    }
    let begun = store.create_match(zone("w/starting", &a)).await.unwrap().id;
    assert_eq!(store.count_unleased(LONG_MS).await.unwrap(), 0);
    assert!(store.take_over_unleased(&b, LONG_MS, 100).await.unwrap().is_empty());

    // When a later life of the owner is registered, the earlier one's leases are over at once.
    let later = life(&store, "a").await;
    assert_eq!(store.count_unleased(LONG_MS).await.unwrap(), 11);
    let takers = [b.clone(), later.clone(), b.clone(), later.clone()];
    let takes = takers.map(|taker| {
        let store = store.clone();
        async move {
            let mut all = Vec::new();
            loop {
                let taken = store.take_over_unleased(&taker, LONG_MS, 3).await.unwrap();
                if taken.is_empty() {
                    return all;
                }
                assert!(taken.iter().all(|row| row.configuration.owner == taker));
                all.extend(taken);
            }
        }
    });
    let taken: Vec<MatchRow> = all(takes).await.concat();
    assert_eq!(taken.len(), 11, "each is taken by exactly one of those who asked");
    for row in taken {
        assert_eq!((row.configuration.epoch, row.status), (2, MatchStatus::Starting));
        let expected = u64::from(row.id != begun);
        assert_eq!(row.incarnation, expected, "only what had spoken is a new incarnation");
        assert!(row.id == begun || zones.contains(&row.id));
        // The old owner can no longer change the match, and the new one can.
        assert!(matches!(
            store.set_running(row.id, 1, &a).await.unwrap(),
            Cas::Superseded(_)
        ));
        let owner = row.configuration.owner.clone();
        assert_eq!(store.set_running(row.id, 2, &owner).await.unwrap(), Cas::Done);
    }
    assert_eq!(store.count_unleased(LONG_MS).await.unwrap(), 0);
}

async fn a_named_match_that_nothing_saves_is_lost_after_its_owners_lease(place: &Place) {
    let store = place.open().await;
    let (a, b) = (life(&store, "a").await, life(&store, "b").await);
    let hall = run(
        &store,
        NewMatch {
            owner: a.clone(),
            ..named("hall")
        },
    )
    .await;
    store.claim_name("throne", hall, 1).await.unwrap();
    assert!(store.lose_unleased_except(LONG_MS, &[]).await.unwrap().is_empty());
    store.release_node(&a).await.unwrap();
    assert!(store.take_over_unleased(&b, LONG_MS, 10).await.unwrap().is_empty());
    assert_eq!(store.lose_unleased_except(LONG_MS, &[]).await.unwrap(), [hall]);
    assert!(store.lose_unleased_except(LONG_MS, &[]).await.unwrap().is_empty());
    assert_eq!(row(&store, hall).await.status, MatchStatus::Lost);
    store.create_match(named("throne")).await.unwrap();
}

async fn a_node_that_stops_or_is_forgotten_has_no_lease(place: &Place) {
    let store = place.open().await;
    let (a, b) = (life(&store, "a").await, life(&store, "b").await);
    run(&store, zone("w/1", &a)).await;
    run(&store, zone("w/2", &b)).await;
    store.release_node(&a).await.unwrap();
    assert_eq!(store.count_unleased(LONG_MS).await.unwrap(), 1);
    assert!(
        !store.renew_node(&a).await.unwrap(),
        "a renewal that was under way changes nothing"
    );
    assert_eq!(store.count_unleased(LONG_MS).await.unwrap(), 1);

    assert_eq!(store.forget_node(&b.name).await.unwrap(), Some(b.generation));
    assert_eq!(store.count_unleased(LONG_MS).await.unwrap(), 2);
    assert!(
        !store.renew_node(&b).await.unwrap(),
        "it lives after all, and is told so"
    );
    assert_eq!(store.forget_node(&name("nobody")).await.unwrap(), None);
    assert!(life(&store, "b").await.generation > b.generation + 1);

    // A lease that has expired by the database's clock is over, even if its node did not report it.
    let c = life(&store, "c").await;
    run(&store, zone("w/3", &c)).await;
    tokio::time::sleep(Duration::from_millis(20)).await;
    assert_eq!(store.count_unleased(NO_TIME_MS).await.unwrap(), 3);
}

async fn a_match_that_its_owner_does_not_run_is_begun_anew_once(place: &Place) {
    let store = place.open().await;
    let a = life(&store, "a").await;
    let id = run(&store, zone("w/1", &a)).await;
    let row = store.retake_match(id, 1, &a).await.unwrap().unwrap();
    assert_eq!((row.configuration.epoch, row.incarnation), (2, 1));
    assert_eq!(row.status, MatchStatus::Starting);
    assert!(store.retake_match(id, 1, &a).await.unwrap().is_none());
}

fn save(id: MatchId, epoch: u64, event: u64) -> Save {
    Save {
        id,
        epoch,
        incarnation: epoch - 1,
        event,
        saved_by: "1.0.0".into(),
        state: Bytes::from(format!("state {epoch} {event}")),
        part: Bytes::from_static(&[0, 255, 7]),
    }
}

async fn the_newest_state_of_a_match_is_kept_and_an_older_epoch_is_refused(place: &Place) {
    let store = place.open().await;
    let (a, b) = (life(&store, "a").await, life(&store, "b").await);
    let (one, other) = (run(&store, zone("w/1", &a)).await, run(&store, zone("w/2", &a)).await);
    let none = store.save_matches(&[save(one, 1, 5), save(other, 1, 9)]).await.unwrap();
    assert!(none.is_empty());
    // One save is older than the stored state. In the same group another one is newer.
    let refused = store
        .save_matches(&[save(one, 1, 4), save(other, 1, 10)])
        .await
        .unwrap();
    assert_eq!(refused, BTreeSet::from([one]));
    let kept = store.read_save(one).await.unwrap().unwrap();
    assert_eq!((kept.event, &*kept.state), (5, b"state 1 5".as_slice()));
    assert_eq!((kept.saved_by.as_str(), &*kept.part), ("1.0.0", [0, 255, 7].as_slice()));
    assert_eq!(store.read_save(other).await.unwrap().unwrap().event, 10);

    store.release_node(&a).await.unwrap();
    assert_eq!(store.take_over_unleased(&b, LONG_MS, 10).await.unwrap().len(), 2);
    let refused = store.save_matches(&[save(one, 1, 99)]).await.unwrap();
    assert_eq!(refused, BTreeSet::from([one]), "the old owner's past");
    // The new owner's event number may be lower than the old owner's.
    assert!(store.save_matches(&[save(one, 2, 3)]).await.unwrap().is_empty());
    let kept = store.read_save(one).await.unwrap().unwrap();
    assert_eq!((kept.epoch, kept.incarnation, kept.event), (2, 1, 3));
    assert!(store.read_save(match_id()).await.unwrap().is_none());
    assert!(store.save_matches(&[save(match_id(), 1, 1)]).await.unwrap().len() == 1);
}

async fn a_state_goes_with_its_match(place: &Place) {
    let store = place.open().await;
    let a = life(&store, "a").await;
    let id = run(&store, zone("w/1", &a)).await;
    store.save_matches(&[save(id, 1, 1)]).await.unwrap();
    store.finish_match(end_of(id, 1)).await.unwrap();
    assert!(
        store.save_matches(&[save(id, 1, 2)]).await.unwrap().is_empty(),
        "the last state of a record"
    );
    assert!(store.read_save(id).await.unwrap().is_some());
    tokio::time::sleep(Duration::from_millis(20)).await;
    store.sweep_matches(0, 10).await.unwrap();
    assert!(store.read_save(id).await.unwrap().is_none());
}

async fn write_image(store: &Store, image: &rookery_store::ImageSave) -> bool {
    let mut transaction = store.database().begin().await.unwrap();
    let is_taken = internals::write_image(&mut transaction, image).await.unwrap();
    transaction.commit().await.unwrap();
    is_taken
}

async fn a_match_ran_as_long_as_the_life_that_saved_it_last(place: &Place) {
    let store = place.open().await;
    let (a, b) = (life(&store, "a").await, life(&store, "b").await);
    let id = run(&store, zone("w/1", &a)).await;
    store.save_matches(&[save(id, 1, 1)]).await.unwrap();
    assert_eq!(store.ran_until(id).await.unwrap(), None);
    for (life, unix_ms) in [(&a, 100), (&a, 200), (&b, 150)] {
        store.note_run_time(life, unix_ms).await.unwrap();
    }
    store.sweep_run_times().await.unwrap();
    store.release_node(&a).await.unwrap();
    let taken = store.take_over_unleased(&b, LONG_MS, 10).await.unwrap().remove(0);
    assert_eq!(store.ran_until(id).await.unwrap(), Some(200));

    let image = rookery_store::ImageSave {
        id,
        epoch: taken.configuration.epoch,
        event: 2,
        image: Bytes::from_static(b"image"),
        part: Bytes::from_static(b"part"),
    };
    assert!(write_image(&store, &image).await);
    assert_eq!(store.ran_until(id).await.unwrap(), Some(150));
}

async fn a_parked_match_is_neither_lost_nor_taken_over_and_resumes_once(place: &Place) {
    let store = place.open().await;
    let (a, b) = (life(&store, "a").await, life(&store, "b").await);
    let plain = |name: Option<&str>| NewMatch {
        owner: a.clone(),
        name: name.map(str::to_owned),
        ..new_match()
    };
    let paired = NewMatch {
        backup: Some(b.clone()),
        ..plain(None)
    };
    let mut parkings = Vec::new();
    for new in [plain(None), plain(Some("den")), zone("w/1", &a), paired] {
        let id = run(&store, new).await;
        let (from, image) = (row(&store, id).await.configuration, id.to_string().into());
        parkings.push(rookery_store::Parking {
            id,
            from,
            players: 2,
            image,
        });
    }
    let ids = Vec::from_iter(parkings.iter().map(|parking| parking.id));
    let mut outdated = parkings[3].clone();
    outdated.from.backup = None;
    assert!(store.park_matches(&[outdated], None).await.unwrap().is_empty());
    for _ in 0..2 {
        assert_eq!(store.park_matches(&parkings, Some("eu".into())).await.unwrap().len(), 4);
    }

    store.release_node(&a).await.unwrap();
    assert_eq!(store.count_unleased(LONG_MS).await.unwrap(), 0);
    assert_eq!(store.lose_matches_of(&a.name, a.generation).await.unwrap(), []);
    assert_eq!(store.lose_unleased_except(LONG_MS, &[]).await.unwrap(), []);
    assert_eq!(store.lose_abandoned(&[], 0).await.unwrap(), []);
    assert_eq!(store.take_over_unleased(&b, LONG_MS, 10).await.unwrap(), []);
    assert_eq!(
        store.read_watched(&b, &[rookery_store::Watched::Parked]).await.unwrap()[0].mark,
        1
    );
    let images = store.read_parked(&ids).await.unwrap();
    assert_eq!(images.len(), 4);
    assert!(
        images
            .iter()
            .all(|parked| parked.row.is_parked() && parked.image == parked.row.id.to_string())
    );

    let (id, from) = (ids[0], row(&store, ids[0]).await.configuration);
    let to = Configuration {
        epoch: from.epoch + 1,
        owner: b,
        backup: None,
    };
    let void = [(id, from.epoch)];
    let swap = Swap {
        id,
        from,
        to: to.clone(),
        new_incarnation: false,
    };
    assert_eq!(store.swap_owner(&swap).await.unwrap(), Cas::Done);
    assert!(store.park_matches(&parkings[..1], None).await.unwrap().is_empty());
    assert_eq!(store.read_parked(&[id]).await.unwrap(), []);
    let listed = store.list_parked(None, 10).await.unwrap();
    assert!(listed.len() == 4 && listed.iter().all(|entry| entry.is_current == (entry.id != id)));

    // A late sweep leaves the image of the next stop alone.
    parkings[0].from = to;
    store.park_matches(&parkings[..1], None).await.unwrap();
    store.discard_parked(&void).await.unwrap();
    assert_eq!(store.read_parked(&[id]).await.unwrap().len(), 1);
    store.discard_parked(&[(id, parkings[0].from.epoch + 1)]).await.unwrap();
    assert_eq!(store.list_parked(None, 10).await.unwrap().len(), 3);
}

async fn an_image_counts_until_a_newer_state_is_saved_or_its_match_ends(place: &Place) {
    let store = place.open().await;
    let (a, b) = (life(&store, "a").await, life(&store, "b").await);
    let id = run(&store, zone("w/1", &a)).await;
    let bytes: Bytes = (0..3_u32 << 20).map(|at| (at % 251) as u8).collect();
    let is_stored = async |epoch, event| {
        let image = rookery_store::ImageSave {
            id,
            epoch,
            event,
            image: bytes.clone(),
            part: Bytes::from_static(b"part"),
        };
        write_image(&store, &image).await
    };
    let current = async || {
        store
            .read_image(id)
            .await
            .unwrap()
            .map(|image| (image.epoch, image.event))
    };
    assert!(is_stored(1, 5).await && !is_stored(1, 4).await);
    let read = store.read_image(id).await.unwrap().unwrap();
    assert!(read.image == bytes && read.part == "part");

    store.save_matches(&[save(id, 1, 5)]).await.unwrap();
    assert_eq!(store.sweep_images(10).await.unwrap(), 0);
    assert_eq!(current().await, Some((1, 5)), "of one moment the image counts");

    // The next owner may be of a version that knows no images.
    store.release_node(&a).await.unwrap();
    let taken = store.take_over_unleased(&b, LONG_MS, 10).await.unwrap().remove(0);
    assert!(!is_stored(1, 99).await, "the old owner's past");
    store.save_matches(&[save(id, 2, 3)]).await.unwrap();
    assert_eq!(current().await, None);
    assert_eq!(store.sweep_images(10).await.unwrap(), 1);

    for (epoch, is_pinned) in [(1, false), (2, true)] {
        let (from, to) = (taken.digest, rookery_protocol::Digest([9; 32]));
        let pin = rookery_store::Pin { id, epoch, from, to };
        assert_eq!(store.pin_to_image(&pin).await.unwrap(), is_pinned);
        assert_eq!(store.read_match(id).await.unwrap().unwrap().digest == to, is_pinned);
    }

    assert!(is_stored(2, 4).await);
    assert_eq!(current().await, Some((2, 4)));
    store.finish_match(end_of(id, 2)).await.unwrap();
    assert_eq!(store.sweep_images(10).await.unwrap(), 1);
}

async fn matches_that_never_began_go_to_another_owner(place: &Place) {
    let store = place.open().await;
    let mut starting = BTreeSet::new();
    for _ in 0..10 {
        starting.insert(store.create_match(new_match()).await.unwrap().id);
    }
    let running = store.create_match(new_match()).await.unwrap().id;
    store.set_running(running, 1, &node("a", 1)).await.unwrap();
    let asks = ["b", "c", "d"].map(|to| {
        let store = store.clone();
        async move { store.reassign_starting(&name("a"), 1, &node(to, 1), 4).await.unwrap() }
    });
    let given = all(asks).await.concat();
    let ids: BTreeSet<MatchId> = given.iter().map(|row| row.id).collect();
    assert_eq!(ids.len(), given.len(), "no match was given to two owners");
    assert!(ids.is_subset(&starting));
    assert!(
        given
            .iter()
            .all(|row| row.configuration.epoch == 2 && row.configuration.owner.name != name("a"))
    );
    // The old owner's change comes too late.
    let first = given[0].clone();
    assert!(matches!(
        store.set_running(first.id, 1, &node("a", 1)).await.unwrap(),
        Cas::Superseded(Some(_))
    ));
    assert_eq!(
        store
            .set_running(first.id, 2, &first.configuration.owner)
            .await
            .unwrap(),
        Cas::Done
    );
    assert_eq!(row(&store, running).await.configuration.owner, node("a", 1));
}

/// The statement that sets the database's clock ahead of the time of day.
fn clock_ahead(ahead_ms: i64) -> Sql {
    let sqlite = format!(
        "drop view clock; create view clock as
             select cast(round(unixepoch('subsec') * 1000) as integer) + {ahead_ms} as now_ms"
    );
    let postgres = format!(
        "create or replace view clock as select (extract(epoch from clock_timestamp()) * 1000)::bigint + {ahead_ms} as now_ms"
    );
    Sql {
        sqlite: sqlite.leak(),
        postgres: postgres.leak(),
    }
}

async fn set_clock(store: &Store, ahead_ms: i64) {
    let sql = clock_ahead(ahead_ms);
    let set = store.write(async |transaction| transaction.script(&sql).await);
    set.await.unwrap();
}

async fn when_the_databases_clock_steps_nobody_loses_what_they_renew(place: &Place) {
    const LEASE_MS: u64 = 2_000;
    let store = place.open().await;
    let (a, b, dead) = (
        life(&store, "a").await,
        life(&store, "b").await,
        life(&store, "dead").await,
    );
    run(&store, zone("w/1", &a)).await;
    let hall = NewMatch {
        owner: a.clone(),
        ..named("hall")
    };
    run(&store, hall).await;
    let one_lease = async || {
        for _ in 0..LEASE_MS / 100 + 3 {
            assert!(store.renew_node(&a).await.unwrap());
            assert!(
                store
                    .acquire_lease("leader", &a, LEASE_MS)
                    .await
                    .unwrap()
                    .is_held_by(&a)
            );
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    // In each round there is also a match of a dead node. It is taken over, but only after the live nodes have renewed their leases.
    for (round, ahead_ms) in [3_600_000, -3_600_000, 0].into_iter().enumerate() {
        let orphan = run(&store, zone(&format!("w/dead-{round}"), &dead)).await;
        one_lease().await;
        set_clock(&store, ahead_ms).await;
        let leader = store.acquire_lease("leader", &b, LEASE_MS).await.unwrap();
        assert!(!leader.is_held_by(&b), "{leader:?}");
        assert!(store.take_over_unleased(&b, LEASE_MS, 10).await.unwrap().is_empty());
        assert!(store.lose_unleased_except(LEASE_MS, &[]).await.unwrap().is_empty());
        assert_eq!(store.count_unleased(LEASE_MS).await.unwrap(), 0);
        one_lease().await;
        assert!(store.lose_unleased_except(LEASE_MS, &[]).await.unwrap().is_empty());
        let taken = store.take_over_unleased(&b, LEASE_MS, 10).await.unwrap();
        assert_eq!(taken.iter().map(|row| row.id).collect::<Vec<_>>(), [orphan]);
        assert_eq!(store.clock_steps_total(), round as u64 + 1);
    }
    assert_eq!(store.leased_by(&a).await.unwrap().len(), 2);
    assert!(store.leased_by(&a).await.unwrap().values().all(|epoch| *epoch == 1));
}

async fn nothing_is_taken_when_another_task_is_the_first_to_see_the_clock_step(place: &Place) {
    const LEASE_MS: u64 = 2_000;
    let store = place.open().await;
    let (a, b) = (life(&store, "a").await, life(&store, "b").await);
    let on_a = |new| NewMatch {
        owner: a.clone(),
        ..new
    };
    let with_backup = NewMatch {
        backup: Some(b.clone()),
        ..new_match()
    };
    let mut matches = Vec::new();
    for new in [zone("w/1", &a), named("hall"), new_match(), with_backup] {
        matches.push(run(&store, on_a(new)).await);
    }
    while store.steady_for_ms() < LEASE_MS {
        assert!(store.renew_node(&a).await.unwrap() && store.renew_node(&b).await.unwrap());
        store.ping().await.unwrap();
        tokio::time::sleep(Duration::from_millis(100)).await;
    }

    // The requests begin while the clock is trusted, and wait for the transaction that sets it and sees the step.
    let (is_set, wait_until_set) = tokio::sync::oneshot::channel();
    let step = store.write(async |transaction| {
        transaction.script(&clock_ahead(3_600_000)).await?;
        is_set.send(()).unwrap();
        tokio::time::sleep(Duration::from_millis(200)).await;
        let asked_ms = rookery_base::clock::boot_ms();
        let now = Sql::both("select now_ms from clock");
        store.clock_stepped_since(0, asked_ms, &transaction.row(&now, args![]).await?.unwrap())
    });
    let requests = async {
        wait_until_set.await.unwrap();
        tokio::try_join!(
            store.take_over_unleased(&b, LEASE_MS, 10),
            store.lose_unleased_except(LEASE_MS, &[]),
            store.write_off(&a, LEASE_MS, &b, 10),
            store.lose_abandoned(&[], LEASE_MS),
            store.dissolve_dead_pairs_except(LEASE_MS, &[]),
        )
    };
    let (stepped, taken) = tokio::join!(step, requests);
    assert!(stepped.unwrap());
    assert_eq!(taken.unwrap(), (vec![], vec![], None, vec![], vec![]));
    let unchanged = matches.into_iter().map(|id| (id, 1)).collect();
    assert_eq!(store.running_on(&a).await.unwrap(), unchanged);
}

async fn a_ticket_outlives_a_step_of_the_databases_clock(place: &Place) {
    let store = place.open().await;
    let player = player_id();
    let ticket = NewTicket {
        id: TicketId::from_parts(1_700_000_000_000, rand::random()),
        player,
        name: "ana".into(),
    };
    let wish = NewTickets {
        queue: "duel".into(),
        party: None,
        properties: "{}".into(),
        query: "{}".into(),
        regions: None,
        players: vec![ticket],
        waiting_max: 10,
        expires_ms: 60_000,
    };
    assert_eq!(store.join_queue(wish).await.unwrap(), QueueOutcome::Joined);
    for ahead_ms in [3_600_000, 0] {
        set_clock(&store, ahead_ms).await;
        assert_eq!(
            store
                .sweep_tickets_after_pause(Some("duel"), 1_000, 0, None)
                .await
                .unwrap(),
            []
        );
        // The node of the player's session reports every few seconds that they are connected.
        store.see_tickets(&[player]).await.unwrap();
        let pool = store.ticket_pool("duel", 15_000, 10).await.unwrap();
        assert_eq!(pool.len(), 1, "its time goes on where it stood");
    }
    let expires = Sql::both("select expires_at - now_ms as left_ms from tickets, clock");
    let rows = store.read(&expires, args![]).await.unwrap();
    let left_ms = rows[0].get::<i64>("left_ms").unwrap();
    assert!((30_000..=61_000).contains(&left_ms), "{left_ms}");
}

async fn old_rows_are_deleted_after_a_small_step_of_the_clock_and_kept_after_a_large_one(place: &Place) {
    let store = place.open().await;
    for (ahead_ms, is_kept) in [(20_000, false), (40_000, false), (3_600_000, true), (3_620_000, true)] {
        let over = store.create_match(new_match()).await.unwrap().id;
        store.finish_match(end_of(over, 1)).await.unwrap();
        store.ping().await.unwrap();
        let steps = store.clock_steps_total();
        set_clock(&store, ahead_ms).await;
        store.sweep_matches(1_000, 10).await.unwrap();
        assert_eq!(store.read_match(over).await.unwrap().is_some(), is_kept, "{ahead_ms}");
        store.ping().await.unwrap();
        assert!(store.clock_steps_total() > steps, "{ahead_ms}");
    }
}

async fn matches_without_a_lease_are_lost_when_their_node_never_returns(place: &Place) {
    let store = place.open().await;
    let (a, b) = (life(&store, "a").await, life(&store, "b").await);
    let of = |owner: &NodeLife| NewMatch {
        owner: owner.clone(),
        ..new_match()
    };
    let runs = run(&store, of(&a)).await;
    let starting = store.create_match(of(&a)).await.unwrap().id;
    let elsewhere = run(&store, of(&b)).await;
    let leased = run(&store, zone("w/1", &a)).await;
    tokio::time::sleep(Duration::from_millis(20)).await;
    assert_eq!(
        store.lose_abandoned(&[], LONG_MS).await.unwrap(),
        [],
        "it may come back"
    );
    assert_eq!(
        store.lose_abandoned(&["a", "b"], NO_TIME_MS).await.unwrap(),
        [],
        "who is in the cluster lives, though the database does not hear of it"
    );
    let mut lost = store.lose_abandoned(&["b"], NO_TIME_MS).await.unwrap();
    lost.sort();
    let mut expected = [runs, starting];
    expected.sort();
    assert_eq!(lost, expected);
    assert_eq!(row(&store, runs).await.status, MatchStatus::Lost);
    for id in [elsewhere, leased] {
        assert_eq!(row(&store, id).await.status, MatchStatus::Running);
    }
}

/// Tests of overlapping transactions on PostgreSQL; SQLite has only one writer. The tests begin and commit both transactions by hand.
mod overlapping {
    use super::*;
    use rookery_store::internals::take_over;

    const LEASE_MS: u64 = 10_000;

    /// A zone of node `a`, whose lease has expired.
    async fn lapsed(store: &Store) -> (NodeLife, MatchId) {
        let a = life(store, "a").await;
        let id = run(store, zone("w/1", &a)).await;
        let past = Sql::both("update nodes set renewed_at = renewed_at - 60000");
        let set = store.write(async |transaction| transaction.rows(&past, args![]).await.map(|_| ()));
        set.await.unwrap();
        (a, id)
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs PostgreSQL"]
    async fn a_renewal_waits_for_a_take_over_and_then_sees_what_was_taken() {
        let place = Place::postgres().await;
        let store = place.open().await;
        let (a, id) = lapsed(&store).await;
        let b = life(&store, "b").await;

        let mut taking = store.database().begin().await.unwrap();
        let taken = take_over(&mut taking, &b, LEASE_MS, 10).await.unwrap();
        assert_eq!(taken.iter().map(|row| row.id).collect::<Vec<_>>(), [id]);
        let (former, life) = (store.clone(), a.clone());
        let checked = tokio::spawn(async move {
            assert!(former.renew_node(&life).await.unwrap());
            former.leased_by(&life).await.unwrap()
        });
        tokio::time::sleep(Duration::from_millis(300)).await;
        taking.commit().await.unwrap();
        assert!(checked.await.unwrap().is_empty(), "two nodes run the match");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs PostgreSQL"]
    async fn nothing_is_taken_from_a_node_that_is_renewing_its_lease() {
        let place = Place::postgres().await;
        let store = place.open().await;
        let (a, id) = lapsed(&store).await;
        let b = life(&store, "b").await;

        let renew =
            Sql::both("update nodes set renewed_at = (select now_ms from clock) where name = 'a' returning name");
        let mut renewing = store.database().begin().await.unwrap();
        assert!(renewing.row(&renew, args![]).await.unwrap().is_some());
        let mut taking = store.database().begin().await.unwrap();
        let taken = take_over(&mut taking, &b, LEASE_MS, 10).await.unwrap();
        renewing.commit().await.unwrap();
        taking.commit().await.unwrap();
        assert!(taken.is_empty(), "two nodes run the match");
        assert!(store.leased_by(&a).await.unwrap().contains_key(&id));
    }
}
