//! Measures reads of a large leaderboard beside those of one with 1,000 scores, for `scripts/bench boards`. Each has a node of
//! `ROOKERY_BIN` and a database of its own, and a client asks the two in turn. It prints one line of JSON.
//!
//! ```text
//! boards sqlite SCORES
//! boards postgres SCORES    on the private server of ROOKERY_TEST_POSTGRES
//! ```

use std::process::{Command, Stdio};

use anyhow::{Context as _, bail, ensure};
use futures_util::StreamExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rookery_tests::harness::{Client, Encoding, TestCluster, rookery_binary};
use serde_json::{Map, Value, json};
use sqlx::{AssertSqlSafe, Connection, PgConnection, SqliteConnection};
use tokio::time::Instant;

const SCRIPT: &str = r#"export const manifest = { name: "ladder", cpuMs: 500 };
export const leaderboards = { skewed: {}, tied: {} };
export const functions = {
  fill(ctx, { board, scores }) { for (const [owner, score] of scores) ctx.commit.submit(board, owner, score); },
  async entry(ctx, { board, owner }) { return (await ctx.leaderboard(board).around(owner, { limit: 1 })).entries[0]; },
};"#;

const FEW: usize = 1_000;
const EXACT_MAX: i64 = 10_000;

/// The scores of one commit, and the players who commit at once.
const BATCH: usize = 500;
const WRITERS: usize = 4;

/// How often each read is timed.
const SAMPLES: usize = 301;

/// The players whose surroundings are read.
const READERS: [&str; 4] = ["first", "exact", "middle", "last"];

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (is_postgres, many): (bool, usize) = match &arguments[..] {
        [kind, many] if kind == "sqlite" || kind == "postgres" => (kind == "postgres", many.parse().context("SCORES")?),
        _ => bail!("usage: boards sqlite|postgres SCORES"),
    };
    ensure!(many >= 100 * FEW, "SCORES is at least {}", 100 * FEW);
    let mut figures = Map::new();
    let mut note = |name: &str, figure: f64| figures.insert(name.to_owned(), figure.into());
    let (small, large) = (Ladder::start(is_postgres).await?, Ladder::start(is_postgres).await?);
    // The small board has no rank 9,999, and the comparison with its middle is the harder one.
    small.fill_skewed(FEW, [1, FEW / 2 - 1, FEW / 2, FEW]).await;
    let began = Instant::now();
    large.fill_skewed(many, [1, 9_999, many / 2, many]).await;
    note("submitted_per_s", many as f64 / began.elapsed().as_secs_f64());
    let (skewed_wrong, skewed_error) = large.check("skewed", many).await?;

    let top = json!({"module": "ladder", "board": "skewed", "limit": 100});
    let around = json!({"module": "ladder", "board": "skewed"});
    let reads = READERS
        .iter()
        .enumerate()
        .map(|(reader, name)| (*name, reader, "leaderboard.around", &around));
    for (name, reader, kind, fields) in reads.chain([("top", 0, "leaderboard.top", &top)]) {
        let (mut few_ms, mut many_ms) = (Vec::new(), Vec::new());
        for _ in 0..SAMPLES {
            few_ms.push(time(&small.readers[reader], kind, fields).await);
            many_ms.push(time(&large.readers[reader], kind, fields).await);
        }
        let (few_ms, many_ms) = (median(few_ms), median(many_ms));
        note(&format!("{name}_few_ms"), few_ms);
        note(&format!("{name}_many_ms"), many_ms);
        note(&format!("{name}_ratio"), many_ms / few_ms);
    }

    let mut random = StdRng::seed_from_u64(2);
    let tied = (0..many / 5).map(|number| (owner(number), random.random_range(1..=5)));
    large.fill("tied", tied.collect()).await;
    let (tied_wrong, tied_error) = large.check("tied", many / 5).await?;
    note("wrong", (skewed_wrong + tied_wrong) as f64);
    note("skewed_error_percent", skewed_error);
    note("tied_error_percent", tied_error);
    println!("{}", Value::Object(figures));
    Ok(())
}

/// A node with the module, and its players.
struct Ladder {
    cluster: TestCluster,
    readers: Vec<Client>,
}

