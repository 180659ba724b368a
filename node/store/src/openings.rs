//! Creates a new account together with the commits that the game's gates (functions that can refuse a sign-in) have made for it.
//!
//! Invariant: both are written, or neither. The credential is locked first, so if two requests use the same credential, the second finds it
//! taken.

use rookery_boxed::boxed;
use rookery_rules::commit::Receipt;
use serde::{Deserialize, Serialize};

use super::players::{self, Account, AccountOutcome, NewAccount, OnExisting};
use super::{Commit, Committed, News, Store, StoreError, commits};

/// The outcome of opening an account with commits. Only [`GatedOpening::Done`] has written anything.
#[derive(Debug, Serialize, Deserialize)]
pub enum GatedOpening {
    /// The account was created. Holds the account and the outcome of each commit.
    Done(Account, Vec<Committed>),
    /// The credential belongs to another player.
    Taken,
    /// Nothing was written, because the commit at this index had this outcome, which does not admit the player.
    Stopped(usize, Committed),
}

#[boxed]
impl Store {
    /// Creates an account together with the commits of its gates (functions that can refuse a sign-in). Each commit must either be applied,
    /// or be a repeat whose first answer admitted the player.
    #[near]
    pub async fn open_gated_account(
        &self,
        account: &NewAccount,
        commits: &[Commit],
    ) -> Result<GatedOpening, StoreError> {
        self.open_account_with(account, commits, passes).await
    }

    /// Creates an account and applies the commits in order, provided that `passes` accepts each commit's outcome. Safe to retry if each
    /// commit has an idempotency key.
    pub(crate) async fn open_account_with(
        &self,
        account: &NewAccount,
        commits: &[Commit],
        passes: fn(&Committed) -> bool,
    ) -> Result<GatedOpening, StoreError> {
        let accounts = [Box::new(NewAccount {
            on_existing: OnExisting::Refuse,
            ..account.clone()
        })];
        let work = Box::pin(async {
            let (mut transaction, mut news) = (self.inner.database.begin().await?, News::default());
            let Some(AccountOutcome::Opened(account)) = players::open(&mut transaction, &accounts).await?.pop() else {
                transaction.rollback().await;
                return Ok(GatedOpening::Taken);
            };
            let mut outcomes = commits::apply(&mut transaction, &Vec::from_iter(commits), &mut news).await?;
            if let Some(index) = outcomes.iter().position(|outcome| !passes(outcome)) {
                transaction.rollback().await;
                return Ok(GatedOpening::Stopped(index, outcomes.swap_remove(index)));
            }
            transaction.commit().await?;
            news.send(&self.inner.news);
            Ok(GatedOpening::Done(account, outcomes))
        });
        self.timed("open_account", self.deadline(), work).await
    }
}

fn passes(outcome: &Committed) -> bool {
    match outcome {
        Committed::Applied(_) => true,
        Committed::Repeat(first) => lets_pass(first),
        Committed::Stale(_) | Committed::Refused(_) => false,
    }
}

/// Whether this answer of a gate (a function that can refuse a sign-in) admits the player.
pub fn lets_pass(receipt: &Receipt) -> bool {
    match receipt {
        Receipt::Data(json) => matches!(json.as_bytes(), b"null" | b"true" | [b'{', ..]),
        Receipt::Results(_) => true,
        Receipt::Refused(_) => false,
    }
}
