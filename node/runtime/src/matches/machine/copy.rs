//! Supports copies of a match on other nodes and in the database. The original hands out the records of its events. A copy starts from the
//! base snapshot of the original's history, and replays these records.
//!
//! Invariant: a copy that has replayed all records has the state of the original, and a history of its own.

use bytes::Bytes;
use rookery_state::Replica;

use super::{Applied, Diverged, Divergence, Failure, Match};
use crate::matches::event::Event;
use crate::matches::history::History;
use crate::matches::journal::{Journal, Recorded};
use crate::matches::part::HostPart;
use crate::wasm::{Image, Module};

/// The capacity of the buffer that is kept between two batches of records. Most batches have a few small inputs.
const BUFFER_BYTES: usize = 1 << 10;

impl Match {
    /// Starts buffering the records of all events for a backup, until they are taken. Only a match with a history has records.
    pub fn begin_copying(&mut self) {
        let (event_no, now_ms) = (self.part().event_no(), self.part().now_ms());
        self.uncopied
            .get_or_insert_with(|| Box::new(Journal::after(event_no, now_ms)));
    }

    pub fn end_copying(&mut self) {
        self.uncopied = None;
    }

    /// The records that have not been taken for the backup yet.
    pub fn uncopied(&self) -> Option<&Journal> {
        self.uncopied.as_deref()
    }

    /// Takes the records that are buffered for the backup, as an encoded journal.
    pub fn take_uncopied(&mut self) -> Option<Bytes> {
        Some(take(self.uncopied.as_mut()?, &self.instance.state().part))
    }

    /// Starts buffering all event records for the database, discarding any buffered before. An upgrade ends the buffering.
    pub fn begin_storing(&mut self) {
        self.unstored = Some(Box::new(Journal::after(self.part().event_no(), self.part().now_ms())));
        self.unstored_base = None;
    }

    /// Starts buffering for the database from the guest's instantiation on, if the history still reaches back to that. The database then
    /// needs no image: a restore repeats the `start`, `load` or upgrade.
    pub fn begin_storing_from_instance(&mut self) {
        if let Some(history) = self.history.as_ref().ok().filter(|history| history.image().is_none()) {
            self.unstored = Some(Box::new(history.journal().clone()));
            self.unstored_base = Some(Box::new(history.part().clone()));
        }
    }

    pub fn end_storing(&mut self) {
        (self.unstored, self.unstored_base) = (None, None);
    }

    /// The `HostPart` of the fresh instance that the buffered records continue, if the database lacks that too.
    pub fn unstored_base(&self) -> Option<&HostPart> {
        self.unstored_base.as_deref()
    }

    /// Takes [`Match::unstored_base`] and the records since.
    pub fn take_unstored_history(&mut self) -> Option<History> {
        let history = History::of_instance(*self.unstored_base.take()?, *self.unstored.take()?);
        self.begin_storing();
        Some(history)
    }

    /// The records that have not been taken for the database yet.
    pub fn unstored(&self) -> Option<&Journal> {
        self.unstored.as_deref()
    }

    /// Takes the records that are buffered for the database, as an encoded journal.
    pub fn take_unstored(&mut self) -> Option<Bytes> {
        Some(take(self.unstored.as_mut()?, &self.instance.state().part))
    }

    /// Turns a copy that may lack the original's last events into a new incarnation, unless the match is over and has no more outputs. The
    /// original is known to have run until the Unix time `ran_until_ms`.
    pub fn reincarnate(&mut self, incarnation: u32, ran_until_ms: u64, unix_now_ms: u64) {
        if self.is_running() {
            self.host().part.ran_until(ran_until_ms);
            self.host().part = self.part().clone().resumed(incarnation, unix_now_ms);
            self.keep_history();
            self.renew_base();
        }
    }

    /// Creates a copy of a match from the base snapshot of its history. Without `image`, the guest is a fresh instance.
    pub fn from_base(module: &Module, part: HostPart, image: Option<Image>) -> Result<Match, Failure> {
        let mut copy = Self::assemble(module, part.clone(), image.as_ref())?;
        copy.keep_history();
        if let (Ok(history), Some(image)) = (&mut copy.history, image) {
            history.renew(image, part);
        }
        Ok(copy)
    }

    /// Applies the next record of the original. If that is an upgrade, the copy continues under `module`.
    ///
    /// # Errors
    /// The copy does not behave as the original did, and cannot be continued.
    pub fn follow(&mut self, recorded: Recorded, module: &Module, applied: &mut Applied) -> Result<(), Diverged> {
        if matches!(recorded.event, Event::Upgrade { .. }) {
            let recording_buffer = self.recording_buffer.take();
            *self = Self::restore(module, self.part().clone()).map_err(|failure| Diverged {
                event: recorded.no,
                how: Divergence::Instance(failure),
            })?;
            self.keep_history();
            self.continue_recording(recording_buffer);
        }
        self.replay(recorded, applied)?;
        if let Ok(history) = &mut self.history {
            history.note(&applied.record, applied.checksum());
            if let Some(recording_buffer) = &mut self.recording_buffer {
                recording_buffer.note(&applied.record, applied.checksum().value());
            }
        }
        Ok(())
    }

    /// The approximate size of a snapshot taken now, estimated from the last one.
    pub fn base_bytes(&self) -> usize {
        let image = self.history().and_then(|history| history.image());
        let state = self.part().state().map_or(0, Replica::bytes);
        image.map_or(0, Image::bytes) + self.part().ring.bytes() + self.part().published.bytes() + state
    }
}

fn take(journal: &mut Journal, part: &HostPart) -> Bytes {
    let encoded = journal.encode();
    journal.restart(part.event_no(), part.now_ms(), BUFFER_BYTES);
    encoded.into()
}
