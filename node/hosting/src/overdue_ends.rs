//! Reports matches that are over but whose end is not yet written to the database, whatever the reason. Their prizes are not paid yet.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_base::beat;
use rookery_boxed::boxed;

use crate::matches::Matches;

const LOOK_EVERY: Duration = Duration::from_secs(1);

/// How long a match's end may stay unwritten before it is reported. Writing it takes about a second on the node farthest from the database,
/// so this leaves time for one attempt to fail.
const OVERDUE_AFTER: Duration = Duration::from_secs(5);

const WARN_EVERY: Duration = Duration::from_secs(30);

/// Updates the metric of overdue match ends, which `rookery status` also shows, and logs warnings about them. Runs until the node stops.
#[boxed]
pub async fn report(matches: Arc<Matches>) {
    let (mut since, mut warned_at) = (BTreeMap::new(), None::<Instant>);
    loop {
        beat::within(LOOK_EVERY).await;
        let (ending, now) = (matches.executor.ending().into_keys(), Instant::now());
        since = ending.map(|id| (id, since.get(&id).copied().unwrap_or(now))).collect();
        let overdue = since.iter().filter(|(_, at)| now - **at >= OVERDUE_AFTER);
        let count = overdue.clone().count();
        match overdue.min_by_key(|(_, at)| **at) {
            Some((oldest, at)) if warned_at.is_none_or(|warned_at| now - warned_at >= WARN_EVERY) => {
                warned_at = Some(now);
                let (waited_s, why) = ((now - *at).as_secs(), matches.member.impairment());
                tracing::warn!(matches = count, %oldest, waited_s, why, "matches are over, but their ends are not written yet");
            }
            None if warned_at.take().is_some() => tracing::info!("no end of a match waits any more"),
            Some(_) | None => {}
        }
        matches.context.metrics().ends_overdue.set(count as i64);
    }
}
