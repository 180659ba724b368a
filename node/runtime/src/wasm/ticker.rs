//! The thread that makes running guests check their budgets. It looks at the calls of all threads every few
//! milliseconds, and advances the engine's epoch when it finds some running (`ticker/pace.rs`). The check itself
//! happens in a callback on the guest's own thread. While no guest is called, the thread sleeps.
//!
//! Invariant: no call runs while the thread sleeps. A caller counts its call before it reads `asleep`, and the thread
//! sets `asleep` before it reads the counts, all sequentially consistent. So at least one side sees the other.

use std::marker::PhantomData;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::Thread;
use std::time::Duration;

use wasmtime::EngineWeak;

use self::pace::{Look, Pace};

mod pace;

/// How often long calls check their budgets. A call may exceed its budget by this much.
pub(crate) const TICK: Duration = Duration::from_millis(1);

/// The longest interval between the ticker's polls of the running calls. A wake-up costs up to 30 µs of CPU time, and a call with a budget
/// of 10 ms is still found soon enough.
const LOOK_EVERY_MAX: Duration = Duration::from_millis(5);

/// The ticker's polling interval for calls with this budget. It is chosen so that the second poll after a call begins comes no later than
/// the end of its budget.
fn look_every(budget: Duration) -> Duration {
    (budget / 2).clamp(TICK, LOOK_EVERY_MAX)
}

/// One thread's call counter, incremented when a guest call begins and when it ends, so it is odd while a call runs. Only that thread
/// writes it, and it has its own cache line.
#[derive(Debug)]
#[repr(align(64))]
struct Calls(AtomicU64);

/// The call counters of all threads that have called a guest, across all engines.
static THREADS: Mutex<Vec<Arc<Calls>>> = Mutex::new(Vec::new());

thread_local! {
    static CALLS: Arc<Calls> = Calls::of_new_thread();
}

impl Calls {
    fn of_new_thread() -> Arc<Calls> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        // Counts of different threads are far apart, so that an odd one names one call of the process.
        let first = NEXT.fetch_add(1, Ordering::Relaxed) << 48;
        let calls = Arc::new(Calls(AtomicU64::new(first)));
        let mut threads = threads();
        // A thread that has ended left its count only here.
        threads.retain(|calls| Arc::strong_count(calls) > 1);
        threads.push(Arc::clone(&calls));
        calls
    }

    fn begin(&self) {
        let before = self.0.fetch_add(1, Ordering::SeqCst);
        debug_assert!(before.is_multiple_of(2), "a guest calls no other guest");
    }

    fn end(&self) {
        self.0.store(self.0.load(Ordering::Relaxed) + 1, Ordering::Release);
    }
}

fn threads() -> MutexGuard<'static, Vec<Arc<Calls>>> {
    THREADS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn look() -> Look {
    let mut look = Look::default();
    for calls in threads().iter() {
        let count = calls.0.load(Ordering::SeqCst);
        look.counted = look.counted.wrapping_add(count);
        if !count.is_multiple_of(2) {
            look.running.push(count);
        }
    }
    look
}

/// The state of the thread that makes running guests check their CPU budgets. It is shared with all threads that call guests.
#[derive(Debug)]
pub struct Ticker {
    /// The ticker's polling interval, derived from the smallest budget of any call so far.
    look_every_us: AtomicU64,
    asleep: AtomicBool,
    ended: AtomicBool,
    thread: OnceLock<Thread>,
}

impl Ticker {
    /// Starts the thread. It ends by itself when the engine is dropped.
    pub(crate) fn start(engine: EngineWeak) -> std::io::Result<Arc<Ticker>> {
        let ticker = Arc::new(Ticker {
            look_every_us: AtomicU64::new(LOOK_EVERY_MAX.as_micros() as u64),
            asleep: AtomicBool::new(false),
            ended: AtomicBool::new(false),
            thread: OnceLock::new(),
        });
        let theirs = ticker.clone();
        let handle = std::thread::Builder::new()
            .name("wasm-ticker".into())
            .stack_size(64 << 10)
            .spawn(move || theirs.tick(engine))?;
        ticker.thread.get_or_init(|| handle.thread().clone());
        Ok(ticker)
    }

    /// Watches the call that this thread makes next, until the guard is dropped.
    pub(crate) fn running(&self, budget: Duration) -> Running {
        let every_us = look_every(budget).as_micros() as u64;
        if every_us < self.look_every_us.load(Ordering::Relaxed) {
            self.look_every_us.fetch_min(every_us, Ordering::Relaxed);
        }
        CALLS.with(|calls| calls.begin());
        if self.asleep.load(Ordering::SeqCst) {
            self.wake();
        }
        Running {
            of_this_thread: PhantomData,
        }
    }

    /// Ends the thread.
    pub(crate) fn end(&self) {
        self.ended.store(true, Ordering::SeqCst);
        self.wake();
    }

    fn wake(&self) {
        if let Some(thread) = self.thread.get() {
            thread.unpark();
        }
    }

    fn tick(&self, engine: EngineWeak) {
        let mut pace = Pace::default();
        while !self.ended.load(Ordering::SeqCst) {
            let every = Duration::from_micros(self.look_every_us.load(Ordering::Relaxed));
            let step = pace.decide(look(), every);
            if step.moves_epoch {
                let Some(engine) = engine.upgrade() else { return };
                engine.increment_epoch();
            }
            match step.sleep {
                Some(time) => std::thread::sleep(time),
                None => self.sleep_until_called(&pace),
            }
        }
    }

    fn sleep_until_called(&self, pace: &Pace) {
        self.asleep.store(true, Ordering::SeqCst);
        // A call that began before `asleep` could be seen is found here. An `unpark` between this look and `park` makes
        // `park` return immediately.
        if pace.is_quiet(&look()) {
            std::thread::park();
        }
        self.asleep.store(false, Ordering::SeqCst);
    }
}

/// Guard of a running call. It stays on the thread that makes the call.
#[derive(Debug)]
pub struct Running {
    of_this_thread: PhantomData<*const ()>,
}

impl Drop for Running {
    fn drop(&mut self) {
        CALLS.with(|calls| calls.end());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_seen_while_it_runs_and_a_thread_that_ended_is_forgotten() {
        let calls = Calls::of_new_thread();
        let number = |calls: &Calls| calls.0.load(Ordering::Relaxed);
        let first = number(&calls);
        assert!(!look().running.contains(&(first + 1)));
        calls.begin();
        assert!(look().running.contains(&(first + 1)));
        calls.end();
        assert!(!look().running.contains(&(first + 1)));
        assert_eq!(number(&calls), first + 2);
        drop(calls);
        drop(Calls::of_new_thread());
        assert!(threads().iter().all(|calls| number(calls) != first + 2));
    }

    #[test]
    fn looks_are_as_far_apart_as_the_budget_allows() {
        let every_us = |budget_us| look_every(Duration::from_micros(budget_us)).as_micros();
        assert_eq!(
            [0, 500, 2_000, 6_000, 10_000, 60_000_000].map(every_us),
            [1_000, 1_000, 1_000, 3_000, 5_000, 5_000]
        );
    }
}
