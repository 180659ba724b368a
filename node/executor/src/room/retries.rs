//! Timers whose call failed. A timer that repeats sets itself again in its call, and that is undone with the rest of the
//! call. So the room sets it again. Whether it repeats is not known if the call failed before it came to that: then the
//! timer is tried some more times, as a call that has not happened yet.
//!
//! Pure, as the room is. The pauses double, so that a timer which always fails does not use up the failures that a match
//! may have.

#![deny(clippy::disallowed_methods)]

use rookery_runtime::matches::event::{Amendment, Event, Outcome};

use super::{Room, RoomEffect};

/// The least pause after the first failure.
const PAUSE_MS: u64 = 100;

/// How often the pause doubles, to 102 s. A timer that does not set itself again is dropped after so many tries.
const TRIES_MAX: u32 = 10;

impl Room {
    /// Sets the timer of the last event again if its call failed.
    pub(super) fn retry_timer(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let (applied, part) = (&self.applied, self.game.part());
        let Event::Timer { id } = applied.record.event else {
            return;
        };
        let failures = self.failed_timers.remove(&id).unwrap_or(0);
        if !matches!(applied.record.outcome, Outcome::Trapped(_)) || applied.given_up.is_some() {
            return;
        }
        let limits = &part.start().limits;
        let is_worth_it = failures < TRIES_MAX && part.recent_traps() < limits.traps_max as usize / 2;
        if self.has_older_copy || applied.timer_again_ms.is_none() && !is_worth_it {
            let why = match self.has_older_copy {
                true => "the match's backup is on a node of 0.1.0",
                false => "too many calls have failed",
            };
            return self.warn(now_ms, format!("timer {id} failed and is not set again: {why}"), out);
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
        let due_ms = applied.timer_again_ms.unwrap_or(0).max(part.now_ms() + pause_ms);
        let amendment = Amendment {
            timers: vec![(id, Some(due_ms))],
            ..Amendment::default()
        };
        // In the same step, so that a backup has both events or neither. The caller still needs the results of the first.
        let failed = std::mem::take(&mut self.applied);
        self.apply(now_ms, Event::Amend(Box::new(amendment)), out);
        self.applied = failed;
    }
}
