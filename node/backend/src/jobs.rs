//! The rules by which a node runs jobs: which to claim, when to renew their leases, when to try again and when to give up.
//!
//! No IO: `jobs/task.rs` talks to the store, and `jobs/attempt.rs` does the work. Jobs are grouped into lanes (queues), such as one per
//! endpoint or function. Each lane has its own concurrency limit, and a job is claimed only when it can begin at once, so a slow lane holds
//! up no other. An outcome is kept until the store has confirmed it.

#![deny(clippy::disallowed_methods)]

mod attempt;
mod backlog;
// The driver reads the clock and draws random numbers.
#[allow(clippy::disallowed_methods)]
mod task;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use rookery_base::metrics::JobOutcome;
use rookery_rules::jobs::{DOUBTED_ATTEMPTS, MODDER_LANES, retry_wait_ms};
use rookery_store::{JobLane, JobReport, JobRow, JobTurn, JobVerdict};

pub(crate) use self::backlog::Backlog;
pub use self::task::{end_listeners, start};

/// How often an idle node polls for jobs that other nodes have left. Jobs from its own commits wake it immediately.
const POLL_MS: u64 = 5_000;

/// How many jobs of one function, or signals of one module, a node runs at a time.
const AT_ONCE: u32 = 8;

/// How many jobs of one modder a node runs concurrently.
const OF_MODDER_AT_ONCE: u32 = 2;
const OF_MODS_AT_ONCE: u32 = 16;

/// The most job queues (lanes) that one round trip to the database claims from. Each takes a statement.
const LANES_A_TURN_MAX: usize = 16;

#[derive(Debug, Clone)]
struct Rules {
    lease_ms: u64,
    retry_after_ms: u64,
    retry_for_ms: u64,
    /// The concurrency limit of each job queue (lane) that does not use [`AT_ONCE`].
    at_once: BTreeMap<String, u32>,
}

/// The result of one attempt to run a job. The strings say why it failed.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Outcome {
    Done,
    /// The attempt failed, and a later one may succeed.
    Again(String),
    /// The attempt failed, and should be retried after at least this many milliseconds.
    NotBefore(String, u64),
    /// The job was not started, because its modder is over a quota. A job is never given up for this reason.
    Postponed(String),
    /// The failure is probably permanent, but an attempt on another node or in a few seconds may succeed. The job gets only a few retries.
    Doubted(String),
    /// No attempt will succeed until an operator has acted.
    Refused(String),
}

/// A job that this node has claimed.
#[derive(Debug)]
struct Held {
    lane: String,
    claim: u64,
    attempts: u32,
    renew_at_ms: u64,
    verdict: JobVerdict,
}

#[derive(Debug, PartialEq, Eq)]
enum Next {
    Turn(JobTurn),
    /// There is nothing to do for this long, unless an attempt ends or a job is enqueued.
    Wait {
        ms: u64,
    },
}

/// The state machine that decides which jobs this node claims, renews and reports.
#[derive(Debug)]
struct Runner {
    rules: Rules,
    held: BTreeMap<String, Held>,
}

fn is_of_modder(lane: &str) -> bool {
    lane.starts_with(MODDER_LANES)
}

impl Rules {
    /// The wait after so many attempts have failed, before jitter. None if the job has failed for good.
    fn wait_ms(&self, attempts: u32) -> Option<u64> {
        retry_wait_ms(attempts, self.retry_after_ms, self.retry_for_ms)
    }

    /// When to renew a job's lease requested at `asked_ms`: after a third of its length, so that two renewals may fail before it ends.
    fn renew_at_ms(&self, asked_ms: u64) -> u64 {
        asked_ms + self.lease_ms / 3
    }
}

impl Runner {
    fn new(rules: Rules) -> Self {
        let held = BTreeMap::new();
        Self { rules, held }
    }

