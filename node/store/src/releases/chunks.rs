//! Stores the chunks of game releases, keyed by their SHA-256. The caller checks the hashes.
//!
//! Rows are locked in the order of their digests and before the releases' state row, so two uploads do not deadlock.

use std::collections::BTreeMap;

use bytes::Bytes;
use rookery_base::share::{Lane, in_lane};
use rookery_boxed::boxed;
use rookery_protocol::Digest;

use crate::sql::{Arg, Database, Row, Sql, args};
use crate::{Store, StoreError};

/// The most chunks in one call.
pub const CHUNKS_AT_ONCE: usize = 1_000;

/// The bytes that a chunk counts against the storage limit in addition to its length, for its two rows and their index entries.
pub const CHUNK_OVERHEAD: u64 = 400;

/// A chunk without its content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChunkRow {
    pub digest: Digest,
    pub bytes: u64,
    /// When a deploy last uploaded the chunk or asked whether it is stored.
    pub wanted_at: u64,
}

const INSERT: Sql = Sql {
    sqlite: "insert into release_chunks (digest, bytes, wanted_at)
             select r.value ->> 0, r.value ->> 1, (select now_ms from clock) from json_each($1) as r where true
             on conflict (digest) do update set wanted_at = excluded.wanted_at",
    postgres: "insert into release_chunks (digest, bytes, wanted_at)
               select r.value ->> 0, (r.value ->> 1)::bigint, (select now_ms from clock) from jsonb_array_elements($1::jsonb) as r
               on conflict (digest) do update set wanted_at = excluded.wanted_at",
};

/// Inserts the contents of chunks. `$1` lists each chunk's digest, length and offset within the bytes `$2`.
const INSERT_CONTENTS: Sql = Sql {
    sqlite: "insert into release_contents (digest, content)
             select r.value ->> 0, substr($2, r.value ->> 2, r.value ->> 1) from json_each($1) as r where true
             on conflict do nothing returning length(content) as bytes",
    postgres: "insert into release_contents (digest, content)
               select r.value ->> 0, substr($2::bytea, (r.value ->> 2)::int, (r.value ->> 1)::int)
               from jsonb_array_elements($1::jsonb) as r
               on conflict do nothing returning cast(length(content) as bigint) as bytes",
};

pub(super) const ADD_COST: Sql = Sql::both("update release_state set bytes = bytes + $1 returning bytes");

const WANT: Sql = Sql {
    sqlite: "update release_chunks set wanted_at = (select now_ms from clock)
             where digest in (select value from json_each($1)) returning digest, bytes",
    postgres: "update release_chunks set wanted_at = (select now_ms from clock) where digest = any (array(
                   select digest from release_chunks where digest = any (array(select jsonb_array_elements_text($1::jsonb)))
                   order by digest for no key update))
               returning digest, bytes",
};

const READ: Sql = Sql::both("select content from release_contents where digest = $1");

const LIST: Sql =
    Sql::both("select digest, bytes, wanted_at from release_chunks where digest > $1 order by digest limit $2");

#[boxed]
impl Store {
    /// The recommended number of bytes for one call of [`Store::put_chunks`]. It is smaller on SQLite, where all other writers wait for the
    /// call. On PostgreSQL none wait, and each call costs round trips.
    pub fn chunk_bytes_at_once(&self) -> u64 {
        match *self.inner.database {
            Database::Sqlite { .. } => 1 << 20,
            Database::Postgres(_) => 4 << 20,
        }
    }

    /// Stores chunks of a game release. Returns false, and stores none, if all stored chunks would then take more than `bytes_max`.
    #[near]
    pub async fn put_chunks(&self, chunks: &BTreeMap<Digest, Bytes>, bytes_max: u64) -> Result<bool, StoreError> {
        let (mut places, mut contents) = (Vec::new(), Vec::new());
        for (digest, content) in chunks {
            places.push((digest, content.len(), contents.len() + 1));
            contents.extend_from_slice(content);
        }
        let places = Arg::list(places);
        let work = async {
            let mut transaction = self.inner.database.begin().await?;
            transaction.change(&INSERT, args![places.clone()]).await?;
            let added = cost(
                &transaction
                    .large_rows(&INSERT_CONTENTS, args![places, contents])
                    .await?,
            )?;
            let total = transaction.row(&ADD_COST, args![added]).await?;
            let total = total.ok_or(StoreError::Damaged { column: "bytes" })?;
            if added > 0 && total.unsigned("bytes")? > bytes_max {
                transaction.rollback().await;
                return Ok(false);
            }
            transaction.commit().await.map(|()| true)
        };
        self.large("put_chunks", Box::pin(work)).await
    }

    /// Returns the lengths of those chunks that are stored, and notes that a deploy wants them.
    #[near]
    pub async fn want_chunks(&self, digests: &[Digest]) -> Result<BTreeMap<Digest, u64>, StoreError> {
        self.write("put_chunks", async |transaction| {
            let rows = transaction.rows(&WANT, args![Arg::list(digests)]).await?;
            rows.iter()
                .map(|row| Ok((row.parse("digest")?, row.unsigned("bytes")?)))
                .collect()
        })
        .await
    }

    pub async fn read_chunk(&self, digest: &Digest) -> Result<Option<Bytes>, StoreError> {
        let rows = in_lane(Lane::Node, self.read("read_chunks", &READ, args![digest.to_string()])).await?;
        rows.first()
            .map(|row| Ok(row.get::<Vec<u8>>("content")?.into()))
            .transpose()
    }

    /// Lists a page of stored chunks, ordered by digest and beginning after `after`.
    pub async fn list_chunks(&self, after: Option<Digest>) -> Result<Vec<ChunkRow>, StoreError> {
        let after = after.map(|digest| digest.to_string()).unwrap_or_default();
        let rows = self
            .read("read_chunks", &LIST, args![after, CHUNKS_AT_ONCE as u64])
            .await?;
        let chunk = |row: &Row| {
            Ok(ChunkRow {
                digest: row.parse("digest")?,
                bytes: row.unsigned("bytes")?,
                wanted_at: row.unsigned("wanted_at")?,
            })
        };
        rows.iter().map(chunk).collect()
    }
}

/// Returns how much these chunk rows count against the storage limit: each row's `bytes` plus the per-chunk overhead.
pub(super) fn cost(rows: &[Row]) -> Result<u64, StoreError> {
    rows.iter().map(|row| Ok(row.unsigned("bytes")? + CHUNK_OVERHEAD)).sum()
}
