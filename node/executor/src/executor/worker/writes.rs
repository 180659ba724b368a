//! What a match still has to write: its effects, and after them its last state and its end.
//!
//! Invariants: effects are handed on in their order, and each one again if the match gets another epoch before it is answered.
//! An HTTP request is handed on once: it does not go to the store, so a new backup neither waits for it nor has it repeated. The
//! end is handed on only when every effect is answered, so a row that says `ended` has none outstanding. Until the row says so the
//! room stays, and so does the backup's copy: if this node dies, the next owner repeats the effects and then writes the end. Commits that were
//! not handed on before the match was over go with its end, into the same transaction.

mod handing_on;

use std::collections::{BTreeMap, BTreeSet};

use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_store::Save;

use crate::executor::callbacks::{Callbacks, EffectOf};
use crate::room::{MatchEnd, Room, is_commit, is_http};

/// The writes of one room.
#[derive(Debug, Default)]
pub(super) struct Writes {
    /// Effects that were not handed on yet, because the match is paused or its row is being swapped.
    held: Vec<(EffectId, Effect)>,
    /// Effects that were handed on, and have no answer yet.
    performing: BTreeSet<EffectId>,
    /// The epoch under which they were handed on; none if the store has refused it.
    epoch: Option<u64>,
    /// HTTP requests that were handed on and have no answer yet, each with its epoch.
    calling: BTreeMap<EffectId, u64>,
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
    commits: BTreeMap<EffectId, EffectOf>,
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
        !self.performing.is_empty() || !self.calling.is_empty() || !self.held.is_empty()
    }

    /// Notes the answer to an effect that was handed on under this epoch. Returns whether it is the one that the match waits for.
    fn answered(&mut self, epoch: u64, id: EffectId) -> bool {
        if self.calling.get(&id) == Some(&epoch) {
            return self.calling.remove(&id).is_some();
        }
        self.epoch == Some(epoch) && self.performing.remove(&id)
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
            let is_last = !room.game().is_running() && is_commit(&effect);
            let wanted = EffectOf {
                match_id: room.id(),
                epoch: room.epoch(),
                module: room.module().into(),
                is_private: room.is_private(),
                is_recorded: room.game().is_recorded_whole(),
                id,
                effect,
            };
            if is_last {
                self.ending.get_or_insert_default().commits.insert(id, wanted);
            } else if is_http(&wanted.effect) {
                self.calling.insert(id, wanted.epoch);
                callbacks.perform(wanted);
            } else {
                self.performing.insert(id);
                callbacks.perform(wanted);
            }
        }
    }
}

#[cfg(test)]
mod tests;
