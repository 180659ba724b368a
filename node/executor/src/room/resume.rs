//! Continues a match: from its backup's replica, from a saved state, after it was parked, or under another version of its module.
//!
//! Pure, as the room is.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use bytes::Bytes;
use rookery_protocol::client::Role;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::replication::Changes;
use rookery_protocol::peer::{HandedStream, Over, UpBody, UpgradeState};
use rookery_protocol::trouble::TroubleKind;
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::{EndReason, Event, Topic};
use rookery_runtime::matches::machine::{IncludeRing, LogLevel, NotUpgraded, Saved};
use rookery_runtime::matches::recording_buffer::RecordingPiece;
use rookery_runtime::wasm::Module;

use super::blame::Blame;
use super::copying::Progress;
use super::grace::{Grace, SEATS_HELD_MS};
use super::lifecycle::Lifecycle;
use super::retries::Retries;
use super::upgrade_watch::UpgradeWatch;
use super::{CapturedRoom, HandedRoom, MatchEnd, Rebuilt, Resumption, Room, RoomConfig, RoomEffect, head_of};
use crate::rollback::{Rollback, RollbackPlan};
use crate::stream::Stream;
use crate::trial::Portable;

impl Room {
    /// The longest that a match is throttled while it waits for its rollback.
    pub const ROLLBACK_WITHIN: Duration = Duration::from_secs(15);

    /// Starts collecting the room's changes for replication, to be read with [`Room::take_changes`].
    pub fn begin_copying(&mut self) {
        self.game.begin_copying();
    }

    pub(crate) fn end_copying(&mut self) {
        self.game.end_copying();
    }

    /// Marks the room's state as changed, so that it is sent to the backup with the next changes.
    pub(crate) fn mark_changed(&mut self) {
        self.copying.mark_changed();
    }

    /// Whether the room has no frame to send, and no change but the records of its events.
    pub(crate) fn is_quiet(&self) -> bool {
        self.copying.is_quiet(self.game.part(), &self.streams)
    }

    /// Takes the room's changes since the last call, with their number of events.
    pub fn take_changes(&mut self, now_ms: u64) -> Option<(u64, Changes)> {
        let progress = progress_of(&self.life, &self.upgrade_watch, self.lasting_hold_ms());
        (self.copying).take_changes(now_ms, &mut self.game, &mut self.streams, progress)
    }

    /// Takes a snapshot of the whole room. Returns `None` if the match keeps no history (a base snapshot and the events since).
    pub fn capture_room(&mut self, now_ms: u64) -> Option<CapturedRoom> {
        let progress = progress_of(&self.life, &self.upgrade_watch, self.lasting_hold_ms());
        self.copying.capture(now_ms, &mut self.game, &self.streams, progress)
    }

    /// Starts recording the whole match, from its current base snapshot on.
    pub(crate) fn begin_recording(&mut self) {
        self.copying.begin_recording(&mut self.game);
    }

    pub(crate) fn drop_recording(&mut self) {
        self.copying.drop_recording(&mut self.game);
    }

    pub(crate) fn is_piece_due(&self) -> bool {
        self.copying.is_piece_due()
    }

    /// Takes the buffered events out of the recording buffer, as pieces to be stored. `None` if the match is not recorded, or if the room
    /// is not open yet, since this node may turn out not to own the match.
    pub(crate) fn cut_piece(&mut self) -> Option<Vec<RecordingPiece>> {
        self.life.is_open().then(|| self.copying.cut_piece(&mut self.game))?
    }

    /// Creates the room for a match that continues from its replica. Replaces [`Room::new`] and [`Room::start`].
    pub fn rebuilt(now_ms: u64, rebuilt: Rebuilt, config: RoomConfig, out: &mut Vec<RoomEffect>) -> Self {
        let why = rebuilt.resumption();
        let (game, state, streams, failed_inputs) = rebuilt.into_parts();
        // The previous owner writes who played in batches, and may not have come to the last one.
        let players = game.part().seats().filter(|(_, seated)| seated.role == Role::Player);
        out.extend(
            players
                .filter_map(|(_, seated)| seated.player)
                .map(|player| RoomEffect::Seated { player }),
        );
        let mut room = Self {
            streams,
            grace: Grace::copied(now_ms, &game, &config),
            upgrade_watch: (state.upgrade.as_deref().cloned().map(UpgradeWatch::elsewhere)).unwrap_or_default(),
            ..Self::new(game, config)
        };
        room.inputs.inherit(failed_inputs);
        room.continue_hold(now_ms, state.seats_held_until_ms);
        room.life.resume(why);
        match state.over.clone() {
            Some(Over::Ended { result, .. }) => room.finish(now_ms, MatchEnd::Ended { outcome: result }, out),
            Some(Over::Failed { reason }) => room.finish(now_ms, MatchEnd::Failed { reason }, out),
            Some(Over::Lost) | None => {}
        }
        room
    }

