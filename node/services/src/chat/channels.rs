//! Tracks the chat channels that are open on this node: which sessions are in them, which lines and membership changes those are sent, and
//! which other nodes subscribe to each channel. It does no IO: the caller supplies the time and the database's answers, and performs the
//! effects in order. Sessions are known only by id and player.
//!
//! `order` puts lines in order, and `members` collects who joined and left. `nodes` has the messages between nodes, and `task` is the
//! driver. Invariants: a member receives every line above its `floor` (the last line that it got on joining) once and in order. No new line
//! of a direct conversation overtakes the missed lines that a session has asked for.
#![deny(clippy::disallowed_methods)]

mod nodes;
// The driver has a clock.
#[allow(clippy::disallowed_methods)]
mod task;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use rookery_protocol::client::{ChannelMessage, ChannelRequest, ChatLine, ServerMessage};
use rookery_protocol::peer::ChatWord;
use rookery_protocol::{GroupId, NodeName, PlayerId, SessionId};

use self::nodes::Node;
pub(super) use self::task::SharedChannels;
use rookery_store::ChannelView;

use super::history::{MISSED_MAX, keep_newest};
use super::members::{Change, Members};
use super::name::ChannelName;
use super::order::{Entry, Gap, Order};

/// How long a `dm:` stays open after its last line.
const DM_QUIET_MS: u64 = 60_000;

/// What the driver must do, in this order.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Effect {
    /// Send a message to these sessions: the answer to the request `id`, or a push.
    Push {
        sessions: Vec<SessionId>,
        id: Option<i64>,
        message: ServerMessage,
    },
    /// Sends this node's subscriptions or channel members to other nodes. The driver reports a full queue with [`Channels::queue_full`].
    /// That node then gets no further state updates until a full resync: see [`Channels::needs_resync`].
    SendState { nodes: Vec<NodeName>, message: ChatWord },
    /// Send a new line to other nodes. A full queue is reported by [`Channels::queue_full`].
    SendLines { nodes: Vec<NodeName>, message: ChatWord },
}

/// A session on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LocalSession {
    pub(super) player: PlayerId,
    pub(super) session: SessionId,
}

/// A session's queued chat request.
#[derive(Debug)]
pub(super) struct PendingRequest {
    pub(super) id: Option<i64>,
    pub(super) request: ChannelRequest,
}

/// A session's request to join a channel.
#[derive(Debug, Clone)]
pub(super) struct Join {
    pub(super) session: SessionId,
    pub(super) id: Option<i64>,
    /// The channel, as the client named it.
    pub(super) channel: String,
    /// The number of the last line that the client already has. `None` if it wants no past lines.
    pub(super) since: Option<u64>,
}

/// A channel that is open on this node.
#[derive(Debug, Default)]
struct Channel {
    order: Order,
    players: Members,
    sessions: BTreeMap<SessionId, Member>,
    /// The number of sessions whose join of this channel is in progress.
    joining: u32,
    /// The sequence number of this node's subscription to the channel, which the other nodes acknowledge.
    subscribed_as: u64,
    last_line_ms: u64,
}

/// A session that has joined a channel. It only receives lines numbered above `floor`.
#[derive(Debug)]
struct Member {
    player: PlayerId,
    floor: u64,
}

/// A session that uses chat.
#[derive(Debug)]
struct Client {
    player: PlayerId,
    joined: BTreeSet<ChannelName>,
    /// The direct conversations that the session asked to join from a given line number. Their new lines are withheld until it has been
    /// sent the ones that it missed.
    catching_up: BTreeMap<ChannelName, CatchingUp>,
    requests: VecDeque<PendingRequest>,
    /// Whether a task is currently serving this session's requests.
    is_served: bool,
}

/// New lines of a direct conversation, withheld from a session until it has been sent the ones that it missed.
#[derive(Debug)]
struct CatchingUp {
    /// The number of the last line that the session already has.
    since: u64,
    /// The newest [`MISSED_MAX`] of the lines that were withheld.
    withheld: VecDeque<ChatLine>,
    /// The number of the session's queued joins of this conversation.
    joins: u32,
}

impl CatchingUp {
    fn withhold(&mut self, line: &ChatLine) {
        if self.withheld.len() == MISSED_MAX as usize {
            self.withheld.pop_front();
        }
        self.withheld.push_back(line.clone());
    }
}

