//! The metrics of the WebTransport listener and its links.

use prometheus::{IntCounter, IntGauge};

/// The metrics that the listener moves. They are declared and exported elsewhere.
#[derive(Debug, Clone)]
pub struct Counters {
    /// `rookery_sessions_by_transport{transport="datagrams"}`
    pub sessions: IntGauge,
    /// `rookery_datagrams_total`, in and out
    pub datagrams: [IntCounter; 2],
    /// `rookery_datagrams_lost_total`, in and out
    pub lost: [IntCounter; 2],
    /// `rookery_datagram_repairs_total`
    pub repairs: IntCounter,
    /// `rookery_datagram_oversized_total`
    pub oversized: IntCounter,
    /// `rookery_datagram_fallbacks_total`
    pub fallbacks: IntCounter,
    /// `rookery_datagram_offers_total`
    pub offers: IntCounter,
    /// `rookery_datagram_connections_total`, by [`Outcome`]
    pub connections: [IntCounter; 4],
    /// `rookery_datagram_unused_connections_total`
    pub unused: IntCounter,
}

/// What became of a connection.
#[derive(Debug, Clone, Copy)]
pub enum Outcome {
    Opened,
    /// It asked for a session without a valid ticket.
    NoTicket,
    /// Too many had shown none yet.
    TurnedAway,
    /// It was open, and then sent too much or broke the format.
    Expelled,
}

impl Counters {
    pub(super) fn count(&self, outcome: Outcome) {
        self.connections[outcome as usize].inc();
    }
}
