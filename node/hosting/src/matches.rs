//! The matches of this node: everything that is needed to run them, and to find those of other nodes.
//!
//! The operations on matches are methods of [`Matches`] in the files beside this one: `create`, `start`, `locate`,
//! `list`, `lost`. `rookery_executor` decides when the events of a match are applied. Sessions are not known here: they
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

/// The capacity of the queue of matches that this node has lost to others, and whose players are not told yet. Telling them needs a look-up
/// of the match, so this equals the limit on look-ups.
const LOST_MAX: usize = 65_536;

/// The components from which [`Matches`] is built.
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
    /// The matches of this node that could not be restored at the last try, with their epochs.
    pub(super) unrestorable: parking_lot::Mutex<std::collections::BTreeMap<rookery_protocol::MatchId, u64>>,
    /// The names of the on-demand zones that this node is creating. They count towards their pattern's limit before the database has them.
    pub(super) summoning: parking_lot::Mutex<std::collections::BTreeSet<String>>,
    pub(super) pinned: Pinned,
    /// Parked matches for which somebody waits.
    pub(super) awaited_parked: Mutex<BTreeSet<MatchId>>,
    /// Parked matches that this node could not resume.
    pub(super) unresumed: super::stuck::Stuck,
    /// Matches that this node has taken over, but could not restore.
    pub(super) unrestored: super::stuck::Stuck,
    pub(super) waking: super::parking::Waking,
    pub(super) shared_pages: SharedPages,
    pub(super) catalog: super::mods::Catalog,
    pub(super) turns: super::promotion::Turns,
    /// Limits how many upgrade trials and rollbacks run on a copy of a match at the same time.
    pub(super) trials: tokio::sync::Semaphore,
    /// Limits upgrade trials and rollbacks of mods to one at a time, across all mods.
    pub(super) mod_trials: Arc<tokio::sync::Mutex<()>>,
    /// Matches, with their epochs, of which it is not known yet whether their rows say `running`.
    pub(super) unconfirmed: Mutex<HashSet<(MatchId, u64)>>,
    pub(super) lost: mpsc::Sender<MatchId>,
}

impl Matches {
    /// Creates the node's `Matches`. Also returns a queue of matches that turned out to belong to other nodes. The caller must notify the
    /// players who are connected to them through this node.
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

    /// The replicator, which manages the replicas of matches on this node and on others.
    pub fn replicator(&self) -> &Arc<Replicator> {
        &self.replicator
    }

    /// How many matches of this node should have a backup, and have none.
    pub fn without_backup(&self) -> usize {
        self.executor.count(|listing| listing.lacks_backup)
    }

    /// This node's capacity for matches.
    pub fn capacity(&self) -> &Capacity {
        &self.capacity
    }

    /// Ends the node's lease permanently: matches under it send nothing more, and this node takes over no match that it backs up.
    pub fn seal(&self) {
        self.fence.seal();
    }

    /// Names the resource that the other ready nodes together lack to take over this node's replicated matches. `None` if they have enough.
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
