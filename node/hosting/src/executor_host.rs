//! The callbacks of the executor threads: they send frames to gateways at once, and queue for tasks everything that may
//! wait for the database.

use std::sync::Arc;
use std::time::Duration;

use rookery_base::metrics::PauseReason;
use rookery_base::wire::Wire;
use rookery_cluster::channels::DOWN;
use rookery_cluster::context::NodeContext;
use rookery_cluster::directory::{ClusterDirectory, Tenure};
use rookery_cluster::member::node_id;
use rookery_cluster::retry;
use rookery_executor::Executor;
use rookery_executor::executor::{Callbacks, EffectOf, RecordedPiece};
use rookery_executor::lanes::Lanes;
use rookery_executor::log_limit::one_line;
use rookery_executor::primary::PrimaryIo;
use rookery_executor::room::{ImageNeed, LogWrite, MatchEnd};
use rookery_executor::saver::Saver;
use rookery_protocol::client::LastCommits;
use rookery_protocol::mods::is_mod;
use rookery_protocol::peer::{Down, MailMessage, MailWord, MatchFailure, Receipt};
use rookery_protocol::trap::TrapKind;
use rookery_protocol::trouble::{Occurrence, TroubleKind};
use rookery_protocol::{MatchId, NodeLife, PlayerId};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::machine::{Failure, LogLevel};
use rookery_runtime::matches::recording::MatchCapture;
use rookery_runtime::wasm::Module;
use rookery_store::{Cas, Commit, Committed, FinalStatus, Finish, Save, StoreError};
use tokio::sync::mpsc;

use super::commits;
use super::forgetting::Forgetting;
use super::logs::Logs;
use super::mail::MailRouter;
use super::mods;
use super::recordings::recorder::Recorder;
use super::recordings::{self, Recordings};
use super::records::Records;
use super::replication::Replicator;

/// The capacity of the queue of match ends that wait to be written to the database. Each match that is live on this node adds at most one,
/// so the queue never fills up.
const ENDS_MAX: usize = 1 << 20;

/// The most match ends that are written concurrently. The store batches them.
const ENDS_AT_ONCE: usize = 256;

/// The most recordings of failed matches that wait to be written. If many matches fail at once, the first recordings are enough.
const KEPT_MAX: usize = 16;

/// The capacity of the queue of matches that are ready to sleep. A match that finds it full asks again later.
const DROWSY_MAX: usize = 4_096;

/// The end of a match, to be written into its row.
#[derive(Debug)]
struct End {
    match_id: MatchId,
    epoch: u64,
    match_end: MatchEnd,
    /// The state in which a zone or a `stored` match has ended.
    save: Option<Save>,
    /// The match's last commits, which are written in the same transaction as its end.
    commits: Vec<EffectOf>,
}

/// The parts of the node that the callbacks use.
pub struct ExecutorHostParts {
    pub context: Arc<NodeContext>,
    pub executor: Executor,
    pub lanes: Arc<Lanes>,
    pub directory: Arc<ClusterDirectory>,
    pub mail: Arc<MailRouter>,
    pub records: Arc<Records>,
    pub logs: Arc<Logs>,
    pub recordings: Arc<Recordings>,
    pub recorder: Arc<Recorder>,
    pub saver: Saver,
    pub replicator: Arc<Replicator>,
}

/// Implements the callbacks through which the executor threads reach the rest of the node.
pub struct ExecutorHost {
    parts: ExecutorHostParts,
    effects: mpsc::UnboundedSender<EffectOf>,
    forgetting: Arc<Forgetting>,
    ends: mpsc::Sender<End>,
    kept: mpsc::Sender<(MatchId, MatchCapture)>,
    rollbacks: mpsc::UnboundedSender<MatchId>,
    drowsy: mpsc::Sender<MatchId>,
}

