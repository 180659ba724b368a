//! Tests leaderboards: their rules against a naive model, ranks against a plain count, concurrent writers, definitions, and removal.

mod bans;
mod model;
mod ranks;

use rookery_protocol::client::LeaderboardPage;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Value, json};

use super::*;
use rookery_store::boards::{
    BOARDS_MAX, Board, BoardRefusal, Definition, Definitions, Keep, NoPeriod, Order, Period, Ranking,
};

suite! {
    many_nodes_submit_to_one_board_and_every_point_counts,
    an_open_transaction_holds_up_only_the_owners_that_it_names,
    a_definition_changes_only_while_its_board_is_empty,
    a_score_that_was_read_is_a_condition,
    old_periods_can_be_read_until_they_are_swept,
}

const DAY_MS: i64 = 86_400_000;

/// A fixed time for the tests: noon on Thursday, 30 December 2027.
const THEN_MS: i64 = 1_830_168_000_000;

const ROOM: ModuleLimits = ModuleLimits {
    names_max: 9,
    versions_max: 99,
};

const SUM: Definition = Definition {
    keep: Keep::Sum,
    order: Order::High,
    period: None,
    initial: None,
};

async fn run(store: &Store, sql: &'static str) {
    let script = async |transaction: &mut Transaction| transaction.script(&Sql::both(sql)).await;
    store.write(script).await.unwrap();
}

async fn number(store: &Store, sql: &'static str) -> i64 {
    let rows = store.read(&Sql::both(sql), args![]).await.unwrap();
    rows[0].get("n").unwrap()
}

/// Opens the store with a fake database clock, which changes only through `set_clock`.
async fn stopped(place: &Place) -> Store {
    let store = place.open().await;
    let sql = "create table hand (now_ms bigint); insert into hand values (0); drop view clock;
               create view clock as select now_ms from hand";
    run(&store, sql).await;
    set_clock(&store, THEN_MS).await;
    store
}

async fn set_clock(store: &Store, now_ms: i64) {
    let sql = Sql::both("update hand set now_ms = $1");
    let set = async |transaction: &mut Transaction| transaction.change(&sql, args![now_ms]).await;
    store.write(set).await.unwrap();
}

fn definitions(boards: &[(&str, Definition)]) -> Definitions {
    Definitions {
        namespace: "game".into(),
        boards: boards.iter().map(|(name, rules)| (name.to_string(), *rules)).collect(),
    }
}

async fn define(store: &Store, name: &str, definition: Definition) -> Board {
    store.add_boards(&definitions(&[(name, definition)])).await.unwrap();
    board(store, name).await
}

async fn board(store: &Store, name: &str) -> Board {
    store.find_board("game", name).await.unwrap().unwrap()
}

fn submit(board: &str, owner: &str, score: i64) -> Value {
    json!({"op": "submit", "board": board, "owner": owner, "score": score})
}

fn commit_of(at_ms: i64, ops: &[Value]) -> Commit {
    let ops: Vec<Box<RawValue>> = ops.iter().map(|op| to_raw_value(op).unwrap()).collect();
    Commit {
        ops: Op::read_all("game", &ops.iter().map(AsRef::as_ref).collect::<Vec<_>>()).unwrap(),
        ..Commit::new("game", "game", "operator".into(), at_ms as u64)
    }
}

async fn applied(store: &Store, at_ms: i64, ops: &[Value]) {
    let committed = store.commit(commit_of(at_ms, ops)).await.unwrap();
    assert!(matches!(committed, Committed::Applied(_)), "{committed:?}");
}

async fn fold_all(store: &Store) {
    while store.has_moves().await.unwrap() {
        let mut from = Some(Vec::new());
        while let Some(place) = from {
            from = store.fold_moves(&place).await.unwrap().next;
        }
    }
}

async fn first_page(store: &Store, ranking: &Ranking<'_>, limit: u32) -> LeaderboardPage {
    store.scores_from(ranking, ranking.places().start, limit).await.unwrap()
}

async fn next_page(store: &Store, board: &Board, bucket: &str, cursor: &str, limit: u32) -> Option<LeaderboardPage> {
    let (ranking, from) = board.after_cursor(bucket, cursor)?;
    Some(store.scores_from(&ranking, from, limit).await.unwrap())
}

async fn top(store: &Store, name: &str, period: i64) -> LeaderboardPage {
    let board = board(store, name).await;
    let ranking = board.ranking("", period).unwrap();
    first_page(store, &ranking, 100).await
}

fn scores(page: &LeaderboardPage) -> Vec<(&str, i64)> {
    page.entries.iter().map(|entry| (&*entry.owner, entry.score)).collect()
}

