//! Rewrites what nodes remember about players and chat channels, after the database has lost writes. Match rows are handled elsewhere.
//!
//! Invariant: nothing here overwrites a later state. So all nodes may write what they know, in any order and any number of times.

use std::collections::BTreeMap;
use std::time::Duration;

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_protocol::peer::players::{Access, PlayerAccess};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep_until};

use super::claims::LOCK_PLAYER;
use super::inboxes::{self, Inbox};
use super::personal::ErasureCause;
use super::personal::marks::in_list;
use super::players::{INSERT_PLAYERS, NewCredential, NewFamily, Player};
use super::sanctions::{KEEP_TOKENS, NEVER_MS, Sanction};
use super::sql::{Arg, Row, Sql, Transaction, args};
use super::tombstones::Excluded;
use super::{Passage, Store, StoreError};

/// How long nodes get to rewrite their latest sign-ins after the database has lost writes, counted from when statements resume. It allows a
/// dozen round trips of 300 ms.
const REWRITTEN_WITHIN: Duration = Duration::from_secs(4);

/// What a node knows of a player who has signed in.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct KnownSignIn {
    pub player: Player,
    /// The credential with which the account was opened.
    pub credential: Option<NewCredential>,
    pub family: Option<NewFamily>,
}

/// A session's sign-in whose account or refresh token row is missing from the database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostSignIn {
    pub player: PlayerId,
    /// The sign-in's refresh token family. `None` for a player whose token is from an external issuer.
    pub family: Option<String>,
    pub has_account: bool,
    pub has_credential: bool,
    /// When the password was last changed or reset, other than by this sign-in.
    pub password_changed_ms: Option<u64>,
}

/// A statement that reads the JSON array $1 as the table `r` with the column `value`.
macro_rules! over_rows {
    ($before:literal, $after:literal) => {
        Sql {
            sqlite: concat!($before, " from json_each($1) as r ", $after),
            postgres: concat!($before, " from jsonb_array_elements($1::jsonb) as r (value) ", $after),
        }
    };
}

/// Restores lost credentials. Each input row is `[kind, key, player, secret]`. Players who have any credential are skipped, because they
/// may have removed this one on purpose.
const CREDENTIALS: Sql = over_rows!(
    "insert into credentials (kind, key, player, secret, created_at)
     select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, (select now_ms from clock)",
    "where (select kind from credentials where player = r.value ->> 2 limit 1) is null on conflict do nothing"
);

/// Restores lost refresh token families. Each input row is `[family, player, hash, lifetime]`.
const FAMILIES: Sql = over_rows!(
    "insert into refresh_tokens (family, player, hash, rotated_at, expires_at, created_at)
     select r.value ->> 0, r.value ->> 1, r.value ->> 2, c.now_ms, c.now_ms + cast(r.value ->> 3 as bigint), c.now_ms",
    ", clock as c where (select revoked_at from revocations where family = r.value ->> 0) is null on conflict do nothing"
);

/// Records token families as revoked. Each input row is `[family]`.
const REVOCATIONS: Sql = over_rows!(
    "insert into revocations (family, revoked_at) select r.value ->> 0, (select now_ms from clock)",
    "where true on conflict do nothing"
);

/// Finds the sign-ins whose account or token family is missing from the database. Each input row is `[player, family]`.
const LOST: Sql = over_rows!(
    "select r.value ->> 0 as player, r.value ->> 1 as family,
         (select count(*) from players where id = r.value ->> 0) as accounts,
         (select count(*) from credentials where player = r.value ->> 0) as credentials,
         (select max(at) from password_events where player = r.value ->> 0 and event in ('changed', 'reset')
              and coalesce(sign_in, '') <> r.value ->> 1) as changed_at",
    "where ((select id from players where id = r.value ->> 0) is null
         or r.value ->> 1 is not null and (select family from refresh_tokens where family = r.value ->> 1) is null
             and (select family from revocations where family = r.value ->> 1) is null)
     and (select player from erased_players where player = r.value ->> 0) is null"
);

