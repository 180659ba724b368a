//! Stores the encrypted state of ACME certificates. This crate cannot decrypt it: `rookery-certificates` has its format and its keys.
//!
//! Invariant: a row changes only by a compare-and-swap on its revision.

use rookery_boxed::boxed;

use super::sql::{Sql, args};
use super::{Store, StoreError};

/// The encrypted ACME state of the nodes that share a secret. There are several rows only if some node could not decrypt the existing ones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcmeRow {
    pub slot: u32,
    /// The row's revision for compare-and-swap. It is random, because a counter would repeat after the database has lost writes.
    pub revision: u32,
    pub sealed: Vec<u8>,
}

const READ: Sql = Sql::both("select slot, revision, sealed from acme_state order by slot");

const SWAP: Sql = Sql::both(
    "insert into acme_state (slot, revision, sealed, written_at) values ($1, $2, $3, (select now_ms from clock))
     on conflict (slot) do update set revision = excluded.revision, sealed = excluded.sealed, written_at = excluded.written_at
     where acme_state.revision = $4
     returning slot",
);

const SWEEP: Sql =
    Sql::both("delete from acme_state where slot <> $1 and written_at <= (select now_ms from clock) - $2");

#[boxed]
impl Store {
    pub async fn read_acme(&self) -> Result<Vec<AcmeRow>, StoreError> {
        let rows = self.read("acme", &READ, args![]).await?;
        let rows = rows.iter().map(|row| {
            Ok(AcmeRow {
                slot: row.unsigned("slot")? as u32,
                revision: row.unsigned("revision")? as u32,
                sealed: row.get("sealed")?,
            })
        });
        rows.collect()
    }

    /// Writes a row if its slot is free or has the revision `read`. Returns whether it did.
    pub async fn swap_acme(&self, row: AcmeRow, read: Option<u32>) -> Result<bool, StoreError> {
        let args = args![row.slot, row.revision, row.sealed, read.map_or(-1, i64::from)];
        Ok(!self.write_alone("acme", &SWAP, args).await?.is_empty())
    }

    /// Deletes the ACME rows other than `slot` that have not been written for `unused_ms`.
    pub async fn sweep_acme(&self, slot: u32, unused_ms: u64) -> Result<(), StoreError> {
        self.write_alone("acme", &SWEEP, args![slot, unused_ms]).await.map(drop)
    }
}