async fn many_nodes_submit_to_one_board_and_every_point_counts(place: &Place) {
    // A writer waits for five others, which takes long on a busy machine. A deadlock is still found.
    const NO_TIMEOUTS: Sql = Sql {
        sqlite: "select 1",
        postgres: "set local statement_timeout = 0; set local lock_timeout = 0; set local idle_in_transaction_session_timeout = 0",
    };
    let store = place.open().await;
    let wins = define(&store, "wins", SUM).await;
    let mut nodes = Vec::new();
    for _ in 0..3 {
        nodes.push(place.open().await);
    }
    all((0..6).map(|writer: usize| {
        let node = nodes[writer % 3].clone();
        async move {
            for round in 0..4 {
                // Every commit names the same owners, in an order of its own.
                let owner = |turn: usize| format!("p{}", (round + turn * (1 + writer)) % 97);
                let ops: Vec<Value> = (0..97).map(|turn| submit("wins", &owner(turn), 1)).collect();
                // Not through the queue, which would try again after a deadlock.
                let commit = commit_of(THEN_MS, &ops);
                let mut transaction = node.database().begin().await.unwrap();
                transaction.script(&NO_TIMEOUTS).await.unwrap();
                let mut news = News::default();
                internals::apply_commits(&mut transaction, &[&commit], &mut news)
                    .await
                    .unwrap();
                transaction.commit().await.unwrap();
                node.fold_moves(&[]).await.unwrap();
            }
        }
    }))
    .await;
    let page = top(&store, "wins", 0).await;
    assert_eq!(
        page.entries.iter().map(|entry| entry.score).collect::<Vec<_>>(),
        [24; 97]
    );
    fold_all(&store).await;
    assert_eq!(number(&store, "select size as n from board_marks").await, 97);
    assert_eq!(store.count_scores(&wins).await.unwrap(), 97);
}

async fn an_open_transaction_holds_up_only_the_owners_that_it_names(place: &Place) {
    let store = place.open().await;
    let wins = define(&store, "wins", SUM).await;
    applied(&store, THEN_MS, &[submit("wins", "ana", 1)]).await;
    let mut open = store.database().begin().await.unwrap();
    let first = commit_of(THEN_MS, &[submit("wins", "ana", 1)]);
    internals::apply_commits(&mut open, &[&first], &mut News::default())
        .await
        .unwrap();
    // SQLite has one writer.
    if !store.keeps_order() {
        applied(&store, THEN_MS, &[submit("wins", "ben", 5)]).await;
        fold_all(&store).await;
        let removal = store.clear_board(&wins).await.unwrap();
        assert_eq!((removal.removed, removal.more), (1, true));
    }
    assert_eq!(scores(&top(&store, "wins", 0).await), [("ana", 1)]);
    open.commit().await.unwrap();
    assert_eq!(scores(&top(&store, "wins", 0).await), [("ana", 2)]);
}

async fn a_definition_changes_only_while_its_board_is_empty(place: &Place) {
    let store = place.open().await;
    let publish = async |fill: u8, boards: &Definitions| {
        let module = NewModule {
            digest: Digest([fill; 32]),
            name: "game".into(),
            version: fill.to_string(),
            manifest: "{}".into(),
            component: vec![fill].into(),
            signature: None,
        };
        store.put_module_with(&module, ROOM, boards).await.unwrap()
    };
    let head = async || store.find_module("game").await.unwrap().unwrap().version;
    let low = Definition {
        order: Order::Low,
        ..SUM
    };
    publish(1, &definitions(&[("wins", low)])).await.unwrap();
    publish(2, &definitions(&[("wins", SUM)])).await.unwrap();
    applied(&store, THEN_MS, &[submit("wins", "ana", 1)]).await;

    let contradicts = BoardRefusal::Contradicts {
        board: "wins".into(),
        stored: SUM,
    };
    let (keep, period) = (Keep::Best, Some(Period::Day));
    for other in [low, Definition { keep, ..SUM }, Definition { period, ..SUM }] {
        let refused = publish(3, &definitions(&[("laps", SUM), ("wins", other)])).await;
        assert_eq!(refused, Err(contradicts.clone()));
    }
    let (first, second, old) = (Digest([1; 32]), Digest([2; 32]), definitions(&[("wins", low)]));
    let back = store.move_module_head_with("game", &second, &first, &old).await;
    assert_eq!(back.unwrap(), Err(contradicts));
    assert_eq!((&*head().await, store.list_boards().await.unwrap().len()), ("2", 1));

    // `initial` may change, and a version without the board leaves it to those that still run.
    let initial = Some(10);
    let raised = definitions(&[("wins", Definition { initial, ..SUM })]);
    publish(4, &raised).await.unwrap();
    publish(5, &definitions(&[("laps", SUM)])).await.unwrap();
    applied(&store, THEN_MS, &[submit("wins", "ana", 1), submit("wins", "ben", 1)]).await;
    assert_eq!(scores(&top(&store, "wins", 0).await), [("ben", 11), ("ana", 2)]);

    assert!(!store.forget_board("game", "wins").await.unwrap());
    store.clear_board(&board(&store, "wins").await).await.unwrap();
    let late = store.move_module_head_with("game", &second, &first, &old).await;
    assert_eq!(
        (late.unwrap(), board(&store, "wins").await.definition.order),
        (Ok(false), Order::High)
    );
    let back = store
        .move_module_head_with("game", &Digest([5; 32]), &first, &old)
        .await;
    assert_eq!((back.unwrap(), board(&store, "wins").await.definition), (Ok(true), low));
    assert!(store.forget_board("game", "wins").await.unwrap());
    assert_eq!(store.find_board("game", "wins").await.unwrap(), None);

    let mut many = definitions(&[]);
    many.boards
        .extend((0..BOARDS_MAX).map(|number| (format!("b{number}"), SUM)));
    assert_eq!(publish(6, &many).await, Err(BoardRefusal::TooMany));
}

