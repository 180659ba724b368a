//! Starts a match whose database row names this node as the owner. A new match starts from the row, and one that ran before from what
//! `restore` finds.
//!
//! A match sends nothing before its row says `running`. If the database does not confirm that in time, the creator gets `unavailable`, and
//! the owner keeps the match and retries until it knows. If it dropped the match instead, the row could say that it runs here, and nobody
//! would find it.

mod from_image;
mod from_journal;
mod restore;
mod tries;

use std::sync::Arc;
use std::time::Duration;

use rookery_base::metrics::PauseReason;
use rookery_boxed::boxed;
use rookery_cluster::retry;
use rookery_executor::executor::{NewMatch, Origin};
use rookery_executor::room::{BackupRule, Kin, RoomConfig};
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::{is_marked, is_mod};
use rookery_runtime::wasm::Module;
use rookery_store::{Cas, FinalStatus, Finish, MatchKind, MatchRow, MatchStatus, Watched};
use tokio::task::JoinSet;

use self::restore::Resumed;
use self::tries::Tries;
use super::matches::Matches;
use super::start_record;
use crate::modules::{Published, Purpose, unavailable};
use crate::parking::{UPGRADED_WITHIN, upgrade_first};

/// How often a node looks for matches that it has to start. The request to start one is only a hint, and may be lost.
const STARTING_EVERY: Duration = Duration::from_secs(1);

/// How long the creator of a replicated match waits for it to begin. With a database that answers, it does within 4 s.
const BEGUN_WITHIN: Duration = Duration::from_secs(6);

/// How many rows of matches to start are read in one round. The next round continues after them, so that many matches that cannot start do
/// not hide others.
const STARTING_AT_ONCE: u32 = 256;

/// The maximum number of matches that are started concurrently. Each may take as long as compiling its module.
const STARTED_AT_ONCE: usize = 64;

/// `matches.image_rate` is divided by this to get the rate that one match may use.
const MATCHES_PER_IMAGE_RATE: u64 = 8;

#[boxed]
impl Matches {
    /// Polls for this node's matches that are still `starting`, and starts those that no other task has started. Runs until the node stops.
    pub async fn start_what_waits(self: Arc<Self>) {
        let (mut tries, mut starting, mut after) = (Tries::default(), JoinSet::new(), None);
        loop {
            let change_poll = self
                .context
                .store()
                .change_poll(Watched::Starting, STARTING_EVERY)
                .await;
            while let Some(ended) = starting.try_join_next() {
                match ended {
                    Ok(match_id) => tries.ended(self.context.now_ms(), match_id, rand::random()),
                    Err(error) => tracing::error!(%error, "the start of a match ended early"),
                }
            }
            if change_poll.is_some_and(|change_poll| change_poll.mark == 0) {
                after = None;
                self.context
                    .metrics()
                    .matches_unrestored
                    .set(self.unrestored.keep([]) as i64);
                tries.forget_old(self.context.now_ms());
                continue;
            }
            let Ok(rows) = self
                .context
                .store()
                .starting_of(self.context.local(), after, STARTING_AT_ONCE)
                .await
            else {
                continue;
            };
            let is_full = rows.len() == STARTING_AT_ONCE as usize;
            if after.is_none() && !is_full {
                self.unrestored.keep(rows.iter().map(|row| row.id));
            }
            self.context
                .metrics()
                .matches_unrestored
                .set(self.unrestored.len() as i64);
            after = rows.last().map(|last| last.id).filter(|_| is_full);
            tries.forget_old(self.context.now_ms());
            for row in rows {
                let match_id = row.id;
                if starting.len() < STARTED_AT_ONCE && tries.begin(self.context.now_ms(), match_id) {
                    let matches = Arc::clone(&self);
                    starting.spawn(async move {
                        matches.start_and_log(row).await;
                        match_id
                    });
                }
            }
        }
    }

