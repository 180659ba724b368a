//! Reads the database's clock along with this node's own. `clock_watch` decides when to trust it.

use parking_lot::Mutex;
use rookery_base::clock::boot_ms;

use super::StoreError;
use super::clock_watch::{ClockWatch, Reading, is_routine};
use super::sql::Row;

/// The database's clock as this node sees it.
#[derive(Debug, Default)]
pub struct DatabaseClock {
    watch: Mutex<ClockWatch>,
}

impl DatabaseClock {
    /// Records a reading of the database's clock from the column `now_ms` of a row that was requested at `asked_ms` and just arrived.
    pub fn read(&self, asked_ms: u64, row: &Row) -> Result<(), StoreError> {
        let reading = Reading {
            asked_ms,
            answered_ms: boot_ms(),
            database_ms: row.get("now_ms")?,
        };
        let step = self.watch().read(reading);
        if let Some(by_ms) = step {
            tracing::warn!(
                by_ms,
                "the database's clock stepped: for some seconds nothing is taken over, until all nodes have renewed their leases"
            );
            if !is_routine(by_ms) {
                tracing::warn!(
                    by_ms,
                    "the database's clock may be wrong: old rows are not deleted for an hour; check the clock before then"
                );
            }
        }
        Ok(())
    }

    pub fn interrupt(&self) {
        self.watch().interrupt();
    }

    pub fn watch(&self) -> parking_lot::MutexGuard<'_, ClockWatch> {
        self.watch.lock()
    }
}
