//! The interface through which executor threads reach the rest of the node.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rookery_cluster::directory::Tenure;
use rookery_protocol::peer::{Down, MailMessage, MatchFailure, Receipt};
use rookery_protocol::trouble::Occurrence;
use rookery_protocol::{MatchId, NodeLife, PlayerId};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::machine::{Failure, LogLevel};
use rookery_runtime::matches::recording::MatchCapture;
use rookery_runtime::matches::recording_buffer::RecordingPiece;
use rookery_runtime::wasm::{Image, Module};
use rookery_store::Save;

use crate::primary::PrimaryIo;
use crate::room::{LogWrite, MatchEnd};

/// Called from executor threads: no method may block.
pub trait Callbacks: Send + Sync + 'static {
    /// Sends a message to a gateway; false if the transport has no room for it. A message for this node's own gateway goes to the lane
    /// of this executor thread, and is delivered after [`Callbacks::flushed`].
    fn down(&self, lane: usize, to: &NodeLife, message: Down) -> bool;
    /// The thread has sent all that it had to send for now.
    fn flushed(&self, lane: usize);
    /// The way to backups and to the rows of matches.
    fn replication(&self) -> &dyn PrimaryIo;
    /// Backups lack so many events more than before, or fewer.
    fn lag_changed(&self, by_events: i64);
    /// A match continues that had waited for a backup for so long after its players were told.
    fn waited_for_backup(&self, pause: Duration);
    /// Performs an effect of a match, after its earlier ones. The result comes by [`Executor::answer`](super::Executor::answer)
    /// or [`Executor::fenced`](super::Executor::fenced). No more wait than the match's outbox holds.
    fn perform(&self, wanted: EffectOf);
    /// Nobody can repeat the match's effects before this one any more.
    fn forget_effects(&self, match_id: MatchId, before: EffectId);
    /// Writes a state of a match into the store; the result comes by [`Executor::saved`](super::Executor::saved). False if too many
    /// wait.
    fn save(&self, save: Save) -> bool;
    /// Writes an image of a match into the store, as [`Callbacks::save`] does a state.
    fn save_image(&self, image: ImageToSave) -> bool;
    /// Writes a state of the same moment as an image, if there is room. No result comes.
    fn save_beside(&self, save: Save);
    /// A match that is being saved may have no event before a timer that is due at this time.
    fn keep_time_until(&self, unix_ms: u64);
    /// Looks up the name that a match's mail is addressed to; the result comes by [`Executor::found`](super::Executor::found).
    fn find_match(&self, sender: MatchId, name: String);
    /// Like [`Callbacks::find_match`], for the zone that a transfer names. An on-demand zone is created.
    fn summon_zone(&self, sender: MatchId, name: String);
    /// Makes a write of a zone; the result comes by [`Executor::zone_written`](super::Executor::zone_written). A zone has one at a time.
    fn write_zone(&self, match_id: MatchId, epoch: u64, write: Arc<LogWrite>);
    /// Sends a mail message. False if the target's node is not known yet. If there is no such match,
    /// [`Executor::target_gone`](super::Executor::target_gone) is called.
    fn send_mail(&self, message: MailMessage) -> bool;
    /// Tells the sender's node that the target of a mail message is not on this node, and did not receive it here.
    fn mail_not_here(&self, to: &NodeLife, message: &MailMessage);
    /// Sends a receipt for mail to the sender's node.
    fn send_receipt(&self, to: &NodeLife, receipt: Receipt);
    /// A player was seated in the match who was not in it before.
    fn player_seated(&self, match_id: MatchId, player: PlayerId);
    /// The match is over and its effects are answered, but for its last commits. Its last state, if that is not in the store yet, must be
    /// written, and its end together with these commits; then [`Executor::end_written`](super::Executor::end_written) is called.
    fn match_over(
        &self,
        match_id: MatchId,
        epoch: u64,
        match_end: MatchEnd,
        save: Option<Save>,
        commits: Vec<EffectOf>,
    );
    fn log(&self, match_id: MatchId, module: &str, level: LogLevel, line: String);
    /// The match's next lines and failed calls are those of this spectator or refused player, or nobody's again.
    fn log_for(&self, match_id: MatchId, visitor: Option<PlayerId>);
    /// The match has dropped or swallowed something.
    fn trouble(&self, match_id: MatchId, module: &str, occurrence: &Occurrence);
    /// The match is live on this node, under this tenure.
    fn match_here(&self, match_id: MatchId, tenure: Tenure, name: Option<&str>);
    /// The match is not live on this node any more.
    fn match_gone(&self, match_id: MatchId);
    /// The match failed for good: its recording is kept for the author of the module.
    fn keep_recording(&self, match_id: MatchId, taken: MatchCapture);
    /// Whether a match that comes to this node, or to this version, is recorded whole.
    fn is_recorded(&self, module: &Module, match_id: MatchId) -> bool;
    /// The next pieces of a whole recording. More come on [`Executor::order_recording`](super::Executor::order_recording), with each snapshot
    /// for a backup, and before the match's end is written.
    fn recorded_piece(&self, piece: RecordedPiece);
    /// The match has left this node. If it was recorded, its last pieces have come.
    fn recording_ended(&self, match_id: MatchId);
    /// The match keeps failing after an upgrade. It rests until it is rolled back, or told to
    /// [stay](super::Executor::stay).
    fn roll_back(&self, match_id: MatchId);
    /// The match may [fall asleep](super::Executor::fall_asleep). It says so again if it does not.
    fn drowsy(&self, match_id: MatchId);

    /// The module could not be instantiated.
    fn not_created(&self, match_id: MatchId, module: &str, failure: &Failure);
    /// A call of the match logic was cut off.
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

/// Pieces of a whole recording.
#[derive(Debug)]
pub struct RecordedPiece {
    pub match_id: MatchId,
    /// The epoch under which the match came to this node.
    pub epoch: u64,
    pub pieces: Vec<RecordingPiece>,
}

/// An image on its way to the store. It shares its pages with the match, and is encoded when its turn has come.
#[derive(Debug, Clone)]
pub struct ImageToSave {
    pub id: MatchId,
    pub epoch: u64,
    pub event: u64,
    pub image: Image,
    /// The host's part, encoded.
    pub part: Bytes,
}
