//! Lets a player change their own name, and lets nodes read all name changes. The rules for a name's characters are not here.
//!
//! Invariant: a player with a password signs in with the name that they have, and no other player with a password has it.

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::claims::{LOCK_PLAYER, PASSWORDS_OF};
use super::links::{DELETE, SPELL};
use super::players::{RENAME_PLAYERS, keeps_name};
use super::sql::{Row, Sql, Transaction, args};
use super::{Store, StoreError};

/// A player's request to change their name.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Rename {
    pub player: PlayerId,
    pub name: String,
    /// The key under which a password account of this name is stored.
    pub key: String,
    /// All credential keys under which another player may already have registered the new name.
    pub known_as: Vec<String>,
    pub limit: RenameLimit,
}

/// A player may change their name `count` times in a row, and gets one change back after each `every_ms`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct RenameLimit {
    pub count: u32,
    pub every_ms: u64,
}

/// A player's name, as of one change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Renamed {
    pub player: PlayerId,
    pub name: String,
    /// The time of the name change, by the database's clock. It rises with each change for this player, and is 0 if no change is known.
    pub at_ms: u64,
}

/// The outcome of a [`Rename`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RenameOutcome {
    /// The player has the requested name, by this call or already before.
    Done(Renamed),
    /// Both this player and another one have a password, and the other one has the name.
    NameTaken,
    TooOften {
        retry_ms: u64,
    },
    UnknownPlayer,
}

/// What an allowed name change will write.
struct Plan {
    renames_until: u64,
    /// The keys under which the player's password credential is stored.
    keys: Vec<String>,
}

const READ: Sql = Sql::both(
    "select p.id, p.name, p.renamed_at, p.renames_until, (select now_ms from clock) as now_ms,
         (select count(*) from credentials o where o.player = p.id and o.kind = 'password') as passwords
     from players p where p.id = $1",
);

const HOLDER: Sql = Sql::both("select player from credentials where kind = 'password' and key = $1");

const SPEND: Sql = Sql::both("update players set renames_until = $2 where id = $1 returning id, name, renamed_at");

const SINCE: Sql = Sql::both(
    "select id, name, renamed_at from players where renamed_at is not null and (renamed_at, id) > ($1, $2)
     order by renamed_at, id limit $3",
);

impl RenameLimit {
    /// Charges one name change to the rate limit. `until_ms` is when the player's allowance will be fully restored. Returns the new such
    /// time.
    ///
    /// # Errors
    /// The milliseconds until a change is allowed.
    pub fn spend(self, until_ms: u64, now_ms: u64) -> Result<u64, u64> {
        let owed_ms = until_ms.saturating_sub(now_ms).saturating_add(self.every_ms);
        match owed_ms.saturating_sub(self.every_ms.saturating_mul(self.count.into())) {
            wait_ms if wait_ms > 0 && self.every_ms > 0 => Err(wait_ms),
            _ => Ok(now_ms.saturating_add(owed_ms).min(i64::MAX as u64)),
        }
    }
}

#[boxed]
impl Store {
    /// Gives a player another name. Safe to retry.
    #[near]
    pub async fn rename_player(&self, rename: &Rename) -> Result<RenameOutcome, StoreError> {
        self.write("rename_player", async |transaction| {
            let id = rename.player.to_string();
            transaction.row(&LOCK_PLAYER, args![id.as_str()]).await?;
            let Plan { renames_until, keys } = match plan(transaction, rename).await? {
                Ok(plan) => plan,
                Err(outcome) => return Ok(outcome),
            };
            if !move_password(transaction, rename, &keys).await? {
                return Ok(RenameOutcome::NameTaken);
            }
            let row = json!([[rename.player, rename.name]]).to_string();
            transaction.rows(&RENAME_PLAYERS, args![row]).await?;
            let row = transaction.row(&SPEND, args![id, renames_until]).await?;
            Ok(RenameOutcome::Done(renamed(&row.ok_or(StoreError::Busy)?)?))
        })
        .await
    }

    /// Returns the outcome of [`Store::rename_player`] if that would change nothing. Writes nothing.
    #[near]
    pub async fn rename_without_change(&self, rename: &Rename) -> Result<Option<RenameOutcome>, StoreError> {
        self.write("rename_player", async |transaction| {
            Ok(plan(transaction, rename).await?.err())
        })
        .await
    }

    /// Whether a sign-in with a device leaves this player's name as it is.
    pub async fn keeps_name(&self, player: PlayerId) -> Result<bool, StoreError> {
        let rows = self.read("read_player", &READ, args![player.to_string()]).await?;
        rows.first().map_or(Ok(false), keeps_name)
    }

    /// Returns each player's latest name change, ordered by time and player, beginning after the given `(at_ms, player)`.
    pub async fn renamed_after(
        &self,
        (at_ms, player): (u64, PlayerId),
        limit: u32,
    ) -> Result<Vec<Renamed>, StoreError> {
        let rows = self
            .read("read_player", &SINCE, args![at_ms, player.to_string(), limit])
            .await?;
        rows.iter().map(renamed).collect()
    }
}

/// Checks a name change. Returns what it would write, or the final outcome if it needs no write.
async fn plan(transaction: &mut Transaction, rename: &Rename) -> Result<Result<Plan, RenameOutcome>, StoreError> {
    let id = rename.player.to_string();
    let Some(row) = transaction.row(&READ, args![id.as_str()]).await? else {
        return Ok(Err(RenameOutcome::UnknownPlayer));
    };
    let before = renamed(&row)?;
    if before.name == rename.name {
        return Ok(Err(RenameOutcome::Done(before)));
    }
    let until_ms = row.unsigned_opt("renames_until")?.unwrap_or(0);
    let renames_until = match rename.limit.spend(until_ms, row.unsigned("now_ms")?) {
        Ok(until_ms) => until_ms,
        Err(retry_ms) => return Ok(Err(RenameOutcome::TooOften { retry_ms })),
    };
    let mut keys = Vec::new();
    for row in transaction.rows(&PASSWORDS_OF, args![id.as_str()]).await? {
        keys.push(row.get("key")?);
    }
    for key in rename
        .known_as
        .iter()
        .filter(|key| !keys.is_empty() && !keys.contains(*key))
    {
        if transaction.row(&HOLDER, args![key.as_str()]).await?.is_some() {
            return Ok(Err(RenameOutcome::NameTaken));
        }
    }
    Ok(Ok(Plan { renames_until, keys }))
}

/// Moves a password credential from `keys` to the new name's key. Returns false and writes nothing if another player took that key.
async fn move_password(transaction: &mut Transaction, rename: &Rename, keys: &[String]) -> Result<bool, StoreError> {
    let Some(old) = keys.first() else { return Ok(true) };
    let key = rename.key.as_str();
    if !keys.contains(&rename.key) && transaction.change(&SPELL, args![old.as_str(), key]).await? == 0 {
        return Ok(false);
    }
    for old in keys.iter().filter(|old| *old != key) {
        transaction.change(&DELETE, args!["password", old.as_str()]).await?;
    }
    Ok(true)
}

fn renamed(row: &Row) -> Result<Renamed, StoreError> {
    Ok(Renamed {
        player: row.parse("id")?,
        name: row.get("name")?,
        at_ms: row.unsigned_opt("renamed_at")?.unwrap_or(0),
    })
}
