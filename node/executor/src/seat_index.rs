//! Finds a player's seats among the matches of this node, without asking their threads.
//!
//! Pure. A match that is between two owners is in no node's index. So the index also says when that may be the case, and remembers the
//! seats of which the database may not know yet.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::peer::seats::Hold;
use rookery_protocol::{MatchId, PlayerId};

/// The time within which a match that changes its owner runs again. For this long after such a change, the seat index counts as incomplete.
const SETTLED_AFTER_MS: u64 = 10_000;

/// The rotation period of the index's recent seats. An entry is kept for one to two periods, enough for a backup to take over.
const PERIOD_MS: u64 = 15_000;

/// The most recent seats that are remembered per period, which takes 4 MB.
const RECENT_MAX: usize = 65_536;

type Pairs = BTreeSet<(PlayerId, MatchId)>;

#[derive(Debug, Default)]
pub(crate) struct SeatIndex {
    /// For each match, the players who have a seat or may return to one, sorted by player id.
    by_match: BTreeMap<MatchId, Box<[(PlayerId, Hold)]>>,
    by_player: Pairs,
    /// Recent seats that the database may not know of yet, for the current period and the one before.
    recent: [Pairs; 2],
    period: u64,
    /// When a match last changed its owner here, or the node began.
    unsettled_ms: u64,
}

impl SeatIndex {
    /// Replaces the list of players who have a seat in a match or may return to one. Only a player's first entry counts.
    pub(crate) fn set(&mut self, match_id: MatchId, mut holds: Vec<(PlayerId, Hold)>) {
        holds.sort_by_key(|(player, _)| *player);
        holds.dedup_by_key(|(player, _)| *player);
        let before = self.by_match.remove(&match_id).unwrap_or_default();
        for (player, _) in before.iter().filter(|(player, _)| find(&holds, *player).is_none()) {
            self.by_player.remove(&(*player, match_id));
        }
        let added = holds.iter().filter(|(player, _)| find(&before, *player).is_none());
        self.by_player.extend(added.map(|(player, _)| (*player, match_id)));
        if !holds.is_empty() {
            self.by_match.insert(match_id, holds.into());
        }
    }

    /// Removes a match that has left this node. If it still has players it continues elsewhere, so their seats are remembered as recent.
    pub(crate) fn remove(&mut self, now_ms: u64, match_id: MatchId) {
        let Some(holds) = self.by_match.get(&match_id) else {
            return;
        };
        let players: Vec<PlayerId> = holds.iter().map(|(player, _)| *player).collect();
        self.note_recent(now_ms, match_id, &players);
        self.unsettle(now_ms);
        self.set(match_id, Vec::new());
    }

    pub(crate) fn note_recent(&mut self, now_ms: u64, match_id: MatchId, players: &[PlayerId]) {
        self.expire(now_ms);
        let room = RECENT_MAX - self.recent[0].len();
        self.recent[0].extend(players.iter().take(room).map(|player| (*player, match_id)));
    }

    pub(crate) fn unsettle(&mut self, now_ms: u64) {
        self.unsettled_ms = now_ms;
    }

    pub(crate) fn is_settled(&self, now_ms: u64) -> bool {
        now_ms >= self.unsettled_ms + SETTLED_AFTER_MS
    }

    /// The matches in which a player has a seat or may return to one, newest first.
    pub(crate) fn holds(&self, player: PlayerId) -> impl Iterator<Item = (MatchId, Hold)> {
        matches_of(&self.by_player, player)
            .filter_map(move |id| Some((id, find(self.by_match.get(&id)?, player)?.clone())))
    }

    pub(crate) fn recent(&mut self, now_ms: u64, player: PlayerId) -> impl Iterator<Item = MatchId> {
        self.expire(now_ms);
        self.recent.iter().flat_map(move |pairs| matches_of(pairs, player))
    }

    fn expire(&mut self, now_ms: u64) {
        for _ in (self.period..now_ms / PERIOD_MS).take(2) {
            self.recent[1] = std::mem::take(&mut self.recent[0]);
        }
        self.period = self.period.max(now_ms / PERIOD_MS);
    }
}

fn find(holds: &[(PlayerId, Hold)], player: PlayerId) -> Option<&Hold> {
    let index = holds.binary_search_by_key(&player, |(player, _)| *player).ok()?;
    Some(&holds[index].1)
}

fn matches_of(pairs: &Pairs, player: PlayerId) -> impl Iterator<Item = MatchId> {
    let range = (player, MatchId::from_u128(0))..=(player, MatchId::from_u128(u128::MAX));
    pairs.range(range).rev().map(|(_, match_id)| *match_id)
}

#[cfg(test)]
mod tests {
    use rand_xoshiro::Xoshiro256PlusPlus;
    use rand_xoshiro::rand_core::{Rng, SeedableRng};
    use rookery_protocol::client::Role;

    use super::*;

    fn hold(is_lapsed: bool) -> Hold {
        Hold {
            role: Role::Player,
            is_lapsed,
            is_resumable: true,
            via: None,
        }
    }

    #[test]
    fn a_player_finds_exactly_what_each_match_has_said_last() {
        for seed in 0..20 {
            let mut rng = Xoshiro256PlusPlus::seed_from_u64(seed);
            let mut below = |limit: u64| u128::from(rng.next_u64() % limit);
            let (mut index, mut said) = (SeatIndex::default(), BTreeMap::new());
            for _ in 0..200 {
                let id = MatchId::from_u128(below(4));
                let holds: Vec<_> = (0..below(5))
                    .map(|_| (PlayerId::from_u128(below(5)), hold(below(2) == 0)))
                    .collect();
                index.set(id, holds.clone());
                said.insert(id, holds);
                for player in (0..5).map(PlayerId::from_u128) {
                    let own = said
                        .iter()
                        .rev()
                        .filter_map(|(id, holds)| Some((*id, holds.iter().find(|(who, _)| *who == player)?.1.clone())));
                    assert_eq!(Vec::from_iter(index.holds(player)), Vec::from_iter(own), "seed {seed}");
                }
            }
            said.keys().for_each(|id| index.remove(0, *id));
            assert!(index.by_match.is_empty() && index.by_player.is_empty(), "seed {seed}");
        }
    }

    #[test]
    fn only_a_match_that_leaves_with_players_is_remembered_for_a_while() {
        let (mut index, ana, id) = (SeatIndex::default(), PlayerId::from_u128(1), MatchId::from_u128(1));
        index.remove(29_999, id);
        assert!(index.is_settled(29_999));
        index.set(id, vec![(ana, hold(false))]);
        index.remove(29_999, id);
        assert!(!index.is_settled(39_998) && index.is_settled(39_999));
        assert_eq!([44_999, 45_000].map(|now_ms| index.recent(now_ms, ana).count()), [1, 0]);
    }
}
