//! A mock host's clock, job queue and schedules. The queue returns each job when it is due, and the mock runs it.
//!
//! A mock has no downtime, so it never misses a schedule's due time. Retries have no jitter.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::jobs::{DOUBTED_ATTEMPTS, retry_wait_ms};
use crate::schedule::{Calendar, Schedule};

/// The defaults of `jobs.retry_after` and `jobs.retry_for`.
const RETRY_AFTER_MS: u64 = 5_000;
const RETRY_FOR_MS: u64 = 86_400_000;

/// A queued call of one of the functions in a module's `jobs`.
#[derive(Debug, Clone, Serialize)]
pub struct Job {
    pub id: u64,
    pub module: String,
    pub name: String,
    /// The job's payload, as JSON text.
    pub data: String,
    pub due_ms: u64,
    /// The number of attempts started so far.
    pub attempts: u32,
    /// Why the last attempt failed.
    pub error: Option<String>,
}

/// How an attempt to run a job failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Failure {
    Refused,
    /// The module has no such job.
    NotFound,
    Failed,
}

#[derive(Debug)]
struct Followed {
    schedule: Schedule,
    calendar: Calendar,
    /// The schedule's next due time. `None` if the clock does not trigger this schedule.
    next_ms: Option<u64>,
}

/// A mock host's clock, with its pending jobs and its schedules.
#[derive(Debug, Default)]
pub struct Queue {
    now_ms: u64,
    /// The pending jobs, ordered by the time of their next attempt and then by commit order.
    waiting: BTreeMap<(u64, u64), Job>,
    failed: Vec<Job>,
    /// The registered schedules, by module and schedule name.
    schedules: BTreeMap<(String, String), Followed>,
    last_id: u64,
    running_due_ms: Option<u64>,
}

impl Queue {
    /// The time in Unix milliseconds.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Returns the due time of the job from the last call of [`Queue::next_job`], if that call returned a job.
    pub(super) fn running_due_ms(&self) -> Option<u64> {
        self.running_due_ms
    }

    /// Advances the clock to `unix_ms`. Jobs that become due stay queued until [`Queue::next_job`] is called.
    pub fn keep_up(&mut self, unix_ms: u64) {
        self.now_ms = self.now_ms.max(unix_ms);
    }

    /// Registers a schedule, which fires from now on. The error message is meant for the module's author.
    pub fn follow(
        &mut self,
        module: &str,
        name: &str,
        schedule: Schedule,
        is_job: impl Fn(&str) -> bool,
    ) -> Result<(), String> {
        let calendar = schedule.check(is_job);
        let calendar = calendar.map_err(|fault| format!("the schedule {name:?}: {fault}"))?;
        let next_ms = calendar.after(self.now_ms);
        let followed = Followed {
            schedule,
            calendar,
            next_ms,
        };
        self.schedules.insert((module.to_owned(), name.to_owned()), followed);
        Ok(())
    }

    /// Stops the clock from triggering a module's schedules for `job`, or all of the module's schedules if `job` is `None`.
    pub fn hold(&mut self, module: &str, job: Option<&str>) {
        for ((own, _), followed) in &mut self.schedules {
            if own == module && job.is_none_or(|job| job == followed.schedule.job) {
                followed.next_ms = None;
            }
        }
    }

    /// Enqueues a schedule's job now, and stops the clock from triggering the schedules of that job. Returns whether the schedule exists.
    pub fn fire(&mut self, module: &str, name: &str) -> bool {
        let Some(followed) = self.schedules.get(&(module.to_owned(), name.to_owned())) else {
            return false;
        };
        let Schedule { job, data, .. } = followed.schedule.clone();
        self.hold(module, Some(&job));
        self.enqueue(module, &job, &data.to_string(), 0);
        true
    }

    /// Advances the clock to the next job that is due by `until_ms`, starts an attempt and returns the job. If there is none, advances the
    /// clock to `until_ms`.
    pub fn next_job(&mut self, until_ms: u64) -> Option<Job> {
        let schedules = self.schedules.iter_mut();
        let timed = schedules.filter_map(|((module, _), followed)| Some((followed.next_ms?, module, followed)));
        let first_ms = self
            .waiting
            .keys()
            .next()
            .map_or(until_ms, |(at_ms, _)| until_ms.min(*at_ms));
        let first = timed.min_by_key(|(due_ms, ..)| *due_ms);
        if let Some((due_ms, module, followed)) = first.filter(|(due_ms, ..)| *due_ms <= first_ms) {
            followed.next_ms = followed.calendar.after(due_ms);
            let (module, Schedule { job, data, .. }) = (module.clone(), followed.schedule.clone());
            self.insert(module, job, data.to_string(), due_ms);
        }
        let Some(next) = self.waiting.first_entry().filter(|next| next.key().0 <= until_ms) else {
            self.keep_up(until_ms);
            self.running_due_ms = None;
            return None;
        };
        let ((at_ms, _), mut job) = next.remove_entry();
        self.keep_up(at_ms);
        job.attempts += 1;
        self.running_due_ms = Some(job.due_ms);
        Some(job)
    }

    /// Handles a job's failed attempt: queues a retry, or moves the job to [`Queue::failed`].
    pub fn retry(&mut self, mut job: Job, failure: Failure, error: String) {
        job.error = Some(error);
        let may_succeed = match failure {
            Failure::Refused => false,
            Failure::NotFound => job.attempts < DOUBTED_ATTEMPTS,
            Failure::Failed => true,
        };
        match retry_wait_ms(job.attempts, RETRY_AFTER_MS, RETRY_FOR_MS).filter(|_| may_succeed) {
            Some(wait_ms) => drop(self.waiting.insert((self.now_ms + wait_ms, job.id), job)),
            None => self.failed.push(job),
        }
    }

    /// Returns the pending jobs, in the order in which they will run.
    pub fn waiting(&self) -> impl Iterator<Item = &Job> {
        self.waiting.values()
    }

    /// Returns the jobs that have failed for good.
    pub fn failed(&self) -> &[Job] {
        &self.failed
    }

    pub(super) fn enqueue(&mut self, module: &str, name: &str, data: &str, after_ms: u64) {
        self.insert(module.into(), name.into(), data.into(), self.now_ms + after_ms);
    }

    fn insert(&mut self, module: String, name: String, data: String, due_ms: u64) {
        self.last_id += 1;
        let (id, attempts, error) = (self.last_id, 0, None);
        self.waiting.insert(
            (due_ms, id),
            Job {
                id,
                module,
                name,
                data,
                due_ms,
                attempts,
                error,
            },
        );
    }
}
