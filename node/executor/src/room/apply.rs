//! Applies one event to a match and handles all its results: outputs, effects, follow-up events, failures, and the match's end.
//!
//! Pure, as the room is. Invariant: the `Amend` event for a failed call is applied in the same step as that call, and `match.ending` in the
//! same step as the event that ended the match. So a backup has both or neither, and a node that continues the match repeats neither.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use rookery_protocol::client::{LastCommits, Role};
use rookery_protocol::peer::UpgradeState;
use rookery_protocol::trouble::TroubleKind;
use rookery_protocol::{PlayerId, Seat};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::{Amendment, EndReason, Event, Outcome, Topic};
use rookery_runtime::matches::machine::Ending;

use super::admission::fail_with_start;
use super::blame::Penalty;
use super::lifecycle::is_commit;
use super::log::mark_visitors_lines;
use super::upgrade_watch::Finding;
use super::{MatchEnd, Room, RoomEffect};
use crate::trial::overrun;

/// The CPU time that an aborted guest call may cost without a penalty. Undoing a call takes less than this for a match of ordinary size.
/// After a costlier one, the worker decides where and when the match continues.
pub(crate) const COST_FREE: Duration = Duration::from_millis(4);

/// A seat that an event has freed.
#[derive(Debug, Clone, Copy)]
pub(super) struct FreedSeat {
    seat: Seat,
    player: Option<PlayerId>,
    is_spectator: bool,
    last_n: u64,
}

impl Room {
    /// Applies one event, and handles its results.
    pub(super) fn apply(&mut self, now_ms: u64, event: Event, out: &mut Vec<RoomEffect>) {
        self.modernise(now_ms, &event, out);
        let (left, returned) = match &event {
            Event::Leave { seat, .. } => {
                let seated = self.game.part().seat(*seat);
                let (player, last_n) = seated.map_or((None, 0), |seated| (seated.player, seated.last_n));
                (
                    Some(FreedSeat {
                        seat: *seat,
                        player,
                        is_spectator: seated.is_some_and(|seated| seated.role == Role::Spectator),
                        last_n,
                    }),
                    None,
                )
            }
            Event::Return { traveller, .. } => (None, Some(traveller.player)),
            Event::Addressed { effect, .. } if self.postpone_address(*effect, &event) => return,
            Event::Addressed { .. } => {
                self.mail.addressed();
                (None, None)
            }
            _ => (None, None),
        };
        self.game.apply(now_ms, event, &mut self.applied);
        // The `leave` of a consistent zone may free no seat.
        let is_seated =
            |left: &FreedSeat| self.game.part().is_consistent() && self.game.part().seat(left.seat).is_some();
        let left = left.filter(|left| !is_seated(left));
        if let Some(player) = left.and_then(|left| left.player) {
            self.note_left(player);
        }
        self.handle_results(now_ms, left, out);
        if let Some(player) = returned {
            self.player_returned(now_ms, player, out);
        }
    }

    /// Switches a match to the current formats of synced rows and inputs before this event, if it was stored without them. The switch is an
    /// event, so a replay switches where the match did.
    #[inline]
    pub(super) fn modernise(&mut self, now_ms: u64, next: &Event, out: &mut Vec<RoomEffect>) {
        let part = self.game.part();
        let uses_them = || part.state().is_some() || self.game.module().inputs().is_some();
        if part.tells_rows_apart() && part.takes_short_forms() || !uses_them() {
            return;
        }
        // None of these has rows before it, or syncs.
        if !self.game.is_running() || matches!(next, Event::Start | Event::Load { .. } | Event::Save) {
            return;
        }
        let amendment = Amendment {
            tells_rows_apart: Some(true),
            takes_short_forms: Some(true),
            ..Amendment::default()
        };
        (self.game).apply(now_ms, Event::Amend(Box::new(amendment)), &mut self.applied);
        self.handle_results(now_ms, None, out);
    }

