//! Manages probes: extra sockets that test whether other nodes are reachable while the session's socket is silent. Nothing is sent on them,
//! and the session's state machine decides which to open.

use std::collections::BTreeMap;

use rookery_protocol::client::Encoding;
use tokio::task::JoinSet;

use crate::socket::{Connection, connect};

#[derive(Default)]
pub(crate) struct Probes {
    /// The URLs to probe, each with its socket once that is open. A failed probe keeps its entry, so that it is not opened again.
    sockets: BTreeMap<String, Option<Connection>>,
    opening: JoinSet<Option<(String, Connection)>>,
}

impl Probes {
    /// Opens a probe to each URL in `wanted` that has none. That list only grows until it is emptied, which closes all probes.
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

    /// Takes the open probe socket to this URL for the session. Behind a load balancer a new socket might reach the silent node again.
    pub(crate) fn take(&mut self, url: &str) -> Option<Connection> {
        self.sockets.get_mut(url)?.take()
    }
}
