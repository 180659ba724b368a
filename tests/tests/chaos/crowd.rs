//! Simulated players on the real client, ten to a match (a table), who verify every output. Each sends ten numbered lines a second. Every
//! line is echoed to its sender, and every tenth goes to the whole table.
//!
//! - Every recipient of a line gets it once and in order.
//! - A given `seq` of a table is the same line for everybody. Two simultaneous owners would give it to different lines.
//! - In the end the match has counted exactly the lines that were sent.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::{FutureExt, StreamExt};
use rookery_client::{Encoding, Event, Match, Rookery};
use rookery_tests::harness::{Builder, TestCluster, eventually, mirror};
use serde_json::{Value, json};
use tokio::sync::Barrier;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::report::{self, Histogram};

const TABLE: usize = 10;
const LINE_EVERY: Duration = Duration::from_millis(100);
const FOR_ALL_EVERY: u64 = 10;

/// A match counts as stalled when none of its players receives anything for this long.
const STANDSTILL: Duration = Duration::from_millis(400);

/// Three nodes that take thousands of players from one address.
pub(super) fn three_nodes() -> Builder {
    rustix::process::setrlimit(rustix::process::Resource::Nofile, {
        let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile);
        rustix::process::Rlimit {
            current: limit.maximum,
            ..limit
        }
    })
    .expect("a soft limit can be raised");
    // Players stay where they are seated, most on another node than their match, so that faults of the mesh reach them.
    TestCluster::builder(3)
        .set("cluster.direct", false)
        .set("limits.accounts", "100000/s burst 100000")
}

pub(super) fn url(cluster: &TestCluster, node: usize) -> String {
    format!("http://{}", cluster.node(node).client_address())
}

/// Which players may receive a reset, which tells them that they have missed outputs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Resets {
    Never,
    /// Only players who first connected to this node may be reset. The other nodes consider it dead while it still holds those players'
    /// sockets.
    OfPlayersOn(usize),
}

#[derive(Default)]
struct Heard {
    /// The sender and line number of each output, indexed by `seq`.
    lines: Vec<Option<(u8, u32)>>,
    at: Option<Instant>,
    /// The start and end of each period in which the match was stalled.
    standstills: Vec<(Instant, Instant)>,
    /// The gaps between consecutive outputs at a client.
    silences: Histogram,
    /// The latencies from when a line was due to be sent until its sender received the echo.
    echoes: Histogram,
    sent: [u64; TABLE],
    resets: u64,
}

pub(super) struct Table {
    pub(super) id: String,
    /// The number of setup inputs that the match got before the players joined.
    prepared: u64,
    heard: Mutex<Heard>,
    all_applied: Barrier,
}

impl Table {
    /// If the match was stalled one second after `fault`, returns how long after `since` it resumed.
    pub(super) fn went_on(&self, fault: Instant, since: Instant) -> Option<Duration> {
        let (heard, then) = (self.heard.lock().unwrap(), fault + Duration::from_secs(1));
        let standstill = heard.standstills.iter().find(|(from, to)| (*from..*to).contains(&then));
        standstill.map(|(_, to)| to.saturating_duration_since(since))
    }
}

pub(super) struct Crowd {
    pub(super) tables: Vec<Arc<Table>>,
    pub(super) games: Vec<Arc<Rookery>>,
    playing: JoinSet<Match>,
    stop: CancellationToken,
}

