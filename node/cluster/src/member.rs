//! This node as a member of its cluster: whether it has joined and is ready, which other nodes are alive, and under
//! which URLs clients reach them.
//!
//! All answers come from the mesh's current view of the members. Nothing here sends a request to another node;
//! [`Peers`](super::peers::Peers) does that.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use rookery_boxed::boxed;
use rookery_gossip::{Member, MemberState, Members, NodeId, Peer};
use rookery_protocol::{NodeLife, NodeName};
use tokio::sync::watch;

use super::draining::Draining;
use super::facts::{region_of, zone_fact};
use super::node_leases::{Roll, Standing};
use crate::context::NodeContext;

/// How often an isolated node checks whether it can trust its view of the cluster's members again.
const TRUSTED_POLL: Duration = Duration::from_millis(50);

/// This node as a member of its cluster.
pub struct LocalMember {
    pub(super) context: Arc<NodeContext>,
    /// When this node joined the cluster, by `NodeContext::now_ms`.
    joined_ms: OnceLock<u64>,
    /// Since when this node has reached neither the database nor a majority of nodes.
    pub(super) unsupported_since_ms: Mutex<Option<u64>>,
    /// Whether this node cannot write to the database while other nodes can.
    pub(super) is_down_here: AtomicBool,
    region: Option<String>,
    draining: Draining,
    pub(super) node_leases: Roll,
    /// The step of its start that keeps the node from being ready, as `/readyz` reports it.
    pub(super) preparing: Mutex<Option<String>>,
    /// Why a peer refused to admit this node when it tried to join. The reason is kept until a peer admits it, since the one that refused
    /// may just be restarting.
    pub(super) not_admitted: Mutex<Option<String>>,
    /// Signals changes of this node's readiness or connectivity (`Standing`) that do not come from the member list.
    pub(super) changed: watch::Sender<()>,
}

/// Wakes a task when the member list, this node's readiness or its connectivity (`Standing`) may have changed.
pub struct ViewChanges {
    members: watch::Receiver<Arc<Members>>,
    own: watch::Receiver<()>,
}

#[boxed]
impl ViewChanges {
    /// Waits for the next change, and returns at once if there was one since the last call. It is safe to cancel.
    pub async fn next(&mut self) {
        tokio::select! {
            Ok(()) = self.members.changed() => {}
            Ok(()) = self.own.changed() => {}
            else => std::future::pending().await,
        }
    }
}

#[boxed]
impl LocalMember {
    pub fn new(context: Arc<NodeContext>) -> Self {
        let region = zone_fact(context.config().node.region.as_deref());
        if let Some(region) = &region {
            context.store().report_region(region);
        }
        Self {
            unsupported_since_ms: Mutex::default(),
            is_down_here: AtomicBool::new(false),
            node_leases: Roll::new(&context.config().timing()),
            preparing: Mutex::default(),
            not_admitted: Mutex::default(),
            changed: watch::Sender::default(),
            region,
            context,
            joined_ms: OnceLock::new(),
            draining: Draining::default(),
        }
    }

    /// Marks this node as joined: another node answered, or none did within the time that the start allows.
    pub fn set_joined(&self) {
        self.joined_ms.get_or_init(|| self.context.now_ms());
        self.changed.send_replace(());
    }

    /// Subscribes to changes of the view. Call it before reading the view, so that none is missed.
    pub fn changes(&self) -> ViewChanges {
        ViewChanges {
            members: self.context.cluster().members(),
            own: self.changed.subscribe(),
        }
    }

    /// Sets the startup step that this node is performing before it joins. It is reported as the reason why the node is not ready.
    pub fn set_preparing(&self, what: Option<String>) {
        *self.preparing.lock() = what;
    }

    pub(crate) fn is_joined(&self) -> bool {
        self.joined_ms.get().is_some()
    }

    /// How long this node has been both a joined member and connected to the database, without interruption.
    pub fn serving_for_ms(&self) -> u64 {
        let joined_for_ms = self
            .joined_ms
            .get()
            .map_or(0, |at_ms| self.context.now_ms().saturating_sub(*at_ms));
        joined_for_ms.min(self.context.store().steady_for_ms())
    }

    /// Whether this node is ordered to leave the cluster, and by when.
    pub fn draining(&self) -> &Draining {
        &self.draining
    }

    /// The URLs of all nodes that accept clients: this node's first, then those of its region.
    pub fn urls(&self) -> Vec<String> {
        let members = self.context.cluster().members().borrow().clone();
        let local = self.context.local();
        let url = |member: &Member| member.facts.get("ep").cloned();
        let here = node_id(&local.name).and_then(|node| members.get(&node).and_then(url));
        let mut others: Vec<&Member> = members
            .ready()
            .filter(|member| member.peer.node.as_str() != local.name.as_str())
            .collect();
        others.sort_by_key(|member| region_of(member) != self.region());
        here.into_iter().chain(others.into_iter().filter_map(url)).collect()
    }