    /// Passes the results of the last event to the room's components: streams, log, mail, saving and so on.
    pub(super) fn handle_results(&mut self, now_ms: u64, left: Option<FreedSeat>, out: &mut Vec<RoomEffect>) {
        if self.give_up_zone(now_ms, out) {
            return;
        }
        if let Some(write_log) = &mut self.write_log {
            let joiner = self.applied.record.event.joiner();
            write_log.played(self.applied.cpu, joiner.map(|(player, ..)| player));
        }
        self.counts.events += 1;
        self.counts.cpu += self.applied.cpu;
        self.watch_upgrade(now_ms, out);
        let is_excused = self.assign_blame(now_ms, left.and_then(|left| left.player), out);
        let (part, applied) = (self.game.part(), &self.applied);
        self.inputs.note(part, applied, left.map(|left| left.seat));
        self.streams.collect(part, applied);
        if self.life.end().is_none() {
            self.audience.note(&self.game, applied);
        }
        if let Some(FreedSeat { seat, last_n, .. }) = left {
            (self.streams.iter_mut()).for_each(|stream| stream.mark_left(seat, part.last_seq(), last_n));
        }
        let record = &self.applied.record;
        let came = match &record.event {
            Event::Join { occupant, .. } => Some((occupant.player, occupant.role)),
            Event::Arrive { traveller, .. } => Some((traveller.player, traveller.role)),
            _ => None,
        };
        if let Some((player, Role::Player)) = came.filter(|_| record.outcome == Outcome::Applied) {
            out.push(RoomEffect::Seated { player });
        }
        let first_line = out.len();
        if !self.applied.log.is_empty() || !self.applied.trouble.is_empty() {
            self.log.write(now_ms, &mut self.applied, out);
        }
        self.follow_ups.extend(self.applied.follow_ups.drain(..));
        if !self.applied.effects.is_empty() {
            let mut writes = false;
            for (id, effect) in std::mem::take(&mut self.applied.effects) {
                writes |= matches!(effect, Effect::StorageWrite { .. } | Effect::Say { .. }) || is_commit(&effect);
                self.dispatch(id, effect, out);
            }
            if writes && let Some(before) = self.repeats.take_forgettable(self.game.part()) {
                out.push(RoomEffect::Forget { before });
            }
        }
        if self.applied.failure.is_some() {
            fail_with_start(&self.game, &mut self.applied);
            self.counts.undone += u64::from(self.applied.given_up.is_none());
            if self.applied.cost > COST_FREE {
                self.counts.cut_cost += self.applied.cost;
                // At least the rest of this step waits.
                self.throttle(now_ms, Duration::from_millis(1));
            }
            let why = self.upgrade_watch.why_not_returned();
            (self.log).note_failure(now_ms, self.game.part(), &self.applied, why, out);
        }
        let spectator = left.and_then(|left| left.player.filter(|_| left.is_spectator));
        mark_visitors_lines(self.game.part(), &self.applied.record, spectator, first_line, out);
        let ending = self.applied.ended.take();
        let end = self.life.end_after(&self.applied, ending.clone());
        (self.admissions).answer_waiting(&self.game, end.as_ref(), &mut self.streams);
        if let Some(end) = end.filter(|_| self.life.end().is_none()) {
            let end = self.call_last(now_ms, ending, end, out);
            self.finish(now_ms, end, out);
        }
        if let Some(retry) = (self.retries).prepare(now_ms, &self.game, &self.applied, &mut self.log, out) {
            self.amend_failure(now_ms, retry, out);
        }
        if is_excused {
            let excuse = Amendment {
                excuses_failure: true,
                ..Amendment::default()
            };
            self.amend_failure(now_ms, excuse, out);
        }
        self.grace.note(now_ms, self.game.part());
        if self.mail.is_due() {
            self.send_mail(now_ms, false, out);
        }
        self.life.report_end(now_ms, self.game.part(), out);
    }

    fn watch_upgrade(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        match self.upgrade_watch.note(self.game.part(), &self.applied) {
            Some(Finding::Ends(state, why)) => self.end_watch(now_ms, state, why),
            Some(Finding::Failed) => {
                self.throttle(now_ms, Self::ROLLBACK_WITHIN);
                out.push(RoomEffect::RollBack);
            }
            None => {}
        }
    }

    /// Ends the monitoring period after an upgrade. Also lifts the throttle of a match that was waiting for its rollback.
    pub(super) fn end_watch(&mut self, now_ms: u64, state: UpgradeState, why: Option<String>) {
        if self.upgrade_watch.has_failed() {
            self.throttled_until_ms = now_ms;
        }
        if self.upgrade_watch.end(state, why) {
            self.copying.mark_changed();
        }
    }

