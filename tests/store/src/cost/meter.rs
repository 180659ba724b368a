//! Runs a statement, counts the rows that it reads, and rolls it back.
//!
//! PostgreSQL counts the rows of its plan's scans, with the generic plan that a prepared statement keeps. SQLite counts the steps of its
//! virtual machine, which include those of triggers and cascades. As on a node, it has no statistics.
//!
//! Everything happens in one transaction, so that neither a vacuum nor another test changes a plan. On PostgreSQL that needs a database of
//! its own, or the other tests' indexes would wait for it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::Value;
use sqlx::{AssertSqlSafe, Connection, PgConnection, Row, SqliteConnection};

use super::arguments::{Argument, Case};
use super::tables::{Kind, PART, Table};
use crate::{Place, Store, StoreOptions};

/// How many steps of SQLite's virtual machine count as one row read. SQLite needs 3 to 6 to skip a row, and 20 to 100 to return or change
/// one.
const STEPS_PER_ROW: i32 = 8;

/// Prepares a SQLite connection for measuring. Check constraints are ignored, because the generated values do not satisfy them.
const SQLITE: &str = "
    pragma foreign_keys = on; pragma ignore_check_constraints = on; pragma cache_size = -200000; pragma temp_store = memory;
    begin; pragma defer_foreign_keys = on;
    create table hand (now_ms integer); insert into hand values (0);
    drop view clock; create view clock as select (select now_ms from hand) as now_ms";

/// Prepares a PostgreSQL connection for measuring. The fake clock stays volatile for the planner.
///
/// The planner expects 100 items in a list. For that many it scans a table of thousands of rows whole, though it would not scan one of a
/// million. So the functions that unnest a list are shadowed by ones that are declared to return one item.
const POSTGRES: &str = "
    begin; set search_path = public, pg_catalog; set plan_cache_mode = force_generic_plan; set jit = off;
    set enable_seqscan = off; set max_parallel_workers_per_gather = 0;
    create or replace view clock as select current_setting('cost.now_ms')::bigint + (random() * 0)::bigint as now_ms;
    create function jsonb_array_elements(list jsonb, out value jsonb) returns setof jsonb immutable rows 1 language plpgsql
        as 'begin return query select pg_catalog.jsonb_array_elements(list); end';
    create function jsonb_array_elements_text(list jsonb, out value text) returns setof text immutable rows 1 language plpgsql
        as 'begin return query select pg_catalog.jsonb_array_elements_text(list); end';
    do $$ declare c record; begin
        for c in select conrelid::regclass as owner, conname from pg_constraint
                 where connamespace = 'public'::regnamespace and contype in ('c', 'f') loop
            execute format('alter table %s drop constraint %I', c.owner, c.conname);
        end loop;
    end $$";

const FIRST_COLUMNS: &str = "
    select i.relname::text, attname::text from pg_index join pg_class i on i.oid = indexrelid
    join pg_attribute on attrelid = indrelid and attnum = indkey[0] where i.relnamespace = 'public'::regnamespace";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    Sqlite,
    Postgres,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Reading {
    pub(super) read: u64,
    /// The rows that were returned or changed.
    pub(super) rows: u64,
}

pub(super) enum Failure {
    /// The statement violated a key or a `not null` constraint.
    Violation(String),
    Other(String),
}

pub(super) enum Meter {
    Sqlite {
        connection: SqliteConnection,
        read: Arc<AtomicU64>,
    },
    Postgres {
        connection: PgConnection,
        /// The URL of the server, and the name of the meter's database.
        place: (String, String),
        /// The first column of each index.
        first_columns: BTreeMap<String, String>,
        /// The statement that is currently prepared on the connection.
        prepared: String,
    },
}

impl Meter {
    /// Opens an empty, fully migrated database of the same kind (SQLite or PostgreSQL) as `place`.
    pub(super) async fn open(place: &Place) -> Self {
        if place.url.starts_with("sqlite") {
            place.open().await.close().await;
            let mut connection = SqliteConnection::connect(&place.url).await.unwrap();
            sqlx::raw_sql(SQLITE).execute(&mut connection).await.unwrap();
            let read = Arc::new(AtomicU64::new(0));
            let counter = Arc::clone(&read);
            let count = move || counter.fetch_add(1, Ordering::Relaxed) < u64::MAX;
            (connection.lock_handle().await.unwrap()).set_progress_handler(STEPS_PER_ROW, count);
            return Self::Sqlite { connection, read };
        }
        let server = place.url.split('?').next().unwrap().to_owned();
        let name = format!("cost{:016x}", rand::random::<u64>());
        on_server(&server, format!("create database {name}")).await;
        let url = format!("{server}?dbname={name}");
        Store::open(&url, StoreOptions::default()).await.unwrap().close().await;
        let mut connection = PgConnection::connect(&url).await.unwrap();
        sqlx::raw_sql(POSTGRES).execute(&mut connection).await.unwrap();
        let first_columns = sqlx::query_as(FIRST_COLUMNS).fetch_all(&mut connection).await.unwrap();
        Self::Postgres {
            connection,
            place: (server, name),
            first_columns: first_columns.into_iter().collect(),
            prepared: String::new(),
        }
    }

