//! The messages that a node sends to clients. [`ServerMessage`] has one variant for each `type`, or for each family of types in the case of
//! the cluster's services.
//!
//! The comments here are for authors of clients. `docs/reference/protocol.md` is generated from them (`protocol/tests/reference`), so they
//! use the names that fields have in a frame.

use super::channel::ChannelMessage;
use super::function::{CounterMessage, FunctionMessage};
use super::leaderboard::LeaderboardPage;
use super::matches::{Departure, LastCommits, ListedMatch, MatchJoined, OwnMatch, PlayerInfo, Settlement};
use super::module::ModuleMessage;
use super::notification::NotificationMessage;
use super::payload::PayloadOut;
use super::player::PlayerMessage;
use super::presence::PresenceMessage;
use super::queue::{PartyState, QueueMessage};
use super::region::RegionMessage;
use super::relation::RelationMessage;
use super::session::{DatagramOffer, GoneMatch, ResumedMatch};
use super::storage::StorageMessage;
use super::watch::{ReplayMessage, WatchMessage};
use super::world::WorldMessage;
use crate::error::Refusal;
use crate::{MatchId, PlayerId, Seat, SessionId};

/// Every answer and push that a node may send to a client. An answer's `id` is passed separately when encoding.
#[derive(Debug, Clone, PartialEq)]
pub enum ServerMessage {
    /// The request with this `id` was refused and had no effect, unless the code says otherwise. Without `id` the error
    /// concerns a request that had none, or the connection.
    Error(Refusal),
    /// The session is open.
    SessionOpened {
        /// The session's id.
        session: SessionId,
        /// The player's id.
        player: PlayerId,
        /// The node that the client is connected to.
        node: String,
        /// The client URLs of the cluster's nodes. Keep them for reconnecting.
        nodes: Vec<String>,
        /// The token to send as `resume.token` in the next `session.open`.
        resume_token: String,
        /// Whether the session of `resume.token` was resumed.
        resumed: bool,
        /// The matches of `resume.matches` in which the session still has a seat. For each, the missed outputs and then
        /// the published values follow, or [`match.reset`](#matchreset) if some outputs are no longer kept.
        matches: Vec<ResumedMatch>,
        /// The matches of `resume.matches` in which the session has no seat.
        gone: Vec<GoneMatch>,
        /// The default grace period: how long a match keeps the seat of a disconnected player. A module may set its
        /// own.
        grace_ms: u64,
        /// The heartbeat interval. A socket that sends nothing and answers no ping for twice this long is closed.
        heartbeat_ms: u64,
        /// The largest frame that the node takes, in bytes (`limits.frame`). A larger one closes the socket with 1009.
        frame_max: Option<u64>,
        /// The node's time, in Unix milliseconds, as in `session.pong`.
        now: Option<u64>,
        /// Always 1. A client need not read it.
        revision: Option<u64>,
        /// How to connect by WebTransport, if the request asked for `datagrams` and the node has `listen.datagrams`.
        datagrams: Option<Box<DatagramOffer>>,
    },
    /// The node is reachable.
    SessionPong {
        /// The `t` of the request.
        t: Option<f64>,
        /// The node's time, in Unix milliseconds.
        now: u64,
    },
    /// The session is over, and the node closes the socket with 1000.
    SessionClosed,
    /// The node asks the client to move to another node. Resume the session on one of `nodes` within `within_ms`; the socket is then
    /// closed with 1001, unless the reason is `rebalance` or `direct`.
    SessionGoingAway {
        /// Why the client should move. `draining`: the node was told to leave. `shutdown`: it stops at once. `unreachable`: it is cut off
        /// from the other nodes. `rebalance`: another node has fewer players; a client that stays is served as before. `direct`, only after
        /// `via`: another node owns the player's matches; resume there on a second socket, and keep this one until that succeeds.
        reason: String,
        /// The time left until the socket is closed. 0 with `direct`, which has no deadline.
        within_ms: u64,
        /// The client URLs of other nodes.
        nodes: Vec<String>,
    },
    /// A newer connection has resumed the session: do not connect again. The socket is closed with 1008.
    SessionReplaced,
    /// The match exists and runs.
    MatchCreated {
        /// The new match's id.
        target: MatchId,
        /// The room code, if the request asked for one.
        code: Option<String>,
    },
    /// One page of matches.
    MatchListed {
        /// The matches, in the order of their creation.
        matches: Vec<ListedMatch>,
        /// The cursor for the next page. Absent on the last page.
        cursor: Option<String>,
    },
    /// One page of the player's own matches. It may have fewer than were asked for, and still a cursor.
    MatchMineListed {
        /// The matches, the newest first.
        matches: Vec<OwnMatch>,
        /// The cursor for the next page. Absent on the last page.
        cursor: Option<String>,
    },
    /// The player has a seat. Published values that the seat may see follow as `match.data`.
    MatchJoined(MatchJoined),
    /// The node has received `match.abort`. The answer to the join shows whether the abort came in time.
    MatchAborting,
    /// The seat is given up.
    MatchLeft {
        /// The match's id.
        target: MatchId,
    },
    /// The session no longer follows the match, and the player keeps the seat.
    MatchDetached {
        /// The match's id.
        target: MatchId,
    },
    /// The input was applied. A repeated input is answered like the first.
    MatchApplied {
        /// The match's id.
        target: MatchId,
        /// The number of the input, if it had one.
        n: Option<u64>,
        /// Reserved, and always absent: outputs of the match logic arrive as `match.data`.
        data: Option<PayloadOut>,
    },
    /// An output of the match logic. Without `key` it is a message: each arrives once, in the order of `seq`. With `key` it is the current
    /// value of that key: the newest arrives, older ones may be skipped.
    MatchData {
        /// The match's id.
        target: MatchId,
        /// The output's sequence number. It increases within a match, with gaps where outputs went to other players.
        seq: u64,
        /// The match's clock when the output was sent, in milliseconds.
        at: u64,
        /// The payload. Absent when a key is removed.
        data: Option<PayloadOut>,
        /// The key whose value this is.
        key: Option<String>,
        /// `true` when the key has no value any more.
        removed: bool,
    },
    /// Players joined, left, disconnected or reconnected. Numbered like outputs without `key`.
    MatchPlayers {
        /// The match's id.
        target: MatchId,
        /// The output's sequence number, as in `match.data`.
        seq: u64,
        /// The players who joined.
        joined: Vec<PlayerInfo>,
        /// The seats that were freed.
        left: Vec<Departure>,
        /// Seats whose players disconnected. They are kept for the match's grace period.
        away: Vec<Seat>,
        /// Seats whose players are connected again.
        back: Vec<Seat>,
    },
    /// This session has no seat in the match any more.
    MatchKicked {
        /// The match's id.
        target: MatchId,
        /// The output's sequence number, as in `match.data`.
        seq: u64,
        /// The reason that the match logic or the operator gave, or one of these. `replaced`: another session of the
        /// player has the seat. `restored`: the match was restored from a save older than the seat, and may be joined
        /// again. `gone`: the player was transferred to a match that ended before the client learned of the transfer;
        /// that match's end follows.
        reason: String,
    },
    /// An input was lost or refused. Resend all inputs from this number, in order.
    MatchResend {
        /// The match's id.
        target: MatchId,
        /// The number of the next expected input.
        n: u64,
    },
    /// The match is paused. Keep unacknowledged inputs. If the match continues where it stopped, every player gets
    /// `match.ack`, even one who has sent nothing. Otherwise `match.reset`, `match.lost` or another final message
    /// follows.
    MatchWaiting {
        /// The match's id.
        target: MatchId,
        /// The reason for the wait. `owner`: the match's node is being replaced. `backup`: its backup is being replaced. `store`: the
        /// match's node is waiting for the database. `parked`: the server is restarting, and the match continues after it. `transfer`: the
        /// match runs, but this player has waited for 2 s on their way to another; `match.moved` follows.
        why: String,
    },
    /// Inputs up to `n` were applied, and their results are in the outputs up to `seq`. The client may discard those
    /// inputs. Sent before the next `match.data` to this client, and within 100 ms.
    MatchAck {
        /// The match's id.
        target: MatchId,
        /// The last input that was applied.
        n: u64,
        /// The last output that those inputs affected.
        seq: u64,
    },
    /// Missed outputs are no longer available, or the match was restored from its last save. Discard all published
    /// values: the current ones follow, and then a full view from the match logic.
    MatchReset {
        /// The match's id.
        target: MatchId,
        /// The client will receive the outputs with a `seq` above this one.
        seq: u64,
        /// The number of the seat's last applied input: continue with the next number. After a restore it may be lower than an
        /// acknowledged one, because everything after the last save is lost.
        n: u64,
        /// The current players. Absent if there are none.
        players: Vec<PlayerInfo>,
    },
    /// The match transferred the player to another match or zone, and the session followed. The old match sends nothing
    /// more. `to` and the following fields describe the new seat, as in `match.joined`; published values and messages
    /// for that seat follow. If the target refused the player, was full or had ended, `to` is the old match, with a new
    /// seat.
    ///
    /// The input that caused the transfer is applied and answered normally. Later inputs to the old match are dropped:
    /// with `id` they are refused with `match.not_joined`, without it there is no answer. The new seat's inputs are
    /// numbered from 1. Joining the old match again is `unavailable` until the transfer is decided. A disconnected
    /// player is moved too, and has the new match's grace period to return. If the old match is lost with its node,
    /// `match.lost` may arrive for it first. A player whose transfer is refused is moved to a new seat in the same match, after an `error`
    /// without `id` that has the code `match.refused`, and `match` and `reason` in its details.
    MatchMoved {
        /// The match that the player was in.
        from: MatchId,
        joined: MatchJoined,
    },
    /// The match is over.
    MatchEnded {
        /// The match's id.
        target: MatchId,
        /// The outcome, as the match logic gave it.
        result: PayloadOut,
        /// Absent if the match's [last commits](backend.md#commits) are written, or if it has none. `refused`: one of them was refused.
        /// `unconfirmed`: they, or the match's end, are not yet stored in the database.
        commits: Option<LastCommits>,
        /// Present when `commits` is `unconfirmed`: a `match.settled` will follow. A client that reconnects before then sends this number
        /// in `resume.unconfirmed`.
        receipt: Option<u64>,
    },
    /// Reports the final outcome of a result that `match.ended` announced as `unconfirmed`.
    MatchSettled {
        /// The match's id.
        target: MatchId,
        /// `written`: the result and its commits count. `refused`: the result counts, but one of its commits was refused. `lost`: the
        /// result does not count, and the match will grant no further rewards. A match that is restored from a save is settled when it has
        /// ended again.
        commits: Settlement,
    },
    /// The match was lost with its node.
    MatchLost {
        /// The match's id.
        target: MatchId,
    },
    /// The match ended because its logic failed.
    MatchFailed {
        /// The match's id.
        target: MatchId,
        /// The kind of failure.
        reason: String,
    },
    Queue(QueueMessage),
    Party(PartyState),
    Channel(ChannelMessage),
    Presence(PresenceMessage),
    Storage(StorageMessage),
    World(WorldMessage),
    Function(FunctionMessage),
    Counter(CounterMessage),
    Leaderboard(LeaderboardPage),
    Player(PlayerMessage),
    Relation(RelationMessage),
    Notification(NotificationMessage),
    Region(RegionMessage),
    Module(ModuleMessage),
    Watch(WatchMessage),
    Replay(ReplayMessage),
}
