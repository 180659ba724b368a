//! Keeps leases and rows from expiring early when the database's clock jumps. [`rookery_database::clock`] decides when to trust it.

use std::time::Duration;

use rookery_base::clock::boot_ms;

use super::sql::{Row, Sql, Transaction, args};
use super::{Store, StoreError};

/// A lease length so long that the clock alone never expires it, yet small enough that adding it to a timestamp cannot overflow.
pub(super) const ENDLESS_MS: u64 = 1 << 61;

/// How long expiry is paused after the database's clock has jumped, so that live holders can renew first. Party members and tickets are
/// renewed every 5 s.
pub(super) const EXPIRY_PAUSE: Duration = Duration::from_secs(10);

const NOW: Sql = Sql::both("select now_ms from clock");

impl Store {
    /// How often this node saw the database's clock step.
    pub fn clock_steps_total(&self) -> u64 {
        self.inner.clock.watch().steps()
    }

    /// How long the database has been answering this node and accepting its lease renewals without interruption. Another node's missing
    /// renewals are evidence of failure only within this period.
    pub fn steady_for_ms(&self) -> u64 {
        self.inner.clock.watch().steady_for_ms(boot_ms())
    }

    /// The earliest and the latest time that the database's clock may show now, without asking it. None if it has never answered.
    pub fn clock_between_ms(&self) -> Option<(i64, i64)> {
        self.inner.clock.watch().database_ms(boot_ms())
    }

    /// The length of a node's lease for comparisons with the database's clock. While the clock cannot be trusted it is
    /// endless, so that only superseded nodes lose their leases.
    pub(super) fn effective_lease_ms(&self, lease_ms: u64) -> u64 {
        if self.inner.clock.watch().is_steady_for(boot_ms(), lease_ms) {
            lease_ms
        } else {
            ENDLESS_MS
        }
    }

    /// Whether the database's clock was seen to step within this time.
    pub(super) fn clock_stepped_within(&self, within: Duration) -> bool {
        self.inner
            .clock
            .watch()
            .stepped_within(boot_ms(), within.as_millis() as u64)
    }

    /// Whether the database's clock has recently jumped so far that the age of rows cannot be trusted.
    pub(super) fn clock_may_be_wrong(&self) -> bool {
        self.inner.clock.watch().may_be_wrong(boot_ms())
    }

    /// Records a reading of the database's clock: the `now_ms` column of `row`, which was requested at `asked_ms`. Returns true if the
    /// clock has jumped since [`Store::clock_steps_total`] returned `steps`, whichever task noticed the jump first.
    #[doc(hidden)]
    pub fn clock_stepped_since(&self, steps: u64, asked_ms: u64, row: &Row) -> Result<bool, StoreError> {
        self.inner.clock.read(asked_ms, row)?;
        Ok(self.clock_steps_total() != steps)
    }

    /// Runs a write transaction that acts on an expired lease. `work` gets the [effective](Store::effective_lease_ms)
    /// length of the lease. It is determined within the transaction, so that any later step of the clock rolls the work back.
    pub(super) async fn write_by_lease<T, F>(
        &self,
        operation: &'static str,
        lease_ms: u64,
        work: F,
    ) -> Result<T, StoreError>
    where
        T: Default,
        F: AsyncFnOnce(&mut Transaction, u64) -> Result<T, StoreError>,
    {
        self.write_by_clock(operation, Duration::ZERO, async |transaction| {
            work(transaction, self.effective_lease_ms(lease_ms)).await
        })
        .await
    }

    /// Runs a write transaction that expires something that was not renewed in time. It does nothing for `pause` after a jump of the
    /// database's clock, and is rolled back if the clock jumps during the transaction.
    pub(super) async fn write_by_clock<T, F>(
        &self,
        operation: &'static str,
        pause: Duration,
        work: F,
    ) -> Result<T, StoreError>
    where
        T: Default,
        F: AsyncFnOnce(&mut Transaction) -> Result<T, StoreError>,
    {
        let steps = self.clock_steps_total();
        let is_doubted = || self.clock_steps_total() != steps || self.clock_stepped_within(pause);
        self.write_unless(operation, is_doubted, work).await
    }

    /// Runs a writing transaction that deletes something for its age. It does nothing while the database's clock may be wrong.
    pub(super) async fn write_by_age<T, F>(&self, operation: &'static str, work: F) -> Result<T, StoreError>
    where
        T: Default,
        F: AsyncFnOnce(&mut Transaction) -> Result<T, StoreError>,
    {
        self.write_unless(operation, || self.clock_may_be_wrong(), work).await
    }

    /// Runs a write transaction unless `is_doubted` reports that the database's clock cannot be trusted. That is checked before the
    /// transaction, and again at its end after a fresh reading of the clock.
    async fn write_unless<T, F>(
        &self,
        operation: &'static str,
        is_doubted: impl Fn() -> bool,
        work: F,
    ) -> Result<T, StoreError>
    where
        T: Default,
        F: AsyncFnOnce(&mut Transaction) -> Result<T, StoreError>,
    {
        if is_doubted() {
            return Ok(T::default());
        }
        let mut stepped = false;
        let written = self
            .write(operation, async |transaction| {
                let value = work(transaction).await?;
                let asked_ms = boot_ms();
                let now = transaction.row(&NOW, args![]).await?;
                let now = now.ok_or(StoreError::Damaged { column: "now_ms" })?;
                self.inner.clock.read(asked_ms, &now)?;
                stepped = is_doubted();
                // An error, so that the transaction is rolled back.
                if stepped { Err(StoreError::Busy) } else { Ok(value) }
            })
            .await;
        if stepped { Ok(T::default()) } else { written }
    }
}
