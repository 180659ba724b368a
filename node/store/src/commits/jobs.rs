//! Writes the jobs, webhooks and signals of commits, each with the player to whom it belongs.

use std::collections::BTreeSet;

use rookery_protocol::PlayerId;
use rookery_rules::commit::{Commit, Op};
pub use rookery_rules::jobs::JOB_DATA_BYTES_MAX;
use rookery_rules::jobs::{Enqueue, JobTarget};
use ulid::Ulid;

use crate::StoreError;
use crate::jobs::{self, Entry, NewJob};
use crate::sql::{Arg, Sql, Transaction};
use crate::tombstones::{Excluded, ID_LEN};

/// The most ids in a job's data that are checked to find its player. Data with more ids is not attributed to any single player.
const NAMED_MAX: usize = 8;

/// The character in a job id that separates the part derived from the commit from a random suffix.
const SALT_MARK: char = '~';

const ACCOUNTS: Sql = Sql {
    sqlite: "select id from players where id in (select value from json_each($1))",
    postgres: "select p.id from jsonb_array_elements_text($1::jsonb) as r (v), lateral (
                   select id from players where id = r.v limit 1) as p",
};

/// The jobs of a transaction's accepted commits, with their ids and the players whose calls have made them.
#[derive(Default)]
pub(super) struct Jobs {
    jobs: Vec<(String, NewJob, Origin)>,
}

/// The player of the commit that has enqueued a job.
#[derive(Clone, Copy)]
struct Origin {
    /// The player whose call made the commit. `None` if a job made it.
    caller: Option<PlayerId>,
    /// The player of the job that made the commit, if any. A new job inherits this player, unless its data names exactly one other.
    inherited: Option<PlayerId>,
}

impl Origin {
    fn of(commit: &Commit) -> Self {
        let is_job = commit.keys.iter().any(|key| key.key.starts_with("job/"));
        Self {
            caller: commit.player.filter(|_| !is_job),
            inherited: commit.player.filter(|_| is_job),
        }
    }
}

impl Jobs {
    /// Collects the jobs that an accepted commit enqueues, and gives each an id.
    pub(super) fn add(&mut self, commit: &Commit) {
        let enqueued = commit.ops.iter().filter_map(|op| match op {
            Op::Enqueue(job) => Some(job),
            Op::Value(_) | Op::Add(_) | Op::Submit(_) | Op::Relate(_) | Op::Notify(_) => None,
        });
        let mut drawn = None;
        for (index, job) in enqueued.enumerate() {
            let first: u128 = *drawn.get_or_insert_with(|| rand::random::<u128>() >> 49);
            // The id of a function's job is also the key of its call, which is kept for longer than a player's keys. Without a random
            // part, a player who uses a key again would pay for a job that counts as done.
            let is_salted = commit.player.is_some() && !matches!(job.target, JobTarget::Webhook { .. });
            let id = match derived_id(commit, index, job) {
                Some(id) if is_salted => format!("{id}{SALT_MARK}{:016x}", first as u64),
                Some(id) => id.to_string(),
                None => Ulid::from_parts(commit.at_ms, first + index as u128).to_string(),
            };
            let job = NewJob {
                module: commit.module.clone(),
                target: job.target.clone(),
                data: job.data.clone(),
                after_ms: job.after_ms,
            };
            self.jobs.push((id, job, Origin::of(commit)));
        }
    }

    /// Inserts the collected jobs. One not made by a player's call is attributed to a player if its data names them and no other.
    pub(super) async fn write(self, transaction: &mut Transaction) -> Result<(), StoreError> {
        let mut named = Vec::new();
        for (_, job, Origin { caller, .. }) in &self.jobs {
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
        for ((id, job, Origin { caller, inherited }), mut named) in self.jobs.iter().zip(named) {
            named.retain(|id| accounts.contains(id) || erased.has_player(*id));
            let player = caller.or(named.first().copied().filter(|_| named.len() == 1));
            let player = player.or(*inherited);
            if !player.is_some_and(|player| erased.has_player(player)) {
                let (id, due_at_ms) = (id.to_ascii_lowercase(), None);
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

/// Derives a job's id from its commit, so that the job gets the same id if the commit is made again after a database restore. The id has 80
/// bits from the commit's key, 10 for the job's index in the commit (so that jobs start in order), and 38 from the job's content.
fn derived_id(commit: &Commit, index: usize, job: &Enqueue) -> Option<Ulid> {
    // The key of `once` comes last, and is the same whoever makes the commit.
    let key = commit.keys.last()?.key.as_str();
    let unsalted = key.rsplit_once(SALT_MARK).filter(|_| key.starts_with("job/"));
    let key = unsalted.map_or(key, |(derived, _)| derived);
    let (event, path) = match &job.target {
        JobTarget::Webhook { event, path, .. } => (Some(event), path.as_ref()),

        JobTarget::Function { .. } | JobTarget::Signal { .. } => (None, None),
    };
    let content = (
        &commit.module,
        job.target.kind(),
        job.target.name(),
        event,
        path,
        &job.data,
    );
    let of_key = jobs::digest(&(&commit.namespace, key)) >> 48;
    Some(Ulid(
        of_key << 48 | (index as u128) << 38 | jobs::digest(&content) >> 90,
    ))
}

/// Returns the strings in a job's data that parse as player ids. The set is empty if there are more than `NAMED_MAX`.
fn ids_in(data: &str) -> BTreeSet<PlayerId> {
    let words = data.split(|c: char| !c.is_ascii_alphanumeric());
    let ids = words
        .filter(|word| word.len() == ID_LEN)
        .filter_map(|word| word.parse().ok());
    Some(ids.collect::<BTreeSet<_>>())
        .filter(|ids| ids.len() <= NAMED_MAX)
        .unwrap_or_default()
}
