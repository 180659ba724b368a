//! The metrics of the WebTransport listener and its links.

use prometheus::{IntCounter, IntGauge};

/// The metrics that the WebTransport listener updates. They are declared and exported elsewhere.
#[derive(Debug, Clone)]
pub struct Counters {
    /// Sessions that currently use datagrams: `rookery_sessions_by_transport{transport="datagrams"}`.
    pub sessions: IntGauge,
    /// Datagrams from and to clients, in that order: `rookery_datagrams_total`.
    pub datagrams: [IntCounter; 2],
    /// Lost datagrams from and to clients, in that order: `rookery_datagrams_lost_total`.
    pub lost: [IntCounter; 2],
    /// Frames resent over the WebSocket because their datagrams were not confirmed in time: `rookery_datagram_repairs_total`.
    pub repairs: IntCounter,
    /// Frames sent over the WebSocket because they were too large or too many for datagrams: `rookery_datagram_oversized_total`.
    pub oversized: IntCounter,
    /// Times that a session fell back to its WebSocket because its datagrams got no answer: `rookery_datagram_fallbacks_total`.
    pub fallbacks: IntCounter,
    /// WebTransport tickets offered to sessions: `rookery_datagram_offers_total`.
    pub offers: IntCounter,
    /// WebTransport connections, indexed by [`Outcome`]: `rookery_datagram_connections_total`.
    pub connections: [IntCounter; 4],
    /// WebTransport connections that ended before they asked for a session: `rookery_datagram_unused_connections_total`.
    pub unused: IntCounter,
}

/// The outcome of a WebTransport connection, as a metric label.
#[derive(Debug, Clone, Copy)]
pub enum Outcome {
    Opened,
    /// The connection asked for a session without a valid ticket.
    NoTicket,
    /// The connection was refused because too many others had not presented a ticket yet.
    TurnedAway,
    /// The connection was closed after opening, because it sent too much or sent a malformed datagram.
    Expelled,
}

impl Counters {
    pub(super) fn count(&self, outcome: Outcome) {
        self.connections[outcome as usize].inc();
    }
}
