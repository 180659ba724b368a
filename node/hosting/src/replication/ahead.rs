//! Rebuilding copies while the verdict on their owner is still out. Its matches stand still for that half second, and to replay hundreds of
//! them takes as long again.
//!
//! Nothing follows from such a replay unless the match is taken over. Invariant: it is of exactly what the copy holds, since any further
//! message for the copy drops it (`copies`).

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use crate::capacity::{Capacity, Reservation};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use rookery_executor::room::Rebuilt;
use rookery_protocol::MatchId;
use rookery_protocol::peer::replication::Changes;
use rookery_runtime::wasm::Module;

use super::image::CopyImage;

/// Copies that are replayed at the same time. Few, because the probes for the verdict need the processors too.
const AT_ONCE: usize = 2;

/// The replay of one copy. It is locked while it runs.
pub struct ReplayAhead(Mutex<State>);

enum State {
    Due {
        snapshot: CopyImage,
        since: Vec<Changes>,
        module: Module,
    },
    Done(Box<Rebuilt>, Reservation),
    /// It was taken, or has failed. The take-over tries again with all versions of the module, and reports why.
    Gone,
}

impl ReplayAhead {
    pub(super) fn of(snapshot: CopyImage, since: Vec<Changes>, module: Module) -> Arc<Self> {
        Arc::new(Self(Mutex::new(State::Due {
            snapshot,
            since,
            module,
        })))
    }

    /// Returns the match if its replay has begun, and blocks until that ends. Otherwise it will not begin.
    pub fn take(&self) -> Option<(Box<Rebuilt>, Reservation)> {
        match std::mem::replace(&mut *self.0.lock(), State::Gone) {
            State::Done(rebuilt, reservation) => Some((rebuilt, reservation)),
            State::Due { .. } | State::Gone => None,
        }
    }

    fn run(&self, capacity: &Capacity, owned: u64, is_recorded: &dyn Fn(&Module, MatchId) -> bool) {
        let mut state = self.0.lock();
        if let State::Due {
            snapshot,
            since,
            module,
        } = &*state
            && let Some(mut reservation) = capacity.reserve_start(owned, snapshot.rebuild_bytes())
        {
            let modules = BTreeMap::from([(module.digest(), module.clone())]);
            let rebuilt = Rebuilt::recording(&snapshot.clone().into_snapshot(), since, &modules, is_recorded);
            reservation.settle();
            *state = rebuilt.map_or(State::Gone, |rebuilt| State::Done(Box::new(rebuilt), reservation));
        }
    }
}

/// Runs those replays that are still wanted, in their order, as far as a node with so many matches has room.
pub(super) async fn replay(
    replays: Vec<Weak<ReplayAhead>>,
    capacity: &Capacity,
    owned: u64,
    is_recorded: impl Fn(&Module, MatchId) -> bool + Clone + Send + Sync + 'static,
) {
    let is_recorded = &is_recorded;
    let run = |replay: Weak<ReplayAhead>| async move {
        let (capacity, is_recorded) = (capacity.clone(), is_recorded.clone());
        let running = tokio::task::spawn_blocking(move || {
            replay
                .upgrade()
                .map(|replay| replay.run(&capacity, owned, &is_recorded))
        });
        // After a panic the take-over replays the copy itself.
        let _ = running.await;
    };
    stream::iter(replays).for_each_concurrent(AT_ONCE, run).await;
}
