//! The metrics that the gateway updates. They are declared and exported elsewhere.

use prometheus::{Histogram, HistogramOpts, IntCounter, IntGauge};

/// The gateway's counters. Clones share their values, so the caller passes in those that it exports.
#[derive(Debug, Clone)]
pub struct Counters {
    /// Messages received from clients: `rookery_client_messages_total{direction="in"}`.
    pub messages_in: IntCounter,
    /// Messages sent to clients: `rookery_client_messages_total{direction="out"}`.
    pub messages_out: IntCounter,
    /// Sockets closed because the client read too slowly: `rookery_client_slow_closed_total`.
    pub slow_closed: IntCounter,
    /// Pauses between polls, made to batch clients' inputs: `rookery_client_gathered_total`.
    pub gathered: IntCounter,
    /// The lengths of the pauses made to batch clients' inputs: `rookery_client_gather_pause_seconds`.
    pub gather_pauses: Histogram,
    /// Match inputs refused by a rate limit: `rookery_rate_limited_total{class="inputs"}`.
    pub rate_limited_inputs: IntCounter,
    /// Control requests refused by a rate limit: `rookery_rate_limited_total{class="control"}`.
    pub rate_limited_control: IntCounter,
    /// Chat lines refused by a rate limit: `rookery_rate_limited_total{class="chat"}`.
    pub rate_limited_chat: IntCounter,
    /// Open client sockets: `rookery_connections`.
    pub connections: IntGauge,
    /// Connections closed at once because the connection limit was reached: `rookery_connections_refused_total`.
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
            gather_pauses: Histogram::with_opts(HistogramOpts::new("gather_pauses", "not exported"))
                .expect("the name is a metric name"),
            rate_limited_inputs: counter("rate_limited_inputs"),
            rate_limited_control: counter("rate_limited_control"),
            rate_limited_chat: counter("rate_limited_chat"),
            connections: IntGauge::new("connections", "not exported").expect("the name is a metric name"),
            connections_refused: counter("connections_refused"),
        }
    }
}
