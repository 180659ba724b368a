//! The driver of the chat channels' state machine: sends its messages to sessions and to other nodes. It contains no rules.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use rookery_cluster::channels::CHAT;
use rookery_cluster::context::NodeContext;
use rookery_cluster::member::node_id;
use rookery_gossip::SendError;
use rookery_protocol::{NodeName, peer};
use rookery_session::encoded::EncodedOnce;
use rookery_session::listener::Listener;
use rookery_session::registry::Sessions;
use tokio::sync::Notify;

use super::{Channels, Effect, LocalSession};
use crate::chat::name::ChannelName;

/// This node's chat channel state behind one lock, with the handles needed to send to sessions and other nodes.
pub(in crate::chat) struct SharedChannels {
    context: Arc<NodeContext>,
    sessions: Arc<Sessions>,
    machine: Mutex<Channels>,
    /// Notified after each step that leaves work for a tick.
    pub(in crate::chat) tick_needed: Notify,
}

impl SharedChannels {
    pub(in crate::chat) fn new(context: &Arc<NodeContext>, sessions: &Arc<Sessions>) -> Self {
        Self {
            context: Arc::clone(context),
            sessions: Arc::clone(sessions),
            machine: Mutex::default(),
            tick_needed: Notify::new(),
        }
    }

    /// Steps the machine with the time, and performs its effects.
    ///
    /// Effects are performed before the lock is released, so that clients and nodes get everything in the order in which it was decided. No
    /// call here blocks, and none re-enters chat.
    pub(in crate::chat) fn step<T>(&self, step: impl FnOnce(&mut Channels, u64, &mut Vec<Effect>) -> T) -> T {
        let mut channels = self.machine.lock();
        let mut out = Vec::new();
        let result = step(&mut channels, self.context.now_ms(), &mut out);
        self.perform(&mut channels, out);
        if channels.needs_ticks() {
            self.tick_needed.notify_one();
        }
        result
    }

    pub(in crate::chat) fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    /// The local sessions of a `dm:`'s two players. Empty for other channels. Call it inside `step`, so that no session opens in between
    /// unnoticed.
    pub(in crate::chat) fn sessions_of(&self, name: &ChannelName) -> Vec<LocalSession> {
        let players = name.players().into_iter().flatten();
        let sessions = players.flat_map(|player| self.sessions.of_player(player));
        let local = sessions.map(|session| LocalSession {
            player: session.player(),
            session: session.id(),
        });
        local.collect()
    }

    fn perform(&self, channels: &mut Channels, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Push { sessions, id, message } => {
                    let mut frames = EncodedOnce::default();
                    for session in sessions.into_iter().filter_map(|session| self.sessions.get(session)) {
                        session.push(frames.frame(session.encoding(), |encoding| message.encode(id, encoding)));
                    }
                }
                Effect::SendState { nodes, message } => {
                    let bytes = peer::encode(&message);
                    for node in nodes {
                        if !channels.needs_resync(&node) && !self.send(&node, bytes.clone()) {
                            channels.queue_full(&node);
                        }
                    }
                }
                Effect::SendLines { nodes, message } => {
                    let bytes = peer::encode(&message);
                    for node in nodes {
                        if self.send(&node, bytes.clone()) {
                            self.context.metrics().chat_copies.inc();
                        } else {
                            channels.queue_full(&node);
                        }
                    }
                }
            }
        }
    }

    /// Queues a message to a node; false when the queue is full. A node that is not reachable gets everything once it is.
    fn send(&self, node: &NodeName, bytes: Bytes) -> bool {
        let Some(node) = node_id(node) else { return true };
        match self.context.cluster().send(&node, CHAT, bytes) {
            Err(SendError::Full) => false,
            Ok(()) | Err(SendError::UnknownNode { .. } | SendError::Closed | SendError::TooLarge { .. }) => true,
        }
    }
}
