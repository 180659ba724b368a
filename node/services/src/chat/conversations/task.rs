//! The driver that routes direct messages: sends their lines as the state machine decides, and feeds it the players' locations from the
//! directory. It contains no rules.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::MutexGuard;
use rookery_cluster::directory::{PlayerListener, player_key};
use rookery_gossip::Key;
use rookery_protocol::client::ChatLine;
use rookery_protocol::peer::PeerRequest;
use rookery_protocol::{NodeLife, PlayerId};

use super::{Answered, Conversations, Effect, Location};
use crate::chat::Chat;
use crate::chat::name::ChannelName;

/// The most attempts to send lines to a node that does not confirm them.
const SEND_TRIES: usize = 5;
const SEND_WITHIN: Duration = Duration::from_secs(2);
const SEND_AGAIN: Duration = Duration::from_millis(50);

/// The state machine that routes direct messages, and a map from directory keys to the players being watched.
#[derive(Default)]
pub(in crate::chat) struct Routes {
    machine: Conversations,
    players: BTreeMap<Key, PlayerId>,
}

impl Chat {
    /// Sends a line of a `dm:` to the other nodes on which its players have sessions.
    pub(in crate::chat) fn route(self: &Arc<Self>, name: &ChannelName, line: &ChatLine) {
        let mut routes = self.routes();
        let mut out = Vec::new();
        routes
            .machine
            .write(self.context.now_ms(), name, line.clone(), &mut out);
        self.perform(&mut routes, out);
    }

    /// Sends lines that have waited for long enough, and ends conversations that are over.
    pub(in crate::chat) fn wake_routes(self: &Arc<Self>) {
        let mut routes = self.routes();
        // A replica that died is no longer waited for, and the directory does not notify us of that.
        for player in routes.machine.awaited_players() {
            self.locate(&mut routes, player);
        }
        let mut out = Vec::new();
        routes.machine.wake(self.context.now_ms(), &mut out);
        self.perform(&mut routes, out);
    }

    fn routes(&self) -> MutexGuard<'_, Routes> {
        self.routes.lock()
    }

    fn locate(self: &Arc<Self>, routes: &mut Routes, player: PlayerId) {
        let mut out = Vec::new();
        let location = self.location_of(player);
        routes.machine.locate(self.context.now_ms(), player, location, &mut out);
        self.perform(routes, out);
    }

    fn location_of(&self, player: PlayerId) -> Location {
        let directory = &self.directory;
        let answered = match (directory.is_answered(player), directory.is_known(player)) {
            (true, _) => Answered::All,
            (false, true) => Answered::Some,
            (false, false) => Answered::Nobody,
        };
        let mut nodes = directory.nodes_of(player);
        nodes.retain(|life| life.name != self.context.local().name);
        Location {
            nodes: nodes.into_iter().collect(),
            answered,
        }
    }

    /// Performs the routing state machine's effects. This happens under the lock, so that the machine gets the directory's answers in
    /// order. No call here blocks, and the directory does not re-enter chat from them.
    fn perform(self: &Arc<Self>, routes: &mut Routes, effects: Vec<Effect>) {
        let directory = &self.directory;
        let mut effects = VecDeque::from(effects);
        while let Some(effect) = effects.pop_front() {
            match effect {
                Effect::Watch(player) => {
                    routes.players.insert(player_key(player), player);
                    directory.watch_player(player);
                    // The directory may know the player already, because another service watches them.
                    let mut more = Vec::new();
                    let location = self.location_of(player);
                    routes
                        .machine
                        .locate(self.context.now_ms(), player, location, &mut more);
                    effects.extend(more);
                }
                Effect::Unwatch(player) => {
                    routes.players.remove(&player_key(player));
                    directory.unwatch_player(player);
                }
                Effect::Send { node, name, lines } => self.send_lines(node, &name, lines),
                Effect::SendToAll { name, lines } => {
                    for node in self.reachable() {
                        self.send_lines(node, &name, lines.clone());
                    }
                }
            }
        }
        if routes.machine.has_unrouted() {
            self.line_unrouted.notify_one();
        }
    }

    /// Sends lines of a direct conversation to a node as an acknowledged request, with retries. If a conversation's only line were lost, no
    /// later line would reveal the gap.
    fn send_lines(self: &Arc<Self>, life: NodeLife, name: &ChannelName, lines: Vec<ChatLine>) {
        let chat = Arc::clone(self);
        self.context.metrics().chat_copies.inc_by(lines.len() as u64);
        let request = PeerRequest::Lines {
            channel: name.to_string(),
            lines,
        };
        self.context.spawn(async move {
            for _ in 0..SEND_TRIES {
                let answer = chat.peers.ask_other(&life.name, &request, SEND_WITHIN).await;
                if answer.is_ok() || chat.member.is_gone(&life) {
                    return;
                }
                tokio::time::sleep(SEND_AGAIN).await;
            }
            tracing::debug!(node = %life.name, "lines of a conversation were not taken");
        });
    }
}

impl PlayerListener for Chat {
    fn players_changed(self: Arc<Self>, keys: &[Key]) {
        let mut routes = self.routes();
        for key in keys {
            if let Some(player) = routes.players.get(key).copied() {
                self.locate(&mut routes, player);
            }
        }
    }
}
