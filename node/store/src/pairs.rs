//! Changes the ownership of matches that have both an owner and a backup. Normally these two nodes update the match's row themselves, many
//! rows in one statement when a node has died. A third node updates it only when neither of them can still be alive.

use std::collections::BTreeMap;
use std::time::Duration;

use rookery_boxed::boxed;
use rookery_ownership::row::Swap;
use rookery_protocol::MatchId;
use serde_json::json;

use super::by_clock::ENDLESS_MS;
use super::matches::{MatchRow, READ_MANY, columns, match_row};
use super::nodes::NodeLife;
use super::sql::{Arg, Row, Sql, args};
use super::succession::{can_return, give_up, holds_lease, spared_list};
use super::{Store, StoreError};

/// Compare-and-swaps the epoch, owner and backup of running matches. Each input row is `[id, epoch, owner, generation, backup,
/// generation]`, followed by the new values of the last five. PostgreSQL locks the rows in id order, so that an owner and a backup that ask
/// at the same time do not deadlock. It also returns the rows that it changed.
pub(super) const SWAP: Sql = Sql {
    sqlite: "update matches set epoch = r.value ->> 6, owner = r.value ->> 7, owner_generation = r.value ->> 8,
                 backup = r.value ->> 9, backup_generation = r.value ->> 10
             from json_each($1) as r
             where matches.id = r.value ->> 0 and epoch = r.value ->> 1 and +owner = r.value ->> 2
                 and owner_generation = r.value ->> 3 and +backup is r.value ->> 4 and backup_generation is r.value ->> 5
                 and status = 'running'",
    postgres: concat!(
        "with r as materialized (
             select l.id, a.v from (select v from jsonb_array_elements($1::jsonb) as a (v) order by v ->> 0) as a,
                 lateral (select id from matches where id = a.v ->> 0 for no key update) as l)
         update matches m set epoch = (r.v ->> 6)::bigint, owner = r.v ->> 7, owner_generation = (r.v ->> 8)::bigint,
             backup = r.v ->> 9, backup_generation = (r.v ->> 10)::bigint
         from r
         where m.id = r.id and m.id = any (array(select id from r)) and epoch = (r.v ->> 1)::bigint and owner = r.v ->> 2
             and owner_generation = (r.v ->> 3)::bigint and backup is not distinct from r.v ->> 4
             and backup_generation is not distinct from (r.v ->> 5)::bigint and status = 'running'
         returning ",
        columns!()
    ),
};

/// Builds an input row for [`SWAP`] by which an owner gives up its match. The new owner is `name` with `generation`.
pub(super) fn giving_up(id: MatchId, from: &super::Configuration, name: &str, generation: u64) -> serde_json::Value {
    let (epoch, owner) = (from.epoch, &from.owner);
    let (backup, backup_generation) = from.backup.as_ref().map(|life| (&life.name, life.generation)).unzip();
    json!([
        id,
        epoch,
        owner.name,
        owner.generation,
        backup,
        backup_generation,
        epoch + 1,
        name,
        generation,
        null,
        null
    ])
}

const BACKED_UP_BY: Sql = Sql::both(
    "select id, epoch from matches where backup = $1 and backup_generation = $2 and backup is not null and ended_at is null",
);

/// Builds the SQL for `alive`, the node processes that may still act: all registered ones, except those whose lease has expired or whose
/// witnesses no longer vouch for them. The excluded rows are locked, so a renewal is ordered before or after the statement.
macro_rules! alive {
    ($lock:literal) => {
        concat!(
            "with lapsed as materialized (select n.name from nodes n where not (",
            holds_lease!(),
            ") or n.given_up_at = n.renewed_at ",
            $lock,
            "), alive as materialized (select name, generation from nodes where name not in (select name from lapsed)) "
        )
    };
}

macro_rules! both_are_over {
    () => {
        " where backup is not null and ended_at is null
              and not exists (select 1 from alive a where a.name = owner and a.generation = owner_generation)
              and not exists (select 1 from alive a where a.name = backup and a.generation = backup_generation)"
    };
}

const ANY_DEAD_PAIR: Sql = Sql::both(concat!(
    alive!(""),
    "select id from matches",
    both_are_over!(),
    " limit 1"
));

/// Expands to the SQL condition that a running match has a write log and no lease. It is taken over only once it is `starting`.
macro_rules! is_to_restore {
    () => {
        "is_logged = 1 and status = 'running' and name is null and durability <> 'stored'"
    };
}

