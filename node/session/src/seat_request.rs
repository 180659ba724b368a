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
    /// The search that has led to the match.
    pub via: Option<Via>,
    /// Set by the entry of a world. Any other join that a zone sends there is passed on to it.
    pub place: Option<PlaceTicket>,
}

/// A session asks for a seat in a match.
pub struct SeatRequest<L> {
    pub session: Arc<L>,
    pub id: Option<i64>,
    pub options: JoinOptions,
    /// Gets the result in place of the client, for a caller that tries another match after a refusal. The client is
    /// told of a seat in any case.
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

/// The seat that the session got.
pub(crate) type JoinReply = oneshot::Sender<Result<ResumedMatch, Refusal>>;
