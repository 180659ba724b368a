//! Implements chat channels, whose lines (messages) are numbered by the database. On every node, the members of a channel receive each line
//! once and in order.
//!
//! A line is sent only after it is committed: to the members on this node, and one copy to each node that subscribes to the channel. Each
//! node sends its subscriptions directly to the others, and a client's join is answered once they have acknowledged. Gossip does not carry
//! subscriptions: it would send every name to every node, and has room for only a few hundred. Lost lines are found by comparing with the
//! database, after a lost connection and every five seconds.
//!
//! A direct conversation (`dm:`) needs no join: all sessions of its two players receive it. Its lines go to the nodes that have such
//! sessions according to the directory.
//!
//! Parts (* marks those without IO): `name`* parses channel names, `order`* orders lines, `members`* tracks who is in a channel,
//! `channels`* tracks the open channels and which nodes subscribe to them, `conversations`* routes the lines of a `dm:`, `history`* limits
//! the past lines in an answer, `requests` serves clients' requests, `groups` removes former members from a `group:`, and `task` does the
//! periodic work.

mod channels;
mod conversations;
mod groups;
mod history;
mod members;
#[doc(hidden)]
pub mod name;
mod order;
#[doc(hidden)]
pub mod requests;
mod task;

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use rookery_backend::Backend;
use rookery_base::metrics::RateClass;
use rookery_cluster::context::NodeContext;
use rookery_cluster::directory::ClusterDirectory;
use rookery_cluster::member::LocalMember;
use rookery_cluster::peers::Peers;
use rookery_protocol::client::{ChannelRequest, ChatLine};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{self, ChatWord};
use rookery_protocol::{MatchId, NodeLife, NodeName};
use rookery_session::Session;
use rookery_session::listener::Listener;
use rookery_session::registry::Sessions;
use rookery_store::{Fenced, Line, NewLine, StoreError, WrittenLine};
use tokio::sync::Notify;

use self::channels::{LocalSession, PendingRequest, SharedChannels};
use self::conversations::Routes;
use self::name::ChannelName;
use crate::changes::Changes;

/// The most chat requests that one session may have queued. They are served one after the other.
const WAITING_MAX: usize = 64;

/// Why a chat line that a match wants to post is rejected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SayError {
    #[error("a match may write to rooms, to worlds and to its own channel")]
    Channel,
    #[error("a line may have {max} bytes, and has characters")]
    Text { max: usize },
}

/// The dependencies with which the chat service is started.
pub struct ChatParts {
    pub context: Arc<NodeContext>,
    pub member: Arc<LocalMember>,
    pub peers: Peers,
    pub directory: Arc<ClusterDirectory>,
    pub sessions: Arc<Sessions>,
    pub backend: Arc<Backend>,
}

/// Chat on this node.
pub struct Chat {
    backend: Arc<Backend>,
    context: Arc<NodeContext>,
    member: Arc<LocalMember>,
    peers: Peers,
    directory: Arc<ClusterDirectory>,
    channels: SharedChannels,
    routes: Mutex<Routes>,
    /// Notified when another node has acknowledged this node's subscriptions, or has left the cluster.
    acknowledged: Notify,
    /// Notified when lines may have been missed, to trigger an immediate comparison with the database.
    compare_now: Notify,
    /// Notified when lines of a direct conversation are waiting for the directory to locate a player.
    line_unrouted: Notify,
    /// Players whose group memberships must be rechecked, because they may be in the channel of a group that they have left.
    unchecked: Changes,
}

impl Chat {
    pub fn start(parts: ChatParts) -> Arc<Self> {
        let ChatParts {
            context,
            member,
            peers,
            directory,
            sessions,
            backend,
        } = parts;
        let channels = SharedChannels::new(&context, &sessions);
        let chat = Arc::new(Self {
            backend,
            context,
            member,
            peers,
            directory,
            channels,
            routes: Mutex::default(),
            acknowledged: Notify::new(),
            compare_now: Notify::new(),
            line_unrouted: Notify::new(),
            unchecked: Changes::default(),
        });
        task::start(&chat);
        chat.directory.listen(&chat);
        chat
    }

    // Sessions

