//! Counts the errors and warnings ("trouble") of this node's matches, by match and by module. Pure.
//!
//! A match's counts are stored as lines of its log, so they outlast its stay on a node, and are kept and erased with the log. Such a line
//! has the total count since `first_us`, and a later one with the same `first_us` replaces it. A module's counts have no example, which
//! could contain a player's text.
//!
//! Invariant: the counts of a kind add up to its occurrences, however many code locations they come from.

use std::collections::BTreeMap;

use rookery_protocol::MatchId;
use rookery_protocol::trouble::{ModuleTrouble, Occurrence, Trouble};

/// The most code locations counted separately for one kind of a match's errors. Errors at further ones are counted without a location.
const MATCH_PLACES_MAX: usize = 8;
const MODULE_PLACES_MAX: usize = 128;

/// The most modules with error counts: as many as `limits.modules` allows by default. Without a limit, removed ones would stay forever.
const MODULES_MAX: usize = 1_000;

const EXAMPLE_BYTES_MAX: usize = 1_000;

#[derive(Debug, Default)]
pub(super) struct TroubleCounts {
    by_match: BTreeMap<MatchId, Vec<Trouble>>,
    by_module: BTreeMap<String, Sums>,
    last_us: u64,
}

/// The error and warning counts of one module.
#[derive(Debug, Default)]
struct Sums {
    /// The module's counts, each with the match in which that error or warning last occurred.
    counts: Vec<(MatchId, Trouble)>,
    last_us: u64,
}

impl TroubleCounts {
    /// Counts an error or warning. Returns the match's entry, and whether its count has gained a decimal digit. An example from a visitor
    /// (a spectator or a refused player) is not kept, because an erasure of their data would not reach it here.
    pub(super) fn count(
        &mut self,
        (match_id, module): (MatchId, &str),
        occurrence: &Occurrence,
        is_visitors: bool,
        now_us: u64,
    ) -> (&Trouble, bool) {
        self.last_us = now_us.max(self.last_us + 1);
        let mut new = Trouble {
            kind: occurrence.kind.as_str().into(),
            count: 0,
            example: String::new(),
            place: occurrence.place.clone(),
            first_us: self.last_us,
        };
        let entries = self.by_match.entry(match_id).or_default();
        let index = index_for(&mut new, entries.iter(), MATCH_PLACES_MAX);
        if index == entries.len() {
            entries.push(new.clone());
        }
        let entry = &mut entries[index];
        if entry.example.is_empty() && !is_visitors {
            entry.example = example_of(occurrence);
        }
        let digits = entry.count.checked_ilog10();
        entry.count += occurrence.count;

        if self.by_module.len() >= MODULES_MAX && !self.by_module.contains_key(module) {
            let calmest_us = self.by_module.values().map(|sums| sums.last_us).min();
            self.by_module.retain(|_, sums| Some(sums.last_us) != calmest_us);
        }
        let of_module = self.by_module.entry(module.into()).or_default();
        of_module.last_us = self.last_us;
        let sums = &mut of_module.counts;
        let index = index_for(&mut new, sums.iter().map(|(_, sum)| sum), MODULE_PLACES_MAX);
        if index == sums.len() {
            sums.push((match_id, new));
        }
        sums[index].0 = match_id;
        sums[index].1.count += occurrence.count;
        (entry, entry.count.checked_ilog10() > digits)
    }

    /// Forgets a match, and returns its entries.
    pub(super) fn close(&mut self, match_id: MatchId) -> Vec<Trouble> {
        self.by_match.remove(&match_id).unwrap_or_default()
    }

    pub(super) fn matches(&self) -> Vec<MatchId> {
        self.by_match.keys().copied().collect()
    }

    pub(super) fn of_match(&self, match_id: MatchId) -> impl Iterator<Item = &Trouble> {
        self.by_match.get(&match_id).into_iter().flatten()
    }

    pub(super) fn of_modules(&self) -> Vec<ModuleTrouble> {
        let all = self.by_module.iter().flat_map(|(module, sums)| {
            sums.counts.iter().map(|(match_id, trouble)| ModuleTrouble {
                module: module.clone(),
                match_id: *match_id,
                trouble: trouble.clone(),
            })
        });
        all.collect()
    }
}