impl Ladder {
    async fn start(is_postgres: bool) -> anyhow::Result<Self> {
        let builder = TestCluster::builder(1).set("limits.control", "1000000/s burst 1000000");
        let cluster = if is_postgres { builder.postgres() } else { builder }.start().await;
        let (file, ops) = (
            cluster.dir().join("ladder.ts"),
            cluster.node(0).ops_address().to_string(),
        );
        std::fs::write(&file, SCRIPT)?;
        let mut publish = Command::new(rookery_binary());
        publish
            .args(["module", "publish", "--ops", &ops])
            .arg(file)
            .stdout(Stdio::null());
        ensure!(publish.status()?.success(), "the module was not published");
        let mut readers = Vec::new();
        for _ in READERS {
            readers.push(cluster.node(0).guest(Encoding::Json).await);
        }
        Ok(Self { cluster, readers })
    }

    /// Submits scores that fall by a power law, in random order, so that neighbours in rank are not neighbours on the disk.
    async fn fill_skewed(&self, count: usize, ranks_of_readers: [usize; 4]) {
        let score = |rank: usize| (1e15 / (rank as f64).powf(0.7)) as i64;
        let mut scores: Vec<_> = (1..=count).map(|rank| (owner(rank), score(rank))).collect();
        for (reader, rank) in self.readers.iter().zip(ranks_of_readers) {
            scores[rank - 1].0 = reader.player().to_owned();
        }
        scores.shuffle(&mut StdRng::seed_from_u64(1));
        self.fill("skewed", scores).await;
    }

    async fn fill(&self, board: &str, scores: Vec<(String, i64)>) {
        let batches = futures_util::stream::iter(scores.chunks(BATCH).enumerate());
        let submit = async |(number, batch): (usize, &[(String, i64)])| {
            if number % 200 == 199 {
                eprintln!("{board}: {} of {} scores", (number + 1) * BATCH, scores.len());
            }
            let data = json!({"board": board, "scores": batch});
            // A best score may be submitted twice, and a busy machine may take too long for a commit.
            while self.call(number % WRITERS, "fill", &data).await.is_none() {}
        };
        batches.for_each_concurrent(WRITERS, submit).await;
    }

    /// Returns a function's answer; none if it is to be called again.
    async fn call(&self, player: usize, function: &str, data: &Value) -> Option<Value> {
        let call = json!({"module": "ladder", "function": function, "data": data});
        match self.readers[player].ask("function.call", call).await {
            Ok(answer) => Some(answer["data"].clone()),
            Err(refused) if refused.code == "unavailable" => None,
            Err(refused) => panic!("{function}: {refused:?}"),
        }
    }

    /// Compares some 240 ranks with a plain count. Returns how many are inexact up to 10,000 or wrongly marked, and the greatest error
    /// beyond, in percent.
    async fn check(&self, board: &str, count: usize) -> anyhow::Result<(usize, f64)> {
        let sql = AssertSqlSafe(format!(
            "select owner, n from (
                 select owner, row_number() over (order by score desc, at, owner) as n from board_scores where board = '{board}') as r
             where n % {} = 0 or n between 9990 and 10010 or n < 10000 and n % 500 = 1",
            count / 200
        ));
        let url = self.cluster.store_url();
        let counted: Vec<(String, i64)> = match url.starts_with("sqlite") {
            true => {
                sqlx::query_as(sql)
                    .fetch_all(&mut SqliteConnection::connect(url).await?)
                    .await?
            }
            false => {
                sqlx::query_as(sql)
                    .fetch_all(&mut PgConnection::connect(url).await?)
                    .await?
            }
        };
        ensure!(
            counted.last().is_some_and(|last| last.1 as usize > count - 200),
            "scores are missing"
        );
        let (mut wrong, mut error_max) = (0, 0.0_f64);
        for (owner, rank) in counted {
            let entry = self.call(0, "entry", &json!({"board": board, "owner": owner})).await;
            let entry = entry.context("a read has failed")?;
            let given = entry["rank"].as_i64().context("an owner has no entry")?;
            let is_estimate = rank > EXACT_MAX;
            wrong += usize::from((entry["estimated"] == true) != is_estimate || !is_estimate && given != rank);
            error_max = error_max.max(100.0 * (given - rank).abs() as f64 / rank as f64);
        }
        Ok((wrong, error_max))
    }
}

/// An owner as long as a player's id.
fn owner(number: usize) -> String {
    format!("{:026x}", (number as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

async fn time(player: &Client, kind: &str, fields: &Value) -> f64 {
    let began = Instant::now();
    let page = player.ask(kind, fields.clone()).await.expect("the board is read");
    let took = began.elapsed();
    assert!(page["entries"][9].is_object(), "the page is short: {page}");
    took.as_secs_f64() * 1e3
}

fn median(mut times: Vec<f64>) -> f64 {
    times.sort_by(f64::total_cmp);
    times[times.len() / 2]
}
