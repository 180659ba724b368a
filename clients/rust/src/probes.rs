//! The sockets that the session wants beside its own while that one is silent. Nothing is said on them, and which are wanted is the
//! machine's decision.

use std::collections::BTreeMap;

use rookery_protocol::client::Encoding;
use tokio::task::JoinSet;

use crate::socket::{Connection, connect};

#[derive(Default)]
pub(crate) struct Probes {
    /// The wanted URLs, with the socket once it is open. One that has failed stays, so that it is not opened again.
    sockets: BTreeMap<String, Option<Connection>>,
    opening: JoinSet<Option<(String, Connection)>>,
}

impl Probes {
    /// Opens the probes that are missing. The machine's list only grows, until it is emptied; then all are closed.
    pub(crate) fn keep(&mut self, wanted: &[String], encoding: Encoding) {
        if wanted.is_empty() && !self.sockets.is_empty() {
            *self = Self::default();
        }
        for url in wanted {
            if !self.sockets.contains_key(url) {
                self.sockets.insert(url.clone(), None);
                let url = url.clone();
                self.opening.spawn(async move {
                    let socket = connect(&url, encoding).await.ok()?;
                    Some((url, socket))
                });
            }
        }
    }

    /// Waits until a probe has opened, and returns its URL; none when no more are being opened. Safe to cancel.
    pub(crate) async fn reached(&mut self) -> Option<String> {
        loop {
            if let Ok(Some((url, socket))) = self.opening.join_next().await? {
                self.sockets.insert(url.clone(), Some(socket));
                return Some(url);
            }
        }
    }

    /// Takes the open socket to this URL for the session: behind a load balancer another one might reach the silent node again.
    pub(crate) fn take(&mut self, url: &str) -> Option<Connection> {
        self.sockets.get_mut(url)?.take()
    }
}
