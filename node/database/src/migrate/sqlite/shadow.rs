//! The statements of the shadow table on which an index is built. They are run by `sqlite.rs`.
//!
//! An entry of an index consists of its keys and of what identifies the row: the rowid, or in a table without one those columns of the
//! primary key that are not among the keys (<https://sqlite.org/fileformat2.html>, "Representation Of SQL Indices"). The shadow is a
//! table without rowid whose primary key consists of keys of the index and the table's identity. So the same `create index` gives the same
//! entries on both, and SQLite computes all of them.

use crate::StoreError;
use crate::migrate::link::{Link, literal, refusal};
use crate::migrate::step::Index;
use crate::migrate::tokens::tokens;

pub(super) const DROP_TRIGGERS: &str = "drop trigger if exists migrating_insert; drop trigger if exists migrating_update; \
                                        drop trigger if exists migrating_delete";

/// The column of the shadow that has the table's rowid.
const ROWID: &str = "migrating_rowid";

pub(super) struct Shadow<'a> {
    index: &'a Index<'a>,
    /// The shadow's columns, each with its type.
    columns: Vec<(String, String)>,
    /// The shadow's primary key.
    key: Vec<String>,
    /// The columns that identify a row of the table.
    identity: Vec<String>,
    is_strict: bool,
}

