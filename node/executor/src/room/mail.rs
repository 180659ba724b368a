//! A match's mail: the messages that it exchanges with other matches. A player's transfer is also sent as such a message.
//!
//! Pure. Invariants: a message keeps its number and its target. The receiver takes each message once, in order of number: a message names
//! the previous one that the sender still holds, and the receiver waits for that one. A sender drops a message only when it is
//! acknowledged, or is certain never to have arrived. A player whom the target refuses comes back. `senders` decides whose mail a match
//! accepts, and `lossy` routes unnumbered mail.

#![deny(clippy::disallowed_methods)]

mod lossy;
mod senders;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rookery_protocol::MatchId;
use rookery_protocol::peer::{MailBody, MailMessage, Receipt};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::Event;
use rookery_runtime::matches::machine::Match;
use rookery_runtime::matches::part::{HostPart, Posted};
use rookery_runtime::matches::sender;

use self::lossy::Lossy;
pub(super) use self::senders::{refusal, refusal_of};
use super::config::Kin;
use super::effect::RoomEffect;
use super::write_log::waits_for_writes;

/// The most unacknowledged messages in flight to one match. Further ones wait in the sender's outbox, which is bounded.
pub(crate) const IN_FLIGHT_MAX: usize = 64;

/// A message without a receipt is resent after this time: it may have met a full queue, or a match that was being
/// moved.
pub(crate) const RESEND_AFTER_MS: u64 = 1_000;

/// The number of pending name look-ups from which lossy mail starts no further look-up.
const LOOKUPS_MAX: usize = 256;

/// A room's transient mail state. The durable state is in the match's `HostPart`, so all of this may be lost with the room.
#[derive(Debug, Default)]
pub(super) struct Mailbox {
    /// Whether a message has been numbered but not sent yet. It may be waiting for database writes.
    is_due: bool,
    /// The match names that are being looked up, each with whether an on-demand zone is being created for it.
    lookups: BTreeMap<String, bool>,
    lossy: Lossy,
    /// The numbers of the messages that this room has sent.
    sent: BTreeSet<u64>,
    /// For each message that was sent to a node, how many of its transmissions are not known to have failed. Such a message may have
    /// arrived, whatever is later learned about its target.
    routed: BTreeMap<u64, u32>,
    /// Messages that a previous owner of the match may have sent.
    inherited: BTreeSet<u64>,
    resend_at_ms: Option<u64>,
}

/// Why mail cannot be delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Absence {
    /// The target is over, or never existed.
    Gone,
    /// This node has no mail service.
    NoPost,
    /// The target is an on-demand zone, and its pattern already has the maximum number of zones.
    TooManyZones,
    /// The target is a zone on demand that did not start.
    NotStarted,
    /// The target sleeps, and cannot be woken.
    NotWoken,
}

/// The final delivery result of a message to another match.
#[derive(Debug, PartialEq)]
pub(super) enum Fate {
    /// The message has arrived, or may have. It leaves the outbox without an answer to the match logic.
    Settled,
    /// Delivery failed. The match logic gets this error, and a player who was being transferred comes back.
    Failed(&'static str),
    /// The target refused the message, with this reason if known. The match logic gets `refused`, and a player in transfer comes back.
    Refused(Option<String>),
}

impl Absence {
    pub(super) fn fate(self) -> Fate {
        match self {
            Self::Gone => Fate::Failed("no_target"),
            Self::NoPost => Fate::Failed("unavailable"),
            Self::TooManyZones => Fate::Refused(Some("there are too many such zones".into())),
            Self::NotStarted => Fate::Refused(Some("the zone did not start".into())),
            Self::NotWoken => Fate::Refused(Some("it sleeps and cannot be woken".into())),
        }
    }
}

impl Mailbox {
    /// Resolves the target of a message that is new, or was in the outbox when the match resumed. Returns the `Addressed` event, unless the
    /// message is already addressed or its target is a name that must be looked up.
    pub(super) fn resolve_target(
        &mut self,
        part: &HostPart,
        id: EffectId,
        effect: &Effect,
        out: &mut Vec<RoomEffect>,
    ) -> Option<Event> {
        let destination = effect.mail_target()?;
        if part.posted().values().any(|posted| posted.effect == id) {
            self.is_due = true;
            // A previous owner of the match may have sent it.
            self.inherited.extend(part.posted().keys());
        } else if let Ok(to) = destination.parse() {
            return Some(Event::Addressed { effect: id, to });
        } else {
            self.look_up(destination, out);
        }
        None
    }

    fn look_up(&mut self, name: &str, out: &mut Vec<RoomEffect>) {
        if !self.lookups.contains_key(name) {
            self.lookups.insert(name.to_owned(), false);
            out.push(RoomEffect::Find { name: name.to_owned() });
        }
    }

