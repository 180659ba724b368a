//! The commands that wait in the inbox of an executor thread.

use std::sync::Arc;
use std::time::Duration;

use rookery_protocol::client::LastCommits;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::backfill::{Reservation, Vacancy};
use rookery_protocol::peer::insight::HeldState;
use rookery_protocol::peer::{MailMessage, MatchView, MoveCause, Receipt, Standing, Up, UpBody};
use rookery_protocol::{Digest, MatchId, NodeLife, NodeName, PlayerId};
use tokio::sync::{mpsc, oneshot};

use super::new_match::NewMatch;
use super::worker::owned::Parcel;
use crate::primary::OwnerInput;
use crate::rollback::{Rollback, RollbackPlan};
use crate::room::{Absence, CapturedRoom, HandedRoom, WorldRules};
use crate::room::{Awake, Bedtime, Sleeper};
use crate::trial::Portable;
use rookery_runtime::matches::effect::EffectId;
use rookery_runtime::matches::event::{EndReason, Entry};
use rookery_runtime::matches::recording::MatchCapture;
use rookery_runtime::wasm::Module;
use rookery_runtime::wasm::profile::Samples;

/// A command for one thread.
pub(super) enum Command {
    Create {
        new: Box<NewMatch>,
        reply: oneshot::Sender<Result<(), Refusal>>,
    },
    /// A command for the room of this match. It is queued while the match is frozen, throttled or busy.
    Room(MatchId, RoomCommand),
    Step(Step),
    /// A command about this match that the thread itself handles. It is carried out at once, even while the match is frozen.
    Control(MatchId, ControlCommand),
    /// A broadcast to every match whose home is this thread.
    Every(EachMatch),
    /// Forwards a broadcast (`Every`) to one match that is on the slow thread.
    One(MatchId, EachMatch),
    /// Sent by a match's home thread to the slow thread, to hand the match over.
    TakeIn(Box<Parcel>),
    /// Sent by the slow thread to a match's home thread: the match may return, or no longer exists.
    MayReturn(MatchId),
    /// Sent by a match's home thread to ask the slow thread to return the match. No further commands for it will follow.
    GiveBack(MatchId),
    /// Returns a match to its home thread, in answer to [`Command::GiveBack`] or after a long call that had yielded has finished. `None` if
    /// the match no longer exists.
    GivenBack(MatchId, Option<Box<Parcel>>),
}

impl Command {
    /// The match that the command is for, if it is for one.
    pub(super) fn match_id(&self) -> Option<MatchId> {
        match self {
            Self::Create { new, .. } => Some(new.origin.start().match_id),
            Self::Room(match_id, _) | Self::Control(match_id, _) | Self::One(match_id, _) => Some(*match_id),
            Self::Step(step) => Some(step.up.target),
            // Those between the threads themselves.
            Self::Every(_) | Self::TakeIn(_) | Self::MayReturn(_) | Self::GiveBack(_) | Self::GivenBack(..) => None,
        }
    }

    /// Whether the command may be dropped, because its sender resends it if it is lost.
    pub(super) fn is_resent(&self) -> bool {
        matches!(self, Self::Step(_)) || matches!(self, Self::Room(_, command) if command.is_resent())
    }
}

/// An input that waits for a tick, with the thread's time at which it arrived.
pub(crate) struct Step {
    pub(super) from: NodeLife,
    pub(super) up: Up,
    pub(super) arrived_us: u64,
}

/// A command that is broadcast to all matches to which it applies.
#[derive(Clone)]
pub(super) enum EachMatch {
    /// An input for the ownership state machine of each replicated match.
    Ownership(Box<OwnerInput>),
    Node(NodeEvent),
    /// A value of shared content has changed. It is delivered to the matches that have read its collection.
    ContentChanged {
        collection: Arc<str>,
        key: Arc<str>,
    },
    /// Resend all mail that has not been acknowledged.
    ResendMail,
    /// Save the match, and report on `begun` if the database lacks any of it. Each match reports once, which bounds the channel.
    Save {
        begun: mpsc::UnboundedSender<()>,
    },
    /// Send the match's id on `found` if it is a saved match and the database has not confirmed its last event.
    FindUnsaved {
        found: mpsc::UnboundedSender<MatchId>,
    },
    /// Keep absent players' seats, by letting no grace period expire. Sent when this node drains, since all others may be draining too.
    HoldSeats,
    /// Suspend the match because the node is stopping. If it is to be parked, send its id and the number of people in it on `found`.
    Suspend {
        found: mpsc::UnboundedSender<(MatchId, u32)>,
    },
    /// Save the match again, because the database may have lost its last save.
    DoubtSaves,
    /// Keep no stored event of this player.
    Erase(PlayerId),
    /// The current settings of the worlds, for zones to apply.
    Worlds(Arc<WorldRules>),
    /// Store a snapshot of guest memory, unless the receiver is gone. Nothing is sent on `wanted`: it closes when all matches are done.
    SaveImage {
        wanted: mpsc::UnboundedSender<()>,
    },
    /// The node's lease has lapsed for more than a moment. Tell the players of each match that depends on it why the match is paused.
    NotifyPaused {
        why: &'static str,
    },
    /// The node's lease is valid again after it had lapsed.
    LeaseRestored,
}

