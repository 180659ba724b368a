//! Frees the seat that a match reserves for a player who has left the queue after the match was formed.

use std::sync::Arc;
use std::time::Duration;

use rookery_cluster::context::NodeContext;
use rookery_cluster::peers::Peers;
use rookery_executor::room::TICKET_LEFT;
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::{MatchId, PlayerId};

/// The pause between two requests to the match's owner to free the seat, since the match may not have started yet. If all `ASKED_MAX`
/// requests fail, the seat becomes free when its reservation expires.
const ASK_AGAIN: Duration = Duration::from_millis(250);
const ASKED_MAX: usize = 40;

/// How long one request waits for its answer.
const ANSWERED_WITHIN: Duration = Duration::from_secs(1);

/// Asks the match's owner to free the player's reserved seat. Retries until it is freed, the match is over, or the retries run out.
pub(super) async fn free(context: Arc<NodeContext>, peers: Peers, match_id: MatchId, player: PlayerId) {
    for _ in 0..ASKED_MAX {
        match context.store().read_match(match_id).await {
            Ok(Some(row)) if row.status.is_live() => {
                let request = PeerRequest::Kick {
                    target: match_id,
                    player,
                    reason: TICKET_LEFT.into(),
                };
                let owner = row.configuration.owner.name;
                let answer = peers.ask(&owner, &request, ANSWERED_WITHIN).await;
                // Refused: the player has joined and left.
                if let Ok(PeerAnswer::Done | PeerAnswer::Refused(_)) = answer {
                    return;
                }
            }
            Ok(_) => return,
            Err(error) => {
                tracing::debug!(target = %match_id, error = &error as &dyn std::error::Error, "the store is away: a seat is not freed yet");
            }
        }
        tokio::time::sleep(ASK_AGAIN).await;
    }
}
