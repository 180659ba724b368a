//! Tests the write logs of matches: journals, which zone holds each player, last receipts, and who may restore a match.

use rookery_store::{JournalPiece, MatchWrite, PlaceChanges, Title};

use super::*;

suite! {
    a_place_is_claimed_only_under_the_version_that_was_read,
    a_traveller_takes_their_place_along_and_a_sweep_frees_the_rest,
    a_journal_is_its_base_and_the_records_that_continue_it,
    a_match_with_a_write_log_is_restored_where_another_is_lost,
    no_node_of_the_previous_release_gets_a_match_with_a_write_log,
}

async fn zone(store: &Store, name: &str) -> MatchId {
    let new = NewMatch {
        kind: MatchKind::Zone,
        ..named(name)
    };
    store.create_match(new).await.unwrap().id
}

fn write_of(id: MatchId) -> MatchWrite {
    MatchWrite {
        id,
        epoch: 1,
        world: "w".into(),
        piece: None,
        state: None,
        places: PlaceChanges::default(),
        receipts: None,
    }
}

fn piece(id: MatchId, after: u64, last: u64) -> MatchWrite {
    let bytes = format!("{after}-{last}").into();
    MatchWrite {
        piece: Some(JournalPiece { after, last, bytes }),
        ..write_of(id)
    }
}

async fn apply(store: &Store, write: &MatchWrite) -> Option<Vec<PlayerId>> {
    let taken = store.write_logs(std::slice::from_ref(write)).await;
    taken.unwrap().remove(&write.id)
}

/// Applies the zone's write twice, like a retry after a lost answer. Returns the players whom the zone failed to claim.
async fn change(store: &Store, id: MatchId, change: impl FnOnce(&mut PlaceChanges)) -> Vec<PlayerId> {
    let mut write = write_of(id);
    change(&mut write.places);
    let lost = apply(store, &write).await.unwrap();
    assert_eq!(apply(store, &write).await.unwrap(), lost);
    lost
}

async fn gets(store: &Store, id: MatchId, player: PlayerId, title: Title) -> bool {
    change(store, id, |places| places.wanted.push((player, title)))
        .await
        .is_empty()
}

async fn place_of(store: &Store, player: PlayerId) -> (Option<MatchId>, u64) {
    let place = store.place_of(player, "w").await.unwrap().unwrap();
    assert_eq!(store.places_of(player).await.unwrap(), std::slice::from_ref(&place));
    let holder = place.holder.filter(|holder| holder.is_live);
    (holder.map(|holder| holder.id), place.version)
}

async fn a_place_is_claimed_only_under_the_version_that_was_read(place: &Place) {
    let store = place.open().await;
    let (town, cave, ana) = (zone(&store, "w/town").await, zone(&store, "w/cave").await, player_id());
    assert_eq!(store.place_of(ana, "w").await.unwrap(), None);
    assert!(gets(&store, town, ana, Title::Version(0)).await);
    assert!(!gets(&store, cave, ana, Title::Version(0)).await);
    assert!(!gets(&store, cave, ana, Title::Version(1)).await);
    change(&store, cave, |places| places.freed.push(ana)).await;
    assert_eq!(place_of(&store, ana).await, (Some(town), 1));

    change(&store, town, |places| places.freed.push(ana)).await;
    assert!(
        !gets(&store, town, ana, Title::Version(0)).await,
        "a verdict from before her visit"
    );
    assert!(gets(&store, cave, ana, Title::Version(1)).await);

    store.finish_match(end_of(cave, 1)).await.unwrap();
    assert_eq!(place_of(&store, ana).await, (None, 2));
    assert_eq!(apply(&store, &write_of(cave)).await, None);
    assert!(gets(&store, town, ana, Title::Version(2)).await);
}

async fn a_traveller_takes_their_place_along_and_a_sweep_frees_the_rest(place: &Place) {
    let store = place.open().await;
    let (town, cave, mine) = (
        zone(&store, "w/town").await,
        zone(&store, "w/cave").await,
        zone(&store, "w/c-1").await,
    );
    let (ana, ben) = (player_id(), player_id());
    assert!(gets(&store, town, ana, Title::SentBy(None)).await);
    assert!(!gets(&store, cave, ana, Title::SentBy(None)).await);
    assert!(!gets(&store, cave, ana, Title::SentBy(Some(mine))).await);
    assert!(gets(&store, cave, ana, Title::SentBy(Some(town))).await);
    assert!(gets(&store, mine, ana, Title::Certain).await);
    assert!(gets(&store, mine, ben, Title::Certain).await);
    change(&store, mine, |places| places.kept = Some(vec![ben])).await;
    assert_eq!(place_of(&store, ana).await, (None, 3));
    assert_eq!(place_of(&store, ben).await, (Some(mine), 1));
    assert_eq!(store.zones_named("w/c-").await.unwrap(), [("w/c-1".to_owned(), mine)]);
}

