//! Tests matches with a backup, one case at a time: what operators see, and the edge cases. `tests/chaos` tests them under load.

use std::time::Duration;

use rookery_tests::harness::{Client, Encoding, TestCluster, eventually, ledger, mirror};
use serde_json::{Value, json};

use rookery_tests::harness::placed::{metric_becomes, pair};

/// Creates a match on a three-node cluster. Returns its id, the indexes of its owner, its backup and the third node, and a player on that
/// third node.
async fn played(cluster: &TestCluster, module: &str) -> (String, [usize; 3], Client) {
    let id = cluster.node(0).guest(Encoding::Json).await.create(module).await;
    let (owner, backup) = pair(cluster, 0, &id).await;
    let third = 3 - owner - backup;
    let ana = cluster.node(third).guest(Encoding::Json).await;
    ana.join(&id).await.unwrap();
    (id, [owner, backup, third], ana)
}

/// Waits for the next output that satisfies `fits`. Fails if a reset comes first.
async fn output(player: &Client, fits: impl Fn(&Value) -> bool) -> Value {
    let push = player
        .push_where("an output", |push| push["type"] == "match.reset" || fits(&push["data"]))
        .await;
    assert_eq!(push["type"], "match.data");
    push["data"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_backup_is_visible_until_there_is_one_and_a_copy_goes_with_its_match() {
    const COPIES: &str = r#"rookery_matches{module="mirror",role="backup"}"#;
    let mut cluster = TestCluster::start(1).await;
    cluster.ops(0).publish(mirror()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let id = ana.create("mirror").await;
    ana.join(&id).await.unwrap();
    metric_becomes(&cluster, 0, "rookery_matches_without_backup", 1.0).await;
    assert_eq!(
        cluster.ops(0).get("/v1/cluster").await.1["nodes"][0]["without_backup"],
        1
    );

    cluster.add("node-2").await;
    assert_eq!(pair(&cluster, 0, &id).await, (0, 1));
    metric_becomes(&cluster, 0, "rookery_matches_without_backup", 0.0).await;
    metric_becomes(&cluster, 1, COPIES, 1.0).await;

    cluster.node_mut(1).kill();
    ana.send(&id, 1, json!("count")).await;
    assert_eq!(output(&ana, Value::is_number).await, 0);
    metric_becomes(&cluster, 0, "rookery_matches_without_backup", 1.0).await;

    cluster.restart(1).await;
    metric_becomes(&cluster, 1, COPIES, 1.0).await;
    ana.send(&id, 2, json!("finish")).await;
    assert_eq!(ana.push_of("match.ended").await["result"], 1);
    metric_becomes(&cluster, 1, COPIES, 0.0).await;
    metric_becomes(&cluster, 0, "rookery_replication_lag_events", 0.0).await;
    assert_eq!(cluster.ops(1).match_view(&id).await["status"], "ended");
}

#[tokio::test(flavor = "multi_thread")]
async fn later_snapshots_carry_only_the_pages_that_changed_and_the_backup_continues_from_them() {
    // Of memory that does not compress. So many inputs of this size make two snapshots due.
    const NOISE_BYTES: usize = 128 << 10;
    const INPUTS: usize = 140;
    const INPUT_BYTES: usize = 12 << 10;
    let fill = format!(
        "(loop $words
           (global.set $noise (i64.add (i64.mul (global.get $noise) (i64.const 6364136223846793005)) (i64.const 1)))
           (i64.store offset=327680 (local.get $i) (global.get $noise))
           (br_if $words (i32.lt_u (local.tee $i (i32.add (local.get $i) (i32.const 8))) (i32.const {NOISE_BYTES}))))"
    );
    let mut guest = rookery_test_guest::tape("1.0.0").pages(8);
    guest = guest
        .with("(global $noise (mut i64) (i64.const 1))")
        .on("start", fill + "(call $ok)");
    // `replicated`
    guest.durability = 1;
    let builder = TestCluster::builder(3).set("limits.inputs", "100000/s burst 100000");
    let mut cluster = builder.start().await;
    cluster.ops(0).publish(&guest.component()).await;
    let (id, [owner, ..], ana) = played(&cluster, "tape").await;
    let (ops, mut n) = (cluster.ops(owner), 0);
    let mut play = async |inputs| {
        for _ in 0..inputs {
            n += 1;
            ana.send(&id, n, json!(["a".repeat(INPUT_BYTES)])).await;
            assert_eq!(output(&ana, Value::is_string).await, "[".repeat(n as usize));
        }
    };
    eventually("two snapshots are smaller than the match", async || {
        let before = ops.metric("rookery_replication_bytes_total").await.unwrap();
        play(INPUTS).await;
        let sent = ops.metric("rookery_replication_bytes_total").await.unwrap() - before;
        sent < (INPUTS * INPUT_BYTES + NOISE_BYTES) as f64
    })
    .await;
    cluster.node_mut(owner).kill();
    play(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_match_keeps_its_upgrade_its_timers_and_its_writes_through_two_deaths() {
    let mut cluster = TestCluster::start(3).await;
    cluster.ops(0).publish(ledger()).await;
    let (id, [owner, backup, third], ana) = played(&cluster, "ledger").await;
    // The same rules with a custom section more.
    let second = cluster
        .ops(owner)
        .publish(&[ledger(), &[0, 3, 1, b'v', 2]].concat())
        .await;
    let (status, answer) = cluster
        .ops(owner)
        .post(&format!("/v1/matches/{id}/upgrade"), json!({}))
        .await;
    assert_eq!(status, 200, "{answer}");
    for (round, dies) in [(0, owner), (1, backup)] {
        let backed_up = async || cluster.ops(dies).metric("rookery_matches_without_backup").await == Some(0.0);
        eventually("it has a backup", backed_up).await;
        ana.send(&id, 2 * round + 1, json!({"add": 5, "wait": 1_500})).await;
        assert_eq!(
            output(&ana, |data| data["sum"].is_number()).await["sum"],
            5 * (round + 1)
        );
        cluster.node_mut(dies).kill();
        output(&ana, |data| data["rang"].is_number()).await;
        ana.send(&id, 2 * round + 2, json!({"put": "key"})).await;
        assert_eq!(output(&ana, |data| data["put"].is_number()).await["ok"], true);
    }
    let view = cluster.ops(third).match_view(&id).await;
    assert_eq!(
        (&view["owner"], &view["digest"]),
        (&json!(cluster.node(third).name()), &json!(second))
    );
}

/// Waits until the database has the seat in the only match.
async fn saved(cluster: &TestCluster, owner: usize) {
    tokio::time::sleep(Duration::from_millis(2_500)).await;
    eventually("the seat is saved", async || {
        let saves = cluster
            .ops(owner)
            .metric(r#"rookery_match_saves_total{outcome="written"}"#)
            .await;
        saves > Some(0.0)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_that_loses_both_nodes_continues_from_its_save() {
    for (module, component) in [("ledger", ledger()), ("mirror", mirror())] {
        let mut cluster = TestCluster::start(3).await;
        cluster.ops(0).publish(component).await;
        let (_, [owner, backup, third], ana) = played(&cluster, module).await;
        saved(&cluster, owner).await;
        cluster.node_mut(owner).kill();
        cluster.node_mut(backup).kill();
        ana.push_of("match.waiting").await;
        for node in [owner, backup] {
            let path = format!("/v1/nodes/{}/forget", cluster.node(node).name());
            eventually("it is forgotten", async || {
                cluster.ops(third).post(&path, json!({})).await.0 == 200
            })
            .await;
        }
        ana.push_of("match.reset").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_that_loses_both_nodes_is_restored_when_the_pairs_lease_is_over_and_not_before() {
    let mut cluster = TestCluster::builder(3).short_timing().start().await;
    cluster.ops(0).publish(mirror()).await;
    let (_, [owner, backup, _], ana) = played(&cluster, "mirror").await;
    saved(&cluster, owner).await;
    cluster.node_mut(owner).kill();
    cluster.node_mut(backup).kill();
    let killed = tokio::time::Instant::now();
    ana.push_of("match.reset").await;
    // The lease lasts 20 s from its last renewal, which was a node's lease of 5 s ago at most.
    assert!(killed.elapsed() > Duration::from_secs(15), "{:?}", killed.elapsed());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_match_with_a_backup_plays_without_the_store_for_longer_than_a_lease() {
    let cluster = TestCluster::start(3).await;
    cluster.ops(0).publish(ledger()).await;
    let (id, _, ana) = played(&cluster, "ledger").await;
    let outage = cluster.take_store().await;
    for n in 1..=13 {
        ana.send(&id, n, json!({"add": 1})).await;
        assert_eq!(output(&ana, |data| data["sum"].is_number()).await["sum"], n);
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    outage.end().await;
    ana.send(&id, 14, json!({"finish": true})).await;
    assert_eq!(ana.push_of("match.ended").await["result"]["sum"], 13);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_memory_match_leaves_a_node_that_drains() {
    let mut cluster = TestCluster::start(2).await;
    cluster.publish("echo").await;
    let id = cluster.node(0).guest(Encoding::Json).await.create("echo").await;
    let owner = cluster.index_of(cluster.ops(0).match_view(&id).await["owner"].as_str().unwrap());
    let ana = cluster.node(1 - owner).guest(Encoding::Json).await;
    ana.join(&id).await.unwrap();
    cluster.node_mut(owner).terminate();
    let mut n = 0;
    eventually("the node has drained", async || {
        let has_exited = cluster.node_mut(owner).try_exited().is_some();
        n += 1;
        ana.send(&id, n, json!(n)).await;
        assert_eq!(output(&ana, Value::is_number).await, n);
        has_exited
    })
    .await;
    assert_eq!(cluster.ops(1 - owner).match_view(&id).await["backup"], Value::Null);
}
