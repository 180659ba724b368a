//! Erases a player. One transaction writes the tombstone and deletes the account. Then the tables are walked in bounded transactions.
//!
//! The walk keeps no state: it may be cut off at any point, and repeated by any number of nodes at once. The tombstone stores when the walk
//! is due. The walk runs a second time a minute later, to catch anything that was written meanwhile.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use rookery_boxed::boxed;
use rookery_protocol::{MatchId, PlayerId};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::marks::{in_list, mark};
use super::tables::{Step, TABLES};
use super::webhooks;
use crate::boards::write_moves;
use crate::claims::LOCK_PLAYER;
use crate::jobs::{self, Entry, JobTarget, NewJob};
use crate::relations::draft::SocialDraft;
use crate::relations::{Relate, SocialLimits, Target, rows};
use crate::sql::{Arg, Row, Sql, Transaction, args};
use crate::tickets::FormedPlayer;
use crate::{News, Store, StoreError};

/// The type of the webhook that reports a player's erasure.
pub const PLAYER_ERASED: &str = "player.erased";

/// The pause after each full batch of an erasure, which lets other processes write to a SQLite file.
const STEP_PAUSE: Duration = Duration::from_millis(5);

/// Who has asked for an erasure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErasureCause {
    Operator,
    Player,
    Expiry,
}

impl ErasureCause {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Operator => "operator",
            Self::Player => "player",
            Self::Expiry => "expiry",
        }
    }
}

/// The outcome of some work on an erasure.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasureProgress {
    /// The rows that were deleted or emptied.
    pub removed: u64,
    pub is_done: bool,
}

/// Inserts an erased player's tombstone. The node that starts the erasure has 15 s to do it. After that, any node may continue it.
const BURY: Sql = Sql::both(
    "insert into erased_players (player, cause, erased_at, due_at) select $1, $2, now_ms, now_ms + 15000 from clock where true
     on conflict do nothing",
);

const ERASED_AT: Sql = Sql::both("select erased_at from erased_players where player = $1");

const ERASED_AMONG: Sql = in_list!("select player from erased_players where player");

const DONE: Sql = Sql::both(
    "update erased_players set done_at = (select now_ms from clock), due_at = (select now_ms from clock) + 60000
     where player = $1 and done_at is null returning cause, erased_at",
);

const DONE_AGAIN: Sql =
    Sql::both("update erased_players set due_at = null where player = $1 and due_at <= (select now_ms from clock)");

const DUE: Sql =
    Sql::both("select player from erased_players where due_at <= (select now_ms from clock) order by due_at limit 100");

/// Selects ended matches of erased players whose records are due to be emptied. Each record is emptied a second time a minute later,
/// because a match's last log lines and its recording are written after its end.
const RECORDS_DUE: Sql = Sql::both(
    "select match_id as id from erased_matches e
     where due_at <= (select now_ms from clock) and (select ended_at from matches where id = e.match_id) is not null limit 20",
);

/// Reschedules the emptying of erased players' match records: a minute later after the first time, and never after the second. The row in
/// `erased_matches` stays, so that nodes know that their copies of the record are invalid.
const POSTPONE: Sql = in_list!(
    "update erased_matches set due_at = case when due_at = 0 then (select now_ms from clock) + 60000 else 253370764800000 end
     where match_id"
);

const IS_RECORD_ERASED: Sql = Sql::both(
    "select 1 from erased_matches where match_id = $1 and (select ended_at from matches where id = $1) is not null",
);

#[boxed]
impl Store {
    /// Deletes a player's account and stops all writes for them. [`Store::continue_erasure`] removes the rest. Returns whether this call
    /// has begun the erasure.
    #[near]
    pub async fn begin_erasure(&self, player: PlayerId, cause: ErasureCause) -> Result<bool, StoreError> {
        self.write("erase_player", async |transaction| {
            bury(transaction, player, cause).await
        })
        .await
    }

    /// When a player was erased.
    pub async fn erased_at(&self, player: PlayerId) -> Result<Option<u64>, StoreError> {
        let rows = self.read("read_player", &ERASED_AT, args![player.to_string()]).await?;
        rows.first().map(|row| row.unsigned("erased_at")).transpose()
    }

    /// Returns the given players who are erased.
    pub async fn erased_among(&self, players: BTreeSet<PlayerId>) -> Result<BTreeSet<PlayerId>, StoreError> {
        let rows = self
            .read("read_player", &ERASED_AMONG, vec![Arg::list(players)])
            .await?;
        rows.iter().map(|row| row.parse("player")).collect()
    }

