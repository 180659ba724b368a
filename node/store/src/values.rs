//! Durable values: a player's own, a module's own, and a module's values for a player.
//!
//! Here are reads, and the writes of players. A match's write is an effect (`effects`). Versions are opaque and change with
//! every write.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_rules::lists::Span;
use rookery_rules::values::Columns;
pub use rookery_rules::values::{Expect, ValueChange, ValueKey, ValueRow, WriteOutcome};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::effects::EffectId;
use super::sql::{Arg, Database, Row, Sql, Transaction, args};
use super::text::is_storable;
use super::tombstones::Excluded;
use super::{Store, StoreError};

/// A write of one value.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ValueWrite {
    pub key: ValueKey,
    /// The new value, or `None` to delete it.
    pub value: Option<Bytes>,
    pub expect: Expect,
    /// For a write by a match: the id of the effect, and the epoch under which the match produced it.
    pub effect: Option<(EffectId, u64)>,
    /// How many values of their own the player may have, this one included. Two nodes that write for the same player at
    /// the same moment do not see each other's values, so the limit may be exceeded.
    pub owned_max: Option<u32>,
}

/// Inserts or overwrites values, whatever their current version. As for the other write statements, each input row is `[module, owner,
/// collection, key, value in hex, version, expected version]`.
pub(super) const WRITE_ANYTHING: Sql = Sql {
    sqlite: "insert into storage (module, owner, collection, key, value, version, updated_at)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, unhex(r.value ->> 4), r.value ->> 5,
                 (select now_ms from clock)
             from json_each($1) as r where true
             on conflict (module, owner, collection, key) do update set
                 value = excluded.value, version = excluded.version, updated_at = excluded.updated_at
             returning version",
    postgres: "insert into storage (module, owner, collection, key, value, version, updated_at)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, r.v ->> 3, decode(r.v ->> 4, 'hex'), r.v ->> 5,
                   (select now_ms from clock)
               from jsonb_array_elements($1::jsonb) as r (v)
               on conflict (module, owner, collection, key) do update set
                   value = excluded.value, version = excluded.version, updated_at = excluded.updated_at
               returning version",
};

const WRITE_ABSENT: Sql = Sql {
    sqlite: "insert into storage (module, owner, collection, key, value, version, updated_at)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, unhex(r.value ->> 4), r.value ->> 5,
                 (select now_ms from clock)
             from json_each($1) as r where true on conflict do nothing returning version",
    postgres: "insert into storage (module, owner, collection, key, value, version, updated_at)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, r.v ->> 3, decode(r.v ->> 4, 'hex'), r.v ->> 5,
                   (select now_ms from clock)
               from jsonb_array_elements($1::jsonb) as r (v) on conflict do nothing returning version",
};

const WRITE_VERSION: Sql = Sql {
    sqlite: "update storage set value = unhex(r.value ->> 4), version = r.value ->> 5, updated_at = (select now_ms from clock)
             from json_each($1) as r
             where storage.module = r.value ->> 0 and storage.owner = r.value ->> 1 and storage.collection = r.value ->> 2
                 and storage.key = r.value ->> 3 and storage.version = r.value ->> 6
             returning version",
    postgres: "update storage set value = decode(r.v ->> 4, 'hex'), version = r.v ->> 5,
                   updated_at = (select now_ms from clock)
               from jsonb_array_elements($1::jsonb) as r (v)
               where storage.module = r.v ->> 0 and storage.owner = r.v ->> 1 and storage.collection = r.v ->> 2
                   and storage.key = r.v ->> 3 and storage.version = r.v ->> 6
               returning storage.version",
};

pub(super) const DELETE_ANYTHING: Sql = Sql {
    sqlite: "delete from storage where (module, owner, collection, key) in (
                 select value ->> 0, value ->> 1, value ->> 2, value ->> 3 from json_each($1))
             returning module, owner, collection, key",
    postgres: "delete from storage where (module, owner, collection, key) in (
                   select v ->> 0, v ->> 1, v ->> 2, v ->> 3 from jsonb_array_elements($1::jsonb) as r (v))
               returning module, owner, collection, key",
};

