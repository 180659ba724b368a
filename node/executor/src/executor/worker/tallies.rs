//! Batches one thread's match metrics by module, and publishes them once per loop iteration. The metrics are shared by all threads, and a
//! histogram update takes five atomic operations. With batching, an iteration with forty ticks of one module pays for them once.

use std::collections::HashMap;
use std::time::Duration;

use prometheus::IntGauge;
use prometheus::local::LocalHistogram;
use rookery_base::metrics::ModuleMetrics;
use rookery_protocol::Digest;

use crate::executor::waiting::QuietKinds;
use crate::room::Counts;

/// For how many versions of a module a thread remembers which kinds of input may wait for the tick.
const VERSIONS_MAX: usize = 8;

/// Once a thread has counters for this many modules, a new module reuses the entry of one that has no match here. This bounds memory, since
/// modders can create unlimited module names.
const KEPT: usize = 64;

/// The index of a module's counters in [`Tallies`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TallyIndex(usize);

/// One thread's unpublished metric counters, for each module with a match on this thread, and for some that had one earlier.
#[derive(Default)]
pub(super) struct Tallies {
    by_module: HashMap<String, TallyIndex>,
    tallies: Vec<Tally>,
    /// The indexes of the tallies that have unpublished counts.
    touched: Vec<usize>,
}

struct Tally {
    metrics: ModuleMetrics,
    event_seconds: LocalHistogram,
    tick_late_seconds: LocalHistogram,
    /// The number of the module's matches on this thread.
    matches: usize,
    /// The number of events since the counts were last published to the metrics.
    events: u64,
    kinds: Vec<(Digest, QuietKinds)>,
}

impl Tallies {
    /// Counts a match that comes to this thread. The index is valid until the match has [`left`](Self::left).
    pub(super) fn of(&mut self, module: &str, metrics: ModuleMetrics) -> TallyIndex {
        if let Some(index) = self.by_module.get(module) {
            // The module may have been removed and published again, with new series.
            let tally = &mut self.tallies[index.0];
            (tally.event_seconds, tally.tick_late_seconds) =
                (metrics.event_seconds.local(), metrics.tick_late_seconds.local());
            tally.metrics = metrics;
            tally.matches += 1;
            return *index;
        }
        let tally = Tally {
            event_seconds: metrics.event_seconds.local(),
            tick_late_seconds: metrics.tick_late_seconds.local(),
            metrics,
            matches: 1,
            events: 0,
            kinds: Vec::new(),
        };
        let is_unused = |tally: &Tally| tally.matches == 0 && tally.events == 0;
        let unused = (self.tallies.len() >= KEPT).then(|| self.tallies.iter().position(is_unused));
        let index = TallyIndex(unused.flatten().unwrap_or(self.tallies.len()));
        match self.tallies.get_mut(index.0) {
            Some(unused) => {
                *unused = tally;
                self.by_module.retain(|_, other| *other != index);
            }
            None => self.tallies.push(tally),
        }
        self.by_module.insert(module.to_owned(), index);
        index
    }

    /// Counts a match that has ended, or has gone to another thread.
    pub(super) fn left(&mut self, index: TallyIndex) {
        self.tallies[index.0].matches -= 1;
    }

    pub(super) fn metrics(&self, index: TallyIndex) -> &ModuleMetrics {
        &self.tallies[index.0].metrics
    }

    pub(super) fn kinds(&mut self, index: TallyIndex, version: Digest) -> &mut QuietKinds {
        let all = &mut self.tallies[index.0].kinds;
        let at = all.iter().position(|(known, _)| *known == version).unwrap_or_else(|| {
            all.truncate(VERSIONS_MAX - 1);
            all.insert(0, (version, QuietKinds::default()));
            0
        });
        &mut all[at].1
    }

    /// The gauge of the module's matches.
    pub(super) fn owned(&self, index: TallyIndex) -> &IntGauge {
        &self.tallies[index.0].metrics.owned
    }

    /// Records the metrics of a room's step that processed events. `took` is the average time per event.
    pub(super) fn count(&mut self, index: TallyIndex, counts: &Counts, took: Duration) {
        let tally = &mut self.tallies[index.0];
        if tally.events == 0 {
            self.touched.push(index.0);
        }
        tally.events += counts.events;
        let seconds = took.as_secs_f64();
        (0..counts.events).for_each(|_| tally.event_seconds.observe(seconds));
        if let Some(late_ms) = counts.tick_late_ms {
            // The delay is in whole milliseconds. With one more, no tick looks earlier than it was.
            tally.tick_late_seconds.observe((late_ms + 1) as f64 / 1_000.0);
        }
        if counts.paced > 0 {
            tally.metrics.paced_inputs.inc_by(counts.paced);
            (tally.metrics.paced_wait_seconds).inc_by(counts.paced_wait_ms as f64 / 1_000.0);
            tally.metrics.paced_missed.inc_by(counts.paced_missed);
        }
        // The rest is rare.
        (0..counts.undone).for_each(|_| tally.metrics.undo_seconds.observe(seconds));
        if counts.ticks_late > 0 {
            tally.metrics.ticks_late.inc_by(counts.ticks_late);
            tally.metrics.ticks_skipped.inc_by(counts.ticks_skipped);
        }
        if counts.undone > 0 {
            tally.metrics.players_slowed.inc_by(counts.players_slowed);
            tally.metrics.players_removed.inc_by(counts.players_removed);
        }
        if counts.mail_refused > 0 {
            tally.metrics.mail_refused.inc_by(counts.mail_refused);
        }
        if counts.log_dropped > 0 {
            tally.metrics.log_dropped.inc_by(counts.log_dropped);
        }
    }

    /// Records in the module's metrics that a match is throttled for the duration `throttle`.
    pub(super) fn rested(&self, index: TallyIndex, throttle: Duration) {
        let rest_seconds = &self.tallies[index.0].metrics.rest_seconds;
        rest_seconds.observe(throttle.as_secs_f64());
    }

    /// Adds what was counted to the metrics.
    pub(super) fn publish(&mut self) {
        for index in self.touched.drain(..) {
            let tally = &mut self.tallies[index];
            tally.event_seconds.flush();
            tally.tick_late_seconds.flush();
            tally.metrics.events.inc_by(std::mem::take(&mut tally.events));
        }
    }
}

#[cfg(test)]
mod tests {
    use rookery_base::metrics::Metrics;

    use super::*;

    #[test]
    fn modules_that_come_and_go_take_bounded_room_and_lose_no_count() {
        let (metrics, mut tallies) = (Metrics::new(), Tallies::default());
        let one_event = Counts {
            events: 1,
            ..Counts::default()
        };
        let staying = tallies.of("duel", metrics.module("duel"));
        let second = tallies.of("duel", metrics.module("duel"));
        tallies.left(second);
        for number in 0..1_000 {
            let name = format!("ana.mod-{number}");
            let passing = tallies.of(&name, metrics.module(&name));
            assert_ne!(passing, staying);
            tallies.count(passing, &one_event, Duration::ZERO);
            tallies.left(passing);
            if number % 10 == 9 {
                tallies.publish();
            }
        }
        assert_eq!((tallies.tallies.len(), tallies.by_module.len()), (KEPT, KEPT));
        assert_eq!(metrics.module("ana.mod-0").events.get(), 1_000);
        assert_eq!(tallies.of("duel", metrics.module("duel")), staying);
    }
}
