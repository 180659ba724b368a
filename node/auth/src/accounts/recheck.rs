//! Rechecks the sign-ins of new sessions against the database, a few seconds after they open. This is needed because tokens are accepted
//! without a query, and so outlive a restore or failover that lost their rows.
//!
//! Invariant: a player who has a session has an account, or gets it back within seconds of the database's next answer.

use std::collections::{HashMap, HashSet};

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_store::{CredentialKind, KnownSignIn, LostSignIn, NewCredential, Player, StoreError};

use super::super::token::{Identity, REFRESH_LIFETIME, REVOKED_FOR};
use super::{Accounts, OpenPolicy};

/// How many sign-ins may wait to be rechecked against the database. Beyond that, a sign-in is rechecked only at its next session.
const DOUBTED_MAX: usize = 200_000;

const ROWS_AT_ONCE: usize = 500;

#[boxed]
impl Accounts {
    /// Queues a session's sign-in to be rechecked against the database by [`Accounts::settle_doubts`]. Never waits.
    pub fn doubt(&self, Identity { player, name, family }: Identity) {
        let doubted = &mut self.recent.lock().doubted;
        if doubted.len() < DOUBTED_MAX {
            doubted.insert((player, family), name);
        }
    }

    /// Returns the players whose passwords were changed since the last call. Their sign-ins need a recheck, because a change cannot end a
    /// sign-in whose row the database has lost.
    pub fn take_changed(&self) -> HashSet<PlayerId> {
        std::mem::take(&mut self.recent.lock().changed)
    }

    /// Rechecks the queued sign-ins against the database. Recreates missing accounts, and ends the lost sign-ins that must not continue.
    /// Returns how many accounts it wrote.
    pub async fn settle_doubts(&self) -> Result<u64, StoreError> {
        let (doubted, mut written) = (Vec::from_iter(self.recent.lock().doubted.keys().cloned()), 0);
        for some in doubted.chunks(ROWS_AT_ONCE) {
            let lost = self.store.lost_sign_ins(some).await?;
            if !lost.is_empty() {
                if !self.store.is_whole().await? || self.store.may_lack_sign_ins() {
                    break;
                }
                written += self.rewrite_accounts(&lost).await?;
                self.end_lost(lost).await?;
            }
            let mut recent = self.recent.lock();
            for sign_in in some {
                recent.doubted.remove(sign_in);
            }
        }
        Ok(written)
    }

    async fn rewrite_accounts(&self, lost: &[LostSignIn]) -> Result<u64, StoreError> {
        let mut names: HashMap<PlayerId, String> = HashMap::new();
        for one in lost.iter().filter(|one| !one.has_account) {
            let name = self
                .recent
                .lock()
                .doubted
                .get(&(one.player, one.family.clone()))
                .cloned();
            names.extend(name.map(|name| (one.player, name)));
        }
        if names.is_empty() {
            return Ok(0);
        }
        let mut subjects: HashMap<PlayerId, String> = HashMap::new();
        if let OpenPolicy::External { known, .. } = &self.policy {
            let known = known.lock();
            let of_lost = known.iter().filter(|(_, player)| names.contains_key(&player.id));
            subjects.extend(of_lost.map(|(key, player)| (player.id, key.clone())));
        }
        let account = |(id, name): (PlayerId, String)| KnownSignIn {
            player: Player { id, name },
            credential: subjects.get(&id).map(|key| NewCredential {
                kind: CredentialKind::External,
                key: key.clone(),
                secret: None,
            }),
            family: None,
        };
        let accounts: Vec<KnownSignIn> = names.into_iter().map(account).collect();
        let written = self.store.rewrite_sign_ins(accounts).await?;
        // Another node may have given the subject a new account meanwhile, and the database decides.
        if let OpenPolicy::External { known, .. } = &self.policy {
            known.lock().retain(|_, player| !subjects.contains_key(&player.id));
        }
        Ok(written)
    }

    /// Of the sign-ins that the database has lost, ends those that a password change would have ended, and those whose account has no
    /// credential left. Shortly after a failover the latter continue, because a node that was cut off may still write their credentials.
    async fn end_lost(&self, lost: Vec<LostSignIn>) -> Result<(), StoreError> {
        let may_come_back = !self.store.losses_within(REVOKED_FOR).is_empty();
        let losses = self.store.losses_within(REFRESH_LIFETIME);
        // A sign-in that a failover has lost began within its span.
        let began_ms = losses.iter().map(|loss| loss.from_ms).min().unwrap_or(0);
        let is_over =
            |one: &LostSignIn| one.password_changed_ms >= Some(began_ms) || !(one.has_credential || may_come_back);
        let families = Vec::from_iter(lost.into_iter().filter(is_over).filter_map(|one| one.family));
        if !families.is_empty() {
            self.store.rewrite_revocations(families.clone()).await?;
            self.signed_out(&families);
            tracing::warn!(
                sign_ins = families.len(),
                "sign-ins that the database has lost are ended"
            );
        }
        Ok(())
    }
}
