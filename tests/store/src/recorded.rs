//! Whole recordings: their bounds, their order, and what deletes them.

use rookery_store::personal::ErasureCause;

use super::*;

suite! {
    recordings_stop_at_their_bounds_and_ended_ones_make_room,
    a_recording_expires_once_it_has_ended_and_is_deleted_in_steps,
    an_erasure_deletes_the_recording_of_a_match_that_still_runs,
}

/// A piece of 872 bytes counts as 1,000, and a recording's own row as 128.
fn piece(match_id: MatchId, bytes: usize) -> NewPiece {
    NewPiece {
        match_id,
        epoch: 1,
        digest: None,
        piece: vec![0; bytes].into(),
    }
}

const WIDE: RecordingLimits = RecordingLimits {
    match_bytes: 1 << 20,
    total_bytes: 1 << 20,
};

async fn running(store: &Store) -> MatchId {
    let new = NewMatch {
        is_running: true,
        ..new_match()
    };
    store.create_match(new).await.unwrap().id
}

async fn recorded(store: &Store, id: MatchId) -> Option<(u64, Option<RecordingBound>)> {
    let row = store.recorded_matches(&[id]).await.unwrap().remove(&id)?;
    Some((row.pieces, row.stopped))
}

/// The total, and the number of pieces.
async fn held(store: &Store) -> (u64, u64) {
    let sql = Sql::both("select bytes, (select count(*) from recording_pieces) as pieces from recordings_total");
    let row = store.read(&sql, args![]).await.unwrap().remove(0);
    (row.unsigned("bytes").unwrap(), row.unsigned("pieces").unwrap())
}

async fn recordings_stop_at_their_bounds_and_ended_ones_make_room(place: &Place) {
    let store = place.open().await;
    let (long, other, late, gone) = (
        running(&store).await,
        running(&store).await,
        running(&store).await,
        match_id(),
    );
    let limits = RecordingLimits {
        match_bytes: 3_500,
        total_bytes: 4_500,
    };
    let append = async |ids: &[MatchId]| {
        let pieces: Vec<NewPiece> = ids.iter().map(|id| piece(*id, 872)).collect();
        store.append_recordings(&pieces, limits).await.unwrap()
    };
    let appended = append(&[long, long, gone, long, long, other, long]).await;
    assert_eq!(
        (appended.bytes, appended.stopped, appended.closed),
        (4_000, 1, BTreeSet::from([long, gone]))
    );
    assert_eq!(recorded(&store, long).await, Some((3, Some(RecordingBound::Size))));
    assert_eq!(append(&[other]).await.evicted, 0, "both still run");
    assert_eq!(recorded(&store, other).await, Some((1, Some(RecordingBound::Total))));

    store.finish_match(end_of(long, 1)).await.unwrap();
    let listed = store
        .list_recorded(&RecordQuery {
            limit: 10,
            ..RecordQuery::default()
        })
        .await
        .unwrap();
    assert_eq!(listed.iter().map(|record| record.row.id).collect::<Vec<_>>(), [long]);
    let appended = append(&[late, other, late]).await;
    assert_eq!(
        (appended.bytes, appended.evicted, appended.closed),
        (2_000, 1, BTreeSet::from([other]))
    );
    assert_eq!(
        (recorded(&store, long).await, recorded(&store, late).await),
        (None, Some((2, None)))
    );
    while store.delete_void_recordings().await.unwrap() {}
    assert_eq!(held(&store).await, (3_256, 3));
}

async fn a_recording_expires_once_it_has_ended_and_is_deleted_in_steps(place: &Place) {
    let store = place.open().await;
    let (id, digest) = (running(&store).await, Digest([7; 32]));
    let mut pieces: Vec<NewPiece> = (0..450).map(|bytes| piece(id, bytes)).collect();
    pieces[1] = NewPiece {
        digest: Some(digest),
        ..piece(id, 100_000)
    };
    store.append_recordings(&pieces, WIDE).await.unwrap();
    let read = store.read_recording_pieces(id, 1).await.unwrap();
    assert!(
        read.iter()
            .map(|row| &row.piece)
            .eq(pieces[1..].iter().map(|new| &new.piece))
    );
    assert!(store.is_module_recorded(&digest).await.unwrap());

    tokio::time::sleep(Duration::from_millis(20)).await;
    assert!(!store.expire_recordings(1).await.unwrap(), "it still runs");
    store.finish_match(end_of(id, 1)).await.unwrap();
    assert!(!store.expire_recordings(3_600_000).await.unwrap());
    assert!(store.expire_recordings(1).await.unwrap());
    assert_eq!(recorded(&store, id).await, None);
    assert!(store.delete_void_recordings().await.unwrap());
    assert_eq!(held(&store).await.1, 250);
    while store.delete_void_recordings().await.unwrap() {}
    assert_eq!(held(&store).await, (0, 0));
    assert!(!store.has_recordings().await.unwrap() && !store.is_module_recorded(&digest).await.unwrap());
}

async fn an_erasure_deletes_the_recording_of_a_match_that_still_runs(place: &Place) {
    let store = place.open().await;
    let (hers, other, ana) = (running(&store).await, running(&store).await, player_id());
    store.note_players(&[(hers, ana)]).await.unwrap();
    let pieces = [piece(hers, 872), piece(other, 872)];
    store.append_recordings(&pieces, WIDE).await.unwrap();
    store.begin_erasure(ana, ErasureCause::Player).await.unwrap();
    let until = Instant::now() + Duration::from_secs(60);
    assert!(store.continue_erasure(ana, &[], until).await.unwrap().is_done);
    assert_eq!(held(&store).await, (1_128, 1));
    let appended = store.append_recordings(&pieces, WIDE).await.unwrap();
    assert_eq!(
        (appended.closed, held(&store).await),
        (BTreeSet::from([hers]), (2_128, 2))
    );
}
