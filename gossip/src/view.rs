//! Maintains the membership view: which life (one run of a node's process) of each node is a member. No IO. Its inputs are gossip,
//! connections and the findings of `suspicion.rs`. It reports which lives have arrived, which are gone, and which should be probed.
//!
//! The invariants: a node has at most one life, and a higher generation, once seen alive, ends every lower one for good. A finding about
//! one life changes no other, because it may arrive late, after gossip has already brought the node's next life.
#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use crate::broadcast::GroupNodes;
use crate::group;
use crate::identity::{GENERATION_MAX, Identity, Life, NodeId, Peer};
use crate::member::{Member, MemberState, Members};
use crate::own;
use crate::suspicion::{Sign, Time};

/// How long a dead node is listed, so that operators see which one is missing. Until then it may come back as the same member; later it
/// arrives as a new one.
const DEAD_LISTED_FOR: Duration = Duration::from_secs(15 * 60);

/// How long a node that has left stays in the member list, so that code which polls the list can see why it is gone.
const LEFT_LISTED_FOR: Duration = Duration::from_secs(3);

/// How long after a node's clean shutdown its heartbeats are ignored. Other members may still be relaying its last ones.
const PARTED_FOR: Duration = Duration::from_secs(60);

/// What gossip knows about one run of a node.
#[derive(Debug, Clone)]
pub(crate) struct Report {
    pub(crate) life: Life,
    pub(crate) gossip_addr: SocketAddr,
    /// Whether the gossip library's failure detector considers the node alive.
    pub(crate) live: bool,
    /// Whether the node's heartbeat counter has risen since the last report.
    pub(crate) heard: bool,
    /// All of the node's gossip keys and values, if they have changed since the last report.
    pub(crate) stated: Option<Vec<(String, String)>>,
}

#[derive(Debug)]
pub(crate) enum Input {
    /// Gossip's current report on every node that it knows.
    Gossip(Vec<Report>),
    /// A control connection to this peer was established.
    Connected(Identity),
    /// The control connection to this peer has ended.
    Disconnected {
        life: Life,
        parting: Parting,
    },
    /// This run of a node was seen at the other end of a data connection.
    Seen(Life),
    Suspected(Life),
    Cleared(Life),
    Died(Life),
    /// An operator has asked to remove this departed member from the list.
    Forget(Life),
}

/// How a connection ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Parting {
    /// The peer closed the connection to announce that it is leaving.
    Goodbye,
    /// The connection broke.
    Lost,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Effect {
    /// This run of a node has become a member, for the first time or again.
    Arrived(Identity),
    /// This run of a node has ended: it is dead, has left or was superseded.
    Gone(Life),
    /// The failure detector should start monitoring this run of a node.
    Watch(Life),
    Forget(Life),
    Doubt(Life),
    Sign(Life, Sign),
    /// Another process runs under this node's name, with a newer generation.
    Superseded {
        by_generation: u64,
    },
}

/// The most gossip keys accepted from a member: several times what a node may publish. `gossip_filter.rs` has checked their lengths.
const KEYS_MAX: usize = 4_096;

/// The maximum length of an address, which is a host name and a port.
const ADDR_LEN_MAX: usize = 260;

#[derive(Debug)]
struct Entry {
    identity: Identity,
    state: MemberState,
    facts: Arc<BTreeMap<String, String>>,
    groups: Vec<String>,
    mesh_version: u32,
    keys: usize,
    /// Whether the member's gossip keys have arrived. A connection can make a node a member before they do.
    stated: bool,
    live: bool,
    connected: bool,
    condition: Condition,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Condition {
    Well,
    Suspect,
    Dead { since: Time },
    Left,
}

impl Entry {
    fn new(identity: Identity) -> Self {
        Self {
            identity,
            state: MemberState::Joining,
            facts: Arc::default(),
            groups: Vec::new(),
            mesh_version: 1,
            keys: 0,
            stated: false,
            live: false,
            connected: false,
            condition: Condition::Well,
        }
    }

