//! Reads, writes and checksums the rows of any table. It keeps a few MiB of rows in memory, or a few copies of one row that is larger.

use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use sqlx::{AssertSqlSafe, Connection, Decode, Encode, Postgres, Row, Sqlite, SqliteConnection, Type};
use xxhash_rust::xxh3::Xxh3;

use super::schema::{Column, Kind, Table};
use crate::sql::{Database, RawConnection, Transaction};
use crate::{StoreError, text};

/// The size of the rows that are read ahead, and of those that one statement writes.
const BUFFER_BYTES: usize = 4 << 20;
const READ_AHEAD_MAX: usize = 1_024;
/// The most values bound in one statement. SQLite's limit is 32,766.
const VALUES_MAX: usize = 4_000;

/// A value of either database. Null keeps its type, because PostgreSQL needs it.
#[derive(Debug)]
pub(super) enum Value {
    Integer(Option<i64>),
    Real(Option<f64>),
    Blob(Option<Vec<u8>>),
    Text(Option<String>),
}

impl Value {
    /// Calls `take` with the value's bytes, unless it is null.
    fn with_bytes<T>(&self, take: impl FnOnce(&[u8]) -> T) -> Option<T> {
        match self {
            Self::Integer(value) => value.map(|value| take(&value.to_le_bytes())),
            Self::Real(value) => value.map(|value| take(&value.to_le_bytes())),
            Self::Blob(value) => value.as_deref().map(take),
            Self::Text(value) => value.as_deref().map(str::as_bytes).map(take),
        }
    }
}

/// A checksum of rows that does not depend on their order.
#[derive(Debug, Default)]
pub(super) struct Checksum {
    pub(super) rows: u64,
    pub(super) bytes: u64,
    pub(super) hash: u128,
}

impl Checksum {
    pub(super) fn add(&mut self, row: &[Value]) {
        let mut hasher = Xxh3::new();
        for value in row {
            let len = value.with_bytes(|bytes| {
                hasher.update(bytes);
                bytes.len() as u64
            });
            hasher.update(&len.unwrap_or(u64::MAX).to_le_bytes());
            self.bytes += len.unwrap_or(0);
        }
        self.rows += 1;
        self.hash = self.hash.wrapping_add(hasher.digest128());
    }
}

/// The connection through which a table's rows are read.
pub(super) enum Reader<'a> {
    Within(&'a mut Transaction),
    /// A connection to a SQLite file whose writers are locked out.
    Beside(SqliteConnection),
}

impl<'a> Reader<'a> {
    /// Opens a reader for a table. sqlx prefetches a fixed number of SQLite rows whatever their size, so each table gets a connection whose
    /// buffer suits its largest row.
    pub(super) async fn open(
        database: &Database,
        locked: &'a mut Transaction,
        table: &Table,
    ) -> Result<Self, StoreError> {
        let Database::Sqlite { read, .. } = database else {
            return Ok(Self::Within(locked));
        };
        let size = list(table, " + ", |column| {
            format!("coalesce(octet_length({}), 0)", qualified(column))
        });
        let largest = format!("select coalesce(max({size}), 0) from {} t", table.quoted());
        let largest: i64 = sqlx::query_scalar(AssertSqlSafe(largest)).fetch_one(read).await?;
        let ahead = (BUFFER_BYTES / (largest as usize).max(1)).clamp(1, READ_AHEAD_MAX);
        let options = read.connect_options().as_ref().clone().row_buffer_size(ahead);
        Ok(Self::Beside(SqliteConnection::connect_with(&options).await?))
    }

