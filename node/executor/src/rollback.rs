//! Finds the state from which a match continues under its old version, after the new one kept failing. There are two ways,
//! and both keep every input that was applied:
//!
//! 1. The old version loads what it saved for the upgrade, and gets all events since. This undoes what the new version did to the state,
//!    and works whatever format the new version saves in. It is valid only if the old version makes the same requests and seats the same
//!    players, since those have happened.
//! 2. The old version loads what the new one saves now.
//!
//! Either way the match itself only gets one more upgrade, so its backup and its recording follow as they do for any.
//!
//! Pure. The replay takes as long as the original events did, so it runs off the match's thread.

#![deny(clippy::disallowed_methods)]

use bytes::Bytes;
use rookery_protocol::{Digest, PlayerId};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::{Amendment, Event, Outcome};
use rookery_runtime::matches::journal::{Journal, Recorded};
use rookery_runtime::matches::machine::{Applied, Match, Saved};
use rookery_runtime::matches::part::HostPart;
use rookery_runtime::matches::{scan, sender};
use rookery_runtime::wasm::Module;

use crate::trial::Portable;

/// The state that a match saved for its upgrade, and the events and effects since then.
#[derive(Debug, Clone)]
pub(crate) struct SinceUpgrade {
    before: Portable,
    /// The events after the upgrade itself.
    journal: Journal,
    effects: Vec<(EffectId, Effect)>,
    effect_bytes: usize,
}

/// The data from which a match's return to its previous version is planned.
#[derive(Debug)]
pub struct Rollback {
    /// The digest of the old module version, to which the match returns.
    pub to: Digest,
    pub(crate) since: Result<SinceUpgrade, &'static str>,
    /// The state that the failing version's `save` returned, or the reason why it returned none.
    pub(crate) saved: Result<Saved, String>,
    /// The match's current host-side state (seats, timers and the like), as an encoded `HostPart`.
    pub(crate) part: Bytes,
}

/// How a match is rolled back.
#[derive(Debug)]
pub struct RollbackPlan {
    /// The number of the match's last event when the plan was made. The plan is invalid once another event follows.
    pub(crate) event_no: u64,
    pub(crate) amendment: Option<Amendment>,
    pub(crate) saved: Saved,
    /// A description for operators of which rollback method was used.
    pub(crate) how: String,
}

impl SinceUpgrade {
    /// Starts recording events after an upgrade. `before` is the state saved for it, and `part` is the host-side state just after it.
    pub(crate) fn new(before: Portable, part: &HostPart) -> Self {
        Self {
            before,
            journal: Journal::after(part.event_no(), part.now_ms()),
            effects: Vec::new(),
            effect_bytes: 0,
        }
    }

    /// Adds an event. Returns the size of all events so far.
    pub(crate) fn note(&mut self, applied: &Applied) -> usize {
        if !matches!(applied.record.event, Event::Upgrade { .. }) {
            self.journal.push(&applied.record, 0);
        }
        for (id, effect) in &applied.effects {
            self.effect_bytes += size_of::<(EffectId, Effect)>() + effect.bytes();
            self.effects.push((*id, effect.clone()));
        }
        self.journal.len() + self.effect_bytes
    }

    /// Plays the events on the old version. They keep their numbers, and so the effects keep their ids.
    fn replay(&self, old: &Module, has_time: impl Fn() -> bool) -> Result<Match, String> {
        let mut applied = Applied::default();
        let mut copy = self.before.load(old, &mut applied).map_err(not_loaded)?;
        let mut effects = self.effects.iter().peekable();
        let mut compare = |applied: &Applied| {
            let no = applied.record.no;
            let made = std::iter::from_fn(|| effects.next_if(|(id, _)| id.event == no));
            let is_same = made.eq(&applied.effects);
            is_same
                .then_some(())
                .ok_or(format!("the versions make different requests at event {no}"))
        };
        compare(&applied)?;
        for recorded in self.journal.records() {
            if !has_time() {
                return Err("that took too long".into());
            }
            let mut recorded = recorded.map_err(|error| error.to_string())?;
            adapt(&mut recorded.event, old);
            let (no, at_ms, outcome) = (recorded.no, recorded.at_ms, recorded.outcome);
            let is_repeated = is_repeated(&recorded, old);
            // The old version need not have the timers of the new one.
            let must_agree = is_repeated
                && matches!(outcome, Outcome::Applied | Outcome::Refused)
                && !matches!(recorded.event, Event::Timer { .. });
            copy.apply(
                at_ms,
                if is_repeated { recorded.event } else { nothing() },
                &mut applied,
            );
            if let Some(failure) = &applied.failure {
                return Err(format!("it fails at event {no}: {failure}{}", failure.frames()));
            }
            if copy.part().is_finishing() || must_agree && applied.record.outcome != outcome {
                return Err(format!("the versions decide differently at event {no}"));
            }
            compare(&applied)?;
        }
        Ok(copy)
    }
}

