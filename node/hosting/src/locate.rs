//! Finding the owner of a match: for joins, for links that have lost it, for players who come back, and for mail.
//!
//! The sources are asked in the order of their cost: this node's own matches, the directory, the store. The directory
//! is a cache and may be out of date. A caller that followed it and did not find the match asks again, with the epoch
//! that proved stale.

use rookery_boxed::boxed;
use rookery_cluster::directory::Tenure;
use rookery_protocol::{MatchId, NodeLife};
use rookery_store::{MatchRow, StoreError};

use super::matches::Matches;

/// The owner of a match.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Owner {
    pub node: NodeLife,
    pub epoch: u64,
    pub incarnation: u64,
}

impl Owner {
    /// The owner of a live match, according to its database row.
    pub fn of(row: &MatchRow) -> Self {
        Self {
            node: row.configuration.owner.clone(),
            epoch: row.configuration.epoch,
            incarnation: row.incarnation,
        }
    }
}

/// The result of a look-up.
#[derive(Debug)]
pub enum Located {
    /// This node or the directory knows the match's owner.
    Known(Owner),
    /// The match's row from the database. The match may be live or over.
    Stored(Box<MatchRow>),
    /// There is no such match, or nothing is kept of it any more.
    Nowhere,
}

#[boxed]
impl Matches {
    /// Finds a match as [`Matches::look_up`] does, and wakes it if it sleeps. The row of a sleeping match is returned only if waking it
    /// failed.
    ///
    /// # Errors
    /// The database's error, if neither this node nor the directory knows the owner.
    pub async fn locate(
        self: &std::sync::Arc<Self>,
        match_id: MatchId,
        stale: Option<u64>,
    ) -> Result<Located, StoreError> {
        Ok(match self.look_up(match_id, stale).await? {
            Located::Stored(row) if row.is_sleeping() => {
                Located::Stored(self.wake((*row).clone()).await.map_or(row, Box::new))
            }
            located => located,
        })
    }

    /// Finds out where a match is. If its owner did not have it any more, the caller passes the owner's epoch as
    /// `stale`. Then only later owners count, and the store is asked at the same time as the directory: the directory
    /// learns of a new owner first, and only the store knows if the match is over.
    ///
    /// # Errors
    /// The store's error, if neither this node nor the directory knows the owner.
    pub async fn look_up(&self, match_id: MatchId, stale: Option<u64>) -> Result<Located, StoreError> {
        if let Some(owner) = self.owner_here(match_id, stale) {
            return Ok(Located::Known(owner));
        }
        let directory = async {
            let known = self.directory.whereis(match_id).await?;
            let owner = Owner {
                node: known.owner,
                epoch: known.epoch,
                incarnation: known.incarnation,
            };
            stale.is_none_or(|stale| owner.epoch > stale).then_some(owner)
        };
        let store = async { self.context.store().read_match(match_id).await };
        let (owner, row) = match stale {
            Some(_) => {
                let (owner, row) = tokio::join!(directory, store);
                (owner, Some(row))
            }
            None => (directory.await, None),
        };
        if let Some(owner) = owner {
            return Ok(Located::Known(owner));
        }
        let row = match row {
            Some(row) => row,
            None => self.context.store().read_match(match_id).await,
        };
        let row = row?.inspect(|row| self.hurry_parked(row));
        Ok(row.map_or(Located::Nowhere, |row| Located::Stored(Box::new(row))))
    }

    /// This node, if the match runs here under a later epoch than `stale`.
    pub fn owner_here(&self, match_id: MatchId, stale: Option<u64>) -> Option<Owner> {
        let Tenure { epoch, incarnation } = self.executor.tenure_of(match_id)?;
        stale.is_none_or(|stale| epoch > stale).then(|| Owner {
            node: self.context.local().clone(),
            epoch,
            incarnation,
        })
    }
}