/// The requests of matches to the services, in order.
pub struct Requests {
    /// The effects that matches want performed. The channel is unbounded, but the matches' outboxes limit it: an effect stays in its outbox
    /// until it is answered, and a match with a full outbox gets `busy`. A node-wide limit would refuse one match because of others, or
    /// refuse a repeated effect.
    pub effects: mpsc::UnboundedReceiver<EffectOf>,
    /// Matches that wait to be rolled back. Each is queued once per upgrade.
    pub rollbacks: mpsc::UnboundedReceiver<MatchId>,
    /// Matches that may fall asleep.
    pub drowsy: mpsc::Receiver<MatchId>,
}

impl ExecutorHost {
    /// Starts the tasks that empty the queues. They end with the node.
    pub fn start(parts: ExecutorHostParts) -> (Arc<Self>, Requests) {
        let (effects, performed) = mpsc::unbounded_channel();
        let (ends, ending) = mpsc::channel(ENDS_MAX);
        let (kept, keeping) = mpsc::channel(KEPT_MAX);
        let (rollbacks, failing) = mpsc::unbounded_channel();
        let (drowsy, to_sleep) = mpsc::channel(DROWSY_MAX);
        let context = &parts.context;
        let (records, executor) = (Arc::clone(&parts.records), parts.executor.clone());
        let (logs, recorder) = (Arc::clone(&parts.logs), Arc::clone(&parts.recorder));
        context.spawn(write_ends(
            Arc::clone(context),
            records,
            logs,
            recorder,
            executor,
            ending,
        ));
        parts.logs.follow(parts.executor.clone());
        let forgetting = Forgetting::start(context);
        context.spawn(keep(Arc::clone(context), Arc::clone(&parts.recordings), keeping));
        let host = Self {
            parts,
            effects,
            forgetting,
            ends,
            kept,
            rollbacks,
            drowsy,
        };
        let requests = Requests {
            effects: performed,
            rollbacks: failing,
            drowsy: to_sleep,
        };
        (Arc::new(host), requests)
    }
}

impl Callbacks for ExecutorHost {
    fn down(&self, lane: usize, to: &NodeLife, message: Down) -> bool {
        let context = &self.parts.context;
        if to == context.local() {
            return self.parts.lanes.push(lane, message);
        }
        let Some(node) = node_id(&to.name) else { return true };
        match context.cluster().send(&node, DOWN, message.to_wire()) {
            Ok(()) => true,
            Err(rookery_gossip::SendError::Full) => false,
            // The node is gone: its streams end with that news. Or the frame is too large to be sent, and nobody can be
            // told.
            Err(error) => {
                tracing::debug!(node = %to.name, %error, "a frame went nowhere");
                true
            }
        }
    }

    fn flushed(&self, lane: usize) {
        self.parts.lanes.flush(lane);
    }

    fn replication(&self) -> &dyn PrimaryIo {
        &*self.parts.replicator
    }

    fn lag_changed(&self, by_events: i64) {
        self.parts.context.metrics().replication_lag_events.add(by_events);
    }

    fn waited_for_backup(&self, pause: Duration) {
        self.parts.context.metrics().match_paused(PauseReason::Backup, pause);
    }

    fn perform(&self, wanted: EffectOf) {
        // Nobody receives while the node stops.
        let _ = self.effects.send(wanted);
    }

    fn forget_effects(&self, match_id: MatchId, before: EffectId) {
        self.forgetting.push(stored_id(match_id, before));
    }

    fn find_match(&self, sender: MatchId, name: String) {
        self.parts.mail.find(sender, name);
    }

    fn summon_zone(&self, sender: MatchId, name: String) {
        self.parts.mail.summon(sender, name);
    }

    fn write_log(&self, match_id: MatchId, epoch: u64, write: Arc<LogWrite>) {
        self.parts.saver.write(match_id, epoch, write);
    }

    fn image_turn(&self, need: ImageNeed) -> Duration {
        let rate = self.parts.context.config().matches.image_rate;
        match need {
            ImageNeed::Rate(bytes) => self.parts.saver.image_turn(bytes, rate.bytes()),
            // The database's driver copies it about as often again as the network does.
            ImageNeed::Memory(bytes) if self.parts.replicator.admit_snapshot(2 * bytes as u64) => Duration::ZERO,
            ImageNeed::Memory(_) => Duration::from_secs(1),
        }
    }

