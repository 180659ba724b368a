//! Tracks players who have left a zone but whose `leave` is not finished, because it has open requests, or has trapped and will be retried.
//! Until then the zone still holds them, and they get no other seat in its world.
//!
//! Invariant: a consistent zone ends only after every seat's `leave` has succeeded, and its requests are answered.

use std::collections::BTreeMap;

use rookery_protocol::client::LeaveReason;
use rookery_protocol::{PlayerId, Seat};
use serde::{Deserialize, Serialize};

use super::HostPart;
use crate::matches::effect::{Effect, EffectId};
use crate::matches::event::Event;

/// How many chained requests, each made in the answer to the one before, count as part of a `leave`. The limit keeps a loop from holding a
/// player for ever.
const STEPS_MAX: u32 = 8;

/// A leaving player, on whose behalf a guest call or a request is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Leaver {
    pub(crate) seat: Seat,
    pub(crate) player: PlayerId,
    pub(crate) reason: LeaveReason,
    /// How many answers lie between the `leave` call and this call.
    pub(crate) steps: u32,
}

/// The unfinished leaves of a zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Departures {
    requests: BTreeMap<EffectId, Leaver>,
    /// The `leave` calls that have failed, by seat. Only a consistent zone keeps them. A `leave` that failed in a later answer is not
    /// called again, since its first call has taken effect.
    owed: BTreeMap<Seat, Leaver>,
    /// The event at which a consistent zone began to end.
    ending_since: Option<u64>,
    /// The highest seat that has had its `leave` call because the zone is ending.
    ended_to: Seat,
}

impl Departures {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn owed(&self, seat: Seat) -> Option<Leaver> {
        self.owed.get(&seat).copied().filter(|leaver| leaver.steps == 0)
    }

    pub(crate) fn abandon(&mut self, seat: Seat) {
        self.owed.remove(&seat);
    }

    /// Records that a write for a leaving player has succeeded. This clears a failed write from an earlier step of the same `leave`.
    pub(crate) fn note_written(&mut self, leaver: Leaver) {
        if (self.owed.get(&leaver.seat)).is_some_and(|owed| (1..leaver.steps).contains(&owed.steps)) {
            self.owed.remove(&leaver.seat);
        }
    }

    /// Whether the seat has had its `leave` because the zone ends.
    pub(crate) fn has_ended(&self, seat: Seat) -> bool {
        seat <= self.ended_to
    }

    pub(crate) fn end_seat(&mut self, seat: Seat) {
        self.ended_to = self.ended_to.max(seat);
    }

    /// Removes a settled request. Returns the player whose `leave` its answer continues, if any.
    pub(super) fn settle(&mut self, effect: EffectId) -> Option<Leaver> {
        let leaver = self.requests.remove(&effect)?;
        let steps = leaver.steps + 1;
        (steps < STEPS_MAX).then_some(Leaver { steps, ..leaver })
    }
}

impl HostPart {
    /// Whether the match is a zone of a world.
    pub(crate) fn is_zone(&self) -> bool {
        self.start.name.as_ref().is_some_and(|name| name.contains('/'))
    }

    /// See [`StartRecord::is_consistent`](super::StartRecord::is_consistent).
    pub fn is_consistent(&self) -> bool {
        self.start.is_consistent
    }

    /// The players whose `leave` is not finished. A player may appear more than once.
    pub fn leavers(&self) -> impl Iterator<Item = PlayerId> {
        let Departures { requests, owed, .. } = &*self.departures;
        requests.values().chain(owed.values()).map(|leaver| leaver.player)
    }

    /// The failed `leave` calls, each with the event that retries it, or `None` if only an operator can finish the `leave`.
    pub fn owed_leaves(&self) -> impl Iterator<Item = (Seat, PlayerId, Option<Event>)> {
        self.departures.owed.values().map(
            |&Leaver {
                 seat,
                 player,
                 reason,
                 steps,
             }| { (seat, player, (steps == 0).then_some(Event::Leave { seat, reason })) },
        )
    }

    /// Whether the match is a consistent zone that has ended. Its seats hold nobody, since each has had its `leave`.
    pub fn have_all_left(&self) -> bool {
        self.is_consistent() && self.is_done()
    }

    /// Whether the match has been told to end, and waits for nothing.
    pub fn is_done(&self) -> bool {
        self.is_finishing() && !self.has_open_departures() && !self.has_open_transfers()
    }

    /// Removes and returns the player whose `leave` is continued by the answer to this request.
    pub(crate) fn take_leaver(&mut self, effect: EffectId) -> Option<Leaver> {
        self.departures.settle(effect)
    }

    /// Records the result of a call for a leaving player: whether it or the write it answers failed, and which requests it made.
    pub(crate) fn note_departure(&mut self, leaver: Leaver, has_failed: bool, effects: &[(EffectId, Effect)]) {
        // The belongings of a traveller are in the transfer.
        if has_failed && self.is_consistent() && leaver.reason != LeaveReason::Transferred {
            self.departures.owed.insert(leaver.seat, leaver);
        } else if leaver.steps == 0 {
            self.departures.owed.remove(&leaver.seat);
        }
        // An endpoint may take seconds. Only a consistent zone waits for the write that may follow its answer.
        let is_consistent = self.is_consistent();
        let counts = |effect: &Effect| !effect.is_mail() && (is_consistent || !effect.is_http());
        let requests = effects.iter().filter(|(_, effect)| counts(effect));
        self.departures.requests.extend(requests.map(|(id, _)| (*id, leaver)));
    }

    /// Returns the next `Leave` event of a consistent zone that is ending. The answers to the zone's earlier requests come first, since
    /// they may change the players' belongings.
    pub(crate) fn next_last_leave(&mut self) -> Option<Event> {
        if !self.is_consistent() || !self.is_finishing() {
            return None;
        }
        self.departures.ending_since.get_or_insert(self.event_no);
        let seat = self.first_unended_seat()?;
        let reason = LeaveReason::Ended;
        (self.pending.is_empty() && !self.has_requests_before_the_end()).then_some(Event::Leave { seat, reason })
    }

    /// Whether this is a consistent zone that cannot end yet, because requests or `leave` calls are outstanding.
    pub(crate) fn has_open_departures(&self) -> bool {
        self.is_consistent()
            && (self.has_requests_before_the_end()
                || self.first_unended_seat().is_some()
                || self.leavers().next().is_some())
    }

    fn first_unended_seat(&self) -> Option<Seat> {
        let mut seats = self.seats.iter().map(|(seat, _)| seat);
        seats.find(|seat| !self.departures.has_ended(*seat))
    }

    fn has_requests_before_the_end(&self) -> bool {
        let since = self.departures.ending_since.unwrap_or(u64::MAX);
        let mut earlier = self.outbox.iter().take_while(|(id, _)| id.event <= since);
        earlier.any(|(_, effect)| !effect.is_mail())
    }
}
