//! Computes the membership events: the transitions of each life (one run of a node process). Does no I/O; the queues to subscribers are in
//! `changes/feed.rs`.
//!
//! A change is found by comparing two views of the members, never by listening to the rules that led from one to the other. So the
//! stream cannot disagree with [`Members`]: folding it ([`Members::apply`]) gives the later view exactly, and a subscriber that was
//! too slow is served by one more comparison.
//!
//! The invariant, for each node: a life arrives before any other event about it, it departs before it or a newer life arrives,
//! and no event is repeated. As a state machine, of which `tests.rs` checks every step:
//!
//! ```text
//! absent --Arrived--> present --Departed{Died, Left}--> departed --Forgotten--> absent
//!                     present --State, Facts--> present
//!                     present --Departed{Superseded, Missed}--> absent      (after Superseded, the newer life arrives next)
//!                                departed --Arrived--> present              (the same life: it was only out of reach)
//!                                departed --Facts--> departed                (it is out of reach for us, and others hear it)
//! absent --Remembered--> departed                                           (it departed before the subscriber looked)
//! ```
#![deny(clippy::disallowed_methods)]

pub(crate) mod feed;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::identity::Peer;
use crate::member::{Member, MemberState, Members};

/// A membership event: what happened to one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The node process that the event is about, with its current address.
    pub peer: Peer,
    /// What happened.
    pub kind: ChangeKind,
}

/// A membership transition of one life (one run of a node process).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeKind {
    /// The node process is now a member. After `Departed { why: Died }` it is a member *again*: the same process was unreachable or paused,
    /// and has lost none of its state. A restarted process has a higher generation.
    Arrived {
        /// The member's current state.
        state: MemberState,
        /// The key-value facts that the member publishes about itself.
        facts: Arc<BTreeMap<String, String>>,
        /// The version of the mesh protocol that the member speaks. See [`Member::mesh_version`].
        mesh_version: u32,
    },
    /// A member's state has changed, which includes becoming suspect or ceasing to be.
    State {
        /// The previous state.
        from: MemberState,
        /// The new state. Never `Dead`, which is reported as a departure.
        to: MemberState,
    },
    /// A member's facts, address or protocol version have changed. This can also be reported for a departed node that is still listed,
    /// through other nodes' gossip. That does not make it a member again.
    Facts {
        /// All of the member's current facts.
        facts: Arc<BTreeMap<String, String>>,
        /// The version of the mesh protocol that the member speaks. See [`Member::mesh_version`].
        mesh_version: u32,
    },
    /// The node process is gone, as far as this node can tell.
    Departed {
        /// The reason for the departure.
        why: Departure,
    },
    /// Reports a node that departed before the subscriber saw it. It is still listed, but is not an active member.
    Remembered {
        /// The departed node's state: `Dead` or `Leaving`.
        state: MemberState,
        /// The facts that the departed node had published.
        facts: Arc<BTreeMap<String, String>>,
        /// The version of the mesh protocol that the node spoke. See [`Member::mesh_version`].
        mesh_version: u32,
    },
    /// A departed node was removed from the member list.
    Forgotten,
}

/// The reason why a node process counts as departed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Departure {
    /// The node said goodbye. That process will not come back, and stays listed for a few seconds.
    Left,
    /// The node answered no probe, so it is presumed dead. It stays listed for 15 minutes, and may arrive again.
    Died,
    /// A newer process of the same node has replaced this one. Its arrival is the next event.
    Superseded,
    /// The node is no longer listed, and this subscriber lagged too far behind to learn why.
    Missed,
}

impl Departure {
    /// Returns the name in lower case, as logs carry it.
    pub fn as_str(self) -> &'static str {
        match self {
            Departure::Left => "left",
            Departure::Died => "died",
            Departure::Superseded => "superseded",
            Departure::Missed => "missed",
        }
    }
}

