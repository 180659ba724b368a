//! Handles inputs that wait for a tick and so need not wake the thread: paced ones, and quiet ones (`../waiting.rs`). They collect in the
//! thread's inbox with their arrival times (`Shard::push_up`), and the next loop iteration takes them before its ticks. A paced input goes
//! into its seat's buffer. A quiet one is held beside its room, and is applied with its arrival time before anything else happens to the
//! room.
//!
//! Invariants: a match is in `Shard::waiting` only while it has a wake-up on this thread, so no input waits beyond its tick. These inputs
//! keep their order relative to all other commands.

use rookery_protocol::NodeLife;
use rookery_protocol::peer::Up;

use super::{PASS, Place, TURN, Worker};
use crate::executor::command::{Command, RoomCommand, Step};
use crate::executor::waiting::{Waiting, kind_of};

/// A room is woken early once this many inputs are held for its next tick, since applying them would delay that tick.
const HELD_MAX: usize = 16;

impl Worker {
    /// Publishes in `Shard::waiting` which inputs of this match may be queued without waking its thread. None may unless `will_wake`, which
    /// means that the room has a wake-up scheduled.
    pub(super) fn announce(&mut self, slot: usize, will_wake: bool) {
        let Some(Some(owned)) = self.rooms.get_mut(slot) else {
            return;
        };
        let room = &owned.room;
        let ticks_here = will_wake && matches!(self.place, Place::Home(_)) && room.match_end().is_none();
        let version = room.game().part().start().digest;
        let rule = room.pace_rule().filter(|_| ticks_here);
        let kinds = (ticks_here && room.may_hold_inputs()).then(|| self.tallies.kinds(owned.tally, version).waiting());
        owned.announced = match (&owned.announced, rule, kinds.flatten()) {
            (Some(Waiting::Paced(told)), Some(rule), _) if told == rule => return,
            (Some(Waiting::Quiet(told)), _, Some(kinds)) if *told == kinds => return,
            (None, None, None) => return,
            (_, rule, kinds) => rule.cloned().map(Waiting::Paced).or(kinds.map(Waiting::Quiet)),
        };
        match owned.announced.clone() {
            Some(waiting) => self.shard.waiting.write().insert(room.id(), waiting),
            None => self.shard.waiting.write().remove(&room.id()),
        };
    }

    /// Handles the `Command::Step` inputs (those that waited for a tick) at the front of this loop iteration's commands.
    pub(super) fn take_steps(&mut self) {
        for _ in 0..PASS {
            let is_in_time = !self.is_turn_over();
            match (self.taken).pop_front_if(|next| is_in_time && matches!(next, Command::Step(_))) {
                Some(step) => self.handle(step),
                None => return,
            }
        }
    }

    /// Buffers an input until its tick if possible, and otherwise routes it like any other message.
    pub(super) fn offer_step(&mut self, step: Step) {
        if let Some(slot) = self.slot(step.up.target).filter(|slot| self.takes_inputs(*slot))
            && let Some(owned) = &mut self.rooms[slot]
        {
            if let Some(quiet @ Waiting::Quiet(_)) = &owned.announced
                && quiet.covers(&step.up.body)
            {
                owned.held.push(step);
                if owned.held.len() >= HELD_MAX {
                    self.set_wake(slot, Some(0));
                }
                return;
            }
            let (arrived_ms, mut effects) = (owned.match_ms(step.arrived_us), Vec::new());
            let is_taken =
                owned.held.is_empty() && owned.room.offer_step(arrived_ms, &step.from, &step.up, &mut effects);
            if !effects.is_empty() {
                self.perform(slot, &mut effects);
            }
            if is_taken {
                return;
            }
        }
        let Step { from, up, .. } = step;
        self.route(up.target, RoomCommand::Up { from, up });
    }

    /// Applies the inputs that were held for a room's next tick because they were expected to send nothing.
    pub(super) fn apply_held(&mut self, slot: usize) {
        let held = match self.rooms.get_mut(slot) {
            Some(Some(owned)) if !owned.held.is_empty() => std::mem::take(&mut owned.held),
            _ => return,
        };
        let until = self.clock + TURN;
        for Step { from, up, arrived_us } in held {
            if !self.takes_inputs(slot) {
                self.route(up.target, RoomCommand::Up { from, up });
            } else if let Some(owned) = &mut self.rooms[slot]
                && let timer_ms = owned.room.game().part().next_timer_ms()
                && (self.clock >= until || timer_ms.is_some_and(|due_ms| due_ms <= owned.match_ms(arrived_us)))
            {
                // Other rooms come first, or a timer that was due before it arrived.
                owned.deferred.push_back(RoomCommand::Up { from, up });
                self.touch(slot);
            } else {
                self.apply_up(slot, &from, up, Some(arrived_us));
            }
        }
    }

    /// Applies a gateway's message to its room. Also records whether the input sent anything, to learn which kinds may wait for the tick.
    pub(super) fn apply_up(&mut self, slot: usize, from: &NodeLife, up: Up, arrived_us: Option<u64>) {
        let Some(Some(owned)) = self.rooms.get(slot) else {
            return;
        };
        let Some(kind) = owned.room.may_hold_inputs().then(|| kind_of(&up.body)).flatten() else {
            self.finish_and_step(slot, |room, now_ms, out| room.up(now_ms, from, up, out));
            return;
        };
        let arrived_ms = arrived_us.map_or(u64::MAX, |arrived_us| owned.match_ms(arrived_us));
        let seen = self.finish_and_step(slot, |room, now_ms, out| {
            room.watched_input(now_ms.min(arrived_ms), from, up, out)
        });
        if let (Some((was_quiet, cost)), Some(owned)) = (seen.flatten(), &self.rooms[slot]) {
            let version = owned.room.game().part().start().digest;
            self.tallies.kinds(owned.tally, version).count(kind, was_quiet, cost);
        }
    }

    fn takes_inputs(&self, slot: usize) -> bool {
        self.rooms[slot].as_ref().is_some_and(|owned| {
            !owned.is_paused(|| self.lease) && !owned.has_to_wait(self.clock) && owned.deferred.is_empty()
        })
    }
}

#[cfg(test)]
mod tests;
