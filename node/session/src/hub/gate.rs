//! Runs a module's `join` gate function, or a world's entry procedure, on behalf of a match's link. Each runs in its own task, and counts
//! against the joining player's quota.

use std::sync::Arc;

use rookery_base::share;
use rookery_protocol::MatchId;
use rookery_protocol::error::Refusal;

use super::Hub;
use crate::Session;
use crate::link::SeatRequest;
use crate::listener::GateQuestion;

impl Hub {
    /// Starts a call of the module's `join` gate function. Its verdict is delivered to the match's link.
    ///
    /// # Errors
    /// The player has too many requests in progress.
    pub(crate) fn ask_gate(self: &Arc<Self>, session: &Arc<Session>, question: GateQuestion) -> Result<(), Refusal> {
        let payer = session.share().request()?;
        let (hub, session, join) = (Arc::clone(self), Arc::clone(session), question.join);
        self.context().spawn(payer.run(async move {
            let answer = hub.services().gate_join(session, question).await;
            let answer = answer.map_err(share::explain);
            if let Some(link) = hub.link(join.match_id) {
                link.lock().gate_answered(hub.context().now_ms(), join, answer, &*hub);
            }
        }));
        Ok(())
    }

    /// Hands a join of this zone over to its world's entry procedure, which seats the player or refuses.
    pub(crate) fn enter_zone(self: &Arc<Self>, request: SeatRequest<Session>, match_id: MatchId, zone: &str) {
        match request.session.share().request() {
            Ok(payer) => {
                let entering = self.services().enter_zone(request, match_id, zone.to_owned());
                self.context().spawn(payer.run(entering));
            }
            Err(refusal) => request.refuse(match_id, refusal),
        }
    }
}
