//! Finds the matches that a bulk upgrade has left on an old version. It reads the database, because the nodes' own lists miss matches that
//! are moving or whose node has stalled.

use std::collections::BTreeSet;
use std::time::Instant;

use rookery_hosting::modules::unavailable;
use rookery_protocol::Digest;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::AffectedMatches;
use rookery_store::{MatchRow, MissedUpgrade};

use super::{Operator, VIEW_TIMEOUT};
use crate::ops::view::{LeftMatch, UpgradingSleeping};

const LEFT_MAX: u32 = 1_000;

/// With at least this many sleeping matches, the count of missed upgrades is cached, for `KEPT_FOR_TIMES` times as long as counting took.
const KEPT_FROM_SLEEPERS: i64 = 1_000;
const KEPT_FOR_TIMES: u32 = 50;

/// Caches the latest count of matches that have missed an upgrade.
#[derive(Default)]
pub(super) struct MissedCount(parking_lot::Mutex<Kept>);

#[derive(Default)]
struct Kept {
    count: Option<Vec<MissedUpgrade>>,
    until: Option<Instant>,
    has_failed: bool,
}

impl Kept {
    /// Caches the result of a new count (`None` if it failed), and returns it. The previous count stays cached after a single failure, so
    /// that one slow query is not reported as a failure for minutes.
    fn renew(&mut self, counted: Option<Vec<MissedUpgrade>>) -> Option<Vec<MissedUpgrade>> {
        let had_failed = std::mem::replace(&mut self.has_failed, counted.is_none());
        if counted.is_some() || had_failed {
            self.count.clone_from(&counted);
        }
        counted
    }
}

impl Operator {
    /// Builds the answer to a bulk upgrade that found `asleep` sleeping matches on another version. It lists those not on `to` yet.
    pub(super) async fn left_by_order(
        &self,
        module: &str,
        to: Digest,
        asleep: u64,
    ) -> Result<UpgradingSleeping, Refusal> {
        let left = self.parts.context.store().left_behind(module, to, LEFT_MAX).await;
        let left = left.map_err(|error| unavailable(&error))?;
        let versions = Vec::from_iter(BTreeSet::from_iter(left.rows.iter().map(|(row, _)| row.digest)));
        let lost = self.parts.context.store().missing_modules(&versions).await;
        let lost = lost.map_err(|error| unavailable(&error))?;
        let named = left.rows.iter().map(|(row, is_unwakeable)| {
            // A match at rest whose version is lost can be upgraded where it lies.
            let is_stranded = (row.is_parked() || row.is_sleeping()) && lost.contains(&row.digest);
            let is_unresumed = row.is_parked() && self.parts.matches.why_unresumed(row.id).is_some();
            LeftMatch {
                id: row.id,
                why: self.why_out_of_reach(row, *is_unwakeable).filter(|_| !is_stranded),
                stuck: !is_stranded && (*is_unwakeable || is_unresumed),
            }
        });
        Ok(UpgradingSleeping {
            matches: asleep.saturating_sub(left.sleeping),
            behind: left.count,
            left: named.collect(),
        })
    }

    fn why_out_of_reach(&self, row: &MatchRow, is_unwakeable: bool) -> Option<String> {
        let owner = &row.configuration.owner;
        if is_unwakeable {
            Some(
                "it sleeps and cannot be woken; `rookery match wake` says why, and `rookery match end` gives it up"
                    .into(),
            )
        } else if row.is_parked() {
            self.parts.matches.hurry_parked(row);
            let why = self.parts.matches.why_unresumed(row.id);
            Some(format!(
                "it is parked: {}",
                why.as_deref().unwrap_or("no node has resumed it yet")
            ))
        } else if row.is_sleeping() || self.parts.member.is_member(owner) {
            None
        } else {
            let node = &owner.name;
            Some(format!(
                "its node {node} is gone; `rookery node forget {node}` if it will not return"
            ))
        }
    }

    /// The matches that have missed an upgrade, by module. `None` if the database does not answer in time.
    pub(super) async fn not_upgraded(&self) -> Option<Vec<AffectedMatches>> {
        if self.parts.member.impairment().is_some() {
            return None;
        }
        let (began, kept_until) = (Instant::now(), self.missed.0.lock().until);
        let missed = if kept_until.is_none_or(|until| until <= began) {
            // Consoles ask every two seconds, and the count reads every sleeper of an older version.
            let counted = tokio::time::timeout(2 * VIEW_TIMEOUT, self.parts.context.store().missed_upgrades()).await;
            let (mut kept, took) = (self.missed.0.lock(), began.elapsed());
            let is_costly = self.parts.context.metrics().matches_sleeping.get() >= KEPT_FROM_SLEEPERS;
            kept.until = is_costly.then(|| began + took * KEPT_FOR_TIMES);
            kept.renew(counted.ok().and_then(Result::ok))?
        } else {
            self.missed.0.lock().count.clone()?
        };
        let affected = |MissedUpgrade { module, count, example }| AffectedMatches {
            why: format!(
                "the upgrade has failed or has not come yet; `rookery match show` says why, and `rookery match upgrade --all --module {module}` tries again"
            ),
            module,
            count,
            example,
        };
        Some(missed.into_iter().map(affected).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_outlasts_one_failure_but_not_two() {
        let mut kept = Kept::default();
        for (is_counted, is_kept) in [(true, true), (false, true), (true, true), (false, true), (false, false)] {
            assert_eq!(kept.renew(is_counted.then(Vec::new)).is_some(), is_counted);
            assert_eq!(kept.count.is_some(), is_kept);
        }
    }
}