    /// Charges the last event to the player who caused it, if its call failed. Returns whether to deduct it from the match's failure count.
    fn assign_blame(&mut self, now_ms: u64, leaver: Option<PlayerId>, out: &mut Vec<RoomEffect>) -> bool {
        let upgrade = self.upgrade_watch.last().map(|last| &last.state);
        let Some(charge) = self.blame.assign(now_ms, &self.game, &self.applied, leaver, upgrade) else {
            return false;
        };
        if let Some(Penalty { kick, line }) = charge.penalty {
            self.counts.players_removed += u64::from(kick.is_some());
            self.counts.players_slowed += u64::from(kick.is_none());
            self.follow_ups.extend(kick);
            self.log.warn(now_ms, line, out);
        }
        charge.is_excused
    }

    /// Applies an `Amend` event that adjusts the aftermath of a failed call. `self.applied` keeps the failed call's results for the caller.
    fn amend_failure(&mut self, now_ms: u64, amendment: Amendment, out: &mut Vec<RoomEffect>) {
        let failed = std::mem::take(&mut self.applied);
        self.apply(now_ms, Event::Amend(Box::new(amendment)), out);
        self.applied = failed;
    }

    /// Passes an effect on to be performed. Mail goes to the room's mailbox instead. Effects of `load` wait until the room opens: they must
    /// follow those of the saved outbox, and the match's row may not have this room's epoch yet.
    pub(super) fn dispatch(&mut self, id: EffectId, effect: Effect, out: &mut Vec<RoomEffect>) {
        if let Some(lossy) = effect.as_lossy() {
            if self.life.is_open() {
                self.mail.send_lossy(self.game.part(), &self.config.kin, lossy, out);
            }
            self.follow_ups.push_back(Event::Settled { effect: id });
        } else if effect.is_mail() {
            let addressed = self.mail.resolve_target(self.game.part(), id, &effect, out);
            self.follow_ups.extend(addressed);
        } else if !self.life.is_resuming() {
            out.push(RoomEffect::Perform { id, effect });
        }
    }

    /// Gives the match logic its final `match.ending` signal, after an event has ended the match. Returns the match's end, with any outcome
    /// that this call set. A failure of the call does not change the end.
    fn call_last(
        &mut self,
        now_ms: u64,
        ending: Option<Ending>,
        match_end: MatchEnd,
        out: &mut Vec<RoomEffect>,
    ) -> MatchEnd {
        let reason = match (&self.applied.given_up, ending) {
            _ if self.has_had_last_call => return match_end,
            (Some(given_up), _) if self.game.prepare_last_call(given_up) => "failed",
            (Some(_), _) | (None, None) => return match_end,
            (None, Some(Ending::Finished { .. })) => "finished",
            (None, Some(Ending::Stopped(EndReason::Empty))) => "empty",
            (None, Some(Ending::Stopped(EndReason::Operator))) => "operator",
            (None, Some(Ending::Stopped(EndReason::Draining))) => "draining",
        };
        // The caller still needs the results of the event that ended the match.
        let ended = std::mem::take(&mut self.applied);
        let topic = Topic::MatchEnding { reason: reason.into() };
        self.game.apply(now_ms, Event::Signal { topic }, &mut self.applied);
        self.applied.given_up = None;
        self.handle_results(now_ms, None, out);
        self.applied = ended;
        match (match_end, self.game.outcome().cloned()) {
            (MatchEnd::Ended { .. }, Some(outcome)) => MatchEnd::Ended { outcome },
            (match_end, _) => match_end,
        }
    }

    pub(super) fn finish(&mut self, now_ms: u64, end: MatchEnd, out: &mut Vec<RoomEffect>) {
        if self.life.end().is_some() {
            return;
        }
        match end {
            MatchEnd::Ended { .. } => self.save_final(now_ms, out),
            MatchEnd::Failed { .. } => out.extend(self.game.capture().map(Box::new).map(RoomEffect::Keep)),
        }
        if (self.life).finish(now_ms, end, self.game.part(), self.config.store_distance_ms) {
            self.tell_end();
        }
        self.note_ended();
        self.copying.mark_changed();
    }

