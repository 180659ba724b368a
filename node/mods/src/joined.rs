//! Tracks which players have joined which mod, by taking a seat in one of its matches or calling one of its functions. The database has the
//! full set, and this node keeps a cache.

use std::collections::HashSet;
use std::sync::Arc;

use parking_lot::Mutex;
use rookery_protocol::PlayerId;
use rookery_store::{Store, StoreError};
use tokio::sync::Notify;

/// The cache of joined players is cleared at this many entries. The same limit applies to entries awaiting a database write.
const KNOWN_MAX: usize = 100_000;

const WRITTEN_AT_ONCE: usize = 500;

type Pair = (Arc<str>, PlayerId);

#[derive(Default)]
pub(crate) struct Joined {
    known: Mutex<HashSet<Pair>>,
    unwritten: Mutex<HashSet<Pair>>,
    pub(crate) has_news: Notify,
}

impl Joined {
    pub(crate) fn add(&self, module: &Arc<str>, player: PlayerId) {
        let pair = (Arc::clone(module), player);
        let mut unwritten = self.unwritten.lock();
        if unwritten.len() < KNOWN_MAX && !self.known.lock().contains(&pair) && unwritten.insert(pair) {
            self.has_news.notify_one();
        }
    }

    pub(crate) fn forget(&self, module: &str) {
        self.known.lock().retain(|(of, _)| **of != *module);
    }

    fn keep(&self, pairs: impl Iterator<Item = Pair>) {
        let mut known = self.known.lock();
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        known.extend(pairs);
    }

    /// Returns one of these players who has not joined the mod, if there is any.
    pub(crate) async fn stranger(
        &self,
        store: &Store,
        module: &Arc<str>,
        mut players: Vec<PlayerId>,
    ) -> Result<Option<PlayerId>, StoreError> {
        let pair = |player: &PlayerId| (Arc::clone(module), *player);
        // In this order: a pair is known before it leaves the unwritten ones.
        players.retain(|player| {
            !self.unwritten.lock().contains(&pair(player)) && !self.known.lock().contains(&pair(player))
        });
        if players.is_empty() {
            return Ok(None);
        }
        let joined = store.joined_among(module, &players).await?;
        self.keep(joined.iter().map(pair));
        Ok(players.into_iter().find(|player| !joined.contains(player)))
    }

    /// Writes all joins that are not yet in the database.
    pub(crate) async fn write(&self, store: &Store) -> Result<(), StoreError> {
        loop {
            let some: Vec<Pair> = self.unwritten.lock().iter().take(WRITTEN_AT_ONCE).cloned().collect();
            if some.is_empty() {
                return Ok(());
            }
            store
                .join_mods(&Vec::from_iter(
                    some.iter().map(|(module, player)| (module.to_string(), *player)),
                ))
                .await?;
            self.keep(some.iter().cloned());
            let mut unwritten = self.unwritten.lock();
            for pair in &some {
                unwritten.remove(pair);
            }
        }
    }
}
