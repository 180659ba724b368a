//! Tries another version of a module on a copy of a match, before the match itself gets it: `load`, then the ticks and
//! timers that come next, then `save`. The copy gets no inputs and no answers, and all its outputs and requests are dropped.
//!
//! Pure. A trial takes as long as its calls, so it runs off the match's thread.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::is_marked;
use rookery_runtime::matches::event::Event;
use rookery_runtime::matches::incident::Incidents;
use rookery_runtime::matches::machine::{Applied, Match, NotUpgraded, Saved};
use rookery_runtime::matches::part::HostPart;
use rookery_runtime::wasm::Module;

/// The most match time that a trial of a new module version simulates, enough for a typical turn timer. A trial also ends after
/// `TRIAL_CALLS` ticks and timers, which is ten seconds at 20 Hz.
const TRIAL_MS: u64 = 60_000;
const TRIAL_CALLS: usize = 200;

/// The number of ticks and timers that a trial of a new module version always runs, however long they take.
const CALLS_MIN: usize = 3;

/// The CPU limit for all calls that follow from one event of a mod's match, as a multiple of the limit for one call.
const CHAIN_CALLS: u64 = 10;

/// A match between two events, in the form that any version of its module can continue from.
#[derive(Debug, Clone)]
pub struct Portable {
    pub(crate) saved: Saved,
    /// The encoded host-side state (`HostPart`), without its ring buffer of outputs.
    pub(crate) part: Bytes,
}

impl Portable {
    /// Plays a copy under this version, without waiting for the times of its events.
    ///
    /// # Errors
    /// What failed, for the author of the version.
    pub fn try_out(&self, module: &Module, has_time: impl Fn() -> bool) -> Result<(), String> {
        let mut applied = Applied::default();
        let mut copy = self.load(module, &mut applied)?;
        let began_ms = copy.part().now_ms();
        play(&mut copy, began_ms, began_ms, next_events(&mut applied))?;
        for calls in 0..TRIAL_CALLS {
            let part = copy.part();
            let next_ms = part.next_wake_ms().map(|due_ms| due_ms.max(part.now_ms()));
            let goes_on = !part.is_finishing() && (calls < CALLS_MIN || has_time());
            let Some(now_ms) = next_ms.filter(|next_ms| goes_on && *next_ms <= began_ms + TRIAL_MS) else {
                break;
            };
            let timer = part.due_timer(now_ms).map(|id| Event::Timer { id });
            let tick = part.due_tick(now_ms).map(|due| Event::Tick {
                elapsed_ms: due.elapsed_ms,
            });
            play(&mut copy, began_ms, now_ms, timer.or(tick).into_iter().collect())?;
        }
        play(&mut copy, began_ms, began_ms, [Event::Save].into())
    }

    /// Makes a copy of the match under this version. `applied` has the results of that event.
    pub(crate) fn load(&self, module: &Module, applied: &mut Applied) -> Result<Match, String> {
        let part = HostPart::decode(&self.part).map_err(|error| error.to_string())?;
        let (from, now_ms) = (part.start().digest, part.now_ms());
        let mut copy = Match::restore(module, part).map_err(|failure| NotUpgraded::Failed(failure).to_string())?;
        let event = Event::Upgrade {
            from,
            to: module.digest(),
            saved_by: self.saved.by.clone(),
            state: self.saved.state.clone(),
        };
        copy.apply(now_ms, event, applied);
        let refused = applied.refused.take().map(NotUpgraded::Refused);
        match refused.or(applied.failure.take().map(NotUpgraded::Failed)) {
            Some(why) => Err(why.to_string()),
            None => Ok(copy),
        }
    }
}

/// The refusal of an upgrade, with the reason for the author.
pub fn stays(reason: String) -> Refusal {
    Refusal::new(
        ErrorCode::MatchRefused,
        "the match stays with its version of the module",
    )
    .with("reason", reason)
}

/// Returns an error message if `cpu` exceeds a mod's limit for all calls that follow from one event, such as a `leave` for each kick.
pub(crate) fn overrun(part: &HostPart, cpu: Duration) -> Option<String> {
    let start = part.start();
    let most = Duration::from_micros(CHAIN_CALLS * start.limits.call_cpu_us);
    (cpu > most && is_marked(start.match_id)).then(|| {
        format!(
            "the calls that follow from one event took more than {} ms",
            most.as_millis()
        )
    })
}

/// Applies events with all that follows from them, up to the first failure.
fn play(copy: &mut Match, began_ms: u64, now_ms: u64, mut events: VecDeque<Event>) -> Result<(), String> {
    let (mut applied, mut cpu) = (Applied::default(), Duration::ZERO);
    while let Some(event) = events.pop_front() {
        copy.apply(now_ms, event, &mut applied);
        cpu += applied.cpu;
        if let Some(why) = overrun(copy.part(), cpu) {
            return Err(format!("the new version failed on a copy of the match: {why}"));
        }
        let mut incidents = Incidents::default();
        incidents.note(copy.part().start(), &applied);
        if let Some((incident, failure)) = incidents.last().zip(applied.failure.as_ref()) {
            let (call, after_ms) = (&incident.call, incident.at_ms - began_ms);
            let frames = failure.frames();
            return Err(format!(
                "the new version failed on a copy of the match, in {call} after {after_ms} ms: {failure}{frames}"
            ));
        }
        events.append(&mut next_events(&mut applied));
    }
    Ok(())
}

/// The follow-ups of an event. Its requests are settled without an answer, or they would fill the outbox.
fn next_events(applied: &mut Applied) -> VecDeque<Event> {
    let settled = applied.effects.drain(..).map(|(effect, _)| Event::Settled { effect });
    applied.follow_ups.drain(..).chain(settled).collect()
}
