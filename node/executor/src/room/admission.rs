//! Who gets a new seat: the match's password and the module's gate `join` before it, and the match logic's `join` on it.
//!
//! Pure, as the room is. Invariants: no client gets a new seat in a match with a gate unless the gate of the running version has let it
//! pass. A player who is kicked within `join` is in no stream when the outputs of that call are collected. The event and its outputs are
//! the same as for any other player, so that every version replays them alike.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::Seat;
use rookery_protocol::client::{JoinRole, LeaveReason};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::output::{Audience, Body};
use rookery_protocol::peer::admission::{Dismissal, GateVerdict, GatedMatch};
use rookery_protocol::peer::{Item, JoinRequest, WirePayload};
use rookery_runtime::matches::machine::Applied;

use super::{Room, RoomEffect};

impl Room {
    /// Returns the answer to the gateway of a join that has not shown the match's password. A player whose seat has lapsed has shown it before.
    pub(super) fn pass_lock(&self, request: &JoinRequest) -> Result<(), Box<Item>> {
        let (req, terms) = (request.req, request.terms.as_ref());
        let has_shown = || terms.is_some_and(|terms| terms.is_unlocked) || self.lapse_of(request.player).is_some();
        if !self.game.part().start().is_locked || has_shown() {
            return Ok(());
        }
        Err(Box::new(match terms.and(self.config.password.as_deref()) {
            Some(hash) => Item::AskPassword { req, hash: hash.into() },
            None => {
                let message = "the match has a password, which your node is too old to check: connect to another one";
                let refusal = Refusal::new(ErrorCode::Unavailable, message);
                Item::Refused { req, refusal }
            }
        }))
    }

    /// Returns the data with which a join takes a new seat, or else the answer to its gateway.
    pub(super) fn pass_gate(&self, request: &JoinRequest) -> Result<WirePayload, Box<Item>> {
        let (module, req) = (self.game.module(), request.req);
        if !module.has_join_gate() {
            return Ok(request.ctx.clone());
        }
        Err(Box::new(match &request.gate {
            Some(GateVerdict::Passed { digest, data }) if *digest == module.digest() => {
                return Ok(data.as_ref().unwrap_or(&request.ctx).clone());
            }
            // After an upgrade the new version is asked: its `join` may expect other data.
            Some(_) => Item::AskGate {
                req,
                gated: Box::new(GatedMatch {
                    module: self.head.module.clone(),
                    digest: module.digest(),
                    codec: self.head.codec,
                    label: self.game.part().label().to_vec(),
                }),
            },
            None => {
                let message = "the match has a gate, which your node is too old to ask: connect to another one";
                let refusal = Refusal::new(ErrorCode::Unavailable, message);
                Item::Refused { req, refusal }
            }
        }))
    }

    /// The gate has refused this join. The match does not wait for a player whom it has invited.
    pub(super) fn withdraw_refused(&mut self, now_ms: u64, request: &JoinRequest, out: &mut Vec<RoomEffect>) {
        let mut invited = self.game.part().reservations().iter();
        if request.role == JoinRole::Player && invited.any(|invitee| invitee.player == request.player) {
            self.withdraw_invitation(now_ms, request.player, LeaveReason::Kicked, out);
        }
    }

    /// Takes the seat out of its stream if the join that was just applied has kicked its own player, and answers that join.
    pub(super) fn dismiss_if_kicked(&mut self, stream: usize, seat: Seat, request: &JoinRequest) {
        let Some(dismissal) = dismissal_of(&self.applied, seat) else {
            return;
        };
        let req = request.req;
        self.streams[stream].remove(seat);
        self.streams[stream].item(match request.gate {
            Some(_) => Item::Dismissed {
                req,
                dismissal: Box::new(dismissal),
            },
            // An older gateway sends the state to every seat that it is told of.
            None => Item::Refused {
                req,
                refusal: refused(dismissal.reason),
            },
        });
    }
}

/// The answer to a player whom the gate or the match logic has refused.
pub(super) fn refused(reason: String) -> Refusal {
    Refusal::new(ErrorCode::MatchRefused, "the match refused the player").with("reason", reason)
}

/// What a join has for its own player, if it has kicked them.
fn dismissal_of(applied: &Applied, seat: Seat) -> Option<Dismissal> {
    let mut own = (applied.outputs.iter()).filter(|output| output.audience == Audience::One(seat));
    let seating = own.next()?;
    let Body::Joined(joined) = &seating.body else {
        return None;
    };
    let (kicked_seq, reason) = own.clone().find_map(|output| match &output.body {
        Body::Kicked { reason } => Some((output.seq, reason.clone())),
        Body::Data { .. } | Body::Published { .. } | Body::Players { .. } | Body::Transferring | Body::Joined(_) => {
            None
        }
    })?;
    let messages = own.filter(|output| output.seq < kicked_seq && matches!(output.body, Body::Data { .. }));
    Some(Dismissal {
        player: joined.players.iter().find(|player| player.seat == seat)?.clone(),
        seq: seating.seq,
        at_ms: seating.at_ms,
        messages: messages.cloned().collect(),
        kicked_seq,
        reason,
    })
}
