//! Changes of a match's owner or backup, and what happens to the matches of an owner that is gone.
//!
//! Each change is one compare-and-swap on the row. Any node may request any change; if several request the same one, only one of them
//! gets the match. While a match is held under a lease, no other node changes it before the lease has expired by the database's clock.
//! No match is given up on one node's judgement: the statement that loses or restarts it checks that its owner has stopped renewing its row.
//! A [parked](super::parked) match has an owner of generation 0, and is neither lost nor taken over.

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use rookery_protocol::{MatchId, NodeName};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::by_clock::EXPIRY_PAUSE;
use super::matches::{Cas, Configuration, MatchRow, MatchStatus, READ, ids, match_row, returning};
use super::nodes::NodeLife;
use super::sql::{Arg, Sql, Transaction, args};
use super::{Store, StoreError};

/// What happened to the matches of a node that has stopped.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct WrittenOff {
    pub lost: Vec<MatchId>,
    /// The matches that now have another owner, and were not started yet.
    pub reassigned: Vec<MatchRow>,
}

/// A change of ownership.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Swap {
    pub id: MatchId,
    pub from: Configuration,
    /// The match's new owner, backup and epoch. The epoch must be higher than that of `from`.
    pub to: Configuration,
    /// Whether the match gets a new incarnation, because it continues from an older state than the one whose outputs it has already sent.
    pub new_incarnation: bool,
}

/// Compare-and-swaps a match's owner, backup and epoch. `|| ''` keeps PostgreSQL from searching all matches of the row's owner.
const SWAP: Sql = Sql {
    sqlite: "update matches set epoch = $7, owner = $8, owner_generation = $9, backup = $10, backup_generation = $11,
                 incarnation = incarnation + $12
             where id = $1 and epoch = $2 and owner = $3 and owner_generation = $4 and backup is $5
                 and backup_generation is $6 and ended_at is null
             returning id",
    postgres: "update matches set epoch = $7, owner = $8, owner_generation = $9, backup = $10, backup_generation = $11,
                   incarnation = incarnation + $12
               where id = $1 and epoch = $2 and owner || '' = $3 and owner_generation = $4
                   and backup is not distinct from $5 and backup_generation is not distinct from $6 and ended_at is null
               returning id",
};

/// Expands to the SQL condition that a match is held under its node's lease. No other node may change it before the lease expires.
macro_rules! leased {
    () => {
        "ended_at is null and (kind = 'zone' or name is not null or durability = 'stored')"
    };
}

/// Expands to the SQL condition that a match goes to another node once its owner's lease has expired: it is held under that lease, or was
/// given up and waits to be restored.
macro_rules! awaits_lease {
    () => {
        "ended_at is null and (kind = 'zone' or name is not null or durability = 'stored'
             or status = 'starting' and incarnation > 0 and is_logged = 1)"
    };
}

/// Expands to the start of a statement that gives up matches without a lease. One with a write log waits to be restored, and any other is
/// lost.
macro_rules! give_up {
    () => {
        "update matches set epoch = epoch + is_logged, incarnation = incarnation + is_logged,
             status = case is_logged when 1 then 'starting' else 'lost' end, reason = case is_logged when 0 then 'node_died' end,
             ended_at = case is_logged when 0 then (select now_ms from clock) end "
    };
}

/// Expands to the SQL condition that the lease of node `n` is valid by the database's clock. A renewal far in the future was made before
/// that clock was set back, and does not count.
macro_rules! holds_lease {
    () => {
        "n.renewed_at > (select now_ms from clock) - $1 and n.renewed_at <= (select now_ms from clock) + $1"
    };
}

pub(super) use holds_lease;

/// Expands to the SQL condition that a match has no backup, and that its owner's lease has expired or another run of that node is
/// registered. Use it only for reading; statements that take matches over use [`lapsed`].
macro_rules! lease_is_over {
    () => {
        concat!(
            "backup is null and owner_generation > 0 and not exists (
                 select 1 from nodes n where n.name = matches.owner and n.generation = matches.owner_generation and ",
            holds_lease!(),
            ")"
        )
    };
}

