//! Checks what players see: inputs are applied and outputs are received once and in order, and the reported end matches the match's
//! database row.

use std::collections::{BTreeMap, BTreeSet};

use super::super::plan::Fault;
use super::super::record::{Gap, Heard, Ms, Output, Record, Status};
use super::blame::{RECOVERY_MS, any_fault};
use super::{History, Kind, Verdict};

/// The number of low bits of a `seq` that number the outputs. The bits above them hold the match's incarnation.
const INCARNATION_SHIFT: u32 = 40;

pub(super) fn check(record: &Record, history: &History, verdict: &mut Verdict) {
    let Some(table) = history.table else { return };
    check_inputs(history, verdict);
    let mut by_seq = BTreeMap::new();
    let mut eras = BTreeMap::new();
    for (chair, heard) in table.heard.iter().enumerate() {
        check_order(record, history, chair, heard, verdict);
        check_end(record, history, chair, heard, verdict);
        for (_, heard) in heard {
            let Heard::Output { seq, output } = heard else { continue };
            if *by_seq.entry(seq).or_insert(output) != output {
                verdict.broken(Kind::Output, format!("the players heard different outputs as {seq}"));
            }
            if *eras.entry(seq >> INCARNATION_SHIFT).or_insert(output.era) != output.era {
                let what = format!("it began again within an incarnation, before output {seq}");
                return verdict.broken(Kind::Reset, what);
            }
        }
    }
}

fn check_inputs(history: &History, verdict: &mut Verdict) {
    // A restore may forget a seat, and the client gives up the inputs of that seat.
    let is_given_up = |number| {
        let refused = history.input(number).and_then(|input| input.refused.as_deref());
        history.was_restored() && matches!(refused, Some("connection_lost" | "match.not_joined"))
    };
    let gaps: BTreeSet<&Gap> = history.outputs().flat_map(|output| &output.gaps).collect();
    for &Gap {
        after,
        came,
        begins_era,
    } in gaps
    {
        if came <= after {
            verdict.broken(Kind::Input, format!("input {came} was applied after input {after}"));
        } else if !(begins_era && history.was_restored() || (after + 1..came).all(is_given_up)) {
            verdict.broken(Kind::Input, format!("the inputs between {after} and {came} were lost"));
        }
    }
    let refusals = history
        .inputs()
        .filter_map(|(number, input)| Some((number, input.refused.as_ref()?)));
    let mut wrong = refusals.filter(|(number, why)| *why != "match.closed" && !is_given_up(*number));
    if let Some((number, why)) = wrong.next() {
        verdict.broken(Kind::Input, format!("input {number} was refused: {why}"));
    }
}

fn check_order(record: &Record, history: &History, chair: usize, heard: &[(Ms, Heard)], verdict: &mut Verdict) {
    // The first input is sent when both players sit.
    let (mut due, mut last_seq, mut last_at) = (Some(1), 0, 0);
    for (at, heard) in heard {
        let time = || record.time(*at);
        match heard {
            Heard::Output { seq, output } => {
                let (number, was_due) = (output.output, due.replace(output.output + 1));
                if *seq <= last_seq || was_due.is_some_and(|due| due != number) {
                    let what = format!("player {chair} heard output {number} at {}, not {was_due:?}", time());
                    verdict.broken(Kind::Output, what);
                } else if was_due.is_some() && seq >> INCARNATION_SHIFT != last_seq >> INCARNATION_SHIFT && last_seq > 0
                {
                    verdict.broken(
                        Kind::Output,
                        format!("player {chair} was not told of a restore by {}", time()),
                    );
                }
                (last_seq, last_at) = (*seq, *at);
            }
            Heard::Reset => {
                due = None;
                let mut rows = history.rows.iter();
                let is_restore = rows.any(|row| row.at <= *at && row.incarnation > last_seq >> INCARNATION_SHIFT);
                // An owner gives up the seats behind a node that it takes for dead, and resets them when that node returns.
                let hides_a_node =
                    |fault: &Fault| matches!(fault, Fault::Cut(..) | Fault::Stop(_) | Fault::Starve(_) | Fault::Stall);
                if !is_restore && !any_fault(record, last_at.min(*at).saturating_sub(RECOVERY_MS), *at, hides_a_node) {
                    verdict.broken(
                        Kind::Output,
                        format!("player {chair} was reset at {} without a cause", time()),
                    );
                }
            }
            Heard::Joined => last_at = *at,
            Heard::Waiting(_) | Heard::Ended(_) | Heard::Lost | Heard::Failed(_) | Heard::Dismissed(_) => {}
        }
    }
}

fn check_end(record: &Record, history: &History, chair: usize, heard: &[(Ms, Heard)], verdict: &mut Verdict) {
    let row = history.row();
    let told = match heard.last().map(|(_, heard)| heard) {
        Some(Heard::Dismissed(why)) => {
            return verdict.broken(Kind::Output, format!("player {chair} lost the seat: {why}"));
        }
        Some(Heard::Ended(result))
            if row.status == Status::Ended && *result != row.outcome && !history.was_restored() =>
        {
            return verdict.broken(
                Kind::Row,
                format!("player {chair} was told another outcome: {result:?}"),
            );
        }
        // The nodes failed between the end and its record. `losses` has judged that.
        Some(Heard::Failed(_)) if row.status == Status::Lost => return,
        Some(Heard::Ended(_)) if row.status == Status::Lost || history.was_restored() => return,
        Some(Heard::Ended(_)) => Status::Ended,
        Some(Heard::Lost) => Status::Lost,
        Some(Heard::Failed(_)) => Status::Failed,
        _ if !row.is_live() => {
            return verdict.not_yet(
                Kind::Waits,
                format!("player {chair} is not told that it is {:?}", row.status),
            );
        }
        _ => {
            let is_fresh = |output: &Output| {
                let input = history.input(output.input);
                output.mail.is_some() && input.is_some_and(|input| input.sent >= record.healed)
            };
            let has_report = heard
                .iter()
                .any(|(_, heard)| matches!(heard, Heard::Output { output, .. } if is_fresh(output)));
            if !has_report && !is_abandoned(history) {
                verdict.not_yet(
                    Kind::Waits,
                    format!("player {chair} hears no answer to an input after the faults"),
                );
            }
            return;
        }
    };
    if told != row.status {
        verdict.not_yet(
            Kind::Row,
            format!("player {chair} was told {told:?}, the row says {:?}", row.status),
        );
    }
}

/// Whether the player who sends the inputs has left, so that the match gives no more reports.
pub(super) fn is_abandoned(history: &History) -> bool {
    let last = history.table.and_then(|table| table.heard[0].last());
    matches!(
        last,
        Some((
            _,
            Heard::Ended(_) | Heard::Lost | Heard::Failed(_) | Heard::Dismissed(_)
        ))
    )
}