async fn a_journal_is_its_base_and_the_records_that_continue_it(place: &Place) {
    let store = place.open().await;
    let (town, cave) = (zone(&store, "w/town").await, zone(&store, "w/cave").await);
    let read = async || {
        Vec::from_iter(
            store
                .read_journal(town)
                .await
                .unwrap()
                .into_iter()
                .map(|piece| piece.bytes),
        )
    };
    assert!(read().await.is_empty());
    apply(&store, &piece(town, 0, 3)).await.unwrap();
    let stale = MatchWrite {
        epoch: 2,
        ..piece(cave, 3, 4)
    };
    assert_eq!(
        store.append_journals(&[stale, piece(town, 3, 5)]).await.unwrap(),
        [town].into()
    );
    apply(&store, &piece(town, 5, 6)).await.unwrap();
    store.append_journals(&[piece(town, 8, 9)]).await.unwrap();
    assert_eq!(read().await, ["0-3", "3-5", "5-6"]);

    apply(&store, &piece(town, 0, 8)).await.unwrap();
    store.append_journals(&[piece(town, 3, 5)]).await.unwrap();
    assert_eq!(read().await, ["0-8"]);

    let last = MatchWrite {
        receipts: Some("all".into()),
        ..write_of(town)
    };
    apply(&store, &last).await.unwrap();
    assert!(!store.sweep_journals().await.unwrap());
    store.finish_match(end_of(town, 1)).await.unwrap();
    assert!(store.sweep_journals().await.unwrap() && read().await.is_empty());
    assert_eq!(store.read_last_receipts(town).await.unwrap().unwrap(), "all");
}

async fn life(store: &Store, name: &str, version: &str) -> NodeLife {
    let registration = Registration {
        version: version.into(),
        ..registration(name)
    };
    node(name, store.register_node(&registration).await.unwrap())
}

/// Creates two running `replicated` matches, of which the second has made a write.
async fn unlogged_and_logged(store: &Store, owner: &NodeLife) -> [MatchId; 2] {
    let new = |_| NewMatch {
        durability: Durability::Replicated,
        owner: owner.clone(),
        is_running: true,
        ..new_match()
    };
    let mut ids = Vec::new();
    for new in [0, 1].map(new) {
        ids.push(store.create_match(new).await.unwrap().id);
    }
    apply(store, &piece(ids[1], 0, 3)).await.unwrap();
    ids.try_into().unwrap()
}

async fn a_match_with_a_write_log_is_restored_where_another_is_lost(place: &Place) {
    let store = place.open().await;
    let (a, b) = (life(&store, "a", "0.6.0").await, life(&store, "b", "0.6.0").await);
    let [unlogged, logged] = unlogged_and_logged(&store, &a).await;
    assert_eq!(store.lose_matches_of(&a.name, a.generation).await.unwrap(), [unlogged]);
    assert_eq!(
        apply(&store, &piece(logged, 3, 4)).await,
        None,
        "its owner may only seem dead"
    );

    store.release_node(&a).await.unwrap();
    let taken = store.take_over_unleased(&b, 600_000, 10).await.unwrap();
    assert!(matches!(&taken[..], [row] if (row.id, row.incarnation, row.status) == (logged, 1, MatchStatus::Starting)));
    assert_eq!(store.read_journal(logged).await.unwrap().len(), 1);
}

async fn no_node_of_the_previous_release_gets_a_match_with_a_write_log(place: &Place) {
    let store = place.open().await;
    let (new, old) = (life(&store, "new", "0.6.0").await, life(&store, "old", "0.5.0").await);
    for as_backup in [false, true] {
        for (id, is_swapped) in unlogged_and_logged(&store, &new).await.into_iter().zip([true, false]) {
            let from = row(&store, id).await.configuration;
            let to = Configuration {
                epoch: 2,
                owner: if as_backup { new.clone() } else { old.clone() },
                backup: as_backup.then(|| old.clone()),
            };
            let swap = Swap {
                id,
                from,
                to,
                new_incarnation: false,
            };
            assert_eq!(store.swap_owner(&swap).await.unwrap() == Cas::Done, is_swapped);
        }
    }
}
