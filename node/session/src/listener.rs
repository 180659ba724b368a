//! What a link needs of a session: who its player is, and how to reach the client. A trait, so that simulations can run
//! links without sockets.

use std::sync::Arc;

use bytes::Bytes;
use rookery_protocol::client::{Encoding, JoinRole, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::output::Attachment;
use rookery_protocol::peer::WirePayload;
use rookery_protocol::peer::admission::GatedMatch;
use rookery_protocol::peer::last_view::LastView;
use rookery_protocol::{MatchId, NodeLife, PlayerId, Seat};
use rookery_state::inputs::InputSchema;

use crate::seat_request::SeatRequest;

/// Where a player was transferred.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Moved {
    pub from: MatchId,
    pub to: MatchId,
    pub owner: NodeLife,
    pub epoch: u64,
    pub role: JoinRole,
}

/// A join that must be checked by the module's `join` gate function.
#[derive(Debug, Clone)]
pub struct GateQuestion {
    pub join: JoinId,
    pub gated: GatedMatch,
    pub role: JoinRole,
    /// The data that the client sent with its join.
    pub data: WirePayload,
}

/// A join whose password is to be compared with the hash of its match.
pub struct PasswordQuestion {
    pub join: JoinId,
    pub given: String,
    pub hash: String,
}

/// Identifies one join among all joins on this gateway.
#[derive(Debug, Clone, Copy)]
pub struct JoinId {
    pub match_id: MatchId,
    pub(crate) stream: u64,
    pub(crate) req: u64,
}

/// A seat in an ended match whose client is told of the end only after what it missed has been fetched.
pub struct LateSeat {
    pub(crate) match_id: MatchId,
    pub(crate) player: PlayerId,
    /// The sequence number of the last output that the client has.
    pub(crate) since: u64,
    pub(crate) tell: TellEnd,
}

type TellEnd = Box<dyn FnOnce(Option<&LastView>) + Send>;

impl LateSeat {
    pub(crate) fn end(self, view: Option<&LastView>) {
        (self.tell)(view);
    }
}

/// A client's session, as links see it. No method blocks, and none calls back into the link.
pub trait Listener: Send + Sync + 'static {
    fn player(&self) -> PlayerId;
    /// The display name with which the session was opened.
    fn name(&self) -> &str;
    /// The display name that the player has now.
    fn current_name(&self) -> String;
    /// The attachment that opened the session: its id, its node, and the number that decides between connections claiming one seat.
    fn attachment(&self) -> &Attachment;
    /// The highest attachment number that the session has had in any match. It proposes this number when it asks for a seat, and the
    /// highest number holds the seat.
    fn number(&self) -> u64;
    /// Notes the attachment number that a match's owner assigned.
    fn take_number(&self, number: u64);
    fn encoding(&self) -> Encoding;
    /// Whether the socket is gone.
    fn is_closed(&self) -> bool;

    /// Queues a frame for the client. Frames arrive in order, and none is dropped.
    fn push(&self, frame: Bytes);
    /// Queues the newest value of a published key. It replaces an older value that is still in the queue.
    fn push_latest(&self, match_id: MatchId, key: Arc<str>, frame: Bytes);
    /// The channel on which the client gets the synced state of a match; none if it has not asked for synced state.
    fn state_channel(&self, match_id: MatchId) -> Option<u64>;
    /// Tells the client that it may pack the inputs of a channel by this schema.
    fn offer_packing(&self, channel: u64, schema: &Arc<InputSchema>);
    /// Queues a frame of synced state. Returns [`Listener::is_backed_up`].
    fn push_state(&self, frame: Bytes) -> bool;
    /// Whether so much synced state waits for the socket that no more should be queued.
    fn is_backed_up(&self) -> bool;
    /// Refuses an input as rate-limited. An input with a request id is answered each time. Without one, an error is pushed at most once a
    /// second.
    fn refuse_input(&self, id: Option<i64>, message: &str, retry_ms: u64);

    /// Notes that the session has this seat in a match.
    fn seated(&self, match_id: MatchId, seat: Seat);
    /// Notes that a match in which the session has a seat is public, so strangers may be shown it. Until then it counts as private.
    fn seated_in_public(&self, match_id: MatchId);
    /// Notes that the session has lost its seat in a match and has asked for it again.
    fn lose_seat(&self, match_id: MatchId);
    /// Notes that the session is not in that match any more.
    fn forget_match(&self, match_id: MatchId);
    /// Notes that the client was told a match result that is not yet written to the database, and must be told whether it gets written.
    fn await_settlement(&self, match_id: MatchId, receipt: u64);

    /// Notes that a join was refused. The session stays in the match if it has a seat there from an earlier join.
    fn join_refused(&self, match_id: MatchId);

    /// A newer connection has resumed this session: the client is told, and its socket is closed.
    fn replaced(&self);

    /// The player has a seat in another match now: the session joins it.
    fn follow(self: &Arc<Self>, moved: Moved);

    /// Queues a message for the client. Messages arrive in order, and none is dropped.
    fn send(&self, id: Option<i64>, message: &ServerMessage) {
        self.push(message.encode(id, self.encoding()));
    }

    /// Whether the client has aborted the join with this request `id`.
    fn has_aborted(&self, id: Option<i64>) -> bool;

    /// Starts checking a room's password. The result is delivered to the link later.
    ///
    /// # Errors
    /// Why the check cannot be started.
    fn ask_password(self: &Arc<Self>, question: PasswordQuestion) -> Result<(), Refusal>;

    /// Starts a call of the module's `join` gate function. Its verdict is delivered to the link later.
    ///
    /// # Errors
    /// Why the call cannot be started.
    fn ask_gate(self: &Arc<Self>, question: GateQuestion) -> Result<(), Refusal>;

    /// Hands a join of the zone with this id and full name over to its world's entry procedure.
    fn enter_zone(request: SeatRequest<Self>, match_id: MatchId, zone: &str)
    where
        Self: Sized;

    /// Refuses a request for a seat.
    fn refuse_join(self: &Arc<Self>, match_id: MatchId, id: Option<i64>, refusal: Refusal);

    /// Refuses a request for a seat from a client that may already have the outputs up to `since`. If the match is over, such a client is
    /// sent what it missed instead.
    fn refuse_join_since(self: &Arc<Self>, match_id: MatchId, id: Option<i64>, since: Option<u64>, refusal: Refusal);

    /// Fetches what a seat missed from the node on which its match ended, and then tells its client of the end.
    fn end_with_last_view(&self, owner: &NodeLife, seat: LateSeat);

    /// Refuses a request. Without a request number the client gets an `error` push.
    fn refuse(&self, id: Option<i64>, refusal: Refusal) {
        self.send(id, &ServerMessage::Error(refusal));
    }
}

pub(crate) fn no_passwords() -> Refusal {
    Refusal::new(ErrorCode::Unavailable, "this node checks no passwords")
}

/// Builds a join's refusal over the room's password. `how` is a code for programs, such as `needed` or `wrong`; `reason` is for players.
pub(crate) fn password_refusal(how: &str, reason: &str) -> Refusal {
    Refusal::new(ErrorCode::MatchRefused, reason)
        .with("reason", reason)
        .with("password", how)
}
