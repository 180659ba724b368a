//! Ends a session against its client's will. Its seats are given up at once, so no match waits for the player.

use std::sync::Arc;

use rookery_gateway::outbox::Close;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::players::{Access, PlayerSession};

use super::Session;
use super::listener::Listener;

impl Session {
    /// The session as operators see it.
    pub fn describe(&self) -> PlayerSession {
        let matches = self.matches();
        let seated = matches.iter().filter(|(_, joined)| joined.seat.is_some());
        PlayerSession {
            session: self.id(),
            matches: seated.map(|(match_id, _)| *match_id).collect(),
        }
    }

    /// Ends the session at an operator's request. The player may open another.
    pub fn disconnect(self: &Arc<Self>, reason: &str) {
        let refusal = Refusal::new(ErrorCode::Forbidden, "an operator has ended the session");
        let refusal = refusal.with("disconnected", true).with("reason", reason);
        self.expel(Some(refusal), Close::DISCONNECTED);
    }

    /// Ends the session because its player was banned or erased.
    pub(super) fn bar(self: &Arc<Self>, access: &Access) {
        match access {
            Access::Banned { reason, until_ms } => {
                self.expel(Some(rookery_auth::banned(reason, *until_ms)), Close::BANNED);
            }
            Access::Erased => self.expel(None, Close::SIGNED_OUT),
        }
    }

    fn expel(self: &Arc<Self>, refusal: Option<Refusal>, close: Close) {
        if let Some(refusal) = refusal {
            self.refuse(None, refusal);
        }
        self.leave_all(close != Close::DISCONNECTED);
        self.outbox.close(close);
    }
}
