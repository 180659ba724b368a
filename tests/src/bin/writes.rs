//! Measures the writes of matches to PostgreSQL, for `scripts/bench writes`. It starts one node of `ROOKERY_BIN` with a database of its
//! own on the private server of `ROOKERY_TEST_POSTGRES`, and prints one line of JSON.
//!
//! ```text
//! writes rate SECONDS    20 matches behind a proxy that delays each direction by 2 ms; before that, lone writes of one
//! writes zone WRITES     one zone makes so many writes and half as many again, while the database's size is watched
//! ```

use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::future::join_all;
use rookery_tests::harness::{Builder, Client, Encoding, TestCluster, ledger, until};
use serde_json::{Value, json};
use sqlx::{Connection, PgConnection};
use tokio::time::Instant;

const DELAY: Duration = Duration::from_millis(2);
const MATCHES: usize = 20;

/// The writes that each of these matches has without an answer, and that the zone has.
const OPEN: u64 = 64;
const ZONE_OPEN: u64 = 128;

/// The values that each match writes in turn.
const KEYS: u64 = 100;

const LONE_WRITES: usize = 50;

/// The database is measured after every so many writes: a minute's worth at 100 a second.
const MEASURED_EVERY: u64 = 6_000;

/// The zone's pace, in writes a second. What the database remembers is some seconds' worth, so its size depends on the pace.
const ZONE_PACE: u64 = 2_000;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let figures = match &arguments[..] {
        [mode, seconds] if mode == "rate" => rate(Duration::from_secs(seconds.parse().context("SECONDS")?)).await,
        [mode, writes] if mode == "zone" => zone(writes.parse().context("WRITES")?).await?,
        _ => bail!("usage: writes rate SECONDS | writes zone WRITES"),
    };
    println!("{figures}");
    Ok(())
}

fn builder() -> Builder {
    let builder = TestCluster::builder(1).postgres();
    let unlimited = "1000000/s burst 1000000";
    builder
        .set("limits.inputs", unlimited)
        .set("limits.accounts", unlimited)
}

/// A player who has a ledger write.
struct Writer {
    player: Client,
    game_match: String,
    sent: u64,
    answered: u64,
}

impl Writer {
    async fn join(player: Client, target: &str) -> Self {
        let joined = until("the match takes players", async || player.join(target).await.ok()).await;
        let game_match = joined["match"].as_str().expect("a match has an id").to_owned();
        Self {
            player,
            game_match,
            sent: 0,
            answered: 0,
        }
    }

    /// Sends until `open` writes have no answer, and waits for the next answer.
    async fn write(&mut self, open: u64) {
        while self.sent < self.answered + open {
            self.sent += 1;
            let key = format!("{}/{}", self.game_match, self.sent % KEYS);
            self.player.send(&self.game_match, self.sent, json!({"put": key})).await;
        }
        let answer = self
            .player
            .push_where("an answer", |push| push["data"]["put"].is_number());
        assert_eq!(answer.await["data"]["ok"], true, "a write has failed");
        self.answered += 1;
    }
}

async fn rate(length: Duration) -> Value {
    let mut cluster = builder().start().await;
    cluster.ops(0).publish(ledger()).await;
    let mut writers = Vec::new();
    cluster.restart_behind_proxy(0, DELAY).await;
    for _ in 0..MATCHES {
        let player = cluster.node(0).guest(Encoding::Json).await;
        let game_match = player.create("ledger").await;
        writers.push(Writer::join(player, &game_match).await);
    }
    let mut lone = Vec::new();
    for _ in 0..LONE_WRITES {
        let began = Instant::now();
        writers[0].write(1).await;
        lone.push(began.elapsed());
    }
    lone.sort_unstable();

    let until = Instant::now() + length;
    let writing = writers.into_iter().map(|mut writer| {
        tokio::spawn(async move {
            let before = writer.answered;
            while tokio::time::timeout_at(until, writer.write(OPEN)).await.is_ok() && Instant::now() < until {}
            writer.answered - before
        })
    });
    let written = join_all(writing).await.into_iter();
    let written: u64 = written.map(|written| written.expect("all writes succeed")).sum();
    json!({
        "writes_per_s": written as f64 / length.as_secs_f64(),
        "lone_p50_ms": lone[LONE_WRITES / 2].as_secs_f64() * 1e3,
    })
}

async fn zone(writes: u64) -> anyhow::Result<Value> {
    let cluster = builder().set("worlds.w.zones.a", "ledger").start().await;
    cluster.ops(0).publish(ledger()).await;
    let mut database = PgConnection::connect(cluster.store_url()).await?;
    let mut writer = Writer::join(cluster.node(0).guest(Encoding::Json).await, "w/a").await;
    // The most rows and bytes during each half of `writes`.
    let mut most = [(0_i64, 0_i64); 3];
    for (rows_max, bytes_max) in &mut most {
        for _ in 0..(writes / 2).div_ceil(MEASURED_EVERY) {
            let began = Instant::now();
            for written in 0..MEASURED_EVERY {
                let due = began + Duration::from_millis(written * 1_000 / ZONE_PACE);
                if Instant::now() < due {
                    tokio::time::sleep_until(due).await;
                }
                writer.write(ZONE_OPEN).await;
            }
            let size = "select count(*), pg_database_size(current_database()) from applied_effects";
            let (rows, bytes): (i64, i64) = sqlx::query_as(size).fetch_one(&mut database).await?;
            (*rows_max, *bytes_max) = (rows.max(*rows_max), bytes.max(*bytes_max));
            // Autovacuum comes once a minute, which here is no minute's worth of writes.
            sqlx::raw_sql("vacuum applied_effects, storage, saves")
                .execute(&mut database)
                .await?;
        }
    }
    let mib = |bytes: i64| bytes as f64 / f64::from(1 << 20);
    let (until_then, afterwards) = (most[0].1.max(most[1].1), most[2].1);
    Ok(json!({
        "rows_max": most.iter().map(|(rows, _)| rows).max(),
        "mib": mib(until_then),
        "grown_mib": mib((afterwards - until_then).max(0)),
    }))
}
