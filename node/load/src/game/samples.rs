//! Parses and aggregates the samples and histograms of a node's `/metrics`. It does no IO.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use serde::Deserialize;

/// The samples of a node's `/metrics`, keyed by the metric's name without `rookery_` and by the text of its labels.
#[derive(Debug, Clone, Default)]
pub(super) struct Samples(BTreeMap<(String, String), f64>);

/// A cumulative histogram of durations in seconds. Each bucket has its upper bound, and the count of all values up to that bound.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
pub(super) struct Histogram {
    buckets: Vec<(f64, f64)>,
    pub(super) count: f64,
}

impl Samples {
    pub(super) fn parse(text: &str) -> Self {
        let sample = |line: &str| {
            let (series, value) = line.strip_prefix("rookery_")?.rsplit_once(' ')?;
            let (name, labels) = series.split_once('{').unwrap_or((series, ""));
            Some(((name.to_owned(), labels.to_owned()), value.parse().ok()?))
        };
        Self(text.lines().filter_map(sample).collect())
    }

    /// Returns the increase of each sample since `before`.
    pub(super) fn since(&self, before: &Self) -> Self {
        let grown = |(key, value): (&(String, String), &f64)| {
            let grown = value - before.0.get(key).unwrap_or(&0.0);
            (key.clone(), grown.max(0.0))
        };
        Self(self.0.iter().map(grown).collect())
    }

    pub(super) fn add(&mut self, other: &Self) {
        for (key, value) in &other.0 {
            *self.0.entry(key.clone()).or_default() += value;
        }
    }

    /// Drops the samples that have this label, such as `operation="batch"`.
    pub(super) fn without(mut self, label: &str) -> Self {
        self.0.retain(|(_, labels), _| !labels.contains(label));
        self
    }

    /// The sum of a metric over all its labels.
    pub(super) fn sum(&self, name: &str) -> f64 {
        self.of(name).fold(0.0, |sum, (_, value)| sum + value)
    }

    /// Sums a metric for each value of one label.
    pub(super) fn by(&self, name: &str, label: &str) -> BTreeMap<String, f64> {
        let (mut sums, start) = (BTreeMap::<String, f64>::new(), format!("{label}=\""));
        for (labels, value) in self.of(name) {
            if let Some(text) = labels.split(',').find_map(|pair| pair.strip_prefix(&start)) {
                *sums.entry(text.trim_end_matches(['"', '}']).into()).or_default() += value;
            }
        }
        sums
    }

    /// Merges the series of a histogram metric, over all its labels.
    pub(super) fn histogram(&self, name: &str) -> Histogram {
        let buckets = self.by(&format!("{name}_bucket"), "le").into_iter();
        let mut buckets: Vec<(f64, f64)> = buckets
            .filter_map(|(le, count)| Some((le.parse().ok()?, count)))
            .collect();
        buckets.retain(|(bound, _)| bound.is_finite());
        buckets.sort_by(|one, other| one.0.total_cmp(&other.0));
        Histogram {
            buckets,
            count: self.sum(&format!("{name}_count")),
        }
    }

    fn of(&self, name: &str) -> impl Iterator<Item = (&str, f64)> + use<'_> {
        let name = name.to_owned();
        let from = self.0.range((name.clone(), String::new())..);
        from.take_while(move |((own, _), _)| *own == name)
            .map(|((_, labels), value)| (labels.as_str(), *value))
    }
}

impl Histogram {
    /// Adds the increase of another histogram from `before` to `after`. It must have the same buckets as this one.
    pub(super) fn add_gain(&mut self, before: &Self, after: &Self) {
        self.buckets.resize(after.buckets.len(), (0.0, 0.0));
        for (sum, (before, after)) in self.buckets.iter_mut().zip(before.buckets.iter().zip(&after.buckets)) {
            *sum = (after.0, sum.1 + after.1 - before.1);
        }
        self.count += after.count - before.count;
    }

    /// The 99th percentile in milliseconds, interpolated as Prometheus does. Beyond the last bucket it is that one's bound.
    pub(super) fn p99_ms(&self) -> Option<f64> {
        let (rank, mut below) = (0.99 * self.count, (0.0, 0.0));
        if self.count <= 0.0 {
            return None;
        }
        for &(bound, count) in &self.buckets {
            if count >= rank {
                return Some(1e3 * (below.0 + (bound - below.0) * (rank - below.1) / (count - below.1)));
            }
            below = (bound, count);
        }
        Some(1e3 * below.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn late(module: &str, [first, second, all]: [u32; 3]) -> String {
        let bucket = |le, count| format!("rookery_late_bucket{{module=\"{module}\",le=\"{le}\"}} {count}\n");
        let count = format!("rookery_late_count{{module=\"{module}\"}} {all}\n");
        bucket("0.01", first) + &bucket("0.1", second) + &bucket("+Inf", all) + &count
    }

    #[test]
    fn a_percentile_is_of_what_came_between_two_scrapes_in_all_modules() {
        let before = Samples::parse(&late("old", [0, 0, 500]));
        let p99 = |old, new| {
            let after = Samples::parse(&format!(
                "# HELP rookery_late a b\n{}{}",
                late("old", old),
                late("new", new)
            ));
            after.since(&before).histogram("late").p99_ms().map(f64::round)
        };
        assert_eq!(p99([0, 0, 500], [0, 0, 0]), None);
        assert_eq!(p99([50, 50, 550], [50, 50, 50]), Some(10.0));
        assert_eq!(p99([50, 50, 550], [48, 50, 50]), Some(55.0));
        assert_eq!(p99([0, 0, 500], [0, 100, 100]), Some(99.0));
        assert_eq!(p99([50, 50, 600], [50, 50, 50]), Some(100.0));
    }
}
