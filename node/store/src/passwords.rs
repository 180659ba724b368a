//! Changes, resets and removes a player's password, and records these events. Passwords arrive hashed, and are compared elsewhere.
//!
//! Invariant: the transaction that sets a password also ends the player's devices, reset codes and other sign-ins. It locks the player,
//! as does whatever adds a sign-in or a link (`basis.rs`). So no sign-in or link that the old password authorized can be added afterwards.

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_protocol::peer::players::{Login, PasswordChange, PasswordChangeKind};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::basis::Basis;
use super::jobs::{self, Entry, JobTarget, NewJob};
use super::links::{HeldCredential, lock_credentials};
use super::players::{CredentialKind, INSERT_CREDENTIALS, INSERT_PLAYERS, RENAME_PLAYERS};
use super::reset_codes::{VOID_CODES, author_of_code};
use super::rewrites::revoke_all;
use super::sql::{Arg, Row, Sql, Transaction, args};
use super::tombstones::Excluded;
use super::{Store, StoreError};

/// The type of the webhook that reports a password's change, reset or removal.
pub const PASSWORD_CHANGED: &str = "player.password_changed";

/// The maximum number of sign-ins that one transaction of a password change revokes. Someone who has stolen the password can create any
/// number of them, and must not be able to make the transaction time out.
const SIGN_INS_AT_ONCE: usize = 500;

/// A change of a player's password, with its proof. All secrets are hashes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum PasswordEdit {
    /// Replaces the password whose hash is `current` with `secret`. The requesting sign-in stays valid.
    Change {
        sign_in: String,
        current: String,
        secret: String,
    },
    /// Removes the password whose hash is `current`. No sign-in is revoked.
    Remove { sign_in: String, current: String },
    /// Sets a password with a reset code. The login's name and key are used only if the player has no password yet.
    Reset { code: String, login: Login },
}

/// The outcome of one transaction of a password change, which may take several transactions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PasswordWrite {
    /// The password change is complete. Holds the change, and the sign-ins that it revoked.
    Done(PasswordChange, Vec<String>),
    /// The password change is not complete yet: these sign-ins were revoked, and there may be more. The caller repeats the write.
    Unfinished(Vec<String>),
    /// The current password or the reset code is no longer valid, or the database already has this change.
    Stale,
    /// The requesting sign-in was revoked, or the player no longer exists.
    SignedOut,
    /// The player would have no credential left.
    Last,
    /// Another player with a password has the name.
    NameTaken,
}

/// A player's password.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldPassword {
    pub secret: String,
    /// The sign-in that last changed the password, if that was within the last five minutes.
    pub just_changed_by: Option<String>,
}

const READ: Sql = Sql::both(
    "select secret, (select sign_in from password_events where player = $1 and event = 'changed'
                     and at > (select now_ms from clock) - 300000 order by at desc limit 1) as sign_in
     from credentials where player = $1 and kind = 'password'",
);

const LOGIN: Sql = Sql::both(
    "select p.name, c.key, c.secret from credentials c join players p on p.id = c.player where c.player = $1 and c.kind = 'password'",
);

const LATEST: Sql = Sql::both(
    "select (select now_ms from clock) as now_ms,
         (select coalesce(max(at), 0) from password_events where player = $1 and event <> 'code_issued') as at",
);

const SIGN_INS: Sql = Sql::both(
    "select family from refresh_tokens where player = $1 and family <> $2 order by created_at, family limit $3",
);

const SET_SECRET: Sql = Sql::both("update credentials set secret = $2 where player = $1 and kind = 'password'");

const DELETE_KIND: Sql = Sql::both("delete from credentials where player = $1 and kind = $2");

const NOTE: Sql =
    Sql::both("insert into password_events (player, event, at, sign_in, author) values ($1, $2, $3, $4, $5)");

/// Deletes all but a player's newest 20 password events of one kind.
pub(super) const TRIM_EVENTS: Sql = Sql::both(
    "delete from password_events where player = $1 and event = $2
         and at < (select at from password_events where player = $1 and event = $2 order by at desc limit 1 offset 19)",
);

/// Selects the password changes since a given time, each with the password that the player has now.
const CHANGED_SINCE: Sql = Sql::both(
    "select e.player, e.event, e.at, e.sign_in, (select name from players where id = e.player) as name,
         (select key from credentials where player = e.player and kind = 'password' limit 1) as key,
         (select secret from credentials where player = e.player and kind = 'password' limit 1) as secret
     from password_events e where e.event <> 'code_issued' and e.at >= $1",
);

