//! Matches that go to a slow thread because their calls take too long, and come back. [`crate::throttle`] says when.
//!
//! A match has one home for ever, and all that concerns it comes into the home's inbox. While the match is away its home passes
//! everything on to the slow thread's inbox, in order, so nobody else needs to know where a match is. Listings, counts and the lane of its
//! frames stay those of the home.
//!
//! | from its home | from the slow thread | what it means |
//! | --- | --- | --- |
//! | `TakeIn` | | the match continues there; what comes for it from now on is passed on, behind this |
//! | | `MayReturn` | its time there has passed, or is over, or was not created |
//! | `GiveBack` | | the last that is passed on: what comes from now on waits at home |
//! | | `GivenBack` | the match, if it is still there; then what waited is carried out |
//!
//! Only the home decides where a match is: a `MayReturn` is a hint, and harmless when it comes twice or too late. So no command is lost,
//! repeated or overtaken by a later one, whatever happens to the match on the way.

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

/// How long a match stays on the slow thread after its last call that was cut off.
pub(super) const AWAY_FOR: Duration = Duration::from_secs(60);

/// The most that a call counts which gave way. Its rest holds up nobody, but keeps its priority if a task of the runtime made it.
const ASIDE_COUNTED_MAX: Duration = Duration::from_millis(40);

/// Where a match is that is not at home.
pub(super) enum Away {
    /// On the slow thread of this number.
    There(usize),
    /// It was called back, or a call of it has given way. These commands came since then.
    Returning(VecDeque<Command>),
}

impl Worker {
    /// Passes a command on if its match is away, or is created there. Returns it if it is for this thread.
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

    /// Notes that a match is on a slow thread from now on. Returns its number.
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

    /// Passes a command for every match on to those that are away.
    pub(super) fn pass_on_to_all(&mut self, command: &EachMatch) {
        let away: Vec<MatchId> = self.away.keys().copied().collect();
        for match_id in away {
            self.pass_on(Command::One(match_id, command.clone()));
        }
    }

    /// The module of which this command creates a match, if its matches have lately held up others too often.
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

    /// Decides where a match goes on after a step that took so long, gave way or was cut off.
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

    /// Sends the matches to the slow thread that have to leave.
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

    /// The slow thread says that a match may return, or is not there any more.
    pub(super) fn call_back(&mut self, match_id: MatchId) {
        if let Some(&Away::There(slow)) = self.away.get(&match_id) {
            self.away.insert(match_id, Away::Returning(VecDeque::new()));
            self.threads.slow_places.lock().leave(slow);
            self.threads.slow[slow].push_always(Command::GiveBack(match_id));
        }
    }

    /// Gives a match back to its home, if it is here.
    pub(super) fn give_back(&mut self, match_id: MatchId) {
        let parcel = self.slot(match_id).and_then(|slot| self.pack(slot));
        let home = self.threads.home_of(match_id);
        home.push_always(Command::GivenBack(match_id, parcel));
    }

    /// A match is back, or is no more.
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

    /// Sends what a match has to send, and takes it from this thread.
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
