//! A list of matches that is kept up to date, by a task that polls while the client is online.

use std::time::Duration;

use rookery_protocol::ErrorCode;
use rookery_protocol::client::ListedMatch;
use serde_json::Value;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::command::over;
use crate::error::{Code, Error};
use crate::machine::LinkState;
use crate::rookery::Rookery;

/// The polling interval. It is below the 2 s for which a node caches a shared answer, so a watcher sees every one.
const POLL: Duration = Duration::from_millis(1500);

type Listed = Result<Vec<ListedMatch>, Error>;

/// The public matches that fit a filter, from [`Rookery::watch_matches`]. Dropping it stops the watching. It keeps the session alive, as a
/// clone of the client does.
#[derive(Debug)]
pub struct MatchList {
    newest: watch::Receiver<Option<Listed>>,
    /// Ends the task when it is dropped.
    _task: JoinSet<()>,
}

impl Rookery {
    /// Watches the public matches, through reconnects and errors. `filter` has the `module`, `label`, `joinable` and `limit` of `match.list`:
    /// `game.watch_matches(json!({"module": "duel"}))`.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn watch_matches(&self, filter: Value) -> MatchList {
        let mut fields = filter.as_object().cloned().unwrap_or_default();
        fields.insert("shared".into(), true.into());
        let (sender, newest) = watch::channel(None);
        let mut task = JoinSet::new();
        task.spawn(poll(self.clone(), fields.into(), sender));
        MatchList { newest, _task: task }
    }
}

impl MatchList {
    /// Waits for the first list, and then for one that has changed. A slow reader gets the newest. Safe to cancel.
    ///
    /// # Errors
    /// The server refuses for a permanent reason, such as an array in the label. The error is returned once, and the watching continues.
    pub async fn next(&mut self) -> Result<Vec<ListedMatch>, Error> {
        self.newest.changed().await.map_err(|_| over())?;
        self.newest.borrow_and_update().clone().ok_or_else(over)?
    }
}

async fn poll(game: Rookery, fields: Value, newest: watch::Sender<Option<Listed>>) {
    let mut status = game.watch();
    while status.wait_for(|status| status.link == LinkState::Online).await.is_ok() {
        let mut next_at = Instant::now() + POLL;
        match game.request("match.list", fields.clone()).await.and_then(read) {
            Err(error) if error.is_temporary() || error.code == Code::Offline => {
                next_at = next_at.max(Instant::now() + Duration::from_millis(error.retry_ms().unwrap_or(0)));
            }
            // The reason for which the session has ended is in the status.
            Err(_) if game.status().link == LinkState::Offline => {}
            listed => {
                if newest.borrow().as_ref() != Some(&listed) {
                    newest.send_replace(Some(listed));
                }
            }
        }
        sleep_until(next_at).await;
    }
}

fn read(mut answer: Value) -> Listed {
    serde_json::from_value(answer["matches"].take())
        .map_err(|error| Error::new(ErrorCode::BadMessage, format!("the list cannot be read: {error}")))
}
