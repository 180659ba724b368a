//! Decides when a match may fall asleep, and what it stores then. docs/internals/sleep.md has the design.
//!
//! Pure. The room only reports that it is ready to sleep, and its node decides. Invariant: a match sleeps only while it has no work in
//! progress. So its saved state and its host-side state (`HostPart`) are the whole match, and it waits for nothing but time.

#![deny(clippy::disallowed_methods)]

use bytes::Bytes;
use rookery_protocol::PlayerId;
use rookery_runtime::matches::effect::EffectId;
use rookery_runtime::matches::event::Event;
use rookery_runtime::matches::machine::Match;
use rookery_runtime::matches::part::{HostPart, Nap};
use rookery_runtime::wasm::Image;

use super::{Awake, Room, RoomEffect, admission, repeats};

/// A match stays awake if something is due within its `sleepAfterMs`, clamped between this and `SOON_MAX_MS`. This lower bound exceeds the
/// lead time with which a sleeping match is woken.
const SOON_MIN_MS: u64 = 3_000;
const SOON_MAX_MS: u64 = 60_000;

/// The options for putting a match to sleep.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Bedtime {
    /// Whether an operator has ordered the sleep. The match then does not wait for its idle time, or for players to leave.
    pub is_ordered: bool,
    /// Extra time to skip: the match wakes as if it had slept this much longer.
    pub skip_ms: u64,
    /// Whether to store a memory snapshot, because the guest's `load` does not accept what its `save` returns.
    pub needs_image: bool,
}

/// Everything that is stored of a match when it falls asleep.
#[derive(Debug)]
pub struct Sleeper {
    pub content: SleeperContent,
    pub part: HostPart,
    /// The players whom quick play and matchmaking queues lead back to this match.
    pub awaited: Vec<PlayerId>,
    /// How long until the match must be woken for a timer or deadline. `None` if it has none.
    pub wakes_in_ms: Option<u64>,
}

/// The guest's stored state during sleep: what `save` returned, or a snapshot of its memory.
#[derive(Debug)]
pub enum SleeperContent {
    State(Bytes),
    Image(Box<Image>),
}

impl Sleeper {
    /// The players who keep a seat.
    pub fn players(&self) -> Vec<PlayerId> {
        let seats = self
            .part
            .seats()
            .filter(|(_, seated)| seated.role == rookery_protocol::client::Role::Player);
        seats.filter_map(|(_, seated)| seated.player).collect()
    }
}

impl Room {
    /// Records after a step whether any player is connected or anybody is watching, which keeps the match awake.
    pub(super) fn note_company(&mut self, now_ms: u64) {
        let is_attended = self.game.part().connected_count() > 0 || self.audience.has_watchers();
        self.drowsiness.note_start(now_ms, &self.game);
        self.drowsiness.note(now_ms, is_attended);
    }

