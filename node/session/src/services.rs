//! Defines the trait through which sessions report events and pass requests to the services above them. The `services` crate implements it.

use std::pin::Pin;
use std::sync::Arc;

use rookery_protocol::client::Request;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::Down;
use rookery_protocol::peer::admission::GateVerdict;
use rookery_protocol::{MatchId, NodeLife};

use super::Session;
use super::link::SeatRequest;
use super::listener::GateQuestion;

/// A future that yields the verdict of the `join` gate function, or why there is none.
pub type GateAnswer = Pin<Box<dyn Future<Output = Result<GateVerdict, Refusal>> + Send>>;

/// A future that completes when a world's entry procedure has seated the player or refused the join.
pub type Entering = Pin<Box<dyn Future<Output = ()> + Send>>;

/// The services, as sessions see them. No method blocks.
pub trait SessionServices: Send + Sync + 'static {
    /// A session is about to be opened, and is not in the registry yet. `channels`: the chat channels in which its
    /// client was before, each with the last line that it has.
    fn opening(&self, session: &Arc<Session>, channels: Vec<(String, u64)>);
    /// A session was opened. Messages that are sent to it from now on arrive after `session.opened`.
    fn opened(&self, session: &Arc<Session>);
    /// The session's socket is gone.
    fn closed(&self, session: &Session);
    /// Calls the module's `join` gate function for a session that asks for a new seat.
    fn gate_join(&self, session: Arc<Session>, question: GateQuestion) -> GateAnswer;
    /// Seats a session that has asked for the zone with this id and full name, through the entry of its world, or refuses it.
    fn enter_zone(&self, request: SeatRequest<Session>, match_id: MatchId, zone: String) -> Entering;
    /// A session got a seat in a match.
    fn seated(&self, session: &Session, match_id: MatchId);
    /// Called after [`Self::seated`] if the match is known to be public.
    fn seated_in_public(&self, session: &Session, match_id: MatchId);
    /// A session has no seat in a match any more.
    fn match_left(&self, session: &Session, match_id: MatchId);
    /// Handles a request of one of the services.
    fn request(&self, session: &Arc<Session>, id: Option<i64>, request: Request);
    /// Handles a message from a match's owner that may concern watchers without a seat.
    fn down(&self, from: &NodeLife, message: Down);
    /// Called when a node has died. `node` identifies the run that has ended; the node may have restarted.
    fn node_gone(&self, node: &NodeLife);
}
