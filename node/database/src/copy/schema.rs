//! Reads a database's catalogue: its tables, their columns, and an order in which they can be filled.

use crate::StoreError;
use crate::sql::{Row, Sql, Transaction, args};

/// The tables of the database, or of PostgreSQL's current schema, without those of SQLite itself and of extensions.
pub const TABLES: Sql = Sql {
    sqlite: "select name from sqlite_schema where type = 'table' and name not glob 'sqlite_*' order by name",
    postgres: "select relname::text as name from pg_class c
               where relnamespace = (select oid from pg_namespace where nspname = current_schema())
                 and relkind in ('r', 'p') and not relispartition
                 and not exists (select from pg_depend where classid = 'pg_class'::regclass and objid = c.oid and deptype = 'e')
               order by 1",
};

/// The query for a table's writable columns, in the same order in both databases. `sequence` is what generates a column's values, if any.
const COLUMNS: Sql = Sql {
    sqlite: "select name, lower(type) as type, null as sequence from pragma_table_info($1) order by name",
    postgres: "select attname::text as name, format_type(atttypid, atttypmod) as type,
                      pg_get_serial_sequence(quote_ident($1), attname) as sequence
               from pg_attribute
               where attrelid = quote_ident($1)::regclass and attnum > 0 and not attisdropped and attgenerated = ''
               order by attname",
};

const REFERENCED: Sql = Sql {
    sqlite: r#"select "table" as name from pragma_foreign_key_list($1)"#,
    postgres: "select relname::text as name from pg_constraint join pg_class on pg_class.oid = confrelid
               where contype = 'f' and conrelid = quote_ident($1)::regclass",
};

const TRIGGERED: Sql = Sql {
    sqlite: "select tbl_name as name from sqlite_schema where type = 'trigger'",
    postgres: "select relname::text as name from pg_trigger join pg_class on pg_class.oid = tgrelid
               where not tgisinternal and relnamespace = (select oid from pg_namespace where nspname = current_schema())",
};

#[derive(Debug)]
pub(super) struct Table {
    pub(super) name: String,
    pub(super) columns: Vec<Column>,
    referenced: Vec<String>,
}

#[derive(Debug)]
pub(super) struct Column {
    pub(super) quoted: String,
    /// The type as the catalogue names it.
    pub(super) declared: String,
    pub(super) kind: Kind,
    pub(super) sequence: Option<String>,
}

/// The type as which a column's values are read and written during a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Integers, and booleans as 0 and 1.
    Integer,
    Real,
    Blob,
    /// Text, which is also used for every type that has no variant of its own.
    Text,
}

impl Table {
    pub(super) fn quoted(&self) -> String {
        quoted(&self.name)
    }
}

pub(super) fn names(rows: Vec<Row>) -> Result<Vec<String>, StoreError> {
    rows.iter().map(|row| row.get("name")).collect()
}

/// Returns all tables, each after those that it refers to. Tables that refer to each other come in any order. Tables with triggers come
/// as early as they can, so that their triggers find no copied row to change.
pub(super) async fn tables(transaction: &mut Transaction) -> Result<Vec<Table>, StoreError> {
    let mut waiting: Vec<Table> = Vec::new();
    for name in names(transaction.rows(&TABLES, args![]).await?)? {
        let columns = transaction.rows(&COLUMNS, args![name.as_str()]).await?;
        waiting.push(Table {
            columns: columns.iter().map(column).collect::<Result<_, _>>()?,
            referenced: names(transaction.rows(&REFERENCED, args![name.as_str()]).await?)?,
            name,
        });
    }
    let triggered = names(transaction.rows(&TRIGGERED, args![]).await?)?;
    waiting.sort_by_key(|table| !triggered.contains(&table.name));
    let mut ordered = Vec::new();
    while !waiting.is_empty() {
        let waits = |table: &Table| {
            let mut others = waiting.iter().filter(|other| other.name != table.name);
            others.any(|other| table.referenced.contains(&other.name))
        };
        let next = waiting.iter().position(|table| !waits(table)).unwrap_or(0);
        ordered.push(waiting.remove(next));
    }
    Ok(ordered)
}

fn column(row: &Row) -> Result<Column, StoreError> {
    let declared: String = row.get("type")?;
    Ok(Column {
        quoted: quoted(&row.get::<String>("name")?),
        kind: match declared.as_str() {
            "bigint" | "integer" | "int" | "smallint" | "boolean" => Kind::Integer,
            "real" | "double precision" => Kind::Real,
            "blob" | "bytea" => Kind::Blob,
            _ => Kind::Text,
        },
        declared,
        sequence: row.get("sequence")?,
    })
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}
