//! Tests a database that is reachable but unhealthy: it is read-only, has lost recent writes, or disagrees with the nodes.

use std::process::Command;
use std::time::Duration;

use rookery_tests::harness::{NodeSpec, TestCluster, eventually, ledger, until};
use serde_json::json;
use sqlx::Connection;

use rookery_tests::harness::placed::{create_on, metric_becomes, move_to, output, seated};

async fn run(cluster: &TestCluster, statements: &[&str]) {
    let mut connection = sqlx::PgConnection::connect(cluster.store_url()).await.unwrap();
    for statement in statements {
        let statement = statement.replace("$database", cluster.store_url().rsplit('/').next().unwrap());
        sqlx::raw_sql(sqlx::AssertSqlSafe(statement))
            .execute(&mut connection)
            .await
            .unwrap();
    }
}

async fn set_read_only(cluster: &TestCluster, value: &str) {
    let set = format!("alter database $database set default_transaction_read_only = {value}");
    let end = "select pg_terminate_backend(pid) from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()";
    run(cluster, &["set default_transaction_read_only = off", &set, end]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_database_that_takes_no_writes_is_not_up_and_costs_no_node_its_matches() {
    let cluster = TestCluster::builder(2).postgres().without_backups().start().await;
    cluster.ops(0).publish(ledger()).await;
    let ids = [
        create_on(&cluster, "ledger", 0).await,
        create_on(&cluster, "ledger", 1).await,
    ];
    let players = [seated(&cluster, 0, &ids[0]).await, seated(&cluster, 0, &ids[1]).await];
    set_read_only(&cluster, "on").await;
    // Past the lease, and past the failed pings of the connections that were ended.
    tokio::time::sleep(Duration::from_secs(12)).await;
    assert_eq!(cluster.ops(0).metric("rookery_store_up").await, Some(0.0));
    assert_eq!(
        cluster.ops(1).get_text("/readyz").await.unwrap().1,
        "ready\nnote: the store takes no writes\n"
    );
    set_read_only(&cluster, "off").await;
    metric_becomes(&cluster, 0, "rookery_store_up", 1.0).await;
    for (player, id) in players.iter().zip(&ids) {
        player.send(id, 1, json!({"add": 1})).await;
        output(player, id, |data| data["sum"] == 1).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn nodes_recognise_a_dump_that_is_restored_under_them_and_play_on() {
    let cluster = TestCluster::builder(2).postgres().start().await;
    cluster.ops(0).publish(ledger()).await;
    let id = create_on(&cluster, "ledger", 0).await;
    let ana = seated(&cluster, 0, &id).await;
    ana.send(&id, 1, json!({"add": 5})).await;
    let dump = cluster.dir().join("dump");
    let tool = |program, options: &[&str]| {
        let status = Command::new(program)
            .args(["--dbname", cluster.store_url()])
            .args(options)
            .arg(&dump)
            .status();
        assert!(status.unwrap().success(), "{program}");
    };
    tool("pg_dump", &["--format=custom", "--file"]);
    move_to(&cluster, &id, 1).await;
    ana.send(&id, 2, json!({"add": 100})).await;
    output(&ana, &id, |data| data["sum"] == 105).await;
    tool("pg_restore", &["--clean"]);

    for node in cluster.nodes() {
        let has_noticed = async || !node.log_lines("the database has lost writes").is_empty();
        eventually("the node has noticed", has_noticed).await;
    }
    move_to(&cluster, &id, 0).await;
    ana.send(&id, 3, json!({"add": 1})).await;
    output(&ana, &id, |data| data["sum"] == 106).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn rows_and_matches_that_disagree_are_settled() {
    let cluster = TestCluster::builder(1).postgres().start().await;
    cluster.publish("echo").await;
    let (written_off, missing) = (
        create_on(&cluster, "echo", 0).await,
        create_on(&cluster, "echo", 0).await,
    );
    let ana = seated(&cluster, 0, &written_off).await;
    cluster
        .ops(0)
        .post(&format!("/v1/matches/{missing}/end"), json!({}))
        .await;
    eventually("it has ended", async || {
        cluster.ops(0).match_view(&missing).await["record"].is_object()
    })
    .await;
    // As a node of an earlier version does that is cut off, and as if an end had not been written.
    let lose = format!("update matches set status = 'lost', ended_at = created_at where id = '{written_off}'");
    let revive = format!("update matches set status = 'running', ended_at = null where id = '{missing}'");
    run(&cluster, &[&lose, &revive]).await;
    ana.push_of("match.lost").await;
    let over = until("it is over", async || {
        Some(cluster.ops(0).match_view(&missing).await).filter(|view| view["status"] != "running")
    })
    .await;
    assert_eq!((&over["status"], &over["reason"]), (&json!("lost"), &json!("missing")));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_waits_for_a_database_that_fails_in_the_middle_of_its_start() {
    let mut cluster = TestCluster::builder(1).postgres().start().await;
    cluster.node_mut(0).kill();
    let mut connection = sqlx::PgConnection::connect(cluster.store_url()).await.unwrap();
    let lock = sqlx::raw_sql("begin; lock table nodes in share mode");
    lock.execute(&mut connection).await.unwrap();
    let mut node = cluster.node_mut(0).restart();
    eventually("it has tried in vain", async || {
        node.log().contains("waiting for the database")
    })
    .await;
    drop(connection);
    node.ready().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn time_in_which_a_starting_node_stood_still_is_no_time_for_its_database_to_come() {
    // A database that hangs up.
    let database = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("postgres://rookery@{}/rookery", database.local_addr().unwrap());
    tokio::spawn(async move { while database.accept().await.is_ok() {} });
    let dir = tempfile::tempdir().unwrap();
    let mut spec = NodeSpec::new("late", dir.path());
    let mut node = spec.set("store.url", url).set("store.wait", "6s").spawn();
    eventually("it has tried in vain", async || {
        node.log().contains("waiting for the database")
    })
    .await;
    node.stop();
    tokio::time::sleep(Duration::from_secs(6)).await;
    node.cont();
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert_eq!(node.try_exited(), None, "{}", node.log());
    assert_eq!(node.exited(Duration::from_secs(30)).await.code(), Some(1));
}