    fn hear(&mut self, stated: Vec<(String, String)>) {
        let mut facts = BTreeMap::new();
        self.groups.clear();
        self.keys = stated.len();
        self.stated = true;
        for (key, value) in stated.into_iter().take(KEYS_MAX) {
            if key == own::STATE_KEY {
                // An unknown state, of a later version, counts as `Joining`, which gets no work.
                self.state = MemberState::stated(&value).unwrap_or(MemberState::Joining);
            } else if key == own::ADDR_KEY {
                if value.len() <= ADDR_LEN_MAX && value.bytes().all(|byte| byte.is_ascii_graphic()) {
                    self.identity.peer.addr = value;
                }
            } else if key == own::VERSION_KEY {
                self.mesh_version = value.parse().unwrap_or(1);
            } else if let Some(fact) = key.strip_prefix(own::FACT_PREFIX) {
                facts.insert(fact.to_owned(), value);
            } else if let Some(group) = key.strip_prefix(own::GROUP_PREFIX).and_then(group::decode) {
                // A group that has just become empty is still stated, with no members.
                if value != "0" {
                    self.groups.push(group);
                }
            }
        }
        self.facts = Arc::new(facts);
    }

    /// Whether the member is neither dead nor has left.
    fn is_present(&self) -> bool {
        matches!(self.condition, Condition::Well | Condition::Suspect)
    }

    fn shown_state(&self) -> MemberState {
        match self.condition {
            Condition::Well => self.state,
            Condition::Suspect => MemberState::Suspect,
            Condition::Dead { .. } => MemberState::Dead,
            Condition::Left => MemberState::Leaving,
        }
    }
}

#[derive(Debug)]
pub(crate) struct View {
    local: Life,
    entries: BTreeMap<NodeId, Entry>,
    /// The node generations that have shut down cleanly, and when. Their last heartbeats keep circulating for a while.
    parted: BTreeMap<Life, Time>,
    peers_max: usize,
}

impl View {
    pub(crate) fn new(local: Life, peers_max: usize) -> Self {
        Self {
            local,
            peers_max,
            entries: BTreeMap::new(),
            parted: BTreeMap::new(),
        }
    }

    pub(crate) fn step(&mut self, now: Time, input: Input, out: &mut Vec<Effect>) {
        match input {
            Input::Gossip(reports) => self.gossip(now, reports, out),
            Input::Connected(identity) => self.connected(identity, out),
            Input::Disconnected { life, parting } => self.disconnected(now, &life, parting, out),
            Input::Seen(life) => {
                if self.entry(&life).is_some() {
                    out.push(Effect::Sign(life, Sign::Direct));
                }
            }
            Input::Suspected(life) => {
                self.mark(&life, Condition::Suspect);
            }
            Input::Cleared(life) => self.cleared(&life, out),
            Input::Died(life) => self.died(now, life, out),
            Input::Forget(life) => self.forget(&life, out),
        }
    }

    /// Lists all members, with `own` as this node's entry.
    pub(crate) fn members(&self, own: Member) -> Members {
        let mut by_node: BTreeMap<NodeId, Member> = BTreeMap::new();
        for (node, entry) in &self.entries {
            let member = Member {
                peer: entry.identity.peer.clone(),
                state: entry.shown_state(),
                facts: Arc::clone(&entry.facts),
                departed: !entry.is_present(),
                mesh_version: entry.mesh_version,
                rtt: None,
            };
            by_node.insert(node.clone(), member);
        }
        by_node.insert(own.peer.node.clone(), own);
        Members { by_node }
    }

    /// For each group, the other nodes that have members in it. Suspected nodes are included, so they still get the group's messages.
    pub(crate) fn group_nodes(&self) -> GroupNodes {
        let mut nodes = GroupNodes::default();
        for (node, entry) in self.entries.iter().filter(|(_, entry)| entry.is_present()) {
            for group in &entry.groups {
                nodes.by_group.entry(group.clone()).or_default().push(node.clone());
            }
        }
        nodes
    }

    /// The members that are not dead and have not left, in name order, each with the state that it publishes.
    pub(crate) fn present(&self) -> impl Iterator<Item = (Life, MemberState)> {
        let present = self.entries.values().filter(|entry| entry.is_present());
        present.map(|entry| (entry.identity.peer.life(), entry.state))
    }

    /// The identity of this run of a node, if it is the node's current one.
    pub(crate) fn identity(&self, life: &Life) -> Option<&Identity> {
        let entry = self.entries.get(&life.node);
        let identity = entry.map(|entry| &entry.identity);
        identity.filter(|identity| identity.peer.generation == life.generation)
    }

    /// Whether the view needs all gossip keys of this run of a node, changed or not. Keys reported before it became a member were
    /// discarded.
    pub(crate) fn lacks_statement(&self, life: &Life) -> bool {
        self.entries.get(&life.node).is_none_or(|entry| {
            let generation = entry.identity.peer.generation;
            generation < life.generation || (generation == life.generation && !entry.stated)
        })
    }

