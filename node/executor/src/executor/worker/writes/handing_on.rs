//! The worker's side of its rooms' database writes: it submits them, and handles the database's answers.

use rookery_protocol::client::LastCommits;
use rookery_protocol::{MatchId, PlayerId};
use rookery_runtime::matches::effect::EffectId;

use crate::executor::worker::Worker;
use crate::room::RoomEffect;

impl Worker {
    /// Submits a room's effects that are cleared for sending. Once no effect is outstanding, submits the match's end, if it is over.
    pub(in crate::executor::worker) fn write(&mut self, slot: usize) {
        let Some(Some(owned)) = self.rooms.get_mut(slot) else {
            return;
        };
        if !owned.writes.held.is_empty() || owned.writes.has_to_repeat(&owned.room) {
            let is_swapping = owned.primary().is_some_and(|primary| primary.machine().is_swapping());
            if !is_swapping && !owned.is_paused(|| self.fence.holds()) {
                owned.writes.perform(&owned.room, &*self.callbacks);
            }
        }
        if !owned.writes.has_effects()
            && let Some(ending) = &mut owned.writes.ending
            && owned.frozen.is_none()
            && let Some(match_end) = ending.end.take()
        {
            let (match_id, epoch) = (owned.room.id(), owned.room.epoch());
            let commits = std::mem::take(&mut ending.commits).into_values().collect();
            let save = ending.save.take().map(|saved| saved.into_save(match_id, epoch));
            self.callbacks.match_over(match_id, epoch, match_end, save, commits);
        }
    }

    /// Starts a match's next database write if one is due. One write covers all events of a worker's loop iteration.
    pub(in crate::executor::worker) fn write_log(&mut self, slot: usize) {
        // The row of a frozen match may not name the version that it runs yet.
        let Some(owned) = self.rooms[slot]
            .as_mut()
            .filter(|owned| owned.is_saved() && owned.frozen.is_none())
        else {
            return;
        };
        let (now_ms, writing) = (
            owned.match_ms(self.clock.as_micros() as u64),
            owned.writing(&self.fence),
        );
        owned.room.set_backup(owned.backup().is_some());
        if let Some(write) = (owned.room).take_write(now_ms, writing, &|need| self.callbacks.image_turn(need)) {
            let mut effects = vec![RoomEffect::WriteLog(write)];
            owned.hold(now_ms, &mut effects);
            self.perform(slot, &mut effects);
        }
    }

    /// Handles the database's answer to a match's write under `epoch`, and sends the output that was waiting for it.
    pub(in crate::executor::worker) fn log_written(&mut self, slot: usize, epoch: u64, lost: Option<&[PlayerId]>) {
        let Some(owned) = self.rooms[slot].as_mut().filter(|owned| owned.first_epoch <= epoch) else {
            return;
        };
        let (now_ms, mut effects) = (owned.match_ms(self.clock.as_micros() as u64), Vec::new());
        owned.room.written(now_ms, lost);
        owned.hold(now_ms, &mut effects);
        self.perform(slot, &mut effects);
        self.touch(slot);
    }

    /// Records that an effect was performed, even if the room cannot take the answer yet: a swap of the match's row, or its end, may be
    /// waiting for that. Returns false if the answer is stale, because the effect was resubmitted under a later epoch.
    pub(in crate::executor::worker) fn performed(&mut self, match_id: MatchId, epoch: u64, id: EffectId) -> bool {
        let Some(slot) = self.slot(match_id) else { return false };
        self.touch(slot);
        let writes = self.rooms[slot].as_mut().map(|owned| &mut owned.writes);
        writes.is_some_and(|writes| writes.answered(epoch, id))
    }

    /// Handles the database's refusal of effects written under `epoch`. Drops the match, unless it is frozen or has a new epoch: then the
    /// effects are resubmitted later.
    pub(in crate::executor::worker) fn fenced(&mut self, slot: usize, epoch: u64) {
        let Some(owned) = &mut self.rooms[slot] else { return };
        if owned.writes.epoch != Some(epoch) {
            return;
        }
        // The task that has frozen a match may have changed its row, and goes on to thaw or drop it.
        if owned.frozen.is_some() || owned.room.epoch() != epoch {
            owned.writes.epoch = None;
            return self.touch(slot);
        }
        tracing::info!(target = %owned.room.id(), epoch, "a match is dropped: its row has changed, so its effects are refused");
        self.drop_room(slot);
    }

    /// Handles the database's answer to the write of a match's end under `epoch`.
    pub(in crate::executor::worker) fn end_written(&mut self, slot: usize, epoch: u64, commits: Option<LastCommits>) {
        if let Some(owned) = self.rooms[slot].as_mut().filter(|owned| owned.room.epoch() == epoch)
            && let Some(ending) = &mut owned.writes.ending
        {
            ending.is_written = true;
            let match_id = owned.room.id();
            self.threads.home_of(match_id).ending().remove(&match_id);
            // Returning players wait for the row, so their time counts from now, however long the store was away.
            let now_ms = self.clock.as_millis() as u64;
            let is_kept = self.threads.last_views.lock().renew(now_ms, match_id);
            if !is_kept && let Some(ended) = owned.room.for_returning_players() {
                self.threads.last_views.lock().keep(now_ms, match_id, ended);
            }
            self.step_room(slot, |room, _, _| room.confirm_end(commits));
            self.touch(slot);
        }
    }
}
