//! A match's mail: the messages that it sends to other matches and receives from them, and players who are transferred
//! from one match to another.
//!
//! Pure, as the room is. Invariants: a message keeps its number and its target. The receiver takes each message once
//! and in the order of the numbers: a message names the one before it that the sender still holds, and the receiver
//! waits for that one. A sender drops a message only when it is acknowledged, or when it is certain that it never
//! arrived. A player whom the target refuses comes back. `senders.rs` says whose mail a match takes.
//!
//! A transfer: the player leaves with `Transferred`, and travels as a mail message. Their gateway gives the seat up and
//! asks the old owner where the player is. The target seats the player by an event that remembers the message's number,
//! so a message that arrives twice gets the same answer twice. With its receipt the old owner tells the gateway, which
//! asks the target in the same way; the first answer there has the outputs that the seat missed. If no connection
//! follows within 10 s the seat is away. From the first second on the target also notifies the connection itself, because
//! the old owner may have died. A refused player gets their seat back, whatever the match logic says. The old owner
//! remembers for two minutes where players went, and a match that finishes waits for players who may come back.

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::peer::{Item, JoinRequest, MailBody, MailMessage, Receipt, Standing};
use rookery_protocol::{MatchId, NodeLife, PlayerId, Seat};

use super::{Phase, Room, RoomEffect};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::{Event, Stamp};
use rookery_runtime::matches::part::Posted;
use rookery_runtime::matches::sender;

/// Messages to one match that have no receipt yet. More of them wait in the outbox, which is bounded for each match.
pub(crate) const IN_FLIGHT_MAX: usize = 64;

/// A message without a receipt is resent after this time: it may have met a full queue, or a match that was being
/// moved.
pub(crate) const RESEND_AFTER_MS: u64 = 1_000;

/// How long a player who has arrived may be without a connection before they count as away. The connection follows as
/// soon as the match that they left has the receipt.
const CLAIMED_WITHIN_MS: u64 = 10_000;

/// If a player's connection has not followed within this time, its node is told where the player is, and again after
/// each such interval: the match that the player left may be gone.
const NOTIFY_ARRIVAL_EVERY_MS: u64 = 1_000;

/// Owners that are remembered of the matches that players were transferred to. When there are more, all are forgotten:
/// whoever follows a player looks the match up.
const ROUTES_MAX: usize = 1_024;

/// What a room keeps of its mail besides the host's part. All of it may be lost with the room.
#[derive(Debug, Default)]
pub(super) struct Mailbox {
    /// A message has got its number, and was not sent yet.
    pub(super) is_due: bool,
    /// Names that are being looked up.
    lookups: BTreeSet<String>,
    /// Messages that this room has sent.
    sent: BTreeSet<u64>,
    /// Messages that were sent to a node, with the number of sendings of which it is not certain that they failed. Such
    /// a message may have arrived, whatever becomes known of its target later.
    routed: BTreeMap<u64, u32>,
    /// Messages that a previous owner of the match may have sent.
    inherited: BTreeSet<u64>,
    resend_at_ms: Option<u64>,
    /// Players who have arrived, and until when their connection may follow. Seat numbers rise, so the first entry is due first.
    expected: BTreeMap<Seat, u64>,
    /// Players who have arrived from another match and whose connection has not followed yet. `notify_at_ms` is when
    /// their nodes are told next.
    arrivals: BTreeMap<Seat, Arrival>,
    notify_at_ms: Option<u64>,
    /// The owners of the matches that players were transferred to, as of the receipt.
    routes: BTreeMap<MatchId, (NodeLife, u64)>,
    /// Connections that wait to be told where their player is.
    followers: BTreeMap<PlayerId, Follower>,
}

/// A player who has arrived.
#[derive(Debug, Clone, Copy)]
struct Arrival {
    /// The match that they left.
    from: MatchId,
    at_ms: u64,
}

