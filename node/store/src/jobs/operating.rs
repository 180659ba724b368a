//! Lists, retries and deletes jobs for operators, and sweeps old failed jobs.

use rookery_boxed::boxed;
use serde::{Deserialize, Serialize};

use super::{JobRow, columns, job_row};
use crate::sql::{Arg, Sql, args};
use crate::text::is_storable;
use crate::{Store, StoreError};

/// Selects jobs, in the order of their ids.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobQuery {
    /// `Some(true)` selects only failed jobs, `Some(false)` only jobs that have not failed, and `None` both.
    pub failed: Option<bool>,
    pub module: Option<String>,
    /// Selects only jobs with this target: a function, an endpoint or a match.
    pub target: Option<String>,
    /// The last id of the previous page.
    pub after: Option<String>,
    pub limit: u32,
}

macro_rules! selected {
    () => {
        " from jobs where ($1 is null or (failed_at is not null) = ($1 = 1)) and ($2 is null or module = $2)
              and ($3 is null or target = $3) and id > $4 order by id limit $5"
    };
}

/// Expands to the start of a statement that makes jobs due at once and resets their attempt count. It skips jobs with a running attempt.
macro_rules! retry {
    () => {
        "update jobs set failed_at = null, run_at = (select now_ms from clock), attempts = 0 where claim is null and "
    };
}

macro_rules! list {
    ($rest:expr) => {
        Sql::both(concat!("select ", columns!("'' as data"), $rest))
    };
}

const LIST: Sql = list!(" from jobs where id > $1 order by id limit $2");
const LIST_FAILED: Sql = list!(" from jobs where failed_at is not null and id > $1 order by id limit $2");
const LIST_SELECTED: Sql = list!(selected!());
const READ: Sql = Sql::both(concat!("select ", columns!("data"), " from jobs where id = $1"));
const RETRY_ONE: Sql = Sql::both(concat!(retry!(), "id = $1"));
const RETRY: Sql = Sql::both(concat!(retry!(), "id in (select id", selected!(), ") returning id"));
const DELETE_ONE: Sql = Sql::both("delete from jobs where id = $1");
const DELETE: Sql = Sql::both(concat!(
    "delete from jobs where id in (select id",
    selected!(),
    ") returning id"
));
const COUNT_FAILED: Sql = Sql::both("select count(*) as failed from jobs where failed_at is not null");
const SWEEP: Sql = Sql {
    sqlite: "delete from jobs where failed_at is not null and id in (
                 select id from jobs where failed_at < (select now_ms from clock) - $1 order by failed_at limit $2)",
    postgres: "delete from jobs where failed_at is not null and id = any (array(
                   select id from jobs where failed_at < (select now_ms from clock) - $1 order by failed_at limit $2))",
};

impl JobQuery {
    fn args(&self) -> Vec<Arg> {
        let (failed, after) = (self.failed.map(i64::from), self.after.as_deref().unwrap_or_default());
        args![
            failed,
            self.module.as_deref(),
            self.target.as_deref(),
            after,
            self.limit
        ]
    }

    fn is_storable(&self) -> bool {
        let texts = [&self.module, &self.target, &self.after];
        texts.into_iter().flatten().all(|text| is_storable(text))
    }
}

#[boxed]
impl Store {
    pub async fn list_jobs(&self, query: &JobQuery) -> Result<Vec<JobRow>, StoreError> {
        let page = args![query.after.as_deref().unwrap_or_default(), query.limit];
        let (sql, args) = match (query.failed, &query.module, &query.target) {
            (None, None, None) => (&LIST, page),
            (Some(true), None, None) => (&LIST_FAILED, page),
            _ => (&LIST_SELECTED, query.args()),
        };
        let rows = self.read("read_jobs", sql, args).await?;
        rows.iter().map(job_row).collect()
    }

    pub async fn read_job(&self, id: &str) -> Result<Option<JobRow>, StoreError> {
        let rows = self.read("read_jobs", &READ, args![id]).await?;
        rows.first().map(job_row).transpose()
    }

    /// Makes a failed or waiting job due now. False if there is no such job, or if it is running.
    #[near]
    pub async fn retry_job(&self, id: &str) -> Result<bool, StoreError> {
        self.change_job(&RETRY_ONE, id).await
    }

    /// Deletes a job. Returns false if there is no such job. A running attempt is not stopped.
    #[near]
    pub async fn delete_job(&self, id: &str) -> Result<bool, StoreError> {
        self.change_job(&DELETE_ONE, id).await
    }

    /// Makes the page of jobs that `query` selects due now, and returns their ids in pagination order.
    #[near]
    pub async fn retry_jobs(&self, query: &JobQuery) -> Result<Vec<String>, StoreError> {
        self.change_jobs(&RETRY, query).await
    }

    /// Deletes the page of jobs that `query` selects, and returns their ids in pagination order.
    #[near]
    pub async fn delete_jobs(&self, query: &JobQuery) -> Result<Vec<String>, StoreError> {
        self.change_jobs(&DELETE, query).await
    }

    pub async fn count_failed_jobs(&self) -> Result<u64, StoreError> {
        let rows = self.read("read_jobs", &COUNT_FAILED, args![]).await?;
        rows.first().map_or(Ok(0), |row| row.unsigned("failed"))
    }

    /// Deletes at most `limit` jobs that failed longer ago than this, and returns how many it deleted.
    #[near]
    pub async fn sweep_jobs(&self, failed_for_ms: u64, limit: u32) -> Result<u64, StoreError> {
        self.write_by_age("sweep", async |transaction| {
            transaction.change(&SWEEP, args![failed_for_ms, limit]).await
        })
        .await
    }

    async fn change_job(&self, sql: &Sql, id: &str) -> Result<bool, StoreError> {
        if !is_storable(id) {
            return Ok(false);
        }
        self.write("change_jobs", async |transaction| {
            transaction.bell().is_set = true;
            Ok(transaction.change(sql, args![id]).await? > 0)
        })
        .await
    }

    async fn change_jobs(&self, sql: &Sql, query: &JobQuery) -> Result<Vec<String>, StoreError> {
        if !query.is_storable() {
            return Ok(Vec::new());
        }
        self.write("change_jobs", async |transaction| {
            transaction.bell().is_set = true;
            let rows = transaction.rows(sql, query.args()).await?;
            let mut ids = rows
                .iter()
                .map(|row| row.get("id"))
                .collect::<Result<Vec<String>, _>>()?;
            ids.sort();
            Ok(ids)
        })
        .await
    }
}
