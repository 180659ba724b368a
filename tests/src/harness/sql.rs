//! Gives tests a direct connection to SQLite or PostgreSQL, and creates the schemas of earlier releases.

use std::time::Duration;

use sqlx::sqlite::{SqliteConnectOptions, SqliteJournalMode, SqliteSynchronous};
use sqlx::{AssertSqlSafe, Connection, PgConnection, Row, SqliteConnection};

const MIGRATIONS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../migrations");

/// A direct connection to the SQLite or PostgreSQL database at a `store.url`.
#[derive(Debug)]
pub enum SqlConnection {
    Sqlite(SqliteConnection),
    Postgres(PgConnection),
}

impl SqlConnection {
    /// Connects, and creates a SQLite file that is missing.
    pub async fn open(url: &str) -> Self {
        let Some(path) = url.strip_prefix("sqlite://") else {
            return Self::Postgres(PgConnection::connect(url).await.expect("PostgreSQL answers"));
        };
        let options = SqliteConnectOptions::new()
            .filename(path)
            .create_if_missing(true)
            .busy_timeout(Duration::from_secs(5))
            .journal_mode(SqliteJournalMode::Wal)
            .synchronous(SqliteSynchronous::Normal);
        let opened = SqliteConnection::connect_with(&options).await;
        Self::Sqlite(opened.expect("the file can be opened"))
    }

    /// Returns the first of two things on SQLite, and the second on PostgreSQL.
    pub fn either<T>(&self, sqlite: T, postgres: T) -> T {
        match self {
            Self::Sqlite(_) => sqlite,
            Self::Postgres(_) => postgres,
        }
    }

    /// Runs statements. Panics when one fails.
    pub async fn run(&mut self, sql: &str) {
        let script = sqlx::raw_sql(AssertSqlSafe(sql));
        let done = match self {
            Self::Sqlite(connection) => script.execute(connection).await.map(drop),
            Self::Postgres(connection) => script.execute(connection).await.map(drop),
        };
        done.unwrap_or_else(|error| panic!("{sql}: {error}"));
    }

    /// Returns the one value of a query, a `bigint`.
    pub async fn number(&mut self, sql: &str) -> i64 {
        let query = sqlx::raw_sql(AssertSqlSafe(sql));
        let found = match self {
            Self::Sqlite(connection) => query.fetch_one(connection).await.map(|row| row.get(0)),
            Self::Postgres(connection) => query.fetch_one(connection).await.map(|row| row.get(0)),
        };
        found.unwrap_or_else(|error| panic!("{sql}: {error}"))
    }

    /// Returns the texts of this version's migrations.
    pub fn migrations(&self) -> Vec<String> {
        let dir = std::fs::read_dir(format!("{MIGRATIONS}/{}", self.either("sqlite", "postgres")));
        let mut files: Vec<_> = dir
            .expect("the folder exists")
            .flatten()
            .map(|file| file.path())
            .collect();
        files.sort();
        let read = |file| std::fs::read_to_string(file).expect("a migration is text");
        files.iter().map(read).collect()
    }

    /// Gives an empty database the schema of a release that had this many migrations.
    pub async fn create_schema(&mut self, version: usize) {
        let migrations = self.migrations()[..version].join("\n");
        self.run(&format!(
            "begin; {migrations}
             create table meta (one integer primary key check (one = 1), schema_version bigint not null, min_build bigint not null);
             insert into meta values (1, {version}, 1); commit"
        ))
        .await;
    }
}
