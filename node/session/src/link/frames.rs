//! Handles frames from a match's owner: checks their order, detects gaps, and applies each item in them to the link.

use std::sync::Arc;

use rookery_protocol::NodeLife;
use rookery_protocol::client::ServerMessage;
use rookery_protocol::peer::{DownFrame, Item, UpBody};
use rookery_runtime::matches::part::SEQ_PER_INCARNATION;

use super::JoinOptions;
use super::ending::EndSource;
use super::input_queue::Pace;
use super::refusals::{not_joined, unavailable};
use super::requests::{Pending, PendingKind};
use super::{MatchLink, RESEND_AFTER_MS, Route, Uplink};
use crate::listener::{Listener, Moved};

impl<L: Listener> MatchLink<L> {
    /// Handles a frame from the owner.
    pub(crate) fn receive_frame(&mut self, now_ms: u64, from: &NodeLife, frame: DownFrame, uplink: &impl Uplink) {
        if frame.stream != self.stream || self.over {
            return;
        }
        let mut is_new_owner = false;
        // The next epoch of the same owner is that of a new backup. The owner has the inputs that it was sent.
        let has_inputs =
            matches!(&self.route, Route::Known { owner, epoch } if owner == from && epoch + 1 == frame.epoch);
        let pace = (!has_inputs).then_some(Pace::FirstAhead);
        match &self.route {
            Route::Known { epoch, .. } | Route::Locating { epoch } if frame.epoch < *epoch => return,
            Route::Known { owner, epoch } if owner == from && *epoch == frame.epoch => {}
            Route::Known { .. } | Route::Locating { .. } => {
                self.route = Route::Known {
                    owner: from.clone(),
                    epoch: frame.epoch,
                };
                is_new_owner = true;
            }
        }
        (self.is_in_doubt, self.silent_since_ms) = (false, None);
        if let Some(why) = &frame.waits {
            return self.tell_paused(why);
        }
        if incarnation_of(frame.last) > incarnation_of(self.last) {
            self.begin_incarnation();
        }
        let reset = frame.items.iter().any(|item| matches!(item, Item::Reset { .. }));
        if frame.prev > self.last && !reset {
            // A frame was lost in between.
            if is_new_owner
                || self
                    .resuming_since_ms
                    .is_none_or(|since_ms| now_ms >= since_ms + RESEND_AFTER_MS)
            {
                self.resuming_since_ms = Some(now_ms);
                uplink.send(from, self.match_id, self.stream, UpBody::Resume { last: self.last });
                // It may also have said that another connection took over a seat of ours.
                self.report_seats(from, uplink);
            }
            if is_new_owner {
                self.resend_with(now_ms, pace, uplink);
            }
            return;
        }
        self.resuming_since_ms = None;
        if let Some(head) = frame.head {
            // The stream starts, or starts again. Outputs are resent after a loss, but other answers are not: whether
            // inputs without a number were applied may stay unknown.
            for local in self.seats.values_mut() {
                local.doubt_unnumbered(now_ms);
            }
            if !head.synced {
                self.end_state(now_ms, frame.last);
            }
            self.head = Some(head);
        }
        for (seat, local) in &mut self.seats {
            let Some(served) = &frame.served else { break };
            let index = served.binary_search_by_key(seat, |(seat, _)| *seat);
            local.served_to = local.heard_to(self.last);
            local.is_unserved = index.map_or(true, |index| served[index].1 >= self.last);
        }
        for (seat, pace) in frame.paces {
            self.advise(now_ms, seat, pace);
        }
        for item in frame.items {
            self.confirmation.note(&item);
            self.handle_item(now_ms, item, frame.last, from, uplink);
        }
        if frame.served.is_some() && self.ending.is_none() && self.seats.values().any(|local| local.is_unserved) {
            self.report_seats(from, uplink);
        }
        self.last = self.last.max(frame.last);
        if self.paused_for.take().is_some() && !reset {
            self.notify_resumed();
        }
        if self.ending.is_some() && !self.has_open_transfers() {
            self.over = true;
        }
        if self.over {
            // The owner may forget the match now.
            uplink.send(from, self.match_id, self.stream, UpBody::Confirm { last: self.last });
        } else if is_new_owner {
            self.resend_with(now_ms, pace, uplink);
        }
    }

