//! Matches that go to the slow thread because a call of theirs took too long, and come back.
//!
//! A match has one home for ever, and all that concerns it comes into the home's inbox. While the match is away its home passes
//! everything on to the slow thread's inbox, in order, so nobody else needs to know where a match is. Listings, counts and the lane of its
//! frames stay those of the home.
//!
//! | from its home | from the slow thread | what it means |
//! | --- | --- | --- |
//! | `TakeIn` | | the match continues there; what comes for it from now on is passed on, behind this |
//! | | `MayReturn` | it has behaved for [`AWAY_FOR`], or is over, or was not created |
//! | `GiveBack` | | the last that is passed on: what comes from now on waits at home |
//! | | `GivenBack` | the match, if it is still there; then what waited is carried out |
//!
//! Only the home decides where a match is: a `MayReturn` is a hint, and harmless when it comes twice or too late. So no command is lost,
//! repeated or overtaken by a later one, whatever happens to the match on the way.

use std::collections::VecDeque;
use std::time::Duration;

use rookery_protocol::MatchId;

use super::commands::WAITING_MAX;
use super::owned::Parcel;
use super::{Place, Worker};
use crate::executor::command::{Command, EachMatch};
use crate::executor::new_match::Origin;

/// How long a match stays on the slow thread after its last call that took too long.
pub(super) const AWAY_FOR: Duration = Duration::from_secs(60);

/// Where a match is that is not at home.
pub(super) enum Away {
    /// On the slow thread.
    There,
    /// It was called back. These commands came since then.
    Returning(VecDeque<Command>),
}

impl Worker {
    /// Passes a command on if its match is away, or is created there. Returns it if it is for this thread.
    pub(super) fn pass_on(&mut self, command: Command) -> Option<Command> {
        let Some(match_id) = command.match_id() else {
            return Some(command);
        };
        if !self.away.contains_key(&match_id) {
            if !self.begins_away(&command) {
                return Some(command);
            }
            self.away.insert(match_id, Away::There);
        }
        if let Some(Away::Returning(waiting)) = self.away.get_mut(&match_id) {
            if waiting.len() < WAITING_MAX || !command.is_resent() {
                waiting.push_back(command);
            }
            return None;
        }
        match command.is_resent() {
            // If the inbox is full it is lost, and comes again.
            true => drop(self.threads.slow.push(command)),
            false => self.threads.slow.push_always(command),
        }
        None
    }

    /// Passes a command for every match on to those that are away.
    pub(super) fn pass_on_to_all(&mut self, command: &EachMatch) {
        let away: Vec<MatchId> = self.away.keys().copied().collect();
        for match_id in away {
            self.pass_on(Command::One(match_id, command.clone()));
        }
    }

    /// Whether this command creates a match of a module whose matches have lately held up others too often.
    fn begins_away(&self, command: &Command) -> bool {
        let Command::Create { new, .. } = command else {
            return false;
        };
        let Origin::Start(start) = &new.origin else {
            return false;
        };
        let is_suspected = || {
            let throttle = self.threads.throttle();
            throttle.suspected_until(new.module.digest(), self.clock).is_some()
        };
        self.place != Place::Slow && self.slot(start.match_id).is_none() && is_suspected()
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
            let match_id = owned.room.id();
            if let Some(parcel) = self.pack(slot) {
                self.away.insert(match_id, Away::There);
                self.threads.slow.push_always(Command::TakeIn(parcel));
            }
        }
    }

    /// The slow thread says that a match may return, or is not there any more.
    pub(super) fn call_back(&mut self, match_id: MatchId) {
        if let Some(away @ Away::There) = self.away.get_mut(&match_id) {
            *away = Away::Returning(VecDeque::new());
            self.threads.slow.push_always(Command::GiveBack(match_id));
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
        if let Some(parcel) = parcel {
            self.take_in(*parcel);
        }
        if let Some(Away::Returning(waiting)) = self.away.remove(&match_id) {
            self.handle_all(waiting);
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
        let slot = self.add_room(owned);
        self.dirty.push(slot);
        self.check_fence();
    }
}

#[cfg(test)]
mod tests;
