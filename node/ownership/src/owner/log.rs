//! The batches of records that an owner still needs: those not yet cleared for sending, and those that a backup may ask for again.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;

use crate::message::Batch;

/// A queue of batches of event records. Every event number passed to its methods must lie on a boundary between two batches.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Log<R> {
    /// Each batch, with the cumulative size of all records up to its end.
    batches: VecDeque<(u64, Batch<R>)>,
    up_to: u64,
    bytes: u64,
    /// The cumulative size of the batches that have been dropped from the front.
    dropped_bytes: u64,
}

impl<R: Clone> Log<R> {
    pub(super) fn after(event: u64) -> Self {
        Self {
            batches: VecDeque::new(),
            up_to: event,
            bytes: 0,
            dropped_bytes: 0,
        }
    }

    /// The number of the last event.
    pub(super) fn up_to(&self) -> u64 {
        self.up_to
    }

    pub(super) fn push(&mut self, events: u32, bytes: usize, records: R) {
        let after = self.up_to;
        self.up_to += u64::from(events);
        self.bytes += bytes as u64;
        let batch = Batch {
            after,
            up_to: self.up_to,
            records,
        };
        self.batches.push_back((self.bytes, batch));
    }

    /// Drops batches up to this event.
    pub(super) fn trim(&mut self, event: u64) {
        while let Some((bytes, _)) = self.batches.pop_front_if(|(_, batch)| batch.up_to <= event) {
            self.dropped_bytes = bytes;
        }
    }

    /// The batches after this event.
    pub(super) fn since(&self, event: u64) -> impl Iterator<Item = &Batch<R>> {
        let start = self.batches.partition_point(|(_, batch)| batch.up_to <= event);
        self.batches.range(start..).map(|(_, batch)| batch)
    }

    /// The size of the batches after this event.
    pub(super) fn bytes_since(&self, event: u64) -> u64 {
        let start = self.batches.partition_point(|(_, batch)| batch.up_to <= event);
        let before = match start.checked_sub(1) {
            Some(last) => self.batches[last].0,
            None => self.dropped_bytes,
        };
        self.bytes - before
    }
}