impl Rollback {
    /// Finds a state that the old version loads.
    ///
    /// # Errors
    /// The reason why no such state was found.
    pub fn plan(&self, old: &Module, has_time: impl Fn() -> bool) -> Result<RollbackPlan, String> {
        let part = HostPart::decode(&self.part).map_err(|error| error.to_string())?;
        let not_replayed = match self.by_replay(old, &part, has_time) {
            Ok(plan) => return Ok(plan),
            Err(why) => format!("the events since the upgrade were not repeated on the old version ({why})"),
        };
        let saved = self.saved.clone().and_then(|saved| self.check(old, saved));
        Ok(RollbackPlan {
            event_no: part.event_no(),
            amendment: None,
            saved: saved
                .map_err(|why| format!("{not_replayed}, nor can it continue from the new one's state ({why})"))?,
            how: format!("{not_replayed}, so it has loaded the new one's state"),
        })
    }

    fn by_replay(&self, old: &Module, part: &HostPart, has_time: impl Fn() -> bool) -> Result<RollbackPlan, String> {
        let since = self.since.as_ref().map_err(|why| (*why).to_owned())?;
        let mut copy = since.replay(old, has_time)?;
        if copy.part().players() != part.players() || !copy.part().pending().eq(part.pending()) {
            return Err("the versions seat different players".into());
        }
        let amendment = Some(part.amendment_to(copy.part())).filter(|amendment| *amendment != Amendment::default());
        let mut applied = Applied::default();
        copy.apply(part.now_ms(), Event::Save, &mut applied);
        let state = applied.saved.take();
        let why = applied
            .failure
            .map(|failure| format!(": {failure}"))
            .unwrap_or_default();
        let saved = Saved {
            by: old.manifest().version.clone(),
            state: state.ok_or_else(|| format!("it cannot save afterwards{why}"))?,
        };
        Ok(RollbackPlan {
            event_no: part.event_no(),
            amendment,
            saved: self.check(old, saved)?,
            how: format!(
                "the old version has repeated the {} events since the upgrade",
                since.journal.events()
            ),
        })
    }

    /// Returns the state if the old version loads it.
    fn check(&self, old: &Module, saved: Saved) -> Result<Saved, String> {
        let part = self.part.clone();
        let portable = Portable { saved, part };
        portable.load(old, &mut Applied::default()).map_err(not_loaded)?;
        Ok(portable.saved)
    }
}

/// Removes from an event the data that the old module version does not understand, or that concerns only the new version.
fn adapt(event: &mut Event, old: &Module) {
    match event {
        Event::Answer {
            outcome: Ok(entries), ..
        } => drop(scan::withhold_cursor(entries, old.manifest())),
        Event::Receive { sender, .. } => sender::withhold_module(sender, old.manifest()),
        // Later events must draw the numbers that they have drawn.
        Event::Amend(amendment) => {
            **amendment = Amendment {
                skips_random: amendment.skips_random,
                ..Amendment::default()
            }
        }
        _ => {}
    }
}

/// Whether a recorded event is replayed on the old version. A failed input or join is not, since its player was told that it had no effect.
/// Failed ticks count as missed, and a failed timer stays due. Other failed events are replayed, because they would never come again.
fn is_repeated(recorded: &Recorded, old: &Module) -> bool {
    let has_failed = matches!(recorded.outcome, Outcome::Trapped(_));
    match recorded.event {
        _ if recorded.outcome == Outcome::Stale => false,
        Event::Save | Event::Start | Event::Load { .. } | Event::Upgrade { .. } => false,
        Event::Tick { .. } => !has_failed && old.manifest().tick_hz > 0,
        Event::Message { .. }
        | Event::LaggedMessage { .. }
        | Event::Join { .. }
        | Event::Arrive { .. }
        | Event::Timer { .. } => !has_failed,
        Event::Leave { .. }
        | Event::Receive { .. }
        | Event::Return { .. }
        | Event::Addressed { .. }
        | Event::Answer { .. }
        | Event::Settled { .. }
        | Event::Signal { .. }
        | Event::Resync { .. }
        | Event::Rejoin { .. }
        | Event::Amend(_)
        | Event::Reserve(_)
        | Event::Unreserve { .. }
        | Event::Kick { .. }
        | Event::End { .. } => true,
    }
}

/// A no-op event, which only consumes an event number.
fn nothing() -> Event {
    let player = PlayerId::from_u128(0);
    Event::Unreserve { player }
}

/// Rewords an upgrade's load error for a rollback. Its text calls the loading version "the new version", which here is the old one.
fn not_loaded(why: String) -> String {
    why.replacen("the new version", "it", 1)
        .replacen("this one saved", "was saved", 1)
}
