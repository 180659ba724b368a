//! The requests that clients send. [`Request`] has one variant for each `type`, or for each family of types in the case of the cluster's
//! services.
//!
//! The comments here are for authors of clients. `docs/reference/protocol.md` is generated from them (`protocol/tests/reference`), so they
//! use the names that fields have in a frame.

use super::channel::ChannelRequest;
use super::function::{CounterRequest, FunctionRequest};
use super::leaderboard::LeaderboardRequest;
use super::matches::JoinRole;
use super::module::ModuleRequest;
use super::notification::NotificationRequest;
use super::payload::Payload;
use super::player::PlayerRequest;
use super::presence::PresenceRequest;
use super::queue::{PartyRequest, QueueRequest};
use super::region::RegionRequest;
use super::relation::RelationRequest;
use super::session::SessionOpen;
use super::storage::StorageRequest;
use super::watch::{ReplayRequest, WatchRequest};
use super::world::WorldRequest;

/// A decoded request, with the `id` that its answer will carry.
#[derive(Debug, Clone, PartialEq)]
pub struct Envelope {
    pub id: Option<i64>,
    pub request: Request,
}

/// What a client may ask.
#[derive(Debug, Clone, PartialEq)]
pub enum Request {
    /// Opens the session. It must be the first request of every connection, within 10 s.
    ///
    /// Answered by `session.opened`. Refused with `unauthenticated`, `forbidden`, `not_ready`, `draining`.
    SessionOpen(SessionOpen),
    /// Returns the node's time, and tests the connection. WebSocket pings are answered too.
    ///
    /// Answered by `session.pong`.
    SessionPing {
        /// A number that comes back in the answer, such as the client's own time. Default: none.
        t: Option<f64>,
    },
    /// Ends the session. The player's seats are freed at once, without the grace period of a lost connection.
    ///
    /// Answered by `session.closed`.
    SessionClose,
    /// Creates a match on a node that has capacity. The creator is not seated: join the match next. To find or create a
    /// match by name, create it, and join the name if the answer is `name.taken`.
    ///
    /// Answered by `match.created`. Refused with `module.not_found`, `module.unsigned`, `module.invalid`, `forbidden`, `name.taken`,
    /// `match.too_many`, `match.refused`, `match.closed`.
    MatchCreate {
        /// The match's module: `name` for its newest version, or `name@digest` for a specific one.
        module: String,
        /// Parameters that are passed to the match logic's `start`. Default: nothing.
        params: Payload,
        /// Whether the match is left out of `match.list`, `match.quick` and presence. Anybody who is given its id or name can join it.
        /// Default: `false`.
        private: bool,
        /// A name by which the match can be joined while it lives, 1 to 64 of a-z, 0-9, `-` and `_`. No other live match may have it.
        /// Default: none.
        name: Option<String>,
        /// Whether the node generates a room code for the match: 8 letters and digits, by which it can be joined while it lives. The match
        /// is then private, and cannot have a `name`. Default: `false`.
        code: bool,
        /// A [password](matchmaking.md#passwords) of at most 256 bytes, which every new seat needs, also the creator's.
        /// Default: none, which an empty text also means.
        password: Option<String>,
    },
    /// Joins the module's open match with the most connected players, or creates one. Concurrent requests, on any nodes, never create a
    /// match while another has a free seat. It considers only matches of the module version that a new match would get.
    ///
    /// Answered by `match.joined`. Refused with `module.not_found`, `module.unsigned`, `module.invalid`, `forbidden`, `match.too_many`,
    /// `match.refused`, `match.input_failed`.
    MatchQuick {
        /// The match's module, as in `match.create`.
        module: String,
        /// Keys and values that the match's label must have. A boolean or a number counts as its text. Default: none.
        label: Vec<(String, String)>,
        /// Parameters for the new match, if one is created. Default: nothing.
        params: Payload,
        /// Data that is passed to the match logic's `join`, unless the player has the seat already (`rejoined`). Default: nothing.
        ctx: Payload,
        /// Whether the player [comes back](matchmaking.md#coming-back) to a seat that they have and this session does not hold, instead of
        /// getting another. Default: `false`.
        resume: bool,
    },
    /// Lists live matches of the whole cluster in the order of their creation, without private ones. A node that does not answer in time is
    /// left out.
    ///
    /// Answered by `match.listed`.
    MatchList {
        /// Only matches of this module. Default: all modules.
        module: Option<String>,
        /// Keys and values that the match's label must have. A boolean or a number counts as its text. Default: none.
        label: Vec<(String, String)>,
        /// Only matches that take players now, or with `false` only the others. Default: both.
        joinable: Option<bool>,
        /// How many matches to list, at most 500. Default: 100.
        limit: Option<u32>,
        /// The `cursor` of the previous page. Default: the first match.
        cursor: Option<String>,
        /// Whether an answer that is up to 2 s old will do. The node then asks the others once for all who send the same query. Set it
        /// when polling. Default: `false`.
        shared: bool,
    },
    /// Lists the matches in which the player has a seat, on any device, the newest first and without zones. It wakes none of them.
    ///
    /// Answered by `match.mine_listed`. Refused with `unavailable`.
    MatchMine {
        /// Only matches of this module. Default: all modules.
        module: Option<String>,
        /// How many matches to list, at most 500. Default: 100.
        limit: Option<u32>,
        /// The `cursor` of the previous page. Default: the newest match.
        cursor: Option<String>,
    },
    /// Takes a seat in a match, on whichever node it runs. Published values follow the answer.
    ///
    /// A player has at most one seat in a match. Joining again returns the same seat, which moves to the session that
    /// joined last, even if that session is the older one. The session that had the seat gets `match.kicked` with the
    /// reason `replaced`.
    ///
    /// Answered by `match.joined`. Refused with `match.not_found`, `match.closed`, `match.full`, `match.refused`, `match.too_many`,
    /// `match.input_failed`, `forbidden`, `rate_limited`.
    MatchJoin {
        /// The match's id, its name, or its room code in any letter case and with any spaces and dashes. A session may use the text that
        /// it joined by in `match.send` and `match.leave` too.
        target: String,
        /// Data that is passed to the match logic's `join`, unless the player has the seat already (`rejoined`). Default: nothing.
        ctx: Payload,
        /// The role to join in. Default: `player`.
        role: JoinRole,
        /// When rejoining, the highest `seq` without `key` that the client has received. Missed outputs follow the
        /// answer, or `match.reset` if some are no longer kept. If the match has just ended, a player who had a seat gets its last
        /// state and then the end. Default: none.
        since: Option<u64>,
        /// The match's password, if it has one and the player has no seat in it. Without the right one the join is `match.refused`, and
        /// `details.password` is `needed` or `wrong`. Default: none.
        password: Option<String>,
    },
    /// Cancels a `match.join`, `match.quick` or `world.enter` of this connection. That request is still answered: with `aborted` if
    /// it has not reached the match, and otherwise as usual. In the latter case, leave the seat.
    ///
    /// Answered by `match.aborting`.
    MatchAbort {
        /// The `id` of the request.
        request: i64,
    },
    /// Gives up the seat in a match.
    ///
    /// Answered by `match.left`. Refused with `match.not_joined`.
    MatchLeave {
        /// The match's id, or the name that the session joined by.
        target: String,
    },
    /// Stops following a match and keeps the seat, as if the connection were lost. The seat is away for the module's grace period,
    /// and `match.join` takes it again.
    ///
    /// Answered by `match.detached`. Refused with `match.not_joined`.
    MatchDetach {
        /// The match's id, or the name that the session joined by.
        target: String,
    },
    /// Sends an input to the match logic. Without `id` there is no answer; `match.ack` acknowledges numbered inputs.
    ///
    /// Answered by `match.applied`. Refused with `match.not_joined`, `match.input_failed`, `rate_limited`, `unavailable`.
    MatchSend {
        /// The match's id, or the name that the session joined by.
        target: String,
        /// The input.
        data: Payload,
        /// The input's number: 1, 2, 3, … for each seat. Numbered inputs are applied in order, each once. Keep them until `match.ack`, and
        /// send again from the number that `match.resend` names. Default: no number, and the input is applied at most once.
        n: Option<u64>,
    },
    Queue(QueueRequest),
    Party(PartyRequest),
    Channel(ChannelRequest),
    Presence(PresenceRequest),
    Storage(StorageRequest),
    World(WorldRequest),
    Function(FunctionRequest),
    Counter(CounterRequest),
    Leaderboard(LeaderboardRequest),
    Player(PlayerRequest),
    Relation(RelationRequest),
    Notification(NotificationRequest),
    Region(RegionRequest),
    Module(ModuleRequest),
    Watch(WatchRequest),
    Replay(ReplayRequest),
}

