//! The CPU time and resident memory of the server under test, read from /proc for the processes in `--server-pid`.
//! Measuring causes no work for the server.

use std::time::Duration;

use anyhow::Context;
use rookery_platform::{clock, linux};

/// The unit of the CPU times in /proc/PID/stat. For programs, Linux fixes it at a hundredth of a second on every
/// machine that we run on.
const TICK: Duration = Duration::from_millis(10);

/// The CPU time (user and system, all threads) of this process.
pub(crate) fn own_cpu() -> Duration {
    clock::process_cpu()
}

/// The CPU time of all these processes together.
pub(crate) fn cpu(pids: &[u32]) -> anyhow::Result<Duration> {
    pids.iter().map(|pid| cpu_of(*pid)).sum()
}

/// The resident memory of all these processes together.
pub(crate) fn rss_kib(pids: &[u32]) -> anyhow::Result<u64> {
    pids.iter()
        .map(|pid| {
            let status = linux::read(format!("/proc/{pid}/status"))
                .with_context(|| format!("process {pid} is not there: give the server's --server-pid"))?;
            let field = status
                .lines()
                .find_map(|line| line.strip_prefix("VmRSS:"))
                .context("no VmRSS in /proc")?;
            let number = field.trim().trim_end_matches("kB").trim();
            number.parse::<u64>().context("VmRSS is no number")
        })
        .sum()
}

fn cpu_of(pid: u32) -> anyhow::Result<Duration> {
    let stat = linux::read(format!("/proc/{pid}/stat"))
        .with_context(|| format!("process {pid} is not there: give the server's --server-pid"))?;
    let ticks = cpu_ticks(&stat).with_context(|| format!("/proc/{pid}/stat is not as documented"))?;
    Ok(TICK * ticks)
}

/// Returns utime + stime from the text of `/proc/PID/stat`. The second field is the program's name in brackets, which may contain spaces
/// and brackets. So fields are counted from the last bracket: state is the first, utime the twelfth.
fn cpu_ticks(stat: &str) -> Option<u32> {
    let (_, fields) = stat.rsplit_once(')')?;
    let mut times = fields.split_ascii_whitespace().skip(11);
    let user: u32 = times.next()?.parse().ok()?;
    let system: u32 = times.next()?.parse().ok()?;
    Some(user + system)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_is_read_past_a_name_with_brackets() {
        let stat = "42 (a (b) c) S 1 42 42 0 -1 4194304 1 2 3 4 150 25 7 8 20 0 1 0 100 0";
        assert_eq!(cpu_ticks(stat), Some(175));
        assert_eq!(cpu_ticks("42 (a)"), None);
    }

    #[test]
    fn our_own_memory_and_cpu_can_be_read() {
        let pid = std::process::id();
        assert!(rss_kib(&[pid]).unwrap() > 100);
        assert_eq!(
            rss_kib(&[pid, pid]).unwrap() / 2 / 1024,
            rss_kib(&[pid]).unwrap() / 1024
        );
        let before = own_cpu();
        while own_cpu() == before {
            std::hint::black_box(linux::read("/proc/self/stat").unwrap());
        }
        assert!(rss_kib(&[u32::MAX]).unwrap_err().to_string().contains("--server-pid"));
    }
}
