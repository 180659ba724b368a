//! Delivers a match's outputs to sessions. Each output is encoded once per encoding, and queued for every seat that it is addressed to.

use std::sync::Arc;

use rookery_protocol::MatchId;
use rookery_protocol::client::{PayloadOut, ServerMessage, encode_match_data};
use rookery_protocol::output::{Audience, Body, Output, PublishedValue};
use rookery_protocol::peer::MatchHead;

use super::refusals::not_joined;
use super::{MatchLink, Uplink};
use crate::encoded::EncodedOnce;
use crate::listener::Listener;

impl<L: Listener> MatchLink<L> {
    pub(super) fn deliver(&mut self, now_ms: u64, output: &Arc<Output>, uplink: &impl Uplink) {
        let match_id = self.match_id;
        let Some(head) = self.head.clone() else { return };
        match &output.body {
            Body::Joined(joined) => {
                self.complete_join(now_ms, output, joined, &head, uplink);
                self.feed_seat(now_ms, joined.seat);
            }
            Body::Data { data } => {
                let out = PayloadOut {
                    codec: head.codec,
                    bytes: data.clone(),
                };
                let mut shared = EncodedOnce::default();
                for (seat, local) in &mut self.seats {
                    if local.hears(*seat, output) {
                        local.ack_before_output(match_id);
                        let frame = shared.frame(local.session.encoding(), |encoding| {
                            encode_match_data(encoding, match_id, output.seq, output.at_ms, None, Some(&out), false)
                        });
                        local.session.push(frame);
                    }
                }
            }
            Body::Published { key, data } => {
                let out = data.as_ref().map(|data| PayloadOut {
                    codec: head.codec,
                    bytes: data.clone(),
                });
                let mut shared = EncodedOnce::default();
                for (seat, local) in &mut self.seats {
                    if local.hears(*seat, output) {
                        local.ack_before_output(match_id);
                        let frame = shared.frame(local.session.encoding(), |encoding| {
                            let removed = out.is_none();
                            let (seq, at_ms) = (output.seq, output.at_ms);
                            encode_match_data(encoding, match_id, seq, at_ms, Some(key), out.as_ref(), removed)
                        });
                        local.session.push_latest(match_id, Arc::clone(key), frame);
                    }
                }
            }
            Body::Players {
                joined,
                left,
                away,
                back,
            } => {
                let message = ServerMessage::MatchPlayers {
                    target: match_id,
                    seq: output.seq,
                    joined: joined.clone(),
                    left: left.clone(),
                    away: away.clone(),
                    back: back.clone(),
                };
                let mut shared = EncodedOnce::default();
                for (seat, local) in &self.seats {
                    if local.hears(*seat, output) {
                        let frame = shared.frame(local.session.encoding(), |encoding| message.encode(None, encoding));
                        local.session.push(frame);
                    }
                }
            }
            Body::Transferring => {
                let Audience::One(seat) = output.audience else { return };
                self.follow_player(now_ms, seat, "gone", uplink);
            }
            Body::Kicked { reason } => {
                let Audience::One(seat) = output.audience else { return };
                if let Some(mut local) = self.seats.remove(&seat) {
                    local.refuse_waiting(&not_joined());
                    local.session.forget_match(match_id);
                    let message = ServerMessage::MatchKicked {
                        target: match_id,
                        seq: output.seq,
                        reason: reason.clone(),
                    };
                    local.session.send(None, &message);
                }
            }
        }
    }
}

pub(super) fn send_values<L: Listener>(session: &L, match_id: MatchId, head: &MatchHead, values: &[PublishedValue]) {
    for value in values {
        let out = PayloadOut {
            codec: head.codec,
            bytes: value.data.clone(),
        };
        let encoding = session.encoding();
        let frame = encode_match_data(
            encoding,
            match_id,
            value.seq,
            value.at_ms,
            Some(&value.key),
            Some(&out),
            false,
        );
        session.push(frame);
    }
}

/// Sends the outputs from before the player's connection was attached, in their order.
pub(super) fn send_missed<L: Listener>(session: &L, match_id: MatchId, head: &MatchHead, missed: &[Arc<Output>]) {
    for output in missed {
        match &output.body {
            Body::Data { data } => {
                let out = PayloadOut {
                    codec: head.codec,
                    bytes: data.clone(),
                };
                let encoding = session.encoding();
                let (seq, at_ms) = (output.seq, output.at_ms);
                session.push(encode_match_data(
                    encoding,
                    match_id,
                    seq,
                    at_ms,
                    None,
                    Some(&out),
                    false,
                ));
            }
            Body::Players {
                joined,
                left,
                away,
                back,
            } => {
                let message = ServerMessage::MatchPlayers {
                    target: match_id,
                    seq: output.seq,
                    joined: joined.clone(),
                    left: left.clone(),
                    away: away.clone(),
                    back: back.clone(),
                };
                session.send(None, &message);
            }
            Body::Published { key, data: None } => {
                let encoding = session.encoding();
                let (seq, at_ms) = (output.seq, output.at_ms);
                session.push(encode_match_data(encoding, match_id, seq, at_ms, Some(key), None, true));
            }
            Body::Published { data: Some(_), .. } | Body::Kicked { .. } | Body::Transferring | Body::Joined(_) => {}
        }
    }
}
