//! Stores the additional cluster-wide names that live matches have claimed. A match's own name is a column of its row; both share one name
//! space.
//!
//! A claim counts only while its match is live. Rows that a crash left behind are replaced by the next claim.

use rookery_boxed::boxed;
use rookery_protocol::MatchId;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::sql::{Arg, Sql, Transaction, args};
use super::{Fenced, Store, StoreError};

/// Locks names before they are used. Matches' own names and claimed names must be unique across two tables, which no index can enforce. It
/// does nothing on SQLite, which has only one writer.
pub(super) const LOCK_NAMES: Sql = Sql {
    sqlite: "select 1",
    postgres: "select pg_advisory_xact_lock(h) from (
                   select distinct hashtextextended(v, 1) as h from jsonb_array_elements_text($1::jsonb) as a (v) order by h
               ) as names",
};

/// Why a name could not be claimed. Nothing was written.
#[derive(Debug, Clone, thiserror::Error, Serialize, Deserialize)]
pub enum ClaimError {
    #[error("the name belongs to match {existing}")]
    Taken { existing: MatchId },
    /// The match has ended, or is owned under another epoch.
    #[error("the claim was made under an epoch that is over")]
    Fenced,
    #[error(transparent)]
    Store(#[from] StoreError),
}

pub(crate) const CLAIMANT: Sql = Sql {
    sqlite: "select 1 as one from matches where id = $1 and epoch = $2 and ended_at is null",
    postgres: "select 1::bigint as one from matches where id = $1 and epoch = $2 and ended_at is null for share",
};

const HOLDER: Sql = Sql::both(
    "select id from matches where name = $1 and ended_at is null
     union all
     select m.id from names n join matches m on m.id = n.match_id where n.name = $1 and m.ended_at is null",
);

const CLAIM: Sql = Sql::both(
    "insert into names (name, match_id, claimed_at) values ($1, $2, (select now_ms from clock))
     on conflict (name) do update set match_id = excluded.match_id, claimed_at = excluded.claimed_at",
);

const RELEASE: Sql = Sql::both("delete from names where name = $1 and match_id = $2");

const EVICT: Sql = Sql::both("delete from names where name = $1 returning name");

const FREE: Sql = Sql {
    sqlite: "delete from names where match_id in (select value from json_each($1))",
    postgres: "delete from names where match_id in (select v from jsonb_array_elements_text($1::jsonb) as a (v))",
};

#[boxed]
impl Store {
    /// Claims a name for a live match under its epoch. Claiming a name that the match already has succeeds.
    pub async fn claim_name(&self, name: &str, id: MatchId, epoch: u64) -> Result<(), ClaimError> {
        self.write_claim(name, id, epoch).await?;
        self.with_held(|held| held.live.get_mut(&id).map(|held| held.claim(name)));
        Ok(())
    }

    #[near]
    pub(crate) async fn write_claim(&self, name: &str, id: MatchId, epoch: u64) -> Result<(), ClaimError> {
        self.write("claim_name", async |transaction| {
            transaction.rows(&LOCK_NAMES, args![json!([name]).to_string()]).await?;
            if transaction
                .row(&CLAIMANT, args![id.to_string(), epoch])
                .await?
                .is_none()
            {
                return Ok(Err(ClaimError::Fenced));
            }
            let holder = transaction.row(&HOLDER, args![name]).await?;
            if let Some(holder) = holder {
                let existing: MatchId = holder.parse("id")?;
                return Ok(if existing == id {
                    Ok(())
                } else {
                    Err(ClaimError::Taken { existing })
                });
            }
            transaction.rows(&CLAIM, args![name, id.to_string()]).await?;
            Ok(Ok(()))
        })
        .await?
    }

    /// Whether the match `id` is live and holds this name.
    pub async fn has_name(&self, name: &str, id: MatchId) -> Result<bool, StoreError> {
        let holders = self.read("read_match", &HOLDER, args![name]).await?;
        holders
            .first()
            .map_or(Ok(false), |holder| Ok(holder.parse::<MatchId>("id")? == id))
    }

    /// Removes a name claim, whichever match holds it. Returns whether the name was claimed.
    pub async fn evict_claim(&self, name: &str) -> Result<bool, StoreError> {
        Ok(!self.write_alone("release_name", &EVICT, args![name]).await?.is_empty())
    }

    /// Releases a claimed name under the match's epoch. A name of another match is left alone.
    pub async fn release_name(&self, name: &str, id: MatchId, epoch: u64) -> Result<Result<(), Fenced>, StoreError> {
        self.with_held(|held| held.live.get_mut(&id).map(|held| held.release(name)));
        self.write_release(name, id, epoch).await
    }

    #[near]
    pub(crate) async fn write_release(
        &self,
        name: &str,
        id: MatchId,
        epoch: u64,
    ) -> Result<Result<(), Fenced>, StoreError> {
        self.write("release_name", async |transaction| {
            if transaction
                .row(&CLAIMANT, args![id.to_string(), epoch])
                .await?
                .is_none()
            {
                return Ok(Err(Fenced));
            }
            transaction.rows(&RELEASE, args![name, id.to_string()]).await?;
            Ok(Ok(()))
        })
        .await
    }
}

/// Releases all names of matches that have ended.
pub(super) async fn free(transaction: &mut Transaction, over: &[MatchId]) -> Result<(), StoreError> {
    if !over.is_empty() {
        transaction.rows(&FREE, vec![Arg::list(over)]).await?;
    }
    Ok(())
}
