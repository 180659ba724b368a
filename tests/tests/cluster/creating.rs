//! Tests match creations that get no answer. The match's row must not stay live for long if no node runs the match.

use std::time::Duration;

use rookery_tests::harness::{Encoding, TestCluster, eventually};
use serde_json::json;
use sqlx::Connection;

/// The creators time out one after the other while their batched writes wait for the locked SQLite file. The writes then go through.
#[tokio::test(flavor = "multi_thread")]
async fn rows_that_are_written_after_their_creators_gave_up_end_or_get_their_matches() {
    let cluster = TestCluster::start(1).await;
    cluster.publish("echo").await;
    let mut players = Vec::new();
    for _ in 0..8 {
        players.push(cluster.node(0).guest(Encoding::Json).await);
    }
    let ana = &players[0];
    let before = ana.create("echo").await;
    ana.join(&before).await.unwrap();

    let outage = cluster.take_store().await;
    let asking = players.iter().zip(0..).map(async |(player, number)| {
        tokio::time::sleep(Duration::from_millis(100) * number).await;
        player.create_with(json!({"module": "echo"})).await
    });
    for answer in futures_util::future::join_all(asking).await {
        assert_eq!(answer.unwrap_err().code, "unavailable");
    }
    outage.end().await;

    // Behind all earlier writes.
    let after = ana.create("echo").await;
    ana.join(&after).await.unwrap();
    eventually("the live rows are those of the matches that run", async || {
        let mut database = sqlx::SqliteConnection::connect(cluster.store_url()).await.unwrap();
        let live = sqlx::query_scalar::<_, i64>("select count(*) from matches where ended_at is null");
        let live = live.fetch_one(&mut database).await.unwrap();
        let ops = cluster.ops(0);
        ops.metric(r#"rookery_matches{module="echo",role="owner"}"#).await == Some(live as f64)
    })
    .await;
}
