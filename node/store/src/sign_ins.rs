//! Reads the hash of a sign-in's current refresh token, and replaces the token with a later one. The caller decides which token is later.

use rookery_boxed::boxed;
use rookery_protocol::peer::players::Access;
use serde::{Deserialize, Serialize};

use super::players::Player;
use super::sanctions::in_force;
use super::sql::{Arg, Row, Sql, args};
use super::text::is_storable;
use super::{Store, StoreError};

/// A sign-in that has neither expired nor been revoked. A guest's own sign-in never expires.
#[derive(Debug, Clone, Serialize, Deserialize, PartialEq)]
pub struct SignInRow {
    pub family: String,
    pub player: Player,
    /// The hash of the sign-in's current refresh token. `previous` is the hash of the token before it.
    pub hash: String,
    pub previous: Option<String>,
    /// The ban in force against the signed-in player, if any.
    pub ban: Option<Access>,
}

/// The replacement of a sign-in's refresh token. All tokens are hashes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TokenStep {
    pub family: String,
    /// The hash of the refresh token that must still be current for the replacement to succeed.
    pub from: String,
    /// The hash of the refresh token that the client presented to get `to`.
    pub previous: String,
    pub to: String,
    /// How long ago `to` was issued.
    pub age_ms: u64,
    pub expires_in_ms: u64,
}

/// Expands to the SQL condition that a row of `refresh_tokens` is the sign-in with which a guest was made, and their client's only way to
/// the account: they have no credential, except devices that were linked later. A player has at most one such row.
macro_rules! is_of_guest {
    ($row:literal) => {
        concat!(
            "(select count(*) from credentials c where c.player = ",
            $row,
            ".player and (c.kind <> 'device' or c.created_at <= ",
            $row,
            ".created_at)) = 0"
        )
    };
}
pub(super) use is_of_guest;

macro_rules! select {
    ($family:literal) => {
        concat!(
            "select t.family, t.hash, t.previous, p.id, p.name, s.reason, s.until from refresh_tokens t join players p on p.id = t.player
             left join sanctions s on s.player = t.player and s.kind = 'ban' and ",
            in_force!("s"),
            " where (t.expires_at + 0 > (select now_ms from clock) or ",
            is_of_guest!("t"),
            ") and t.family ",
            $family
        )
    };
}

const READ: Sql = Sql {
    sqlite: select!("in (select value from json_each($1))"),
    postgres: concat!(
        "select f.* from jsonb_array_elements_text($1::jsonb) as r (v), lateral (",
        select!("= r.v"),
        " offset 0) as f"
    ),
};

const OF_GUEST: Sql = Sql::both(concat!(
    "select t.family from refresh_tokens t where t.family = $1 and ",
    is_of_guest!("t")
));

const REPLACE: Sql = Sql::both(
    "update refresh_tokens set previous = $3, hash = $4, rotated_at = (select now_ms from clock) - $5,
         expires_at = case when expires_at > (select now_ms from clock) + $6 then expires_at else (select now_ms from clock) + $6 end
     where family = $1 and hash = $2 returning family",
);

#[boxed]
impl Store {
    /// Returns the given sign-ins that have neither expired nor been revoked.
    #[near]
    pub async fn read_sign_ins(&self, families: &[String]) -> Result<Vec<SignInRow>, StoreError> {
        let families = Arg::list(families.iter().filter(|family| is_storable(family)));
        let rows = self.read("read_player", &READ, vec![families]).await?;
        rows.iter().map(sign_in_row).collect()
    }

    /// Whether this is the sign-in with which a guest was made, and their client's only way to the account.
    pub async fn is_sign_in_of_guest(&self, family: &str) -> Result<bool, StoreError> {
        Ok(!self.read("read_player", &OF_GUEST, args![family]).await?.is_empty())
    }

    /// Replaces a refresh token. False if the sign-in has another one by now, or is over.
    #[near]
    pub async fn replace_token(&self, step: TokenStep) -> Result<bool, StoreError> {
        let args = args![
            step.family,
            step.from,
            step.previous,
            step.to,
            step.age_ms,
            step.expires_in_ms
        ];
        self.write("rotate_token", async |transaction| {
            Ok(transaction.row(&REPLACE, args).await?.is_some())
        })
        .await
    }
}

fn sign_in_row(row: &Row) -> Result<SignInRow, StoreError> {
    let (reason, until_ms) = (row.get::<Option<String>>("reason")?, row.unsigned_opt("until")?);
    Ok(SignInRow {
        family: row.get("family")?,
        player: Player {
            id: row.parse("id")?,
            name: row.get("name")?,
        },
        hash: row.get("hash")?,
        previous: row.get("previous")?,
        ban: reason.map(|reason| Access::Banned { reason, until_ms }),
    })
}
