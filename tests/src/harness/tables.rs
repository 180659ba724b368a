//! A workload for restart tests: players on the Rust client take turns counting, in Rust and TypeScript matches of every durability. The
//! restart tests and `scripts/bench restart` stop the nodes while the matches are played.
//!
//! A match answers each input by broadcasting the number of inputs that it has applied. So every player notices a lost or duplicated input,
//! and the count advances only while all of the match's players are present.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::stream::{self, FuturesUnordered, StreamExt};
use rookery_client::{Encoding, Event, Match, Over, Rookery};
use serde_json::json;
use tokio::task::JoinSet;

use super::{Builder, PATIENCE, TestCluster, publish_script, witness};

const DURABILITIES: &[&str] = &["memory", "replicated", "stored"];

/// How many inputs a player sends in one turn, without waiting for answers in between.
const INPUTS_PER_TURN: u64 = 2;
const SEATED_AT_ONCE: usize = 8;
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The size and pace of the workload.
#[derive(Debug, Clone, Copy)]
pub struct Size {
    pub matches: usize,
    pub players_per_match: u64,
    /// How long a player waits before each turn.
    pub thinking: Duration,
    /// The durabilities that are also tested with a TypeScript module. Each such module takes seconds to build.
    pub scripts: &'static [&'static str],
}

impl Size {
    pub const FULL: Self = Self {
        matches: 500,
        players_per_match: 4,
        thinking: Duration::from_secs(1),
        scripts: DURABILITIES,
    };
}

/// What has become of a match, as one of its players sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Fate {
    /// The match has continued without losing anything.
    #[default]
    Continues,
    /// The match was restored from a save, and has accepted an input since.
    Restored,
    Lost,
    Wrong(String),
}

#[derive(Debug, Clone, Default)]
struct Seen {
    fate: Fate,
    /// The latest count that this player has received from the match.
    count: u64,
    heard_at: Option<Instant>,
    paused_for: Option<String>,
    was_reset: bool,
    /// When the match last acknowledged an input of this player.
    played_at: Option<Instant>,
}

struct Player {
    match_id: String,
    module: String,
    seen: Arc<Mutex<Seen>>,
}

impl Player {
    fn seen(&self) -> Seen {
        self.seen.lock().expect("no player panics").clone()
    }
}

/// A cluster and its players.
pub struct Tables {
    pub cluster: TestCluster,
    players: Vec<Player>,
    _playing: JoinSet<()>,
}

impl Tables {
    /// Starts the cluster, and returns when everybody has had a turn.
    pub async fn start(builder: Builder, size: Size) -> Self {
        let mut cluster = builder.set("limits.accounts", "10000/s burst 10000").start().await;
        for node in 0..cluster.nodes().len() {
            // Players who come back need no account call.
            cluster.node_mut(node).next_life().set("limits.accounts", "1/s burst 1");
        }
        let mut modules = Vec::new();
        for durability in DURABILITIES {
            cluster.ops(0).publish(&witness(durability, 0)).await;
            modules.push(format!("witness-{durability}"));
        }
        for durability in size.scripts {
            publish_script(
                &cluster,
                format!("{}/guests/tally/{durability}.ts", env!("CARGO_MANIFEST_DIR")),
            )
            .await;
            modules.push(format!("tally-{durability}"));
        }
        let nodes: Vec<SocketAddr> = cluster.nodes().iter().map(|node| node.client_address()).collect();
        let seating = modules
            .iter()
            .cycle()
            .take(size.matches)
            .map(|module| seat(&nodes, module, size));
        let seated: Vec<_> = stream::iter(seating).buffered(SEATED_AT_ONCE).collect().await;
        let (mut players, mut playing) = (Vec::new(), JoinSet::new());
        for (place, (game, table)) in seated.into_iter().flat_map(|seats| (0..).zip(seats)) {
            let seen = Arc::<Mutex<Seen>>::default();
            players.push(Player {
                match_id: table.id(),
                module: table.module(),
                seen: Arc::clone(&seen),
            });
            playing.spawn(async move {
                let fate = play(&table, place, size, &seen)
                    .await
                    .unwrap_or_else(|error| Fate::Wrong(error.to_string()));
                seen.lock().expect("no player panics").fate = fate;
                // The player keeps their seat.
                while table.next().await.is_some() {}
                drop(game);
            });
        }
        let tables = Self {
            cluster,
            players,
            _playing: playing,
        };
        tables.all_play().await;
        tables
    }

    /// Sends SIGTERM to all nodes, and returns how long they took to stop. On return, every player has been notified that their match is
    /// paused.
    pub async fn stop(&mut self) -> Duration {
        let (nodes, began) = (0..self.cluster.nodes().len(), Instant::now());
        nodes.clone().for_each(|node| self.cluster.node_mut(node).terminate());
        for node in nodes {
            assert!(self.cluster.node_mut(node).exited(PATIENCE).await.success());
        }
        let took = began.elapsed();
        self.until_all("see a pause", |seen| seen.paused_for.is_some() && !seen.was_reset)
            .await;
        took
    }

    /// Has the stopped nodes compile all modules again, as a binary with another version of wasmtime must.
    pub fn forget_compiled_code(&mut self) {
        for node in 0..self.cluster.nodes().len() {
            let data_dir = self.cluster.dir().join(self.cluster.node(node).name());
            for cache in ["modules", "engines"] {
                // Of a link to a shared cache, this removes only the link.
                std::fs::remove_dir_all(data_dir.join(cache)).expect("the node has compiled code");
            }
            self.cluster.node_mut(node).next_life().compiling_alone();
        }
    }

