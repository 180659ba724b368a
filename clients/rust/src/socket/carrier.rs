//! Carries frames between the client and the node over the socket, and also over datagrams once the node's offer is accepted. Until then
//! frames pass through untouched, so blocked UDP costs nothing. The socket's reading and writing halves share the carrier, within one task.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use rookery_datagrams::webtransport::{self, Datagrams, Session};
use rookery_datagrams::{Damaged, Sequencer, Transport, Wires};
use rookery_protocol::client::DatagramOffer;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout};
use url::Url;

use super::ROOTS;

/// The timeout for opening the datagram connection. The offer's ticket is not valid for longer.
const OPEN_WITHIN: Duration = Duration::from_secs(10);

pub(super) struct Carrier {
    began: Instant,
    sequencer: Mutex<Sequencer>,
    datagrams: OnceLock<Datagrams>,
    /// Wakes the reading half when the datagram connection has opened, so that it also waits for datagrams.
    opened: Notify,
    /// Wakes the writing half when it may have something to send.
    heard: Notify,
}

struct Both<'a> {
    for_socket: &'a mut Vec<Bytes>,
    datagrams: &'a Datagrams,
}

impl Wires for Both<'_> {
    fn socket(&mut self, frame: &[u8]) {
        self.for_socket.push(Bytes::copy_from_slice(frame));
    }

    fn datagram(&mut self, datagram: &[u8]) {
        self.datagrams.send(datagram);
    }
}

impl Carrier {
    pub(super) fn new() -> Self {
        Self {
            began: Instant::now(),
            sequencer: Mutex::default(),
            datagrams: OnceLock::new(),
            opened: Notify::new(),
            heard: Notify::new(),
        }
    }

    /// Opens the offered datagram connection, and returns when it has failed or ended. From then on the socket carries all frames.
    pub(super) async fn take(&self, offer: DatagramOffer) {
        let opening = async {
            let url = Url::parse(&offer.url).ok()?;
            let connection = webtransport::dial(&url, &offer.hashes, || Arc::clone(&ROOTS)).await;
            Session::open(connection.ok()?, url, &offer.ticket).await.ok()
        };
        if let Ok(Some(mut session)) = timeout(OPEN_WITHIN, Box::pin(opening)).await {
            let _ = self.datagrams.set(session.datagrams());
            self.opened.notify_one();
            self.heard.notify_one();
            session.ended().await;
            self.leave_to_socket();
        }
    }

    /// Stops using datagrams. From the next flush on, all frames go over the socket, including the unacknowledged ones.
    pub(super) fn leave_to_socket(&self) {
        self.sequencer().close();
        self.heard.notify_one();
    }

    pub(super) fn transport(&self) -> Transport {
        self.sequencer().transport()
    }

    /// Waits until a datagram has been received and processed. Cancel-safe.
    pub(super) async fn receive(&self) {
        if self.datagrams.get().is_none() {
            self.opened.notified().await;
        }
        if let Some(datagrams) = self.datagrams.get()
            && let Some(datagram) = datagrams.receive().await
        {
            if self.sequencer().take_datagram(self.now_ms(), &datagram).is_err() {
                datagrams.close();
            }
            return self.heard.notify_one();
        }
        std::future::pending().await
    }

    /// Processes a message received on the socket. Returns whether it is the next frame in order, and so should be delivered.
    pub(super) fn take_from_socket(&self, frame: &[u8]) -> Result<bool, Damaged> {
        (self.datagrams.get()).map_or(Ok(true), |_| self.sequencer().take_from_socket(frame))
    }

    /// Returns the next frame in order, if it has arrived in a datagram.
    pub(super) fn next_frame(&self) -> Option<Bytes> {
        self.sequencer().next_frame()
    }

    /// Waits until `flush` may have work to do even though no new frame was queued. Cancel-safe.
    pub(super) async fn due(&self) {
        let wake_ms = self.datagrams.get().and_then(|_| self.sequencer().next_wake());
        tokio::select! {
            () = self.heard.notified() => {}
            () = sleep_until(self.began + Duration::from_millis(wake_ms.unwrap_or(0))), if wake_ms.is_some() => {}
        }
    }

    /// Sends `frames` and whatever else is due as datagrams. Leaves in `frames` what the caller must send over the socket.
    pub(super) fn flush(&self, frames: &mut Vec<Bytes>) {
        if let Some(datagrams) = self.datagrams.get() {
            let mut sequencer = self.sequencer();
            frames.drain(..).for_each(|frame| sequencer.push(frame));
            let for_socket = frames;
            sequencer.flush(self.now_ms(), &mut Both { for_socket, datagrams });
        }
    }

    fn now_ms(&self) -> u64 {
        self.began.elapsed().as_millis() as u64
    }

    fn sequencer(&self) -> MutexGuard<'_, Sequencer> {
        self.sequencer.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
