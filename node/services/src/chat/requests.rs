//! Serves clients' chat requests: joining and leaving channels, sending lines, and reading past ones. A session's requests are served in
//! turn, so that its lines appear in the order in which it wrote them.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rookery_base::share::{self, Payer};
use rookery_cluster::member::life_of;
use rookery_gossip::MemberState;
use rookery_hosting::modules::unavailable;
use rookery_protocol::NodeLife;
use rookery_protocol::client::{ChannelMessage, ChannelRequest, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_session::Session;
use rookery_session::listener::Listener;
use rookery_store::NewLine;

use super::Chat;
use super::channels::{Join, PendingRequest};
use super::history::{HISTORY, HISTORY_MAX, MISSED_MAX, keep_newest};
use super::name::ChannelName;

/// How long a join waits for the other nodes to acknowledge the subscription. A node that is late still gets the subscription afterwards,
/// and its lines from meanwhile are found by comparing with the database.
const ACKNOWLEDGED_WITHIN: Duration = Duration::from_secs(1);

/// The most times that a join reads the channel from the database. It reads again if more lines were delivered during the read than are
/// kept in memory. A channel at full speed delivers only a few lines per read.
const READS_MAX: usize = 8;

const LOOK_FOR_SEAT: Duration = Duration::from_millis(20);

type Answer = Result<Option<ServerMessage>, Refusal>;

/// The channel of a request, or why the request is refused.
type Checked = Result<ChannelName, Refusal>;

fn channel_of(request: &ChannelRequest) -> &str {
    match request {
        ChannelRequest::Join { channel, .. }
        | ChannelRequest::Send { channel, .. }
        | ChannelRequest::History { channel, .. }
        | ChannelRequest::Leave { channel } => channel,
    }
}

impl Chat {
    /// Serves a session's requests until none is left.
    pub(super) async fn serve(self: Arc<Self>, session: Arc<Session>) {
        loop {
            let requests = self
                .channels
                .step(|channels, _, _| channels.next_requests(session.id()));
            let Some(requests) = requests else { return };
            while (requests.iter()).any(|pending| session.awaits_seat_for(channel_of(&pending.request))) {
                tokio::time::sleep(LOOK_FOR_SEAT).await;
            }
            match begin(&session).await {
                Ok(payer) => payer.run(self.serve_together(&session, requests)).await,
                Err(refusal) => {
                    for pending in requests {
                        self.serve_one(&session, pending, Err(refusal.clone())).await;
                    }
                }
            }
        }
    }

    async fn serve_together(self: &Arc<Self>, session: &Arc<Session>, requests: Vec<PendingRequest>) {
        // More than one only when all of them write lines. Checks end in any order, so all come first. The lines then enter the
        // store's queue in their order, and wait there together.
        let checked = join_all(requests.into_iter().map(|pending| self.check(session, pending))).await;
        let serving = checked
            .into_iter()
            .map(|(pending, name)| self.serve_one(session, pending, name));
        if self.backend.has_gates() {
            // Gates may answer in any order.
            for one in serving {
                one.await;
            }
        } else {
            join_all(serving).await;
        }
    }

    /// Checks whether the session may make this request. Returns the request with its channel, or with the refusal.
    async fn check(&self, session: &Session, pending: PendingRequest) -> (PendingRequest, Checked) {
        let name = match &pending.request {
            ChannelRequest::Join { channel, .. } | ChannelRequest::History { channel, .. } => {
                self.allowed(session, channel).await
            }
            ChannelRequest::Send { channel, text } => self.may_send(session, channel, text).await,
            ChannelRequest::Leave { channel } => ChannelName::read(channel, session.player()),
        };
        (pending, name)
    }

    async fn serve_one(self: &Arc<Self>, session: &Arc<Session>, pending: PendingRequest, name: Checked) {
        let PendingRequest { id, request } = pending;
        let channel = channel_of(&request).to_owned();
        let answer = match request {
            ChannelRequest::Join { channel, since } => {
                let answer = self.join(session, id, name, &channel, since).await;
                if since.is_some()
                    && answer.is_err()
                    && let Ok(name) = ChannelName::read(&channel, session.player())
                {
                    self.channels
                        .step(|channels, _, out| channels.join_refused(session.id(), &name, out));
                }
                answer
            }
            ChannelRequest::Send { channel, text } => self.send(session, name, &channel, text).await,
            ChannelRequest::History { channel, before, limit } => self.history(name, &channel, before, limit).await,
            ChannelRequest::Leave { channel } => self.leave(session, name, &channel),
        };
        match answer {
            Ok(Some(answer)) => session.send(id, &answer),
            Ok(None) => {}
            Err(refusal) => session.refuse(id, share::explain(refusal).with("channel", channel)),
        }
    }

    /// The channel that a session names, if it may use it.
    async fn allowed(&self, session: &Session, channel: &str) -> Result<ChannelName, Refusal> {
        let name = ChannelName::read(channel, session.player())?;
        match &name {
            ChannelName::Room(_) => {}
            ChannelName::Match(match_id) => {
                if !session.is_seated(*match_id) {
                    let message = "only those who are seated in the match are in its channel";
                    return Err(Refusal::new(ErrorCode::ChannelForbidden, message));
                }
            }
            ChannelName::World(world) => {
                let exists = || self.context.game_settings().worlds.contains_key(world);
                if !exists() && !self.context.catch_up_game_settings().await {
                    return Err(Refusal::new(ErrorCode::Unavailable, "the worlds cannot be read now"));
                }
                if !exists() {
                    return Err(Refusal::new(
                        ErrorCode::ChannelInvalid,
                        "there is no world of this name",
                    ));
                }
            }
            ChannelName::Dm(low, high) => {
                let other = if *low == session.player() { *high } else { *low };
                let player = self.context.store().read_player(other).await;
                if player.map_err(|error| unavailable(&error))?.is_none() {
                    return Err(Refusal::new(ErrorCode::ChannelInvalid, "there is no such player"));
                }
            }
            ChannelName::Group(group) => {
                let roles = self.context.store().roles_of(&[(session.player(), *group)]).await;
                if roles.map_err(|error| unavailable(&error))?.is_empty() {
                    let message = "only the members of a group are in its channel";
                    return Err(Refusal::new(ErrorCode::ChannelForbidden, message));
                }
            }
        }
        Ok(name)
    }

    /// Checks that the session may send this text to the named channel, and returns the channel. A block between two players stops new
    /// direct messages, but they keep their history.
    async fn may_send(&self, session: &Session, channel: &str, text: &str) -> Checked {
        check_text(text, self.context.config().chat.text_max.as_usize())?;
        let Some([low, high]) = ChannelName::read(channel, session.player())?.players() else {
            return self.allowed(session, channel).await;
        };
        let (name, are_apart) = tokio::join!(
            self.allowed(session, channel),
            self.context.store().are_apart(low, high)
        );
        if are_apart.map_err(|error| unavailable(&error))? {
            self.context.metrics().blocks_enforced.inc();
            return Err(Refusal::new(
                ErrorCode::ChannelForbidden,
                "this message cannot be delivered",
            ));
        }
        name
    }

    async fn join(
        self: &Arc<Self>,
        session: &Arc<Session>,
        id: Option<i64>,
        name: Checked,
        channel: &str,
        since: Option<u64>,
    ) -> Answer {
        let name = name?;
        let joined_max = self.context.config().limits.channels_per_session as usize;
        let subscribed_as = self
            .channels
            .step(|channels, now_ms, out| channels.begin_join(now_ms, &name, session.id(), joined_max, out));
        let Some(subscribed_as) = subscribed_as else {
            let message = format!("a session may be in {joined_max} channels");
            return Err(Refusal::new(ErrorCode::ChannelTooMany, message));
        };
        self.until_acknowledged(subscribed_as).await;
        let join = Join {
            session: session.id(),
            id,
            channel: channel.to_owned(),
            // The store's numbers are signed.
            since: since.map(|since| since.min(u64::MAX >> 1)),
        };
        let joined = self.try_join(session, &name, &join).await;
        if joined.is_err() {
            self.channels
                .step(|channels, now_ms, out| channels.end_join(now_ms, &name, out));
        }
        if name.group().is_some() {
            // The player may have been removed from the group since the check.
            self.check_groups_of(&[session.player()]);
        }
        joined.map(|()| None)
    }

    /// Reads the channel's current state from the database, and completes the join with it. The channel state machine sends the answer
    /// itself, so that it is queued before any later line.
    async fn try_join(&self, session: &Session, name: &ChannelName, join: &Join) -> Result<(), Refusal> {
        for _ in 0..READS_MAX {
            let (above, limit) = join.since.map_or((u64::MAX >> 1, 0), |since| (since, MISSED_MAX));
            let view = self.context.store().view_channel(&name.to_string(), above, limit).await;
            let view = view.map_err(|error| unavailable(&error))?;
            // Sessions that have not joined a conversation may receive it here as
            // well: lines that are still on their way to them are not skipped.
            if name.players().is_some() && self.channels.step(|channels, _, _| channels.is_unopened(name)) {
                let opened = self.open_through(name, view.last, view.at_ms).await;
                opened.map_err(|error| unavailable(&error))?;
            }
            let is_done = self.channels.step(|channels, now_ms, out| {
                let local = self.channels.sessions_of(name);
                let is_done = channels.join(now_ms, name, join, view, &local, out);
                // The session may have left the match since it was checked.
                if let ChannelName::Match(match_id) = name
                    && is_done
                    && !session.is_seated(*match_id)
                {
                    channels.leave(now_ms, name, join.session, out);
                }
                is_done
            });
            if is_done {
                return Ok(());
            }
        }
        let message = "more is said in the channel than can be read";
        Err(Refusal::new(ErrorCode::Unavailable, message))
    }

    /// Waits until every reachable node has acknowledged this node's subscription with this sequence number, or until a timeout.
    async fn until_acknowledged(&self, subscribed_as: u64) {
        let all = async {
            loop {
                let acknowledged = self.acknowledged.notified();
                tokio::pin!(acknowledged);
                // Registered before the check, so that a notification in between is not missed.
                acknowledged.as_mut().enable();
                if self.is_acknowledged(subscribed_as) {
                    return;
                }
                acknowledged.await;
            }
        };
        if tokio::time::timeout(ACKNOWLEDGED_WITHIN, all).await.is_err() {
            tracing::debug!("a node does not say that it knows of a channel");
        }
    }

    fn is_acknowledged(&self, subscribed_as: u64) -> bool {
        let nodes = self.reachable();
        self.channels.step(|channels, _, _| {
            let mut nodes = nodes.iter();
            nodes.all(|life| channels.has_acknowledged(&life.name, subscribed_as))
        })
    }

    /// The other nodes that are reachable according to gossip: joining, ready or draining.
    pub(super) fn reachable(&self) -> Vec<NodeLife> {
        let members = self.context.cluster().members().borrow().clone();
        let answers = |state: MemberState| match state {
            MemberState::Joining | MemberState::Ready | MemberState::Draining => true,
            MemberState::Leaving | MemberState::Suspect | MemberState::Dead => false,
        };
        let lives = members.iter().filter(|member| answers(member.state));
        let mut lives: Vec<_> = lives.filter_map(|member| life_of(&member.peer)).collect();
        lives.retain(|life| life.name != self.context.local().name);
        lives
    }

    async fn send(self: &Arc<Self>, session: &Arc<Session>, name: Checked, channel: &str, text: String) -> Answer {
        let name = name?;
        // A gate may reward a line or pass it on, so it gets none that the store would refuse.
        if self.backend.has_gates() {
            self.unless_silenced(session).await?;
        }
        let text = self.backend.gate_chat(session, channel, text).await?;
        check_text(&text, self.context.config().chat.text_max.as_usize())?;
        let line = NewLine {
            channel: name.to_string(),
            sender: session.player().to_string(),
            text,
            effect: None,
        };
        let line = self.write(&name, line).await.map_err(|error| unavailable(&error))?;
        let Ok(line) = line else {
            self.unless_silenced(session).await?;
            // The mute has ended this moment, or the player is erased.
            return Err(Refusal::new(ErrorCode::Unavailable, "the line was not written"));
        };
        Ok(Some(ServerMessage::Channel(ChannelMessage::Sent {
            channel: channel.to_owned(),
            message: line.message,
            at: line.at,
        })))
    }

    /// Refuses a line of a player who is muted or banned.
    async fn unless_silenced(&self, session: &Session) -> Result<(), Refusal> {
        let row = self.context.store().player_row(session.player()).await;
        let row = row.map_err(|error| unavailable(&error))?;
        match row.and_then(|row| row.mute.or(row.ban)) {
            Some((sanction, _)) => Err(Refusal::new(ErrorCode::Forbidden, "the player is muted")
                .with("muted", true)
                .with("reason", sanction.reason)
                .with("until", sanction.until_ms)),
            None => Ok(()),
        }
    }

    async fn history(&self, name: Checked, channel: &str, before: Option<u64>, limit: Option<u32>) -> Answer {
        let name = name?;
        let limit = limit.unwrap_or(HISTORY).min(HISTORY_MAX);
        let before = before.unwrap_or(u64::MAX).min(u64::MAX >> 1);
        let read = self
            .context
            .store()
            .lines_before(&name.to_string(), before, limit)
            .await;
        let mut messages = read.map_err(|error| unavailable(&error))?;
        keep_newest(&mut messages, limit as usize);
        Ok(Some(ServerMessage::Channel(ChannelMessage::History {
            channel: channel.to_owned(),
            messages,
        })))
    }

    fn leave(&self, session: &Session, name: Checked, channel: &str) -> Answer {
        let name = name?;
        // A session that is not in the channel gets the same answer.
        self.channels
            .step(|channels, now_ms, out| channels.leave(now_ms, &name, session.id(), out));
        Ok(Some(ServerMessage::Channel(ChannelMessage::Left {
            channel: channel.to_owned(),
        })))
    }
}

/// Starts a request under the player's quota. Lines that are served together count as one request, so that throttling cannot reorder them.
async fn begin(session: &Session) -> Result<Payer, Refusal> {
    let payer = session.share().request()?;
    payer.clone().run(share::begin()).await.map(|()| payer)
}

/// Checks the text of a line. Control characters take six times their size in JSON, and PostgreSQL cannot store U+0000.
pub fn check_text(text: &str, bytes_max: usize) -> Result<(), Refusal> {
    if text.len() > bytes_max {
        let message = format!("a line may have {bytes_max} bytes");
        return Err(Refusal::new(ErrorCode::TooLarge, message).with("max", bytes_max));
    }
    let is_bad = |c: char| c.is_control() && !matches!(c, '\n' | '\t');
    if text.trim().is_empty() || text.contains(is_bad) {
        let message = "text: something to read, without control characters but tabs and line ends";
        return Err(Refusal::new(ErrorCode::BadMessage, message));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_checked() {
        for text in ["hello", "ä\tb\nc", "  x  "] {
            assert_eq!(check_text(text, 10), Ok(()), "{text:?}");
        }
        for text in ["", "  \n", "a\0b", "a\u{1b}[1m", "a\rb"] {
            assert_eq!(
                check_text(text, 10).unwrap_err().code,
                ErrorCode::BadMessage,
                "{text:?}"
            );
        }
        assert_eq!(check_text("12345678901", 10).unwrap_err().code, ErrorCode::TooLarge);
    }
}