/// A command for one room.
pub(super) enum RoomCommand {
    /// A message of a gateway.
    Up {
        from: NodeLife,
        up: Up,
    },
    /// The result of an effect (such as a database write). `answer` is `None` if the effect was performed and has no result.
    Answer {
        /// The match's epoch under which the effect was performed.
        epoch: u64,
        id: EffectId,
        answer: Option<(u32, Result<Vec<Entry>, String>)>,
    },
    Mail(MailCommand),
    Node(NodeEvent),
    End {
        reason: EndReason,
        reply: oneshot::Sender<bool>,
    },
    Kick {
        player: PlayerId,
        reason: String,
        reply: oneshot::Sender<bool>,
    },
    Reserve {
        reservation: Box<Reservation>,
        reply: oneshot::Sender<Result<(), Refusal>>,
    },
    /// Delivers the signal `operator` to the match, with an operator's JSON data.
    Signal {
        data: String,
        reply: oneshot::Sender<Result<(), Refusal>>,
    },
}

impl RoomCommand {
    /// Whether the command may be dropped, because its sender would resend it. All other commands are bounded in number by their causes.
    pub(super) fn is_resent(&self) -> bool {
        matches!(
            self,
            Self::Up { .. } | Self::Mail(MailCommand::Message { .. } | MailCommand::Receipt { .. })
        )
    }
}

/// What happened to a node, or to the connection to it.
#[derive(Clone)]
pub(super) enum NodeEvent {
    /// This generation of the node has ended, as have all earlier ones.
    Gone { node: NodeName, generation: u64 },
    /// The connection broke: what was sent may be lost.
    LinkLost { node: NodeName },
    /// The send queue to this node has room again.
    Writable { node: NodeName },
}

/// A command about the mail of a match.
pub(super) enum MailCommand {
    /// A message from another match.
    Message {
        from: NodeLife,
        message: Box<MailMessage>,
    },
    Receipt {
        from: NodeLife,
        receipt: Receipt,
    },
    /// The result of looking up the name of a match to which mail is addressed.
    Found {
        name: String,
        found: Result<MatchId, Absence>,
    },
    /// There is no match with this id any more.
    TargetGone {
        to: MatchId,
        absence: Absence,
    },
    /// The target match was not on the node to which this mail message was sent.
    NotReceived {
        number: u64,
    },
    /// Resend all mail that has not been acknowledged.
    Resend,
}

/// A command about one match that its executor thread handles itself, rather than the match's room.
pub(super) enum ControlCommand {
    /// The database has refused the match's effects, because this epoch is out of date.
    Fenced {
        epoch: u64,
    },
    /// The database has answered the write of the match's end under this epoch.
    EndWritten {
        epoch: u64,
        commits: Option<LastCommits>,
    },
    /// Opens the match, so that it may send. Its database row now says `running`.
    Open,
    /// Send all pending output, update the listings, and then reply.
    Flush {
        reply: oneshot::Sender<()>,
    },
    /// Reply whether the match is on this thread, open or not, running or over.
    Holds {
        reply: oneshot::Sender<bool>,
    },
    /// Reply with the match's epoch and status, or `None` if it is not on this thread.
    Footing {
        reply: oneshot::Sender<Option<Footing>>,
    },
    /// Answer when the new match has its first backup, or begins without one.
    AwaitBackup {
        reply: oneshot::Sender<()>,
    },
    /// An input for the match's ownership state machine: a reply from its backup, or its database row.
    Ownership(Box<OwnerInput>),
    /// Replicate the running match to the node `to`, and let it take over. Once the match has left, reply with how long it was paused.
    Move {
        to: NodeLife,
        cause: MoveCause,
        reply: oneshot::Sender<Duration>,
    },
    /// The database has answered a write of the match's write log. `lost` lists the players that a zone failed to claim, and is `None` if
    /// the write failed.
    LogWritten {
        epoch: u64,
        lost: Option<Vec<PlayerId>>,
    },
    /// Stop the match at an event boundary, and answer with its state. Commands for its room are queued from then on.
    Freeze {
        reply: oneshot::Sender<Option<Frozen>>,
    },
    Parking(ParkingCommand),
    /// Resume a frozen match on this node, under this epoch, and apply its queued commands.
    Thaw {
        epoch: u64,
    },
    /// Continue under another version of the module, and answer with the epoch and the version before. The match is frozen from then on.
    Upgrade {
        module: Module,
        how: Switch,
        reply: oneshot::Sender<Result<(u64, Digest), Refusal>>,
    },
    /// Save the match's state so that this version of its module can be tried on it.
    SaveFor {
        module: Module,
        reply: oneshot::Sender<Result<Portable, Refusal>>,
    },
    /// Reply with the data needed to plan a rollback, if the match is waiting for one.
    Rollback {
        reply: oneshot::Sender<Option<Box<Rollback>>>,
    },
    /// The match cannot be rolled back, so it continues under the new version.
    Stay {
        why: String,
    },
    View {
        reply: oneshot::Sender<Option<MatchView>>,
    },
    /// Answer with the match's synced state, if it has any. There is no answer for a match that is not here.
    State {
        reply: oneshot::Sender<Option<HeldState>>,
    },
    /// Take a recording, with all that is needed to replay the match.
    Capture {
        reply: oneshot::Sender<Option<Result<MatchCapture, Arc<str>>>>,
    },
    /// Start profiling the match's guest calls. The reply is an error if that is not possible.
    BeginProfile {
        reply: oneshot::Sender<Result<(), Refusal>>,
    },
    EndProfile {
        reply: oneshot::Sender<Option<Samples>>,
    },
    RecordingBuffer {
        order: RecordingOrder,
        reply: oneshot::Sender<()>,
    },
    /// Keep the recording of the match, which has been marked as lost.
    KeepRecording,
    PlayerCount {
        reply: oneshot::Sender<Option<u32>>,
    },
    Standing {
        player: PlayerId,
        reply: oneshot::Sender<Option<Standing>>,
    },
    Vacancy {
        reply: oneshot::Sender<Option<Vacancy>>,
    },
    /// Drop the match without ending it: its database row says that another node owns it, or that it is over. A match that is here under a
    /// later epoch stays.
    Drop {
        epoch: u64,
    },
}

