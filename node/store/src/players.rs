//! Players, their credentials, and the families of refresh tokens that begin with each sign-in.
//!
//! Secrets arrive hashed: this file never sees a password, a device id or a refresh token. A revoked family stays in
//! `revocations` for as long as one of its access tokens could be valid.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::time::Duration;

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::basis::Basis;
use super::claims::LOCK_PLAYER;
use super::grouped::{Key, Kind, Rank};
use super::sign_ins::is_of_guest;
use super::sql::{Row, Sql, Transaction, args};
use super::text::is_storable;
use super::{Store, StoreError};

/// A player account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Player {
    pub id: PlayerId,
    pub name: String,
}

/// The kind of a credential, which determines what its key is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CredentialKind {
    /// The hash of a device id.
    Device,
    /// A registered name in lower case. The secret is the password's hash.
    Password,
    /// The subject of another issuer's token.
    External,
}

impl CredentialKind {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Device => "device",
            Self::Password => "password",
            Self::External => "external",
        }
    }
}

impl FromStr for CredentialKind {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        [Self::Device, Self::Password, Self::External]
            .into_iter()
            .find(|kind| kind.as_str() == text)
            .ok_or(())
    }
}

/// A credential to be stored. `(kind, key)` is unique.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewCredential {
    pub kind: CredentialKind,
    pub key: String,
    pub secret: Option<String>,
}

/// A new family of refresh tokens (the chain of tokens that begins with one sign-in), to be stored.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewFamily {
    pub family: String,
    /// The hash of the family's first refresh token.
    pub hash: String,
    pub expires_in_ms: u64,
}

/// What to do if the credential belongs to a player already.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnExisting {
    /// Return that player: whoever has the credential owns the account.
    Adopt,
    Refuse,
}

/// A request for an account with a credential and a family of tokens. The player may exist already.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewAccount {
    /// The id that the player gets if the account is new.
    pub player: PlayerId,
    /// The name that the player gets if the account is new.
    pub name: String,
    /// Whether an existing player gets the name, too. One who has a password, or has renamed themselves, keeps theirs.
    pub rename: bool,
    pub credential: Option<NewCredential>,
    pub on_existing: OnExisting,
    pub family: Option<NewFamily>,
}

/// A new or existing account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub player: Player,
    pub is_new: bool,
}

/// The outcome of a [`NewAccount`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountOutcome {
    Opened(Account),
    /// The credential belongs to another player. Nothing was written.
    Taken,
}

/// A stored credential.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialRow {
    pub player: Player,
    pub secret: Option<String>,
}

/// The outcome of using a refresh token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rotation {
    /// The token was replaced by its successor.
    Done(Player),
    /// The token was just replaced by `other_successor`, which a node with the other secret issued. That successor is the valid one.
    DoneByOther(Player),
    /// The token was replaced before, so somebody has a copy of it. The whole family is revoked now.
    Reused,
    /// The family does not exist, has expired or was revoked.
    Unknown,
}

/// The refresh token families that were revoked since a given time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Revocations {
    pub families: Vec<String>,
    /// The database's time of this read. The next read must start a little earlier, because a transaction that was still running has an
    /// earlier timestamp.
    pub as_of_ms: u64,
}

/// Inserts credentials. Each input row is `[kind, key, player, secret]`.
pub(super) const INSERT_CREDENTIALS: Sql = Sql {
    sqlite: "insert into credentials (kind, key, player, secret, created_at)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, (select now_ms from clock)
             from json_each($1) as r where true on conflict do nothing returning kind, key",
    postgres: "insert into credentials (kind, key, player, secret, created_at)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, r.v ->> 3, (select now_ms from clock)
               from jsonb_array_elements($1::jsonb) as r (v) on conflict do nothing returning kind, key",
};

/// Reads credentials with their players. It locks each player and then the credential, so that a concurrent password change either sees the
/// new sign-in or has already removed the device.
const READ_CREDENTIALS: Sql = Sql {
    sqlite: "select c.kind, c.key, p.id, p.name, p.renames_until,
                 (select count(*) from credentials o where o.player = p.id and o.kind = 'password') as passwords
             from json_each($1) as r
             join credentials c on c.kind = r.value ->> 0 and c.key = r.value ->> 1 join players p on p.id = c.player",
    postgres: "select c.kind, c.key, p.id, p.name, p.renames_until,
                   (select count(*) from credentials o where o.player = p.id and o.kind = 'password') as passwords
               from jsonb_array_elements($1::jsonb) as r (v)
               join credentials c on c.kind = r.v ->> 0 and c.key = r.v ->> 1 join players p on p.id = c.player
               order by p.id for no key update of p for key share of c",
};

