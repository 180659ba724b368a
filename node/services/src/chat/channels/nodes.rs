//! Synchronizes chat state between nodes: which channels each node subscribes to, and who is in them there. It does no IO, and is part of
//! [`Channels`].
//!
//! Nodes send this to each other directly, over one ordered channel. After a lost connection, or a message that did not fit into a queue, a
//! node is sent the full state again. A `dm:` has no subscriptions: its lines go to the nodes of its players.

use std::collections::{BTreeSet, VecDeque};

use rookery_protocol::peer::ChatWord;
use rookery_protocol::{NodeLife, NodeName};

use super::{Channel, Channels, Effect};
use crate::chat::members::Change;
use crate::chat::name::ChannelName;

/// The most channels that another node may subscribe to. It cannot have more members than sockets.
const SUBSCRIPTIONS_MAX: usize = 1 << 20;

/// The most channel names in one message to another node.
const NAMES_PER_MESSAGE: usize = 500;

/// What this node's chat knows about another node: its subscriptions, and what it has acknowledged.
#[derive(Debug)]
pub(super) struct Node {
    generation: u64,
    subscriptions: BTreeSet<ChannelName>,
    /// The node has acknowledged our subscriptions up to this number.
    acknowledged: u64,
    /// Whether a message to the node was dropped because its queue was full. It is then sent the full state when there is room.
    needs_resync: bool,
}

impl Channels {
    /// The nodes that subscribe to a channel.
    pub(in crate::chat) fn subscribers(&self, name: &ChannelName) -> Vec<NodeName> {
        let subscribed = self.nodes.iter().filter(|(_, node)| node.subscriptions.contains(name));
        subscribed.map(|(node, _)| node.clone()).collect()
    }

    /// Whether a node has acknowledged our subscription with this number.
    pub(in crate::chat) fn has_acknowledged(&self, node: &NodeName, seq: u64) -> bool {
        self.nodes.get(node).is_some_and(|node| node.acknowledged >= seq)
    }

    /// Registers a run of another node, and sends it the full chat state if it is new. False if a newer run of that node is known.
    pub(in crate::chat) fn add_node(&mut self, life: &NodeLife, out: &mut Vec<Effect>) -> bool {
        match self.nodes.get(&life.name).map(|node| node.generation) {
            Some(known) if known > life.generation => return false,
            Some(known) if known == life.generation => return true,
            Some(_) => self.remove_node(life),
            None => {}
        }
        let node = Node {
            generation: life.generation,
            subscriptions: BTreeSet::new(),
            acknowledged: 0,
            needs_resync: false,
        };
        self.nodes.insert(life.name.clone(), node);
        self.resync(&life.name, out);
        true
    }

    /// Forgets a node's subscriptions and members because this run of it has ended. Does nothing if a newer run is already known.
    pub(in crate::chat) fn remove_node(&mut self, life: &NodeLife) {
        let known = self.nodes.get(&life.name);
        if known.is_some_and(|node| node.generation > life.generation) {
            return;
        }
        self.nodes.remove(&life.name);
        for (name, channel) in &mut self.open {
            channel.players.remove_node(&life.name);
            self.changed.insert(name.clone());
        }
    }

    /// Marks a node for a full resync, because a message to it did not fit into its queue.
    pub(super) fn queue_full(&mut self, node: &NodeName) {
        if let Some(node) = self.nodes.get_mut(node) {
            node.needs_resync = true;
        }
    }

    /// Called when the send queue to a node has room again. Sends it the full state if a message was dropped.
    pub(in crate::chat) fn queue_writable(&mut self, node: &NodeName, out: &mut Vec<Effect>) {
        if self.needs_resync(node) {
            self.resync(node, out);
        }
    }

    /// Whether a message to a node was dropped and the full state has not been resent since. Until then no further updates may be sent,
    /// since they would apply to a state that the node does not have.
    pub(super) fn needs_resync(&self, node: &NodeName) -> bool {
        self.nodes.get(node).is_some_and(|node| node.needs_resync)
    }

