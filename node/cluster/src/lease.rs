//! The lease under which this node owns matches: when to renew it, until when it holds, and what to check after it has
//! lapsed.
//!
//! Pure; times are in milliseconds, on a clock that runs while the machine is suspended. The store counts the lease
//! from when it wrote the renewal. We count it from when we sent the request, and stop [`MARGIN_MS`] before it ends. So
//! nobody can take over a match, by the store's clock, before its owner has stopped sending. After a lapse the lease
//! holds again only when the rows of our matches were read under the new lease: from then on nobody can take them
//! unnoticed.

#![deny(clippy::disallowed_methods)]

use rookery_config::{LeaseTimes, Timing};

/// How long a renewal holds by default.
pub const LEASE_MS: u64 = Timing::DEFAULT.node.lasts_ms;

/// How long a renewal holds by default for a match with a backup.
pub const PAIR_LEASE_MS: u64 = Timing::DEFAULT.pair_lease_ms;

/// By how much the two clocks may differ over one lease, and how long data that was handed to the transport may take to
/// leave.
pub const MARGIN_MS: u64 = Timing::DEFAULT.node.margin_ms;

/// How often the lease is renewed by default.
pub const RENEW_EVERY_MS: u64 = Timing::DEFAULT.node.renew_every_ms;

/// The pause between two requests while the store does not answer.
const RETRY_MS: u64 = 500;

/// An input of the state machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Input {
    /// The time of [`Lease::next_wake_ms`] was reached.
    Wake,
    /// The store wrote the renewal that was requested at this time.
    Renewed { asked_ms: u64 },
    /// The database's clock and ours have diverged. If our machine was suspended without noticing it, our lease may
    /// have lapsed.
    Doubted,
    /// The store did not answer. It may have written the renewal all the same.
    Failed,
    /// The rows of our matches were read, under the renewal that was requested at this time, and matches that are not
    /// ours any more were dropped.
    Checked { asked_ms: u64 },
    /// The rows could not be read.
    Unchecked,
}

/// An effect that the driver must carry out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// Renew the row. The answer must carry this time.
    Renew { asked_ms: u64 },
    /// Read which matches are still ours, and drop the others.
    Check { asked_ms: u64 },
    /// Matches under the lease may send until this time.
    Open { until_ms: u64 },
    /// The lease had lapsed and holds again: what was held back meanwhile may be sent.
    Resume,
}

/// The state machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lease {
    times: LeaseTimes,
    until_ms: u64,
    /// A renewal or a check is in progress.
    is_asking: bool,
    /// The rows must be read even though the lease holds as far as we know.
    is_doubted: bool,
    next_ask_ms: u64,
}

impl Lease {
    /// A lease that was requested at this time: registering a node begins it.
    pub fn new(asked_ms: u64) -> Self {
        Self::with_times(asked_ms, Timing::DEFAULT.node)
    }

    /// A lease like that of [`Lease::new`], with other times than the default ones.
    pub fn with_times(asked_ms: u64, times: LeaseTimes) -> Self {
        Self {
            times,
            until_ms: until(times, asked_ms),
            is_asking: false,
            is_doubted: false,
            next_ask_ms: asked_ms + times.renew_every_ms,
        }
    }

    /// Until when the lease holds.
    pub fn until_ms(&self) -> u64 {
        self.until_ms
    }

    /// When [`Input::Wake`] is due; none while a request is in progress, since its answer always comes.
    pub fn next_wake_ms(&self) -> Option<u64> {
        (!self.is_asking).then_some(self.next_ask_ms)
    }

    /// Takes one input, and returns the effects.
    pub fn step(&mut self, now_ms: u64, input: Input, out: &mut Vec<Effect>) {
        match input {
            Input::Wake => {
                if !self.is_asking && now_ms >= self.next_ask_ms {
                    self.is_asking = true;
                    self.next_ask_ms = now_ms + self.times.renew_every_ms;
                    out.push(Effect::Renew { asked_ms: now_ms });
                }
            }
            Input::Doubted => self.is_doubted = true,
            Input::Renewed { asked_ms } if now_ms >= self.until_ms || self.is_doubted => {
                out.push(Effect::Check { asked_ms })
            }
            Input::Renewed { asked_ms } => {
                self.is_asking = false;
                self.until_ms = self.until_ms.max(until(self.times, asked_ms));
                out.push(Effect::Open {
                    until_ms: self.until_ms,
                });
            }
            Input::Checked { asked_ms } => {
                self.is_asking = false;
                self.is_doubted = false;
                // If the check took longer than the renewal holds, the next renewal is checked again.
                if now_ms < until(self.times, asked_ms) {
                    self.until_ms = until(self.times, asked_ms);
                    out.push(Effect::Open {
                        until_ms: self.until_ms,
                    });
                    out.push(Effect::Resume);
                } else {
                    self.next_ask_ms = now_ms;
                }
            }
            Input::Failed | Input::Unchecked => {
                self.is_asking = false;
                self.next_ask_ms = self.next_ask_ms.min(now_ms + RETRY_MS);
            }
        }
    }
}

fn until(times: LeaseTimes, asked_ms: u64) -> u64 {
    asked_ms + times.lasts_ms - times.margin_ms
}

#[cfg(test)]
mod tests;