/// Inserts players, skipping those that exist. Each input row is `[id, name]`.
pub(super) const INSERT_PLAYERS: Sql = Sql {
    sqlite: "insert into players (id, name, created_at)
             select r.value ->> 0, r.value ->> 1, (select now_ms from clock)
             from json_each($1) as r where true on conflict do nothing",
    postgres: "insert into players (id, name, created_at)
               select r.v ->> 0, r.v ->> 1, (select now_ms from clock)
               from jsonb_array_elements($1::jsonb) as r (v) on conflict do nothing",
};

/// Renames players. Each input row is `[id, name]`.
pub(super) const RENAME_PLAYERS: Sql = Sql {
    sqlite: "update players set name = r.value ->> 1, renamed_at = max((select now_ms from clock), coalesce(renamed_at, 0) + 1)
             from json_each($1) as r where players.id = r.value ->> 0",
    postgres: "update players set name = r.v ->> 1, renamed_at = greatest((select now_ms from clock), renamed_at + 1)
               from jsonb_array_elements($1::jsonb) as r (v) where players.id = r.v ->> 0",
};

/// Inserts refresh token families. Each input row is `[family, player, hash, lifetime]`.
const INSERT_FAMILIES: Sql = Sql {
    sqlite: "insert into refresh_tokens (family, player, hash, rotated_at, expires_at, created_at)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, c.now_ms, c.now_ms + (r.value ->> 3), c.now_ms
             from json_each($1) as r, clock as c where true on conflict do nothing",
    postgres: "insert into refresh_tokens (family, player, hash, rotated_at, expires_at, created_at)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, c.now_ms, c.now_ms + (r.v ->> 3)::bigint, c.now_ms
               from jsonb_array_elements($1::jsonb) as r (v), clock as c on conflict do nothing",
};

const FIND_CREDENTIAL: Sql = Sql::both(
    "select p.id, p.name, c.secret from credentials c join players p on p.id = c.player where c.kind = $1 and c.key = $2",
);

const READ_PLAYER: Sql = Sql::both("select id, name from players where id = $1");

const ROTATE: Sql = Sql::both(
    "update refresh_tokens set previous = hash, hash = $3, rotated_at = (select now_ms from clock),
         expires_at = (select now_ms from clock) + $4
     where family = $1 and hash = $2 and expires_at > (select now_ms from clock)
     returning player",
);

/// The player of a family that has not expired, and whether this is a repeat of its last rotation, shortly after it.
const REPEATED: Sql = Sql::both(
    "select player,
         cast(case when previous = $2 and hash = $3 and rotated_at > (select now_ms from clock) - $4 then 1 else 0 end as bigint) as repeated
     from refresh_tokens where family = $1 and expires_at > (select now_ms from clock)",
);

const REVOKE: Sql = Sql::both(
    "insert into revocations (family, revoked_at) values ($1, (select now_ms from clock)) on conflict do nothing",
);

const DELETE_FAMILY: Sql = Sql::both("delete from refresh_tokens where family = $1");

/// Selects the token families that were revoked since $1. It always returns at least one row, which carries the database's time.
const REVOKED_SINCE: Sql =
    Sql::both("select c.now_ms, r.family from clock c left join revocations r on r.revoked_at >= $1");

/// Applies an action to the $2 oldest rows of a table whose time lies more than $1 back, or to those of them that meet a condition.
macro_rules! sweep {
    ($action:literal, $table:literal, $time:literal, $condition:expr) => {
        Sql {
            sqlite: concat!(
                $action,
                " where rowid in (select rowid",
                sweep!($table, $time),
                ")",
                $condition
            ),
            postgres: concat!(
                $action,
                " where ctid = any (array(select ctid",
                sweep!($table, $time),
                " for update skip locked))",
                $condition
            ),
        }
    };
    ($table:literal, $time:literal) => {
        concat!(
            " from ",
            $table,
            " where ",
            $time,
            " < (select now_ms from clock) - $1 order by ",
            $time,
            " limit $2"
        )
    };
}

