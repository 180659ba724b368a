//! What lets a failed call succeed the next time. Its random draws are undone with it, so a call that fails on one number would get that
//! number again and again. The room has the generator skip them.
//!
//! A timer that repeats sets itself again in its call, and that is undone with the rest of the
//! call. So the room sets it again. Whether it repeats is not known if the call failed before it came to that: then the
//! timer is tried some more times, as a call that has not happened yet.
//!
//! Pure, as the room is. The pauses double, so that a timer which always fails does not use up the failures that a match
//! may have.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::trouble::TroubleKind;
use rookery_runtime::matches::event::{Amendment, Event, Outcome};

use super::{Room, RoomEffect};

/// The least pause after the first failure.
const PAUSE_MS: u64 = 100;

/// How often the pause doubles, to 102 s. A timer that does not set itself again is dropped after so many tries.
const TRIES_MAX: u32 = 10;

impl Room {
    /// If the call of the last event failed, sets its timer again and skips its random numbers.
    pub(super) fn prepare_retry(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let timer = self.timer_to_retry(now_ms, out);
        let is_replayable = !self.has_older_copy && !self.has_copy_before_0_3;
        let skips_random = self.applied.has_undone_draws && is_replayable && self.game.is_running();
        if timer.is_none() && !skips_random {
            return;
        }
        let amendment = Amendment {
            timers: timer.map(|(id, due_ms)| (id, Some(due_ms))).into_iter().collect(),
            skips_random,
            ..Amendment::default()
        };
        self.amend_failure(now_ms, amendment, out);
    }

    /// Amends a failed call in the same step, so that a backup has both events or neither. The caller still gets the results of the first.
    pub(super) fn amend_failure(&mut self, now_ms: u64, amendment: Amendment, out: &mut Vec<RoomEffect>) {
        let failed = std::mem::take(&mut self.applied);
        self.apply(now_ms, Event::Amend(Box::new(amendment)), out);
        self.applied = failed;
    }

    /// The timer of the last event and when it is due again, if its call failed.
    fn timer_to_retry(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> Option<(u32, u64)> {
        let (applied, part) = (&self.applied, self.game.part());
        let Event::Timer { id } = applied.record.event else {
            return None;
        };
        let failures = self.failed_timers.remove(&id).unwrap_or(0);
        if !matches!(applied.record.outcome, Outcome::Trapped(_)) || applied.given_up.is_some() {
            return None;
        }
        let limits = &part.start().limits;
        let is_worth_it = failures < TRIES_MAX && part.recent_traps() < limits.traps_max as usize / 2;
        if self.has_older_copy || applied.timer_again_ms.is_none() && !is_worth_it {
            let why = match self.has_older_copy {
                true => "the match's backup is on a node of 0.1.0",
                false => "too many calls have failed",
            };
            self.report(
                now_ms,
                TroubleKind::TimerDropped,
                format!("timer {id} failed and is not set again: {why}"),
                out,
            );
            return None;
        }
        // Timers that were cancelled meanwhile stay in the map.
        if self.failed_timers.len() >= limits.timers as usize {
            self.failed_timers.clear();
        }
        self.failed_timers.insert(id, (failures + 1).min(TRIES_MAX));
        let pause_ms = match is_worth_it {
            true => PAUSE_MS << failures,
            false => PAUSE_MS << TRIES_MAX,
        };
        Some((id, applied.timer_again_ms.unwrap_or(0).max(part.now_ms() + pause_ms)))
    }
}