/// The channels of this node.
#[derive(Debug, Default)]
pub(super) struct Channels {
    open: BTreeMap<ChannelName, Channel>,
    clients: HashMap<SessionId, Client>,
    nodes: BTreeMap<NodeName, Node>,
    /// The sequence number of the latest change to this node's subscriptions.
    subscription_seq: u64,
    /// Channels in which players may have joined or left since clients and nodes were last notified.
    changed: BTreeSet<ChannelName>,
    /// Channels in which lines may be missing.
    with_gaps: BTreeSet<ChannelName>,
}

impl Channels {
    // Sessions

    /// Queues a session's request. Returns the request as an error if `waiting_max` are already queued. Use [`Channels::begin_serving`] to
    /// find out whether a task must be started for it.
    pub(super) fn queue(
        &mut self,
        client: LocalSession,
        request: PendingRequest,
        waiting_max: usize,
    ) -> Result<(), PendingRequest> {
        let LocalSession { player, session } = client;
        let client = self.clients.entry(session).or_insert_with(|| Client {
            player,
            joined: BTreeSet::new(),
            catching_up: BTreeMap::new(),
            requests: VecDeque::new(),
            is_served: false,
        });
        if client.requests.len() >= waiting_max {
            return Err(request);
        }
        if let ChannelRequest::Join {
            channel,
            since: Some(since),
        } = &request.request
            && let Ok(name) = ChannelName::read(channel, player)
            && name.players().is_some()
        {
            let catching_up = client.catching_up.entry(name).or_insert(CatchingUp {
                since: *since,
                withheld: VecDeque::new(),
                joins: 0,
            });
            catching_up.joins += 1;
        }
        client.requests.push_back(request);
        Ok(())
    }

    /// Claims the job of serving a session's queued requests. Returns `true` if no task had it, and the caller must then serve them.
    pub(super) fn begin_serving(&mut self, session: SessionId) -> bool {
        self.clients
            .get_mut(&session)
            .is_some_and(|client| !std::mem::replace(&mut client.is_served, true))
    }

    /// Takes a session's next batch of requests: a single request, or several consecutive ones that send lines. `None` if the queue is
    /// empty or the session is gone.
    pub(super) fn next_requests(&mut self, session: SessionId) -> Option<Vec<PendingRequest>> {
        let client = self.clients.get_mut(&session)?;
        let is_line = |pending: &PendingRequest| matches!(pending.request, ChannelRequest::Send { .. });
        let lines = client.requests.iter().take_while(|pending| is_line(pending)).count();
        let requests: Vec<PendingRequest> = client
            .requests
            .drain(..lines.max(1).min(client.requests.len()))
            .collect();
        client.is_served = !requests.is_empty();
        client.is_served.then_some(requests)
    }

    /// Marks one join of a direct conversation as served, and returns the lines that were withheld from the session. Returns `None` and
    /// keeps withholding if another join of it is still queued.
    fn stop_withholding(&mut self, session: SessionId, name: &ChannelName) -> Option<CatchingUp> {
        let client = self.clients.get_mut(&session)?;
        let catching_up = client.catching_up.get_mut(name)?;
        catching_up.joins -= 1;
        if catching_up.joins > 0 {
            return None;
        }
        client.catching_up.remove(name)
    }

    /// Handles a refused join that had asked for the missed lines of a direct conversation. The session receives the conversation as if it
    /// had not asked. It first gets the lines withheld meanwhile, up to the limit for a join.
    pub(super) fn join_refused(&mut self, session: SessionId, name: &ChannelName, out: &mut Vec<Effect>) {
        let Some(CatchingUp { since, withheld, .. }) = self.stop_withholding(session, name) else {
            return;
        };
        let (Some(channel), Some(client)) = (self.open.get(name), self.clients.get(&session)) else {
            return;
        };
        let floor = channel.sessions.get(&session).map_or(0, |member| member.floor);
        let mut lines = Vec::from(withheld);
        lines.retain(|line| line.message > since.max(floor));
        keep_newest(&mut lines, MISSED_MAX as usize);
        for line in lines {
            push(vec![session], line_message(name.seen_by(client.player), line), out);
        }
    }

    /// The session is gone: removes it from every channel.
    pub(super) fn remove_session(&mut self, now_ms: u64, session: SessionId, out: &mut Vec<Effect>) {
        let Some(client) = self.clients.remove(&session) else {
            return;
        };
        for name in client.joined {
            self.remove_member(now_ms, &name, session, client.player, out);
        }
    }

