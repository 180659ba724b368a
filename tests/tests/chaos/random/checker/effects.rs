//! Checks that writes, chat lines, mail and name claims happen once and in the order of their inputs, including a match's last ones.
//!
//! A match that was lost or restored may have lost its latest effects. Those that remain from that era (the run since a start or restore)
//! must have no gaps.

use std::collections::{BTreeMap, BTreeSet};

use super::super::record::{End, Failure, Input, Ms, Record, Stamp, Status};
use super::blame::life_of;
use super::players::is_abandoned;
use super::{History, Kind, Verdict};

pub(super) fn check(record: &Record, history: &History, all: &BTreeMap<&str, History>, verdict: &mut Verdict) {
    let stored = &record.stored;
    let applied = Applied::of(history);

    // The writes of one transaction happen at the same time.
    let writes = stored.writes.get(history.id).map_or(&[][..], Vec::as_slice);
    let mut written = Vec::new();
    for together in writes.chunk_by(|one, next| one.transaction == next.transaction) {
        let from = written.len();
        written.extend(together.iter().map(|write| write.stamp));
        written[from..].sort_unstable();
    }
    applied.compare("write", |input| input.has("write"), &written, verdict);
    let (last, newest) = (stored.last.get(history.id), written.iter().max());
    if applied.whole_era.is_some() && newest.map(|(era, _)| *era) == applied.whole_era && last != newest {
        let what = format!("a value that every write replaces is {last:?}, not {newest:?}");
        verdict.not_yet(Kind::Effect, what);
    }

    let lines = stored.lines.get(history.id).map_or(&[][..], Vec::as_slice);
    applied.compare("chat line", |input| input.has("say"), lines, verdict);

    if history.row().is_live() {
        for (era, number) in applied.stamps(|input| input.has("claim")) {
            if applied.whole_era == Some(era) && !stored.names.contains(&format!("{}-{number}", history.id)) {
                verdict.not_yet(Kind::Effect, format!("the name that input {number} claimed is missing"));
            }
        }
    }

    let targets: BTreeSet<&str> = history.inputs().filter_map(|(_, input)| input.mail_target()).collect();
    for target in targets.into_iter().filter_map(|id| all.get(id)) {
        check_mail(record, &applied, target, verdict);
    }
    check_answers(history, &written, all, verdict);
}

fn check_mail(record: &Record, applied: &Applied, target: &History, verdict: &mut Verdict) {
    let Some(mail) = target.newest_output().and_then(|output| output.mail.as_ref()) else {
        return;
    };
    let sender = applied.history;
    let mut received: Vec<Stamp> = mail
        .iter()
        .filter(|(from, _)| from == sender.id)
        .map(|(_, stamp)| *stamp)
        .collect();
    if sender.was_restored() {
        // The letters in its last save are sent again, under the new incarnation.
        let mut seen = BTreeSet::new();
        received.retain(|stamp| seen.insert(*stamp));
    }
    let (what, is_for_it) = (format!("letter to {}", target.id), |input: &Input| {
        input.mail_target() == Some(target.id)
    });
    if !target.row().is_live() || target.was_restored() || is_abandoned(target) {
        return applied.compare_order(&what, is_for_it, &received, verdict);
    }
    // A match that has ended sends its last mail from memory.
    let row = sender.row();
    let is_dead = |holder| {
        let end = life_of(record, holder).and_then(|life| life.end.as_ref());
        end.is_some_and(|(_, how)| *how != End::Left)
    };
    let last_held = sender.rows.iter().rfind(|row| row.is_live()).unwrap_or(row);
    let is_orphaned = row.status == Status::Ended && last_held.holders().all(is_dead);
    let applied = Applied {
        whole_era: applied.whole_era.filter(|_| !is_orphaned),
        ..applied.clone()
    };
    applied.compare(&what, is_for_it, &received, verdict);
}