const SWEEP_REVOCATIONS: Sql = sweep!("delete from revocations", "revocations", "revoked_at", "");

const SWEEP_FAMILIES: Sql = sweep!(
    "delete from refresh_tokens",
    "refresh_tokens",
    "expires_at",
    concat!(" and not ", is_of_guest!("refresh_tokens"))
);

/// Moves guests' own families out of the sweep's way for $3, since they never expire.
const SPARE_FAMILIES: Sql = sweep!(
    "update refresh_tokens set expires_at = (select now_ms from clock) + $3",
    "refresh_tokens",
    "expires_at",
    concat!(" and ", is_of_guest!("refresh_tokens"))
);

/// How long the sweep leaves a spared family alone. If its player gains a credential, it expires then at the latest.
const SPARED_FOR_MS: u64 = 30 * 86_400_000;

/// The maximum number of rows that one transaction of the token sweep deletes from each table. With `SWEEP_STEPS_MAX` transactions per
/// sweep and a sweep every ten minutes, a node can delete seven million tokens a day.
const SWEPT_AT_ONCE: u64 = 1_000;
const SWEEP_STEPS_MAX: u32 = 50;

/// The pause between two transactions of the token sweep, which lets other processes write to a SQLite file.
const SWEEP_PAUSE: Duration = Duration::from_millis(5);

const GROUPED_OPEN: Kind<Box<NewAccount>, AccountOutcome> = Kind {
    operation: "open_account",
    rank: Rank::Account,
    key: |new| match &new.credential {
        Some(credential) => Some(Key::Credential(credential.kind as u8, credential.key.clone())),
        None => Some(Key::Player(new.player)),
    },
    apply: |transaction, writes, _| Box::pin(open(transaction, writes)),
};

#[boxed]
impl Store {
    /// Creates an account, or finds the one that the credential belongs to. Safe to retry with the same credential.
    #[near]
    pub async fn open_account(&self, new: NewAccount) -> Result<AccountOutcome, StoreError> {
        self.submit(&GROUPED_OPEN, Box::new(new)).await
    }

    /// The player with this credential.
    #[near]
    pub async fn find_credential(&self, kind: CredentialKind, key: &str) -> Result<Option<CredentialRow>, StoreError> {
        let rows = self
            .read("read_player", &FIND_CREDENTIAL, args![kind.as_str(), key])
            .await?;
        let Some(row) = rows.first() else {
            return Ok(None);
        };
        Ok(Some(CredentialRow {
            player: player_row(row)?,
            secret: row.get("secret")?,
        }))
    }

    /// A player by id.
    #[near]
    pub async fn read_player(&self, id: PlayerId) -> Result<Option<Player>, StoreError> {
        let rows = self.read("read_player", &READ_PLAYER, args![id.to_string()]).await?;
        rows.first().map(player_row).transpose()
    }

    /// Starts a family of refresh tokens for a player who signed in, unless the proof of the sign-in no longer holds. Returns whether it
    /// did.
    #[near]
    pub async fn start_family_on(
        &self,
        player: PlayerId,
        family: &NewFamily,
        basis: Option<Basis<'_>>,
    ) -> Result<bool, StoreError> {
        let rows = json!([[family.family, player, family.hash, family.expires_in_ms]]).to_string();
        self.write("start_family", async |transaction| {
            if let Some(basis) = basis {
                transaction.row(&LOCK_PLAYER, args![player.to_string()]).await?;
                if !basis.holds(transaction, player).await? {
                    return Ok(false);
                }
            }
            transaction.rows(&INSERT_FAMILIES, args![rows]).await.map(|_| true)
        })
        .await
    }

