//! The state machine of the lease under which this node owns matches: when to renew it, until when it is valid, and what to check after it
//! has expired.
//!
//! It does no IO; times are in milliseconds, on a clock that keeps running while the machine is suspended. The database counts the lease
//! from when it wrote the renewal. We count it from when we sent the request, and stop [`MARGIN_MS`] before it ends. So nobody can take
//! over a match, by the database's clock, before its owner has stopped sending. After an expiry, the lease is valid again only once the
//! rows of our matches have been read under the new lease: from then on nobody can take them unnoticed.

#![deny(clippy::disallowed_methods)]

use crate::breaks::{Break, is_broken};
use crate::row::Configuration;

/// The default duration of a node's lease, counted from each renewal.
pub(crate) const LEASE_MS: u64 = 10_000;

/// The default duration of the lease for matches that have a backup, counted from each renewal.
pub const PAIR_LEASE_MS: u64 = 15 * 60_000;

/// How long before its lease ends a node stops sending. This covers drift between its clock and the database's over one lease, and the time
/// that data handed to the transport takes to leave.
pub(crate) const MARGIN_MS: u64 = 750;

/// How often the lease is renewed by default. Three renewals may fail before it lapses.
pub(crate) const RENEW_EVERY_MS: u64 = 2_500;

/// The pause between two attempts to renew the lease while the database does not answer.
const RETRY_MS: u64 = 500;

/// The times of one kind of lease, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaseTimes {
    /// How long the lease lasts after a renewal, by the database's clock.
    pub lasts_ms: u64,
    /// How often the holder renews the lease.
    pub renew_every_ms: u64,
    /// How long before the lease ends its holder stops acting, to cover clock drift and work in progress.
    pub margin_ms: u64,
}

impl LeaseTimes {
    /// The default times of a node's lease.
    pub const NODE: Self = Self {
        lasts_ms: LEASE_MS,
        renew_every_ms: RENEW_EVERY_MS,
        margin_ms: MARGIN_MS,
    };
}

/// The current time, and the expiry times of the node's leases for matches without and with a backup. The clock must keep running while the
/// machine is suspended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Moment {
    pub now_ms: u64,
    pub alone_until_ms: u64,
    pub paired_until_ms: u64,
}

impl Moment {
    /// The moment `now_ms` under a lease that is valid until `until_ms`. For matches with a backup the lease lasts `pairs_longer_ms`
    /// longer, as long as the node's witnesses vouch for it (see [`quorum`](crate::quorum)).
    #[inline]
    pub fn under_lease(now_ms: u64, until_ms: u64, pairs_longer_ms: u64, supported_until_ms: u64) -> Self {
        let paired_until_ms = until_ms.saturating_add(pairs_longer_ms).min(supported_until_ms);
        Self {
            now_ms,
            alone_until_ms: until_ms,
            paired_until_ms: paired_until_ms.max(until_ms),
        }
    }

    /// The moment `now_ms` without any lease expiry. It is for a match that nobody would continue from a saved state, and for its backup
    /// while it moves. Such a match keeps running through any database outage: if its row is claimed, it is marked as lost and gets no
    /// other owner.
    pub fn without_lease(now_ms: u64) -> Self {
        Self {
            now_ms,
            alone_until_ms: u64::MAX,
            paired_until_ms: u64::MAX,
        }
    }

    /// Whether the lease of an owner without a backup is valid, so that it may send.
    pub(crate) fn holds_alone(&self) -> bool {
        self.now_ms < self.alone_until_ms
    }

    /// Whether the lease that applies to this configuration is valid, so that its owner may send.
    pub(crate) fn holds_for<N>(&self, configuration: &Configuration<N>) -> bool {
        match configuration.backup {
            Some(_) => self.now_ms < self.paired_until_ms,
            None => self.holds_alone(),
        }
    }
}

/// An input of the lease's state machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Input {
    /// The time of [`Lease::next_wake_ms`] was reached.
    Wake,
    /// The database has written the renewal that was requested at `asked_ms`.
    Renewed { asked_ms: u64 },
    /// The database's clock and ours have diverged. If our machine was suspended without noticing it, our lease may
    /// have lapsed.
    Doubted,
    /// The database did not answer the renewal. It may still have written it.
    Failed,
    /// The rows of our matches were read, under the renewal that was requested at this time, and matches that are not
    /// ours any more were dropped.
    Checked { asked_ms: u64 },
    /// The rows of this node's matches could not be read, so the check after an expired lease has failed.
    Unchecked,
}

/// An effect that the driver must carry out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// Renew the lease in the node's database row. The input that answers this must carry the same `asked_ms`.
    Renew { asked_ms: u64 },
    /// Read which matches are still ours, and drop the others.
    Check { asked_ms: u64 },
    /// Matches under the lease may send until this time.
    Open { until_ms: u64 },
    /// The lease had lapsed and holds again: what was held back meanwhile may be sent.
    Resume,
}

/// The state machine that renews a node's lease and tracks until when it is valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lease {
    times: LeaseTimes,
    until_ms: u64,
    /// A renewal or a check is in progress.
    is_asking: bool,
    /// Whether the rows of this node's matches must be rechecked, even though the lease is valid as far as we know.
    is_doubted: bool,
    next_ask_ms: u64,
}

impl Lease {
    /// Creates a lease that was requested at `asked_ms`, by the node's registration.
    pub fn new(asked_ms: u64, times: LeaseTimes) -> Self {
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

    /// Applies one input, and appends the effects to perform to `out`.
    pub fn step(&mut self, now_ms: u64, input: Input, out: &mut Vec<Effect>) {
        match input {
            Input::Checked { asked_ms } if asked_ms < now_ms && is_broken(Break::CountFromAnswer) => {
                self.step(now_ms, Input::Checked { asked_ms: now_ms }, out);
            }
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
    if is_broken(Break::HoldTooLong) {
        return asked_ms + 2 * times.lasts_ms;
    }
    asked_ms + times.lasts_ms - times.margin_ms
}

#[cfg(test)]
mod tests;