    pub(super) async fn close(self) {
        if let Self::Postgres { connection, place, .. } = self {
            connection.close().await.unwrap();
            on_server(&place.0, format!("drop database {} with (force)", place.1)).await;
        }
    }

    pub(super) fn dialect(&self) -> Dialect {
        match self {
            Self::Sqlite { .. } => Dialect::Sqlite,
            Self::Postgres { .. } => Dialect::Postgres,
        }
    }

    /// Runs statements, and returns the texts in the first column of their rows.
    async fn texts(&mut self, text: &str) -> Result<Vec<String>, sqlx::Error> {
        let sql = sqlx::raw_sql(AssertSqlSafe(text));
        match self {
            Self::Sqlite { connection, .. } => {
                let rows = sql.fetch_all(connection).await?;
                rows.iter().map(|row| row.try_get_unchecked(0)).collect()
            }
            Self::Postgres { connection, .. } => {
                let rows = sql.fetch_all(connection).await?;
                rows.iter().map(|row| row.try_get_unchecked(0)).collect()
            }
        }
    }

    pub(super) async fn script(&mut self, text: &str) -> Vec<String> {
        (self.texts(text).await).unwrap_or_else(|error| panic!("{error}: {text}"))
    }

    pub(super) async fn is_empty(&mut self, table: &str) -> bool {
        self.script(&format!("select 'row' from \"{table}\" limit 1"))
            .await
            .is_empty()
    }

    /// Returns a table's boolean columns on PostgreSQL. Unlike SQLite's, they do not accept a number.
    pub(super) async fn booleans(&mut self, table: &str) -> Vec<String> {
        let sql = format!(
            "select attname from pg_attribute where attrelid = '{table}'::regclass and atttypid = 'boolean'::regtype"
        );
        match self.dialect() {
            Dialect::Sqlite => Vec::new(),
            Dialect::Postgres => self.script(&sql).await,
        }
    }

    /// Updates PostgreSQL's statistics for a table. Its sample of 30,000 rows covers the whole table, so the statistics are the same each
    /// time. The planner is told that five rows share each value: if it expected one, it would rate any index as highly as a unique one.
    pub(super) async fn analyze(&mut self, table: &Table) {
        if self.dialect() == Dialect::Sqlite {
            return;
        }
        let (name, mut script) = (&table.name, String::new());
        for column in table
            .columns
            .iter()
            .filter(|column| column.words.is_empty() && !table.is_unique(&column.name))
        {
            script += &format!(
                "alter table \"{name}\" alter \"{}\" set (n_distinct = -0.2);",
                column.name
            );
        }
        self.script(&format!("{script} analyze \"{name}\"")).await;
    }

    pub(super) async fn run(&mut self, text: &str, case: &Case) -> Result<Reading, Failure> {
        let reading = match self.dialect() {
            Dialect::Sqlite => self.on_sqlite(text, case).await,
            Dialect::Postgres => self.on_postgres(text, case).await,
        };
        self.script("rollback to run; release run").await;
        reading.map_err(|error| match error.as_database_error().map(|error| error.kind()) {
            Some(sqlx::error::ErrorKind::Other) | None => Failure::Other(error.to_string()),
            Some(_) => Failure::Violation(error.to_string()),
        })
    }

    /// The lines of a statement's plan.
    pub(super) async fn plan(&mut self, text: &str, case: &Case) -> Vec<String> {
        if let Self::Sqlite { connection, .. } = self {
            let first = text.split(';').next().unwrap();
            let rows = bind(&format!("explain query plan {first}"), case)
                .fetch_all(connection)
                .await;
            return rows.unwrap().iter().map(|row| row.get("detail")).collect();
        }
        let plan = self.explain(text, case, "costs off, summary off").await.unwrap();
        self.script("rollback to run; release run").await;
        plan
    }

    async fn on_sqlite(&mut self, text: &str, case: &Case) -> Result<Reading, sqlx::Error> {
        const CHANGES: &str = "select cast(total_changes() as text)";
        let begin = format!("savepoint run; update hand set now_ms = {}; {CHANGES}", case.now_ms);
        let before: u64 = self.script(&begin).await[0].parse().unwrap();
        let Self::Sqlite { connection, read } = self else {
            unreachable!()
        };
        read.store(0, Ordering::Relaxed);
        let returned = bind(text, case).fetch_all(connection).await?.len() as u64;
        let read = read.load(Ordering::Relaxed);
        let changed = self.script(CHANGES).await[0].parse::<u64>().unwrap() - before;
        let rows = returned.max(changed);
        Ok(Reading { read, rows })
    }

