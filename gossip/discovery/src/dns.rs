//! Looks names up. Addresses come from the system's resolver (`system.rs`), so a name resolves as it does for other programs of the
//! machine. That resolver knows no SRV records and cannot be given another server, so for those there is a DNS client (`client.rs`).
//!
//! Nothing is cached here: when to ask again is decided in `lib.rs`, and a remembered "no such name" would hide the name's first appearance.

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

/// How many hosts of SRV records are looked up at once. One after the other a hundred of them would take longer than a look-up may.
const HOSTS_AT_ONCE: usize = 16;

/// Asks the system, or the one server given. Cloning is cheap.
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

    /// The addresses that a source stands for now; never none of them.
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

    /// The addresses of a host, in the resolver's order and however long it takes.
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

    /// Every target of every record: priority and weight choose among servers, and we want to meet all nodes.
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
