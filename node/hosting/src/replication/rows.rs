//! Batches the compare-and-swaps and reads of match rows that owners and backups request. Waiting requests go to the database together, so
//! that the matches of a dead node cost two statements. A failed request is dropped, and the state machines repeat it.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet, VecDeque};

use parking_lot::Mutex;
use rookery_base::clock::boot_ms;
use rookery_ownership::row::{Row, Swap};
use rookery_protocol::{MatchId, NodeLife};
use rookery_store::{MatchRow, Store, StoreError};
use tokio::sync::Notify;

/// The maximum number of match rows in one statement. On SQLite other writers wait while it runs.
const ROWS_AT_ONCE: usize = 512;

/// Which of a match's state machines has requested its row: the owner's or the backup's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Asker {
    Owner,
    Backup,
}

type Answers = Vec<(MatchId, Asker, Option<MatchRow>)>;

/// The queue of requests to read or swap match rows. It holds at most one for each owner's or backup's state machine.
#[derive(Default)]
pub(super) struct RowQueue {
    waiting: Mutex<Requests>,
    ready: Notify,
}

#[derive(Default)]
struct Requests {
    order: VecDeque<(MatchId, Asker)>,
    swaps: HashMap<(MatchId, Asker), Option<Swap<NodeLife>>>,
    /// The matches that this node, as their backup, is claiming in the database and has had no answer for.
    claims: HashSet<MatchId>,
}

impl RowQueue {
    pub(super) fn ask(&self, match_id: MatchId, asker: Asker, swap: Option<Swap<NodeLife>>) {
        let Requests { order, swaps, claims } = &mut *self.waiting.lock();
        if asker == Asker::Backup && swap.is_some() {
            claims.insert(match_id);
        }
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

    /// The matches that this node, as their backup, is claiming in the database and has had no answer for.
    pub(super) fn claims(&self) -> Vec<MatchId> {
        self.waiting.lock().claims.iter().copied().collect()
    }

    /// Counts this node's unanswered take-over claims, and queues their rows for rereading, as a compare-and-swap's answer may be lost.
    pub(super) fn check_claims(&self) -> usize {
        let claims = self.waiting.lock().claims.clone();
        claims
            .iter()
            .for_each(|match_id| self.ask(*match_id, Asker::Backup, None));
        claims.len()
    }

    /// Closes the take-over claims of these matches, whose backups have now processed their rows. A claim stays open if its backup has
    /// requested another compare-and-swap.
    pub(super) fn close_claims(&self, answered: &[MatchId]) {
        let Requests { swaps, claims, .. } = &mut *self.waiting.lock();
        for match_id in answered {
            if swaps.get(&(*match_id, Asker::Backup)).is_none_or(Option::is_none) {
                claims.remove(match_id);
            }
        }
    }

    /// Runs the next batch of requests, waiting until there is one. Returns the time at which it was sent to the database, and the rows.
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
        let Requests { order, swaps, .. } = &mut *self.waiting.lock();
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

    let ids: Vec<MatchId> = requests.iter().map(|(id, ..)| *id).collect();

    let rows = match swaps.is_empty() {
        true => store.read_matches(&ids).await?,
        false => store.swap_and_read(&swaps, &ids).await?,
    };
    let running = rows
        .values()
        .filter(|row| row.status == rookery_store::MatchStatus::Running);
    running.for_each(|row| store.hold(row));
    Ok(requests
        .iter()
        .map(|(id, asker, _)| (*id, *asker, rows.get(id).cloned()))
        .collect())
}

/// Extracts the fields of a match's row that the ownership state machines need.
pub(super) fn ownership_of(row: &MatchRow) -> Row<NodeLife> {
    Row {
        configuration: row.configuration.clone(),
        incarnation: row.incarnation,
        is_over: !row.status.is_live(),
    }
}

#[cfg(test)]
mod tests {
    use rookery_ownership::row::Configuration;

    use super::*;

    #[test]
    fn a_claim_whose_answer_is_lost_stays_open_until_its_row_is_read() {
        let (queue, id) = (RowQueue::default(), MatchId::from_u128(1));
        let owner = NodeLife {
            name: "a".parse().unwrap(),
            generation: 1,
        };
        let from = Configuration {
            epoch: 1,
            owner: owner.clone(),
            backup: None,
        };
        let to = from.next(owner, None);
        queue.ask(id, Asker::Backup, Some(Swap { from, to }));
        // The answer to an earlier read.
        queue.close_claims(&[id]);
        assert!(matches!(queue.take()[..], [(_, _, Some(_))]));
        assert_eq!(queue.check_claims(), 1);
        assert!(matches!(queue.take()[..], [(_, Asker::Backup, None)]));
        queue.close_claims(&[id]);
        assert_eq!(queue.check_claims(), 0);
    }
}
