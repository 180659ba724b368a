//! Monitors a match for a while after an upgrade. If the new version keeps failing, the room is throttled and requests a rollback, long
//! before the failures would end the match. `rollback` finds the state to roll back to.
//!
//! Pure. The monitoring is not part of the match's state: it only decides on further events. A next owner continues it, but without the
//! events since the upgrade.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use bytes::Bytes;
use rookery_protocol::peer::{LastUpgrade, UpgradeState};
use rookery_runtime::matches::machine::{Applied, LogLevel, Saved};
use rookery_runtime::matches::part::HostPart;
use rookery_runtime::wasm::Module;

use crate::rollback::{Rollback, SinceUpgrade};
use crate::trial::Portable;

/// How long a match is monitored for failures after an upgrade.
pub(super) const WATCHED_FOR_MS: u64 = 60_000;

/// The number of failed calls after an upgrade that triggers a rollback: a fifth of those that end a match by default. Failures that cost
/// `COST_MAX` of CPU time, half of what undoing may take, trigger it too.
pub(super) const FAILURES_MAX: u32 = 10;
const COST_MAX: Duration = Duration::from_millis(500);

/// The most bytes of events since an upgrade that are kept for a rollback. All matches of a node may be monitored at once.
const SINCE_BYTES_MAX: usize = 1 << 20;

/// How many warnings from an upgrade are kept for the operator. `WARNING_BYTES_MAX` limits the length of each.
const WARNINGS_MAX: usize = 4;
const WARNING_BYTES_MAX: usize = 400;

/// A room's last upgrade, if it had one, and the monitoring for failures that follows it.
#[derive(Default)]
pub(super) struct UpgradeWatch(Option<Box<Upgraded>>);

struct Upgraded {
    last: LastUpgrade,
    watch: Option<Watch>,
}

struct Watch {
    /// The previous module version, held so that it stays compiled for a rollback.
    _old: Option<Module>,
    since: Result<SinceUpgrade, &'static str>,
    failures: u32,
    cost: Duration,
    /// Whether the new version has failed often enough that the room has requested a rollback.
    has_failed: bool,
}

/// What the monitoring after an upgrade concludes from an event.
pub(super) enum Finding {
    /// The monitoring should end, with this upgrade state and reason.
    Ends(UpgradeState, Option<String>),
    /// The new version keeps failing.
    Failed,
}

impl UpgradeWatch {
    /// Starts monitoring a match whose last event was its upgrade from `old`. `applied` has the results of that event.
    pub(super) fn begin(part: &HostPart, applied: &Applied, old: Module, before: Portable) -> Self {
        let warnings = (applied.log.iter())
            .filter(|(level, _)| matches!(level, LogLevel::Warn | LogLevel::Error))
            .map(|(_, line)| line[..line.floor_char_boundary(WARNING_BYTES_MAX)].to_owned());
        let last = LastUpgrade {
            from: old.digest(),
            to: part.start().digest,
            at_ms: part.now_ms(),
            state: UpgradeState::Watched,
            why: None,
            warnings: warnings.take(WARNINGS_MAX).collect(),
        };
        Self::new(last, Some(old), Ok(SinceUpgrade::new(before, part)))
    }

    /// Continues monitoring an upgrade that a previous owner made.
    pub(super) fn elsewhere(last: LastUpgrade) -> Self {
        Self::new(last, None, Err("the match has changed its node"))
    }

    /// The upgrade record to store while the match sleeps. `None` if no upgrade is being monitored.
    pub(super) fn for_sleep(&self) -> Option<LastUpgrade> {
        let last = self.last().filter(|_| self.due_ms().is_some())?;
        Some(LastUpgrade {
            warnings: Vec::new(),
            ..last.clone()
        })
    }

    /// Continues monitoring the upgrade of a match that has slept, for the time that was left.
    pub(super) fn after_sleep(part: &HostPart) -> Option<Self> {
        let nap = part.nap()?;
        let mut last = nap.upgrade.clone()?;
        last.at_ms += part.now_ms().saturating_sub(nap.since_ms);
        Some(Self::new(last, None, Err("the match has slept")))
    }