const DELETE_VERSION: Sql = Sql {
    sqlite: "delete from storage where (module, owner, collection, key, version) in (
                 select value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 6 from json_each($1))
             returning module, owner, collection, key",
    postgres: "delete from storage where (module, owner, collection, key, version) in (
                   select v ->> 0, v ->> 1, v ->> 2, v ->> 3, v ->> 6 from jsonb_array_elements($1::jsonb) as r (v))
               returning module, owner, collection, key",
};

const PRESENT: Sql = Sql {
    sqlite: "select module, owner, collection, key from storage where (module, owner, collection, key) in (
                 select value ->> 0, value ->> 1, value ->> 2, value ->> 3 from json_each($1))",
    postgres: "select module, owner, collection, key from storage where (module, owner, collection, key) in (
                   select v ->> 0, v ->> 1, v ->> 2, v ->> 3 from jsonb_array_elements($1::jsonb) as r (v))",
};

/// How many values of their own these players have.
const OWNED: Sql = Sql {
    sqlite: "select owner, count(*) as owned from storage where module = '' and owner in (select value from json_each($1))
             group by owner",
    postgres: "select owner, count(*) as owned from storage
               where module = '' and owner in (select v from jsonb_array_elements_text($1::jsonb) as r (v)) group by owner",
};

const READ: Sql = Sql::both(
    "select key, value, version from storage where module = $1 and owner = $2 and collection = $3 and key = $4",
);

/// Reads many values. Each input row is `[module, owner, collection, key, number]`. The `limit` makes PostgreSQL use the index.
const READ_MANY: Sql = Sql {
    sqlite: "select r.value ->> 4 as no, s.key, s.value, s.version from json_each($1) as r cross join storage s
             on s.module = r.value ->> 0 and s.owner = r.value ->> 1 and s.collection = r.value ->> 2
                 and s.key = r.value ->> 3",
    postgres: "select (r.v ->> 4)::bigint as no, s.key, s.value, s.version
               from jsonb_array_elements($1::jsonb) as r (v), lateral (
                   select key, value, version from storage
                   where module = r.v ->> 0 and owner = r.v ->> 1 and collection = r.v ->> 2 and key = r.v ->> 3
                   limit 1) as s",
};

/// Selects a page of a collection's values whose key is at least $4 and below $5, excluding $6. Each side of the range has a single bound,
/// because SQLite uses only one. The limit is hidden from PostgreSQL's planner, which would sort the whole collection if it estimated that
/// to be smaller than a page.
const SCAN: Sql = Sql {
    sqlite: "select key, value, version from storage
             where module = $1 and owner = $2 and collection = $3 and key >= $4 and key < $5 and key <> $6 order by key limit $7",
    postgres: r#"select key, value, version from storage
                 where module collate "C" = $1 and owner collate "C" = $2 and collection collate "C" = $3
                     and key collate "C" >= $4 and key collate "C" < $5 and key <> $6
                 order by key collate "C" limit (select $7)"#,
};

/// Selects as [`SCAN`] does, but no values, and with $5 as the last key.
const VERSIONS: Sql = Sql {
    sqlite: "select key, version from storage
             where module = $1 and owner = $2 and collection = $3 and key >= $4 and key <= $5 and key <> $6 order by key limit $7",
    postgres: r#"select key, version from storage
                 where module collate "C" = $1 and owner collate "C" = $2 and collection collate "C" = $3
                     and key collate "C" >= $4 and key collate "C" <= $5 and key <> $6
                 order by key collate "C" limit (select $7)"#,
};

/// How many times `char::MAX` is appended to a prefix to get an upper bound for all keys with that prefix. That many exceed the maximum key
/// length of 512 bytes.
const BEYOND_KEYS: usize = 129;

