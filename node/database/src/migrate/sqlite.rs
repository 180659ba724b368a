//! Adds columns and builds indexes on SQLite while other processes write. There is one write lock, which `create index` holds until it has
//! sorted the table, and `add column` until it has checked every row.
//!
//! A column is added by writing the table's new definition into `sqlite_schema`, as <https://sqlite.org/lang_altertable.html> describes.
//!
//! An index is built on a shadow table, which has only the columns that the index needs. Triggers keep the shadow up to date while it is
//! filled in batches. Its index then has exactly the entries that the same index of the table would have (`shadow.rs` says why), so after a
//! comparison of the two tables its row in `sqlite_schema` is made that of the table's index. The shadow is then emptied in batches.

mod shadow;

use sqlx::{Connection, SqliteConnection};

use self::shadow::{DROP_TRIGGERS, Shadow};
use super::link::{Link, literal, refusal};
use super::step::Index;
use super::work::{BatchSize, Change, Shortcuts, Work};
use crate::StoreError;

/// The progress marker of a `create index` step once the shadow table and its triggers exist. `BUILT` means the real table has the index.
const FILLING: &str = "filling";
const BUILT: &str = "built";

const BATCH_ROWS_MAX: u64 = 20_000;

pub(super) async fn add_column(work: &mut Work<'_>, sql: &str, table: &str) -> Result<(), StoreError> {
    if is_harmless(work, table).await? {
        return work.finish(Change::of(sql)).await;
    }
    let cookie = work
        .link
        .number("select schema_version from pragma_schema_version")
        .await?;
    let mut rehearsal = rehearse(work, table, sql).await?;
    let definition = literal(&definition(&mut rehearsal, table).await?);
    // The cookie tells other connections that the schema has changed.
    let edit = format!(
        "update sqlite_schema set sql = {definition} where name = {}; pragma schema_version = {}",
        literal(table),
        cookie + 1
    );
    let is_unchanged = format!("(select schema_version from pragma_schema_version) = {cookie}");
    work.finish(Change::of(&editing(&edit, table)).provided(&is_unchanged))
        .await
}

pub(super) async fn create_index(work: &mut Work<'_>, sql: &str, index: &Index<'_>) -> Result<(), StoreError> {
    let (name, table) = (literal(index.name), literal(index.table));
    if work.position.mark.is_empty() {
        discard_shadow(work).await?;
        let made = format!("select 1 from sqlite_schema where type = 'index' and name = {name} and tbl_name = {table}");
        if work.link.finds(&made).await? {
            return work.finish(Change::of("")).await;
        }
    }
    if work.shortcuts == Shortcuts::Avoid || has_rows(work, index.table).await? {
        work.status.begin(format!("building the index {}", index.name));
    }
    if work.position.mark.is_empty() && is_harmless(work, index.table).await? {
        return work.finish(Change::of(sql)).await;
    }
    if work.position.mark != BUILT
        && let Err(error) = build(work, sql, index).await
    {
        if !error.is_unavailable() {
            // The triggers of a unique index would refuse the nodes' rows. The next attempt begins anew.
            work.commit(Change::of(DROP_TRIGGERS), work.position.marked("")).await?;
            discard_shadow(work).await?;
        }
        return Err(error);
    }
    discard_shadow(work).await?;
    work.finish(Change::of("")).await
}

pub(super) async fn drop_index(work: &mut Work<'_>, sql: &str, name: &str) -> Result<(), StoreError> {
    // Dropping reads every page of the index. This gets them from the disk before the lock is taken.
    let pages = format!("select count(*) from dbstat where name = {}", literal(name));
    work.link.number(&pages).await?;
    work.finish(Change::of(sql)).await
}

/// Whether a statement that scans the whole table can be run directly, because the table is empty or no node is using the database.
async fn is_harmless(work: &mut Work<'_>, table: &str) -> Result<bool, StoreError> {
    Ok(work.shortcuts == Shortcuts::Take && !(work.has_company().await? && has_rows(work, table).await?))
}

async fn has_rows(work: &mut Work<'_>, table: &str) -> Result<bool, StoreError> {
    work.link.finds(&format!("select 1 from {table}")).await
}