impl Crowd {
    /// Creates `tables` matches with `mib` MiB of memory each, and joins players to them through all nodes.
    pub(super) async fn seat(cluster: &TestCluster, tables: usize, mib: u64, resets: Resets) -> Self {
        cluster.ops(0).publish(mirror()).await;
        let seating = futures_util::stream::iter(0..tables).map(async |number| {
            let mut games = Vec::new();
            for chair in 0..TABLE {
                let encoding = [Encoding::Json, Encoding::MsgPack][chair % 2];
                let connect = Rookery::connect(url(cluster, (number + chair) % 3)).encoding(encoding);
                games.push(Arc::new(connect.guest("Guest").await.expect("a guest")));
            }
            let id = games[0].create("mirror", json!({})).await.expect("a match");
            let mut seats = Vec::new();
            for game in &games {
                seats.push(game.join(&id, ()).await.expect("there is room"));
            }
            for _ in 0..mib * 4 {
                seats[0].send(json!("grow")).await.expect("there is memory");
            }
            let table = Table {
                id,
                prepared: mib * 4,
                heard: Mutex::default(),
                all_applied: Barrier::new(TABLE),
            };
            (Arc::new(table), games, seats)
        });
        let seated: Vec<_> = seating.buffered(8).collect().await;
        let mut crowd = Self {
            tables: Vec::new(),
            games: Vec::new(),
            playing: JoinSet::new(),
            stop: CancellationToken::new(),
        };
        for (number, (table, games, seats)) in seated.into_iter().enumerate() {
            for (chair, seat) in seats.into_iter().enumerate() {
                let may_reset = resets == Resets::OfPlayersOn((number + chair) % 3);
                let player = Player {
                    table: Arc::clone(&table),
                    chair,
                    seat,
                    may_reset,
                    begins: Instant::now() + LINE_EVERY.mul_f64(rand::random_range(0.0..FOR_ALL_EVERY as f64)),
                };
                crowd.playing.spawn(player.play(crowd.stop.clone()));
            }
            crowd.tables.push(table);
            crowd.games.extend(games);
        }
        crowd.recovered(cluster).await;
        crowd
    }

    /// Returns the matches for which `node` has this `role`, which is `owner` or `backup`.
    pub(super) async fn with(&self, cluster: &TestCluster, role: &str, node: usize) -> Vec<Arc<Table>> {
        let views = views(cluster).await;
        let has = |table: &&Arc<Table>| {
            views
                .iter()
                .any(|view| view["match"] == table.id && view[role] == cluster.node(node).name())
        };
        self.tables.iter().filter(has).cloned().collect()
    }

    /// Waits until every match has delivered a new output.
    pub(super) async fn plays(&mut self) {
        let since = Instant::now() + STANDSTILL;
        eventually("every match plays", async || {
            if let Some(ended) = self.playing.try_join_next() {
                panic!("a player has stopped: {:?}", ended.err());
            }
            self.tables
                .iter()
                .all(|table| table.heard.lock().unwrap().at > Some(since))
        })
        .await;
    }

    /// Waits until every match plays and has a backup.
    pub(super) async fn recovered(&mut self, cluster: &TestCluster) {
        cluster.settled().await;
        self.plays().await;
        for node in cluster.nodes() {
            eventually("every match has a backup", async || {
                node.ops().metric("rookery_matches_without_backup").await == Some(0.0)
            })
            .await;
        }
    }

    /// Has all players stop sending and receive the remaining outputs, then reports the run. The players stay seated until the result is
    /// dropped.
    pub(super) async fn finish(self, run: &str, done: &str) -> (Vec<Arc<Rookery>>, Vec<Match>) {
        self.stop.cancel();
        let seats = tokio::time::timeout(Duration::from_secs(60), self.playing.join_all()).await;
        let seats = seats.expect("every line is applied and heard");
        let (mut silences, mut echoes, mut sent, mut resets) = (Histogram::default(), Histogram::default(), 0, 0);
        for table in &self.tables {
            let heard = table.heard.lock().unwrap();
            silences.add(&heard.silences);
            echoes.add(&heard.echoes);
            sent += heard.sent.iter().sum::<u64>();
            resets += heard.resets;
        }
        report::row(
            "runs",
            &[
                run.into(),
                done.into(),
                seats.len().to_string(),
                sent.to_string(),
                resets.to_string(),
            ],
        );
        silences.report("silences", run);
        echoes.report("echoes", run);
        (self.games, seats)
    }
}

async fn views(cluster: &TestCluster) -> Vec<Value> {
    let (_, page) = cluster.ops(0).get("/v1/matches?limit=1000").await;
    page["matches"].as_array().expect("a list").clone()
}

struct Player {
    table: Arc<Table>,
    chair: usize,
    seat: Match,
    may_reset: bool,
    begins: Instant,
}

