//! Decides when a gateway confirms to the owner which outputs it has received. No player waits for a confirmation, and one costs the owner
//! about as much as an input. So during normal play they are sent twice a second.
//!
//! It does no IO. The owner keeps unconfirmed outputs, and a new owner may have to resend them from its ring of recent outputs. So a
//! confirmation is sent at the next wake-up once they exceed a small part of the ring, and after any change to a seat.

use rookery_protocol::output::Body;
use rookery_protocol::peer::Item;
use rookery_runtime::matches::ring::{BYTES_MAX, OUTPUTS_MAX};

/// The normal interval between confirmations of outputs to the owner. All links of a node count these periods on one clock, so that their
/// confirmations share a packet.
const PERIOD_MS: u64 = 500;

/// How many outputs may stay unconfirmed until the period ends. More trigger an early confirmation. All the match's outputs count,
/// including those for other gateways.
const WAITING_OUTPUTS_MAX: u64 = OUTPUTS_MAX as u64 / 32;
const WAITING_BYTES_MAX: usize = BYTES_MAX / 32;

/// Tracks which outputs one link has confirmed to the owner, and whether a confirmation is due.
#[derive(Debug, Default)]
pub(super) struct Confirmation {
    /// The highest `seq` that was confirmed.
    confirmed: u64,
    /// The index of the `PERIOD_MS` period in which the last confirmation was sent.
    period: u64,
    waiting_bytes: usize,
    is_urgent: bool,
}

impl Confirmation {
    /// Accounts for an item from the owner: adds up its payload bytes, or makes the next confirmation urgent if it concerns a seat.
    pub(super) fn note(&mut self, item: &Item) {
        match item {
            Item::Output(output) => match &output.body {
                Body::Data { data } => self.waiting_bytes += data.len(),
                Body::Published { data, .. } => self.waiting_bytes += data.as_ref().map_or(0, |data| data.len()),
                Body::Players { .. } | Body::Kicked { .. } | Body::Transferring | Body::Joined(_) => {
                    self.is_urgent = true;
                }
            },
            Item::Ack { .. }
            | Item::Applied { .. }
            | Item::Failed { .. }
            | Item::Resend { .. }
            | Item::Audience(_)
            | Item::Step(_)
            | Item::Snapshot(_) => {}
            Item::Refused { .. }
            | Item::Returned { .. }
            | Item::AskGate { .. }
            | Item::Dismissed { .. }
            | Item::Contested { .. }
            | Item::Left { .. }
            | Item::Replaced { .. }
            | Item::Gone { .. }
            | Item::Moved { .. }
            | Item::Reset { .. }
            | Item::AskPassword { .. }
            | Item::Over(_) => self.is_urgent = true,
        }
    }

    /// Makes the next wake-up confirm all received outputs again, because the last confirmation may be lost or the owner has changed.
    pub(super) fn repeat(&mut self) {
        (self.confirmed, self.is_urgent) = (0, true);
    }

    /// Whether outputs up to `last` are unconfirmed.
    pub(super) fn is_behind(&self, last: u64) -> bool {
        self.confirmed < last
    }

    /// Whether to confirm `last` now. If so, it counts as confirmed.
    pub(super) fn take_due(&mut self, now_ms: u64, last: u64) -> bool {
        let period = now_ms / PERIOD_MS;
        let is_due = self.is_behind(last)
            && (self.is_urgent
                || period != self.period
                || last - self.confirmed > WAITING_OUTPUTS_MAX
                || self.waiting_bytes > WAITING_BYTES_MAX);
        if is_due {
            *self = Self {
                confirmed: last,
                period,
                ..Self::default()
            };
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rookery_protocol::output::{Audience, Output};

    use super::*;

    fn output(body: Body) -> Item {
        Item::Output(Arc::new(Output {
            seq: 1,
            at_ms: 0,
            audience: Audience::Everyone,
            body,
        }))
    }

    fn data(bytes: usize) -> Item {
        let data = vec![0; bytes].into();
        output(Body::Data { data })
    }

    /// Simulates a link that receives `item` every 50 ms for a second, advancing by `stride` outputs each time. Returns the times at which
    /// it confirms.
    fn confirmed_at_ms(item: &Item, stride: u64) -> Vec<u64> {
        let mut confirmation = Confirmation::default();
        let is_due = |wake: &u64| {
            confirmation.note(item);
            confirmation.take_due(wake * 50, wake * stride)
        };
        (1..=20).filter(is_due).map(|wake| wake * 50).collect()
    }

    #[test]
    fn a_match_that_only_plays_is_confirmed_twice_a_second() {
        assert_eq!(confirmed_at_ms(&data(64), 5), [500, 1_000]);
    }

    #[test]
    fn much_output_and_news_of_seats_are_confirmed_with_the_next_wake_up() {
        for (item, stride) in [
            (data(WAITING_BYTES_MAX + 1), 1),
            (data(1), WAITING_OUTPUTS_MAX + 1),
            (output(Body::Transferring), 1),
            (Item::Left { req: 1, seat: 1 }, 1),
        ] {
            assert_eq!(confirmed_at_ms(&item, stride).len(), 20, "{stride} outputs further");
        }
    }

    #[test]
    fn a_confirmation_is_said_once_unless_it_may_be_lost() {
        let mut confirmation = Confirmation::default();
        assert!(confirmation.take_due(500, 7));
        assert!(!confirmation.take_due(1_000, 7));
        assert!(confirmation.take_due(1_050, 8));
        confirmation.repeat();
        assert!(confirmation.take_due(1_100, 8));
    }
}
