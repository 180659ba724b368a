//! Measures the requests of the console's pages on a large game beside a small one, for `scripts/bench console`. Each has a node of
//! `ROOKERY_BIN` and a database of its own, and a client asks the two in turn. It prints one line of JSON.
//!
//! ```text
//! console sqlite PLAYERS
//! console postgres PLAYERS    on the private server of ROOKERY_TEST_POSTGRES
//! ```

use anyhow::{Context as _, bail, ensure};
use futures_util::StreamExt;
use rookery_tests::harness::{Client, Encoding, Ops, TestCluster, publish_script};
use serde_json::{Map, Value, json};
use sqlx::{AssertSqlSafe, Connection, PgConnection, SqliteConnection};
use tokio::time::Instant;

const SCRIPT: &str = r#"export const manifest = { name: "ladder", cpuMs: 500 };
export const leaderboards = { wins: {} };
export const functions = {
  fill(ctx, from) { for (let n = from; n < from + 100; n++) ctx.commit.submit("wins", n ? `p${n}` : ctx.player.id, n); },
  own(ctx) { for (let n = 0; n < 20; n++) ctx.commit.put(ctx.player.id, "bag", `k${n}`, n).add(ctx.player.id, "gold", 1); },
};"#;

/// The players and the live matches of the small game. The large one has a match for a hundred players.
const FEW: (usize, usize) = (1_000, 100);

/// The players of one transaction, which must not keep the node from renewing its lease.
const BATCH: usize = 20_000;

/// How often each request is timed.
const SAMPLES: usize = 21;

/// The requests by name, and a field of the answer that must not be empty.
const REQUESTS: [(&str, &str, &str); 23] = [
    ("cluster", "/v1/cluster", "nodes"),
    ("history", "/v1/cluster/history", "now"),
    ("matches", "/v1/matches", "matches"),
    ("match", "/v1/matches/MATCH", "match"),
    ("logs", "/v1/matches/MATCH/logs", "match"),
    ("records", "/v1/records", "records"),
    ("modules", "/v1/modules", "modules"),
    ("queues", "/v1/queues", ""),
    ("worlds", "/v1/worlds", ""),
    ("players", "/v1/players", "players"),
    ("search", "/v1/players?query=PLAYER-1", "players"),
    ("player", "/v1/players/ID", "sessions"),
    ("past", "/v1/records?player=ID", "records"),
    ("storage", "/v1/players/ID/storage", "values"),
    ("counters", "/v1/players/ID/counters", "counters"),
    ("ledger", "/v1/ledger/ladder?owner=ID&name=gold", "lines"),
    ("scores", "/v1/players/ID/scores", "scores"),
    ("chat", "/v1/players/ID/chat", "lines"),
    ("context", "/v1/chat?channel=room:hall&around=100", "lines"),
    ("boards", "/v1/leaderboards", "leaderboards"),
    ("board", "/v1/leaderboards/ladder/wins", "entries"),
    ("jobs", "/v1/jobs", "jobs"),
    ("audit", "/v1/audit", "entries"),
];

/// Rows for the numbers `i` of a table `n`. Every tenth has a line, a value, a counter, a record, a job and an entry of the audit.
const FILL: [&str; 9] = [
    "players (id, name, created_at) select id, 'Player-' || (i * 7919 % 1000003), i from n",
    "channel_lines (channel, number, sender, text, at) select 'room:hall', i, id, 'hello', now_ms from n, clock where i % 10 = 0",
    "storage (module, owner, collection, key, value, version, updated_at) select '', id, 'bag', 'gems', BYTES, '1', i from n where i % 10 = 0",
    "counters (namespace, owner, name, value, lines) select 'ladder', id, 'gold', 1, 1 from n where i % 10 = 0",
    "ledger (namespace, owner, name, number, amount, value, source, at)
     select 'ladder', id, 'gold', 1, 1, 1, 'operator', now_ms from n, clock where i % 10 = 0",
    "matches (id, kind, module, digest, durability, params, seed, limits, invited, private, owner, owner_generation, epoch, incarnation,
         status, created_at, ended_at)
     select id, 'match', 'echo', 'DIGEST', 'memory', BYTES, 1, '{}', '[]', false, 'gone', 1, 1, 0, 'ended', i, now_ms - i
     from n, clock where i % 10 = 0",
    "match_players (match_id, player) select id, case when i < 200 then 'ID' else id end from n where i % 10 = 0",
    "jobs (id, lane, kind, module, target, data, created_at, due_at, run_at, attempts)
     select id, 'function/ladder/later', 'function', 'ladder', 'later', 'null', i, now_ms * 2, now_ms * 2, 0 from n, clock where i % 10 = 0",
    "audit (id, at, operator, node, method, route, path, status)
     select id, now_ms, 'sam', 'gone', 'POST', '/v1/matches', '/v1/matches', 200 from n, clock where i % 10 = 0",
];

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (is_postgres, many): (bool, usize) = match &arguments[..] {
        [kind, many] if kind == "sqlite" || kind == "postgres" => {
            (kind == "postgres", many.parse().context("PLAYERS")?)
        }
        _ => bail!("usage: console sqlite|postgres PLAYERS"),
    };
    let small = Game::start(is_postgres, FEW).await?;
    let large = Game::start(is_postgres, (many, many / 100)).await?;
    let mut figures = Map::new();
    for (name, path, field) in REQUESTS {
        let (mut few_ms, mut many_ms) = (Vec::new(), Vec::new());
        for _ in 0..SAMPLES {
            few_ms.push(small.time(path, field).await?);
            many_ms.push(large.time(path, field).await?);
        }
        let (few_ms, many_ms) = (median(few_ms), median(many_ms));
        eprintln!("{name}: {few_ms:.2} ms and {many_ms:.2} ms");
        figures.insert(format!("{name}_many_ms"), many_ms.into());
        figures.insert(format!("{name}_ratio"), (many_ms / few_ms).into());
    }
    println!("{}", Value::Object(figures));
    Ok(())
}

