//! Coalesces a process's periodic work onto shared timer instants (beats), so that all of it needs only one wake-up. Waking an idle core
//! costs more than most of that work does.
//!
//! Each process has its own phase, so that the nodes of a cluster do not all reach their database at once.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// The interval of the shared timer on which periodic work is coalesced. It is a little less than a second, so work that must happen every
/// second can run on each beat.
pub const BEAT: Duration = Duration::from_millis(900);

/// Returns the latest instant of the shared timer that is at most `within` after `now`. It is later than `now`, unless `within` is zero.
///
/// If `within` is shorter than [`BEAT`], the shared instants divide that interval into equal parts.
pub fn last_within(now: Instant, within: Duration) -> Instant {
    static FIRST: LazyLock<Instant> = LazyLock::new(Instant::now);
    now + wait(now.saturating_duration_since(*FIRST), within)
}

fn wait(since_first: Duration, within: Duration) -> Duration {
    if within.is_zero() {
        return within;
    }
    let step_ns = BEAT.as_nanos() / BEAT.as_nanos().div_ceil(within.as_nanos());
    within - Duration::from_nanos(((since_first + within).as_nanos() % step_ns) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    #[test]
    fn a_wait_ends_on_the_last_shared_instant_within_its_time() {
        for (now_ms, within_ms, end_ms) in [
            (0, 900, 900),
            (1, 900, 900),
            (899, 900, 900),
            (901, 1_000, 1_800),
            (901, 5_000, 5_400),
            (901, 500, 1_350),
            (901, 250, 1_125),
            (1_790, 50, 1_800),
            (7, 0, 7),
        ] {
            assert_eq!(ms(now_ms) + wait(ms(now_ms), ms(within_ms)), ms(end_ms));
        }
    }

    #[test]
    fn a_wait_is_never_longer_than_its_time_and_never_empty() {
        for (now_ms, within_ms) in (0..2_000).flat_map(|now| (1..2_000).step_by(7).map(move |within| (now, within))) {
            let wait = wait(ms(now_ms), ms(within_ms));
            assert!(!wait.is_zero() && wait <= ms(within_ms), "{now_ms}, {within_ms}");
        }
    }
}
