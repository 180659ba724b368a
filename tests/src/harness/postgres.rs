//! Creates a temporary database for one test cluster on the tests' PostgreSQL server. Dropping it deletes the database.
//!
//! `scripts/with-postgres` starts that server and passes its URL to the tests.

use sqlx::Connection;

/// The environment variable that holds the PostgreSQL server's URL, as `postgres://user:password@host:port/database`.
const SERVER: &str = "ROOKERY_TEST_POSTGRES";

/// Returns the server's URL.
///
/// # Panics
/// When the tests were given none.
pub(super) fn server() -> String {
    std::env::var(SERVER).expect("start the tests by scripts/with-postgres")
}

/// A temporary PostgreSQL database that belongs to one test.
#[derive(Debug)]
pub struct Database {
    server: String,
    name: String,
    url: String,
}

impl Database {
    /// A database without tables on the server that the tests were given.
    pub async fn empty() -> Self {
        Self::create(&server()).await
    }

    /// Creates a copy of this database. The original must have no open connections.
    pub async fn copy(&self) -> Self {
        Self::create_with(&self.server, &format!("template {}", self.name)).await
    }

    pub(super) async fn create(server: &str) -> Self {
        Self::create_with(server, "").await
    }

    async fn create_with(server: &str, options: &str) -> Self {
        let name = format!("t{:032x}", rand::random::<u128>());
        run(server, format!("create database {name} {options}")).await;
        let (place, _) = server.rsplit_once('/').expect("the server's address names a database");
        Self {
            server: server.into(),
            url: format!("{place}/{name}"),
            name,
        }
    }

    /// Returns the database's URL, for the configuration key `store.url`.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Makes the database refuse new connections, and terminates the existing ones.
    pub(super) async fn close(&self) {
        run(
            &self.server,
            format!("alter database {} with allow_connections false", self.name),
        )
        .await;
        let end = "select pg_terminate_backend(pid) from pg_stat_activity where datname";
        run(&self.server, format!("{end} = '{}'", self.name)).await;
    }

    /// Drops this database, which must be closed, and renames `other` to take its place.
    pub(super) async fn replace_by(&self, other: Self) {
        run(&self.server, format!("drop database {} with (force)", self.name)).await;
        run(
            &self.server,
            format!("alter database {} rename to {}", other.name, self.name),
        )
        .await;
    }

    pub(super) async fn open(&self) {
        run(
            &self.server,
            format!("alter database {} with allow_connections true", self.name),
        )
        .await;
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        // The nodes are killed, but the server may not have noticed; and a test's own runtime may not be blocked here.
        let drop = format!("drop database if exists {} with (force)", self.name);
        let server = self.server.clone();
        let dropping = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.expect("a runtime can be built").block_on(run(&server, drop));
        });
        // A server that is gone took the database with it.
        let _ = dropping.join();
    }
}

async fn run(server: &str, statement: String) {
    let mut connection = sqlx::PgConnection::connect(server)
        .await
        .expect("the PostgreSQL of the tests answers");
    let done = sqlx::raw_sql(sqlx::AssertSqlSafe(statement))
        .execute(&mut connection)
        .await;
    done.expect("the PostgreSQL of the tests does as it is told");
}
