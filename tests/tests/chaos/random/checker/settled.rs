//! Checks the cluster after the faults: every node is ready, every live match runs where its row says and has its backup, and nothing else
//! runs.

use super::super::plan::name;
use super::super::record::{End, Holder, Listed, Ms, Record, Row, Status};
use super::blame::{any_fault, life_of, takes_store};
use super::{DRAIN_DEADLINE_MS, History, Kind, Verdict};

/// The time within which a match must be restored or declared lost once its owner and backup are both gone.
const DECIDED_WITHIN_MS: Ms = 45_000;

pub(super) fn check_match(record: &Record, history: &History, verdict: &mut Verdict) {
    let is_gone = |holder: &Holder, at| {
        let end = life_of(record, holder).and_then(|life| life.end.as_ref());
        end.is_some_and(|(end, _)| *end <= at)
    };
    let limit = record.healed + DECIDED_WITHIN_MS;
    let is_stranded = |row: &Row| row.is_live() && row.holders().all(|holder| is_gone(holder, record.healed));
    if record.now > limit
        && history
            .rows
            .iter()
            .rfind(|row| row.at <= limit)
            .is_some_and(is_stranded)
    {
        let what = format!("its nodes are gone, and it was not decided by {}", record.time(limit));
        verdict.broken(Kind::Waits, what);
    }

    let row = history.row();
    if row.status == Status::Starting {
        return verdict.not_yet(Kind::Waits, format!("it is still starting on {}", row.owner.name));
    }
    if row.is_live() {
        if let Some(gone) = row.holders().find(|holder| is_gone(holder, record.now)) {
            return verdict.not_yet(
                Kind::Waits,
                format!("its row names a life of {} that is over", gone.name),
            );
        }
        if row.is_saved() && row.backup.is_none() && record.views.len() > 1 {
            verdict.not_yet(Kind::Waits, "it has no backup".into());
        }
    }
    let expected = row.is_live().then(|| Listed {
        id: history.id.into(),
        owner: row.owner.name.clone(),
        backup: row.backup.as_ref().map(|backup| backup.name.clone()),
        epoch: row.epoch,
    });
    for (node, view) in &record.views {
        let Ok(view) = view else { continue };
        let listed = view.matches.iter().find(|listed| listed.id == history.id);
        if listed != expected.as_ref() {
            let what = format!(
                "{} lists {listed:?}, the row says {:?} {expected:?}",
                name(*node),
                row.status
            );
            return verdict.not_yet(Kind::Row, what);
        }
    }
}

pub(super) fn check_nodes(record: &Record, verdict: &mut Verdict) {
    for life in &record.lives {
        let name = name(life.node);
        match (&life.end, life.drained) {
            (Some((at, End::Crashed(status))), _) => {
                // A node that loses the store while it starts may give up, and its supervisor tries again.
                let lacked_store = any_fault(record, life.started, *at, |fault| takes_store(fault, life.node));
                if life.ready.is_some() || !lacked_store {
                    verdict.broken(Kind::Crash, format!("{name} ended at {}: {status}", record.time(*at)));
                }
            }
            (None, Some(_)) => {
                let what = format!("{name} still drains, with a deadline of {DRAIN_DEADLINE_MS} ms");
                verdict.not_yet(Kind::Waits, what);
            }
            _ => {}
        }
    }
    for (node, view) in &record.views {
        let (name, living) = (name(*node), record.views.len());
        let rows = record.stored.rows.values().filter_map(|rows| rows.last());
        let owned = rows.filter(|row| row.is_live() && row.owner.name == name).count();
        match view {
            Err(why) => verdict.not_yet(Kind::Waits, format!("{name} is not ready: {why}")),
            Ok(view) if view.ready != living => {
                verdict.not_yet(
                    Kind::Waits,
                    format!("{name} sees {} of {living} nodes ready", view.ready),
                );
            }
            Ok(view) if view.owns != owned => {
                verdict.not_yet(
                    Kind::Row,
                    format!("{name} runs {} matches, and {owned} rows name it", view.owns),
                );
            }
            Ok(_) => {}
        }
    }
}
