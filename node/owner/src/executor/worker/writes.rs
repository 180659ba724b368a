//! What a match still has to write: its effects, and after them its last state and its end.
//!
//! Invariants: effects are handed on in their order, and each one again if the match gets another epoch before it is answered. The
//! end is handed on only when every effect is answered, so a row that says `ended` has none outstanding. Until the row says so the
//! room stays, and so does the backup's copy: if this node dies, the next owner repeats the effects and then writes the end.

use std::collections::BTreeSet;

use rookery_protocol::MatchId;
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_store::Save;

use super::Worker;
use crate::executor::callbacks::{Callbacks, EffectOf};
use crate::room::{MatchEnd, Room};

/// The writes of one room.
#[derive(Debug, Default)]
pub(super) struct Writes {
    /// Effects that were not handed on yet, because the match is paused or its row is being swapped.
    held: Vec<(EffectId, Effect)>,
    /// Effects that were handed on, and have no answer yet.
    performing: BTreeSet<EffectId>,
    /// The epoch under which they were handed on; none if the store has refused it.
    epoch: Option<u64>,
    /// Only of a match that is over.
    ending: Option<Box<Ending>>,
}

#[derive(Debug, Default)]
struct Ending {
    /// The last state, until it is known to be in the store.
    save: Option<Save>,
    is_saving: bool,
    /// The end, from when the room reports it until it is handed on.
    end: Option<MatchEnd>,
    is_written: bool,
}

impl Writes {
    pub(super) fn push(&mut self, id: EffectId, effect: Effect) {
        self.held.push((id, effect));
    }

    /// Whether effects are on their way to the store.
    pub(super) fn is_performing(&self) -> bool {
        !self.performing.is_empty() && self.epoch.is_some()
    }

    pub(super) fn has_effects(&self) -> bool {
        !self.performing.is_empty() || !self.held.is_empty()
    }

    pub(super) fn is_end_written(&self) -> bool {
        self.ending.as_ref().is_some_and(|ending| ending.is_written)
    }

    /// The save of a match that is over has begun. No later one would make up for it, so it is kept.
    pub(super) fn save_last(&mut self, save: Save) {
        let ending = self.ending.get_or_insert_default();
        (ending.save, ending.is_saving) = (Some(save), true);
    }

    pub(super) fn saved(&mut self, written: bool) {
        if let Some(ending) = &mut self.ending {
            ending.is_saving = false;
            ending.save.take_if(|_| written);
        }
    }

    pub(super) fn end(&mut self, match_end: MatchEnd) {
        self.ending.get_or_insert_default().end = Some(match_end);
    }

    fn has_to_repeat(&self, room: &Room) -> bool {
        !self.performing.is_empty() && self.epoch != Some(room.epoch())
    }

    fn perform(&mut self, room: &Room, callbacks: &dyn Callbacks) {
        let mut repeated = Vec::new();
        if self.has_to_repeat(room) {
            let outbox = room.game().part().outbox();
            let unanswered = std::mem::take(&mut self.performing).into_iter();
            repeated.extend(unanswered.filter_map(|id| Some((id, outbox.get(&id)?.clone()))));
        }
        self.epoch = Some(room.epoch());
        for (id, effect) in repeated.into_iter().chain(std::mem::take(&mut self.held)) {
            self.performing.insert(id);
            callbacks.perform(EffectOf {
                match_id: room.id(),
                epoch: room.epoch(),
                module: room.module().into(),
                id,
                effect,
            });
        }
    }
}

impl Worker {
    /// Hands on the effects of a room that may leave, or its end if none is left.
    pub(super) fn write(&mut self, slot: usize) {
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
            && !ending.is_saving
            && owned.frozen.is_none()
            && let Some(match_end) = ending.end.take()
        {
            let (match_id, epoch) = (owned.room.id(), owned.room.epoch());
            self.callbacks
                .match_over(match_id, epoch, match_end, ending.save.take());
        }
    }

    /// An effect was performed. A swap or the match's end may wait for that, also while the room does not take the answer.
    /// False if the answer is stale: the effect was handed on again under a later epoch, and gets its answer there.
    pub(super) fn performed(&mut self, match_id: MatchId, epoch: u64, id: EffectId) -> bool {
        let Some(slot) = self.slot(match_id) else { return false };
        self.touch(slot);
        let writes = self.rooms[slot].as_mut().map(|owned| &mut owned.writes);
        writes.is_some_and(|writes| writes.epoch == Some(epoch) && writes.performing.remove(&id))
    }

    /// The store has refused the effects of this epoch.
    pub(super) fn fenced(&mut self, slot: usize, epoch: u64) {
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

    /// The store has answered the end of a match under this epoch.
    pub(super) fn end_written(&mut self, slot: usize, epoch: u64) {
        if let Some(owned) = self.rooms[slot].as_mut().filter(|owned| owned.room.epoch() == epoch)
            && let Some(ending) = &mut owned.writes.ending
        {
            ending.is_written = true;
            let match_id = owned.room.id();
            self.threads.home_of(match_id).ending().remove(&match_id);
            self.touch(slot);
        }
    }
}

#[cfg(test)]
mod tests;
