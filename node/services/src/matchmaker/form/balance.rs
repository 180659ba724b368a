//! Deals the groups of a new match, single players and whole parties, into teams whose skills add up to sums as equal as possible.
//!
//! Pure. Invariants: every team keeps its size, the first group stays in team 0, and the teams are never less even than they were.

/// How many placements the exhaustive search may try. That is enough for all ways to deal two teams of six.
const STEPS_MAX: usize = 4_096;

/// How often each pair of groups is offered a swap, after that search.
const SWAP_ROUNDS_MAX: usize = 8;

/// A single player or a party.
#[derive(Debug, Clone, Copy)]
pub(super) struct Hand {
    pub(super) size: usize,
    /// The sum of its players' skills.
    pub(super) skill: f64,
}

/// Improves `dealt`, the team of each hand.
pub(super) fn balance(hands: &[Hand], teams: usize, dealt: &mut [usize]) {
    if teams < 2 || hands.len() <= teams {
        return;
    }
    let mut order = Vec::from_iter(0..hands.len());
    order.sort_by(|a, b| (hands[*b].size.cmp(&hands[*a].size)).then(hands[*b].skill.total_cmp(&hands[*a].skill)));
    let mut search = Search {
        hands,
        room: vec![hands.iter().map(|hand| hand.size).sum::<usize>() / teams; teams],
        sums: vec![0.0; teams],
        trying: dealt.to_vec(),
        least: unevenness(&sums_of(hands, teams, dealt)),
        best: dealt,
        steps: STEPS_MAX,
    };
    // Its depth is that of the stack.
    if hands.len() <= 256 {
        search.deal(&order);
    }
    if search.steps == 0 || hands.len() > 256 {
        swap(hands, teams, dealt);
    }
    let first = dealt[0];
    for team in dealt.iter_mut().filter(|team| [0, first].contains(team)) {
        *team = first - *team;
    }
}

/// The sum of squares, which is least if all sums are equal.
fn unevenness(sums: &[f64]) -> f64 {
    sums.iter().map(|sum| sum * sum).sum()
}

fn sums_of(hands: &[Hand], teams: usize, dealt: &[usize]) -> Vec<f64> {
    let mut sums = vec![0.0; teams];
    (hands.iter().zip(dealt)).for_each(|(hand, team)| sums[*team] += hand.skill);
    sums
}

/// Swaps groups of equal size for as long as that evens their teams.
fn swap(hands: &[Hand], teams: usize, dealt: &mut [usize]) {
    let mut sums = sums_of(hands, teams, dealt);
    for _ in 0..SWAP_ROUNDS_MAX {
        let mut has_swapped = false;
        for (a, b) in (0..hands.len()).flat_map(|a| (0..a).map(move |b| (a, b))) {
            let (moved, gap) = (hands[a].skill - hands[b].skill, sums[dealt[a]] - sums[dealt[b]]);
            if hands[a].size == hands[b].size && (gap - 2.0 * moved).abs() < gap.abs() {
                sums[dealt[a]] -= moved;
                sums[dealt[b]] += moved;
                dealt.swap(a, b);
                has_swapped = true;
            }
        }
        if !has_swapped {
            return;
        }
    }
}

/// A search with backtracking. It gives each hand to the weakest team first, so its first result is already good.
struct Search<'a> {
    hands: &'a [Hand],
    room: Vec<usize>,
    sums: Vec<f64>,
    trying: Vec<usize>,
    least: f64,
    best: &'a mut [usize],
    steps: usize,
}

impl Search<'_> {
    fn deal(&mut self, left: &[usize]) {
        let Some((&next, left)) = left.split_first() else {
            if unevenness(&self.sums) < self.least {
                self.least = unevenness(&self.sums);
                self.best.copy_from_slice(&self.trying);
            }
            return;
        };
        let Hand { size, skill } = self.hands[next];
        let mut teams = Vec::from_iter((0..self.room.len()).filter(|team| self.room[*team] >= size));
        teams.sort_by(|a, b| self.sums[*a].total_cmp(&self.sums[*b]));
        teams.dedup_by_key(|team| (self.room[*team], self.sums[*team]));
        for team in teams {
            let Some(steps) = self.steps.checked_sub(1) else { return };
            let before = (self.room[team], self.sums[team]);
            (self.steps, self.trying[next]) = (steps, team);
            (self.room[team], self.sums[team]) = (before.0 - size, before.1 + skill);
            self.deal(left);
            (self.room[team], self.sums[team]) = before;
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn no_other_deal_of_two_teams_is_more_even(
            skills in prop::collection::vec(-500..3_000, 10),
            sizes in prop::sample::select(vec![&[1; 10][..], &[2, 1, 1, 1, 3, 2], &[1, 4, 2, 1, 1, 1], &[5, 1, 1, 1, 1, 1]]),
        ) {
            let hands = Vec::from_iter(sizes.iter().zip(&skills).map(|(&size, &skill)| Hand { size, skill: f64::from(skill) }));
            let fits = |dealt: &Vec<usize>| hands.iter().zip(dealt).map(|(hand, team)| hand.size * team).sum::<usize>() == 5;
            let all = (0..1 << hands.len()).map(|bits| Vec::from_iter((0..hands.len()).map(|at| bits >> at & 1)));
            let all = Vec::from_iter(all.filter(fits));
            let cost = |dealt: &Vec<usize>| unevenness(&sums_of(&hands, 2, dealt));
            let mut dealt = all[0].clone();
            balance(&hands, 2, &mut dealt);
            prop_assert!(fits(&dealt) && dealt[0] == 0);
            prop_assert_eq!(cost(&dealt), all.iter().map(cost).fold(f64::INFINITY, f64::min));
        }
    }

    #[test]
    fn large_teams_are_nearly_even_too() {
        for (players, teams) in [(100_u32, 4), (600, 2)] {
            let skill = |no| f64::from(1_000 + no * no % 997);
            let hands = Vec::from_iter((0..players).map(|no| Hand {
                size: 1,
                skill: skill(no),
            }));
            let mut order = Vec::from_iter(0..hands.len());
            order.sort_by(|a, b| hands[*a].skill.total_cmp(&hands[*b].skill));
            let mut dealt = vec![0; hands.len()];
            (order.iter().enumerate()).for_each(|(rank, hand)| dealt[*hand] = rank * teams / hands.len());
            balance(&hands, teams, &mut dealt);
            let sums = sums_of(&hands, teams, &dealt);
            assert!(sums.iter().all(|sum| (sum - sums[0]).abs() < 20.0), "{sums:?}");
            assert_eq!(dealt.iter().filter(|team| **team == 0).count(), hands.len() / teams);
        }
    }
}