/// A step in parking a match, or in resuming it.
pub(super) enum ParkingCommand {
    /// Remove a suspended match from its thread for parking and reply with it, or with `None` if nothing of it can be kept. No reply is
    /// sent while it cannot be removed.
    Take {
        reply: oneshot::Sender<Option<Box<SuspendedMatch>>>,
    },
    /// End the match, even if it is suspended.
    End { reason: &'static str },
    /// Open a match that was parked, so that it resumes. One that has expired gets only these inputs and its last call.
    Open { inputs: Vec<UpBody>, is_expired: bool },
    /// Freeze the match, and reply with the state to store while it sleeps, or with the reason why it must stay awake.
    Sleep {
        bedtime: Bedtime,
        reply: oneshot::Sender<Result<Box<FrozenSleeper>, Awake>>,
    },
    /// Drop the match, now that the database has it as sleeping.
    Asleep { epoch: u64 },
    /// Open a match that has slept. It waits up to `upgrade_within` for a pending upgrade. For a zone, `rules` has its world's current
    /// settings, which may have changed.
    Wake {
        upgrade_within: Duration,
        rules: Option<crate::room::ZoneRules>,
    },
    /// Let a woken match continue without waiting any longer for its pending upgrade.
    Proceed,
}

/// A match that is frozen until it is known whether it sleeps.
#[derive(Debug)]
pub struct FrozenSleeper {
    pub epoch: u64,
    pub backup: Option<NodeLife>,
    pub module: Module,
    pub sleeper: Sleeper,
}

/// A match that was taken from its thread to be parked.
#[derive(Debug)]
pub struct SuspendedMatch {
    pub epoch: u64,
    pub backup: Option<NodeLife>,
    pub room: SuspendedRoom,
    /// The inputs that have arrived, and are not applied yet.
    pub inputs: Vec<UpBody>,
}

/// The state of a [`SuspendedMatch`].
#[derive(Debug)]
pub enum SuspendedRoom {
    Captured(Box<CapturedRoom>),
    /// The state that the match's `save` returned, with the module's version. It is used for a module whose memory cannot be snapshotted.
    Saved(Arc<str>, HandedRoom),
}

/// How a match gets another version of its module.
#[derive(Debug)]
pub enum Switch {
    /// A normal upgrade: the match is rolled back if the new version fails soon.
    Watched,
    Forced,
    /// A rollback to the version that the match had before.
    Back(Box<RollbackPlan>),
}

/// The state of a match that was frozen to be handed over.
#[derive(Debug)]
pub struct Frozen {
    pub epoch: u64,
    pub backup: Option<NodeLife>,
    /// The version of the module that saved the match's state.
    pub version: Arc<str>,
    pub room: HandedRoom,
}

/// The refusal of a thread whose inbox is full, or that has ended.
pub(super) fn busy() -> Refusal {
    Refusal::new(ErrorCode::Unavailable, "the node has too much to do")
}

/// A command for the recording buffer of a match that is recorded in full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordingOrder {
    /// Flush the buffered events, so that they can be stored.
    Cut,
    /// Discard the buffered events, and stop recording.
    Drop,
    /// Restart the recording from a new snapshot, and flush that snapshot.
    Restart,
}

/// A match's epoch and status on its executor thread.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Footing {
    pub epoch: u64,
    /// Whether the match is being moved, upgraded or put to sleep. The task that does so finds out what has become of its database row.
    pub is_changing: bool,
    pub is_over: bool,
}