impl Player {
    async fn play(self, stop: CancellationToken) -> Match {
        let seat = self.seat.seat();
        let ((), (counted, last)) = tokio::join!(self.talk(stop), self.listen());
        let sent = self.table.heard.lock().unwrap().sent;
        for (chair, last) in last.into_iter().enumerate() {
            let step = self.step(chair);
            assert!(
                last.is_none_or(|last| last == sent[chair] / step * step),
                "{last:?} of {sent:?} from {chair}"
            );
        }
        if self.chair == 0 {
            assert_eq!(
                counted,
                Some(self.table.prepared + sent.iter().sum::<u64>()),
                "each line is applied once"
            );
        }
        assert_eq!(self.seat.seat(), seat, "the player keeps the seat");
        self.seat
    }

    /// Returns the step between the line numbers that this player receives from the player at `chair`.
    fn step(&self, chair: usize) -> u64 {
        if chair == self.chair { 1 } else { FOR_ALL_EVERY }
    }

    async fn talk(&self, stop: CancellationToken) {
        let mut every = tokio::time::interval_at(self.begins.into(), LINE_EVERY);
        let (mut line, mut open) = (0, VecDeque::new());
        while !stop.is_cancelled() {
            every.tick().await;
            line += 1;
            let said = json!([self.chair, line]);
            let said = if line % FOR_ALL_EVERY == 0 {
                json!({"all": said})
            } else {
                said
            };
            open.push_back(self.seat.submit(said).await.expect("the session lasts"));
            while let Some(applied) = open.front_mut().and_then(FutureExt::now_or_never) {
                applied.expect("every input is applied");
                open.pop_front();
            }
        }
        for applied in open {
            applied.await.expect("every input is applied");
        }
        self.table.heard.lock().unwrap().sent[self.chair] = line;
        self.table.all_applied.wait().await;
        if self.chair == 0 {
            for last in [json!("count"), json!({"all": "end"})] {
                self.seat.send(last).await.expect("every input is applied");
            }
        }
    }

    /// Receives and checks outputs until the end. Returns the match's input count and the last line from each player, which is `None` if
    /// nothing came from that player since a reset.
    async fn listen(&self) -> (Option<u64>, [Option<u64>; TABLE]) {
        let (mut counted, mut last, mut before) = (None, [Some(0); TABLE], None);
        loop {
            let (data, seq) = match self.seat.next().await.expect("the match goes on") {
                Event::Data { data, seq, .. } => (data, seq as usize),
                Event::Reset { .. } if self.may_reset => {
                    self.table.heard.lock().unwrap().resets += 1;
                    last = [None; TABLE];
                    continue;
                }
                event @ (Event::Reset { .. } | Event::Over(_)) => panic!("{}: {event:?} after {last:?}", self.table.id),
                Event::Seated(_) | Event::Value { .. } | Event::Players(_) | Event::Waiting(_) | Event::Moved(_) => {
                    continue;
                }
            };
            let said = data.json().get("all").unwrap_or(data.json());
            let (Some(chair), Some(line)) = (said[0].as_u64(), said[1].as_u64()) else {
                if said == "end" {
                    return (counted, last);
                }
                counted = said.as_u64();
                continue;
            };
            if let Some(last) = last[chair as usize].replace(line) {
                assert_eq!(
                    line,
                    last + self.step(chair as usize),
                    "{}: {} hears {chair}",
                    self.table.id,
                    self.chair
                );
            }
            let (mut heard, now) = (self.table.heard.lock().unwrap(), Instant::now());
            if heard.lines.len() <= seq {
                heard.lines.resize(seq + 1, None);
                let stood = heard.at.replace(now).filter(|at| now - *at > STANDSTILL);
                heard.standstills.extend(stood.map(|at| (at, now)));
            }
            let said = (chair as u8, line as u32);
            assert_eq!(
                *heard.lines[seq].get_or_insert(said),
                said,
                "{}: two owners were heard at {seq}",
                self.table.id
            );
            if chair as usize == self.chair {
                heard.echoes.note(now - (self.begins + LINE_EVERY * (line as u32 - 1)));
            }
            if let Some(before) = before.replace(now) {
                heard.silences.note(now - before);
            }
        }
    }
}