/// A connection that waits to be told where its player is.
#[derive(Debug, Clone)]
struct Follower {
    gateway: NodeLife,
    stream: u64,
    request: JoinRequest,
}

/// Why mail cannot be delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Absence {
    /// The target is over, or never existed.
    Gone,
    /// This node has no mail service.
    NoPost,
}

impl Mailbox {
    /// The seat's connection has followed.
    pub(super) fn claimed(&mut self, seat: Seat, player: PlayerId) {
        self.expected.remove(&seat);
        self.arrivals.remove(&seat);
        self.followers.remove(&player);
    }

    fn may_have_arrived(&self, number: u64) -> bool {
        self.routed.contains_key(&number) || self.inherited.contains(&number)
    }

    fn forget(&mut self, number: u64) {
        self.sent.remove(&number);
        self.routed.remove(&number);
        self.inherited.remove(&number);
    }
}

impl Room {
    /// Finds out where a message goes: it is new, or the match has resumed with it.
    pub(super) fn resolve_target(&mut self, id: EffectId, effect: &Effect, out: &mut Vec<RoomEffect>) {
        let Some(destination) = effect.mail_target() else {
            return;
        };
        if self.game.part().posted().values().any(|posted| posted.effect == id) {
            self.mail.is_due = true;
            // A previous owner of the match may have sent it.
            let numbers: Vec<u64> = self.game.part().posted().keys().copied().collect();
            self.mail.inherited.extend(numbers);
        } else if let Ok(to) = destination.parse() {
            self.follow_ups.push_back(Event::Addressed { effect: id, to });
        } else if self.mail.lookups.insert(destination.to_owned()) {
            out.push(RoomEffect::Find {
                name: destination.to_owned(),
            });
        }
    }

    /// The look-up of a name has ended. All waiting mail to that name is addressed to the match that was found, in its
    /// order, or answered with an error.
    pub fn found(&mut self, now_ms: u64, name: &str, found: Result<MatchId, Absence>, out: &mut Vec<RoomEffect>) {
        if !self.mail.lookups.remove(name) {
            return;
        }
        let part = self.game.part();
        let numbered: BTreeSet<EffectId> = part.posted().values().map(|posted| posted.effect).collect();
        let is_meant =
            |(id, effect): &(&EffectId, &Effect)| effect.mail_target() == Some(name) && !numbered.contains(id);
        let waiting: Vec<EffectId> = part.outbox().iter().filter(is_meant).map(|(id, _)| *id).collect();
        for effect in waiting {
            match found {
                Ok(to) => self.apply(now_ms, Event::Addressed { effect, to }, out),
                Err(absence) => self.bounce(effect, absence),
            }
        }
        self.begin_follow_ups(now_ms, out);
    }

    /// There is no such match any more, or never was. Mail that was never sent is answered with an error, and players
    /// come back. Of the rest it is unknown whether it arrived: it gets no answer.
    pub fn target_gone(&mut self, now_ms: u64, to: MatchId, absence: Absence, out: &mut Vec<RoomEffect>) {
        for (number, Posted { effect, .. }) in self.posted_to(to) {
            let is_transfer = matches!(self.game.part().outbox().get(&effect), Some(Effect::Transfer { .. }));
            if is_transfer || !self.mail.may_have_arrived(number) {
                self.bounce(effect, absence);
            } else {
                self.apply(now_ms, Event::Settled { effect }, out);
            }
            self.mail.forget(number);
        }
        self.begin_follow_ups(now_ms, out);
    }

    fn posted_to(&self, to: MatchId) -> Vec<(u64, Posted)> {
        let posted = self.game.part().posted().iter();
        posted
            .filter(|(_, posted)| posted.to == to)
            .map(|(number, posted)| (*number, *posted))
            .collect()
    }

    fn bounce(&mut self, effect: EffectId, absence: Absence) {
        let error = match absence {
            Absence::Gone => "no_target",
            Absence::NoPost => "unavailable",
        };
        self.answer_mail(effect, error);
    }