fn check_answers(history: &History, written: &[Stamp], all: &BTreeMap<&str, History>, verdict: &mut Verdict) {
    let failures: BTreeSet<&Failure> = history.outputs().flat_map(|output| &output.failures).collect();
    let mut wrong: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    for Failure { input, order, why } in failures {
        let target = history.input(*input).and_then(|input| all.get(input.mail_target()?));
        if why == "no_target" && target.is_some_and(|target| !target.row().is_live()) {
            continue;
        }
        let is_stored = order == "write" && written.iter().any(|(_, number)| number == input);
        let remark = if is_stored { " although it is stored" } else { "" };
        let inputs = wrong.entry(format!("a {order} was answered `{why}`{remark}"));
        inputs.or_default().push(*input);
    }
    for (what, inputs) in wrong {
        verdict.broken(Kind::Effect, format!("{what}: inputs {inputs:?}"));
    }
    let unanswered = history.newest_output().map_or(0, |output| output.unanswered);
    if unanswered > 0 && history.row().is_live() && !is_abandoned(history) {
        verdict.not_yet(Kind::Waits, format!("{unanswered} requests have no answer"));
    }
}

/// The inputs that a match is known to have applied.
#[derive(Clone)]
struct Applied<'a> {
    history: &'a History<'a>,
    /// The first and last input seen in the outputs of each era (the match's run since a start or restore).
    eras: BTreeMap<Ms, (u64, u64)>,
    /// The era (run since a start or restore) that must have lost no effects: the last one, if the match has ended or still sends reports.
    whole_era: Option<Ms>,
}

impl<'a> Applied<'a> {
    fn of(history: &'a History<'a>) -> Self {
        let mut eras = BTreeMap::new();
        for output in history.outputs() {
            let first = if history.was_restored() { output.input } else { 1 };
            let (from, to) = eras.entry(output.era).or_insert((first, output.input));
            (*from, *to) = (first.min(*from), output.input.max(*to));
        }
        let row = history.row();
        let is_whole = row.status == Status::Ended || row.is_live() && !is_abandoned(history);
        let whole_era = eras.keys().last().copied().filter(|_| is_whole);
        Self {
            history,
            eras,
            whole_era,
        }
    }

    fn stamps(&self, is_it: impl Fn(&Input) -> bool) -> Vec<Stamp> {
        let eras = self.eras.iter();
        let stamps = eras.flat_map(|(era, (from, to))| (*from..=*to).map(|number| (*era, number)));
        let is_sure = |input: &Input| input.refused.as_deref().is_none_or(|why| why == "match.closed");
        let is_wanted = |(_, number): &Stamp| {
            self.history
                .input(*number)
                .is_some_and(|input| is_it(input) && is_sure(input))
        };
        stamps.filter(is_wanted).collect()
    }

    /// Checks that each effect in `happened` was requested by an input, and happened once and in order.
    fn compare_order(&self, what: &str, is_it: impl Fn(&Input) -> bool, happened: &[Stamp], verdict: &mut Verdict) {
        let (mut seen, mut newest) = (BTreeSet::new(), BTreeMap::new());
        for &(era, number) in happened {
            let before = newest.insert(era, number).unwrap_or(0);
            let wrong = if !self.history.input(number).is_some_and(&is_it) {
                "was never ordered".into()
            } else if !seen.insert((era, number)) {
                "happened twice".into()
            } else if number < before {
                format!("came after that of input {before}")
            } else {
                continue;
            };
            return verdict.broken(Kind::Effect, format!("the {what} of input {number} {wrong}"));
        }
    }

    /// Checks that the effects in `happened` are in order, and that none is missing.
    fn compare(&self, what: &str, is_it: impl Fn(&Input) -> bool, happened: &[Stamp], verdict: &mut Verdict) {
        self.compare_order(what, &is_it, happened, verdict);
        let is_overtaken = |stamp: &Stamp| happened.iter().any(|later| later.0 == stamp.0 && later.1 > stamp.1);
        let mut missing = self.stamps(is_it);
        missing.retain(|stamp| !happened.contains(stamp) && (self.whole_era == Some(stamp.0) || is_overtaken(stamp)));
        let Some(&(_, last)) = missing.last() else { return };
        let inputs: Vec<u64> = missing.iter().map(|(_, number)| *number).collect();
        let finishes = self.history.input(last).is_some_and(|input| input.has("finish"));
        let remark = if finishes { ", the last before `finish`" } else { "" };
        let what = format!("the {what} is missing of inputs {inputs:?}{remark}");
        if missing.iter().all(is_overtaken) {
            verdict.broken(Kind::Effect, what);
        } else {
            verdict.not_yet(Kind::Effect, what);
        }
    }
}
