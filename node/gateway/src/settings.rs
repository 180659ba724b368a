//! The settings of the gateway: limits and times, the origins it serves, and its counters. The defaults are those of
//! the configuration. Nothing is read from a file here.

use std::sync::Arc;
use std::time::Duration;

use prometheus::{IntCounter, IntGauge};

use super::affinity::Affinity;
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
    /// The rate of its other requests (`limits.control`).
    pub control: Rate,
    /// The rate of its chat lines (`limits.chat`).
    pub chat: Rate,
    /// How often a connection is pinged. It is closed after two of these intervals without a frame.
    pub heartbeat: Duration,
    /// How long a new socket may take to send `session.open`.
    pub open_within: Duration,
    /// The interval at which sockets are polled under load (`listen.gather`).
    pub gather: Duration,
    pub outbox: OutboxLimits,
    /// The most open connections, HTTP ones included. Further ones are closed at once.
    pub connections_max: usize,
    /// To serve over TLS. See [`super::tls::server_config`].
    pub tls: Option<Arc<rustls::ServerConfig>>,
    pub counters: Counters,
    /// The cookie for load balancers (`listen.affinity_cookie`), if it is enabled.
    pub affinity: Option<Affinity>,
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
        }
    }
}

/// The gateway's counters. Clones share their values, so the caller passes in those that it exports.
#[derive(Debug, Clone)]
pub struct Counters {
    /// `rookery_client_messages_total{direction="in"}`
    pub messages_in: IntCounter,
    /// `rookery_client_messages_total{direction="out"}`
    pub messages_out: IntCounter,
    /// `rookery_client_slow_closed_total`
    pub slow_closed: IntCounter,
    /// `rookery_client_gathered_total`
    pub gathered: IntCounter,
    /// `rookery_rate_limited_total{class="inputs"}`
    pub rate_limited_inputs: IntCounter,
    /// `rookery_rate_limited_total{class="control"}`
    pub rate_limited_control: IntCounter,
    /// `rookery_rate_limited_total{class="chat"}`
    pub rate_limited_chat: IntCounter,
    /// `rookery_connections`
    pub connections: IntGauge,
    /// `rookery_connections_refused_total`
    pub connections_refused: IntCounter,
}

impl Default for Counters {
    /// Counters that are not exported.
    fn default() -> Self {
        let counter = |name| IntCounter::new(name, "not exported").expect("the name is a metric name");
        Self {
            messages_in: counter("messages_in"),
            messages_out: counter("messages_out"),
            slow_closed: counter("slow_closed"),
            gathered: counter("gathered"),
            rate_limited_inputs: counter("rate_limited_inputs"),
            rate_limited_control: counter("rate_limited_control"),
            rate_limited_chat: counter("rate_limited_chat"),
            connections: IntGauge::new("connections", "not exported").expect("the name is a metric name"),
            connections_refused: counter("connections_refused"),
        }
    }
}