    /// Replaces a refresh token by its successor. Repeating the same rotation within `repeat_within_ms` succeeds again,
    /// for clients that lost the answer.
    #[near]
    pub async fn rotate(&self, shown: &ShownToken<'_>, successor: &NewFamily) -> Result<Rotation, StoreError> {
        if !is_storable(shown.family) {
            return Ok(Rotation::Unknown);
        }
        self.write("rotate_token", async |transaction| {
            let rotation = args![
                shown.family,
                shown.hash,
                successor.hash.as_str(),
                successor.expires_in_ms
            ];
            if let Some(row) = transaction.row(&ROTATE, rotation).await? {
                return rotated(transaction, &row).await;
            }
            let repeat = args![
                shown.family,
                shown.hash,
                successor.hash.as_str(),
                shown.repeat_within_ms
            ];
            match transaction.row(&REPEATED, repeat).await? {
                None => Ok(Rotation::Unknown),
                Some(row) if row.get::<i64>("repeated")? == 1 => rotated(transaction, &row).await,
                Some(_) => {
                    if let Some(other) = shown.other_successor {
                        let repeat = args![shown.family, shown.hash, other, shown.repeat_within_ms];
                        let row = transaction.row(&REPEATED, repeat).await?;
                        if let Some(row) =
                            row.filter(|row| row.get::<i64>("repeated").is_ok_and(|repeated| repeated == 1))
                        {
                            return Ok(match rotated(transaction, &row).await? {
                                Rotation::Done(player) => Rotation::DoneByOther(player),
                                outcome => outcome,
                            });
                        }
                    }
                    revoke(transaction, shown.family).await?;
                    Ok(Rotation::Reused)
                }
            }
        })
        .await
    }

    /// Revokes a family. Its refresh token is invalid at once, its access tokens as soon as the nodes have read the revocation.
    #[near]
    pub async fn revoke_family(&self, family: &str) -> Result<(), StoreError> {
        if !is_storable(family) {
            return Ok(());
        }
        self.write("revoke_tokens", async |transaction| revoke(transaction, family).await)
            .await
    }

    /// The families that were revoked since this time of the database's clock.
    pub async fn revocations_since(&self, since_ms: u64) -> Result<Revocations, StoreError> {
        let rows = self.read("revoke_tokens", &REVOKED_SINCE, args![since_ms]).await?;
        let mut revocations = Revocations::default();
        for row in &rows {
            revocations.as_of_ms = row.unsigned("now_ms")?;
            revocations.families.extend(row.get::<Option<String>>("family")?);
        }
        Ok(revocations)
    }

    /// Deletes expired families, except a guest's own, and revocations whose access tokens have expired. A backlog may take
    /// several calls.
    #[near]
    pub async fn sweep_tokens(&self, access_lifetime_ms: u64) -> Result<(), StoreError> {
        for _ in 0..SWEEP_STEPS_MAX {
            let step = self.write_by_age("sweep", async |transaction| {
                let old = args![access_lifetime_ms, SWEPT_AT_ONCE];
                let revocations = transaction.change(&SWEEP_REVOCATIONS, old).await?;
                let families = transaction.change(&SWEEP_FAMILIES, args![0_u64, SWEPT_AT_ONCE]).await?;
                let spared = transaction
                    .change(&SPARE_FAMILIES, args![0_u64, SWEPT_AT_ONCE, SPARED_FOR_MS])
                    .await?;
                Ok(revocations.max(families + spared))
            });
            if step.await? < SWEPT_AT_ONCE {
                break;
            }
            tokio::time::sleep(SWEEP_PAUSE).await;
        }
        Ok(())
    }
}

/// A refresh token that a client presents.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct ShownToken<'a> {
    pub family: &'a str,
    pub hash: &'a str,
    /// The hash of the successor that a node with the other secret would issue, while the secret is being rotated.
    pub other_successor: Option<&'a str>,
    pub repeat_within_ms: u64,
}

async fn rotated(transaction: &mut Transaction, row: &Row) -> Result<Rotation, StoreError> {
    let id: String = row.get("player")?;
    match transaction.row(&READ_PLAYER, args![id]).await? {
        Some(player) => Ok(Rotation::Done(player_row(&player)?)),
        None => Ok(Rotation::Unknown),
    }
}

async fn revoke(transaction: &mut Transaction, family: &str) -> Result<(), StoreError> {
    transaction.rows(&DELETE_FAMILY, args![family]).await?;
    transaction.rows(&REVOKE, args![family]).await?;
    Ok(())
}

