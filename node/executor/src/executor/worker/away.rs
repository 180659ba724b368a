//! Moves matches whose guest calls take too long to a slow thread, and back. [`crate::throttle`] decides when.
//!
//! A match's home thread never changes, and all its commands arrive in that thread's inbox. While the match is away, the home forwards them
//! in order to the slow thread's inbox, so no other code needs to know where a match runs. Its listing, its counts and the queue for its
//! frames stay with the home.
//!
//! | from its home | from the slow thread | what it means |
//! | --- | --- | --- |
//! | `TakeIn` | | the match continues on the slow thread; later commands are forwarded after this one |
//! | | `MayReturn` | the match's time there has passed, or it is over, or it was not created |
//! | `GiveBack` | | the last forwarded command: later ones are queued at home |
//! | | `GivenBack` | carries the match, if it still exists; the home then handles the queued commands |
//!
//! Only the home decides where a match runs. A `MayReturn` is a hint, and is harmless if it comes twice or too late. So no command is lost,
//! repeated or reordered, whatever happens to the match on the way.

use std::collections::VecDeque;
use std::time::Duration;

use rookery_protocol::mods::is_marked;
use rookery_protocol::{Digest, MatchId};
use rookery_runtime::wasm::give_way::GIVE_WAY_AFTER;

use super::commands::WAITING_MAX;
use super::owned::Parcel;
use super::{Place, Worker};
use crate::executor::command::{Command, EachMatch};
use crate::executor::new_match::Origin;
use crate::throttle::{Work, made_up_after};

/// How long a match stays on a slow thread after its last guest call that was aborted for exceeding its budget.
pub(super) const AWAY_FOR: Duration = Duration::from_secs(60);

/// The most CPU time counted against a module for one long call that was left to finish on its own thread. The remainder of such a call
/// blocks no other match, but it keeps its normal priority if a tokio task made the call.
const ASIDE_COUNTED_MAX: Duration = Duration::from_millis(40);

/// Where a match is while it does not run on its home thread.
pub(super) enum Away {
    /// The match runs on the slow thread with this index.
    There(usize),
    /// The match is on its way back: it was recalled from a slow thread, or is finishing a long call on a separate thread. Holds the
    /// commands that arrived meanwhile.
    Returning(VecDeque<Command>),
}

impl Worker {
    /// Forwards or queues a command if its match runs on another thread, or is to be created on a slow one. Returns the command if this
    /// thread should handle it.
    pub(super) fn pass_on(&mut self, command: Command) -> Option<Command> {
        let Some(match_id) = command.match_id() else {
            return Some(command);
        };
        if !self.away.contains_key(&match_id) {
            let Some(module) = self.begins_away(&command) else {
                return Some(command);
            };
            self.choose_slow(match_id, module);
        }
        match self.away.get_mut(&match_id)? {
            Away::Returning(waiting) if waiting.len() < WAITING_MAX || !command.is_resent() => {
                waiting.push_back(command)
            }
            Away::Returning(_) => {}
            // If the inbox is full it is lost, and comes again.
            Away::There(slow) if command.is_resent() => drop(self.threads.slow[*slow].push(command)),
            Away::There(slow) => self.threads.slow[*slow].push_always(command),
        }
        None
    }

    /// Assigns a match to a slow thread, and returns that thread's index.
    fn choose_slow(&mut self, match_id: MatchId, module: Digest) -> usize {
        // All mods count as one module, so that they leave the other slow threads to the game.
        let module = if is_marked(match_id) {
            Digest([0xff; 32])
        } else {
            module
        };
        let slow = self.threads.slow_places.lock().take(module);
        self.away.insert(match_id, Away::There(slow));
        slow
    }

    /// Forwards a command that addresses every match to the matches that currently run on other threads.
    pub(super) fn pass_on_to_all(&mut self, command: &EachMatch) {
        let away: Vec<MatchId> = self.away.keys().copied().collect();
        for match_id in away {
            self.pass_on(Command::One(match_id, command.clone()));
        }
    }

    /// If this command creates a match that should start on a slow thread, returns its module. That is so when the module's matches have
    /// recently delayed others too often.
    fn begins_away(&self, command: &Command) -> Option<Digest> {
        let (Command::Create { new, .. }, Place::Home(_)) = (command, self.place) else {
            return None;
        };
        let Origin::Start(start) = &new.origin else {
            return None;
        };
        let module = new.module.digest();
        let is_suspected = || self.threads.throttle().starts_slowly(module, self.clock);
        (self.slot(start.match_id).is_none() && is_suspected()).then_some(module)
    }

