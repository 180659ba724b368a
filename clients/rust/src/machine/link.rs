//! The connection state machine: tracks the session's socket, detects a dead peer, and decides when to reconnect. It gets the time and
//! events, and returns what to do next. It knows nothing about the messages on the socket.

#![deny(clippy::disallowed_methods)]

use super::lookout::{Alarm, Lookout, Stake};
use super::{Places, SocketId, Time, earlier, is_due};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// The link is disconnected, and makes no connection attempts.
    Stopped,
    /// The link is waiting for its next connection attempt.
    Waiting,
    /// A socket is being opened, and then the session.
    Connecting,
    /// The access token has expired, and the driver is renewing it.
    Renewing,
    /// The session is open.
    Open,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Duty {
    Connect,
    Ping,
    /// The connection or connection attempt has timed out, and is to be abandoned.
    GiveUp,
    /// Switch nodes: the connection is silent, and another node has answered a probe and is now the one to try.
    Move,
}

// A node that takes longer than this is overloaded, stopped or unreachable, and another one will be faster.
const CONNECT_MS: Time = 6000;
const RENEW_MS: Time = 20_000;
const FIRST_RETRY_MS: Time = 250;
const LAST_RETRY_MS: Time = 8000;
// A parked match plays on as soon as its node has started, so its players must not be much later.
const PARKED_RETRY_MS: Time = 2000;
// A load balancer may still lead to the node that drains, so each address gets an attempt, and then there are so many more.
const SPARE_ATTEMPTS: usize = 2;
const PINGS_MAX: u32 = 3;
// After the network came back, two pings of this length tell whether the socket survived.
const PROBE_MS: Time = 1500;
// When a timer is this late the process stood still, and what the server said meanwhile may still be unread.
const LATE_MS: Time = 1200;

#[derive(Debug)]
pub(super) struct Link {
    pub(super) places: Places,
    pub(super) phase: Phase,
    pub(super) lookout: Lookout,
    /// The id of the current socket. Events from other sockets are stale.
    pub(super) socket: SocketId,
    last_socket: u64,
    heartbeat_ms: Time,
    due_at: Option<Time>,
    attempts: usize,
    /// How many more attempts may fail after a drain before the whole server counts as stopped.
    attempts_left: Option<usize>,
    pings: u32,
    ping_every_ms: Time,
    /// Whether the next node to try was already chosen during this attempt, so that its failure does not advance to yet another node.
    is_chosen: bool,
    seed: u32,
}

impl Link {
    /// Creates a stopped link. `seed` seeds the jitter of the backoff between attempts.
    pub(super) fn new(places: Places, seed: u32) -> Self {
        Self {
            places,
            phase: Phase::Stopped,
            lookout: Lookout::default(),
            socket: SocketId(0),
            last_socket: 0,
            heartbeat_ms: 15_000,
            due_at: None,
            attempts: 0,
            attempts_left: None,
            pings: 0,
            ping_every_ms: 0,
            is_chosen: false,
            seed,
        }
    }

    pub(super) fn next_wake(&self, stake: Stake) -> Option<Time> {
        earlier(self.due_at, self.lookout.next_wake(stake))
    }

    /// Starts connecting if the link is stopped. The first attempt is due immediately.
    pub(super) fn start(&mut self, now: Time) {
        if self.phase == Phase::Stopped {
            self.attempts = 0;
            self.enter(Phase::Waiting, Some(now));
        }
    }

    pub(super) fn stop(&mut self) {
        self.enter(Phase::Stopped, None);
        self.socket = self.number();
    }

    /// Retries the same node immediately. Called once the cause of the last failure is resolved.
    pub(super) fn retry(&mut self, now: Time) {
        self.enter(Phase::Waiting, Some(now));
    }

    /// Begins a connection attempt, and returns the id of the socket that the driver is to open.
    pub(super) fn connecting(&mut self, now: Time) -> SocketId {
        self.enter(Phase::Connecting, Some(now + CONNECT_MS));
        self.is_chosen = false;
        self.socket = self.number();
        self.socket
    }

    /// Allocates a new, unique socket id.
    pub(super) fn number(&mut self) -> SocketId {
        self.last_socket += 1;
        SocketId(self.last_socket)
    }

    /// Makes a socket that was opened alongside the current one the session's socket.
    pub(super) fn adopt(&mut self, now: Time, socket: SocketId, url: &str) {
        self.places.prefer(url);
        self.connecting(now);
        self.socket = socket;
    }

    pub(super) fn renewing(&mut self, now: Time) {
        self.enter(Phase::Renewing, Some(now + RENEW_MS));
    }

    pub(super) fn opened(&mut self, now: Time, heartbeat_ms: Time, nodes: &[String]) {
        let chance = self.chance();
        self.places.learn(nodes, chance);
        self.attempts = 0;
        self.attempts_left = None;
        self.heartbeat_ms = heartbeat_ms;
        self.phase = Phase::Open;
        self.heard(now);
    }

    /// Records that a message arrived from the server, which resets the heartbeat timer.
    pub(super) fn heard(&mut self, now: Time) {
        if self.phase == Phase::Open {
            self.lookout.heard(now);
            self.pings = 0;
            self.ping_every_ms = self.heartbeat_ms / 6;
            self.due_at = Some(now + self.heartbeat_ms / 3);
        }
    }