    /// The next member after `last`, in name order and wrapping around, that is connected but that gossip does not consider alive.
    pub(crate) fn next_unheard(&self, last: Option<&NodeId>) -> Option<&Identity> {
        let from = last.map_or(Bound::Unbounded, Bound::Excluded);
        let after = self.entries.range::<NodeId, _>((from, Bound::Unbounded));
        after
            .chain(&self.entries)
            .map(|(_, entry)| entry)
            .find(|entry| entry.connected && !entry.live && entry.is_present())
            .map(|entry| &entry.identity)
    }

    /// Whether there is a control connection to the node, and how many gossip keys it publishes.
    pub(crate) fn figures(&self, node: &NodeId) -> (bool, usize) {
        self.entries
            .get(node)
            .map_or((false, 0), |entry| (entry.connected, entry.keys))
    }

    /// How many gossip keys the other nodes publish in total.
    pub(crate) fn keys(&self) -> usize {
        self.entries.values().map(|entry| entry.keys).sum()
    }

    /// Whether no other member is present.
    pub(crate) fn is_alone(&self) -> bool {
        !self.entries.values().any(Entry::is_present)
    }

    fn entry(&mut self, life: &Life) -> Option<&mut Entry> {
        self.entries
            .get_mut(&life.node)
            .filter(|entry| entry.identity.peer.generation == life.generation)
    }

    /// Marks a present member as suspect or dead, and returns its entry. Does nothing for one that is already gone.
    fn mark(&mut self, life: &Life, condition: Condition) -> Option<&mut Entry> {
        let entry = self.entry(life).filter(|entry| entry.is_present())?;
        entry.condition = condition;
        Some(entry)
    }

    fn died(&mut self, now: Time, life: Life, out: &mut Vec<Effect>) {
        let Some(entry) = self.mark(&life, Condition::Dead { since: now }) else {
            return;
        };
        if entry.state == MemberState::Leaving {
            // It had stated that it leaves; only the goodbye was lost.
            self.part(now, &life, out);
        } else {
            out.push(Effect::Gone(life));
        }
    }

    /// Marks this run of a node as having left, which is final.
    fn part(&mut self, now: Time, life: &Life, out: &mut Vec<Effect>) {
        if let Some(entry) = self.entry(life) {
            entry.condition = Condition::Left;
        }
        self.parted.insert(life.clone(), now);
        out.push(Effect::Gone(life.clone()));
        out.push(Effect::Forget(life.clone()));
    }

    /// Removes a departed member from the list. A member that is present in this node's view stays, even if the node that took the
    /// operator's request sees it as departed.
    fn forget(&mut self, life: &Life, out: &mut Vec<Effect>) {
        let departed = self.entries.get(&life.node).filter(|entry| !entry.is_present());
        let listed = departed.map(|entry| entry.identity.peer.life());
        if let Some(listed) = listed.filter(|listed| listed.generation <= life.generation) {
            self.entries.remove(&listed.node);
            out.push(Effect::Forget(listed));
        }
    }

    fn cleared(&mut self, life: &Life, out: &mut Vec<Effect>) {
        let Some(entry) = self.entry(life) else {
            return;
        };
        match entry.condition {
            Condition::Dead { .. } => {
                entry.condition = Condition::Well;
                out.push(Effect::Arrived(entry.identity.clone()));
            }
            Condition::Suspect => entry.condition = Condition::Well,
            Condition::Well | Condition::Left => {}
        }
    }

    /// Makes this generation the node's only entry and returns it, unless a newer generation is known.
    fn admit(&mut self, identity: Identity, out: &mut Vec<Effect>) -> Option<&mut Entry> {
        let life = identity.peer.life();
        if life.node == self.local.node {
            if life.generation > self.local.generation {
                out.push(Effect::Superseded {
                    by_generation: life.generation,
                });
            }
            return None;
        }
        match self
            .entries
            .get(&life.node)
            .map(|entry| (entry.identity.peer.generation, entry.condition))
        {
            Some((generation, _)) if generation > life.generation => return None,
            Some((generation, _)) if generation == life.generation => {}
            present => {
                if let Some((generation, condition)) = present {
                    let former = Life {
                        node: life.node.clone(),
                        generation,
                    };
                    if matches!(condition, Condition::Well | Condition::Suspect) {
                        out.push(Effect::Gone(former.clone()));
                    }
                    out.push(Effect::Forget(former));
                }
                out.push(Effect::Watch(life.clone()));
                out.push(Effect::Arrived(identity.clone()));
                self.entries.insert(life.node.clone(), Entry::new(identity));
            }
        }
        self.entry(&life)
    }

