//! The interface through which executor threads reach the rest of the node.

use std::sync::Arc;
use std::time::Duration;

use rookery_cluster::directory::Tenure;
use rookery_protocol::peer::{Down, MailMessage, MatchFailure, Receipt};
use rookery_protocol::trouble::Occurrence;
use rookery_protocol::{MatchId, NodeLife, PlayerId};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::machine::{Failure, LogLevel};
use rookery_runtime::matches::recording::MatchCapture;
use rookery_runtime::matches::recording_buffer::RecordingPiece;
use rookery_runtime::wasm::Module;
use rookery_store::Save;

use crate::primary::PrimaryIo;
use crate::room::{ImageNeed, LogWrite, MatchEnd};

/// The calls that executor threads make to the rest of the node. No method may block.
pub trait Callbacks: Send + Sync + 'static {
    /// Sends a message to a gateway. Returns false if the transport has no room for it. A message for this node's own gateway goes into
    /// this executor thread's local queue `lane`, and is delivered after [`Callbacks::flushed`].
    fn down(&self, lane: usize, to: &NodeLife, message: Down) -> bool;
    /// Called when an executor thread has sent everything that it has for now.
    fn flushed(&self, lane: usize);
    /// Returns the interface for talking to backups and for updating the database rows of matches.
    fn replication(&self) -> &dyn PrimaryIo;
    /// Reports a change, up or down, in the number of events by which backups lag behind.
    fn lag_changed(&self, by_events: i64);
    /// Reports that a match has resumed after waiting for a backup. `pause` counts from when its players were told of the wait.
    fn waited_for_backup(&self, pause: Duration);
    /// Performs a match's effect (such as a database write), after its earlier ones. The result arrives through
    /// [`Executor::answer`](super::Executor::answer) or [`Executor::fenced`](super::Executor::fenced). The match's outbox bounds the
    /// pending effects.
    fn perform(&self, wanted: EffectOf);
    /// Reports that the match's effects before `before` can never be repeated, so their idempotency records may be deleted.
    fn forget_effects(&self, match_id: MatchId, before: EffectId);
    /// Performs one write of a match's write log, which has only one in flight. The result arrives through
    /// [`Executor::log_written`](super::Executor::log_written).
    fn write_log(&self, match_id: MatchId, epoch: u64, write: Arc<LogWrite>);
    /// Returns how long an image must wait for what it needs.
    fn image_turn(&self, need: ImageNeed) -> Duration;
    /// Reports that a match that is being saved may have no event until a timer that is due at this time. The database's record of match
    /// time must be kept current until then.
    fn keep_time_until(&self, unix_ms: u64);
    /// Looks up the name that a match's mail is addressed to; the result comes by [`Executor::found`](super::Executor::found).
    fn find_match(&self, sender: MatchId, name: String);
    /// Like [`Callbacks::find_match`], for the zone that a transfer names. An on-demand zone is created.
    fn summon_zone(&self, sender: MatchId, name: String);
    /// Sends a mail message. False if the target's node is not known yet. If there is no such match,
    /// [`Executor::target_gone`](super::Executor::target_gone) is called.
    fn send_mail(&self, message: MailMessage) -> bool;
    /// Tells the sender's node that the target of a mail message is not on this node, and did not receive it here.
    fn mail_not_here(&self, to: &NodeLife, message: &MailMessage);
    /// Sends a receipt for mail to the sender's node.
    fn send_receipt(&self, to: &NodeLife, receipt: Receipt);
    /// Reports that a player who was not in the match before has taken a seat.
    fn player_seated(&self, match_id: MatchId, player: PlayerId);
    /// Reports that a match is over and its effects are answered, except for its last commits. The implementation must write the last state,
    /// if there is one, and then the end together with these commits. It then calls
    /// [`Executor::end_written`](super::Executor::end_written).
    fn match_over(
        &self,
        match_id: MatchId,
        epoch: u64,
        match_end: MatchEnd,
        save: Option<Save>,
        commits: Vec<EffectOf>,
    );
    fn log(&self, match_id: MatchId, module: &str, level: LogLevel, line: String);
    /// Attributes the match's following log lines and failed calls to this spectator or refused player. `None` ends the attribution.
    fn log_for(&self, match_id: MatchId, visitor: Option<PlayerId>);
    /// Reports a problem in a match, such as something that it dropped or ignored.
    fn trouble(&self, match_id: MatchId, module: &str, occurrence: &Occurrence);
    /// Reports that the match is now live on this node, under this epoch and incarnation.
    fn match_here(&self, match_id: MatchId, tenure: Tenure, name: Option<&str>);
    /// Reports that the match is no longer live on this node.
    fn match_gone(&self, match_id: MatchId);
    /// Stores the recording of a match that has failed for good, for the module's author.
    fn keep_recording(&self, match_id: MatchId, taken: MatchCapture);
    /// Whether a match is to be recorded in full. It is asked when the match comes to this node or switches to this version of its module.
    fn is_recorded(&self, module: &Module, match_id: MatchId) -> bool;
    /// Receives the next pieces of a match's full recording. Pieces are delivered on
    /// [`Executor::order_recording`](super::Executor::order_recording), with each snapshot for a backup, and before the match's end is
    /// written.
    fn recorded_piece(&self, piece: RecordedPiece);
    /// Reports that the match has left this node. If it was being recorded, all pieces of its recording have been delivered.
    fn recording_ended(&self, match_id: MatchId);
    /// Reports that the match keeps failing after an upgrade. It is paused until it is rolled back, or told to
    /// [stay](super::Executor::stay) on the new version.
    fn roll_back(&self, match_id: MatchId);
    /// Reports that the match is idle and may be [put to sleep](super::Executor::fall_asleep). This is called again if it stays awake.
    fn drowsy(&self, match_id: MatchId);

    /// Reports that a match was not created because its module could not be instantiated.
    fn not_created(&self, match_id: MatchId, module: &str, failure: &Failure);
    /// Reports that a call of the match logic failed and was aborted.
    fn call_failed(&self, match_id: MatchId, module: &str, failure: &MatchFailure);
}

/// An effect, and the match that asked for it.
#[derive(Debug)]
pub struct EffectOf {
    pub match_id: MatchId,
    pub epoch: u64,
    pub module: Arc<str>,
    pub is_private: bool,
    pub is_recorded: bool,
    pub id: EffectId,
    pub effect: Effect,
}

/// A part of a match's full recording, on its way to be stored.
#[derive(Debug)]
pub struct RecordedPiece {
    pub match_id: MatchId,
    /// The epoch under which the match came to this node.
    pub epoch: u64,
    pub pieces: Vec<RecordingPiece>,
}