async fn a_score_that_was_read_is_a_condition(place: &Place) {
    let store = place.open().await;
    let initial = Some(1_000);
    let rating = define(&store, "rating", Definition { initial, ..SUM }).await;
    let ranking = rating.ranking("", 0).unwrap();
    let having_read = async |ana, ben| {
        let seen = [ranking.seen("ana", Some(ana)), ranking.seen("ben", Some(ben))];
        let mut commit = commit_of(THEN_MS, &[submit("rating", "ana", 16)]);
        commit.seen.extend(seen.map(Seen::Score));
        store.commit(commit).await.unwrap()
    };
    assert_eq!(
        having_read(1_000, 1_000).await,
        Committed::Applied(vec![json!({"score": 1_016})])
    );
    assert_eq!(having_read(1_000, 1_000).await, Committed::Stale(vec![0]));
    assert_eq!(number(&store, "select count(*) as n from board_scores").await, 1);
    applied(&store, THEN_MS, &[submit("rating", "ben", -16)]).await;
    assert_eq!(having_read(1_016, 1_000).await, Committed::Stale(vec![1]));
    assert!(matches!(having_read(1_016, 984).await, Committed::Applied(_)));

    let owners = ["ben", "nobody", "ana", "a\0"].map(String::from);
    let read = store.board_scores("game", "rating", "", 0, &owners).await.unwrap();
    assert_eq!(read.unwrap().scores, [984, 1_000, 1_032, 1_000].map(Some));
    assert_eq!(
        store.board_scores("other", "rating", "", 0, &owners).await.unwrap(),
        None
    );
}

async fn old_periods_can_be_read_until_they_are_swept(place: &Place) {
    let store = stopped(place).await;
    let period = Some(Period::Day);
    let daily = define(&store, "daily", Definition { period, ..SUM }).await;
    let always = define(&store, "always", SUM).await;
    // A commit counts for its own time, but not for one that is still to come.
    for (owner, days) in [("older", -32), ("old", -31), ("ana", 0), ("ahead", 2)] {
        let ops = [submit("daily", owner, 1), submit("always", owner, 1)];
        applied(&store, THEN_MS + days * DAY_MS, &ops).await;
    }
    let today = top(&store, "daily", 0).await;
    assert_eq!(scores(&today), [("ahead", 1), ("ana", 1)]);
    let midnight = (THEN_MS - DAY_MS / 2) as u64;
    assert_eq!(
        (today.from, today.until),
        (Some(midnight), Some(midnight + DAY_MS as u64))
    );
    assert_eq!(daily.ranking("", -32), Err(NoPeriod::NotKept { kept: 31 }));
    assert_eq!(daily.ranking("", 1), Err(NoPeriod::NotKept { kept: 31 }));
    assert_eq!(always.ranking("", -1), Err(NoPeriod::Timeless));

    // A store that has seen the clock step by more than a minute deletes nothing for an hour.
    let store = place.open().await;
    assert_eq!(store.sweep_board(&daily).await.unwrap().removed, 1);
    assert_eq!(store.sweep_board(&always).await.unwrap().removed, 0);
    let oldest = first_page(&store, &daily.ranking("", -31).unwrap(), 9).await;
    assert_eq!(scores(&oldest), [("old", 1)]);

    let cursor = first_page(&store, &daily.ranking("", 0).unwrap(), 1).await;
    let cursor = cursor.cursor.unwrap();
    let tomorrow = Board {
        now_ms: THEN_MS + DAY_MS,
        ..daily
    };
    let next = next_page(&store, &tomorrow, "", &cursor, 9).await.unwrap();
    assert_eq!(
        (scores(&next), next.entries[0].rank, next.from),
        (vec![("ana", 1)], 2, today.from)
    );
    for wrong in ["", "zz", "é", &cursor[1..], &cursor[..40], &cursor.repeat(9)] {
        assert_eq!(next_page(&store, &tomorrow, "", wrong, 9).await, None);
    }
    assert_eq!(next_page(&store, &always, "", &cursor, 9).await, None);
}
