//! Finds out early that the node of an open connection is gone, as when its host has vanished and nothing closes the socket.
//!
//! Silence alone proves little: the client's own network may be slow or down. So when a ping has no answer, probe sockets to other nodes
//! are opened, and the session switches nodes only if one opens while the connection is still silent. Otherwise the slower timeout of
//! `link.rs` applies. `clients/typescript/src/lookout.ts` has the same rules.

#![deny(clippy::disallowed_methods)]

use super::{Places, Time, earlier, is_due};

// The silence after which a ping is sent: while the player has a seat to lose, and while an answer is due.
const SEATED_MS: Time = 2000;
const ASKED_MS: Time = 1000;
// How long a ping may take before other nodes are tried, unless answers were slow of late.
const PATIENCE_MS: Time = 1250;
const SLOW_FOR_MS: Time = 60_000;
// A node may have told an address that only other nodes reach, so one more is tried after each pause.
const PROBE_EVERY_MS: Time = 750;
const PROBES_MAX: usize = 4;
// When a process or a network comes back, what waited on the old socket arrives together with the probe's answer.
const CONFIRM_MS: Time = 250;

/// Whether the session has a seat in a match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stake {
    Seated,
    Idle,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Alarm {
    Ping,
    /// Switch to the node at this URL: it has answered a probe while the current connection is silent.
    Move(String),
}

#[derive(Debug, Default)]
pub(super) struct Lookout {
    /// The URLs of the probes: extra sockets that the driver keeps open to test whether other nodes are reachable. Nothing is sent on them.
    pub(super) probes: Vec<String>,
    heard_at: Option<Time>,
    asked_at: Option<Time>,
    pinged_at: Option<Time>,
    due_at: Option<Time>,
    reached: Option<String>,
    slow_ms: Time,
    slow_until: Time,
}

impl Lookout {
    pub(super) fn next_wake(&self, stake: Stake) -> Option<Time> {
        if self.pinged_at.is_some() {
            return self.due_at;
        }
        let seated = self.heard_at.filter(|_| stake == Stake::Seated);
        earlier(seated.map(|at| at + SEATED_MS), self.asked_at.map(|at| at + ASKED_MS))
    }

    /// Records that a message arrived on the open connection, which ends any probing.
    pub(super) fn heard(&mut self, now: Time) {
        self.note_ping_time(now);
        self.stop();
        self.heard_at = Some(now);
    }

    pub(super) fn asked(&mut self, now: Time) {
        if self.heard_at.is_some() {
            self.asked_at.get_or_insert(now);
        }
    }

    /// Records that a ping was sent. `chance`, from 0 to 1, is jitter that keeps a node's players from all probing other nodes at once.
    pub(super) fn pinged(&mut self, now: Time, chance: f64) {
        if self.pinged_at.is_none() {
            let slow_ms = if now < self.slow_until { self.slow_ms } else { 0 };
            self.pinged_at = Some(now);
            self.due_at = Some(now + PATIENCE_MS.max(2 * slow_ms) + (chance * CONFIRM_MS as f64) as Time);
        }
    }

    /// Records that the probe socket to this URL has opened, so the session can switch to that node.
    pub(super) fn reached(&mut self, now: Time, url: String) {
        if self.reached.is_none() && self.probes.contains(&url) {
            self.reached = Some(url);
            self.due_at = Some(now + CONFIRM_MS);
        }
    }

    /// Stops monitoring and probing, as when there is no open connection. The remembered ping time is kept.
    pub(super) fn stop(&mut self) {
        *self = Self {
            slow_ms: self.slow_ms,
            slow_until: self.slow_until,
            ..Self::default()
        };
    }

    /// Returns the action that is due now, if any: send a ping, or switch to a node that answered a probe.
    pub(super) fn wake(&mut self, now: Time, stake: Stake, places: &Places) -> Option<Alarm> {
        if !is_due(self.next_wake(stake), now) {
            return None;
        }
        if self.pinged_at.is_none() {
            return Some(Alarm::Ping);
        }
        if let Some(url) = self.reached.take() {
            // A frame that is too large for a slow link would be cut off on every connection. So each move makes the next one wait longer.
            self.note_ping_time(now);
            return Some(Alarm::Move(url));
        }
        let next = places.upcoming().into_iter().take(PROBES_MAX).nth(self.probes.len());
        self.due_at = next.is_some().then_some(now + PROBE_EVERY_MS);
        self.probes.extend(next);
        None
    }

    /// Remembers how long the ping took, unless a much slower one is still remembered.
    fn note_ping_time(&mut self, now: Time) {
        let Some(took_ms) = self.pinged_at.map(|at| now.saturating_sub(at)) else {
            return;
        };
        if now >= self.slow_until || 2 * took_ms >= self.slow_ms {
            (self.slow_ms, self.slow_until) = (took_ms, now + SLOW_FOR_MS);
        }
    }
}
