//! The worker's side of replicating matches to another node. A [`Primary`] decides when their frames and effects may be sent.

use std::time::Duration;

use rookery_ownership::row::FIRST_EPOCH;
use rookery_protocol::NodeLife;
use rookery_protocol::peer::{Down, MoveCause};
use tokio::sync::oneshot;

use super::Worker;
use super::owned::Owned;
use super::replica_state::Replicating;
use crate::executor::command::{Command, ControlCommand};
use crate::fence::Holds;
use crate::primary::{OwnerInput, Pass, Primary};
use crate::room::BackupRule;

/// Replication timeouts are rounded up to a multiple of this many microseconds. Few need action, so one thread wake-up serves many.
const GRID_US: u64 = 50_000;

/// A room's next wake-up time, including its replication timeouts. `room_us` is when it would wake without replication.
pub(super) fn wake_us(owned: &Owned, now_us: u64, room_us: Option<u64>) -> Option<u64> {
    let Some(primary) = owned.primary() else { return room_us };
    let due_us = primary.next_wake_ms(owned.match_ms(now_us));
    let due_us = due_us.map(|due_ms| owned.thread_us(due_ms).max(now_us + 1).next_multiple_of(GRID_US));
    // A room that is over would be due all the time once it could be dropped, which it cannot before its end is cleared.
    let is_waiting = owned.room.is_done(owned.match_ms(now_us)) && owned.deferred.is_empty();
    // An earlier wake-up stays. Otherwise each batch and each acknowledgement would add one to the heap.
    [room_us.filter(|_| !is_waiting), due_us, owned.wake_us]
        .into_iter()
        .flatten()
        .min()
}

impl Worker {
    /// Continues replicating to the backup that came with a match (its previous owner), if any. Called just before the match opens.
    pub(super) fn keep_replicating(&mut self, slot: usize) {
        let Some(owned) = &mut self.rooms[slot] else { return };
        if let Some(backup) = owned.first_backup.take()
            && owned.room.match_end().is_none()
        {
            owned.replicating = Some(Replicating::new(&mut owned.room, Some(*backup)));
        }
    }

    /// Starts looking for a backup for a match that has just opened, if it should have one.
    pub(super) fn begin_replicating(&mut self, slot: usize) {
        let Some(owned) = &mut self.rooms[slot] else { return };
        let is_wanted = owned.room.config().backups == BackupRule::Wanted && owned.room.match_end().is_none();
        if !is_wanted || owned.awaits_upgrade || owned.replicating.is_some() {
            return;
        }
        let mut replicating = Replicating::new(&mut owned.room, None);
        // The players of a match that was taken over have waited already.
        let part = owned.room.game().part();
        let has_only_started = part.event_no() <= 1 && part.start().incarnation == 0;
        if owned.room.epoch() == FIRST_EPOCH || has_only_started {
            replicating
                .primary
                .await_first_backup(owned.match_ms(self.clock.as_micros() as u64));
        }
        owned.replicating = Some(replicating);
    }

    fn replicating(&mut self, slot: usize) -> Option<&mut Replicating> {
        self.rooms[slot].as_mut()?.replicating.as_deref_mut()
    }

    pub(super) fn await_backup(&mut self, slot: usize, reply: oneshot::Sender<()>) {
        if let Some(replicating) = self.replicating(slot) {
            replicating.creators.push(reply);
            self.touch(slot);
        }
    }

    /// Queues an input for the ownership state machine of a replicated match. It is processed at the end of the loop iteration.
    pub(super) fn ownership(&mut self, slot: usize, input: OwnerInput) {
        if let Some(replicating) = self.replicating(slot) {
            replicating.primary.input(input);
            self.touch(slot);
        }
    }

