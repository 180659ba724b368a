//! Stores the job queue: function calls, webhooks and signals that run after a commit.
//!
//! A node claims a job by moving its `run_at` to the end of a lease, so a job whose node died is simply due again. Each claim has a number
//! that acts as a fencing token: an attempt's outcome is accepted only with that number. A job is therefore run at least once, and may be
//! run again.

mod ended;
mod operating;

pub use rookery_rules::jobs::{JobTarget, webhook_lane};

pub use self::ended::MATCH_ENDED;
pub(super) use self::ended::enqueue_ended;
pub use self::operating::JobQuery;
use super::sql::{Arg, Row, Sql, Transaction, args};
use super::text::readable;
use super::{Store, StoreError};

/// The maximum length, in characters, of the error message that is stored for a failed attempt.
const ERROR_CHARS_MAX: usize = 1_000;

/// A job to be enqueued. Its strings must be ones that the database can store (see `is_storable`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewJob {
    pub module: String,
    pub target: JobTarget,
    /// The job's payload, as JSON text.
    pub data: String,
    pub after_ms: u64,
}

/// A job's row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobRow {
    pub id: String,
    pub module: String,
    pub target: JobTarget,
    /// The job's payload, as JSON text. Empty when the row comes from a listing of jobs.
    pub data: String,
    pub created_at_ms: u64,
    pub due_at_ms: u64,
    /// The time of the next attempt; while one runs, the end of its lease.
    pub run_at_ms: u64,
    /// The number of attempts started since the job was enqueued, or since an operator last retried it.
    pub attempts: u32,
    /// Whether an attempt was begun and its outcome is not written.
    pub is_claimed: bool,
    /// Why the last attempt failed.
    pub error: Option<String>,
    pub failed_at_ms: Option<u64>,
    /// The player to whom the job belongs. Erasing that player deletes the job.
    pub player: Option<rookery_protocol::PlayerId>,
}

/// A lane (one queue of jobs, such as those of one endpoint or function) that is not empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobLane {
    pub name: String,
    /// The time until the lane's first job may be claimed, by the database's clock. Negative if that job is overdue.
    pub due_in_ms: i64,
}

/// The state of an attempt, as its node reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobVerdict {
    /// The attempt goes on, and its lease is renewed.
    Running,
    Done,
    Retry {
        after_ms: u64,
        error: String,
    },
    Failed {
        error: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobReport {
    pub id: String,
    /// The [`JobTurn::claim`] under which the attempt began.
    pub claim: u64,
    pub verdict: JobVerdict,
}

/// One transaction of a node's job runner, which reports on attempts and claims further jobs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobTurn {
    pub reports: Vec<JobReport>,
    /// The lanes (job queues) to claim from, each with the maximum number of jobs to claim.
    pub wanted: Vec<(String, u32)>,
    /// A unique number for this turn's claims. Later reports on the claimed jobs must carry it.
    pub claim: u64,
    pub lease_ms: u64,
}

macro_rules! columns {
    ($data:literal) => {
        concat!(
            "id, kind, module, target, event, path, created_at, due_at, run_at, attempts, claim, error, failed_at, player, ",
            $data
        )
    };
}
use columns;
use rookery_boxed::boxed;
use serde::{Deserialize, Serialize};

/// Inserts jobs. Each input row is `[id, lane, kind, module, target, event, path, data, delay, due time or null, player]`.
const INSERT: Sql = Sql {
    sqlite: "insert into jobs (id, lane, kind, module, target, event, path, data, created_at, due_at, run_at, attempts, player)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4, r.value ->> 5, r.value ->> 6,
                 r.value ->> 7, c.now_ms, coalesce(r.value ->> 9, c.now_ms + (r.value ->> 8)), c.now_ms + (r.value ->> 8), 0,
                 r.value ->> 10
             from jsonb_each($1) as r, clock c where true
             on conflict do nothing",
    postgres: "insert into jobs (id, lane, kind, module, target, event, path, data, created_at, due_at, run_at, attempts, player)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, r.v ->> 3, r.v ->> 4, r.v ->> 5, r.v ->> 6, r.v ->> 7, c.now_ms,
                   coalesce((r.v ->> 9)::bigint, c.now_ms + (r.v ->> 8)::bigint), c.now_ms + (r.v ->> 8)::bigint, 0, r.v ->> 10
               from jsonb_array_elements($1::jsonb) as r (v), clock c
               on conflict do nothing",
};

