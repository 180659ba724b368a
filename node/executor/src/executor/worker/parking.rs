//! The worker's side of parking matches and putting them to sleep. A suspended match takes no input, answer or mail, and its clock is
//! stopped. The output of its earlier events is still sent, and its replication continues.
//!
//! A match that falls asleep is frozen instead, because it continues here if the database does not accept it.
//!
//! Invariant: a snapshot of a suspended match, whenever it is taken, includes every event whose output this node ever sends.

use std::sync::Arc;

use rookery_protocol::MatchId;
use rookery_protocol::peer::UpBody;

use super::Worker;
use crate::executor::command::{FrozenSleeper, ParkingCommand, RoomCommand, SuspendedMatch, SuspendedRoom};
use crate::primary::Primary;
use crate::room::{Awake, Bedtime, PARKED_TOO_LONG};

/// The pause reason that players get while their match is suspended for parking.
const WAITS_FOR: &str = "parked";

impl Worker {
    /// Makes a match keep the seats of absent players. Skips a match that can be neither snapshotted nor saved: that one is left to finish.
    pub(super) fn hold_seats(&mut self, slot: usize) {
        self.step_room(slot, |room, now_ms, _| {
            if room.game().history().is_some() || room.config().save_every_ms.is_some() {
                room.hold_seats(now_ms);
            }
        });
    }

    /// Suspends a match because the node is stopping. Returns its id and its number of human players if it must be parked. That includes a
    /// match that is over but whose end still waits for its last mail.
    pub(super) fn suspend(&mut self, slot: usize) -> Option<(MatchId, u32)> {
        let owned = self.rooms[slot].as_ref().filter(|owned| owned.room.is_open())?;
        if owned.suspended_ms.is_none() && owned.room.match_end().is_none() {
            let now_ms = self.finish_and_step(slot, |_, now_ms, _| now_ms);
            let owned = self.rooms[slot].as_mut()?;
            (owned.suspended_ms, owned.paused_for) = (now_ms, Some(WAITS_FOR));
            self.send_pause_state(slot, Some(WAITS_FOR));
        }
        let room = &self.rooms[slot].as_ref()?.room;
        (!room.is_end_reported()).then(|| (room.id(), room.game().part().human_count() as u32))
    }

    pub(super) fn parking(&mut self, slot: usize, command: ParkingCommand) {
        let Some(owned) = self.rooms[slot].as_ref() else { return };
        match command {
            ParkingCommand::Asleep { epoch } if owned.room.epoch() == epoch => {
                // Nobody is to look for these seats on other nodes.
                self.threads.seats.lock().set(owned.room.id(), Vec::new());
                // A room forgets its effects only after some seconds, and a sleeper may never be awake for so long.
                let before = owned.room.first_effect_after_sleep();
                self.callbacks.forget_effects(owned.room.id(), before);
                self.drop_room(slot);
            }
            ParkingCommand::Asleep { .. } => {}
            ParkingCommand::Proceed => {
                self.await_upgrade(slot, false);
                self.step_room(slot, |room, now_ms, _| room.proceed(now_ms));
                self.begin_replicating(slot);
            }
            // The task that has frozen a match is changing its row.
            _ if owned.frozen.is_some() => {}
            ParkingCommand::Sleep { reply, .. } if reply.is_closed() => {}
            ParkingCommand::Sleep { bedtime, reply } => {
                if let Err(Ok(unheard)) = reply.send(self.fall_asleep(slot, bedtime)) {
                    self.thaw(slot, unheard.epoch);
                }
            }
            ParkingCommand::Wake { upgrade_within, rules } => {
                self.await_upgrade(slot, !upgrade_within.is_zero());
                self.finish_and_step(slot, |room, now_ms, out| {
                    room.wake_up(now_ms, upgrade_within, out);
                    if let Some(rules) = rules.filter(|rules| room.differs_from(*rules)) {
                        room.follow_world(rules);
                    }
                });
                self.begin_replicating(slot);
            }
            ParkingCommand::Take { .. } if owned.room.is_end_reported() || !owned.room.is_open() => {}
            ParkingCommand::Take { reply } => drop(reply.send(self.take_suspended(slot))),
            // Its next owner may be running it already.
            ParkingCommand::End { .. } if owned.primary().and_then(Primary::yielded_ms).is_some() => {}
            ParkingCommand::End { reason } => {
                self.step_room(slot, |room, now_ms, out| room.end_by_stop(now_ms, reason, out));
            }
            ParkingCommand::Open { inputs, is_expired } => {
                self.finish_and_step(slot, |room, now_ms, out| {
                    room.unpark(now_ms, &inputs, out);
                    if is_expired {
                        room.end_by_stop(now_ms, PARKED_TOO_LONG, out);
                    }
                });
                self.begin_replicating(slot);
            }
        }
    }

    fn await_upgrade(&mut self, slot: usize, awaits_upgrade: bool) {
        if let Some(owned) = &mut self.rooms[slot] {
            owned.awaits_upgrade = awaits_upgrade;
        }
    }

    fn fall_asleep(&mut self, slot: usize, bedtime: Bedtime) -> Result<Box<FrozenSleeper>, Awake> {
        // Everything up to now is sent first: a frozen match sends nothing.
        self.flush();
        let owned = self.rooms[slot].as_ref().ok_or(Awake::Changing)?;
        if self.is_paused(slot) || self.is_changing(slot) || owned.has_to_wait(self.clock) || !owned.deferred.is_empty()
        {
            return Err(Awake::Changing);
        }
        if owned.primary().is_some_and(|primary| !primary.is_settled()) {
            return Err(Awake::Writing);
        }
        let sleeper = self.finish_and_step(slot, |room, now_ms, out| room.fall_asleep(now_ms, bedtime, out));
        let sleeper = sleeper.ok_or(Awake::Changing)??;
        let owned = self.rooms[slot].as_mut().ok_or(Awake::Changing)?;
        owned.frozen = Some(std::mem::take(&mut owned.deferred));
        Ok(Box::new(FrozenSleeper {
            epoch: owned.room.epoch(),
            backup: owned.backup().cloned(),
            module: owned.room.game().module().clone(),
            sleeper,
        }))
    }

    fn take_suspended(&mut self, slot: usize) -> Option<Box<SuspendedMatch>> {
        let room = self.finish_and_step(slot, |room, now_ms, out| {
            if let Some(captured) = room.capture_room(now_ms) {
                return Some(SuspendedRoom::Captured(Box::new(captured)));
            }
            // A state would not hold the rest of `start`.
            let handed = room
                .hand_over(now_ms, out)
                .filter(|handed| !handed.state.is_empty() && !room.is_starting())?;
            Some(SuspendedRoom::Saved(Arc::clone(&room.config().version), handed))
        })??;
        let owned = self.rooms[slot].as_ref()?;
        let deferred = owned.deferred.iter().filter_map(|command| match command {
            RoomCommand::Up { up, .. } if matches!(up.body, UpBody::Input { .. } | UpBody::FrameInput { .. }) => {
                Some(up.body.clone())
            }
            _ => None,
        });
        Some(Box::new(SuspendedMatch {
            epoch: owned.room.epoch(),
            backup: owned.backup().cloned(),
            room,
            inputs: owned.room.waiting_inputs().chain(deferred).collect(),
        }))
    }
}
