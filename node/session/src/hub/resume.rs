//! Restores the seats that a resumed session had on its previous connection.

use std::sync::Arc;
use std::time::Instant;

use rookery_boxed::boxed;
use rookery_protocol::MatchId;
use rookery_protocol::client::{JoinRole, ResumedMatch};
use rookery_protocol::peer::{Returning, WirePayload};
use tokio::sync::oneshot;

use super::Hub;
use crate::Session;
use crate::link::{JoinOptions, SeatRequest};
use crate::listener::Listener;

#[boxed]
impl Hub {
    /// Reclaims the seat that the session's client had in a match, and queues the outputs that it missed, or a reset. `None` if the player
    /// no longer has a seat there, or if the owner does not answer by the deadline `by`.
    pub(crate) async fn resume(
        self: &Arc<Self>,
        session: &Arc<Session>,
        match_id: MatchId,
        returning: Returning,
        by: Instant,
    ) -> Option<ResumedMatch> {
        let (reply, mut seated) = oneshot::channel();
        let request = SeatRequest {
            session: Arc::clone(session),
            id: None,
            options: JoinOptions {
                place: None,
                role: JoinRole::Player,
                ctx: WirePayload::Absent,
                moved_from: None,
                returning: Some(returning),
                password: None,
                via: None,
            },
            reply: Some(reply),
        };
        let asking = async {
            self.join(&match_id.to_string(), request).await.ok()?;
            (&mut seated).await.ok()?.ok()
        };
        if let Ok(answer) = tokio::time::timeout_at(by.into(), asking).await {
            return answer;
        }
        // The client will be told to join again. The link must not give it the seat meanwhile without a word.
        let link = self.link(match_id)?;
        if link.lock().stop_returning(session) {
            session.join_refused(match_id);
            return None;
        }
        seated.try_recv().ok()?.ok()
    }
}
