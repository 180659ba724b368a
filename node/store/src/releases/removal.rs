//! Removes game releases, and the chunks and module versions that no game release uses any more. Each method returns false, and removes
//! nothing, if the state's version number no longer equals the caller's `mark`.

use rookery_boxed::boxed;
use rookery_protocol::Digest;

use super::chunks::{ADD_COST, cost};
use super::state::{RAISE_MARK, lock};
use crate::sql::{Arg, Sql, args};
use crate::{Store, StoreError, modules};

const DELETE: Sql = Sql::both("delete from releases where number = $1 and replaced_at is not null returning previous");

const RELINK: Sql = Sql::both("update releases set previous = $2 where previous = $1");

/// Deletes chunks that no deploy has wanted since $2. It skips locked rows, because an upload wants those and may be waiting for the lock
/// on the releases' state.
const DELETE_CHUNKS: Sql = Sql {
    sqlite: "delete from release_chunks where digest in (select value from json_each($1)) and wanted_at < $2 returning bytes",
    postgres: "delete from release_chunks where digest = any (array(
                   select digest from release_chunks
                   where digest = any (array(select jsonb_array_elements_text($1::jsonb))) and wanted_at < $2 for update skip locked))
               returning bytes",
};

macro_rules! idle_modules {
    ($rest:literal) => {
        Sql::both(concat!(
            "select m.name, m.digest from release_modules r join modules m on m.digest = r.digest
             where not exists (select 1 from module_heads h where h.name = m.name and h.digest = r.digest)
             and (select p.digest from recording_pieces p where p.digest = r.digest order by p.digest limit 1) is null",
            $rest
        ))
    };
}

const IDLE_MODULES: Sql = idle_modules!("");
const IDLE_MODULE: Sql = idle_modules!(" and r.digest = $1");

#[boxed]
impl Store {
    /// Removes the given game releases, except the active one. Later rollbacks skip the removed ones.
    #[near]
    pub async fn remove_releases(&self, mark: u64, numbers: &[u64]) -> Result<bool, StoreError> {
        self.write("sweep_releases", async |transaction| {
            if !lock(transaction, mark).await? {
                return Ok(false);
            }
            for &number in numbers {
                if let Some(row) = transaction.row(&DELETE, args![number]).await? {
                    transaction
                        .change(&RELINK, args![number, row.unsigned_opt("previous")?])
                        .await?;
                }
            }
            transaction.change(&RAISE_MARK, args![]).await?;
            Ok(true)
        })
        .await
    }

    /// Removes those of these chunks that no deploy has wanted since that time.
    #[near]
    pub async fn remove_chunks(&self, mark: u64, digests: &[Digest], since_ms: u64) -> Result<bool, StoreError> {
        self.write("sweep_releases", async |transaction| {
            if !lock(transaction, mark).await? {
                return Ok(false);
            }
            let removed = transaction
                .rows(&DELETE_CHUNKS, args![Arg::list(digests), since_ms])
                .await?;
            transaction.rows(&ADD_COST, args![-(cost(&removed)? as i64)]).await?;
            Ok(true)
        })
        .await
    }

    /// Returns the module versions that only game releases published, that are current for no name, and that no recording needs.
    pub async fn idle_released_modules(&self) -> Result<Vec<Digest>, StoreError> {
        let rows = self.read("read_releases", &IDLE_MODULES, args![]).await?;
        rows.iter().map(|row| row.parse("digest")).collect()
    }

    /// Removes one of [`Store::idle_released_modules`], unless a live match uses it.
    #[near]
    pub async fn remove_released_module(&self, mark: u64, digest: &Digest) -> Result<bool, StoreError> {
        self.write("sweep_releases", async |transaction| {
            if !lock(transaction, mark).await? {
                return Ok(false);
            }
            if let Some(row) = transaction.row(&IDLE_MODULE, args![digest.to_string()]).await? {
                modules::remove(transaction, &row.get::<String>("name")?, digest).await?;
            }
            Ok(true)
        })
        .await
    }
}
