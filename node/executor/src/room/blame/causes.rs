//! Works out which player caused a guest call: by an input, by joining or leaving, or by a request that the match made in response to one
//! of these.
//!
//! Pure. Ticks, timers and mail are attributed to the module itself.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_protocol::PlayerId;
use rookery_runtime::matches::effect::EffectId;
use rookery_runtime::matches::event::{Event, Topic};
use rookery_runtime::matches::machine::Applied;
use rookery_runtime::matches::part::HostPart;

/// For how long after a player's action the requests that follow from it are attributed to that player. After that, a request loop that a
/// join started is attributed to the module.
const FOLLOWED_FOR_MS: u64 = 10_000;

#[derive(Debug, Clone, Copy)]
struct Cause {
    player: PlayerId,
    at_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Causes {
    /// The player who caused each pending request. Holds at most twice as many entries as the match's outbox.
    requests: BTreeMap<EffectId, Cause>,
    /// The player who caused the last requests refused for a full outbox. Their answers arrive as follow-up events, without an effect id.
    refused: Option<Cause>,
}

impl Causes {
    /// Records an event and, if its call failed, returns the player who caused it. `leaver` is the player whose seat the event freed.
    pub(super) fn note(&mut self, applied: &Applied, part: &HostPart, leaver: Option<PlayerId>) -> Option<PlayerId> {
        if applied.failure.is_none() && applied.effects.is_empty() && applied.follow_ups.is_empty() {
            return None;
        }
        let at_ms = part.now_ms();
        let cause = match &applied.record.event {
            Event::Answer { effect: Some(id), .. } => self.requests.remove(id),
            Event::Answer { effect: None, .. } => self.refused,
            event => leaver.or(actor_of(event, part)).map(|player| Cause { player, at_ms }),
        };
        let followed = cause.filter(|cause| at_ms < cause.at_ms + FOLLOWED_FOR_MS);
        if (applied.follow_ups.iter()).any(|event| matches!(event, Event::Answer { .. })) {
            self.refused = followed;
        }
        if let Some(cause) = followed {
            self.requests.extend(applied.effects.iter().map(|(id, _)| (*id, cause)));
            if self.requests.len() > 2 * part.outbox().len() {
                self.requests.retain(|id, _| part.outbox().contains_key(id));
            }
        }
        cause.filter(|_| applied.failure.is_some()).map(|cause| cause.player)
    }
}

pub(in crate::room) fn actor_of(event: &Event, part: &HostPart) -> Option<PlayerId> {
    match event {
        Event::Join { occupant, .. } => Some(occupant.player),
        Event::Arrive { traveller, .. } | Event::Return { traveller, .. } => Some(traveller.player),
        Event::Message { seat, .. }
        | Event::LaggedMessage { seat, .. }
        | Event::Resync { seat, .. }
        | Event::Rejoin { seat, .. }
        | Event::Signal {
            topic: Topic::SeatAway { seat } | Topic::SeatBack { seat },
        } => part.seat(*seat)?.player,
        _ => None,
    }
}
