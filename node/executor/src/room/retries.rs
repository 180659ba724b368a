//! What lets a failed call succeed the next time. Its random draws are undone with it, so a call that fails on one number would get that
//! number again and again. The room has the generator skip them.
//!
//! A timer that repeats sets itself again in its call, and that is undone with the rest of the
//! call. So the room sets it again. Whether it repeats is not known if the call failed before it came to that: then the
//! timer is tried some more times, as a call that has not happened yet.
//!
//! Pure. The pauses double, so that a timer which always fails does not use up the failures that a match
//! may have.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_protocol::trouble::TroubleKind;
use rookery_runtime::matches::event::{Amendment, Event, Outcome};
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::matches::part::HostPart;

use super::effect::RoomEffect;
use super::log::Log;

/// The least pause after the first failure.
const PAUSE_MS: u64 = 100;

/// How often the pause doubles, to 102 s. A timer that does not set itself again is dropped after so many tries.
const TRIES_MAX: u32 = 10;

/// The timers that were set again because their calls failed, and how often in a row that was.
#[derive(Debug, Default)]
pub(super) struct Retries(BTreeMap<u32, u32>);

impl Retries {
    /// Notes an event. If its call failed, returns the amendment that sets its timer again and skips its random numbers.
    pub(super) fn prepare(
        &mut self,
        now_ms: u64,
        game: &Match,
        applied: &Applied,
        log: &mut Log,
        out: &mut Vec<RoomEffect>,
    ) -> Option<Amendment> {
        let timer = self.timer_to_retry(game.part(), applied).unwrap_or_else(|id| {
            let line = format!("timer {id} failed and is not set again: too many calls have failed");
            log.report(now_ms, TroubleKind::TimerDropped, line, out);
            None
        });
        let skips_random = applied.has_undone_draws && game.is_running();
        (timer.is_some() || skips_random).then(|| Amendment {
            timers: timer.map(|(id, due_ms)| (id, Some(due_ms))).into_iter().collect(),
            skips_random,
            ..Amendment::default()
        })
    }

    /// The timer of an event and when it is due again, if its call failed. The error is a timer that is given up.
    fn timer_to_retry(&mut self, part: &HostPart, applied: &Applied) -> Result<Option<(u32, u64)>, u32> {
        let Event::Timer { id } = applied.record.event else {
            return Ok(None);
        };
        let failures = self.0.remove(&id).unwrap_or(0);
        if !matches!(applied.record.outcome, Outcome::Trapped(_)) || applied.given_up.is_some() {
            return Ok(None);
        }
        let limits = &part.start().limits;
        let is_worth_it = failures < TRIES_MAX && part.recent_traps() < limits.traps_max as usize / 2;
        if applied.timer_again_ms.is_none() && !is_worth_it {
            return Err(id);
        }
        // Timers that were cancelled meanwhile stay in the map.
        if self.0.len() >= limits.timers as usize {
            self.0.clear();
        }
        self.0.insert(id, (failures + 1).min(TRIES_MAX));
        let pause_ms = match is_worth_it {
            true => PAUSE_MS << failures,
            false => PAUSE_MS << TRIES_MAX,
        };
        let due_ms = applied.timer_again_ms.unwrap_or(0).max(part.now_ms() + pause_ms);
        Ok(Some((id, due_ms)))
    }
}
