//! Decides which peers this node pings, and when a silent peer becomes a candidate for suspicion (a *doubt*). No IO. `suspicion.rs` then
//! decides whether the peer is dead.
//!
//! If every node pinged every other one, an idle node's work would grow with the cluster. So an idle node pings only its successor in the
//! ring of node names. When a ping stays unanswered, or anything else looks wrong, the node becomes *alert*: it pings all members, and its
//! pings make the receivers alert too. Within one round trip all nodes ping each other, and each observes the silence itself. No node
//! relies on another's report of a failure. Nodes that fail together are detected by the predecessor of the first of them.
//!
//! The invariants: every other node doubts a crashed peer within [`Timing::unanswered`] plus two intervals, or one second more during an
//! alert; a peer that pauses for less than `unanswered` is never doubted; and an alert ends by itself once its cause is gone.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::time::Duration;

use crate::config::Timing;
use crate::identity::{Life, NodeId};
use crate::silence::{Silence, Traffic};
use crate::suspicion::Time;

/// With up to this many peers, even an idle node pings them all. That also detects a broken link between nodes without traffic.
const ALL_PINGED_UP_TO: usize = 3;

/// How long a node stays alert (keeps pinging all members) after the cause is gone. Each node that passes an alert on shortens it, so that
/// network delays cannot keep it going.
const ALERT_FOR: Duration = Duration::from_secs(3);
const ALERT_LOST_PER_HOP: Duration = Duration::from_millis(500);

/// How often two nodes exchange a ping while they are alert (pinging all members): once a second, less a margin for early wake-ups.
const ALERT_PING_EVERY: Duration = Duration::from_millis(900);

/// For how many gossip intervals a peer's heartbeats must also be missing before unanswered pings make it suspect. If only this node cannot
/// reach the peer, its heartbeats still arrive through other members.
const UNHEARD_INTERVALS: u32 = 3;

/// After how many gossip intervals without heartbeats an unconnected peer is suspected. They are its only sign of life.
const UNHEARD_INTERVALS_UNCONNECTED: u32 = 6;

/// One member's connection and liveness data, sampled each time the ping schedule runs.
#[derive(Debug, Clone)]
pub(crate) struct Reading {
    pub(crate) life: Life,
    /// The id and traffic counters of the control connection to the member, if there is one.
    pub(crate) connection: Option<(usize, Traffic)>,
    /// When the member was last heard from, directly or through other members.
    pub(crate) heard_at: Option<Time>,
    /// Whether the member's data connection has unacknowledged data.
    pub(crate) is_data_owed: bool,
    pub(crate) is_suspected: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Ping this node, and tell it to stay alert (to ping all members) for this long.
    Ping(NodeId, Duration),
    Doubt(Life),
    /// Close the connections to this node: it has stopped acknowledging.
    Broken(NodeId),
}

#[derive(Debug, Default)]
struct Watched {
    connection: Option<usize>,
    silence: Silence,
    /// When this peer was last pinged, or last sent a ping that signals an alert.
    pinged_at: Option<Time>,
    /// For how long a ping has been unanswered, or the connection missing.
    unanswered: Option<Duration>,
}

#[derive(Debug)]
pub(crate) struct PingSchedule {
    local: NodeId,
    timing: Timing,
    peers: BTreeMap<Life, Watched>,
    woke_at: Time,
    alert_until: Time,
    is_waiting: bool,
}

impl PingSchedule {
    pub(crate) fn new(local: NodeId, timing: Timing) -> Self {
        Self {
            local,
            timing,
            peers: BTreeMap::new(),
            woke_at: Time::ZERO,
            alert_until: Time::ZERO,
            is_waiting: false,
        }
    }

    pub(crate) fn is_alert(&self, now: Time) -> bool {
        now < self.alert_until
    }

    /// Whether the answer to a ping is overdue. If so, a peer may have to be suspected before the next regular interval.
    pub(crate) fn is_waiting(&self) -> bool {
        self.is_waiting
    }

    /// How long this node has run since the last wake-up. Capped at about one gossip interval, so that its own pauses do not count.
    pub(crate) fn ran(&self, now: Time) -> Duration {
        (now - self.woke_at).min(self.timing.gossip_interval.mul_f64(1.1))
    }

    /// Makes this node alert (ping all members for a while), for a cause that the per-member readings do not show.
    pub(crate) fn alert(&mut self, now: Time) {
        self.alert_until = now + ALERT_FOR;
    }