    pub(super) fn rows<'s>(&'s mut self, table: &'s Table) -> Rows<'s> {
        let connection = match self {
            Self::Within(transaction) => transaction.connection(),
            Self::Beside(connection) => RawConnection::Sqlite(connection),
        };
        let select = |columns: String| AssertSqlSafe(format!("select {columns} from {} t", table.quoted()));
        Rows(match connection {
            RawConnection::Sqlite(connection) => {
                let rows = sqlx::query(select(list(table, ", ", qualified))).fetch(connection);
                rows.map(|row| values(&row?, table)).boxed()
            }
            RawConnection::Postgres(connection) => {
                let cast = |Column { quoted, kind, .. }: &Column| match kind {
                    // Only by way of its text does one expression suit both truth values and numbers.
                    Kind::Integer => {
                        format!(
                            "(case {quoted}::text when 'true' then '1' when 'false' then '0' else {quoted}::text end)::bigint"
                        )
                    }
                    Kind::Real => format!("{quoted}::float8"),
                    Kind::Blob => quoted.clone(),
                    Kind::Text => format!("{quoted}::text"),
                };
                let rows = sqlx::query(select(list(table, ", ", cast))).persistent(false);
                rows.fetch(connection).map(|row| values(&row?, table)).boxed()
            }
        })
    }
}

pub(super) struct Rows<'a>(BoxStream<'a, Result<Vec<Value>, sqlx::Error>>);

impl Rows<'_> {
    pub(super) async fn next(&mut self) -> Result<Option<Vec<Value>>, StoreError> {
        Ok(self.0.try_next().await?)
    }
}

/// Buffers rows and inserts them into a table in batches.
pub(super) struct Batch<'a> {
    transaction: &'a mut Transaction,
    table: &'a Table,
    is_postgres: bool,
    values: Vec<Value>,
    bytes: usize,
    replaced: u64,
}

impl<'a> Batch<'a> {
    /// Starts filling a table. It first deletes any rows that a migration inserted, since the source has its own.
    pub(super) async fn begin(transaction: &'a mut Transaction, table: &'a Table) -> Result<Self, StoreError> {
        execute(transaction, format!("delete from {}", table.quoted()), Vec::new()).await?;
        Ok(Self {
            is_postgres: matches!(transaction.connection(), RawConnection::Postgres(_)),
            transaction,
            table,
            values: Vec::new(),
            bytes: 0,
            replaced: 0,
        })
    }

    /// Replaces U+0000 in texts if the target cannot store it.
    pub(super) fn make_storable(&mut self, row: &mut [Value]) {
        for value in row {
            if let Value::Text(Some(words)) = value
                && self.is_postgres
                && !text::is_storable(words)
            {
                *words = text::readable(std::mem::take(words));
                self.replaced += 1;
            }
        }
    }

    pub(super) async fn push(&mut self, row: Vec<Value>) -> Result<(), StoreError> {
        self.bytes += row
            .iter()
            .filter_map(|value| value.with_bytes(<[u8]>::len))
            .sum::<usize>();
        self.values.extend(row);
        if self.bytes >= BUFFER_BYTES || self.values.len() >= VALUES_MAX {
            self.flush().await?;
        }
        Ok(())
    }

    /// Writes the rest, and makes the table ready for use. Returns how many texts were changed.
    pub(super) async fn finish(mut self) -> Result<u64, StoreError> {
        self.flush().await?;
        let table = self.table.quoted();
        for Column { quoted, sequence, .. } in &self.table.columns {
            if let Some(sequence) = sequence {
                let go_on = format!("select setval($1::regclass, max({quoted})) from {table}");
                execute(self.transaction, go_on, vec![Value::Text(Some(sequence.clone()))]).await?;
            }
        }
        // Otherwise the first nodes' queries would be planned for empty tables.
        on_postgres(self.transaction, format!("analyze {table}")).await?;
        Ok(self.replaced)
    }

    async fn flush(&mut self) -> Result<(), StoreError> {
        if self.values.is_empty() {
            return Ok(());
        }
        let (table, is_postgres) = (self.table, self.is_postgres);
        let mut number = 0;
        let mut place = |column: &Column| {
            number += 1;
            match (is_postgres, column.declared.as_str()) {
                (false, _) => "?".to_owned(),
                (true, "boolean") => format!("${number} <> 0"),
                (true, declared) => format!("${number}::{declared}"),
            }
        };
        let rows = (0..self.values.len() / table.columns.len()).map(|_| format!("({})", list(table, ",", &mut place)));
        let insert = format!(
            "insert into {} ({}) {} values {}",
            table.quoted(),
            list(table, ", ", |column| column.quoted.clone()),
            if is_postgres { "overriding system value" } else { "" },
            rows.collect::<Vec<_>>().join(","),
        );
        self.bytes = 0;
        execute(self.transaction, insert, std::mem::take(&mut self.values)).await
    }
}

