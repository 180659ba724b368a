//! Tests repeated stop signals, and what the exit codes of a node and of `rookery drain` say about the node's matches.

use std::process::Output;
use std::time::Duration;

use rookery_test_guest::tape;
use rookery_tests::harness::placed::{create_on, metric_becomes, pair, seated};
use rookery_tests::harness::{Builder, NodeSpec, PATIENCE, SqlConnection, TestCluster, eventually, ledger};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

const LOST: i32 = 74;
const SAME_STOP: &str = "part of the same stop";

/// A statement that takes SQLite's write lock, which blocks all other writers.
const LOCK: &str = "begin immediate";

const REFUSE_PARKING: &str = "create trigger no_room before insert on parked begin select raise(abort, 'no'); end";

fn send(pid: u32, signal: Signal) {
    // The node may have ended already.
    let _ = kill_process(Pid::from_raw(pid as i32).unwrap(), signal);
}

async fn with_tape(builder: Builder, node: usize) -> (TestCluster, String) {
    let cluster = builder.start().await;
    cluster.ops(0).publish(&tape("1.0.0").component()).await;
    let id = create_on(&cluster, "tape", node).await;
    (cluster, id)
}

async fn logs(cluster: &TestCluster, node: usize, words: &str) {
    eventually(words, async || !cluster.node(node).log_lines(words).is_empty()).await;
}

/// Waits for the node to exit with `code`, and returns its log line about lost matches.
async fn exits(cluster: &mut TestCluster, node: usize, code: i32) -> String {
    let status = cluster.node_mut(node).exited(PATIENCE).await;
    assert_eq!(status.code(), Some(code), "{}", cluster.node(node).log());
    if code == LOST {
        logs(cluster, node, "rookery: the stop has lost").await;
    }
    cluster.node(node).log_lines("rookery: the stop has lost").concat()
}

/// Sends SIGTERM repeatedly until the node treats it as a second signal and exits.
async fn insist(cluster: &mut TestCluster, node: usize) {
    eventually("the node ends", async || {
        send(cluster.node(node).pid(), Signal::TERM);
        cluster.node_mut(node).try_exited().is_some()
    })
    .await;
}

