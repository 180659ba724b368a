//! Helps an author debug a match: finds where a call failed, and profiles where the time goes. Nothing here changes the match.

use bytes::Bytes;
use rookery_protocol::peer::MatchFailure;

use super::{Applied, CallMode, Failure, Match};
use crate::matches::event::Event;
use crate::matches::incident::Incidents;
use crate::wasm::profile::Samples;

impl Match {
    /// Adds the stack frames of the guest's interpreter, if it had any, to the failure of a call that was just aborted.
    pub(super) fn name_frames(&mut self, failure: &mut Failure) {
        let places = std::mem::take(&mut self.host().call.places);
        self.module.name_frames(places, failure);
    }

    /// Applies an event to a copy of the match, within its budgets. Returns the resulting failure, if there is one.
    pub(crate) fn fail_on_copy(&mut self, at_ms: u64, event: Event) -> Option<MatchFailure> {
        let image = self.image(None).ok()?;
        let mut copy = Self::from_image(&self.module, self.part().clone(), &image).ok()?;
        let (mut applied, mut incidents) = (Applied::default(), Incidents::default());
        (copy.call_mode, copy.host().samples) = (CallMode::Live, self.host().samples.take());
        copy.step(at_ms, event, &mut applied);
        self.host().samples = copy.host().samples.take();
        copy.name_frames(applied.failure.as_mut()?);
        incidents.note(self.part().start(), &applied);
        incidents.last().cloned()
    }

    /// The state that the match logic would save now. `save` is called on a copy, so that the match itself can be replayed further.
    pub fn saved_on_copy(&mut self) -> Option<Bytes> {
        let image = self.image(None).ok()?;
        let mut copy = Self::from_image(&self.module, self.part().clone(), &image).ok()?;
        let mut applied = Applied::default();
        copy.step(self.part().now_ms(), Event::Save, &mut applied);
        applied.saved
    }

    /// Starts profiling the match's calls. Returns `false` if they are being profiled already.
    ///
    /// # Errors
    /// The system could not start a thread.
    pub fn begin_profile(&mut self) -> std::io::Result<bool> {
        let is_first = self.host().samples.is_none();
        if is_first {
            self.continue_profile(Samples::new(&self.module)?);
        }
        Ok(is_first)
    }

    /// Profiles this match's calls, adding to `samples` from another match of the same module.
    pub fn continue_profile(&mut self, samples: Samples) {
        self.host().samples = Some(samples.sampler);
    }

    /// Stops profiling and returns the samples. `None` if the match was not being profiled, or has changed its module version since.
    pub fn end_profile(&mut self) -> Option<Samples> {
        let (module, sampler) = (self.module.clone(), self.host().samples.take()?);
        Some(Samples { module, sampler })
    }
}