    /// Starts a match that another node has created for this one, if its row still says so. Returns whether the match
    /// runs.
    ///
    /// # Errors
    /// As [`Matches::start`].
    pub async fn start_ordered(self: &Arc<Self>, match_id: MatchId) -> Result<bool, Refusal> {
        let row = self.context.store().read_match(match_id).await;
        let Some(row) = row.map_err(|error| unavailable(&error))? else {
            return Ok(false);
        };
        match row.status {
            MatchStatus::Starting if row.configuration.owner == *self.context.local() => {
                // The creator has the version compiled, and takes the match itself.
                if self.modules().awaits(&row.module, row.digest).await {
                    return Ok(false);
                }
                if self.modules().lacks_slow(&row.module, row.digest).await {
                    // It may be too large to be compiled ahead, and the next match is to run here.
                    let modules = self.modules().clone();
                    self.context.spawn(async move { _ = modules.prepare(row.digest).await });
                    return Ok(false);
                }
                self.start(row, None).await.map(|()| true)
            }
            MatchStatus::Running if row.is_parked() => {
                self.hurry_parked(&row);
                Ok(false)
            }
            MatchStatus::Running if row.is_replicated() => self.await_first_backup(match_id).await.map(|()| true),
            MatchStatus::Running => Ok(true),
            MatchStatus::Starting | MatchStatus::Ended | MatchStatus::Failed | MatchStatus::Lost => Ok(false),
        }
    }

    /// Starts a match whose row says that this node owns it. It may send once its row says `running`.
    ///
    /// # Errors
    /// The error to return to the match's creator. The row then says `failed`, with two exceptions. A match that ran before
    /// stays `starting`, and is tried again within seconds. If the database did not answer, the
    /// row may say either, and the match continues as soon as it is known that the row says `running`.
    pub(crate) async fn start(self: &Arc<Self>, row: MatchRow, published: Option<Published>) -> Result<(), Refusal> {
        let (match_id, epoch) = (row.id, row.configuration.epoch);
        let begun = self.create_room(&row).await;
        drop(published);
        let resumed = match begun {
            Ok(resumed) => resumed,
            // The match is not lost: it resumes once the store answers, its module is signed, or what keeps it is mended.
            Err(refusal) if row.incarnation > 0 => {
                self.keep_unrestored(&row, &refusal);
                return Err(refusal);
            }
            Err(refusal) => {
                self.mark_failed(match_id, epoch, &refusal).await;
                return Err(refusal);
            }
        };
        match self
            .context
            .store()
            .set_running(match_id, epoch, self.context.local())
            .await
        {
            Ok(cas) => {
                self.settle_start(&row, resumed, cas)?;
                self.await_beginning(&row).await
            }
            // The row may say `running` already, or will soon: the match stays until that is known.
            Err(error) => {
                if self.unconfirmed.lock().insert((match_id, epoch)) {
                    self.context.spawn(Arc::clone(self).confirm_running(row, resumed));
                }
                Err(unavailable(&error))
            }
        }
    }

    /// Waits until a newly opened match may be reported to its creator: it must be listed or, if replicated, have its first backup.
    pub(super) async fn await_beginning(self: &Arc<Self>, row: &MatchRow) -> Result<(), Refusal> {
        if row.is_replicated() {
            self.await_first_backup(row.id).await?;
        } else {
            // The creator joins next, and would have to look for the match in the store.
            self.executor().listed(row.id).await;
        }
        self.free_quick_key_in_time(row);
        Ok(())
    }

    /// Waits until a new replicated match has its first backup, or begins without one. Only then is its creator told about it.
    async fn await_first_backup(&self, match_id: MatchId) -> Result<(), Refusal> {
        let begun = tokio::time::timeout(BEGUN_WITHIN, self.executor().await_backup(match_id)).await;
        let message = "the store does not answer, and the match begins when it has a backup";
        begun.map_err(|_| Refusal::new(ErrorCode::Unavailable, message))
    }

    /// Retries setting a match's row to `running` after an unanswered attempt, then opens or drops the match.
    async fn confirm_running(self: Arc<Self>, row: MatchRow, resumed: Resumed) {
        let (match_id, epoch) = (row.id, row.configuration.epoch);
        let cas = self.mark_running(match_id, epoch).await;
        self.unconfirmed.lock().remove(&(match_id, epoch));
        match self.settle_start(&row, resumed, cas) {
            Ok(()) => {
                tracing::info!(target = %match_id, epoch, "a match begins after its creator was told that the store is away")
            }
            Err(refusal) => {
                tracing::info!(target = %match_id, epoch, %refusal, "a match that did not begin in time is dropped")
            }
        }
    }