    // Joining and leaving

    /// Begins a join: opens the channel, and subscribes to it at the other nodes if it was not open. Returns the subscription's sequence
    /// number, or `None` if the session is in `joined_max` other channels. [`Channels::join`] or [`Channels::end_join`] must follow.
    pub(super) fn begin_join(
        &mut self,
        now_ms: u64,
        name: &ChannelName,
        session: SessionId,
        joined_max: usize,
        out: &mut Vec<Effect>,
    ) -> Option<u64> {
        let joined = self.clients.get(&session).map(|client| &client.joined);
        if joined.map_or(0, BTreeSet::len) >= joined_max && !joined.is_some_and(|joined| joined.contains(name)) {
            return None;
        }
        if !self.open.contains_key(name) {
            let channel = Channel {
                subscribed_as: self.subscribe(name, true, out),
                last_line_ms: now_ms,
                ..Channel::default()
            };
            self.open.insert(name.clone(), channel);
        }
        let channel = self.open.get_mut(name)?;
        channel.joining += 1;
        Some(channel.subscribed_as)
    }

    /// Completes a join with the `view` just read from the database: answers the request and sends the missed lines. For `local`, see
    /// [`Channels::receive`].
    ///
    /// Returns `false` if more lines have been delivered since that read than are kept in memory. The caller must then read the view again,
    /// or end the join.
    pub(super) fn join(
        &mut self,
        now_ms: u64,
        name: &ChannelName,
        join: &Join,
        view: ChannelView,
        local: &[LocalSession],
        out: &mut Vec<Effect>,
    ) -> bool {
        self.open(now_ms, name, view.last, local, out);
        let Some(Entry { last, mut missed }) = self.entry(name, join, view) else {
            return false;
        };
        keep_newest(&mut missed, MISSED_MAX as usize);
        let truncated = join
            .since
            .is_some_and(|since| last.saturating_sub(since) > missed.len() as u64);
        // The answer lists the players who are in the channel now, so changes up to here must not be sent after it.
        self.notify_members(name, out);
        if !self.add_member(now_ms, name, join.session, last, out) {
            return true;
        }
        if join.since.is_some() {
            self.stop_withholding(join.session, name);
        }
        let joined = ChannelMessage::Joined {
            channel: join.channel.clone(),
            last,
            members: self.members(name).iter().map(PlayerId::to_string).collect(),
            truncated,
        };
        out.push(Effect::Push {
            sessions: vec![join.session],
            id: join.id,
            message: ServerMessage::Channel(joined),
        });
        for line in missed {
            push(vec![join.session], line_message(join.channel.clone(), line), out);
        }
        self.notify_members(name, out);
        true
    }

    /// Computes the missed lines to send to a joining session, and the number after which live delivery starts; see [`Order::enter`].
    fn entry(&self, name: &ChannelName, join: &Join, view: ChannelView) -> Option<Entry> {
        let channel = self.open.get(name)?;
        let mut entry = channel.order.enter(join.since, view)?;
        if let Some(member) = channel.sessions.get(&join.session) {
            // It may have been served more lines than this node has delivered.
            entry.last = entry.last.max(member.floor);
        }
        Some(entry)
    }

    /// Makes a session a member: it receives every line above `floor`. False if the session is gone. Ends the join in both cases.
    fn add_member(
        &mut self,
        now_ms: u64,
        name: &ChannelName,
        session: SessionId,
        floor: u64,
        out: &mut Vec<Effect>,
    ) -> bool {
        let is_here = if let Some(client) = self.clients.get_mut(&session) {
            let (is_new, player) = (client.joined.insert(name.clone()), client.player);
            if let Some(channel) = self.open.get_mut(name) {
                channel.sessions.insert(session, Member { player, floor });
                if is_new && name.players().is_none() {
                    channel.players.enter(player);
                    self.changed.insert(name.clone());
                }
            }
            true
        } else {
            false
        };
        self.end_join(now_ms, name, out);
        is_here
    }

    /// Ends a join that `begin_join` started, whether or not it succeeded. Closes the channel if it is now unused.
    pub(super) fn end_join(&mut self, now_ms: u64, name: &ChannelName, out: &mut Vec<Effect>) {
        if let Some(channel) = self.open.get_mut(name) {
            channel.joining -= 1;
            self.close_if_unused(now_ms, name, out);
        }
    }

