//! The events of a match, and their records. Events are applied one at a time. The records (event, outcome, answers
//! from outside that it used) and a snapshot are all that a replay needs.

use bytes::Bytes;
use rookery_protocol::client::{LeaveReason, Role};
use rookery_protocol::output::Attachment;
use rookery_protocol::peer::TransferredPlayer;
use rookery_protocol::peer::backfill::Invitee;
use rookery_protocol::peer::seats::Via;
use rookery_protocol::trap::TrapKind;
use rookery_protocol::{Digest, MatchId, PlayerId, Seat};
use serde::{Deserialize, Serialize};

use super::effect::EffectId;

/// One input of a match. What the host has decided beforehand (which seat, which team) is part of the event.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub enum Event {
    /// The first event of a match. Its parameters (id, name, params, invited) are in the match's [`StartRecord`](super::part::StartRecord).
    #[default]
    Start,
    /// In place of `Start`: the first event of an instance that continues from a saved state.
    Load {
        /// The version of the module that saved the state.
        saved_by: String,
        state: Bytes,
    },
    /// The first event of an instance that continues the match under another version of its module, from the state that
    /// the previous version saved. The match logic gets `load` and the signal `match.resumed`.
    Upgrade {
        from: Digest,
        to: Digest,
        saved_by: String,
        state: Bytes,
    },
    Join {
        seat: Seat,
        occupant: Occupant,
        ctx: Bytes,
    },
    Leave {
        seat: Seat,
        reason: LeaveReason,
    },
    /// An input from a seat. `n` is its sequence number, or 0 for an unnumbered input.
    Message {
        seat: Seat,
        n: u64,
        data: Bytes,
    },
    /// An [`Event::Message`] whose sender was seeing the match as it was `lag_ms` ago, for lag compensation. It occurs only in matches that
    /// keep a history of their state.
    LaggedMessage {
        seat: Seat,
        n: u64,
        lag_ms: u32,
        data: Bytes,
    },
    Tick {
        elapsed_ms: u32,
    },
    Timer {
        id: u32,
    },
    Receive {
        /// The mail's sender, in the form that the guest receives: see [`sender`](super::sender).
        sender: String,
        data: Bytes,
        #[serde(default)]
        stamp: Option<Stamp>,
    },
    /// A player arrives from another match and gets the next seat. Refused if there is no room.
    Arrive {
        stamp: Stamp,
        traveller: TransferredPlayer,
        /// The module of the match that the player left. Records written by 0.2.0 lack it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        module: Option<String>,
        /// The seat that the player gets, for readers of a recording that do not replay it. Records written by 0.3.0 lack it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        seat: Option<Seat>,
    },
    /// A player whose transfer was refused returns and gets the next seat. The match logic cannot refuse.
    Return {
        traveller: TransferredPlayer,
        /// The messages that the guest's `answer` call sent to the player's former seat.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        messages: Vec<Bytes>,
    },
    /// The target match of a mail is known, and the mail gets a number. No guest call.
    Addressed {
        effect: EffectId,
        to: MatchId,
    },
    /// The answer to a request of the guest. `effect` is removed from the outbox; it is `None` if the request never got in, because the
    /// outbox was full.
    Answer {
        request: u32,
        effect: Option<EffectId>,
        outcome: Result<Vec<Entry>, String>,
    },
    /// An effect without an answer (`say`, `release`, delivered mail) is done and leaves the outbox. No guest call.
    Settled {
        effect: EffectId,
    },
    Signal {
        topic: Topic,
    },
    /// The seat's player has reconnected, or has missed outputs that are no longer in the ring: the match logic is asked
    /// for a full view. With `attach`, the new
    /// connection first gets an output [`Body::Joined`](rookery_protocol::output::Body).
    Resync {
        seat: Seat,
        attach: Option<Attachment>,
    },
    /// The seat's player has reconnected, and all that was said to them meanwhile is still in the ring. The new
    /// connection gets an output [`Body::Joined`](rookery_protocol::output::Body), and the match logic is not asked for a full
    /// view.
    Rejoin {
        seat: Seat,
        attachment: Attachment,
    },
    /// A reservation has expired. No guest call; the signal that follows is an event of its own.
    Unreserve {
        player: PlayerId,
    },
    /// An operator kicks a player; `Leave` follows. No guest call.
    Kick {
        seat: Seat,
        reason: String,
    },
    /// The operator or the node ends the match. No guest call.
    End {
        reason: EndReason,
    },
    /// The match logic is asked for its logical state. This is an event because the call may change the guest's memory.
    /// Outputs and requests of this call are discarded.
    Save,
    /// The host changes timers and published values on behalf of the match logic, or refuses mail. No guest call.
    Amend(Box<Amendment>),
    /// Seats are reserved for players whom the match asked for. No guest call.
    Reserve(Vec<Invitee>),
}

impl Event {
    /// The seat and the number of an input.
    pub fn input(&self) -> Option<(Seat, u64)> {
        match self {
            Event::Message { seat, n, .. } | Event::LaggedMessage { seat, n, .. } => Some((*seat, *n)),
            _ => None,
        }
    }

