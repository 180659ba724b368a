//! The data that the node passes to match logic: players, signals and results of requests. Names follow `match.wit`;
//! records that may grow there are non-exhaustive here.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::payload::{BadPayload, Payload};

/// The number of a player's seat in one match. It is small, and never reused within the match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Seat(pub u32);

impl fmt::Display for Seat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The recipients of a message. A [`Seat`] converts into that seat alone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum To {
    /// Players and spectators.
    Everyone,
    /// Players only.
    Players,
    /// Spectators only.
    Spectators,
    /// One seat.
    Seat(Seat),
    /// These seats.
    Seats(Vec<Seat>),
    /// Everyone but this seat.
    Except(Seat),
}

impl From<Seat> for To {
    fn from(seat: Seat) -> Self {
        Self::Seat(seat)
    }
}

impl From<Vec<Seat>> for To {
    fn from(seats: Vec<Seat>) -> Self {
        Self::Seats(seats)
    }
}

/// The role of a seat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// A player.
    Player,
    /// A spectator.
    Spectator,
    /// A bot that the match logic controls.
    Bot,
}

/// Why a seat became free.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LeaveReason {
    /// The player left.
    Left,
    /// The player's connection dropped, and the grace period is over.
    TimedOut,
    /// The match or an operator kicked the player.
    Kicked,
    /// The player went to another match.
    Transferred,
    /// The match is a zone, and is ending. Other matches get only [`Notice::Ending`].
    Ended,
}

/// The occupant of a seat.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Player {
    /// The player's seat in this match.
    pub seat: Seat,
    /// The player's id, which is the same in every match.
    pub id: String,
    /// The display name.
    pub name: String,
    /// The seat's role.
    pub role: Role,
    /// The team that the matchmaker chose.
    pub team: Option<u32>,
    /// Additional properties, which newer nodes may extend.
    pub extra: Vec<(String, String)>,
    pub(crate) from_module: Option<String>,
}

impl Player {
    /// Returns the id of the match that transferred the player here, or this match's own id after a refused transfer.
    /// Returns `None` when the client joined by itself: the `data` of `join` then comes from the client and must not be
    /// trusted.
    pub fn transferred_from(&self) -> Option<&str> {
        let mut extra = self.extra.iter();
        extra.find(|(name, _)| name == FROM).map(|(_, from)| from.as_str())
    }

    /// Returns the module of the match in [`transferred_from`](Player::transferred_from).
    pub fn transferred_from_module(&self) -> Option<&str> {
        self.from_module.as_deref()
    }

    /// Returns the seat that a returning player had before their grace period ran out. They are in that seat's team again.
    pub fn previous_seat(&self) -> Option<Seat> {
        let (_, seat) = self.extra.iter().find(|(name, _)| name == PREVIOUS_SEAT)?;
        seat.parse().ok().map(Seat)
    }
}

/// The key in `Player::extra` that holds the id of the match that transferred the player.
pub(crate) const FROM: &str = "from";

/// The key in `Player::extra` that holds the previous seat of a player who came back after the grace period.
pub(crate) const PREVIOUS_SEAT: &str = "previous-seat";

/// A player for whom the matchmaker reserved a seat.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Invitee {
    /// The player's id.
    pub player_id: String,
    /// The team that the matchmaker chose.
    pub team: u32,
    /// The party that queued together.
    pub party: Option<String>,
    /// The ticket's properties, a JSON object as text.
    pub properties: String,
}

/// How a match was created.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Setup {
    /// The match's id.
    pub match_id: String,
    /// The registered name, for zones and other named matches.
    pub name: Option<String>,
    /// The creator's parameters; empty if there were none.
    pub params: Payload,
    /// The players for whom the matchmaker reserved seats.
    pub invited: Vec<Invitee>,
    /// Additional properties, which newer nodes may extend.
    pub extra: Vec<(String, String)>,
}

/// A saved state, as passed to [`Match::load`](crate::Match::load).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Saved {
    /// The version of the module that saved the state.
    pub by: String,
    /// What [`Match::save`](crate::Match::save) returned.
    pub state: Vec<u8>,
}

/// The reason for rejecting a start, a join or a load. It is sent to the requester.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal(String);

impl Refusal {
    /// Returns a refusal with this reason.
    pub fn new(reason: impl Into<String>) -> Self {
        Self(reason.into())
    }

