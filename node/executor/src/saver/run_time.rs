//! Periodically records in the database that this node is still running, as long as a saved match waits for a timer. After a crash the
//! match's clock continues from the last such record, not from its last save, which may be a day old.

use std::sync::atomic::Ordering;

use tokio::time::MissedTickBehavior;

use super::{Progress, Writer};

/// How often the node records that it is still running, as a fraction of `matches.store_every`. The rest is left for the write itself.
const SHARE_OF_INTERVAL: f64 = 0.75;

pub(super) async fn run<F>(writer: &Writer<F>, progress: &Progress) {
    let (context, mut is_swept) = (&writer.context, false);
    let mut due = tokio::time::interval(context.config().matches.store_every.mul_f64(SHARE_OF_INTERVAL));
    due.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        due.tick().await;
        let unix_ms = context.unix_ms();
        if unix_ms > progress.last_timer_unix_ms.load(Ordering::Relaxed)
            || writer.executor.count(|listing| listing.is_saved) == 0
        {
            continue;
        }
        match context.store().note_run_time(context.local(), unix_ms).await {
            Ok(()) => is_swept = is_swept || context.store().sweep_run_times().await.is_ok(),
            // The store reports its own outages.
            Err(error) => tracing::debug!(%error, "the time of matches that wait for timers is not saved"),
        }
    }
}
