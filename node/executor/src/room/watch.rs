//! The time after an upgrade. If the new version keeps failing then, the room rests and asks to be rolled back, long before
//! the failures would end the match. `rollback` finds the state for that.
//!
//! Pure, as the room is. The watch is no part of the match: it only decides on further events. A next owner continues it,
//! without the events since the upgrade.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use rookery_protocol::peer::{LastUpgrade, UpgradeState};
use rookery_protocol::trouble::TroubleKind;
use rookery_runtime::matches::event::Event;
use rookery_runtime::matches::machine::{IncludeRing, LogLevel};
use rookery_runtime::wasm::Module;

use super::{Room, RoomEffect};
use crate::rollback::{Rollback, RollbackPlan, SinceUpgrade};
use crate::trial::Portable;

/// How long a match is watched.
pub(super) const WATCHED_FOR_MS: u64 = 60_000;

/// The new version has failed with this many failed calls, a fifth of those that end a match by default, or when they
/// took this much processor time, half of what undoing may take.
pub(super) const FAILURES_MAX: u32 = 10;
const COST_MAX: Duration = Duration::from_millis(500);

/// The most that is kept of the events since the upgrade. All matches of a node may be watched at once.
const SINCE_BYTES_MAX: usize = 1 << 20;

/// The last upgrade of a room.
pub(super) struct Upgraded {
    pub(super) last: LastUpgrade,
    watch: Option<Watch>,
}

struct Watch {
    /// Held, so that it stays compiled.
    _old: Option<Module>,
    since: Result<SinceUpgrade, &'static str>,
    failures: u32,
    cost: Duration,
    /// The room has asked to be rolled back.
    has_failed: bool,
}

impl Upgraded {
    /// An upgrade that a previous owner made.
    pub(super) fn elsewhere(last: LastUpgrade) -> Box<Self> {
        Self::new(last, None, Err("the match has changed its node"))
    }

    fn new(last: LastUpgrade, old: Option<Module>, since: Result<SinceUpgrade, &'static str>) -> Box<Self> {
        let watch = (last.state == UpgradeState::Watched).then_some(Watch {
            _old: old,
            since,
            failures: 0,
            cost: Duration::ZERO,
            has_failed: false,
        });
        Box::new(Self { last, watch })
    }
}

impl Room {
    /// How long a match rests at most for its rollback.
    pub const ROLLBACK_WITHIN: Duration = Duration::from_secs(15);

    /// The upgrade was the last event.
    pub(super) fn begin_watch(&mut self, old: Module, before: Portable) {
        let part = self.game.part();
        let (now_ms, since) = (part.now_ms(), SinceUpgrade::new(before, part));
        let last = LastUpgrade {
            from: old.digest(),
            to: part.start().digest,
            at_ms: now_ms,
            state: UpgradeState::Watched,
            why: None,
        };
        self.end_watch(now_ms, UpgradeState::Kept, None);
        self.upgraded = Some(Upgraded::new(last, Some(old), Ok(since)));
    }

    /// The match keeps its version, whatever happens.
    pub fn keep_version(&mut self, now_ms: u64) {
        self.end_watch(now_ms, UpgradeState::Kept, None);
    }

    pub(super) fn watched_until_ms(&self) -> Option<u64> {
        let upgraded = self.upgraded.as_ref().filter(|upgraded| upgraded.watch.is_some())?;
        Some(upgraded.last.at_ms.saturating_add(WATCHED_FOR_MS))
    }

    pub(super) fn expire_watch(&mut self, now_ms: u64) {
        if self.watched_until_ms().is_some_and(|until_ms| now_ms >= until_ms) {
            self.keep_version(now_ms);
        }
    }

    fn end_watch(&mut self, now_ms: u64, state: UpgradeState, why: Option<String>) {
        let Some(upgraded) = &mut self.upgraded else { return };
        let Some(watch) = upgraded.watch.take() else { return };
        (upgraded.last.state, upgraded.last.why) = (state, why);
        self.is_changed = true;
        if watch.has_failed {
            self.throttled_until_ms = now_ms;
        }
    }