#[boxed]
impl Store {
    /// Returns a player's password, if they have one.
    #[near]
    pub async fn password_of(&self, player: PlayerId) -> Result<Option<HeldPassword>, StoreError> {
        let rows = self.read("read_player", &READ, args![player.to_string()]).await?;
        let held = |row: &Row| {
            Ok(HeldPassword {
                secret: row.get("secret")?,
                just_changed_by: row.get("sign_in")?,
            })
        };
        rows.first().map(held).transpose()
    }

    /// Applies a password change if its proof (the current password or a reset code) is still valid, and queues a webhook per endpoint.
    #[near]
    pub async fn write_password(
        &self,
        player: PlayerId,
        edit: &PasswordEdit,
        endpoints: &[String],
    ) -> Result<PasswordWrite, StoreError> {
        self.write("write_password", async |transaction| {
            let basis = match edit {
                PasswordEdit::Change { sign_in, .. } | PasswordEdit::Remove { sign_in, .. } => {
                    Some(Basis::SignIn(sign_in))
                }
                PasswordEdit::Reset { .. } => None,
            };
            let Some(held) = lock_credentials(transaction, player, basis).await? else {
                return Ok(PasswordWrite::SignedOut);
            };
            let (change, author) = match plan(transaction, player, edit).await? {
                Ok(planned) => planned,
                Err(outcome) => return Ok(outcome),
            };
            let outcome = apply(transaction, change, &held, author).await?;
            if let PasswordWrite::Done(change, _) = &outcome {
                enqueue_webhooks(transaction, change, endpoints).await?;
            }
            Ok(outcome)
        })
        .await
    }

    /// Reapplies a password change that the database has lost, unless it has a later change. If the account was lost too, it is recreated.
    #[near]
    pub async fn rewrite_password(&self, change: &PasswordChange) -> Result<PasswordWrite, StoreError> {
        self.write("write_password", async |transaction| {
            let id = change.player.to_string();
            if let Some(login) = &change.login
                && !Excluded::erased(transaction, vec![id.clone()]).await?.has(&id)
            {
                let player = Arg::list([(&id, &login.name)]);
                transaction.change(&INSERT_PLAYERS, vec![player]).await?;
            }
            let Some(held) = lock_credentials(transaction, change.player, None).await? else {
                return Ok(PasswordWrite::SignedOut);
            };
            if latest(transaction, change.player).await?.0 >= change.at_ms {
                return Ok(PasswordWrite::Stale);
            }
            apply(transaction, change.clone(), &held, None).await
        })
        .await
    }

    /// Returns the changes of passwords since this time of the database's clock.
    pub async fn passwords_changed_since(&self, since_ms: u64) -> Result<Vec<PasswordChange>, StoreError> {
        let rows = self.read("read_player", &CHANGED_SINCE, args![since_ms]).await?;
        let change = |row: &Row| {
            let kind: PasswordChangeKind = row.parse("event")?;
            Ok(PasswordChange {
                player: row.parse("player")?,
                at_ms: row.unsigned("at")?,
                kind,
                sign_in: row.get("sign_in")?,
                login: login(row)?.filter(|_| kind != PasswordChangeKind::Removed),
            })
        };
        rows.iter().map(change).collect()
    }
}

/// Checks the proof of a password change. If it is valid, returns the change to apply and the issuer of the reset code, if any. Otherwise
/// returns the final outcome.
async fn plan(
    transaction: &mut Transaction,
    player: PlayerId,
    edit: &PasswordEdit,
) -> Result<Result<(PasswordChange, Option<String>), PasswordWrite>, StoreError> {
    let row = transaction.row(&LOGIN, args![player.to_string()]).await?;
    let held = row.as_ref().map(login).transpose()?.flatten();
    if let PasswordEdit::Change { current, .. } | PasswordEdit::Remove { current, .. } = edit
        && held.as_ref().is_none_or(|held| held.secret != *current)
    {
        return Ok(Err(PasswordWrite::Stale));
    }
    let with = |secret: &String| {
        let secret = secret.clone();
        held.map(|held| Login { secret, ..held })
    };
    let (kind, sign_in, login, author) = match edit {
        PasswordEdit::Change { sign_in, secret, .. } => {
            (PasswordChangeKind::Changed, Some(sign_in), with(secret), None)
        }
        PasswordEdit::Remove { sign_in, .. } => (PasswordChangeKind::Removed, Some(sign_in), None, None),
        PasswordEdit::Reset { code, login } => {
            let Some(author) = author_of_code(transaction, player, code).await? else {
                return Ok(Err(PasswordWrite::Stale));
            };
            let login = with(&login.secret).unwrap_or_else(|| login.clone());
            (PasswordChangeKind::Reset, None, Some(login), Some(author))
        }
    };
    let (latest_ms, now_ms) = latest(transaction, player).await?;
    let change = PasswordChange {
        player,
        at_ms: now_ms.max(latest_ms + 1),
        kind,
        sign_in: sign_in.cloned(),
        login,
    };
    Ok(Ok((change, author)))
}

