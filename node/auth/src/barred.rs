//! Keeps in memory the players who were recently banned, unbanned or erased. Every token is checked against this list, without waiting.
//!
//! An entry is kept until the tokens issued before it have expired. After that the player needs new tokens, and issuing those checks the
//! database. Invariant: the latest change wins, whatever the order in which changes arrive.
#![deny(clippy::disallowed_methods)]

use std::collections::HashMap;
use std::time::{Duration, Instant};

use rookery_protocol::PlayerId;
use rookery_protocol::peer::players::{Access, PlayerAccess};

#[derive(Default)]
pub(super) struct Barred {
    players: HashMap<PlayerId, Entry>,
}

struct Entry {
    changed_ms: u64,
    access: Access,
    learned_at: Instant,
}

impl Barred {
    /// Records a ban, unban or erasure. Returns whether it was new to this list.
    pub(super) fn learn(&mut self, change: PlayerAccess, now: Instant) -> bool {
        let changed_ms = match change.access {
            Access::Banned { .. } => change.changed_ms,
            Access::Erased => u64::MAX,
        };
        let known = self.players.get(&change.player);
        let is_news = known.is_none_or(|known| known.changed_ms < changed_ms);
        if is_news {
            let entry = Entry {
                changed_ms,
                access: change.access,
                learned_at: now,
            };
            self.players.insert(change.player, entry);
        }
        is_news
    }

    /// Why a player has no access at this time.
    pub(super) fn of(&self, player: PlayerId, unix_ms: u64) -> Option<&Access> {
        let access = &self.players.get(&player)?.access;
        match access {
            Access::Banned { until_ms, .. } => until_ms.is_none_or(|until_ms| unix_ms < until_ms).then_some(access),
            Access::Erased => Some(access),
        }
    }

    /// The latest change of each player.
    pub(super) fn all(&self) -> Vec<PlayerAccess> {
        let change = |(player, entry): (&PlayerId, &Entry)| PlayerAccess {
            player: *player,
            changed_ms: entry.changed_ms,
            access: entry.access.clone(),
        };
        self.players.iter().map(change).collect()
    }

    /// Drops the entries that were learned longer ago than this, and returns their players.
    pub(super) fn forget_old(&mut self, now: Instant, keep_for: Duration) -> Vec<PlayerId> {
        let is_old = |_: &PlayerId, entry: &mut Entry| now.duration_since(entry.learned_at) >= keep_for;
        self.players.extract_if(is_old).map(|(player, _)| player).collect()
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const ANA: PlayerId = PlayerId::from_u128(1);

    fn change(changed_ms: u64, access: Access) -> PlayerAccess {
        let player = ANA;
        PlayerAccess {
            player,
            changed_ms,
            access,
        }
    }

    fn until(until_ms: Option<u64>) -> Access {
        let reason = "spam".into();
        Access::Banned { reason, until_ms }
    }

    proptest! {
        #[test]
        fn the_latest_change_counts_in_any_order(
            ends in prop::collection::vec(prop::option::of(0..3_u64), 6),
            order in Just(vec![0_usize, 1, 2, 3, 4, 5, 2, 5]).prop_shuffle(),
            erased_after in prop::option::of(0..8_usize),
        ) {
            let (mut barred, now) = (Barred::default(), Instant::now());
            for (place, no) in order.into_iter().enumerate() {
                barred.learn(change(no as u64, until(ends[no])), now);
                if erased_after == Some(place) {
                    barred.learn(change(0, Access::Erased), now);
                }
            }
            let banned = ends[5].is_none_or(|end| end > 1).then(|| until(ends[5]));
            prop_assert_eq!(barred.of(ANA, 1).cloned(), erased_after.map(|_| Access::Erased).or(banned));
        }
    }

    #[test]
    fn a_ban_for_good_leaves_the_memory_with_the_tokens() {
        let (mut barred, now, day) = (Barred::default(), Instant::now(), Duration::from_secs(86_400));
        assert!(barred.learn(change(1, until(None)), now));
        assert!(!barred.learn(change(1, until(None)), now + day / 2));
        assert_eq!(barred.forget_old(now + day / 2, day), []);
        assert_eq!(barred.forget_old(now + day, day), [ANA]);
        assert_eq!(barred.of(ANA, 0), None);
    }
}
