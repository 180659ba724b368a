//! Keeps `HostPart`'s records of mail between matches: the numbers of sent and received mail, and where
//! transferred players are. The mail itself is an effect in the outbox.

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::{MatchId, PlayerId};
use serde::{Deserialize, Serialize};

use super::{HostPart, SEQ_PER_INCARNATION};
use crate::matches::effect::{Effect, EffectId};
use crate::matches::event::{Event, Stamp};

/// The number of senders whose mail numbers a match remembers. Mail of a forgotten sender could be delivered twice, but
/// by then that sender has been silent while this many others wrote.
const SENDERS_MAX: usize = 4_096;

/// The number of players whose transfer to another match is remembered, for connections that ask late and for sessions
/// that are opened again. The oldest is dropped first.
pub(super) const FORWARDS_MAX: usize = 1_024;

/// How long a match remembers to which match it has transferred a player. After this time the player has lost the seat in the other match
/// anyway: its connection counts as gone after 10 s, and the grace period after that is usually a few seconds.
pub const FORWARDED_FOR_MS: u64 = 120_000;

/// What a match has received from one sender of mail, for detecting duplicates and repeating refusals.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The number of the last mail.
    pub last: u64,
    /// The numbers of this sender's mail and transfers that were refused. Each is kept until the sender has settled it.
    pub refused: BTreeSet<u64>,
    /// The reasons for the refusals that have one, by mail number.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub reasons: BTreeMap<u64, String>,
    /// The event that received the last mail. The sender that has been silent longest is forgotten first.
    pub at_event: u64,
}

/// Mail that is being delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Posted {
    pub effect: EffectId,
    pub to: MatchId,
}

/// Where a transferred player is now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forward {
    pub to: MatchId,
    /// The match time at which this match learnt that the player is seated in the target match.
    pub at_ms: u64,
    /// The id of the transfer's effect. A player may return and leave again before the first transfer is confirmed, so the newest wins.
    pub by: EffectId,
}

impl HostPart {
    /// Mail that is being delivered, by its number.
    pub fn posted(&self) -> &BTreeMap<u64, Posted> {
        &self.posted
    }

    /// The number of the last mail received from a sender, and which of its mails were refused.
    pub fn mark(&self, sender: MatchId) -> Mark {
        self.inbox.get(&sender).cloned().unwrap_or_default()
    }

    /// The number of the last mail from a sender.
    pub fn last_mail_from(&self, sender: MatchId) -> u64 {
        self.inbox.get(&sender).map_or(0, |mark| mark.last)
    }

    /// The matches from which mail was received.
    pub fn senders(&self) -> impl Iterator<Item = MatchId> {
        self.inbox.keys().copied()
    }

    /// Assigns a number to a mail whose target match is known. False if the mail is settled or has a number already.
    pub(crate) fn post(&mut self, effect: EffectId, to: MatchId) -> bool {
        if !self.outbox.contains_key(&effect) || self.posted.values().any(|posted| posted.effect == effect) {
            return false;
        }
        self.mailed += 1;
        let number = u64::from(self.start.incarnation) * SEQ_PER_INCARNATION + self.mailed;
        self.posted.insert(number, Posted { effect, to });
        true
    }

    /// Removes a settled effect from the outbox.
    pub(crate) fn settle(&mut self, effect: EffectId) -> Option<Effect> {
        let settled = self.outbox.remove(&effect)?;
        self.departures.settle(effect);
        if settled.is_mail() {
            self.posted.retain(|_, posted| posted.effect != effect);
        }
        Some(settled)
    }

    /// Marks a mail as received. False if it was received before.
    pub(crate) fn note_mail(&mut self, stamp: &Stamp) -> bool {
        if self.inbox.len() >= SENDERS_MAX && !self.inbox.contains_key(&stamp.from) {
            let oldest = self
                .inbox
                .iter()
                .min_by_key(|(_, mark)| mark.at_event)
                .map(|(sender, _)| *sender);
            oldest.and_then(|sender| self.inbox.remove(&sender));
        }
        let mark = self.inbox.entry(stamp.from).or_default();
        if stamp.number <= mark.last {
            return false;
        }
        mark.last = stamp.number;
        mark.at_event = self.event_no;
        mark.refused = mark.refused.split_off(&stamp.held);
        mark.reasons = mark.reasons.split_off(&stamp.held);
        true
    }

    /// Marks a mail that was received as refused.
    pub(crate) fn note_refusal(&mut self, stamp: &Stamp, reason: Option<&str>) {
        let mark = self.inbox.entry(stamp.from).or_default();
        mark.refused.insert(stamp.number);
        mark.reasons
            .extend(reason.map(|reason| (stamp.number, reason.to_owned())));
    }

    /// The player's transfer that is under way.
    pub fn transfer_of(&self, player: PlayerId) -> Option<EffectId> {
        let is_theirs =
            |effect: &Effect| matches!(effect, Effect::Transfer { player: on_the_way, .. } if *on_the_way == player);
        self.outbox
            .iter()
            .find(|(_, effect)| is_theirs(effect))
            .map(|(id, _)| *id)
    }

    /// The players who are being transferred from here, or are about to return.
    pub fn travellers(&self) -> impl Iterator<Item = PlayerId> {
        let leaving = self.outbox.values().filter_map(|effect| match effect {
            Effect::Transfer { player, .. } => Some(*player),
            _ => None,
        });
        leaving.chain(self.pending().filter_map(|event| match event {
            Event::Return { traveller, .. } => Some(traveller.player),
            _ => None,
        }))
    }

    /// Whether a player is being transferred from here, or is about to return.
    pub(crate) fn has_open_transfers(&self) -> bool {
        self.travellers().next().is_some()
    }

    /// The match to which a player was transferred from here lately.
    pub fn forward_of(&self, player: PlayerId) -> Option<MatchId> {
        let forward = self.forwards.get(&player)?;
        (!self.is_expired(forward)).then_some(forward.to)
    }

    /// If the effect is a transfer, stores where its player is now.
    pub(crate) fn note_forward(&mut self, effect: EffectId) {
        let Some(Effect::Transfer { player, .. }) = self.outbox.get(&effect) else {
            return;
        };
        let player = *player;
        let Some(to) = self.posted.values().find(|posted| posted.effect == effect) else {
            return;
        };
        let to = to.to;
        let is_newer = |forward: &Forward| forward.by < effect;
        if self.seats.seat_of(player).is_some() || !self.forwards.get(&player).is_none_or(is_newer) {
            return;
        }
        self.drop_expired_forwards();
        if self.forwards.len() >= FORWARDS_MAX {
            let oldest = self.forwards.iter().min_by_key(|(_, forward)| forward.at_ms);
            oldest
                .map(|(player, _)| *player)
                .and_then(|player| self.forwards.remove(&player));
        }
        let at_ms = self.now_ms;
        let by = effect;
        self.forwards.insert(player, Forward { to, at_ms, by });
    }

    fn is_expired(&self, forward: &Forward) -> bool {
        self.now_ms >= forward.at_ms + FORWARDED_FOR_MS
    }

    /// Forgets the targets of transfers that are too old to be looked up. This has no observable effect.
    pub(crate) fn drop_expired_forwards(&mut self) {
        let now_ms = self.now_ms;
        self.forwards
            .retain(|_, forward| now_ms < forward.at_ms + FORWARDED_FOR_MS);
    }
}
