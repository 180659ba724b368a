//! Tests what zones write to the database: which zone holds each player, journals, and last receipts.

use rookery_store::{JournalPiece, PlaceChanges, Title, ZoneWrite};

use super::*;

suite! {
    a_place_is_claimed_only_under_the_version_that_was_read,
    a_traveller_takes_their_place_along_and_a_sweep_frees_the_rest,
    a_journal_is_its_base_and_the_records_that_continue_it,
}

async fn zone(store: &Store, name: &str) -> MatchId {
    let new = NewMatch {
        kind: MatchKind::Zone,
        ..named(name)
    };
    store.create_match(new).await.unwrap().id
}

fn write_of(id: MatchId) -> ZoneWrite {
    ZoneWrite {
        id,
        epoch: 1,
        world: "w".into(),
        piece: None,
        places: PlaceChanges::default(),
        receipts: None,
    }
}

fn piece(id: MatchId, after: u64, last: u64) -> ZoneWrite {
    let bytes = format!("{after}-{last}").into();
    ZoneWrite {
        piece: Some(JournalPiece { after, last, bytes }),
        ..write_of(id)
    }
}

/// Applies the zone's write twice, like a retry after a lost answer. Returns the players whom the zone failed to claim.
async fn change(store: &Store, id: MatchId, change: impl FnOnce(&mut PlaceChanges)) -> Vec<PlayerId> {
    let mut write = write_of(id);
    change(&mut write.places);
    let lost = store.write_zone(&write).await.unwrap().unwrap();
    assert_eq!(store.write_zone(&write).await.unwrap().unwrap(), lost);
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
    assert_eq!(store.write_zone(&write_of(cave)).await.unwrap(), None);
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
    store.write_zone(&piece(town, 0, 3)).await.unwrap().unwrap();
    let stale = ZoneWrite {
        epoch: 2,
        ..piece(cave, 3, 4)
    };
    assert_eq!(
        store.append_journals(&[stale, piece(town, 3, 5)]).await.unwrap(),
        [town].into()
    );
    store.write_zone(&piece(town, 5, 6)).await.unwrap().unwrap();
    store.append_journals(&[piece(town, 8, 9)]).await.unwrap();
    assert_eq!(read().await, ["0-3", "3-5", "5-6"]);

    store.write_zone(&piece(town, 0, 8)).await.unwrap().unwrap();
    store.append_journals(&[piece(town, 3, 5)]).await.unwrap();
    assert_eq!(read().await, ["0-8"]);

    let last = ZoneWrite {
        receipts: Some("all".into()),
        ..write_of(town)
    };
    store.write_zone(&last).await.unwrap().unwrap();
    assert!(!store.sweep_journal().await.unwrap());
    store.finish_match(end_of(town, 1)).await.unwrap();
    assert!(store.sweep_journal().await.unwrap() && read().await.is_empty());
    assert_eq!(store.read_last_receipts(town).await.unwrap().unwrap(), "all");
}
