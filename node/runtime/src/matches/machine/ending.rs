//! Makes a match's final call to its guest: the signal `match.ending`. It is an event of its own after the one that ended the match, so
//! journals without it replay as they were recorded.
//!
//! Its outputs, writes and mail count like those of any call. No call follows it, so it gets no answers and transfers nobody.

use bytes::Bytes;

use rookery_protocol::trouble::TroubleKind;

use super::events::CallResult;
use super::{Applied, GivenUp, Match, State};
use crate::matches::effect::Effect;
use crate::matches::event::{Event, Topic};
use crate::matches::part::Finishing;

impl Match {
    /// Whether the guest of a match that was given up after failures can still get its final call, `match.ending`. Rebuilds the guest first
    /// if that is still needed.
    pub fn prepare_last_call(&mut self, given_up: &GivenUp) -> bool {
        match given_up {
            GivenUp::AtTheStart | GivenUp::NoHistory(_) | GivenUp::Diverged(_) => false,
            GivenUp::TooOften | GivenUp::TooSlow => {
                // The last failed call may not have been undone, for lack of time or of a history.
                let mut rebuilt = Applied::default();
                self.rebuild_guest(&mut rebuilt);
                rebuilt.given_up.is_none()
            }
        }
    }

    /// What the match logic has passed to `finish`, if it has.
    pub fn outcome(&self) -> Option<&Bytes> {
        match self.part().finishing.as_ref()? {
            Finishing::Finished { outcome } => Some(outcome),
            Finishing::Stopped { .. } => None,
        }
    }

    pub(super) fn call_last(&mut self, topic: &Topic) -> CallResult {
        // A replay does not know that undoing took too long, and takes such a match for running until here.
        if self.state == State::Running {
            self.state = State::Failed;
        }
        self.host().call.is_last = true;
        let called = self.call_signal(topic);
        let host = self.host();
        let call = &mut host.call;
        call.is_last = false;
        let asked = call.effects.len();
        call.effects.retain(|effect| !matches!(effect, Effect::Transfer { .. }));
        let refused = call.follow_ups.drain(..);
        let refused = refused.filter(|event| matches!(event, Event::Answer { .. })).count();
        let dropped = asked - call.effects.len() + refused;
        if called.is_ok() && dropped > 0 {
            let line = format!("{dropped} requests of match.ending were not made: transfers, or too many at once");
            call.warn(TroubleKind::RequestFailed, line);
        }
        // A match that was ended from outside may still state its outcome.
        if called.is_ok() && call.finished.is_some() {
            host.part
                .finishing
                .take_if(|how| matches!(how, Finishing::Stopped { .. }));
        }
        called.into()
    }
}