const END_FAMILIES: Sql = in_list!("delete from refresh_tokens where family");

const SANCTION: Sql = Sql::both(
    "insert into sanctions (player, kind, reason, author, until, at, changed_at) values ($1, $5, $2, $6, $3, $4, $4)
     on conflict (player, kind) do update set reason = excluded.reason, author = excluded.author, until = excluded.until,
         at = excluded.at, changed_at = excluded.changed_at
     where sanctions.changed_at < excluded.changed_at",
);

/// Raises chat channels' last line numbers, and never lowers them. The input rows are sorted by name, each `[channel, last]`.
const CHANNELS: Sql = over_rows!(
    "insert into channels (name, last) select r.value ->> 0, cast(r.value ->> 1 as bigint)",
    "where true on conflict (name) do update set last = excluded.last where channels.last < excluded.last"
);

#[boxed]
impl Store {
    /// Whether the database may lack sign-ins that nodes are about to rewrite, because it is failing over or has just lost writes.
    pub fn may_lack_sign_ins(&self) -> bool {
        let is_changing = |gate: &super::Gate| gate.passage() != Passage::Open || !*self.inner.up.borrow();
        self.gate().is_some_and(is_changing) || self.rewritten_by().is_some()
    }

    /// Waits until nodes have had time to rewrite the sign-ins that the database lost. Returns false at once without a recent loss.
    pub async fn await_lost_sign_ins(&self) -> bool {
        let Some(by) = self.rewritten_by() else { return false };
        sleep_until(by).await;
        true
    }

    fn rewritten_by(&self) -> Option<Instant> {
        Some((*self.inner.lost_at.lock())? + REWRITTEN_WITHIN).filter(|by| *by > Instant::now())
    }

    /// Returns the given players and token families that the database lacks, although they were neither erased nor revoked.
    pub async fn lost_sign_ins(&self, shown: &[(PlayerId, Option<String>)]) -> Result<Vec<LostSignIn>, StoreError> {
        let lost = |row: &Row| {
            Ok(LostSignIn {
                player: row.parse("player")?,
                family: row.get("family")?,
                has_account: row.unsigned("accounts")? > 0,
                has_credential: row.unsigned("credentials")? > 0,
                password_changed_ms: row.unsigned_opt("changed_at")?,
            })
        };
        let rows = self.read("read_player", &LOST, vec![Arg::list(shown)]).await?;
        rows.iter().map(lost).collect()
    }

    /// Writes the accounts and sign-ins that are missing, unless they were erased or revoked. Returns how many there were.
    #[near]
    pub async fn rewrite_sign_ins(&self, mut known: Vec<KnownSignIn>) -> Result<u64, StoreError> {
        known.sort_by_key(|one| one.player.id);
        self.write("open_account", async |transaction| {
            let ids = known.iter().map(|one| one.player.id.to_string()).collect();
            let erased = Excluded::erased(transaction, ids).await?;
            known.retain(|one| !erased.has_player(one.player.id));
            let players = Arg::list(known.iter().map(|one| (one.player.id, &one.player.name)));
            let credentials = Arg::list(known.iter().filter_map(|one| {
                let NewCredential { kind, key, secret } = one.credential.as_ref()?;
                Some((kind.as_str(), key, one.player.id, secret))
            }));
            let families = Arg::list(known.iter().filter_map(|one| {
                let new = one.family.as_ref()?;
                Some((&new.family, one.player.id, &new.hash, new.expires_in_ms))
            }));
            let players = transaction.change(&INSERT_PLAYERS, vec![players]).await?;
            transaction.change(&CREDENTIALS, vec![credentials]).await?;
            Ok(players + transaction.change(&FAMILIES, vec![families]).await?)
        })
        .await
    }

