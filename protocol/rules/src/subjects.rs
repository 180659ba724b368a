//! Applies commits to rows in memory, one after the other.
//!
//! Invariants: a commit that is not applied changes nothing and does not use up its idempotency keys. A repeated commit gets the first
//! answer. A row that is not in memory counts as absent, so the caller must first load every row that the commits refer to.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::commit::{Commit, Committed, Op, OpsCheck, Receipt, Seen};
use crate::counters::Counters;
use crate::draft::Draft;
use crate::notifications::NewNotification;
use crate::op::Rejection;
use crate::relations::op::rejection;
use crate::relations::{Relate, Social};
use crate::scores::Scores;
use crate::values::{Columns, Locked};

/// The first answer given for each idempotency key, by namespace and key.
pub type Receipts = BTreeMap<(String, String), Receipt>;

/// For each idempotency key of a match, the hash of the operations first committed with it. Keys written by 0.4.0 have no hash.
pub type Digests = BTreeMap<(String, String), i64>;

/// The in-memory rows that commits are applied to. Jobs never cause a rejection, so the caller takes them from the applied commits instead.
#[derive(Debug, Default)]
pub struct Subjects {
    pub receipts: Receipts,
    pub digests: Digests,
    pub values: Draft<Columns, Locked>,
    pub counters: Counters,
    pub scores: Scores,
    pub social: Social,
}

impl Subjects {
    /// Returns the stored answer if one of the commit's idempotency keys was used before.
    pub fn receipt(&self, commit: &Commit) -> Option<&Receipt> {
        commit.key_names().find_map(|name| self.receipts.get(&name))
    }

    /// Applies a commit atomically. `new_version` must return a version that no value has had before.
    pub fn commit(&mut self, commit: &Commit, new_version: impl FnMut() -> String) -> Committed {
        if let Some(receipt) = self.receipt(commit) {
            return self.repeat(commit, receipt.clone());
        }
        let committed = self.try_commit(commit, new_version);
        if let Committed::Applied(results) = &committed {
            let receipt = || (commit.receipt.clone()).unwrap_or_else(|| Receipt::Results(results.clone()));
            self.receipts.extend(commit.key_names().map(|name| (name, receipt())));
            self.digests
                .extend(commit.checked_key().map(|(name, check)| (name, check.digest)));
            self.values.keep();
            self.counters.keep();
            self.scores.draft.keep();
            self.social.keep();
        } else {
            self.values.undo();
            self.counters.undo();
            self.scores.draft.undo();
            self.social.undo();
        }
        committed
    }

    /// Returns the outcome of a commit whose idempotency key was used before.
    fn repeat(&self, commit: &Commit, first: Receipt) -> Committed {
        let differs =
            |(name, check): &(_, OpsCheck)| self.digests.get(name).is_some_and(|known| *known != check.digest);
        let Some(((_, scoped), check)) = commit.checked_key().filter(differs) else {
            return Committed::Repeat(first);
        };
        // The scope is `match/ID/`.
        let key = scoped.splitn(3, '/').last().unwrap_or_default().to_owned();
        if check.is_strict {
            let message = format!("the key {key:?} was used before with other operations");
            return Committed::Refused(Rejection::new(OpsCheck::REUSED, message));
        }
        Committed::Reused { key, first }
    }

    fn try_commit(&mut self, commit: &Commit, mut new_version: impl FnMut() -> String) -> Committed {
        let holds = |seen: &&Seen| match seen {
            Seen::Value { key, version } => self.values.version(key) == version.as_deref(),
            Seen::Counter(seen) => self.counters.holds(commit, seen),
            Seen::Score(seen) => self.scores.holds(commit, seen),
        };
        let stale = commit.seen.iter().enumerate().filter(|(_, seen)| !holds(seen));
        let stale: Vec<usize> = stale.map(|(index, _)| index).collect();
        if !stale.is_empty() {
            return Committed::Stale(stale);
        }
        let mut results = Vec::new();
        for (index, op) in commit.ops.iter().enumerate() {
            let result = match op {
                Op::Value(change) => self.values.apply(change, &mut new_version),
                Op::Add(add) => self.counters.apply(commit, add),
                Op::Submit(submit) => self.scores.apply(commit, submit),
                Op::Relate(change) => {
                    let related = self.social.relate(change, commit.social);
                    related.map(|()| result_of(change)).map_err(rejection)
                }
                Op::Notify(notify) => {
                    self.social.notify(NewNotification {
                        notify: notify.clone(),
                        module: Some(commit.module.clone()).filter(|module| !module.is_empty()),
                        keep: commit.social.notifications,
                        author: commit.player.filter(|author| *author != notify.player),
                    });
                    Ok(json!({}))
                }
                Op::Enqueue(_) => Ok(json!({})),
            };
            match result {
                Ok(result) => results.push(result),
                Err(rejection) => return Committed::Refused(rejection.at(index)),
            }
        }
        Committed::Applied(results)
    }
}

fn result_of(change: &Relate) -> Value {
    if let Relate::Found { group, .. } = change {
        return json!({ "group": group.id });
    }
    json!({})
}
