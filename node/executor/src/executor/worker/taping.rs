//! The thread's part in recording matches whole: it hands out the pieces of their tapes, and never waits for them to be written.

use super::Worker;
use super::owned::Owned;
use crate::executor::callbacks::{Callbacks, Taped};
use crate::executor::command::TapeOrder;

impl Owned {
    pub(super) fn hand_out_tape(&mut self, callbacks: &dyn Callbacks) {
        if let Some(pieces) = self.room.cut_tape() {
            callbacks.taped(Taped {
                match_id: self.room.id(),
                epoch: self.first_epoch,
                pieces,
            });
        }
    }
}

impl Worker {
    pub(super) fn order_tape(&mut self, slot: usize, order: TapeOrder) {
        let Some(owned) = &mut self.rooms[slot] else { return };
        match order {
            TapeOrder::Cut => {}
            TapeOrder::Drop => owned.room.drop_tape(),
            TapeOrder::Restart => {
                owned.room.drop_tape();
                owned.room.begin_tape();
            }
        }
        owned.hand_out_tape(&*self.callbacks);
    }
}
