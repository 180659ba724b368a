//! Finds the client's address for a connection or a request, by the rules of [`super::proxies`]. Warns operators about
//! what looks like a proxy that is not configured, at most once a minute, because any client can cause that.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use axum::http::HeaderMap;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tracing::{debug, warn};

use super::proxies::{Proxies, X_FORWARDED_FOR};
use super::proxy_protocol::{self, ProxyError};

/// The time limit for a proxy's header.
const HEADER_WITHIN: Duration = Duration::from_secs(10);
const WARN_EVERY: Duration = Duration::from_secs(60);

/// Finds the addresses of a listener's clients.
pub(super) struct ClientAddresses {
    proxies: Proxies,
    missing_header_log: LogThrottle,
    untrusted_proxy_log: LogThrottle,
}

impl ClientAddresses {
    pub(super) fn new(proxies: Proxies) -> Self {
        Self {
            proxies,
            missing_header_log: LogThrottle::default(),
            untrusted_proxy_log: LogThrottle::default(),
        }
    }

    /// The client's address for a new connection. None if the connection must be closed.
    pub(super) async fn of_connection(&self, stream: &mut TcpStream, peer: SocketAddr) -> Option<SocketAddr> {
        if !self.proxies.uses_proxy_protocol(peer) {
            return Some(peer);
        }
        match timeout(HEADER_WITHIN, proxy_protocol::read(stream)).await {
            Ok(Ok(client)) => Some(client.unwrap_or(peer)),
            // A health check that only connects sends no header either.
            Ok(Err(ProxyError::Ended(_))) | Err(_) => {
                debug!(proxy = %peer, "a connection ended before it said for whom it is");
                None
            }
            Ok(Err(error)) => {
                if self.missing_header_log.is_due() {
                    warn!(
                        proxy = %peer,
                        %error,
                        "a trusted proxy's connection is closed: have the proxy send the PROXY protocol, or unset listen.proxy_protocol"
                    );
                }
                None
            }
        }
    }

    /// The client's address for a request on a connection whose client is `peer`.
    pub(super) fn of_request(&self, peer: SocketAddr, headers: &HeaderMap) -> SocketAddr {
        let ip = peer.ip().to_canonical();
        if headers.contains_key(X_FORWARDED_FOR)
            && is_private_address(ip)
            && !self.proxies.is_trusted(ip)
            && self.untrusted_proxy_log.is_due()
        {
            warn!(
                proxy = %ip,
                "X-Forwarded-For of a proxy that is not trusted is ignored, and all its players share one allowance: name it in \
                 listen.trusted_proxies"
            );
        }
        self.proxies.client_of(peer, headers)
    }
}

/// Whether an address is private or loopback, as an operator's proxies are. A public one that sends `X-Forwarded-For` is just a client.
fn is_private_address(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => ip.is_private() || ip.is_loopback(),
        IpAddr::V6(ip) => ip.is_unique_local() || ip.is_loopback(),
    }
}

/// Lets one log line pass each [`WARN_EVERY`].
#[derive(Default)]
struct LogThrottle(Mutex<Option<Instant>>);

impl LogThrottle {
    fn is_due(&self) -> bool {
        let mut logged_at = self.0.lock();
        let is_due = logged_at.is_none_or(|at| at.elapsed() >= WARN_EVERY);
        if is_due {
            *logged_at = Some(Instant::now());
        }
        is_due
    }
}
