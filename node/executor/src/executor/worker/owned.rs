//! A room, and what its thread keeps beside it.

use std::collections::VecDeque;
use std::time::Duration;

use rookery_base::metrics::ModuleMetrics;
use rookery_cluster::directory::Tenure;
use rookery_protocol::NodeLife;
use rookery_protocol::client::ListedMatch;
use rookery_protocol::peer::MatchView;
use rookery_store::Save;

use super::replica_state::Replicating;
use super::tallies::TallyIndex;
use super::writes::Writes;
use crate::executor::callbacks::Callbacks;
use crate::executor::command::RoomCommand;
use crate::executor::shard::{Listing, Shard};
use crate::fence::Holds;
use crate::primary::Primary;
use crate::room::{BackupRule, Room, SavedState};

/// Matches of one tick rate tick together, at times this far apart. To sleep and wake costs as much as three ticks. No tick is held back
/// for it: a match's clock is set forward by less than this when it comes to the node.
const PHASE_MS: u64 = 4;

/// One match of a thread.
pub(super) struct Owned {
    pub(super) room: Room,
    /// The thread's time at which the match's time was 0, in microseconds; negative for a match that began elsewhere. It is a whole
    /// millisecond, and so is every wake-up: the thread sleeps and wakes once for all that are due in one.
    origin_us: i64,
    /// None for a match that has no backup to get, and was never asked to move.
    pub(super) replicating: Option<Box<Replicating>>,
    /// The epoch under which the match came to this node. Each new backup means a later one.
    pub(super) first_epoch: u64,
    /// The previous owner, if it has become the backup. None once the match is released.
    pub(super) first_backup: Option<Box<NodeLife>>,
    pub(super) writes: Writes,
    /// The epoch under which the lists and the directory know that the match is over.
    unlisted_under: Option<u64>,
    /// Commands that came since the match was frozen; none while it is not frozen.
    pub(super) frozen: Option<VecDeque<RoomCommand>>,
    /// Commands that came while the room was busy or throttled; empty while the match is frozen.
    pub(super) deferred: VecDeque<RoomCommand>,
    /// Why the match is paused; set once its players were told.
    pub(super) paused_for: Option<&'static str>,
    /// The wake-up in `Wakes` that is valid; others are stale.
    pub(super) wake_us: Option<u64>,
    /// The room was stepped since the last flush.
    pub(super) dirty: bool,
    /// How the match is shown in lists; none before the first flush.
    pub(super) listing: Option<Option<ListedMatch>>,
    /// The seats for backfill that its listing has.
    backfill_seats: Option<u32>,
    /// Where its module is counted.
    pub(super) tally: TallyIndex,
    /// A call took too long here: the match goes to a slow thread next.
    pub(super) is_leaving: bool,
    /// Until when it stays on the slow thread; none once that thread has said that it may return.
    pub(super) away_until: Option<Duration>,
}

/// A match on its way from one thread to another, with the metrics of its module.
pub(crate) struct Parcel {
    pub(super) owned: Box<Owned>,
    pub(super) metrics: ModuleMetrics,
}

impl Owned {
    /// A new room. `now_us` is the thread's time, and `began_ms` the match's.
    pub(super) fn new(room: Room, now_us: u64, began_ms: u64, tally: TallyIndex) -> Self {
        Self {
            replicating: None,
            first_epoch: room.epoch(),
            first_backup: None,
            writes: Writes::default(),
            unlisted_under: None,
            origin_us: origin_us(now_us, began_ms, room.game().part().start().tick_hz),
            room,
            frozen: None,
            deferred: VecDeque::new(),
            paused_for: None,
            wake_us: None,
            dirty: false,
            listing: None,
            backfill_seats: None,
            tally,
            is_leaving: false,
            away_until: None,
        }
    }

    /// The match as operators see it.
    pub(super) fn view(&mut self) -> MatchView {
        let mut view = self.room.view();
        let waits = self
            .replicating
            .as_ref()
            .and_then(|replicating| replicating.waits_for());
        view.waits = self.paused_for.or(waits).map(str::to_owned);
        // Whoever reads `ended` may count on the match's last writes.
        if self.room.match_end().is_some() && self.room.is_open() {
            let is_held = self.primary().is_some_and(|primary| !primary.is_settled());
            if is_held || self.writes.has_effects() {
                view.status = "running".into();
                view.waits
                    .get_or_insert(if is_held { "backup" } else { "store" }.into());
            }
        }
        view.backup = self.backup().map(|backup| backup.name.clone());
        view
    }

    /// Whether the match may neither send nor take events: it is frozen, or held under a lease that has lapsed.
    pub(super) fn is_paused(&self, lease: impl FnOnce() -> Holds) -> bool {
        self.frozen.is_some() || self.is_lapsed(lease)
    }

    /// Whether the match is held under a lease that has lapsed.
    pub(super) fn is_lapsed(&self, lease: impl FnOnce() -> Holds) -> bool {
        self.room.config().leased
            && match self.primary() {
                Some(primary) => !primary.machine().may_speak(lease().at(0)),
                None => lease() != Holds::ForAll,
            }
    }

    pub(super) fn primary(&self) -> Option<&Primary> {
        self.replicating.as_ref().map(|replicating| &replicating.primary)
    }

    /// The backup that the match's row names.
    pub(super) fn backup(&self) -> Option<&NodeLife> {
        self.primary()?.machine().configuration().backup.as_ref()
    }

    /// Whether the match is as far ahead of its backup as it may be, or stands still for its next owner.
    pub(super) fn is_blocked(&self) -> bool {
        self.primary().is_some_and(|primary| primary.is_blocked(&self.room))
    }