    /// A session leaves a channel. Does nothing if it is no member.
    pub(super) fn leave(&mut self, now_ms: u64, name: &ChannelName, session: SessionId, out: &mut Vec<Effect>) {
        if name.players().is_some() && self.is_ahead(name, session) {
            // It still receives the conversation's lines, and without its floor it would get
            // again those that it was served. So it stays a member until its socket is closed.
            return;
        }
        if let Some(client) = self.clients.get_mut(&session)
            && client.joined.remove(name)
        {
            let player = client.player;
            self.remove_member(now_ms, name, session, player, out);
        }
    }

    /// The groups whose chat channels a session has joined.
    pub(super) fn groups_of(&self, session: SessionId) -> Vec<GroupId> {
        let joined = self.clients.get(&session).into_iter().flat_map(|client| &client.joined);
        joined.filter_map(ChannelName::group).collect()
    }

    /// Takes a session out of a group's channel, and tells it. Does nothing if it is no member.
    pub(super) fn expel(&mut self, now_ms: u64, group: GroupId, session: SessionId, out: &mut Vec<Effect>) {
        let name = ChannelName::Group(group);
        if self
            .clients
            .get(&session)
            .is_some_and(|client| client.joined.contains(&name))
        {
            self.leave(now_ms, &name, session, out);
            let channel = name.to_string();
            push(
                vec![session],
                ServerMessage::Channel(ChannelMessage::Left { channel }),
                out,
            );
        }
    }

    /// Whether a member got lines from the database on joining that this node has not delivered yet.
    fn is_ahead(&self, name: &ChannelName, session: SessionId) -> bool {
        self.open.get(name).is_some_and(|channel| {
            let member = channel.sessions.get(&session);
            member.is_some_and(|member| channel.order.delivered() < Some(member.floor))
        })
    }

    fn remove_member(
        &mut self,
        now_ms: u64,
        name: &ChannelName,
        session: SessionId,
        player: PlayerId,
        out: &mut Vec<Effect>,
    ) {
        if let Some(channel) = self.open.get_mut(name) {
            channel.sessions.remove(&session);
            if name.players().is_none() {
                channel.players.leave(player);
                self.changed.insert(name.clone());
            }
            self.close_if_unused(now_ms, name, out);
        }
    }

    fn close_if_unused(&mut self, now_ms: u64, name: &ChannelName, out: &mut Vec<Effect>) {
        let Some(channel) = self.open.get(name) else { return };
        // The players of a conversation receive its lines without having joined it.
        let has_recent_lines = name.players().is_some() && now_ms < channel.last_line_ms + DM_QUIET_MS;
        if channel.sessions.is_empty() && channel.joining == 0 && !has_recent_lines {
            self.notify_members(name, out);
            self.open.remove(name);
            self.with_gaps.remove(name);
            self.changed.remove(name);
            self.subscribe(name, false, out);
        }
    }

    /// Closes direct conversations that have no joined session and have had no line for `DM_QUIET_MS`.
    pub(super) fn close_quiet(&mut self, now_ms: u64, out: &mut Vec<Effect>) {
        let is_dm = |name: &&ChannelName| name.players().is_some();
        let dms: Vec<ChannelName> = self.open.keys().filter(is_dm).cloned().collect();
        for name in dms {
            self.close_if_unused(now_ms, &name, out);
        }
    }

    /// The players in a channel, as a client gets them when it joins.
    fn members(&self, name: &ChannelName) -> Vec<PlayerId> {
        match name.players() {
            Some(players) => players.to_vec(),
            None => self.open.get(name).map_or(Vec::new(), |channel| channel.players.all()),
        }
    }

    /// Sends who joined and left a channel since the last notification, to its members on this node and to the nodes that subscribe to it.
    fn notify_members(&mut self, name: &ChannelName, out: &mut Vec<Effect>) {
        let Some(channel) = self.open.get_mut(name) else {
            return;
        };
        let for_nodes = channel.players.take_change_for_nodes();
        let change = channel.players.take_change();
        if !change.is_empty() {
            let is_new = |member: &Member| change.joined.contains(&member.player);
            let others = channel.sessions.iter().filter(|(_, member)| !is_new(member));
            push(
                others.map(|(session, _)| *session).collect(),
                members_message(name, &change),
                out,
            );
            // Players who joined have their answer. They are sent who else joined or left.
            for (session, member) in channel.sessions.iter().filter(|(_, member)| is_new(member)) {
                let change = change.without(member.player);
                if !change.is_empty() {
                    push(vec![*session], members_message(name, &change), out);
                }
            }
        }
        if !for_nodes.is_empty() {
            let message = ChatWord::Members {
                channel: name.to_string(),
                anew: false,
                joined: for_nodes.joined,
                left: for_nodes.left,
            };
            self.send_state(self.subscribers(name), message, out);
        }
    }

