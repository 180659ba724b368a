//! Stores password reset codes, only as hashes, each in the password event that records its issue. `passwords.rs` redeems them.

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use serde::{Deserialize, Serialize};

use super::claims::LOCK_PLAYER;
use super::passwords::TRIM_EVENTS;
use super::sql::{Row, Sql, Transaction, args};
use super::{Store, StoreError};

/// A reset code to be stored.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewResetCode {
    pub player: PlayerId,
    pub hash: String,
    /// The operator or module that issues the reset code.
    pub author: String,
    pub valid_ms: u64,
    /// The new code is refused if the player already has this many valid codes.
    pub valid_max: Option<u64>,
}

/// The outcome of [`Store::add_reset_code`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CodeAdded {
    Done { expires_at_ms: u64 },
    TooMany,
    UnknownPlayer,
}

const ISSUED: Sql = Sql::both(
    "select (select now_ms from clock) as now_ms, coalesce(max(at), 0) as at,
         count(case when until > (select now_ms from clock) then code end) as valid
     from password_events where player = $1 and event = 'code_issued'",
);

const ADD: Sql = Sql::both(
    "insert into password_events (player, event, at, author, code, until) values ($1, 'code_issued', $2, $3, $4, $5)",
);

const FIND: Sql =
    Sql::both("select player, author from password_events where code = $1 and until > (select now_ms from clock)");

pub(super) const VOID_CODES: Sql =
    Sql::both("update password_events set code = null where player = $1 and event = 'code_issued'");

#[boxed]
impl Store {
    /// Stores a reset code. The player's earlier ones stay valid.
    #[near]
    pub async fn add_reset_code(&self, new: &NewResetCode) -> Result<CodeAdded, StoreError> {
        self.write("write_password", async |transaction| {
            let id = new.player.to_string();
            if transaction.row(&LOCK_PLAYER, args![id.as_str()]).await?.is_none() {
                return Ok(CodeAdded::UnknownPlayer);
            }
            let issued = transaction.row(&ISSUED, args![id.as_str()]).await?;
            let issued = issued.ok_or(StoreError::Busy)?;
            if issued.unsigned("valid")? >= new.valid_max.unwrap_or(u64::MAX) {
                return Ok(CodeAdded::TooMany);
            }
            let at_ms = issued.unsigned("now_ms")?.max(issued.unsigned("at")? + 1);
            let expires_at_ms = at_ms + new.valid_ms;
            let code = args![
                id.as_str(),
                at_ms,
                new.author.as_str(),
                new.hash.as_str(),
                expires_at_ms
            ];
            transaction.change(&ADD, code).await?;
            transaction.change(&TRIM_EVENTS, args![id, "code_issued"]).await?;
            Ok(CodeAdded::Done { expires_at_ms })
        })
        .await
    }

    /// Returns the player of the valid reset code with this hash.
    #[near]
    pub async fn reset_code_holder(&self, hash: &str) -> Result<Option<PlayerId>, StoreError> {
        let rows = self.read("read_player", &FIND, args![hash]).await?;
        rows.first().map(|row| row.parse("player")).transpose()
    }
}

/// Returns who has issued the code with this hash, if it is valid for this player.
pub(super) async fn author_of_code(
    transaction: &mut Transaction,
    player: PlayerId,
    hash: &str,
) -> Result<Option<String>, StoreError> {
    let is_theirs = |row: &Row| row.parse("player").is_ok_and(|of: PlayerId| of == player);
    let row = transaction.row(&FIND, args![hash]).await?.filter(is_theirs);
    row.map(|row| row.get("author")).transpose()
}