/// Runs a statement on an empty in-memory copy of the table, to see how it changes the schema.
async fn rehearse(work: &mut Work<'_>, table: &str, sql: &str) -> Result<Link, StoreError> {
    let create = definition(&mut work.link, table).await?;
    let mut rehearsal = Link::Sqlite(SqliteConnection::connect("sqlite::memory:").await?);
    rehearsal.rows(&format!("{create}; {sql}")).await?;
    Ok(rehearsal)
}

async fn definition(link: &mut Link, name: &str) -> Result<String, StoreError> {
    let sql = format!("select sql as text from sqlite_schema where name = {}", literal(name));
    (link.texts(&sql).await?.pop()).ok_or_else(|| refusal(format!("there is no {name}")))
}

/// Wraps an edit of `sqlite_schema`. The schema is read again before the commit, so one that SQLite cannot use is rolled back.
fn editing(edit: &str, table: &str) -> String {
    format!("pragma writable_schema = on; {edit}; pragma writable_schema = reset; select 1 from {table} limit 0")
}

async fn build(work: &mut Work<'_>, sql: &str, index: &Index<'_>) -> Result<(), StoreError> {
    let mut rehearsal = rehearse(work, index.table, sql).await?;
    let table_definition = definition(&mut rehearsal, index.table).await?;
    let shadow = Shadow::of(&mut rehearsal, index, &table_definition).await?;
    if work.position.mark.is_empty() {
        work.commit(Change::of(&shadow.create()), work.position.marked(FILLING))
            .await?;
    }

    // Sorting and comparing only read the file. In the order of the index a batch writes a few pages, and not one for each row.
    work.status.note("sorting".into());
    work.link.rows(&shadow.sort_missing()).await?;
    let rows = work.link.number("select max(rowid) from temp.migrating_order").await?;
    let (mut size, mut done) = (BatchSize::up_to(BATCH_ROWS_MAX), 0);
    while done < rows {
        work.status.note(format!("{done} of {rows} rows"));
        let copy = shadow.copy(done, done + size.rows);
        done += size.rows;
        size.follow(work.commit(Change::of(&copy), work.position.clone()).await?);
    }
    work.link.rows("drop table temp.migrating_order").await?;

    work.status.note("checking".into());
    if !work.link.finds(&shadow.compare()).await? {
        return Err(refusal(format!("the entries of {} differ from its table", index.name)));
    }
    // Dropping the triggers tells other connections that the schema has changed.
    let edit = format!(
        "{DROP_TRIGGERS}; update sqlite_schema set name = {}, tbl_name = {}, sql = {} where name = 'migrating_index'",
        literal(index.name),
        literal(index.table),
        literal(&definition(&mut rehearsal, index.name).await?),
    );
    let swap = editing(&edit, index.table);
    work.commit(Change::of(&swap), work.position.marked(BUILT))
        .await
        .map(drop)
}

/// Removes an index build's shadow table, if any, in batches. Dropping it at once would hold the write lock while all its pages are read.
async fn discard_shadow(work: &mut Work<'_>) -> Result<(), StoreError> {
    let key = "select '\"' || name || '\"' as text from pragma_table_info('migrating_rows') where pk > 0 order by pk";
    let key = work.link.texts(key).await?.join(", ");
    if key.is_empty() {
        return Ok(());
    }
    let mut rows = work.link.number("select count(*) from migrating_rows").await?;
    let mut size = BatchSize::up_to(BATCH_ROWS_MAX);
    while rows > size.rows {
        work.status.note(format!("clearing up, {rows} rows left"));
        let first = format!("select {key} from migrating_rows order by {key} limit {}", size.rows);
        let delete = format!("delete from migrating_rows where ({key}) in ({first})");
        rows -= size.rows;
        size.follow(work.commit(Change::of(&delete), work.position.clone()).await?);
    }
    let drop_all = format!("{DROP_TRIGGERS}; drop table migrating_rows");
    work.commit(Change::of(&drop_all), work.position.clone())
        .await
        .map(drop)
}
