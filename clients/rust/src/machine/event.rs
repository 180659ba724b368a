//! The inputs and effects of the session's state machine.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::client::{PayloadCodec, Tree};

use super::message::{Message, read_codec, whole};
use crate::error::Error;
use crate::payload::Payload;

/// Identifies a call of the application. The caller chooses it, and must not reuse it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

/// Identifies a joined match. It stays the same when the player is transferred or gets a new seat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SeatId(pub u64);

/// Identifies a socket. Events of sockets older than the current one are ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct SocketId(pub u64);

/// An event that [`Session::step`](super::Session::step) handles.
#[derive(Debug, Clone)]
pub enum Input {
    /// Opens the session.
    Start,
    /// Closes the session.
    Stop,
    /// The network may have changed: checks the connection at once.
    Hint,
    /// The time of [`Session::next_wake`](super::Session::next_wake) has come.
    Wake,
    /// Supplies a renewed access token, or `None` if no node could be reached to renew it.
    Token(Option<String>),
    /// The account is not valid any more.
    SignedOut(Error),
    /// The next attempt is made at this node.
    Prefer {
        /// The node's URL.
        url: String,
    },
    /// The socket has opened.
    Connected(SocketId),
    /// A socket to one of [`Session::probes`](super::Session::probes) has opened.
    Reached {
        /// The node's URL.
        url: String,
    },
    /// A message arrived on the socket.
    Heard(SocketId, Message),
    /// The driver did not send the request with this id, because its frame is larger than the server takes.
    TooLarge(i64),
    /// The socket closed, or failed to open.
    Closed {
        /// The socket's id.
        socket: SocketId,
        /// The WebSocket close code.
        code: u16,
        /// The reason in the close frame, if any.
        reason: String,
    },
    /// Sends a request and reports its answer. If the message already has a non-negative id, that id is kept.
    Request {
        /// The application's call.
        call: CallId,
        /// The message to send.
        message: Message,
    },
    /// Sends a message that has no answer. It is dropped when there is no connection.
    Tell(Message),
    /// Cancels a call. If it still yields a seat, the session leaves it, or only detaches from a lasting seat that the player already had.
    Cancel(CallId),
    /// Sends an input, which is applied once and in order.
    Send {
        /// The joined match.
        seat: SeatId,
        /// The application's call.
        call: CallId,
        /// The payload.
        data: Payload,
    },
    /// Sends an input that supersedes earlier ones of the same name.
    Latest {
        /// The joined match.
        seat: SeatId,
        /// The name under which a newer input replaces this one.
        name: String,
        /// The payload.
        data: Payload,
    },
    /// The application fell behind and its unread events were dropped: fetches the match's current state and reports a
    /// reset.
    Overflow(SeatId),
    /// Releases one reference to the seat, of which each [`Effect::Joined`] adds one. The seat is given up when the last is released.
    Leave {
        /// The joined match.
        seat: SeatId,
        /// The application's call.
        call: CallId,
    },
}

/// An input for [`Session::send_compact`](super::Session::send_compact).
#[derive(Debug, Clone, PartialEq)]
pub struct CompactInput {
    /// The joined match.
    pub seat: SeatId,
    /// The application's call. It completes when a frame includes the input's effects, or when it is certain that none will.
    pub call: CallId,
    /// The payload.
    pub data: Payload,
    /// The match time that the player was shown, for lag compensation.
    pub shown_ms: Option<u64>,
}

/// An action that the driver of a [`Session`](super::Session) must perform.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Opens a socket, replacing the previous one.
    Connect {
        /// The socket's id.
        socket: SocketId,
        /// The node's URL.
        url: String,
    },
    /// Sends a message on a socket.
    Say {
        /// The socket's id.
        socket: SocketId,
        /// The message to send.
        message: Message,
    },
    /// Closes the current socket, after its pending messages are sent.
    Close,
    /// Gets a new access token: [`Input::Token`] or [`Input::SignedOut`] follows.
    Renew,
    /// A request was answered.
    Answered {
        /// The application's call.
        call: CallId,
        /// The server's answer.
        answer: Message,
    },
    /// A request resulted in a seat. If the session was already in the match, `seat` is the existing one.
    Joined {
        /// The application's call.
        call: CallId,
        /// The joined match.
        seat: SeatId,
        /// The seat, and the match's players.
        joined: Joined,
    },
    /// The input was applied, or the match was left.
    Done(CallId),
    /// A call failed.
    Refused {
        /// The application's call.
        call: CallId,
        /// Why the call failed.
        error: Error,
    },
    /// The state of the connection changed.
    Link {
        /// The new state.
        state: LinkState,
        /// The error that caused the change, if any.
        why: Option<Error>,
    },
    /// An event for the application's handle to a match.
    Match {
        /// The joined match.
        seat: SeatId,
        /// The event.
        event: MatchEvent,
    },
    /// A push that belongs to no match.
    Push(Message),
}

/// The state of the client's connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkState {
    /// The session is open.
    Online,
    /// The connection is lost, and the client is reconnecting.
    Retrying,
    /// The client is disconnected and does not reconnect by itself.
    Offline,
}