    fn connected(&mut self, identity: Identity, out: &mut Vec<Effect>) {
        let life = identity.peer.life();
        if let Some(entry) = self.admit(identity, out) {
            entry.connected = true;
            out.push(Effect::Sign(life, Sign::Direct));
        }
    }

    /// Whether a connection's end means that the peer left cleanly. A lost one counts too, if the peer had announced its leaving.
    pub(crate) fn is_goodbye(&self, life: &Life, parting: Parting) -> bool {
        let leaves = |entry: &Entry| entry.identity.peer.life() == *life && entry.state == MemberState::Leaving;
        parting == Parting::Goodbye || self.entries.get(&life.node).is_some_and(leaves)
    }

    fn disconnected(&mut self, now: Time, life: &Life, parting: Parting, out: &mut Vec<Effect>) {
        let says_goodbye = self.is_goodbye(life, parting);
        let Some(entry) = self.entry(life) else {
            return;
        };
        entry.connected = false;
        match entry.condition {
            Condition::Left => {}
            Condition::Dead { .. } if says_goodbye => {
                // It is known to be gone already; now it is known that it will not come back.
                entry.condition = Condition::Left;
                self.parted.insert(life.clone(), now);
                out.push(Effect::Forget(life.clone()));
            }
            Condition::Well | Condition::Suspect if says_goodbye => self.part(now, life, out),
            Condition::Well => out.push(Effect::Doubt(life.clone())),
            Condition::Suspect | Condition::Dead { .. } => {}
        }
    }

    fn gossip(&mut self, now: Time, reports: Vec<Report>, out: &mut Vec<Effect>) {
        let remembered: BTreeSet<Life> = reports.iter().map(|report| report.life.clone()).collect();
        let mut fallen_silent = Vec::new();
        self.parted
            .retain(|life, at| remembered.contains(life) || now < *at + PARTED_FOR);
        for report in reports {
            fallen_silent.extend(self.report(report, out));
        }
        // Last, because the same reports may bring a newer life, which must not be suspected for the silence of the older one.
        for life in fallen_silent {
            if self.entry(&life).is_some() {
                out.push(Effect::Doubt(life));
            }
        }
        self.entries.retain(|_, entry| {
            let life = entry.identity.peer.life();
            entry.live &= remembered.contains(&life);
            match entry.condition {
                // At every look: a helper that can reach the peer may have cleared it, and then the next silence must not go unnoticed.
                Condition::Well if !entry.live && !entry.connected => out.push(Effect::Doubt(life)),
                Condition::Well | Condition::Suspect => {}
                Condition::Left => {
                    let has_just_left = self.parted.get(&life).is_some_and(|at| now < *at + LEFT_LISTED_FOR);
                    return (entry.live && has_just_left) || entry.connected;
                }
                Condition::Dead { since } if now >= since + DEAD_LISTED_FOR && !entry.connected => {
                    out.push(Effect::Forget(life));
                    return false;
                }
                Condition::Dead { .. } => {}
            }
            true
        });
    }

    /// Applies gossip's report on one node. Returns that node if it is connected and gossip has just stopped considering it alive.
    fn report(&mut self, report: Report, out: &mut Vec<Effect>) -> Option<Life> {
        let Report {
            life,
            gossip_addr,
            live,
            heard,
            stated,
        } = report;
        if self.entry(&life).is_none() {
            // Gossip remembers the dead for a while; only who shows signs of life becomes a member, or who proves that the life which we
            // take for present is over.
            let supersedes = self
                .entries
                .get(&life.node)
                .is_some_and(|entry| entry.is_present() && entry.identity.peer.generation < life.generation);
            if self.parted.contains_key(&life) || !(supersedes || live && heard) {
                return None;
            }
            // Whoever holds the secret may state anybody under any number. `Quic::identify` and `Control::adopt` keep the same bounds.
            let is_known = self.entries.contains_key(&life.node);
            if life.generation > GENERATION_MAX || (!is_known && self.entries.len() >= self.peers_max) {
                return None;
            }
            let addr = gossip_addr.to_string();
            let peer = Peer {
                node: life.node.clone(),
                generation: life.generation,
                addr,
            };
            self.admit(Identity { peer, gossip_addr }, out)?;
        }
        let entry = self.entry(&life).expect("it is there or has just been admitted");
        if let Some(stated) = stated {
            entry.hear(stated);
        }
        let fell_silent = entry.live && !live;
        entry.live = live;
        if heard {
            out.push(Effect::Sign(life, Sign::Heartbeat));
            return None;
        }
        (fell_silent && entry.connected && entry.condition == Condition::Well).then_some(life)
    }
}

#[cfg(test)]
mod tests;