impl Request {
    /// Returns the request's `type`. For the cluster's services it returns only the family, which is the part before the dot. Requests
    /// about friends, blocks and groups all return `relation`.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::SessionOpen(_) => "session.open",
            Self::SessionPing { .. } => "session.ping",
            Self::SessionClose => "session.close",
            Self::MatchCreate { .. } => "match.create",
            Self::MatchQuick { .. } => "match.quick",
            Self::MatchList { .. } => "match.list",
            Self::MatchJoin { .. } => "match.join",
            Self::MatchAbort { .. } => "match.abort",
            Self::MatchLeave { .. } => "match.leave",
            Self::MatchMine { .. } => "match.mine",
            Self::MatchDetach { .. } => "match.detach",
            Self::MatchSend { .. } => "match.send",
            Self::Queue(_) => "queue",
            Self::Party(_) => "party",
            Self::Channel(_) => "channel",
            Self::Presence(_) => "presence",
            Self::Storage(_) => "storage",
            Self::World(_) => "world",
            Self::Function(_) => "function",
            Self::Counter(_) => "counter",
            Self::Leaderboard(_) => "leaderboard",
            Self::Player(_) => "player",
            Self::Relation(_) => "relation",
            Self::Notification(_) => "notification",
            Self::Region(_) => "region",
            Self::Module(_) => "module",
            Self::Watch(_) => "watch",
            Self::Replay(_) => "replay",
        }
    }
}
