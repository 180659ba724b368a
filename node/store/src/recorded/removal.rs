//! Deletes recordings of whole matches: those that are too old, those evicted to free space, and those of erased players.
//!
//! Invariant: the stored total equals the sum of all recordings' bytes. A transaction must lock the total before it changes a recording's
//! bytes.

use std::collections::BTreeSet;

use rookery_boxed::boxed;
use rookery_protocol::MatchId;

use super::keeping::{KEPT, RELEASE_ROWS};
use super::marks;
use crate::personal::marks::in_list;
use crate::sql::{Arg, Row, Sql, Transaction, args};
use crate::{Store, StoreError};

/// The maximum number of recordings that one transaction marks for deletion or deletes. `PIECES_AT_ONCE` limits the pieces that it deletes.
const MATCHES_AT_ONCE: u32 = 100;
const PIECES_AT_ONCE: u64 = 200;

pub(crate) const VOID: Sql = in_list!("update recorded_matches set written_at = 0 where match_id");

/// Marks evicted recordings for deletion, and sets their size to 0 so that the space counts as free at once.
const EVICT: Sql = in_list!("update recorded_matches set written_at = 0, bytes = 0 where match_id");

const ADD_TO_TOTAL: Sql = Sql::both(
    "insert into recordings_total (one, bytes) values (1, $1)
     on conflict (one) do update set bytes = recordings_total.bytes + excluded.bytes returning bytes",
);

const OLDEST: Sql = Sql::both(
    "select match_id, bytes from recorded_matches r
     where bytes > 0 and (select 1 from matches m where m.id = r.match_id and m.ended_at is null) is null
     order by written_at limit $1",
);

const EXPIRED: Sql = Sql::both(
    "select match_id from recorded_matches r where written_at > $3 and written_at < (select now_ms from clock) + $3 - $1
         and (stopped is not null or (select 1 from matches m where m.id = r.match_id and m.ended_at is null) is null)
     order by written_at limit $2",
);

const VOIDED: Sql =
    Sql::both("select match_id, pieces, bytes from recorded_matches where written_at = 0 order by written_at limit $1");

const ANY: Sql = Sql::both("select written_at from recorded_matches order by written_at limit 1");

const DELETE_PIECES: Sql = Sql::both("delete from recording_pieces where match_id = $1 and number > $2");
const SHORTEN: Sql = Sql::both("update recorded_matches set pieces = $2 where match_id = $1");
const DELETE: Sql = Sql::both("delete from recorded_matches where match_id = $1");

#[boxed]
impl Store {
    /// Marks a batch of expired recordings for deletion, and returns whether there were any. A recording expires `kept_for_ms` after it
    /// ended or stopped, or after the retention time that its match asked for.
    #[near]
    pub async fn expire_recordings(&self, kept_for_ms: u64) -> Result<bool, StoreError> {
        self.write_by_age("sweep", async |transaction| {
            let mut rows = transaction
                .rows(&EXPIRED, args![kept_for_ms, MATCHES_AT_ONCE, 0_u64])
                .await?;
            rows.extend(transaction.rows(&EXPIRED, args![0_u64, MATCHES_AT_ONCE, KEPT]).await?);
            let ids: Vec<String> = rows.iter().map(id_of).collect::<Result<_, _>>()?;
            Ok(!ids.is_empty() && transaction.change(&VOID, vec![Arg::list(ids)]).await? > 0)
        })
        .await
    }

    /// Deletes a batch of pieces of void recordings (those marked for deletion), and the void recordings that have no pieces left. Returns
    /// whether there were any.
    #[near]
    pub async fn delete_void_recordings(&self) -> Result<bool, StoreError> {
        if self.read("sweep", &VOIDED, args![1_u32]).await?.is_empty() {
            return Ok(false);
        }
        self.write("sweep", async |transaction| {
            add_to_total(transaction, 0).await?;
            let (mut allowed, mut freed) = (PIECES_AT_ONCE, 0);
            for row in transaction.rows(&VOIDED, args![MATCHES_AT_ONCE]).await? {
                let (id, pieces) = (id_of(&row)?, row.unsigned("pieces")?);
                let left = pieces.saturating_sub(allowed);
                transaction.change(&DELETE_PIECES, args![id.as_str(), left]).await?;
                if left > 0 {
                    transaction.change(&SHORTEN, args![id, left]).await?;
                    break;
                }
                transaction.change(&RELEASE_ROWS, vec![Arg::list([&id])]).await?;
                transaction.change(&marks::DELETE, args![id.as_str()]).await?;
                transaction.change(&DELETE, args![id]).await?;
                (allowed, freed) = (allowed - pieces, freed + row.unsigned("bytes")?);
            }
            add_to_total(transaction, -(freed as i64)).await?;
            Ok(true)
        })
        .await
    }

    /// Whether the database has any recording of a whole match, including those marked for deletion.
    pub async fn has_recordings(&self) -> Result<bool, StoreError> {
        Ok(!self.read("sweep", &ANY, args![]).await?.is_empty())
    }
}

/// Adds `bytes` to the total size of all recordings, and returns the new total. Its row stays locked until the transaction ends.
pub(super) async fn add_to_total(transaction: &mut Transaction, bytes: i64) -> Result<u64, StoreError> {
    let total = transaction.row(&ADD_TO_TOTAL, args![bytes]).await?;
    total.ok_or(StoreError::Damaged { column: "bytes" })?.unsigned("bytes")
}

/// Marks the oldest recordings of ended matches for deletion, up to one batch, until `wanted` bytes are freed. Returns their count and
/// their total bytes, which the caller must subtract from the stored total.
pub(super) async fn evict(
    transaction: &mut Transaction,
    wanted: u64,
    spared: &BTreeSet<MatchId>,
) -> Result<(u64, u64), StoreError> {
    let (mut ids, mut freed) = (Vec::new(), 0);
    for row in transaction.rows(&OLDEST, args![MATCHES_AT_ONCE]).await? {
        let id: MatchId = row.parse("match_id")?;
        if freed < wanted && !spared.contains(&id) {
            freed += row.unsigned("bytes")?;
            ids.push(id);
        }
    }
    Ok((transaction.change(&EVICT, vec![Arg::list(ids)]).await?, freed))
}

fn id_of(row: &Row) -> Result<String, StoreError> {
    row.get("match_id")
}
