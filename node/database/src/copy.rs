//! Copies a whole database into an empty one, of either kind, and compares the two.
//!
//! It knows no table but `meta` and `nodes`: the target is migrated as far as the source is, and its catalogue says what there is to copy.
//! The source is only read, and locked against writers meanwhile. The target gets its tables and rows in one transaction, which is
//! committed after the comparison: a copy that fails or is interrupted leaves it without a table.

mod rows;
mod schema;

use std::path::Path;
use std::time::Duration;

use tokio::time::Instant;

use self::rows::{Batch, Checksum, Reader};
#[doc(hidden)]
pub use self::schema::TABLES;
use self::schema::Table;
use super::connect::{self, Schema};
use super::migrate::{self, BUILD, MIGRATIONS};
use super::sql::{Database, Row, Sql, Transaction, args};
use super::{StoreError, StoreOptions};

/// A node that has not renewed its lease for this long counts as stopped. Nodes renew every 2.5 s.
const SILENT_MS: i64 = 8_000;

const LOOK_EVERY: Duration = Duration::from_millis(250);

/// Turns off PostgreSQL's timeouts for the transaction. A copy can take any time, and each database waits while the other works.
const NO_TIMEOUTS: Sql = Sql {
    sqlite: "select 1",
    postgres: "set local statement_timeout = 0; set local idle_in_transaction_session_timeout = 0; set local tcp_user_timeout = 0",
};

const DEFER_REFERENCES: Sql = Sql {
    sqlite: "pragma defer_foreign_keys = on",
    postgres: "set constraints all deferred",
};

const VERSION: Sql = Sql::both("select schema_version from meta");

const NODES: Sql = Sql::both(
    "select name, generation, renewed_at, (select now_ms from clock) - renewed_at as silent from nodes order by name",
);

/// The current step of a database copy, for progress reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress<'a> {
    /// The copy waits a few seconds to see whether these nodes, which ran until a moment ago, are still running.
    Waiting {
        nodes: &'a [String],
    },
    Copying {
        table: &'a str,
        rows: u64,
        of: u64,
    },
    Comparing {
        table: &'a str,
        rows: u64,
        of: u64,
    },
}

/// The report of a database copy that is complete, verified and committed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Copied {
    pub tables: Vec<CopiedTable>,
    /// Tables of the source that no migration has made. They are not copied.
    pub left_out: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopiedTable {
    pub name: String,
    pub rows: u64,
    /// The size of all values.
    pub bytes: u64,
    /// A checksum of all values, independent of the order of the rows. It is the same in both databases.
    pub checksum: u128,
    /// The number of texts in which U+0000 was replaced by its visible symbol. Only early versions stored it, and PostgreSQL cannot.
    pub replaced: u64,
}

/// Why copying a database failed. The source is unchanged, and so is the target, except after [`CopyError::Commit`].
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    #[error("cannot read the source")]
    Source(#[source] StoreError),
    #[error("cannot write the target")]
    Target(#[source] StoreError),
    #[error("the source is missing, or no database of Rookery: name it by --config, --data-dir or --from")]
    NoSource,
    #[error("a migration of this database is unfinished: run `rookery store migrate`, then copy again")]
    Unfinished,
    #[error(
        "the source has {version} migrations and this build knows {known}: copy it with the newest build that has used it"
    )]
    TooNew { version: u64, known: usize },
    #[error("the source is in use by {}: stop every node by SIGTERM, then copy again", .nodes.join(", "))]
    InUse { nodes: Vec<String> },
    #[error(
        "the target is not empty, it has the tables {}: copy into a new database, on which no node has been started",
        .tables.join(", ")
    )]
    NotEmpty { tables: Vec<String> },
    #[error("cannot copy the table {table}, so nothing was written to the target")]
    Table {
        table: String,
        #[source]
        cause: StoreError,
    },
    #[error(
        "the copy of the table {table} differs from the source ({copied} rows of {rows}), so nothing was written to the target"
    )]
    Differs { table: String, rows: u64, copied: u64 },
    /// The final commit failed, and its outcome is unknown. The target has either everything or nothing.
    #[error("the target did not confirm the copy: copy again, and if it then is not empty, it has everything")]
    Commit(#[source] StoreError),
}

