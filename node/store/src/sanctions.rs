//! Bans and mutes. A player has at most one of each; a new one replaces the last.
//!
//! Nodes enforce a ban where tokens are issued and accepted, and a mute is enforced by the transaction that writes a line. What a ban
//! does to leaderboards is in `boards/bans.rs`.

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_protocol::peer::players::{Access, PlayerAccess};
use serde::{Deserialize, Serialize};

use super::claims::LOCK_PLAYER;
use super::players::CredentialKind;
use super::sql::{Arg, Row, Sql, args};
use super::{Store, StoreError};

/// The stand-in for a permanent ban's end when the player's refresh tokens are extended. It is so far off that they never expire.
pub(super) const NEVER_MS: u64 = 253_370_764_800_000;

/// The two kinds of sanctions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SanctionKind {
    Ban,
    Mute,
}

impl SanctionKind {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Ban => "ban",
            Self::Mute => "mute",
        }
    }
}

/// A ban or a mute.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sanction {
    pub reason: String,
    /// The operator who imposed the ban or mute.
    pub author: String,
    pub until_ms: Option<u64>,
}

/// How a sign-in request identifies the player.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Claimant<'a> {
    Player(PlayerId),
    Credential(CredentialKind, &'a str),
    /// Identifies the player by a refresh token. `hash` is that of the family's current token, or of the previous one.
    RefreshToken {
        family: &'a str,
        hash: &'a str,
    },
}

/// Expands to the SQL condition that the `sanctions` row with this alias is still in force.
macro_rules! in_force {
    ($alias:literal) => {
        concat!(
            "(",
            $alias,
            ".until is null or ",
            $alias,
            ".until > (select now_ms from clock))"
        )
    };
}
pub(super) use in_force;

macro_rules! ban_of {
    ($player:literal) => {
        Sql::both(concat!(
            "select player, changed_at, reason, until from sanctions s where kind = 'ban' and player = ",
            $player,
            " and ",
            in_force!("s")
        ))
    };
}

const BAN_OF_PLAYER: Sql = ban_of!("$1");
const BAN_OF_CREDENTIAL: Sql = ban_of!("(select player from credentials c where c.kind = $1 and key = $2)");
const BAN_OF_TOKEN: Sql = ban_of!("(select player from refresh_tokens where family = $1 and $2 in (hash, previous))");

const IMPOSE: Sql = Sql::both(
    "insert into sanctions (player, kind, reason, author, until, at, changed_at)
     select $1, $2, $3, $4, $5, now_ms, now_ms from clock where true
     on conflict (player, kind) do update
     set reason = excluded.reason, author = excluded.author, until = excluded.until, at = excluded.at,
         changed_at = case when excluded.at > sanctions.changed_at then excluded.at else sanctions.changed_at + 1 end
     returning changed_at",
);

const LIFT: Sql = Sql::both(concat!(
    "update sanctions set until = 0, reason = '',
         changed_at = (select case when now_ms > sanctions.changed_at then now_ms else sanctions.changed_at + 1 end from clock)
     where player = $1 and kind = $2 and ",
    in_force!("sanctions"),
    " returning changed_at"
));

/// Extends a banned player's refresh tokens, because a guest may have no other way to sign in. Their lifetime $3 counts from the end of the
/// ban $2, or from now if that is null.
pub(super) const KEEP_TOKENS: Sql = Sql::both(
    "update refresh_tokens set expires_at = coalesce($2, (select now_ms from clock)) + $3
     where player = $1 and expires_at > (select now_ms from clock)",
);

/// Selects ban changes and erasures since $1. Guests erased by expiry are omitted: they had no valid token, so nodes need not know.
const CHANGED_SINCE: Sql = Sql::both(
    "select player, changed_at, reason, until from sanctions where kind = 'ban' and changed_at >= $1
     union all select player, erased_at, null, null from erased_players where cause <> 'expiry' and erased_at >= $1",
);

macro_rules! barred {
    ($listed:literal) => {
        concat!(
            "select player, changed_at, reason, until from sanctions s where kind = 'ban' and ",
            in_force!("s"),
            $listed,
            " union all select player, erased_at, null, null from erased_players where true",
            $listed
        )
    };
}

