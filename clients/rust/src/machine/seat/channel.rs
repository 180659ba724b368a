//! The channel on which one seat's frames of synced state arrive, on one connection. It counts and confirms them, and writes compact inputs.
//! It reads no rows.

#![deny(clippy::disallowed_methods)]

use rookery_state::Damaged;
use rookery_state::inputs::Packer;
use rookery_state::wire::{CONFIRM_BYTES, CONFIRM_FRAMES, ClientFrame, Frame, Input, Kind};

use super::super::Message;
use super::super::wire::Wire;

#[derive(Debug, Default)]
pub(in crate::machine) struct Channel {
    pub(in crate::machine) number: u64,
    /// The encoder of bit-packed inputs; `None` until the node offers an input schema.
    pub(in crate::machine) packer: Option<Packer>,
    /// How many frames have been received since the schema.
    received: u64,
    unconfirmed_frames: usize,
    unconfirmed_bytes: usize,
    /// The number of the last input whose effect a frame has included.
    n: u64,
}

impl Channel {
    pub(in crate::machine) fn new(number: u64) -> Self {
        Self {
            number,
            ..Self::default()
        }
    }

    /// Counts a received frame of rows that is `len` bytes long. Returns the number of the last input whose effect it includes.
    pub(in crate::machine) fn hear(&mut self, frame: &Frame<'_>, len: usize, wire: &mut Wire) -> Result<u64, Damaged> {
        let inputs = frame.inputs()?;
        self.n = match frame.kind {
            Some(Kind::View) => inputs,
            _ => self.n.saturating_add(inputs),
        };
        self.received += 1;
        self.unconfirmed_frames += 1;
        self.unconfirmed_bytes += len;
        // The first confirmation tells the node that this client confirms.
        if self.received == 1 || self.unconfirmed_frames >= CONFIRM_FRAMES || self.unconfirmed_bytes >= CONFIRM_BYTES {
            self.confirm(None, wire);
        }
        Ok(self.n)
    }

    pub(super) fn send_input(&mut self, n: u64, seen_ms: Option<u64>, payload: &[u8], wire: &mut Wire) {
        wire.link.asked(wire.now);
        self.confirm(Some(Input { n, seen_ms, payload }), wire);
    }

    fn confirm(&mut self, input: Option<Input<'_>>, wire: &mut Wire) {
        (self.unconfirmed_frames, self.unconfirmed_bytes) = (0, 0);
        let frame = ClientFrame {
            channel: self.number,
            received: self.received,
            input,
        };
        let packed = input.and_then(|input| self.packer.as_mut()?.pack(self.received, input));
        wire.tell_server(Message::of_state_frame(packed.unwrap_or_else(|| frame.encode()).into()));
    }
}
