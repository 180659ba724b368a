//! What an author can learn of a match: where a call failed, and where the time goes. Nothing here changes the match.

use bytes::Bytes;
use rookery_protocol::peer::MatchFailure;

use super::{Applied, CallMode, Failure, Match};
use crate::matches::event::Event;
use crate::matches::incident::Incidents;
use crate::wasm::profile::Samples;

impl Match {
    /// Gives the failure of a call that was just aborted the frames of the guest's interpreter, if it had any.
    pub(super) fn name_frames(&mut self, failure: &mut Failure) {
        let places = std::mem::take(&mut self.host().call.places);
        self.module.name_frames(places, failure);
    }

    /// Applies an event to a copy of the match, within its budgets. Returns how that fails.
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

    /// What the match logic would save now. A copy is asked, so the match can be replayed further.
    pub fn saved_on_copy(&mut self) -> Option<Bytes> {
        let image = self.image(None).ok()?;
        let mut copy = Self::from_image(&self.module, self.part().clone(), &image).ok()?;
        let mut applied = Applied::default();
        copy.step(self.part().now_ms(), Event::Save, &mut applied);
        applied.saved
    }

    /// Samples the match's calls from now on. False if that is being done already.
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

    /// Adds samples of this match's calls to those of another match of its module.
    pub fn continue_profile(&mut self, samples: Samples) {
        self.host().samples = Some(samples.sampler);
    }

    /// None if the match was not sampled, or has got another version of its module since.
    pub fn end_profile(&mut self) -> Option<Samples> {
        let (module, sampler) = (self.module.clone(), self.host().samples.take()?);
        Some(Samples { module, sampler })
    }
}
