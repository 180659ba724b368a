//! Keeps the database rows of a node's matches in memory, so that the node can rewrite them if the database loses writes. It covers the
//! matches that the node owns or backs up, and the matches that ended in the last few minutes, with their final commits.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rookery_database::clock_watch::ROUTINE_STEP_MS;
use rookery_protocol::{Digest, MatchId, PlayerId};

use crate::matches::row::{MatchRow, MatchStatus};

/// How long a match's end stays in memory, to be rewritten if a database failover loses it. A standby lagging more is seldom promoted.
const ENDS_FOR: Duration = Duration::from_secs(5 * 60);

/// The memory limit for the match ends that are kept for rewriting. It holds about 10,000 ends with one prize each.
const ENDS_BYTES_MAX: usize = 16 << 20;

/// The estimated memory that a remembered match row takes, besides its parameters and invited players.
const ROW_BYTES: usize = 1 << 10;

/// The maximum number of players remembered per match. It equals the number that the `match.ended` webhook lists.
const PLAYERS_MAX: usize = 1_000;

/// How many of the names that a match has released are remembered. The most recent ones are kept.
const RELEASED_MAX: usize = 64;

/// How many checks in a row may find a match absent from this node before its row is forgotten. A check can miss a match that is about to
/// start, or is changing form (such as from backup to owner).
const MISSES_MAX: u8 = 3;

#[derive(Debug, Clone)]
pub(crate) struct HeldMatch {
    pub(crate) row: MatchRow,
    pub(super) names: BTreeSet<String>,
    pub(super) released: VecDeque<String>,
    pub(super) players: Vec<PlayerId>,
    /// The module versions from which this node has upgraded the match.
    pub(super) earlier_digests: Vec<Digest>,
    misses: u8,
}

#[derive(Debug)]
pub(super) struct HeldEnd {
    pub(super) of: HeldMatch,
    /// The write that ended the match, with its final commits, as an encoded `CommitWrite`.
    pub(super) write: Bytes,
    ended_ms: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Held {
    pub(crate) live: BTreeMap<MatchId, Box<HeldMatch>>,
    ends: VecDeque<Arc<HeldEnd>>,
    /// The match ends that the database has lost and that have not been rewritten yet.
    pub(super) lost_ends: BTreeMap<MatchId, Arc<HeldEnd>>,
    ends_bytes: usize,
    /// How long a match's end may still be rewritten. This is well before the match's row is deleted, even after a clock jump. Otherwise
    /// the deleted row would look like a lost write, and its commits would be applied twice.
    ends_valid_for: Duration,
}

impl HeldMatch {
    /// Whether this remembered row is newer than the `stored` one, which means that the database has lost a write. Always false if the
    /// stored match has ended, because that is final.
    pub(super) fn is_ahead_of(&self, stored: Option<&MatchRow>) -> bool {
        let Some(stored) = stored else { return true };
        let (held, found) = (&self.row.configuration, &stored.configuration);
        let is_earlier = found.epoch < held.epoch || (found == held && stored.status == MatchStatus::Starting);
        is_earlier && stored.status.is_live() && stored.incarnation <= self.row.incarnation
    }

    pub(crate) fn pin(&mut self, digest: Digest) {
        self.earlier_digests
            .push(std::mem::replace(&mut self.row.digest, digest));
        self.earlier_digests.retain(|earlier| *earlier != digest);
    }

    pub(crate) fn claim(&mut self, name: &str) {
        self.released.retain(|released| released != name);
        self.names.insert(name.into());
    }

    pub(crate) fn release(&mut self, name: &str) {
        self.names.remove(name);
        self.released.push_front(name.into());
        self.released.truncate(RELEASED_MAX);
    }

    pub(crate) fn seat(&mut self, player: PlayerId) {
        if self.players.len() < PLAYERS_MAX && !self.players.contains(&player) {
            self.players.push(player);
        }
    }
}

impl HeldEnd {
    fn bytes(&self) -> usize {
        let HeldMatch { row, players, .. } = &self.of;
        ROW_BYTES + row.params.len() + row.invited.len() + size_of_val(&players[..]) + self.write.len()
    }
}

impl Held {
    pub(super) fn new(records_for: Duration) -> Self {
        Self {
            ends_valid_for: records_for.saturating_sub(Duration::from_millis(ROUTINE_STEP_MS)) / 2,
            ..Self::default()
        }
    }

