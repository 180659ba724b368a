//! Tests that matches, backups and sessions are rebalanced across nodes automatically during play.

use std::time::{Duration, Instant};

use rookery_tests::harness::{TestCluster, until_within};

use super::crowd::{Crowd, Resets, three_nodes};
use super::report::{self, size};

/// Returns each node's value of the metric `sample`, if all values are within 30 % of an even share of `total`.
async fn even(cluster: &TestCluster, sample: &str, total: usize) -> Option<Vec<f64>> {
    let (share, mut counts) = (total as f64 / 3.0, Vec::new());
    for node in cluster.nodes() {
        counts.push(node.ops().metric(sample).await?);
    }
    counts
        .iter()
        .all(|count| (count - share).abs() <= share * 0.3)
        .then_some(counts)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn after_a_rolling_restart_each_node_has_its_share_again() {
    let mut cluster = three_nodes().postgres().start().await;
    let tables = size(9, 30);
    let mut crowd = Crowd::seat(&cluster, tables, 0, Resets::Never).await;
    for node in 0..3 {
        cluster.node_mut(node).terminate();
        assert!(cluster.node_mut(node).exited(Duration::from_secs(40)).await.success());
        let (seed, empty) = (
            cluster.node((node + 1) % 3).peer_address(),
            cluster.dir().join(format!("empty-{node}")),
        );
        cluster
            .node_mut(node)
            .next_life()
            .set("cluster.seeds", seed)
            .set("node.data_dir", empty.display());
        cluster.restart(node).await;
        crowd.recovered(&cluster).await;
    }
    let restarted = Instant::now();
    let (matches, sessions) = until_within(Duration::from_secs(60), "the nodes are even", async || {
        tokio::time::sleep(Duration::from_millis(500)).await;
        let matches = even(&cluster, r#"rookery_matches{module="mirror",role="owner"}"#, tables).await?;
        Some((matches, even(&cluster, "rookery_sessions", tables * 10).await?))
    })
    .await;
    report::times("even after a rolling restart", vec![restarted.elapsed()], 100, 60_000);
    let done = format!(
        "a rolling restart onto empty directories; then the nodes have {matches:.0?} matches and {sessions:.0?} sessions"
    );
    crowd.finish("rebalancing", &done).await;
}
