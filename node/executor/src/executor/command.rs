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
    /// For the room of this match. It is queued while the match is frozen, throttled or busy.
    Room(MatchId, RoomCommand),
    Step(Step),
    /// About this match, for the thread itself. It is carried out at once, also while the match is frozen.
    Control(MatchId, ControlCommand),
    /// For every match whose home this thread is.
    Every(EachMatch),
    /// The same for one of them that is on the slow thread.
    One(MatchId, EachMatch),
    /// From its home to the slow thread: the match continues there.
    TakeIn(Box<Parcel>),
    /// From the slow thread to the match's home: the match may return, or is not there any more.
    MayReturn(MatchId),
    /// From its home to the slow thread: give the match back. Nothing more will come for it.
    GiveBack(MatchId),
    /// The answer to [`Command::GiveBack`]; or a call that has given way is over.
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

    /// Whether its sender sends it again if it is lost.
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

/// A command for each match that it concerns.
#[derive(Clone)]
pub(super) enum EachMatch {
    /// For matches that are replicated.
    Ownership(Box<OwnerInput>),
    Node(NodeEvent),
    /// For matches that have read this collection.
    ContentChanged {
        collection: Arc<str>,
        key: Arc<str>,
    },
    /// Resend the mail that has no receipt.
    ResendMail,
    /// Save the match if it changed since its last save, and say so: once for each match, so the queue is bounded by their number.
    Save {
        begun: mpsc::UnboundedSender<()>,
    },
    /// Name the match if it is saved, and the store has not confirmed its last event.
    FindUnsaved {
        found: mpsc::UnboundedSender<MatchId>,
    },
    /// The node drains, and all others may do so too: end no grace period.
    HoldSeats,
    /// The node stops: suspend the match, and name it with the number of its people if it is to be parked.
    Suspend {
        found: mpsc::UnboundedSender<(MatchId, u32)>,
    },
    /// The database may have lost the match's last save.
    DoubtSaves,
    /// The settings of the worlds, for zones.
    Worlds(Arc<WorldRules>),
    /// Store an image of the match, unless the receiver is gone. Nothing is sent: the channel closes when all matches are done.
    SaveImage {
        wanted: mpsc::UnboundedSender<()>,
    },
    /// The lease has lapsed for longer than a moment: tell the players of a match under it why it is paused.
    NotifyPaused {
        why: &'static str,
    },
    /// The lease holds again after it had lapsed.
    LeaseRestored,
}

