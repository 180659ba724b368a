//! Leader election: one node at a time leads, for duties that must happen once (placing zones, moving them, deleting
//! old records).
//!
//! Pure: [`Candidacy`] is one node's state in the election. It is given the time and the store's answers, and returns
//! what to ask the store and whether this node leads. The lease is a row that expires by the database's clock. The node
//! counts it from when it *sent* the request and stops a margin before it ends, so two nodes never lead at the
//! same time, whatever is delayed, paused or lost.
//!
//! The lease is not what makes the duties safe. Each duty is one statement in the store that checks its own
//! precondition (a unique name, an epoch), so it does no harm if it arrives late. The election only avoids that every
//! node does the same work.

#![deny(clippy::disallowed_methods)]

// The driver reads the clock.
#[allow(clippy::disallowed_methods)]
mod task;
#[cfg(test)]
mod tests;

use rookery_config::LeaseTimes;
use rookery_protocol::{NodeLife, NodeName};

pub use self::task::Leader;

/// How often the nodes that do not lead read the leader's lease, unless they have just learned its state from another read.
pub(crate) const LOOK_EVERY_MS: u64 = 1_000;

/// How long to wait for the answer to a lease request before repeating it. The database call normally returns or times out sooner.
const LOST_AFTER_MS: u64 = 10_000;

/// The state of the leader's lease, as read from the database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseState {
    /// None if nobody holds the lease now.
    pub holder: Option<NodeLife>,
    pub epoch: u64,
    /// The remaining time of the holder's lease.
    pub left_ms: u64,
}

/// An input to the election's state machine. Times are milliseconds of a clock that continues while the machine is suspended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    Wake,
    /// Sets whether this node may lead. It may while it is ready and not yielding the lease to a node with lower database latency.
    Eligible(bool),
    /// The node drains or stops, and never leads again.
    Resign,
    /// The store's answer to the request sent at `asked_ms`; `lease` is none if the request failed.
    Answered {
        asked_ms: u64,
        lease: Option<LeaseState>,
    },
}

/// An action that the election's state machine asks its driver to perform.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// Acquire or renew the lease. If the leader is killed, another one leads within its length and [`LOOK_EVERY_MS`], below 10 s.
    Acquire { asked_ms: u64 },
    /// Read the state of the lease.
    Look { asked_ms: u64 },
    /// Release the lease.
    Release { epoch: u64 },
}

/// A period during which this node is the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Term {
    pub epoch: u64,
    /// When this node stops leading unless it renews.
    pub until_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Request {
    Acquire,
    Look,
}

/// One node's state in the election.
#[derive(Debug)]
pub(crate) struct Candidacy {
    me: NodeLife,
    times: LeaseTimes,
    /// Added to the end of another node's lease, so that the candidates do not all ask at once.
    jitter_ms: u64,
    eligible: bool,
    resigned: bool,
    term: Option<Term>,
    asked: Option<(u64, Request)>,
    /// When to send the next request.
    ask_at_ms: u64,
    /// The leader that the database last reported, and until when that information is valid.
    named: Option<(NodeName, u64)>,
}

impl Candidacy {
    /// Creates the election state of a node that is not yet eligible to lead.
    pub(crate) fn new(me: NodeLife, jitter_ms: u64, times: LeaseTimes) -> Self {
        Self {
            me,
            times,
            jitter_ms,
            eligible: false,
            resigned: false,
            term: None,
            asked: None,
            ask_at_ms: 0,
            named: None,
        }
    }

    /// The term in which this node leads at `now_ms`. None if it does not.
    pub(crate) fn term(&self, now_ms: u64) -> Option<Term> {
        self.term.filter(|term| self.eligible && now_ms < term.until_ms)
    }

    /// The current leader, as far as this node knows.
    pub(crate) fn leader(&self, now_ms: u64) -> Option<&NodeName> {
        let named = self.named.as_ref().filter(|(_, until_ms)| now_ms < *until_ms);
        named.map(|(name, _)| name)
    }

    /// Handles one input and adds to `out` what the driver has to do.
    pub(crate) fn step(&mut self, now_ms: u64, input: Input, out: &mut Vec<Effect>) {
        match input {
            Input::Wake => {}
            Input::Eligible(eligible) => self.set_eligible(now_ms, eligible && !self.resigned, out),
            Input::Resign => {
                self.resigned = true;
                self.set_eligible(now_ms, false, out);
            }
            Input::Answered { asked_ms, lease } => self.answered(now_ms, asked_ms, lease, out),
        }
        if self.term.is_some_and(|term| now_ms >= term.until_ms) {
            self.term = None;
        }
        if self
            .asked
            .is_some_and(|(asked_ms, _)| now_ms >= asked_ms + LOST_AFTER_MS)
        {
            self.asked = None;
        }
        if self.asked.is_none() && now_ms >= self.ask_at_ms {
            self.ask(now_ms, out);
        }
    }

