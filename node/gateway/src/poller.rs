//! Has clients' sockets read, or wakes their tasks. The sockets are not registered with the runtime, but in sets of their own, so that under
//! load they can be polled at intervals (`gather`) while traffic between nodes is still handled at once. That is one of Linux's fast paths:
//! without them there are no pollers, and each socket is the runtime's (`stream`).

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

/// Sockets that are served before other tasks run. Their tasks fit into the queue of a thread (256), whose overflow waits behind newer ones.
const EVENTS_PER_TURN: usize = 192;

/// The pause after an error of the system, which is then asked again.
const RETRY_AFTER: Duration = Duration::from_millis(1);

/// What a [`DirectReader`] reads at once: dozens of inputs.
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
    /// Takes the event that there is something to read. What it does not read it leaves to [`Registration::wake_reader`].
    fn read(&self, now: Instant, buffer: &mut [u8]) -> Found;

    /// Asks for the memory that the next read needs.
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

/// By token. A late event for a slot that is used again makes a task look in vain, and no more.
#[derive(Debug, Default)]
struct Slots {
    sockets: Vec<Option<Arc<Mutex<Readiness>>>>,
    free: Vec<usize>,
}

/// Events come once for each change, so each is kept until a task takes it.
#[derive(Debug, Default)]
struct Readiness {
    is_readable: bool,
    is_writable: bool,
    /// The end may lie behind the bytes of a read, and no further event would tell.
    has_ended: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
    direct: Option<Weak<dyn DirectReader>>,
    last_seen: LastSeen,
}

/// Who has something to do after a poll. They are called when no lock is held.
#[derive(Default)]
struct Due {
    tasks: Vec<Waker>,
    readers: Vec<Arc<dyn DirectReader>>,
}

/// A socket's place in a set.
#[derive(Debug)]
pub(super) struct Registration {
    set: Arc<SocketSet>,
    token: usize,
    readiness: Arc<Mutex<Readiness>>,
}

impl Pollers {
    /// With a `pause_max` of zero every event is handled at once, whatever the load.
    pub(super) fn start(pause_max: Duration, counters: &Counters) -> io::Result<Self> {
        Self::with_load(pause_max, counters, load_meter())
    }

    /// Starts pollers that each ask a clone of `load` how full the processors are.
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

    /// No pollers, as without the fast paths.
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

    /// The system forgets a socket when it is closed.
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
    /// With thousands of sockets the state of each has left the caches. That of the next ones arrives during a system call. Returns
    /// how many had only steps.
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
    /// From now on this reader gets the events that there is something to read.
    pub(super) fn read_directly(&self, reader: Weak<dyn DirectReader>) {
        self.readiness.lock().direct = Some(reader);
    }

    /// Gives such an event to the socket's task.
    pub(super) fn wake_reader(&self) {
        let mut readiness = self.readiness.lock();
        readiness.is_readable = true;
        let reader = readiness.reader.take();
        drop(readiness);
        reader.into_iter().for_each(Waker::wake);
    }

    /// Takes the event that there is something to read, before the read.
    pub(super) fn poll_readable(&self, cx: &Context<'_>) -> Poll<()> {
        let readiness = &mut *self.readiness.lock();
        take(&mut readiness.is_readable, &mut readiness.reader, cx)
    }

    /// After a read that did not block: whether the next one may find something without a new event.
    pub(super) fn note_read(&self, may_have_more: bool) {
        let mut readiness = self.readiness.lock();
        readiness.is_readable |= may_have_more || readiness.has_ended;
    }

    /// Takes the event that there is room, before the write.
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