    /// Sets the row of a match to `running`, retrying until the database answers.
    async fn mark_running(&self, match_id: MatchId, epoch: u64) -> Cas {
        let (store, local) = (self.context.store(), self.context.local());
        let running = retry::until_answered(
            || store.set_running(match_id, epoch, local),
            |error| {
                let error = error as &dyn std::error::Error;
                tracing::debug!(target = %match_id, epoch, error, "a match waits for its row to say that it runs");
            },
        );
        running.await.unwrap_or_else(|error| {
            let error = &error as &dyn std::error::Error;
            tracing::error!(target = %match_id, epoch, error, "the row of a match cannot say that it runs");
            Cas::Superseded(None)
        })
    }

    /// Opens a started match for sending, or drops it, depending on whether its row was set to `running` for this node.
    fn settle_start(self: &Arc<Self>, row: &MatchRow, resumed: Resumed, cas: Cas) -> Result<(), Refusal> {
        let (match_id, epoch) = (row.id, row.configuration.epoch);
        match cas {
            Cas::Done => {
                self.context.store().hold(row);
                if let Some(upgrade) = resumed.upgrade {
                    let matches = Arc::clone(self);
                    self.executor().open_woken(match_id, UPGRADED_WITHIN, None);
                    self.context.spawn(async move {
                        matches.executor().listed(match_id).await;
                        upgrade_first(&matches, match_id, upgrade).await;
                    });
                }
                self.executor().open(match_id);
                if row.incarnation > 0 {
                    self.unrestored.forget(match_id);
                    self.unrestorable.lock().remove(&match_id);
                    // Its last owner may have woken it for an upgrade.
                    self.waking.note_change();
                    self.context.metrics().matches_taken_over.inc();
                    let pause = resumed
                        .saved_at_ms
                        .map(|at_ms| self.context.unix_ms().saturating_sub(at_ms));
                    if let Some(pause_ms) = pause {
                        let pause = Duration::from_millis(pause_ms);
                        self.context.metrics().match_paused(PauseReason::TakeOver, pause);
                    }
                    self.announce(match_id, epoch, row.incarnation);
                }
                Ok(())
            }
            // Another task of this node has started it meanwhile, and it has got a backup.
            Cas::Superseded(Some(now))
                if now.status == MatchStatus::Running && now.configuration.owner == row.configuration.owner =>
            {
                Ok(())
            }
            Cas::Superseded(_) => {
                self.context.metrics().ownership_conflicts.inc();
                self.executor().drop_match(match_id, epoch);
                Err(Refusal::new(ErrorCode::Unavailable, "another node started the match"))
            }
        }
    }

    /// Creates or restores a match on its executor thread.
    pub(super) async fn create_room(self: &Arc<Self>, row: &MatchRow) -> Result<Resumed, Refusal> {
        if row.incarnation > 0 {
            return self.restore(row).await;
        }
        let module = self
            .modules()
            .load_of(&row.module, row.digest, Purpose::NewMatch)
            .await?;
        self.begin_from_row(row, module).await.map(|()| Resumed::default())
    }

    async fn begin_from_row(&self, row: &MatchRow, module: Module) -> Result<(), Refusal> {
        let start = start_record::record(row, module.manifest(), self.context.unix_ms())?;
        self.put_on_thread(row, module, Origin::Start(Box::new(start))).await
    }

    /// Hands a match to its executor thread. It sends nothing until it is opened.
    pub(crate) async fn put_on_thread(&self, row: &MatchRow, module: Module, origin: Origin) -> Result<(), Refusal> {
        let config = self.room_config(row, &module);
        let metrics = self.context.metrics().module(&row.module);
        // A node of the release before has written this row, with the limits of the game.
        if is_mod(&row.module) && !is_marked(row.id) {
            let reason = "a mod cannot be started through a node that is not upgraded";
            return Err(Refusal::new(ErrorCode::ModuleInvalid, reason).with("reason", reason));
        }
        let tenancy = match self.context.mods().of(&row.module) {
            Some(of) => Some(
                self.lodge(&of, row.id, row.incarnation == 0 && matches!(origin, Origin::Start(_)))
                    .await?,
            ),
            None => None,
        };
        self.executor()
            .create(NewMatch {
                module,
                origin,
                config,
                metrics,
                tenancy,
            })
            .await
    }

