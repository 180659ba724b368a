//! Fetches a seat's last view (all that it missed of an ended match) from the node on which the match ended. It is for a client that did
//! not get it in the match's stream: one that resumes, joins again, or whose gateway is behind.
//!
//! Invariant: such a client is told of the end only after that node has answered, has left the cluster, or has been silent for
//! [`FETCHED_WITHIN`]. That node decides who had a seat.

use std::sync::Arc;
use std::time::Duration;

use rookery_protocol::client::{LastCommits, PayloadOut, ResumedMatch, ServerMessage};
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::last_view::LastView;
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::{MatchId, NodeLife, PlayerId};
use rookery_store::{MatchRow, MatchStatus};

use super::Hub;
use super::player::ending::Unrecorded;
use crate::Session;
use crate::link::last_view;
use crate::listener::LateSeat;
use crate::listener::Listener;

/// The timeout for one request for a seat's final view of an ended match. The owner answers from memory.
const ANSWERED_WITHIN: Duration = Duration::from_secs(2);
const ASK_AGAIN: Duration = Duration::from_millis(250);

/// How long the notice of a match's end is delayed to fetch the state that a client missed. A silent owner is usually declared dead sooner.
const FETCHED_WITHIN: Duration = Duration::from_secs(10);

/// Names what one player has missed of a match: all after the output `since`.
#[derive(Clone, Copy)]
pub(crate) struct Missed {
    pub(crate) target: MatchId,
    pub(crate) player: PlayerId,
    pub(crate) since: u64,
}

impl Hub {
    /// Queues what a resuming session missed of an ended match, followed by the match's end. Returns `None` and queues nothing if nothing
    /// is kept for the player, or if `is_wanted` returns false. `is_wanted` is passed whether the match has synced state. The caller must
    /// apply a timeout.
    pub(crate) async fn resume_to_the_end(
        &self,
        session: &Session,
        missed: Missed,
        is_wanted: impl Fn(bool) -> bool,
    ) -> Result<Option<ResumedMatch>, Unrecorded> {
        let mut row = self.context().store().read_match(missed.target).await?;
        if let Some(live) = row.as_ref().filter(|row| row.status.is_live()) {
            // The owner has the last view a moment before the row has the end. Without one the match may well be running.
            self.last_view(&live.configuration.owner, missed)
                .await
                .ok_or(Unrecorded)?;
            row = self.final_row(missed.target).await?;
        }
        let Some(row) = row else { return Ok(None) };
        let last = self.view_and_end(&row, missed).await;
        let wanted = last.filter(|(view, _)| is_wanted(view.head.synced));
        Ok(wanted.map(|(view, end)| last_view::resume(session, missed.target, missed.since, &view, &end)))
    }

    /// Answers a join of a match that is over. A client that passes `since` and had a seat is seated again, to receive what it missed and
    /// the end.
    ///
    /// # Errors
    /// For all other clients, a refusal that says how the match ended, or `refusal` if the match has no record.
    pub(crate) async fn join_to_the_end(
        &self,
        (session, id): (&Session, Option<i64>),
        target: MatchId,
        since: Option<u64>,
        refusal: Refusal,
    ) -> Result<(), Refusal> {
        let player = session.player();
        let Some(since) = since else {
            return Err(self.with_ending(target, player, refusal).await);
        };
        let row = self.final_row(target).await?.ok_or(refusal)?;
        let missed = Missed { target, player, since };
        let Some((view, end)) = in_time(target, self.view_and_end(&row, missed)).await else {
            return Err(self.ending(&row, player).await.map_err(Unrecorded::from)?.refusal());
        };
        let lasted = row.ended_at_ms.zip(row.started_at_ms);
        let at_ms = lasted.map_or(0, |(ended_ms, started_ms)| ended_ms.saturating_sub(started_ms));
        session.send(id, &last_view::joined(target, since, at_ms, &view));
        last_view::resume(session, target, since, &view, &end);
        Ok(())
    }

    /// Ends a seat that may have missed outputs of an ended match, after fetching what it missed from `owner`.
    pub(crate) fn end_with_last_view(self: &Arc<Self>, owner: NodeLife, seat: LateSeat) {
        let hub = Arc::clone(self);
        let (target, player, since) = (seat.match_id, seat.player, seat.since);
        let missed = Missed { target, player, since };
        self.context().spawn(async move {
            let fetching = async {
                let _turn = hub.last_view_turns.acquire().await;
                if let Some(view) = hub.last_view(&owner, missed).await {
                    return Some(view);
                }
                // An owner announces the end before its last mail has arrived, and keeps the view only after that.
                // If it dies meanwhile, its backup ends the match.
                let owner = loop {
                    match hub.final_row(target).await {
                        Ok(row) => break row.map_or(owner, |row| row.configuration.owner),
                        Err(_) => tokio::time::sleep(ASK_AGAIN).await,
                    }
                };
                hub.last_view(&owner, missed).await
            };
            let view = in_time(target, fetching).await;
            seat.end(view.as_ref());
        });
    }

    /// Fetches what a player missed of a match whose database row records its end, and builds the end message that follows it.
    async fn view_and_end(&self, row: &MatchRow, missed: Missed) -> Option<(LastView, ServerMessage)> {
        let failure = match row.status {
            MatchStatus::Ended => None,
            MatchStatus::Failed => Some(row.reason.clone().unwrap_or_default()),
            MatchStatus::Lost | MatchStatus::Starting | MatchStatus::Running => return None,
        };
        let (target, view) = (row.id, self.last_view(&row.configuration.owner, missed).await?);
        let end = match failure {
            Some(reason) => ServerMessage::MatchFailed { target, reason },
            None => ServerMessage::MatchEnded {
                target,
                result: PayloadOut {
                    codec: view.head.codec,
                    bytes: row.outcome.clone().unwrap_or_default(),
                },
                commits: row.commit_refused.as_ref().map(|_| LastCommits::Refused),
                receipt: None,
            },
        };
        Some((view, end))
    }

    /// Fetches what a player missed of an ended match from its owner. Retries until the owner answers or is no longer a cluster member.
    async fn last_view(&self, owner: &NodeLife, missed: Missed) -> Option<LastView> {
        let Missed { target, player, since } = missed;
        let request = PeerRequest::LastView { target, player, since };
        while self.member().is_member(owner) {
            match self.parts.peers.ask(&owner.name, &request, ANSWERED_WITHIN).await {
                Ok(PeerAnswer::LastView(view)) => return Some(*view),
                Ok(_) => break,
                Err(_) => tokio::time::sleep(ASK_AGAIN).await,
            }
        }
        None
    }
}

async fn in_time<T>(match_id: MatchId, fetching: impl Future<Output = Option<T>>) -> Option<T> {
    let fetched = tokio::time::timeout(FETCHED_WITHIN, fetching).await;
    fetched.unwrap_or_else(|_| {
        tracing::warn!(target = %match_id, "a player gets the end of a match without its last state, which did not come in time");
        None
    })
}
