//! Polls clients' sockets, and reads them directly or wakes their tasks. The sockets are registered in separate poll sets instead of with
//! the tokio runtime. So under load they can be polled at intervals (`gather`), while traffic between nodes is still handled at once. This
//! is one of the Linux fast paths. Without those there are no pollers, and the runtime watches each socket (`stream`).

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use mio::{Events, Interest, Registry, Token};
use parking_lot::Mutex;
use rookery_platform::net::SetAlarm;
use rookery_runtime::prefetch::Region;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::counters::Counters;
use super::gather::{Gather, LastSeen};
use super::load_meter::load_meter;

/// How many sockets a poller serves before it yields to other tasks. The tasks that it wakes then fit into a tokio thread's local queue
/// (256), whose overflow would wait behind newer tasks.
const EVENTS_PER_TURN: usize = 192;

/// The retry delay after polling has failed with an OS error.
const RETRY_AFTER: Duration = Duration::from_millis(1);

/// How many bytes a [`DirectReader`] reads at once: enough for dozens of inputs.
const READ_BYTES: usize = 4 << 10;

/// The kind of messages that a [`DirectReader`] found in one read of a socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Found {
    /// Only frames for matches with paced inputs.
    Steps,
    Other,
}

/// Reads a socket in the poller's task.
pub(super) trait DirectReader: Send + Sync {
    /// Reads the socket on a readable event. Anything left unread is passed to the socket's task with [`Registration::wake_reader`].
    fn read(&self, now: Instant, buffer: &mut [u8]) -> Found;

    /// Prefetches the memory that the next read needs into the CPU cache.
    fn prefetch(&self);
}

/// One poller for each thread of the runtime. They end when this is dropped.
pub(super) struct Pollers {
    sets: Vec<Arc<SocketSet>>,
    next: AtomicUsize,
    _tasks: JoinSet<()>,
}

#[derive(Debug)]
struct SocketSet {
    registry: Arc<Registry>,
    slots: Mutex<Slots>,
}

/// The readiness state of a poller's sockets, indexed by token. A late event for a reused slot only causes a spurious wake-up.
#[derive(Debug, Default)]
struct Slots {
    sockets: Vec<Option<Arc<Mutex<Readiness>>>>,
    free: Vec<usize>,
}

/// One socket's pending readiness events and wakers. Events are edge-triggered, so each is kept until a task takes it.
#[derive(Debug, Default)]
struct Readiness {
    is_readable: bool,
    is_writable: bool,
    /// Whether the peer has closed its side, or the socket has failed. This is remembered because the end of the stream may follow the
    /// bytes of a read, and no further event would report it.
    has_ended: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
    direct: Option<Weak<dyn DirectReader>>,
    last_seen: LastSeen,
}

/// The tasks to wake and the direct readers to call after a poll. This is done when no lock is held.
#[derive(Default)]
struct Due {
    tasks: Vec<Waker>,
    readers: Vec<Arc<dyn DirectReader>>,
}

/// A socket's registration with a poller. Dropping it frees the slot.
#[derive(Debug)]
pub(super) struct Registration {
    set: Arc<SocketSet>,
    token: usize,
    readiness: Arc<Mutex<Readiness>>,
}

impl Pollers {
    /// Starts the pollers. With a `pause_max` of zero, every event is handled at once, whatever the load.
    pub(super) fn start(pause_max: Duration, counters: &Counters) -> io::Result<Self> {
        Self::with_load(pause_max, counters, load_meter())
    }

    /// Starts the pollers, each of which gets the CPU load from its own clone of `load`.
    pub(super) fn with_load(
        pause_max: Duration,
        counters: &Counters,
        load: impl FnMut() -> u32 + Clone + Send + 'static,
    ) -> io::Result<Self> {
        let (mut sets, mut tasks) = (Vec::new(), JoinSet::new());
        let threads = tokio::runtime::Handle::current().metrics().num_workers();
        for _ in 0..if rookery_platform::has_fast_paths() { threads } else { 0 } {
            let poll = mio::Poll::new()?;
            let (registry, slots) = (Arc::new(poll.registry().try_clone()?), Mutex::default());
            let set = Arc::new(SocketSet { registry, slots });
            tasks.spawn(Arc::clone(&set).run(poll, Gather::new(pause_max), load.clone(), counters.clone()));
            sets.push(set);
        }
        Ok(Self {
            sets,
            next: AtomicUsize::new(0),
            _tasks: tasks,
        })
    }

