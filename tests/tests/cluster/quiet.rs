//! Tests that an idle node puts little load on the database, and still misses no change.

use std::time::{Duration, Instant};

use rookery_test_proxy::{Proxy, Speed, Trouble};
use rookery_tests::harness::placed::{create_on, metric_becomes};
use rookery_tests::harness::{Database, Encoding, TestCluster, eventually, ledger};
use serde_json::json;

/// The length of the measurement: two rounds of the work that nodes do every 5 s.
const WINDOW: Duration = Duration::from_secs(10);

async fn rolls_read(cluster: &TestCluster) -> f64 {
    let mut sum = 0.0;
    for node in cluster.nodes() {
        let sample = "rookery_store_seconds_count{operation=\"list_nodes\"}";
        sum += node.ops().metric(sample).await.unwrap();
    }
    sum
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn idle_nodes_make_four_statements_a_second_at_most_and_notice_one_that_is_heard_and_cannot_renew() {
    let (database, mut proxies) = (Database::empty().await, Vec::new());
    let mut builder = TestCluster::builder(3).without_backups();
    for node in 0..3 {
        proxies.push(Proxy::to(database.url(), Speed::default()).await);
        builder = builder.set_on(node, "store.url", proxies[node].url());
    }
    for queue in ["a", "b", "c"] {
        builder = builder.set(&format!("queues.{queue}.module"), "duel");
    }
    let cluster = builder.start().await;
    cluster.publish("duel").await;
    cluster.ops(0).publish(ledger()).await;

    // Nodes watch the store closely when they have just met, and when a busy machine makes one late. So any window may show it.
    let mut counts = Vec::new();
    loop {
        let rolls = rolls_read(&cluster).await;
        counts.push((
            Instant::now(),
            rolls,
            proxies.iter().map(Proxy::statements).collect::<Vec<_>>(),
        ));
        let (now, _, latest) = &counts[counts.len() - 1];
        if let Some((then, rolls_then, earlier)) = counts.iter().rfind(|(at, ..)| *now - *at >= WINDOW) {
            let seconds = (*now - *then).as_secs_f64();
            let rates: Vec<f64> = (0..3)
                .map(|node| (latest[node] - earlier[node]) as f64 / seconds)
                .collect();
            // All nodes together read the roll once for each renewal, so the rows that one reads do not grow with the cluster.
            let rolls = (rolls - rolls_then) / seconds;
            if rates.iter().all(|rate| (0.5..=4.0).contains(rate)) && rolls <= 0.5 {
                break println!("statements a second: {rates:.2?}");
            }
            assert!(
                *now - counts[0].0 < 9 * WINDOW,
                "{rates:.2?}, {rolls:.2} readings of the roll"
            );
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }

    // Queues that rest wake up.
    let mut players = Vec::new();
    for node in 1..3 {
        let player = cluster.node(node).guest(Encoding::Json).await;
        player.ask("queue.join", json!({"queue": "b"})).await.unwrap();
        players.push(player);
    }
    players[0].push_of("queue.matched").await;

    // Gossip shows nothing of this.
    let stored = create_on(&cluster, "ledger", 2).await;
    proxies[2].set(Some(Trouble::Silent));
    eventually("another node has the match", async || {
        let taken = async |node| cluster.ops(node).metric("rookery_matches_taken_over_total").await;
        taken(0).await > Some(0.0) || taken(1).await > Some(0.0)
    })
    .await;
    metric_becomes(&cluster, 2, "rookery_store_up", 0.0).await;
    assert_ne!(cluster.ops(0).match_view(&stored).await["owner"], "node-3");
}
