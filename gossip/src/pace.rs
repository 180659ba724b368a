//! Decides with how many peers this node gossips, and when. No IO.
//!
//! Every gossip message lists all members, and in a stable cluster it carries nothing else. So gossip runs at its full rate only for a few
//! rounds after a change, and while the node is alert, that is, pinging all members (`ping_schedule.rs`). An idle node passes a change on
//! immediately.
#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use crate::suspicion::Time;

/// How many peers a node gossips with in one round at the full rate. The gossip library uses the same number.
pub(crate) const PARTNERS: usize = 3;

/// How many full-rate gossip rounds follow a change. With the immediate round, the chance that all others miss a node is e^-9.
const ROUNDS_AFTER_NEWS: u32 = 2;

/// How often an idle node gossips with one peer. This repairs lost updates and keeps heartbeats circulating.
pub(crate) const AT_REST_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(crate) struct Pace {
    rounds_left: u32,
    last_round: Time,
}

impl Pace {
    /// Records that there is a change to spread. Returns with how many peers to gossip immediately.
    pub(crate) fn news(&mut self) -> usize {
        match std::mem::replace(&mut self.rounds_left, ROUNDS_AFTER_NEWS) {
            0 => PARTNERS,
            _ => 0,
        }
    }

    /// Returns with how many peers to gossip in this interval.
    pub(crate) fn round(&mut self, now: Time, is_alert: bool) -> usize {
        let partners = if is_alert || self.rounds_left > 0 {
            PARTNERS
        } else {
            usize::from(now >= self.last_round + AT_REST_EVERY)
        };
        self.rounds_left = self.rounds_left.saturating_sub(1);
        if partners > 0 {
            self.last_round = now;
        }
        partners
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gossip_runs_at_full_pace_after_news_and_while_alert_and_never_stops() {
        let (mut pace, mut turn) = (Pace::default(), 0);
        let mut rounds = |pace: &mut Pace, count: usize, is_alert: bool| -> Vec<usize> {
            let round = |_| {
                turn += 1;
                pace.round(Duration::from_millis(500) * turn, is_alert)
            };
            (0..count).map(round).collect()
        };
        assert_eq!(rounds(&mut pace, 8, false), [0, 0, 0, 1, 0, 0, 0, 1]);
        assert_eq!((pace.news(), pace.news()), (3, 0));
        assert_eq!(rounds(&mut pace, 6, false), [3, 3, 0, 0, 0, 1]);
        assert_eq!(rounds(&mut pace, 3, true), [3, 3, 3]);
    }
}
