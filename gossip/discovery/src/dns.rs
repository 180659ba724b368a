//! Resolves DNS names. Addresses come from the system's resolver (`system.rs`), so a name resolves as it does for other programs on the
//! machine. That resolver supports neither SRV records nor a custom server, so those use a DNS client (`client.rs`).
//!
//! Nothing is cached here. `lib.rs` decides when to ask again, and a cached "no such name" would hide the name's first appearance.

mod client;
mod system;

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use self::client::Client;
use self::system::System;
use super::Target;

/// How long a caller waits for a look-up, search domains and SRV targets included.
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(5);

const TOO_LONG: &str = "the look-up takes too long: a name server does not answer";

/// The most addresses taken from one look-up; an answer over TCP has no room for more. Which of them are used is decided in
/// `lib.rs`.
const ADDRESSES_MAX: usize = 4_096;

/// How many SRV targets are resolved concurrently. Resolving a hundred in sequence would exceed the look-up timeout.
const HOSTS_AT_ONCE: usize = 16;

/// A DNS resolver that queries the system's resolver, or one configured server. Cloning is cheap.
#[derive(Clone)]
pub struct Resolver {
    server: Option<SocketAddr>,
    system: System,
}

impl Resolver {
    pub fn new(server: Option<SocketAddr>) -> Self {
        Self {
            server,
            system: System::default(),
        }
    }

    /// Resolves a seed or DNS name to its current addresses. A successful result is never empty.
    pub async fn look_up(&self, target: &Target) -> Result<Vec<SocketAddr>, String> {
        let deadline = Instant::now() + LOOK_UP_TIMEOUT;
        let mut found = match target {
            Target::Address(addr) => vec![*addr],
            Target::Host { host, port } => in_time(deadline, self.addresses(host, *port)).await?,
            Target::Service(name) => self.service(name, deadline).await?,
        };
        found.sort_unstable();
        found.dedup();
        found.truncate(ADDRESSES_MAX);
        if found.is_empty() {
            Err("the name has no addresses".into())
        } else {
            Ok(found)
        }
    }

    /// Resolves a host's addresses, in the resolver's order. It has no timeout of its own.
    pub async fn addresses(&self, host: &str, port: u16) -> Result<Vec<SocketAddr>, String> {
        let found = match (host.trim_end_matches('.').parse::<IpAddr>(), self.server) {
            (Ok(ip), _) => vec![SocketAddr::new(ip, 0)],
            (Err(_), Some(server)) => Client::of_server(server)?.addresses(host).await?,
            (Err(_), None) => self.system.addresses(host).await?,
        };
        let with_port = |mut addr: SocketAddr| {
            addr.set_port(port);
            crate::canonical(addr)
        };
        Ok(found.into_iter().map(with_port).collect())
    }

    /// Resolves all targets of a name's SRV records. Priority and weight are ignored, because we want to find every node.
    async fn service(&self, name: &str, deadline: Instant) -> Result<Vec<SocketAddr>, String> {
        let client = self.server.map_or_else(Client::of_system, Client::of_server)?;
        let mut hosts = in_time(deadline, client.service(name)).await?.into_iter();
        let (mut found, mut failed) = (Vec::new(), None);
        let mut looking = JoinSet::new();
        loop {
            while looking.len() < HOSTS_AT_ONCE
                && found.len() < ADDRESSES_MAX
                && let Some((host, port)) = hosts.next()
            {
                let resolver = self.clone();
                looking.spawn(async move {
                    match resolver.addresses(&host, port).await {
                        // A target ends with a dot, which a name in the hosts file lacks.
                        Err(_) if host.ends_with('.') => resolver.addresses(host.trim_end_matches('.'), port).await,
                        found => found,
                    }
                });
            }
            match timeout_at(deadline, looking.join_next()).await {
                Ok(Some(Ok(Ok(addresses)))) => found.extend(addresses),
                // One record that leads nowhere does not spoil the others.
                Ok(Some(Ok(Err(why)))) => failed = Some(why),
                Ok(Some(Err(error))) => failed = Some(error.to_string()),
                Ok(None) => break,
                Err(_) => {
                    failed = Some(TOO_LONG.to_owned());
                    break;
                }
            }
        }
        match failed {
            Some(why) if found.is_empty() => Err(why),
            _ => Ok(found),
        }
    }
}

async fn in_time<T>(deadline: Instant, look_up: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let ended = timeout_at(deadline, look_up).await;
    ended.unwrap_or_else(|_| Err(TOO_LONG.to_owned()))
}