    /// Some players whose erasure is to be continued now.
    pub async fn due_erasures(&self) -> Result<Vec<PlayerId>, StoreError> {
        let rows = self.read("erase_player", &DUE, args![]).await?;
        rows.iter().map(|row| row.parse("player")).collect()
    }

    /// Removes the remaining data of a player who has a tombstone. It stops at `until`, but runs at least one transaction. The first time
    /// that nothing is left, the `player.erased` webhook is enqueued for the `endpoints`.
    pub async fn continue_erasure(
        &self,
        player: PlayerId,
        endpoints: &[String],
        until: Instant,
    ) -> Result<ErasureProgress, StoreError> {
        self.erase_for(player, endpoints, until.saturating_duration_since(Instant::now()))
            .await
    }

    #[near]
    async fn erase_for(
        &self,
        player: PlayerId,
        endpoints: &[String],
        time: Duration,
    ) -> Result<ErasureProgress, StoreError> {
        let (mut progress, until) = (ErasureProgress::default(), Instant::now() + time);
        if self.erased_at(player).await?.is_none() {
            return Ok(progress);
        }
        self.outwait_writers().await?;
        for step in steps() {
            while let Some(removed) = self.take_step(step, player).await? {
                progress.removed += removed;
                if Instant::now() >= until {
                    return Ok(progress);
                }
                if removed != 1 {
                    tokio::time::sleep(STEP_PAUSE).await;
                }
            }
        }
        while self.empty_records().await? || self.delete_void_recordings().await? {
            if Instant::now() >= until {
                return Ok(progress);
            }
        }
        let finished = self.write("erase_player", async |transaction| {
            finish(transaction, player, endpoints).await
        });
        finished.await?;
        progress.is_done = true;
        Ok(progress)
    }

    /// Empties the records of some ended matches of erased players. Returns whether there were any.
    #[near]
    pub async fn empty_records(&self) -> Result<bool, StoreError> {
        let matches = ids(&self.read("erase_player", &RECORDS_DUE, args![]).await?)?;
        if matches.is_empty() {
            return Ok(false);
        }
        self.write("erase_player", async |transaction| {
            for step in steps() {
                if let Step::Record(sql) = step {
                    transaction.change(sql, vec![Arg::list(&matches)]).await?;
                }
            }
            webhooks::empty_marked(transaction, Arg::list(&matches)).await?;
            transaction.change(&POSTPONE, vec![Arg::list(&matches)]).await?;
            Ok(true)
        })
        .await
    }

    /// Whether a match has ended and an erasure has emptied its record, or is about to.
    pub async fn is_record_erased(&self, id: MatchId) -> Result<bool, StoreError> {
        let rows = self.read("read_match", &IS_RECORD_ERASED, args![id.to_string()]);
        Ok(!rows.await?.is_empty())
    }

    /// Runs one transaction of a step, and returns how many rows it has changed. None if nothing is left to do.
    async fn take_step(&self, step: &'static Step, player: PlayerId) -> Result<Option<u64>, StoreError> {
        let find = match step {
            Step::Account(_) | Step::Record(_) => return Ok(None),
            Step::Rows { find, .. }
            | Step::Scores { find, .. }
            | Step::Party { find }
            | Step::Webhooks { find }
            | Step::Relations { find, .. }
            | Step::Matches { find, .. }
            | Step::Lineup { find, .. } => find,
        };
        if self
            .read("erase_player", find, args![player.to_string()])
            .await?
            .is_empty()
        {
            return Ok(None);
        }
        let mut news = News::default();
        let changed = self.write("erase_player", async |transaction| {
            change(transaction, step, player, &mut news).await
        });
        match changed.await {
            Ok(changed) => {
                news.send(&self.inner.news);
                Ok(Some(changed))
            }
            // Other transactions lock these rows in another order.
            Err(StoreError::Collision { .. }) => Ok(Some(0)),
            Err(error) => Err(error),
        }
    }
}

fn steps() -> Vec<&'static Step> {
    TABLES.iter().flat_map(|table| table.erase).collect()
}

