//! Tests that a banned player has no rank on leaderboards, and gets their scores back when the ban ends.

use super::*;

suite! {
    a_banned_player_holds_no_rank_until_the_ban_ends,
    scores_return_when_a_step_of_the_clock_has_ended_their_ban_twice,
    bans_and_scores_of_an_earlier_version_are_settled,
    a_commit_that_has_missed_a_ban_is_waited_for,
    the_scores_of_a_banned_player_go_with_their_period_and_their_board,
}

const CHEAT: &str = "00000000000000000000000007";

fn ban() -> (PlayerId, SanctionKind) {
    (CHEAT.parse().unwrap(), SanctionKind::Ban)
}

/// Creates the leaderboard `laps`, on which a cheater ranks ahead of Ana and Ben.
async fn race(place: &Place) -> (Store, Board) {
    let store = place.open().await;
    run(
        &store,
        "insert into players (id, name, created_at) values ('00000000000000000000000007', 'Cheat', 0)",
    )
    .await;
    let (keep, order) = (Keep::Best, Order::Low);
    let laps = define(&store, "laps", Definition { keep, order, ..SUM }).await;
    let ops = [(CHEAT, 1), ("ana", 60_000), ("ben", 61_000)].map(|(owner, ms)| submit("laps", owner, ms));
    applied(&store, 1, &ops).await;
    (store, laps)
}

async fn impose(store: &Store, kind: SanctionKind, until_ms: Option<u64>) {
    let sanction = Sanction {
        reason: "cheating".into(),
        author: "operator".into(),
        until_ms,
    };
    store.impose((ban().0, kind), &sanction, 1).await.unwrap().unwrap();
}

/// Returns Ben's rank and the number of scores on the board. Neither read touches the cheater's row, so neither removes it from the ranking
/// as a side effect.
async fn counted(store: &Store, board: &Board) -> (u64, u64) {
    let ranking = board.ranking("", 0).unwrap();
    let around = store.scores_around(&ranking, "ben", 1).await.unwrap();
    (around.entries[0].rank, store.count_scores(board).await.unwrap())
}

async fn a_banned_player_holds_no_rank_until_the_ban_ends(place: &Place) {
    let (store, laps) = race(place).await;
    let ranking = laps.ranking("", 0).unwrap();
    // More scores than one transaction settles.
    let levels = define(&store, "levels", SUM).await;
    let level = |level: u32| json!({"op": "submit", "board": "levels", "owner": CHEAT, "score": 1, "bucket": level.to_string()});
    applied(&store, 1, &Vec::from_iter((0..250).map(level))).await;
    impose(&store, SanctionKind::Mute, None).await;
    store.settle_ban(ban().0).await.unwrap();
    assert_eq!(counted(&store, &laps).await, (3, 3));

    impose(&store, SanctionKind::Ban, None).await;
    store.settle_ban(ban().0).await.unwrap();
    assert_eq!(store.board_work().await.unwrap().bans_due_in, None);
    // A match that still runs submits for the player, to an old score and to a new one.
    applied(&store, 2, &[submit("laps", CHEAT, 0), level(999)]).await;
    assert_eq!(counted(&store, &laps).await, (2, 2));
    assert_eq!(store.count_scores(&levels).await.unwrap(), 0);
    assert_eq!(
        scores(&top(&store, "laps", 0).await),
        [("ana", 60_000), ("ben", 61_000)]
    );
    let owners = [CHEAT, "ben"].map(String::from);
    let among = store.scores_among(&ranking, &owners, 1).await.unwrap();
    assert_eq!((scores(&among), among.entries[0].rank), (vec![("ben", 61_000)], 1));
    assert_eq!(store.scores_around(&ranking, CHEAT, 9).await.unwrap().entries, []);
    assert_eq!(
        store.scores_of(&ranking, &owners).await.unwrap(),
        [Some(0), Some(61_000)]
    );

    store.lift(ban(), 1).await.unwrap().unwrap();
    store.settle_ban(ban().0).await.unwrap();
    assert_eq!(scores(&top(&store, "laps", 0).await)[0], (CHEAT, 0));
    assert_eq!(store.count_scores(&levels).await.unwrap(), 251);

    impose(&store, SanctionKind::Ban, Some((laps.now_ms + DAY_MS) as u64)).await;
    store.settle_ban(ban().0).await.unwrap();
    let due_in = store.board_work().await.unwrap().bans_due_in.unwrap();
    assert!((23..=24).contains(&(due_in.as_secs() / 3_600)), "{due_in:?}");
    assert!(!store.settle_due_bans().await.unwrap());
    assert_eq!(counted(&store, &laps).await, (2, 2));
    // Two days pass.
    run(
        &store,
        "update sanctions set until = until - 172800000, scores_due_at = scores_due_at - 172800000",
    )
    .await;
    assert!(store.settle_due_bans().await.unwrap());
    assert_eq!(counted(&store, &laps).await, (3, 3));
    assert_eq!(store.board_work().await.unwrap().bans_due_in, None);
    fold_all(&store).await;
    assert_eq!(number(&store, "select size as n from board_marks").await, 254);
}