    /// Whether commands for the room must be deferred: it is busy with the results of its last event, rests, leaves this thread, or is
    /// blocked.
    pub(super) fn has_to_wait(&self, clock: Duration) -> bool {
        self.is_leaving
            || self.room.is_busy()
            || self.is_blocked()
            || self.room.is_throttled(self.match_ms(clock.as_micros() as u64))
    }

    /// The match's time at this time of the thread.
    pub(super) fn match_ms(&self, now_us: u64) -> u64 {
        match_ms(self.origin_us, now_us)
    }

    /// When the room has to be woken, by the thread's clock.
    pub(super) fn next_wake_us(&self) -> Option<u64> {
        let wake_ms = match self.deferred.is_empty() {
            true => self.room.next_wake_ms()?,
            false => self.room.throttled_until_ms(),
        };
        (!self.is_blocked()).then(|| self.thread_us(wake_ms))
    }

    /// The thread's time at this time of the match.
    pub(super) fn thread_us(&self, match_ms: u64) -> u64 {
        (self.origin_us + match_ms as i64 * 1_000).max(0) as u64
    }

    /// A state of this match, as the store takes it.
    pub(super) fn save_of(&self, saved: SavedState) -> Save {
        Save {
            id: self.room.id(),
            epoch: self.room.epoch(),
            incarnation: self.room.game().part().start().incarnation.into(),
            event: saved.event,
            saved_by: self.room.config().version.to_string(),
            state: saved.state,
            part: saved.part,
        }
    }

    /// Updates how the match is shown in lists and in the directory, if that changed since the last call.
    pub(super) fn update_listing(&mut self, shard: &Shard, callbacks: &dyn Callbacks) {
        if self.room.match_end().is_some() {
            return self.unlist(shard, callbacks);
        }
        let is_current = self
            .listing
            .as_ref()
            .is_some_and(|listed| self.room.is_listed_as(listed.as_ref()));
        let backfill_seats = self.room.backfill_seats();
        let has_same_seats = std::mem::replace(&mut self.backfill_seats, backfill_seats) == backfill_seats;
        if !self.room.take_save_health_changed() && is_current && has_same_seats {
            return;
        }
        let listed = self.room.listing();
        let start = self.room.game().part().start();
        let listing = Listing {
            tenure: Tenure {
                epoch: self.room.epoch(),
                incarnation: start.incarnation.into(),
            },
            module: start.module.clone(),
            listed: listed.clone(),
            digest: start.digest,
            quick: start.quick_play,
            is_zone: self.room.config().empty_after_ms.is_none(),
            leased: self.room.config().leased,
            is_saved: self.room.config().save_every_ms.is_some(),
            saves: self.room.save_health(),
            is_capturable: self.room.game().history().is_some(),
            backup: self.backup().cloned(),
            lacks_backup: self.room.config().backups == BackupRule::Impossible
                || self.primary().is_some_and(|primary| primary.machine().is_degraded()),
            backfill_seats,
        };
        let tenure = listing.tenure;
        let before = shard.listings().insert(start.match_id, listing);
        if before.is_none_or(|before| before.tenure.epoch != tenure.epoch) {
            callbacks.match_here(start.match_id, tenure, start.name.as_deref());
        }
        self.listing = Some(listed);
    }

    /// Takes a match that is over out of the lists and the directory.
    fn unlist(&mut self, shard: &Shard, callbacks: &dyn Callbacks) {
        let (match_id, epoch) = (self.room.id(), self.room.epoch());
        if self.unlisted_under.replace(epoch) == Some(epoch) {
            return;
        }
        if !self.writes.is_end_written() {
            shard.ending().insert(match_id, epoch);
        }
        if shard.listings().remove(&match_id).is_some() {
            callbacks.match_gone(match_id);
        }
    }
}

/// The last whole millisecond of the thread's time from which a match that is at `began_ms` now is not ahead of its own time, and ticks
/// in one of the phases of its rate.
fn origin_us(now_us: u64, began_ms: u64, tick_hz: u32) -> i64 {
    let (origin_ms, hz) = ((now_us / 1_000) as i64 - began_ms as i64, u64::from(tick_hz));
    // Ticks repeat every second. This is how long after a tick of a match that began with the thread this one begins.
    let within_ms = origin_ms.rem_euclid(1_000) as u64;
    let phase_ms = match hz {
        0 => 0,
        _ => within_ms - (within_ms * hz / 1_000 * 1_000).div_ceil(hz),
    };
    (origin_ms - (phase_ms % PHASE_MS) as i64) * 1_000
}

fn match_ms(origin_us: i64, now_us: u64) -> u64 {
    (now_us as i64).saturating_sub(origin_us).max(0) as u64 / 1_000
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn matches_wake_on_whole_milliseconds_of_their_thread_whenever_they_began(
            now_us in 0u64..1 << 50,
            began_ms in 0u64..1 << 40,
            tick_hz in 1u32..=128,
        ) {
            prop_assert_eq!(match_ms(origin_us(now_us, began_ms, 0), now_us), began_ms);
            let origin_us = origin_us(now_us, began_ms, tick_hz);
            prop_assert_eq!(origin_us % 1_000, 0);
            prop_assert!((began_ms..began_ms + PHASE_MS).contains(&match_ms(origin_us, now_us)));
        }
    }

    #[test]
    fn matches_of_one_rate_share_few_wake_ups_evenly() {
        let mut ticks = std::collections::BTreeMap::new();
        for created_ms in 0..1_000 {
            let first_tick_us = origin_us(created_ms * 1_000, 70_000, 20).rem_euclid(50_000);
            *ticks.entry(first_tick_us).or_insert(0) += 1;
        }
        assert_eq!((ticks.len(), ticks.values().max()), (13, Some(&80)));
    }
}
