//! Parses the jobs, webhooks and signals of a commit, and computes the retry backoff of failed jobs. Only their form is validated: a
//! missing function, endpoint or match fails the job, never the commit.

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use crate::op::{self, Json, Rejection};

/// The maximum size of a job's `data`, in bytes. It is limited because a node reads hundreds of jobs in one statement.
pub const JOB_DATA_BYTES_MAX: usize = 64 << 10;

const AFTER_MS_MAX: u64 = 400 * 86_400_000;
const PATH_BYTES_MAX: usize = 2_048;

/// The longest wait between two attempts, unless `jobs.retry_after` is longer.
const WAIT_MAX_MS: u64 = 3_600_000;

/// How many attempts a job gets when this node does not know its target. Another node may have a newer module or configuration.
pub const DOUBTED_ATTEMPTS: u32 = 4;

/// What a job does when it runs: call a function, send a webhook or signal a match.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobTarget {
    /// Calls one of the functions in the module's `jobs`, using the module's current version.
    Function { name: String },
    Webhook {
        endpoint: String,
        event: String,
        path: Option<String>,
    },
    /// Sends the signal `operator` to a match, addressed by its id or name.
    Signal { target: String },
}

impl JobTarget {
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Function { .. } => "function",
            Self::Webhook { .. } => "webhook",
            Self::Signal { .. } => "signal",
        }
    }

    /// Returns the name of the job's target: the function, the endpoint or the match.
    pub fn name(&self) -> &str {
        match self {
            Self::Function { name } => name,
            Self::Webhook { endpoint, .. } => endpoint,
            Self::Signal { target } => target,
        }
    }

    /// Returns the name of the queue (lane) for a module's jobs with this target. A job waits only for jobs in its own queue. All jobs of
    /// one modder share a queue.
    pub fn lane(&self, module: &str) -> String {
        if let Some(modder) = rookery_protocol::mods::modder_of(module) {
            return modder_lane(modder);
        }
        match self {
            Self::Function { name } => format!("function/{module}/{name}"),
            Self::Webhook { endpoint, .. } => webhook_lane(endpoint),
            Self::Signal { .. } => format!("signal/{module}"),
        }
    }
}

/// The prefix in the name of each modder's job queue (lane).
pub const MODDER_LANES: &str = "mod/";

pub fn modder_lane(modder: &str) -> String {
    format!("{MODDER_LANES}{modder}")
}

/// Returns the name of the job queue (lane) for an endpoint's webhooks.
pub fn webhook_lane(endpoint: &str) -> String {
    format!("webhook/{endpoint}")
}

/// A commit operation that enqueues a background job: `job`, `webhook` or `signal`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Enqueue {
    pub target: JobTarget,
    /// The job's payload, as JSON text.
    pub data: String,
    pub after_ms: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Job {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    function: String,
    data: Option<Json>,
    after_ms: Option<u64>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Webhook {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    endpoint: String,
    #[serde(rename = "type")]
    event: String,
    data: Option<Json>,
    path: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Signal {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    #[serde(rename = "match")]
    target: String,
    data: Option<Json>,
}

impl Enqueue {
    pub(crate) fn read(kind: &str, json: &str) -> Result<Self, Rejection> {
        let (target, data, after_ms) = match kind {
            "job" => {
                let job: Job = op::read(json)?;
                op::check_text("a job's function", &job.function, 1..=64)?;
                (JobTarget::Function { name: job.function }, job.data, job.after_ms)
            }
            "webhook" => {
                let Webhook {
                    endpoint,
                    event,
                    data,
                    path,
                    ..
                } = op::read(json)?;
                op::check_text("an endpoint's name", &endpoint, 1..=64)?;
                op::check_text("a webhook's type", &event, 1..=128)?;
                op::check_text("a path", path.as_deref().unwrap_or_default(), 0..=PATH_BYTES_MAX)?;
                (JobTarget::Webhook { endpoint, event, path }, data, None)
            }
            _ => {
                let Signal { target, data, .. } = op::read(json)?;
                op::check_text("a match's id or name", &target, 1..=256)?;
                (JobTarget::Signal { target }, data, None)
            }
        };
        let data = data.as_deref().map_or("null", |data| data.get()).to_owned();
        if data.len() > JOB_DATA_BYTES_MAX {
            let message = format!("data is at most {JOB_DATA_BYTES_MAX} bytes, not {}", data.len());
            return Err(Rejection::invalid(message));
        }
        let after_ms = after_ms.unwrap_or_default();
        if after_ms > AFTER_MS_MAX {
            return Err(Rejection::invalid(
                "a job is due within 400 days: give a delay, not a time",
            ));
        }
        Ok(Self { target, data, after_ms })
    }
}

/// Returns the backoff before a job's next attempt, after `attempts` failed ones. `None` if the job has failed for good. The other
/// arguments are the settings `jobs.retry_after` and `jobs.retry_for`.
pub fn retry_wait_ms(attempts: u32, retry_after_ms: u64, retry_for_ms: u64) -> Option<u64> {
    let longest_ms = WAIT_MAX_MS.max(retry_after_ms);
    let (mut wait_ms, mut waited_ms) = (retry_after_ms, retry_after_ms);
    for _ in 1..attempts {
        wait_ms = wait_ms.saturating_mul(2).min(longest_ms);
        waited_ms = waited_ms.saturating_add(wait_ms);
    }
    (waited_ms <= retry_for_ms).then_some(wait_ms)
}