    /// Queues the answer as a follow-up, not as an event at once: if much mail goes nowhere, there are as many answers
    /// as the outbox holds.
    fn answer_mail(&mut self, effect: EffectId, error: &str) {
        let Some(request) = self.game.part().outbox().get(&effect).and_then(Effect::request) else {
            return;
        };
        self.follow_ups.push_back(Event::Answer {
            request,
            effect: Some(effect),
            outcome: Err(error.into()),
        });
    }

    /// Sends the messages that may be sent. With `resend`, those without a receipt are resent too.
    pub(super) fn send_mail(&mut self, now_ms: u64, resend: bool, out: &mut Vec<RoomEffect>) {
        self.mail.is_due = false;
        // The row must say `running` first. What concerns players is sent when the match is released.
        if self.phase == Phase::Starting {
            return;
        }
        let part = self.game.part();
        let mut under_way: BTreeMap<MatchId, (u64, u64, usize)> = BTreeMap::new();
        for (number, Posted { effect, to }) in part.posted() {
            let (held, after, count) = under_way.entry(*to).or_insert((*number, 0, 0));
            let is_new = !self.mail.sent.contains(number);
            if *count < IN_FLIGHT_MAX
                && (is_new || resend)
                && let Some(body) = part.outbox().get(effect).and_then(mail_body)
            {
                self.mail.sent.insert(*number);
                out.push(RoomEffect::Mail(Box::new(MailMessage {
                    from: part.start().match_id,
                    to: *to,
                    number: *number,
                    after: *after,
                    held: *held,
                    body,
                    sender: Some(self.as_sender()),
                })));
            }
            *after = *number;
            *count += 1;
        }
        self.mail.resend_at_ms = (!part.posted().is_empty()).then_some(now_ms + RESEND_AFTER_MS);
    }

    /// A message was sent to a node.
    pub fn mail_routed(&mut self, number: u64) {
        *self.mail.routed.entry(number).or_default() += 1;
    }

    /// The target was not on the node to which this message was sent. Called at most once for each sending.
    pub fn not_received(&mut self, number: u64) {
        if let Some(times) = self.mail.routed.get_mut(&number) {
            *times -= 1;
            if *times == 0 {
                self.mail.routed.remove(&number);
            }
        }
    }

    /// Resends the mail without a receipt: a connection was broken, or a target was found.
    pub fn resend_mail(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        if !self.game.part().posted().is_empty() {
            self.send_mail(now_ms, true, out);
        }
    }

    /// Takes a message from another match, and returns a receipt for everything that has arrived from there so far.
    pub fn take_mail(&mut self, now_ms: u64, from: &NodeLife, message: MailMessage, out: &mut Vec<RoomEffect>) {
        let sender = message.from;
        let stamp = Stamp {
            from: sender,
            number: message.number,
            held: message.held,
        };
        let last = self.game.part().mark(sender).last;
        if self.match_end.is_none() && message.number > last && message.after <= last {
            let module = message.sender.as_ref().map(|sender| sender.module.as_str());
            match message.body {
                _ if !self.accepts(message.sender.as_ref()) => self.refuse_mail(now_ms, stamp, &message, out),
                MailBody::Tell { data } => {
                    let sender = sender::text(sender, module, self.game.module().manifest());
                    let stamp = Some(stamp);
                    self.apply(now_ms, Event::Receive { sender, data, stamp }, out);
                }
                // The sender resends it.
                MailBody::Player(_) if self.is_starting() => {}
                MailBody::Player(traveller) => {
                    let player = traveller.player;
                    let traveller = *traveller;
                    let module = module.filter(|_| !self.has_copy_before_0_3).map(str::to_owned);
                    self.apply(
                        now_ms,
                        Event::Arrive {
                            stamp,
                            traveller,
                            module,
                            seat: Some(self.game.part().next_seat()),
                        },
                        out,
                    );
                    self.applied.refused = None;
                    self.expect_connection(now_ms, player, Some(sender));
                }
            }
            self.run_follow_ups(now_ms, out);
        }
        let mark = self.game.part().mark(sender);
        out.push(RoomEffect::Receipt {
            to: from.clone(),
            receipt: Receipt {
                from: self.id(),
                to: sender,
                last: mark.last,
                refused: mark.refused.into_iter().collect(),
                is_over: self.match_end.is_some(),
                epoch: self.config.epoch,
            },
        });
    }