/// A node, and the player and the match whose pages are read.
struct Game {
    _cluster: TestCluster,
    ops: Ops,
    player: Client,
    game_match: String,
}

impl Game {
    async fn start(is_postgres: bool, (players, matches): (usize, usize)) -> anyhow::Result<Self> {
        let unlimited = "1000000/s burst 1000000";
        let builder = (TestCluster::builder(1).without_backups())
            .set("limits.control", unlimited)
            .set("limits.created_per_player", 1_000_000)
            .set("chat.keep_lines", 100_000_000)
            .set("matches.empty_after", "1h");
        let cluster = if is_postgres { builder.postgres() } else { builder }.start().await;
        let file = cluster.dir().join("ladder.ts");
        std::fs::write(&file, SCRIPT)?;
        publish_script(&cluster, file).await;
        let digest = cluster.publish("echo").await;
        let player = cluster.node(0).guest(Encoding::Json).await;
        let ask = async |kind: &str, fields: Value| {
            let answer = player.ask(kind, fields).await;
            answer.map_err(|refused| anyhow::anyhow!("{kind}: {refused:?}"))
        };
        ask("function.call", json!({"module": "ladder", "function": "own"})).await?;
        for from in (0..matches).step_by(100) {
            ask(
                "function.call",
                json!({"module": "ladder", "function": "fill", "data": from}),
            )
            .await?;
        }
        ask("channel.send", json!({"channel": "room:hall", "text": "hello"})).await?;
        fill(cluster.store_url(), players, &digest, player.player()).await?;
        // The limit of a player's matches is counted with each, so many players share them.
        let mut creators = Vec::new();
        for _ in 0..50 {
            creators.push(cluster.node(0).guest(Encoding::Json).await);
        }
        let creating = futures_util::stream::iter(creators.iter().cycle().take(matches - 1));
        let create = async |creator: &Client| drop(creator.create("echo").await);
        creating.for_each_concurrent(creators.len(), create).await;
        let game_match = player.create("echo").await;
        ask("match.join", json!({"match": game_match})).await?;
        eprintln!("{players} players and {matches} live matches");
        Ok(Self {
            ops: cluster.ops(0),
            _cluster: cluster,
            player,
            game_match,
        })
    }

    async fn time(&self, path: &str, field: &str) -> anyhow::Result<f64> {
        let path = path
            .replace("MATCH", &self.game_match)
            .replace("ID", self.player.player());
        let began = Instant::now();
        let (status, text) = self.ops.get_text(&path).await?;
        let took = began.elapsed();
        let answer: Value = serde_json::from_str(&text)?;
        let is_filled = field.is_empty() || !answer[field].is_null() && answer[field] != json!([]);
        ensure!(status == 200 && is_filled, "{path}: {status} {text:.200}");
        Ok(took.as_secs_f64() * 1e3)
    }
}

async fn fill(url: &str, players: usize, digest: &str, player: &str) -> anyhow::Result<()> {
    let is_sqlite = url.starts_with("sqlite");
    for from in (1..=players).step_by(BATCH) {
        let to = players.min(from + BATCH - 1);
        let numbers = match is_sqlite {
            true => format!(
                "with recursive s (i) as (select {from} union all select i + 1 from s where i < {to}) select printf('%026d', i) as id, i from s"
            ),
            false => {
                format!("select lpad(i::text, 26, '0') as id, i from generate_series({from}::bigint, {to}) as s (i)")
            }
        };
        let mut script = format!("create temporary table n as {numbers};");
        for rows in FILL {
            let rows = rows.replace("ID", player).replace("DIGEST", digest);
            script += &format!(
                "insert into {};",
                rows.replace("BYTES", if is_sqlite { "x'31'" } else { "'1'" })
            );
        }
        if is_sqlite {
            let script =
                format!("pragma busy_timeout = 30000; pragma cache_size = -65536; begin immediate; {script} commit");
            let mut connection = SqliteConnection::connect(url).await?;
            sqlx::raw_sql(AssertSqlSafe(script)).execute(&mut connection).await?;
            // The node's turn to write.
            tokio::time::sleep(std::time::Duration::from_millis(120)).await;
        } else {
            let mut connection = PgConnection::connect(url).await?;
            sqlx::raw_sql(AssertSqlSafe(script)).execute(&mut connection).await?;
        }
    }
    if !is_sqlite {
        // The rows came faster than autovacuum looks.
        sqlx::raw_sql("analyze")
            .execute(&mut PgConnection::connect(url).await?)
            .await?;
    }
    Ok(())
}

fn median(mut times: Vec<f64>) -> f64 {
    times.sort_by(f64::total_cmp);
    times[times.len() / 2]
}
