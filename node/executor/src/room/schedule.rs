//! Computes a room's next wake-up, and runs what is due then: deadlines, timers, the tick with its paced inputs, and saves.
//!
//! Pure as the room is, except that it reads the CPU time of `save`. That decides no event's outcome.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::Seat;
use rookery_protocol::client::LeaveReason;
use rookery_protocol::trap::TrapKind;
use rookery_protocol::trouble::TroubleKind;
use rookery_runtime::matches::event::{EndReason, Event, Topic};
use rookery_runtime::matches::machine::LogLevel;
use rookery_runtime::prefetch::Region;
use rookery_runtime::wasm::thread_cpu_time;

use super::saving::{self, SaveCall, SaveHealth};
use super::{Room, RoomEffect};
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
            return [next_ms, self.life.due_ms(part), self.zone_due_ms()]
                .into_iter()
                .flatten()
                .min();
        }
        let tick_ms = part.next_tick_ms().map(|due_ms| self.tick_pace.not_before(due_ms));
        let play_ms = part.next_timer_ms().into_iter().chain(tick_ms).min();
        let save_ms = self
            .saving
            .running_schedule(part)
            .and_then(|saves| saves.due_ms(part.event_no()));
        let due = [
            play_ms.filter(|_| !part.is_finishing()),
            save_ms.filter(|_| !self.is_starting()),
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
        if !self.life.is_open() || self.is_throttled(now_ms) || !self.drain_follow_ups(now_ms, &has_time, out) {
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
            self.saving.postpone_until(now_ms + SLEEPS_WITHIN_MS);
        }
        let event_no = self.game.part().event_no();
        if self.life.is_running()
            && !self.is_busy()
            && !self.is_starting()
            && (self.saving.running_schedule(self.game.part())).is_some_and(|saves| saves.is_due(now_ms, event_no))
        {
            self.save_now(now_ms, out);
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

    /// Saves the match before its node stops, if it has changed since the last save.
    pub(crate) fn save_last(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let event_no = self.game.part().event_no();
        if let Some(zone) = &mut self.zone {
            zone.write_log.hurry();
            out.extend(self.take_write(now_ms).map(RoomEffect::WriteLog));
        }
        let saves = self.saving.running_schedule(self.game.part());
        if self.life.is_running() && saves.is_some_and(|saves| saves.lacks(event_no)) {
            self.save_now(now_ms, out);
        }
    }

    /// Whether the match uses saves, and the database has not confirmed its latest event.
    pub(crate) fn has_unsaved_events(&self) -> bool {
        let (part, zone) = (self.game.part(), self.zone.as_ref());
        let saves = self.saving.running_schedule(part);
        saves.is_some_and(|saves| saves.saved_event() < part.event_no())
            || zone.is_some_and(|zone| zone.write_log.lacks_events(&self.game))
    }

    /// Stores a snapshot of guest memory before the node stops, unless the last save was one. It includes what `save` leaves out.
    pub(crate) fn save_last_image(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        if self.saving.running_schedule(self.game.part()).is_some() && !self.saving.uses_images() {
            self.save_image(now_ms, out);
        }
    }

    pub(super) fn save_now(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        // A state would not hold the rest of `start`.
        let wants_image = self.is_starting() || self.saving.skips_call(now_ms, self.game.part());
        if wants_image && self.save_image(now_ms, out) {
            return;
        }
        let call = self.call_save(now_ms, out);
        (self.saving).store(now_ms, &mut self.game, &self.config, self.life.is_running(), call, out);
    }

    /// Stores a snapshot of guest memory. Returns false if none can be taken.
    fn save_image(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> bool {
        let image = self.life.is_running().then(|| saving::take_image(&mut self.game));
        let Some(image) = image.flatten() else { return false };
        (self.saving).store_image(now_ms, &mut self.game, &self.config, image, out);
        true
    }

    pub(super) fn call_save(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> SaveCall {
        let (before, cut_cost, began) = (out.len(), self.counts.cut_cost, thread_cpu_time());
        self.apply(now_ms, Event::Save, out);
        let took = thread_cpu_time().saturating_sub(began);
        let state = self.applied.saved.take().ok_or_else(|| {
            let failure = self.applied.failure.as_ref();
            // A trap is how `save` refuses. That is rare by now, and must not send an honest match to the slow thread.
            if failure.is_some_and(|failure| failure.kind == TrapKind::Trap) {
                self.counts.cut_cost = cut_cost;
            }
            saving::why_unsaved(&out[before..], failure)
        });
        SaveCall { state, took }
    }

    /// Records that the current save has finished. `written` is whether the database accepted it.
    pub(crate) fn saved(&mut self, written: bool) {
        self.saving.ended(written);
    }

    /// Updates the save health that operators see, from the result of the current save.
    pub(crate) fn note_saved(&mut self, now_ms: u64, written: bool) {
        self.saving.note_health(now_ms, written);
    }

    /// Forces another save because the database has lost writes, even if nothing has happened in the match.
    pub(crate) fn doubt_saves(&mut self) {
        self.saving.doubt();
        self.renew_write_log(self.game.part().is_consistent());
    }

    /// Whether the match is being saved, and how.
    pub(crate) fn save_health(&self) -> SaveHealth {
        SaveHealth {
            waiting: self.waiting.why(),
            ..self.saving.health()
        }
    }

    /// Whether [`Room::save_health`] has changed since the last call.
    pub(crate) fn take_save_health_changed(&mut self) -> bool {
        self.saving.take_health_changed() | self.waiting.take_changed()
    }

    /// When the next timer of a match without ticks is due.
    pub(crate) fn quiet_until_unix_ms(&self) -> Option<u64> {
        self.game.part().quiet_until_unix_ms()
    }
}
