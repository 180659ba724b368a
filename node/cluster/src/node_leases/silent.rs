//! Finds the unreachable nodes that do not renew their leases, and the matches that wait for them. It decides nothing about those matches.

use rookery_boxed::boxed;
use rookery_config::Timing;
use rookery_ownership::quorum;
use rookery_protocol::NodeLife;
use rookery_store::{NodeLeaseRow, PairCount, StoreError};

use super::MARGIN_MS;
use crate::member::LocalMember;

/// The cluster's silent nodes (unreachable, and not renewing their leases), and the matches stranded on them.
#[derive(Debug, Clone, Default)]
pub struct Silent {
    /// The silent nodes that are the owner or backup of a live match.
    pub nodes: Vec<SilentNode>,
    /// Counts of the matches that have neither a live owner nor a live backup, for each pair of nodes.
    pub stranded: Vec<PairCount>,
}

/// A node that is unreachable and does not renew its lease.
#[derive(Debug, Clone)]
pub struct SilentNode {
    pub life: NodeLife,
    pub silent_ms: u64,
    /// The number of stranded matches (those with no live node left) of which this node is the owner or the backup.
    pub stranded: u64,
    /// How long this node's stranded matches still have to wait, unless an operator runs `rookery node forget`.
    pub left_ms: u64,
}

#[boxed]
impl LocalMember {
    /// Reads which nodes are unreachable and no longer renew their leases.
    ///
    /// # Errors
    /// The database read failed.
    pub async fn silent(&self) -> Result<Silent, StoreError> {
        self.silent_among(&self.context.store().node_leases().await?).await
    }

    pub(super) fn is_silent(&self, row: &NodeLeaseRow) -> bool {
        row.silent_ms >= self.context.config().timing().stopped_after_ms() && !self.is_member(&row.life)
    }

    pub(super) async fn silent_among(&self, rows: &[NodeLeaseRow]) -> Result<Silent, StoreError> {
        let timing = self.context.config().timing();
        let (silent, living): (Vec<&NodeLeaseRow>, Vec<&NodeLeaseRow>) =
            rows.iter().partition(|row| self.is_silent(row));
        if silent.is_empty() {
            return Ok(Silent::default());
        }
        let names: Vec<_> = silent.iter().map(|row| &row.life.name).collect();
        let pairs = self.context.store().count_pairs_of(&names).await?;
        Ok(summarize(&timing, &silent, &living, &self.spared(), pairs))
    }
}

fn summarize(
    timing: &Timing,
    silent: &[&NodeLeaseRow],
    living: &[&NodeLeaseRow],
    spared: &[NodeLife],
    pairs: Vec<PairCount>,
) -> Silent {
    let names =
        |pair: &PairCount, row: &NodeLeaseRow| pair.owner == row.life || pair.backup.as_ref() == Some(&row.life);
    let left_ms = |pair: &PairCount, row: &NodeLeaseRow| {
        let may_vote = |name: &&_| row.votes.contains(name) || living.iter().any(|other| other.life.name == **name);
        let is_early = quorum::is_given_up(row.witnesses().len(), row.witnesses().iter().filter(may_vote).count());
        let lease_ms = match pair.backup {
            _ if spared.contains(&row.life) => timing.pair_lease_ms,
            None => timing.node.lasts_ms,
            Some(_) if is_early => timing.unsupported_ms() + MARGIN_MS,
            Some(_) => timing.pair_lease_ms,
        };
        lease_ms.saturating_sub(row.silent_ms)
    };
    let is_stranded = |pair: &PairCount| !living.iter().any(|row| names(pair, row));
    let node = |row: &&NodeLeaseRow| {
        let own = || pairs.iter().filter(|pair| names(pair, row));
        let waits = own().filter(|pair| is_stranded(pair)).flat_map(|pair| {
            silent
                .iter()
                .filter(move |row| names(pair, row))
                .map(move |row| left_ms(pair, row))
        });
        own().next().map(|_| SilentNode {
            life: row.life.clone(),
            silent_ms: row.silent_ms,
            stranded: own().filter(|pair| is_stranded(pair)).map(|pair| pair.matches).sum(),
            left_ms: waits.max().unwrap_or(0),
        })
    };
    Silent {
        nodes: silent.iter().filter_map(node).collect(),
        stranded: pairs.iter().filter(|pair| is_stranded(pair)).cloned().collect(),
    }
}
