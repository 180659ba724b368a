//! Restores players' access data from this node's memory after the database has lost writes: changed passwords, sign-outs, bans, erasures,
//! and the accounts and tokens that it issued recently.
//!
//! Invariant: nothing is dropped from memory just because the database lacks it.

use std::collections::{HashMap, HashSet};
use std::time::Instant;

use rookery_boxed::boxed;
use rookery_store::{KnownSignIn, StoreError};

use super::super::barred::Barred;
use super::super::recent::Issue;
use super::super::token::{REFRESH_LIFETIME, REVOKED_FOR};
use super::refresh::step;
use super::{Accounts, new_family, unix_s};

const ROWS_AT_ONCE: usize = 500;
const STEPS_AT_ONCE: usize = 32;

#[boxed]
impl Accounts {
    /// Writes back the access data that the database has lost, and returns how many items that was. Idempotent.
    pub async fn rewrite(&self) -> Result<u64, StoreError> {
        // A change of a password ends all sign-ins that it finds, so it goes before those that were made after it.
        let mut written = self.rewrite_restrictions().await?;
        let issues = Vec::from(self.recent.lock().issues.clone());
        let replaced = issues
            .iter()
            .filter_map(|issue| Some(issue.shown.as_ref()?.hash()))
            .collect();
        // The latest are the likeliest to be lost.
        for issues in issues.rchunks(ROWS_AT_ONCE) {
            written += self.rewrite_issues(issues, &replaced).await?;
        }
        Ok(written)
    }

    /// Writes the changed passwords, sign-outs, bans and erasures that the database lacks, and returns how many there were. This is also
    /// safe when no loss is known.
    pub async fn rewrite_restrictions(&self) -> Result<u64, StoreError> {
        let mut written = self.rewrite_passwords().await?;
        for families in self.revoked.all().chunks(ROWS_AT_ONCE) {
            written += self.store.rewrite_revocations(families.to_vec()).await?;
        }
        Ok(written + self.rewrite_barred().await?)
    }

    async fn rewrite_barred(&self) -> Result<u64, StoreError> {
        let (known, mut stored, now) = (self.barred.read().all(), Barred::default(), Instant::now());
        let since_ms = unix_s().saturating_sub(REVOKED_FOR.as_secs()) * 1_000;
        for change in self.store.access_changed_since(since_ms).await? {
            stored.learn(change, now);
        }
        let (mut written, refresh_ms) = (0, REFRESH_LIFETIME.as_millis() as u64);
        for change in known {
            if stored.learn(change.clone(), now) {
                written += u64::from(self.store.rewrite_access(&change, refresh_ms).await?);
            }
        }
        Ok(written)
    }

    /// Writes back the recently issued sign-ins that the database has lost, and repeats lost token rotations. The new token would be valid
    /// without the rotation, but so would a stolen copy of the replaced one.
    async fn rewrite_issues(&self, issues: &[Issue], replaced: &HashSet<String>) -> Result<u64, StoreError> {
        let known = |issue: &Issue| KnownSignIn {
            player: issue.player.clone(),
            credential: issue.credential.clone(),
            family: issue.token.as_ref().map(new_family),
        };
        let known = issues.iter().map(known).collect();
        let mut written = self.store.rewrite_sign_ins(known).await?;
        let mut rotations = HashMap::new();
        for issue in issues {
            if let (Some(shown), Some(token)) = (&issue.shown, &issue.token) {
                rotations.insert(shown.family.clone(), (shown, token, issue.at));
            }
        }
        let mut families: Vec<String> = rotations.keys().cloned().collect();
        while !families.is_empty() {
            let mut steps = Vec::new();
            for row in self.store.read_sign_ins(&std::mem::take(&mut families)).await? {
                let (shown, token, at) = rotations[&row.family];
                let is_kept = [Some(&row.hash), row.previous.as_ref()].contains(&Some(&token.hash()));
                if !is_kept && (replaced.contains(&row.hash) || self.tokens.refresh.descends_from(shown, &row.hash)) {
                    steps.push(step(row.hash, shown, token, at.elapsed()));
                }
            }
            for steps in steps.chunks(STEPS_AT_ONCE) {
                let replacing = Vec::from_iter(steps.iter().map(|step| self.store.replace_token(step.clone())));
                for (step, is_done) in steps.iter().zip(futures_util::future::try_join_all(replacing).await?) {
                    match is_done {
                        true => written += 1,
                        // Another node has just repeated one of its own.
                        false => families.push(step.family.clone()),
                    }
                }
            }
        }
        Ok(written)
    }
}