    /// Sends mail that may be lost.
    pub(super) fn send_lossy(
        &mut self,
        part: &HostPart,
        kin: &Kin,
        (target, data): (&str, &Bytes),
        out: &mut Vec<RoomEffect>,
    ) {
        let (to, is_unknown) = match target.parse() {
            Ok(to) => (Some(to), false),
            Err(_) => self.lossy.route(part.now_ms(), target, data),
        };
        if is_unknown && self.lookups.len() < LOOKUPS_MAX {
            self.look_up(target, out);
        }
        out.extend(to.map(|to| lossy_mail(part, kin, to, data.clone())));
    }

    /// Completes the look-up of a match name, and returns the messages that waited for it, in order. If a transfer names a zone of this
    /// world that does not exist, they keep waiting while that zone is created.
    pub(super) fn found(
        &mut self,
        part: &HostPart,
        kin: &Kin,
        (name, found): (&str, Result<MatchId, Absence>),
        out: &mut Vec<RoomEffect>,
    ) -> Vec<EffectId> {
        let Some(was_summoned) = self.lookups.remove(name) else {
            return Vec::new();
        };
        let kept = self.lossy.found(name, found.ok());
        out.extend(kept.map(|(to, data)| lossy_mail(part, kin, to, data)));
        let numbered: BTreeSet<EffectId> = part.posted().values().map(|posted| posted.effect).collect();
        let is_meant =
            |(id, effect): &(&EffectId, &Effect)| effect.mail_target() == Some(name) && !numbered.contains(id);
        let waiting = part.outbox().iter().filter(is_meant);
        let is_of_world = name
            .split_once('/')
            .is_some_and(|(world, _)| kin.world.as_deref() == Some(world));
        let has_traveller = || {
            waiting
                .clone()
                .any(|(_, effect)| matches!(effect, Effect::Transfer { .. }))
        };
        if found == Err(Absence::Gone) && !was_summoned && is_of_world && has_traveller() {
            self.lookups.insert(name.to_owned(), true);
            out.push(RoomEffect::Summon { name: name.to_owned() });
            return Vec::new();
        }
        waiting.map(|(id, _)| *id).collect()
    }

    /// Records that a message has been given its number, and is due to be sent.
    pub(super) fn addressed(&mut self) {
        self.is_due = true;
    }

    /// Whether a numbered message is waiting to be sent for the first time.
    pub(super) fn is_due(&self) -> bool {
        self.is_due
    }

    /// Leaves the messages for the next [`Mailbox::send`].
    pub(super) fn postpone(&mut self) {
        self.is_due = false;
    }

    /// Sends the messages that may be sent. With `resend`, those without a receipt are resent too. A transfer from a running zone waits for
    /// its player's database writes, and later mail waits behind it.
    pub(super) fn send(&mut self, now_ms: u64, game: &Match, kin: &Kin, resend: bool, out: &mut Vec<RoomEffect>) {
        self.is_due = false;
        let (part, awaits_writes) = (game.part(), kin.world.is_some() && game.is_running());
        let mut under_way: BTreeMap<MatchId, (u64, u64, usize)> = BTreeMap::new();
        for (number, Posted { effect, to }) in part.posted() {
            let (held, after, count) = under_way.entry(*to).or_insert((*number, 0, 0));
            let is_new = !self.sent.contains(number);
            let waits = |mail| awaits_writes && is_new && waits_for_writes(part, effect.event, mail);
            if *count < IN_FLIGHT_MAX && part.outbox().get(effect).is_some_and(waits) {
                (*count, self.is_due) = (IN_FLIGHT_MAX, true);
            }
            if *count < IN_FLIGHT_MAX
                && (is_new || resend)
                && let Some(body) = part.outbox().get(effect).and_then(mail_body)
            {
                self.sent.insert(*number);
                out.push(RoomEffect::Mail(Box::new(MailMessage {
                    from: part.start().match_id,
                    to: *to,
                    number: *number,
                    after: *after,
                    held: *held,
                    body,
                    sender: Some(senders::as_sender(part, kin)),
                })));
            }
            *after = *number;
            *count += 1;
        }
        // New mail must not put the time off: all of it waits behind a message that was lost.
        let resend_at_ms = self
            .resend_at_ms
            .filter(|_| !resend)
            .unwrap_or(now_ms + RESEND_AFTER_MS);
        self.resend_at_ms = (!part.posted().is_empty()).then_some(resend_at_ms);
    }

    /// Records that the message with this number was sent to a node, so it may have arrived.
    pub(super) fn routed(&mut self, number: u64) {
        if number != 0 {
            *self.routed.entry(number).or_default() += 1;
        }
    }