    /// Sends the pending join and leave notifications of all channels.
    pub(super) fn notify_changes(&mut self, out: &mut Vec<Effect>) {
        for name in std::mem::take(&mut self.changed) {
            self.notify_members(&name, out);
        }
    }

    /// Whether [`Channels::notify_changes`] or [`Channels::due_gaps`] may have something to do.
    pub(super) fn needs_ticks(&self) -> bool {
        !self.changed.is_empty() || !self.with_gaps.is_empty()
    }

    pub(super) fn open_count(&self) -> usize {
        self.open.len()
    }

    /// For each channel with lines, the highest line number that this node or its clients have seen.
    pub(super) fn last_numbers(&self) -> Vec<(String, u64)> {
        let lasts = self.open.iter().map(|(name, channel)| {
            let floors = channel.sessions.values().map(|member| member.floor);
            (name.to_string(), floors.fold(channel.order.last_known(), u64::max))
        });
        lasts.filter(|(_, last)| *last > 0).collect()
    }

    /// The database names of all channels whose last line number is known on this node.
    pub(super) fn names(&self) -> Vec<String> {
        let open = self
            .open
            .iter()
            .filter(|(_, channel)| channel.order.delivered().is_some());
        open.map(|(name, _)| name.to_string()).collect()
    }

    // Lines

    /// Starts delivery in a channel whose last line in the database is `last`. Lines up to it count as delivered, and later lines that have
    /// already arrived are delivered now. For `local`, see [`Channels::receive`].
    pub(super) fn open(
        &mut self,
        now_ms: u64,
        name: &ChannelName,
        last: u64,
        local: &[LocalSession],
        out: &mut Vec<Effect>,
    ) {
        self.step_order(now_ms, name, local, out, |order, lines| order.open(now_ms, last, lines));
    }

    /// Whether a channel's lines are being held back because its last line number has not been read from the database yet.
    pub(super) fn is_unopened(&self, name: &ChannelName) -> bool {
        let channel = self.open.get(name);
        channel.is_some_and(|channel| channel.order.delivered().is_none())
    }

    /// Delivers a line that this node has committed to the local sessions, and sends it to the nodes that subscribe to the channel. For
    /// `local` and the result, see [`Channels::receive`].
    pub(super) fn write(
        &mut self,
        now_ms: u64,
        name: &ChannelName,
        line: ChatLine,
        local: &[LocalSession],
        out: &mut Vec<Effect>,
    ) -> bool {
        let must_open = self.receive(now_ms, name, line.clone(), local, out);
        let nodes = self.subscribers(name);
        if name.players().is_none() && !nodes.is_empty() {
            let message = ChatWord::Lines {
                channel: name.to_string(),
                lines: vec![line],
            };
            out.push(Effect::SendLines { nodes, message });
        }
        must_open
    }

    /// Delivers a committed line, from any node, to the sessions on this node. For a `dm:`, `local` lists its two players' sessions here,
    /// which receive its lines without having joined. Other channels ignore `local`.
    ///
    /// Returns `true` for the first line of a `dm:` in a while. The caller must then read the preceding lines from the database, and call
    /// [`Channels::open`].
    pub(super) fn receive(
        &mut self,
        now_ms: u64,
        name: &ChannelName,
        line: ChatLine,
        local: &[LocalSession],
        out: &mut Vec<Effect>,
    ) -> bool {
        if !self.open.contains_key(name) {
            if name.players().is_none() || local.is_empty() {
                return false;
            }
            self.open.insert(name.clone(), Channel::default());
        }
        let mut must_open = false;
        if let Some(channel) = self.open.get_mut(name) {
            channel.last_line_ms = now_ms;
            // The join of a conversation opens it as well, but it may be refused.
            must_open = name.players().is_some() && channel.order.begin_opening();
        }
        self.step_order(now_ms, name, local, out, |order, lines| {
            order.receive(now_ms, line, lines);
        });
        must_open
    }

