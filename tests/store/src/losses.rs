//! Tests lost writes on PostgreSQL: the counters that detect them, and the rewriting of lost rows.

use super::*;

async fn enrolled(place: &Place, node: &str) -> (Store, NodeLife) {
    let options = StoreOptions {
        connections: 1,
        ..StoreOptions::default()
    };
    let store = Store::open(&place.url, options).await.unwrap();
    let life = super::node(node, register(&store, node).await);
    store
        .enroll(&life, &registration(node), Duration::from_secs(3_600))
        .await
        .unwrap();
    store.gate().unwrap().enroll(node, life.generation);
    (store, life)
}

async fn run(place: &Place, sql: &'static str) {
    let pool = sqlx::PgPool::connect(&place.url).await.unwrap();
    sqlx::raw_sql(sql).execute(&pool).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn one_lost_commit_stops_the_next_and_shows_to_every_node_that_knew_of_it() {
    let place = Place::postgres().await;
    let ((a, life), (b, _)) = (enrolled(&place, "a").await, enrolled(&place, "b").await);
    a.create_match(new_match()).await.unwrap();
    // As after a commit whose answer was lost.
    run(&place, "update write_marks set commits = commits + 1").await;
    a.create_match(new_match()).await.unwrap();
    assert_eq!(a.position().unwrap().commits, [3]);
    let known = [(life, a.position().unwrap())];
    assert_eq!(b.inspect(&known).await.unwrap().unwrap().lacks, None);

    run(&place, "update write_marks set commits = commits - 1").await;
    let refused = new_match();
    a.create_match(refused.clone()).await.unwrap_err();
    assert_eq!(
        (a.gate().unwrap().passage(), b.read_match(refused.id).await.unwrap()),
        (Passage::Held, None)
    );
    let sights = [a.inspect(&[]).await, b.inspect(&known).await].map(|sight| sight.unwrap().unwrap());
    for (store, sight) in [&a, &b].into_iter().zip(&sights) {
        store.record_loss(sight, sight.lacks.unwrap(), true).await.unwrap();
    }
    assert_eq!(a.inspect(&[]).await.unwrap().unwrap().lacks, None);
    assert_eq!(a.losses_within(Duration::from_secs(600)).len(), 1);
    a.gate().unwrap().open(a.gate().unwrap().doubts());
    a.create_match(refused).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_recorded_span_never_shrinks_and_a_later_loss_has_its_own() {
    let place = Place::postgres().await;
    let (store, _) = enrolled(&place, "a").await;
    let record = async |span, is_new| {
        let sight = store.inspect(&[]).await.unwrap().unwrap();
        store.record_loss(&sight, span, is_new).await.unwrap()
    };
    let found_ms = record((100, 200), true).await;
    record((150, 250), false).await;
    let later = (found_ms + 1, found_ms + 9);
    record(later, false).await;
    store.inspect(&[]).await.unwrap();
    let losses = store.losses_within(Duration::from_secs(600));
    let spans = Vec::from_iter(losses.iter().map(|loss| (loss.from_ms, loss.to_ms)));
    assert_eq!(spans, [later, (100, 250)]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_loss_begins_when_the_first_node_left_the_server() {
    let place = Place::postgres().await;
    let ((a, life), (b, _)) = (enrolled(&place, "a").await, enrolled(&place, "b").await);
    for store in [&a, &b] {
        store.create_match(new_match()).await.unwrap();
    }
    let go_back = "update nodes set renewed_at = 0; update write_marks set commits = 0, at = case node when 'a' then 100 else 900 end";
    run(&place, go_back).await;
    let sight = b.inspect(&[(life, a.position().unwrap())]).await.unwrap().unwrap();
    assert_eq!(sight.lacks.unwrap().0, 100);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn players_who_are_not_erased_are_written_again_while_statements_are_held() {
    let place = Place::postgres().await;
    let (store, _) = enrolled(&place, "a").await;
    let id = store.create_match(new_match()).await.unwrap().id;
    store.hold(&row(&store, id).await);
    let [ana, ben] = [1, 2].map(PlayerId::from_u128);
    store.note_players(&[(id, ana), (id, ben)]).await.unwrap();
    let go_back =
        "insert into erased_players (player, cause, erased_at) select max(player), 'player', 1 from match_players;
                   delete from match_players";
    run(&place, go_back).await;
    assert!(store.suspect_loss());
    store.rewrite_players(&|_| true).await.unwrap();
    let pool = sqlx::PgPool::connect(&place.url).await.unwrap();
    let players = sqlx::query_scalar::<_, String>("select player from match_players");
    assert_eq!(players.fetch_all(&pool).await.unwrap(), [ana.to_string()]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn in_any_order_the_highest_epoch_stays_a_name_goes_to_the_newest_match_and_an_end_is_final() {
    let place = Place::postgres().await;
    let (store, _) = enrolled(&place, "a").await;
    let old = row(&store, store.create_match(named("hall")).await.unwrap().id).await;
    let new = MatchRow {
        id: match_id(),
        created_at_ms: old.created_at_ms + 1,
        ..old.clone()
    };
    let moved = MatchRow {
        configuration: new.configuration.next(node("b", 1), Some(node("a", 1))),
        ..new.clone()
    };
    for order in [[&old, &new, &moved], [&moved, &new, &old], [&new, &old, &moved]] {
        run(&place, "delete from matches").await;
        for held in order {
            store.rewrite_rows(vec![held.clone()]).await.unwrap();
        }
        let (status, started_at_ms) = (MatchStatus::Running, Some(moved.created_at_ms));
        assert_eq!(
            store.get_match("hall").await.unwrap(),
            Some(MatchRow {
                status,
                started_at_ms,
                ..moved.clone()
            })
        );
    }
    store.finish_match(end_of(old.id, 1)).await.unwrap();
    let late = MatchRow {
        id: old.id,
        name: None,
        ..moved
    };
    store.hold(&late);
    assert_eq!(store.lost_rows(&|_| true).await.unwrap(), []);
    store.rewrite_rows(vec![late]).await.unwrap();
    assert_eq!(row(&store, old.id).await.status, MatchStatus::Ended);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn names_return_to_their_matches_whichever_node_writes_first() {
    let place = Place::postgres().await;
    let ((a, _), (b, _)) = (enrolled(&place, "a").await, enrolled(&place, "b").await);
    let (first, second) = (new_match(), named("hall"));
    for (store, new) in [(&a, &first), (&b, &second)] {
        store.create_match(new.clone()).await.unwrap();
        store.hold(&row(store, new.id).await);
    }
    a.claim_name("throne", first.id, 1).await.unwrap();
    run(&place, "create table kept as select * from names").await;
    a.release_name("throne", first.id, 1).await.unwrap().unwrap();
    b.claim_name("throne", second.id, 1).await.unwrap();
    let go_back = "delete from names; insert into names select * from kept; update matches set name = null";
    run(&place, go_back).await;

    let later = async {
        tokio::time::sleep(Duration::from_millis(300)).await;
        a.rewrite_rest(&|_| true).await
    };
    tokio::try_join!(b.rewrite_rest(&|_| true), later).unwrap();
    for name in ["throne", "hall"] {
        assert_eq!(a.get_match(name).await.unwrap().map(|row| row.id), Some(second.id));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_save_is_counted_if_it_is_written_and_fails_after_a_lost_commit() {
    let place = Place::postgres().await;
    let (store, _) = enrolled(&place, "a").await;
    let id = store.create_match(new_match()).await.unwrap().id;
    let save = |epoch, event| Save {
        id,
        epoch,
        incarnation: 0,
        event,
        saved_by: "1".into(),
        state: "state".into(),
        part: "part".into(),
    };
    for (epoch, refused) in [(1, 0), (7, 1)] {
        assert_eq!(store.save_matches(&[save(epoch, 1)]).await.unwrap().len(), refused);
        assert_eq!(store.position().unwrap().commits, [2]);
    }
    run(&place, "update write_marks set commits = commits - 1").await;
    store.save_matches(&[save(1, 2)]).await.unwrap_err();
    assert_eq!(store.gate().unwrap().passage(), Passage::Held);
    assert_eq!(place.open().await.read_save(id).await.unwrap().unwrap().event, 1);
}