    /// Revokes these sign-ins. Returns how many were not revoked before.
    #[near]
    pub async fn rewrite_revocations(&self, mut families: Vec<String>) -> Result<u64, StoreError> {
        families.retain(|family| super::text::is_storable(family));
        families.sort_unstable();
        self.write("revoke_tokens", async |transaction| {
            revoke_all(transaction, &families).await
        })
        .await
    }

    /// Writes a ban, its lifting or an erasure, and returns whether it was missing. `refresh_ms` is as in [`Store::impose`].
    #[near]
    pub async fn rewrite_access(&self, change: &PlayerAccess, refresh_ms: u64) -> Result<bool, StoreError> {
        let Access::Banned { reason, until_ms } = &change.access else {
            return self.begin_erasure(change.player, ErasureCause::Operator).await;
        };
        let id = change.player.to_string();
        let writing = self.write("sanction", async |transaction| {
            transaction.row(&LOCK_PLAYER, args![id.as_str()]).await?;
            let is_erased = Excluded::erased(transaction, vec![id.clone()]).await?.has(&id);
            // Nodes are not told who has imposed a ban.
            let ban = args![
                id.as_str(),
                reason.as_str(),
                *until_ms,
                change.changed_ms,
                "ban",
                "unknown"
            ];
            if is_erased || transaction.change(&SANCTION, ban).await? == 0 {
                return Ok(false);
            }
            let ends_ms = until_ms.unwrap_or(NEVER_MS).max(change.changed_ms);
            transaction
                .change(&KEEP_TOKENS, args![id.as_str(), ends_ms, refresh_ms])
                .await?;
            Ok(true)
        });
        let was_missing = writing.await?;
        self.settle_ban(change.player).await?;
        Ok(was_missing)
    }

    /// Writes a mute or its lifting, and returns whether it was missing.
    #[near]
    pub async fn rewrite_mute(&self, player: PlayerId, mute: &Sanction, changed_ms: u64) -> Result<bool, StoreError> {
        let (id, reason, author) = (player.to_string(), mute.reason.as_str(), mute.author.as_str());
        self.write("sanction", async |transaction| {
            transaction.row(&LOCK_PLAYER, args![id.as_str()]).await?;
            let is_erased = Excluded::erased(transaction, vec![id.clone()]).await?.has(&id);
            let row = args![id.as_str(), reason, mute.until_ms, changed_ms, "mute", author];
            Ok(!is_erased && transaction.change(&SANCTION, row).await? > 0)
        })
        .await
    }

    /// Makes the next lines of these channels get numbers above the given ones.
    #[near]
    pub async fn raise_channels(&self, lasts: BTreeMap<String, u64>) -> Result<(), StoreError> {
        self.write("last_lines", async |transaction| {
            transaction.change(&CHANNELS, vec![Arg::list(&lasts)]).await.map(drop)
        })
        .await
    }

    /// Makes the next notifications and changes of these players get numbers above the given `last` and `changes`.
    #[near]
    pub async fn raise_inboxes(&self, sent: BTreeMap<PlayerId, Inbox>) -> Result<(), StoreError> {
        self.write("notify", async |transaction| {
            let ids = sent.keys().map(PlayerId::to_string).collect();
            let erased = Excluded::erased(transaction, ids).await?;
            let players = sent
                .keys()
                .copied()
                .filter(|player| !erased.has_player(*player))
                .collect();
            let (mut locked, _) = inboxes::lock(transaction, &players).await?;
            for (player, inbox) in &mut locked {
                inbox.last = inbox.last.max(sent[player].last);
                inbox.changes = inbox.changes.max(sent[player].changes);
            }
            inboxes::write(transaction, &locked).await
        })
        .await
    }
}

/// Revokes these sign-ins. Returns how many were not revoked before.
pub(super) async fn revoke_all(transaction: &mut Transaction, families: &[String]) -> Result<u64, StoreError> {
    let rows = Arg::list(families.iter().map(|family| [family]));
    transaction.change(&END_FAMILIES, vec![Arg::list(families)]).await?;
    transaction.change(&REVOCATIONS, vec![rows]).await
}