/// Writes a password change for a player whose row is already locked. `held` is the player's current credentials.
async fn apply(
    transaction: &mut Transaction,
    change: PasswordChange,
    held: &[HeldCredential],
    author: Option<String>,
) -> Result<PasswordWrite, StoreError> {
    let (id, mut ended) = (change.player.to_string(), Vec::new());
    let (id, is_password) = (id.as_str(), |one: &HeldCredential| one.kind == CredentialKind::Password);
    let removed = match &change.login {
        None if held.iter().all(is_password) => return Ok(PasswordWrite::Last),
        None => CredentialKind::Password,
        Some(login) => {
            let kept = change.sign_in.as_deref().unwrap_or_default();
            let others = args![id, kept, SIGN_INS_AT_ONCE as u64];
            for row in transaction.rows(&SIGN_INS, others).await? {
                ended.push(row.get("family")?);
            }
            if ended.len() == SIGN_INS_AT_ONCE {
                revoke_all(transaction, &ended).await?;
                return Ok(PasswordWrite::Unfinished(ended));
            }
            if held.iter().any(is_password) {
                transaction
                    .change(&SET_SECRET, args![id, login.secret.as_str()])
                    .await?;
            } else if !add_login(transaction, id, login).await? {
                return Ok(PasswordWrite::NameTaken);
            }
            revoke_all(transaction, &ended).await?;
            CredentialKind::Device
        }
    };
    let event = change.kind.as_str();
    transaction.change(&DELETE_KIND, args![id, removed.as_str()]).await?;
    transaction.change(&VOID_CODES, args![id]).await?;
    let noted = args![id, event, change.at_ms, change.sign_in.as_deref(), author];
    transaction.change(&NOTE, noted).await?;
    transaction.change(&TRIM_EVENTS, args![id, event]).await?;
    Ok(PasswordWrite::Done(change, ended))
}

/// Gives a player who has no password this login's password and name. Returns false if the name is taken.
async fn add_login(transaction: &mut Transaction, id: &str, login: &Login) -> Result<bool, StoreError> {
    let credential = Arg::list([("password", &login.key, id, &login.secret)]);
    if transaction.row(&INSERT_CREDENTIALS, vec![credential]).await?.is_none() {
        return Ok(false);
    }
    transaction
        .change(&RENAME_PLAYERS, vec![Arg::list([(id, &login.name)])])
        .await?;
    Ok(true)
}

async fn enqueue_webhooks(
    transaction: &mut Transaction,
    change: &PasswordChange,
    endpoints: &[String],
) -> Result<(), StoreError> {
    let PasswordChange { player, at_ms, .. } = change;
    for endpoint in endpoints {
        let job = NewJob {
            module: String::new(),
            target: JobTarget::Webhook {
                endpoint: endpoint.clone(),
                event: PASSWORD_CHANGED.into(),
                path: None,
            },
            data: json!({"player": player, "event": change.kind.as_str(), "at": at_ms}).to_string(),
            after_ms: 0,
        };
        let entry = Entry {
            id: format!("{player}-{at_ms}-{endpoint}"),
            job: &job,
            due_at_ms: None,
            player: Some(*player),
        };
        jobs::insert(transaction, &[entry]).await?;
    }
    Ok(())
}

/// Returns the time of the player's latest password change (0 if there is none), and the current time.
async fn latest(transaction: &mut Transaction, player: PlayerId) -> Result<(u64, u64), StoreError> {
    let row = transaction.row(&LATEST, args![player.to_string()]).await?;
    let row = row.ok_or(StoreError::Busy)?;
    Ok((row.unsigned("at")?, row.unsigned("now_ms")?))
}

fn login(row: &Row) -> Result<Option<Login>, StoreError> {
    let Some(secret) = row.get("secret")? else {
        return Ok(None);
    };
    let (name, key) = (row.get("name")?, row.get("key")?);
    Ok(Some(Login { name, key, secret }))
}
