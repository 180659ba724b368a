//! Chooses the numbers of players to try, until it knows the largest that holds.
//!
//! Pure. It climbs until a number fails, halves the gap between that and the last one that held, and confirms the result in long trials.
//! No single trial decides: a number fails only twice, unless a hard limit was met, and is confirmed only by two long trials.

#![deny(clippy::disallowed_methods)]

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

/// The gap is narrowed until it is this part of the number that holds.
const GAP_PARTS: u32 = 10;

/// The number to confirm lies this part below the largest that held. At the very edge a run holds or fails by chance.
const MARGIN_PARTS: u32 = 20;

/// Trials with the same outcome that reject a number, or confirm it.
const VOTES: u32 = 2;

/// While it climbs, the number grows by a factor between these, and aims a little beyond what would fill the fullest resource. Far beyond
/// it a node is slow to recover.
const GROWTH: (f64, f64) = (1.15, 2.0);
const AIM: f64 = 1.05;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Length {
    Step,
    /// A step as long as a confirmation, once short ones have proved misleading.
    LongStep,
    Confirmation,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Try { players: u32, length: Length },
    Done(Found),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Found {
    /// The confirmed number; 0 if none holds.
    pub(super) players: u32,
    /// The number of the trials that showed the limit. None if the largest number allowed holds.
    pub(super) failed: Option<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Outcome {
    /// `fullness` is how much of the fullest resource was used, from 0 to 1.
    Held {
        fullness: f64,
    },
    Failed,
    /// A hard limit let only so many players in. Another trial would show the same.
    Refused {
        admitted: u32,
    },
}

/// The least number that is known not to hold.
#[derive(Debug, Clone, Copy)]
struct Ceiling {
    players: u32,
    /// The number of the trials that showed it.
    tried: u32,
    is_hard: bool,
}

#[derive(Debug)]
pub(super) struct Search {
    most: u32,
    next: Next,
    /// The outcomes of `next` so far.
    holds: u32,
    failures: u32,
    /// The numbers below the ceiling that have held.
    held: BTreeSet<u32>,
    ceiling: Option<Ceiling>,
    step: Length,
}

impl Search {
    pub(super) fn new(first: u32, most: u32) -> Self {
        let (players, length) = (first.min(most), Length::Step);
        Self {
            most,
            next: Next::Try { players, length },
            holds: 0,
            failures: 0,
            held: BTreeSet::new(),
            ceiling: None,
            step: length,
        }
    }

    pub(super) fn next(&self) -> Next {
        self.next
    }

    /// Takes the outcome of the trial that [`Self::next`] asked for.
    pub(super) fn hear(&mut self, outcome: Outcome) {
        let Next::Try { players, length } = self.next else {
            return;
        };
        match outcome {
            Outcome::Held { .. } => self.holds += 1,
            Outcome::Failed | Outcome::Refused { .. } => self.failures += 1,
        }
        let is_confirming = length == Length::Confirmation;
        self.next = match outcome {
            Outcome::Held { .. } if is_confirming && self.holds < VOTES => return,
            Outcome::Held { .. } if is_confirming => self.found(players),
            Outcome::Held { fullness } => {
                self.held.insert(players);
                match self.ceiling {
                    Some(ceiling) => self.narrow(ceiling),
                    None => self.climb(players, fullness),
                }
            }
            Outcome::Failed if self.failures < VOTES => return,
            Outcome::Failed => {
                if is_confirming {
                    self.step = Length::LongStep;
                }
                self.lower(players, players, false)
            }
            Outcome::Refused { admitted } => self.lower(players.min(admitted + 1), players, true),
        };
        (self.holds, self.failures) = (0, 0);
    }

    fn climb(&self, players: u32, fullness: f64) -> Next {
        if players == self.most {
            return confirm(players);
        }
        let growth = (AIM / fullness.max(f64::EPSILON)).clamp(GROWTH.0, GROWTH.1);
        self.step(((f64::from(players) * growth).ceil() as u32).min(self.most))
    }

    fn lower(&mut self, players: u32, tried: u32, is_hard: bool) -> Next {
        let ceiling = Ceiling {
            players,
            tried,
            is_hard,
        };
        self.ceiling = Some(ceiling);
        self.held.retain(|held| *held < players);
        if is_hard && players > 1 && !self.held.contains(&(players - 1)) {
            return self.step(players - 1);
        }
        self.narrow(ceiling)
    }

    fn narrow(&self, ceiling: Ceiling) -> Next {
        let floor = self.held.last().copied().unwrap_or(0);
        let gap = ceiling.players - floor;
        match floor {
            _ if gap > (floor / GAP_PARTS).max(1) => self.step(floor + gap / 2),
            0 => self.found(0),
            _ if ceiling.is_hard => confirm(floor),
            _ => confirm((floor - floor.div_ceil(MARGIN_PARTS)).max(1)),
        }
    }

    fn step(&self, players: u32) -> Next {
        let length = self.step;
        Next::Try { players, length }
    }

    fn found(&self, players: u32) -> Next {
        let failed = self.ceiling.map(|ceiling| ceiling.tried);
        Next::Done(Found { players, failed })
    }
}

fn confirm(players: u32) -> Next {
    let length = Length::Confirmation;
    Next::Try { players, length }
}
