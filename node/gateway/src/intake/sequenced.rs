//! Receives the frames of a client that uses datagrams in addition to its WebSocket. The link's sequencer drops duplicates, so the rate
//! limits count each frame once, whichever way it came.

use std::sync::Arc;

use bytes::Bytes;
use rookery_datagrams::Damaged;
use tokio::time::Instant;
use tokio_tungstenite::tungstenite::protocol::Message;
use tokio_tungstenite::tungstenite::protocol::frame::coding::Data;

use super::{Ending, Intake, Turn};
use crate::datagrams::link::Link;
use crate::datagrams::link::task::Attached;
use crate::framing::kind_of;
use crate::host::SessionHost;
use crate::outbox::Close;

impl<H: SessionHost> Intake<H> {
    pub(crate) fn attach(&mut self, link: &Arc<Link>) -> Option<Attached> {
        let outbox = Arc::clone(&self.info.outbox);
        outbox.attach(link).then(|| {
            (self.link, self.is_read_directly) = (Some(Arc::clone(link)), false);
            let rates = [self.settings.inputs, self.settings.control, self.settings.chat];
            let rates = rates.map(|rate| u64::from(rate.per_second) + u64::from(rate.burst));
            let frames_per_s = rates.iter().sum();
            Attached { outbox, frames_per_s }
        })
    }

    /// Handles a datagram from the client. It is dropped while reading from the WebSocket is paused. The client then falls back to the
    /// WebSocket, where it has to wait.
    pub(crate) fn datagram(&mut self, now: Instant, datagram: &Bytes) -> Result<(), Damaged> {
        let is_read = self.session.is_some()
            && self.paused_until.is_none_or(|until| until <= now)
            && !self.info.outbox.is_congested();
        let Some(link) = self.link.clone().filter(|_| is_read) else {
            return Ok(());
        };
        link.take_datagram(now, datagram)?;
        self.received_at = self.received_at.max(now);
        if let Turn::End(Ending::Close(close)) = self.take_held(&link) {
            self.info.outbox.close(close);
            link.close();
        }
        Ok(())
    }

    pub(super) fn sequenced_message(&mut self, link: &Link, message: Message) -> Turn {
        let is_next = match &message {
            Message::Text(text) => link.take_from_socket(text.as_bytes()),
            Message::Binary(bytes) => link.take_from_socket(bytes),
            Message::Ping(_) | Message::Pong(_) | Message::Close(_) | Message::Frame(_) => Ok(true),
        };
        match is_next.map(|is_next| is_next.then(|| self.next_message(message))) {
            Ok(None | Some(Turn::Idle)) => self.take_held(link),
            Ok(Some(turn)) => turn,
            Err(_) => Turn::End(Ending::Close(Close::PROTOCOL)),
        }
    }

    /// Handles the frames of datagrams that are next in order.
    fn take_held(&mut self, link: &Link) -> Turn {
        while let Some(frame) = link.next_frame() {
            self.settings.counters.messages_in.inc();
            let message = match kind_of(self.info.encoding, &frame) {
                Data::Text => frame.try_into().map(Message::Text),
                _ => Ok(Message::Binary(frame)),
            };
            // With an open session a message either ends the connection or leaves nothing to do.
            match message.map(|message| self.next_message(message)) {
                Ok(turn @ Turn::End(_)) => return turn,
                Ok(Turn::Idle | Turn::Yield | Turn::Open(..)) => {}
                Err(_) => return Turn::End(Ending::Close(Close::NOT_UTF8)),
            }
        }
        Turn::Idle
    }
}
