//! Checks the record of a chaos run against the server's guarantees. It knows which faults excuse the loss of which match, and nothing of
//! how the server works.
//!
//! | part | promise |
//! |---|---|
//! | `blame` | when a node counts as failed |
//! | `losses` | a match is lost or reset only when its owner and its backup have both failed |
//! | `players` | inputs are applied, and outputs received, once and in order; players are told the end that the row has |
//! | `states` | a client's copy of the synced state is whole, current, and free of others' secrets |
//! | `effects` | writes, chat lines, mail and claims happen once and in order |
//! | `settled` | after the faults the nodes are ready, and agree with the rows |

#![deny(clippy::disallowed_methods)]

mod blame;
mod effects;
mod losses;
mod players;
mod settled;
mod states;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use super::record::{Heard, Input, Ms, Output, Record, Row, Table};

/// The `drain.deadline` of the nodes.
pub(super) const DRAIN_DEADLINE_MS: Ms = 15_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// A match was lost, or failed.
    Lost,
    /// A match continued from its last save.
    Reset,
    Input,
    Output,
    Effect,
    /// A match's database row disagrees with the nodes, or with what players were told.
    Row,
    Waits,
    /// A process ended by itself.
    Crash,
}

#[derive(Debug, Clone)]
pub(super) struct Violation {
    pub(super) kind: Kind,
    /// The id of the match that the violation concerns, if any.
    pub(super) id: Option<String>,
    pub(super) what: String,
    /// Whether the violation may be temporary, and absent from a later record of the run.
    pub(super) may_pass: bool,
}

pub(super) fn check(record: &Record) -> Vec<Violation> {
    let tables: BTreeMap<&str, &Table> = record.tables.iter().map(|table| (table.id.as_str(), table)).collect();
    let mut histories = BTreeMap::new();
    for (id, rows) in &record.stored.rows {
        let table = tables.get(id.as_str()).copied();
        histories.insert(id.as_str(), History { id, rows, table });
    }
    let mut violations = Vec::new();
    for history in histories.values() {
        let mut verdict = Verdict {
            id: Some(history.id),
            violations: &mut violations,
        };
        losses::check(record, history, &mut verdict);
        players::check(record, history, &mut verdict);
        states::check(history, &mut verdict);
        effects::check(record, history, &histories, &mut verdict);
        settled::check_match(record, history, &mut verdict);
    }
    let mut verdict = Verdict {
        id: None,
        violations: &mut violations,
    };
    for id in tables.keys().filter(|id| !histories.contains_key(**id)) {
        verdict.broken(Kind::Row, format!("players were given {id}, which has no row"));
    }
    settled::check_nodes(record, &mut verdict);
    violations.sort_by_key(|violation| (violation.may_pass, violation.kind));
    violations
}

/// Collects the violations of one match, or of the cluster.
struct Verdict<'a> {
    id: Option<&'a str>,
    violations: &'a mut Vec<Violation>,
}

impl Verdict<'_> {
    /// Records a permanent violation.
    fn broken(&mut self, kind: Kind, what: String) {
        self.push(kind, what, false);
    }

    /// Records a violation that counts only if it persists.
    fn not_yet(&mut self, kind: Kind, what: String) {
        self.push(kind, what, true);
    }

    fn push(&mut self, kind: Kind, what: String, may_pass: bool) {
        self.violations.push(Violation {
            kind,
            id: self.id.map(str::to_owned),
            what,
            may_pass,
        });
    }
}

/// All that is known of one match.
struct History<'a> {
    id: &'a str,
    /// Every version of the match's database row, oldest first. Never empty.
    rows: &'a [Row],
    /// What the match's players saw. `None` if the response to its creation was lost.
    table: Option<&'a Table>,
}

impl History<'_> {
    fn row(&self) -> &Row {
        self.rows.last().expect("a match has a row")
    }

    fn was_restored(&self) -> bool {
        self.row().incarnation > self.rows[0].incarnation
    }

    fn was_heard_by(&self, at: Ms) -> bool {
        let mut heard = self.table.into_iter().flat_map(|table| table.heard.iter().flatten());
        heard.any(|(heard_at, _)| *heard_at <= at)
    }

    fn inputs(&self) -> impl Iterator<Item = (u64, &Input)> {
        (1..).zip(self.table.into_iter().flat_map(|table| &table.inputs))
    }

    fn input(&self, number: u64) -> Option<&Input> {
        self.table?.inputs.get((number as usize).checked_sub(1)?)
    }

    /// Returns the outputs that either player has received, and the match's outcome.
    fn outputs(&self) -> impl Iterator<Item = &Output> {
        let heard = self.table.into_iter().flat_map(|table| table.heard.iter().flatten());
        let outputs = heard.filter_map(|(_, heard)| match heard {
            Heard::Output { output, .. } => Some(output),
            _ => None,
        });
        outputs.chain(&self.row().outcome)
    }

    fn newest_output(&self) -> Option<&Output> {
        self.outputs().max_by_key(|output| (output.era, output.output))
    }
}