const HAS_DATA: Sql = Sql {
    sqlite: "select 1 where exists (select 1 from storage where module = $1) or exists (select 1 from counters where namespace = $1)
                 or exists (select 1 from board_scores where namespace = $1)",
    postgres: r#"select 1 where exists (select 1 from storage where module collate "C" = $1)
                     or exists (select 1 from counters where namespace = $1) or exists (select 1 from board_scores where namespace = $1)"#,
};

#[boxed]
impl Store {
    /// Whether a namespace has a value, a counter or a score.
    pub async fn has_data_in(&self, namespace: &str) -> Result<bool, StoreError> {
        Ok(!self
            .read("read_namespace", &HAS_DATA, args![namespace])
            .await?
            .is_empty())
    }

    /// Reads many values with one statement, and returns them in the order of the keys.
    pub async fn read_values(&self, keys: &[&ValueKey]) -> Result<Vec<Option<ValueRow>>, StoreError> {
        let possible = (0_u32..)
            .zip(keys)
            .filter(|(_, key)| may_be_in(&self.inner.database, key));
        let asked = Arg::list(possible.map(|(no, key)| {
            let [module, owner, collection, key] = key.columns();
            (module, owner, collection, key, no)
        }));
        self.read_numbered(asked, keys.len()).await
    }

    #[near]
    async fn read_numbered(&self, asked: Arg, len: usize) -> Result<Vec<Option<ValueRow>>, StoreError> {
        let mut values = vec![None; len];
        for row in self.read("read_values", &READ_MANY, vec![asked]).await? {
            let value = values.get_mut(row.unsigned("no")? as usize);
            *value.ok_or(StoreError::Damaged { column: "no" })? = Some(value_row(&row)?);
        }
        Ok(values)
    }

    /// Reads one value.
    #[near]
    pub async fn read_value(&self, key: &ValueKey) -> Result<Option<ValueRow>, StoreError> {
        let [module, owner, collection, key] = key.columns();
        let rows = self
            .read("read_values", &READ, args![module, owner, collection, key])
            .await?;
        rows.first().map(value_row).transpose()
    }

    /// The values of a collection whose keys begin with `prefix` and come after `after`, ordered by key.
    #[near]
    pub async fn scan_values(&self, scan: &Scan<'_>) -> Result<Vec<ValueRow>, StoreError> {
        let after = scan.after.unwrap_or_default();
        let args = args![
            scan.module.unwrap_or_default(),
            scan.owner.map(|owner| owner.to_string()).unwrap_or_default(),
            scan.collection,
            after.max(scan.prefix),
            scan.prefix.to_owned() + &char::MAX.to_string().repeat(BEYOND_KEYS),
            after,
            scan.limit,
        ];
        let rows = self.read("read_values", &SCAN, args).await?;
        rows.iter().map(value_row).collect()
    }
}

/// Returns the keys and versions of at most `limit` values that a function has listed.
pub(crate) async fn versions(
    transaction: &mut Transaction,
    prefix: &ValueKey,
    Span { after, through }: &Span,
    limit: u32,
) -> Result<Vec<(Columns, String)>, StoreError> {
    let [module, owner, collection, start] = prefix.columns();
    let last = (through.clone()).unwrap_or_else(|| start.clone() + &char::MAX.to_string().repeat(BEYOND_KEYS));
    let first = after.max(&start).as_str();
    let args = args![&*module, &*owner, &*collection, first, last, after.as_str(), limit];
    let read = |row: &Row| {
        let columns = [module.clone(), owner.clone(), collection.clone(), row.get("key")?];
        Ok((columns, row.get("version")?))
    };
    transaction.rows(&VERSIONS, args).await?.iter().map(read).collect()
}

/// Which values to scan. Keys are never empty, so without `after` the scan starts at the first one.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Scan<'a> {
    pub module: Option<&'a str>,
    pub owner: Option<PlayerId>,
    pub collection: &'a str,
    pub prefix: &'a str,
    pub after: Option<&'a str>,
    pub limit: u32,
}

