//! Compares what a viewer was shown with what the seat's own client had, at every time at which either has changed.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use rookery_state::wire::Kind;
use serde_json::Value;

use super::film::{Film, Shown, number};
use super::parlour::Person;

/// Counts the points in time at which a viewer's state was compared with a player's, and the tolerated differences.
#[derive(Debug, Default)]
pub(super) struct Tally {
    pub(super) compared: usize,
    /// Comparisons in which the player still had a row only because it had been nearer before.
    pub(super) lingering: usize,
    /// Comparisons that tolerated a differing row, which had been at the edge of visibility since the player's client skipped steps.
    after_skip: usize,
    /// Comparisons that tolerated a differing row, which had been at the edge of visibility since the live view began.
    after_beginning: usize,
    /// Points in time at which the states were not compared, because the player's client had skipped that step.
    skipped: usize,
}

pub(super) struct Comparison<'a> {
    player: &'a Person,
    /// The match times from the player's first synced state to the last.
    pub(super) span: RangeInclusive<u64>,
    /// The player's frames that skipped steps, each as the previous frame's time, its own time, and its step.
    skips: Vec<(u64, u64, u64)>,
}

impl<'a> Comparison<'a> {
    pub(super) fn with(player: &'a Person) -> Self {
        assert_eq!(player.film.count("match.reset"), 0);
        let states = Vec::from_iter(player.film.states());
        let (first, _, state) = states[0];
        // A client's first view may come some steps after its join.
        let mut skips = vec![(first, first, number(&state["step"]))];
        for ((before, _, old), (at, kind, new)) in states.iter().zip(&states[1..]) {
            let is_upgrade = old["step"] == new["step"] && is_upgraded(old) != is_upgraded(new);
            if matches!(kind, Kind::View | Kind::CatchUp) && !is_upgrade {
                skips.push((*before, *at, number(&new["step"])));
            }
        }
        // A player may have left within the millisecond of their last state.
        let has_left = player.film.count("match.ended") == 0;
        let span = first..=states[states.len() - 1].0 - u64::from(has_left);
        Self { player, span, skips }
    }

    pub(super) fn lingering_times(&self) -> impl Iterator<Item = u64> {
        let states = self.player.film.states();
        states.filter_map(|(at, _, state)| self.has_lingering(state).then_some(at))
    }

    pub(super) fn replayed(&self, film: &Film, span: RangeInclusive<u64>, tally: &mut Tally) {
        self.compare(film, span, None, tally);
    }

    /// Compares a live watcher's recording with the player's. It is split wherever the view restarted, since a watcher may miss what
    /// happens between two parts.
    pub(super) fn live(&self, film: &Film, tally: &mut Tally) {
        let is = |shown: &Shown, kind: &str| matches!(shown, Shown::Push(push) if push["type"] == kind);
        for part in film.cues.chunk_by(|_, (_, next)| !is(next, "match.joined")) {
            let mut steps = part.iter().filter_map(|(at, shown)| match shown {
                Shown::State(_, state) => Some((*at, number(&state["step"]))),
                Shown::Push(_) => None,
            });
            if let (Some((from, step)), Some((until, _))) = (steps.next(), steps.next_back()) {
                let is_cut = !is(&part[part.len() - 1].1, "match.ended");
                self.compare(film, from..=until - u64::from(is_cut), Some(step), tally);
            }
        }
    }

    fn compare(&self, film: &Film, span: RangeInclusive<u64>, live_since: Option<u64>, tally: &mut Tally) {
        let (truth, seat) = (&self.player.film, self.player.seat);
        let (from, until) = (*span.start().max(self.span.start()), *span.end().min(self.span.end()));
        let what = format!(
            "seat {seat} in {span:?}, live since {live_since:?}, skips {:?}",
            self.skips
        );
        let [shown, had] =
            [film, truth].map(|film| Vec::from_iter(film.messages().filter(|(at, _)| from < *at && *at <= until)));
        assert_eq!(shown, had, "the messages of {what}");

        let times = film.cues.iter().chain(&truth.cues).map(|(at, _)| *at).chain([from]);
        for time in BTreeSet::from_iter(times.filter(|time| (from..=until).contains(time))) {
            let (shown, mut had) = (film.picture(time), truth.picture(time));
            had.players.retain(|_, player| player["role"] != "spectator");
            assert_eq!(shown.players, had.players, "the players at {time} of {what}");
            assert_eq!(shown.values, had.values, "the values at {time} of {what}");
            if self.skips.iter().any(|(before, at, _)| *before < time && time < *at) {
                tally.skipped += 1;
                continue;
            }
            let [mut shown, mut had] = [shown, had].map(|picture| picture.state.cloned().unwrap_or_default());
            tally.compared += 1;
            tally.lingering += usize::from(self.has_lingering(&had));
            let skip = self
                .skips
                .iter()
                .rfind(|(_, at, _)| *at <= time)
                .map(|(.., step)| *step);
            tally.after_skip += usize::from(self.excuse(&mut shown, &had, skip) | self.excuse(&mut had, &shown, skip));
            tally.after_beginning += usize::from(self.excuse(&mut had, &shown, live_since));
            assert!(
                shown == had,
                "the state at {time} of {what}:\nshown {shown}\nhad   {had}"
            );
        }
    }

    /// Removes from `state` the rows that `other` lacks and that have been at the edge of visibility ever since `step`. Returns whether it
    /// removed any.
    fn excuse(&self, state: &mut Value, other: &Value, step: Option<u64>) -> bool {
        let Some((moths, step)) = state["moths"].as_object_mut().zip(step) else {
            return false;
        };
        let count = moths.len();
        moths.retain(|key, moth| {
            other["moths"][key].is_object() || self.on_edge_since(moth).is_none_or(|since| since > step)
        });
        moths.len() < count
    }

    fn has_lingering(&self, state: &Value) -> bool {
        let mut moths = state["moths"].as_object().unwrap().values();
        moths.any(|moth| self.on_edge_since(moth).is_some())
    }

    fn on_edge_since(&self, moth: &Value) -> Option<u64> {
        moth["edge"][self.player.seat.to_string()].as_u64()
    }
}

/// Whether a synced state has the schema of the game's second version.
pub(super) fn is_upgraded(state: &Value) -> bool {
    state["hands"]
        .as_object()
        .unwrap()
        .values()
        .any(|hand| hand["chips"] == 5)
}