    async fn on_postgres(&mut self, text: &str, case: &Case) -> Result<Reading, sqlx::Error> {
        let plan = self.explain(text, case, "format json").await?;
        let plan: Value = serde_json::from_str(&plan[0]).unwrap();
        let Self::Postgres { first_columns, .. } = self else {
            unreachable!()
        };
        let mut reading = Reading::default();
        count(&plan[0]["Plan"], first_columns, &mut reading);
        reading.rows = reading.rows.max(rows_of(&plan[0]["Plan"], "Actual Rows"));
        Ok(reading)
    }

    /// Runs a statement on PostgreSQL, after the savepoint `run`.
    async fn explain(&mut self, text: &str, case: &Case, options: &str) -> Result<Vec<String>, sqlx::Error> {
        let Self::Postgres { prepared, .. } = self else {
            unreachable!()
        };
        let list = |item: fn(&Argument) -> String| match &case.arguments[..] {
            [] => String::new(),
            arguments => format!("({})", arguments.iter().map(item).collect::<Vec<_>>().join(", ")),
        };
        let is_new = std::mem::replace(prepared, text.into()) != text;
        let mut script = format!("savepoint run; set local cost.now_ms = {};", case.now_ms);
        if is_new {
            script += &format!("deallocate all; prepare measured {} as {text};", list(type_name));
        }
        script += &format!(
            "explain (analyze, timing off, {options}) execute measured {}",
            list(literal)
        );
        self.texts(&script).await
    }
}

async fn on_server(url: &str, statement: String) {
    let mut connection = PgConnection::connect(url).await.unwrap();
    sqlx::raw_sql(AssertSqlSafe(statement))
        .execute(&mut connection)
        .await
        .unwrap();
}

/// Adds up what the nodes of a plan have read from the store's tables, and what they have changed.
fn count(node: &Value, first_columns: &BTreeMap<String, String>, reading: &mut Reading) {
    let text = |name: &str| node[name].as_str().unwrap_or_default();
    let children = node["Plans"].as_array().map_or(&[][..], Vec::as_slice);
    let handed_up = |relationship: &str| {
        let related = children
            .iter()
            .filter(|child| child["Parent Relationship"] == relationship);
        related.map(|child| rows_of(child, "Actual Rows")).sum::<u64>()
    };
    match (text("Node Type"), text("Relation Name")) {
        ("ModifyTable", _) => reading.rows += handed_up("Outer"),
        ("BitmapAnd", _) => reading.read += handed_up("Member"),
        (_, table) if table.is_empty() || table.starts_with("pg_") => {}
        _ => {
            let kinds = ["Actual Rows", "Rows Removed by Filter", "Rows Removed by Index Recheck"];
            reading.read += kinds.iter().map(|kind| rows_of(node, kind)).sum::<u64>();
        }
    }
    // A condition without the index's first column is tried on all its entries, and the plan does not count them.
    let mut words = text("Index Cond").split(|c: char| !c.is_alphanumeric() && c != '_');
    if let Some(first) = first_columns.get(text("Index Name"))
        && node["Index Cond"].is_string()
        && !words.any(|word| word == first)
    {
        reading.read += PART as u64 * node["Actual Loops"].as_u64().unwrap_or(0);
    }
    for child in children {
        count(child, first_columns, reading);
    }
}

/// Returns a plan node's total for the row count `name`. PostgreSQL reports the mean per loop, so it is multiplied by the loops.
fn rows_of(node: &Value, name: &str) -> u64 {
    (node[name].as_f64().unwrap_or(0.0) * node["Actual Loops"].as_f64().unwrap_or(0.0)) as u64
}

fn type_name(argument: &Argument) -> String {
    let name = match argument.kind {
        Some(Kind::Number) => "bigint",
        Some(Kind::Text) => "text",
        Some(Kind::Blob) => "bytea",
        None => "unknown",
    };
    name.into()
}

fn literal(argument: &Argument) -> String {
    match (&argument.value, argument.kind) {
        (None, _) => "null".into(),
        (Some(hex), Some(Kind::Blob)) => format!("'\\x{hex}'"),
        (Some(value), _) => format!("'{}'", value.replace('\'', "''")),
    }
}

fn bind(text: &str, case: &Case) -> sqlx::query::Query<'static, sqlx::Sqlite, sqlx::sqlite::SqliteArguments> {
    let mut query = sqlx::query(AssertSqlSafe(text));
    for Argument { kind, value } in &case.arguments {
        let number = |radix| value.as_ref().and_then(|value| i64::from_str_radix(value, radix).ok());
        query = match kind {
            Some(Kind::Number) => query.bind(number(10)),
            Some(Kind::Blob) => query.bind(number(16).map(|number| number.to_be_bytes()[4..].to_vec())),
            Some(Kind::Text) | None => query.bind(value.clone()),
        };
    }
    query
}

impl fmt::Display for Dialect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Sqlite => "sqlite",
            Self::Postgres => "postgres",
        })
    }
}