    /// Sends a node everything: our subscriptions, our members of the channels that
    /// it subscribes to, and the request to compare its lines with the store's.
    pub(in crate::chat) fn resync(&mut self, to: &NodeName, out: &mut Vec<Effect>) {
        self.notify_changes(out);
        let Some(node) = self.nodes.get_mut(to) else { return };
        node.needs_resync = false;
        let subscribed = self.open.keys().filter(|name| name.players().is_none());
        let names: Vec<String> = subscribed.map(ToString::to_string).collect();
        let mut messages = Vec::new();
        let mut chunks: VecDeque<&[String]> = names.chunks(NAMES_PER_MESSAGE).collect();
        if chunks.is_empty() {
            chunks.push_back(&[]);
        }
        while let Some(chunk) = chunks.pop_front() {
            messages.push(ChatWord::Interest {
                seq: self.subscription_seq,
                anew: messages.is_empty(),
                more: !chunks.is_empty(),
                add: chunk.to_vec(),
                drop: Vec::new(),
            });
        }
        messages.extend(node.subscriptions.iter().filter_map(|name| {
            let channel = self.open.get(name)?;
            Some(all_members(name, channel))
        }));
        messages.push(ChatWord::Check);
        for message in messages {
            self.send_state(vec![to.clone()], message, out);
        }
    }

    /// Applies another node's message about its subscriptions and members. Chat lines go to [`Channels::receive`] instead.
    pub(in crate::chat) fn receive_state(&mut self, from: &NodeName, message: ChatWord, out: &mut Vec<Effect>) {
        let Some(node) = self.nodes.get_mut(from) else { return };
        match message {
            ChatWord::Interest {
                seq,
                anew,
                more,
                add,
                drop,
            } => {
                if anew {
                    node.subscriptions.clear();
                }
                let added: Vec<ChannelName> = add.iter().filter_map(|name| ChannelName::parse(name)).collect();
                for name in &added {
                    if node.subscriptions.len() < SUBSCRIPTIONS_MAX {
                        node.subscriptions.insert(name.clone());
                    }
                }
                for name in drop.iter().filter_map(|name| ChannelName::parse(name)) {
                    node.subscriptions.remove(&name);
                    if let Some(channel) = self.open.get_mut(&name) {
                        channel.players.remove_node(from);
                        self.changed.insert(name);
                    }
                }
                if !more && anew {
                    // A node has no members in a channel that it does not subscribe to.
                    for (name, channel) in &mut self.open {
                        if !node.subscriptions.contains(name) {
                            channel.players.remove_node(from);
                            self.changed.insert(name.clone());
                        }
                    }
                }
                for name in &added {
                    // Pending changes are sent first. Otherwise a player who is in the full list, and leaves before their joining was sent,
                    // would count as unchanged, and the node would keep them.
                    self.notify_members(name, out);
                    if let Some(channel) = self.open.get(name) {
                        let members = all_members(name, channel);
                        self.send_state(vec![from.clone()], members, out);
                    }
                }
                if !more {
                    self.send_state(vec![from.clone()], ChatWord::Heard { seq }, out);
                }
            }
            ChatWord::Heard { seq } => node.acknowledged = node.acknowledged.max(seq),
            ChatWord::Members {
                channel,
                anew,
                joined,
                left,
            } => {
                let Some(name) = ChannelName::parse(&channel) else {
                    return;
                };
                if let Some(channel) = self.open.get_mut(&name) {
                    if anew {
                        channel.players.replace_remote(from, joined);
                    } else {
                        channel.players.change_remote(from, Change { joined, left });
                    }
                    self.changed.insert(name);
                }
            }
            ChatWord::Lines { .. } | ChatWord::Check => {}
        }
    }

    /// Subscribes to a channel at every other node, or unsubscribes. Returns the sequence number that they will acknowledge, or 0 for a
    /// `dm:`, which needs no subscription.
    pub(super) fn subscribe(&mut self, name: &ChannelName, is_wanted: bool, out: &mut Vec<Effect>) -> u64 {
        if name.players().is_some() {
            return 0;
        }
        self.subscription_seq += 1;
        let names = vec![name.to_string()];
        let (add, drop) = if is_wanted {
            (names, Vec::new())
        } else {
            (Vec::new(), names)
        };
        let message = ChatWord::Interest {
            seq: self.subscription_seq,
            anew: false,
            more: false,
            add,
            drop,
        };
        self.send_state(self.nodes.keys().cloned().collect(), message, out);
        self.subscription_seq
    }

    /// Sends a state update to the given nodes, skipping those that are waiting for a full resync.
    pub(super) fn send_state(&self, mut nodes: Vec<NodeName>, message: ChatWord, out: &mut Vec<Effect>) {
        nodes.retain(|node| !self.needs_resync(node));
        if !nodes.is_empty() {
            out.push(Effect::SendState { nodes, message });
        }
    }
}

fn all_members(name: &ChannelName, channel: &Channel) -> ChatWord {
    ChatWord::Members {
        channel: name.to_string(),
        anew: true,
        joined: channel.players.local(),
        left: Vec::new(),
    }
}
