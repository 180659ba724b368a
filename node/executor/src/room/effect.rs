//! The effects that a room asks its worker to perform, and the saved states that they carry.

use std::sync::Arc;

use bytes::Bytes;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::replication::Changes;
use rookery_protocol::peer::{HandedStream, MailMessage, MatchFailure, Over, Receipt};
use rookery_protocol::trouble::{Occurrence, TroubleKind};
use rookery_protocol::{MatchId, NodeLife, PlayerId, SessionId};
use rookery_store::{PlaceChanges, Save};
use tokio::sync::oneshot;

use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::machine::LogLevel;
use rookery_runtime::matches::recording::MatchCapture;

use super::copy::CapturedRoom;

/// What the caller must do after a step, in order.
#[derive(Debug)]
pub enum RoomEffect {
    /// Perform an effect of the match logic, and pass the answer to [`Room::answer`](super::Room::answer).
    Perform { id: EffectId, effect: Effect },
    /// Let the database drop its deduplication records of the effects before this one, since no node can repeat them any more.
    Forget { before: EffectId },
    /// Look up which match has this name. The result goes to [`Room::found`](super::Room::found).
    Find { name: String },
    /// Look up the zone with this name in this zone's world, and create it if it is an on-demand zone.
    Summon { name: String },
    /// Perform this database write. The result goes to [`Room::written`](super::Room::written).
    WriteLog(Arc<LogWrite>),
    /// Drop the room. Its match is then restored from the store.
    GiveUp,
    /// Send this message to the match that it is for. The room resends it until a receipt comes.
    Mail(Box<MailMessage>),
    /// Send a receipt for mail to the sender's node.
    Receipt { to: NodeLife, receipt: Receipt },
    /// Write this state of a match that has ended, together with its end.
    FinalState(Box<SavedState>),
    /// The match is over. Write its end to its database row once all its effects are answered.
    Over(MatchEnd),
    /// Tell the node `to`, which has this session, that the session's player has arrived here by transfer from the match `from`.
    Arrived {
        to: NodeLife,
        from: MatchId,
        session: SessionId,
    },
    /// A player was seated who was not in the match before.
    Seated { player: PlayerId },
    /// Tell the matchmaker that its seats are reserved. This waits for the backup, because the players come at once and may reach a backup
    /// that has taken over.
    Reserved(oneshot::Sender<Result<(), Refusal>>),
    /// A log line, for the author of the module.
    Log { level: LogLevel, line: String },
    /// Attribute the following log lines and failures to this visitor (a spectator, or a player who got no seat). `None` ends that.
    LogFor(Option<PlayerId>),
    /// A guest call failed and was aborted.
    Failure(Box<MatchFailure>),
    /// Count an error or warning of the match, such as something that it dropped or ignored.
    Trouble(Box<Occurrence>),
    /// The match has failed permanently. Store this recording of it.
    Keep(Box<MatchCapture>),
    /// The match keeps failing on its upgraded version. It is throttled until it is rolled back, or it is decided to keep this version.
    RollBack,
    /// The match is ready to fall asleep. The room repeats this, with backoff, until it does.
    Drowsy,
}

impl RoomEffect {
    pub(super) fn trouble(kind: TroubleKind, example: impl Into<String>) -> Self {
        Self::Trouble(Box::new(Occurrence::new(kind, example)))
    }
}

/// One database write of a match: its latest events and, of a zone, changes to the rows that name each player's zone and its final receipts.
#[derive(Debug)]
pub struct LogWrite {
    pub world: String,
    pub journal: Option<JournalWrite>,
    pub places: PlaceChanges,
    /// The zone's final receipt for each sender of mail, once the zone has ended.
    pub receipts: Option<Vec<Receipt>>,
}

impl LogWrite {
    /// Whether the write changes nothing that another match or a gateway reads.
    pub(crate) fn has_only_events(&self) -> bool {
        self.places.is_empty() && self.receipts.is_none()
    }
}

/// What an image of so many bytes needs before it is written, unless something waits for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ImageNeed {
    /// A share of the node's rate for images, which the question reserves.
    Rate(usize),
    /// The memory to encode it now.
    Memory(usize),
}

/// The events that a write carries, up to event `last`.
#[derive(Debug, Clone)]
pub enum JournalWrite {
    /// Replaces all that the database has of the match. `is_first` says that it has nothing.
    Base {
        last: u64,
        room: Box<CapturedRoom>,
        is_first: bool,
    },
    Records {
        after: u64,
        last: u64,
        changes: Changes,
    },
    /// The base of a guest whose memory cannot be captured. No records follow it.
    State(Box<SavedState>),
}

/// The state of a match that is handed over to another node.
#[derive(Debug, Clone, PartialEq)]
pub struct HandedRoom {
    pub state: Bytes,
    /// The encoded host-side state (`HostPart`), including its ring buffer of outputs.
    pub part: Bytes,
    pub streams: Vec<HandedStream>,
}

/// A state to be saved in the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedState {
    pub incarnation: u32,
    /// The last event that the state includes.
    pub event: u64,
    /// The version of the module.
    pub saved_by: Arc<str>,
    pub state: Bytes,
    /// The encoded host-side state (`HostPart`), without its ring buffer of outputs.
    pub part: Bytes,
}

impl SavedState {
    /// The row that an owner with this epoch writes.
    pub(crate) fn into_save(self, id: MatchId, epoch: u64) -> Save {
        Save {
            id,
            epoch,
            incarnation: self.incarnation.into(),
            event: self.event,
            saved_by: self.saved_by.to_string(),
            state: self.state,
            part: self.part,
        }
    }
}

/// How a match ended, as written to its database row and reported to its players.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MatchEnd {
    Ended { outcome: Bytes },
    Failed { reason: String },
}

impl MatchEnd {
    /// Converts the match's end into the form that is sent to players.
    pub(crate) fn over(&self) -> Over {
        match self {
            MatchEnd::Ended { outcome } => Over::Ended {
                result: outcome.clone(),
                commits: None,
            },
            MatchEnd::Failed { reason } => Over::Failed { reason: reason.clone() },
        }
    }
}