impl Members {
    /// Applies a change to this view of the members. A change that is out of sequence is applied as far as it makes sense.
    pub(crate) fn apply(&mut self, change: &Change) {
        let node = &change.peer.node;
        match &change.kind {
            ChangeKind::Arrived {
                state,
                facts,
                mesh_version,
            }
            | ChangeKind::Remembered {
                state,
                facts,
                mesh_version,
            } => {
                let member = Member {
                    peer: change.peer.clone(),
                    state: *state,
                    facts: Arc::clone(facts),
                    departed: matches!(change.kind, ChangeKind::Remembered { .. }),
                    mesh_version: *mesh_version,
                    rtt: None,
                };
                self.by_node.insert(node.clone(), member);
            }
            ChangeKind::Departed {
                why: Departure::Superseded | Departure::Missed,
            }
            | ChangeKind::Forgotten => {
                self.by_node.remove(node);
            }
            ChangeKind::State { .. } | ChangeKind::Facts { .. } | ChangeKind::Departed { .. } => {
                let Some(member) = self.by_node.get_mut(node) else {
                    return;
                };
                member.peer = change.peer.clone();
                match &change.kind {
                    ChangeKind::State { to, .. } => member.state = *to,
                    ChangeKind::Facts { facts, mesh_version } => {
                        member.facts = Arc::clone(facts);
                        member.mesh_version = *mesh_version;
                    }
                    ChangeKind::Departed { why } => {
                        member.departed = true;
                        member.state = match why {
                            Departure::Died => MemberState::Dead,
                            Departure::Left | Departure::Superseded | Departure::Missed => MemberState::Leaving,
                        };
                    }
                    ChangeKind::Arrived { .. } | ChangeKind::Remembered { .. } | ChangeKind::Forgotten => {}
                }
            }
        }
    }
}

/// Returns the changes between two views of the members, node by node. Facts come before states, so a subscriber has a node's facts by the
/// time it sees that node ready.
pub(crate) fn between(before: &Members, after: &Members) -> Vec<Change> {
    let mut changes = Vec::new();
    for (node, old) in &before.by_node {
        match after.by_node.get(node) {
            Some(new) if new.peer.generation == old.peer.generation => same_life(old, new, &mut changes),
            Some(new) => {
                let superseded = new.peer.generation > old.peer.generation;
                ended(
                    old,
                    if superseded {
                        Departure::Superseded
                    } else {
                        Departure::Missed
                    },
                    &mut changes,
                );
                began(new, &mut changes);
            }
            None => ended(old, Departure::Missed, &mut changes),
        }
    }
    for (node, new) in &after.by_node {
        if !before.by_node.contains_key(node) {
            began(new, &mut changes);
        }
    }
    changes
}

fn same_life(old: &Member, new: &Member, changes: &mut Vec<Change>) {
    let mut say = |kind| {
        changes.push(Change {
            peer: new.peer.clone(),
            kind,
        })
    };
    if old.departed && !new.departed {
        say(ChangeKind::Arrived {
            state: new.state,
            facts: Arc::clone(&new.facts),
            mesh_version: new.mesh_version,
        });
        return;
    }
    if old.facts != new.facts || old.peer.addr != new.peer.addr || old.mesh_version != new.mesh_version {
        say(ChangeKind::Facts {
            facts: Arc::clone(&new.facts),
            mesh_version: new.mesh_version,
        });
    }
    if new.departed && !old.departed {
        let why = if new.state == MemberState::Dead {
            Departure::Died
        } else {
            Departure::Left
        };
        say(ChangeKind::Departed { why });
    } else if old.state != new.state {
        say(ChangeKind::State {
            from: old.state,
            to: new.state,
        });
    }
}

/// Appends the final event for a member that is no longer listed: `Departed`, or `Forgotten` if it had already departed.
fn ended(old: &Member, why: Departure, changes: &mut Vec<Change>) {
    let kind = if old.departed {
        ChangeKind::Forgotten
    } else {
        ChangeKind::Departed { why }
    };
    changes.push(Change {
        peer: old.peer.clone(),
        kind,
    });
}

/// Appends the first event for a newly listed member: `Arrived`, or `Remembered` if it has already departed.
fn began(new: &Member, changes: &mut Vec<Change>) {
    let (state, facts, mesh_version) = (new.state, Arc::clone(&new.facts), new.mesh_version);
    let kind = if new.departed {
        ChangeKind::Remembered {
            state,
            facts,
            mesh_version,
        }
    } else {
        ChangeKind::Arrived {
            state,
            facts,
            mesh_version,
        }
    };
    changes.push(Change {
        peer: new.peer.clone(),
        kind,
    });
}
