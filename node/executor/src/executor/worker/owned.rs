//! `Owned`: a room together with the scheduling, replication and listing state that its worker keeps for it.

use std::collections::VecDeque;
use std::time::Duration;

use rookery_base::metrics::ModuleMetrics;
use rookery_cluster::directory::Tenure;
use rookery_mods::Tenancy;
use rookery_protocol::NodeLife;
use rookery_protocol::client::ListedMatch;
use rookery_protocol::peer::MatchView;

use super::groups::Phase;
use super::replica_state::Replicating;
use super::tallies::TallyIndex;
use super::writes::Writes;
use crate::executor::callbacks::Callbacks;
use crate::executor::command::Footing;
use crate::executor::command::{RoomCommand, Step};
use crate::executor::shard::{Listing, Shard};
use crate::executor::waiting::Waiting;
use crate::fence::{Fence, Holds};
use crate::primary::Primary;
use crate::room::{BackupRule, Room, RoomEffect, Writing};
use crate::throttle::Work;

/// One match on a worker: its room, and the worker's bookkeeping for it.
pub(super) struct Owned {
    pub(super) room: Room,
    /// The offset between the match's clock and the thread's clock.
    pub(super) phase: Phase,
    /// Which of the match's inputs may wait for its next tick, as last published in [`Shard::waiting`].
    pub(super) announced: Option<Waiting>,
    /// Inputs that are expected to send nothing, and so are held until the next tick.
    pub(super) held: Vec<Step>,
    /// The match's replication state. `None` if the match gets no backup and was never asked to move.
    pub(super) replicating: Option<Box<Replicating>>,
    /// The epoch under which the match came to this node. The current epoch rises with each new backup.
    pub(super) first_epoch: u64,
    /// The previous owner, if it has become the backup. `None` once the match has opened.
    pub(super) first_backup: Option<Box<NodeLife>>,
    pub(super) writes: Writes,
    /// Whether the match is to be upgraded before it plays on. It gets no backup until then, since a backup would not know that.
    pub(super) awaits_upgrade: bool,
    /// The epoch under which the ended match was removed from the match lists and the directory.
    unlisted_under: Option<u64>,
    /// Commands that came since the match was frozen; none while it is not frozen.
    pub(super) frozen: Option<VecDeque<RoomCommand>>,
    /// Commands that came while the room was busy or throttled; empty while the match is frozen.
    pub(super) deferred: VecDeque<RoomCommand>,
    /// The match time at which the match was suspended because its node is stopping. `None` if it is not suspended.
    pub(super) suspended_ms: Option<u64>,
    /// Why the match is paused; set once its players were told.
    pub(super) paused_for: Option<&'static str>,
    /// The time of the room's current wake-up. Entries for this room in `Wakes` with any other time are stale.
    pub(super) wake_us: Option<u64>,
    /// The room was stepped since the last flush.
    pub(super) dirty: bool,
    /// How the match is shown in lists; none before the first flush.
    pub(super) listing: Option<Option<ListedMatch>>,
    /// The label in the match's published listing, kept to detect changes.
    label: Vec<(String, String)>,
    /// The number of backfill seats in the match's published listing, kept to detect changes.
    backfill_seats: Option<u32>,
    /// The index of the metric counters of the match's module in the worker's `Tallies`.
    pub(super) tally: TallyIndex,
    /// A call took too long here: the match takes no commands until it has left this thread.
    pub(super) is_leaving: bool,
    /// Until when the match stays on a slow thread. `None` once that thread has reported that the match may return.
    pub(super) away_until: Option<Duration>,
    /// For a mod's match, the handle through which it counts against its modder's quotas. `None` for the game's own matches.
    pub(super) tenancy: Option<Box<Tenancy>>,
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
            awaits_upgrade: false,
            unlisted_under: None,
            phase: Phase::new(now_us, began_ms, room.game().part().start().tick_hz),
            announced: None,
            held: Vec::new(),
            room,
            frozen: None,
            deferred: VecDeque::new(),
            suspended_ms: None,
            paused_for: None,
            wake_us: None,
            dirty: false,
            listing: None,
            backfill_seats: None,
            label: Vec::new(),
            tally,
            is_leaving: false,
            away_until: None,
            tenancy: None,
        }
    }

    pub(super) fn footing(&self) -> Footing {
        Footing {
            epoch: self.room.epoch(),
            is_changing: self.frozen.is_some() || self.primary().is_some_and(Primary::is_moving),
            is_over: self.room.match_end().is_some(),
        }
    }

    /// The match as operators see it.
    pub(super) fn view(&mut self, clock: Duration) -> MatchView {
        let mut view = self.room.view();
        let awake = self.room.why_awake(self.match_ms(clock.as_micros() as u64));
        view.awake = awake.map(|why| why.to_string());
        let waits = self
            .replicating
            .as_ref()
            .and_then(|replicating| replicating.waits_for());
        view.waits = self.paused_for.or(waits).map(str::to_owned);
        // Whoever reads `ended` may count on the match's last writes.
        if self.room.match_end().is_some() && self.room.is_open() {
            let is_held = self.primary().is_some_and(|primary| !primary.is_settled());
            if is_held || self.writes.has_effects() || self.room.is_holding() {
                view.status = "running".into();
                view.waits
                    .get_or_insert(if is_held { "backup" } else { "store" }.into());
            }
        }
        view.backup = self.backup().map(|backup| backup.name.clone());
        view
    }

    /// Removes from `effects` those that must wait for the database or the backup. Adds earlier ones whose database write is confirmed.
    pub(super) fn hold(&mut self, now_ms: u64, effects: &mut Vec<RoomEffect>) {
        self.room.hold(now_ms, effects);
        if let Some(replicating) = &mut self.replicating {
            replicating.primary.hold(effects);
        }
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

    /// The category (starting or playing) under which the throttle counts the match's next step, if that step takes long.
    pub(super) fn work(&self) -> Work {
        if self.room.is_open() { Work::Play } else { Work::Start }
    }

    pub(super) fn primary(&self) -> Option<&Primary> {
        self.replicating.as_ref().map(|replicating| &replicating.primary)
    }

    /// The backup node that the match's database row names.
    pub(super) fn backup(&self) -> Option<&NodeLife> {
        self.primary()?.machine().configuration().backup.as_ref()
    }

    /// The match time at which the match's clock was stopped because its node is stopping. `None` if the match is not suspended, or is over
    /// and must continue to write its end.
    pub(super) fn suspended_at_ms(&self) -> Option<u64> {
        self.suspended_ms.filter(|_| self.room.match_end().is_none())
    }

    /// Whether the match must not advance: it is as far ahead of its backup as allowed, or it is halted for its next owner to take over.
    pub(super) fn is_blocked(&self) -> bool {
        self.suspended_at_ms().is_some() || self.primary().is_some_and(|primary| primary.is_blocked(&self.room))
    }

    /// Whether commands for the room must be deferred: it is still busy with the results of its last event, is throttled, is leaving this
    /// thread, or is blocked (see `is_blocked`).
    pub(super) fn has_to_wait(&self, clock: Duration) -> bool {
        self.is_leaving
            || self.room.is_busy()
            || self.is_blocked()
            || self.room.is_throttled(self.match_ms(clock.as_micros() as u64))
    }

    /// Converts thread time (µs) to match time (ms).
    pub(super) fn match_ms(&self, now_us: u64) -> u64 {
        self.phase.match_ms(now_us)
    }

    /// When the room has to be woken, by the thread's clock.
    pub(super) fn next_wake_us(&self) -> Option<u64> {
        let wake_ms = match self.deferred.is_empty() {
            true => self.room.next_wake_ms()?,
            false => self.room.throttled_until_ms(),
        };
        (!self.is_blocked()).then(|| self.thread_us(wake_ms))
    }

    /// Converts match time (ms) to thread time (µs).
    pub(super) fn thread_us(&self, match_ms: u64) -> u64 {
        self.phase.thread_us(match_ms)
    }

    pub(super) fn is_saved(&self) -> bool {
        self.room.config().save_every_ms.is_some()
    }

    /// Returns whether the match's next database write may change places, or carries only events because the lease is over for good.
    pub(super) fn writing(&self, fence: &Fence) -> Writing {
        match self.room.config().leased && fence.is_sealed() {
            true => Writing::OnlyEvents,
            false => Writing::All,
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
        let label = self.room.game().part().label();
        let is_current = is_current && self.label == label;
        if !self.room.take_save_health_changed() && is_current && has_same_seats {
            return;
        }
        self.label = self.room.game().part().label().to_vec();
        let listed = self.room.listing();
        let start = self.room.game().part().start();
        let listing = Listing {
            tenure: Tenure {
                epoch: self.room.epoch(),
                incarnation: start.incarnation.into(),
            },
            module: start.module.clone(),
            listed: listed.clone(),
            label: self.room.config().kin.world.is_none().then(|| self.label.clone()),
            keeps_seats: self.room.game().module().manifest().has_lasting_seats(),
            digest: start.digest,
            quick: start.quick_play && !start.is_locked,
            is_zone: self.room.config().empty_after_ms.is_none(),
            leased: self.room.config().leased,
            is_saved: self.is_saved(),
            saves: self.room.save_health(),
            is_capturable: self.room.game().history().is_some(),
            backup: self.backup().cloned(),
            lacks_backup: self.room.config().backups == BackupRule::Impossible
                || self.primary().is_some_and(|primary| primary.machine().is_degraded()),
            far_home: self.room.config().far_home.clone(),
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
