//! Delivers a player's notifications once and in order. The server may push one twice, late or never, so only the next in sequence is
//! delivered. Otherwise `notification.list` fetches the missing ones. Nothing is buffered for a slow reader, as the server stores them.

use std::collections::VecDeque;
use std::time::Duration;

use rookery_protocol::client::{Notification, NotificationPage};
use serde_json::json;
use tokio::sync::watch;

use crate::command::over;
use crate::error::{Code, Error};
use crate::machine::Message;
use crate::rookery::{Rookery, read_answer};

const RETRY_MS: u64 = 2000;

/// The state that inboxes watch to learn that the server may have new notifications.
#[derive(Debug, Default)]
pub(crate) struct News {
    /// How many times a session has been opened. Pushes may have been lost before each opening.
    connections: u64,
    /// The id of the session's player. It changes when a new guest replaces one whose account no longer exists.
    player: String,
    /// The pushed notification with the highest number on this connection.
    newest: Option<Notification>,
}

impl News {
    /// Notes that a session was opened.
    pub(crate) fn opened(&mut self, player: &str) {
        *self = Self {
            connections: self.connections + 1,
            player: player.to_owned(),
            newest: None,
        };
    }

    /// Records a push, and returns whether it is a notification with a higher number than any pushed on this connection so far.
    pub(crate) fn hear(&mut self, push: &Message) -> bool {
        let newest = self.newest.as_ref().map(|newest| newest.number);
        let is_new = push.kind == "notification.received" && push.number("number") > newest;
        if is_new {
            self.newest = serde_json::from_value(read_answer(push.clone())).ok();
        }
        is_new
    }
}

/// The player's unread notifications, from [`Rookery::inbox`]. Each arrives once, in order, also across reconnects.
#[derive(Debug)]
pub struct Inbox {
    game: Rookery,
    news: watch::Receiver<News>,
    player: String,
    /// The highest notification number that is already marked read, delivered, or queued in `ready`.
    last: Option<u64>,
    ready: VecDeque<Notification>,
    /// The connection count and highest pushed number at the last complete listing. It shows whether to ask the server again.
    complete: Option<(u64, u64)>,
}

impl Rookery {
    /// Returns a reader of the notifications that are not read yet, and of all that follow.
    pub fn inbox(&self) -> Inbox {
        Inbox {
            game: self.clone(),
            news: self.handle.news.clone(),
            player: String::new(),
            last: None,
            ready: VecDeque::new(),
            complete: None,
        }
    }

    /// Lists the notifications that are not read yet, or those above `after`: 0 lists all that are kept.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn notifications(&self, after: Option<u64>) -> Result<NotificationPage, Error> {
        self.read("notification.list", json!({"after": after})).await
    }

    /// Marks all notifications up to this number as read, on all of the player's devices. They are not delivered again.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn mark_read(&self, number: u64) -> Result<(), Error> {
        self.request("notification.read", json!({"number": number}))
            .await
            .map(drop)
    }
}

impl Inbox {
    /// Waits for the next notification, also while the client is offline. Safe to cancel.
    ///
    /// # Errors
    /// The node refuses for good, or the runtime ends.
    pub async fn next(&mut self) -> Result<Notification, Error> {
        loop {
            if let Some(notification) = self.ready.pop_front() {
                return Ok(notification);
            }
            let (connection, newest) = {
                let news = self.news.borrow_and_update();
                if news.player != self.player {
                    (self.player, self.last) = (news.player.clone(), None);
                }
                (news.connections, news.newest.clone())
            };
            let pushed = newest.as_ref().map_or(0, |newest| newest.number);
            if let (Some(last), Some((listed_on, listed_to))) = (self.last, self.complete)
                && listed_on == connection
            {
                if pushed <= last.max(listed_to) {
                    self.wait().await?;
                    continue;
                }
                if pushed == last + 1 {
                    self.last = Some(pushed);
                    self.ready.extend(newest);
                    continue;
                }
            }
            if connection == 0 {
                self.wait().await?;
                continue;
            }
            match self.game.notifications(self.last).await {
                Ok(page) => self.complete = self.take(page).then_some((connection, pushed)),
                Err(error) if error.code == Code::Offline => self.wait().await?,
                Err(error) if error.is_temporary() => {
                    tokio::time::sleep(Duration::from_millis(error.retry_ms().unwrap_or(RETRY_MS))).await;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Queues the new notifications of a page, and returns whether it was the last page.
    fn take(&mut self, page: NotificationPage) -> bool {
        let is_empty = page.notifications.is_empty();
        let before = self.last.unwrap_or_default().max(page.read);
        self.ready
            .extend(page.notifications.into_iter().filter(|one| one.number > before));
        let last = self.ready.back().map_or(before, |newest| newest.number);
        self.last = Some(last);
        is_empty || last >= page.last
    }

    async fn wait(&mut self) -> Result<(), Error> {
        self.news.changed().await.map_err(|_| over())
    }
}