    /// Notes the last event of a match that is watched.
    pub(super) fn watch_event(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let Some(watch) = self.upgraded.as_mut().and_then(|upgraded| upgraded.watch.as_mut()) else {
            return;
        };
        let (applied, part) = (&self.applied, self.game.part());
        if let Some(given_up) = &applied.given_up {
            let why = format!("it was over before that: {given_up}");
            return self.end_watch(now_ms, UpgradeState::Stuck, Some(why));
        }
        if part.is_finishing() {
            return self.keep_version(now_ms);
        }
        if watch
            .since
            .as_mut()
            .is_ok_and(|since| since.note(applied) > SINCE_BYTES_MAX)
        {
            watch.since = Err("they are too many");
        }
        if applied.failure.is_none() || watch.has_failed {
            return;
        }
        (watch.failures, watch.cost) = (watch.failures + 1, watch.cost + applied.cost);
        // One more failure must be left for `save`.
        let is_near_the_end = part.recent_traps() + 2 >= part.start().limits.traps_max as usize;
        if watch.failures >= FAILURES_MAX || watch.failures > 1 && watch.cost >= COST_MAX || is_near_the_end {
            watch.has_failed = true;
            self.throttle(now_ms, Self::ROLLBACK_WITHIN);
            out.push(RoomEffect::RollBack);
        }
    }

    /// Adds to the failure that ends a match why it has not returned to its old version.
    pub(super) fn explain_end(&mut self) {
        if let Some(LastUpgrade {
            from, why: Some(why), ..
        }) = self
            .upgraded
            .as_ref()
            .map(|upgraded| &upgraded.last)
            .filter(|last| last.state == UpgradeState::Stuck)
        {
            self.incidents
                .explain_end(&format!("it could not return to {from} after its upgrade: {why}"));
        }
    }

    fn failed_watch(&self) -> Option<(&LastUpgrade, &Watch)> {
        let upgraded = self.upgraded.as_ref()?;
        let watch = upgraded.watch.as_ref().filter(|watch| watch.has_failed)?;
        Some((&upgraded.last, watch))
    }

    /// What a rollback is planned from; none if the match does not wait for one.
    pub fn rollback(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> Option<Rollback> {
        self.failed_watch()?;
        let module = self.game.module().clone();
        let saved = self.save_for(now_ms, &module, out).map(|portable| portable.saved);
        let part = self.game.encode_part(IncludeRing::No);
        let (last, watch) = self.failed_watch()?;
        Some(Rollback {
            to: last.from,
            since: watch.since.clone(),
            saved,
            part,
            has_older_copy: self.has_older_copy,
        })
    }

    /// Whether nothing has happened since the plan was made.
    pub fn fits(&self, plan: &RollbackPlan) -> bool {
        let is_replayable = plan.amendment.is_none() || !self.has_older_copy;
        self.failed_watch().is_some()
            && !self.is_busy()
            && self.game.part().event_no() == plan.event_no
            && is_replayable
    }

    /// Puts the old version under the match again, by a plan that [fits](Self::fits).
    ///
    /// # Errors
    /// Why the match keeps the new version.
    pub fn roll_back(
        &mut self,
        now_ms: u64,
        old: &Module,
        plan: RollbackPlan,
        out: &mut Vec<RoomEffect>,
    ) -> Result<(), String> {
        // It comes first, so that the timers and values which `load` sets are the ones that stay.
        if let Some(amendment) = plan.amendment {
            self.apply(now_ms, Event::Amend(Box::new(amendment)), out);
        }
        let failed = self.config.version.clone();
        self.switch(now_ms, old, plan.saved)?;
        let (level, version) = (LogLevel::Warn, &self.config.version);
        let line = format!(
            "version {failed} kept failing, and the match has returned to {version}: {}",
            plan.how
        );
        out.push(RoomEffect::trouble(TroubleKind::UpgradeFailed, &line));
        out.push(RoomEffect::Log { level, line });
        self.end_watch(now_ms, UpgradeState::Returned, Some(plan.how));
        self.failed_timers.clear();
        self.handle_results(now_ms, None, out);
        self.run_follow_ups(now_ms, out);
        // The store has a state of the new version, which the old one may not load after a restart.
        self.save_last(now_ms, out);
        Ok(())
    }

    /// The match cannot be rolled back, and plays on under the new version.
    pub fn stay(&mut self, now_ms: u64, why: String, out: &mut Vec<RoomEffect>) {
        if self.failed_watch().is_some() {
            let (level, version) = (LogLevel::Error, &self.config.version);
            let line = format!("version {version} keeps failing, and the match cannot return to the one before: {why}");
            out.push(RoomEffect::trouble(TroubleKind::UpgradeFailed, &line));
            out.push(RoomEffect::Log { level, line });
            self.end_watch(now_ms, UpgradeState::Stuck, Some(why));
        }
    }
}