    /// The player whom the guest's `join` is asked about, with their name and role.
    pub fn joiner(&self) -> Option<(PlayerId, &str, Role)> {
        match self {
            Event::Join { occupant, .. } => Some((occupant.player, &occupant.name, occupant.role)),
            Event::Arrive { traveller, .. } | Event::Return { traveller, .. } => {
                Some((traveller.player, &traveller.name, traveller.role))
            }
            _ => None,
        }
    }

    /// The size of the payload that the guest receives with this event. It is 0 for kinds of event whose payload is always small.
    pub(crate) fn input_bytes(&self) -> usize {
        match self {
            Event::Load { state, .. } | Event::Upgrade { state, .. } => state.len(),
            Event::Message { data, .. } | Event::LaggedMessage { data, .. } | Event::Receive { data, .. } => data.len(),
            Event::Join { ctx, .. } => ctx.len(),
            Event::Arrive { traveller, .. } | Event::Return { traveller, .. } => traveller.ctx.len(),
            Event::Answer {
                outcome: Ok(entries), ..
            } => entries.iter().map(|entry| entry.data.len()).sum(),
            _ => 0,
        }
    }
}

/// The changes that an [`Event::Amend`] makes. Everything that it does not name stays as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amendment {
    /// The timers to set, each with its id and due time. `None` cancels the timer.
    pub timers: Vec<(u32, Option<u64>)>,
    /// The published values to set, each as recipient seat (`None` for everyone), key and value. A value of `None` removes the key.
    pub published: Vec<(Option<Seat>, String, Option<Bytes>)>,
    pub label: Option<Vec<(String, String)>>,
    pub joinable: Option<bool>,
    /// Whether to advance the random generator past all numbers that a failed call may have drawn.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skips_random: bool,
    /// Sets whether a synced-state row that is deleted and set again counts as new. Matches stored by 0.2.0 begin with this off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tells_rows_apart: Option<bool>,
    /// Sets whether the guest may put patches, ask for the past of several rows at once, and get inputs as records. Matches stored by 0.3.0
    /// begin with this off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub takes_short_forms: Option<bool>,
    /// The stamp of a mail that the match refuses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<Stamp>,
    /// Why the mail in `refused` is refused. Its sender is told.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused_because: Option<String>,
    /// Whether the zone becomes consistent from this event on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub becomes_consistent: bool,
    /// A seat for which the guest's `leave` keeps trapping, and will not be called again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abandons: Option<Seat>,
    /// Whether the last failed call was a player's fault, and so does not count towards the limit of failures that ends the match.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub excuses_failure: bool,
    /// The seat and number of an input that is marked as consumed without calling the guest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped_input: Option<(Seat, u64)>,
}

/// The topics of the guest's `signal` call, each with the fields of its JSON data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Topic {
    SeatAway {
        seat: Seat,
    },
    SeatBack {
        seat: Seat,
    },
    Operator {
        data: String,
    },
    MatchResumed {
        reason: String,
    },
    ContentChanged {
        collection: String,
        key: String,
    },
    /// An invited player has not joined, and their seat is free for others.
    InviteeAbsent {
        player: PlayerId,
        reason: LeaveReason,
    },
    /// A seat was reserved for a player whom the match asked for.
    InviteeAdded(Box<Invitee>),
    /// The signal `match.ending`: the guest's final call, after the event that ended the match.
    MatchEnding {
        reason: String,
    },
    /// The number of watchers without a seat.
    Audience {
        watchers: u32,
    },
    /// The signal `match.resumed` with the reason `woken`, after the match has slept.
    MatchWoken {
        slept_ms: u64,
    },
}

/// Why a match was ended from outside.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EndReason {
    Operator,
    /// The match has had no occupied seat for `matches.empty_after`.
    Empty,
    Draining,
}

/// The sender and sequence number of a mail, by which its receiver detects duplicates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    pub from: MatchId,
    pub number: u64,
    /// The lowest number of this sender's mail to this match that is not settled yet.
    pub held: u64,
}

/// The player who takes a seat, with their role, team and connection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Occupant {
    pub player: PlayerId,
    pub name: String,
    pub role: Role,
    pub team: Option<u32>,
    pub attachment: Attachment,
    /// The player's previous seat, if they return after its grace period has run out. Records written by 0.3.0 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_seat: Option<Seat>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub via: Option<Via>,
}

/// One durable value and its key (match.wit, `entry`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub key: String,
    pub data: Bytes,
    pub version: String,
}

/// The outcome of an event.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    #[default]
    Applied,
    /// `start` or `join` returned an error: the guest ran and its state may have changed, but the seat was not
    /// assigned.
    Refused,
    /// The guest's call was aborted by a trap or an exceeded budget, and undone.
    Trapped(TrapKind),
    /// No guest call: the seat, timer or effect of this event does not exist (any more), or the match has ended.
    Stale,
}

/// The record of one event. Replaying records on a snapshot gives the same outputs and effects, bit for bit.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Record {
    /// The event's number within its match, counted from 1 (`start`) over all incarnations.
    pub no: u64,
    /// The event's match time in milliseconds since the match started; never less than that of the event before.
    pub at_ms: u64,
    pub event: Event,
    pub outcome: Outcome,
    /// Answers from outside that the event waited for, in order. Always empty today, because requests are answered by
    /// later events. The field exists so that today's records can still be read when that changes.
    #[serde(default)]
    pub answers: Vec<Bytes>,
}