    /// An empty set of pollers, as on a platform without the Linux fast paths.
    #[cfg(test)]
    pub(super) fn none() -> Self {
        Self {
            sets: Vec::new(),
            next: AtomicUsize::new(0),
            _tasks: JoinSet::new(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sets.is_empty()
    }

    /// Registers a socket with a poller. It needs no deregistration, since the OS removes a closed socket from the poll set.
    pub(super) fn register(&self, socket: &mut mio::net::TcpStream) -> io::Result<Registration> {
        let set = Arc::clone(&self.sets[self.next.fetch_add(1, Ordering::Relaxed) % self.sets.len()]);
        let readiness = Arc::default();
        let mut slots = set.slots.lock();
        let token = slots.free.pop().unwrap_or_else(|| {
            slots.sockets.push(None);
            slots.sockets.len() - 1
        });
        slots.sockets[token] = Some(Arc::clone(&readiness));
        drop(slots);
        let registration = Registration { set, token, readiness };
        registration
            .set
            .registry
            .register(socket, Token(token), Interest::READABLE | Interest::WRITABLE)?;
        Ok(registration)
    }
}

impl SocketSet {
    async fn run(
        self: Arc<Self>,
        mut poll: mio::Poll,
        mut gather: Gather,
        mut load: impl FnMut() -> u32,
        counters: Counters,
    ) {
        let (mut events, mut due) = (Events::with_capacity(EVENTS_PER_TURN), Due::default());
        let (began, mut alarm, mut buffer) = (Instant::now(), None, vec![0; READ_BYTES]);
        loop {
            let polled = Instant::now();
            let pause = gather.pause(polled - began, &mut load);
            if poll.poll(&mut events, Some(Duration::ZERO)).is_err() {
                tokio::time::sleep(RETRY_AFTER).await;
                continue;
            }
            self.note(&events, &mut gather, &mut due);
            due.tasks.drain(..).for_each(Waker::wake);
            let (count, steps) = (events.iter().count(), due.read(polled, &mut buffer));
            let is_stream = gather.note_steps(polled - began, count, steps);
            if count == EVENTS_PER_TURN {
                tokio::task::yield_now().await;
            } else if !pause.is_zero() {
                // While the runtime watches the set, each event wakes a thread.
                alarm.iter_mut().for_each(SetAlarm::mute);
                counters.gathered.inc();
                counters.gather_pauses.observe(pause.as_secs_f64());
                // Timers round up to a whole millisecond.
                tokio::time::sleep_until(polled + pause).await;
            } else if is_stream {
                alarm.iter_mut().for_each(SetAlarm::mute);
                // This is the shortest sleep: until the next whole millisecond of the runtime's clock.
                tokio::time::sleep(Duration::from_micros(1)).await;
            } else if next_event(&mut alarm, &self.registry).await.is_err() {
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
    }

    fn note(&self, events: &Events, gather: &mut Gather, due: &mut Due) {
        let slots = self.slots.lock();
        for event in events {
            let Some(Some(readiness)) = slots.sockets.get(event.token().0) else {
                continue;
            };
            let mut readiness = readiness.lock();
            gather.note_event(&mut readiness.last_seen);
            readiness.has_ended |= event.is_read_closed() || event.is_error();
            if event.is_readable() || readiness.has_ended {
                let direct = readiness.direct.as_ref().filter(|_| !readiness.has_ended);
                if let Some(reader) = direct.and_then(Weak::upgrade) {
                    due.readers.push(reader);
                } else {
                    readiness.is_readable = true;
                    due.tasks.extend(readiness.reader.take());
                }
            }
            if event.is_writable() || event.is_write_closed() || event.is_error() {
                readiness.is_writable = true;
                due.tasks.extend(readiness.writer.take());
            }
        }
    }
}

impl Due {
    /// Calls the direct reader of each readable socket, and returns how many found only paced inputs. With thousands of sockets their state
    /// is not in the CPU cache, so that of the next ones is prefetched during each system call.
    fn read(&mut self, now: Instant, buffer: &mut [u8]) -> usize {
        let (mut readers, mut steps) = (self.readers.drain(..), 0);
        while let Some(reader) = readers.next() {
            if let [next, later @ ..] = readers.as_slice() {
                later.first().inspect(|later| Region::of(&***later).prefetch());
                next.prefetch();
            }
            steps += usize::from(reader.read(now, buffer) == Found::Steps);
        }
        steps
    }
}

/// Waits until a set may have events.
async fn next_event(alarm: &mut Option<SetAlarm>, set: &Arc<Registry>) -> io::Result<()> {
    match alarm {
        Some(alarm) => alarm,
        None => alarm.insert(SetAlarm::new(set)?),
    }
    .wait()
    .await
}

impl Registration {
    /// Sends the socket's readable events to `reader` from now on, instead of to its task.
    pub(super) fn read_directly(&self, reader: Weak<dyn DirectReader>) {
        self.readiness.lock().direct = Some(reader);
    }

    /// Passes a readable event on to the socket's task.
    pub(super) fn wake_reader(&self) {
        let mut readiness = self.readiness.lock();
        readiness.is_readable = true;
        let reader = readiness.reader.take();
        drop(readiness);
        reader.into_iter().for_each(Waker::wake);
    }

    /// Consumes the socket's readable event, or registers the waker. Call it before reading.
    pub(super) fn poll_readable(&self, cx: &Context<'_>) -> Poll<()> {
        let readiness = &mut *self.readiness.lock();
        take(&mut readiness.is_readable, &mut readiness.reader, cx)
    }

    /// Records, after a read that did not block, whether the next read may find data without a new event.
    pub(super) fn note_read(&self, may_have_more: bool) {
        let mut readiness = self.readiness.lock();
        readiness.is_readable |= may_have_more || readiness.has_ended;
    }

    /// Consumes the socket's writable event, or registers the waker. Call it before writing.
    pub(super) fn poll_writable(&self, cx: &Context<'_>) -> Poll<()> {
        let readiness = &mut *self.readiness.lock();
        take(&mut readiness.is_writable, &mut readiness.writer, cx)
    }
}

fn take(event: &mut bool, waker: &mut Option<Waker>, cx: &Context<'_>) -> Poll<()> {
    if std::mem::take(event) {
        return Poll::Ready(());
    }
    *waker = Some(cx.waker().clone());
    Poll::Pending
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut slots = self.set.slots.lock();
        slots.sockets[self.token] = None;
        slots.free.push(self.token);
    }
}
