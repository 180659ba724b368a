//! Jobs, webhooks and signals in commits. They are checked for their form alone: a missing function, endpoint or match fails the job,
//! and never the commit.

use std::collections::BTreeSet;

use rookery_protocol::PlayerId;
use serde::Deserialize;
use serde::de::IgnoredAny;
use ulid::Ulid;

use super::op;
use super::{Commit, Json, Op, Rejection};
use crate::StoreError;
use crate::jobs::{self, Entry, JobTarget, NewJob};
use crate::sql::{Arg, Sql, Transaction};
use crate::tombstones::{Excluded, ID_LEN};

/// The largest `data` of a job. A node reads hundreds of jobs in one statement.
pub const JOB_DATA_BYTES_MAX: usize = 64 << 10;

const AFTER_MS_MAX: u64 = 400 * 86_400_000;
const PATH_BYTES_MAX: usize = 2_048;

/// A job whose data has more ids than this is no single player's.
const NAMED_MAX: usize = 8;

const ACCOUNTS: Sql = Sql {
    sqlite: "select id from players where id in (select value from json_each($1))",
    postgres: "select p.id from jsonb_array_elements_text($1::jsonb) as r (v), lateral (
                   select id from players where id = r.v limit 1) as p",
};

/// The operation `job`, `webhook` or `signal`.
#[derive(Debug, Clone)]
pub struct Enqueue {
    target: JobTarget,
    data: String,
    after_ms: u64,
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
    pub(super) fn read(kind: &str, json: &str) -> Result<Self, Rejection> {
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

/// The jobs of a transaction's accepted commits, with their ids and the players whose calls have made them.
#[derive(Default)]
pub(super) struct Jobs {
    jobs: Vec<(Ulid, NewJob, Option<PlayerId>)>,
}

impl Jobs {
    /// Takes the operations of an accepted commit. Their ids rise, so that they begin in its order.
    pub(super) fn add(&mut self, commit: &Commit) {
        let mut first = None;
        for (index, op) in commit.ops.iter().enumerate() {
            let Op::Enqueue(Enqueue { target, data, after_ms }) = op else {
                continue;
            };
            let first: u128 = *first.get_or_insert_with(|| rand::random::<u128>() >> 49);
            let job = NewJob {
                module: commit.module.clone(),
                target: target.clone(),
                data: data.clone(),
                after_ms: *after_ms,
            };
            self.jobs.push((
                Ulid::from_parts(commit.at_ms, first + index as u128),
                job,
                commit.player,
            ));
        }
    }

    /// Inserts the jobs. One that no player's call has made belongs to a player if its data names that player and no other.
    pub(super) async fn write(self, transaction: &mut Transaction) -> Result<(), StoreError> {
        let mut named = Vec::new();
        for (_, job, caller) in &self.jobs {
            named.push(caller.map_or_else(|| ids_in(&job.data), |_| BTreeSet::new()));
        }
        let all: Vec<String> = named.iter().flatten().map(PlayerId::to_string).collect();
        let mut accounts: BTreeSet<PlayerId> = BTreeSet::new();
        if !all.is_empty() {
            for row in transaction.rows(&ACCOUNTS, vec![Arg::list(&all)]).await? {
                accounts.insert(row.parse("id")?);
            }
        }
        let erased = Excluded::erased(transaction, all).await?;
        let mut entries = Vec::new();
        for ((id, job, caller), mut named) in self.jobs.iter().zip(named) {
            named.retain(|id| accounts.contains(id) || erased.has_player(*id));
            let player = caller.or(named.first().copied().filter(|_| named.len() == 1));
            if !player.is_some_and(|player| erased.has_player(player)) {
                let (id, due_at_ms) = (id.to_string().to_ascii_lowercase(), None);
                entries.push(Entry {
                    id,
                    job,
                    due_at_ms,
                    player,
                });
            }
        }
        jobs::insert(transaction, &entries).await
    }
}

/// The ids in a job's data; none if there are many.
fn ids_in(data: &str) -> BTreeSet<PlayerId> {
    let words = data.split(|c: char| !c.is_ascii_alphanumeric());
    let ids = words
        .filter(|word| word.len() == ID_LEN)
        .filter_map(|word| word.parse().ok());
    Some(ids.collect::<BTreeSet<_>>())
        .filter(|ids| ids.len() <= NAMED_MAX)
        .unwrap_or_default()
}
