//! Reads counters and their ledger. Commits write them (`commits/counters.rs`).

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::sql::{Arg, Row, Sql, args};
use super::{Store, StoreError};

/// Reads the values of counters. Each input row is `[namespace, owner, name]`. The `limit` makes PostgreSQL use the index.
const VALUES: Sql = Sql {
    sqlite: "select coalesce((select value from counters
                 where namespace = r.value ->> 0 and owner = r.value ->> 1 and name = r.value ->> 2), 0) as value
             from jsonb_each($1) as r order by r.key",
    postgres: "select coalesce((select value from counters
                   where namespace = r.v ->> 0 and owner = r.v ->> 1 and name = r.v ->> 2 limit 1), 0) as value
               from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no",
};

pub(crate) const COUNTERS: Sql = Sql::both(
    "select name, value from counters where namespace = $1 and owner = $2 and name > $3 order by name limit $4",
);

const LINES: Sql = Sql::both(
    "select number, amount, value, reason, source, at from ledger
     where namespace = $1 and owner = $2 and name = $3 and number < $4 order by number desc limit $5",
);

const SWEEP: Sql = Sql {
    sqlite: "delete from ledger where (namespace, owner, name, number) in (
                 select namespace, owner, name, number from ledger where at < (select now_ms from clock) - $1 order by at limit $2)",
    postgres: "delete from ledger where ctid = any (array(
                   select ctid from ledger where at < (select now_ms from clock) - $1 order by at limit $2))",
};

/// One change of a counter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LedgerLine {
    /// The sequence number of this change within its counter, starting at 1, without gaps.
    pub number: u64,
    pub amount: i64,
    /// The counter after the change.
    pub value: i64,
    pub reason: Option<String>,
    /// See [`Commit::source`](super::Commit::source).
    pub source: String,
    pub at: u64,
}

#[boxed]
impl Store {
    /// Returns the values of counters, each named by namespace, owner and name. A counter that was never changed is 0. For a counter of the
    /// namespace itself, the owner is the empty string.
    #[near]
    pub async fn counter_values(&self, names: &[[String; 3]]) -> Result<Vec<i64>, StoreError> {
        let rows = self.read("read_counters", &VALUES, vec![Arg::list(names)]).await?;
        rows.iter().map(|row| row.get("value")).collect()
    }

    /// At most `limit` counters of an owner, and the name after which more follow, if any do. The order is the database's.
    #[near]
    pub async fn read_counters(
        &self,
        (namespace, owner): (&str, &str),
        after: &str,
        limit: u32,
    ) -> Result<(BTreeMap<String, i64>, Option<String>), StoreError> {
        let mut rows = self
            .read("read_counters", &COUNTERS, args![namespace, owner, after, limit + 1])
            .await?;
        let has_more = rows.len() > limit as usize;
        rows.truncate(limit as usize);
        let cursor = rows
            .last()
            .filter(|_| has_more)
            .map(|row| row.get("name"))
            .transpose()?;
        let counter = |row: &Row| Ok((row.get("name")?, row.get("value")?));
        Ok((rows.iter().map(counter).collect::<Result<_, StoreError>>()?, cursor))
    }

    /// The newest lines of a counter's ledger whose numbers are below `before`, newest first.
    pub async fn read_ledger(
        &self,
        [namespace, owner, name]: [&str; 3],
        before: Option<u64>,
        limit: u32,
    ) -> Result<Vec<LedgerLine>, StoreError> {
        let before = before.and_then(|before| i64::try_from(before).ok()).unwrap_or(i64::MAX);
        let rows = self
            .read("read_counters", &LINES, args![namespace, owner, name, before, limit])
            .await?;
        let line = |row: &Row| {
            Ok(LedgerLine {
                number: row.unsigned("number")?,
                amount: row.get("amount")?,
                value: row.get("value")?,
                reason: row.get("reason")?,
                source: row.get("source")?,
                at: row.unsigned("at")?,
            })
        };
        rows.iter().map(line).collect()
    }

    /// Deletes at most `limit` lines that are older than this, and returns how many.
    #[near]
    pub async fn sweep_ledger(&self, older_ms: u64, limit: u32) -> Result<u64, StoreError> {
        self.write_by_age("sweep", async |transaction| {
            transaction.change(&SWEEP, args![older_ms, limit]).await
        })
        .await
    }
}