/// Writes the tombstone and deletes the account. Returns whether the tombstone is new.
pub(super) async fn bury(
    transaction: &mut Transaction,
    player: PlayerId,
    cause: ErasureCause,
) -> Result<bool, StoreError> {
    let id = player.to_string();
    transaction.rows(&LOCK_PLAYER, args![id.as_str()]).await?;
    let is_new = transaction.change(&BURY, args![id.as_str(), cause.as_str()]).await? > 0;
    for step in steps() {
        if let Step::Account(sql) = step {
            transaction.change(sql, args![id.as_str()]).await?;
        }
    }
    Ok(is_new)
}

async fn change(
    transaction: &mut Transaction,
    step: &Step,
    player: PlayerId,
    news: &mut News,
) -> Result<u64, StoreError> {
    let id = player.to_string();
    let of_player = args![id.as_str()];
    match step {
        Step::Account(_) | Step::Record(_) => Ok(0),
        Step::Rows { change, .. } => transaction.change(change, of_player).await,
        Step::Scores { change, .. } => {
            let mut moves = Vec::new();
            for row in transaction.rows(change, of_player).await? {
                moves.extend(row.get::<Option<Vec<u8>>>("place")?.map(|place| (place, -1)));
            }
            write_moves(transaction, &moves).await?;
            news.scores_moved = true;
            Ok(moves.len() as u64)
        }
        Step::Party { .. } => Ok(crate::parties::leave_own(transaction, player).await?.is_some().into()),
        Step::Relations { find, delete } => {
            let found = transaction.rows(find, of_player).await?;
            let targets: Vec<Target> = found.iter().map(rows::target).collect::<Result<_, _>>()?;
            let changes: Vec<Relate> = targets.iter().map(|target| ending(player, *target)).collect();
            let named: Vec<&Relate> = changes.iter().collect();
            let mut draft = SocialDraft::lock(transaction, &named, &[]).await?;
            for change in &changes {
                // Only a group that is gone refuses.
                let _ = draft.social.relate(change, SocialLimits::default());
            }
            news.social = draft.write(transaction).await?;
            for target in &targets {
                let key = args![id.as_str(), target.kind().as_str(), target.to_string()];
                transaction.change(delete, key).await?;
            }
            Ok(targets.len() as u64)
        }
        Step::Matches { find, release } => {
            let matches = ids(&transaction.rows(find, of_player).await?)?;
            mark(transaction, &matches).await?;
            transaction.change(release, vec![Arg::list(&matches), id.into()]).await
        }
        Step::Webhooks { find } => {
            let found = transaction.rows(find, of_player).await?;
            for webhook in &found {
                webhooks::empty_outlived(transaction, player, webhook).await?;
            }
            Ok(found.len() as u64)
        }
        Step::Lineup { find, write } => {
            let found = transaction.rows(find, of_player).await?;
            for row in &found {
                let lineup = serde_json::from_str(&row.get::<String>("players")?);
                let mut lineup: Vec<FormedPlayer> = lineup.unwrap_or_default();
                lineup.retain(|formed| formed.player != player);
                let args = vec![row.get::<String>("id")?.into(), Arg::list(lineup)];
                transaction.change(write, args).await?;
            }
            mark(transaction, &ids(&found)?).await?;
            Ok(found.len() as u64)
        }
    }
}

fn ending(player: PlayerId, target: Target) -> Relate {
    match target {
        Target::Friend(other) => Relate::Unfriend { player, other },
        Target::Block(other) => Relate::Unblock { player, other },
        Target::Group(group) => Relate::Remove {
            by: None,
            player,
            group,
        },
    }
}

async fn finish(transaction: &mut Transaction, player: PlayerId, endpoints: &[String]) -> Result<(), StoreError> {
    transaction.change(&DONE_AGAIN, args![player.to_string()]).await?;
    let Some(row) = transaction.row(&DONE, args![player.to_string()]).await? else {
        return Ok(());
    };
    let data = json!({"player": player, "cause": row.get::<String>("cause")?, "erased_at": row.unsigned("erased_at")?});
    for endpoint in endpoints {
        let job = NewJob {
            module: String::new(),
            target: JobTarget::Webhook {
                endpoint: endpoint.clone(),
                event: PLAYER_ERASED.into(),
                path: None,
            },
            data: data.to_string(),
            after_ms: 0,
        };
        let entry = Entry {
            id: format!("{player}-{endpoint}"),
            job: &job,
            due_at_ms: None,
            player: None,
        };
        jobs::insert(transaction, &[entry]).await?;
    }
    Ok(())
}

fn ids(rows: &[Row]) -> Result<Vec<String>, StoreError> {
    rows.iter().map(|row| row.get("id")).collect()
}