    /// Starts all nodes at once, with the binary `ROOKERY_NEXT_BIN` if that is set, and waits until they are ready.
    pub async fn start_again(&mut self) {
        let nodes = 0..self.cluster.nodes().len();
        for node in nodes.clone() {
            let node = self.cluster.node_mut(node);
            if let Some(binary) = std::env::var_os("ROOKERY_NEXT_BIN") {
                node.next_life().program(binary.as_ref());
            }
            *node = node.restart();
        }
        for node in nodes {
            self.cluster.node_mut(node).ready().await;
        }
    }

    /// Waits until every player's match is unpaused and the player has received a move after `since`.
    pub async fn all_see_a_move(&self, since: Instant) {
        self.until_all("see a move", |seen| {
            seen.heard_at > Some(since) && seen.paused_for.is_none()
        })
        .await;
    }

    /// Waits until everybody has had another turn.
    ///
    /// # Panics
    /// When a match has not continued exactly where it was.
    pub async fn all_play(&self) {
        let mut others = self.fates().await;
        others.retain(|(_, _, fate)| *fate != Fate::Continues);
        assert!(others.is_empty(), "{} matches: {others:?}", others.len());
    }

    /// Waits until every player has had another turn, or has learned that their match was restored or lost. Returns each match's id, module
    /// and fate.
    ///
    /// # Panics
    /// When the players of a match disagree.
    pub async fn fates(&self) -> Vec<(String, String, Fate)> {
        let since = Some(Instant::now());
        let is_decided =
            |seen: &Seen| seen.fate != Fate::Continues || seen.played_at > since && seen.paused_for.is_none();
        self.until_all("play", is_decided).await;
        let fate_of = |players: &[Player]| {
            let Player { match_id, module, .. } = &players[0];
            let mut fates: Vec<Fate> = players.iter().map(|player| player.seen().fate).collect();
            fates.dedup();
            assert_eq!(fates.len(), 1, "{module} {match_id}: {fates:?}");
            (match_id.clone(), module.clone(), fates.remove(0))
        };
        self.players
            .chunk_by(|one, other| one.match_id == other.match_id)
            .map(fate_of)
            .collect()
    }

    async fn until_all(&self, what: &str, is_done: impl Fn(&Seen) -> bool) {
        let began = Instant::now();
        while let Some(late) = self.players.iter().find(|player| !is_done(&player.seen())) {
            let beside = self.players.iter().filter(|player| player.match_id == late.match_id);
            assert!(
                began.elapsed() < PATIENCE,
                "the players of {} {} do not {what}: {:#?}",
                late.module,
                late.match_id,
                beside.map(Player::seen).collect::<Vec<_>>()
            );
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

/// Creates a match and joins its players through the nodes, round-robin. Every second player asks for frames of synced state.
async fn seat(nodes: &[SocketAddr], module: &str, size: Size) -> Vec<(Rookery, Match)> {
    let mut seats: Vec<(Rookery, Match)> = Vec::new();
    for (place, node) in (0..size.players_per_match).zip(nodes.iter().cycle()) {
        let mut connect = Rookery::connect(format!("http://{node}"));
        if place % 2 == 1 {
            connect = connect.encoding(Encoding::MsgPack).synced_state();
        }
        let game = connect.guest("Rook").await.expect("the node makes a guest");
        let id = match seats.first() {
            Some((_, table)) => table.id(),
            None => game.create(module, json!({})).await.expect("the node has room"),
        };
        let table = game.join(&id, ()).await.expect("the match has room");
        seats.push((game, table));
    }
    seats
}

/// Plays the turns of the player at position `place`, until the match is restored or lost.
async fn play(table: &Match, place: u64, size: Size, seen: &Mutex<Seen>) -> anyhow::Result<Fate> {
    let seen = || seen.lock().expect("no player panics");
    let (mut sent, mut unacknowledged) = (0, FuturesUnordered::new());
    loop {
        let count = seen().count;
        if sent <= count && count / INPUTS_PER_TURN % size.players_per_match == place {
            tokio::time::sleep(size.thinking).await;
            sent = count + INPUTS_PER_TURN;
            for number in count + 1..=sent {
                unacknowledged.push(table.submit(json!(number.to_string())).await?);
            }
        }
        let event = tokio::select! {
            event = table.next() => event,
            Some(applied) = unacknowledged.next() => {
                // An input that is refused stops the count, and an event says why.
                if applied.is_ok() {
                    seen().played_at = Some(Instant::now());
                }
                continue;
            }
        };
        match event {
            Some(Event::Data { data, .. }) => {
                let (said, next) = (data.json(), count + 1);
                anyhow::ensure!(
                    said["input"] == next && said["output"] == next,
                    "after {count} came {said}"
                );
                seen().count = next;
                seen().heard_at = Some(Instant::now());
            }
            Some(Event::Waiting(why)) => seen().paused_for = why,
            Some(Event::Reset { .. }) => {
                seen().was_reset = true;
                table.send(json!("0")).await?;
                return Ok(Fate::Restored);
            }
            Some(Event::Over(Over::Lost)) => return Ok(Fate::Lost),
            Some(Event::Seated(_) | Event::Value { .. } | Event::Players(_)) => {}
            other @ (Some(Event::Moved(_) | Event::Over(_)) | None) => anyhow::bail!("{other:?}"),
        }
    }
}