    /// The player has a seat, and their connection must follow.
    fn expect_connection(&mut self, now_ms: u64, player: PlayerId, from: Option<MatchId>) {
        let part = self.game.part();
        let seat = part.seat_of(player);
        if let Some(seat) = seat.filter(|seat| part.seat(*seat).is_some_and(|seated| seated.is_unclaimed)) {
            self.mail.expected.insert(seat, now_ms + CLAIMED_WITHIN_MS);
            if let Some(from) = from {
                self.mail.arrivals.insert(seat, Arrival { from, at_ms: now_ms });
                self.mail.notify_at_ms.get_or_insert(now_ms + NOTIFY_ARRIVAL_EVERY_MS);
            }
        }
    }

    /// Drops the messages that have arrived, and answers those that never will.
    pub fn receipt(&mut self, now_ms: u64, from: &NodeLife, receipt: Receipt, out: &mut Vec<RoomEffect>) {
        for (number, Posted { effect, .. }) in self.posted_to(receipt.from) {
            if number > receipt.last {
                if receipt.is_over {
                    self.bounce(effect, Absence::Gone);
                }
                continue;
            }
            self.mail.forget(number);
            if receipt.refused.contains(&number) {
                self.answer_mail(effect, "refused");
                continue;
            }
            let traveller = self.game.part().outbox().get(&effect).and_then(Effect::traveller);
            if traveller.is_some() {
                if self.mail.routes.len() >= ROUTES_MAX {
                    self.mail.routes.clear();
                }
                self.mail.routes.insert(receipt.from, (from.clone(), receipt.epoch));
            }
            self.apply(now_ms, Event::Settled { effect }, out);
            self.run_follow_ups(now_ms, out);
            if let Some(traveller) = traveller {
                self.answer_follower(now_ms, traveller.player, out);
            }
        }
        self.begin_follow_ups(now_ms, out);
        // Messages that waited for room in the window are sent now.
        self.send_mail(now_ms, false, out);
    }

    fn send_moved(&mut self, gateway: &NodeLife, stream: u64, req: u64, to: MatchId) {
        // The owner may be unknown: this match has moved since. The gateway is given itself as the owner then. It gets
        // the same answer as from any wrong owner, and looks the match up.
        let known = self.mail.routes.get(&to).cloned();
        let (owner, epoch) = known.unwrap_or_else(|| (gateway.clone(), 0));
        if let Some(index) = self.open_stream(gateway, stream) {
            self.streams[index].item(Item::Moved { req, to, owner, epoch });
        }
    }

    /// A player was refused by the target and is back: connections that wait for the player are answered.
    pub(super) fn player_returned(&mut self, now_ms: u64, player: PlayerId, out: &mut Vec<RoomEffect>) {
        self.expect_connection(now_ms, player, None);
        self.answer_follower(now_ms, player, out);
    }

    /// A transfer of this player is settled. By now the player may have come back, or be in another transfer.
    fn answer_follower(&mut self, now_ms: u64, player: PlayerId, out: &mut Vec<RoomEffect>) {
        if let Some(Follower {
            gateway,
            stream,
            request,
        }) = self.mail.followers.remove(&player)
        {
            self.follow(now_ms, &gateway, stream, request, out);
        }
    }

