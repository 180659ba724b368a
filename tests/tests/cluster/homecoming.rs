//! Matches that have had to leave their region return to it.

use rookery_tests::harness::placed::{command, move_to, output, pair, seated};
use rookery_tests::harness::{Encoding, PATIENCE, TestCluster, eventually, mirror};
use serde_json::json;

const EU: usize = 0;
const US: usize = 1;

async fn two_regions(rebalances: bool) -> TestCluster {
    let cluster = TestCluster::builder(2)
        .set("cluster.rebalance", rebalances)
        .set_on(EU, "node.region", "eu")
        .set_on(US, "node.region", "us")
        .start()
        .await;
    cluster.ops(EU).publish(mirror()).await;
    cluster
}

async fn run_on(cluster: &TestCluster, ids: &[&str], node: usize) {
    for id in ids {
        eventually("the match runs on its node", async || {
            let view = cluster.ops(EU).match_view(id).await;
            view["owner"] == cluster.node(node).name() && view["state_hash"].is_string()
        })
        .await;
    }
}

/// A match that was created in this node's region, with these fields.
async fn created_in(cluster: &TestCluster, node: usize, fields: serde_json::Value) -> String {
    let creator = cluster.node(node).guest(Encoding::Json).await;
    let id = creator.create_with(fields).await.unwrap();
    move_to(cluster, &id, node).await;
    id
}

#[tokio::test(flavor = "multi_thread")]
async fn rebalancing_brings_matches_back_that_have_resumed_in_another_region() {
    let mut cluster = two_regions(false).await;
    let plain = created_in(&cluster, US, json!({"module": "mirror"})).await;
    let locked = created_in(&cluster, US, json!({"module": "mirror", "password": "sesame"})).await;
    let placed = created_in(&cluster, US, json!({"module": "mirror"})).await;
    let local = created_in(&cluster, EU, json!({"module": "mirror"})).await;
    for node in [US, EU] {
        cluster.node_mut(node).terminate();
        assert!(cluster.node_mut(node).exited(PATIENCE).await.success());
    }

    // Nobody waits for the far node.
    cluster.restart(EU).await;
    run_on(&cluster, &[&plain, &locked, &placed, &local], EU).await;
    let player = seated(&cluster, EU, &plain).await;
    let said = command(&cluster, EU, "rebalance").await;
    assert!(said.contains("3 matches stay outside their regions"), "{said}");

    cluster.restart(US).await;
    cluster.settled().await;
    move_to(&cluster, &placed, US).await;
    move_to(&cluster, &placed, EU).await;
    let said = command(&cluster, EU, "rebalance").await;
    assert!(said.contains("2 matches and") && !said.contains("outside"), "{said}");
    run_on(&cluster, &[&plain, &locked], US).await;
    run_on(&cluster, &[&placed, &local], EU).await;
    player.send(&plain, 1, json!("home")).await;
    output(&player, &plain, |data| data.to_string().contains("home")).await;
    let stranger = cluster.node(US).guest(Encoding::Json).await;
    assert_eq!(stranger.join(&locked).await.unwrap_err().code, "match.refused");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_that_was_taken_over_in_another_region_returns_by_itself() {
    let mut cluster = two_regions(true).await;
    let id = created_in(&cluster, US, json!({"module": "mirror"})).await;
    let _player = seated(&cluster, EU, &id).await;
    assert_eq!(pair(&cluster, EU, &id).await, (US, EU));
    cluster.node_mut(US).kill();
    run_on(&cluster, &[&id], EU).await;
    cluster.restart(US).await;
    run_on(&cluster, &[&id], US).await;
}
