//! Wakes the tasks of clients' sockets. These are not registered with the runtime, but in sets of their own, so that under load they can be
//! polled at intervals (`gather`) while traffic between nodes is still handled at once.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use mio::{Events, Interest, Registry, Token};
use parking_lot::Mutex;
use prometheus::IntCounter;
use tokio::io::unix::AsyncFd;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::gather::{Gather, LastSeen};

/// Tasks that are woken before they and all others run. They fit into the queue of a thread (256), whose overflow waits behind newer ones.
const EVENTS_PER_TURN: usize = 192;

/// The pause after an error of the system, which is then asked again.
const RETRY_AFTER: Duration = Duration::from_millis(1);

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
    last_seen: LastSeen,
}

/// A socket's place in a set.
#[derive(Debug)]
pub(super) struct Registration {
    set: Arc<SocketSet>,
    token: usize,
    readiness: Arc<Mutex<Readiness>>,
}

impl Pollers {
    /// With an `interval` of zero every event is handled at once. `gathered` counts the intervals.
    pub(super) fn start(interval: Duration, gathered: &IntCounter) -> io::Result<Self> {
        let (mut sets, mut tasks) = (Vec::new(), JoinSet::new());
        for _ in 0..tokio::runtime::Handle::current().metrics().num_workers() {
            let poll = mio::Poll::new()?;
            let (registry, slots) = (Arc::new(poll.registry().try_clone()?), Mutex::default());
            let set = Arc::new(SocketSet { registry, slots });
            tasks.spawn(Arc::clone(&set).run(poll, interval, gathered.clone()));
            sets.push(set);
        }
        Ok(Self {
            sets,
            next: AtomicUsize::new(0),
            _tasks: tasks,
        })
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
    async fn run(self: Arc<Self>, mut poll: mio::Poll, interval: Duration, gathered: IntCounter) {
        let (mut events, mut wakers, mut gather) =
            (Events::with_capacity(EVENTS_PER_TURN), Vec::new(), Gather::default());
        let (began, mut alarm) = (Instant::now(), None);
        loop {
            let polled = Instant::now();
            let is_gathering = gather.is_on(polled - began) && !interval.is_zero();
            if poll.poll(&mut events, Some(Duration::ZERO)).is_err() {
                tokio::time::sleep(RETRY_AFTER).await;
                continue;
            }
            self.note(&events, &mut gather, &mut wakers);
            wakers.drain(..).for_each(Waker::wake);
            if events.iter().count() == EVENTS_PER_TURN {
                tokio::task::yield_now().await;
            } else if is_gathering {
                // While the runtime watches the set, each event wakes a thread.
                alarm = None;
                gathered.inc();
                // Timers round up to a whole millisecond.
                tokio::time::sleep_until(polled + interval).await;
            } else if next_event(&mut alarm, &self.registry).await.is_err() {
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
    }

    fn note(&self, events: &Events, gather: &mut Gather, wakers: &mut Vec<Waker>) {
        let slots = self.slots.lock();
        for event in events {
            let Some(Some(readiness)) = slots.sockets.get(event.token().0) else {
                continue;
            };
            let mut readiness = readiness.lock();
            gather.note_event(&mut readiness.last_seen);
            readiness.has_ended |= event.is_read_closed() || event.is_error();
            if event.is_readable() || readiness.has_ended {
                readiness.is_readable = true;
                wakers.extend(readiness.reader.take());
            }
            if event.is_writable() || event.is_write_closed() || event.is_error() {
                readiness.is_writable = true;
                wakers.extend(readiness.writer.take());
            }
        }
    }
}

/// Waits until a set may have events.
#[allow(unsafe_code)]
async fn next_event(alarm: &mut Option<AsyncFd<Arc<Registry>>>, set: &Arc<Registry>) -> io::Result<()> {
    let alarm = match alarm {
        Some(alarm) => alarm,
        // SAFETY: a registry owns its descriptor, which stays the same and open while this clone lives.
        None => {
            alarm.insert(unsafe { AsyncFd::register_with_interest(Arc::clone(set), tokio::io::Interest::READABLE) }?)
        }
    };
    alarm.readable().await?.clear_ready();
    Ok(())
}

impl Registration {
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
