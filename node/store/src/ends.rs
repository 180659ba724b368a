//! The writes that go with the end of a match, however it has ended, in the same transaction.

use rookery_protocol::MatchId;

use super::sql::Transaction;
use super::{StoreError, jobs, names};

/// Releases the names of matches that are over, and enqueues their webhooks.
pub(super) async fn follow_up(transaction: &mut Transaction, over: &[MatchId]) -> Result<(), StoreError> {
    names::free(transaction, over).await?;
    jobs::enqueue_ended(transaction, over).await
}
