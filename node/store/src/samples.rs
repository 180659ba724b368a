//! Stores recent metric samples of all nodes. They are in the database so that a node's samples outlive it.

use rookery_boxed::boxed;

use super::sql::{Arg, Sql, args};
use super::{Store, StoreError};

/// How long a sample is kept.
pub const SAMPLES_KEPT_MS: u64 = 3_600_000;

/// Inserts a node's metric samples. Each input row is `[age_ms, figures]`. Timestamps use the database's clock, so that nodes with
/// different clocks share one time axis.
const APPEND: Sql = Sql {
    sqlite: "insert into node_samples (at, node, figures)
             select (select now_ms from clock) - (r.value ->> 0), $2, r.value ->> 1 from jsonb_each($1) as r where true
             on conflict do nothing",
    postgres: "insert into node_samples (at, node, figures)
               select (select now_ms from clock) - (r.v ->> 0)::bigint, $2, r.v ->> 1
               from jsonb_array_elements($1::jsonb) as r (v)
               on conflict do nothing",
};

const SWEEP: Sql = Sql::both(
    "delete from node_samples where (at, node) in (
         select at, node from node_samples where at < (select now_ms from clock) - $1 order by at limit $2)",
);

const READ: Sql = Sql::both(
    "select now_ms, at, node, figures from (select now_ms from clock limit 1) as c
     left join node_samples on at > $1 and at >= now_ms - $2 order by at, node",
);

/// The metrics of one node at one time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SampleRow {
    /// Unix milliseconds of the database's clock.
    pub at: u64,
    pub node: String,
    /// The sampled metrics, as JSON text.
    pub figures: String,
}

#[boxed]
impl Store {
    /// Adds samples of a node, each with its age in milliseconds.
    pub async fn append_samples(&self, node: &str, samples: &[(u64, String)]) -> Result<(), StoreError> {
        let args = vec![Arg::list(samples), node.into()];
        self.write_alone("append_samples", &APPEND, args).await.map(drop)
    }

    /// Deletes at most so many old samples, of all nodes.
    pub async fn sweep_samples(&self, limit: u32) -> Result<(), StoreError> {
        let args = args![SAMPLES_KEPT_MS, limit];
        self.write_alone("sweep", &SWEEP, args).await.map(drop)
    }

    /// Returns the database's time, and the samples after `after_ms`, the oldest first.
    pub async fn read_samples(&self, after_ms: u64) -> Result<(u64, Vec<SampleRow>), StoreError> {
        let (mut now_ms, mut samples) = (0, Vec::new());
        let after_ms = after_ms.min(i64::MAX as u64);
        for row in self
            .read("read_samples", &READ, args![after_ms, SAMPLES_KEPT_MS])
            .await?
        {
            now_ms = row.unsigned("now_ms")?;
            if let Some(node) = row.get::<Option<String>>("node")? {
                let (at, figures) = (row.unsigned("at")?, row.get("figures")?);
                samples.push(SampleRow { at, node, figures });
            }
        }
        Ok((now_ms, samples))
    }
}
