//! Sends a client that comes back after the end of its match what it has missed, as a link would have done before the end.

use rookery_protocol::MatchId;
use rookery_protocol::client::{ResumedMatch, ServerMessage};
use rookery_protocol::peer::last_view::LastView;

use super::delivery::{send_missed, send_values};
use super::state::send_view;
use crate::listener::Listener;

/// Queues what the client lacks after the output `since`, and then `end`. Returns the match for `session.opened`.
pub(crate) fn send(
    session: &impl Listener,
    target: MatchId,
    since: u64,
    view: LastView,
    end: &ServerMessage,
) -> ResumedMatch {
    let LastView { head, seat, n, seq, .. } = &view;
    match &view.missed {
        Some(missed) => send_missed(session, target, head, missed),
        None => {
            let (seq, n, players) = (*seq, *n, view.players.clone());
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
    send_values(session, target, head, &view.values);
    if let Some(snapshot) = &view.snapshot {
        send_view(session, target, *seat, head.codec, snapshot);
    }
    session.send(None, end);
    ResumedMatch {
        target,
        seat: *seat,
        seq: since,
        n: *n,
        codec: head.codec,
    }
}
