//! Congestion control for a connection that has only the sequencer's datagrams.
//!
//! A game sends at its own rate, far below what a path carries, and the loss of a radio link is no congestion. Cubic shrinks its window at
//! each loss until new frames wait for it, which is the stall that datagrams are there to avoid. So the window is fixed, and the sequencer
//! is the circuit breaker (RFC 8084): it bounds what is unconfirmed, and falls back to TCP for bursts, overdue frames and an unresponsive
//! path.

use std::any::Any;
use std::sync::Arc;
use std::time::Instant;

use quinn::congestion::{Controller, ControllerFactory};

/// The size of the fixed congestion window. It has room for the sequencer's unacknowledged frames and their resends.
const WINDOW_BYTES: u64 = 96 << 10;

#[derive(Debug, Clone, Copy)]
pub(super) struct FixedWindow;

impl Controller for FixedWindow {
    fn on_congestion_event(&mut self, _: Instant, _: Instant, _: bool, _: u64) {}

    fn on_mtu_update(&mut self, _: u16) {}

    fn window(&self) -> u64 {
        WINDOW_BYTES
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(*self)
    }

    fn initial_window(&self) -> u64 {
        WINDOW_BYTES
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

impl ControllerFactory for FixedWindow {
    fn build(self: Arc<Self>, _: Instant, _: u16) -> Box<dyn Controller> {
        Box::new(*self)
    }
}