/// Whether this database can have a value under the key. Keys with NUL cannot be stored, but SQLite may have some from older releases.
pub(super) fn may_be_in(database: &Database, key: &ValueKey) -> bool {
    matches!(database, Database::Sqlite { .. }) || is_storable(&key.collection) && is_storable(&key.key)
}

/// Applies a batch of value writes. No two of them may write the same value.
pub(super) async fn write(
    transaction: &mut Transaction,
    writes: &[Box<ValueWrite>],
) -> Result<Vec<WriteOutcome>, StoreError> {
    let owners = writes.iter().map(|write| write.key.owner_text()).collect();
    let erased = Excluded::erased(transaction, owners).await?;
    let is_late = |key: &ValueKey| key.owner.is_some_and(|owner| erased.has_player(owner));
    let mut answers: Vec<Option<WriteOutcome>> = writes
        .iter()
        .map(|write| is_late(&write.key).then_some(WriteOutcome::Conflict))
        .collect();
    count_owned(transaction, writes, &mut answers).await?;

    let mut by_statement: BTreeMap<Statement, Vec<usize>> = BTreeMap::new();
    for (no, write) in writes.iter().enumerate().filter(|(no, _)| answers[*no].is_none()) {
        by_statement.entry(Statement::of(write)).or_default().push(no);
    }
    for (statement, numbers) in by_statement {
        for (no, outcome) in statement.apply(transaction, writes, &numbers).await? {
            answers[no] = Some(outcome);
        }
    }
    answers
        .into_iter()
        .map(|answer| answer.ok_or(StoreError::Damaged { column: "version" }))
        .collect()
}

/// Refuses writes of new values if their owner has as many as allowed.
async fn count_owned(
    transaction: &mut Transaction,
    writes: &[Box<ValueWrite>],
    answers: &mut [Option<WriteOutcome>],
) -> Result<(), StoreError> {
    let adds = |(no, write): (usize, &ValueWrite)| {
        let owned_max = write.owned_max.filter(|_| write.value.is_some())?;
        // A write that expects a version adds nothing: the value exists, or there is a conflict.
        let is_new = !matches!(write.expect, Expect::Version(_));
        is_new.then(|| (no, write.key.columns(), owned_max))
    };
    let adding: Vec<_> = writes.iter().map(Box::as_ref).enumerate().filter_map(adds).collect();
    if adding.is_empty() {
        return Ok(());
    }
    let keys: Vec<_> = adding.iter().map(|(_, columns, _)| columns).collect();
    let owners: BTreeSet<&String> = keys.iter().map(|[_, owner, _, _]| owner).collect();
    let mut owned: BTreeMap<String, u64> = BTreeMap::new();
    for row in transaction.rows(&OWNED, args![json!(owners).to_string()]).await? {
        owned.insert(row.get("owner")?, row.unsigned("owned")?);
    }
    let mut present = BTreeSet::new();
    for row in transaction.rows(&PRESENT, args![json!(keys).to_string()]).await? {
        present.insert(key_columns(&row)?);
    }
    for (no, columns, owned_max) in adding.iter().filter(|(_, columns, _)| !present.contains(columns)) {
        let owned = owned.entry(columns[1].clone()).or_default();
        if *owned >= u64::from(*owned_max) {
            answers[*no] = Some(WriteOutcome::TooMany { owned: *owned });
        } else {
            *owned += 1;
        }
    }
    Ok(())
}

/// The statement that carries out a write. Writes with the same statement run together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Statement {
    WriteAnything,
    WriteAbsent,
    WriteVersion,
    DeleteAnything,
    DeleteAbsent,
    DeleteVersion,
}