    /// Resumes from a saved state, in place of [`Room::start`].
    ///
    /// # Errors
    /// The match logic does not resume from this state. The room cannot be used then; nothing was sent.
    pub(crate) fn load(
        &mut self,
        now_ms: u64,
        why: Resumption,
        saved_by: String,
        state: Bytes,
        out: &mut Vec<RoomEffect>,
    ) -> Result<(), Refusal> {
        self.life.resume(why);
        self.has_had_last_call = self.game.part().is_done();
        self.apply(now_ms, Event::Load { saved_by, state }, out);
        if let Some(reason) = self.applied.refused.take() {
            let message = "the module does not go on from what was saved";
            return Err(Refusal::new(ErrorCode::MatchRefused, message).with("reason", reason));
        }
        if let Some(MatchEnd::Failed { reason }) = self.life.end() {
            let message = "the module failed to go on from what was saved";
            return Err(Refusal::new(ErrorCode::ModuleInvalid, message).with("reason", reason.as_str()));
        }
        Ok(())
    }

    /// Resumes a match that was rebuilt from a stored snapshot of its memory. Replaces [`Room::start`].
    pub(crate) fn resume_from_image(&mut self) {
        self.life.resume(Resumption::Restored);
    }

    /// Takes over the streams of the previous owner.
    pub(crate) fn take_streams(&mut self, streams: Vec<HandedStream>) {
        self.streams.replace(streams.into_iter().map(Stream::handed));
    }

