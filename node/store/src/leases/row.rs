//! A lease as it is read from the database.

use rookery_protocol::{NodeLife, NodeName};

use crate::StoreError;
use crate::sql::Row;

/// The state of a lease in the database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseRow {
    /// None if nobody holds the lease now.
    pub holder: Option<NodeLife>,
    /// The epoch of the current or last holder.
    pub epoch: u64,
    /// The remaining time of the holder's lease, by the database's clock.
    pub left_ms: u64,
}

impl LeaseRow {
    /// Whether the given run of a node process holds the lease.
    pub fn is_held_by(&self, life: &NodeLife) -> bool {
        self.holder.as_ref() == Some(life)
    }
}

pub(crate) fn lease_row(row: &Row) -> Result<LeaseRow, StoreError> {
    let left_ms = row.get::<i64>("left_ms")?.max(0) as u64;
    let name: NodeName = row.parse("holder")?;
    let holder = (left_ms > 0).then_some(NodeLife {
        name,
        generation: row.unsigned("holder_generation")?,
    });
    Ok(LeaseRow {
        holder,
        epoch: row.unsigned("epoch")?,
        left_ms,
    })
}
