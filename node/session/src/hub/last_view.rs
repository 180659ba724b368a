//! Fetches the last state of a match from the node on which it has ended, for a player who was away then.

use std::time::Duration;

use rookery_protocol::MatchId;
use rookery_protocol::client::{LastCommits, PayloadOut, ResumedMatch, ServerMessage};
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_store::MatchStatus;

use super::Hub;
use crate::Session;
use crate::link::last_view;
use crate::listener::Listener;

/// The owner answers from memory. The session's other matches wait meanwhile.
const ANSWERED_WITHIN: Duration = Duration::from_secs(1);

/// The owner has the last state a moment before the row has the end. The row is read this often, with this pause.
const LOOKS: usize = 5;
const LOOK_AGAIN: Duration = Duration::from_millis(100);

impl Hub {
    /// Queues what a session has missed after the output `since`, and the match's end. None, and nothing is queued, if the match is
    /// not over, its owner keeps nothing for the player, or `is_wanted` refuses: that is told whether the match has synced state.
    pub(crate) async fn resume_to_the_end(
        &self,
        session: &Session,
        target: MatchId,
        since: u64,
        is_wanted: impl Fn(bool) -> bool,
    ) -> Option<ResumedMatch> {
        let (store, player) = (self.context().store(), session.player());
        let mut row = store.read_match(target).await.ok()??;
        let owner = Some(&row.configuration.owner).filter(|owner| self.member().is_member(owner))?;
        let request = PeerRequest::LastView { target, player, since };
        let view = match self.parts.peers.ask(&owner.name, &request, ANSWERED_WITHIN).await {
            Ok(PeerAnswer::LastView(view)) if is_wanted(view.head.synced) => *view,
            Ok(_) | Err(_) => return None,
        };
        // Only an end that the row has is final.
        let owner = owner.clone();
        for _ in 0..LOOKS {
            if row.status.is_live() {
                tokio::time::sleep(LOOK_AGAIN).await;
                row = store.read_match(target).await.ok()??;
            }
        }
        let end = match row.status {
            _ if row.configuration.owner != owner => return None,
            MatchStatus::Ended => {
                let (codec, bytes) = (view.head.codec, row.outcome.unwrap_or_default());
                let result = PayloadOut { codec, bytes };
                let commits = row.commit_refused.map(|_| LastCommits::Refused);
                ServerMessage::MatchEnded {
                    target,
                    result,
                    commits,
                    receipt: None,
                }
            }
            MatchStatus::Failed => {
                let reason = row.reason.unwrap_or_default();
                ServerMessage::MatchFailed { target, reason }
            }
            MatchStatus::Lost | MatchStatus::Starting | MatchStatus::Running => return None,
        };
        Some(last_view::send(session, target, since, view, &end))
    }
}
