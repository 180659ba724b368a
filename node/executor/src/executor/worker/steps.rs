//! Paced inputs reach their buffers without a pass of their own. While the thread sleeps they collect in its inbox, each with the time
//! at which it arrived (`Shard::push_up`), and the next pass takes them before its ticks.
//!
//! Invariants: a match stands in `Shard::paced` only while it has a wake-up on this thread, so no step waits beyond its tick. Steps keep
//! their order with all other commands.

use super::owned::Owned;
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

#[cfg(test)]
mod tests;
