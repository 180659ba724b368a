//! A room, and what its thread keeps beside it.

use std::collections::VecDeque;
use std::time::Duration;

use rookery_base::metrics::ModuleMetrics;
use rookery_cluster::directory::Tenure;
use rookery_mods::Tenancy;
use rookery_protocol::NodeLife;
use rookery_protocol::client::ListedMatch;
use rookery_protocol::peer::MatchView;
use rookery_store::Save;

use super::groups::Phase;
use super::replica_state::Replicating;
use super::tallies::TallyIndex;
use super::writes::Writes;
use crate::executor::callbacks::Callbacks;
use crate::executor::command::Footing;
use crate::executor::command::{RoomCommand, Step};
use crate::executor::shard::{Listing, Shard};
use crate::executor::waiting::Waiting;
use crate::fence::Holds;
use crate::primary::Primary;
use crate::room::{BackupRule, Room, RoomEffect, SavedState};
use crate::throttle::Work;

/// One match of a thread.
pub(super) struct Owned {
    pub(super) room: Room,
    /// How the match's time lies on the thread's.
    pub(super) phase: Phase,
    /// The match's entry in [`Shard::waiting`].
    pub(super) announced: Option<Waiting>,
    /// Quiet inputs that wait for the next tick.
    pub(super) held: Vec<Step>,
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
    /// The match's time at which it was suspended.
    pub(super) suspended_ms: Option<u64>,
    /// Why the match is paused; set once its players were told.
    pub(super) paused_for: Option<&'static str>,
    /// The wake-up in `Wakes` that is valid; others are stale.
    pub(super) wake_us: Option<u64>,
    /// The room was stepped since the last flush.
    pub(super) dirty: bool,
    /// How the match is shown in lists; none before the first flush.
    pub(super) listing: Option<Option<ListedMatch>>,
    /// The label that its listing has.
    label: Vec<(String, String)>,
    /// The seats for backfill that its listing has.
    backfill_seats: Option<u32>,
    /// Where its module is counted.
    pub(super) tally: TallyIndex,
    /// A call took too long here: the match takes no commands until it has left this thread.
    pub(super) is_leaving: bool,
    /// Until when it stays on the slow thread; none once that thread has said that it may return.
    pub(super) away_until: Option<Duration>,
    /// The place of a mod's match.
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

    /// Takes the effects out that wait for the store or the backup, and adds those that the store has cleared.
    pub(super) fn hold(&mut self, now_ms: u64, effects: &mut Vec<RoomEffect>) {
        self.room.hold(now_ms, effects);
        if let Some(replicating) = &mut self.replicating {
            replicating.primary.hold(&self.room, effects);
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

    /// The account on which its next step counts if it takes long.
    pub(super) fn work(&self) -> Work {
        if self.room.is_open() { Work::Play } else { Work::Start }
    }

    pub(super) fn primary(&self) -> Option<&Primary> {
        self.replicating.as_ref().map(|replicating| &replicating.primary)
    }

    /// The backup that the match's row names.
    pub(super) fn backup(&self) -> Option<&NodeLife> {
        self.primary()?.machine().configuration().backup.as_ref()
    }

    /// The time at which the match stands still because its node stops. One that is over goes on to write its end.
    pub(super) fn suspended_at_ms(&self) -> Option<u64> {
        self.suspended_ms.filter(|_| self.room.match_end().is_none())
    }

    /// Whether the match is as far ahead of its backup as it may be, or stands still for its next owner.
    pub(super) fn is_blocked(&self) -> bool {
        self.suspended_at_ms().is_some() || self.primary().is_some_and(|primary| primary.is_blocked(&self.room))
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

    /// The thread's time at this time of the match.
    pub(super) fn thread_us(&self, match_ms: u64) -> u64 {
        self.phase.thread_us(match_ms)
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
            is_saved: self.room.config().save_every_ms.is_some(),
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