    fn handle_item(&mut self, now_ms: u64, item: Item, frame_last: u64, from: &NodeLife, uplink: &impl Uplink) {
        match item {
            Item::Output(output) => {
                if output.seq > self.last {
                    self.last = output.seq;
                    self.deliver(now_ms, &output, uplink);
                }
            }
            Item::Ack { seat, n, seq } => self.acknowledged(now_ms, seat, n, seq, uplink),
            Item::Applied { seat, id } => {
                if let Some(local) = self.seats.get_mut(&seat)
                    && let Some(index) = local.unnumbered.iter().position(|input| input.id == id)
                {
                    local.unnumbered.swap_remove(index);
                    let applied = ServerMessage::MatchApplied {
                        target: self.match_id,
                        n: None,
                        data: None,
                    };
                    local.session.send(Some(id), &applied);
                }
            }
            Item::Failed { seat, n, id, reason } => {
                if let Some(local) = self.seats.get_mut(&seat) {
                    local.input_failed(n, id, &reason);
                }
            }
            Item::Resend { seat, n } => self.input_missing(now_ms, seat, n, from, uplink),
            Item::Refused { req, refusal } => self.refuse_pending(req, refusal),
            Item::Returned { req, reason } => self.tell_returned(req, reason),
            Item::AskPassword { req, hash } => self.ask_password(req, hash),
            Item::AskGate { req, gated } => self.ask_gate(req, *gated),
            Item::Dismissed { req, dismissal } => self.dismiss(req, *dismissal),
            Item::Contested { req, held } => {
                // A connection that has closed must not take over the seat.
                let is_there = |pending: &&mut Pending<L>| !pending.session.is_closed();
                if let Some(pending) = self.pending.get_mut(&req).filter(is_there) {
                    pending.contested = Some(held);
                    pending.sent_at_ms = now_ms;
                    self.send_pending(now_ms, req, &self.pending[&req], uplink);
                }
            }
            Item::Moved { req, to, owner, epoch } => {
                if let Some(pending) = self.pending.remove(&req)
                    && let PendingKind::Join(JoinOptions {
                        role,
                        moved_from: Some(moved_from),
                        ..
                    }) = pending.kind
                {
                    pending.session.forget_match(self.match_id);
                    let moved = Moved {
                        from: moved_from,
                        to,
                        owner,
                        epoch,
                        role,
                    };
                    pending.session.follow(moved);
                }
            }
            // Another connection may have the seat here by now. The answer is not about that one.
            Item::Left { req, .. } if self.detaching.remove(&req).is_some() => {}
            Item::Left { req, seat } => {
                if let Some(pending) = self.pending.remove(&req) {
                    let session = &pending.session;
                    // The answer may be so late that the session has another seat, or has asked for one.
                    let mut others = self.seats.iter().filter(|(other, _)| **other != seat);
                    if !others.any(|(_, local)| Arc::ptr_eq(&local.session, session)) {
                        match self.is_joining(session) {
                            true => session.lose_seat(self.match_id),
                            false => session.forget_match(self.match_id),
                        }
                    }
                    session.send(pending.id, &ServerMessage::MatchLeft { target: self.match_id });
                }
                // A request that was resent is answered twice, and the second answer may find a later connection too.
                if self.seats.get(&seat).is_some_and(|local| local.is_leaving)
                    && let Some(mut local) = self.seats.remove(&seat)
                {
                    local.refuse_waiting(&not_joined());
                }
            }
            Item::Replaced {
                seat,
                attachment,
                is_resumed,
            } => {
                let replaced = self.seats.get(&seat).is_some_and(|local| local.number == attachment);
                if replaced && let Some(local) = self.seats.remove(&seat) {
                    match is_resumed {
                        true => {
                            // The socket is closed first. Its client may still send inputs on it, and would take a refusal as final.
                            local.session.replaced();
                            local.session.forget_match(self.match_id);
                        }
                        false => self.seat_replaced(local),
                    }
                }
            }
            Item::Gone { seat, attachment } => {
                let is_here = self.seats.get(&seat).is_some_and(|local| local.number == attachment);
                if is_here {
                    // The player may have been transferred without this gateway being told.
                    self.follow_player(now_ms, seat, "restored", uplink);
                }
            }
            Item::Reset {
                seat,
                seq,
                n,
                values,
                players,
            } => {
                self.last = self.last.max(seq);
                if let (Some(local), Some(head)) = (self.seats.get_mut(&seat), &self.head) {
                    local.reset(self.match_id, head, seq, n, players, &values);
                }
                self.feed_seat(now_ms, seat);
            }
            Item::Over(over) => {
                self.feed_last(now_ms);
                self.end(&over, frame_last, EndSource::Stream(from));
            }
            // It has a stream of its own.
            Item::Audience(_) => {}
            Item::Step(step) => self.state_step(now_ms, &step, from, uplink),
            Item::Snapshot(snapshot) => self.state_snapshot(now_ms, &snapshot, uplink),
        }
    }

    /// Resets the link because the match was restored from a state older than its announced outputs. Acknowledgements since that state are
    /// void. The clients resend their inputs from the number given in the reset that follows.
    pub(super) fn begin_incarnation(&mut self) {
        // The reset that follows tells the players that the match runs again.
        self.paused_for = None;
        self.forget_state();
        for local in self.seats.values_mut() {
            for id in local.inputs.ids() {
                local.session.refuse(Some(id), unavailable());
            }
            local.inputs.restart(0);
            local.ack = None;
            local.awaits_reset = true;
        }
    }

    /// Tells the players that the match is paused, when the gateway has found that out itself and not from the owner.
    pub(crate) fn notify_paused(&mut self, why: &str) {
        self.is_in_doubt = true;
        self.tell_paused(why);
    }

    /// Tells the players that the match is paused, once for each reason.
    fn tell_paused(&mut self, why: &str) {
        if self.paused_for.as_deref() == Some(why) {
            return;
        }
        self.paused_for = Some(why.to_owned());
        let message = ServerMessage::MatchWaiting {
            target: self.match_id,
            why: why.to_owned(),
        };
        let joining = self
            .pending
            .values()
            .filter(|pending| matches!(pending.kind, PendingKind::Join(_)));
        let seated = self.seats.values().map(|local| &local.session);
        for session in seated.chain(joining.map(|pending| &pending.session)) {
            session.send(None, &message);
        }
    }

    /// Tells the players that a paused match continues, by sending each an acknowledgement. The match may have no output to send that would
    /// show it.
    fn notify_resumed(&mut self) {
        let (match_id, seq) = (self.match_id, self.last);
        for local in self.seats.values_mut().filter(|local| !local.awaits_reset) {
            // An acknowledgement that was held for an output does the same and is newer.
            local.flush_ack(match_id);
            let n = local.inputs.acked();
            local.session.send(
                None,
                &ServerMessage::MatchAck {
                    target: match_id,
                    n,
                    seq,
                },
            );
        }
    }
}

/// The incarnation that an output's `seq` belongs to. A match starts a new incarnation when it is restored from an older state.
pub(super) fn incarnation_of(seq: u64) -> u64 {
    seq / SEQ_PER_INCARNATION
}