    /// Saves the match's complete current state for its next owner. From then on, the match must neither send nor take events on this node.
    ///
    /// Returns `None`, and the match stays here, if it is over, if its `save` failed, or if it is a zone that can be captured.
    /// Such a zone's saved state would lack the code that is suspended at an `await`.
    pub(crate) fn hand_over(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> Option<HandedRoom> {
        if !self.life.is_running() || self.zone.is_some() && self.game.history().is_some() {
            return None;
        }
        self.apply(now_ms, Event::Save, out);
        let state = self.applied.saved.take()?;
        let held_until_ms = self.lasting_hold_ms();
        Some(HandedRoom {
            state,
            part: self.game.encode_part_with_hold(IncludeRing::Yes, held_until_ms),
            streams: self.streams.iter().map(Stream::hand_over).collect(),
        })
    }

    /// Sets a new epoch for a match that stays on this node.
    pub(crate) fn set_epoch(&mut self, epoch: u64) {
        if std::mem::replace(&mut self.config.epoch, epoch) != epoch {
            // A gateway that learnt the new epoch before this room did has dropped frames of the old one.
            self.streams.iter_mut().for_each(Stream::check);
        }
    }

    /// Continues what was in progress when the state was saved: follow-ups, requests without an answer, and the seats,
    /// which their gateways reclaim. If a request was performed before, it gets the same answer as then, since it keeps
    /// its id.
    pub(super) fn resume_play(&mut self, now_ms: u64, why: Resumption, out: &mut Vec<RoomEffect>) {
        let part = self.game.part();
        let pending: Vec<Event> = part.pending().cloned().collect();
        let asked: Vec<(EffectId, Effect)> = part.outbox().iter().map(|(id, effect)| (*id, effect.clone())).collect();
        self.follow_ups = pending.into();
        for (id, effect) in asked {
            match effect.as_lossy() {
                Some(_) => self.follow_ups.push_back(Event::Settled { effect: id }),
                None => self.dispatch(id, effect, out),
            }
        }
        self.grace.await_reclaims(now_ms);
        let Some(reason) = why.reason() else { return };
        // Gateways that subscribed to the previous owner get from us what they have not confirmed.
        for index in self.streams.indices() {
            let last = self.streams[index].sent();
            self.catch_up(now_ms, index, last, out);
        }
        self.run_follow_ups(now_ms, out);
        let topic = match self.game.part().nap() {
            Some(nap) => Topic::MatchWoken {
                slept_ms: now_ms.saturating_sub(nap.since_ms),
            },
            None => Topic::MatchResumed { reason: reason.into() },
        };
        self.apply(now_ms, Event::Signal { topic }, out);
        self.run_follow_ups(now_ms, out);
    }

    /// Prevents any grace period from ending for a while, because players may find no node that accepts their connection.
    pub(crate) fn hold_seats(&mut self, now_ms: u64) {
        // One player must not confirm outputs away that the others have missed.
        self.streams.keep_outputs_until(self.grace.hold(now_ms));
    }

    /// Holds absent players' seats until `until_ms`, if given, and records that in every replica and save of the match.
    pub(crate) fn continue_hold(&mut self, now_ms: u64, until_ms: Option<u64>) {
        let Some(until_ms) = until_ms.map(|until_ms| until_ms.min(now_ms + SEATS_HELD_MS)) else {
            return;
        };
        self.grace.hold_lastingly(until_ms);
        self.streams.keep_outputs_until(until_ms);
    }

    pub(super) fn lasting_hold_ms(&self) -> Option<u64> {
        self.grace.lasting_hold_ms(self.game.part())
    }

    /// Continues a parked match with the inputs that waited, in place of [`Room::open`].
    pub(crate) fn unpark(&mut self, now_ms: u64, inputs: &[UpBody], out: &mut Vec<RoomEffect>) {
        self.continue_hold(now_ms, Some(now_ms + SEATS_HELD_MS));
        if self.write_log.is_some() {
            // The logic of a saved match may rely on this signal to notice that the wall clock has run on.
            self.life.resume(Resumption::Restored);
        }
        self.open(now_ms, out);
        for input in inputs {
            self.parked_input(now_ms, input, out);
        }
    }

    /// Continues a match that has slept, in place of [`Room::open`]. For `upgrade_within` it takes nothing else, unless it is told to
    /// [`proceed`](Room::proceed).
    pub(crate) fn wake_up(&mut self, now_ms: u64, upgrade_within: Duration, out: &mut Vec<RoomEffect>) {
        self.drowsiness.woken(now_ms);
        self.open(now_ms, out);
        // An upgrade would wait for these answers.
        if !self.game.part().outbox().values().any(Effect::is_awaited) {
            self.throttle(now_ms, upgrade_within);
        }
    }

    /// Lets a woken match continue, once its pending upgrade is done or refused.
    pub(crate) fn proceed(&mut self, now_ms: u64) {
        self.drowsiness.requested(now_ms);
        if !self.upgrade_watch.has_failed() {
            self.throttled_until_ms = self.throttled_until_ms.min(now_ms);
        }
    }

    /// Fails the match with `reason` because its node is stopping. The guest's final call gets `draining`, which every module understands.
    pub(crate) fn end_by_stop(&mut self, now_ms: u64, reason: &'static str, out: &mut Vec<RoomEffect>) {
        if self.life.end().is_none() {
            self.life.set_stop_reason(reason);
            self.end(now_ms, EndReason::Draining, out);
        }
    }

    /// Switches the match to another version of its module, between two events. The output of the new version is
    /// sent like any other.
    ///
    /// # Errors
    /// Why the match keeps its version, for the author of the new one.
    pub fn upgrade(&mut self, now_ms: u64, module: &Module, out: &mut Vec<RoomEffect>) -> Result<(), String> {
        let (before, old) = (self.save_for(now_ms, module, out)?, self.game.module().clone());
        self.switch(now_ms, module, before.saved.clone())?;
        self.keep_version(self.game.part().now_ms());
        self.upgrade_watch = UpgradeWatch::begin(self.game.part(), &self.applied, old, before);
        self.handle_results(now_ms, None, out);
        self.run_follow_ups(now_ms, out);
        Ok(())
    }

    /// Saves the match for another version of its module.
    ///
    /// # Errors
    /// Why the match keeps its version.
    pub(crate) fn save_for(
        &mut self,
        now_ms: u64,
        module: &Module,
        out: &mut Vec<RoomEffect>,
    ) -> Result<Portable, String> {
        if !self.life.is_running() {
            return Err(NotUpgraded::Over.to_string());
        }
        self.game.may_upgrade(module).map_err(|why| why.to_string())?;
        self.apply(now_ms, Event::Save, out);
        let Some(state) = self.applied.saved.take() else {
            let failure = self.applied.failure.take();
            let why = failure
                .map(|failure| format!("{failure}{}", failure.frames()))
                .unwrap_or_default();
            return Err(format!("the match could not be saved: {why}"));
        };
        let by = self.config.version.to_string();
        Ok(Portable {
            saved: Saved { by, state },
            part: self.game.encode_part(IncludeRing::No),
        })
    }

    /// Makes another version of the module load this state. The caller handles the results of that event.
    fn switch(&mut self, now_ms: u64, module: &Module, saved: Saved) -> Result<(), String> {
        if let Err(why) = self.game.upgrade(now_ms, module, saved, &mut self.applied) {
            std::mem::take(&mut self.applied);
            return Err(why.to_string());
        }
        self.config.version = module.manifest().version.as_str().into();
        self.copying.mark_changed();
        if self.write_log.is_some() {
            self.game.begin_storing_from_instance();
            self.hurry_save();
        }
        let before = std::mem::replace(&mut self.head, head_of(&self.game, &self.config));
        if (self.head.synced, self.head.keeps_seats) != (before.synced, before.keeps_seats) {
            self.streams.iter_mut().for_each(Stream::renew_head);
        }
        self.blame = Blame::default();
        self.admissions.renew_holds();
        self.grace.follow(&self.game, &self.config);
        self.drowsiness.follow(&self.game, &self.config);
        self.inputs.follow(&self.game, &mut self.streams);
        self.audience.follow(&self.game);
        Ok(())
    }

    /// Ends the monitoring period after an upgrade, so that the match keeps its current version and is not rolled back.
    pub fn keep_version(&mut self, now_ms: u64) {
        self.end_watch(now_ms, UpgradeState::Kept, None);
    }

    /// Collects the data from which a rollback is planned. `None` if the match is not waiting for a rollback, or if code waits for
    /// an answer, which the old version could not take.
    pub(crate) fn rollback(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> Option<Rollback> {
        if !self.upgrade_watch.has_failed() || self.game.part().outbox().values().any(Effect::is_awaited) {
            return None;
        }
        let module = self.game.module().clone();
        let saved = self.save_for(now_ms, &module, out).map(|portable| portable.saved);
        (self.upgrade_watch).rollback(saved, self.game.encode_part(IncludeRing::No))
    }

    pub(crate) fn awaits_rollback(&self) -> bool {
        self.upgrade_watch.has_failed()
    }

    /// Whether a rollback plan is still valid, because nothing has happened since it was made.
    pub(crate) fn fits(&self, plan: &RollbackPlan) -> bool {
        self.upgrade_watch.has_failed() && !self.is_busy() && self.game.part().event_no() == plan.event_no
    }

    /// Switches the match back to its old version, using a plan that [fits](Self::fits).
    ///
    /// # Errors
    /// Why the match keeps the new version.
    pub(crate) fn roll_back(
        &mut self,
        now_ms: u64,
        old: &Module,
        plan: RollbackPlan,
        out: &mut Vec<RoomEffect>,
    ) -> Result<(), String> {
        // It comes first, so that the timers and values which `load` sets are the ones that stay.
        if let Some(amendment) = plan.amendment {
            self.apply(now_ms, Event::Amend(Box::new(amendment)), out);
        }
        let failed = self.config.version.clone();
        self.switch(now_ms, old, plan.saved)?;
        let (level, version) = (LogLevel::Warn, &self.config.version);
        let line = format!(
            "version {failed} kept failing, and the match has returned to {version}: {}",
            plan.how
        );
        out.push(RoomEffect::trouble(TroubleKind::UpgradeFailed, &line));
        out.push(RoomEffect::Log { level, line });
        self.end_watch(now_ms, UpgradeState::Returned, Some(plan.how));
        self.retries = Retries::default();
        self.handle_results(now_ms, None, out);
        self.run_follow_ups(now_ms, out);
        Ok(())
    }

    /// Records that the match cannot be rolled back, and lets it continue under the new version.
    pub(crate) fn stay(&mut self, now_ms: u64, why: String, out: &mut Vec<RoomEffect>) {
        if self.upgrade_watch.has_failed() {
            let (level, version) = (LogLevel::Error, &self.config.version);
            let line = format!("version {version} keeps failing, and the match cannot return to the one before: {why}");
            out.push(RoomEffect::trouble(TroubleKind::UpgradeFailed, &line));
            out.push(RoomEffect::Log { level, line });
            self.end_watch(now_ms, UpgradeState::Stuck, Some(why));
        }
    }
}

fn progress_of<'a>(life: &'a Lifecycle, watch: &'a UpgradeWatch, seats_held_until_ms: Option<u64>) -> Progress<'a> {
    Progress {
        seats_held_until_ms,
        end: life.end(),
        upgrade: watch.last(),
    }
}
