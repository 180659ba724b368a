//! When a room has something to do, and what it does then.
//!
//! Pure, as the room is.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::client::LeaveReason;
use rookery_protocol::trouble::TroubleKind;
use rookery_protocol::{PlayerId, Seat};
use rookery_runtime::matches::machine::LogLevel;

use super::{Phase, Room, RoomEffect};
use crate::stream::Stream;
use rookery_runtime::matches::event::{EndReason, Event, Topic};
use rookery_runtime::prefetch::Region;

/// How long a match that is over answers gateways that have not confirmed its end.
const OVER_FOR_MS: u64 = 10_000;

impl Room {
    /// When [`Room::wake`] must be called, if no event comes before.
    pub fn next_wake_ms(&self) -> Option<u64> {
        let due_ms = self.due_ms()?;
        Some(match self.phase {
            Phase::Running => due_ms.max(self.throttled_until_ms),
            Phase::Starting | Phase::Over { .. } => due_ms,
        })
    }

    /// Memory that a wake-up needs.
    pub fn regions(&mut self) -> [Region; 3] {
        self.game.regions()
    }

    /// When the room has something to do, whether or not the match is throttled.
    fn due_ms(&self) -> Option<u64> {
        if self.is_busy() {
            return Some(self.game.part().now_ms());
        }
        match self.phase {
            Phase::Starting => None,
            Phase::Over { since_ms } => {
                let next = match self.has_mail() {
                    true => self.mail_due_ms(),
                    false => self.is_end_reported.then_some(since_ms + OVER_FOR_MS),
                };
                next.into_iter()
                    .chain(self.end_due_ms())
                    .chain(self.end_held_until_ms)
                    .min()
            }
            Phase::Running => {
                let part = self.game.part();
                let grace = part.first_away_since_ms().map(|since_ms| since_ms + self.grace_ms);
                let grace = grace.map(|until_ms| until_ms.max(self.seats_held_until_ms));
                let empty = self
                    .empty_after_ms
                    .and_then(|after_ms| self.empty_since_ms.map(|since_ms| since_ms + after_ms));
                let save = self.saving.as_ref().and_then(|saving| saving.due_ms(part.event_no()));
                let save = save.filter(|_| !self.is_starting());
                let reserved = part.reservations().iter();
                let reserved = reserved
                    .filter_map(|invitee| self.reservation_ends_ms(invitee.player))
                    .min();
                let tick = part.next_tick_ms().map(|due_ms| self.tick_pace.not_before(due_ms));
                let play = part.next_timer_ms().into_iter().chain(tick).min();
                let play = play.filter(|_| !part.is_finishing());
                let (empty, mail) = (empty.filter(|_| !part.is_finishing()), self.mail_due_ms());
                [play, grace, empty, save, reserved, self.reclaim_by_ms, mail]
                    .into_iter()
                    .chain([self.watched_until_ms(), self.audience_due_ms()])
                    .flatten()
                    .min()
            }
        }
    }

    /// Does what is due: seats whose grace period is over, the end of an empty match, timers, a tick, a save. Of each kind that
    /// may come in numbers, at least one is done, and more while there is time; the rest stays due. What concerns the players
    /// comes before timers and the tick. The save comes last, and also after a tick that got the match throttled: that may happen
    /// with every tick.
    pub fn wake(&mut self, now_ms: u64, has_time: impl Fn() -> bool, out: &mut Vec<RoomEffect>) {
        if self.phase == Phase::Starting || self.is_throttled(now_ms) || !self.drain_follow_ups(now_ms, &has_time, out)
        {
            return;
        }
        self.expire_watch(now_ms);
        if self.mail_due_ms().is_some_and(|due_ms| now_ms >= due_ms) {
            self.wake_mail(now_ms, out);
        }
        self.report_end(now_ms, out);
        if self.end_held_until_ms.is_some_and(|until_ms| now_ms >= until_ms) {
            self.tell_end();
        }
        if self.phase != Phase::Running || !self.drain_follow_ups(now_ms, &has_time, out) {
            return;
        }
        while now_ms >= self.seats_held_until_ms
            && let Some(seat) = self.game.part().first_away_seat(now_ms.saturating_sub(self.grace_ms))
        {
            if self.phase != Phase::Running {
                return;
            }
            self.apply(
                now_ms,
                Event::Leave {
                    seat,
                    reason: LeaveReason::TimedOut,
                },
                out,
            );
            if !self.drain_follow_ups(now_ms, &has_time, out) {
                return;
            }
            if !has_time() {
                break;
            }
        }
        if self.reclaim_by_ms.is_some_and(|by_ms| now_ms >= by_ms) {
            self.reclaim_by_ms = None;
            self.mark_unclaimed_away(now_ms, out);
        }
        self.expire_reservations(now_ms, out);
        if let (Some(after_ms), Some(since_ms)) = (self.empty_after_ms, self.empty_since_ms)
            && now_ms >= since_ms + after_ms
            && !self.game.part().is_finishing()
        {
            self.end(now_ms, EndReason::Empty, out);
        }
        self.wake_audience(now_ms, out);
        self.play_due(now_ms, &has_time, out);
        let event_no = self.game.part().event_no();
        if self.phase == Phase::Running
            && !self.is_busy()
            && !self.is_starting()
            && self
                .saving
                .as_ref()
                .is_some_and(|saving| saving.is_due(now_ms, event_no))
        {
            self.save_now(now_ms, out);
        }
    }

