//! A semaphore that is fair between players, and the payment for time in the database. The rules are in `fair_queue` and `usage`.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::fair_queue::{Entry, FairQueue, Sizes};
use super::payer::{Lane, Payer, lane};
use super::usage::Floor;

/// By how much gates and changes of ownership overtake others. It is bounded, so that a burst of them stops nobody.
const HEAD_START: Duration = Duration::from_millis(500);

/// The most that one use of the database counts. Beyond it the player has probably waited for a lock or through an outage.
const USE_MAX: Duration = Duration::from_millis(200);

/// Some places for which requests wait. Whoever asks bounds the number of waiters and the time that they wait.
pub struct Places(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    cost: SharedCost,
}

struct State {
    queue: FairQueue,
    /// By the number of their entry.
    waiters: HashMap<u64, oneshot::Sender<()>>,
}

/// A place. It is free again when this is dropped.
pub struct Place {
    places: Arc<Shared>,
    entry: Entry,
    payer: Payer,
    used_since: Option<Instant>,
}

/// Divides the time of statements among those for whom they are made.
pub struct SharedCost {
    created: Instant,
    floor: Mutex<Floor>,
}

impl Places {
    pub fn new(sizes: Sizes) -> Self {
        let state = Mutex::new(State {
            queue: FairQueue::new(sizes),
            waiters: HashMap::new(),
        });
        let cost = SharedCost::default();
        Self(Arc::new(Shared { state, cost }))
    }

    /// Waits for a place for the current payer.
    pub async fn take(&self) -> Place {
        let (place, granted) = self.enter();
        if let Some(granted) = granted {
            // The sender is dropped only with `place`.
            let _ = granted.await;
        }
        place
    }

    fn enter(&self) -> (Place, Option<oneshot::Receiver<()>>) {
        let (payer, mut at) = (Payer::current(), self.0.cost.created.elapsed());
        if matches!(lane(), Lane::Ordinary | Lane::Node) {
            at += HEAD_START;
        }
        let (contender, lag_ns) = (payer.contender(), payer.lag_ns());
        let mut state = self.0.state.lock();
        let entry = state.queue.enter(contender, at.as_nanos() as u64, lag_ns);
        // Everybody else who could have a place has got one before.
        let granted = state.queue.grant().is_none().then(|| {
            let (grant, granted) = oneshot::channel();
            state.waiters.insert(entry.number, grant);
            granted
        });
        let place = Place {
            places: Arc::clone(&self.0),
            entry,
            payer,
            used_since: None,
        };
        (place, granted)
    }
}

impl Place {
    /// Makes the payer pay for the time from now until the place is free again.
    pub fn start_charging(&mut self) {
        self.used_since = Some(Instant::now());
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        if let Some(since) = self.used_since {
            self.places.cost.divide(since.elapsed(), [&self.payer].into_iter());
        }
        let lag_ns = self.payer.lag_ns();
        let mut state = self.places.state.lock();
        state.waiters.remove(&self.entry.number);
        state.queue.leave(self.entry, lag_ns);
        while let Some(next) = state.queue.grant() {
            // A waiter that is being dropped gives the place back itself.
            let _ = state.waiters.remove(&next.number).map(|grant| grant.send(()));
        }
    }
}

impl SharedCost {
    /// Charges each payer an equal part of a use of the database.
    pub fn divide<'a>(&self, took: Duration, payers: impl ExactSizeIterator<Item = &'a Payer>) {
        let now_ns = self.created.elapsed().as_nanos() as u64;
        let excess_ns = self.floor.lock().excess_ns(now_ns, took.as_nanos() as u64);
        let part = Duration::from_nanos(excess_ns).min(USE_MAX) / payers.len().max(1) as u32;
        payers.for_each(|payer| payer.charge(part));
    }
}

impl Default for SharedCost {
    fn default() -> Self {
        Self {
            created: Instant::now(),
            floor: Mutex::default(),
        }
    }
}