    /// Queues the rejoining of a reconnecting client's channels. `channels` has each channel with the number of the last line that the
    /// client has. This is called before the session can receive anything, so that new lines of a direct conversation are withheld until
    /// the missed ones have been sent.
    pub(crate) fn session_opening(&self, session: &Arc<Session>, channels: Vec<(String, u64)>) {
        // Joins beyond the limit would be refused one by one.
        let joined_max = self.context.config().limits.channels_per_session as usize;
        self.channels.step(|machine, _, _| {
            for (channel, since) in channels.into_iter().take(joined_max) {
                let (id, since) = (None, Some(since));
                let request = ChannelRequest::Join { channel, since };
                let queued = machine.queue(local(session), PendingRequest { id, request }, joined_max);
                debug_assert!(queued.is_ok(), "there is room for as many as are taken");
            }
        });
    }

    /// Starts serving the queued channel rejoins of a session that has just opened, so that it receives the lines that it missed.
    pub(crate) fn session_opened(self: &Arc<Self>, session: &Arc<Session>) {
        self.begin_serving(session);
    }

    /// Removes a session whose socket has closed from all its channels.
    pub(crate) fn session_closed(&self, session: &Session) {
        self.channels
            .step(|channels, now_ms, out| channels.remove_session(now_ms, session.id(), out));
    }

    /// Removes a session from a match's chat channel, because it no longer has a seat in that match.
    pub(crate) fn match_left(&self, session: &Session, match_id: MatchId) {
        let name = ChannelName::Match(match_id);
        self.channels
            .step(|channels, now_ms, out| channels.leave(now_ms, &name, session.id(), out));
    }

    /// Serves a request after those that the session made before.
    pub(crate) fn request(self: &Arc<Self>, session: &Arc<Session>, id: Option<i64>, request: ChannelRequest) {
        if session.is_closed() {
            return;
        }
        let pending = PendingRequest { id, request };
        let queued = self
            .channels
            .step(|channels, _, _| channels.queue(local(session), pending, WAITING_MAX));
        match queued {
            Ok(()) => self.begin_serving(session),
            Err(refused) => {
                self.context.metrics().rate_limited(RateClass::Chat).inc();
                let message = "too many requests to chat are waiting";
                let refusal = Refusal::new(ErrorCode::RateLimited, message).with("retry_ms", 100);
                session.refuse(refused.id, refusal);
            }
        }
    }

    /// Spawns a task that serves a session's queued requests, unless one is already running.
    fn begin_serving(self: &Arc<Self>, session: &Arc<Session>) {
        let begins = self
            .channels
            .step(|channels, _, _| channels.begin_serving(session.id()));
        if begins {
            let (chat, session) = (Arc::clone(self), Arc::clone(session));
            self.context.spawn(async move { chat.serve(session).await });
        }
    }

    // Lines

    /// Validates a chat line that a match wants to post, and returns its channel.
    pub(crate) fn check_line(&self, match_id: MatchId, channel: &str, text: &str) -> Result<ChannelName, SayError> {
        let name = ChannelName::parse(channel).ok_or(SayError::Channel)?;
        let may = match &name {
            ChannelName::Room(_) => true,
            ChannelName::World(world) => self.context.game_settings().worlds.contains_key(world),
            ChannelName::Match(of) => *of == match_id,
            ChannelName::Dm(..) | ChannelName::Group(_) => false,
        };
        if !may {
            return Err(SayError::Channel);
        }
        let max = self.context.config().chat.text_max.as_usize();
        requests::check_text(text, max).map_err(|_| SayError::Text { max })?;
        Ok(name)
    }

    /// Delivers a chat line that a match posted, after its effect has been committed to the database.
    pub(crate) fn said(self: &Arc<Self>, line: &Line, written: WrittenLine) {
        if let Some(name) = ChannelName::parse(&line.channel) {
            self.send_written(&name, line.sender.as_str().into(), line.text.as_str().into(), written);
        }
    }

    /// Writes a line and sends it to everybody who is to receive it.
    async fn write(
        self: &Arc<Self>,
        name: &ChannelName,
        line: NewLine,
    ) -> Result<Result<ChatLine, Fenced>, StoreError> {
        let (from, text) = (Arc::from(line.sender.as_str()), Arc::from(line.text.as_str()));
        let written = self.context.store().append_line(line).await?;
        Ok(written.map(|written| self.send_written(name, from, text, written)))
    }