    /// Timers, paced inputs and the tick.
    fn play_due(&mut self, now_ms: u64, has_time: &impl Fn() -> bool, out: &mut Vec<RoomEffect>) {
        if self.phase != Phase::Running || !self.drain_follow_ups(now_ms, has_time, out) {
            return;
        }
        while !self.game.part().is_finishing()
            && let Some(id) = self.game.part().due_timer(now_ms)
        {
            self.apply(now_ms, Event::Timer { id }, out);
            if !self.drain_follow_ups(now_ms, has_time, out) || self.phase != Phase::Running {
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
            if self.tick_ms > 0 && now_ms >= due.due_ms + self.tick_ms {
                self.counts.ticks_late += 1;
                self.counts.ticks_skipped += (now_ms - due.due_ms) / self.tick_ms;
            }
            self.counts.tick_late_ms = Some(now_ms.saturating_sub(due.due_ms));
            let at_ms = self.tick_time_ms(now_ms);
            let elapsed_ms = due.elapsed_ms.saturating_sub((now_ms - at_ms) as u32);
            self.apply(at_ms, Event::Tick { elapsed_ms }, out);
            let hz = self.game.part().start().tick_hz;
            if let Some((level, line)) = self.tick_pace.ticked(now_ms, self.applied.cpu, hz) {
                out.extend((level == LogLevel::Warn).then(|| RoomEffect::trouble(TroubleKind::SlowTicks, &line)));
                out.push(RoomEffect::Log { level, line });
            }
            self.drain_follow_ups(now_ms, has_time, out);
        }
    }

    /// Marks players as away whose seats no gateway has reclaimed.
    fn mark_unclaimed_away(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let part = self.game.part();
        let is_heard = |seat: Seat| self.streams.iter().any(|stream| stream.has(seat));
        let silent: Vec<Seat> = part
            .seats()
            .filter(|(seat, seated)| seated.player.is_some() && !is_heard(*seat))
            .map(|(seat, _)| seat)
            .collect();
        for seat in silent {
            self.mark_away(now_ms, seat, out);
        }
    }

    /// Frees the seats of invited players who have not joined in time.
    fn expire_reservations(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let players: Vec<PlayerId> = self
            .game
            .part()
            .reservations()
            .iter()
            .map(|invitee| invitee.player)
            .filter(|player| {
                self.reservation_ends_ms(*player)
                    .is_some_and(|until_ms| now_ms >= until_ms)
            })
            .collect();
        for player in players {
            if self.phase != Phase::Running {
                return;
            }
            self.withdraw_invitation(now_ms, player, LeaveReason::TimedOut, out);
        }
    }

    /// An invited player does not join: the seat is free for others, and the match logic is signalled.
    pub(super) fn withdraw_invitation(
        &mut self,
        now_ms: u64,
        player: PlayerId,
        reason: LeaveReason,
        out: &mut Vec<RoomEffect>,
    ) {
        self.apply(now_ms, Event::Unreserve { player }, out);
        self.run_follow_ups(now_ms, out);
        if self.phase == Phase::Running && self.match_end.is_none() {
            let topic = Topic::InviteeAbsent { player, reason };
            self.apply(now_ms, Event::Signal { topic }, out);
            self.run_follow_ups(now_ms, out);
        }
    }

    /// Whether the room may be dropped: the match is over, its mail has arrived, and all gateways have confirmed the
    /// end, or had the time to.
    pub fn is_done(&self, now_ms: u64) -> bool {
        match self.phase {
            Phase::Over { .. } if self.is_busy() || self.has_mail() || !self.is_end_reported => false,
            Phase::Over { .. } if self.end_held_until_ms.is_some() => false,
            Phase::Over { since_ms } => now_ms >= since_ms + OVER_FOR_MS || self.streams.iter().all(Stream::is_settled),
            Phase::Starting | Phase::Running => false,
        }
    }
}