    /// Emits `RoomEffect::Drowsy` if the match is ready to sleep. Returns whether that happened at the first check since it became idle.
    pub(super) fn look_for_sleep(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> bool {
        let is_drowsy = self.drowsiness.take_look(now_ms) && self.what_is_under_way().is_none();
        out.extend(is_drowsy.then_some(RoomEffect::Drowsy));
        is_drowsy && self.drowsiness.was_first_look()
    }

    /// What keeps the match awake, for operators. None if its module never sleeps.
    pub(crate) fn why_awake(&self, now_ms: u64) -> Option<Awake> {
        let why = (self.who_is_there(now_ms)).or_else(|| self.what_is_under_way());
        let why = why.or(self.drowsiness.refused).unwrap_or(Awake::Recent { left_ms: 0 });
        (why != Awake::NeverSleeps).then_some(why)
    }

    fn why_sleepless(&self) -> Option<Awake> {
        let asks = self.game.module().manifest().sleep_after_ms().is_some();
        let why = if asks { Awake::NotStored } else { Awake::NeverSleeps };
        self.drowsiness.after_ms.is_none().then_some(why)
    }

    fn who_is_there(&self, now_ms: u64) -> Option<Awake> {
        let connected = self.game.part().connected_count();
        let left_ms = self
            .drowsiness
            .until_ms
            .map_or(0, |until_ms| until_ms.saturating_sub(now_ms));
        self.why_sleepless().or(match () {
            () if connected > 0 => Some(Awake::Connected(connected)),
            () if self.audience.has_watchers() => Some(Awake::Watched),
            () if left_ms > 0 => Some(Awake::Recent { left_ms }),
            () => None,
        })
    }

    fn what_is_under_way(&self) -> Option<Awake> {
        let part = self.game.part();
        let has_requests =
            !part.outbox().is_empty() || self.is_busy() || self.mail.has_mail(part) || part.leavers().next().is_some();
        Some(match () {
            () if self.life.end().is_some() || part.is_finishing() => Awake::Ending,
            () if !self.life.is_running() || self.is_starting() => Awake::Starting,
            () if has_requests || self.waiting_inputs().next().is_some() => Awake::Requests,
            () if !part.reservations().is_empty() || self.backfill_seats().is_some() => Awake::Invited,
            () if self.zone.as_ref().is_some_and(|zone| !zone.is_settled(part)) => Awake::Writing,
            () if self.write_log.as_ref().is_some_and(|write_log| !write_log.is_settled()) => Awake::Writing,
            () if self.upgrade_watch.has_failures() => Awake::Upgraded,
            () => return None,
        })
    }

    /// The id before which no effect can be repeated, once the database has stored this match as sleeping.
    pub(crate) fn first_effect_after_sleep(&self) -> EffectId {
        repeats::first_open(self.game.part())
    }

    /// Captures the state that is stored while the match sleeps. From then on the match must take no event on this node, unless the sleep
    /// is known to have failed.
    ///
    /// # Errors
    /// What keeps it awake.
    pub(crate) fn fall_asleep(
        &mut self,
        now_ms: u64,
        bedtime: Bedtime,
        out: &mut Vec<RoomEffect>,
    ) -> Result<Sleeper, Awake> {
        let why = if bedtime.is_ordered {
            self.why_sleepless()
        } else {
            self.who_is_there(now_ms)
        };
        if let Some(why) = why.or_else(|| self.what_is_under_way()) {
            return Err(why);
        }
        if now_ms < self.drowsiness.expects_until_ms {
            return Err(self.drowsiness.refuse(now_ms, Awake::Requests));
        }
        let within_ms = self.drowsiness.after_ms.unwrap_or(0).clamp(SOON_MIN_MS, SOON_MAX_MS);
        let soon_ms = if bedtime.is_ordered { 0 } else { now_ms + within_ms };
        let deadline_ms = self.grace.ends_ms(self.game.part());
        if deadline_ms.is_some_and(|deadline_ms| deadline_ms < soon_ms) {
            return Err(self.drowsiness.refuse(now_ms, Awake::Deadline));
        }
        let state = self.call_save(now_ms, out);
        let notes = std::mem::take(&mut self.applied.timer_notes);
        debug_assert!(self.applied.record.event == Event::Save || !self.life.is_running());
        if let Some(why) = self.what_is_under_way() {
            return Err(why);
        }
        let timer = self.game.part().next_timer_except(&notes.pausing);
        if let Some((due_ms, id)) = timer.filter(|(due_ms, _)| *due_ms < soon_ms) {
            let in_ms = due_ms.saturating_sub(now_ms);
            return Err(self.drowsiness.refuse(now_ms, Awake::Timer { id, in_ms }));
        }
        let content = match state {
            Some(state) if !state.is_empty() && !notes.has_unsaved && !bedtime.needs_image => {
                SleeperContent::State(state)
            }
            Some(_) | None => match take_image(&mut self.game) {
                Some(image) => SleeperContent::Image(Box::new(image)),
                None => return Err(self.drowsiness.refuse(now_ms, Awake::Unstorable)),
            },
        };
        let part = self.game.part();
        // Only a running match finds out whether those who seem connected still are.
        let for_players_ms = (part.connected_count() > 0).then_some(now_ms);
        let due = [timer.map(|(due_ms, _)| due_ms), deadline_ms, for_players_ms];
        let nap = Nap {
            since_ms: now_ms,
            pausing: notes.pausing,
            empty_since_ms: self.grace.empty_since_ms(),
            upgrade: self.upgrade_watch.for_sleep(),
            failing: self.retries.for_sleep(part),
        };
        Ok(Sleeper {
            content,
            part: part.asleep(nap, bedtime.skip_ms),
            awaited: admission::awaited(&self.game),
            wakes_in_ms: (due.into_iter().flatten().min())
                .map(|due_ms| due_ms.saturating_sub(now_ms + bedtime.skip_ms)),
        })
    }
}

/// Snapshots the guest's memory, unless the match is over. The snapshot also becomes the base of the match's history, sharing its pages.
fn take_image(game: &mut Match) -> Option<Image> {
    if !game.is_running() {
        return None;
    }
    game.renew_base();
    game.history()?.image().cloned()
}