    /// The configuration of the room for this row's match.
    pub(super) fn room_config(&self, row: &MatchRow, module: &Module) -> RoomConfig {
        let rules = &self.context.config().matches;
        RoomConfig {
            epoch: row.configuration.epoch,
            node: self.context.local().name.clone(),
            generation: self.context.local().generation,
            backups: match row.is_replicated() {
                false => BackupRule::NotWanted,
                true if self.replicator.is_on() && module.captures().is_ok() => BackupRule::Wanted,
                true => BackupRule::Impossible,
            },
            empty_after_ms: match row.kind {
                MatchKind::Match => Some(rules.empty_after.as_millis() as u64),
                MatchKind::Zone => self.zone_rules(row).empty_after_ms,
            },
            may_stay_empty: row.kind == MatchKind::Zone && self.zone_rules(row).may_stay_empty,
            empty_max_ms: match is_mod(&row.module) {
                true => super::mods::EMPTY_MS_MAX.min(rules.empty_max.as_millis() as u64),
                false => rules.empty_max.as_millis() as u64,
            },
            spectators_max: rules.spectators_max,
            password: start_record::password_of(row),
            private: row.private,
            is_of_open_queue: start_record::is_open(row),
            reserve_ms: self.context.config().queues.reserve.as_millis() as u64,
            version: module.manifest().version.as_str().into(),
            // Without a secret there is no other node that could take the match over.
            leased: row.is_leased() && self.context.config().cluster.secret.is_some(),
            is_logged: row.is_logged,
            save_every_ms: row.is_replicated().then_some(rules.store_every.as_millis() as u64),
            image_bytes_per_s: rules.image_rate.bytes() / MATCHES_PER_IMAGE_RATE,
            store_distance_ms: self.context.store().distance().as_millis() as u64,
            kin: self.kin_of(row),
            far_home: start_record::home_of(row)
                .filter(|home| self.member.region() != Some(home.as_str()))
                .map(Into::into),
        }
    }

    fn kin_of(&self, row: &MatchRow) -> Kin {
        let settings = self.context.game_settings();
        let modules = settings.modules_in(settings.namespace(&row.module)).into_iter();
        let modules = modules.filter(|module| *module != row.module);
        let zone = row.name.as_deref().filter(|_| row.kind == MatchKind::Zone);
        Kin {
            modules: modules.map(str::to_owned).collect(),
            world: zone
                .and_then(|zone| zone.split_once('/'))
                .map(|(world, _)| world.to_owned()),
        }
    }

    /// Marks a match that could not start as `failed` in the database. Returns whether the database answered.
    pub(super) async fn mark_failed(&self, match_id: MatchId, epoch: u64, refusal: &Refusal) -> bool {
        let finish = not_started(match_id, epoch, refusal);
        let written = self.context.store().finish_match(finish).await;
        if let Err(error) = &written {
            tracing::warn!(target = %match_id, error = error as &dyn std::error::Error, "a match that did not start could not be marked so");
        }
        written.is_ok()
    }

    /// Starts a match that was found waiting in the database, and logs any error, since there is no caller to return it to.
    pub(crate) async fn start_and_log(self: Arc<Self>, row: MatchRow) {
        let match_id = row.id;
        match self.start(row, None).await {
            Ok(()) => {}
            // This was logged already, once for all matches of the module.
            Err(refusal) if refusal.code == ErrorCode::ModuleUnsigned => {
                tracing::debug!(target = %match_id, %refusal, "a match waits for its module to be signed");
            }
            Err(refusal) => tracing::warn!(target = %match_id, %refusal, "a waiting match did not start"),
        }
    }
}

/// Builds the database write that marks a match as `failed` after its start was refused.
pub(super) fn not_started(id: MatchId, epoch: u64, refusal: &Refusal) -> Finish {
    let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
    Finish {
        id,
        epoch,
        status: FinalStatus::Failed,
        outcome: None,
        reason: Some(reason.unwrap_or(&refusal.message).to_owned()),
    }
}
