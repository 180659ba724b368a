//! Speculatively rebuilds backup copies while failure detection is still deciding whether their owner is dead. The owner's matches are
//! stalled for that half second, and replaying hundreds of them afterwards would take as long again.
//!
//! Such a replay has no effect unless the match is taken over. Invariant: it reflects exactly what the copy holds, since any further
//! message for the copy discards it (`copies`).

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

/// How many backup copies are replayed concurrently. It is low because the probes of the suspected owner need the processors too.
const AT_ONCE: usize = 2;

/// The speculative replay of one backup copy, ahead of a take-over. The mutex is held while it runs.
pub struct ReplayAhead(Mutex<State>);

enum State {
    Due {
        snapshot: CopyImage,
        since: Vec<Changes>,
        module: Module,
    },
    Done(Box<Rebuilt>, Reservation),
    /// The replay's result was taken, or it failed. After a failure, the take-over replays with all module versions, and reports any error.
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

    /// Takes the rebuilt match, blocking if its replay is still running. If the replay has not started, cancels it and returns `None`.
    pub(crate) fn take(&self) -> Option<(Box<Rebuilt>, Reservation)> {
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

/// Runs, in order, the speculative replays that are still wanted, as far as the node has capacity beside the `owned` matches that it runs.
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