    fn send_mail(&self, message: MailMessage) -> bool {
        self.parts.mail.send_mail(message)
    }

    fn mail_not_here(&self, to: &NodeLife, message: &MailMessage) {
        let word = MailWord::NotHere {
            target: message.to,
            sender: message.from,
            number: message.number,
        };
        self.parts.mail.notify(to, word);
    }

    fn send_receipt(&self, to: &NodeLife, receipt: Receipt) {
        self.parts.mail.notify(to, MailWord::Receipt(receipt));
    }

    fn keep_time_until(&self, unix_ms: u64) {
        self.parts.saver.keep_time_until(unix_ms);
    }

    fn player_seated(&self, match_id: MatchId, player: PlayerId) {
        self.parts.records.seated(match_id, player);
        if let Some(of) = self.parts.context.mods().of_match(match_id) {
            of.note_joined(player);
        }
    }

    fn match_over(
        &self,
        match_id: MatchId,
        epoch: u64,
        match_end: MatchEnd,
        save: Option<Save>,
        commits: Vec<EffectOf>,
    ) {
        if self
            .ends
            .try_send(End {
                match_id,
                epoch,
                match_end,
                save,
                commits,
            })
            .is_err()
        {
            tracing::error!(target = %match_id, "the end of a match cannot be written: too many wait");
        }
    }

    fn log(&self, match_id: MatchId, module: &str, level: LogLevel, line: String) {
        match level {
            // Only its modder reads what a mod logs.
            _ if is_mod(module) => {}
            LogLevel::Debug => tracing::debug!(target: "module", target = %match_id, module, "{}", one_line(&line)),
            LogLevel::Info => tracing::info!(target: "module", target = %match_id, module, "{}", one_line(&line)),
            LogLevel::Warn => tracing::warn!(target: "module", target = %match_id, module, "{}", one_line(&line)),
            LogLevel::Error => tracing::error!(target: "module", target = %match_id, module, "{}", one_line(&line)),
        }
        self.parts.logs.line(match_id, level, line);
    }

    fn trouble(&self, match_id: MatchId, module: &str, occurrence: &Occurrence) {
        self.parts.logs.trouble(match_id, module, occurrence);
    }

    fn match_here(&self, match_id: MatchId, tenure: Tenure, name: Option<&str>) {
        self.parts
            .directory
            .match_here(match_id, tenure, name.map(str::to_owned));
    }

    fn match_gone(&self, match_id: MatchId) {
        self.parts.directory.match_gone(match_id);
    }

    fn log_for(&self, match_id: MatchId, visitor: Option<PlayerId>) {
        self.parts.logs.set_visitor(match_id, visitor);
    }

    fn keep_recording(&self, match_id: MatchId, taken: MatchCapture) {
        if self.parts.context.mods().of_match(match_id).is_some() {
            return;
        }
        if self.kept.try_send((match_id, taken)).is_err() {
            tracing::warn!(target = %match_id, "the recording of a failed match is not kept: too many wait");
        }
    }

    fn is_recorded(&self, module: &Module, match_id: MatchId) -> bool {
        let of = self.parts.context.mods().of(&module.manifest().name);
        recordings::wanted::is_recorded(self.parts.context.config(), module, match_id)
            && of.is_none_or(|of| of.may_record())
    }

    fn recorded_piece(&self, recorded_piece: RecordedPiece) {
        self.parts.recorder.add(recorded_piece);
    }

    fn recording_ended(&self, match_id: MatchId) {
        self.parts.recorder.forget(match_id);
    }

    fn roll_back(&self, match_id: MatchId) {
        // Nobody receives while the node stops.
        let _ = self.rollbacks.send(match_id);
    }

    fn drowsy(&self, match_id: MatchId) {
        let _ = self.drowsy.try_send(match_id);
    }

    fn not_created(&self, match_id: MatchId, module: &str, failure: &Failure) {
        self.parts.context.metrics().module(module).trapped(failure.kind);
        let kind = if failure.kind == TrapKind::Trap {
            TroubleKind::Exception
        } else {
            TroubleKind::Budget
        };
        let example = format!("the match was not created: {}", failure.message);
        self.trouble(match_id, module, &Occurrence::new(kind, example));
        if is_mod(module) {
            return;
        }
        self.parts.context.metrics().matches_failed.inc();
        tracing::warn!(target = %match_id, module, kind = failure.kind.as_str(), said = failure.message, "a match was not created");
    }