    /// Records that the database has lines of a channel up to `last`, so that missing ones are detected as a gap.
    pub(super) fn set_last_known(&mut self, now_ms: u64, name: &ChannelName, last: u64) {
        self.step_order(now_ms, name, &[], &mut Vec::new(), |order, _| {
            order.set_last_known(now_ms, last);
        });
    }

    /// The gaps (ranges of missing lines) that should be read from the database now. The caller reports each result with
    /// [`Channels::fill_gap`] or [`Channels::read_failed`].
    pub(super) fn due_gaps(&mut self, now_ms: u64) -> Vec<(ChannelName, Gap)> {
        let mut gaps = Vec::new();
        for name in &self.with_gaps {
            if let Some(gap) = self
                .open
                .get_mut(name)
                .and_then(|channel| channel.order.due_gap(now_ms))
            {
                gaps.push((name.clone(), gap));
            }
        }
        gaps
    }

    /// Fills a gap in a channel with the lines read from the database, and delivers them. For `local`, see [`Channels::receive`].
    pub(super) fn fill_gap(
        &mut self,
        now_ms: u64,
        name: &ChannelName,
        gap: Gap,
        lines: Vec<ChatLine>,
        local: &[LocalSession],
        out: &mut Vec<Effect>,
    ) {
        self.step_order(now_ms, name, local, out, |order, delivered| {
            order.fill(now_ms, gap, lines, delivered);
        });
    }

    /// Reports that reading a channel's missing lines from the database failed, which schedules a retry.
    pub(super) fn read_failed(&mut self, now_ms: u64, name: &ChannelName) {
        self.step_order(now_ms, name, &[], &mut Vec::new(), |order, _| order.read_failed(now_ms));
    }

    /// Applies `step` to a channel's reorder buffer, and sends the lines that become deliverable.
    fn step_order(
        &mut self,
        now_ms: u64,
        name: &ChannelName,
        local: &[LocalSession],
        out: &mut Vec<Effect>,
        step: impl FnOnce(&mut Order, &mut Vec<ChatLine>),
    ) {
        let Some(channel) = self.open.get_mut(name) else {
            return;
        };
        let mut lines = Vec::new();
        step(&mut channel.order, &mut lines);
        if channel.order.next_wake().is_some() {
            self.with_gaps.insert(name.clone());
        } else {
            self.with_gaps.remove(name);
        }
        if !lines.is_empty() {
            channel.last_line_ms = now_ms;
        }
        for line in lines {
            self.deliver(name, line, local, out);
        }
    }

    /// Sends a line to the local sessions that do not have it yet: the channel's members, or all sessions of a `dm:`'s two players.
    fn deliver(&mut self, name: &ChannelName, line: ChatLine, local: &[LocalSession], out: &mut Vec<Effect>) {
        let Some(channel) = self.open.get(name) else { return };
        let Some(players) = name.players() else {
            let below = channel
                .sessions
                .iter()
                .filter(|(_, member)| member.floor < line.message);
            let sessions = below.map(|(session, _)| *session).collect();
            return push(sessions, line_message(name.to_string(), line), out);
        };
        for player in players {
            let mut sessions = Vec::new();
            for LocalSession { session, .. } in local.iter().filter(|local| local.player == player) {
                let floor = channel.sessions.get(session).map_or(0, |member| member.floor);
                let client = self.clients.get_mut(session);
                match client.and_then(|client| client.catching_up.get_mut(name)) {
                    _ if line.message <= floor => {}
                    Some(catching_up) => catching_up.withhold(&line),
                    None => sessions.push(*session),
                }
            }
            push(sessions, line_message(name.seen_by(player), line.clone()), out);
        }
    }
}

fn push(sessions: Vec<SessionId>, message: ServerMessage, out: &mut Vec<Effect>) {
    if !sessions.is_empty() {
        let id = None;
        out.push(Effect::Push { sessions, id, message });
    }
}

fn line_message(channel: String, line: ChatLine) -> ServerMessage {
    ServerMessage::Channel(ChannelMessage::Line { channel, line })
}

fn members_message(name: &ChannelName, change: &Change) -> ServerMessage {
    let text = |players: &[PlayerId]| players.iter().map(PlayerId::to_string).collect();
    ServerMessage::Channel(ChannelMessage::Members {
        channel: name.to_string(),
        joined: text(&change.joined),
        left: text(&change.left),
    })
}
