//! Connects a room to its `write_log`: passes it every step's effects, and takes its writes.
//!
//! Pure, as the room is. None of this applies to a match of the durability `memory`.

#![deny(clippy::disallowed_methods)]

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rookery_protocol::PlayerId;
use rookery_protocol::trap::TrapKind;
use rookery_protocol::trouble::TroubleKind;
use rookery_runtime::matches::event::Event;
use rookery_runtime::matches::machine::{Applied, IncludeRing};
use rookery_runtime::wasm::Durability;

use super::write_log::{Places, Scene, WriteLog};
use super::{ImageNeed, LogWrite, Room, RoomEffect, SavedState};

/// A guest's `save` that takes longer than this is followed by a pause `TIME_PER_SAVE_TIME` times as long, unless something waits.
const SLOW_SAVE: Duration = Duration::from_millis(25);
const TIME_PER_SAVE_TIME: u64 = 10;

/// The health of a match's saves, as shown to operators.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SaveHealth {
    /// Why the database lacks the match's recent events. `None` if saving works.
    pub unsaved: Option<Arc<str>>,
    /// A description of something in the match that has been waiting for long, such as mail or a zone's write.
    pub waiting: Option<Arc<str>>,
}

/// Whether a write may change which zone holds a player. That waits for the backup, and so for the node's lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Writing {
    All,
    /// The lease is over for good, so nothing leaves the room any more. Its next owner writes the places again.
    OnlyEvents,
}

impl Room {
    /// Removes from a step's `effects` those that must wait for a database write, and adds earlier ones whose write is confirmed. Every
    /// step's effects pass through here.
    pub(crate) fn hold(&mut self, now_ms: u64, effects: &mut Vec<RoomEffect>) {
        self.note_company(now_ms);
        if self.mail.has_mail(self.game.part()) {
            self.waiting.watch(now_ms);
        }
        if self.give_up_zone(now_ms, effects) {
            return effects.retain(|effect| {
                matches!(
                    effect,
                    RoomEffect::GiveUp | RoomEffect::Log { .. } | RoomEffect::Trouble(_)
                )
            });
        }
        if let Some(write_log) = &mut self.write_log {
            write_log.hold(&mut self.game, self.zone.as_ref().map(|zone| &zone.places), effects);
            self.watch_leaves(now_ms);
        }
    }

    fn places(&self, writing: Writing) -> Option<&Places> {
        let zone = self.zone.as_ref().filter(|_| writing == Writing::All);
        zone.map(|zone| &zone.places)
    }

    /// The write log, if the room may write.
    fn open_log(&self) -> Option<&WriteLog> {
        let is_given_up = self.zone.as_ref().is_some_and(|zone| zone.is_given_up());
        self.write_log
            .as_deref()
            .filter(|_| self.life.is_open() && !is_given_up)
    }

    /// When the room has a write to make, or a late one to report.
    pub(super) fn saving_due_ms(&self) -> Option<u64> {
        let write_log = self.open_log()?;
        let due_ms = write_log.due_ms(&self.game, &self.config, self.places(Writing::All));
        due_ms.into_iter().chain(write_log.late_at_ms()).min()
    }

    fn log_with_due_write(&self, now_ms: u64, writing: Writing) -> Option<&WriteLog> {
        let write_log = self.open_log()?;
        (now_ms >= write_log.due_ms(&self.game, &self.config, self.places(writing))?).then_some(write_log)
    }

    /// Records whether the match's row names a backup.
    pub(crate) fn set_backup(&mut self, has_backup: bool) {
        if let Some(write_log) = &mut self.write_log {
            write_log.set_backup(has_backup);
        }
    }

    /// Takes the next database write, if one is due and needs no call of the guest. Its result goes to [`Room::written`]. `image_turn`
    /// returns how long an image must wait for what it needs.
    pub(crate) fn take_write(
        &mut self,
        now_ms: u64,
        writing: Writing,
        image_turn: &dyn Fn(ImageNeed) -> Duration,
    ) -> Option<Arc<LogWrite>> {
        if self.log_with_due_write(now_ms, writing)?.needs_state(&self.game) {
            return None;
        }
        self.cut_write(now_ms, writing, None, image_turn)
    }

    /// Makes the write that is due, if it is one of a guest whose memory cannot be captured. That is saved by its `save`.
    pub(super) fn write_state(&mut self, now_ms: u64, writing: Writing, out: &mut Vec<RoomEffect>) {
        let write_log = self.log_with_due_write(now_ms, writing);
        if !write_log.is_some_and(|write_log| write_log.needs_state(&self.game)) {
            return;
        }
        let cpu_before = self.counts.cpu;
        let state = self.call_save(now_ms, out).map(|state| self.saved_state(state));
        let took = self.counts.cpu - cpu_before;
        out.extend((self.cut_write(now_ms, writing, state, &|_| Duration::ZERO)).map(RoomEffect::WriteLog));
        if took > SLOW_SAVE {
            self.postpone_save(now_ms + took.as_millis() as u64 * TIME_PER_SAVE_TIME);
        }
    }

