//! Checks that a match is lost, or restored from its last save, only when every node named in its row has failed.
//!
//! The exception is a zone, a named match or a `stored` match that has no backup. It is held under its owner's lease, which expires if the
//! owner cannot reach the database.

use super::super::record::{Holder, Record, Row, Status};
use super::blame::{has_failed, lease_ran_out};
use super::{History, Kind, Verdict};

pub(super) fn check(record: &Record, history: &History, verdict: &mut Verdict) {
    for (place, pair) in history.rows.windows(2).enumerate() {
        let (before, row) = (&pair[0], &pair[1]);
        let earlier = &history.rows[..=place];
        let time = record.time(row.at);
        if !before.is_live() {
            if row.status != before.status {
                let what = format!("at {time} it went from {:?} to {:?}", before.status, row.status);
                verdict.broken(Kind::Row, what);
            }
            continue;
        }
        // Nobody was promised a match that never ran and whose creation was refused.
        if history.table.is_none() && earlier.iter().all(|row| row.status == Status::Starting) {
            continue;
        }
        let reason = row.reason.as_deref().unwrap_or("no reason");
        let (kind, what, may_happen) = match row.status {
            Status::Lost => (Kind::Lost, format!("lost ({reason})"), !row.is_saved()),
            Status::Failed => (
                Kind::Lost,
                format!("failed ({reason})"),
                !row.is_saved() && ["draining", "not_parked"].contains(&reason),
            ),
            Status::Ended if !history.inputs().any(|(_, input)| input.has("finish")) => {
                (Kind::Lost, format!("ended unasked ({reason})"), false)
            }
            // A start whose answer was lost may be repeated. Nobody has seen the match by then.
            _ if row.incarnation > before.incarnation && history.was_heard_by(row.at) => {
                (Kind::Reset, "reset".into(), row.is_saved())
            }
            Status::Starting | Status::Running | Status::Ended => continue,
        };
        if !may_happen {
            verdict.broken(kind, format!("{what} at {time}, which no fault excuses"));
        } else if let Some(healthy) = survivor(record, earlier, row) {
            let what = format!("{what} at {time}, although {} had not failed", healthy.name);
            verdict.broken(kind, what);
        }
    }
}

/// Returns a node that could have continued the match when this row was written.
///
/// A third node may take two steps: it removes the backup from the row, and takes the match later. If both nodes had failed by the first
/// step, the second one is excused even if the owner has returned meanwhile.
fn survivor<'a>(record: &Record, earlier: &'a [Row], row: &Row) -> Option<&'a Holder> {
    let healthy = |held: &'a Row, at| held.holders().find(|holder| !has_failed(record, holder, at));
    let before = earlier.last()?;
    let is_leased = before.backup.is_none() && before.is_leased();
    if is_leased && lease_ran_out(record, &before.owner, row.at) {
        return None;
    }
    let is_alone =
        |row: &&Row| row.owner == before.owner && row.backup.is_none() && row.incarnation == before.incarnation;
    let (paired, alone) = earlier.split_at(earlier.len() - earlier.iter().rev().take_while(is_alone).count());
    if let (Some(pair), Some(parted)) = (paired.last(), alone.first())
        && pair.owner == parted.owner
        && pair.backup.is_some()
    {
        healthy(pair, parted.at)?;
    }
    healthy(before, row.at)
}