/// Builds the SQL for `lapsed`: the node processes whose lease has expired, locked until the end of the transaction.
///
/// Without the lock, PostgreSQL would let a node renew its lease and read that it still owns its matches while an earlier statement is
/// taking them. With it, either the renewal waits and then sees what was taken, or the renewal comes first and nothing is taken.
macro_rules! lapsed {
    ($lock:literal) => {
        concat!(
            "with lapsed as materialized (
                 select n.name, n.generation from nodes n where not (",
            holds_lease!(),
            ") and exists (select 1 from matches m where m.owner = n.name and m.owner_generation = n.generation
                               and m.owner_generation > 0 and m.ended_at is null) ",
            $lock,
            ") "
        )
    };
}

/// Expands to the SQL condition that a match has no backup and its owner is gone: the owner is in [`lapsed`], or another run of that node
/// is registered, which is final.
macro_rules! owner_is_over {
    () => {
        "backup is null and owner_generation > 0 and (
             exists (select 1 from lapsed l where l.name = matches.owner and l.generation = matches.owner_generation)
             or not exists (
                 select 1 from nodes n where n.name = matches.owner and n.generation = matches.owner_generation))"
    };
}

/// Expands to the SQL condition that another node can continue a match, because it was never started or is saved.
macro_rules! can_return {
    () => {
        "(status = 'starting' or kind = 'zone' or durability = 'stored' or is_logged = 1)"
    };
}

pub(super) use can_return;

/// Encodes the node processes whose matches a statement must skip, as a list of `name generation` strings.
pub(super) fn spared_list(spared: &[NodeLife]) -> Arg {
    Arg::list(spared.iter().map(|life| format!("{} {}", life.name, life.generation)))
}

/// Gives up a dead node's running matches that have neither a backup nor a lease.
///
/// Here and in other statements about a node's matches, `owner_generation > 0` selects an index that excludes sleeping matches. Without it,
/// when most matches sleep, PostgreSQL expects any owner to have them all, and would read them.
const LOSE: Sql = Sql::both(concat!(
    give_up!(),
    "where owner = $1 and owner_generation <= $2 and status = 'running' and backup is null and ended_at is null
         and owner_generation > 0 and kind = 'match' and name is null and durability <> 'stored'
     returning id, status"
));

macro_rules! has_stopped {
    ($lock:literal) => {
        concat!(
            "with silent as materialized (select 1 from nodes n where n.name = $2 and n.generation = $3 and not (",
            holds_lease!(),
            ") ",
            $lock,
            ") select exists (select 1 from silent) or not exists (select 1 from nodes where name = $2 and generation = $3) as has_stopped"
        )
    };
}

/// Checks whether a node process is superseded or has stopped renewing its row. It locks the row as [`lapsed`] does.
const HAS_STOPPED: Sql = Sql {
    sqlite: has_stopped!(""),
    postgres: has_stopped!("for share of n skip locked"),
};

/// Builds the statement that marks named matches without a saved state as lost, once their owner's lease has expired.
macro_rules! lose_unleased {
    ($lock:literal, $spared:literal) => {
        concat!(
            lapsed!($lock),
            "update matches set status = 'lost', reason = 'node_died', ended_at = (select now_ms from clock) where ",
            leased!(),
            " and ",
            owner_is_over!(),
            " and not ",
            can_return!(),
            " and owner || ' ' || owner_generation not in (",
            $spared,
            ") returning id"
        )
    };
}

const LOSE_UNLEASED: Sql = Sql {
    sqlite: lose_unleased!("", "select value from json_each($2)"),
    postgres: lose_unleased!(
        "for share of n skip locked",
        "select v from jsonb_array_elements_text($2::jsonb) as r (v)"
    ),
};

/// Builds the statement that gives up matches without a lease, if their node is neither in the cluster ($2) nor renewing its row.
macro_rules! lose_abandoned {
    ($lock:literal, $present:literal) => {
        concat!(
            lapsed!($lock),
            give_up!(),
            "where ended_at is null and not (",
            awaits_lease!(),
            ") and created_at < (select now_ms from clock) - $1 and ",
            owner_is_over!(),
            " and owner not in (",
            $present,
            ") returning id, status"
        )
    };
}

