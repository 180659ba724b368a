//! Searches for the largest number of players at which a trial passes.
//!
//! It does no IO. It raises the number until a trial fails, bisects between that number and the last one that passed, and confirms the
//! result in long trials. No single trial decides: a number is rejected after two failures, unless it hit a hard limit, and confirmed only
//! by two long trials.

#![deny(clippy::disallowed_methods)]

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

/// The bisection stops when the gap between the passing and the failing number is at most the passing number divided by this.
const GAP_PARTS: u32 = 10;

/// The number to confirm is the largest that passed, less a margin of that number divided by this. At the very limit, a trial passes or
/// fails by chance.
const MARGIN_PARTS: u32 = 20;

/// How many trials with the same outcome are needed to reject or confirm a number of players.
const VOTES: u32 = 2;

/// The smallest and largest factor by which the number of players grows between trials, until one fails. The search aims a little beyond
/// the number that would exhaust the most used resource, since a node is slow to recover from a larger overload.
const GROWTH: (f64, f64) = (1.15, 2.0);
const AIM: f64 = 1.05;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Length {
    Step,
    /// A search step that is measured for as long as a confirmation. Used once short steps have proved misleading.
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
    /// The confirmed number of players; 0 if no number passed.
    pub(super) players: u32,
    /// The number of players in the trials that showed the limit. `None` if the largest allowed number passed.
    pub(super) failed: Option<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Outcome {
    /// The trial passed. `fullness` is the utilization of the most used resource, from 0 to 1.
    Held {
        fullness: f64,
    },
    Failed,
    /// A hard limit admitted only `admitted` players. Another trial would show the same.
    Refused {
        admitted: u32,
    },
}

/// The lowest number of players that is known to fail.
#[derive(Debug, Clone, Copy)]
struct Ceiling {
    players: u32,
    /// The number of players in the trials that showed this limit.
    tried: u32,
    is_hard: bool,
}

#[derive(Debug)]
pub(super) struct Search {
    most: u32,
    next: Next,
    /// How many trials of the current number have passed so far. `failures` counts those that failed.
    holds: u32,
    failures: u32,
    /// The numbers of players that have passed, all below the lowest that is known to fail.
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
