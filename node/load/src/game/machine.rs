//! Reads from `/proc` how busy the generator's machine is, and the processor time of a PostgreSQL on it.

use std::fs;

use anyhow::Context;
use rookery_platform::linux;

/// The unit of the times in `/proc`.
const TICK_S: f64 = 0.01;

/// The CPU and memory usage of the generator's machine at one moment. What the kernel does not report counts as unused.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Machine {
    /// The clock ticks in which any program ran on the processors that this process may use. `all_ticks` also includes their idle ticks.
    pub(super) busy_ticks: f64,
    pub(super) all_ticks: f64,
    /// The share of the memory that is in use.
    pub(super) memory_used: f64,
}

impl Machine {
    pub(super) fn read() -> Self {
        let stat = linux::read("/proc/stat").unwrap_or_default();
        let (busy_ticks, all_ticks) = ticks(&stat, linux::allowed_processors());
        let meminfo = linux::read("/proc/meminfo").unwrap_or_default();
        let kib = |name: &str| {
            let line = meminfo.lines().find_map(|line| line.strip_prefix(name))?;
            line.trim().strip_suffix(" kB")?.parse::<f64>().ok()
        };
        let memory = kib("MemAvailable:").zip(kib("MemTotal:"));
        Self {
            busy_ticks,
            all_ticks,
            memory_used: memory.map_or(0.0, |(available, total)| 1.0 - available / total),
        }
    }
}

/// Sums the busy and the total ticks of the allowed processors in the text of `/proc/stat`. A line has user, nice, system, idle, iowait,
/// irq, softirq and steal; later fields are already included in these.
fn ticks(stat: &str, is_allowed: impl Fn(usize) -> bool) -> (f64, f64) {
    let of_processor = |line: &str| {
        let (number, fields) = line.strip_prefix("cpu")?.split_once(' ')?;
        number.parse().ok().filter(|number| is_allowed(*number))?;
        let ticks: Vec<f64> = fields.split(' ').take(8).filter_map(|text| text.parse().ok()).collect();
        let all: f64 = ticks.iter().sum();
        Some((all - ticks.get(3)? - ticks.get(4)?, all))
    };
    let processors = stat.lines().filter_map(of_processor);
    processors.fold((0.0, 0.0), |sum, (busy, all)| (sum.0 + busy, sum.1 + all))
}

/// The processor time of a process and of its children, living and ended, in seconds. PostgreSQL has a child for each connection.
pub(super) fn family_cpu_s(pid: u32) -> anyhow::Result<f64> {
    let own = linux::read(format!("/proc/{pid}/stat"));
    let own = own.with_context(|| format!("process {pid} is not there (--database-pid)"))?;
    let stats = fs::read_dir("/proc")?.filter_map(|entry| linux::read(entry.ok()?.path().join("stat")).ok());
    let children = stats.filter_map(|stat| parent_and_ticks(&stat).filter(|(parent, _)| *parent == pid));
    let family = children.chain(parent_and_ticks(&own));
    Ok(TICK_S * family.map(|(_, ticks)| ticks).sum::<f64>())
}

/// Parses the parent's process id and the CPU ticks from the text of `/proc/PID/stat`. The program's name may contain spaces and brackets,
/// so fields are counted from the last bracket.
fn parent_and_ticks(stat: &str) -> Option<(u32, f64)> {
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_ascii_whitespace().collect();
    let times = fields.get(11..15)?.iter().filter_map(|text| text.parse::<f64>().ok());
    Some((fields[1].parse().ok()?, times.sum()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_processors_that_the_generator_may_use_count() {
        let stat = "cpu  9 9 9 9 9 9 9 9 0 0\ncpu0 90 0 10 0 0 0 0 0 0 0\ncpu1 10 5 5 70 5 1 2 2 7 0\nintr 1 2\n";
        assert_eq!(ticks(stat, |_| true), (125.0, 200.0));
        assert_eq!(ticks(stat, |cpu| cpu == 1), (25.0, 100.0));
    }

    #[test]
    fn the_time_of_ended_children_counts() {
        let stat = "42 (a (b) c) S 7 42 42 0 -1 4194304 1 2 3 4 150 25 7 8 20 0 1 0 100 0";
        assert_eq!(parent_and_ticks(stat), Some((7, 190.0)));
        assert!(
            family_cpu_s(u32::MAX)
                .unwrap_err()
                .to_string()
                .contains("--database-pid")
        );
    }
}
