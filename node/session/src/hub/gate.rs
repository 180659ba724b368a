//! Calls the gate `join` or the entry of a world for a link, in a task and under the share of the player who joins.

use std::sync::Arc;

use rookery_base::share;
use rookery_protocol::MatchId;
use rookery_protocol::error::Refusal;

use super::Hub;
use crate::Session;
use crate::link::SeatRequest;
use crate::listener::GateQuestion;

impl Hub {
    /// Begins the call. Its answer goes to the match's link.
    ///
    /// # Errors
    /// The player has too many requests under way.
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

    /// Has the entry of its world answer a join of this zone.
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
