//! Stops and restarts all nodes while they serve 500 matches and 2,000 players, for `scripts/bench restart`. Its argument is the number of
//! nodes, which run `ROOKERY_BIN` on SQLite. It prints one line of JSON, and fails if a match ends or an input is lost or doubled.

use std::time::{Duration, Instant};

use rookery_tests::harness::TestCluster;
use rookery_tests::harness::tables::{Size, Tables};
use serde_json::json;

/// How long all nodes stay stopped. It is longer than the default grace period, and than clients take to reach their longest reconnect
/// backoff.
const STOPPED_FOR: Duration = Duration::from_secs(20);

#[tokio::main]
async fn main() {
    let nodes = std::env::args().nth(1).and_then(|nodes| nodes.parse().ok());
    let builder = TestCluster::builder(nodes.expect("usage: restart NODES"));
    let (mut tables, mut figures) = (Tables::start(builder, Size::FULL).await, json!({}));
    for cache in ["warm", "cold"] {
        figures[format!("{cache}_stop_s")] = tables.stop().await.as_secs_f64().into();
        if cache == "cold" {
            tables.forget_compiled_code();
        }
        tokio::time::sleep(STOPPED_FOR).await;
        let began = Instant::now();
        tables.start_again().await;
        figures[format!("{cache}_ready_s")] = began.elapsed().as_secs_f64().into();
        tables.all_see_a_move(began).await;
        figures[format!("{cache}_play_s")] = began.elapsed().as_secs_f64().into();
        tables.all_play().await;
    }
    println!("{figures}");
}