    /// Handles the database's confirmation of the match's end and its last commits, and notifies the players if that was held back.
    pub(crate) fn confirm_end(&mut self, commits: Option<LastCommits>) {
        self.life.confirm_commits(commits);
        self.tell_end();
    }

    /// Tells the players of an end that was held back, if there is one.
    pub(crate) fn tell_end(&mut self) {
        if let Some(over) = self.life.take_held_end() {
            self.streams.finish(self.game.part(), &over);
        }
    }

    /// Whether the last event has caused follow-up events that wait: they come before any other event.
    pub(crate) fn is_busy(&self) -> bool {
        self.life.is_open() && !self.follow_ups.is_empty()
    }

    /// Whether the match is throttled, because an aborted guest call took too much of the thread's time. Its events may be deferred until
    /// the throttle ends.
    pub(crate) fn is_throttled(&self, now_ms: u64) -> bool {
        self.life.is_running() && now_ms < self.throttled_until_ms
    }

    /// Throttles the match for at least this long.
    pub(crate) fn throttle(&mut self, now_ms: u64, throttle: Duration) {
        self.throttled_until_ms = self.throttled_until_ms.max(now_ms + throttle.as_millis() as u64);
    }

    /// Until when the match is throttled; a time in the past if it is not.
    pub(crate) fn throttled_until_ms(&self) -> u64 {
        self.throttled_until_ms
    }

    /// Applies all pending follow-up events, because another event is about to be applied. This may take long, so a caller that can wait
    /// should wait until the room is not busy.
    pub fn finish_busy(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        if self.is_busy() {
            self.run_follow_ups(now_ms, out);
        }
    }

    /// Applies all pending follow-up events. A match cannot be throttled between them, so a mod's match is ended if they take too long.
    pub(super) fn run_follow_ups(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let began = self.counts.cpu;
        while self.run_follow_up(now_ms, out) {
            if let Some(why) = overrun(self.game.part(), self.counts.cpu - began)
                && self.life.end().is_none()
            {
                (self.log).report(now_ms, TroubleKind::Budget, format!("the match is ended: {why}"), out);
                self.end(now_ms, EndReason::Operator, out);
            }
        }
    }

    /// Applies the follow-ups of the last event up to the second call of the guest. The others are left to the next
    /// wake-up, which is due at once. A match that removes a thousand players causes a thousand `leave` events, and
    /// each may use up the time of a whole call.
    pub(super) fn begin_follow_ups(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let mut has_asked = false;
        while let Some(next) = self.follow_ups.front()
            && !self.is_throttled(now_ms)
        {
            let asks = !matches!(next, Event::Addressed { .. } | Event::Settled { .. });
            if asks && std::mem::replace(&mut has_asked, asks) {
                return;
            }
            self.run_follow_up(now_ms, out);
        }
    }

    /// Applies follow-ups while there is time, and at least one. Returns whether none are left and the match is not
    /// throttled.
    pub(super) fn drain_follow_ups(
        &mut self,
        now_ms: u64,
        has_time: &impl Fn() -> bool,
        out: &mut Vec<RoomEffect>,
    ) -> bool {
        while !self.is_throttled(now_ms) && self.run_follow_up(now_ms, out) {
            if !self.follow_ups.is_empty() && !has_time() {
                return false;
            }
        }
        !self.is_throttled(now_ms)
    }

    /// Applies the next follow-up; false if there is none.
    fn run_follow_up(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> bool {
        let Some(event) = self.follow_ups.pop_front() else {
            return false;
        };
        // A match that is over still sends its last mail, and gets the answers.
        let outlives_it = matches!(
            event,
            Event::Addressed { .. } | Event::Settled { .. } | Event::Answer { effect: Some(_), .. }
        );
        if self.life.end().is_none() || outlives_it {
            self.apply(now_ms, event, out);
        } else if let Event::Answer {
            outcome: Err(error), ..
        } = event
        {
            let line = format!("a request was not made, and the match ended before it heard why: {error}");
            self.log.report(now_ms, TroubleKind::RequestFailed, line, out);
        }
        true
    }
}
