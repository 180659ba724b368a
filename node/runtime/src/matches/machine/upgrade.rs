//! Moving a running match to another version of its module.

use bytes::Bytes;

use super::{Applied, Match, State};
use crate::matches::event::Event;
use crate::wasm::{Failure, Module};

/// The logical state of a match, for another version of its module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Saved {
    /// The version of the module that saved the state.
    pub by: String,
    pub state: Bytes,
}

/// Why a match keeps running the version of the module that it has. The match has not been changed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum NotUpgraded {
    #[error("the match is over, or ending")]
    Over,
    #[error("the match runs {ours}, and this is a version of {theirs}")]
    OtherModule { ours: String, theirs: String },
    /// The new version changes the named property, which must stay the same. Clients learnt the codec when they joined, and a backup needs
    /// images.
    #[error("the new version says another {0}: that is for new matches only")]
    OtherPromise(&'static str),
    #[error("the new version does not go on from what this one saved: {0}")]
    Refused(String),
    #[error("the new version failed: {0}{frames}", frames = .0.frames())]
    Failed(Failure),
}

impl Match {
    /// Moves the match to another version of its module, starting from the state that this version has saved. It is one
    /// event, which is applied completely or not at all. `applied` is valid only on success.
    ///
    /// # Errors
    /// Why the match was not upgraded. It is unchanged and continues under its old version.
    pub fn upgrade(
        &mut self,
        at_ms: u64,
        module: &Module,
        saved: Saved,
        applied: &mut Applied,
    ) -> Result<(), NotUpgraded> {
        self.may_upgrade(module)?;
        let mut next = Self::restore(module, self.part().clone()).map_err(NotUpgraded::Failed)?;
        if self.history.is_ok() {
            next.keep_history();
        }
        let event = Event::Upgrade {
            from: self.part().start.digest,
            to: module.digest(),
            saved_by: saved.by,
            state: saved.state,
        };
        next.apply(at_ms, event, applied);
        if let Some(reason) = applied.refused.take() {
            return Err(NotUpgraded::Refused(reason));
        }
        if let Some(failure) = applied.failure.take() {
            return Err(NotUpgraded::Failed(failure));
        }
        next.uncopied = self.uncopied.take();
        if let Some(uncopied) = &mut next.uncopied {
            uncopied.push(&applied.record, applied.checksum().value());
        }
        next.continue_recording(self.recording_buffer.take());
        *self = next;
        Ok(())
    }

    /// The version of the module that the match runs.
    pub fn module(&self) -> &Module {
        &self.module
    }

    /// Checks whether another version may take over this match at all.
    ///
    /// # Errors
    /// The reason why it may not.
    pub fn may_upgrade(&self, module: &Module) -> Result<(), NotUpgraded> {
        let (start, manifest) = (&self.part().start, module.manifest());
        // A consistent zone may need a version whose `leave` works before it can end.
        if self.state != State::Running || self.part().is_finishing() && !start.is_consistent {
            return Err(NotUpgraded::Over);
        }
        if start.module != manifest.name {
            let (ours, theirs) = (start.module.clone(), manifest.name.clone());
            return Err(NotUpgraded::OtherModule { ours, theirs });
        }
        if start.codec != manifest.codec {
            return Err(NotUpgraded::OtherPromise("codec"));
        }
        if (self.uncopied.is_some() || start.is_consistent && self.history.is_ok()) && module.captures().is_err() {
            return Err(NotUpgraded::OtherPromise("image"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
