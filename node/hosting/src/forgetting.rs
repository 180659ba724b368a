//! Deletes the database's deduplication records of effects that can no longer be repeated. The rooms report which those are.
//!
//! Nothing waits for this. A request that fails is dropped, since the match's next one covers it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::beat;
use rookery_cluster::context::NodeContext;
use rookery_protocol::MatchId;
use rookery_store::EffectId;

/// How often the queued clean-up requests of all matches are run, as one batch.
const FORGET_EVERY: Duration = Duration::from_secs(1);

/// The most effect records that one statement deletes. On SQLite, other writers wait meanwhile.
const ROWS_AT_ONCE: u32 = 4_096;

/// The most matches whose old effect records one statement deletes.
const MATCHES_AT_ONCE: usize = 512;

/// The queued requests to delete old effect records, at most one per match.
#[derive(Default)]
pub(super) struct Forgetting {
    waiting: Mutex<BTreeMap<MatchId, EffectId>>,
}

impl Forgetting {
    pub(super) fn start(context: &Arc<NodeContext>) -> Arc<Self> {
        let forgetting = Arc::new(Self::default());
        context.spawn(Arc::clone(&forgetting).run(Arc::clone(context)));
        forgetting
    }

    /// Queues the deletion of a match's effect records before `before`.
    pub(super) fn push(&self, before: EffectId) {
        self.waiting.lock().insert(before.match_id, before);
    }

    async fn run(self: Arc<Self>, context: Arc<NodeContext>) {
        loop {
            beat::within(FORGET_EVERY).await;
            let waiting: Vec<EffectId> = std::mem::take(&mut *self.waiting.lock()).into_values().collect();
            for before in waiting.chunks(MATCHES_AT_ONCE) {
                loop {
                    let began = tokio::time::Instant::now();
                    match context.store().forget_effects(before, ROWS_AT_ONCE).await {
                        // A zone may bring millions of rows from a release that forgot nothing. Others get half of the time.
                        Ok(deleted) if deleted == u64::from(ROWS_AT_ONCE) => tokio::time::sleep(began.elapsed()).await,
                        Ok(_) => break,
                        Err(error) => {
                            tracing::debug!(
                                error = &error as &dyn std::error::Error,
                                "old effects were not forgotten"
                            );
                            break;
                        }
                    }
                }
            }
        }
    }
}
