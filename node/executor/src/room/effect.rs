//! The effects that a room asks its worker to perform, and the saved states that they carry.

use std::sync::Arc;

use bytes::Bytes;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::replication::Changes;
use rookery_protocol::peer::{HandedStream, MailMessage, MatchFailure, Over, Receipt};
use rookery_protocol::trouble::{Occurrence, TroubleKind};
use rookery_protocol::{MatchId, NodeLife, PlayerId, SessionId};
use rookery_store::PlaceChanges;
use tokio::sync::oneshot;

use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::machine::LogLevel;
use rookery_runtime::matches::recording::MatchCapture;
use rookery_runtime::wasm::Image;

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
    /// Perform this database write of a zone. The result goes to [`Room::written`](super::Room::written).
    WriteLog(Arc<LogWrite>),
    /// Drop the room. Its match is then restored from the store.
    GiveUp,
    /// Send this message to the match that it is for. The room resends it until a receipt comes.
    Mail(Box<MailMessage>),
    /// Send a receipt for mail to the sender's node.
    Receipt { to: NodeLife, receipt: Receipt },
    /// Write this saved state to the database.
    Save(Box<SavedState>),
    /// Write this snapshot of guest memory to the database.
    SaveImage(Box<SavedImage>),
    /// Write this saved state in addition to a memory snapshot of the same moment. The room needs no answer.
    SaveBeside(Box<SavedState>),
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

/// One database write of a zone: part of its journal, changes to the rows that name each player's zone, and its final mail receipts.
#[derive(Debug)]
pub struct LogWrite {
    pub world: String,
    pub journal: Option<JournalWrite>,
    pub places: PlaceChanges,
    /// The zone's final receipt for each sender of mail, once the zone has ended.
    pub receipts: Option<Vec<Receipt>>,
}

/// A part of a zone's journal, with the last event that it includes.
#[derive(Debug, Clone)]
pub enum JournalWrite {
    Base { last: u64, room: Box<CapturedRoom> },
    Records { after: u64, last: u64, changes: Changes },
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
    /// The last event that the state includes.
    pub event: u64,
    pub state: Bytes,
    /// The encoded host-side state (`HostPart`), without its ring buffer of outputs.
    pub part: Bytes,
}

/// A snapshot of guest memory to be stored in the database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedImage {
    /// The last event that the image includes.
    pub event: u64,
    pub image: Image,
    /// The encoded host-side state (`HostPart`), without its ring buffer of outputs.
    pub part: Bytes,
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
