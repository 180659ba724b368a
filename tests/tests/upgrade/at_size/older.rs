//! Simulates a busy node of an earlier release, and measures how long it waits for the database.
//!
//! A prober issues that release's statements one after the other and times each. If the release's binary is available, it also runs: it
//! renews its own lease, runs a match and takes a player's writes. Its metrics show how long its operations took.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use rookery_tests::harness::{Encoding, NodeProcess, NodeSpec, PATIENCE, SqlConnection, counter};
use serde_json::json;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::{Release, WAIT_MAX};

/// The statements that earlier releases run on the `meta` table at startup, on SQLite.
const START_SQLITE: &str = "begin immediate; select schema_version, min_build from meta; commit";
const START_POSTGRES: &str = "begin; select pg_advisory_xact_lock(hashtextextended('rookery migrations', 0));
                              select schema_version, min_build from meta for update; commit";

/// Registers the prober as a node of the previous release, since no migration begins while a node of an older release runs.
const REGISTER: &str = "insert into nodes (name, generation, client, peer, version, registered_at, renewed_at)
                        select 'older', now_ms, '', '', '0.5.0', now_ms, now_ms from clock where true
                        on conflict (name) do update set renewed_at = excluded.renewed_at";

const RENEW: &str = "update nodes set renewed_at = (select now_ms from clock) where name = 'older'";

/// The statements of one round of the prober: the writes of a sign-up, a value and a chat line, and some reads. `ID` is replaced by a new
/// id in each round.
const ROUND: [&str; 7] = [
    "insert into players (id, name, created_at) select 'ID', 'Guest', now_ms from clock where true on conflict do nothing",
    "update players set name = 'Zoë ID' where id = 'ID'",
    "insert into storage (module, owner, collection, key, value, version, updated_at)
     select '', 'ID', 'probe', 'k', BYTES, 'v', now_ms from clock where true
     on conflict (module, owner, collection, key) do update set value = excluded.value, updated_at = excluded.updated_at",
    "delete from storage where module = '' and owner = 'ID' and collection = 'probe' and key = 'k' and updated_at % 2 = 0",
    "insert into channels (name, last) values ('room:probe', 1) on conflict (name) do update set last = channels.last + 1;
     insert into channel_lines (channel, number, sender, text, at)
     select name, last, 'ID', 'hello', now_ms from channels, clock where name = 'room:probe'",
    "select key, value, version from storage where module = '' and owner = 'ID' and collection = 'probe' and key = 'k'",
    "select id from matches where id = 'ID'; select id from tickets where id = 'ID'; select name from modules where digest = 'ID'",
];

const PROBE_EVERY: Duration = Duration::from_millis(10);

/// The interval between the test player's actions. It stays within the default chat rate limit.
const PLAY_EVERY: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(super) struct Waits {
    statements: u64,
    longest: Duration,
    /// For each operation of the older binary, the upper bound in seconds of its highest non-empty latency bucket.
    operations: BTreeMap<String, f64>,
}

impl Waits {
    pub(super) fn add(&mut self, more: Self) {
        self.statements += more.statements;
        self.longest = self.longest.max(more.longest);
        for (name, bound) in more.operations {
            let known = self.operations.entry(name).or_default();
            *known = known.max(bound);
        }
    }

    pub(super) fn operations_over(&self, limit: Duration) -> Vec<String> {
        let over = (self.operations.iter()).filter(|(_, bound)| **bound > limit.as_secs_f64());
        over.map(|(name, _)| name.clone()).collect()
    }

    pub(super) fn without(mut self, operations: &[String]) -> Self {
        self.operations.retain(|name, _| !operations.contains(name));
        self
    }

    pub(super) fn is_within(&self, limit: Duration) -> bool {
        self.longest < limit && self.operations_over(limit).is_empty()
    }

    async fn time(&mut self, connection: &mut SqlConnection, sql: &str) {
        let asked = Instant::now();
        connection.run(sql).await;
        let took = asked.elapsed();
        if took > WAIT_MAX / 2 {
            eprintln!("{:?}: waited {took:?} for: {sql}", SystemTime::now());
        }
        self.longest = self.longest.max(took);
        self.statements += 1;
    }
}

impl fmt::Display for Waits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} | {} ms | ", self.statements, self.longest.as_millis())?;
        match self.operations.iter().max_by(|one, other| one.1.total_cmp(other.1)) {
            Some((name, bound)) => write!(f, "`{name}`, up to {} ms", bound * 1e3),
            None => write!(f, "no binary"),
        }
    }
}

