//! Reads and writes the rows of shared content: versioned values of which every node keeps a copy (`rookery_services::content`).
//! Nodes that serve content to matches or players read their copy instead.
//!
//! Versions are counted over all content and follow the order of commits, because every writer first locks the single
//! row of `content_state`. So a node that has read up to a version has everything below it, and comparing one number
//! tells whether two nodes have the same content.

use bytes::Bytes;
use rookery_boxed::boxed;
use serde::{Deserialize, Serialize};

use super::sql::{Row, Sql, args};
use super::{Store, StoreError};

/// The overhead of a value that is counted in addition to its bytes: its key and its place in memory.
const ENTRY_BYTES: u64 = 128;

/// A value, or the tombstone of a deleted one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContentRow {
    pub collection: String,
    pub key: String,
    pub content_type: String,
    /// None if the value was deleted.
    pub value: Option<Bytes>,
    pub version: u64,
    pub updated_at_ms: u64,
}

/// The state of all content.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ContentHead {
    /// The newest version.
    pub last: u64,
    /// Tombstones up to this version may be deleted. A node that has read less must read everything again.
    pub swept: u64,
    /// The size of all values as counted against the limit.
    pub bytes: u64,
}

/// The changes after a version, in order, and the state of all content at that moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ContentPage {
    pub head: ContentHead,
    pub rows: Vec<ContentRow>,
}

/// A write of one value.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ContentWrite {
    pub collection: String,
    pub key: String,
    /// The content type and the bytes. None deletes the value.
    pub value: Option<(String, Bytes)>,
    /// The version that the value must have. 0 means that there must be no value; none means any.
    pub expect: Option<u64>,
    /// The limit for the size of all values.
    pub bytes_max: u64,
}

/// The outcome of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ContentOutcome {
    Written {
        version: u64,
    },
    /// The value has another version (0 if there is no value). Nothing was written.
    Conflict {
        version: u64,
    },
    /// There was nothing to delete.
    NotFound,
    /// All values together would have this size. Nothing was written.
    Full {
        bytes: u64,
    },
}

const LOCK_STATE: Sql = Sql {
    sqlite: "select last, swept, bytes from content_state",
    postgres: "select last, swept, bytes from content_state for update",
};

const READ_ONE: Sql = Sql::both(
    "select collection, key, content_type, value, version, updated_at from content where collection = $1 and key = $2",
);

const WRITE: Sql = Sql::both(
    "insert into content (collection, key, content_type, value, version, updated_at)
     values ($1, $2, $3, $4, $5, (select now_ms from clock))
     on conflict (collection, key) do update set content_type = excluded.content_type, value = excluded.value,
         version = excluded.version, updated_at = excluded.updated_at",
);

const ADVANCE: Sql = Sql::both("update content_state set last = $1, bytes = $2");

/// Reads a page of content changes after a version, and the state of all content. One statement reads both at the same moment.
const READ_AFTER: Sql = Sql::both(
    "select s.last, s.swept, s.bytes, c.collection, c.key, c.content_type, c.value, c.version, c.updated_at
     from content_state s left join (
         select collection, key, content_type, value, version, updated_at from content
         where version > $1 order by version limit $2
     ) c on true
     order by c.version",
);

const SWEEP: Sql = Sql {
    sqlite: "delete from content where version in (
                 select version from content where value is null and updated_at < (select now_ms from clock) - $1
                 order by updated_at limit $2) returning version",
    postgres: "delete from content where version = any (array(
                   select version from content where value is null and updated_at < (select now_ms from clock) - $1
                   order by updated_at limit $2)) returning version",
};

const SET_SWEPT: Sql = Sql::both("update content_state set swept = $1");

