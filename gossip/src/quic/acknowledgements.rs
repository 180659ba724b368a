//! Configures QUIC to piggyback acknowledgements on data. By default every second packet is acknowledged at once, with a packet of its own
//! if the answer is not written yet, and that packet wakes the peer for nothing.
//!
//! A peer is asked to wait for more packets (the ACK frequency extension, which every released version understands). It still
//! acknowledges a gap at once, and everything after 25 ms, so losses are noticed as early as by default.
//!
//! The invariant: the congestion window holds more packets than a peer waits for. Otherwise a sender whose window has shrunk after
//! losses would stall for those 25 ms after every few packets.

use std::any::Any;
use std::sync::Arc;
use std::time::Instant;

use quinn::congestion::{Controller, ControllerFactory, CubicConfig};
use quinn::{AckFrequencyConfig, TransportConfig, VarInt};
use quinn_proto::RttEstimator;

/// The packets that a peer may leave unacknowledged while it has nothing to send.
const UNACKNOWLEDGED_MAX: u32 = 7;

/// The least congestion window, in full packets. It is the window with which QUIC begins (RFC 9002, 7.2).
const WINDOW_PACKETS_MIN: u64 = 10;

/// Configures connections so that the peer acknowledges less often, which lets acknowledgements piggyback on data.
pub(super) fn ride_along(config: &mut TransportConfig) {
    let mut frequency = AckFrequencyConfig::default();
    frequency
        .ack_eliciting_threshold(VarInt::from_u32(UNACKNOWLEDGED_MAX))
        .reordering_threshold(VarInt::from_u32(1));
    config
        .ack_frequency_config(Some(frequency))
        .congestion_controller_factory(Arc::new(FlooredCubic));
}

/// A factory for QUIC's default congestion controller (Cubic), with a minimum window size.
struct FlooredCubic;

impl ControllerFactory for FlooredCubic {
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        let inner = Arc::new(CubicConfig::default()).build(now, mtu);
        Box::new(Floored { inner, mtu })
    }
}

struct Floored {
    inner: Box<dyn Controller>,
    mtu: u16,
}

impl Controller for Floored {
    fn window(&self) -> u64 {
        self.inner.window().max(WINDOW_PACKETS_MIN * u64::from(self.mtu))
    }

    fn on_mtu_update(&mut self, mtu: u16) {
        self.mtu = mtu;
        self.inner.on_mtu_update(mtu);
    }

    fn on_sent(&mut self, now: Instant, bytes: u64, last_packet_number: u64) {
        self.inner.on_sent(now, bytes, last_packet_number);
    }

    fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64, app_limited: bool, rtt: &RttEstimator) {
        self.inner.on_ack(now, sent, bytes, app_limited, rtt);
    }

    fn on_end_acks(&mut self, now: Instant, in_flight: u64, app_limited: bool, largest_acked: Option<u64>) {
        self.inner.on_end_acks(now, in_flight, app_limited, largest_acked);
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, is_persistent: bool, lost_bytes: u64) {
        self.inner.on_congestion_event(now, sent, is_persistent, lost_bytes);
    }

    fn initial_window(&self) -> u64 {
        self.inner.initial_window()
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        let (inner, mtu) = (self.inner.clone_box(), self.mtu);
        Box::new(Self { inner, mtu })
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn after_any_losses_the_window_holds_more_packets_than_a_peer_waits_for() {
        let mut now = Instant::now();
        let mut controller = Arc::new(FlooredCubic).build(now, 1_200);
        controller.on_mtu_update(1_452);
        for loss in 0..20 {
            now += Duration::from_millis(100);
            controller.on_congestion_event(now, now, loss % 5 == 4, 1_452);
            // QUIC sends a packet only if a full one more would fit.
            assert!(controller.window() > (u64::from(UNACKNOWLEDGED_MAX) + 1) * 1_452);
        }
    }
}
