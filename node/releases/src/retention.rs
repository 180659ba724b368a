//! Decides which game releases are kept: those that rollbacks can reach, and those that pages still open in browsers may need.

#![deny(clippy::disallowed_methods)]

use std::cmp::Reverse;

use rookery_config::ReleasesSection;
use rookery_store::releases::{ReleaseRow, ReleaseState};

/// The maximum number of retained game releases. Every node keeps all their manifests in memory.
pub(crate) const RETAINED_MAX: usize = 100;

/// The numbers of the releases to remove, beginning with the one that was active longest ago.
pub(crate) fn expired(state: &ReleaseState, rules: &ReleasesSection) -> Vec<u64> {
    let previous = |number: &u64| state.releases.iter().find(|row| row.number == *number)?.previous;
    let reached = Vec::from_iter(std::iter::successors(state.active, previous).take(rules.keep as usize));
    let mut others = Vec::from_iter(state.releases.iter().filter(|row| !reached.contains(&row.number)));
    others.sort_by_key(|row| Reverse(row.replaced_at));
    let is_recent = |row: &ReleaseRow| {
        let age_ms = state.now_ms.saturating_sub(row.replaced_at.unwrap_or(state.now_ms));
        u128::from(age_ms) < rules.keep_for.as_millis()
    };
    let recent = others.iter().take_while(|row| is_recent(row)).count();
    let kept = recent.min(RETAINED_MAX.saturating_sub(reached.len()));
    others[kept..].iter().rev().map(|row| row.number).collect()
}