fn drain(cluster: &TestCluster, asked: usize, words: &[&str]) -> tokio::task::JoinHandle<Output> {
    let mut command = NodeSpec::bare("operator", cluster.dir()).command(&["drain"]);
    command.args(words).arg("--ops");
    command.arg(format!("http://{}", cluster.node(asked).ops_address()));
    tokio::task::spawn_blocking(move || command.output().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_stop_that_arrives_twice_parks_the_matches_also_if_the_node_stands_still_in_between() {
    let (mut cluster, id) = with_tape(TestCluster::builder(1), 0).await;
    for (first, second) in [(Signal::INT, Signal::INT), (Signal::TERM, Signal::INT)] {
        let (pid, mut database) = (cluster.node(0).pid(), SqlConnection::open(cluster.store_url()).await);
        database.run(LOCK).await;
        send(pid, first);
        logs(&cluster, 0, "stopping").await;
        cluster.node_mut(0).stop();
        send(pid, second);
        if first != second {
            tokio::time::sleep(Duration::from_millis(1_200)).await;
        }
        cluster.node_mut(0).cont();
        logs(&cluster, 0, SAME_STOP).await;
        database.run("commit").await;
        exits(&mut cluster, 0, 0).await;
        assert_eq!(database.number("select count(*) from parked").await, 1);
        cluster.restart(0).await;
        seated(&cluster, 0, &id).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_signal_ends_the_node_and_its_exit_code_says_whether_matches_are_lost() {
    for (parked_for, code) in [("1h", LOST), ("0s", 0)] {
        let builder = TestCluster::builder(2).without_backups().set("drain.deadline", "30m");
        let (mut cluster, id) = with_tape(builder.set("matches.parked_for", parked_for), 1).await;
        // The drain waits for this player, and cannot move the match.
        let _ana = seated(&cluster, 1, &id).await;
        let command = drain(&cluster, 0, &["node-2"]);
        eventually("it drains", async || {
            cluster.ops(0).members("draining").await == ["node-2"]
        })
        .await;
        insist(&mut cluster, 1).await;
        let line = exits(&mut cluster, 1, code).await;
        assert_eq!(
            line.contains(&id) && line.contains("second signal"),
            code == LOST,
            "{line}"
        );
        cluster.restart(1).await;
        let counted = "rookery_match_parkings_total{outcome=\"not_parked\"}";
        metric_becomes(&cluster, 1, counted, f64::from(code == LOST)).await;
        let done = command.await.unwrap();
        assert_eq!(done.status.code(), Some(1), "{done:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_signal_loses_no_match_that_has_a_backup() {
    let mut cluster = TestCluster::start(2).await;
    let mut guest = tape("1.0.0");
    guest.durability = 1;
    cluster.ops(0).publish(&guest.component()).await;
    let id = create_on(&cluster, "tape", 1).await;
    pair(&cluster, 0, &id).await;
    let mut database = SqlConnection::open(cluster.store_url()).await;
    database.run(LOCK).await;
    insist(&mut cluster, 1).await;
    database.run("commit").await;
    exits(&mut cluster, 1, 0).await;
    assert_eq!(cluster.node(1).log_lines("a second signal").len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_reports_the_losses_of_a_drain_through_another_node_and_through_the_node_itself() {
    let (mut cluster, id) = with_tape(TestCluster::builder(2).without_backups(), 1).await;
    let last = create_on(&cluster, "tape", 0).await;
    SqlConnection::open(cluster.store_url()).await.run(REFUSE_PARKING).await;

    let done = drain(&cluster, 0, &["node-2", "--deadline", "4s"]).await.unwrap();
    assert_eq!(done.status.code(), Some(LOST), "{done:?}");
    assert!(String::from_utf8_lossy(&done.stderr).contains(&format!("1 not parked: {id}")));
    assert!(exits(&mut cluster, 1, LOST).await.contains(&id));

    let done = drain(&cluster, 0, &["--deadline", "4s", "--json"]).await.unwrap();
    let answer: Value = serde_json::from_slice(&done.stdout).unwrap();
    assert_eq!((done.status.code(), &answer["drained"]), (Some(LOST), &json!(false)));
    assert!(answer["lost"].as_str().unwrap().contains(&last), "{answer}");
    exits(&mut cluster, 0, LOST).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signal_during_a_long_drain_parks_in_the_time_of_a_signal() {
    let builder = TestCluster::builder(2).without_backups().set("drain.deadline", "2s");
    let (mut cluster, id) = with_tape(builder, 1).await;
    let _ana = seated(&cluster, 1, &id).await;
    let long = json!({"deadline_ms": 600_000});
    assert_eq!(cluster.ops(1).post("/v1/nodes/*/drain", long).await.0, 200);
    cluster.node_mut(1).terminate();
    exits(&mut cluster, 1, 0).await;
    seated(&cluster, 0, &id).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_stop_without_the_database_names_what_it_loses_and_not_what_is_saved() {
    let builder = TestCluster::builder(1).postgres().set("drain.deadline", "2s");
    let (mut cluster, unparked) = with_tape(builder, 0).await;
    cluster.ops(0).publish(ledger()).await;
    let mut quiet = tape("2.0.0");
    quiet.durability = 2;
    cluster.ops(0).publish(&quiet.component()).await;
    let saved = create_on(&cluster, "tape", 0).await;
    let changed = create_on(&cluster, "ledger", 0).await;
    let ana = seated(&cluster, 0, &changed).await;
    let mut database = SqlConnection::open(cluster.store_url()).await;
    eventually("both are saved", async || {
        database.number("select count(distinct match_id) from journals").await == 2
    })
    .await;
    let outage = cluster.take_store().await;
    ana.send(&changed, 1, json!({"add": 1})).await;
    ana.push_where("the sum", |push| push["data"]["sum"] == 1).await;
    send(cluster.node(0).pid(), Signal::TERM);
    logs(&cluster, 0, "rookery: the stop has lost").await;
    outage.end().await;
    let line = exits(&mut cluster, 0, LOST).await;
    assert!(
        line.contains("the database did not answer") && !line.contains(&saved),
        "{line}"
    );
    assert!(
        line.ends_with(&format!(
            "1 not parked: {unparked}; 1 back at an earlier save: {changed}"
        )),
        "{line}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_save_that_fails_is_repeated_long_before_the_next_interval() {
    let cluster = TestCluster::builder(1).set("matches.store_every", "30m").start().await;
    cluster.ops(0).publish(ledger()).await;
    let mut database = SqlConnection::open(cluster.store_url()).await;
    database.run(&REFUSE_PARKING.replace("parked", "journals")).await;
    let id = create_on(&cluster, "ledger", 0).await;
    let ana = seated(&cluster, 0, &id).await;
    ana.send(&id, 1, json!({"put": "sum"})).await;
    logs(&cluster, 0, "matches are not saved").await;
    database.run("drop trigger no_room").await;
    eventually("it is saved", async || {
        database.number("select count(*) from journals").await == 1
    })
    .await;
}