    pub(super) fn begin_move(&mut self, slot: usize, to: NodeLife, cause: MoveCause, reply: oneshot::Sender<Duration>) {
        let Some(owned) = &mut self.rooms[slot] else { return };
        let is_moving = owned.suspended_ms.is_some() || owned.primary().is_some_and(Primary::is_moving);
        if is_moving || !owned.room.is_open() || owned.room.match_end().is_some() || owned.is_paused(|| self.lease) {
            return;
        }
        let now_ms = owned.match_ms(self.clock.as_micros() as u64);
        let replicating = owned
            .replicating
            .get_or_insert_with(|| Replicating::new(&mut owned.room, None));
        replicating.primary.begin_move(now_ms, &mut owned.room, to, cause);
        replicating.mover = Some(reply);
        self.touch(slot);
    }

    /// Whether the match is getting another owner or backup, or is being parked.
    pub(super) fn is_changing(&self, slot: usize) -> bool {
        let Some(owned) = &self.rooms[slot] else { return false };
        owned.suspended_ms.is_some()
            || owned
                .primary()
                .is_some_and(|primary| primary.is_moving() || primary.machine().is_swapping())
    }

    /// Defers an upgrade or freeze command while a compare-and-swap on the match's row is pending. Otherwise returns the command.
    pub(super) fn unless_swapping(&mut self, slot: Option<usize>, command: ControlCommand) -> Option<ControlCommand> {
        if let (Some(slot), ControlCommand::Upgrade { .. } | ControlCommand::Freeze { .. }) = (slot, &command) {
            // An answer that came in this pass may begin one.
            self.flush();
            if let Some(replicating) = self.replicating(slot)
                && replicating.primary.machine().is_swapping()
                && replicating.after_swap.is_none()
            {
                replicating.after_swap = Some(command);
                return None;
            }
        }
        Some(command)
    }

    /// Sends a replicated room's changes to its backup, and sends the output whose events the backup has acknowledged. May remove the room.
    pub(super) fn flush_replicated(&mut self, slot: usize) {
        let Some(Some(owned)) = self.rooms.get_mut(slot) else {
            return;
        };
        let Some(mut replicating) = owned.replicating.take() else {
            return;
        };
        let lease = if owned.room.config().leased {
            self.lease
        } else {
            Holds::ForAll
        };
        let pass = Pass {
            moment: lease.at(owned.match_ms(self.clock.as_micros() as u64)),
            is_writing: owned.writes.is_performing(),
            is_frozen: owned.frozen.is_some(),
        };
        let (room, primary, callbacks) = (&mut owned.room, &mut replicating.primary, &*self.callbacks);
        let (match_id, listed) = (room.id(), (room.epoch(), primary.machine().is_degraded()));
        primary.replicate(pass, room, callbacks.replication());
        if primary.is_stopped() {
            owned.replicating = Some(replicating);
            return self.drop_room(slot);
        }
        if listed != (room.epoch(), primary.machine().is_degraded()) {
            owned.listing = None;
        }
        let (lane, mut effects) = (self.place.lane(match_id, &self.threads), Vec::new());
        primary.send_cleared(
            pass,
            room,
            |gateway, frame| callbacks.down(lane, gateway, Down::Frame(frame)),
            &mut effects,
        );
        let is_over = room.is_end_reported() && primary.is_settled();
        if let Some(command) = replicating.after_swap.take_if(|_| !primary.machine().is_swapping()) {
            self.threads
                .home_of(match_id)
                .push_always(Command::Control(match_id, command));
        }
        let news = replicating.report(pass, callbacks).then(|| replicating.waits_for());
        owned.replicating = Some(replicating);
        if let Some(why) = news {
            self.send_pause_state(slot, why);
        }
        self.perform(slot, &mut effects);
        if is_over {
            self.end_replicating(slot);
        }
    }

    /// Stops replicating an ended match. Its end is being written to its database row, and the backup drops its replica on reading that.
    fn end_replicating(&mut self, slot: usize) {
        let Some(owned) = &mut self.rooms[slot] else { return };
        if let Some(replicating) = owned.replicating.take() {
            self.callbacks.lag_changed(-(replicating.lag as i64));
            owned.room.end_copying();
        }
    }
}
