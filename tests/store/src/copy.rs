//! Tests copying a database: in every direction, either everything is copied or nothing is.

use super::*;
use rookery_database::connect::{self, Schema};
use rookery_store::copy::{CopyError, Progress, copy};

suite! {
    everything_arrives_and_comes_back_the_same,
    a_database_of_an_earlier_build_is_copied_and_then_migrated,
    a_target_with_tables_is_refused,
    a_source_whose_node_runs_is_refused,
    an_interrupted_copy_leaves_no_table,
    what_is_no_source_is_refused,
}

async fn bare(place: &Place) -> Database {
    let options = StoreOptions::default();
    connect::open(&place.url, &options, Schema::Leave).await.unwrap()
}

async fn run(place: &Place, sql: &'static str) {
    let database = bare(place).await;
    let script = async |transaction: &mut Transaction| transaction.script(&Sql::both(sql)).await;
    transact(&database, script).await.unwrap();
}

/// A SQLite file with several batches of rows, rows that refer to others, a large row, and values at the ends of their types.
async fn filled() -> (Place, MatchRow) {
    let place = Place::sqlite();
    let store = place.open().await;
    let new = NewMatch {
        seed: u64::MAX,
        private: true,
        params: (0..=255).collect::<Vec<u8>>().repeat(100).into(),
        ..named("hall")
    };
    let id = store.create_match(new).await.unwrap().id;
    run(
        &place,
        r#"insert into channels (name, last) values ('room:ä "🦀''', 5000);
           with recursive n(i) as (select 1 union all select i + 1 from n where i < 5000)
           insert into channel_lines (channel, number, sender, text, at) select name, i, '', 'line \ ' || i, -i from n, channels;
           update matches set params = cast(params || zeroblob(5000000) as blob);
           update content_state set last = 17"#,
    )
    .await;
    let row = row(&store, id).await;
    store.close().await;
    (place, row)
}

async fn everything_arrives_and_comes_back_the_same(place: &Place) {
    let (source, hall) = filled().await;
    run(&source, "create table notes (note text)").await;
    let mut last = (0, 0);
    let follow = |progress: Progress<'_>| {
        if let Progress::Comparing {
            table: "channel_lines",
            rows,
            of,
        } = progress
        {
            last = (rows, of);
        }
    };
    let there = copy(&source.url, &place.url, follow).await.unwrap();
    assert_eq!((last, &there.left_out[..]), ((5000, 5000), &["notes".to_owned()][..]));
    let back = Place::sqlite();
    let returned = copy(&place.url, &back.url, |_| {}).await.unwrap();
    // Each copy follows its target's catalogue, so this also fails when a migration makes other tables in one dialect than in the other.
    assert_eq!(returned.tables, there.tables);
    assert!(returned.left_out.is_empty());
    for place in [place, &back] {
        assert!(row(&place.open().await, hall.id).await == hall);
        let state = Sql::both("select last from content_state");
        let state = bare(place).await.rows(&state, args![]).await.unwrap();
        assert_eq!(state[0].unsigned("last").unwrap(), 17);
    }
}

async fn a_database_of_an_earlier_build_is_copied_and_then_migrated(place: &Place) {
    let source = Place::sqlite();
    let earlier = async |transaction: &mut Transaction| migrate(transaction, &MIGRATIONS[..3], 1).await;
    transact(&bare(&source).await, earlier).await.unwrap();
    run(
        &source,
        "insert into players (id, name, created_at) values ('p', 'a' || char(0) || 'b', 1)",
    )
    .await;
    let copied = copy(&source.url, &place.url, |_| {}).await.unwrap();
    let store = place.open().await;
    let sql = Sql::both("select name, schema_version from players, meta");
    let found = &store.database().rows(&sql, args![]).await.unwrap()[0];
    assert_eq!(found.unsigned("schema_version").unwrap(), MIGRATIONS.len() as u64);
    let replaced: u64 = copied.tables.iter().map(|table| table.replaced).sum();
    let expected = if place.url.starts_with("sqlite") {
        ("a\0b", 0)
    } else {
        ("a␀b", 1)
    };
    assert_eq!((&*found.get::<String>("name").unwrap(), replaced), expected);
}

async fn a_target_with_tables_is_refused(place: &Place) {
    let source = Place::sqlite();
    source.open().await.close().await;
    run(place, "create table invoices (id bigint)").await;
    let refused = copy(&source.url, &place.url, |_| {}).await;
    assert!(matches!(refused, Err(CopyError::NotEmpty { tables }) if tables == ["invoices"]));
    place.open().await.close().await;
    let refused = copy(&place.url, &place.url, |_| {}).await;
    assert!(matches!(refused, Err(CopyError::NotEmpty { .. })), "{refused:?}");
}

async fn a_source_whose_node_runs_is_refused(place: &Place) {
    let (store, target) = (place.open().await, Place::sqlite());
    let life = node("a", register(&store, "a").await);
    let renewing = async {
        loop {
            tokio::time::sleep(Duration::from_millis(100)).await;
            store.renew_node(&life).await.unwrap();
        }
    };
    let refused = tokio::select! {
        refused = copy(&place.url, &target.url, |_| {}) => refused,
        () = renewing => unreachable!(),
    };
    assert!(matches!(refused, Err(CopyError::InUse { nodes }) if nodes == ["a"]));
    store.release_node(&life).await.unwrap();
    let never_waits = |progress: Progress<'_>| assert!(!matches!(progress, Progress::Waiting { .. }));
    copy(&place.url, &target.url, never_waits).await.unwrap();
}

async fn an_interrupted_copy_leaves_no_table(place: &Place) {
    let (source, _) = filled().await;
    let half_way = tokio::sync::Notify::new();
    let follow = |progress: Progress<'_>| {
        if matches!(progress, Progress::Copying { rows: 3000, .. }) {
            half_way.notify_one();
        }
    };
    tokio::select! {
        biased;
        () = half_way.notified() => {}
        copied = copy(&source.url, &place.url, follow) => panic!("it was not interrupted: {copied:?}"),
    }
    // A target with any table would be refused.
    copy(&source.url, &place.url, |_| {}).await.unwrap();
}

async fn what_is_no_source_is_refused(place: &Place) {
    let target = Place::sqlite();
    let refused = copy(&place.url, &target.url, |_| {}).await;
    assert!(matches!(refused, Err(CopyError::NoSource)), "{refused:?}");
    place.open().await.close().await;
    run(place, "update meta set schema_version = schema_version + 1").await;
    let refused = copy(&place.url, &target.url, |_| {}).await;
    assert!(matches!(refused, Err(CopyError::TooNew { .. })), "{refused:?}");
}
