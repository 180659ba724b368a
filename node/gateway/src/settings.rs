//! The settings of the gateway: limits and times, the origins it serves, and its counters. The defaults are those of
//! the configuration. Nothing is read from a file here.

use std::sync::Arc;
use std::time::Duration;

use super::affinity::Affinity;
pub use super::counters::Counters;
use super::datagrams;
use super::handshake::Origins;
use super::limits::Rate;
use super::outbox::OutboxLimits;
use super::proxies::Proxies;

/// The settings of a gateway, shared by all its connections.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Browser origins that are served (`listen.origins`).
    pub origins: Origins,
    /// The proxies in front of this node (`listen.trusted_proxies`, `listen.proxy_protocol`).
    pub proxies: Proxies,
    /// The port in `advertise.client`, if it has one. Clients that come through a mapped port reach this node directly.
    pub advertised_port: Option<u16>,
    /// The largest inbound message, in bytes (`limits.frame`).
    pub frame_bytes_max: usize,
    /// The rate of match inputs for each connection (`limits.inputs`).
    pub inputs: Rate,
    /// The rate limit for each connection's requests other than match inputs and chat (`limits.control`).
    pub control: Rate,
    /// The rate limit for each connection's chat lines (`limits.chat`).
    pub chat: Rate,
    /// How often a connection is pinged. It is closed after two of these intervals without a frame.
    pub heartbeat: Duration,
    /// How long a new socket may take to send `session.open`.
    pub open_within: Duration,
    /// The longest pause between two polls of the sockets, which batches inputs while the node's CPUs are saturated (`listen.gather`).
    pub gather: Duration,
    pub outbox: OutboxLimits,
    /// The most open connections, HTTP ones included. Further ones are closed at once.
    pub connections_max: usize,
    /// The TLS configuration, or `None` to serve without TLS. See [`super::tls::server_config`].
    pub tls: Option<Arc<rustls::ServerConfig>>,
    pub counters: Counters,
    /// The cookie for load balancers (`listen.affinity_cookie`), if it is enabled.
    pub affinity: Option<Affinity>,
    /// The listener for WebTransport (`listen.datagrams`), if there is one.
    pub datagrams: Option<Arc<datagrams::Listener>>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            origins: Origins::default(),
            proxies: Proxies::default(),
            advertised_port: None,
            frame_bytes_max: 64 * 1024,
            inputs: Rate {
                per_second: 300,
                burst: 600,
            },
            control: Rate {
                per_second: 100,
                burst: 200,
            },
            chat: Rate {
                per_second: 10,
                burst: 20,
            },
            heartbeat: Duration::from_secs(15),
            open_within: Duration::from_secs(10),
            gather: Duration::from_millis(4),
            outbox: OutboxLimits::default(),
            connections_max: 100_000,
            tls: None,
            counters: Counters::default(),
            affinity: None,
            datagrams: None,
        }
    }
}