    /// Returns the reason.
    pub fn reason(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl From<&str> for Refusal {
    fn from(reason: &str) -> Self {
        Self::new(reason)
    }
}

impl From<String> for Refusal {
    fn from(reason: String) -> Self {
        Self(reason)
    }
}

impl From<BadPayload> for Refusal {
    fn from(error: BadPayload) -> Self {
        Self(error.to_string())
    }
}

/// One durable value and its key. `version` changes with every write of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The key within its collection.
    pub key: String,
    /// The value; empty in the answer to a write.
    pub data: Payload,
    /// The value's version, to pass to [`If::Version`](crate::context::If::Version) in a conditional write.
    pub version: String,
}

/// Why a request failed. Reasons of newer nodes arrive as [`Other`](Failure::Other).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// The value has another version.
    Conflict,
    /// There is no such value.
    NotFound,
    /// The value exceeds the storage's size limit.
    TooLarge,
    /// The mail's or transfer's target does not exist or has ended.
    NoTarget,
    /// The target refused the player, and [`Context::refusal_reason`](crate::Context::refusal_reason) says why. For a write or a commit:
    /// the `join` that made it has refused.
    Refused,
    /// The name belongs to another match.
    Taken,
    /// Too many requests of this match are under way.
    Busy,
    /// The node runs without this service, and the request had no effect. A database outage does not cause this; it only delays the answer.
    Unavailable,
    /// A reason that this version of the SDK does not know.
    Other(String),
}

impl From<&str> for Failure {
    fn from(reason: &str) -> Self {
        match reason {
            "conflict" => Self::Conflict,
            "not_found" => Self::NotFound,
            "too_large" => Self::TooLarge,
            "no_target" => Self::NoTarget,
            "refused" => Self::Refused,
            "taken" => Self::Taken,
            "busy" => Self::Busy,
            "unavailable" => Self::Unavailable,
            other => Self::Other(other.to_owned()),
        }
    }
}

/// A raw notification from the node. [`Signal::read`] decodes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signal {
    /// The kind of notification, such as `seat.away`.
    pub topic: String,
    /// JSON text, whatever the module's codec.
    pub data: String,
}

/// A decoded [`Signal`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notice {
    /// The seat's player disconnected, and the grace period has begun.
    Away(Seat),
    /// The seat's player reconnected within the grace period.
    Back(Seat),
    /// A JSON value from an operator, by `rookery match signal`, or from a commit's `signal` operation.
    Operator(serde_json::Value),
    /// The match continues after a [`load`](crate::Match::load).
    Resumed {
        /// Why the match was loaded: `restored`, `moved`, `upgrade` or `woken`.
        reason: String,
    },
    /// The match is ending, and this is its last call. Its messages and writes take effect, but it gets no answers.
    Ending {
        /// Why the match ends: `finished`, `empty`, `operator`, `failed` or `draining`.
        reason: String,
    },
    /// Shared read-only data changed.
    ContentChanged {
        /// The collection of the changed value.
        collection: String,
        /// The key of the changed value.
        key: String,
    },
    /// An invited player did not join, and their seat is free for others.
    Absent {
        /// The player's id, as in [`Setup::invited`].
        player_id: String,
        /// Why the player did not join: `timed_out`, `left` (the player cancelled the ticket) or `kicked`.
        reason: String,
    },
    /// An unknown topic, or data that this version of the SDK cannot decode. Ignore it.
    Unknown,
}

impl Signal {
    /// Returns the player whom the matchmaker has invited after [`open_backfill`](crate::Context::open_backfill), if this is the signal
    /// `invitee.added`. It comes before that player's `join`.
    pub fn invitee(&self) -> Option<Invitee> {
        #[derive(Deserialize)]
        struct Added {
            player_id: String,
            team: u32,
            party: Option<String>,
            properties: Box<serde_json::value::RawValue>,
        }
        let data = (self.topic == "invitee.added").then_some(&self.data)?;
        let added: Added = serde_json::from_str(data).ok()?;
        Some(Invitee {
            player_id: added.player_id,
            team: added.team,
            party: added.party,
            properties: added.properties.get().to_owned(),
        })
    }

    /// Decodes the signal. Decoding is on demand, because most match logic ignores signals.
    pub fn read(&self) -> Notice {
        #[derive(Deserialize)]
        struct Data {
            seat: Option<Seat>,
            data: Option<serde_json::Value>,
            reason: Option<String>,
            collection: Option<String>,
            key: Option<String>,
            player_id: Option<String>,
        }
        let Ok(data) = serde_json::from_str::<Data>(&self.data) else {
            return Notice::Unknown;
        };
        let notice = match self.topic.as_str() {
            "seat.away" => data.seat.map(Notice::Away),
            "seat.back" => data.seat.map(Notice::Back),
            "operator" => Some(Notice::Operator(data.data.unwrap_or_default())),
            "match.resumed" => Some(Notice::Resumed {
                reason: data.reason.unwrap_or_default(),
            }),
            "match.ending" => Some(Notice::Ending {
                reason: data.reason.unwrap_or_default(),
            }),
            "content.changed" => data
                .collection
                .zip(data.key)
                .map(|(collection, key)| Notice::ContentChanged { collection, key }),
            "invitee.absent" => data.player_id.map(|player_id| Notice::Absent {
                player_id,
                reason: data.reason.unwrap_or_default(),
            }),
            _ => None,
        };
        notice.unwrap_or(Notice::Unknown)
    }
}