impl<'a> Shadow<'a> {
    /// Derives the shadow table's layout for `index`. `rehearsal` is an in-memory database that has the table and the index.
    pub(super) async fn of(
        rehearsal: &mut Link,
        index: &'a Index<'a>,
        table_definition: &str,
    ) -> Result<Self, StoreError> {
        // The shadow's columns would not have them.
        if tokens(table_definition)
            .iter()
            .any(|token| token.is_any("collate desc"))
        {
            return Err(refusal(format!(
                "{} cannot be built beside working nodes: write `collate` and `desc` in indexes and queries, not in the table {}",
                index.name, index.table
            )));
        }
        let (name, table) = (literal(index.name), literal(index.table));
        let traits = format!("select 1 from pragma_table_list({table})");
        let has_rowid = rehearsal.finds(&format!("{traits} where not wr")).await?;
        let identity = format!("select name as text from pragma_table_xinfo({table}) where pk > 0 order by pk");
        let identity = match has_rowid {
            true => vec![ROWID.to_owned()],
            false => rehearsal.texts(&identity).await?,
        };
        let (words, mut columns) = (tokens(index.definition), Vec::new());
        for row in rehearsal
            .rows(&format!("select name, type from pragma_table_xinfo({table})"))
            .await?
        {
            let name: String = row.get("name")?;
            let is_named = words
                .iter()
                .any(|word| word.text.trim_matches('"').eq_ignore_ascii_case(&name));
            if is_named || identity.contains(&name) {
                columns.push((name, row.get("type")?));
            }
        }
        columns.extend(has_rowid.then(|| (ROWID.to_owned(), "integer".to_owned())));
        // In the order of the index, as far as a primary key can be: it has no expressions and no nulls.
        let key = format!(
            "select coalesce(i.name, '{ROWID}') as text from pragma_index_xinfo({name}) as i
             left join pragma_table_xinfo({table}) as c on c.cid = i.cid
             where i.cid = -1 or (c.\"notnull\" and upper(i.coll) = 'BINARY') order by i.seqno"
        );
        Ok(Self {
            index,
            columns,
            key: rehearsal.texts(&key).await?,
            identity,
            is_strict: rehearsal.finds(&format!("{traits} where strict")).await?,
        })
    }

    /// Creates the shadow with its index, and the triggers that pass every later change of the table on to it.
    pub(super) fn create(&self) -> String {
        let Index {
            head,
            table,
            definition,
            ..
        } = self.index;
        let columns: Vec<String> = self
            .columns
            .iter()
            .map(|(name, kind)| format!("\"{name}\" {kind}"))
            .collect();
        let (columns, key) = (columns.join(", "), list(&self.key, ", ", own));
        let strict = if self.is_strict { ", strict" } else { "" };
        let is_new = list(&self.identity, " and ", |name| {
            format!("{} = {}", of(table, name), of("new", name))
        });
        let insert = self.insert(table, &is_new);
        let is_old = list(&self.key, " and ", |name| {
            format!("{} = {}", own(name), of("old", name))
        });
        let delete = format!("delete from migrating_rows where {is_old}");
        format!(
            "create table migrating_rows ({columns}, primary key ({key})) without rowid{strict};
             {head} migrating_index on migrating_rows {definition};
             create trigger migrating_insert after insert on {table} begin {insert}; end;
             create trigger migrating_update after update on {table} begin {delete}; {insert}; end;
             create trigger migrating_delete after delete on {table} begin {delete}; end"
        )
    }

    /// Returns SQL that lists the rows still missing from the shadow table in a temporary table, in the order of the index.
    pub(super) fn sort_missing(&self) -> String {
        let Index { table, keys, .. } = self.index;
        let identity = list(&self.identity, ", ", |name| {
            format!("{} as migrating_{name}", of(table, name))
        });
        format!(
            "create temp table migrating_order as select {identity} from {table} where {} and not {} order by {keys}",
            self.condition(),
            self.is_copied()
        )
    }

    /// Returns SQL that copies one batch of the rows listed by `sort_missing` into the shadow table, with their current values.
    pub(super) fn copy(&self, after: u64, until: u64) -> String {
        let table = self.index.table;
        let is_listed = list(&self.identity, " and ", |name| {
            format!("{} = listed.migrating_{name}", of(table, name))
        });
        self.insert(
            &format!("temp.migrating_order as listed cross join {table}"),
            &format!("listed.rowid > {after} and listed.rowid <= {until} and {is_listed}"),
        )
    }

    /// Returns a query that yields a row if the shadow table has exactly the rows that belong in the index.
    pub(super) fn compare(&self) -> String {
        format!(
            "select 1 from (select count(*) as wanted, total({}) as found from {} where {})
             where wanted = found and wanted = (select count(*) from migrating_rows)",
            self.is_copied(),
            self.index.table,
            self.condition()
        )
    }

    fn insert(&self, from: &str, which: &str) -> String {
        let names = self.columns.iter().map(|(name, _)| name);
        format!(
            "insert into migrating_rows select {} from {from} where {which} and {} on conflict ({}) do nothing",
            list(names, ", ", |name| of(self.index.table, name)),
            self.condition(),
            list(&self.key, ", ", own)
        )
    }

    /// Returns the SQL condition for whether a row of the table belongs in the index. It is hidden from the planner, which might otherwise
    /// scan another index for it.
    fn condition(&self) -> String {
        format!("coalesce(({}), false)", self.index.condition.unwrap_or("true"))
    }

    /// Returns the SQL condition for whether a row of the table has been copied to the shadow table.
    fn is_copied(&self) -> String {
        let names = self.columns.iter().map(|(name, _)| name);
        let is_same = list(names, " and ", |name| {
            format!("copied.{} is {}", own(name), of(self.index.table, name))
        });
        // The shadow's own index may begin with the same columns, and have many rows for each value.
        format!(
            "exists (select 1 from migrating_rows as copied indexed by sqlite_autoindex_migrating_rows_1 where {is_same})"
        )
    }
}

/// Quotes the name of a column of the shadow table.
fn own(name: &str) -> String {
    format!("\"{name}\"")
}

/// Returns the SQL expression for the value in the original table's row `row` that corresponds to the shadow table's column `name`.
fn of(row: &str, name: &str) -> String {
    match name {
        ROWID => format!("{row}.rowid"),
        name => format!("{row}.\"{name}\""),
    }
}

fn list<'a>(names: impl IntoIterator<Item = &'a String>, between: &str, each: impl Fn(&str) -> String) -> String {
    let parts: Vec<String> = names.into_iter().map(|name| each(name)).collect();
    parts.join(between)
}
