//! Paced inputs reach their buffers without a pass of their own. While the thread sleeps they collect in its inbox, each with the time
//! at which it arrived (`Shard::push_up`), and the next pass takes them before its ticks.
//!
//! Invariants: a match stands in `Shard::paced` only while it has a wake-up on this thread, so no step waits beyond its tick. Steps keep
//! their order with all other commands.

use rookery_protocol::NodeLife;
use rookery_protocol::peer::Up;

use super::Worker;
use super::owned::Owned;
use crate::executor::command::Command;
use crate::executor::shard::Shard;

/// Tells gateways' tasks whether steps of this match may wait for its thread, which they may if the room `will_wake` there.
pub(super) fn announce(owned: &mut Owned, shard: &Shard, will_wake: bool) {
    let rule = (owned.room.pace_rule()).filter(|_| will_wake && owned.room.match_end().is_none());
    if rule == owned.announced.as_ref() {
        return;
    }
    owned.announced = rule.cloned();
    match rule {
        Some(rule) => shard.paced.write().insert(owned.room.id(), rule.clone()),
        None => shard.paced.write().remove(&owned.room.id()),
    };
}

impl Worker {
    /// Takes the steps that lead the commands of this pass.
    pub(super) fn take_steps(&mut self) {
        while let Some(step) = self.taken.pop_front_if(|next| matches!(next, Command::Step { .. })) {
            self.handle(step);
        }
    }

    /// Puts a step into its buffer. False if it must take the way of other messages.
    pub(super) fn offer_step(&mut self, from: &NodeLife, up: &Up, arrived_us: u64) -> bool {
        let Some(slot) = self.slot(up.target) else { return false };
        let Some(owned) = &mut self.rooms[slot] else {
            return false;
        };
        if owned.is_paused(|| self.lease) || owned.has_to_wait(self.clock) || !owned.deferred.is_empty() {
            return false;
        }
        let mut effects = Vec::new();
        let is_taken = (owned.room).offer_step(owned.match_ms(arrived_us), from, up, &mut effects);
        if !effects.is_empty() {
            self.perform(slot, &mut effects);
        }
        is_taken
    }
}

#[cfg(test)]
mod tests;
