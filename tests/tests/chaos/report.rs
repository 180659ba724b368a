//! Chooses the size of a chaos run, and reports its measurements.

use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

/// The upper ends of a histogram's columns, in milliseconds. A last column has the rest. `scripts/chaos` has the headings.
const BUCKETS_MS: [u128; 6] = [250, 500, 1_000, 2_000, 4_000, 8_000];

/// Where `scripts/chaos` collects the rows of its tables.
fn folder() -> Option<PathBuf> {
    std::env::var_os("ROOKERY_CHAOS").map(PathBuf::from)
}

/// Returns `small` in CI, and `full` when run by `scripts/chaos`.
pub(super) fn size<T>(small: T, full: T) -> T {
    if folder().is_some() { full } else { small }
}

pub(super) async fn seconds(small: u64, full: u64) {
    tokio::time::sleep(Duration::from_secs(size(small, full))).await;
}

/// Adds a row to one of the report's tables.
pub(super) fn row(table: &str, cells: &[String]) {
    let line = format!("| {} |", cells.join(" | "));
    println!("{line}");
    if let Some(folder) = folder() {
        let file = std::fs::File::options()
            .create(true)
            .append(true)
            .open(folder.join(table));
        writeln!(file.unwrap(), "{line}").unwrap();
    }
}

/// Adds these durations to the report, and states whether their `percent` percentile is within `limit_ms`.
pub(super) fn times(what: &str, mut times: Vec<Duration>, percent: usize, limit_ms: u128) {
    assert!(!times.is_empty(), "nothing was measured: {what}");
    times.sort();
    let at = |percent: usize| times[(times.len() * percent).div_ceil(100) - 1].as_millis();
    let mut cells = vec![what.to_owned(), times.len().to_string()];
    cells.extend([50, 99, 100].map(|percent| format!("{} ms", at(percent))));
    cells.push(format!("p{percent} at most {limit_ms} ms"));
    cells.push(if at(percent) <= limit_ms { "yes" } else { "**no**" }.into());
    row("times", &cells);
}

#[derive(Debug, Default)]
pub(super) struct Histogram {
    counts: [u64; BUCKETS_MS.len() + 1],
    longest: Duration,
}

impl Histogram {
    pub(super) fn note(&mut self, time: Duration) {
        self.counts[BUCKETS_MS.partition_point(|end_ms| *end_ms <= time.as_millis())] += 1;
        self.longest = self.longest.max(time);
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.counts
            .iter_mut()
            .zip(other.counts)
            .for_each(|(sum, count)| *sum += count);
        self.longest = self.longest.max(other.longest);
    }

    pub(super) fn report(&self, table: &str, run: &str) {
        let mut cells = vec![run.to_owned()];
        cells.extend(self.counts.map(|count| count.to_string()));
        cells.push(format!("{} ms", self.longest.as_millis()));
        row(table, &cells);
    }
}
