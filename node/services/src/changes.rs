//! A set of players whose database rows have changed and must be re-read. A task can wait for the set to become non-empty. Adding a player
//! twice has no further effect.

use std::collections::BTreeSet;

use parking_lot::{Mutex, MutexGuard};
use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use tokio::sync::Notify;

/// The set of players whose database rows must be re-read. It never holds more players than are connected to this node.
#[derive(Debug, Default)]
pub struct Changes {
    players: Mutex<BTreeSet<PlayerId>>,
    added: Notify,
}

#[boxed]
impl Changes {
    pub(crate) fn add(&self, players: impl IntoIterator<Item = PlayerId>) {
        let has_some = {
            let mut set = self.players();
            set.extend(players);
            !set.is_empty()
        };
        if has_some {
            self.added.notify_one();
        }
    }

    /// Removes and returns at most this many players.
    pub(crate) fn take(&self, len_max: usize) -> Vec<PlayerId> {
        let mut set = self.players();
        let rest = set.iter().nth(len_max).copied();
        let rest = rest.map(|first| set.split_off(&first)).unwrap_or_default();
        let taken = std::mem::replace(&mut *set, rest).into_iter().collect();
        if !set.is_empty() {
            self.added.notify_one();
        }
        taken
    }

    /// Waits until there are players to take.
    pub(crate) async fn changed(&self) {
        self.added.notified().await;
    }

    fn players(&self) -> MutexGuard<'_, BTreeSet<PlayerId>> {
        self.players.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn what_is_not_taken_at_once_is_notified_again() {
        let changes = Changes::default();
        changes.add((1..=5).map(PlayerId::from_u128));
        changes.add([PlayerId::from_u128(3)]);
        let mut taken = Vec::new();
        for _ in 0..3 {
            changes.changed().await;
            taken.extend(changes.take(2));
        }
        assert_eq!(taken, (1..=5).map(PlayerId::from_u128).collect::<Vec<_>>());
        assert_eq!(changes.take(2), []);
    }
}
