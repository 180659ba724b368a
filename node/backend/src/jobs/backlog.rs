//! Keeps jobs from multiplying without end. Only jobs enqueued by other jobs are limited: all others have an outside cause with its own
//! limits.
//!
//! A job may always enqueue one function job, which replaces it. For more, the queues (lanes) that it adds to must have room; otherwise the
//! attempt commits nothing and is retried later. A queue is counted at most once a second, so what other nodes add meanwhile can exceed the
//! limit.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use rookery_cluster::context::NodeContext;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::{Commit, JobTarget, Op};

use crate::CallError;

const COUNT_FOR_MS: u64 = 1_000;
const FORGET_AFTER_MS: u64 = 60_000;

/// Caches the length of each recently counted job queue, plus the jobs that this node has admitted since.
#[derive(Debug, Default)]
pub(crate) struct Backlog(Mutex<BTreeMap<String, Count>>);

#[derive(Debug)]
struct Count {
    jobs: u64,
    until_ms: u64,
}

/// How many jobs a job's commit adds to each queue, counting only those that the backlog limit applies to.
fn growth(commit: &Commit) -> BTreeMap<String, u64> {
    let targets = commit.ops.iter().filter_map(|op| match op {
        Op::Enqueue(job) => Some(&job.target),
        Op::Value(_) | Op::Add(_) | Op::Submit(_) | Op::Relate(_) | Op::Notify(_) => None,
    });
    let (functions, others): (Vec<_>, Vec<_>) =
        targets.partition(|target| matches!(target, JobTarget::Function { .. }));
    let limited = match functions.len() {
        // Webhooks and signals make no further jobs.
        0 => Vec::new(),
        1 => others,
        _ => [functions, others].concat(),
    };
    let mut lanes = BTreeMap::new();
    for target in limited {
        *lanes.entry(target.lane(&commit.module)).or_default() += 1;
    }
    lanes
}

impl Backlog {
    /// Checks that the queues have room for the new jobs that a job's commit enqueues.
    pub(crate) async fn admit(&self, context: &NodeContext, commit: &Commit) -> Result<(), CallError> {
        let (growth, counts) = (growth(commit), &self.0);
        let (waiting_max, now_ms) = (context.config().jobs.waiting_max, context.now_ms());
        for lane in growth.keys() {
            if counts.lock().get(lane).is_none_or(|count| count.until_ms <= now_ms) {
                let jobs = context.store().count_lane(lane, waiting_max).await?;
                let (mut counts, until_ms) = (counts.lock(), context.now_ms() + COUNT_FOR_MS);
                // The lanes of another admission that is under way stay.
                counts.retain(|_, count| count.until_ms + FORGET_AFTER_MS > now_ms);
                if counts.get(lane).is_none_or(|count| count.until_ms <= now_ms) {
                    counts.insert(lane.clone(), Count { jobs, until_ms });
                }
            }
        }
        let mut counts = counts.lock();
        let waiting: u64 = growth.keys().filter_map(|lane| Some(counts.get(lane)?.jobs)).sum();
        if waiting >= waiting_max.into() && !growth.is_empty() {
            context.metrics().jobs_held.inc();
            let message = format!("it makes several jobs, and {waiting_max} of them wait already (jobs.waiting_max)");
            return Err(CallError::Unavailable(Refusal::new(ErrorCode::Unavailable, message)));
        }
        for (lane, added) in growth {
            counts.entry(lane).and_modify(|count| count.jobs += added);
        }
        Ok(())
    }
}
