//! The matches of this node: everything that is needed to run them, and to find those of other nodes.
//!
//! The operations on matches are methods of [`Matches`] in the files beside this one: `create`, `start`, `locate`,
//! `list`, `lost`. When the events of a match are applied is decided in `owner`. Sessions are not known here: they
//! learn about matches through their links.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use crate::capacity::Capacity;
use crate::logs::Logs;
use parking_lot::Mutex;
use rookery_base::wire::Wire;
use rookery_cluster::channels::DOWN;
use rookery_cluster::context::NodeContext;
use rookery_cluster::directory::ClusterDirectory;
use rookery_cluster::facts::Headroom;
use rookery_cluster::member::{LocalMember, node_id};
use rookery_cluster::peers::Peers;
use rookery_executor::Executor;
use rookery_executor::fence::Fence;
use rookery_executor::lanes::Lanes;
use rookery_executor::saver::Saver;
use rookery_gossip::MemberState;
use rookery_protocol::peer::Down;
use rookery_protocol::{MatchId, NodeName};
use tokio::sync::mpsc;

use super::list::SharedPages;
use super::modules::Modules;
use super::moving::incoming::Incoming;
use super::replication::Replicator;
use super::shedding::Pinned;
use super::under_way::UnderWay;

/// Matches that this node has lost to others and whose players were not told yet. To tell the players the match is
/// looked up, so the bound is that of the look-ups.
const LOST_MAX: usize = 65_536;

/// The parts of [`Matches`].
pub struct MatchesParts {
    pub context: Arc<NodeContext>,
    pub member: Arc<LocalMember>,
    pub peers: Peers,
    pub directory: Arc<ClusterDirectory>,
    pub executor: Executor,
    pub modules: Modules,
    pub saver: Saver,
    pub replicator: Arc<Replicator>,
    pub lanes: Arc<Lanes>,
    pub fence: Fence,
    pub capacity: Capacity,
}

/// The matches of this node, and access to those of other nodes.
pub struct Matches {
    pub(super) context: Arc<NodeContext>,
    pub(super) member: Arc<LocalMember>,
    pub(super) peers: Peers,
    pub(super) directory: Arc<ClusterDirectory>,
    pub(super) executor: Executor,
    pub(super) modules: Modules,
    pub(super) saver: Saver,
    pub(super) replicator: Arc<Replicator>,
    pub(super) logs: Arc<Logs>,
    /// Matches that are being moved to this node.
    pub(super) incoming: Incoming,
    lanes: Arc<Lanes>,
    /// Until when this node may send for the matches under its lease.
    pub(super) fence: Fence,
    capacity: Capacity,
    pub(super) under_way: UnderWay,
    /// The zones of this node whose journals could not be replayed at the last try, with their epochs.
    pub(super) unrestorable: parking_lot::Mutex<std::collections::BTreeMap<rookery_protocol::MatchId, u64>>,
    /// The zones on demand that this node is making. They count towards their pattern's bound before the store has them.
    pub(super) summoning: parking_lot::Mutex<std::collections::BTreeSet<String>>,
    pub(super) pinned: Pinned,
    /// Parked matches for which somebody waits.
    pub(super) awaited_parked: Mutex<BTreeSet<MatchId>>,
    /// Parked matches that this node could not resume.
    pub(super) unresumed: super::stuck::Stuck,
    /// Matches that it has taken over, and could not restore.
    pub(super) unrestored: super::stuck::Stuck,
    pub(super) waking: super::parking::Waking,
    pub(super) shared_pages: SharedPages,
    pub(super) catalog: super::mods::Catalog,
    pub(super) turns: super::promotion::Turns,
    /// Trials and rollbacks that play a copy at the same time.
    pub(super) trials: tokio::sync::Semaphore,
    /// The same for all mods, one at a time.
    pub(super) mod_trials: Arc<tokio::sync::Mutex<()>>,
    /// Matches, with their epochs, of which it is not known yet whether their rows say `running`.
    pub(super) unconfirmed: Mutex<HashSet<(MatchId, u64)>>,
    pub(super) lost: mpsc::Sender<MatchId>,
}