/// The index of the entry that counts `new`, or the number of entries if there is none yet. Clears the location of `new` if its kind
/// already has `places_max` of them.
fn index_for<'a>(new: &mut Trouble, entries: impl Iterator<Item = &'a Trouble> + Clone, places_max: usize) -> usize {
    let mut of_kind = entries.clone().filter(|entry| entry.kind == new.kind);
    if of_kind.clone().count() >= places_max && !of_kind.any(|entry| entry.place == new.place) {
        new.place = None;
    }
    entries.take_while(|entry| !entry.is_like(new)).count()
}

pub(super) fn example_of(Occurrence { example, .. }: &Occurrence) -> String {
    example[..example.floor_char_boundary(EXAMPLE_BYTES_MAX)].into()
}

/// Sums one match's error and warning counts from its nodes and its log, oldest first.
pub fn merged(counts: impl IntoIterator<Item = Trouble>) -> Vec<Trouble> {
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|trouble| (trouble.first_us, std::cmp::Reverse(trouble.count)));
    // Each with the time of the count that was added last.
    let mut sums: Vec<(u64, Trouble)> = Vec::new();
    for trouble in counts {
        let Some((added_us, sum)) = sums.iter_mut().find(|(_, sum)| sum.is_like(&trouble)) else {
            sums.push((trouble.first_us, trouble));
            continue;
        };
        if std::mem::replace(added_us, trouble.first_us) != trouble.first_us {
            sum.count += trouble.count;
        }
        if sum.example.is_empty() {
            sum.example = trouble.example;
        }
    }
    Vec::from_iter(sums.into_iter().map(|(_, sum)| sum))
}

#[cfg(test)]
mod tests {
    use rookery_protocol::trouble::TroubleKind;

    use super::*;

    #[test]
    fn the_module_whose_trouble_is_oldest_makes_room_for_a_new_one() {
        let (mut trouble_counts, id) = (TroubleCounts::default(), MatchId::from_u128(1));
        let occurrence = Occurrence {
            kind: TroubleKind::Exception,
            place: None,
            example: String::new(),
            count: 1,
        };
        for number in 0..MODULES_MAX + 10 {
            for module in ["game", &format!("preview-{number}")] {
                trouble_counts.count((id, module), &occurrence, false, 0);
            }
        }
        let all = trouble_counts.of_modules();
        let count_of = |module: &str| all.iter().find(|it| it.module == module).map(|it| it.trouble.count);
        assert_eq!(all.len(), MODULES_MAX);
        assert_eq!(count_of("game"), Some(MODULES_MAX as u64 + 10));
        assert_eq!((count_of("preview-10"), count_of("preview-11")), (None, Some(1)));
    }

    #[test]
    fn every_occurrence_is_counted_once_in_bounded_room() {
        for seed in 1..=20_u64 {
            let mut state = seed;
            let mut below = |limit: u64| {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                (state >> 33) % limit
            };
            let (mut trouble_counts, id) = (TroubleCounts::default(), MatchId::from_u128(1));
            let (mut log, mut expected) = (Vec::new(), BTreeMap::<String, u64>::new());
            for step in 0..2_000 {
                let occurrence = Occurrence {
                    kind: TroubleKind::ALL[below(4) as usize],
                    place: Some(below(seed * seed).to_string()),
                    example: format!("{step} {}", "é".repeat(below(700) as usize)),
                    count: 1 + below(3),
                };
                *expected.entry(occurrence.kind.as_str().into()).or_default() += occurrence.count;
                let (entry, is_logged) = trouble_counts.count((id, "game"), &occurrence, step % 3 == 1, step / 10);
                log.extend(is_logged.then(|| entry.clone()));
                assert!(trouble_counts.of_match(id).count() <= 4 * (MATCH_PLACES_MAX + 1));
                if below(40) == 0 {
                    log.extend(trouble_counts.close(id));
                }
            }
            let of_match = merged(trouble_counts.of_match(id).cloned().chain(log));
            assert!(of_match[0].example.starts_with("0 "), "seed {seed}");
            assert!(of_match.iter().all(|it| it.example.len() <= EXAMPLE_BYTES_MAX));
            let of_module = Vec::from_iter(trouble_counts.of_modules().into_iter().map(|it| it.trouble));
            assert!(of_module.len() <= 4 * (MODULE_PLACES_MAX + 1) && of_module.iter().all(|it| it.example.is_empty()));
            for counts in [of_match, of_module] {
                let mut sums = BTreeMap::new();
                for trouble in counts {
                    *sums.entry(trouble.kind).or_default() += trouble.count;
                }
                assert_eq!(sums, expected, "seed {seed}");
            }
        }
    }
}
