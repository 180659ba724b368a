//! Decides how long to wait for bots to come online, and for the matches that bots have left to end. Pure.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

/// How long the number of online bots may fail to grow before the ramp-up counts as stalled. A node may have to compile the module first.
const PATIENCE: Duration = Duration::from_secs(45);

/// How long the number of online bots may fail to grow while bots are being refused. Each refused bot retries within this time.
const PATIENCE_WITH_SETBACKS: Duration = Duration::from_secs(3);

/// How long matches without players are waited for: the default of `matches.empty_after`, and some time to notice.
pub(super) const EMPTYING_MAX: Duration = Duration::from_secs(70);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    Rising,
    Reached,
    Stalled,
}

/// What the bots report while they come online.
#[derive(Debug, Clone, Copy)]
pub(super) struct Arrivals {
    pub(super) online: u32,
    /// Failed requests and closed sockets so far.
    pub(super) setbacks: u64,
    /// How many times so far a sign-in has waited for the node's rate limit.
    pub(super) throttled: u64,
}

#[derive(Debug)]
pub(super) struct Ramp {
    players: u32,
    /// The report with most bots online, and its time.
    best: Option<(Arrivals, Duration)>,
}

impl Ramp {
    pub(super) fn new(players: u32) -> Self {
        Self { players, best: None }
    }

    pub(super) fn step(&mut self, now: Duration, arrivals: Arrivals) -> Progress {
        if arrivals.online >= self.players {
            return Progress::Reached;
        }
        let standing = self.best.filter(|(best, _)| best.online >= arrivals.online);
        let (best, since) = *self.best.insert(standing.unwrap_or((arrivals, now)));
        let is_turned_away = arrivals.setbacks > best.setbacks && arrivals.throttled == best.throttled;
        let patience = if is_turned_away {
            PATIENCE_WITH_SETBACKS
        } else {
            PATIENCE
        };
        if now - since >= patience {
            Progress::Stalled
        } else {
            Progress::Rising
        }
    }
}

/// A number of players, and how many matches the nodes had with them, not counting those from before the run.
#[derive(Debug, Clone, Copy)]
pub(super) struct Occupancy {
    pub(super) players: u32,
    pub(super) matches: f64,
}

/// Whether so many matches remain from an earlier, larger number of players that their ticks would distort a trial.
pub(super) fn has_leftovers(peak: Occupancy, now: Occupancy) -> bool {
    let needed = peak.matches * f64::from(now.players) / f64::from(peak.players.max(1));
    now.players < peak.players && now.matches > 1.1 * needed + 1.0
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a ramp-up to 10 bots, and returns the second in which it ends and its outcome.
    fn end(report: impl Fn(u32) -> (u32, u32, bool)) -> (u32, Progress) {
        let mut ramp = Ramp::new(10);
        let step = |second: u32| {
            let (online, setbacks, is_throttled) = report(second);
            let arrivals = Arrivals {
                online,
                setbacks: setbacks.into(),
                throttled: if is_throttled { second.into() } else { 0 },
            };
            (second, ramp.step(Duration::from_secs(second.into()), arrivals))
        };
        let mut steps = (0..1_000).map(step);
        steps.find(|(_, progress)| *progress != Progress::Rising).unwrap()
    }

    #[test]
    fn a_ramp_waits_while_bots_arrive_and_gives_up_soon_when_they_are_turned_away() {
        assert_eq!(end(|second| (second / 20, 0, false)), (200, Progress::Reached));
        assert_eq!(end(|second| (second / 9, second, true)), (90, Progress::Reached));
        assert_eq!(end(|second| (second.min(5), 7, false)), (50, Progress::Stalled));
        assert_eq!(end(|second| (second.min(5), second, false)), (8, Progress::Stalled));
        assert_eq!(end(|second| (second % 2, second, false)), (4, Progress::Stalled));
    }

    #[test]
    fn only_a_smaller_crowd_with_many_empty_matches_waits() {
        let at = |players, matches| Occupancy { players, matches };
        assert!(has_leftovers(at(1_000, 40.0), at(750, 40.0)));
        assert!(!has_leftovers(at(1_000, 40.0), at(750, 31.0)));
        assert!(!has_leftovers(at(1_000, 40.0), at(900, 40.0)));
        assert!(!has_leftovers(at(1_000, 40.0), at(1_000, 90.0)));
        assert!(!has_leftovers(at(60, 1.0), at(10, 1.0)));
    }
}
