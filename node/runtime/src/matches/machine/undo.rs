//! Undoes aborted calls. The guest's memory is rebuilt from the match's [`History`]: a new instance is made from the base snapshot, and the
//! journal is replayed on it. The match then continues with its own `HostPart`, which was rolled back already. This file also keeps and
//! renews the history, and makes recordings from it.
//!
//! The time that an undo takes is bounded by the length of the journal: a new snapshot is taken before too much was played since the last
//! one (`History`). It also depends on how much memory the guest has changed: some 100 ms for 64 MiB that do not compress. A match whose
//! undos took more than one second within a minute is not continued, unless it is a consistent zone.

use std::sync::Arc;
use std::time::Duration;

use super::applied::UNDO_TIME_MAX;
use super::{Applied, Diverged, Divergence, GivenUp, Match, State};
use crate::matches::history::History;
use crate::matches::part::HostPart;
use crate::matches::recording::MatchCapture;
use crate::wasm::Limits;
use crate::wasm::cpu_time::thread_cpu_time;
use crate::wasm::give_way::give_way;

/// An undo of a guest with more memory than this yields to other matches first, since it takes longer than they should wait.
const QUICK_UNDO_BYTES_MAX: u64 = 8 << 20;

/// The processor time spent on undoing failed calls, as a leaky bucket: [`UNDO_TIME_MAX`] drains within a minute. It is
/// not part of the match's state, like the processor time of a call: it only decides whether the match continues, and a
/// replay does not decide that again.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct UndoTime {
    took: Duration,
    at_ms: u64,
    /// How much of `took` the last undo contributed.
    last: Duration,
}

impl UndoTime {
    fn note(&mut self, now_ms: u64, took: Duration) {
        *self = UndoTime {
            took: self.level(now_ms) + took,
            at_ms: now_ms,
            last: took,
        };
    }

    pub(super) fn excuse_last(&mut self) {
        self.took -= std::mem::take(&mut self.last);
    }

    fn is_used_up(&self, now_ms: u64) -> bool {
        self.level(now_ms) > UNDO_TIME_MAX
    }

    fn level(&self, now_ms: u64) -> Duration {
        let since = Duration::from_millis(now_ms.saturating_sub(self.at_ms));
        self.took
            .saturating_sub(since * UNDO_TIME_MAX.as_millis() as u32 / 60_000)
    }
}

impl Match {
    /// Keeps a history from now on, so that failed calls can be undone and the match can be recorded. Without effect if
    /// the module cannot be captured. Call it before the first event.
    pub fn keep_history(&mut self) {
        self.history = match self.module.captures() {
            Ok(()) => Ok(History::new(self.part().clone())),
            Err(why) => Err(format!("the module cannot be captured: {why}").into()),
        };
    }

    /// What the match can be rebuilt from, if a history is kept.
    pub fn history(&self) -> Option<&History> {
        self.history.as_ref().ok()
    }

    /// Captures all that is needed to replay the match elsewhere.
    ///
    /// # Errors
    /// No history is kept; says why.
    pub fn capture(&mut self) -> Result<MatchCapture, Arc<str>> {
        let hash = self.state_hash();
        let history = self.history.as_ref().map_err(Arc::clone)?.for_recording();
        Ok(MatchCapture {
            image: history.image().cloned(),
            base: history.part().clone(),
            journal: history.journal().encode(),
            last: self.part().clone(),
            hash,
        })
    }

    /// Counts the time that the last events took. Returns true if a new base snapshot is due; then call [`Match::renew_base`].
    pub fn note_event_time(&mut self, took: Duration) -> bool {
        let is_idle = self.part().human_count() == 0;
        self.state == State::Running
            && self
                .history
                .as_mut()
                .is_ok_and(|history| history.is_base_due(took, is_idle))
    }

    /// Takes a new base snapshot, from which the match is rebuilt and recorded. This takes time: see [`Match::note_base_time`]. A match
    /// that has ended or failed keeps its last snapshot, because a recording must start from a snapshot of a running match.
    pub fn renew_base(&mut self) {
        let Ok(history) = &mut self.history else { return };
        if self.state != State::Running {
            return;
        }
        match self.instance.image(history.image()) {
            Ok(image) => {
                let took = history.event_time();
                history.renew(image, self.instance.state().part.clone());
                if let Some(recording_buffer) = &mut self.recording_buffer
                    && recording_buffer.wants_base(history.image(), history.part(), took, &self.module)
                {
                    recording_buffer.begin_chapter(history.first_piece());
                }
            }
            Err(failure) => self.history = Err(format!("the match could not be captured: {failure}").into()),
        }
    }

    /// Records how long the last base snapshot took to make.
    pub fn note_base_time(&mut self, took: Duration) {
        if let Ok(history) = &mut self.history {
            history.set_base_time(took);
        }
    }

    /// Counts this time as spent on undoing.
    #[cfg(test)]
    pub(super) fn count_undo_time(&mut self, took: Duration) {
        let now_ms = self.part().now_ms;
        self.undo_time.note(now_ms, took);
    }

    /// Undoes what an aborted call did to the guest's memory.
    pub(super) fn undo(&mut self, applied: &mut Applied) {
        applied.cost = self.host().call.cpu_used;
        if applied.given_up == Some(GivenUp::AtTheStart) {
            return;
        }
        let now_ms = self.part().now_ms;
        // A match that has ended is still saved, and a replay must come to the same.
        if self.state != State::Ended && !self.part().is_consistent() && self.undo_time.is_used_up(now_ms) {
            applied.given_up.get_or_insert(GivenUp::TooSlow);
            self.state = State::Failed;
            return;
        }
        if self.instance.state().guard.memory_bytes() > QUICK_UNDO_BYTES_MAX {
            give_way();
        }
        let began = thread_cpu_time();
        self.rebuild_guest(applied);
        let took = thread_cpu_time().saturating_sub(began);
        // A match that may fail more often than by default has as much more time for it.
        let allowance = self.part().start.limits.traps_max / Limits::default().traps_max;
        self.undo_time.note(now_ms, took / allowance.max(1));
        applied.cost += took;
    }

    pub(super) fn rebuild_guest(&mut self, applied: &mut Applied) {
        let history = match &self.history {
            Ok(history) => history,
            Err(why) => {
                let why = why.to_string();
                applied.given_up.get_or_insert(GivenUp::NoHistory(why));
                self.state = State::Failed;
                return;
            }
        };
        match history.rebuild(&self.module).and_then(|again| self.adopt_guest(again)) {
            // A guest that failed once is likely to fail again, and with a new base there is nothing to replay the next
            // time. If the match has failed for good, `renew_base` keeps the old base: its journal shows how the
            // failure came about.
            Ok(()) => self.renew_base(),
            Err(diverged) => {
                applied.given_up = Some(GivenUp::Diverged(diverged));
                self.state = State::Failed;
            }
        }
    }

    /// Replaces this match's guest with that of a copy that has replayed the same events.
    fn adopt_guest(&mut self, mut again: Match) -> Result<(), Diverged> {
        let (ours, theirs) = (self.part(), again.part());
        let marks = |part: &HostPart| (part.event_no, part.now_ms, part.last_seq(), part.next_seat);
        if marks(ours) != marks(theirs) || ours.random != theirs.random {
            let event = ours.event_no;
            let how = Divergence::State;
            return Err(Diverged { event, how });
        }
        again.host().peak = self.host().peak;
        again.host().samples = self.host().samples.take();
        std::mem::swap(&mut self.host().part, &mut again.host().part);
        self.instance = again.instance;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