    /// Handles a peer's ping that makes this node alert (ping all members) for `left`. Returns whether the schedule must run at once.
    pub(crate) fn alerted(&mut self, now: Time, by: &Life, left: Duration) -> bool {
        let was_alert = self.is_alert(now);
        self.alert_until = self.alert_until.max(now + left.min(ALERT_FOR));
        if let Some(watched) = self.peers.get_mut(by) {
            watched.pinged_at = Some(now);
        }
        !was_alert
    }

    /// Evaluates the readings of all present members, and emits the pings and suspicions that are due. Call it once every gossip interval.
    pub(crate) fn wake(&mut self, now: Time, readings: &[Reading], out: &mut Vec<Effect>) {
        let ran = self.ran(now);
        self.woke_at = now;
        // While the ring changes its nodes disagree on who watches whom, and a goodbye may not have reached everybody.
        let mut is_amiss = !self.peers.keys().eq(readings.iter().map(|reading| &reading.life));
        if is_amiss {
            let mut before = std::mem::take(&mut self.peers);
            let lives = readings.iter().map(|reading| &reading.life);
            self.peers = lives
                .map(|life| (life.clone(), before.remove(life).unwrap_or_default()))
                .collect();
        }
        self.is_waiting = false;
        for reading in readings {
            is_amiss |= self.judge(now, ran, reading, out);
        }
        if is_amiss {
            self.alert(now);
        }
        self.ping(now, readings, out);
    }

    /// Evaluates a peer's reading, and reports silence or a broken connection in `out`. Returns whether it warrants pinging all members.
    fn judge(&mut self, now: Time, ran: Duration, reading: &Reading, out: &mut Vec<Effect>) -> bool {
        let interval = self.timing.gossip_interval;
        let watched = self.peers.get_mut(&reading.life).expect("each reading has an entry");
        let connection = reading.connection.map(|(number, _)| number);
        let unheard = now - reading.heard_at.unwrap_or_default();
        watched.unanswered = watched.unanswered.map(|unanswered| unanswered + ran);
        if std::mem::replace(&mut watched.connection, connection) != connection {
            (watched.silence, watched.unanswered) = (Silence::default(), None);
        }
        let Some((_, traffic)) = reading.connection else {
            let missing = *watched.unanswered.get_or_insert_default();
            if missing.min(unheard) >= interval * UNHEARD_INTERVALS_UNCONNECTED {
                out.push(Effect::Doubt(reading.life.clone()));
            }
            return true;
        };
        if watched.silence.look(ran, traffic) {
            watched.unanswered = None;
        }
        if watched.silence.is_broken() {
            out.push(Effect::Broken(reading.life.node.clone()));
        }
        let overdue = watched.unanswered.unwrap_or_default().saturating_sub(2 * traffic.rtt);
        if overdue >= self.timing.unanswered && unheard >= interval * UNHEARD_INTERVALS {
            out.push(Effect::Doubt(reading.life.clone()));
        }
        let is_overdue = overdue >= interval / 2;
        self.is_waiting |= is_overdue;
        is_overdue || reading.is_suspected
    }

    fn ping(&mut self, now: Time, readings: &[Reading], out: &mut Vec<Effect>) {
        let after = readings.iter().find(|reading| reading.life.node > self.local);
        let neighbour = after.or(readings.first()).map(|reading| &reading.life);
        let left = self.alert_until.saturating_sub(now + ALERT_LOST_PER_HOP);
        let is_alert = self.is_alert(now);
        for reading in readings.iter().filter(|reading| reading.connection.is_some()) {
            let watched = self.peers.get_mut(&reading.life).expect("each reading has an entry");
            let is_watched = readings.len() <= ALL_PINGED_UP_TO || Some(&reading.life) == neighbour;
            let every = if is_watched || reading.is_data_owed || watched.silence.is_owed() {
                self.timing.gossip_interval / 2
            } else if is_alert {
                ALERT_PING_EVERY
            } else {
                continue;
            };
            if watched.pinged_at.is_none_or(|at| now >= at + every) {
                watched.pinged_at = Some(now);
                watched.unanswered.get_or_insert_default();
                out.push(Effect::Ping(reading.life.node.clone(), left));
            }
        }
    }
}

#[cfg(test)]
mod tests;
