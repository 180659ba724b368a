//! Changes, removes and resets a player's password, and reapplies changes that the database has lost.
//!
//! Hashes are compared here, outside any transaction. The database then writes only if the compared hash or the reset code is still valid.

use std::net::IpAddr;
use std::time::Instant;

use rookery_base::metrics::PasswordEvent;
use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::players::{Login, PasswordChange, PasswordChangeKind};
use rookery_store::{PasswordEdit, PasswordWrite, Player, StoreError};
use tokio::sync::broadcast;

use super::guessing::Target;
use super::linking::{Holder, last_credential};
use super::{Accounts, EXTERNAL, OpenPolicy, check_password, checked_name, unix_s};
use crate::error::{AuthError, TokenError};
use crate::token::REVOKED_FOR;
use crate::{name, reset_code};

#[boxed]
impl Accounts {
    /// Changes a signed-in player's password. Idempotent: a client that lost the answer may repeat the request.
    pub(crate) async fn change_password(
        &self,
        holder: &Holder,
        (current, password): (&str, &str),
        from: IpAddr,
    ) -> Result<(), AuthError> {
        check_password(password)?;
        self.catch_up_password(holder.player).await?;
        // The second turn is for a repeat that its own first attempt has overtaken.
        for _ in 0..2 {
            let held = self.store.password_of(holder.player).await?;
            let held = held.ok_or_else(|| forbidden("no_password", "the account has no password; claim one"))?;
            let fits = async |given: &str| {
                self.passwords
                    .verify(given.into(), Some(held.secret.clone()), from)
                    .await
            };
            let is_repeat = async {
                Ok(match fits(current).await? {
                    true => Some(false),
                    false if held.just_changed_by.as_ref() != Some(&holder.sign_in) => None,
                    false => fits(password).await?.then_some(true),
                })
            };
            let is_repeat = self.guess(Target::Own(&held.secret), from, is_repeat).await?;
            if is_repeat.ok_or_else(wrong_password)? {
                return Ok(());
            }
            let edit = PasswordEdit::Change {
                sign_in: holder.sign_in.clone(),
                secret: self.passwords.hash(password.to_owned(), from).await?,
                current: held.secret,
            };
            if self.write_password(holder.player, &edit).await?.is_some() {
                return Ok(());
            }
        }
        Err(wrong_password())
    }

    /// Removes a signed-in player's password, if they have one and also another way to sign in.
    pub(crate) async fn remove_password(&self, holder: &Holder, current: &str, from: IpAddr) -> Result<(), AuthError> {
        self.catch_up_password(holder.player).await?;
        for _ in 0..2 {
            let Some(held) = self.store.password_of(holder.player).await? else {
                return Ok(());
            };
            if !self.guess_password(Target::Own(&held.secret), current, from).await? {
                break;
            }
            let edit = PasswordEdit::Remove {
                sign_in: holder.sign_in.clone(),
                current: held.secret,
            };
            if self.write_password(holder.player, &edit).await?.is_some() {
                return Ok(());
            }
        }
        Err(wrong_password())
    }

    /// Sets a new password with a reset code, and returns the code's player. `other_name` is the login name to use if another player
    /// already signs in with this player's name.
    pub(crate) async fn reset_password(
        &self,
        code: &str,
        (password, other_name): (&str, Option<&str>),
        from: IpAddr,
    ) -> Result<Player, AuthError> {
        if let OpenPolicy::External { .. } = &self.policy {
            return Err(EXTERNAL);
        }
        check_password(password)?;
        let code = reset_code::hash_of(code);
        let finding = async { Ok(self.store.reset_code_holder(&code).await?) };
        let id = self.guess(Target::Code, from, finding).await?.ok_or_else(wrong_code)?;
        self.catch_up_password(id).await?;
        let player = self.store.read_player(id).await?.ok_or_else(wrong_code)?;
        let name = self.name_for_password(player, other_name).await?;
        let login = Login {
            key: name::key(&name),
            name,
            secret: self.passwords.hash(password.to_owned(), from).await?,
        };
        let change = self.write_password(id, &PasswordEdit::Reset { code, login }).await?;
        let Login { name, .. } = change.and_then(|change| change.login).ok_or_else(wrong_code)?;
        Ok(Player { id, name })
    }

    /// The name with which a player will sign in: their own, unless they have no password and another player signs in with it.
    async fn name_for_password(&self, player: Player, other_name: Option<&str>) -> Result<String, AuthError> {
        let holders = self.accounts_named(&player.name).await?;
        if holders.is_empty() || self.store.password_of(player.id).await?.is_some() {
            return Ok(player.name);
        }
        let given = other_name.ok_or(AuthError::NameTaken)?;
        let name = checked_name(given)?;
        if !self.accounts_named(given).await?.is_empty() {
            return Err(AuthError::NameTaken);
        }
        self.gate_name(player, &name).await?;
        Ok(name)
    }

