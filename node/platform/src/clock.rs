//! The clocks that `std` lacks.

use std::cell::Cell;
use std::time::{Duration, Instant};

use crate::{is_like_windows, system};

/// The granularity of thread CPU time on Windows. Each scheduler tick charges it to the running thread, at any timer resolution.
const COARSE_STEP: Duration = Duration::from_micros(15_625);

/// A monotonic time that continues while the process or the whole machine is suspended. On Linux and macOS an `Instant` does not advance
/// while the machine sleeps.
#[inline]
pub fn since_boot() -> Duration {
    system::since_boot()
}

/// The processor time that this process has used.
pub fn process_cpu() -> Duration {
    system::process_cpu()
}

/// The processor time that the calling thread has used. Between two readings it grows by no more than the time between them.
#[inline]
pub fn thread_cpu() -> Duration {
    let used = system::thread_cpu();
    if is_like_windows() { coarse(used) } else { used }
}

/// By how much the difference of two readings of [`thread_cpu`] may exceed the true one.
#[inline]
pub fn thread_cpu_error() -> Duration {
    if is_like_windows() { COARSE_STEP } else { Duration::ZERO }
}

fn coarse(mut used: Duration) -> Duration {
    thread_local! {
        static LAST: Cell<Option<Reading>> = const { Cell::new(None) };
    }
    if !cfg!(windows) {
        used = COARSE_STEP * (used.as_micros() / COARSE_STEP.as_micros()) as u32;
    }
    let at = Instant::now();
    let reading = LAST.get().map_or(Reading { at, used }, |last| last.towards(used, at));
    LAST.set(Some(reading));
    reading.used
}

#[derive(Debug, Clone, Copy)]
struct Reading {
    at: Instant,
    used: Duration,
}

impl Reading {
    /// Advances the reading towards `used`, but by no more than the elapsed time. This spreads one step of a coarse CPU clock over the time
    /// that follows, so that a call of a few microseconds is not charged all of it.
    fn towards(self, used: Duration, at: Instant) -> Self {
        let used = used.clamp(self.used, self.used + at.saturating_duration_since(self.at));
        Self { at, used }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_of_the_clock_is_spread_over_the_time_after_it() {
        let (began, ms) = (Instant::now(), Duration::from_millis);
        let mut reading = Reading {
            at: began,
            used: ms(100),
        };
        for (at, says, expected) in [
            (1, 116, 101),
            (3, 116, 103),
            (50, 116, 116),
            (90, 116, 116),
            (91, 0, 116),
        ] {
            reading = reading.towards(ms(says), began + ms(at));
            assert_eq!(reading.used, ms(expected), "at {at} ms");
        }
    }

    #[test]
    fn work_moves_every_clock_and_sleep_only_that_since_boot() {
        let (boot, process, thread) = (since_boot(), process_cpu(), thread_cpu());
        let long = 4 * COARSE_STEP;
        while thread_cpu() < thread + long {
            std::hint::spin_loop();
        }
        assert!(process_cpu() > process && since_boot() >= boot + long / 2);
        let (boot, thread) = (since_boot(), thread_cpu());
        std::thread::sleep(4 * long);
        assert!(since_boot() >= boot + 3 * long && thread_cpu() < thread + long);
    }
}
