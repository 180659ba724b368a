//! Keeps a long guest call from blocking the other matches of its thread, by moving those to a new thread. The code calls this giving way.
//!
//! A call cannot be suspended or moved, but everything else can. While a room is stepped, its home's [`Worker`] is kept in a thread-local
//! variable, and an empty stand-in takes its place on the stack. After nearly every step the two are swapped back. If the sandbox reports
//! mid-call that the call is taking long, the worker moves to a new thread instead, with all other rooms and its unfinished work. The call
//! continues at a low priority. When it returns, its callers run in the stand-in, which holds only this room, in the same slot. They finish
//! their work, and the room is sent back to its home, which has queued its commands meanwhile (`away.rs`).
//!
//! Invariant: the callers of a step keep nothing on their stack that concerns another room. The test in `everywhere.rs` forces this move at
//! each call site that steps a room, and fails for a call site that it does not reach.

use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::Duration;

use rookery_base::metrics::ModuleMetrics;
use rookery_protocol::{Digest, MatchId};
use rookery_runtime::wasm::give_way::{GIVE_WAY_AFTER, on_long_call};
use tokio::runtime::{Handle, RuntimeFlavor};

use super::away::Away;
use super::owned::Owned;
use super::tallies::TallyIndex;
use super::worker_cell::WorkerCell;
use super::{NOT_BRIEF_FOR, Place, Worker};
use crate::room::Room;
use crate::throttle::Work;

/// How long a thread in a long guest call blocks, so that another tokio thread can take over its tasks.
const TAKEN_OVER_WITHIN: Duration = Duration::from_micros(100);

thread_local! {
    static HOME: Cell<Option<Home>> = const { Cell::new(None) };
}

/// Where the worker that owns the room being stepped is: still on this thread, or moved to another.
enum Home {
    Here(Box<Worker>, Stepped),
    /// The worker has moved to another thread, because the current guest call takes long.
    Gone {
        metrics: Box<ModuleMetrics>,
        is_in_task: bool,
    },
}

/// Identifies the room being stepped. Its worker needs this if a long call makes it continue on a new thread without that room.
struct Stepped {
    slot: usize,
    match_id: MatchId,
    module: Digest,
    tally: TallyIndex,
    is_leased: bool,
    work: Work,
}

impl Worker {
    /// Prepares this worker to move to a new thread whenever a guest call of one of its rooms takes long.
    pub(super) fn begin_giving_way(&mut self, worker_cell: Weak<WorkerCell>) {
        on_long_call(give_way);
        // The stand-in learns its match when it is needed.
        let (place, threads) = (Place::Aside(MatchId::from_u128(0)), Arc::clone(&self.threads));
        let (callbacks, fence) = (Arc::clone(&self.callbacks), self.fence.clone());
        self.stand_in = Some(Box::new(Worker::new(
            place,
            threads,
            callbacks,
            fence,
            self.clock_start,
        )));
        self.worker_cell = worker_cell;
    }

    /// Steps a room that was taken out of `slot`. If the call takes long, the worker moves to a new thread, and `self` is afterwards its
    /// stand-in. In both cases `slot` is free for the room.
    #[cfg_attr(test, track_caller)]
    pub(super) fn giving_way<T>(&mut self, slot: usize, owned: &mut Owned, step: impl FnOnce(&mut Room) -> T) -> T {
        let Some(mut home) = self.stand_in.take() else {
            return step(&mut owned.room);
        };
        let (start, is_leased) = (owned.room.game().part().start(), owned.room.config().leased);
        let match_id = start.match_id;
        let stepped = Stepped {
            slot,
            match_id,
            module: start.digest,
            tally: owned.tally,
            is_leased,
            work: owned.work(),
        };
        std::mem::swap(self, &mut *home);
        HOME.set(Some(Home::Here(home, stepped)));
        #[cfg(test)]
        everywhere::give_way_if_chosen(match_id, std::panic::Location::caller());
        let result = step(&mut owned.room);
        match HOME.take().expect("it was set above") {
            Home::Here(mut other, _) => {
                std::mem::swap(self, &mut *other);
                self.stand_in = Some(other);
            }
            Home::Gone { metrics, .. } => {
                (self.place, self.leased) = (Place::Aside(match_id), usize::from(is_leased));
                self.rooms.resize_with(slot + 1, || None);
                self.by_id.insert(match_id, slot);
                self.read_clock();
                self.check_fence();
                owned.tally = self.tallies.of(owned.room.module(), *metrics);
                (owned.dirty, owned.wake_us, owned.announced) = (false, None, None);
                owned.is_leaving = true;
            }
        }
        result
    }

    /// Removes the room that is in a long call from this worker's records, so that the worker can continue without it until it is returned.
    fn leave_behind(&mut self, room: &Stepped) {
        self.by_id.remove(&room.match_id);
        self.shard.waiting.write().remove(&room.match_id);
        self.tallies.kinds(room.tally, room.module).doubt();
        self.tallies.left(room.tally);
        self.free.push(room.slot);
        self.leased -= usize::from(room.is_leased);
        self.away.insert(room.match_id, Away::Returning(VecDeque::new()));
        self.read_clock();
        self.brief_from = self.clock + NOT_BRIEF_FOR;
        (self.threads.throttle()).count(room.module, room.work, GIVE_WAY_AFTER, self.clock);
        self.begin_giving_way(self.worker_cell.clone());
    }

    /// Ends a stand-in worker after its long call: sends the match back to its home thread, and flushes.
    pub(super) fn end_aside(mut self, match_id: MatchId) {
        for owned in self.rooms.iter_mut().flatten() {
            owned.is_leaving = owned.away_until.is_some_and(|until| until > self.clock);
        }
        self.give_back(match_id);
        self.flush();
    }
}

/// Moves the current thread's worker to a new thread, so that its other matches keep running. The sandbox calls this repeatedly during a
/// long guest call, on any thread.
fn give_way() {
    let mut home = HOME.take();
    if let Some(Home::Here(worker, _)) = &home
        && let Some(worker_cell) = worker.worker_cell.upgrade()
        && let Some(Home::Here(mut worker, room)) = home.take()
    {
        let metrics = Box::new(worker.tallies.metrics(room.tally).clone());
        let is_in_task = !worker_cell.is_own_thread();
        worker.leave_behind(&room);
        worker_cell.relieve(worker);
        home = Some(Home::Gone { metrics, is_in_task });
    }
    // Sockets and timers must not wait for the call either. Tokio offers a worker's tasks to another thread while the worker blocks, and
    // leaves them there if they were taken by then. If they were not, they are offered again a millisecond later.
    if matches!(home, Some(Home::Gone { is_in_task: true, .. }))
        && Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread
    {
        tokio::task::block_in_place(|| std::thread::sleep(TAKEN_OVER_WITHIN));
    }
    HOME.set(home);
}

#[cfg(test)]
mod everywhere;
#[cfg(test)]
mod tests;
