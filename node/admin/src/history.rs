//! Samples this node's metrics and writes them to the database, for the console's plots of the last hour. Longer periods need Prometheus.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_hosting::matches::Matches;
use rookery_platform::clock::process_cpu;
use rookery_platform::linux;
use rookery_store::SAMPLES_KEPT_MS;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The time between two samples of a node.
pub(crate) const SAMPLE_EVERY: Duration = Duration::from_secs(10);

/// How many samples may be queued while the database is unavailable. Beyond that the oldest is dropped.
const WAITING_MAX: usize = (SAMPLES_KEPT_MS / SAMPLE_EVERY.as_millis() as u64) as usize;

/// One sample of a node's metrics. Rates are averages since its previous sample.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Figures {
    pub sessions: u64,
    /// How many matches the node owns.
    pub matches: u64,
    /// Messages from and to clients.
    pub messages_per_s: f64,
    /// Calls of match logic and of functions that were aborted.
    pub failures_per_s: f64,
    pub late_ticks_per_s: f64,
    /// Processor time, where 1 is one busy core.
    pub cores: f64,
    /// Resident memory.
    pub memory_mib: u64,
}

/// The counters that rates are made of, and the gauges, at one moment.
struct Reading {
    at: Instant,
    sessions: f64,
    counters: [f64; 4],
}

impl Reading {
    fn take(context: &NodeContext) -> Self {
        let [sessions, messages, traps, failures, late_ticks] = context.metrics().totals([
            "rookery_sessions",
            "rookery_client_messages_total",
            "rookery_match_traps_total",
            "rookery_function_failures_total",
            "rookery_match_tick_late_total",
        ]);
        let cpu = process_cpu();
        Self {
            at: Instant::now(),
            sessions,
            counters: [messages, traps + failures, late_ticks, cpu.as_secs_f64()],
        }
    }

    fn since(&self, before: &Self, matches: u64) -> Figures {
        let seconds = (self.at - before.at).as_secs_f64();
        let rate = |index: usize| (self.counters[index] - before.counters[index]).max(0.0) / seconds;
        let [messages_per_s, failures_per_s, late_ticks_per_s, cores] =
            std::array::from_fn(|index| (rate(index) * 1000.0).round() / 1000.0);
        Figures {
            sessions: self.sessions as u64,
            matches,
            messages_per_s,
            failures_per_s,
            late_ticks_per_s,
            cores,
            memory_mib: resident_mib().unwrap_or(0),
        }
    }
}

/// Samples this node's metrics until it stops. Samples taken during a database outage are written afterwards.
#[boxed]
pub async fn keep(context: Arc<NodeContext>, matches: Arc<Matches>) {
    let mut before = Reading::take(&context);
    let mut waiting = VecDeque::new();
    loop {
        tokio::time::sleep(SAMPLE_EVERY).await;
        let reading = Reading::take(&context);
        if waiting.len() == WAITING_MAX {
            waiting.pop_front();
        }
        let figures = reading.since(&before, matches.executor().owned());
        waiting.push_back((reading.at, serde_json::json!(figures).to_string()));
        before = reading;
        let aged = |(at, figures): &(Instant, String)| (at.elapsed().as_millis() as u64, figures.clone());
        let samples: Vec<(u64, String)> = waiting.iter().map(aged).collect();
        // The store logs its outages itself.
        if context
            .store()
            .append_samples(context.local().name.as_str(), &samples)
            .await
            .is_ok()
        {
            waiting.clear();
        }
    }
}

fn resident_mib() -> Option<u64> {
    let pages: u64 = linux::read("/proc/self/statm").ok()?.split(' ').nth(1)?.parse().ok()?;
    Some((pages * linux::page_bytes() as u64) >> 20)
}