/// Lists the lanes (job queues) that have jobs. It skips through the index from lane to lane, so a lane's length adds no cost.
const LANES: Sql = Sql::both(
    "with recursive lanes (lane) as (
         select (select lane from jobs where failed_at is null order by lane limit 1)
         union all
         select (select j.lane from jobs j where j.failed_at is null and j.lane > lanes.lane order by j.lane limit 1)
         from lanes where lanes.lane is not null)
     select lane, (select j.run_at from jobs j where j.failed_at is null and j.lane = lanes.lane order by j.run_at limit 1)
         - (select now_ms from clock) as due_in
     from lanes where lane is not null",
);

const COUNT_LANE: Sql = Sql::both(
    "select count(*) as jobs from (select 1 from jobs where failed_at is null and lane = $1 order by run_at limit $2) as counted",
);

macro_rules! claim {
    ($lock:literal, $is_due:literal) => {
        concat!(
            "with due as materialized (
                 select id from jobs where failed_at is null and lane = $1 and run_at <= (select now_ms from clock)
                 order by run_at limit $2 ",
            $lock,
            ") update jobs set run_at = (select now_ms from clock) + $4, attempts = attempts + 1, claim = $3
             where id ",
            $is_due,
            " returning ",
            columns!("data")
        )
    };
}

const CLAIM: Sql = Sql {
    sqlite: claim!("", "in (select id from due)"),
    postgres: claim!("for update skip locked", "= any (array(select id from due))"),
};

/// Deletes finished jobs. A job is deleted even if another node has claimed it since, because it needs no further attempt.
const DELETE_DONE: Sql = Sql {
    sqlite: "delete from jobs where id in (select value from json_each($1))",
    postgres: "delete from jobs where id = any (array(select jsonb_array_elements_text($1::jsonb)))",
};

/// Records reports on job attempts. Each input row is `[id, claim, delay, error, has failed]`. One without an error renews the lease.
const REPORT: Sql = Sql {
    sqlite: "update jobs set run_at = (select now_ms from clock) + (r.value ->> 2), error = coalesce(r.value ->> 3, jobs.error),
                 claim = case when r.value ->> 3 is null then jobs.claim end,
                 failed_at = case when r.value ->> 4 then (select now_ms from clock) end
             from jsonb_each($1) as r
             where jobs.id = r.value ->> 0 and jobs.claim = r.value ->> 1",
    postgres: "update jobs set run_at = (select now_ms from clock) + (r.v ->> 2)::bigint, error = coalesce(r.v ->> 3, jobs.error),
                   claim = case when r.v ->> 3 is null then jobs.claim end,
                   failed_at = case when (r.v ->> 4)::boolean then (select now_ms from clock) end
               from jsonb_array_elements($1::jsonb) as r (v)
               where jobs.id = r.v ->> 0 and jobs.claim = (r.v ->> 1)::bigint
                   and jobs.id = any (array(select v ->> 0 from jsonb_array_elements($1::jsonb) as a (v)))",
};

#[boxed]
impl Store {
    /// Waits until a transaction of this process may have made a job due. Supports only one waiter.
    pub async fn job_enqueued(&self) {
        self.inner.database.jobs().enqueued.notified().await;
    }

    /// Returns all lanes (job queues) that have jobs which have not failed.
    pub async fn job_lanes(&self) -> Result<Vec<JobLane>, StoreError> {
        let rows = self.read("read_jobs", &LANES, args![]).await?;
        let lane = |row: &Row| {
            Ok(JobLane {
                name: row.get("lane")?,
                due_in_ms: row.get("due_in")?,
            })
        };
        rows.iter().map(lane).collect()
    }

    /// Counts the jobs of a lane that have not failed, up to `limit`.
    pub async fn count_lane(&self, lane: &str, limit: u32) -> Result<u64, StoreError> {
        let rows = self.read("read_jobs", &COUNT_LANE, args![lane, limit]).await?;
        rows.first().map_or(Ok(0), |row| row.unsigned("jobs"))
    }