const BARRED: Sql = Sql {
    sqlite: barred!(" and player in (select value from json_each($1))"),
    postgres: barred!(" and player = any (array(select jsonb_array_elements_text($1::jsonb)))"),
};

#[boxed]
impl Store {
    /// Bans or mutes a player. Refresh tokens stay valid for `refresh_ms` after a ban. Returns the database's time of the change; none if
    /// there is no such player.
    #[near]
    pub async fn impose(
        &self,
        (player, kind): (PlayerId, SanctionKind),
        sanction: &Sanction,
        refresh_ms: u64,
    ) -> Result<Option<u64>, StoreError> {
        let (id, until_ms) = (player.to_string(), sanction.until_ms);
        let (reason, author) = (sanction.reason.as_str(), sanction.author.as_str());
        let args = args![id.as_str(), kind.as_str(), reason, author, until_ms];
        self.write("sanction", async |transaction| {
            if transaction.row(&LOCK_PLAYER, args![id.as_str()]).await?.is_none() {
                return Ok(None);
            }
            if kind == SanctionKind::Ban {
                transaction.change(&super::sleepers::ROUSE, args![id.as_str()]).await?;
                let args = args![id, until_ms.unwrap_or(NEVER_MS), refresh_ms];
                transaction.change(&KEEP_TOKENS, args).await?;
            }
            let row = transaction.row(&IMPOSE, args).await?;
            row.map(|row| row.unsigned("changed_at")).transpose()
        })
        .await
    }

    /// Ends a ban or a mute. Returns the database's time of the change; none if none was in force.
    #[near]
    pub async fn lift(
        &self,
        (player, kind): (PlayerId, SanctionKind),
        refresh_ms: u64,
    ) -> Result<Option<u64>, StoreError> {
        let id = player.to_string();
        self.write("sanction", async |transaction| {
            transaction.row(&LOCK_PLAYER, args![id.as_str()]).await?;
            let row = transaction.row(&LIFT, args![id.as_str(), kind.as_str()]).await?;
            if row.is_some() && kind == SanctionKind::Ban {
                let args = args![id, None::<u64>, refresh_ms];
                transaction.change(&KEEP_TOKENS, args).await?;
            }
            row.map(|row| row.unsigned("changed_at")).transpose()
        })
        .await
    }

    /// The ban in force against the player whom somebody claims to be.
    #[near]
    pub async fn ban_of(&self, claimant: Claimant<'_>) -> Result<Option<PlayerAccess>, StoreError> {
        let (sql, args) = match claimant {
            Claimant::Player(player) => (&BAN_OF_PLAYER, args![player.to_string()]),
            Claimant::Credential(kind, key) => (&BAN_OF_CREDENTIAL, args![kind.as_str(), key]),
            Claimant::RefreshToken { family, hash } => (&BAN_OF_TOKEN, args![family, hash]),
        };
        let rows = self.read("read_sanctions", sql, args).await?;
        rows.first().map(access).transpose()
    }

    /// The bans that were imposed or lifted, and the erasures, since this time of the database's clock.
    pub async fn access_changed_since(&self, since_ms: u64) -> Result<Vec<PlayerAccess>, StoreError> {
        let rows = self.read("read_sanctions", &CHANGED_SINCE, args![since_ms]).await?;
        rows.iter().map(access).collect()
    }

    /// The players among these who are banned or erased.
    #[near]
    pub async fn barred_among(&self, players: &[PlayerId]) -> Result<Vec<PlayerAccess>, StoreError> {
        let rows = self.read("read_sanctions", &BARRED, vec![Arg::list(players)]).await?;
        rows.iter().map(access).collect()
    }
}

fn access(row: &Row) -> Result<PlayerAccess, StoreError> {
    let until_ms = row.unsigned_opt("until")?;
    let reason: Option<String> = row.get("reason")?;
    Ok(PlayerAccess {
        player: row.parse("player")?,
        changed_ms: row.unsigned("changed_at")?,
        access: reason.map_or(Access::Erased, |reason| Access::Banned { reason, until_ms }),
    })
}