    /// The connection of a player who was transferred asks where the player is. Returns false if this match does not
    /// know.
    pub(super) fn follow(
        &mut self,
        now_ms: u64,
        gateway: &NodeLife,
        stream: u64,
        request: JoinRequest,
        out: &mut Vec<RoomEffect>,
    ) -> bool {
        let player = request.player;
        let part = self.game.part();
        if let Some(seat) = part.seat_of(player).filter(|_| self.match_end.is_none()) {
            if let Some(index) = self.open_stream(gateway, stream) {
                self.rejoin(now_ms, index, seat, request, out);
            }
            return true;
        }
        if part.transfer_of(player).is_some() {
            let gateway = gateway.clone();
            let follower = Follower {
                gateway,
                stream,
                request,
            };
            self.mail.followers.insert(player, follower);
            return true;
        }
        if let Some(to) = part.forward_of(player) {
            self.send_moved(gateway, stream, request.req, to);
            return true;
        }
        false
    }

    /// What a player is to this match.
    pub fn standing_of(&self, player: PlayerId) -> Standing {
        let part = self.game.part();
        if self.match_end.is_none() && part.seat_of(player).is_some() {
            Standing::Seated
        } else if part.transfer_of(player).is_some() {
            Standing::OnTheWay
        } else {
            part.forward_of(player).map_or(Standing::Unknown, Standing::Went)
        }
    }

    /// When the mail has something to do.
    pub(super) fn mail_due_ms(&self) -> Option<u64> {
        let claimed = self.mail.expected.values().next().copied();
        let due = [self.mail.resend_at_ms, self.mail.notify_at_ms, claimed];
        due.into_iter().flatten().min()
    }

    /// Resends mail without a receipt, and marks players as away whose connection has not followed.
    pub(super) fn wake_mail(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        if self.mail.resend_at_ms.is_some_and(|at_ms| now_ms >= at_ms) {
            self.send_mail(now_ms, true, out);
        }
        if self.mail.notify_at_ms.is_some_and(|at_ms| now_ms >= at_ms) {
            self.notify_arrivals(now_ms, out);
        }
        while let Some((seat, _)) = self
            .mail
            .expected
            .first_key_value()
            .filter(|(_, by_ms)| now_ms >= **by_ms)
        {
            let seat = *seat;
            self.mail.expected.remove(&seat);
            let is_unclaimed = self.game.part().seat(seat).is_some_and(|seated| seated.is_unclaimed);
            if is_unclaimed && self.phase == Phase::Running {
                self.mark_away(now_ms, seat, out);
            }
        }
    }

    /// Tells the nodes of players who have arrived, and whose connections have not followed in time, where their
    /// players are.
    fn notify_arrivals(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let part = self.game.part();
        let is_heard = self.phase == Phase::Running;
        self.mail.arrivals.retain(|seat, Arrival { from, at_ms }| {
            let seated = part.seat(*seat).filter(|seated| seated.is_unclaimed && is_heard);
            let Some(attachment) = seated.and_then(|seated| seated.attachment.as_ref()) else {
                return false;
            };
            if now_ms >= *at_ms + NOTIFY_ARRIVAL_EVERY_MS {
                out.push(RoomEffect::Arrived {
                    to: NodeLife {
                        name: attachment.node.clone(),
                        generation: attachment.generation,
                    },
                    from: *from,
                    session: attachment.session,
                });
            }
            true
        });
        self.mail.notify_at_ms = (!self.mail.arrivals.is_empty()).then_some(now_ms + NOTIFY_ARRIVAL_EVERY_MS);
    }

    /// Whether mail waits for its target to be found, or for a receipt.
    pub(super) fn has_mail(&self) -> bool {
        !self.mail.lookups.is_empty() || !self.game.part().posted().is_empty()
    }
}

fn mail_body(effect: &Effect) -> Option<MailBody> {
    match effect {
        Effect::Tell { data, .. } => Some(MailBody::Tell { data: data.clone() }),
        _ => effect
            .traveller()
            .map(|traveller| MailBody::Player(Box::new(traveller))),
    }
}

#[cfg(test)]
mod tests;
