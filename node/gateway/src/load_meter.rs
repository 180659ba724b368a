//! Measures the node's CPU load, from which `gather` sets the pause between socket polls.

use std::time::{Duration, Instant};

use rookery_platform::clock::process_cpu;

/// Returns a function that gives the load since its last call, in percent of all processors.
///
/// The load is the greater of two shares. The process's CPU time includes the threads of matches. The time for which the runtime's
/// threads are awake includes what interrupts and other processes take from them.
pub(super) fn load_meter() -> impl FnMut() -> u32 + Clone + Send + 'static {
    let runtime = tokio::runtime::Handle::current().metrics();
    let threads = runtime.num_workers();
    let read = move || {
        let cpu = process_cpu();
        let awake: Duration = (0..threads).map(|at| runtime.worker_total_busy_duration(at)).sum();
        (Instant::now(), cpu, awake)
    };
    let mut last = read();
    move || {
        let (now, cpu, awake) = read();
        let (then, cpu_then, awake_then) = std::mem::replace(&mut last, (now, cpu, awake));
        let used = cpu.saturating_sub(cpu_then).max(awake.saturating_sub(awake_then));
        (100.0 * used.div_duration_f64(now - then) / threads as f64) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_runtime_that_never_sleeps_is_full() {
        let mut load = load_meter();
        let began = Instant::now();
        while began.elapsed() < Duration::from_millis(200) {
            std::hint::spin_loop();
        }
        // The runtime reports its time when it looks for events.
        tokio::task::yield_now().await;
        let load = load();
        assert!(load >= 60, "{load}");
    }
}