const LOSE_ABANDONED: Sql = Sql {
    sqlite: lose_abandoned!("", "select value from json_each($2)"),
    postgres: lose_abandoned!(
        "for share of n skip locked",
        "select v from jsonb_array_elements_text($2::jsonb) as r (v)"
    ),
};

const COUNT_UNLEASED: Sql = Sql::both(concat!(
    "select count(*) as unleased from matches where ",
    awaits_lease!(),
    " and ",
    lease_is_over!()
));

/// Builds the statement that takes over matches whose owner's lease has expired. A match that was running gets a new incarnation, because
/// it continues from an older state than the one whose outputs it has sent. Any other match is simply started on the new owner.
macro_rules! take_over {
    ($lock_node:literal, $lock:literal) => {
        concat!(
            lapsed!($lock_node),
            "update matches set owner = $2, owner_generation = $3, epoch = epoch + 1, status = 'starting',
                 incarnation = incarnation + case status when 'running' then 1 else 0 end
             where id in (select id from matches where ",
            awaits_lease!(),
            " and ",
            owner_is_over!(),
            " and ",
            can_return!(),
            " and not (owner = $2 and owner_generation = $3) order by id limit $4",
            $lock,
            ")",
            returning!()
        )
    };
}

const TAKE_OVER: Sql = Sql {
    sqlite: take_over!("", ""),
    postgres: take_over!("for share of n skip locked", " for update skip locked"),
};

const RETAKE: Sql = Sql::both(concat!(
    "update matches set epoch = epoch + 1, status = 'starting', incarnation = incarnation + 1, backup = null,
         backup_generation = null
     where id = $1 and epoch = $2 and owner = $3 and owner_generation = $4 and status = 'running'",
    returning!()
));

const LEASED_BY: Sql = Sql::both(concat!(
    "select id, epoch from matches where owner = $1 and owner_generation = $2 and owner_generation > 0 and status = 'running' and ",
    leased!(),
    " order by id"
));

const RUNNING_ON: Sql = Sql::both(
    "select id, epoch from matches
     where owner = $1 and owner_generation = $2 and owner_generation > 0 and status = 'running' and ended_at is null",
);

const LOSE_MISSING: Sql = Sql::both(
    "update matches set status = 'lost', reason = 'missing', ended_at = (select now_ms from clock)
    where id = $1 and epoch = $2 and status = 'running' and ended_at is null returning id",
);

/// Leaves out the matches that are to be restored. Nodes share those by their room, once the owner's lease is over.
const REASSIGN: Sql = Sql {
    sqlite: concat!(
        "update matches set owner = $3, owner_generation = $4, epoch = epoch + 1, backup = null, backup_generation = null
         where id in (select id from matches where owner = $1 and owner_generation <= $2 and status = 'starting'
                          and ended_at is null and (incarnation = 0 or is_logged = 0) order by id limit $5)",
        returning!()
    ),
    postgres: concat!(
        "update matches set owner = $3, owner_generation = $4, epoch = epoch + 1, backup = null, backup_generation = null
         where id in (select id from matches where owner = $1 and owner_generation <= $2 and status = 'starting'
                          and ended_at is null and (incarnation = 0 or is_logged = 0) order by id limit $5 for update skip locked)",
        returning!()
    ),
};

#[boxed]
impl Store {
    /// Changes the owner of a live match if its row still equals `from` in every part.
    #[near]
    pub async fn swap_owner(&self, swap: &Swap) -> Result<Cas, StoreError> {
        let Swap {
            id,
            from,
            to,
            new_incarnation,
        } = swap;
        self.write("swap_owner", async |transaction| {
            let args = args![
                id.to_string(),
                from.epoch,
                from.owner.name.as_str(),
                from.owner.generation,
                from.backup.as_ref().map(|backup| backup.name.as_str()),
                from.backup.as_ref().map(|backup| backup.generation),
                to.epoch,
                to.owner.name.as_str(),
                to.owner.generation,
                to.backup.as_ref().map(|backup| backup.name.as_str()),
                to.backup.as_ref().map(|backup| backup.generation),
                i64::from(*new_incarnation),
            ];
            if transaction.row(&SWAP, args).await?.is_some() {
                return Ok(Cas::Done);
            }
            match transaction.row(&READ, args![id.to_string()]).await? {
                None => Ok(Cas::Superseded(None)),
                Some(row) => {
                    let row = match_row(&row)?;
                    // The new epoch is above the old one, and only one swap can lead to it. So this was an earlier
                    // attempt of the same swap.
                    if row.configuration == *to && row.status.is_live() {
                        Ok(Cas::Done)
                    } else {
                        Ok(Cas::Superseded(Some(Box::new(row))))
                    }
                }
            }
        })
        .await
    }

    /// Gives up a dead node's running matches that have neither a backup nor a lease, up to the given generation of the node. Those with a
    /// write log become `starting`, and the others are lost and returned. Use it only for a node process that is known to have ended, such
    /// as the caller's own. For any other, see [`Store::write_off`].
    #[near]
    pub async fn lose_matches_of(&self, node: &NodeName, up_to_generation: u64) -> Result<Vec<MatchId>, StoreError> {
        self.write("lose_matches", async |transaction| {
            give_up(transaction, &LOSE, args![node.as_str(), up_to_generation]).await
        })
        .await
    }

    /// Does what [`Store::lose_matches_of`] and [`Store::reassign_starting`] do, for a node process suspected to be dead. Returns `None` if
    /// the database does not confirm that: the node renewed its row within `silent_ms`, or the database has not been up that long.
    #[near]
    pub async fn write_off(
        &self,
        life: &NodeLife,
        silent_ms: u64,
        to: &NodeLife,
        limit: u32,
    ) -> Result<Option<WrittenOff>, StoreError> {
        let (name, generation) = (life.name.as_str(), life.generation);
        self.write_by_lease("lose_matches", silent_ms, async |transaction, silent_ms| {
            let row = transaction
                .row(&HAS_STOPPED, args![silent_ms, name, generation])
                .await?;
            if !row.map_or(Ok(false), |row| row.get("has_stopped"))? {
                return Ok(None);
            }
            let lost = give_up(transaction, &LOSE, args![name, generation]).await?;
            let args = args![name, generation, to.name.as_str(), to.generation, limit];
            let reassigned = transaction
                .rows(&REASSIGN, args)
                .await?
                .iter()
                .map(match_row)
                .collect::<Result<_, _>>()?;
            Ok(Some(WrittenOff { lost, reassigned }))
        })
        .await
    }

    /// Marks a match as lost whose row says `running`, but which its owner does not have. Returns whether the row still had this epoch.
    #[near]
    pub async fn lose_missing(&self, id: MatchId, epoch: u64) -> Result<bool, StoreError> {
        self.write("lose_matches", async |transaction| {
            let lost = ids(&transaction.rows(&LOSE_MISSING, args![id.to_string(), epoch]).await?)?;
            super::ends::follow_up(transaction, &lost).await?;
            Ok(!lost.is_empty())
        })
        .await
    }

    /// Returns all running matches of this node process, with their epochs.
    pub async fn running_on(&self, owner: &NodeLife) -> Result<BTreeMap<MatchId, u64>, StoreError> {
        let rows = self
            .read(
                "list_matches",
                &RUNNING_ON,
                args![owner.name.as_str(), owner.generation],
            )
            .await?;
        rows.iter()
            .map(|row| Ok((row.parse("id")?, row.unsigned("epoch")?)))
            .collect()
    }

    /// How many matches have no owner with a valid lease.
    pub async fn count_unleased(&self, lease_ms: u64) -> Result<u64, StoreError> {
        let args = args![self.effective_lease_ms(lease_ms)];
        let rows = self.read("count_unleased", &COUNT_UNLEASED, args).await?;
        rows.first().map_or(Ok(0), |row| row.unsigned("unleased"))
    }

    /// Marks named matches as lost if their owner's lease has expired and they have no saved state, except the matches of the spared nodes.
    /// Any node may request this; each match is returned to the one that marked it.
    #[near]
    pub async fn lose_unleased_except(&self, lease_ms: u64, spared: &[NodeLife]) -> Result<Vec<MatchId>, StoreError> {
        self.write_by_lease("lose_matches", lease_ms, async |transaction, lease_ms| {
            let rows = transaction
                .rows(&LOSE_UNLEASED, args![lease_ms, spared_list(spared)])
                .await?;
            let ids = ids(&rows)?;
            super::ends::follow_up(transaction, &ids).await?;
            Ok(ids)
        })
        .await
    }

    /// Gives up matches without a lease if neither their node nor one that saw it die will do it: the node is not in `present` and
    /// has not renewed its row for `silent_ms`, or another run of it is registered. Returns those that are lost.
    #[near]
    pub async fn lose_abandoned(&self, present: &[&str], silent_ms: u64) -> Result<Vec<MatchId>, StoreError> {
        let args = args![silent_ms, json!(present).to_string()];
        self.write_by_clock("lose_matches", EXPIRY_PAUSE, async |transaction| {
            give_up(transaction, &LOSE_ABANDONED, args).await
        })
        .await
    }

    /// Makes `to` the owner of matches whose owner's lease has expired by the database's clock, or whose owner is
    /// superseded by a later run of its node. Their status is `starting`, under the next epoch, and under the next
    /// incarnation if they were running. Any node may request this; each match is returned to one of them.
    #[near]
    pub async fn take_over_unleased(
        &self,
        to: &NodeLife,
        lease_ms: u64,
        limit: u32,
    ) -> Result<Vec<MatchRow>, StoreError> {
        self.write_by_lease("take_over", lease_ms, async |transaction, lease_ms| {
            take_over(transaction, to, lease_ms, limit).await
        })
        .await
    }

    /// Restarts a match from its saved state, under the next epoch and incarnation, because its owner should run it and
    /// does not. None if the row no longer names this owner and epoch.
    #[near]
    pub async fn retake_match(
        &self,
        id: MatchId,
        epoch: u64,
        owner: &NodeLife,
    ) -> Result<Option<MatchRow>, StoreError> {
        let args = args![id.to_string(), epoch, owner.name.as_str(), owner.generation];
        self.write("take_over", async |transaction| {
            let row = transaction.row(&RETAKE, args).await?;
            row.as_ref().map(match_row).transpose()
        })
        .await
    }

    /// Returns the running matches that this node process holds under its lease, with their epochs.
    pub async fn leased_by(&self, owner: &NodeLife) -> Result<BTreeMap<MatchId, u64>, StoreError> {
        let args = args![owner.name.as_str(), owner.generation];
        let rows = super::sql::urgently(self.read("list_matches", &LEASED_BY, args)).await?;
        rows.iter()
            .map(|row| Ok((row.parse("id")?, row.unsigned("epoch")?)))
            .collect()
    }

    /// Assigns matches that a dead node (up to this generation) never started to another owner, under the next epoch
    /// and without a backup. Any node may request this; each match is returned to one of them.
    #[near]
    pub async fn reassign_starting(
        &self,
        from: &NodeName,
        up_to_generation: u64,
        to: &NodeLife,
        limit: u32,
    ) -> Result<Vec<MatchRow>, StoreError> {
        let args = args![from.as_str(), up_to_generation, to.name.as_str(), to.generation, limit];
        self.write("reassign_matches", async |transaction| {
            let rows = transaction.rows(&REASSIGN, args).await?;
            rows.iter().map(match_row).collect()
        })
        .await
    }
}

/// Runs a statement that gives up matches and returns their ids and statuses. Returns those that are lost.
#[boxed]
pub(super) async fn give_up(
    transaction: &mut Transaction,
    sql: &Sql,
    args: Vec<Arg>,
) -> Result<Vec<MatchId>, StoreError> {
    let mut lost = Vec::new();
    for row in transaction.rows(sql, args).await? {
        if row.parse::<MatchStatus>("status")? == MatchStatus::Lost {
            lost.push(row.parse("id")?);
        }
    }
    super::ends::follow_up(transaction, &lost).await?;
    Ok(lost)
}

/// Carries out [`Store::take_over_unleased`] in this transaction.
#[boxed]
pub async fn take_over(
    transaction: &mut Transaction,
    to: &NodeLife,
    lease_ms: u64,
    limit: u32,
) -> Result<Vec<MatchRow>, StoreError> {
    let args = args![lease_ms, to.name.as_str(), to.generation, limit];
    let rows = transaction.rows(&TAKE_OVER, args).await?;
    rows.iter().map(match_row).collect()
}
