//! Moves the session to the node that owns its matches. A node offers such a shortcut by sending `session.going_away` with the reason
//! `direct`.
//!
//! The session is opened on a second socket while the first one still carries inputs and outputs. The first socket is closed only once the
//! session has opened there; after any failure the session stays where it is. `clients/typescript/src/shortcut.ts` has the same rules.

#![deny(clippy::disallowed_methods)]

use super::super::link::Phase;
use super::super::seat::Seat;
use super::super::wire::Asked;
use super::super::{Effect, Input, SocketId, Time, is_due};
use super::Session;

/// The timeout for the second socket to open, and for the requests on the first socket to be answered.
const REACH_MS: Time = 6000;
/// The timeout for `session.opened` on the second socket. The application's requests wait meanwhile; its inputs do not.
const OPEN_MS: Time = 2000;

/// A second socket, to the owner of the session's matches.
#[derive(Debug)]
pub(super) struct Shortcut {
    socket: SocketId,
    url: String,
    stage: Stage,
    pub(super) due_at: Time,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Connecting,
    Connected,
    /// `session.open` was sent with this id.
    Opening(i64),
}

impl Session {
    /// Lets the session move to the node that owns its matches. The driver must then keep its socket on an [`Effect::Connect`], send each
    /// [`Effect::Say`] on the socket it names, and after each step close the sockets for which [`Session::has_socket`] is false.
    #[must_use]
    pub fn with_shortcuts(mut self) -> Self {
        self.takes_shortcuts = true;
        self
    }

    /// Returns the socket that carries the session.
    pub fn socket(&self) -> SocketId {
        self.wire.link.socket
    }

    /// Returns whether the session still uses this socket.
    pub fn has_socket(&self, socket: SocketId) -> bool {
        socket == self.socket() || self.is_shortcut(socket)
    }

    fn is_shortcut(&self, socket: SocketId) -> bool {
        self.shortcut.as_ref().is_some_and(|shortcut| shortcut.socket == socket)
    }

    /// Returns the id of the second socket (to the matches' owner), if `session.open` has been sent on it.
    pub(super) fn opening_shortcut(&self) -> Option<SocketId> {
        let shortcut = self.shortcut.as_ref()?;
        matches!(shortcut.stage, Stage::Opening(_)).then_some(shortcut.socket)
    }

    /// Handles an offer to move the session to one of `nodes`: opens a second socket to the first usable one, if it can move now.
    pub(super) fn offer_shortcut(&mut self, nodes: &[String]) {
        let url = self.places().reachable(nodes).into_iter().next();
        let is_free = self.takes_shortcuts && self.shortcut.is_none() && self.wire.link.phase == Phase::Open;
        if let Some(url) = url.filter(|url| is_free && url != self.places().current()) {
            let socket = self.wire.link.number();
            self.shortcut = Some(Shortcut {
                socket,
                url: url.clone(),
                stage: Stage::Connecting,
                due_at: self.wire.now + REACH_MS,
            });
            self.wire.push(Effect::Connect { socket, url });
        }
    }

    /// Handles an input if it concerns the second socket (to the matches' owner). Returns the input if the session still has to process it.
    pub(super) fn hear_shortcut(&mut self, input: Input) -> Option<Input> {
        match input {
            Input::Connected(on) if self.is_shortcut(on) => self.shortcut.as_mut()?.stage = Stage::Connected,
            Input::Heard(on, ref message) if self.is_shortcut(on) && message.kind == "session.opened" => {
                return self.switch().then_some(input);
            }
            Input::Heard(on, _) | Input::Closed { socket: on, .. } if self.is_shortcut(on) => self.shortcut = None,
            input => return Some(input),
        }
        None
    }

    /// Opens the session on the second socket once no request is in flight, whose answer could be lost. Gives up at the deadline.
    pub(super) fn advance_shortcut(&mut self) {
        let now = self.wire.now;
        self.shortcut.take_if(|shortcut| is_due(Some(shortcut.due_at), now));
        let is_quiet = || self.calls.next_wake().is_none() && !self.seats.values().any(Seat::is_leaving);
        let is_ready = |shortcut: &Shortcut| shortcut.stage == Stage::Connected && is_quiet();
        let Some(url) = self
            .shortcut
            .as_ref()
            .filter(|it| is_ready(it))
            .map(|it| it.url.clone())
        else {
            return;
        };
        let (mut message, id) = (self.open_message(&url), self.wire.next_id());
        message.id = Some(id);
        if let Some(shortcut) = &mut self.shortcut {
            (shortcut.stage, shortcut.due_at) = (Stage::Opening(id), now + OPEN_MS);
            let socket = shortcut.socket;
            self.wire.push(Effect::Say { socket, message });
        }
    }

    /// Makes the second socket the session's current one, if `session.open` was sent on it. Returns whether it switched.
    pub(super) fn switch(&mut self) -> bool {
        let Some(Shortcut {
            socket,
            url,
            stage: Stage::Opening(id),
            due_at,
        }) = self.shortcut.take()
        else {
            return false;
        };
        self.wire.link.adopt(self.wire.now, socket, &url);
        self.wire.forget_asked();
        self.wire.expect(id, Asked::Session, due_at - OPEN_MS);
        self.seats.values_mut().for_each(Seat::away);
        self.follow.has_overlapped = true;
        // The application is not told of a break, only that the session is online on another node.
        self.state = None;
        true
    }
}