#[boxed]
impl Store {
    /// Writes or deletes a value if it has the expected version. Repeating a write that expects a version conflicts
    /// with its own first attempt.
    #[near]
    pub async fn write_content(&self, write: &ContentWrite) -> Result<ContentOutcome, StoreError> {
        self.write("write_content", async |transaction| {
            let state = transaction.row(&LOCK_STATE, args![]).await?;
            let head = content_head(&state.ok_or(StoreError::Damaged { column: "last" })?)?;
            let key = args![write.collection.as_str(), write.key.as_str()];
            let stands = transaction.row(&READ_ONE, key).await?;
            let stands = stands.as_ref().map(content_row).transpose()?;
            let stands = stands.filter(|row| row.value.is_some());
            let version = stands.as_ref().map_or(0, |row| row.version);
            if write.expect.is_some_and(|expected| expected != version) {
                return Ok(ContentOutcome::Conflict { version });
            }
            let (content_type, value) = match &write.value {
                Some((content_type, value)) => (content_type.as_str(), Some(value)),
                None if stands.is_none() => return Ok(ContentOutcome::NotFound),
                None => ("", None),
            };
            let was = stands
                .and_then(|row| row.value)
                .map_or(0, |value| cost(&write.collection, &write.key, &value));
            let is = value.map_or(0, |value| cost(&write.collection, &write.key, value));
            let bytes = head.bytes.saturating_sub(was) + is;
            if bytes > write.bytes_max && is > was {
                return Ok(ContentOutcome::Full { bytes });
            }
            let version = head.last + 1;
            let row = args![
                write.collection.as_str(),
                write.key.as_str(),
                content_type,
                value.map(|value| value.to_vec()),
                version,
            ];
            transaction.rows(&WRITE, row).await?;
            transaction.rows(&ADVANCE, args![version, bytes]).await?;
            Ok(ContentOutcome::Written { version })
        })
        .await
    }

    /// At most `limit` changes after a version, and the state of all content.
    pub async fn read_content(&self, after: u64, limit: u32) -> Result<ContentPage, StoreError> {
        let rows = self.read("read_content", &READ_AFTER, args![after, limit]).await?;
        let first = rows.first().ok_or(StoreError::Damaged { column: "last" })?;
        let head = content_head(first)?;
        let mut page = ContentPage { head, rows: Vec::new() };
        for row in &rows {
            // If nothing changed, the only row is the state.
            if row.get::<Option<i64>>("version")?.is_some() {
                page.rows.push(content_row(row)?);
            }
        }
        Ok(page)
    }

    /// Deletes at most `limit` tombstones that are older than this, and returns how many it deleted.
    #[near]
    pub async fn sweep_content(&self, older_than_ms: u64, limit: u32) -> Result<usize, StoreError> {
        self.write_by_age("sweep", async |transaction| {
            let state = transaction.row(&LOCK_STATE, args![]).await?;
            let head = content_head(&state.ok_or(StoreError::Damaged { column: "last" })?)?;
            let mut swept = head.swept;
            let rows = transaction.rows(&SWEEP, args![older_than_ms, limit]).await?;
            for row in &rows {
                swept = swept.max(row.unsigned("version")?);
            }
            if swept > head.swept {
                transaction.rows(&SET_SWEPT, args![swept]).await?;
            }
            Ok(rows.len())
        })
        .await
    }
}

/// The size of a value as counted against the limit of all content.
pub fn cost(collection: &str, key: &str, value: &[u8]) -> u64 {
    ENTRY_BYTES + (collection.len() + key.len() + value.len()) as u64
}

fn content_head(row: &Row) -> Result<ContentHead, StoreError> {
    Ok(ContentHead {
        last: row.unsigned("last")?,
        swept: row.unsigned("swept")?,
        bytes: row.unsigned("bytes")?,
    })
}

fn content_row(row: &Row) -> Result<ContentRow, StoreError> {
    Ok(ContentRow {
        collection: row.get("collection")?,
        key: row.get("key")?,
        content_type: row.get("content_type")?,
        value: row.get::<Option<Vec<u8>>>("value")?.map(Bytes::from),
        version: row.unsigned("version")?,
        updated_at_ms: row.unsigned("updated_at")?,
    })
}
