//! Swaps and readings of rows that owners and backups ask for. Those that wait go to the database together, so that the matches of a dead
//! node cost two statements. A request that fails is dropped: the machines ask again.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};

use parking_lot::Mutex;
use rookery_base::clock::boot_ms;
use rookery_ownership::row::{Row, Swap};
use rookery_protocol::{MatchId, NodeLife};
use rookery_store::{MatchRow, Store, StoreError};
use tokio::sync::Notify;

/// Rows in one statement. On SQLite other writers wait meanwhile.
const ROWS_AT_ONCE: usize = 512;

/// Which machine of a match asks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Asker {
    Owner,
    Backup,
}

type Answers = Vec<(MatchId, Asker, Option<MatchRow>)>;

/// The requests that wait: one at most for each machine.
#[derive(Default)]
pub(super) struct RowQueue {
    waiting: Mutex<Requests>,
    ready: Notify,
}

#[derive(Default)]
struct Requests {
    order: VecDeque<(MatchId, Asker)>,
    swaps: HashMap<(MatchId, Asker), Option<Swap<NodeLife>>>,
}

impl RowQueue {
    pub(super) fn ask(&self, match_id: MatchId, asker: Asker, swap: Option<Swap<NodeLife>>) {
        let Requests { order, swaps } = &mut *self.waiting.lock();
        match swaps.entry((match_id, asker)) {
            Entry::Vacant(entry) => {
                order.push_back(*entry.key());
                entry.insert(swap);
            }
            Entry::Occupied(mut entry) if swap.is_some() => drop(entry.insert(swap)),
            Entry::Occupied(_) => {}
        }
        self.ready.notify_one();
    }

    /// Returns the next rows, and when they were asked for.
    pub(super) async fn next(&self, store: &Store) -> (u64, Answers) {
        loop {
            let requests = self.take();
            if requests.is_empty() {
                self.ready.notified().await;
                continue;
            }
            let asked_ms = boot_ms();
            match answer(store, &requests).await {
                Ok(answers) => return (asked_ms, answers),
                Err(error) if error.is_lasting() => {
                    tracing::error!(
                        error = &error as &dyn std::error::Error,
                        "owners and backups of matches cannot be changed"
                    );
                }
                Err(error) => {
                    tracing::debug!(
                        error = &error as &dyn std::error::Error,
                        "the store is away: changes of owners and backups wait"
                    );
                }
            }
        }
    }

    fn take(&self) -> Vec<Request> {
        let Requests { order, swaps } = &mut *self.waiting.lock();
        let taken = order.drain(..order.len().min(ROWS_AT_ONCE));
        taken.map(|key| (key.0, key.1, swaps.remove(&key).flatten())).collect()
    }
}

type Request = (MatchId, Asker, Option<Swap<NodeLife>>);

async fn answer(store: &Store, requests: &[Request]) -> Result<Answers, StoreError> {
    let swaps: Vec<_> = requests
        .iter()
        .filter_map(|(id, _, swap)| Some((*id, swap.as_ref()?)))
        .collect();
    if !swaps.is_empty() {
        store.swap_all(&swaps).await?;
    }
    let ids: Vec<MatchId> = requests.iter().map(|(id, ..)| *id).collect();
    let rows = store.read_matches(&ids).await?;
    Ok(requests
        .iter()
        .map(|(id, asker, _)| (*id, *asker, rows.get(id).cloned()))
        .collect())
}

/// What the machines take of a row.
pub(super) fn ownership_of(row: &MatchRow) -> Row<NodeLife> {
    Row {
        configuration: row.configuration.clone(),
        incarnation: row.incarnation,
        is_over: !row.status.is_live(),
    }
}