    fn call_failed(&self, match_id: MatchId, module: &str, failure: &MatchFailure) {
        if let Some(kind) = TrapKind::ALL.into_iter().find(|kind| kind.as_str() == failure.kind) {
            self.parts.context.metrics().module(module).trapped(kind);
        }
        if is_mod(module) {
            let frames: String = failure
                .backtrace
                .iter()
                .map(|frame| format!("\n    at {frame}"))
                .collect();
            let end = if failure.undone {
                "is undone"
            } else {
                "has ended the match"
            };
            let example = format!("{} has failed and {end}: {}{frames}", failure.call, failure.message);
            return self.trouble(
                match_id,
                module,
                &Occurrence::new(Occurrence::of_failure(failure).kind, example),
            );
        }
        if !failure.undone {
            self.parts.context.metrics().matches_failed.inc();
        }
        self.parts.logs.failure(match_id, failure);
        self.trouble(match_id, module, &Occurrence::of_failure(failure));
        let MatchFailure {
            event,
            call,
            input,
            kind,
            message,
            digest,
            why_over,
            ..
        } = failure;
        let (backtrace, why) = (failure.backtrace.join(" < "), why_over.as_deref());
        let what = if failure.undone {
            "match logic was cut off; the call is undone and the match goes on"
        } else {
            "a match failed"
        };
        tracing::warn!(target = %match_id, module, %digest, event, call, input, kind, said = message, backtrace, why, "{what}");
    }
}

/// The id of a match's effect in the store.
pub fn stored_id(match_id: MatchId, id: EffectId) -> rookery_store::EffectId {
    rookery_store::EffectId {
        match_id,
        incarnation: id.incarnation.into(),
        event: id.event,
        index: id.index,
    }
}

/// Writes recordings of failed matches, one after the other: they may be large, and nobody waits for them.
async fn keep(
    context: Arc<NodeContext>,
    recordings: Arc<Recordings>,
    mut keeping: mpsc::Receiver<(MatchId, MatchCapture)>,
) {
    while let Some((match_id, taken)) = keeping.recv().await {
        recordings::keep(context.store(), &recordings, match_id, taken).await;
    }
}

/// Writes the ends of matches into their rows, as soon as the database accepts them.
async fn write_ends(
    context: Arc<NodeContext>,
    records: Arc<Records>,
    logs: Arc<Logs>,
    recorder: Arc<Recorder>,
    executor: Executor,
    mut ending: mpsc::Receiver<End>,
) {
    let mut writing = tokio::task::JoinSet::new();
    loop {
        tokio::select! {
            Some(end) = ending.recv(), if writing.len() < ENDS_AT_ONCE => {
                let (context, records, executor) = (Arc::clone(&context), Arc::clone(&records), executor.clone());
                let (logs, recorder) = (Arc::clone(&logs), Arc::clone(&recorder));
                writing.spawn(async move {
                    let (match_id, epoch) = (end.match_id, end.epoch);
                    tokio::join!(logs.write_of(match_id), recorder.write_of(match_id));
                    let commits = write_end(&context, &records, &logs, end).await;
                    executor.end_written(match_id, epoch, commits);
                });
            }
            Some(_) = writing.join_next() => {}
            else => return,
        }
    }
}

