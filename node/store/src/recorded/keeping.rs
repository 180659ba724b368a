//! Extends the retention of recordings that their matches have asked to keep. `matches.kept_for` says for how long, and keeps the match's
//! row.
//!
//! `written_at` of such a recording is [`KEPT`] plus the time at which it expires. So it comes after all others in the one index by which
//! recordings expire and are evicted.

use rookery_boxed::boxed;
use rookery_protocol::MatchId;

use super::removal::add_to_total;
use crate::personal::marks::in_list;
use crate::sql::{Arg, Sql, Transaction, args};
use crate::{Fenced, Store, StoreError};

/// An offset later than any real time. It is added to `written_at` of a recording that its match asked to keep, so that it sorts last.
pub(super) const KEPT: u64 = 1 << 52;

const IS_KEPT: Sql =
    Sql::both("select id from matches where id = $1 and epoch = $2 and kept_for = $3 and ended_at is null");

const KEEP_ROW: Sql = Sql::both("update matches set kept_for = $3 where id = $1 and epoch = $2 and ended_at is null");

const KEEP: Sql = Sql::both(
    "update recorded_matches set written_at = (select now_ms from clock) + $2 where match_id = $1 and written_at <> 0",
);

/// Selects the ended matches whose extended retention (`kept_for`) has run out. The unary `+` removes the clock column's type affinity,
/// with which SQLite would read the whole index.
const KEPT_LONG_ENOUGH: Sql = Sql::both(
    "select id from matches where kept_for is not null and ended_at + kept_for < +(select now_ms from clock)
     order by ended_at + kept_for limit $1",
);

pub(super) const RELEASE_ROWS: Sql = in_list!(
    "update matches set kept_for = null where id",
    "and kept_for is not null"
);

#[boxed]
impl Store {
    /// Asks for a live match's recording and row to be kept for `for_ms` after the match ends. The recording need not have started yet.
    #[near]
    pub async fn prolong_recording(
        &self,
        id: MatchId,
        epoch: u64,
        for_ms: u64,
    ) -> Result<Result<(), Fenced>, StoreError> {
        let for_ms = for_ms.min(KEPT);
        self.write("append_recordings", async |transaction| {
            // A match may ask with every tick, and all recordings need the total.
            if transaction
                .row(&IS_KEPT, args![id.to_string(), epoch, for_ms])
                .await?
                .is_some()
            {
                return Ok(Ok(()));
            }
            // With the total locked, no piece is added by a transaction that has read the row before.
            add_to_total(transaction, 0).await?;
            if transaction
                .change(&KEEP_ROW, args![id.to_string(), epoch, for_ms])
                .await?
                == 0
            {
                return Ok(Err(Fenced));
            }
            transaction.change(&KEEP, args![id.to_string(), KEPT + for_ms]).await?;
            Ok(Ok(()))
        })
        .await
    }
}

/// Clears `kept_for` on up to `limit` matches whose extended retention has run out, so that the usual sweep deletes their rows.
pub(crate) async fn release_rows(transaction: &mut Transaction, limit: u32) -> Result<(), StoreError> {
    let rows = transaction.rows(&KEPT_LONG_ENOUGH, args![limit]).await?;
    let ids: Vec<String> = rows.iter().map(|row| row.get("id")).collect::<Result<_, _>>()?;
    if !ids.is_empty() {
        transaction.change(&RELEASE_ROWS, vec![Arg::list(ids)]).await?;
    }
    Ok(())
}
