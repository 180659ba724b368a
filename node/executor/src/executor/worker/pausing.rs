//! Pauses and resumes matches. A match is paused while it is frozen for a hand-over or an upgrade, or while the lease that it depends on
//! has lapsed. A paused match sends nothing and takes no event. Its effects are held, and performed when it continues.

use std::sync::Arc;

use rookery_protocol::peer::{Down, DownFrame};

use super::Worker;
use crate::executor::command::{Frozen, MailCommand, RoomCommand};
use crate::primary::OwnerInput;

impl Worker {
    /// Checks whether the lease holds. The clock is read only if a match on this thread depends on the lease.
    pub(super) fn check_fence(&mut self) {
        if self.leased > 0 {
            self.lease = self.fence.holds();
        }
    }

    /// Whether the match may neither send nor take events.
    pub(super) fn is_paused(&self, slot: usize) -> bool {
        let owned = self.rooms.get(slot).and_then(Option::as_ref);
        owned.is_some_and(|owned| owned.is_paused(|| self.lease))
    }

    pub(super) fn freeze(&mut self, slot: usize) -> Option<Frozen> {
        // Everything up to now is sent first: a frozen match sends nothing.
        self.flush();
        let owned = self.rooms.get(slot)?.as_ref()?;
        if self.is_paused(slot) || self.is_changing(slot) {
            return None;
        }
        let (epoch, version) = (owned.room.epoch(), Arc::clone(&owned.room.config().version));
        let room = self.finish_and_step(slot, |room, now_ms, out| room.hand_over(now_ms, out))??;
        let owned = self.rooms.get_mut(slot)?.as_mut()?;
        owned.frozen = Some(std::mem::take(&mut owned.deferred));
        Some(Frozen {
            epoch,
            backup: owned.backup().cloned(),
            version,
            room,
        })
    }

    pub(super) fn thaw(&mut self, slot: usize, epoch: u64) {
        let Some(Some(owned)) = self.rooms.get_mut(slot) else {
            return;
        };
        let Some(queued) = owned.frozen.take() else { return };
        if epoch != owned.room.epoch() {
            owned.room.set_epoch(epoch);
            owned.listing = None;
            if let Some(replicating) = &mut owned.replicating {
                replicating.primary.restart(&owned.room);
            }
        }
        self.touch(slot);
        // Mail that the match sent while it was frozen was dropped.
        self.deliver(slot, RoomCommand::Mail(MailCommand::Resend));
        queued.into_iter().for_each(|command| self.deliver(slot, command));
    }

    /// Tells the gateways of a match under the lapsed lease that it is paused. This reveals nothing of what happened in the match, and a
    /// gateway that knows a later owner ignores it.
    pub(super) fn notify_paused(&mut self, slot: usize, why: &'static str) {
        if let Some(Some(owned)) = self.rooms.get_mut(slot)
            && owned.room.is_open()
            && owned.is_lapsed(|| self.lease)
        {
            owned.paused_for = Some(why);
            self.send_pause_state(slot, Some(why));
        }
    }

    /// Sends an empty frame to all gateways of a match, with the reason for its pause, or none if it continues. The frame is not part of the
    /// stream's order: if the queue is full it is lost.
    pub(super) fn send_pause_state(&mut self, slot: usize, paused_for: Option<&str>) {
        let Some(owned) = self.rooms[slot].as_ref() else { return };
        let lane = self.place.lane(owned.room.id(), &self.threads);
        for (gateway, stream) in owned.room.gateways() {
            let frame = DownFrame {
                target: owned.room.id(),
                stream,
                epoch: owned.room.epoch(),
                prev: 0,
                last: 0,
                head: None,
                served: None,
                items: Vec::new(),
                waits: paused_for.map(str::to_owned),
                paces: Vec::new(),
            };
            self.callbacks.down(lane, gateway, Down::Frame(frame));
        }
        self.flush_due = true;
    }

    /// Resumes a match after the node's lease is restored: its held output is sent, and its wake-up is scheduled.
    pub(super) fn lease_restored(&mut self, slot: usize) {
        let Some(Some(owned)) = self.rooms.get_mut(slot) else {
            return;
        };
        // It may hold again only for matches with a backup.
        if !owned.room.config().leased || owned.is_lapsed(|| self.lease) {
            return;
        }
        let was_notified = owned.paused_for.take().is_some();
        self.touch(slot);
        self.ownership(slot, OwnerInput::Wake);
        if was_notified {
            self.send_pause_state(slot, None);
        }
    }
}
