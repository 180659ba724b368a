//! Wraps the gossip library (chitchat) for the membership task: starts it, publishes this node's keys, and reads the other nodes' state. It
//! makes no membership decisions.

use std::collections::{BTreeMap, HashSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use chitchat::{
    ChitchatConfig, ChitchatHandle, ChitchatId, FailureDetectorConfig, Heartbeat, NodeState, spawn_chitchat,
};
use tokio::sync::mpsc;

use crate::config::Profile;
use crate::control::{Control, ReceivedGossip};
use crate::dialler::Dialler;
use crate::error::StartError;
use crate::group::TOMBSTONE_FOR;
use crate::identity::{Identity, Life};
use crate::member::MemberState;
use crate::own::{OPEN_KEY, STATE_KEY, WAYS_KEY};
use crate::pace::AT_REST_EVERY;
use crate::stats::Counters;
use crate::transport::{GossipTransport, Turns};
use crate::view::{Report, View};

/// How long the gossip library remembers a node process that it considers dead, and lists it in its messages. With 15 minutes, 200 restarts
/// in a row would leave 200 dead entries in every message. Nothing needs longer: `View` remembers who died, and `Suspicion` probes them. A
/// process that comes back has a higher heartbeat, so gossip accepts it again with all its keys.
const DEAD_GRACE: Duration = Duration::from_secs(5);

/// The phi threshold of the gossip library's failure detector, which only cleans up dead nodes; `ping_schedule.rs` detects them. It must
/// not adapt to the heartbeat rate, which varies. With a window of one measured gap plus five assumed ones, it declares a node dead after a
/// little over 20 s without a heartbeat.
const DETECTOR_PHI: f64 = 12.0;
const DETECTOR_WINDOW: usize = 1;
const DETECTOR_GAP_MAX: Duration = Duration::from_secs(20);

pub(super) struct Gossip {
    library: ChitchatHandle,
    local: Life,
    turns: Arc<Turns>,
    counters: Arc<Counters>,
    /// The heartbeat and version of each node process, as of the last read of the gossip library's state.
    known: BTreeMap<Life, Known>,
    /// The keys and values that the gossip library currently publishes for this node.
    stated: BTreeMap<String, String>,
}

#[derive(Clone, Copy)]
struct Known {
    heartbeat: Heartbeat,
    /// The highest version of the node's keys, and the version up to which its deleted keys were garbage-collected.
    version: (u64, u64),
    /// Whether the gossip library considers the node alive. That happens only some heartbeats and a tick after `live` is set.
    is_alive_there: bool,
    live: bool,
    /// The total size of the node's name, keys and values in the gossip library.
    bytes: u64,
}

/// The result of reading the gossip library's state, with what has changed since the previous read.
#[derive(Default)]
pub(super) struct Read {
    pub(super) reports: Vec<Report>,
    /// Newly discovered node processes: their first gossip state has just arrived, and they are neither members yet nor leaving.
    pub(super) brought: Vec<(Life, MemberState)>,
    /// Whether any node has published something new.
    pub(super) has_news: bool,
    /// Whether anything other than heartbeats has changed.
    pub(super) is_changed: bool,
}

impl Gossip {
    /// Starts the gossip library over the mesh's control connections. It gets no seeds, because the mesh does its own discovery.
    pub(super) async fn start(
        cluster_name: &str,
        profile: Profile,
        local: &Identity,
        stated: BTreeMap<String, String>,
        control: Arc<Control>,
        inbox: mpsc::Receiver<ReceivedGossip>,
        counters: Arc<Counters>,
    ) -> Result<Self, StartError> {
        let interval = profile.timing().gossip_interval;
        let config = ChitchatConfig {
            chitchat_id: ChitchatId::new(local.peer.node.as_str(), local.peer.generation, local.gossip_addr),
            cluster_id: cluster_name.to_owned(),
            gossip_interval: interval,
            listen_addr: local.gossip_addr,
            seed_nodes: Vec::new(),
            failure_detector_config: FailureDetectorConfig::new(
                DETECTOR_PHI,
                DETECTOR_WINDOW,
                DETECTOR_GAP_MAX,
                AT_REST_EVERY,
                DEAD_GRACE,
            ),
            marked_for_deletion_grace_period: TOMBSTONE_FOR,
            catchup_callback: None,
            extra_liveness_predicate: None,
        };
        let transport = GossipTransport::new(local.peer.life(), control, inbox, counters.clone(), interval);
        transport
            .turns
            .stated_up_to
            .store(stated.len() as u64, Ordering::Release);
        let library = spawn_chitchat(config, stated.clone().into_iter().collect(), &transport).await;
        Ok(Self {
            library: library.map_err(|error| StartError::Gossip(error.into()))?,
            local: local.peer.life(),
            turns: transport.turns,
            counters,
            known: BTreeMap::new(),
            stated,
        })
    }

    /// Returns a future that completes when the gossip library's task ends.
    pub(super) fn terminated(&self) -> impl Future<Output = anyhow::Result<()>> + use<> {
        self.library.termination_watcher()
    }

    pub(super) fn stop(&self) {
        // An error means that it has ended already.
        let _ = self.library.initiate_shutdown();
    }

    pub(super) fn turns(&self) -> Arc<Turns> {
        self.turns.clone()
    }

    /// Returns whether the gossip library has ticked, and whether it has received a message, since the last call.
    pub(super) fn take_turns(&self) -> (bool, bool) {
        let has_ticked = self.turns.has_ticked.swap(false, Ordering::AcqRel);
        (has_ticked, self.turns.has_received.swap(false, Ordering::AcqRel))
    }

    /// Starts a gossip exchange with a peer. `handle` is the synthetic address by which the gossip library knows that peer.
    pub(super) fn exchange_with(&self, handle: SocketAddr) {
        // An error means that gossip has ended, which `terminated` tells.
        let _ = self.library.gossip(handle);
    }

    pub(super) fn knows(&self, life: &Life) -> bool {
        self.known.contains_key(life)
    }

    /// Returns how many keys this node publishes in gossip.
    pub(super) fn own_keys(&self) -> usize {
        self.stated.len()
    }

    /// Reads the gossip state of all other nodes, and records their addresses in the dialler's address book.
    pub(super) async fn read(&mut self, view: &View, dialler: &Dialler) -> Read {
        let library = self.library.chitchat();
        let library = library.lock().await;
        let alive: HashSet<&ChitchatId> = library.live_nodes().collect();
        let (before, mut read) = (std::mem::take(&mut self.known), Read::default());
        for (id, state) in library.node_states() {
            let Ok(node) = id.node_id.parse() else { continue };
            let life = Life {
                node,
                generation: id.generation_id,
            };
            if life == self.local {
                continue;
            }
            let before = before.get(&life);
            let version = (state.max_version(), state.last_gc_version());
            let same = before.filter(|before| before.version == version);
            let heard = before.is_some_and(|before| state.heartbeat() > before.heartbeat);
            let is_alive_there = alive.contains(id);
            let now = Known {
                is_alive_there,
                heartbeat: state.heartbeat(),
                version,
                // The first heartbeat may be an old one of a dead life.
                live: heard || before.is_some_and(|before| before.live && (is_alive_there || !before.is_alive_there)),
                bytes: same.map_or_else(|| size_of_life(id, state), |same| same.bytes),
            };
            let (version_before, is_lacking) =
                (before.map_or(0, |before| before.version.0), view.lacks_statement(&life));
            if same.is_none() && life.node != self.local.node {
                dialler
                    .book()
                    .hear(&life, id.gossip_advertise_addr, state.get(WAYS_KEY));
                dialler.book().hear_open(&life, state.get(OPEN_KEY).unwrap_or_default());
                let stays = state
                    .get(STATE_KEY)
                    .and_then(MemberState::stated)
                    .filter(|state| *state != MemberState::Leaving);
                read.brought.extend(
                    stays
                        .filter(|_| version_before == 0 && is_lacking)
                        .map(|state| (life.clone(), state)),
                );
            }
            read.has_news |= version.0 > version_before;
            read.is_changed |= same.is_none_or(|same| same.live != now.live) || (is_lacking && heard);
            let pairs = || {
                state
                    .key_values()
                    .map(|(key, value)| (key.to_owned(), value.to_owned()))
                    .collect()
            };
            read.reports.push(Report {
                life: life.clone(),
                gossip_addr: id.gossip_advertise_addr,
                live: now.live,
                heard,
                stated: (same.is_none() || is_lacking).then(pairs),
            });
            self.known.insert(life, now);
        }
        let own_bytes: usize = self.stated.iter().map(|(key, value)| key.len() + value.len()).sum();
        self.counters.gossip_lives.set(self.known.len() as u64 + 1);
        self.counters
            .gossip_bytes
            .set(self.known.values().map(|known| known.bytes).sum::<u64>() + own_bytes as u64);
        read
    }

    /// Sets the keys that this node publishes to exactly `wanted`. Returns whether anything changed.
    pub(super) async fn state(&mut self, wanted: BTreeMap<String, String>) -> bool {
        if wanted == self.stated {
            return false;
        }
        let library = self.library.chitchat();
        let mut library = library.lock().await;
        let state = library.self_node_state();
        for key in self.stated.keys().filter(|key| !wanted.contains_key(*key)) {
            state.delete(key);
        }
        for (key, value) in wanted
            .iter()
            .filter(|(key, value)| self.stated.get(*key) != Some(value))
        {
            state.set(key, value);
        }
        self.turns.stated_up_to.store(state.max_version(), Ordering::Release);
        let deleted = state
            .key_values_including_deleted()
            .filter(|(_, value)| value.is_deleted());
        self.counters.own_keys_deleted.set(deleted.count() as u64);
        self.stated = wanted;
        true
    }
}

/// Returns the size in bytes of a node's name, keys and values in gossip, including deleted keys.
fn size_of_life(id: &ChitchatId, state: &NodeState) -> u64 {
    let pairs = state.key_values_including_deleted();
    let stated: usize = pairs.map(|(key, versioned)| key.len() + versioned.value.len()).sum();
    (id.node_id.len() + stated) as u64
}