    /// Writes a password change to the database and returns it. `None` if the authorizing password, code or sign-in is no longer valid.
    async fn write_password(&self, player: PlayerId, edit: &PasswordEdit) -> Result<Option<PasswordChange>, AuthError> {
        let endpoints = self.password_endpoints.get().map_or(&[][..], Vec::as_slice);
        loop {
            let change = match self.follow(self.store.write_password(player, edit, endpoints).await?) {
                PasswordWrite::Done(change, _) => change,
                PasswordWrite::Unfinished(_) => continue,
                PasswordWrite::Stale => return Ok(None),
                PasswordWrite::SignedOut => return Err(TokenError::Revoked.into()),
                PasswordWrite::Last => return Err(last_credential()),
                PasswordWrite::NameTaken => return Err(AuthError::NameTaken),
            };
            tracing::info!(%player, event = change.kind.as_str(), "a password is changed");
            self.count(match change.kind {
                PasswordChangeKind::Changed => PasswordEvent::Changed,
                PasswordChangeKind::Reset => PasswordEvent::Reset,
                PasswordChangeKind::Removed => PasswordEvent::Removed,
            });
            return Ok(Some(change));
        }
    }

    /// Applies a written password change on this node, including the sign-ins that it ended, and queues it for the other nodes.
    fn follow(&self, written: PasswordWrite) -> PasswordWrite {
        if let PasswordWrite::Done(_, ended) | PasswordWrite::Unfinished(ended) = &written {
            self.signed_out(ended);
        }
        if let PasswordWrite::Done(change, _) = &written {
            self.learn_passwords(vec![change.clone()]);
            // It fails only if nobody listens.
            let _ = self.password_changes.send(change.clone());
        }
        written
    }

    /// Sets the endpoints that get a webhook for each password change. Only the first call has an effect.
    pub fn set_password_endpoints(&self, endpoints: Vec<String>) {
        let _ = self.password_endpoints.set(endpoints);
    }

    /// Subscribes to the password changes that are made through this node from now on.
    pub fn password_changes(&self) -> broadcast::Receiver<PasswordChange> {
        self.password_changes.subscribe()
    }

    /// Remembers password changes made on any node, in case the database loses them.
    pub fn learn_passwords(&self, changes: Vec<PasswordChange>) {
        (self.recent.lock().changed).extend(changes.iter().map(|change| change.player));
        let (mut known, now) = (self.changed_passwords.lock(), Instant::now());
        changes.into_iter().for_each(|change| known.learn(change, now));
    }

    /// Whether the stored hash `secret` contradicts the player's latest password change known to this node. This does not depend on a loss
    /// of writes having been detected, since none is if the only writer died together with the database.
    pub(super) fn doubts_password(&self, player: PlayerId, secret: Option<&str>) -> bool {
        let latest = self.changed_passwords.lock().of(player).pop();
        latest.is_some_and(|change| change.login.as_ref().map(|login| login.secret.as_str()) != secret)
    }

    /// Reapplies a player's password changes that the database has lost, and returns how many there were.
    pub(super) async fn rewrite_password(&self, player: PlayerId) -> Result<u64, StoreError> {
        let (changes, mut written) = (self.changed_passwords.lock().of(player), 0);
        for change in changes {
            written += loop {
                match self.follow(self.store.rewrite_password(&change).await?) {
                    PasswordWrite::Unfinished(_) => {}
                    PasswordWrite::Done(..) => break 1,
                    PasswordWrite::Stale | PasswordWrite::SignedOut => break 0,
                    PasswordWrite::Last | PasswordWrite::NameTaken => {
                        let why = "the player's other way to sign in, or their name, was lost too";
                        tracing::warn!(%player, why, "a lost change of a password cannot be made again");
                        self.changed_passwords.lock().give_up(&change);
                        break 0;
                    }
                }
            };
        }
        Ok(written)
    }

    /// Reapplies all password changes that the database has lost, and returns how many there were.
    pub(super) async fn rewrite_passwords(&self) -> Result<u64, StoreError> {
        let since_ms = unix_s().saturating_sub(REVOKED_FOR.as_secs()) * 1_000;
        let stored = self.store.passwords_changed_since(since_ms).await?;
        let (players, mut written) = (self.changed_passwords.lock().ahead_of(&stored), 0);
        for player in players {
            written += self.rewrite_password(player).await?;
        }
        Ok(written)
    }

    /// Reapplies the player's lost password changes before a new change is made. Otherwise a change authorized by the old password or a
    /// used code would win as the later one.
    async fn catch_up_password(&self, player: PlayerId) -> Result<(), StoreError> {
        self.rewrite_password(player).await?;
        self.store.await_lost_sign_ins().await;
        Ok(())
    }

    pub(super) fn count(&self, event: PasswordEvent) {
        if let Some(metrics) = self.passwords.metrics() {
            metrics.password_event(event);
        }
    }
}

/// The error for a wrong current password. It is not `unauthenticated`, because clients react to that by renewing their token.
fn wrong_password() -> AuthError {
    forbidden("wrong_password", "the current password is wrong")
}

fn forbidden(reason: &'static str, message: &'static str) -> AuthError {
    Refusal::new(ErrorCode::Forbidden, message)
        .with("reason", reason)
        .into()
}

/// The error for an invalid reset code. It does not reveal whether the code was ever issued.
fn wrong_code() -> AuthError {
    let message = "the reset code is wrong, has expired or was used";
    Refusal::new(ErrorCode::Unauthenticated, message)
        .with("reason", "code")
        .into()
}