/// Builds the statement that handles matches whose owner and backup are both gone: it removes the backup, and marks the match as lost
/// unless another node can continue it.
///
/// Matches of the `$spared` nodes are skipped, because they may have announced wins whose commits are still pending, and restoring the
/// match would undo those. But their region may be gone for good, so a `stored` match is spared for only three minutes.
macro_rules! dissolve {
    ($lock:literal, $spared:literal) => {
        concat!(
            alive!($lock),
            "update matches set epoch = epoch + 1, backup = null, backup_generation = null, incarnation = incarnation + case when ",
            is_to_restore!(),
            " then 1 else 0 end, status = case when ",
            is_to_restore!(),
            " then 'starting' when ",
            can_return!(),
            " then status else 'lost' end, reason = case when not ",
            can_return!(),
            " then 'node_died' end, ended_at = case when not ",
            can_return!(),
            " then (select now_ms from clock) end",
            both_are_over!(),
            " and (status = 'starting' or kind = 'zone' or durability = 'stored' and not exists (
                   select 1 from nodes n where n.name = owner and n.renewed_at > (select now_ms from clock) - 180000)
               or owner || ' ' || owner_generation not in (",
            $spared,
            ") and backup || ' ' || backup_generation not in (",
            $spared,
            ")) returning id, status"
        )
    };
}

const DISSOLVE: Sql = Sql {
    sqlite: dissolve!("", "select value from json_each($2)"),
    postgres: dissolve!(
        "for share of n skip locked",
        "select v from jsonb_array_elements_text($2::jsonb) as r (v)"
    ),
};

#[boxed]
impl Store {
    /// Changes the owner and backup of each running match whose row still equals its swap's `from`, and returns the rows of `ids` as they
    /// are afterwards. The row shows whether a swap has happened, so this may be repeated.
    pub async fn swap_and_read(
        &self,
        swaps: &[(MatchId, &Swap<NodeLife>)],
        ids: &[MatchId],
    ) -> Result<BTreeMap<MatchId, MatchRow>, StoreError> {
        let row = |(id, swap): &(MatchId, &Swap<NodeLife>)| {
            let mut row = vec![json!(id)];
            for side in [&swap.from, &swap.to] {
                let backup = side.backup.as_ref();
                row.extend([
                    json!(side.epoch),
                    json!(side.owner.name),
                    json!(side.owner.generation),
                    json!(backup.map(|backup| &backup.name)),
                    json!(backup.map(|backup| backup.generation)),
                ]);
            }
            row
        };
        let rows = json!(swaps.iter().map(row).collect::<Vec<_>>()).to_string();
        self.write_swaps(rows, ids).await
    }

    #[near]
    async fn write_swaps(&self, rows: String, ids: &[MatchId]) -> Result<BTreeMap<MatchId, MatchRow>, StoreError> {
        self.write("swap_owner", async |transaction| {
            let mut swapped = by_id(&transaction.rows(&SWAP, args![rows]).await?)?;
            let (mut found, mut others) = (BTreeMap::new(), Vec::new());
            for id in ids {
                match swapped.remove(id) {
                    Some(row) => _ = found.insert(*id, row),
                    None => others.push(id),
                }
            }
            if !others.is_empty() {
                found.extend(by_id(&transaction.rows(&READ_MANY, vec![Arg::list(others)]).await?)?);
            }
            Ok(found)
        })
        .await
    }

    /// The rows of these matches, live or ended.
    #[near]
    pub async fn read_matches(&self, ids: &[MatchId]) -> Result<BTreeMap<MatchId, MatchRow>, StoreError> {
        let rows = self
            .read("read_match", &READ_MANY, args![json!(ids).to_string()])
            .await?;
        by_id(&rows)
    }

    /// Returns the live matches that this node process backs up, with their epochs.
    pub async fn backed_up_by(&self, backup: &NodeLife) -> Result<BTreeMap<MatchId, u64>, StoreError> {
        let args = args![backup.name.as_str(), backup.generation];
        let rows = self.read("list_matches", &BACKED_UP_BY, args).await?;
        rows.iter()
            .map(|row| Ok((row.parse("id")?, row.unsigned("epoch")?)))
            .collect()
    }

    /// Removes the backup from matches whose owner and backup have both been superseded or have let this lease expire. Saved matches are
    /// then taken over like any other without a backup. The others are lost, and are returned to the node that marked them. A match is left
    /// alone if one of the spared nodes is its owner or backup, except for zones, and for `stored` matches after three minutes.
    #[near]
    pub async fn dissolve_dead_pairs_except(
        &self,
        lease_ms: u64,
        spared: &[NodeLife],
    ) -> Result<Vec<MatchId>, StoreError> {
        let args = args![self.effective_lease_ms(lease_ms)];
        if self.read("count_unleased", &ANY_DEAD_PAIR, args).await?.is_empty() {
            return Ok(Vec::new());
        }
        let whole_lease = Duration::from_millis(lease_ms);
        self.write_by_lease("take_over", lease_ms, async |transaction, lease_ms| {
            // A pair that is cut off from the database cannot renew, so a step of the clock begins the whole lease again.
            let lease_ms = if self.clock_stepped_within(whole_lease) {
                ENDLESS_MS
            } else {
                lease_ms
            };
            give_up(transaction, &DISSOLVE, args![lease_ms, spared_list(spared)]).await
        })
        .await
    }
}

fn by_id(rows: &[Row]) -> Result<BTreeMap<MatchId, MatchRow>, StoreError> {
    rows.iter().map(|row| match_row(row).map(|row| (row.id, row))).collect()
}
