//! The worker's side of changing a match's module version: saving its state for a trial run, upgrading, and rolling back.

use std::collections::VecDeque;

use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::matches::effect::Effect;
use rookery_runtime::wasm::Module;

use super::Worker;
use crate::executor::command::{RoomCommand, Switch};
use crate::rollback::Rollback;
use crate::trial::{Portable, stays};

impl Worker {
    pub(super) fn save_for(&mut self, slot: usize, module: &Module) -> Result<Portable, Refusal> {
        if self.stands_still(slot) {
            return Err(cannot_upgrade());
        }
        let saved = self.finish_and_step(slot, |room, now_ms, out| room.save_for(now_ms, module, out));
        saved.ok_or_else(cannot_upgrade)?.map_err(stays)
    }

    pub(super) fn rollback(&mut self, slot: usize) -> Option<Box<Rollback>> {
        if self.stands_still(slot) {
            return None;
        }
        // The rollback waits for the answers that the match awaits, while all else waits for the rollback.
        if let Some(owned) = self.rooms[slot]
            .as_mut()
            .filter(|owned| owned.room.awaits_rollback() && !owned.is_blocked())
        {
            let is_answer = |command: &RoomCommand| matches!(command, RoomCommand::Answer { .. });
            let (answers, others): (VecDeque<_>, _) =
                std::mem::take(&mut owned.deferred).into_iter().partition(is_answer);
            owned.deferred = others;
            answers.into_iter().for_each(|answer| self.apply(slot, answer));
        }
        let rollback = self.finish_and_step(slot, |room, now_ms, out| room.rollback(now_ms, out));
        rollback.flatten().map(Box::new)
    }

    /// Whether the match may have no further event here for now: it is paused, or its next owner is taking it over.
    fn stands_still(&self, slot: usize) -> bool {
        let primary = self.rooms[slot].as_ref().and_then(|owned| owned.primary());
        self.is_paused(slot) || primary.is_some_and(|primary| primary.is_moving())
    }

    /// Switches a match to another version of its module. The match is frozen first, so that the new version's effects are held back.
    pub(super) fn upgrade(&mut self, slot: usize, module: &Module, how: Switch) -> Result<(u64, Digest), Refusal> {
        self.flush();
        let is_paused = self.is_paused(slot) || self.is_changing(slot);
        let Some(Some(owned)) = self.rooms.get_mut(slot).filter(|_| !is_paused) else {
            return Err(cannot_upgrade());
        };
        if matches!(&how, Switch::Back(plan) if !owned.room.fits(plan)) {
            return Err(cannot_upgrade());
        }
        let mut outbox = owned.room.game().part().outbox().values();
        if !matches!(how, Switch::Back(_)) && (outbox.any(Effect::is_awaited) || owned.room.is_starting()) {
            let message = "the match awaits the answer to a request, which another version could not take";
            return Err(Refusal::new(ErrorCode::Unavailable, message).with("awaits", true));
        }
        let (epoch, before) = (owned.room.epoch(), owned.room.game().module().digest());
        owned.frozen = Some(std::mem::take(&mut owned.deferred));
        owned.listing = None;
        let is_recorded = self.callbacks.is_recorded(module, owned.room.id());
        let upgraded = self.finish_and_step(slot, |room, now_ms, out| match how {
            Switch::Watched => room.upgrade(now_ms, module, out),
            Switch::Forced => room.upgrade(now_ms, module, out).map(|()| room.keep_version(now_ms)),
            Switch::Back(plan) => room.roll_back(now_ms, module, *plan, out),
        });
        if let Some(Err(reason)) = upgraded {
            self.thaw(slot, epoch);
            return Err(stays(reason));
        }
        if is_recorded && let Some(owned) = &mut self.rooms[slot] {
            owned.room.begin_recording();
            owned.hand_out_piece(&*self.callbacks);
        }
        Ok((epoch, before))
    }
}

pub(super) fn cannot_upgrade() -> Refusal {
    let message = "the match is not here, or being moved or upgraded, or its lease has lapsed";
    Refusal::new(ErrorCode::Unavailable, message)
}