    pub(super) fn hold(&mut self, row: MatchRow) {
        let before = self.live.remove(&row.id);
        let before = before.map(|mut held| {
            // Under another owner the match may claim them again.
            held.released
                .retain(|_| held.row.configuration.owner == row.configuration.owner);
            (held.names, held.released, held.players)
        });
        let (names, released, players) = before.unwrap_or_default();
        self.live.insert(
            row.id,
            Box::new(HeldMatch {
                row,
                names,
                released,
                players,
                earlier_digests: Vec::new(),
                misses: 0,
            }),
        );
    }

    pub(super) fn epoch_of(&self, id: MatchId) -> Option<u64> {
        Some(self.live.get(&id)?.row.configuration.epoch)
    }

    pub(crate) fn end(&mut self, now_ms: u64, id: MatchId, write: Bytes) {
        if let Some(of) = self.live.remove(&id) {
            let (of, ended_ms) = (*of, now_ms);
            let end = HeldEnd { of, write, ended_ms };
            self.ends_bytes += end.bytes();
            self.ends.push_back(Arc::new(end));
        }
        self.forget_ends(now_ms);
    }

    /// Counts a miss for each `absent` match, which this node neither runs nor backs up now. Forgets the matches that were missed more than
    /// `MISSES_MAX` times in a row.
    pub(super) fn miss(&mut self, absent: &BTreeSet<MatchId>) {
        self.live.retain(|id, held| {
            held.misses = if absent.contains(id) { held.misses + 1 } else { 0 };
            held.misses <= MISSES_MAX
        });
    }

    /// Forgets old match ends. Call it only while the database is known to have all writes that it acknowledged.
    pub(super) fn forget_ends(&mut self, now_ms: u64) {
        self.forget_ends_after(now_ms, ENDS_FOR.min(self.ends_valid_for));
    }

    /// Returns the remembered match ends that are still safe to rewrite. After a long outage they can be older than [`ENDS_FOR`].
    pub(super) fn valid_ends(&mut self, now_ms: u64) -> VecDeque<Arc<HeldEnd>> {
        self.forget_ends_after(now_ms, self.ends_valid_for);
        self.ends.clone()
    }

    fn forget_ends_after(&mut self, now_ms: u64, age: Duration) {
        let is_old = |end: &HeldEnd| end.ended_ms + age.as_millis() as u64 <= now_ms;
        while let Some(end) = (self.ends).pop_front_if(|end| is_old(end) || self.ends_bytes > ENDS_BYTES_MAX) {
            self.ends_bytes -= end.bytes();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_are_forgotten_when_the_owner_changes() {
        let (mut held, mut row) = (Held::default(), MatchRow::of_tests());
        held.hold(row.clone());
        held.live.get_mut(&row.id).unwrap().release("throne");
        held.hold(row.clone());
        assert_eq!(held.live[&row.id].released, ["throne"]);
        row.configuration.owner.generation += 1;
        held.hold(row.clone());
        assert!(held.live[&row.id].released.is_empty());
    }

    #[test]
    fn an_end_outlasts_a_long_outage_but_not_its_record() {
        const MINUTE_MS: u64 = 60_000;
        let ended = || {
            let (mut held, row) = (Held::new(Duration::from_secs(3_600)), MatchRow::of_tests());
            held.hold(row.clone());
            held.end(0, row.id, Bytes::new());
            held
        };
        assert_eq!(ended().valid_ends(29 * MINUTE_MS).len(), 1);
        assert_eq!(ended().valid_ends(59 * MINUTE_MS / 2).len(), 0);
        let mut healthy = ended();
        healthy.forget_ends(5 * MINUTE_MS);
        assert_eq!(healthy.valid_ends(5 * MINUTE_MS).len(), 0);
    }
}
