//! Decides when a connection is broken: this node has sent something on it, and the peer has acknowledged nothing for 3 s. Pure.
//!
//! QUIC's idle timeout could say the same, but only if every connection carried a keep-alive each second, and those would be most of what
//! an idle node in a large cluster does. A connection on which nothing is sent costs nothing here; `ping_schedule.rs` decides which ones to ping.
#![deny(clippy::disallowed_methods)]

use std::time::Duration;

/// How long sent data may stay unacknowledged before the connection counts as broken. It tolerates a pause of 2 s, even though the wait is
/// counted from the check before the data was sent.
const BROKEN_AFTER: Duration = Duration::from_secs(3);

/// The cumulative traffic counters of one connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Traffic {
    /// How many data frames were sent, including retransmissions.
    pub(crate) sent: u64,
    /// How many acknowledgements were received.
    pub(crate) acknowledged: u64,
    pub(crate) rtt: Duration,
}

/// Tracks how long one connection has been waiting for an acknowledgement.
#[derive(Debug, Default)]
pub(crate) struct Silence {
    last: Traffic,
    owed: Option<Duration>,
}

impl Silence {
    /// Updates the tracker with the current counters, and returns whether an acknowledgement has arrived. `ran` is how long this node has
    /// run since the last call; its own pauses must not count against the peer.
    pub(crate) fn look(&mut self, ran: Duration, traffic: Traffic) -> bool {
        let is_answered = traffic.acknowledged != self.last.acknowledged;
        let is_owed = !is_answered && (self.owed.is_some() || traffic.sent != self.last.sent);
        self.owed = is_owed.then(|| self.owed.unwrap_or_default() + ran);
        self.last = traffic;
        is_answered
    }

    pub(crate) fn is_owed(&self) -> bool {
        self.owed.is_some()
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.owed.is_some_and(|owed| owed >= BROKEN_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds one pair of counters per second, and returns the index at which the connection first counts as broken.
    fn broken_at(counts: &[(u64, u64)]) -> Option<usize> {
        let mut silence = Silence::default();
        counts.iter().position(|&(sent, acknowledged)| {
            let rtt = Duration::ZERO;
            silence.look(
                Duration::from_secs(1),
                Traffic {
                    sent,
                    acknowledged,
                    rtt,
                },
            );
            silence.is_broken()
        })
    }

    #[test]
    fn a_connection_is_broken_only_by_three_seconds_in_which_an_answer_is_owed() {
        assert_eq!(broken_at(&[(1, 1); 100]), None, "it is idle");
        assert_eq!(broken_at(&[(1, 1), (1, 1), (2, 1), (2, 1), (2, 1)]), Some(4));
        assert_eq!(broken_at(&[(1, 1), (2, 1), (3, 1), (4, 2), (5, 2), (6, 2)]), None);
    }
}
