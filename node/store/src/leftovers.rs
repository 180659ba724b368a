//! Deletes rows that nothing needs any more: the effects of matches that have ended, and nodes that are long gone.

use rookery_boxed::boxed;

use super::sql::{Sql, args};
use super::{Store, StoreError};

/// Deletes the records of applied effects of ended matches. It takes one index step per match, however many rows a live match has.
const SWEEP_EFFECTS: Sql = Sql {
    sqlite: "with recursive known (id) as (
                 select min(match_id) from applied_effects
                 union all
                 select (select min(match_id) from applied_effects where match_id > id) from known where id is not null)
             delete from applied_effects where (match_id, incarnation, event, idx) in (
                 select e.match_id, e.incarnation, e.event, e.idx
                 from known k cross join matches m on m.id = k.id cross join applied_effects e on e.match_id = m.id
                 where m.ended_at <= (select now_ms from clock) - $1 limit $2)",
    postgres: "with recursive known (id) as (
                   select min(match_id) from applied_effects
                   union all
                   select (select min(match_id) from applied_effects where match_id > id) from known where id is not null)
               delete from applied_effects where ctid = any (array(
                   select e.ctid from known k, lateral (
                       select ctid from applied_effects where match_id = k.id order by incarnation, event, idx limit $2) as e
                   where (select ended_at from matches where id = k.id) <= (select now_ms from clock) - $1
                   limit $2))",
};

/// Deletes the rows of nodes that are long gone and that no live match names. All statements treat a missing row like that of a cleanly
/// stopped node (`renewed_at` is 0): all runs of that node are over. A node without a row takes the current time as its next generation, so
/// the deleted generation must be far in the past. The `order by` makes PostgreSQL use the index by owner; with `not exists` it would read
/// all sleeping matches.
const SWEEP_NODES: Sql = Sql::both(
    "delete from nodes
     where renewed_at < (select now_ms from clock) - $1 and generation < (select now_ms from clock) - $1
         and (select 1 from matches m where m.owner = nodes.name and m.ended_at is null order by m.status limit 1) is null
         and not exists (select 1 from matches m where m.backup = nodes.name and m.backup is not null and m.ended_at is null)",
);

/// Deletes the commit counters (`write_marks`) of node processes that have ended and have not written for a week.
const SWEEP_MARKS: Sql = Sql::both(
    "delete from write_marks where (node, generation) not in (select name, generation from nodes) and (node, generation) in (
         select node, generation from write_marks group by node, generation having max(abs(at)) < (select now_ms from clock) - 604800000)",
);

#[boxed]
impl Store {
    /// Forgets at most `limit` effects of matches that ended at least this long ago, and returns how many.
    #[near]
    pub async fn sweep_effects(&self, over_for_ms: u64, limit: u32) -> Result<u64, StoreError> {
        self.write_by_age("sweep", async |transaction| {
            transaction.change(&SWEEP_EFFECTS, args![over_for_ms, limit]).await
        })
        .await
    }

    /// Deletes the rows of nodes that have neither started nor renewed their row for this long, and that no live match
    /// names. Returns how many.
    #[near]
    pub async fn sweep_nodes(&self, silent_for_ms: u64) -> Result<u64, StoreError> {
        self.write_by_age("sweep", async |transaction| {
            transaction.change(&SWEEP_MARKS, args![]).await?;
            transaction.change(&SWEEP_NODES, args![silent_for_ms]).await
        })
        .await
    }
}