impl Statement {
    fn of(write: &ValueWrite) -> Self {
        match (&write.value, &write.expect) {
            (Some(_), Expect::Anything) => Self::WriteAnything,
            (Some(_), Expect::Absent) => Self::WriteAbsent,
            (Some(_), Expect::Version(_)) => Self::WriteVersion,
            (None, Expect::Anything) => Self::DeleteAnything,
            (None, Expect::Absent) => Self::DeleteAbsent,
            (None, Expect::Version(_)) => Self::DeleteVersion,
        }
    }

    async fn apply(
        self,
        transaction: &mut Transaction,
        writes: &[Box<ValueWrite>],
        numbers: &[usize],
    ) -> Result<Vec<(usize, WriteOutcome)>, StoreError> {
        let versions: Vec<String> = numbers.iter().map(|_| new_version()).collect();
        let rows: Vec<_> = numbers
            .iter()
            .zip(&versions)
            .map(|(&no, version)| {
                let write = &writes[no];
                let [module, owner, collection, key] = write.key.columns();
                let expected = match &write.expect {
                    // No value has a version that cannot be stored. Null matches none.
                    Expect::Version(version) => Some(version).filter(|version| is_storable(version)),
                    Expect::Anything | Expect::Absent => None,
                };
                json!([
                    module,
                    owner,
                    collection,
                    key,
                    write.value.as_ref().map(hex::encode),
                    version,
                    expected
                ])
            })
            .collect();
        let rows = args![json!(rows).to_string()];
        let outcomes = match self {
            Self::WriteAnything => written(transaction, &WRITE_ANYTHING, rows, versions).await?,
            Self::WriteAbsent => written(transaction, &WRITE_ABSENT, rows, versions).await?,
            Self::WriteVersion => written(transaction, &WRITE_VERSION, rows, versions).await?,
            Self::DeleteAnything | Self::DeleteAbsent | Self::DeleteVersion => {
                let (sql, hit, miss) = match self {
                    Self::DeleteVersion => (&DELETE_VERSION, WriteOutcome::Deleted, WriteOutcome::Conflict),
                    Self::DeleteAbsent => (&PRESENT, WriteOutcome::Conflict, WriteOutcome::NotFound),
                    _ => (&DELETE_ANYTHING, WriteOutcome::Deleted, WriteOutcome::NotFound),
                };
                let mut hits = BTreeSet::new();
                for row in transaction.rows(sql, rows).await? {
                    hits.insert(key_columns(&row)?);
                }
                let is_hit = |&no: &usize| hits.contains(&writes[no].key.columns());
                numbers
                    .iter()
                    .map(|no| if is_hit(no) { hit.clone() } else { miss.clone() })
                    .collect()
            }
        };
        Ok(numbers.iter().copied().zip(outcomes).collect())
    }
}

/// Runs a writing statement. It returns the versions of the writes that succeeded.
async fn written(
    transaction: &mut Transaction,
    sql: &Sql,
    rows: Vec<Arg>,
    versions: Vec<String>,
) -> Result<Vec<WriteOutcome>, StoreError> {
    let mut made = BTreeSet::new();
    for row in transaction.rows(sql, rows).await? {
        made.insert(row.get::<String>("version")?);
    }
    let outcomes = versions.into_iter().map(|version| {
        if made.contains(&version) {
            WriteOutcome::Stored { version }
        } else {
            WriteOutcome::Conflict
        }
    });
    Ok(outcomes.collect())
}

pub(super) fn new_version() -> String {
    format!("{:016x}", rand::random::<u64>())
}

/// Reads a value's key from a row, in the form that [`ValueKey::columns`] returns.
pub(super) fn key_columns(row: &Row) -> Result<[String; 4], StoreError> {
    Ok([
        row.get("module")?,
        row.get("owner")?,
        row.get("collection")?,
        row.get("key")?,
    ])
}

fn value_row(row: &Row) -> Result<ValueRow, StoreError> {
    Ok(ValueRow {
        key: row.get("key")?,
        value: row.get::<Vec<u8>>("value")?.into(),
        version: row.get("version")?,
    })
}
