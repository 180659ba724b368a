//! Where the cluster's nodes take clients, and which of them is next. A place is an origin and a path, such as `https://host/game`, to
//! which `/v1/…` is appended.

#![deny(clippy::disallowed_methods)]

use url::{Host, Url};

/// The URL is not one of a server.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not the URL of a server, such as http://127.0.0.1:7700")]
pub struct BadUrl(String);

/// The client URLs of the known nodes, in the order in which they are tried.
#[derive(Debug, Clone)]
pub struct Places {
    /// What the application gave. It stays in the list for good: it may be a load balancer's.
    first: Url,
    /// Its further URLs. They stay too, and come last.
    spares: Vec<String>,
    /// In this order they are tried, round and round.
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
    /// It is no URL with `http`, `https`, `ws` or `wss`, and a host.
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

    /// Ignores the addresses of other nodes that the server tells.
    #[must_use]
    pub fn without_learning(mut self) -> Self {
        self.learns = false;
        self
    }

    /// Adds further places of the application.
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

    /// The current node does not answer: the next one is tried.
    pub fn next(&mut self) {
        self.note_failure(self.current().to_owned());
        self.at = (self.at + 1) % self.order.len();
    }

    /// The current node goes away, and `nodes` take its clients. Those that have failed come last, or a dead one would always be next.
    pub fn leave(&mut self, nodes: &[String]) {
        self.leave_node(self.current().to_owned(), nodes);
    }

    /// As [`Self::leave`], for a node that may be the current one no longer.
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

    /// The next attempt is at this node, whether it was known or not.
    pub fn prefer(&mut self, node: &str) {
        if let Some(url) = parse(node) {
            let node = place(&url);
            self.at = self.order.iter().position(|known| *known == node).unwrap_or_else(|| {
                self.order.push(node);
                self.order.len() - 1
            });
        }
    }

    /// After each of `others` the first URL has its turn: the nodes may have told addresses that only they can reach, and each of those
    /// takes seconds to fail.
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

    /// The nodes' URLs as this client must write them, without those that cannot be reached from here.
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

/// Reads a URL with `ws` as `http`, and with `wss` as `https`.
fn parse(url: &str) -> Option<Url> {
    let url = match url.strip_prefix("ws") {
        Some(rest) => Url::parse(&format!("http{rest}")),
        None => Url::parse(url),
    };
    url.ok()
        .filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host())
}

/// Returns the origin and the path. The socket's own path and the file of a page are not part of it.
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
