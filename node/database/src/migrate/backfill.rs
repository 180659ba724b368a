//! Runs an `update`, a `delete` or an `insert … select` in batches, in the order of its table's key or of its groups.
//!
//! Each batch commits together with its last key, so every row is taken once, also across a kill.

use std::collections::BTreeMap;

use super::link::{is_cancelled, literal, refusal};
use super::step::Backfill;
use super::turn::Position;
use super::work::{BatchSize, Change, Work};
use crate::StoreError;

/// The most rows in a backfill batch. It is capped because skipped rows cost almost nothing, while the next ones may cost much more.
const BATCH_ROWS_MAX: u64 = 2_000;

/// Planner settings that make PostgreSQL look up the rows of a batch by their keys, whatever its statistics on the table say.
const BY_KEYS: &str = "set local enable_hashjoin = off; set local enable_mergejoin = off; set local jit = off;";

/// A column of an index.
struct Column {
    name: String,
    /// Whether the column is `not null` and has the same collation in the index as in the table.
    is_usable: bool,
    /// An SQL expression that renders the column's value as an SQL literal.
    as_literal: String,
}

pub(super) async fn run(work: &mut Work<'_>, backfill: &Backfill<'_>) -> Result<(), StoreError> {
    let Backfill { table, alias, .. } = backfill;
    let columns = key(work, backfill).await?;
    let names: Vec<String> = columns
        .iter()
        .map(|column| format!("{alias}.{}", column.name))
        .collect();
    let literals: Vec<&str> = columns.iter().map(|column| column.as_literal.as_str()).collect();
    let (key, literals) = (names.join(", "), literals.join(" || ', ' || "));
    let mut size = BatchSize::up_to(BATCH_ROWS_MAX);
    let mut rows = None;
    loop {
        let after = match work.position.mark.as_str() {
            "" => "true".to_owned(),
            last => format!("({key}) > ({last})"),
        };
        let next = format!(
            "select {literals} as text from {table} as {alias} where {after} group by {key} order by {key} limit {}",
            size.rows
        );
        let keys = work.link.texts(&next).await?;
        let Some(last) = keys.last() else {
            return work.finish(Change::of("")).await;
        };
        let of = match rows {
            Some(rows) => rows,
            None => {
                work.status.begin(format!("filling {}", backfill.target));
                *rows.insert(count(work, table).await?)
            }
        };
        let done = work.position.rows_done;
        work.status.note(match backfill.groups.is_empty() {
            true => format!("{done} of about {} rows", of.max(done)),
            false => format!("{done} groups of about {of} rows"),
        });
        let sql = match work.link.is_sqlite() {
            true => backfill.within(&format!("{after} and ({key}) <= ({last})")),
            // PostgreSQL ends a scan of a range of keys only where their first column differs.
            false => BY_KEYS.to_owned() + &backfill.within(&format!("({key}) in (values ({}))", keys.join("), ("))),
        };
        let change = Change {
            // The batch holds the locks of its rows meanwhile.
            within: if size.rows > 1 { "500ms" } else { "10s" },
            ..Change::of(&sql)
        };
        // Nodes may add rows for ever.
        let is_last = (keys.len() as u64) < size.rows;
        let next = match is_last {
            true => work.position.next_step(),
            false => Position {
                rows_done: done + size.rows,
                ..work.position.marked(last)
            },
        };
        match work.commit(change, next).await {
            Ok(_) if is_last => return Ok(()),
            Ok(took) => size.follow(took),
            Err(error) if is_cancelled(&error) && size.rows > 1 => size.rows = size.rows.div_ceil(8),
            Err(error) => return Err(error),
        }
    }
}

/// Returns the columns by which the rows are ordered and split into batches. They are a prefix of some index, and none can be null.
async fn key(work: &mut Work<'_>, backfill: &Backfill<'_>) -> Result<Vec<Column>, StoreError> {
    let table = literal(backfill.table);
    // The columns of all complete indexes in their order, with the primary key or the rowid as `is_key`.
    let sql = match work.link.is_sqlite() {
        true => format!(
            "select l.name as of_index, i.seqno, l.origin = 'pk' and t.wr as is_key, coalesce(i.name, '') as name,
                 coalesce(c.\"notnull\", 0) as is_usable, 'quote(\"' || coalesce(i.name, '') || '\")' as text
             from pragma_table_list({table}) as t, pragma_index_list({table}) as l, pragma_index_info(l.name) as i
             left join pragma_table_xinfo({table}) as c on c.cid = i.cid where not l.partial
             union all select '', 0, 1, 'rowid', 1, 'quote(rowid)' from pragma_table_list({table}) where type = 'table' and not wr
             order by 1, 2"
        ),
        false => format!(
            "select indexrelid::text as of_index, indisprimary as is_key, coalesce(attname::text, '') as name,
                 coalesce(attnotnull and attcollation = k.collated, false) as is_usable,
                 format('quote_literal(%I) || %L', coalesce(attname, ''), '::' || format_type(atttypid, null)) as text
             from pg_index cross join unnest(indkey::int2[], indcollation::oid[]) with ordinality as k (number, collated, place)
             left join pg_attribute on attrelid = indrelid and attnum = k.number
             where indrelid = {table}::regclass and indpred is null and indisvalid order by 1, k.place"
        ),
    };
    let mut indexes = BTreeMap::<String, (bool, Vec<Column>)>::new();
    for row in work.link.rows(&sql).await? {
        let (is_key, columns) = indexes.entry(row.get("of_index")?).or_default();
        *is_key = row.get("is_key")?;
        columns.push(Column {
            name: row.get("name")?,
            is_usable: row.get("is_usable")?,
            as_literal: row.get("text")?,
        });
    }
    let (groups, assigned) = (&backfill.groups, &backfill.assigned);
    let fitting = indexes.into_values().find_map(|(is_key, mut columns)| {
        let fits = match groups.len() {
            0 => is_key && !columns.iter().any(|column| assigned.contains(&column.name.as_str())),
            len => {
                columns.truncate(len);
                let has = |name: &&str| columns.iter().any(|column| column.is_usable && column.name == *name);
                groups.iter().all(has)
            }
        };
        fits.then_some(columns)
    });
    fitting.ok_or_else(|| {
        let lack = match groups.is_empty() {
            true => "a primary key that the statement does not change",
            false => "an index that begins with the columns of `group by`, and these must be `not null`",
        };
        refusal(format!(
            "{} cannot be taken in batches: it needs {lack}",
            backfill.table
        ))
    })
}

/// Returns about how many rows a table has.
async fn count(work: &mut Work<'_>, table: &str) -> Result<u64, StoreError> {
    let sql = match work.link.is_sqlite() {
        true => format!("select count(*) from {table}"),
        false => format!(
            "select greatest(reltuples, 0) from pg_class where oid = {}::regclass",
            literal(table)
        ),
    };
    work.link.number(&sql).await
}
