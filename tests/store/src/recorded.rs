//! Tests recordings of whole matches: their size limits, their order, and their deletion.

use rookery_store::personal::ErasureCause;

use super::*;

suite! {
    recordings_stop_at_their_bounds_and_ended_ones_make_room,
    a_recording_expires_once_it_has_ended_and_is_deleted_in_steps,
    an_erasure_deletes_the_recording_of_a_match_that_still_runs,
    marks_count_once_are_bounded_and_go_with_their_recording,
    a_kept_recording_and_its_row_stay_until_their_own_time,
    kept_recordings_make_room_last,
    a_range_of_ids_has_its_ends_and_matches_of_any_status,
}

/// Returns a recording piece of `bytes` bytes. For the size limits, a piece of 872 bytes counts as 1,000, and a recording's own row as 128.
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

const HOUR_MS: u64 = 3_600_000;

async fn mark(store: &Store, id: MatchId, at_ms: u64, text: &str) -> bool {
    store.add_recording_mark(id, 1, at_ms, text).await.unwrap().unwrap()
}

async fn stored_marks(store: &Store) -> usize {
    store
        .read(&Sql::both("select at from recording_marks"), args![])
        .await
        .unwrap()
        .len()
}

/// Deletes the recordings and rows of all ended matches that are not kept.
async fn sweep(store: &Store) {
    tokio::time::sleep(Duration::from_millis(20)).await;
    store.expire_recordings(1).await.unwrap();
    store.sweep_matches(1, 100).await.unwrap();
    while store.delete_void_recordings().await.unwrap() {}
}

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

/// Returns the total bytes of all recordings, and the number of pieces.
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
    let read = store.read_recording_page(id, 1, 500).await.unwrap();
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
    store.prolong_recording(hers, 1, HOUR_MS).await.unwrap().unwrap();
    assert!(mark(&store, hers, 1, "Ana scores").await);
    store.begin_erasure(ana, ErasureCause::Player).await.unwrap();
    let until = Instant::now() + Duration::from_secs(60);
    assert!(store.continue_erasure(ana, &[], until).await.unwrap().is_done);
    assert_eq!(held(&store).await, (1_128, 1));
    mark(&store, hers, 2, "Ana again").await;
    assert_eq!(stored_marks(&store).await, 0);
    assert!(store.is_recording_erased(hers).await.unwrap() && !store.is_recording_erased(other).await.unwrap());
    let appended = store.append_recordings(&pieces, WIDE).await.unwrap();
    assert_eq!(
        (appended.closed, held(&store).await),
        (BTreeSet::from([hers]), (2_128, 2))
    );
}

async fn marks_count_once_are_bounded_and_go_with_their_recording(place: &Place) {
    let store = place.open().await;
    let id = running(&store).await;
    for (at_ms, text) in [(900, "Zoë's goal"), (0, "start"), (900, "Zoë's goal")] {
        assert!(mark(&store, id, at_ms, text).await);
    }
    assert!(
        store
            .add_recording_mark(id, 2, 5, "of another epoch")
            .await
            .unwrap()
            .is_err()
    );
    store.append_recordings(&[piece(id, 1)], WIDE).await.unwrap();
    let marks = store.recording_marks(id).await.unwrap();
    let marks: Vec<_> = marks.iter().map(|mark| (mark.at, mark.text.as_str())).collect();
    assert_eq!(marks, [(0, "start"), (900, "Zoë's goal")]);

    for at_ms in 2..=500 {
        assert_eq!(mark(&store, id, at_ms, "more").await, at_ms < 500);
    }
    assert!(mark(&store, id, 0, "start").await, "a repeat is no excess");
    store.finish_match(end_of(id, 1)).await.unwrap();
    tokio::time::sleep(Duration::from_millis(20)).await;
    assert!(store.expire_recordings(1).await.unwrap());
    assert_eq!(
        (
            store.recording_marks(id).await.unwrap().len(),
            stored_marks(&store).await
        ),
        (0, 500)
    );
    while store.delete_void_recordings().await.unwrap() {}
    assert_eq!(stored_marks(&store).await, 0);
}

async fn a_kept_recording_and_its_row_stay_until_their_own_time(place: &Place) {
    let store = place.open().await;
    let mut cases = Vec::new();
    // What is asked before the only piece, what after it, and whether the recording stays.
    for (before, after, stays) in [
        (None, None, false),
        (Some(HOUR_MS), None, true),
        (None, Some(u64::MAX), true),
        (Some(HOUR_MS), Some(1), false),
    ] {
        let id = running(&store).await;
        let keep = async |for_ms: Option<u64>| {
            if let Some(for_ms) = for_ms {
                store.prolong_recording(id, 1, for_ms).await.unwrap().unwrap();
            }
        };
        keep(before).await;
        store.append_recordings(&[piece(id, 1)], WIDE).await.unwrap();
        keep(after).await;
        assert!(store.prolong_recording(id, 2, HOUR_MS).await.unwrap().is_err());
        store.finish_match(end_of(id, 1)).await.unwrap();
        cases.push((id, stays));
    }
    sweep(&store).await;
    for (case, (id, stays)) in cases.into_iter().enumerate() {
        let row = store.read_match(id).await.unwrap();
        assert_eq!(
            (recorded(&store, id).await.is_some(), row.is_some()),
            (stays, stays),
            "case {case}"
        );
    }
    // As a leader of 0.3.0 does.
    let delete = Sql::both("delete from matches");
    let deleted = store.write(async |transaction| transaction.script(&delete).await);
    deleted.await.unwrap();
    sweep(&store).await;
    assert_eq!(held(&store).await, (0, 0));
}

async fn kept_recordings_make_room_last(place: &Place) {
    let store = place.open().await;
    let (kept, usual, live) = (running(&store).await, running(&store).await, running(&store).await);
    let limits = RecordingLimits {
        total_bytes: 2_500,
        ..WIDE
    };
    let append = async |id| {
        store
            .append_recordings(&[piece(id, 872)], limits)
            .await
            .unwrap()
            .evicted
    };
    store.prolong_recording(kept, 1, HOUR_MS).await.unwrap().unwrap();
    for id in [kept, usual] {
        append(id).await;
        store.finish_match(end_of(id, 1)).await.unwrap();
    }
    assert_eq!((append(live).await, recorded(&store, usual).await), (1, None));
    assert_eq!((append(live).await, recorded(&store, kept).await), (1, None));
    while store.delete_void_recordings().await.unwrap() {}
    sweep(&store).await;
    assert!(store.read_match(kept).await.unwrap().is_none(), "nothing keeps its row");
}

async fn a_range_of_ids_has_its_ends_and_matches_of_any_status(place: &Place) {
    let store = place.open().await;
    let (first, next) = (7 << 80, 8 << 80);
    let ids = [first - 1, first, first + (10 << 75), next - 1, next].map(MatchId::from_u128);
    for id in ids {
        store.create_match(NewMatch { id, ..new_match() }).await.unwrap();
    }
    store.finish_match(end_of(ids[2], 1)).await.unwrap();
    assert_eq!(store.match_ids_between(ids[1], ids[3]).await.unwrap(), ids[1..4]);
}