/// Creates a batch of accounts. No two of them may have the same credential.
pub(super) async fn open(
    transaction: &mut Transaction,
    accounts: &[Box<NewAccount>],
) -> Result<Vec<AccountOutcome>, StoreError> {
    let existing = claim_credentials(transaction, accounts).await?;
    let mut outcomes = Vec::with_capacity(accounts.len());
    let (mut created, mut renamed, mut families) = (Vec::new(), Vec::new(), Vec::new());
    for account in accounts {
        let holder = account
            .credential
            .as_ref()
            .and_then(|credential| existing.get(&(credential.kind, credential.key.as_str())));
        let mut player = match holder {
            None => {
                created.push(json!([account.player, account.name]));
                Player {
                    id: account.player,
                    name: account.name.clone(),
                }
            }
            // The same id means that this is a repeat of an earlier attempt.
            Some(holder) if account.on_existing == OnExisting::Refuse && holder.player.id != account.player => {
                outcomes.push(AccountOutcome::Taken);
                continue;
            }
            Some(holder) => holder.player.clone(),
        };
        let may_rename = holder.is_none_or(|holder| !holder.keeps_name);
        if account.rename && may_rename && player.name != account.name {
            renamed.push(json!([player.id, account.name]));
            player.name.clone_from(&account.name);
        }
        if let Some(family) = &account.family {
            families.push(json!([family.family, player.id, family.hash, family.expires_in_ms]));
        }
        outcomes.push(AccountOutcome::Opened(Account {
            player,
            is_new: holder.is_none(),
        }));
    }
    for (sql, rows) in [
        (&INSERT_PLAYERS, created),
        (&RENAME_PLAYERS, renamed),
        (&INSERT_FAMILIES, families),
    ] {
        if !rows.is_empty() {
            transaction.rows(sql, args![json!(rows).to_string()]).await?;
        }
    }
    Ok(outcomes)
}

/// The player who has a credential.
struct Holder {
    player: Player,
    /// Whether the player keeps their current name when a sign-in supplies another one.
    keeps_name: bool,
}

/// Inserts the credentials that are free, and returns the players who have the others.
async fn claim_credentials<'a>(
    transaction: &mut Transaction,
    accounts: &'a [Box<NewAccount>],
) -> Result<BTreeMap<(CredentialKind, &'a str), Holder>, StoreError> {
    let wanted: Vec<_> = accounts
        .iter()
        .filter_map(|account| {
            account
                .credential
                .as_ref()
                .map(|credential| (account.player, credential))
        })
        .collect();
    if wanted.is_empty() {
        return Ok(BTreeMap::new());
    }
    let rows: Vec<_> = wanted
        .iter()
        .map(|(player, credential)| json!([credential.kind.as_str(), credential.key, player, credential.secret]))
        .collect();
    let mut free = std::collections::BTreeSet::new();
    for row in transaction
        .rows(&INSERT_CREDENTIALS, args![json!(rows).to_string()])
        .await?
    {
        free.insert((row.parse::<CredentialKind>("kind")?, row.get::<String>("key")?));
    }
    let taken: BTreeMap<_, _> = wanted
        .iter()
        .map(|(_, credential)| (credential.kind, credential.key.as_str()))
        .filter(|(kind, key)| !free.contains(&(*kind, (*key).to_owned())))
        .map(|key| ((key.0, key.1.to_owned()), key))
        .collect();
    let mut existing = BTreeMap::new();
    if !taken.is_empty() {
        let rows: Vec<_> = taken.values().map(|(kind, key)| json!([kind.as_str(), key])).collect();
        for row in transaction
            .rows(&READ_CREDENTIALS, args![json!(rows).to_string()])
            .await?
        {
            let key = (row.parse::<CredentialKind>("kind")?, row.get::<String>("key")?);
            if let Some(&key) = taken.get(&key) {
                let holder = Holder {
                    player: player_row(&row)?,
                    keeps_name: keeps_name(&row)?,
                };
                existing.insert(key, holder);
            }
        }
        if existing.len() != taken.len() {
            // The player who had the credential is gone, so a retry finds it free.
            return Err(StoreError::Busy);
        }
    }
    Ok(existing)
}

/// Whether a player keeps their name when a sign-in supplies another one: true if they have a password or have renamed themselves. Reads
/// the columns `passwords` and `renames_until`.
pub(super) fn keeps_name(row: &Row) -> Result<bool, StoreError> {
    Ok(row.get::<i64>("passwords")? > 0 || row.unsigned_opt("renames_until")?.is_some())
}

fn player_row(row: &Row) -> Result<Player, StoreError> {
    Ok(Player {
        id: row.parse("id")?,
        name: row.get("name")?,
    })
}