/// Copies the database at the URL `from` to the one at `to`, which must have no tables.
pub async fn copy(from: &str, to: &str, mut progress: impl FnMut(Progress<'_>)) -> Result<Copied, CopyError> {
    // Opening would create the file.
    let is_missing = |path| !Path::new(path).try_exists().unwrap_or(true);
    if from.strip_prefix("sqlite://").is_some_and(is_missing) {
        return Err(CopyError::NoSource);
    }
    let options = StoreOptions::default();
    let source = connect::open(from, &options, Schema::Leave).await;
    let source = source.map_err(CopyError::Source)?;
    let (version, source_tables) = examine(&source).await?;
    let target = connect::open(to, &options, Schema::Leave).await;
    let target = target.map_err(CopyError::Target)?;
    // Before any lock is taken: the two may be the same database.
    refuse_tables(target.rows(&schema::TABLES, args![]).await)?;
    let nodes = wait_for_silence(&source, &mut progress).await?;

    let mut writing = target.begin().await.map_err(CopyError::Target)?;
    writing.script(&migrate::LOCK).await.map_err(CopyError::Target)?;
    refuse_tables(writing.rows(&schema::TABLES, args![]).await)?;
    let tables = create_tables(&mut writing, version).await.map_err(CopyError::Target)?;

    let mut reading = source.begin().await.map_err(CopyError::Source)?;
    lock(&mut reading, &tables).await.map_err(CopyError::Source)?;
    refuse_changes(&nodes, &renewals(reading.rows(&NODES, args![]).await)?)?;

    let mut copied = Vec::new();
    for table in &tables {
        let done = copy_table(table, &source, &mut reading, &mut writing, &mut progress).await;
        copied.push(done.map_err(|cause| failed(table, cause))?);
    }
    for (table, copied) in tables.iter().zip(&copied) {
        compare(table, copied, &mut writing, &mut progress).await?;
    }
    writing.commit().await.map_err(CopyError::Commit)?;
    reading.rollback().await;
    source.close().await;
    target.close().await;
    copied.sort_by(|a, b| a.name.cmp(&b.name));
    let is_foreign = |name: &String| tables.iter().all(|table| table.name != *name);
    Ok(Copied {
        tables: copied,
        left_out: source_tables.into_iter().filter(is_foreign).collect(),
    })
}

/// Returns how many migrations the source has, and the names of its tables.
async fn examine(source: &Database) -> Result<(usize, Vec<String>), CopyError> {
    let tables = source.rows(&schema::TABLES, args![]).await.and_then(schema::names);
    let tables = tables.map_err(CopyError::Source)?;
    if !["meta", "nodes"]
        .iter()
        .all(|name| tables.iter().any(|table| table == name))
    {
        return Err(CopyError::NoSource);
    }
    if migrate::is_unfinished(source).await.map_err(CopyError::Source)? {
        return Err(CopyError::Unfinished);
    }
    let meta = source.rows(&VERSION, args![]).await.map_err(CopyError::Source)?;
    let version = meta.first().ok_or(CopyError::NoSource)?.unsigned("schema_version");
    let (version, known) = (version.map_err(CopyError::Source)?, MIGRATIONS.len());
    match version <= known as u64 {
        true => Ok((version as usize, tables)),
        false => Err(CopyError::TooNew { version, known }),
    }
}

fn refuse_tables(found: Result<Vec<Row>, StoreError>) -> Result<(), CopyError> {
    const NAMED_MAX: usize = 4;
    let mut tables = found.and_then(schema::names).map_err(CopyError::Target)?;
    if tables.len() > NAMED_MAX {
        tables.splice(NAMED_MAX.., ["…".to_owned()]);
    }
    match tables.is_empty() {
        true => Ok(()),
        false => Err(CopyError::NotEmpty { tables }),
    }
}

/// A node's last lease renewal, used to tell whether the node is still running.
struct Renewal {
    name: String,
    /// The generation and the time of the last renewal.
    mark: (i64, i64),
    silent_ms: i64,
}

fn renewals(rows: Result<Vec<Row>, StoreError>) -> Result<Vec<Renewal>, CopyError> {
    let read = |row: Row| {
        Ok(Renewal {
            name: row.get("name")?,
            mark: (row.get("generation")?, row.get("renewed_at")?),
            silent_ms: row.get("silent")?,
        })
    };
    let rows = rows.and_then(|rows| rows.into_iter().map(read).collect());
    rows.map_err(CopyError::Source)
}

fn refuse_changes(before: &[Renewal], now: &[Renewal]) -> Result<(), CopyError> {
    let is_new = |node: &&Renewal| {
        !before
            .iter()
            .any(|old| (&old.name, old.mark) == (&node.name, node.mark))
    };
    let nodes: Vec<String> = now.iter().filter(is_new).map(|node| node.name.clone()).collect();
    match nodes.is_empty() {
        true => Ok(()),
        false => Err(CopyError::InUse { nodes }),
    }
}

/// Waits until no node can still be running on the source database, and returns the nodes' lease rows. A node that shut down cleanly has
/// cleared its renewal; the row of one that was killed looks alive for a few seconds.
async fn wait_for_silence(
    source: &Database,
    progress: &mut impl FnMut(Progress<'_>),
) -> Result<Vec<Renewal>, CopyError> {
    let first = renewals(source.rows(&NODES, args![]).await)?;
    let recent = first.iter().filter(|node| node.silent_ms < SILENT_MS);
    // A file may come from a machine whose clock is ahead.
    let Some(youngest_ms) = recent.clone().map(|node| node.silent_ms.max(0)).min() else {
        return Ok(first);
    };
    let nodes: Vec<String> = recent.map(|node| node.name.clone()).collect();
    progress(Progress::Waiting { nodes: &nodes });
    let until = Instant::now() + Duration::from_millis((SILENT_MS - youngest_ms) as u64);
    while Instant::now() < until {
        tokio::time::sleep(LOOK_EVERY).await;
        refuse_changes(&first, &renewals(source.rows(&NODES, args![]).await)?)?;
    }
    Ok(first)
}

/// Creates the target's tables with the migrations that the source has. Nodes run the later ones, as they would have on the source.
async fn create_tables(writing: &mut Transaction, version: usize) -> Result<Vec<Table>, StoreError> {
    migrate::migrate(writing, &MIGRATIONS[..version], BUILD).await?;
    writing.script(&NO_TIMEOUTS).await?;
    writing.script(&DEFER_REFERENCES).await?;
    schema::tables(writing).await
}

/// Locks the source's tables against writers. On SQLite the transaction has held that lock from its start.
async fn lock(reading: &mut Transaction, tables: &[Table]) -> Result<(), StoreError> {
    reading.script(&NO_TIMEOUTS).await?;
    for table in tables {
        rows::on_postgres(reading, format!("lock table {} in share mode", table.quoted())).await?;
    }
    Ok(())
}

async fn copy_table(
    table: &Table,
    source: &Database,
    reading: &mut Transaction,
    writing: &mut Transaction,
    progress: &mut impl FnMut(Progress<'_>),
) -> Result<CopiedTable, StoreError> {
    let of = rows::count(reading, table).await?;
    let mut batch = Batch::begin(writing, table).await?;
    let mut sum = Checksum::default();
    let mut reader = Reader::open(source, reading, table).await?;
    let mut rows = reader.rows(table);
    while let Some(mut row) = rows.next().await? {
        batch.make_storable(&mut row);
        sum.add(&row);
        batch.push(row).await?;
        progress(Progress::Copying {
            table: &table.name,
            rows: sum.rows,
            of,
        });
    }
    Ok(CopiedTable {
        name: table.name.clone(),
        // Counted apart from the reading, so that the comparison would notice a row that was not read.
        rows: of,
        bytes: sum.bytes,
        checksum: sum.hash,
        replaced: batch.finish().await?,
    })
}

/// Reads a table back from the target, and checks its row count and checksum against what was copied.
async fn compare(
    table: &Table,
    copied: &CopiedTable,
    writing: &mut Transaction,
    progress: &mut impl FnMut(Progress<'_>),
) -> Result<(), CopyError> {
    let mut sum = Checksum::default();
    let mut reader = Reader::Within(writing);
    let mut rows = reader.rows(table);
    while let Some(row) = rows.next().await.map_err(|cause| failed(table, cause))? {
        sum.add(&row);
        progress(Progress::Comparing {
            table: &table.name,
            rows: sum.rows,
            of: copied.rows,
        });
    }
    if (sum.rows, sum.hash) == (copied.rows, copied.checksum) {
        return Ok(());
    }
    Err(CopyError::Differs {
        table: table.name.clone(),
        rows: copied.rows,
        copied: sum.rows,
    })
}

fn failed(table: &Table, cause: StoreError) -> CopyError {
    let table = table.name.clone();
    CopyError::Table { table, cause }
}
