//! A fast path that reads requests in the poller's task while the socket's own task sleeps. Waking that task, and passing through the
//! WebSocket library and its buffer, costs more than everything that a session does with an input.
//!
//! Only the common case is handled here: whole, well-formed requests of an open session. From the first byte that is anything else, reading
//! passes to the socket's task, which hands it back between two messages. So all client errors are handled there.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use rookery_datagrams::Damaged;
use rookery_protocol::client::{self, Envelope};
use rookery_runtime::prefetch::Region;
use tokio::time::Instant;

use super::datagrams::link::Link;
use super::datagrams::link::task::{self, Attached};
use super::framing::{kind_of, whole_message};
use super::host::{SessionHandle, SessionHost};
use super::intake::{FRAMES_PER_TURN, Intake};
use super::outbox::Close;
use super::poller::{DirectReader, Found};
use super::shared_socket::SharedSocket;
use super::stream::Received;

/// A connection's receiving side (`Intake`), shared by the tasks that read for it. Whoever reads its socket or its datagrams holds the lock
/// meanwhile, so requests keep their order.
pub(super) struct SharedIntake<H: SessionHost> {
    intake: Mutex<Intake<H>>,
    socket: Arc<SharedSocket>,
}

impl<H: SessionHost> SharedIntake<H> {
    pub(super) fn new(intake: Intake<H>, socket: Arc<SharedSocket>) -> Arc<Self> {
        let intake = Mutex::new(intake);
        let shared = Arc::new(Self { intake, socket });
        let reader: Weak<Self> = Arc::downgrade(&shared);
        if let Some(registration) = shared.socket.stream.registration() {
            registration.read_directly(reader);
        }
        shared
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Intake<H>> {
        self.intake.lock()
    }

    /// Reads and handles the requests that have arrived on the socket. Returns `None` if anything is left for the socket's own task.
    fn read_all(&self, now: Instant, buffer: &mut [u8]) -> Option<Found> {
        let mut intake = self.intake.try_lock().filter(|intake| intake.is_read_directly)?;
        let mut found = Found::Other;
        intake.is_read_directly = !intake.info.outbox.is_congested()
            && match self.socket.try_read(buffer) {
                Ok(Received { len, has_all }) => {
                    let rest;
                    (rest, found) = take_requests(&mut intake, now, &buffer[..len]);
                    if !rest.is_empty() {
                        self.socket.put_back(rest);
                    }
                    rest.is_empty() && has_all
                }
                // After any other error the task reads the end.
                Err(error) => error.kind() == io::ErrorKind::WouldBlock,
            };
        intake.is_read_directly.then_some(found)
    }
}

impl<H: SessionHost> DirectReader for SharedIntake<H> {
    fn read(&self, now: Instant, buffer: &mut [u8]) -> Found {
        // A panic ends this connection, as it would in its own task. The poller has thousands of others.
        let found = catch_unwind(AssertUnwindSafe(|| self.read_all(now, buffer))).unwrap_or_else(|_| {
            let mut intake = self.lock();
            intake.is_read_directly = false;
            intake.info.outbox.close(Close::INTERNAL);
            None
        });
        if found.is_none()
            && let Some(registration) = self.socket.stream.registration()
        {
            registration.wake_reader();
        }
        found.unwrap_or(Found::Other)
    }

    fn prefetch(&self) {
        if let Some(intake) = self.intake.try_lock() {
            Region::of(&*self.socket).prefetch();
            Region::of(&*intake.info.outbox).prefetch();
            intake
                .session
                .iter()
                .for_each(|session| Region::of(&**session).prefetch());
        }
    }
}

impl<H: SessionHost> task::Socket for SharedIntake<H> {
    fn attach(&self, link: &Arc<Link>) -> Option<Attached> {
        self.lock().attach(link)
    }

    fn take_datagram(&self, now: Instant, datagram: &Bytes) -> Result<(), Damaged> {
        self.lock().datagram(now, datagram)
    }
}

/// Handles the requests at the beginning of these bytes, and returns the rest.
fn take_requests<'a, H: SessionHost>(intake: &mut Intake<H>, now: Instant, mut bytes: &'a [u8]) -> (&'a [u8], Found) {
    let (encoding, mut taken, mut found) = (intake.info.encoding, 0, Found::Steps);
    let kind = |message: &[u8]| kind_of(encoding, message);
    while taken < FRAMES_PER_TURN
        && intake.paused_until.is_none()
        && let Some((message, rest)) = whole_message(bytes, intake.settings.frame_bytes_max, kind)
    {
        intake.received_at = intake.received_at.max(now);
        let is_state = intake.is_state_frame(&message);
        let is_taken = match is_state {
            true => intake.state_frame(&message).is_ok(),
            // With an open session no request ends the turn.
            false => client::decode(encoding, &message)
                .map(|Envelope { id, request }| intake.request(id, request))
                .is_ok(),
        };
        if !is_taken {
            break;
        }
        if !(is_state && intake.session.as_ref().is_some_and(|session| session.is_paced())) {
            found = Found::Other;
        }
        intake.settings.counters.messages_in.inc();
        (bytes, taken) = (rest, taken + 1);
    }
    (bytes, found)
}
