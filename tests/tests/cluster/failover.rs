//! Tests a database that loses recent writes, or that runs twice. `scripts/chaos failover` does the same with real standbys.

use std::process::Command;

use rookery_tests::harness::placed::{command, create_on, metric_becomes, move_to, output, pair, seated};
use rookery_tests::harness::{
    Account, BANK, Ops, SqlConnection, TestCluster, eventually, ledger, publish_script, rookery_binary,
};
use serde_json::json;

const LOST: &str = "rookery_store_writes_lost_total";
const SPLIT: &str = "rookery_store_split";

fn choose(url: &str, options: &[&str]) {
    let done = Command::new(rookery_binary())
        .args(["store", "choose", "--store", url])
        .args(options)
        .output();
    assert!(done.as_ref().unwrap().status.success(), "{done:?}");
}

async fn signs_in(cluster: &TestCluster, node: usize) -> bool {
    let client = Ops::new(cluster.node(node).client_address());
    client.post("/v1/auth/guest", json!({})).await.0 == 200
}

async fn number(url: &str, sql: &str) -> i64 {
    SqlConnection::open(url).await.number(sql).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn after_lost_writes_matches_play_on_prizes_are_paid_once_and_the_span_is_named() {
    let cluster = TestCluster::builder(2).postgres().start().await;
    let url = cluster.store_url();
    cluster.ops(0).publish(ledger()).await;
    publish_script(&cluster, BANK).await;
    let win = async |gold: u32| {
        let id = create_on(&cluster, "bank", 1).await;
        let winner = seated(&cluster, 0, &id).await;
        winner
            .send(&id, 1, json!({"key": "prize", "gold": gold, "finish": true}))
            .await;
        let ended = format!("select count(*) from matches where id = '{id}' and status = 'ended'");
        eventually("its end is written", async || number(url, &ended).await == 1).await;
    };
    win(1).await;
    let moved = create_on(&cluster, "ledger", 0).await;
    let ana = seated(&cluster, 0, &moved).await;
    let behind = cluster.snapshot().await;
    let first_ms = number(url, "select now_ms from clock").await;
    move_to(&cluster, &moved, 1).await;
    let created = create_on(&cluster, "ledger", 0).await;
    ana.join(&created).await.unwrap();
    for id in [&moved, &created] {
        ana.send(id, 1, json!({"add": 5})).await;
        output(&ana, id, |data| data["sum"] == 5).await;
    }
    let last_ms = number(url, "select now_ms from clock").await;
    let idle = create_on(&cluster, "bank", 0).await;
    // An empty match would end after a minute, and be saved for that reason.
    ana.join(&idle).await.unwrap();
    tokio::time::sleep(std::time::Duration::from_millis(2_500)).await;
    let saves = format!("select count(distinct match_id) from journals where match_id = '{idle}'");
    eventually("it is saved", async || number(url, &saves).await == 1).await;
    win(10).await;
    Account::guest(cluster.node(1).client_address()).await;

    cluster.fail_over_to(behind).await;
    for node in 0..2 {
        metric_becomes(&cluster, node, LOST, 1.0).await;
    }
    for (id, next) in [(&moved, 0), (&created, 1)] {
        assert_eq!(pair(&cluster, 0, id).await, (1 - next, next));
        move_to(&cluster, id, next).await;
        ana.send(id, 2, json!({"add": 1})).await;
        assert_eq!(output(&ana, id, |data| data["sum"].as_u64() > Some(5)).await["sum"], 6);
    }
    let gold = "select sum(value)::bigint from counters";
    eventually("the lost prize is paid", async || number(url, gold).await > 1).await;
    assert_eq!(number(url, gold).await, 11);
    eventually("the idle match is saved again", async || number(url, &saves).await == 1).await;
    let recorded = "select count(*) from match_players join matches on id = match_id where status = 'ended'";
    assert_eq!(number(url, recorded).await, 2);

    let spans = cluster.ops(0).get("/v1/cluster").await.1["lost_writes"].take();
    let [span] = &spans.as_array().unwrap()[..] else {
        panic!("{spans}")
    };
    assert!(
        (first_ms - 60_000..=first_ms).contains(&span["from_ms"].as_i64().unwrap()),
        "{span}"
    );
    assert!(span["to_ms"].as_i64() >= Some(last_ms), "{span}");
    assert!(command(&cluster, 1, "status").await.contains("lost writes"));
    assert!(command(&cluster, 1, "audit").await.contains("store.writes_lost"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_match_outlives_its_row_and_its_owner_at_once() {
    let mut cluster = TestCluster::builder(2).postgres().short_timing().start().await;
    cluster.ops(0).publish(ledger()).await;
    let behind = cluster.snapshot().await;
    let id = create_on(&cluster, "ledger", 0).await;
    let ana = seated(&cluster, 1, &id).await;
    ana.send(&id, 1, json!({"add": 5})).await;
    output(&ana, &id, |data| data["sum"] == 5).await;
    // Until the backup has seen itself in the row.
    tokio::time::sleep(std::time::Duration::from_secs(8)).await;
    drop(cluster.take_store().await);
    cluster.node_mut(0).kill();
    cluster.fail_over_to(behind).await;
    ana.send(&id, 2, json!({"add": 1})).await;
    output(&ana, &id, |data| data["sum"] == 6).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_whole_copy_is_no_loss_and_of_two_copies_an_operator_chooses() {
    let cluster = TestCluster::builder(2).postgres().start().await;
    cluster.switch_over().await;
    for node in 0..2 {
        eventually("it writes", async || signs_in(&cluster, node).await).await;
        assert_eq!(cluster.ops(node).metric(LOST).await, Some(0.0));
    }

    let other = cluster.snapshot().await;
    // The copy has closed their connections, and a node without its database admits any newcomer.
    for node in 0..2 {
        eventually("it writes", async || signs_in(&cluster, node).await).await;
    }
    let mut third = cluster.newcomer("node-3");
    let mut third = third.set("store.url", other.url()).set("store.wait", "5m").spawn();
    let (status, why) = third.ready().await.ops().get_text("/readyz").await.unwrap();
    assert!(status == 503 && why.contains("use different databases"), "{why}");
    for node in 0..2 {
        assert!(signs_in(&cluster, node).await);
    }

    // It is admitted if it had registered before the copy was made.
    let generation = number(other.url(), "select generation from nodes where name = 'node-3'").await;
    let register = format!("insert into nodes values ('node-3', {generation}, '', '', '', 0, 0)");
    SqlConnection::open(cluster.store_url()).await.run(&register).await;
    for node in 0..2 {
        metric_becomes(&cluster, node, SPLIT, 1.0).await;
        assert!(!signs_in(&cluster, node).await);
    }
    assert!(command(&cluster, 0, "status").await.contains("rookery store choose"));
    choose(cluster.store_url(), &[]);
    for node in 0..2 {
        eventually("it writes again", async || signs_in(&cluster, node).await).await;
    }
    let has_left = async || !third.log_lines("another one has replaced").is_empty();
    eventually("the third node writes no more", has_left).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn nodes_start_again_from_a_database_that_was_restored_on_purpose() {
    let cluster = TestCluster::builder(2).postgres().start().await;
    cluster.ops(0).publish(ledger()).await;
    let id = create_on(&cluster, "ledger", 0).await;
    let ana = seated(&cluster, 0, &id).await;
    ana.send(&id, 1, json!({"add": 5})).await;
    tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    let restored = cluster.snapshot().await;
    move_to(&cluster, &id, 1).await;
    ana.send(&id, 2, json!({"add": 100})).await;
    output(&ana, &id, |data| data["sum"] == 105).await;
    choose(restored.url(), &["--restored"]);
    cluster.fail_over_to(restored).await;

    for node in cluster.nodes() {
        eventually("the node has started again", async || {
            node.said().matches("rookery ready").count() == 2
        })
        .await;
        assert_eq!(node.ops().metric(LOST).await, Some(0.0));
    }
    let runs = async || cluster.ops(0).match_view(&id).await["state_hash"].is_string();
    eventually("the owner that the row names runs the match", runs).await;
    let ben = seated(&cluster, 1, &id).await;
    ben.send(&id, 1, json!({"add": 1})).await;
    assert_eq!(output(&ben, &id, |data| data["sum"].is_number()).await["sum"], 6);
}
