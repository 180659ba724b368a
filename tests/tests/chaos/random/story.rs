//! Formats a chaos run for people to read: its result in one line, its schedule, and the history of a match.

use std::collections::{BTreeMap, BTreeSet};

use super::checker::Violation;
use super::plan::{Plan, name};
use super::record::{Heard, Holder, Ms, Record, Status, time_of_day};

/// The most violations that a failed run prints. `HISTORIES_MAX` limits the match histories likewise. The report file has all of them.
const VIOLATIONS_MAX: usize = 20;
const HISTORIES_MAX: usize = 3;

/// A match's printed history shows the pauses between two outputs that exceed this.
const PAUSE_MS: Ms = 2_000;

/// The line that `scripts/chaos` prints for a seed.
pub(super) fn result(plan: &Plan, record: &Record, violations: &[Violation]) -> String {
    let mut kinds = BTreeMap::new();
    for violation in violations {
        *kinds.entry(violation.kind).or_insert(0) += 1;
    }
    let verdict = if kinds.is_empty() {
        "ok".into()
    } else {
        format!("FAILED {kinds:?}")
    };
    let rows = || record.stored.rows.values().filter_map(|rows| rows.last());
    format!(
        "seed {}: {verdict}; {} nodes, {} faults, {} matches ({} lost, {} resets), {} inputs, {} states, {} writes, {} s to settle",
        plan.seed,
        plan.nodes,
        record.spans.len(),
        rows().count(),
        rows()
            .filter(|row| matches!(row.status, Status::Lost | Status::Failed))
            .count(),
        rows().map(|row| row.incarnation).sum::<u64>(),
        record.tables.iter().map(|table| table.inputs.len()).sum::<usize>(),
        record
            .tables
            .iter()
            .flat_map(|table| &table.states)
            .map(Vec::len)
            .sum::<usize>(),
        record.stored.writes.values().map(Vec::len).sum::<usize>(),
        (record.now - record.healed) / 1_000,
    )
}

pub(super) fn failure(plan: &Plan, record: &Record, violations: &[Violation]) -> String {
    let mut seen = BTreeSet::new();
    let ids = violations.iter().filter_map(|violation| violation.id.as_ref());
    let ids = ids.filter(|id| seen.insert(*id)).take(HISTORIES_MAX);
    tell(plan, record, &violations[..violations.len().min(VIOLATIONS_MAX)], ids)
}

pub(super) fn whole(plan: &Plan, record: &Record, violations: &[Violation]) -> String {
    tell(plan, record, violations, record.stored.rows.keys())
}

fn tell<'a>(plan: &Plan, record: &Record, violations: &[Violation], ids: impl Iterator<Item = &'a String>) -> String {
    let (seed, seconds) = (plan.seed, plan.lasts / 1_000);
    let mut text = format!("scripts/chaos random --seed {seed} --seconds {seconds}\n\n");
    for Violation { kind, id, what, .. } in violations {
        text += &format!("{kind:?}: {}: {what}\n", id.as_deref().unwrap_or("the cluster"));
    }
    text += &format!("\nThe schedule ({} nodes, profile {}):\n", plan.nodes, plan.profile);
    text += &timeline(record, schedule(record));
    for id in ids {
        let row = &record.stored.rows[id][0];
        let kind = if row.is_zone { "zone" } else { &row.durability };
        text += &format!("\nMatch {id} ({kind}, {}):\n", row.name.as_deref().unwrap_or("no name"));
        text += &timeline(record, history(record, id));
    }
    text
}

/// Formats events in time order. Each line has the time of day and the time since the faults began.
fn timeline(record: &Record, mut events: Vec<(Ms, String)>) -> String {
    events.sort_by_key(|(at, _)| *at);
    let line = |(at, event): (Ms, String)| format!("  {} {:>9}  {event}\n", time_of_day(at), record.time(at));
    events.into_iter().map(line).collect()
}

fn schedule(record: &Record) -> Vec<(Ms, String)> {
    let mut events = vec![(record.healed, "the faults are over".to_owned())];
    for span in &record.spans {
        events.push((span.from, format!("{}, until {}", span.fault, record.time(span.until))));
    }
    for life in &record.lives {
        let name = name(life.node);
        let ready = life
            .ready
            .map_or("never".into(), |at| format!("at {}", record.time(at)));
        events.push((life.started, format!("  {name} starts, and is ready {ready}")));
        events.extend(
            life.end
                .iter()
                .map(|(at, how)| (*at, format!("  {name} ends: {how:?}"))),
        );
    }
    events
}

fn history(record: &Record, id: &str) -> Vec<(Ms, String)> {
    let holder = |holder: &Holder| format!("{} of {}", holder.name, record.time(holder.generation));
    let mut events = Vec::new();
    for row in &record.stored.rows[id] {
        let backup = row.backup.as_ref().map_or("none".into(), holder);
        let (status, owner, reason) = (
            row.status,
            holder(&row.owner),
            row.reason.as_deref().unwrap_or_default(),
        );
        let (epoch, incarnation) = (row.epoch, row.incarnation);
        let row_text = format!(
            "row: {status:?}, epoch {epoch}, incarnation {incarnation}, owner {owner}, backup {backup} {reason}"
        );
        events.push((row.at, row_text));
    }
    let Some(table) = record.tables.iter().find(|table| table.id == id) else {
        return events;
    };
    for (number, input) in (1..).zip(&table.inputs) {
        if input.has("finish") || input.orders.iter().any(|order| order.starts_with("work")) {
            events.push((
                input.sent,
                format!("input {number} is sent: {}", input.orders.join(" ")),
            ));
        }
    }
    for (chair, heard) in table.heard.iter().enumerate() {
        let is_output = |(_, heard): &(Ms, Heard)| matches!(heard, Heard::Output { .. });
        for run in heard.chunk_by(|one, next| is_output(one) && is_output(next) && next.0 < one.0 + PAUSE_MS) {
            let what = match (&run[0].1, &run[run.len() - 1]) {
                (Heard::Output { output: first, .. }, (until, Heard::Output { output: last, .. })) => {
                    format!(
                        "outputs of inputs {} to {}, until {}",
                        first.input,
                        last.input,
                        record.time(*until)
                    )
                }
                (Heard::Joined, _) => format!("Joined, see client-{}.log", table.clients[chair]),
                (Heard::Ended(_), _) => "Ended".into(),
                (heard, _) => format!("{heard:?}"),
            };
            events.push((run[0].0, format!("player {chair}: {what}")));
        }
    }
    events
}
