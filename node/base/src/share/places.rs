//! A semaphore that is fair between players and charges them for their time in the database. The rules are in `fair_queue` and `usage`.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::fair_queue::{Entry, FairQueue, Sizes};
use super::payer::{Lane, Payer, lane};
use super::usage::Floor;

/// The head start in the queue for gate calls and ownership changes. It is bounded so that a burst of them cannot starve other work.
const HEAD_START: Duration = Duration::from_millis(500);

/// The most time that is charged for one use of the database. A longer use probably waited for a lock or through an outage.
const USE_MAX: Duration = Duration::from_millis(200);

/// A semaphore whose permits (places) are divided fairly between players. The caller must limit how many wait, and for how long.
pub struct Places(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    cost: SharedCost,
}

struct State {
    queue: FairQueue,
    /// The channel that wakes each waiter, keyed by the number of its queue entry.
    waiters: HashMap<u64, oneshot::Sender<()>>,
}

/// A permit of the fair semaphore `Places`. It is released on drop.
pub struct Place {
    places: Arc<Shared>,
    entry: Entry,
    payer: Payer,
    used_since: Option<Instant>,
}

/// Divides the time of database statements among the players on whose behalf they run.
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

    /// Waits for a permit on behalf of the current request's payer.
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
    /// Starts charging the payer for the time from now until the permit is released.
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
    /// Charges each payer an equal part of the time that one use of the database took.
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
