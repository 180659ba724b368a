//! The end of a match: everyone who has a seat is told how it ended, and waiting requests are answered.

use rookery_protocol::client::{LastCommits, PayloadOut, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::Over;
use rookery_runtime::matches::event::TrapKind;

use super::MatchLink;
use super::frames::incarnation_of;
use super::refusals::{closed, input_failed};
use super::requests::PendingKind;
use crate::encoded::EncodedOnce;
use crate::listener::Listener;
use crate::settlement::receipt_of;

impl<L: Listener> MatchLink<L> {
    /// Ends the link when the match is over and has no owner that could answer: everyone here is told how it ended, and
    /// leaves.
    pub fn end_without_owner(&mut self, over: &Over) {
        self.end(over, self.last);
        if let Some(ending) = &self.ending {
            for (_, pending) in std::mem::take(&mut self.pending) {
                pending.end(self.match_id, ending);
            }
        }
        self.over = true;
    }

    /// The match is over: everyone in it is told how it ended, and leaves. A connection that follows its player still
    /// waits for the owner's answer, because the player may have been transferred before the end, which has this `seq`.
    pub(super) fn end(&mut self, over: &Over, seq: u64) {
        if self.ending.is_some() {
            return;
        }
        let match_id = self.match_id;
        let message = match (over, &self.head) {
            (Over::Ended { result, commits }, Some(head)) => ServerMessage::MatchEnded {
                target: match_id,
                result: PayloadOut {
                    codec: head.codec,
                    bytes: result.clone(),
                },
                commits: *commits,
                receipt: (*commits == Some(LastCommits::Unconfirmed)).then(|| receipt_of(incarnation_of(seq), result)),
            },
            (Over::Ended { .. }, None) | (Over::Lost, _) => ServerMessage::MatchLost { target: match_id },
            (Over::Failed { reason }, _) => ServerMessage::MatchFailed {
                target: match_id,
                reason: reason.clone(),
            },
        };
        let unanswered = match over {
            Over::Failed { reason } if TrapKind::ALL.iter().any(|kind| kind.as_str() == reason) => input_failed(reason),
            Over::Failed { .. } | Over::Ended { .. } | Over::Lost => closed(Some(&message)),
        };
        let mut shared = EncodedOnce::default();
        for (_, mut local) in std::mem::take(&mut self.seats) {
            local.flush_ack(match_id);
            local.session.forget_match(match_id);
            let frame = shared.frame(local.session.encoding(), |encoding| message.encode(None, encoding));
            local.session.push(frame);
            if let ServerMessage::MatchEnded {
                receipt: Some(receipt), ..
            } = &message
            {
                local.session.await_settlement(match_id, *receipt);
            }
            local.refuse_waiting(&unanswered);
        }
        self.detaching.clear();
        for (_, pending) in self.pending.extract_if(.., |_, pending| pending.moved_from().is_none()) {
            match pending.kind {
                PendingKind::Join(_) => pending.refuse(match_id, self.last, closed(Some(&message))),
                PendingKind::Leave { .. } => pending
                    .session
                    .send(pending.id, &ServerMessage::MatchLeft { target: match_id }),
            }
        }
        self.ending = Some(message);
    }

    /// Nobody knows the match: joins are refused, and players who had a seat are told that the match is lost.
    pub fn not_found(&mut self) {
        for (_, pending) in std::mem::take(&mut self.pending) {
            pending.refuse(
                self.match_id,
                self.last,
                Refusal::new(ErrorCode::MatchNotFound, "there is no such match"),
            );
        }
        self.end_without_owner(&Over::Lost);
    }
}