    /// Writes a job runner's reports on attempts, claims further jobs, and returns those, earliest first. Reports are safe to repeat. If
    /// the response is lost, the claimed jobs become due again when their lease ends.
    #[near]
    pub async fn turn_jobs(&self, turn: &JobTurn) -> Result<Vec<JobRow>, StoreError> {
        let (mut done, mut others) = (Vec::new(), Vec::new());
        for JobReport { id, claim, verdict } in &turn.reports {
            let cause = |error: &str| Some(readable(error.chars().take(ERROR_CHARS_MAX).collect()));
            let claim = *claim as i64;
            match verdict {
                JobVerdict::Done => done.push(id),
                JobVerdict::Running => others.push((id, claim, turn.lease_ms, None, false)),
                JobVerdict::Retry { after_ms, error } => others.push((id, claim, *after_ms, cause(error), false)),
                JobVerdict::Failed { error } => others.push((id, claim, 0, cause(error), true)),
            }
        }
        let mut statements = Vec::new();
        statements.extend((!done.is_empty()).then(|| (&DELETE_DONE, vec![Arg::list(&done)])));
        statements.extend((!others.is_empty()).then(|| (&REPORT, vec![Arg::list(&others)])));
        for (lane, count) in &turn.wanted {
            statements.push((&CLAIM, args![lane.as_str(), *count, turn.claim, turn.lease_ms]));
        }
        // A turn that the database loses only repeats a job, so a lone statement needs no counter.
        let rows = if statements.len() == 1 {
            let (sql, args) = statements.remove(0);
            self.write_alone("claim_jobs", sql, args).await?
        } else {
            let writing = self.write("claim_jobs", async |transaction| {
                let mut rows = Vec::new();
                for (sql, args) in statements {
                    rows.extend(transaction.rows(sql, args).await?);
                }
                Ok(rows)
            });
            writing.await?
        };
        let mut claimed: Vec<JobRow> = rows.iter().map(job_row).collect::<Result<_, _>>()?;
        claimed.sort_by(|a, b| (a.due_at_ms, &a.id).cmp(&(b.due_at_ms, &b.id)));
        Ok(claimed)
    }
}

/// A job with its id, ready to be inserted.
pub struct Entry<'a> {
    pub id: String,
    pub job: &'a NewJob,
    /// For a job that a schedule has triggered: the scheduled time, which has already passed.
    pub due_at_ms: Option<u64>,
    /// The player to whom the job belongs. Erasing that player deletes the job.
    pub player: Option<rookery_protocol::PlayerId>,
}

/// The first 128 bits of the SHA-256 of a value's JSON, for job ids. Webhook receivers remember these ids, so this must never change.
pub(crate) fn digest(value: &impl serde::Serialize) -> u128 {
    let json = serde_json::to_vec(value).expect("plain values");
    let digest = ring::digest::digest(&ring::digest::SHA256, &json);
    u128::from_be_bytes(*digest.as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
}

/// Inserts jobs, but none whose id is in the queue already.
#[boxed]
pub async fn insert(transaction: &mut Transaction, entries: &[Entry<'_>]) -> Result<(), StoreError> {
    if entries.is_empty() {
        return Ok(());
    }
    let rows = Arg::list(entries.iter().map(
        |Entry {
             id,
             job,
             due_at_ms,
             player,
         }| {
            let (event, path) = match &job.target {
                JobTarget::Webhook { event, path, .. } => (Some(event), path.as_ref()),
                JobTarget::Function { .. } | JobTarget::Signal { .. } => (None, None),
            };
            let (lane, kind, name) = (job.target.lane(&job.module), job.target.kind(), job.target.name());
            (
                id,
                lane,
                kind,
                &job.module,
                name,
                event,
                path,
                &job.data,
                job.after_ms,
                due_at_ms,
                player,
            )
        },
    ));
    transaction.bell().is_set = true;
    transaction.change(&INSERT, vec![rows]).await.map(|_| ())
}

fn job_row(row: &Row) -> Result<JobRow, StoreError> {
    let name: String = row.get("target")?;
    let target = match row.get::<String>("kind")?.as_str() {
        "function" => JobTarget::Function { name },
        "webhook" => JobTarget::Webhook {
            endpoint: name,
            event: row.get("event")?,
            path: row.get("path")?,
        },
        "signal" => JobTarget::Signal { target: name },
        _ => return Err(StoreError::Damaged { column: "kind" }),
    };
    Ok(JobRow {
        id: row.get("id")?,
        module: row.get("module")?,
        target,
        data: row.get("data")?,
        created_at_ms: row.unsigned("created_at")?,
        due_at_ms: row.unsigned("due_at")?,
        run_at_ms: row.unsigned("run_at")?,
        attempts: row.unsigned("attempts")? as u32,
        is_claimed: row.get::<Option<i64>>("claim")?.is_some(),
        error: row.get("error")?,
        failed_at_ms: row.get::<Option<i64>>("failed_at")?.map(|at| at as u64),
        player: row.parse_opt("player")?,
    })
}