    /// Records that a request was sent. While an answer is expected, a silent connection is pinged sooner than an idle one.
    pub(super) fn asked(&mut self, now: Time) {
        self.lookout.asked(now);
        if self.phase == Phase::Open && self.pings == 0 {
            self.advance(now + self.ping_every_ms);
        }
    }

    /// Schedules a reconnect, with backoff, after the socket is lost or abandoned. An open session retries the same node; a failed attempt
    /// moves on to the next node.
    pub(super) fn lost(&mut self, now: Time, at_least_ms: Time) {
        let was_open = self.phase == Phase::Open;
        self.socket = self.number();
        if !was_open {
            self.attempts += 1;
            self.attempts_left = self.attempts_left.map(|left| left.saturating_sub(1));
            if !self.is_chosen {
                self.places.next();
            }
        }
        // Each node is tried once before the pauses grow.
        let rounds = (self.attempts / self.places.len()).min(16);
        let longest = if self.is_parked() {
            PARKED_RETRY_MS
        } else {
            LAST_RETRY_MS
        };
        let pause = (FIRST_RETRY_MS << rounds).min(longest) as f64;
        let chance = self.chance();
        let pause = pause * if was_open { chance } else { 0.5 + chance / 2.0 };
        self.enter(Phase::Waiting, Some(now + at_least_ms.max(pause as Time)));
    }

    /// Whether the server is assumed to have stopped and parked its matches: a node drained, and no other node accepted the session.
    pub(super) fn is_parked(&self) -> bool {
        self.attempts_left == Some(0)
    }

    /// Records that a node announced a drain or shutdown. After a limited number of failed attempts, the server counts as stopped.
    pub(super) fn drained(&mut self) {
        self.attempts_left.get_or_insert(self.places.len() + SPARE_ATTEMPTS);
    }

    /// Directs the next attempts to `nodes`, which take over the clients of the current node as it shuts down.
    pub(super) fn leave(&mut self, nodes: &[String]) {
        self.places.leave(nodes);
        self.is_chosen = true;
    }

    /// Moves on to the next node after the open connection has stopped responding, since another node is more likely to answer.
    pub(super) fn avoid(&mut self) {
        if self.phase == Phase::Open && !self.is_chosen {
            self.places.next();
        }
    }

    /// The next attempt is at this node.
    pub(super) fn prefer(&mut self, url: &str) {
        self.places.prefer(url);
        self.is_chosen = true;
    }

    /// Checks the connection, or retries, without the usual delay. Called when the network may have changed.
    pub(super) fn hint(&mut self, now: Time) {
        match self.phase {
            Phase::Waiting => {
                self.attempts = 0;
                self.due_at = Some(now);
            }
            // An attempt from before the change may be waiting for packets that were lost.
            Phase::Connecting => self.advance(now + CONNECT_MS / 2),
            Phase::Open => {
                self.pings = self.pings.max(PINGS_MAX - 2);
                self.ping_every_ms = PROBE_MS;
                self.due_at = Some(now);
            }
            Phase::Stopped | Phase::Renewing => {}
        }
    }

    /// Runs the link's timers, and returns the action that is due now, if any.
    pub(super) fn wake(&mut self, now: Time, stake: Stake) -> Option<Duty> {
        let duty = match self.lookout.wake(now, stake, &self.places) {
            Some(Alarm::Move(url)) => {
                self.prefer(&url);
                Some(Duty::Move)
            }
            Some(Alarm::Ping) => self.due(now).or(Some(Duty::Ping)),
            None => self.due(now),
        };
        if duty == Some(Duty::Ping) {
            let chance = self.chance();
            self.lookout.pinged(now, chance);
        }
        duty
    }

    fn due(&mut self, now: Time) -> Option<Duty> {
        if !is_due(self.due_at, now) {
            return None;
        }
        match self.phase {
            Phase::Stopped => None,
            Phase::Waiting => Some(Duty::Connect),
            Phase::Connecting | Phase::Renewing => Some(Duty::GiveUp),
            Phase::Open => {
                // Time alone proves nothing: the process may have slept. Pings that nobody answered do, and after a late timer one more is sent.
                let is_late = self.due_at.is_some_and(|at| now > at + LATE_MS);
                if self.pings >= PINGS_MAX + u32::from(is_late) {
                    return Some(Duty::GiveUp);
                }
                self.pings += 1;
                self.due_at = Some(now + self.ping_every_ms);
                Some(Duty::Ping)
            }
        }
    }

    fn advance(&mut self, to: Time) {
        self.due_at = Some(self.due_at.map_or(to, |at| at.min(to)));
    }

    fn enter(&mut self, phase: Phase, due_at: Option<Time>) {
        self.lookout.stop();
        self.phase = phase;
        self.due_at = due_at;
    }

    /// Returns the next pseudo-random number from 0 to 1 of the seeded generator.
    fn chance(&mut self) -> f64 {
        self.seed = self.seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        f64::from(self.seed) / 4_294_967_296.0
    }
}
