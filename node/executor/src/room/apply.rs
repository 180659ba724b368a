//! One event of a match, and everything that comes of it: outputs, effects, follow-up events, failures, and the end.
//!
//! Pure, as the room is.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use bytes::Bytes;
use rookery_protocol::client::Role;
use rookery_protocol::trouble::{Occurrence, TroubleKind};
use rookery_protocol::{PlayerId, Seat};

use super::{MatchEnd, Phase, Room, RoomEffect, SavedState, missed};
use crate::log_limit;
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::{EndReason, Event, Outcome};
use rookery_runtime::matches::machine::{Applied, Ending, GivenUp, IncludeRing, LogLevel};
use rookery_runtime::wasm::Limits;

/// A call that was cut off is free up to this much processor time. Undoing it takes less for a match of ordinary size.
/// For one that cost more, the thread decides where and when the match goes on.
pub(crate) const COST_FREE: Duration = Duration::from_millis(4);

/// How long the row of a match that is over stays live for its last mail. The row holds the match's name, and the target may
/// be without a node for much longer. The mail is repeated after this time too, but no backup would take it over.
pub(super) const MAIL_BEFORE_END_MS: u64 = 60_000;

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
        self.settle_rows(now_ms, &event, out);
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
            Event::Return { traveller } => (None, Some(traveller.player)),
            Event::Addressed { .. } => {
                self.mail.is_due = true;
                (None, None)
            }
            _ => (None, None),
        };
        self.game.apply(now_ms, event, &mut self.applied);
        self.handle_results(now_ms, left, out);
        if let Some(player) = returned {
            self.player_returned(now_ms, player, out);
        }
    }

    /// Handles the results of an event.
    pub(super) fn handle_results(&mut self, now_ms: u64, left: Option<FreedSeat>, out: &mut Vec<RoomEffect>) {
        self.counts.events += 1;
        self.counts.cpu += self.applied.cpu;
        self.watch_event(now_ms, out);
        let is_excused = self.assign_blame(now_ms, left.and_then(|left| left.player), out);
        self.failed_inputs.note(&self.applied.record, self.game.part());
        let (outputs, step) = (&self.applied.outputs, self.applied.step.as_ref());
        let (before, after) = outputs.split_at(step.map_or(0, |step| step.place));
        for stream in &mut self.streams {
            let part = self.game.part();
            before.iter().for_each(|output| missed::collect(stream, part, output));
            step.into_iter().for_each(|step| stream.collect_step(step));
            after.iter().for_each(|output| missed::collect(stream, part, output));
        }
        self.broadcast_event();
        if let Some(FreedSeat { seat, last_n, .. }) = left {
            let seq = self.game.part().last_seq();
            self.streams
                .iter_mut()
                .for_each(|stream| stream.mark_left(seat, seq, last_n));
            if let Some(pacing) = &mut self.pacing {
                pacing.remove(seat);
            }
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
            self.write_log(now_ms, out);
        }
        self.follow_ups.extend(self.applied.follow_ups.drain(..));
        if !self.applied.effects.is_empty() {
            let mut writes = false;
            for (id, effect) in std::mem::take(&mut self.applied.effects) {
                writes |= matches!(effect, Effect::StorageWrite { .. } | Effect::Say { .. });
                self.dispatch(id, effect, out);
            }
            if writes {
                self.forget_effects(out);
            }
        }
        if self.applied.failure.is_some() {
            self.fail_with_start();
            self.counts.undone += u64::from(self.applied.given_up.is_none());
            if self.applied.cost > COST_FREE {
                self.counts.cut_cost += self.applied.cost;
                // At least the rest of this step waits.
                self.throttle(now_ms, Duration::from_millis(1));
            }
            self.note_failure(now_ms, out);
        }
        self.mark_visitors_lines(
            first_line,
            left.and_then(|left| left.player.filter(|_| left.is_spectator)),
            out,
        );
        let ending = self.applied.ended.take();
        let match_end = match (&self.applied.given_up, ending.clone()) {
            (Some(given_up), _) => Some(MatchEnd::Failed {
                reason: match (given_up, &self.applied.failure) {
                    (GivenUp::Diverged(_), _) | (_, None) => "diverged".into(),
                    (
                        GivenUp::AtTheStart | GivenUp::TooOften | GivenUp::TooSlow | GivenUp::NoHistory(_),
                        Some(failure),
                    ) => failure.kind.as_str().into(),
                },
            }),
            (None, Some(Ending::Finished { outcome })) => Some(MatchEnd::Ended { outcome }),
            (None, Some(Ending::Stopped(EndReason::Operator | EndReason::Empty))) => {
                Some(MatchEnd::Ended { outcome: Bytes::new() })
            }
            (None, Some(Ending::Stopped(EndReason::Draining))) => Some(MatchEnd::Failed {
                reason: self.stop_reason.into(),
            }),
            (None, None) => None,
        };
        self.answer_waiting_joins(match_end.as_ref());
        if let Some(match_end) = match_end {
            let match_end = self.call_last(now_ms, ending, match_end, out);
            self.finish(now_ms, match_end, out);
        }
        self.prepare_retry(now_ms, out);
        if is_excused {
            self.excuse_failure(now_ms, out);
        }
        self.note_emptiness(now_ms);
        if self.mail.is_due {
            self.send_mail(now_ms, false, out);
        }
        self.report_end(now_ms, out);
    }

    /// Hands on the trouble of the last event, and those of its lines that the rate allows.
    fn write_log(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        out.extend(self.applied.trouble.drain(..).map(Box::new).map(RoomEffect::Trouble));
        let dropped_before = self.counts.log_dropped;
        for (level, line) in self.applied.log.drain(..) {
            let Some(dropped) = self.log_limiter.allow(now_ms, level) else {
                self.counts.log_dropped += 1;
                continue;
            };
            if dropped > 0 {
                let line = format!(
                    "{dropped} lines before this were not written: the match writes more than {} a second",
                    log_limit::LINES_PER_SECOND
                );
                out.push(RoomEffect::Log {
                    level: LogLevel::Warn,
                    line,
                });
            }
            out.push(RoomEffect::Log { level, line });
        }
        if let count @ 1.. = self.counts.log_dropped - dropped_before {
            let example = format!(
                "the match logs more than {} lines a second",
                log_limit::LINES_PER_SECOND
            );
            let occurrence = Occurrence::new(TroubleKind::LogDropped, example);
            out.push(RoomEffect::Trouble(Box::new(Occurrence { count, ..occurrence })));
        }
    }

    /// A call of the match logic was cut off. The match was restored to its state before the call, or is over.
    fn note_failure(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        self.incidents.note(self.game.part().start(), &self.applied);
        self.explain_end();
        if let Some(incident) = self.incidents.last() {
            out.push(RoomEffect::Failure(Box::new(incident.clone())));
        }
        // `rookery dev` allows more, so that the match is still there when its author has mended it.
        let usual = Limits::default().traps_max;
        if self.applied.given_up.is_none() && self.game.part().recent_traps() == usual as usize {
            let line = format!(
                "{usual} calls have failed within a minute: on a node with default settings that ends the match"
            );
            let level = LogLevel::Warn;
            out.extend(
                self.log_limiter
                    .allow(now_ms, level)
                    .map(|_| RoomEffect::Log { level, line }),
            );
        }
    }

    /// Has an effect performed. Mail is sent by the room's own rules. Effects of `load` wait for the release: they come
    /// after those of the saved outbox, and the row may not have this room's epoch yet.
    pub(super) fn dispatch(&mut self, id: EffectId, effect: Effect, out: &mut Vec<RoomEffect>) {
        if effect.is_mail() {
            self.resolve_target(id, &effect, out);
        } else if self.resumption.is_none() {
            out.push(RoomEffect::Perform { id, effect });
        }
    }

    pub(super) fn finish(&mut self, now_ms: u64, match_end: MatchEnd, out: &mut Vec<RoomEffect>) {
        if self.match_end.is_some() {
            return;
        }
        if let MatchEnd::Ended { .. } = match_end {
            // The final state is saved too, so that the result of the match can be looked up. If the match logic fails
            // here, the match has ended all the same.
            if let Some(saving) = &mut self.saving {
                // The caller still needs the results of the event that ended the match, so this event gets its own.
                let mut applied = Applied::default();
                self.game.apply(now_ms, Event::Save, &mut applied);
                if let Some(failure) = &applied.failure {
                    let example = format!("the last `save` failed: {}{}", failure.message, failure.frames());
                    out.push(RoomEffect::trouble(TroubleKind::SaveFailed, example));
                }
                if let Some(state) = applied.saved {
                    let event = self.game.part().event_no();
                    saving.began(now_ms, event);
                    let part = self.game.encode_part(IncludeRing::No);
                    out.push(RoomEffect::Save(Box::new(SavedState { event, state, part })));
                }
            }
        }
        if matches!(match_end, MatchEnd::Failed { .. })
            && let Ok(taken) = self.game.capture()
        {
            out.push(RoomEffect::Keep(Box::new(taken)));
        }
        if self.phase == Phase::Running {
            self.phase = Phase::Over { since_ms: now_ms };
        }
        self.match_end = Some(match_end);
        self.hold_or_tell_end(now_ms);
        self.is_changed = true;
    }

    /// Has the end written, once the match is released and its last mail has arrived. As long as the row is live, a backup
    /// would deliver that mail if this node died.
    pub(super) fn report_end(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        if let Some(due_ms) = self.end_due_ms()
            && now_ms >= due_ms
            && let Some(match_end) = &self.match_end
        {
            self.is_end_reported = true;
            out.push(RoomEffect::Over(match_end.clone()));
        }
    }

    /// When the end is reported at the latest; none if the match is not over, or its end is reported.
    pub(super) fn end_due_ms(&self) -> Option<u64> {
        match self.phase {
            Phase::Over { since_ms } if !self.is_end_reported => {
                let has_mail = self.game.part().outbox().values().any(Effect::is_mail);
                // The target of a match that was not parked is likely to be parked, and the node cannot wait.
                Some(if has_mail && self.stop_reason != super::NOT_PARKED {
                    since_ms + MAIL_BEFORE_END_MS
                } else {
                    0
                })
            }
            Phase::Starting | Phase::Running | Phase::Over { .. } => None,
        }
    }

    fn note_emptiness(&mut self, now_ms: u64) {
        if self.game.part().human_count() > 0 {
            self.empty_since_ms = None;
        } else {
            self.empty_since_ms.get_or_insert(now_ms);
        }
    }

    /// Whether the last event has caused follow-up events that wait: they come before any other event.
    pub fn is_busy(&self) -> bool {
        self.phase != Phase::Starting && !self.follow_ups.is_empty()
    }

    /// Whether the match is throttled, because a call that was cut off took too much of the thread's time. Its events
    /// may wait until that is over.
    pub fn is_throttled(&self, now_ms: u64) -> bool {
        self.phase == Phase::Running && now_ms < self.throttled_until_ms
    }

    /// Throttles the match for at least this long.
    pub fn throttle(&mut self, now_ms: u64, throttle: Duration) {
        self.throttled_until_ms = self.throttled_until_ms.max(now_ms + throttle.as_millis() as u64);
    }

    /// Until when the match is throttled; a time in the past if it is not.
    pub fn throttled_until_ms(&self) -> u64 {
        self.throttled_until_ms
    }

    /// Applies all follow-ups that wait, because another event is about to be applied. This may take long: whoever can
    /// wait should wait until the room is not busy.
    pub fn finish_busy(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        if self.is_busy() {
            self.run_follow_ups(now_ms, out);
        }
    }

    /// Applies all follow-ups of the last events.
    pub(super) fn run_follow_ups(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        while self.run_follow_up(now_ms, out) {}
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
        let outlives_it = matches!(event, Event::Addressed { .. } | Event::Answer { effect: Some(_), .. });
        if self.match_end.is_none() || outlives_it {
            self.apply(now_ms, event, out);
        }
        true
    }
}