/// A command for one room.
pub(super) enum RoomCommand {
    /// A message of a gateway.
    Up {
        from: NodeLife,
        up: Up,
    },
    /// The answer to an effect; none if the effect has no answer and was performed.
    Answer {
        /// The epoch under which it was performed.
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
    /// The signal `operator`.
    Signal {
        data: String,
        reply: oneshot::Sender<Result<(), Refusal>>,
    },
}

impl RoomCommand {
    /// Whether its sender sends it again if it is lost. The number of all other commands is bounded by their causes.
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
    /// This life of the node is over, and all before it.
    Gone { node: NodeName, generation: u64 },
    /// The connection broke: what was sent may be lost.
    LinkLost { node: NodeName },
    /// The transport has room again.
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
    /// The look-up of a name has ended.
    Found {
        name: String,
        found: Result<MatchId, Absence>,
    },
    /// There is no match with this id any more.
    TargetGone {
        to: MatchId,
        absence: Absence,
    },
    /// The match was not on the node to which this message was sent.
    NotReceived {
        number: u64,
    },
    /// Resend what has no receipt.
    Resend,
}

/// What a thread does with one of its matches.
pub(super) enum ControlCommand {
    /// The store has refused the match's effects under this epoch.
    Fenced {
        epoch: u64,
    },
    /// The store has answered the end of the match under this epoch.
    EndWritten {
        epoch: u64,
        commits: Option<LastCommits>,
    },
    /// The match's row says `running`: the match may send.
    Open,
    /// Send what waits, update the listings, and answer.
    Flush {
        reply: oneshot::Sender<()>,
    },
    /// Answer whether the match is on this thread, released or not, running or over.
    Holds {
        reply: oneshot::Sender<bool>,
    },
    /// Answer how the match stands on this thread, if it is here.
    Footing {
        reply: oneshot::Sender<Option<Footing>>,
    },
    /// Answer when the new match has its first backup, or begins without one.
    AwaitBackup {
        reply: oneshot::Sender<()>,
    },
    /// An answer of the backup, or the match's row.
    Ownership(Box<OwnerInput>),
    /// Copy the match to this node while it plays, and let that take over. Answer with the pause when the match is not here any more.
    Move {
        to: NodeLife,
        cause: MoveCause,
        reply: oneshot::Sender<Duration>,
    },
    /// The store has answered a write of a zone: with the players whose places the zone has not got, or with none if it has failed.
    LogWritten {
        epoch: u64,
        lost: Option<Vec<PlayerId>>,
    },
    /// A save has ended.
    Saved {
        epoch: u64,
        written: bool,
    },
    /// Stop the match at an event boundary, and answer with its state. Commands for its room are queued from then on.
    Freeze {
        reply: oneshot::Sender<Option<Frozen>>,
    },
    Parking(ParkingCommand),
    /// The match stays on this node, under this epoch. The queued commands are applied.
    Thaw {
        epoch: u64,
    },
    /// Continue under another version of the module, and answer with the epoch and the version before. The match is frozen from then on.
    Upgrade {
        module: Module,
        how: Switch,
        reply: oneshot::Sender<Result<(u64, Digest), Refusal>>,
    },
    /// Save the match for a trial of this version.
    SaveFor {
        module: Module,
        reply: oneshot::Sender<Result<Portable, Refusal>>,
    },
    /// Answer with what a rollback is planned from, if the match waits for one.
    Rollback {
        reply: oneshot::Sender<Option<Box<Rollback>>>,
    },
    /// The match cannot be rolled back.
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
    /// Sample the match's calls from now on. The answer is why not, if not.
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
    /// The match is lost: have its recording kept.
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
    /// Drop the match without ending it: its row says that another node owns it, or that it is over. A match that is here under a later
    /// epoch stays.
    Drop {
        epoch: u64,
    },
}

/// A step in parking a match, or in resuming it.
pub(super) enum ParkingCommand {
    /// Answer with a suspended match, or with none if nothing can be kept of it. There is no answer while it cannot be taken.
    Take {
        reply: oneshot::Sender<Option<Box<SuspendedMatch>>>,
    },
    /// End the match, although it may be suspended.
    End { reason: &'static str },
    /// Release a match that was parked. One that has expired gets only these inputs and its last call.
    Open { inputs: Vec<UpBody>, is_expired: bool },
    /// Freeze the match and answer with what it stores while it sleeps, or with what keeps it awake.
    Sleep {
        bedtime: Bedtime,
        reply: oneshot::Sender<Result<Box<FrozenSleeper>, Awake>>,
    },
    /// Drop a match that the store has as sleeping.
    Asleep { epoch: u64 },
    /// Release a match that has slept. It waits for this long for its upgrade. A zone's world may have other rules by now.
    Wake {
        upgrade_within: Duration,
        rules: Option<crate::room::ZoneRules>,
    },
    /// It need not wait any longer.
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
    /// What `save` has returned under this version of a module that cannot be captured.
    Saved(Arc<str>, HandedRoom),
}

/// How a match gets another version of its module.
#[derive(Debug)]
pub enum Switch {
    /// It is rolled back if that version fails soon.
    Watched,
    Forced,
    /// The version is the one that it had before.
    Back(Box<RollbackPlan>),
}

/// The state of a match that was frozen to be handed over.
#[derive(Debug)]
pub struct Frozen {
    pub epoch: u64,
    pub backup: Option<NodeLife>,
    /// The version of the module that saved it.
    pub version: Arc<str>,
    pub room: HandedRoom,
}

/// The refusal of a thread whose inbox is full, or that has ended.
pub(super) fn busy() -> Refusal {
    Refusal::new(ErrorCode::Unavailable, "the node has too much to do")
}

/// What to do with the tape of a match that is recorded whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordingOrder {
    /// Hand out what it has.
    Cut,
    /// Forget what it has, and record no more.
    Drop,
    /// Begin again with a base, and hand that out.
    Restart,
}

/// How a match stands on its thread.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Footing {
    pub epoch: u64,
    /// It is being moved, upgraded or put to sleep. Whoever does that finds out what has become of its row.
    pub is_changing: bool,
    pub is_over: bool,
}
