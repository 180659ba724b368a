//! Wakes sleeping matches when their timers, grace periods or ends are due, and updates the count of sleeping matches.
//!
//! An idle node only watches the shared change poll. Each node wakes its own share of the matches a little early, so that the match's own
//! clock decides the exact moment.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use rookery_boxed::boxed;
use rookery_store::{DueSleeper, POLL_EVERY, Watched};
use tokio::time::{Instant, sleep, sleep_until};

use super::queue::taker_of;
use super::resume::may_resume;
use super::wake::{Cause, wakers};
use crate::matches::Matches;

/// How far ahead of their due time sleeping matches are listed for waking. It is a little more than the interval of the change poll.
const EARLY_MS: u64 = 1_000;

/// When a sleeping match assigned to another node of this region is this overdue, this node wakes it too. For other regions it waits three
/// times as long.
const LEFT_AFTER_MS: i64 = 10_000;

const LISTED_AT_ONCE: u32 = 1_024;

/// How many sleeping matches are woken in one batch when the node is behind. It is small because they then run their timers together, which
/// delays other matches on their threads.
const BATCH_LEN: usize = 4;

/// Up to this many due matches are woken one by one instead of in batches, if none of them is late.
const SINGLY_MAX: usize = 256;

/// A sleeping match starts waking at least this long before it is due.
const WAKING_MS: i64 = 50;

/// The period over which the wake-ups of one list of due matches are spread. `GAP_MAX` is the longest pause between two of them.
const SPREAD_OVER: Duration = Duration::from_millis(EARLY_MS / 2);
const GAP_MAX: Duration = Duration::from_millis(12);

/// How many batches of matches are woken concurrently, plus one for each millisecond of latency to the database.
const BATCHES: usize = 2;
const BATCHES_MAX: usize = 32;

/// The usual interval between two counts of the sleeping matches, each of which reads all of them. `COUNT_AFTER_CHANGE` is the shortest,
/// used after this node has changed their number.
const COUNT_EVERY: Duration = Duration::from_secs(60);
const COUNT_AFTER_CHANGE: Duration = Duration::from_secs(2);
const PAUSE_FOR_EACH: Duration = Duration::from_micros(500);

/// Wakes the matches that are due, until the node stops.
#[boxed]
pub async fn ring_alarms(matches: Arc<Matches>) {
    let store = matches.context.store();
    loop {
        let is_due =
            |change_poll: &rookery_store::Polled| (1..=change_poll.now_ms + EARLY_MS).contains(&change_poll.mark);
        store.until_watched(Watched::Alarm, POLL_EVERY, is_due).await;
        while may_resume(&matches) {
            // The store reports its own outages.
            let due = store.due_sleepers(EARLY_MS, LISTED_AT_ONCE).await.unwrap_or_default();
            let is_full = due.len() == LISTED_AT_ONCE as usize;
            let own = own_share(&matches, due);
            let woken = wake(&matches, &own).await;
            // Those that have failed wait for the next poll.
            if woken == 0 || woken < own.len() && !is_full {
                break;
            }
        }
    }
}

fn own_share(matches: &Matches, mut due: Vec<DueSleeper>) -> Vec<DueSleeper> {
    let (wakers, local) = (wakers(matches), &matches.context.local().name);
    due.retain(|DueSleeper { id, region, late_ms }| {
        let left_after_ms = LEFT_AFTER_MS
            * if region.as_deref() == matches.member.region() {
                1
            } else {
                3
            };
        *late_ms >= left_after_ms && wakers.len() > 1 || taker_of(*id, region, &wakers).is_none_or(|node| node == local)
    });
    // Nodes that are all behind must not meet at the same matches.
    due.sort_by_cached_key(|due| taker_of(due.id, &None, &wakers) != Some(local));
    due
}

/// Wakes the due matches and returns how many woke. They are spread over the remaining time, since a burst would delay running matches.
async fn wake(matches: &Arc<Matches>, due: &[DueSleeper]) -> usize {
    let is_behind = due.len() > SINGLY_MAX || due.iter().any(|due| due.late_ms > 0);
    let (batches, began) = (due.chunks(if is_behind { BATCH_LEN } else { 1 }), Instant::now());
    let gap = GAP_MAX.min(SPREAD_OVER / batches.len().max(1) as u32);
    let batches = Vec::from_iter((0..).zip(batches).map(|(number, batch)| async move {
        let left = Duration::from_millis((-batch[0].late_ms - WAKING_MS).max(0) as u64);
        sleep_until(began + left.min(gap * number)).await;
        let ids = Vec::from_iter(batch.iter().map(|due| due.id));
        matches.wake_these(&ids, Cause::Alarm).await
    }));
    let at_once = BATCHES_MAX.min(BATCHES + matches.context.store().distance().as_millis() as usize);
    let outcomes: Vec<_> = futures_util::stream::iter(batches)
        .buffer_unordered(at_once)
        .concat()
        .await;
    if let Some(refusal) = outcomes.iter().find_map(|woken| woken.as_ref().err()) {
        tracing::warn!(%refusal, "the timers of sleeping matches are late");
    }
    outcomes.iter().flatten().count()
}

/// Updates the gauges of sleeping matches and retries their pending upgrades, until the node stops.
#[boxed]
pub async fn count_sleepers(matches: Arc<Matches>) {
    loop {
        if let Ok(count) = matches.context.store().count_sleepers().await {
            let metrics = matches.context.metrics();
            metrics.matches_sleeping.set(count.all as i64);
            metrics.matches_unwakeable.set(count.troubled as i64);
            metrics.matches_overslept.set(count.late as i64);
            if count.pending_upgrades > 0 {
                super::pending_upgrade::make_up_for_upgrades(&matches).await;
                matches.waking.note_change();
            }
        }
        let counted = u32::try_from(matches.context.metrics().matches_sleeping.get()).unwrap_or(u32::MAX);
        let pause = (PAUSE_FOR_EACH * counted).clamp(COUNT_AFTER_CHANGE, COUNT_EVERY);
        sleep(pause).await;
        let _ = tokio::time::timeout(COUNT_EVERY - pause, matches.waking.changed()).await;
    }
}
