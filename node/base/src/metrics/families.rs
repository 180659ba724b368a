//! Registers metric families, and defines the buckets of their histograms.

use prometheus::core::{Collector, Desc, MetricVec, MetricVecBuilder};
use prometheus::{
    Counter, CounterVec, Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec,
    Opts, Registry,
};

use super::modules::{Prune, pruning};

/// Histogram buckets for calls of match logic: from one microsecond (an empty tick) to 100 ms (ten times the default budget).
pub(super) const CALL_SECONDS: &[f64] = &[
    1e-6, 2.5e-6, 5e-6, 1e-5, 2.5e-5, 5e-5, 1e-4, 2.5e-4, 5e-4, 1e-3, 2.5e-3, 5e-3, 1e-2, 2.5e-2, 0.1,
];
/// Histogram buckets for how late ticks are: from one millisecond, which is on time, to a second.
pub(super) const LATE_SECONDS: &[f64] = &[
    1e-3, 2e-3, 3e-3, 5e-3, 7.5e-3, 1e-2, 1.5e-2, 2.5e-2, 5e-2, 0.1, 0.25, 0.5, 1.0,
];
/// Histogram buckets for the pauses of `listen.gather`: one per millisecond up to its default, and then coarser up to its limit.
pub(super) const GATHER_SECONDS: &[f64] = &[1e-3, 2e-3, 3e-3, 4e-3, 1e-2, 2e-2, 5e-2];
/// Histogram buckets for round trips and statements: from 100 µs on loopback to the timeout of a statement.
pub(super) const TRIP_SECONDS: &[f64] = &[
    1e-4, 2.5e-4, 5e-4, 1e-3, 2.5e-3, 5e-3, 1e-2, 2.5e-2, 5e-2, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0,
];
/// Histogram buckets for what players wait for: pauses of a match, and matchmaking tickets.
pub(super) const WAIT_SECONDS: &[f64] = &[
    0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 15.0, 30.0, 60.0, 120.0, 300.0,
];

/// Registers families and keeps their descriptions.
pub(super) struct Families {
    pub(super) registry: Registry,
    /// The description and type of every family, needed for those without samples.
    pub(super) described: Vec<(Desc, &'static str)>,
    pub(super) of_modules: Vec<Prune>,
}

impl Families {
    /// A registry that contains `rookery_build_info`.
    pub(super) fn new() -> Self {
        let mut families = Self {
            registry: Registry::new(),
            described: Vec::new(),
            of_modules: Vec::new(),
        };
        let build_info = families.gauges(
            "rookery_build_info",
            "Always 1; the labels say which build this is.",
            &["version"],
        );
        build_info.with_label_values(&[env!("CARGO_PKG_VERSION")]).set(1);
        families
    }

    fn add<C: Collector + Clone + 'static>(&mut self, family: prometheus::Result<C>, kind: &'static str) -> C {
        let family = family.expect("names and labels are constants of this file");
        self.described
            .extend(family.desc().into_iter().map(|desc| (desc.clone(), kind)));
        self.registry
            .register(Box::new(family.clone()))
            .expect("each family is registered once");
        family
    }

    fn add_labelled<B: MetricVecBuilder + 'static>(
        &mut self,
        family: prometheus::Result<MetricVec<B>>,
        kind: &'static str,
    ) -> MetricVec<B> {
        let family = self.add(family, kind);
        self.of_modules.extend(pruning(&family));
        family
    }

    pub(super) fn counter(&mut self, name: &str, help: &str) -> IntCounter {
        self.add(IntCounter::new(name, help), "counter")
    }

    /// Registers a floating-point counter, for seconds.
    pub(super) fn seconds(&mut self, name: &str, help: &str) -> Counter {
        self.add(Counter::new(name, help), "counter")
    }

    pub(super) fn seconds_by(&mut self, name: &str, help: &str, labels: &[&str]) -> CounterVec {
        self.add_labelled(CounterVec::new(Opts::new(name, help), labels), "counter")
    }

    pub(super) fn counters(&mut self, name: &str, help: &str, labels: &[&str]) -> IntCounterVec {
        self.add_labelled(IntCounterVec::new(Opts::new(name, help), labels), "counter")
    }

    pub(super) fn counters_from(&mut self, name: &str, help: &str, label: &str, values: &[&str]) -> IntCounterVec {
        let family = self.counters(name, help, &[label]);
        values.iter().for_each(|value| drop(family.with_label_values(&[value])));
        family
    }

    /// A family with two labels, which has a counter for each pair of their values.
    pub(super) fn counters_of_pairs(&mut self, name: &str, help: &str, labels: [(&str, &[&str]); 2]) -> IntCounterVec {
        let [(first, firsts), (second, seconds)] = labels;
        let family = self.counters(name, help, &[first, second]);
        for one in firsts {
            seconds
                .iter()
                .for_each(|other| drop(family.with_label_values(&[one, other])));
        }
        family
    }

    pub(super) fn gauge(&mut self, name: &str, help: &str) -> IntGauge {
        self.add(IntGauge::new(name, help), "gauge")
    }

    pub(super) fn gauges(&mut self, name: &str, help: &str, labels: &[&str]) -> IntGaugeVec {
        self.add_labelled(IntGaugeVec::new(Opts::new(name, help), labels), "gauge")
    }

    pub(super) fn gauges_from(&mut self, name: &str, help: &str, label: &str, values: &[&str]) -> IntGaugeVec {
        let family = self.gauges(name, help, &[label]);
        values.iter().for_each(|value| drop(family.with_label_values(&[value])));
        family
    }

    pub(super) fn histogram(&mut self, name: &str, help: &str, buckets: &[f64]) -> Histogram {
        let options = HistogramOpts::new(name, help).buckets(buckets.to_vec());
        self.add(Histogram::with_opts(options), "histogram")
    }

    pub(super) fn histograms(&mut self, name: &str, help: &str, buckets: &[f64], label: &str) -> HistogramVec {
        let options = HistogramOpts::new(name, help).buckets(buckets.to_vec());
        self.add_labelled(HistogramVec::new(options, &[label]), "histogram")
    }

    pub(super) fn histograms_from(
        &mut self,
        name: &str,
        help: &str,
        buckets: &[f64],
        label: &str,
        values: &[&str],
    ) -> HistogramVec {
        let family = self.histograms(name, help, buckets, label);
        values.iter().for_each(|value| drop(family.with_label_values(&[value])));
        family
    }

    /// Registers a counter family with one label, and returns a counter for each value, so that hot paths need no look-up.
    pub(super) fn counter_of_each<const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        label: &str,
        values: &[&str; N],
    ) -> [IntCounter; N] {
        let family = self.counters(name, help, &[label]);
        values.map(|value| family.with_label_values(&[value]))
    }
}
