//! Blocks a migration while nodes more than one release old are running, since they cannot share a cluster with this build.
//!
//! A stopped cluster may skip releases. A node that shut down cleanly records that in its lease row. The row of one that crashed looks like
//! that of a live node, whatever its age, since the database may just have come back. So such rows are watched for the length of a lease,
//! which has been the same in every release.
#![deny(clippy::disallowed_methods)]

use rookery_config::Timing;

use crate::StoreError;
use crate::sql::{Sql, Transaction, args};

/// The major and minor number of the release before this one.
const PREVIOUS: (u32, u32) = (0, 5);

const LEASE_MS: u64 = Timing::DEFAULT.node.lasts_ms;

/// The most that a gap between two readings adds to the watched time. In a longer gap the database may have been down, so no node could renew.
const GAP_MS_MAX: u64 = 1_000;

/// The query for the nodes that have not shut down cleanly. It uses only columns that the first schema already has.
const OPEN_LIVES: Sql = Sql::both("select name, version, renewed_at from nodes where renewed_at > 0 order by name");

/// The lease row of a node that is more than one release older than this build.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct OutdatedNode {
    name: String,
    version: String,
    renewed_at_ms: u64,
}

/// Returns the nodes that are more than one release old and have not shut down cleanly.
pub(super) async fn read(transaction: &mut Transaction) -> Result<Vec<OutdatedNode>, StoreError> {
    let mut nodes = Vec::new();
    for row in transaction.rows(&OPEN_LIVES, args![]).await? {
        let version: String = row.get("version")?;
        if release(&version).is_some_and(|release| release < PREVIOUS) {
            nodes.push(OutdatedNode {
                name: row.get("name")?,
                version,
                renewed_at_ms: row.unsigned("renewed_at")?,
            });
        }
    }
    Ok(nodes)
}

fn release(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split('.').map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}

/// Lists nodes with their versions.
pub(super) fn listed<'a>(nodes: impl IntoIterator<Item = &'a OutdatedNode>) -> String {
    let names = nodes
        .into_iter()
        .map(|node| format!("{} ({})", node.name, node.version));
    names.collect::<Vec<_>>().join(", ")
}

/// Tells from successive readings of [`read`] whether an outdated node runs.
#[derive(Debug, Default)]
pub(super) struct RenewalWatch {
    /// The outdated nodes of the first reading that had any, and the time of the latest reading.
    first: Option<(Vec<OutdatedNode>, u64)>,
    watched_ms: u64,
}

impl RenewalWatch {
    /// Returns whether all these nodes have stopped, or false if that is still unknown.
    ///
    /// # Errors
    /// When a node has renewed its row, or registered, since the first reading.
    pub(super) fn have_stopped(&mut self, nodes: &[OutdatedNode], now_ms: u64) -> Result<bool, StoreError> {
        let (first, last_ms) = self.first.get_or_insert_with(|| (nodes.to_vec(), now_ms));
        self.watched_ms += (now_ms - std::mem::replace(last_ms, now_ms)).min(GAP_MS_MAX);
        if nodes.iter().all(|node| first.contains(node)) {
            return Ok(self.watched_ms >= LEASE_MS);
        }
        let latest_ms = nodes.iter().map(|node| node.renewed_at_ms).max().unwrap_or(0);
        let live = nodes.iter().filter(|node| latest_ms - node.renewed_at_ms < LEASE_MS);
        Err(StoreError::OutdatedNodes {
            nodes: listed(live),
            previous: format!("{}.{}.0", PREVIOUS.0, PREVIOUS.1),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, renewed_at_ms: u64) -> OutdatedNode {
        OutdatedNode {
            name: name.into(),
            version: "0.4.0".into(),
            renewed_at_ms,
        }
    }

    #[test]
    fn the_previous_release_is_the_one_before_the_package() {
        assert_eq!(release(env!("CARGO_PKG_VERSION")), Some((PREVIOUS.0, PREVIOUS.1 + 1)));
    }

    #[test]
    fn rows_that_stand_still_for_a_lease_are_of_stopped_nodes() {
        let mut watch = RenewalWatch::default();
        assert!(!watch.have_stopped(&[node("a", 5), node("b", 7)], 100).unwrap());
        for now_ms in (349..100 + LEASE_MS).step_by(250) {
            assert!(!watch.have_stopped(&[node("b", 7)], now_ms).unwrap());
        }
        assert!(watch.have_stopped(&[node("b", 7)], 100 + LEASE_MS).unwrap());
    }

    #[test]
    fn an_outage_of_the_database_does_not_show_that_nodes_have_stopped() {
        let mut watch = RenewalWatch::default();
        watch.have_stopped(&[node("a", 5)], 0).unwrap();
        assert!(!watch.have_stopped(&[node("a", 5)], 3 * LEASE_MS).unwrap());
    }

    #[test]
    fn a_renewal_or_a_registration_is_refused_with_the_nodes_and_the_release_to_go_through() {
        for later in [[node("a", 5), node("b", 8)], [node("a", 5), node("c", 7)]] {
            let mut watch = RenewalWatch::default();
            watch.have_stopped(&[node("a", 5), node("b", 7)], 0).unwrap();
            let refusal = watch.have_stopped(&later, LEASE_MS).unwrap_err().to_string();
            assert!(refusal.contains(&listed(&later)), "{refusal}");
            assert!(refusal.contains("to 0.5.0 first"), "{refusal}");
        }
    }
}
