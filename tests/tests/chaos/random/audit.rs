//! Gives the chaos test its own database connection, which no injected fault affects. Triggers keep every version of a row, so the checker
//! knows who held a match when it was lost, and sees a write that was applied twice.

use sqlx::PgPool;
use sqlx::postgres::PgPoolOptions;

use super::record::Stored;

#[derive(Clone)]
pub(super) struct Audit(PgPool);

/// A running match, its owner and its backup.
pub(super) type Placement = (String, String, Option<String>);

impl Audit {
    /// Adds the triggers to a database that a node has migrated, and that has no matches yet.
    pub(super) async fn install(url: &str) -> Self {
        let pool = PgPoolOptions::new().max_connections(1).connect(url).await;
        let pool = pool.expect("the database answers");
        let installed = sqlx::raw_sql(include_str!("audit.sql")).execute(&pool).await;
        installed.expect("the triggers fit the tables");
        Self(pool)
    }

    pub(super) async fn read(&self) -> Stored {
        let stored = sqlx::query_scalar("select stored from audit.stored").fetch_one(&self.0);
        let stored: String = stored.await.expect("the database answers");
        serde_json::from_str(&stored).expect("the view fits the record")
    }

    /// Returns the running matches whose module name matches the SQL `like` pattern `module`.
    pub(super) async fn running(&self, module: &str) -> Vec<Placement> {
        let query = "select id, owner, backup from matches where status = 'running' and module like $1 order by id";
        let rows = sqlx::query_as(query).bind(module).fetch_all(&self.0).await;
        rows.expect("the database answers")
    }
}