/// An event of a joined match.
#[derive(Debug, Clone, PartialEq)]
pub enum MatchEvent {
    /// The session rejoined the match. The players may have changed. If the seat differs from the previous one, the grace period had run
    /// out: the match logic's `join` has run again, and a [`MatchEvent::Reset`] follows.
    Seated(Joined),
    /// A message from the match logic. Each arrives once and in order.
    Data {
        /// The payload.
        data: Payload,
        /// The message's sequence number.
        seq: u64,
        /// The match's clock when the message was sent, in milliseconds.
        at: u64,
    },
    /// A published value changed or was removed.
    Value {
        /// The value's key.
        key: String,
        /// The new value; `None` when it was removed.
        value: Option<Payload>,
        /// The match's clock in milliseconds; `None` when the client inferred the change.
        at: Option<u64>,
    },
    /// Players joined, left, disconnected or reconnected. Before a reset, a [`Match`](crate::Match) reports one change that stands for
    /// the joins and leaves that were missed.
    Players(PlayersChange),
    /// The match is paused for this reason, such as `parked` while the server restarts, or has resumed (`None`).
    Waiting(Option<String>),
    /// Missed outputs are no longer available: discard all local state of the match. Its published values and a full
    /// view follow.
    Reset {
        /// The current players, if the node sent them.
        players: Option<Vec<PlayerInfo>>,
    },
    /// The player was transferred to another match.
    Moved(Joined),
    /// The match is over for this client.
    Over(Over),
}

/// Why a match is over for this client.
#[derive(Debug, Clone, PartialEq)]
pub enum Over {
    /// The match ended with this result.
    Ended(Payload),
    /// The match logic failed.
    Failed(String),
    /// The match was lost with its node, or can no longer be found.
    Lost,
    /// The match logic or an operator kicked the player, for this reason.
    Kicked(String),
    /// Another session of the player has the seat.
    Replaced,
    /// The match refused the player's attempt to rejoin.
    Refused(Error),
    /// The application left the match.
    Left,
}

/// The player's seat in a match, from `match.joined`.
#[derive(Debug, Clone, PartialEq)]
pub struct Joined {
    /// The match's id.
    pub target: String,
    /// The name of the match's module.
    pub module: String,
    /// The player's seat.
    pub seat: u64,
    /// The output sequence number at the time of the join. The client will receive the outputs numbered above it.
    pub seq: u64,
    /// The last input of the seat that was applied.
    pub n: u64,
    /// The match's clock, in milliseconds.
    pub at: u64,
    /// The players in the match.
    pub players: Vec<PlayerInfo>,
    /// The codec of the match's payloads.
    pub codec: PayloadCodec,
    /// The tick rate, in calls a second; 0 for a match that does not tick.
    pub tick_hz: u64,
    /// Whether the player had the seat already, so that the request's `ctx` and `role` were not used.
    pub rejoined: bool,
}

impl Joined {
    /// Reads `match.joined` or `match.moved`; the field `target` names the match.
    pub(super) fn read(message: &Message, target: &str) -> Self {
        Self {
            target: message.text(target).to_owned(),
            module: message.text("module").to_owned(),
            seat: message.number("seat").unwrap_or_default(),
            seq: message.number("seq").unwrap_or_default(),
            n: message.number("n").unwrap_or_default(),
            at: message.number("at").unwrap_or_default(),
            players: PlayerInfo::read_all(message.list("players")),
            codec: read_codec(message.text("codec")),
            tick_hz: message.number("tick_hz").unwrap_or_default(),
            rejoined: message.is_true("rejoined"),
        }
    }
}

/// A player and their seat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlayerInfo {
    /// The player's seat.
    pub seat: u64,
    /// The player's id, or `bot:<seat>`.
    pub player: String,
    /// The display name.
    pub name: String,
    /// `player`, `spectator` or `bot`.
    pub role: String,
}

impl PlayerInfo {
    pub(super) fn read_all(players: &[Tree]) -> Vec<Self> {
        let text = |player: &Tree, field| player.get(field).and_then(Tree::as_text).unwrap_or_default().to_owned();
        let read = |player: &Tree| Self {
            seat: player.get("seat").and_then(whole).unwrap_or_default(),
            player: text(player, "player"),
            name: text(player, "name"),
            role: text(player, "role"),
        };
        players.iter().map(read).collect()
    }
}

/// Players joined, left, disconnected or reconnected.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PlayersChange {
    /// The players who joined.
    pub joined: Vec<PlayerInfo>,
    /// Seats that were given up, with the reason.
    pub left: Vec<(u64, String)>,
    /// Seats whose players disconnected. They are kept for the grace period.
    pub away: Vec<u64>,
    /// Seats whose players reconnected.
    pub back: Vec<u64>,
}

impl PlayersChange {
    pub(super) fn read(message: &Message) -> Self {
        let seats = |field| message.list(field).iter().filter_map(whole).collect();
        let departure = |left: &Tree| {
            let reason = left.get("reason").and_then(Tree::as_text).unwrap_or_default();
            Some((left.get("seat").and_then(whole)?, reason.to_owned()))
        };
        Self {
            joined: PlayerInfo::read_all(message.list("joined")),
            left: message.list("left").iter().filter_map(departure).collect(),
            away: seats("away"),
            back: seats("back"),
        }
    }
}