    /// Decides on which thread a match continues after a long step that used `cpu`. This includes calls that were aborted, or left to
    /// finish on their own thread.
    pub(super) fn after_long_step(&mut self, slot: usize, work: Work, cpu: Duration) {
        let Some(owned) = &mut self.rooms[slot] else { return };
        let (module, mut throttle) = (owned.room.game().part().start().digest, self.threads.throttle());
        let counted = match self.place {
            // A call that was cut off is counted already, and so is the beginning of one that gave way.
            _ if owned.away_until > Some(self.clock) => Duration::ZERO,
            Place::Home(_) => cpu,
            Place::Aside(_) => cpu.min(ASIDE_COUNTED_MAX).saturating_sub(GIVE_WAY_AFTER),
            Place::Slow(_) => Duration::ZERO,
        };
        throttle.count(module, work, counted, self.clock);
        let until = match (work, self.place) {
            (Work::Start, _) => None,
            (Work::Play, Place::Slow(_)) => Some(self.clock + made_up_after(cpu)),
            (Work::Play, Place::Home(_) | Place::Aside(_)) => throttle.suspected_until(module, self.clock),
        };
        owned.away_until = owned.away_until.max(until);
        if owned.away_until > Some(self.clock)
            && let Place::Home(_) = self.place
            && !std::mem::replace(&mut owned.is_leaving, true)
        {
            self.leaving.push(slot);
        }
    }

    /// Moves the matches that are marked as leaving to slow threads.
    pub(super) fn send_away(&mut self) {
        while let Some(slot) = self.leaving.pop() {
            let Some(Some(owned)) = self.rooms.get_mut(slot) else {
                continue;
            };
            // One that is over makes no more calls that could take long.
            if !std::mem::take(&mut owned.is_leaving) || owned.room.match_end().is_some() {
                continue;
            }
            let (match_id, module) = (owned.room.id(), owned.room.game().part().start().digest);
            if let Some(parcel) = self.pack(slot) {
                parcel.metrics.sent_to_slow.inc();
                let slow = self.choose_slow(match_id, module);
                self.threads.slow[slow].push_always(Command::TakeIn(parcel));
            }
        }
    }

    /// Recalls a match from its slow thread, which has reported that the match may return or is gone.
    pub(super) fn call_back(&mut self, match_id: MatchId) {
        if let Some(&Away::There(slow)) = self.away.get(&match_id) {
            self.away.insert(match_id, Away::Returning(VecDeque::new()));
            self.threads.slow_places.lock().leave(slow);
            self.threads.slow[slow].push_always(Command::GiveBack(match_id));
        }
    }

    /// Sends a match back to its home thread. The home gets a reply even if the match is not on this thread.
    pub(super) fn give_back(&mut self, match_id: MatchId) {
        let parcel = self.slot(match_id).and_then(|slot| self.pack(slot));
        let home = self.threads.home_of(match_id);
        home.push_always(Command::GivenBack(match_id, parcel));
    }

    /// Takes a match back on its home thread, and requeues the commands that waited for it. `parcel` is `None` if the match is gone.
    pub(super) fn given_back(&mut self, match_id: MatchId, parcel: Option<Box<Parcel>>) {
        if let Some(mut parcel) = parcel {
            parcel.owned.away_until.take_if(|_| !parcel.owned.is_leaving);
            self.take_in(*parcel);
        }
        if let Some(Away::Returning(waiting)) = self.away.remove(&match_id) {
            waiting
                .into_iter()
                .rev()
                .for_each(|command| self.taken.push_front(command));
        }
    }

    /// Flushes a match's pending output, and removes the match from this thread so that it can move to another.
    fn pack(&mut self, slot: usize) -> Option<Box<Parcel>> {
        self.begin_sending();
        self.flush_room(slot);
        self.flush_due = true;
        let mut owned = self.take_room(slot)?;
        owned.wake_us = None;
        let metrics = self.tallies.metrics(owned.tally).clone();
        Some(Box::new(Parcel { owned, metrics }))
    }

    /// Continues a match that comes from another thread.
    pub(super) fn take_in(&mut self, parcel: Parcel) {
        let Parcel { mut owned, metrics } = parcel;
        owned.tally = self.tallies.of(owned.room.module(), metrics);
        // The next flush sets its wake-up.
        owned.dirty = true;
        let is_leaving = owned.is_leaving;
        let slot = self.add_room(owned);
        self.dirty.push(slot);
        self.leaving.extend(is_leaving.then_some(slot));
        self.check_fence();
    }
}

#[cfg(test)]
mod tests;
