//! Sends a client its last view of an ended match, and then the end. The last view has everything that the match's stream did not deliver:
//! outputs, roster, published values and synced state. `hub::last_view` fetches it.

use bytes::Bytes;
use rookery_protocol::client::{MatchJoined, ResumedMatch, ServerMessage};
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::last_view::LastView;
use rookery_protocol::{MatchId, Seat};

use super::delivery::{send_missed, send_values};
use super::seats::{LocalSeat, answer_applied};
use super::state::{Feed, send_view};
use crate::listener::{LateSeat, Listener};

/// A seat in a match that is over, whose client has not been told yet. Every seat of a link becomes one of these when the match ends.
pub(super) struct EndingSeat<L> {
    pub(crate) match_id: MatchId,
    /// The sequence number of the last output that the client has.
    pub(crate) since: u64,
    pub(super) seat: Seat,
    pub(super) local: LocalSeat<L>,
    /// The encoded message that tells the client how the match ended.
    pub(super) end: Bytes,
    /// If the result was announced before it was written to the database, the receipt that identifies it.
    pub(super) receipt: Option<u64>,
    /// The answer to inputs that were not applied.
    pub(super) unanswered: Refusal,
}

impl<L: Listener> EndingSeat<L> {
    pub(super) fn into_late(self) -> LateSeat {
        LateSeat {
            match_id: self.match_id,
            player: self.local.session.player(),
            since: self.since,
            tell: Box::new(move |view| self.end(view)),
        }
    }

    /// Queues what the client missed (`view`), if anything, and then the message that ends the match.
    pub(crate) fn end(self, view: Option<&LastView>) {
        let (match_id, mut local) = (self.match_id, self.local);
        if let Some(view) = view.filter(|view| view.seat == self.seat) {
            for (n, reason) in &view.failed {
                local.input_failed(*n, None, reason);
            }
            if view.n > local.inputs.acked() {
                local.ack = Some((view.n, view.seq, 0));
                for input in local.inputs.acknowledge(view.n) {
                    answer_applied(&*local.session, match_id, &input);
                }
            }
            local.flush_ack(match_id);
            // A reset takes from a client the rows that it has as published values.
            let feed = local
                .feed
                .take()
                .filter(|feed| feed.has_frames() || view.missed.is_some());
            send(&*local.session, match_id, view, feed.map(|feed| *feed));
        }
        local.flush_ack(match_id);
        local.session.push(self.end);
        if let Some(receipt) = self.receipt {
            local.session.await_settlement(match_id, receipt);
        }
        local.refuse_waiting(&self.unanswered);
    }
}

/// Queues what a resuming client missed of an ended match after output `since`, then `end`. Returns its entry for `session.opened`.
pub(crate) fn resume(
    session: &impl Listener,
    target: MatchId,
    since: u64,
    view: &LastView,
    end: &ServerMessage,
) -> ResumedMatch {
    send(session, target, view, None);
    session.send(None, end);
    ResumedMatch {
        target,
        seat: view.seat,
        seq: since,
        n: view.n,
        codec: view.head.codec,
    }
}

/// Builds the `match.joined` answer for a client that joins an ended match to receive what it missed.
pub(crate) fn joined(target: MatchId, since: u64, at_ms: u64, view: &LastView) -> ServerMessage {
    ServerMessage::MatchJoined(MatchJoined {
        target,
        module: view.head.module.clone(),
        seat: view.seat,
        seq: since.min(view.seq),
        n: view.n,
        at: at_ms,
        players: view.players.clone(),
        codec: view.head.codec,
        tick_hz: view.head.tick_hz,
        rejoined: true,
        synced: view.head.synced,
        lasting: false,
    })
}

fn send(session: &impl Listener, target: MatchId, view: &LastView, feed: Option<Feed>) {
    match &view.missed {
        Some(missed) => send_missed(session, target, &view.head, missed),
        None => {
            let (seq, n, players) = (view.seq, view.n, view.players.clone());
            session.send(
                None,
                &ServerMessage::MatchReset {
                    target,
                    seq,
                    n,
                    players,
                },
            );
        }
    }
    send_values(session, target, &view.head, &view.values);
    send_view(session, target, view, feed);
}
