//! What a room asks its thread to do, and the states that it hands out.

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
    /// Nobody can repeat the effects before this one any more, so the store may forget them.
    Forget { before: EffectId },
    /// Look up which match has this name. The result goes to [`Room::found`](super::Room::found).
    Find { name: String },
    /// The same for a zone of this one's world, which is made if it is one on demand.
    Summon { name: String },
    /// Make this write of a zone. The result goes to [`Room::written`](super::Room::written).
    WriteLog(Arc<LogWrite>),
    /// Drop the room. Its match is then restored from the store.
    GiveUp,
    /// Send this message to the match that it is for. The room resends it until a receipt comes.
    Mail(Box<MailMessage>),
    /// Send a receipt for mail to the sender's node.
    Receipt { to: NodeLife, receipt: Receipt },
    /// Write this state into the store.
    Save(Box<SavedState>),
    /// Write this image into the store.
    SaveImage(Box<SavedImage>),
    /// Write this state too, of the same moment as an image. The room needs no answer.
    SaveBeside(Box<SavedState>),
    /// The match is over, which must be written into its row once all its effects are answered.
    Over(MatchEnd),
    /// Tell the node of this session that its player has arrived here from that match.
    Arrived {
        to: NodeLife,
        from: MatchId,
        session: SessionId,
    },
    /// A player was seated who was not in the match before.
    Seated { player: PlayerId },
    /// Tell the matchmaker that its seats are reserved. Its players come at once, also to a backup that takes over.
    Reserved(oneshot::Sender<Result<(), Refusal>>),
    /// A log line, for the author of the module.
    Log { level: LogLevel, line: String },
    /// The following log lines and failures are this visitor's, or nobody's again.
    LogFor(Option<PlayerId>),
    /// A call of the match logic was cut off.
    Failure(Box<MatchFailure>),
    /// The match has dropped or swallowed something.
    Trouble(Box<Occurrence>),
    /// The match failed for good. This is its recording.
    Keep(Box<MatchCapture>),
    /// The version that the match was upgraded to keeps failing. The match rests until it is rolled back or stays.
    RollBack,
    /// The match may fall asleep. It says so again, with growing pauses, until it does.
    Drowsy,
}

impl RoomEffect {
    pub(super) fn trouble(kind: TroubleKind, example: impl Into<String>) -> Self {
        Self::Trouble(Box::new(Occurrence::new(kind, example)))
    }
}

/// One write of a zone to the database: a part of its journal, changes to players' places, and its final receipts.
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
    /// The host's part, encoded, with its ring.
    pub part: Bytes,
    pub streams: Vec<HandedStream>,
}

/// A state to be saved in the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedState {
    /// The last event that the state includes.
    pub event: u64,
    pub state: Bytes,
    /// The host's part, encoded, without its ring.
    pub part: Bytes,
}

/// An image to be stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedImage {
    /// The last event that the image includes.
    pub event: u64,
    pub image: Image,
    /// The host's part, encoded, without its ring.
    pub part: Bytes,
}

/// How a match ended, for its row and its players.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MatchEnd {
    Ended { outcome: Bytes },
    Failed { reason: String },
}

impl MatchEnd {
    /// The same as the players get it.
    pub fn over(&self) -> Over {
        match self {
            MatchEnd::Ended { outcome } => Over::Ended {
                result: outcome.clone(),
                commits: None,
            },
            MatchEnd::Failed { reason } => Over::Failed { reason: reason.clone() },
        }
    }
}
