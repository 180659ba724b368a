//! Calls the game's gates for a new account. Their commits are written in the transaction that creates the account, so they apply once, and
//! only if the account is created.
//!
//! All gates read the state from before that transaction. If anything that one of them has read has changed, all of them run again.

use std::collections::BTreeSet;

use bytes::Bytes;
use rookery_base::share::{Lane, in_lane};
use rookery_cluster::retry;
use rookery_hosting::commits::count;
use rookery_store::{AccountOutcome, Commit, Committed, GatedOpening, NewAccount, lets_pass};
use tokio::time::{Instant, timeout_at};

use super::answer::{CallKey, answer_of};
use super::run::{Runs, Verdict};
use super::turns::Turn;
use super::{CALL_WITHIN, COMMIT_WITHIN, Call, CallError, Log, busy, late, name_of};
use crate::Backend;

/// Tells which gate prevented an account from being created, and why.
pub(crate) struct Stopped {
    /// The gate's index among the calls that were made for the account.
    pub(crate) gate: usize,
    pub(crate) answer: Result<Bytes, CallError>,
}

/// The outcome of creating an account through the gates. `None` if they had nothing to commit, so the caller must still create it.
type Opened = Result<Option<AccountOutcome>, Stopped>;

impl Backend {
    /// Calls these gates of one module in their order, at least one, and opens the account with their commits.
    pub(crate) async fn open_through(&self, calls: &[Call], account: &NewAccount) -> Opened {
        let (began, mut logs) = (Instant::now(), vec![Log::new(); calls.len()]);
        let opened = match self.admit(&calls[0]) {
            Ok(_waiting) => in_lane(Lane::Gate, Box::pin(self.run_until_opened(calls, account, &mut logs))).await,
            Err(error) => Err(failed(0, error)),
        };
        for (gate, (call, log)) in calls.iter().zip(&logs).enumerate() {
            let stopped = opened.as_ref().err().filter(|stopped| stopped.gate == gate);
            self.note_end(
                call,
                began,
                log,
                stopped.and_then(|stopped| stopped.answer.as_ref().err()),
            );
            if stopped.is_some() {
                break;
            }
        }
        opened
    }

    async fn run_until_opened(&self, calls: &[Call], account: &NewAccount, logs: &mut [Log]) -> Opened {
        let (deadline, last) = (Instant::now() + CALL_WITHIN, calls.len() - 1);
        let loaded = self.calls.modules.current(self.matches.modules(), &calls[0]);
        let loaded = loaded.await.map_err(|error| failed(0, error))?;
        let keys = calls.iter().map(|call| CallKey::new(self, call, &loaded.name, None));
        let keys: Vec<CallKey<'_>> = keys.collect::<Result<_, _>>().map_err(|error| failed(0, error))?;
        let mut gates = Vec::new();
        for (gate, (call, key)) in calls.iter().zip(&keys).enumerate() {
            gates.push(Runs::new(self, call, &loaded, key).map_err(|error| failed(gate, error))?);
        }
        let (mut contended, mut turn) = (BTreeSet::new(), None::<Turn>);
        loop {
            if let Some(turn) = &mut turn {
                let waited = timeout_at(deadline, turn.wait()).await;
                waited.map_err(|_| failed(last, late()))?;
            }
            let mut commits = Vec::new();
            for (gate, runs) in gates.iter_mut().enumerate() {
                let verdict = timeout_at(deadline, runs.run(&mut logs[gate])).await;
                let verdict = verdict.unwrap_or_else(|_| Err(late()));
                let Verdict::Commit(mut commit) = verdict.map_err(|error| failed(gate, error))? else {
                    unreachable!("a gate's call has no key, so it is no repeat")
                };
                let receipt = commit.receipt.clone().expect("a run gives its commit the answer");
                if !lets_pass(&receipt) {
                    let answer = answer_of(receipt);
                    return Err(Stopped { gate, answer });
                }
                if commit.writes() {
                    keys[gate].add_to(&mut commit);
                    commits.push((gate, *commit));
                }
            }
            let Some(check) = self.check_of(&mut commits) else {
                return Ok(None);
            };
            let (of_gates, commits): (Vec<usize>, Vec<Commit>) = [(last, check)].into_iter().chain(commits).unzip();
            let opening = self.open_with(account, &commits).await;
            let (index, outcome) = match opening.map_err(|error| failed(last, error))? {
                GatedOpening::Done(account, outcomes) => {
                    let of_gates = outcomes.iter().skip(1);
                    of_gates.for_each(|outcome| count(self.context.metrics(), outcome));
                    return Ok(Some(AccountOutcome::Opened(account)));
                }
                GatedOpening::Taken => return Ok(Some(AccountOutcome::Taken)),
                GatedOpening::Stopped(index, outcome) => (index, outcome),
            };
            count(self.context.metrics(), &outcome);
            let (gate, commit) = (of_gates[index], &commits[index]);
            match outcome {
                Committed::Stale(stale) => {
                    contended.extend(stale.iter().map(|index| name_of(commit, &commit.seen[*index])));
                }
                Committed::Refused(rejection) => return Err(failed(gate, CallError::of_commit(&rejection))),
                Committed::Repeat(first) => {
                    let answer = answer_of(first);
                    return Err(Stopped { gate, answer });
                }
                Committed::Applied(_) => unreachable!("an applied commit passes"),
            }
            if turn.as_ref().is_none_or(|turn| turn.len() < contended.len()) {
                drop(turn.take());
                turn = Some(self.calls.turns.enter(contended.iter().cloned()));
            }
        }
    }

    /// Moves the read sets of all gates into a separate commit, which is applied first. Otherwise one gate's write would make the next
    /// gate's read stale in every run. `None` if there are no commits.
    fn check_of(&self, commits: &mut [(usize, Commit)]) -> Option<Commit> {
        let seen = commits.iter_mut().flat_map(|(_, commit)| commit.seen.drain(..));
        Some(Commit {
            seen: seen.collect(),
            keys: vec![self.draw_key()],
            ops: Vec::new(),
            receipt: None,
            ..commits.last()?.1.clone()
        })
    }

    /// Creates the account together with the gates' commits, retrying for some seconds while the outcome is unknown.
    async fn open_with(&self, account: &NewAccount, commits: &[Commit]) -> Result<GatedOpening, CallError> {
        let (store, until) = (self.context.store(), Instant::now() + COMMIT_WITHIN);
        let ask = || store.open_gated_account(account, commits);
        let opening = retry::while_needed(|| Instant::now() < until, ask, |_| {}).await?;
        opening.ok_or_else(|| busy("the store does not answer, and may have opened the account"))
    }
}

fn failed(gate: usize, error: CallError) -> Stopped {
    let answer = Err(error);
    Stopped { gate, answer }
}
