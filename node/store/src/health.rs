//! The database's health, and the renewals that show whether it takes writes.

use super::sql::{Arg, Sql, urgently};
use super::{Store, StoreError};

impl Store {
    /// The database's fault while it is not [up](Store::up), such as `does not answer`.
    pub fn fault(&self) -> Option<&'static str> {
        if let Some(crate::Passage::Refused(why)) = self.gate().map(crate::Gate::passage) {
            return Some(why);
        }
        self.inner.health.fault().filter(|_| !*self.inner.up.borrow())
    }

    /// Runs the statement that renews this node's row, and returns whether it has found the row. It never waits for a connection behind
    /// other requests.
    pub(super) async fn write_renewal(&self, sql: &Sql, args: Vec<Arg>) -> Result<bool, StoreError> {
        let written = urgently(self.write_alone("renew_node", sql, args)).await;
        let was_failing = self.inner.health.note_renewal(written.is_err());
        if let Err(error) = &written {
            // Other nodes may not have been able to renew either.
            self.inner.clock.interrupt();
            if !was_failing {
                tracing::warn!(
                    error = error as &dyn std::error::Error,
                    "the store did not renew this node's row"
                );
            }
        }
        Ok(!written?.is_empty())
    }
}
