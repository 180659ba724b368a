//! Tests nodes near their limits of memory and mappings. No valid replica of a match may be dropped, and one node's death must not bring
//! down others.

use std::time::Duration;

use rookery_tests::harness::{Encoding, NodeProcess, TestCluster, eventually, ledger, mirror};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use serde_json::{Value, json};

use rookery_tests::harness::placed::{command, create_on, metric_becomes, output, pair, seated};

fn status_bytes(node: &NodeProcess, field: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.pid())).unwrap();
    let kib = status.lines().find_map(|line| line.strip_prefix(field)).unwrap();
    kib.trim().trim_end_matches(" kB").parse::<u64>().unwrap() << 10
}

/// Limits a node's address space to less than one more match needs, or lifts the limit if `has_room`.
fn set_room(node: &NodeProcess, has_room: bool) {
    let current = (!has_room).then(|| status_bytes(node, "VmSize:") + (3 << 30));
    prlimit(
        Pid::from_raw(node.pid() as i32),
        Resource::As,
        Rlimit { current, maximum: None },
    )
    .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_that_cannot_be_started_is_handed_to_a_node_with_room() {
    let mut cluster = TestCluster::start(3).await;
    cluster.ops(0).publish(mirror()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let id = ana.create("mirror").await;
    let (owner, backup) = pair(&cluster, 0, &id).await;
    let third = 3 - owner - backup;
    let ana = seated(&cluster, third, &id).await;
    for n in 1..=3 {
        ana.send(&id, n, json!(n)).await;
        output(&ana, &id, Value::is_number).await;
    }
    set_room(cluster.node(backup), false);
    cluster.node_mut(owner).kill();
    ana.send(&id, 4, json!("count")).await;
    assert_eq!(output(&ana, &id, Value::is_number).await, 3);
    assert_eq!(
        cluster.ops(third).match_view(&id).await["owner"],
        cluster.node(third).name()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_that_waits_for_long_is_not_taken_for_a_missing_match() {
    let mut cluster = TestCluster::builder(2).set("matches.store_every", "1h").start().await;
    cluster.ops(0).publish(ledger()).await;
    let id = cluster.node(0).guest(Encoding::Json).await.create("ledger").await;
    let (owner, backup) = pair(&cluster, 0, &id).await;
    let ana = seated(&cluster, backup, &id).await;
    ana.send(&id, 1, json!({"add": 5})).await;
    output(&ana, &id, |data| data["sum"] == 5).await;
    set_room(cluster.node(backup), false);
    cluster.node_mut(owner).kill();
    // The take-over, and more than two comparisons of the node's matches with their rows.
    tokio::time::sleep(Duration::from_secs(16)).await;
    // The node tries to start the copy about once a second, and does not count it meanwhile.
    eventually("the operator is told that it waits", async || {
        let status = command(&cluster, backup, "status").await;
        status.contains("1 matches that it took over wait for room")
    })
    .await;
    set_room(cluster.node(backup), true);
    ana.send(&id, 2, json!({"add": 1})).await;
    assert_eq!(output(&ana, &id, |data| data["sum"].is_number()).await["sum"], 6);
    metric_becomes(&cluster, backup, "rookery_matches_awaiting_room", 0.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_take_no_more_matches_than_their_memory_holds_when_one_of_them_dies() {
    const LIMIT: u64 = 160 << 20;
    let mut cluster = TestCluster::builder(3).set("limits.memory", "160MiB").start().await;
    cluster.ops(0).publish(mirror()).await;
    let (ana, mut ids) = (cluster.node(0).guest(Encoding::Json).await, Vec::new());
    // Each match grows to 4 MiB that do not compress.
    while let Ok(id) = ana.create_with(json!({"module": "mirror"})).await {
        ana.join(&id).await.unwrap();
        for n in 1..=16 {
            ana.send(&id, n, json!("grow")).await;
        }
        ana.send(&id, 17, json!("count")).await;
        output(&ana, &id, Value::is_number).await;
        ids.push(id);
        assert!(ids.len() < 60, "these would take all memory of the three");
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
    println!("{} matches", ids.len());
    assert!(ids.len() > 5);
    let warns = async || {
        command(&cluster, 0, "status")
            .await
            .contains("would not survive its death, the other nodes lack memory")
    };
    eventually("the operator is warned", warns).await;
    cluster.node_mut(2).kill();
    eventually("the node is dead", async || {
        cluster.ops(0).members("dead").await.len() == 1
    })
    .await;
    for _ in 0..50 {
        for node in &cluster.nodes()[..2] {
            let used = status_bytes(node, "RssAnon:");
            assert!(used < LIMIT, "{} uses {} MiB", node.name(), used >> 20);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    // The last matches can come when no other node has the memory for a copy. They may lose their last inputs.
    let mut kept = Vec::new();
    for id in &ids {
        let view = cluster.ops(0).match_view(id).await;
        if view["owner"] != cluster.node(2).name() || !view["backup"].is_null() {
            kept.push(id);
        }
    }
    let without_backup = ids.len() - kept.len();
    assert!(without_backup * 5 < ids.len(), "{without_backup} had no backup");
    cluster.restart(2).await;
    for id in kept {
        ana.send(id, 18, json!("count")).await;
        let is_count = |push: &Value| push["match"] == *id && push["data"].is_number();
        assert_eq!(ana.push_where("the count", is_count).await["data"], 17);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_matches_behave_has_no_thread_that_a_busy_host_would_starve() {
    let cluster = TestCluster::start(1).await;
    cluster.publish("echo").await;
    create_on(&cluster, "echo", 0).await;
    let threads = std::fs::read_dir(format!("/proc/{}/task", cluster.node(0).pid())).unwrap();
    let names: Vec<String> = threads
        .filter_map(|thread| std::fs::read_to_string(thread.ok()?.path().join("comm")).ok())
        .collect();
    assert!(
        names.contains(&"matches-0\n".into()) && !names.contains(&"matches-slow\n".into()),
        "{names:?}"
    );
}
