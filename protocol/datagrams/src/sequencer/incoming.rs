//! Puts the peer's frames in order.
//!
//! Invariant: frames on the WebSocket have no gaps. Each is either a duplicate or the next frame, so only frames from datagrams are ever
//! buffered.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;

use bytes::Bytes;

use crate::envelope::Damaged;

/// The reordering window: how many frames past the last delivered one can be buffered. Later ones are dropped, and the peer resends them.
pub(super) const WINDOW: usize = 128;

#[derive(Debug, Default)]
pub(super) struct Incoming {
    /// The frames up to this number are delivered.
    received: u64,
    /// The number of the next frame on the socket. None before the first mark: frames have no numbers then, and come before all that have.
    on_socket: Option<u64>,
    /// The reordering buffer: the frames from number `received + 1` on, with `None` for those that have not arrived.
    held: VecDeque<Option<Bytes>>,
}

impl Incoming {
    pub(super) fn received(&self) -> u64 {
        self.received
    }

    pub(super) fn hold(&mut self, number: u64, frame: impl FnOnce() -> Bytes) {
        let Some(place) = number.checked_sub(self.received + 1).filter(|at| *at < WINDOW as u64) else {
            return;
        };
        let place = place as usize;
        if self.held.len() <= place {
            self.held.resize(place + 1, None);
        }
        self.held[place].get_or_insert_with(frame);
    }

    pub(super) fn pop(&mut self) -> Option<Bytes> {
        self.on_socket?;
        let frame = self.held.pop_front_if(|frame| frame.is_some())?;
        self.received += 1;
        frame
    }

    pub(super) fn mark(&mut self, number: u64) -> Result<(), Damaged> {
        if number < self.on_socket.unwrap_or(1) || number > self.received + 1 {
            return Err(Damaged("its number goes back, or leaves a gap"));
        }
        self.on_socket = Some(number);
        Ok(())
    }

    /// Counts a frame on the socket, and returns whether it is new.
    pub(super) fn count_on_socket(&mut self) -> bool {
        let Some(next) = &mut self.on_socket else {
            return true;
        };
        let is_new = *next > self.received;
        *next += 1;
        if is_new {
            self.received += 1;
            self.held.pop_front();
        }
        is_new
    }
}
