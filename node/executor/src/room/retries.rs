//! Helps a failed guest call succeed next time, by skipping its random numbers and retrying its timer.
//!
//! Undoing a call also undoes its random draws, so a call that fails on one number would get that number again and again. The room makes
//! the generator skip them.
//!
//! A repeating timer sets itself again during its call, which is undone too. So the room sets it again. If the call failed before that
//! point, it is unknown whether the timer repeats. It is then retried a limited number of times, like a call that has not happened yet.
//!
//! Pure. The retry delay doubles, so that a timer which always fails does not use up the match's allowance of failures.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_protocol::trouble::TroubleKind;
use rookery_runtime::matches::event::{Amendment, Event, Outcome};
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::matches::part::HostPart;

use super::effect::RoomEffect;
use super::log::Log;

/// The minimum delay before a timer is retried after its first failure.
const PAUSE_MS: u64 = 100;

/// How often a failing timer's retry delay doubles, up to 102 s. A timer that does not set itself again is dropped after this many tries.
const TRIES_MAX: u32 = 10;

/// The timers that were set again because their calls failed, each with its number of consecutive failures.
#[derive(Debug, Default)]
pub(super) struct Retries(BTreeMap<u32, u32>);

impl Retries {
    /// The failures that a match had counted when it fell asleep, if it has just woken.
    pub(super) fn after_sleep(part: &HostPart) -> Self {
        Self(
            part.nap()
                .into_iter()
                .flat_map(|nap| nap.failing.iter().copied())
                .collect(),
        )
    }

    pub(super) fn for_sleep(&self, part: &HostPart) -> Vec<(u32, u32)> {
        let failing = self.0.iter().filter(|(id, _)| part.has_timer(**id));
        failing.map(|(id, failures)| (*id, *failures)).collect()
    }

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

    /// If this event is a timer whose call failed, returns the timer's id and when to retry it. `Err(id)` means that the timer is given up.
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
