//! Measures a function that reads and commits beside `storage.put`, for `scripts/bench calls`. It starts one node of `ROOKERY_BIN`, and
//! prints one line of JSON.
//!
//! ```text
//! calls sqlite|postgres SECONDS    PostgreSQL is the private server of `ROOKERY_TEST_POSTGRES`
//! ```

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use futures_util::future::join_all;
use rookery_tests::harness::{BANK, Client, Encoding, TestCluster, publish_script};
use serde_json::json;

/// Players who each have one request under way.
const PLAYERS: usize = 64;

const LONE_REQUESTS: usize = 1_000;

/// The two kinds take so many turns, because the machine's speed drifts.
const TURNS: u32 = 5;

#[derive(Debug, Clone, Copy)]
enum Kind {
    Put,
    Call,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (builder, seconds) = match &arguments[..] {
        [database, seconds] if database == "sqlite" => (TestCluster::builder(1), seconds),
        [database, seconds] if database == "postgres" => (TestCluster::builder(1).postgres(), seconds),
        _ => bail!("usage: calls sqlite|postgres SECONDS"),
    };
    let turn = Duration::from_secs(seconds.parse().context("SECONDS")?) / TURNS;
    let unlimited = "1000000/s burst 1000000";
    let builder = builder
        .set("limits.control", unlimited)
        .set("limits.accounts", unlimited);
    let cluster = builder.start().await;
    publish_script(&cluster, BANK).await;
    let players = join_all((0..PLAYERS).map(|_| cluster.node(0).guest(Encoding::Json))).await;
    let players: Vec<Arc<Client>> = players.into_iter().map(Arc::new).collect();
    crowd(&players, Kind::Call, turn).await;

    let mut times = [Vec::new(), Vec::new()];
    for _ in 0..LONE_REQUESTS {
        for kind in [Kind::Put, Kind::Call] {
            let began = Instant::now();
            request(&players[0], kind).await;
            times[kind as usize].push(began.elapsed());
        }
    }
    let [put_ms, call_ms] = times.map(|mut times| {
        times.sort_unstable();
        times[LONE_REQUESTS / 2].as_secs_f64() * 1e3
    });
    let mut rates = [0.0, 0.0];
    for _ in 0..TURNS {
        for kind in [Kind::Put, Kind::Call] {
            rates[kind as usize] += crowd(&players, kind, turn).await / f64::from(TURNS);
        }
    }
    let [puts_per_s, calls_per_s] = rates;
    let figures = json!({
        "put_ms": put_ms, "call_ms": call_ms, "time_ratio": call_ms / put_ms,
        "puts_per_s": puts_per_s, "calls_per_s": calls_per_s, "rate_ratio": calls_per_s / puts_per_s,
    });
    println!("{figures}");
    Ok(())
}

/// A call has a key, as those of the client libraries have.
async fn request(player: &Client, kind: Kind) {
    let drawn = format!("{:032x}", rand::random::<u128>());
    let (name, fields) = match kind {
        Kind::Put => (
            "storage.put",
            json!({"collection": "bag", "key": "gems", "value": drawn}),
        ),
        Kind::Call => (
            "function.call",
            json!({"module": "bank", "function": "work", "key": drawn, "fresh": true}),
        ),
    };
    player.ask(name, fields).await.expect("every request succeeds");
}

/// Has all players make requests for this long, and returns how many are answered a second.
async fn crowd(players: &[Arc<Client>], kind: Kind, length: Duration) -> f64 {
    let began = Instant::now();
    let asking = players.iter().cloned().map(|player| {
        tokio::spawn(async move {
            let mut answered = 0.0;
            while began.elapsed() < length {
                request(&player, kind).await;
                answered += 1.0;
            }
            answered
        })
    });
    let answered = join_all(asking).await.into_iter();
    let answered: f64 = answered.map(|count| count.expect("every request succeeds")).sum();
    answered / began.elapsed().as_secs_f64()
}
