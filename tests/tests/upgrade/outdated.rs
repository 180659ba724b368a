//! Nodes of a release before the previous one never share a database with this version. While they run, it migrates nothing. Once it has
//! begun, they are locked out: `min_build` is above their build, and their lives are over. Prepared rows stand in for those nodes.

use std::path::Path;
use std::time::Duration;

use rookery_tests::harness::{Database, NodeSpec, PATIENCE, SqlConnection, eventually, rookery_binary};

use super::released::run;

/// The numbers of migrations of both 0.1.0, and of 0.2.0 to 0.5.0, each with the oldest version that ran on that schema.
const SCHEMAS: [(usize, &str); 6] = [
    (6, "0.1.0"),
    (7, "0.1.0"),
    (20, "0.2.0"),
    (25, "0.3.0"),
    (32, "0.3.0"),
    (37, "0.4.0"),
];

/// The build of 0.5.0.
const MIN_BUILD: i64 = 12;

const RENEW: &str = "update nodes set renewed_at = (select now_ms from clock) where name in ('live', 'neighbour')";

/// Returns the exit code and the log of `rookery store migrate`.
async fn migrate(url: &str) -> (Option<i32>, String) {
    let variables = [("ROOKERY_STORE__URL".to_owned(), url.to_owned())];
    let output = run(rookery_binary(), &["store", "migrate"], &variables).await;
    (output.status.code(), String::from_utf8_lossy(&output.stderr).into())
}

/// Starts a node that must exit with 1 and these words.
async fn assert_start_fails(spec: &NodeSpec, words: &str) {
    let mut node = spec.spawn();
    assert_eq!(node.exited(PATIENCE).await.code(), Some(1));
    eventually(words, async || node.log().contains(words)).await;
}

/// Checks that both `rookery store migrate` and a starting node refuse to migrate, name exactly these outdated nodes, and change nothing.
async fn assert_both_refuse(url: &str, dir: &Path, nodes: &str) {
    const STATE: &str = "select schema_version * 100 + min_build from meta";
    let mut sql = SqlConnection::open(url).await;
    let tables = sql.either("select count(*) from sqlite_schema", "select count(*) from pg_tables");
    let before = (sql.number(STATE).await, sql.number(tables).await);
    let words = format!("use this database: {nodes}. Nothing was migrated. Upgrade them to 0.5.0 first");
    let (code, logged) = migrate(url).await;
    assert!(code == Some(1) && logged.contains(&words), "{logged}");
    assert_start_fails(NodeSpec::new("newer", dir).set("store.url", url), &words).await;
    assert_eq!((sql.number(STATE).await, sql.number(tables).await), before);
}

/// Checks on an empty database that migration is refused while an outdated node runs, and succeeds after that node has crashed.
async fn refuse_and_migrate(url: &str, (migrations, version): (usize, &str)) {
    let dir = tempfile::tempdir().expect("a directory");
    let mut sql = SqlConnection::open(url).await;
    sql.create_schema(migrations).await;
    // The live node has not reached the database for a minute.
    for (name, version, renewed_at) in [
        ("stopped", version, "0"),
        ("crashed", version, "now_ms - 3600000"),
        ("live", version, "now_ms - 60000"),
        ("neighbour", "0.5.0", "now_ms"),
    ] {
        sql.run(&format!(
            "insert into nodes (name, generation, client, peer, version, registered_at, renewed_at)
             select '{name}', 1, '', '', '{version}', 1, {renewed_at} from clock"
        ))
        .await;
    }
    let (nodes, mut renewals) = (format!("live ({version})"), SqlConnection::open(url).await);
    let mut renewing = async |statement: &str| {
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
            renewals.run(statement).await;
        }
    };
    tokio::select! {
        () = assert_both_refuse(url, dir.path(), &nodes) => {}
        _ = renewing(RENEW) => {}
    }

    let of_neighbour = RENEW.replace("'live', ", "");
    tokio::select! {
        (code, logged) = migrate(url) => assert_eq!(code, Some(0), "{logged}"),
        _ = renewing(&of_neighbour) => {}
    }
    assert_eq!(sql.number("select min_build from meta").await, MIN_BUILD);
    for (names, life) in [
        ("'crashed', 'live'", "generation = 2 and renewed_at = 0"),
        ("'stopped'", "generation = 1"),
        ("'neighbour'", "generation = 1 and renewed_at > 0"),
    ] {
        let others = format!("select count(*) from nodes where name in ({names}) and not ({life})");
        assert_eq!(sql.number(&others).await, 0, "{names}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_sqlite_file_is_migrated_until_its_outdated_nodes_have_stopped() {
    let checks = SCHEMAS.map(async |schema| {
        let dir = tempfile::tempdir().expect("a directory");
        refuse_and_migrate(&format!("sqlite://{}/rookery.db", dir.path().display()), schema).await;
    });
    futures_util::future::join_all(checks).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn no_postgresql_database_is_migrated_until_its_outdated_nodes_have_stopped() {
    let checks = SCHEMAS.map(async |schema| {
        let database = Database::empty().await;
        refuse_and_migrate(database.url(), schema).await;
    });
    futures_util::future::join_all(checks).await;
}