/// Writes a match's end to the database, with its final state, players and last commits. Returns any reason not to rely on those commits.
async fn write_end(context: &NodeContext, records: &Records, logs: &Logs, end: End) -> Option<LastCommits> {
    let End {
        match_id,
        epoch,
        match_end,
        save,
        commits: last,
    } = end;
    let of = context.mods().of_match(match_id);
    let (status, outcome, reason) = match match_end {
        MatchEnd::Ended { outcome } if let Some(of) = &of => {
            let is_kept = outcome.len() <= mods::OUTCOME_BYTES_MAX;
            if !is_kept {
                let line = format!(
                    "the outcome is left out of the record: it has more than {} bytes",
                    mods::OUTCOME_BYTES_MAX
                );
                of.log(&match_id.to_string(), "warn", line);
            }
            let outcome = if is_kept { outcome } else { Default::default() };
            of.note_written(outcome.len() as u64);
            (FinalStatus::Ended, Some(outcome), None)
        }
        MatchEnd::Ended { outcome } => (FinalStatus::Ended, Some(outcome), None),
        MatchEnd::Failed { reason } => (FinalStatus::Failed, None, Some(reason)),
    };
    let finish = Finish {
        id: match_id,
        epoch,
        status,
        outcome,
        reason,
    };
    let waits = |error: &StoreError| {
        let error = error as &dyn std::error::Error;
        tracing::debug!(target = %match_id, error, "the end of a match waits for the store");
    };
    if save.is_some()
        && let Err(error) = retry::until_answered(|| context.store().save_matches(save.as_slice()), waits).await
    {
        let error = &error as &dyn std::error::Error;
        tracing::error!(target = %match_id, error, "the last state of a match cannot be written");
    }
    if let Err(error) = retry::until_answered(|| records.write_players_of(match_id), waits).await {
        // The record lacks these players, but the match is over all the same.
        let error = &error as &dyn std::error::Error;
        tracing::error!(target = %match_id, error, "who played a match cannot be written");
    }
    let module = last
        .first()
        .map(|commit| Arc::clone(&commit.module))
        .unwrap_or_default();
    let note = |committed: &Committed| {
        if let Committed::Refused(why) = committed {
            let occurrence = Occurrence::new(TroubleKind::RequestFailed, format!("a last commit was refused, {why}"));
            logs.trouble(match_id, &module, &occurrence);
            logs.close_trouble_counts(match_id);
        }
        commits::note(context.metrics(), logs, match_id, committed);
    };
    let (has_commits, mut unread) = (!last.is_empty(), None);
    let mut admitted: Vec<Commit> = Vec::new();
    for EffectOf { module, id, effect, .. } in &last {
        let Effect::Backend { json, at_ms, .. } = effect else {
            continue;
        };
        let mut commit = commits::read(context, (match_id, module), *id, json, *at_ms);
        if let (Ok(read), Some(of)) = (&commit, context.mods().of(module)) {
            let is_repeat = || commits::is_repeat(context.store(), read);
            let decided = commits::until_decided(|| of.admit_commit(read), is_repeat).await;
            if let (Ok(true), Ok(repeat)) = (&decided, &mut commit) {
                repeat.ops.clear();
            }
            commit = decided.and(commit);
        }
        match commit {
            Ok(commit) => admitted.push(commit),
            Err(why) => {
                unread = Some(why.error.clone());
                note(&Committed::Refused(why));
            }
        }
    }
    let last = admitted;
    let ending = || {
        context
            .store()
            .finish_match_marking(finish.clone(), last.clone(), unread.clone())
    };
    match retry::until_answered(ending, waits).await {
        Ok((Cas::Done, committed)) => {
            committed.iter().for_each(note);
            let is_refused = if committed.len() == last.len() {
                unread.is_some() || committed.iter().any(|one| matches!(one, Committed::Refused(_)))
            } else {
                // The answer of the transaction that has ended the match was lost.
                let row = retry::until_answered(|| context.store().read_match(match_id), waits).await;
                matches!(row, Ok(Some(row)) if row.commit_refused.is_some())
            };
            context.metrics().last_commits_refused.inc_by(is_refused.into());
            return is_refused.then_some(LastCommits::Refused);
        }
        Ok((Cas::Superseded(_), _)) => {
            // Another node owns the match, or has marked it as lost: the row is right, and this node is wrong.
            context.metrics().ownership_conflicts.inc();
            tracing::warn!(target = %match_id, epoch, "the end of a match came too late");
        }
        Err(error) => {
            let error = &error as &dyn std::error::Error;
            tracing::error!(target = %match_id, error, "the end of a match cannot be written");
        }
    }
    has_commits.then_some(LastCommits::Unconfirmed)
}
