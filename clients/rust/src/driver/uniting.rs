//! Reopens the session with the newest access token before a password change, which revokes every sign-in except the caller's.

use tokio::sync::oneshot;

use crate::error::Error;
use crate::machine::{LinkState, Message};

#[derive(Default)]
pub(super) struct Uniting {
    /// The callers that wait for the session to be reopened with the newest access token.
    pub(super) waiting: Vec<oneshot::Sender<Result<(), Error>>>,
    opening_with: String,
    /// The access token with which the session was opened last.
    opened_with: String,
}

impl Uniting {
    pub(super) fn note_said(&mut self, message: &Message) {
        if message.kind == "session.open" {
            message.text("token").clone_into(&mut self.opening_with);
        }
    }

    pub(super) fn note_online(&mut self) {
        self.opened_with.clone_from(&self.opening_with);
    }

    /// Replies to the waiting callers if the session already uses this access token or is offline. Otherwise returns whether it must now
    /// reconnect with that token.
    pub(super) fn needs_socket(&mut self, link: LinkState, access_token: &str) -> bool {
        self.waiting.retain(|reply| !reply.is_closed());
        if link == LinkState::Offline || self.opened_with == access_token {
            self.waiting.drain(..).for_each(|reply| drop(reply.send(Ok(()))));
        }
        !self.waiting.is_empty() && link == LinkState::Online
    }
}
