//! Counts the trouble of this node's matches, by match and by module. Pure.
//!
//! A match's counts outlast its stay on a node as lines of its log, so they are kept and erased as the log is. Such a line has the whole count
//! since `first_us`, and a later one with the same time replaces it. A module's counts have no example, which could be a player's text.
//!
//! Invariant: the counts of a kind add up to its occurrences, however many places there are.

use std::collections::BTreeMap;

use rookery_protocol::trouble::{ModuleTrouble, Occurrence, Trouble};
use rookery_protocol::{MatchId, PlayerId};

/// Further places of a match are counted by their kind alone.
const MATCH_PLACES_MAX: usize = 16;

/// Beyond this, the place of a module that has been quiet for longest is counted by its kind alone.
const MODULE_PLACES_MAX: usize = 64;

const EXAMPLE_BYTES_MAX: usize = 1_000;

#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) trouble: Trouble,
    /// The spectator or refused player whose call gave the example.
    pub(super) visitor: Option<PlayerId>,
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    by_match: BTreeMap<MatchId, Vec<Entry>>,
    /// The latest is last.
    by_module: BTreeMap<String, Vec<(MatchId, Trouble)>>,
    last_us: u64,
}

impl Ledger {
    /// Returns the match's entry, and whether its count has gained a digit.
    pub(super) fn count(
        &mut self,
        (match_id, module): (MatchId, &str),
        occurrence: &Occurrence,
        visitor: Option<PlayerId>,
        now_us: u64,
    ) -> (&Entry, bool) {
        self.last_us = now_us.max(self.last_us + 1);
        let mut new = Trouble {
            kind: occurrence.kind.as_str().into(),
            count: occurrence.count,
            example: String::new(),
            place: occurrence.place.clone(),
            first_us: self.last_us,
        };
        let entries = self.by_match.entry(match_id).or_default();
        if entries.len() >= MATCH_PLACES_MAX && !entries.iter().any(|entry| entry.trouble.is_like(&new)) {
            new.place = None;
        }
        count_for_module(self.by_module.entry(module.into()).or_default(), match_id, new.clone());
        let Some(index) = entries.iter().position(|entry| entry.trouble.is_like(&new)) else {
            new.example = occurrence.example[..occurrence.example.floor_char_boundary(EXAMPLE_BYTES_MAX)].into();
            entries.push(Entry { trouble: new, visitor });
            return (&entries[entries.len() - 1], true);
        };
        let entry = &mut entries[index];
        let digits = entry.trouble.count.checked_ilog10();
        entry.trouble.count += new.count;
        (entry, entry.trouble.count.checked_ilog10() > digits)
    }

    /// Forgets a match, and returns its entries.
    pub(super) fn close(&mut self, match_id: MatchId) -> Vec<Entry> {
        self.by_match.remove(&match_id).unwrap_or_default()
    }

    pub(super) fn matches(&self) -> Vec<MatchId> {
        self.by_match.keys().copied().collect()
    }

    pub(super) fn of_match(&self, match_id: MatchId) -> impl Iterator<Item = &Trouble> {
        let entries = self.by_match.get(&match_id).into_iter().flatten();
        entries.map(|entry| &entry.trouble)
    }

    pub(super) fn of_modules(&self) -> Vec<ModuleTrouble> {
        let all = self.by_module.iter().flat_map(|(module, counts)| {
            counts.iter().map(|(match_id, trouble)| ModuleTrouble {
                module: module.clone(),
                match_id: *match_id,
                trouble: trouble.clone(),
            })
        });
        all.collect()
    }
}

fn count_for_module(counts: &mut Vec<(MatchId, Trouble)>, match_id: MatchId, mut new: Trouble) {
    if let Some(index) = counts.iter().position(|(_, trouble)| trouble.is_like(&new)) {
        let (_, before) = counts.remove(index);
        (new.count, new.first_us) = (new.count + before.count, new.first_us.min(before.first_us));
    }
    counts.push((match_id, new));
    if counts.len() > MODULE_PLACES_MAX
        && let Some(index) = counts.iter().position(|(_, trouble)| trouble.place.is_some())
    {
        let (match_id, quiet) = counts.remove(index);
        count_for_module(counts, match_id, Trouble { place: None, ..quiet });
    }
}

/// Adds up the counts of one match, as its nodes and its log have them. The oldest trouble is first.
pub fn merged(counts: impl IntoIterator<Item = Trouble>) -> Vec<Trouble> {
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|trouble| (trouble.first_us, std::cmp::Reverse(trouble.count)));
    counts.dedup_by(|one, other| one.first_us == other.first_us && one.is_like(other));
    let mut sums: Vec<Trouble> = Vec::new();
    for trouble in counts {
        match sums.iter_mut().find(|sum| sum.is_like(&trouble)) {
            Some(sum) => sum.count += trouble.count,
            None => sums.push(trouble),
        }
    }
    sums
}

#[cfg(test)]
mod tests {
    use rookery_protocol::trouble::TroubleKind;

    use super::*;

    #[test]
    fn every_occurrence_is_counted_once_in_bounded_room() {
        for seed in 1..=20_u64 {
            let mut state = seed;
            let mut below = |limit: u64| {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                (state >> 33) % limit
            };
            let (mut ledger, id) = (Ledger::default(), MatchId::from_u128(1));
            let (mut log, mut expected) = (Vec::new(), BTreeMap::<String, u64>::new());
            for step in 0..2_000 {
                let occurrence = Occurrence {
                    kind: TroubleKind::ALL[below(4) as usize],
                    place: Some(below(seed * seed).to_string()),
                    example: format!("{step} {}", "é".repeat(below(700) as usize)),
                    count: 1 + below(3),
                };
                *expected.entry(occurrence.kind.as_str().into()).or_default() += occurrence.count;
                let (entry, is_logged) = ledger.count((id, "game"), &occurrence, None, step / 10);
                log.extend(is_logged.then(|| entry.trouble.clone()));
                assert!(ledger.of_match(id).count() <= MATCH_PLACES_MAX + 4);
                if below(200) == 0 {
                    log.extend(ledger.close(id).into_iter().map(|entry| entry.trouble));
                }
            }
            let of_match = merged(ledger.of_match(id).cloned().chain(log));
            assert!(of_match[0].example.starts_with("0 "), "seed {seed}");
            assert!(of_match.iter().all(|it| it.example.len() <= EXAMPLE_BYTES_MAX));
            let of_module = Vec::from_iter(ledger.of_modules().into_iter().map(|it| it.trouble));
            assert!(of_module.len() <= MODULE_PLACES_MAX && of_module.iter().all(|it| it.example.is_empty()));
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