    /// Decides the next request to the database: which jobs to report, renew and claim. `lanes` are the job queues to claim from, and
    /// `claim` is a random number.
    fn next(&self, now_ms: u64, lanes: &[JobLane], claim: u64) -> Next {
        let mut running: BTreeMap<&str, u32> = BTreeMap::new();
        for held in self.held.values().filter(|held| held.verdict == JobVerdict::Running) {
            *running.entry(&held.lane).or_default() += 1;
        }
        let of_mods: u32 = running
            .iter()
            .filter(|(lane, _)| is_of_modder(lane))
            .map(|(_, count)| count)
            .sum();
        let mut modders_left = OF_MODS_AT_ONCE.saturating_sub(of_mods) / OF_MODDER_AT_ONCE;
        let room = |lane: &JobLane| {
            let usual = match is_of_modder(&lane.name) {
                true => OF_MODDER_AT_ONCE * u32::from(of_mods + OF_MODDER_AT_ONCE <= OF_MODS_AT_ONCE),
                false => AT_ONCE,
            };
            let at_once = self.rules.at_once.get(&lane.name).copied().unwrap_or(usual);
            at_once.saturating_sub(running.get(lane.name.as_str()).copied().unwrap_or_default())
        };
        let mut open: Vec<&JobLane> = lanes.iter().filter(|lane| room(lane) > 0).collect();
        // The game's come first, and then those with the fewest running jobs, so that lanes with a backlog cannot fill every turn.
        open.sort_by_key(|lane| {
            (
                is_of_modder(&lane.name),
                running.get(lane.name.as_str()),
                lane.due_in_ms,
            )
        });
        let due = open.iter().filter(|lane| lane.due_in_ms <= 0).take(LANES_A_TURN_MAX);
        let due = due.take_while(|lane| {
            !is_of_modder(&lane.name)
                || modders_left
                    .checked_sub(1)
                    .inspect(|left| modders_left = *left)
                    .is_some()
        });
        let wanted: Vec<_> = due.map(|lane| (lane.name.clone(), room(lane))).collect();

        let has_news = |(_, held): &(&String, &Held)| held.verdict != JobVerdict::Running || held.renew_at_ms <= now_ms;
        let reports = self.held.iter().filter(has_news).map(|(id, held)| JobReport {
            id: id.clone(),
            claim: held.claim,
            verdict: held.verdict.clone(),
        });
        let reports: Vec<_> = reports.collect();
        if wanted.is_empty() && reports.is_empty() {
            let due_in_ms = open.iter().map(|lane| lane.due_in_ms.unsigned_abs());
            let renew_in_ms = self.held.values().map(|held| held.renew_at_ms - now_ms);
            let ms = due_in_ms.chain(renew_in_ms).fold(POLL_MS, u64::min);
            return Next::Wait { ms };
        }
        Next::Turn(JobTurn {
            reports,
            wanted,
            claim,
            lease_ms: self.rules.lease_ms,
        })
    }

    /// Handles the database's answer to the request `turn`, which was sent at `asked_ms`. Returns the newly claimed jobs to start.
    fn turned(&mut self, asked_ms: u64, turn: &JobTurn, mut claimed: Vec<JobRow>) -> Vec<JobRow> {
        let renew_at_ms = self.rules.renew_at_ms(asked_ms);
        for report in &turn.reports {
            if report.verdict != JobVerdict::Running {
                self.held.remove(&report.id);
            } else if let Some(held) = self.held.get_mut(&report.id) {
                held.renew_at_ms = renew_at_ms;
            }
        }
        // After an outage a node may claim a job that it is still running. That attempt goes on under the new claim.
        claimed.retain(|job| {
            let earlier = self.held.remove(&job.id);
            let is_new = earlier.is_none();
            let held = Held {
                lane: job.target.lane(&job.module),
                claim: turn.claim,
                attempts: job.attempts,
                renew_at_ms,
                verdict: earlier.map_or(JobVerdict::Running, |earlier| earlier.verdict),
            };
            self.held.insert(job.id.clone(), held);
            is_new
        });
        claimed
    }

    /// Takes the outcome of an attempt, and returns what becomes of the job. `chance` is a random number from 0 to 1.
    fn ended(&mut self, id: &str, outcome: Outcome, chance: f64) -> JobOutcome {
        let held = self
            .held
            .get_mut(id)
            .expect("a job is held until its outcome is written");
        let (error, wait_ms) = match outcome {
            Outcome::Done => {
                held.verdict = JobVerdict::Done;
                return JobOutcome::Done;
            }
            Outcome::Again(error) => (error, self.rules.wait_ms(held.attempts)),
            Outcome::NotBefore(error, asked_ms) => {
                // The jitter below takes off a quarter at most.
                let wait_ms = self.rules.wait_ms(held.attempts);
                (error, wait_ms.map(|wait_ms| wait_ms.max(asked_ms.div_ceil(3) * 4)))
            }
            // Many postponed jobs must not keep the store busy.
            Outcome::Postponed(error) => (error, Some(1_000 * u64::from(held.attempts).min(60))),
            Outcome::Doubted(error) if held.attempts < DOUBTED_ATTEMPTS => (error, self.rules.wait_ms(held.attempts)),
            Outcome::Doubted(error) | Outcome::Refused(error) => (error, None),
        };
        let Some(wait_ms) = wait_ms else {
            // No operator looks after a mod's job. Its modder's log has the cause.
            held.verdict = if is_of_modder(&held.lane) {
                JobVerdict::Done
            } else {
                JobVerdict::Failed { error }
            };
            return JobOutcome::Failed;
        };
        // Jobs that have failed together should not return together.
        let after_ms = (wait_ms as f64 * (0.75 + chance / 2.0)) as u64;
        held.verdict = JobVerdict::Retry { after_ms, error };
        JobOutcome::Retried
    }
}