    fn new(last: LastUpgrade, old: Option<Module>, since: Result<SinceUpgrade, &'static str>) -> Self {
        let watch = (last.state == UpgradeState::Watched).then_some(Watch {
            _old: old,
            since,
            failures: 0,
            cost: Duration::ZERO,
            has_failed: false,
        });
        Self(Some(Box::new(Upgraded { last, watch })))
    }

    pub(super) fn last(&self) -> Option<&LastUpgrade> {
        self.0.as_ref().map(|upgraded| &upgraded.last)
    }

    /// When the monitoring after an upgrade ends. `None` if the match is not being monitored.
    pub(super) fn due_ms(&self) -> Option<u64> {
        let upgraded = self.0.as_ref().filter(|upgraded| upgraded.watch.is_some())?;
        Some(upgraded.last.at_ms.saturating_add(WATCHED_FOR_MS))
    }

    /// Ends the monitoring after an upgrade. Returns whether it was active.
    pub(super) fn end(&mut self, state: UpgradeState, why: Option<String>) -> bool {
        let Some(upgraded) = self.0.as_mut().filter(|upgraded| upgraded.watch.is_some()) else {
            return false;
        };
        (upgraded.watch, upgraded.last.state, upgraded.last.why) = (None, state, why);
        true
    }

    /// Counts an event while an upgrade is monitored. Returns a finding if the monitoring should end, or the new version has failed.
    pub(super) fn note(&mut self, part: &HostPart, applied: &Applied) -> Option<Finding> {
        let watch = self.0.as_mut()?.watch.as_mut()?;
        if let Some(given_up) = &applied.given_up {
            let why = format!("it was over before that: {given_up}");
            return Some(Finding::Ends(UpgradeState::Stuck, Some(why)));
        }
        if part.is_finishing() {
            return Some(Finding::Ends(UpgradeState::Kept, None));
        }
        if (watch.since.as_mut()).is_ok_and(|since| since.note(applied) > SINCE_BYTES_MAX) {
            watch.since = Err("they are too many");
        }
        if applied.failure.is_none() || watch.has_failed {
            return None;
        }
        (watch.failures, watch.cost) = (watch.failures + 1, watch.cost + applied.cost);
        // One more failure must be left for `save`.
        let is_near_the_end = part.recent_traps() + 2 >= part.start().limits.traps_max as usize;
        watch.has_failed =
            watch.failures >= FAILURES_MAX || watch.failures > 1 && watch.cost >= COST_MAX || is_near_the_end;
        watch.has_failed.then_some(Finding::Failed)
    }

    /// Why the match could not be rolled back to its old version, if that was tried.
    pub(super) fn why_not_returned(&self) -> Option<String> {
        let last = self.last().filter(|last| last.state == UpgradeState::Stuck)?;
        let (from, why) = (last.from, last.why.as_ref()?);
        Some(format!("it could not return to {from} after its upgrade: {why}"))
    }

    /// Whether the match is being monitored after an upgrade, and a call has failed in that time.
    pub(super) fn has_failures(&self) -> bool {
        let watch = self.0.as_ref().and_then(|upgraded| upgraded.watch.as_ref());
        watch.is_some_and(|watch| watch.failures > 0)
    }

    /// Whether the match waits for its rollback.
    pub(super) fn has_failed(&self) -> bool {
        let watch = self.0.as_ref().and_then(|upgraded| upgraded.watch.as_ref());
        watch.is_some_and(|watch| watch.has_failed)
    }

    /// The data for a rollback of the match in this state; none if it does not wait for one.
    pub(super) fn rollback(&self, saved: Result<Saved, String>, part: Bytes) -> Option<Rollback> {
        let upgraded = self.0.as_ref()?;
        let watch = upgraded.watch.as_ref().filter(|watch| watch.has_failed)?;
        Some(Rollback {
            to: upgraded.last.from,
            since: watch.since.clone(),
            saved,
            part,
        })
    }
}
