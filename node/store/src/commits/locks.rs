//! Locks the rows that a function's commit will use before the function runs, so that nobody can change what it reads.
//!
//! The locked rows are those that the function's previous run used, taken in the lock order that all commits follow. The next run may need
//! other rows. It waits only briefly for those, because it locks them out of order.

use rookery_boxed::boxed;

use super::{Commit, Committed, News, Purpose, apply, lock_for};
use crate::sql::{Sql, Transaction};
use crate::{Store, StoreError};

/// Sets a lock timeout far shorter than PostgreSQL's deadlock detection, so a deadlock fails this transaction, not a batch of commits.
const WAIT_BRIEFLY: Sql = Sql {
    sqlite: "select 1",
    postgres: "set local lock_timeout = '100ms'",
};

/// An open transaction with the row locks for one commit. Hold it briefly: other commits wait for its rows, and on SQLite all writes do.
pub struct CommitLocks {
    store: Store,
    transaction: Transaction,
}

#[boxed]
impl Store {
    /// Locks all that a commit reads and writes, and changes none of it.
    pub async fn lock_rows_of(&self, commit: &Commit) -> Result<CommitLocks, StoreError> {
        let locking = Box::pin(async {
            let mut transaction = self.inner.database.begin().await?;
            lock_for(Purpose::Hold, &mut transaction, &[commit], &mut News::default()).await?;
            Ok(transaction)
        });
        let transaction = self.timed("commit", self.deadline(), locking).await?;
        let store = self.clone();
        Ok(CommitLocks { store, transaction })
    }
}

#[boxed]
impl CommitLocks {
    /// Applies a commit as [`Store::commit`] does, and releases the rows.
    pub async fn commit(self, commit: &Commit) -> Result<Committed, StoreError> {
        let Self { store, mut transaction } = self;
        let applying = Box::pin(async {
            let mut news = News::default();
            transaction.script(&WAIT_BRIEFLY).await?;
            let mut committed = apply(&mut transaction, &[commit], &mut news).await?;
            transaction.commit().await?;
            news.send(&store.inner.news);
            committed.pop().ok_or(StoreError::Damaged { column: "answer" })
        });
        store.timed("commit", store.deadline(), applying).await
    }

    /// Releases the rows. Dropping does so too, a moment later.
    pub async fn release(self) {
        let _ = tokio::time::timeout(self.store.deadline(), self.transaction.rollback()).await;
    }
}
