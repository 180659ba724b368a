//! The commands that the application sends to the client's task, and the status that it reads back.

use std::sync::{Arc, Weak};

use tokio::sync::{mpsc, oneshot, watch};

use crate::account::{Account, Adoption};
use crate::backend::notifications::News;
use crate::clock::Clock;
use crate::error::{Code, Error};
use crate::machine::{Input, LinkState, Message, SeatId, Ticket};
use crate::mailbox::Mailbox;
use crate::matches::{Match, Table};
use crate::payload::Payload;

/// The capacity of the command queue. Senders wait while it is full.
pub(crate) const COMMANDS_MAX: usize = 256;

/// The application's handle to the client's background task.
#[derive(Debug, Clone)]
pub(crate) struct Handle {
    pub(crate) commands: mpsc::Sender<Command>,
    pub(crate) status: watch::Receiver<Status>,
    pub(crate) transport: watch::Receiver<rookery_datagrams::Transport>,
    pub(crate) pushes: Arc<Mailbox<Message>>,
    pub(crate) news: watch::Receiver<News>,
    pub(crate) clock: Arc<Clock>,
}

/// Where the result of a command goes.
pub(crate) type Reply<T> = oneshot::Sender<Result<T, Error>>;

#[derive(Debug)]
pub(crate) enum Command {
    Ask {
        message: Message,
        reply: Reply<Answer>,
    },
    Send {
        seat: SeatId,
        data: Payload,
        reply: Reply<()>,
    },
    SendCompact {
        seat: SeatId,
        data: Payload,
        shown_ms: Option<u64>,
        /// The prediction ticket, if the input is a predicted one.
        ticket: Option<Ticket>,
    },
    Latest {
        seat: SeatId,
        name: String,
        data: Payload,
    },
    Leave {
        seat: SeatId,
        table: Weak<Table>,
        /// Whether this is a detach, after which the player keeps the seat.
        detaches: bool,
        reply: Reply<()>,
    },
    /// Sends a raw message on behalf of a tool. A seat that results from it gets no `Match` handle.
    Speak {
        message: Message,
        reply: Reply<()>,
    },
    /// Closes the session. Replies once the server has been told.
    Close(Reply<()>),
    /// Renews the access token. Replies once the status holds the new one.
    Renew(Reply<()>),
    /// Switches to a new sign-in of the same player. Replies once the status and the account file hold it.
    Adopt(Adoption, Reply<()>),
    /// Reopens the session with the newest access token, if it used another. Replies once that is done, or the client is offline.
    Unite(Reply<()>),
    /// The application dropped the match.
    Dropped(SeatId),
    /// The application may have dropped the future of a join.
    JoinEnded,
    /// Passes an input straight to the session's state machine: reconnect, prefer another node, or check the connection.
    Feed(Input),
    /// Breaks the current socket, for tests.
    Break(Breakage),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Breakage {
    /// Cuts the connection without a close frame. Both ends notice.
    Cut,
    /// Abandons the connection without closing it, so that the server does not notice.
    HalfOpen,
}

#[derive(Debug)]
pub(crate) enum Answer {
    Message(Message),
    Match(Match),
}

/// The state of the connection, and the signed-in account.
#[derive(Debug, Clone, PartialEq)]
pub struct Status {
    /// Whether the client is connected.
    pub link: LinkState,
    /// Why the client is offline.
    pub why: Option<Error>,
    /// The account, with its newest tokens.
    pub account: Account,
    /// The name of the node on which the session was last opened.
    pub node: String,
    /// The URL of the node that the client is connected or connecting to.
    pub url: String,
}

/// Tells the client's task when the future of a join is dropped, so that it can abort the join.
pub(crate) struct JoinGuard<'a>(pub(crate) &'a mpsc::Sender<Command>);

impl Drop for JoinGuard<'_> {
    fn drop(&mut self) {
        // If there is no room the client leaves the seat when the answer comes.
        let _ = self.0.try_send(Command::JoinEnded);
    }
}

/// Returns the error for a command that cannot be handled because the client's task has ended.
pub(crate) fn over() -> Error {
    Error::new(Code::Offline, "the client's task has ended")
}

/// Sends a command to the client's task, and waits for the reply.
pub(crate) async fn ask<T>(
    commands: &mpsc::Sender<Command>,
    command: impl FnOnce(Reply<T>) -> Command,
) -> Result<T, Error> {
    let (reply, answer) = oneshot::channel();
    commands.send(command(reply)).await.map_err(|_| over())?;
    answer.await.unwrap_or_else(|_| Err(over()))
}