    fn cut_write(
        &mut self,
        now_ms: u64,
        writing: Writing,
        state: Option<SavedState>,
        image_turn: &dyn Fn(ImageNeed) -> Duration,
    ) -> Option<Arc<LogWrite>> {
        if self.zone.is_some() {
            self.waiting.watch(now_ms);
        }
        let scene = Scene {
            config: &self.config,
            end: self.life.end(),
            seats_held_until_ms: self.lasting_hold_ms(),
            places: (self.zone.as_mut().filter(|_| writing == Writing::All)).map(|zone| &mut zone.places),
        };
        (self.write_log.as_mut()?).take_write(now_ms, &mut self.game, scene, state, image_turn)
    }

    /// Handles the database's answer to a write. `lost` has the players that a zone failed to claim; `None` if the write failed.
    pub(crate) fn written(&mut self, now_ms: u64, lost: Option<&[PlayerId]>) {
        if let Some(write_log) = &mut self.write_log {
            write_log.written(now_ms, self.zone.as_mut().map(|zone| &mut zone.places), lost);
        }
    }

    /// Puts off the next periodic save until at least `at_ms`.
    pub(super) fn postpone_save(&mut self, at_ms: u64) {
        if let Some(write_log) = &mut self.write_log {
            write_log.rest_until(at_ms);
        }
    }

    /// Makes the next save begin at once.
    pub(super) fn hurry_save(&mut self) {
        if let Some(write_log) = &mut self.write_log {
            write_log.hurry();
        }
    }

    /// Saves the match before its node stops, if it has changed since the last save.
    pub(crate) fn save_last(&mut self, now_ms: u64, writing: Writing, out: &mut Vec<RoomEffect>) {
        self.hurry_save();
        self.write_state(now_ms, writing, out);
        out.extend(
            self.take_write(now_ms, writing, &|_| Duration::ZERO)
                .map(RoomEffect::WriteLog),
        );
    }

    /// Replaces the match's journal by an image before its node stops, so that a later release has no event to replay.
    pub(crate) fn save_last_image(&mut self, now_ms: u64, writing: Writing, out: &mut Vec<RoomEffect>) {
        if let Some(write_log) = self.write_log.as_mut().filter(|_| self.life.is_running()) {
            write_log.replace_records(&mut self.game);
            self.save_last(now_ms, writing, out);
        }
    }

    /// Saves the state in which a zone or a `stored` match has ended, for its record. If the match logic fails here, the match has ended
    /// all the same.
    pub(super) fn save_final(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let is_stored = self.zone.is_some() || self.game.part().start().durability == Durability::Stored;
        if self.write_log.is_none() || !is_stored {
            return;
        }
        // The caller still needs the results of the event that ended the match, so this event gets its own.
        let mut applied = Applied::default();
        self.game.apply(now_ms, Event::Save, &mut applied);
        if let Some(failure) = &applied.failure {
            let example = format!("the last `save` failed: {}{}", failure.message, failure.frames());
            out.push(RoomEffect::trouble(TroubleKind::SaveFailed, example));
        }
        if let Some(state) = applied.saved {
            out.push(RoomEffect::FinalState(Box::new(self.saved_state(state))));
        }
    }

    /// Calls the guest's `save`. Returns `None` if that fails.
    pub(super) fn call_save(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> Option<Bytes> {
        let cut_cost = self.counts.cut_cost;
        self.apply(now_ms, Event::Save, out);
        // A trap is how `save` refuses, and must not send an honest match to the slow thread.
        if (self.applied.failure.as_ref()).is_some_and(|failure| failure.kind == TrapKind::Trap) {
            self.counts.cut_cost = cut_cost;
        }
        self.applied.saved.take()
    }

    fn saved_state(&mut self, state: Bytes) -> SavedState {
        SavedState {
            incarnation: self.game.part().start().incarnation,
            event: self.game.part().event_no(),
            saved_by: Arc::clone(&self.config.version),
            state,
            part: (self.game).encode_part_with_hold(IncludeRing::No, self.lasting_hold_ms()),
        }
    }

    /// Saves the match anew because the database has lost writes, even if nothing has happened in it.
    pub(crate) fn doubt_saves(&mut self) {
        if let Some(write_log) = &mut self.write_log {
            write_log.doubt(&mut self.game);
        }
        self.renew_places(true);
    }

    /// Makes sure that the match's journal keeps no event of this player, once they have no seat.
    pub(crate) fn erase(&mut self, player: PlayerId) {
        if let Some(write_log) = &mut self.write_log {
            write_log.erase(player);
        }
    }

    /// Whether the match is saved, and the database has not confirmed its latest event.
    pub(crate) fn has_unsaved_events(&self) -> bool {
        self.open_log()
            .is_some_and(|write_log| write_log.lacks_events(&self.game))
    }

    /// Whether any outputs are held back for a database write.
    pub(crate) fn is_holding(&self) -> bool {
        self.write_log.as_deref().is_some_and(WriteLog::is_holding)
    }

    pub(crate) fn save_health(&self) -> SaveHealth {
        SaveHealth {
            unsaved: self.write_log.as_deref().and_then(WriteLog::unsaved).map(Arc::from),
            waiting: self.waiting.why(),
        }
    }

    /// Whether [`Room::save_health`] has changed since the last call.
    pub(crate) fn take_save_health_changed(&mut self) -> bool {
        self.write_log
            .as_deref_mut()
            .is_some_and(WriteLog::take_unsaved_changed)
            | self.waiting.take_changed()
    }
}
