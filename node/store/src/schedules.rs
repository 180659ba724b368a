//! Stores how far each cron schedule has advanced. The schedules themselves are in the manifests of modules.
//!
//! Any node may advance a schedule. It is one compare-and-swap on `done_until`, in the transaction that enqueues the jobs, so each due
//! time gets one job. Every change names the module version that it is based on, and is refused if that version is no longer current.

use rookery_boxed::boxed;
use rookery_protocol::Digest;
use serde::{Deserialize, Serialize};

use super::jobs::{self, Entry, NewJob};
use super::sql::{Arg, Row, Sql, Transaction, args};
use super::{Store, StoreError};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScheduleRow {
    pub module: String,
    pub name: String,
    /// The cron expression and the time zone.
    pub rule: String,
    /// Every due time up to this one has got its job or was skipped.
    pub done_until_ms: u64,
    /// The database's time when the row was read.
    pub now_ms: u64,
}

/// A request to advance a schedule and enqueue the jobs that are due.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleStep {
    pub name: String,
    /// The module version that declares the schedule.
    pub digest: Digest,
    pub from_ms: u64,
    pub until_ms: u64,
    /// Each of these times gets a copy of `job`.
    pub due_ms: Vec<u64>,
    pub job: NewJob,
}

const LIST: Sql = Sql::both(
    "select module, name, rule, done_until, (select now_ms from clock) as now_ms from schedules where module not like '%.%'
     order by module, name",
);

const LIST_OF: Sql = Sql::both(
    "select module, name, rule, done_until, (select now_ms from clock) as now_ms from schedules where module = $1",
);

/// Locks a module's current version, if that is still $2. Publications, and other nodes' changes to its schedules, then wait.
const LOCK_HEAD: Sql = Sql {
    sqlite: "select published_at from module_heads where name = $1 and digest = $2",
    postgres: "select published_at from module_heads where name = $1 and digest = $2 for no key update",
};

/// Deletes a module's schedules that are not in the list $2. Each input row is `[name, rule]`, as for `DECLARE`.
const DROP_OTHERS: Sql = Sql {
    sqlite: "delete from schedules where module = $1 and name not in (select value ->> 0 from json_each($2))",
    postgres: "delete from schedules where module = $1
                   and name not in (select v ->> 0 from jsonb_array_elements($2::jsonb) as r (v))",
};

const DECLARE: Sql = Sql {
    sqlite: "insert into schedules (module, name, rule, done_until)
             select $1, value ->> 0, value ->> 1, $3 from json_each($2) where true
             on conflict (module, name) do update set rule = excluded.rule, done_until = max(done_until, excluded.done_until)
             where rule <> excluded.rule",
    postgres: "insert into schedules (module, name, rule, done_until)
               select $1, v ->> 0, v ->> 1, $3 from jsonb_array_elements($2::jsonb) as r (v)
               on conflict (module, name) do update
               set rule = excluded.rule, done_until = greatest(schedules.done_until, excluded.done_until)
               where schedules.rule <> excluded.rule",
};

const ADVANCE: Sql =
    Sql::both("update schedules set done_until = $4 where module = $1 and name = $2 and done_until = $3");

#[boxed]
impl Store {
    /// Lists the schedules of the game's own modules, without those of mods.
    pub async fn list_schedules(&self) -> Result<Vec<ScheduleRow>, StoreError> {
        self.read_schedules(&LIST, args![]).await
    }

    pub async fn schedules_of(&self, module: &str) -> Result<Vec<ScheduleRow>, StoreError> {
        self.read_schedules(&LIST_OF, args![module]).await
    }

    async fn read_schedules(&self, sql: &Sql, args: Vec<Arg>) -> Result<Vec<ScheduleRow>, StoreError> {
        let rows = self.read("read_jobs", sql, args).await?;
        let schedule = |row: &Row| {
            Ok(ScheduleRow {
                module: row.get("module")?,
                name: row.get("name")?,
                rule: row.get("rule")?,
                done_until_ms: row.unsigned("done_until")?,
                now_ms: row.unsigned("now_ms")?,
            })
        };
        rows.iter().map(schedule).collect()
    }

    /// Replaces a module's stored schedules with these names and rules. A new or changed schedule starts from the time of the module's
    /// publication. Returns false, and changes nothing, if `digest` is not the module's current version.
    #[near]
    pub async fn declare_schedules(
        &self,
        module: &str,
        digest: &Digest,
        rules: &[(String, String)],
    ) -> Result<bool, StoreError> {
        self.write("step_schedules", async |transaction| {
            let Some(published_at) = lock_head(transaction, module, digest).await? else {
                return Ok(false);
            };
            let rules = Arg::list(rules);
            transaction.change(&DROP_OTHERS, args![module, rules.clone()]).await?;
            transaction.change(&DECLARE, args![module, rules, published_at]).await?;
            Ok(true)
        })
        .await
    }

    /// Advances a schedule and enqueues its jobs. False, and nothing is changed, if somebody else was first or the module has
    /// another version now.
    #[near]
    pub async fn step_schedule(&self, step: &ScheduleStep) -> Result<bool, StoreError> {
        let (module, name) = (step.job.module.as_str(), step.name.as_str());
        let entries = step.due_ms.iter().map(|due_ms| Entry {
            id: format!("{module}.{name}.{due_ms}"),
            job: &step.job,
            due_at_ms: Some(*due_ms),
            player: None,
        });
        let entries: Vec<_> = entries.collect();
        self.write("step_schedules", async |transaction| {
            let args = args![module, name, step.from_ms, step.until_ms];
            if lock_head(transaction, module, &step.digest).await?.is_none()
                || transaction.change(&ADVANCE, args).await? == 0
            {
                return Ok(false);
            }
            jobs::insert(transaction, &entries).await?;
            Ok(true)
        })
        .await
    }
}

/// Returns when this version became the module's current one, if it still is.
async fn lock_head(transaction: &mut Transaction, module: &str, digest: &Digest) -> Result<Option<u64>, StoreError> {
    let head = transaction.row(&LOCK_HEAD, args![module, digest.to_string()]).await?;
    head.map(|head| head.unsigned("published_at")).transpose()
}