    /// Records that one transmission of a message failed, because the target was not on that node. Called at most once per transmission.
    pub(super) fn not_received(&mut self, number: u64) {
        if let Some(times) = self.routed.get_mut(&number) {
            *times -= 1;
            if *times == 0 {
                self.routed.remove(&number);
            }
        }
    }

    /// Decides the result of a message whose target is gone. If it was never sent, it fails with an error, and a transferred player comes
    /// back. Otherwise it may have arrived. Such a player does not come back to a consistent zone, where that could duplicate their
    /// possessions.
    pub(super) fn fate_without_target(
        &mut self,
        part: &HostPart,
        (number, effect): (u64, EffectId),
        absence: Absence,
    ) -> Fate {
        let is_transfer = matches!(part.outbox().get(&effect), Some(Effect::Transfer { .. }));
        let may_have_arrived = self.routed.contains_key(&number) || self.inherited.contains(&number);
        self.forget(number);
        match may_have_arrived && (!is_transfer || part.is_consistent()) {
            true => Fate::Settled,
            false => absence.fate(),
        }
    }

    /// Decides the result of a message from its target's receipt. `None` while the message may still arrive.
    pub(super) fn fate_by_receipt(&mut self, number: u64, receipt: &Receipt) -> Option<Fate> {
        if number > receipt.last {
            return receipt.is_over.then(|| {
                self.forget(number);
                Absence::Gone.fate()
            });
        }
        self.forget(number);
        let reason = receipt.reasons.iter().find(|(refused, _)| *refused == number);
        Some(match receipt.refused.contains(&number) {
            true => Fate::Refused(reason.map(|(_, reason)| reason.clone())),
            false => Fate::Settled,
        })
    }

    fn forget(&mut self, number: u64) {
        self.sent.remove(&number);
        self.routed.remove(&number);
        self.inherited.remove(&number);
    }

    /// When mail without a receipt is resent.
    pub(super) fn due_ms(&self) -> Option<u64> {
        self.resend_at_ms
    }

    /// Whether mail waits for its target to be found, or for a receipt.
    pub(super) fn has_mail(&self, part: &HostPart) -> bool {
        !self.lookups.is_empty() || !part.posted().is_empty()
    }
}

/// The number and the effect of each message to this match that has no receipt.
pub(super) fn posted_to(part: &HostPart, to: MatchId) -> Vec<(u64, EffectId)> {
    let posted = part.posted().iter().filter(|(_, posted)| posted.to == to);
    posted.map(|(number, posted)| (*number, posted.effect)).collect()
}

/// The event that answers a message with an error.
pub(super) fn failure_of(part: &HostPart, effect: EffectId, error: &str) -> Option<Event> {
    Some(Event::Answer {
        request: part.outbox().get(&effect)?.request()?,
        effect: Some(effect),
        outcome: Err(error.into()),
    })
}

/// Whether a message from another match is new, and all before it have arrived.
pub(super) fn is_next(part: &HostPart, message: &MailMessage) -> bool {
    let last = part.last_mail_from(message.from);
    message.number > last && message.after <= last
}

/// The event that gives a message from another match to the match logic.
pub(super) fn event_of(game: &Match, message: MailMessage) -> Event {
    let (stamp, module) = (senders::stamp_of(&message), message.sender.map(|sender| sender.module));
    match message.body {
        MailBody::Tell { data } => Event::Receive {
            sender: sender::text(message.from, module.as_deref(), game.module().manifest()),
            data,
            stamp: Some(stamp).filter(|stamp| stamp.number != 0),
        },
        MailBody::Player(traveller) => Event::Arrive {
            stamp,
            traveller: *traveller,
            module,
            seat: Some(game.part().next_seat()),
        },
    }
}

/// The receipt for everything that has arrived from this sender so far.
pub(super) fn receipt_for(part: &HostPart, sender: MatchId, is_over: bool, epoch: u64) -> Receipt {
    let mark = part.mark(sender);
    Receipt {
        from: part.start().match_id,
        to: sender,
        last: mark.last,
        refused: mark.refused.into_iter().collect(),
        reasons: mark.reasons.into_iter().collect(),
        is_over,
        epoch,
    }
}

fn lossy_mail(part: &HostPart, kin: &Kin, to: MatchId, data: Bytes) -> RoomEffect {
    RoomEffect::Mail(Box::new(MailMessage {
        from: part.start().match_id,
        to,
        number: 0,
        after: 0,
        held: 0,
        body: MailBody::Tell { data },
        sender: Some(senders::as_sender(part, kin)),
    }))
}

fn mail_body(effect: &Effect) -> Option<MailBody> {
    match effect {
        Effect::Tell { data, .. } => Some(MailBody::Tell { data: data.clone() }),
        _ => effect
            .traveller()
            .map(|traveller| MailBody::Player(Box::new(traveller))),
    }
}
