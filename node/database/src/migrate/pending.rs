//! Applies the pending migrations, for a node that starts and for `rookery store migrate`.

use rookery_boxed::boxed;

use super::{MIGRATIONS, Runner, Status, create, version};
use crate::connect::{self, Schema};
use crate::sql::Database;
use crate::{StoreError, StoreOptions, deadline, timed};

/// The database's schema version before and after [`apply`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Applied {
    /// The number of migrations that the database had.
    pub from: usize,
    /// The number of migrations that this build knows. The database now has at least that many.
    pub to: usize,
}

/// Opens a database, applies what is pending, and closes it.
#[boxed]
pub async fn apply(url: &str, options: &StoreOptions) -> Result<Applied, StoreError> {
    let database = connect::open(url, options, Schema::Leave).await?;
    let from = timed(None, "migrating", deadline(&database), version(&database)).await?;
    create(&database).await?;
    run(&database, options, &Status::default()).await?;
    database.close().await;
    let to = MIGRATIONS.len();
    Ok(Applied { from, to })
}

/// Brings the schema of a database that has tables up to this build's, however long that takes.
#[boxed]
pub async fn run(database: &Database, options: &StoreOptions, status: &Status) -> Result<(), StoreError> {
    match timed(None, "migrating", deadline(database), version(database)).await {
        Ok(version) if version >= MIGRATIONS.len() => Ok(()),
        // The runner waits for a database that is away.
        Ok(_) | Err(_) => Runner::new(status, options.reach_within).run(database).await,
    }
}
