//! Opens a new account together with the commits that the game's gates have made for it.
//!
//! Invariant: both are written, or neither. The credential is locked first, so of two openings with one credential the second finds it taken.

use rookery_boxed::boxed;
use rookery_rules::commit::Receipt;
use serde::{Deserialize, Serialize};

use super::players::{self, Account, AccountOutcome, NewAccount, OnExisting};
use super::{Commit, Committed, News, Store, StoreError, commits};

/// The outcome of opening an account with commits. Only [`GatedOpening::Done`] has written anything.
#[derive(Debug, Serialize, Deserialize)]
pub enum GatedOpening {
    /// With the outcome of each commit.
    Done(Account, Vec<Committed>),
    /// The credential belongs to another player.
    Taken,
    /// The commit at this place had this outcome, which does not pass.
    Stopped(usize, Committed),
}

#[boxed]
impl Store {
    /// Creates an account with the commits of its gates, if each is applied or repeats an answer that lets the player pass.
    #[near]
    pub async fn open_gated_account(
        &self,
        account: &NewAccount,
        commits: &[Commit],
    ) -> Result<GatedOpening, StoreError> {
        self.open_account_with(account, commits, passes).await
    }

    /// Creates an account and applies commits in their order, if the outcome of each `passes`. May be repeated if each commit has a key.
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
        Committed::Repeat(first) | Committed::Reused { first, .. } => lets_pass(first),
        Committed::Stale(_) | Committed::Refused(_) => false,
    }
}

/// Whether a gate with this answer lets the player pass.
pub fn lets_pass(receipt: &Receipt) -> bool {
    match receipt {
        Receipt::Data(json) => matches!(json.as_bytes(), b"null" | b"true" | [b'{', ..]),
        Receipt::Results(_) => true,
        Receipt::Refused(_) => false,
    }
}
