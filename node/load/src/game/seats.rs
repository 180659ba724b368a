//! Counts how many bots are actually playing. Once any bot asks for a seat, only those that have one count as players. It does no IO.

#![deny(clippy::disallowed_methods)]

use serde::Serialize;

use super::crowd::Tally;

/// How many bots are online, seated or waiting for a seat, at one moment or on average.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(super) struct Seats {
    #[serde(skip)]
    pub(super) online: f64,
    /// The number of bots that have ever asked for a seat. `taken` is the number that have one.
    pub(super) wanted: f64,
    pub(super) taken: f64,
    /// How many bots have waited longer than `--wait` for a seat, not counting a remainder too small to fill another match.
    pub(super) overdue: f64,
    /// The number of queued bots that may be left over because they are too few to fill another match.
    #[serde(skip)]
    pub(super) remainder: f64,
}

impl Seats {
    pub(super) fn of(bots: &[Tally]) -> Self {
        Self {
            online: sum(bots, |tally| tally.online).into(),
            wanted: sum(bots, |tally| tally.asking).into(),
            taken: sum(bots, |tally| tally.seated).into(),
            overdue: sum(bots, |tally| tally.overdue).saturating_sub(remainder(bots)).into(),
            remainder: remainder(bots).into(),
        }
    }

    pub(super) fn average(moments: &[Self]) -> Self {
        let mean = |of: fn(&Self) -> f64| moments.iter().map(of).sum::<f64>() / moments.len().max(1) as f64;
        Self {
            online: mean(|seats| seats.online),
            wanted: mean(|seats| seats.wanted),
            taken: mean(|seats| seats.taken),
            overdue: mean(|seats| seats.overdue),
            remainder: mean(|seats| seats.remainder),
        }
    }

    /// The number of players by which costs are divided: the seated bots, or all online bots if none ever asks for a seat.
    pub(super) fn players(&self) -> f64 {
        if self.wanted > 0.0 { self.taken } else { self.online }
    }

    /// The number of bots that are online but do not count as players, because they have no seat.
    pub(super) fn unseated(&self) -> u32 {
        (self.online - self.players()).round() as u32
    }
}

/// How many bots may still get their first seat in time; 0 if they are too few for another match.
pub(super) fn arriving(bots: &[Tally]) -> u32 {
    let waiting = sum(bots, |tally| tally.arriving + tally.overdue);
    if waiting > remainder(bots) {
        sum(bots, |tally| tally.arriving)
    } else {
        0
    }
}

/// How many bots a correctly working matchmaking queue may leave waiting, since the number of bots is seldom a multiple of the match size.
fn remainder(bots: &[Tally]) -> u32 {
    let match_size = bots.iter().map(|tally| tally.match_size).max().unwrap_or(0);
    match_size.saturating_sub(1).min(sum(bots, |tally| tally.queued))
}

fn sum(bots: &[Tally], count: fn(&Tally) -> u32) -> u32 {
    bots.iter().map(count).sum()
}
