//! Keeps the list of node URLs that the client can connect to, and picks the next to try. A place is a base URL (origin and path), such as
//! `https://host/game`, to which `/v1/…` is appended.

#![deny(clippy::disallowed_methods)]

use url::{Host, Url};

/// The error for a string that is not a valid server URL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not the URL of a server, such as http://127.0.0.1:7700")]
pub struct BadUrl(String);

/// The client URLs of the known nodes, in the order in which they are tried.
#[derive(Debug, Clone)]
pub struct Places {
    /// The URL that the application gave. It is never dropped from the list, since it may be a load balancer's.
    first: Url,
    /// The application's additional URLs. They are never dropped either, and are tried last.
    spares: Vec<String>,
    /// The node URLs, in the order in which they are tried, round-robin.
    order: Vec<String>,
    at: usize,
    /// The nodes that have failed or gone away since a session was last opened, the latest at the end.
    failed: Vec<String>,
    learns: bool,
}

impl Places {
    /// Takes the URL of any node, or of a load balancer.
    ///
    /// # Errors
    /// The string is not an `http`, `https`, `ws` or `wss` URL with a host.
    pub fn new(first: &str) -> Result<Self, BadUrl> {
        let first = parse(first).ok_or_else(|| BadUrl(first.to_owned()))?;
        Ok(Self {
            order: vec![place(&first)],
            first,
            spares: Vec::new(),
            at: 0,
            failed: Vec::new(),
            learns: true,
        })
    }

    /// Ignores the addresses of other nodes that the server advertises.
    #[must_use]
    pub fn without_learning(mut self) -> Self {
        self.learns = false;
        self
    }

    /// Adds the application's additional URLs, which are tried last.
    pub(crate) fn with_spares(mut self, spares: Vec<String>) -> Self {
        self.spares = spares;
        self.line(None, Vec::new());
        self
    }

    pub(super) fn learns(&self) -> bool {
        self.learns
    }

    /// Returns the URL of the node in use.
    pub fn current(&self) -> &str {
        &self.order[self.at]
    }

    /// Returns every known node, the current one first.
    pub fn all(&self) -> Vec<String> {
        unique(self.order[self.at..].iter().chain(&self.order).cloned())
    }

    /// Returns every known node, in the order in which they are tried after the current one.
    pub(super) fn upcoming(&self) -> Vec<String> {
        unique(self.order[self.at + 1..].iter().chain(&self.order).cloned())
    }

    pub(super) fn len(&self) -> usize {
        self.all().len()
    }

    /// Replaces the list of nodes, and keeps the current one. `chance`, from 0 to 1, picks the next node, so that the
    /// clients of a node that dies spread over the others.
    pub fn learn(&mut self, nodes: &[String], chance: f64) {
        self.failed.clear();
        let (here, first) = (self.current().to_owned(), place(&self.first));
        let mut others = self.reachable(nodes);
        others.retain(|node| *node != here && *node != first);
        let count = others.len();
        others.rotate_left(((chance * count as f64) as usize).min(count));
        self.line(Some(here), others);
    }

    /// Marks the current node as failed, and moves on to the next.
    pub fn next(&mut self) {
        self.note_failure(self.current().to_owned());
        self.at = (self.at + 1) % self.order.len();
    }

    /// Reorders the list when the current node shuts down, so that `nodes`, which take over its clients, are tried first. Nodes that have
    /// failed go last, or a dead one would always be next.
    pub fn leave(&mut self, nodes: &[String]) {
        self.leave_node(self.current().to_owned(), nodes);
    }

    /// Like [`Self::leave`], but the node that shuts down is `here`, which may no longer be the current one.
    pub(super) fn leave_node(&mut self, here: String, nodes: &[String]) {
        self.note_failure(here.clone());
        let mut others = unique(self.reachable(nodes).into_iter().chain(self.all()));
        others.retain(|node| *node != here);
        others.sort_by_key(|node| self.failed.iter().position(|failed| failed == node));
        self.line(None, others);
        self.order.push(here);
    }

    fn note_failure(&mut self, here: String) {
        self.failed.retain(|node| *node != here);
        self.failed.push(here);
    }

    /// Directs the next connection attempt to this node, adding it to the list if it is unknown.
    pub fn prefer(&mut self, node: &str) {
        if let Some(url) = parse(node) {
            let node = place(&url);
            self.at = self.order.iter().position(|known| *known == node).unwrap_or_else(|| {
                self.order.push(node);
                self.order.len() - 1
            });
        }
    }

    /// Sets the order of attempts: `begin`, then `others` with the application's URL after each. Nodes may advertise addresses that only
    /// other nodes can reach, and each of those takes seconds to fail.
    fn line(&mut self, begin: Option<String>, others: Vec<String>) {
        let first = place(&self.first);
        self.order = begin.into_iter().collect();
        if others.is_empty() {
            self.order.push(first.clone());
        }
        for node in others {
            let is_first = node == first;
            self.order.push(node);
            if !is_first {
                self.order.push(first.clone());
            }
        }
        for spare in &self.spares {
            if !self.order.contains(spare) {
                self.order.push(spare.clone());
            }
        }
        self.at = 0;
    }

    /// Rewrites the URLs that nodes advertise into URLs that this client can use, and drops those that it cannot reach.
    pub(crate) fn reachable(&self, nodes: &[String]) -> Vec<String> {
        let reach = |node: &String| {
            let mut url = parse(node).filter(|_| self.learns)?;
            // A client that connected over TLS never downgrades to plaintext.
            if self.first.scheme() == "https" && url.scheme() != "https" {
                return None;
            }
            // A node that was not told its address says where it listens: from here that is on the host that we know.
            if is_loopback(&url) && !is_loopback(&self.first) {
                url.set_host(self.first.host_str()).ok()?;
            }
            Some(place(&url))
        };
        nodes.iter().filter_map(reach).collect()
    }
}

/// Parses a server URL, treating `ws` as `http` and `wss` as `https`.
fn parse(url: &str) -> Option<Url> {
    let url = match url.strip_prefix("ws") {
        Some(rest) => Url::parse(&format!("http{rest}")),
        None => Url::parse(url),
    };
    url.ok()
        .filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host())
}

/// Returns the URL's origin and path, without a trailing `/v1/ws` or the file name of an HTML page.
fn place(url: &Url) -> String {
    let path = url.path().trim_end_matches('/');
    let page = path
        .rsplit_once('/')
        .filter(|(_, file)| matches!(file.rsplit_once('.'), Some((_, "html" | "htm"))));
    let path = path
        .strip_suffix("/v1/ws")
        .or(page.map(|(folder, _)| folder))
        .unwrap_or(path);
    url.origin().ascii_serialization() + path
}

fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(ip)) => ip.is_loopback() || ip.is_unspecified(),
        Some(Host::Ipv6(ip)) => ip.is_loopback() || ip.is_unspecified(),
        Some(Host::Domain(name)) => name == "localhost",
        None => false,
    }
}

fn unique(nodes: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for node in nodes {
        if !all.contains(&node) {
            all.push(node);
        }
    }
    all
}