async fn scores_return_when_a_step_of_the_clock_has_ended_their_ban_twice(place: &Place) {
    stopped(place).await;
    // This store has not seen the large step to `THEN_MS`.
    let (store, laps) = race(place).await;
    impose(&store, SanctionKind::Ban, Some(THEN_MS as u64 + 10_000)).await;
    for (after_ms, ranked) in [(0, 2), (20_000, 3), (5_000, 2)] {
        set_clock(&store, THEN_MS + after_ms).await;
        store.settle_due_bans().await.unwrap();
        assert_eq!(top(&store, "laps", 0).await.entries.len(), ranked, "{after_ms}");
    }
    for after_ms in [40_000, 70_000] {
        set_clock(&store, THEN_MS + after_ms).await;
        store.ping().await.unwrap();
    }
    assert!(store.settle_due_bans().await.unwrap());
    assert_eq!(counted(&store, &laps).await, (3, 3));
    assert_eq!(store.board_work().await.unwrap().bans_due_in, None);
}

/// Simulates an earlier version, which imposes and lifts bans like this one but does not update the banned player's scores.
async fn bans_and_scores_of_an_earlier_version_are_settled(place: &Place) {
    let (store, laps) = race(place).await;
    impose(&store, SanctionKind::Ban, None).await;
    assert_eq!(store.board_work().await.unwrap().bans_due_in, Some(Duration::ZERO));
    assert!(store.settle_due_bans().await.unwrap());
    assert_eq!(counted(&store, &laps).await, (2, 2));

    // It ranks a score that it writes, as this version does while the ban is out of its sight.
    run(&store, "update sanctions set kind = 'mute'").await;
    applied(&store, 2, &[submit("laps", CHEAT, 0)]).await;
    run(&store, "update sanctions set kind = 'ban'").await;
    assert_eq!(counted(&store, &laps).await, (3, 3));
    let first = first_page(&store, &laps.ranking("", 0).unwrap(), 1).await;
    assert_eq!((scores(&first), first.entries[0].rank), (vec![("ana", 60_000)], 1));
    assert_eq!(counted(&store, &laps).await, (2, 2));

    store.lift(ban(), 1).await.unwrap().unwrap();
    assert!(store.settle_due_bans().await.unwrap());
    assert!(!store.settle_due_bans().await.unwrap());
    assert_eq!(counted(&store, &laps).await, (3, 3));
}

async fn a_commit_that_has_missed_a_ban_is_waited_for(place: &Place) {
    let (store, _) = race(place).await;
    let wins = define(&store, "wins", SUM).await;
    let mut open = store.database().begin().await.unwrap();
    let first = commit_of(1, &[submit("wins", CHEAT, 1)]);
    (internals::apply_commits(&mut open, &[&first], &mut News::default()).await).unwrap();
    let banning = async {
        impose(&store, SanctionKind::Ban, None).await;
        store.settle_ban(ban().0).await.unwrap();
    };
    // The pause only gives a ban that does not wait the time to show it.
    let committing = async {
        tokio::time::sleep(Duration::from_millis(200)).await;
        open.commit().await.unwrap();
    };
    tokio::join!(banning, committing);
    assert_eq!(store.count_scores(&wins).await.unwrap(), 0);
}

async fn the_scores_of_a_banned_player_go_with_their_period_and_their_board(place: &Place) {
    let (store, laps) = race(place).await;
    let period = Some(Period::Day);
    let daily = define(&store, "daily", Definition { period, ..SUM }).await;
    for days in [40, 0] {
        applied(&store, daily.now_ms - days * DAY_MS, &[submit("daily", CHEAT, 1)]).await;
    }
    impose(&store, SanctionKind::Ban, None).await;
    store.settle_ban(ban().0).await.unwrap();
    assert_eq!(store.sweep_board(&daily).await.unwrap().removed, 1);
    assert_eq!(store.sweep_board(&daily).await.unwrap().removed, 0);
    assert!(!store.forget_board("game", "daily").await.unwrap());
    assert_eq!(store.remove_scores(&daily, CHEAT, None, None).await.unwrap().removed, 1);
    assert_eq!(store.clear_board(&laps).await.unwrap().removed, 3);
    fold_all(&store).await;
    assert_eq!(number(&store, "select size as n from board_marks").await, 0);
}