    /// This node's region.
    pub fn region(&self) -> Option<&str> {
        self.region.as_deref()
    }

    /// The region of a member.
    pub fn region_of(&self, name: &NodeName) -> Option<String> {
        self.find(name).as_ref().and_then(region_of).map(str::to_owned)
    }

    /// The regions that have a ready node, each with the URLs of those nodes.
    pub fn regions(&self) -> BTreeMap<String, Vec<String>> {
        let members = self.context.cluster().members().borrow().clone();
        let mut regions: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for member in members.ready() {
            if let Some(region) = region_of(member) {
                let urls = regions.entry(region.to_owned()).or_default();
                urls.extend(member.facts.get("ep").cloned());
            }
        }
        regions
    }

    /// Whether any member is in this region, in whichever state it is.
    pub fn has_region(&self, region: &str) -> bool {
        let members = self.context.cluster().members().borrow().clone();
        members.iter().any(|member| region_of(member) == Some(region))
    }

    /// The URLs of the other nodes that accept clients.
    pub fn other_urls(&self) -> Vec<String> {
        let mut urls = self.urls();
        urls.drain(..urls.len().min(1));
        urls
    }

    /// The URLs of nodes that this node cannot reach, but that still renew their leases in the database.
    pub fn unheard_urls(&self) -> Vec<String> {
        let members = self.context.cluster().members().borrow().clone();
        let renews = |member: &&Member| life_of(&member.peer).is_some_and(|life| !self.may_have_stopped(&life));
        let unheard = members
            .iter()
            .filter(|member| member.state == MemberState::Dead)
            .filter(renews);
        unheard.filter_map(|member| member.facts.get("ep").cloned()).collect()
    }

    /// Whether this node is a ready member of its cluster: only then may it be given matches and cluster-wide duties.
    pub fn is_ready(&self) -> bool {
        let own = self.find(&self.context.local().name);
        self.is_joined()
            && own.is_some_and(|member| member.state == MemberState::Ready)
            && self.standing() != Standing::CutOff
    }

    /// Whether a node of this name is a member that is reachable, or may be (it is only suspected to be down).
    pub fn is_alive(&self, name: &NodeName) -> bool {
        *name == self.context.local().name || self.find(name).is_some_and(|member| may_answer(member.state))
    }

    /// Whether this generation of a node is a member that may own matches, in this node's view.
    pub fn is_member(&self, life: &NodeLife) -> bool {
        let local = self.context.local();
        if life.name == local.name {
            return life == local;
        }
        self.find(&life.name)
            .is_some_and(|member| may_answer(member.state) && member.peer.generation == life.generation)
    }

    /// Whether this generation of a node is known to have ended: the node left, or a later generation exists.
    pub fn is_gone(&self, life: &NodeLife) -> bool {
        let local = self.context.local();
        if life.name == local.name {
            return life.generation < local.generation;
        }
        self.find(&life.name).is_some_and(|member| {
            member.peer.generation > life.generation || (member.peer.generation == life.generation && member.departed)
        })
    }

    /// Waits until this node trusts its own view of the cluster, and returns whether this generation of another node is still gone then. An
    /// isolated node sees all others as dead, so it waits until it reaches them again, or the database shows that they have stopped.
    pub async fn stays_gone(&self, life: &NodeLife) -> bool {
        if self.trusts_view() {
            return true;
        }
        loop {
            tokio::time::sleep(TRUSTED_POLL).await;
            if self.is_member(life) {
                return false;
            } else if self.trusts_view() {
                return true;
            }
        }
    }

    /// Finds the member with this name, whatever its generation.
    pub fn find(&self, name: &NodeName) -> Option<Member> {
        let members = self.context.cluster().members().borrow().clone();
        members.get(&node_id(name)?).cloned()
    }
}

/// Whether a member in this state may answer requests: it is alive, or only suspected to be down.
pub(super) fn may_answer(state: MemberState) -> bool {
    match state {
        MemberState::Joining | MemberState::Ready | MemberState::Draining | MemberState::Suspect => true,
        MemberState::Leaving | MemberState::Dead => false,
    }
}

/// The id under which the mesh knows a node.
pub fn node_id(name: &NodeName) -> Option<NodeId> {
    name.as_str().parse().ok()
}

/// Returns the node name and generation of a mesh peer. `None` if its name is not a valid [`NodeName`].
pub fn life_of(peer: &Peer) -> Option<NodeLife> {
    Some(NodeLife {
        name: peer.node.as_str().parse().ok()?,
        generation: peer.generation,
    })
}
