//! Reports the database's health, and runs the node lease renewals that show whether it accepts writes.

use rookery_base::clock::boot_ms;
use rookery_database::health::Cause;

use super::sql::{Arg, Sql, urgently};
use super::{Diagnosis, Renewals, Store, StoreError};

impl Store {
    /// Describes what is wrong with the database while it is not [up](Store::up), such as `does not answer`.
    pub fn fault(&self) -> Option<&'static str> {
        if let Some(crate::Passage::Refused(why)) = self.gate().map(crate::Gate::passage) {
            return Some(why);
        }
        self.inner.health.fault().filter(|_| !*self.inner.up.borrow())
    }

    /// Explains why some or all of this node's writes fail. Returns `None` if they do not, and also while the node itself refuses to use
    /// the database, which its [fault](Self::fault) then fully explains.
    pub fn diagnosis(&self) -> Option<Diagnosis> {
        let is_refusing = matches!(self.gate().map(crate::Gate::passage), Some(crate::Passage::Refused(_)));
        let counts = |diagnosis: &Diagnosis| diagnosis.cause == Cause::Denied || !*self.inner.up.borrow();
        self.inner.health.diagnosis().filter(counts).filter(|_| !is_refusing)
    }

    pub fn renewals(&self) -> Renewals {
        self.inner.health.renewals()
    }

    /// Runs the statement that renews this node's row, and returns whether it has found the row. It never waits for a connection behind
    /// other requests.
    pub(super) async fn write_renewal(&self, sql: &Sql, args: Vec<Arg>) -> Result<bool, StoreError> {
        let began_ms = boot_ms();
        let written = urgently(self.write_alone("renew_node", sql, args)).await;
        let was_failing = self.inner.health.note_renewal(began_ms, written.as_ref().err());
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