impl Matches {
    /// Also returns a queue of matches that turned out to belong to other nodes: the caller must tell the players who
    /// are in them through this node.
    pub fn new(parts: MatchesParts) -> (Arc<Self>, mpsc::Receiver<MatchId>) {
        let MatchesParts {
            context,
            member,
            peers,
            directory,
            executor,
            modules,
            saver,
            replicator,
            lanes,
            fence,
            capacity,
        } = parts;
        let (lost, told) = mpsc::channel(LOST_MAX);
        let matches = Self {
            logs: Logs::start(&context),
            capacity,
            under_way: UnderWay::default(),
            summoning: Default::default(),
            unrestorable: Default::default(),
            pinned: Pinned::default(),
            awaited_parked: Mutex::default(),
            unresumed: Default::default(),
            unrestored: Default::default(),
            waking: Default::default(),
            shared_pages: SharedPages::default(),
            catalog: Default::default(),
            turns: super::promotion::Turns::default(),
            mod_trials: Arc::default(),
            trials: tokio::sync::Semaphore::new(std::thread::available_parallelism().map_or(1, |count| count.get())),
            context,
            member,
            peers,
            directory,
            executor,
            modules,
            saver,
            replicator,
            incoming: Incoming::default(),
            lanes,
            fence,
            unconfirmed: Mutex::default(),
            lost,
        };
        (Arc::new(matches), told)
    }

    /// The threads that run the matches.
    pub fn executor(&self) -> &Executor {
        &self.executor
    }

    pub fn logs(&self) -> &Arc<Logs> {
        &self.logs
    }

    pub fn modules(&self) -> &Modules {
        &self.modules
    }

    /// The copies of matches, here and elsewhere.
    pub fn replicator(&self) -> &Arc<Replicator> {
        &self.replicator
    }

    /// How many matches of this node should have a backup, and have none.
    pub fn without_backup(&self) -> usize {
        self.executor.count(|listing| listing.lacks_backup)
    }

    /// How many matches this node takes.
    pub fn capacity(&self) -> &Capacity {
        &self.capacity
    }

    /// Ends the lease for good: matches under it send nothing more, and no copy is taken over.
    pub fn seal(&self) {
        self.fence.seal();
    }

    /// What the other ready nodes together lack to take over this node's matches that have backups, if anything.
    pub fn others_lack(&self) -> Option<&'static str> {
        let members = self.context.cluster().members().borrow().clone();
        let others = members
            .ready()
            .filter(|member| member.peer.node.as_str() != self.context.local().name.as_str());
        let surviving = self
            .executor
            .count(|listing| listing.backup.is_some() || listing.lacks_backup);
        self.capacity
            .others_lack(surviving as u64, &others.map(Headroom::of).collect::<Vec<_>>())
    }

    /// Tells every gateway that the match is on this node now. A gateway that misses this looks the match up when the
    /// previous owner is gone, or answers that it does not have the match.
    pub(super) fn announce(&self, match_id: MatchId, epoch: u64, incarnation: u64) {
        let message = Down::Here {
            target: match_id,
            epoch,
            incarnation,
        };
        let bytes = message.to_wire();
        let members = self.context.cluster().members().borrow().clone();
        for member in members.iter() {
            let listens = match member.state {
                MemberState::Ready | MemberState::Draining | MemberState::Joining | MemberState::Suspect => true,
                MemberState::Leaving | MemberState::Dead => false,
            };
            let name = member.peer.node.as_str().parse::<NodeName>().ok();
            let Some(name) = name.filter(|name| listens && *name != self.context.local().name) else {
                continue;
            };
            if let Some(node) = node_id(&name)
                && let Err(error) = self.context.cluster().send(&node, DOWN, bytes.clone())
            {
                tracing::debug!(target = %match_id, %name, %error, "the match's new owner was not announced");
            }
        }
        self.lanes.announce(message);
    }
}
