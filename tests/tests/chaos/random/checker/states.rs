//! Checks synced state. Each state that a client saw must be one that the match had, without other players' secrets. The last one must
//! belong to the last output.

use super::super::record::{State, Status};
use super::{History, Kind, Verdict};

/// How many recent outputs the synced state lists. Must equal `RECENT` in tests/guests/witness.
const RECENT: u64 = 5;

pub(super) fn check(history: &History, verdict: &mut Verdict) {
    let Some(table) = history.table else { return };
    for (chair, states) in table.states.iter().enumerate() {
        if let Some(wrong) = states.iter().find(|(seat, state)| !is_sound(*seat, state)) {
            verdict.broken(Kind::Output, format!("player {chair} had the state {wrong:?}"));
        }
        let moment = |(_, state): &(u32, State)| (state.era, state.output);
        if let Some(pair) = states.windows(2).find(|pair| moment(&pair[0]) > moment(&pair[1])) {
            // A restored match shows its saved era until it is told of the restore.
            if !history.was_restored() {
                verdict.broken(Kind::Output, format!("the state of player {chair} went back: {pair:?}"));
            }
        }
        let newest = history.newest_output().map(|output| (output.era, output.output));
        let last = states.last().map(moment);
        // A match that has finished may have done so while the player was away. Reports go on, so the record may catch one between two.
        if history.row().status == Status::Running && last.is_some_and(|last| Some((last.0, last.1 + 1)) < newest) {
            let what = format!("the state of player {chair} stays at {last:?}, and the match is at {newest:?}");
            verdict.not_yet(Kind::Output, what);
        }
    }
}

fn is_sound(seat: u32, state: &State) -> bool {
    let recent = (state.output.saturating_sub(RECENT)..state.output).map(|output| (output, output * 7));
    let is_own = |(owner, secret): (&u32, &u64)| (*owner, *secret) == (seat, state.output + u64::from(seat));
    state.recent.clone().into_iter().eq(recent) && state.secrets.iter().all(is_own)
}
