//! Calls that take long give way to the other matches of their thread.
//!
//! A call cannot be suspended or moved, but everything else can. While a room is stepped, its home's [`Worker`] lies in a variable of the
//! thread, and an empty stand-in has its place on the stack. After nearly every step the two change back. If the sandbox says in the
//! middle of a call that it takes long, the home goes to a new thread instead, with all other rooms and with the rest of its pass. The
//! call runs on at a low priority. Then its callers find themselves in the stand-in, which has this one room in the same slot. They finish
//! what they were doing, and the room is given back to its home, which has kept its commands meanwhile (`away.rs`).
//!
//! Invariant: the callers of a step keep nothing on their stack that concerns another room. `everywhere.rs` gives way at each place
//! that steps a room, and fails for a place that it does not reach.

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

/// Time for another thread to take over the tasks of this one.
const TAKEN_OVER_WITHIN: Duration = Duration::from_micros(100);

thread_local! {
    static HOME: Cell<Option<Home>> = const { Cell::new(None) };
}

/// The home of the room that is being stepped.
enum Home {
    Here(Box<Worker>, Stepped),
    /// It is on another thread.
    Gone {
        metrics: Box<ModuleMetrics>,
        is_in_task: bool,
    },
}

/// The room whose call gave way, as its worker remembers it while it goes on with the other rooms on a new thread.
struct Stepped {
    slot: usize,
    match_id: MatchId,
    module: Digest,
    tally: TallyIndex,
    is_leased: bool,
    work: Work,
}

impl Worker {
    /// From now on long calls of this home's rooms give way.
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

    /// Steps a room that was taken from this slot. Afterwards this may be another worker, in which the slot is free for it too.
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

    /// Continues without the room that is being stepped, until that is given back.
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

    /// The last that a stand-in does.
    pub(super) fn end_aside(mut self, match_id: MatchId) {
        for owned in self.rooms.iter_mut().flatten() {
            owned.is_leaving = owned.away_until.is_some_and(|until| until > self.clock);
        }
        self.give_back(match_id);
        self.flush();
    }
}

/// Called by the sandbox in the middle of a long call, again and again, on any thread.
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
