//! Handles the end of a match on a gateway: everyone who has a seat is told how it ended, and pending requests are answered. A seat that
//! may have missed something is sent that first (`last_view`).

use std::sync::Arc;

use rookery_protocol::NodeLife;
use rookery_protocol::client::{LastCommits, PayloadOut, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::Over;
use rookery_protocol::trap::TrapKind;

use super::MatchLink;
use super::frames::incarnation_of;
use super::last_view::EndingSeat;
use super::refusals::{closed, input_failed};
use super::requests::PendingKind;
use crate::encoded::EncodedOnce;
use crate::listener::Listener;
use crate::settlement::receipt_of;

/// How a link learned that its match has ended.
#[derive(Clone, Copy)]
pub(super) enum EndSource<'a> {
    /// The end came in this owner's stream, after all outputs for the seats that the stream serves.
    Stream(&'a NodeLife),
    /// The end was read from the database, so any seat may have missed outputs. Holds the match's last node, or `None` if it was lost.
    Row(Option<&'a NodeLife>),
}

impl<L: Listener> MatchLink<L> {
    /// Ends the link when the match is over and has no owner that could answer: everyone here is told how it ended, and
    /// leaves.
    pub(crate) fn end_without_owner(&mut self, over: &Over) {
        self.end_by_row(over, None);
    }

    /// Ends the link because the database shows that the match is over. What the seats missed is fetched from `owner` first.
    pub(crate) fn end_by_row(&mut self, over: &Over, owner: Option<&NodeLife>) {
        self.end(over, self.last, EndSource::Row(owner));
        if let Some(ending) = &self.ending {
            for (_, pending) in std::mem::take(&mut self.pending) {
                pending.end(self.match_id, ending);
            }
        }
        self.over = true;
    }

    /// Ends the match for this gateway's sessions: everyone is told how it ended, and leaves. `seq` is the end's sequence number. A
    /// connection following a transferred player keeps waiting for the owner's answer, as the transfer may have preceded the end.
    pub(super) fn end(&mut self, over: &Over, seq: u64, source: EndSource<'_>) {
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
        let receipt = match &message {
            ServerMessage::MatchEnded { receipt, .. } => *receipt,
            _ => None,
        };
        let mut shared = EncodedOnce::default();
        for (seat, local) in std::mem::take(&mut self.seats) {
            let keeper = match source {
                _ if local.is_leaving => None,
                EndSource::Stream(owner) => {
                    (local.is_unserved || local.awaits_reset || self.lacks_state()).then_some(owner)
                }
                EndSource::Row(owner) => owner,
            };
            let session = Arc::clone(&local.session);
            session.forget_match(match_id);
            let ending = EndingSeat {
                match_id,
                since: local.heard_to(self.last),
                seat,
                local,
                end: shared.frame(session.encoding(), |encoding| message.encode(None, encoding)),
                receipt,
                unanswered: unanswered.clone(),
            };
            match keeper {
                Some(owner) => session.end_with_last_view(owner, ending.into_late()),
                None => ending.end(None),
            }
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

    /// Ends the link because the match is nowhere to be found: joins are refused, and seated players are told that it is lost.
    pub(crate) fn not_found(&mut self) {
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
