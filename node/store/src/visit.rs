//! Reads from a database that is opened only for inspection, and may have the schema of any Rookery release.

use rookery_boxed::boxed;
pub use rookery_database::connect::{ServerFacts, Visit};

use crate::nodes::{LIST, node_row};
use crate::{NodeRow, StoreError};

/// Returns all nodes that ever registered. It works with any schema version, because the first one already has these columns.
#[boxed]
pub async fn nodes(visit: &mut Visit) -> Result<Vec<NodeRow>, StoreError> {
    visit.rows(&LIST).await?.iter().map(node_row).collect()
}
