//! Computes a room's next wake-up, and runs what is due then: deadlines, timers, the tick with its paced inputs, and saves.
//!
//! Pure, as the room is.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::Seat;
use rookery_protocol::client::LeaveReason;
use rookery_protocol::trouble::TroubleKind;
use rookery_runtime::matches::event::{EndReason, Event, Topic};
use rookery_runtime::matches::machine::LogLevel;
use rookery_runtime::prefetch::Region;

use super::{Room, RoomEffect, Writing};
use crate::stream::Stream;

/// How long a periodic save is postponed when the match is about to fall asleep, which saves it anyway.
const SLEEPS_WITHIN_MS: u64 = 20;

impl Room {
    /// When [`Room::wake`] must be called, if no event comes before.
    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        let due_ms = self.due_ms()?;
        Some(match self.life.is_running() {
            true => due_ms.max(self.throttled_until_ms),
            false => due_ms,
        })
    }

    /// The memory regions that a wake-up will touch, for prefetching.
    pub(crate) fn regions(&mut self) -> [Region; 3] {
        self.game.regions()
    }

    /// When the room has something to do, whether or not the match is throttled.
    fn due_ms(&self) -> Option<u64> {
        let part = self.game.part();
        if self.is_busy() {
            return Some(part.now_ms());
        }
        if !self.life.is_open() {
            return None;
        }
        if self.life.is_over() {
            let next_ms = match self.mail.has_mail(part) {
                true => self.post_due_ms(),
                false => self.life.lingers_until_ms().filter(|_| !self.is_holding()),
            };
            return [
                next_ms,
                self.life.due_ms(part),
                self.zone_due_ms(),
                self.saving_due_ms(),
            ]
            .into_iter()
            .flatten()
            .min();
        }
        let tick_ms = part.next_tick_ms().map(|due_ms| self.tick_pace.not_before(due_ms));
        let play_ms = part.next_timer_ms().into_iter().chain(tick_ms).min();
        let due = [
            play_ms.filter(|_| !part.is_finishing()),
            self.saving_due_ms(),
            self.grace.due_ms(part),
            self.reservations.due_ms(part),
            self.post_due_ms(),
            self.zone_due_ms(),
            self.upgrade_watch.due_ms(),
            self.audience.due_ms(&self.game),
            self.drowsiness.due_ms(),
        ];
        due.into_iter().flatten().min()
    }

    /// Runs what is due: expired grace periods, the end of an empty match, timers, a tick, a save. Where many of one kind are due, it
    /// handles at least one, and more while `has_time` allows. The rest stays due.
    ///
    /// Work that concerns players comes before timers and the tick. The save comes last. It also runs after a tick that got the match
    /// throttled, since that may happen on every tick.
    pub fn wake(&mut self, now_ms: u64, has_time: impl Fn() -> bool, out: &mut Vec<RoomEffect>) {
        if !self.life.is_open() || self.is_throttled(now_ms) {
            return;
        }
        self.run_due(now_ms, has_time, out);
        self.write_state(now_ms, Writing::All, out);
        if let Some(write_log) = &mut self.write_log {
            write_log.check_health(now_ms);
        }
    }

    fn run_due(&mut self, now_ms: u64, has_time: impl Fn() -> bool, out: &mut Vec<RoomEffect>) {
        if !self.drain_follow_ups(now_ms, &has_time, out) {
            return;
        }
        let is_due = |due_ms: Option<u64>| due_ms.is_some_and(|due_ms| now_ms >= due_ms);
        if is_due(self.upgrade_watch.due_ms()) {
            self.keep_version(now_ms);
        }
        if is_due(self.post_due_ms()) {
            self.wake_post(now_ms, out);
        }
        self.wake_zone(now_ms, out);
        self.life.report_end(now_ms, self.game.part(), out);
        if self.life.is_held_end_due(now_ms) {
            self.tell_end();
        }
        if !self.life.is_running() || !self.drain_follow_ups(now_ms, &has_time, out) {
            return;
        }
        loop {
            if !self.ring_before_deadline(now_ms, &has_time, out) {
                return;
            }
            let Some(seat) = self.grace.lapsed_seat(now_ms, self.game.part()) else {
                break;
            };
            if !self.life.is_running() {
                return;
            }
            let reason = LeaveReason::TimedOut;
            self.apply(now_ms, Event::Leave { seat, reason }, out);
            if !self.drain_follow_ups(now_ms, &has_time, out) {
                return;
            }
            if !has_time() {
                break;
            }
        }
        if self.grace.take_reclaim_due(now_ms) {
            self.mark_unclaimed_away(now_ms, out);
        }
        for player in self.reservations.expired(now_ms, self.game.part()) {
            if self.life.is_running() {
                self.withdraw_invitation(now_ms, player, LeaveReason::TimedOut, out);
            }
        }
        if is_due(self.grace.empty_until_ms(self.game.part())) {
            self.end(now_ms, EndReason::Empty, out);
        }
        if let Some(watchers) = self.audience.wake(now_ms, &self.game) {
            let topic = Topic::Audience { watchers };
            self.external_event(now_ms, Event::Signal { topic }, out);
        }
        self.play_due(now_ms, &has_time, out);
        if self.look_for_sleep(now_ms, out) {
            // It is about to be saved anyway.
            self.postpone_save(now_ms + SLEEPS_WITHIN_MS);
        }
    }

    /// Fires the timers that were due before a grace period or the empty-match timeout expired, since a sleeping match may have missed
    /// both. Returns whether all of them were fired.
    fn ring_before_deadline(&mut self, now_ms: u64, has_time: &impl Fn() -> bool, out: &mut Vec<RoomEffect>) -> bool {
        while let Some(ends_ms) = self
            .grace
            .ends_ms(self.game.part())
            .filter(|ends_ms| *ends_ms <= now_ms)
            && let Some(id) = self.game.part().due_timer(ends_ms.saturating_sub(1))
            && self.game.module().manifest().sleep_after_ms().is_some()
            && !self.game.part().is_finishing()
            && self.life.is_running()
        {
            self.apply(now_ms, Event::Timer { id }, out);
            if !self.drain_follow_ups(now_ms, has_time, out) || !has_time() {
                return false;
            }
        }
        true
    }

    /// Runs the timers that are due, and then the paced inputs and the tick.
    fn play_due(&mut self, now_ms: u64, has_time: &impl Fn() -> bool, out: &mut Vec<RoomEffect>) {
        if !self.life.is_running() || !self.drain_follow_ups(now_ms, has_time, out) {
            return;
        }
        while !self.game.part().is_finishing()
            && let Some(id) = self.game.part().due_timer(now_ms)
        {
            self.apply(now_ms, Event::Timer { id }, out);
            if !self.drain_follow_ups(now_ms, has_time, out) || !self.life.is_running() {
                return;
            }
            // A thousand timers may be due at once, and each may use up the time of a whole call.
            if self.game.part().due_timer(now_ms).is_some() && !has_time() {
                break;
            }
        }
        if !self.game.part().is_finishing()
            && let Some(due) = self.game.part().due_tick(now_ms)
            && now_ms >= self.tick_pace.not_before(due.due_ms)
            && self.apply_paced(now_ms, due.due_ms, has_time, out)
        {
            let hz = self.game.part().start().tick_hz;
            let tick_ms = u64::from(1_000u32.checked_div(hz).unwrap_or(0));
            if tick_ms > 0 && now_ms >= due.due_ms + tick_ms {
                self.counts.ticks_late += 1;
                self.counts.ticks_skipped += (now_ms - due.due_ms) / tick_ms;
            }
            self.counts.tick_late_ms = Some(now_ms.saturating_sub(due.due_ms));
            let at_ms = self.inputs.tick_time_ms(now_ms, self.game.part());
            let elapsed_ms = due.elapsed_ms.saturating_sub((now_ms - at_ms) as u32);
            self.apply(at_ms, Event::Tick { elapsed_ms }, out);
            if let Some((level, line)) = self.tick_pace.ticked(now_ms, self.applied.cpu, hz) {
                out.extend((level == LogLevel::Warn).then(|| RoomEffect::trouble(TroubleKind::SlowTicks, &line)));
                out.push(RoomEffect::Log { level, line });
            }
            self.drain_follow_ups(now_ms, has_time, out);
        }
    }

    /// Applies the paced inputs of the tick that is due, while there is time and at least one. Returns whether the tick may begin.
    fn apply_paced(
        &mut self,
        now_ms: u64,
        due_ms: u64,
        has_time: &impl Fn() -> bool,
        out: &mut Vec<RoomEffect>,
    ) -> bool {
        while let Some(due) = self.inputs.next_due(now_ms, due_ms, &mut self.streams) {
            let at_ms = self.inputs.tick_time_ms(now_ms, self.game.part());
            self.apply_due(at_ms, due, out);
            if !self.drain_follow_ups(at_ms, has_time, out)
                || !self.life.is_running()
                || self.game.part().is_finishing()
                || !has_time()
            {
                return false;
            }
        }
        true
    }

    /// Marks players as away whose seats no gateway has reclaimed.
    fn mark_unclaimed_away(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let part = self.game.part();
        let is_heard = |seat: Seat| self.streams.of_seat(seat).is_some();
        let silent: Vec<Seat> = part
            .seats()
            .filter(|(seat, seated)| seated.player.is_some() && !is_heard(*seat))
            .map(|(seat, _)| seat)
            .collect();
        for seat in silent {
            self.mark_away(now_ms, seat, out);
        }
    }

    /// Whether the room may be dropped: the match is over, its mail has arrived, and all gateways have confirmed the
    /// end, or had the time to.
    pub fn is_done(&self, now_ms: u64) -> bool {
        self.life.lingers_until_ms().is_some_and(|until_ms| {
            let waits =
                self.is_busy() || self.mail.has_mail(self.game.part()) || self.life.is_end_held() || self.is_holding();
            !waits && (now_ms >= until_ms || self.streams.iter().all(Stream::is_settled))
        })
    }

    /// When the next timer of a match without ticks is due.
    pub(crate) fn quiet_until_unix_ms(&self) -> Option<u64> {
        self.game.part().quiet_until_unix_ms()
    }
}
