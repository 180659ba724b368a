//! Applies commits to rows in memory, one after the other.
//!
//! Invariants: a commit that is not applied changes nothing and does not use up its idempotency keys. A repeated commit gets the first
//! answer (`keys`). A row that is not in memory counts as absent, so the caller must first load every row that the commits refer to.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::commit::{Commit, Committed, Op, Receipt, Seen};
use crate::counters::Counters;
use crate::draft::Draft;
use crate::keys::Used;
use crate::notifications::NewNotification;
use crate::relations::op::rejection;
use crate::relations::{Relate, Social};
use crate::scores::Scores;
use crate::values::{Columns, Locked};

/// The in-memory rows that commits are applied to. Jobs never cause a rejection, so the caller takes them from the applied commits instead.
#[derive(Debug, Default)]
pub struct Subjects {
    /// What is stored under each idempotency key, by namespace and key.
    pub used: BTreeMap<(String, String), Used>,
    pub values: Draft<Columns, Locked>,
    pub counters: Counters,
    pub scores: Scores,
    pub social: Social,
}

impl Subjects {
    /// Whether one of the commit's idempotency keys was used before.
    pub fn knows(&self, commit: &Commit) -> bool {
        commit.key_names().any(|name| self.used.contains_key(&name))
    }

    /// Applies a commit atomically. `new_version` must return a version that no value has had before.
    pub fn commit(&mut self, commit: &Commit, new_version: impl FnMut() -> String) -> Committed {
        let keys = || commit.key_names().zip(&commit.keys);
        if let Some(repeat) = keys().find_map(|(name, key)| Some(key.repeat(self.used.get(&name)?))) {
            return repeat.map_or_else(Committed::Refused, Committed::Repeat);
        }
        let committed = self.try_commit(commit, new_version);
        if let Committed::Applied(results) = &committed {
            self.used.extend(keys().map(|(name, key)| {
                let used = Used {
                    receipt: (commit.receipt.clone()).unwrap_or_else(|| Receipt::Results(results.clone())),
                    player: commit.player,
                    purpose: key.purpose,
                };
                (name, used)
            }));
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

    fn try_commit(&mut self, commit: &Commit, mut new_version: impl FnMut() -> String) -> Committed {
        let holds = |seen: &&Seen| match seen {
            Seen::Value { key, version } => self.values.version(key) == version.as_deref(),
            Seen::Counter(seen) => self.counters.holds(commit, seen),
            Seen::Score(seen) => self.scores.holds(commit, seen),
            Seen::List(seen) => self.list(&commit.namespace, seen.part.clone()) == *seen,
            Seen::Content(_) => true,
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
