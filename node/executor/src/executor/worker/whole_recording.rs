//! The worker's side of recording whole matches. It passes on pieces of their recording buffers to be stored, without waiting.

use super::Worker;
use super::owned::Owned;
use crate::executor::callbacks::{Callbacks, RecordedPiece};
use crate::executor::command::RecordingOrder;

impl Owned {
    pub(super) fn hand_out_piece(&mut self, callbacks: &dyn Callbacks) {
        if let Some(pieces) = self.room.cut_piece() {
            callbacks.recorded_piece(RecordedPiece {
                match_id: self.room.id(),
                epoch: self.first_epoch,
                pieces,
            });
        }
    }
}

impl Worker {
    pub(super) fn order_recording(&mut self, slot: usize, order: RecordingOrder) {
        let Some(owned) = &mut self.rooms[slot] else { return };
        match order {
            RecordingOrder::Cut => {}
            RecordingOrder::Drop => owned.room.drop_recording(),
            RecordingOrder::Restart => {
                owned.room.drop_recording();
                owned.room.begin_recording();
            }
        }
        owned.hand_out_piece(&*self.callbacks);
    }
}
