//! Tracks a match's outstanding writes: its effects, and after them its final state and its end.
//!
//! Invariants: effects are submitted in order, and an unanswered one is resubmitted if the match gets a new epoch. An HTTP request is
//! submitted only once: it does not go to the database, so a change of backup neither waits for it nor repeats it. The end is submitted
//! only when every effect is answered, so a match whose row says `ended` has none outstanding. Until the row says so, the room and the
//! backup's replica both stay. If this node dies, the next owner repeats the effects and then writes the end. Commits that were not
//! submitted before the match was over are written in the same transaction as its end.

mod handing_on;

use std::collections::{BTreeMap, BTreeSet};

use rookery_runtime::matches::effect::{Effect, EffectId};

use crate::executor::callbacks::{Callbacks, EffectOf};
use crate::room::{MatchEnd, Room, SavedState, is_commit, is_http};

/// One room's outstanding writes: its effects, its final state and its end.
#[derive(Debug, Default)]
pub(super) struct Writes {
    /// Effects not submitted yet, because the match is paused or a compare-and-swap on its row is pending.
    held: Vec<(EffectId, Effect)>,
    /// Effects that were submitted and are not answered yet.
    performing: BTreeSet<EffectId>,
    /// The epoch under which the effects in `performing` were submitted. `None` if the database has refused that epoch.
    epoch: Option<u64>,
    /// HTTP requests that were submitted and are not answered yet, each with its epoch.
    calling: BTreeMap<EffectId, u64>,
    /// The progress of writing the match's final state and end. `None` until the match is over.
    ending: Option<Box<Ending>>,
}

#[derive(Debug, Default)]
struct Ending {
    save: Option<Box<SavedState>>,
    /// The match's end, kept from when the room reports it until it is submitted to the database.
    end: Option<MatchEnd>,
    commits: BTreeMap<EffectId, EffectOf>,
    is_written: bool,
}

impl Writes {
    pub(super) fn push(&mut self, id: EffectId, effect: Effect) {
        self.held.push((id, effect));
    }

    /// Whether any effects were submitted to the database and still await its answer.
    pub(super) fn is_performing(&self) -> bool {
        !self.performing.is_empty() && self.epoch.is_some()
    }

    pub(super) fn has_effects(&self) -> bool {
        !self.performing.is_empty() || !self.calling.is_empty() || !self.held.is_empty()
    }

    /// Records the answer to an effect that was submitted under `epoch`. Returns whether the match is waiting for this answer.
    fn answered(&mut self, epoch: u64, id: EffectId) -> bool {
        if self.calling.get(&id) == Some(&epoch) {
            return self.calling.remove(&id).is_some();
        }
        self.epoch == Some(epoch) && self.performing.remove(&id)
    }

    pub(super) fn is_end_written(&self) -> bool {
        self.ending.as_ref().is_some_and(|ending| ending.is_written)
    }

    /// Keeps an ended match's final state, which is submitted with its end.
    pub(super) fn save_last(&mut self, save: Box<SavedState>) {
        self.ending.get_or_insert_default().save = Some(save);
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
