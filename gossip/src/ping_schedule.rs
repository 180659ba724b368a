//! Decides whom this node pings, and which peer has been silent long enough for a doubt. Pure. `suspicion.rs` turns doubts into verdicts.
//!
//! If every node pinged every other one, a node's work would grow with the cluster although nothing happens. So at rest a node pings only
//! the next one in the ring of names. When a ping stays unanswered, or anything else is amiss, the node is *alert*: it pings everybody, and
//! its pings make their receivers alert. Within one round trip all nodes ping all, and each sees the silence for itself. No node takes
//! another's word for a failure, and nodes that fail together are found by whoever stands before the first of them.
//!
//! The invariants: a peer that has crashed is doubted by every other within [`Timing::unanswered`] and two intervals, or a second more
//! during an alert; one that pauses for less than `unanswered` is never doubted; and an alert ends by itself when its cause is gone.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::time::Duration;

use crate::config::Timing;
use crate::identity::{Life, NodeId};
use crate::silence::{Silence, Traffic};
use crate::suspicion::Time;

/// With so few peers all are pinged at rest too, which also finds a cut between two that send each other nothing.
const ALL_PINGED_UP_TO: usize = 3;

/// How long an alert outlasts its cause, and what it loses at each node that passes it on, so that delays cannot keep it going.
const ALERT_FOR: Duration = Duration::from_secs(3);
const ALERT_LOST_PER_HOP: Duration = Duration::from_millis(500);

/// How often two alert nodes exchange a ping: once a second, less a margin for early wake-ups.
const ALERT_PING_EVERY: Duration = Duration::from_millis(900);

/// For how many gossip intervals a peer's heartbeats must have stopped too. One that only this node cannot reach is heard through others.
const UNHEARD_INTERVALS: u32 = 3;

/// For how many gossip intervals the heartbeats of a peer without a connection must have stopped. They are its only sign of life.
const UNHEARD_INTERVALS_UNCONNECTED: u32 = 6;

/// What is known of one member at a wake-up.
#[derive(Debug, Clone)]
pub(crate) struct Reading {
    pub(crate) life: Life,
    /// The control connection's number and counts.
    pub(crate) connection: Option<(usize, Traffic)>,
    /// When it last gave a sign of life, by itself or through others.
    pub(crate) heard_at: Option<Time>,
    /// Its data connection owes an acknowledgement.
    pub(crate) is_data_owed: bool,
    pub(crate) is_suspected: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Effect {
    /// The receiver is to be alert for so long.
    Ping(NodeId, Duration),
    Doubt(Life),
    /// Its connections are to be closed.
    Broken(NodeId),
}

#[derive(Debug, Default)]
struct Watched {
    connection: Option<usize>,
    silence: Silence,
    /// When the last ping went to it, or an alert one came from it.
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

    /// Whether a ping is overdue, so that a doubt may be due between two intervals.
    pub(crate) fn is_waiting(&self) -> bool {
        self.is_waiting
    }

    /// How long this node has run since the last wake-up. Of a pause, no more than an interval counts.
    pub(crate) fn ran(&self, now: Time) -> Duration {
        (now - self.woke_at).min(self.timing.gossip_interval.mul_f64(1.1))
    }

    /// Makes this node alert, for a cause that the readings do not show.
    pub(crate) fn alert(&mut self, now: Time) {
        self.alert_until = now + ALERT_FOR;
    }

    /// Takes an alert ping. Returns whether a wake-up is due at once.
    pub(crate) fn alerted(&mut self, now: Time, by: &Life, left: Duration) -> bool {
        let was_alert = self.is_alert(now);
        self.alert_until = self.alert_until.max(now + left.min(ALERT_FOR));
        if let Some(watched) = self.peers.get_mut(by) {
            watched.pinged_at = Some(now);
        }
        !was_alert
    }

    /// Takes the readings of all members that are present. It is due once an interval.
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

    /// Returns whether anything is amiss with the peer.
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
