//! Nodes and `rookery store migrate` on a database of an earlier release, as an operator and a supervisor see them.

use rookery_tests::harness::{Database, NodeProcess, PATIENCE, SqlConnection, rookery_binary, until};

use super::*;

/// The number of migrations of 0.1.0.
const FIRST_RELEASE: usize = 7;

const LINE: &str =
    "insert into channels values ('hall', 1); insert into channel_lines values ('hall', 1, 'p', 'hello', 1)";

fn spawn(name: &str, dir: &Path, url: &str) -> (NodeProcess, Ops) {
    let operators = SocketAddr::from(([127, 0, 0, 1], free_ports(1)[0]));
    let mut spec = NodeSpec::new(name, dir);
    spec.set("store.url", url).set("listen.ops", operators);
    (spec.spawn(), Ops::new(operators))
}

/// Waits until the node's `/readyz` gives a reason with all of `words`. Checks that the node is alive but not ready.
async fn says(node: &mut NodeProcess, ops: &Ops, words: &[&str]) {
    let status = until(&format!("{} says {words:?}", node.name()), async || {
        assert_eq!(node.try_exited(), None);
        let (status, why) = ops.get_text("/readyz").await.ok()?;
        words.iter().all(|word| why.contains(word)).then_some(status)
    })
    .await;
    assert_eq!((status, ops.get_text("/healthz").await.unwrap().0), (503, 200));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL, pgbouncer"]
async fn a_migration_behind_a_pooler_outlasts_the_wait_for_the_database_and_a_sigterm_and_locks_nobody_out() {
    const WAITING: &str = "building the index channel_lines_sender: waiting for the transaction of process";
    let (dir, database) = (tempfile::tempdir().unwrap(), Database::empty().await);
    let mut older = SqlConnection::open(database.url()).await;
    older.create_schema(FIRST_RELEASE).await;
    older.run(LINE).await;
    let mut writer = SqlConnection::open(database.url()).await;
    writer.run("begin; lock channel_lines in row exclusive mode").await;
    let pooler = Pooler::start(dir.path(), database.url(), "transaction", "default_pool_size = 3").await;

    let began = Instant::now();
    let (mut first, first_ops) = spawn("first", dir.path(), &pooler.url);
    says(&mut first, &first_ops, &["migration 18 of", WAITING]).await;
    let (mut second, second_ops) = spawn("second", dir.path(), &pooler.url);
    says(&mut second, &second_ops, &[WAITING]).await;
    // Longer than `store.wait`.
    tokio::time::sleep_until((began + Duration::from_secs(9)).into()).await;
    let lock =
        "begin; lock nodes, players, tickets, modules, channel_lines, storage in row exclusive mode nowait; commit";
    older.run(lock).await;
    eventually("both have logged it", async || {
        let logs = [first.log(), second.log()];
        logs.iter().all(|log| log.contains(WAITING))
            && logs
                .iter()
                .any(|log| log.contains("waiting for another process that migrates"))
    })
    .await;

    first.terminate();
    assert!(first.exited(PATIENCE).await.success());
    eventually("it says why it ends", async || {
        first.log().contains("stopped while opening the database")
    })
    .await;
    writer.run("commit").await;
    second.ready().await;
    let version = older.number("select schema_version from meta").await;
    assert_eq!(version as usize, older.migrations().len());
    let left = "select (select count(*) from pg_index where not indisvalid) + count(*) from pg_tables where tablename = 'migrating'";
    assert_eq!(older.number(left).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_migrates_with_progress_and_says_when_nothing_is_pending() {
    let dir = tempfile::tempdir().unwrap();
    let url = format!("sqlite://{}/rookery.db", dir.path().display());
    let mut older = SqlConnection::open(&url).await;
    older.create_schema(FIRST_RELEASE).await;
    older.run(LINE).await;
    let newest = older.migrations().len();
    let migrate = |url: &str, arguments: &[&str]| {
        let mut command = Command::new(rookery_binary());
        command.args(["store", "migrate"]).args(arguments).env_clear();
        let output = command.env("ROOKERY_STORE__URL", url).output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        (output.status.code(), text(output.stdout), text(output.stderr))
    };

    let (code, said, logged) = migrate(&url, &[]);
    assert_eq!(code, Some(0), "{logged}");
    assert!(said.contains(&format!("from 7 to {newest} migrations")), "{said}");
    assert!(logged.contains("building the index channel_lines_sender"), "{logged}");
    let (code, said, _) = migrate(&url, &[]);
    assert!(code == Some(0) && said.starts_with("nothing is pending"), "{said}");
    let (_, said, _) = migrate(&url.replace("rookery.db", "new.db"), &["--json"]);
    let said: serde_json::Value = serde_json::from_str(&said).unwrap();
    assert_eq!(said, json!({"from": 0, "to": newest}));

    older.run("update meta set min_build = 999").await;
    let (code, _, logged) = migrate(&url, &[]);
    assert!(code == Some(1) && logged.contains("needs build 999"), "{logged}");
}