pub(super) struct Older {
    stopping: CancellationToken,
    prober: JoinHandle<Waits>,
    binary: Option<(NodeProcess, JoinHandle<()>)>,
}

impl Older {
    pub(super) async fn start(release: &Release, dir: &Path, url: &str) -> Self {
        let (stopping, mut waits) = (CancellationToken::new(), Waits::default());
        let mut connection = SqlConnection::open(url).await;
        let start = connection.either(START_SQLITE, START_POSTGRES);
        waits.time(&mut connection, start).await;
        let mut binary = None;
        match &release.program {
            None => waits.time(&mut connection, REGISTER).await,
            Some(program) => {
                let mut node = NodeSpec::new("older", dir)
                    .program(program)
                    .set("store.url", url)
                    .spawn();
                node.ready().await;
                let player = play(&node, stopping.clone()).await;
                binary = Some((node, player));
            }
        }
        let renewal = binary.is_none().then_some(RENEW);
        let stop = stopping.clone();
        let prober = tokio::spawn(async move {
            let bytes = connection.either("x'31'", "'1'");
            loop {
                let id = format!("0{:025}", rand::random::<u64>());
                for sql in ROUND.into_iter().chain(renewal) {
                    let sql = sql.replace("ID", &id).replace("BYTES", bytes);
                    waits.time(&mut connection, &sql).await;
                    tokio::time::sleep(PROBE_EVERY).await;
                }
                if stop.is_cancelled() {
                    return waits;
                }
            }
        });
        Self {
            stopping,
            prober,
            binary,
        }
    }

    /// Stops the older node and the prober, and returns their waits. Panics if a statement or a request has failed.
    pub(super) async fn stop(self) -> Waits {
        self.stopping.cancel();
        let mut waits = self.prober.await.expect("no statement fails");
        if let Some((mut node, player)) = self.binary {
            player.await.expect("no request fails");
            waits.operations = operations(&node.ops().metrics().await);
            node.terminate();
            node.exited(PATIENCE).await;
        }
        waits
    }
}

/// Starts a player in a match that is saved under the node's lease. The player stores values and chats until `stop`, and the match must
/// still run at the end.
async fn play(node: &NodeProcess, stop: CancellationToken) -> JoinHandle<()> {
    let ops = node.ops();
    ops.publish(counter()).await;
    let player = node.guest(Encoding::Json).await;
    let game_match = player.create("counter").await;
    player.join(&game_match).await.unwrap();
    player
        .ask("channel.join", json!({"channel": "room:hall"}))
        .await
        .unwrap();
    tokio::spawn(async move {
        for round in 0_u64.. {
            let value = json!({"collection": "hat", "key": "size", "value": round});
            player.ask("storage.put", value).await.unwrap();
            let line = json!({"channel": "room:hall", "text": "hello"});
            player.ask("channel.send", line).await.unwrap();
            while let Ok(Some(push)) = player.next_push_within(Duration::ZERO).await {
                assert!(push["type"] != "match.lost" && push["type"] != "match.reset", "{push}");
            }
            if stop.run_until_cancelled(tokio::time::sleep(PLAY_EVERY)).await.is_none() {
                break;
            }
        }
        assert_eq!(ops.match_view(&game_match).await["status"], "running");
        ops.post(&format!("/v1/matches/{game_match}/end"), json!({})).await;
    })
}

/// Returns for each operation the upper bound of its highest bucket of `rookery_store_seconds` that is not empty.
fn operations(metrics: &str) -> BTreeMap<String, f64> {
    let (mut longest, mut below) = (BTreeMap::new(), 0);
    for line in metrics
        .lines()
        .filter(|line| line.starts_with("rookery_store_seconds_bucket"))
    {
        // The labels are the operation and `le`.
        let [_, name, _, bound, count] = line.split('"').collect::<Vec<_>>()[..] else {
            panic!("{line}");
        };
        let bound: f64 = bound.parse().unwrap();
        let count: u64 = count.trim_start_matches(['}', ' ']).parse().unwrap();
        if count > below {
            longest.insert(name.to_owned(), bound);
        }
        below = if bound.is_infinite() { 0 } else { count };
    }
    assert!(!longest.is_empty(), "the node has timed no operation");
    longest
}