    /// When [`Input::Wake`] is due if no other input comes first.
    pub(crate) fn next_wake_ms(&self) -> u64 {
        let asks_ms = match self.asked {
            Some((asked_ms, _)) => asked_ms + LOST_AFTER_MS,
            None => self.ask_at_ms,
        };
        self.term.map_or(asks_ms, |term| asks_ms.min(term.until_ms))
    }

    /// Takes the lease's state from a database read that the election did not request, which saves the election its own next read.
    fn see(&mut self, now_ms: u64, asked_ms: u64, lease: LeaseState, out: &mut Vec<Effect>) {
        // A lease under this node's name may be that of its earlier life, which it takes without waiting.
        let is_ours = lease.holder.as_ref().is_some_and(|holder| holder.name == self.me.name);
        if self.asked.is_none() && self.term.is_none() && !is_ours {
            self.asked = Some((asked_ms, Request::Look));
            self.answered(now_ms, asked_ms, Some(lease), out);
        }
    }

    fn set_eligible(&mut self, now_ms: u64, eligible: bool, out: &mut Vec<Effect>) {
        if self.eligible == eligible {
            return;
        }
        self.eligible = eligible;
        if eligible {
            self.ask_at_ms = now_ms;
        } else if let Some(term) = self.term.take() {
            out.push(Effect::Release { epoch: term.epoch });
            self.named = None;
        }
    }

    fn ask(&mut self, now_ms: u64, out: &mut Vec<Effect>) {
        let is_taken = self.leader(now_ms).is_some_and(|leader| *leader != self.me.name);
        let request = if self.eligible && !is_taken {
            Request::Acquire
        } else {
            Request::Look
        };
        self.asked = Some((now_ms, request));
        out.push(match request {
            Request::Acquire => Effect::Acquire { asked_ms: now_ms },
            Request::Look => Effect::Look { asked_ms: now_ms },
        });
    }

    fn answered(&mut self, now_ms: u64, asked_ms: u64, lease: Option<LeaseState>, out: &mut Vec<Effect>) {
        let Some((_, request)) = self.asked.filter(|(asked, _)| *asked == asked_ms) else {
            // This request was given up as lost. If it made this node the holder, the next request renews the lease.
            return;
        };
        self.asked = None;
        let Some(mut lease) = lease else {
            self.ask_at_ms = now_ms + LOOK_EVERY_MS / 2;
            return;
        };
        // No lease is granted for longer than its length: this one was acquired before the database's clock was set
        // back, by a leader that has not renewed since. It counts as free.
        if lease.left_ms > self.times.lasts_ms {
            lease.holder = None;
        }
        self.named = lease
            .holder
            .as_ref()
            .map(|holder| (holder.name.clone(), asked_ms + lease.left_ms));
        match (&lease.holder, request) {
            (Some(holder), Request::Acquire) if *holder == self.me => {
                if !self.eligible {
                    // Acquired by a request that was under way when this node ceased to be eligible.
                    out.push(Effect::Release { epoch: lease.epoch });
                    self.named = None;
                    self.ask_at_ms = now_ms + LOOK_EVERY_MS;
                    return;
                }
                self.term = Some(Term {
                    epoch: lease.epoch,
                    until_ms: asked_ms + self.times.lasts_ms - self.times.margin_ms,
                });
                self.ask_at_ms = asked_ms + self.times.renew_every_ms;
            }
            // This node holds a lease that it does not know of, because an answer was lost. Renewing it tells its exact
            // state.
            (Some(holder), Request::Look) if *holder == self.me && self.eligible => self.ask_at_ms = now_ms,
            (Some(_), _) => {
                self.term = None;
                // Ask again when the lease ends at the latest, plus a jitter that differs from node to node.
                let over_ms = asked_ms + lease.left_ms + self.jitter_ms;
                self.ask_at_ms = over_ms.min(now_ms + LOOK_EVERY_MS);
            }
            (None, request) => {
                self.term = None;
                // If the request was to acquire it and was refused all the same, the database's clock has stepped and
                // the leader may still renew.
                self.ask_at_ms = if self.eligible && request == Request::Look {
                    now_ms + self.jitter_ms
                } else {
                    now_ms + LOOK_EVERY_MS
                };
            }
        }
    }
}