    fn send_written(
        self: &Arc<Self>,
        name: &ChannelName,
        from: Arc<str>,
        text: Arc<str>,
        written: WrittenLine,
    ) -> ChatLine {
        let line = ChatLine {
            message: written.number,
            from,
            text,
            at: written.at_ms,
        };
        if written.is_repeat {
            // It may have been sent already. Nodes that did not get it find it by comparing with the store.
            self.compare_soon();
        } else {
            self.context.metrics().chat_lines.inc();
            self.send_committed(name, &line);
        }
        line
    }

    /// Sends a committed line to the sessions here and to the other nodes that need it.
    fn send_committed(self: &Arc<Self>, name: &ChannelName, line: &ChatLine) {
        let must_open = self.channels.step(|channels, now_ms, out| {
            let local = self.channels.sessions_of(name);
            channels.write(now_ms, name, line.clone(), &local, out)
        });
        self.open_if(must_open, name, line);
        if name.players().is_some() {
            self.route(name, line);
        }
    }

    /// Delivers a line that another node has committed to the sessions on this node.
    fn receive(self: &Arc<Self>, name: &ChannelName, line: &ChatLine) {
        let must_open = self.channels.step(|channels, now_ms, out| {
            let local = self.channels.sessions_of(name);
            channels.receive(now_ms, name, line.clone(), &local, out)
        });
        self.open_if(must_open, name, line);
    }

    fn open_if(self: &Arc<Self>, must_open: bool, name: &ChannelName, first: &ChatLine) {
        if must_open {
            let (chat, name, number, at_ms) = (Arc::clone(self), name.clone(), first.message, first.at);
            self.context
                .spawn(async move { chat.open_conversation(name, number, at_ms).await });
        }
    }

    /// Delivers lines that another node has committed to the sessions on this node.
    pub fn lines(self: &Arc<Self>, channel: &str, lines: Vec<ChatLine>) {
        if let Some(name) = ChannelName::parse(channel) {
            lines.iter().for_each(|line| self.receive(&name, line));
        }
    }

    // Other nodes

    /// Handles a message from another node's chat service.
    pub fn message(self: &Arc<Self>, from: &NodeLife, bytes: &Bytes) {
        let Ok(message) = peer::decode::<ChatWord>(bytes) else {
            self.context.metrics().peer_undecodable.inc();
            return;
        };
        if !self.channels.step(|channels, _, out| channels.add_node(from, out)) {
            return;
        }
        match message {
            ChatWord::Lines { channel, lines } => self.lines(&channel, lines),
            ChatWord::Check => self.compare_soon(),
            ChatWord::Heard { .. } => {
                self.receive_state(from, message);
                self.acknowledged.notify_waiters();
            }
            ChatWord::Interest { .. } | ChatWord::Members { .. } => self.receive_state(from, message),
        }
    }

    fn receive_state(&self, from: &NodeLife, message: ChatWord) {
        self.channels
            .step(|channels, _, out| channels.receive_state(&from.name, message, out));
    }

    /// Resends all chat state to a node and checks for missed lines. Called on a new connection to it, or after possible message loss.
    pub(crate) fn link_broken(&self, node: &NodeName) {
        self.channels.step(|channels, _, out| channels.resync(node, out));
        self.compare_soon();
    }

    /// Called when the send queue to a node has room again. Resends all chat state if a message to that node was dropped.
    pub(crate) fn link_writable(&self, node: &NodeName) {
        self.channels
            .step(|channels, _, out| channels.queue_writable(node, out));
    }

    /// Forgets a node whose process has ended, and checks the database for lines that it committed but may not have sent.
    pub(crate) fn node_gone(&self, node: &NodeLife) {
        self.channels.step(|channels, _, _| channels.remove_node(node));
        self.acknowledged.notify_waiters();
        self.compare_soon();
    }

    fn compare_soon(&self) {
        self.compare_now.notify_one();
    }

    /// How many channels are open on this node.
    pub fn open_count(&self) -> usize {
        self.channels.step(|channels, _, _| channels.open_count())
    }
}

fn local(session: &Session) -> LocalSession {
    LocalSession {
        player: session.player(),
        session: session.id(),
    }
}
