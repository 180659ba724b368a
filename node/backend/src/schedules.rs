//! Decides which due times of a schedule get a job.
//!
//! No IO: `schedules/task.rs` reads the declarations and writes the steps. Every node does so, and the store lets one of them win each
//! step. All times are the database's, so the nodes' clocks do not matter.

#![deny(clippy::disallowed_methods)]

// The driver sleeps.
#[allow(clippy::disallowed_methods)]
mod of_mods;
#[allow(clippy::disallowed_methods)]
mod task;
#[cfg(test)]
mod tests;

use rookery_rules::schedule::{Calendar, Missed};

pub use self::of_mods::follow_mods;
pub use self::task::{Declaration, declarations, start};

/// With `missed: "none"`, a due time is skipped when it is older than this.
const ON_TIME_MS: u64 = 60_000;

/// How far in the future a schedule's progress may lie. Beyond this it was written while the clock was wrong, and is reset to now. A
/// smaller lead is waited out.
const AHEAD_MAX_MS: u64 = 60_000;

/// The most jobs that one step of a schedule enqueues. A longer backlog takes several steps.
const JOBS_A_STEP_MAX: usize = 100;

#[derive(Debug, PartialEq, Eq)]
enum Due {
    /// Enqueue a job for each time in `due_ms`, and skip all other due times up to `until_ms`.
    Step {
        due_ms: Vec<u64>,
        until_ms: u64,
    },
    /// Move the schedule's progress back to `until_ms`. A due time that then comes twice gets the same job, which commits only once.
    Back {
        until_ms: u64,
    },
    Later {
        at_ms: u64,
    },
    Never,
}

/// Decides the next step of a schedule that has been processed up to `done_until_ms`.
fn due(calendar: &Calendar, missed: Missed, done_until_ms: u64, now_ms: u64) -> Due {
    if done_until_ms > now_ms + AHEAD_MAX_MS {
        return Due::Back { until_ms: now_ms };
    }
    let first_ms = match calendar.after(done_until_ms) {
        None => return Due::Never,
        Some(at_ms) if at_ms > now_ms => return Due::Later { at_ms },
        Some(at_ms) => at_ms,
    };
    if missed == Missed::All {
        let times = std::iter::successors(Some(first_ms), |at_ms| calendar.after(*at_ms));
        let due_ms: Vec<u64> = times
            .take_while(|at_ms| *at_ms <= now_ms)
            .take(JOBS_A_STEP_MAX)
            .collect();
        let until_ms = due_ms.last().copied().unwrap_or(first_ms);
        return Due::Step { due_ms, until_ms };
    }
    let until_ms = calendar
        .up_to(now_ms)
        .map_or(first_ms, |at_ms| at_ms.clamp(first_ms, now_ms));
    let is_wanted = missed == Missed::Latest || now_ms - until_ms <= ON_TIME_MS;
    let due_ms = is_wanted.then_some(until_ms).into_iter().collect();
    Due::Step { due_ms, until_ms }
}
