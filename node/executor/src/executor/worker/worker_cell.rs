//! Starts and runs the thread and the tokio task that share a worker. Whichever runs a loop iteration takes the worker out of its
//! `WorkerCell`, and puts it back afterwards.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio_util::task::TaskTracker;

use super::{Did, Place, Worker};
use crate::executor::shard::Shard;

/// The retry delay after a thread failed to start.
const START_AGAIN: Duration = Duration::from_secs(1);

/// How often a thread that waits for its worker looks whether it should end.
const STOP_WITHIN: Duration = Duration::from_millis(100);

/// The nice value of slow threads. It gives each a tenth of an ordinary thread's CPU weight: low enough not to delay ordinary threads, and
/// high enough not to starve on a busy host.
const SLOW_NICE: i32 = 10;

/// Holds a worker between two iterations of its loop, until its thread or its tokio task takes it.
pub(in crate::executor) struct WorkerCell {
    place: Place,
    /// Whether the worker's thread has a low priority and runs only on demand; see [`Worker::is_low`].
    is_low: bool,
    shard: Arc<Shard>,
    worker: Mutex<Option<Box<Worker>>>,
    is_back: Condvar,
    running: Arc<Mutex<Vec<JoinHandle<()>>>>,
    tasks: TaskTracker,
}

impl WorkerCell {
    /// Puts a worker into a new cell and starts its tokio task. Also starts its thread, unless that has a low priority and starts on
    /// demand. Thread handles are added to `running`.
    pub(in crate::executor) fn open(
        worker: Worker,
        running: Arc<Mutex<Vec<JoinHandle<()>>>>,
        tasks: TaskTracker,
    ) -> std::io::Result<()> {
        let mut worker = Box::new(worker);
        let worker_cell = Arc::new(Self {
            place: worker.place,
            is_low: worker.is_low(),
            shard: Arc::clone(&worker.shard),
            worker: Mutex::default(),
            is_back: Condvar::new(),
            running,
            tasks,
        });
        if !worker_cell.place.is_slow() {
            worker.begin_giving_way(Arc::downgrade(&worker_cell));
        }
        worker_cell.put(worker);
        if worker_cell.is_low {
            worker_cell.shard.asleep.store(true, Ordering::Release);
            // For what was sent before.
            worker_cell.shard.wake_up.notify_one();
        } else {
            worker_cell.start_thread(false)?;
        }
        worker_cell.start_task();
        Ok(())
    }

    fn put(&self, worker: Box<Worker>) {
        *self.worker.lock() = Some(worker);
        self.is_back.notify_one();
    }

    /// Waits for the worker; none once the executor has stopped.
    fn take(&self) -> Option<Box<Worker>> {
        let mut worker = self.worker.lock();
        while worker.is_none() && !self.is_stopped() {
            self.is_back.wait_for(&mut worker, STOP_WITHIN);
        }
        worker.take().filter(|_| !self.is_stopped())
    }

    fn is_stopped(&self) -> bool {
        self.shard.stop.load(Ordering::Acquire)
    }

    /// Whether the caller is the worker's own thread, and not its task.
    pub(super) fn is_own_thread(&self) -> bool {
        let own = self.shard.thread.lock();
        own.as_ref().is_some_and(|own| own.id() == std::thread::current().id())
    }

    /// Takes the worker from a thread or task that is stuck in a long guest call, and starts a new thread or task to run it.
    pub(super) fn relieve(self: &Arc<Self>, worker: Box<Worker>) {
        self.put(worker);
        if !self.is_own_thread() {
            self.start_task();
            return self.shard.unpark();
        }
        *self.shard.thread.lock() = None;
        if self.start_thread(false).is_err() {
            // The task tries again, and says why it fails.
            self.shard.wake_up.notify_one();
        }
        // Only now: a new thread has the priority of the one that starts it.
        lower_priority();
    }

    fn start_task(self: &Arc<Self>) {
        self.tasks.spawn(Arc::clone(self).wake());
    }

    /// The tokio task that reacts to commands for a sleeping thread. It handles brief work itself, since waking a thread costs more than
    /// most guest calls. Otherwise it wakes the thread.
    ///
    /// In both cases it first yields to the tasks that are ready. If `push` did the work instead, it would handle one command at a time,
    /// under a lock that its caller holds, and send a frame for each.
    async fn wake(self: Arc<Self>) {
        while !self.is_stopped() {
            self.shard.wake_up.notified().await;
            tokio::task::yield_now().await;
            let worker = self.worker.lock().take();
            if let Some(mut worker) = worker {
                let is_done = self.shard.thread.lock().is_some() && !self.is_stopped();
                let is_done = is_done && worker.pass_briefly();
                if let Place::Aside(match_id) = worker.place {
                    return worker.end_aside(match_id);
                }
                self.put(worker);
                if is_done {
                    continue;
                }
            }
            while let Err(error) = self.start_thread(self.is_low) {
                tracing::error!(
                    error = &error as &dyn std::error::Error,
                    "a thread for matches cannot be started"
                );
                tokio::time::sleep(START_AGAIN).await;
            }
            self.shard.unpark();
        }
    }

    /// Starts the worker's thread, unless it runs or the executor stopped. It inherits the caller's priority, and lowers it if `lowers`.
    fn start_thread(self: &Arc<Self>, lowers: bool) -> std::io::Result<()> {
        let mut current = self.shard.thread.lock();
        if current.is_some() || self.is_stopped() {
            return Ok(());
        }
        let name = match self.place {
            Place::Home(_) if self.is_low => "matches-mods".to_owned(),
            Place::Home(number) => format!("matches-{number}"),
            Place::Slow(_) | Place::Aside(_) => "matches-slow".to_owned(),
        };
        let worker_cell = Arc::clone(self);
        let thread = std::thread::Builder::new()
            .name(name)
            .spawn(move || worker_cell.run(lowers))?;
        *current = Some(thread.thread().clone());
        let mut running = self.running.lock();
        running.retain(|thread| !thread.is_finished());
        running.push(thread);
        Ok(())
    }

    /// The loop of the thread. It drops the worker when the executor stops.
    fn run(&self, lowers: bool) {
        if lowers {
            lower_priority();
        }
        while let Some(mut worker) = self.take() {
            loop {
                let did = worker.pass();
                if let Place::Aside(match_id) = worker.place {
                    return worker.end_aside(match_id);
                }
                if self.is_stopped() {
                    return;
                }
                if did == Did::Nothing && worker.may_sleep() {
                    break;
                }
            }
            let (is_empty, until_us) = (worker.by_id.is_empty(), worker.next_wake_us());
            let sleep = (until_us < u64::MAX).then(|| Duration::from_micros(until_us).saturating_sub(worker.clock));
            self.shard.sleeps_until_us.store(until_us, Ordering::Release);
            self.put(worker);
            if self.is_low && is_empty {
                // A command that comes from now on finds no thread, and has one started.
                let mut thread = self.shard.thread.lock();
                if self.shard.asleep.load(Ordering::Acquire) {
                    *thread = None;
                    return;
                }
                continue;
            }
            match sleep {
                Some(Duration::ZERO) => {}
                Some(sleep) => std::thread::park_timeout(sleep),
                None => std::thread::park(),
            }
            self.shard.asleep.store(false, Ordering::Release);
        }
    }
}

/// Gives the calling thread a priority below that of the ordinary threads of this process, for good.
fn lower_priority() {
    if let Err(error) = rookery_platform::process::lower_thread_priority(SLOW_NICE) {
        let error = &error as &dyn std::error::Error;
        tracing::warn!(
            error,
            "a thread for matches that take long runs at the priority of the others"
        );
    }
}
