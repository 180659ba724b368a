//! Reads and locks the state of the game releases.

use std::collections::BTreeSet;

use rookery_boxed::boxed;
use rookery_protocol::Digest;
use serde::{Deserialize, Serialize};

use crate::sql::{Row, Sql, Transaction, args};
use crate::{Store, StoreError};

/// A snapshot of all stored game releases.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReleaseState {
    /// The version number of this state. It changes with each activation or removal of a game release.
    pub mark: u64,
    /// The value of `mark` at the last activation of a game release.
    pub activated: u64,
    pub active: Option<u64>,
    /// The highest number that any game release has had.
    pub last: u64,
    /// The total size of all stored chunks, as counted against the storage limit.
    pub bytes: u64,
    /// The modules for which clients may not create matches.
    pub guarded: BTreeSet<String>,
    pub now_ms: u64,
    /// The stored game releases, highest number first.
    pub releases: Vec<ReleaseRow>,
}

/// A stored game release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseRow {
    pub number: u64,
    pub digest: Digest,
    /// The digests of the chunks that make up the game release's manifest.
    pub manifest: Vec<Digest>,
    /// The game release's signatures as JSON, if it has any.
    pub signatures: Option<String>,
    /// The game release to which a rollback returns.
    pub previous: Option<u64>,
    pub author: String,
    pub created_at: u64,
    /// When the game release stopped being active. `None` while it is active.
    pub replaced_at: Option<u64>,
}

const READ: Sql = Sql::both(
    "select s.mark, s.activated, s.active, s.last, s.bytes, coalesce(s.guarded, '[]') as guarded, (select now_ms from clock) as now_ms,
            r.number, r.digest, r.manifest, r.signatures, r.previous, r.author, r.created_at, r.replaced_at
     from release_state s left join releases r on true order by r.number desc",
);

const MARK: Sql = Sql::both("select mark from release_state");

const LOCK: Sql = Sql {
    sqlite: "select mark from release_state where mark = $1",
    postgres: "select mark from release_state where mark = $1 for update",
};

pub(super) const RAISE_MARK: Sql = Sql {
    sqlite: "update release_state set mark = max(mark + 1, (select now_ms from clock))",
    postgres: "update release_state set mark = greatest(mark + 1, (select now_ms from clock))",
};

#[boxed]
impl Store {
    pub async fn read_releases(&self) -> Result<ReleaseState, StoreError> {
        let rows = self.read("read_releases", &READ, args![]).await?;
        let first = rows.first().ok_or(StoreError::Damaged { column: "mark" })?;
        Ok(ReleaseState {
            mark: first.unsigned("mark")?,
            activated: first.unsigned("activated")?,
            active: first.unsigned_opt("active")?,
            last: first.unsigned("last")?,
            bytes: first.unsigned("bytes")?,
            guarded: serde_json::from_str(&first.get::<String>("guarded")?)
                .map_err(|_| StoreError::Damaged { column: "guarded" })?,
            now_ms: first.unsigned("now_ms")?,
            releases: match first.unsigned_opt("number")? {
                Some(_) => rows.iter().map(release_row).collect::<Result<_, _>>()?,
                None => Vec::new(),
            },
        })
    }

    /// Reads [`ReleaseState::mark`] alone.
    pub async fn releases_mark(&self) -> Result<u64, StoreError> {
        let rows = self.read("read_releases", &MARK, args![]).await?;
        rows.first()
            .ok_or(StoreError::Damaged { column: "mark" })?
            .unsigned("mark")
    }
}

/// Locks the game releases' state until this transaction ends, if its version number equals `mark`. Returns whether it does.
pub(super) async fn lock(transaction: &mut Transaction, mark: u64) -> Result<bool, StoreError> {
    Ok(transaction.row(&LOCK, args![mark]).await?.is_some())
}

fn release_row(row: &Row) -> Result<ReleaseRow, StoreError> {
    let manifest = serde_json::from_str(&row.get::<String>("manifest")?);
    Ok(ReleaseRow {
        number: row.unsigned("number")?,
        digest: row.parse("digest")?,
        manifest: manifest.map_err(|_| StoreError::Damaged { column: "manifest" })?,
        signatures: row.get("signatures")?,
        previous: row.unsigned_opt("previous")?,
        author: row.get("author")?,
        created_at: row.unsigned("created_at")?,
        replaced_at: row.unsigned_opt("replaced_at")?,
    })
}
