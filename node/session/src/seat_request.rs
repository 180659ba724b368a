//! A session's request for a seat, on its way to the link of a match.

use std::sync::Arc;

use rookery_protocol::MatchId;
use rookery_protocol::client::{JoinRole, ResumedMatch};
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::admission::PlaceTicket;
use rookery_protocol::peer::seats::Via;
use rookery_protocol::peer::{Returning, WirePayload};
use tokio::sync::oneshot;

use crate::listener::Listener;

/// How a session joins a match.
#[derive(Debug, Clone)]
pub struct JoinOptions {
    pub role: JoinRole,
    pub ctx: WirePayload,
    /// The match from which the player was transferred to this one. They have a seat here already, or will in a moment.
    pub moved_from: Option<MatchId>,
    /// Set if the client was in this match before: how far it has read the outputs. A client that keeps its seat gets no
    /// `match.joined`, so the caller must answer it.
    pub returning: Option<Returning>,
    pub password: Option<String>,
    /// The search (such as quick play or a queue) that led the player to this match, if any.
    pub via: Option<Via>,
    /// The result of looking up which zone holds the player, set by a world's entry procedure. A join without it is passed to that
    /// procedure if the zone asks for it.
    pub place: Option<PlaceTicket>,
}

/// A session asks for a seat in a match.
pub struct SeatRequest<L> {
    pub session: Arc<L>,
    pub id: Option<i64>,
    pub options: JoinOptions,
    /// If set, receives the result instead of the client, for a caller that tries another match after a refusal. The client is still told
    /// when it gets a seat.
    pub reply: Option<JoinReply>,
}

impl<L: Listener> SeatRequest<L> {
    /// Refuses the request.
    pub fn refuse(self, match_id: MatchId, refusal: Refusal) {
        let since = self.options.returning.map(|returning| returning.seq);
        match self.reply {
            // The receiver is gone when the session is closed.
            Some(reply) => drop(reply.send(Err(refusal))),
            None => self.session.refuse_join_since(match_id, self.id, since, refusal),
        }
    }
}

/// The channel on which a caller receives the result of a join: the seat, or a refusal.
pub(crate) type JoinReply = oneshot::Sender<Result<ResumedMatch, Refusal>>;