pub(super) async fn count(transaction: &mut Transaction, table: &Table) -> Result<u64, StoreError> {
    let sql = AssertSqlSafe(format!("select count(*) from {}", table.quoted()));
    let count: i64 = match transaction.connection() {
        RawConnection::Sqlite(connection) => sqlx::query_scalar(sql).fetch_one(connection).await?,
        RawConnection::Postgres(connection) => sqlx::query_scalar(sql).persistent(false).fetch_one(connection).await?,
    };
    Ok(count as u64)
}

/// Runs a statement on PostgreSQL, and does nothing on SQLite.
pub(super) async fn on_postgres(transaction: &mut Transaction, sql: String) -> Result<(), StoreError> {
    if let RawConnection::Postgres(connection) = transaction.connection() {
        sqlx::raw_sql(AssertSqlSafe(sql)).execute(connection).await?;
    }
    Ok(())
}

/// Runs a dynamically built statement. The only variable parts of its text are names from the database's catalogue.
async fn execute(transaction: &mut Transaction, sql: String, values: Vec<Value>) -> Result<(), StoreError> {
    match transaction.connection() {
        RawConnection::Sqlite(connection) => {
            query::<Sqlite>(sql, values)
                .persistent(false)
                .execute(connection)
                .await?;
        }
        RawConnection::Postgres(connection) => {
            query::<Postgres>(sql, values)
                .persistent(false)
                .execute(connection)
                .await?;
        }
    }
    Ok(())
}

fn query<DB: sqlx::Database>(sql: String, values: Vec<Value>) -> sqlx::query::Query<'static, DB, DB::Arguments>
where
    Option<i64>: for<'q> Encode<'q, DB> + Type<DB>,
    Option<f64>: for<'q> Encode<'q, DB> + Type<DB>,
    Option<Vec<u8>>: for<'q> Encode<'q, DB> + Type<DB>,
    Option<String>: for<'q> Encode<'q, DB> + Type<DB>,
{
    let unbound = sqlx::query(AssertSqlSafe(sql));
    values.into_iter().fold(unbound, |query, value| match value {
        Value::Integer(value) => query.bind(value),
        Value::Real(value) => query.bind(value),
        Value::Blob(value) => query.bind(value),
        Value::Text(value) => query.bind(value),
    })
}

fn values<R: Row>(row: &R, table: &Table) -> Result<Vec<Value>, sqlx::Error>
where
    usize: sqlx::ColumnIndex<R>,
    i64: for<'r> Decode<'r, R::Database> + Type<R::Database>,
    f64: for<'r> Decode<'r, R::Database> + Type<R::Database>,
    Vec<u8>: for<'r> Decode<'r, R::Database> + Type<R::Database>,
    String: for<'r> Decode<'r, R::Database> + Type<R::Database>,
{
    let value = |(index, column): (usize, &Column)| match column.kind {
        Kind::Integer => row.try_get(index).map(Value::Integer),
        Kind::Real => row.try_get(index).map(Value::Real),
        Kind::Blob => row.try_get(index).map(Value::Blob),
        Kind::Text => row.try_get(index).map(Value::Text),
    };
    table.columns.iter().enumerate().map(value).collect()
}

/// Returns the column's name with the table alias `t`. Without it, SQLite would take a missing column's quoted name for a string literal.
fn qualified(column: &Column) -> String {
    format!("t.{}", column.quoted)
}

fn list(table: &Table, separator: &str, each: impl FnMut(&Column) -> String) -> String {
    table.columns.iter().map(each).collect::<Vec<_>>().join(separator)
}
