//! Decides when a silent peer is dead. Pure. Unanswered pings (`ping_schedule.rs`) and lost connections raise only a *doubt*; a doubt
//! starts a direct probe, then probes through up to three other members, and only when nothing answers for the whole round is the peer
//! dead.
//!
//! This is SWIM (Das, Gupta, Motivala: "SWIM: Scalable Weakly-consistent Infection-style Process Group Membership Protocol", DSN 2002)
//! with Lifeguard's refinements (Dadgar, Phillips, Currey: "Lifeguard: Local Health Awareness for More Accurate Failure Detection",
//! DSN-W 2018), on top of the heartbeats of scuttlebutt (van Renesse, Dumitriu, Gough, Thomas: "Efficient Reconciliation and Flow
//! Control for Anti-Entropy Protocols", LADIS 2008). What is taken from where, and what is not:
//! - SWIM's probe of one member after the other is not needed: a neighbour's pings are the first doubt. Its *indirect probe* and
//!   *suspect* are here; verdicts are not spread, since each node sees the silence itself and within the same bound.
//! - A suspect refutes by any sign of life. It needs no incarnation number, because the suspicion of one node binds no other one; but
//!   everything here names the life (one run of a node process) that it is about, so that no verdict falls on the next one. The direct
//!   probe is also how a suspect hears of the suspicion first (Lifeguard's *buddy system*).
//! - A helper that gets no answer from the suspect reports that (Lifeguard's *nack*). A helper that does not reply at all is a sign that
//!   *we* are out of touch.
//! - Missed nacks, suspicions that proved wrong, and our own lateness are our **local health**, 0 to 8: the worse it is, the longer a
//!   round lasts, within what the profiles promise.
//!
//! A node that finds itself late (its own timer ran more than a second late, so it was paused or starved) or that suspects more than
//! half of its peers at once trusts itself less: every running round starts again, so that no verdict rests on what happened before,
//! and this can put a verdict off by at most 5 s, not counting the pause itself.
//!
//! A round is long because the peer may only be paused. If its host reports the port as closed, the peer is not paused, so the round is
//! short. Helpers are asked at once, and the peer is dead when most of them send a nack (one of three may have died with it). Otherwise the
//! round has its full length.
//!
//! The invariants: unless its port is closed, no peer is declared dead within `confirm` of the last sign of life, nor within `confirm` of
//! the moment at which this node woke up; a peer is shown suspect at most four times at once, and then once in 4 s, and one that answers is
//! not shown suspect for longer than that; and an input about a life that is not watched, or no longer, changes nothing for any other life
//! of its node.
#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use crate::identity::Life;

/// Time since the mesh started.
pub(crate) type Time = Duration;

/// How often the failure detector must be woken while any peer is suspected.
pub(crate) const TICK: Duration = Duration::from_millis(100);

/// If a wake-up is this late, the node assumes that it was paused or starved, and treats its view of its peers as stale.
const LATE_AFTER: Duration = Duration::from_secs(1);

/// If a wake-up is this late, unread messages may be waiting in the socket. They are read within a tick. Until then no peer is declared
/// dead, because its answer may be among them.
const UNREAD_AFTER: Duration = Duration::from_millis(50);

/// If a wake-up is this late, the node's local health score gets worse.
const SLOW_AFTER: Duration = Duration::from_millis(250);

/// The longest that a node may postpone declaring a peer dead because it may itself be paused or cut off.
const POSTPONED_MAX: Duration = Duration::from_secs(5);

/// How many other members are asked to probe a silent peer.
const HELPERS_MAX: usize = 3;

/// How soon a member that was asked for an indirect probe must reply, even if only with a nack. Helpers send their nack after 400 ms
/// (`control.rs`), which leaves 200 ms for the network.
const NACK_WITHIN: Duration = Duration::from_millis(600);

/// The minimum length of a suspicion round when the peer's port is closed. It equals the time for which helpers probe, so a nack that comes
/// sooner belongs to an earlier round.
const CONFIRM_CLOSED: Duration = Duration::from_millis(400);

/// How often a peer that was declared dead is probed when there are signs that it lives.
const REVIVAL_INTERVAL: Duration = Duration::from_secs(2);

/// How often one of the dead peers is probed, in rotation and without any sign of life. Peers dead for over a minute are probed less often.
/// This is how the sides of a partition reconnect: gossip itself dials dead peers only at random, with a backoff of up to 5 s.
const DEAD_PROBE_INTERVAL: Duration = Duration::from_secs(1);
const LATELY_DEAD: Duration = Duration::from_secs(60);
const LONG_DEAD_INTERVAL: Duration = Duration::from_secs(10);

/// How often a member is probed that is alive according to others but does not answer this node.
const REACH_INTERVAL: Duration = Duration::from_secs(5);

/// How many times in quick succession a peer may be suspected before it counts as flapping. A flapping peer stays suspect although it
/// answers, for at most `FLAP_FORGIVEN_AFTER`.
const FLAPS_MAX: u32 = 4;
const FLAP_FORGIVEN_AFTER: Duration = Duration::from_secs(4);

/// The worst local health score. At this score a suspicion round lasts 0.4 s longer, which fits the timing profiles' promise of a verdict
/// within 8 s and 4 s. The score improves by one after each quiet `HEALTH_REGAINED_AFTER`.
const HEALTH_MAX: u32 = 8;
const STRETCH_MAX: Duration = Duration::from_millis(400);
const HEALTH_REGAINED_AFTER: Duration = Duration::from_secs(5);

/// By how much the local health score worsens when this node finds that it was paused or starved.
const LATE_COST: u32 = 3;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Timeouts {
    /// How long the direct probe may take before others are asked.
    pub(crate) direct_probe: Duration,
    /// How long a suspect may stay silent before it is declared dead, while this node's local health is good.
    pub(crate) confirm: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sign {
    /// The peer itself answered or connected.
    Direct,
    /// The peer's gossip heartbeat arrived, possibly relayed by others and possibly stale.
    Heartbeat,
    /// The peer answered an indirect probe, which another member made at our request.
    Vouched,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Input {
    /// Starts monitoring this run of a node. Its previous run, if any, is forgotten first.
    Watch(Life),
    /// Stops monitoring this run of a node: it has left, was superseded, or is no longer remembered by any member.
    Forget(Life),
    /// There is reason to think that the peer is gone.
    Doubt(Life),
    /// The peer's host says that its port is closed, and the peer does not answer.
    Closed(Life),
    /// There is evidence that the peer is alive.
    Sign(Life, Sign),
    /// A direct probe of the peer ended without an answer.
    Silent(Life),
    /// A helper says that the suspect does not answer it.
    Nack { suspect: Life, helper: Life },
    /// The machine was suspended, which this node's clock does not show.
    Suspended,
    /// Time has passed.
    Wake,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Effect {
    Suspected(Life),
    /// The peer is alive after all: it is no longer suspected or considered dead.
    Cleared(Life),
    Died(Life),
    /// Probe the peer directly, retrying for the length of a suspicion round.
    Probe(Life),
    ProbeThrough {
        life: Life,
        helpers: Vec<Life>,
    },
    /// This node found that it had been paused or starved.
    Late,
    /// This many members did not reply when asked to probe a suspect.
    NacksMissed(u64),
    /// This node has started (`true`) or stopped (`false`) distrusting its view of its peers, because it may be the one that is cut off.
    Isolated(bool),
}

/// What is known of a suspicion that has not ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Suspected {
    pub(crate) since: Time,
    /// How many direct probes were started in this suspicion. Each one retries repeatedly.
    pub(crate) probes: u32,
    pub(crate) helpers: u32,
    pub(crate) nacks: u32,
}

#[derive(Debug)]
struct Watched {
    condition: Condition,
    /// Whether the peer answers this node directly, and not only other members.
    reachable: bool,
    heard_at: Option<Time>,
    answered_at: Option<Time>,
    /// When the last direct probe began.
    probed_at: Option<Time>,
    /// How many times in a row this peer did not reply when asked to probe a suspect.
    unhelpful: u32,
    /// How often the peer was suspected recently. The count drops by one every `FLAP_FORGIVEN_AFTER`, measured from `flaps_since`.
    flaps: u32,
    flaps_since: Time,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Condition {
    Well,
    Suspect(Round),
    /// The peer answers, but has been flapping, so it is still shown as suspect until `until`.
    HeldDown {
        suspected_at: Time,
        until: Time,
    },
    Dead {
        died_at: Time,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Round {
    suspected_at: Time,
    began_at: Time,
    asked_at: Option<Time>,
    /// The members that were asked to probe the suspect, and the outcome for each.
    helpers: BTreeMap<Life, Help>,
    probes: u32,
    is_port_closed: bool,
}

impl Round {
    /// Whether the suspect's port was reported closed and helpers have yet to reply. Meanwhile a heartbeat does not clear the suspicion,
    /// because a dead peer's last heartbeats still circulate.
    fn awaits_witnesses(&self) -> bool {
        self.is_port_closed && self.helpers.values().any(|help| *help == Help::Asked)
    }

    fn has_proved_crash(&self, now: Time) -> bool {
        let nacks = self.helpers.values().filter(|help| **help == Help::Nacked).count();
        self.is_port_closed
            && nacks * 2 > self.helpers.len()
            && self.asked_at.is_some_and(|at| now >= at + CONFIRM_CLOSED)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Help {
    Asked,
    Nacked,
    Missed,
}

impl Watched {
    fn new(now: Time) -> Self {
        Self {
            condition: Condition::Well,
            reachable: true,
            heard_at: None,
            answered_at: None,
            probed_at: None,
            unhelpful: 0,
            flaps: 0,
            flaps_since: now,
        }
    }

    fn is_dead(&self) -> bool {
        matches!(self.condition, Condition::Dead { .. })
    }

    fn is_suspect(&self) -> bool {
        matches!(self.condition, Condition::Suspect(_))
    }

    /// Lowers the flap count by one for each `FLAP_FORGIVEN_AFTER` that has passed.
    fn forgive(&mut self, now: Time) {
        while self.flaps > 0 && now >= self.flaps_since + FLAP_FORGIVEN_AFTER {
            self.flaps -= 1;
            self.flaps_since += FLAP_FORGIVEN_AFTER;
        }
    }

    fn count_flap(&mut self, now: Time) {
        self.forgive(now);
        if self.flaps == 0 {
            self.flaps_since = now;
        }
        self.flaps += 1;
    }
}

#[derive(Debug)]
pub(crate) struct Suspicion {
    timeouts: Timeouts,
    peers: BTreeMap<Life, Watched>,
    woke_at: Option<Time>,
    /// The interval between wake-ups while no peer is suspected.
    tick_at_rest: Duration,
    tick: Duration,
    /// Until this time, messages that arrived while this node was paused may still be unread.
    unread_until: Time,
    mostly_suspect: bool,
    isolation: Isolation,
    health: Health,
    /// How many rounds have used indirect probes. It rotates the choice of helpers.
    rounds: usize,
    /// When a dead peer was last probed, and which one.
    last_dead_probe: (Time, Option<Life>),
}

/// Tracks the evidence that this node, rather than its peers, is paused or cut off.
#[derive(Debug, Default)]
struct Isolation {
    /// When this node last found that it had been paused or starved. `unheard` has the peers that were not heard from since.
    late_at: Time,
    unheard: BTreeSet<Life>,
    /// Since when most members have been suspect or recently dead. `None` if they are not.
    mostly_silent_since: Option<Time>,
    /// The isolation state that was last reported with `Effect::Isolated`.
    is_isolated: bool,
}

/// The local health multiplier of the Lifeguard failure detector. 0 is healthy; a higher score lengthens suspicion rounds.
#[derive(Debug, Default)]
struct Health {
    score: u32,
    changed_at: Time,
}

impl Health {
    fn worse(&mut self, now: Time, by: u32) {
        self.score = (self.score + by).min(HEALTH_MAX);
        self.changed_at = now;
    }

    fn better(&mut self, now: Time) {
        self.score = self.score.saturating_sub(1);
        self.changed_at = now;
    }

    /// Improves the score by one after a quiet period. Probes are rare here, so quiet time counts as success.
    fn pass(&mut self, now: Time) {
        if self.score > 0 && now >= self.changed_at + HEALTH_REGAINED_AFTER {
            self.better(now);
        }
    }

    fn stretch(&self) -> Duration {
        STRETCH_MAX * self.score / HEALTH_MAX
    }
}

impl Suspicion {
    pub(crate) fn new(timeouts: Timeouts) -> Self {
        Self {
            timeouts,
            peers: BTreeMap::new(),
            woke_at: None,
            tick_at_rest: TICK,
            tick: TICK,
            unread_until: Time::ZERO,
            mostly_suspect: false,
            isolation: Isolation::default(),
            health: Health::default(),
            rounds: 0,
            last_dead_probe: (Time::ZERO, None),
        }
    }

    /// Sets a longer wake-up interval for the time when no peer is suspected.
    pub(crate) fn resting(self, tick_at_rest: Duration) -> Self {
        Self { tick_at_rest, ..self }
    }

    /// When the next `Input::Wake` is due. The caller may send it earlier.
    pub(crate) fn next_wake(&self) -> Time {
        self.woke_at.map_or(Time::ZERO, |at| at + self.tick)
    }

    /// This node's local health score: 0 is healthy, 8 is the worst.
    pub(crate) fn health(&self) -> u32 {
        self.health.score
    }

    /// How long a direct probe keeps retrying.
    pub(crate) fn probe_for(&self) -> Duration {
        self.timeouts.confirm + self.health.stretch()
    }

    /// When the peer last gave a sign of life, by itself or through others.
    pub(crate) fn heard_at(&self, life: &Life) -> Option<Time> {
        self.peers.get(life).and_then(|watched| watched.heard_at)
    }

    /// Whether the peer answers us, as far as we have tried.
    pub(crate) fn is_reachable(&self, life: &Life) -> bool {
        self.peers
            .get(life)
            .is_none_or(|watched| watched.reachable && !watched.is_dead())
    }

    pub(crate) fn suspected(&self, life: &Life) -> Option<Suspected> {
        match &self.peers.get(life)?.condition {
            Condition::Suspect(round) => Some(Suspected {
                since: round.suspected_at,
                probes: round.probes,
                helpers: round.helpers.len() as u32,
                nacks: round.helpers.values().filter(|help| **help == Help::Nacked).count() as u32,
            }),
            Condition::HeldDown { suspected_at, .. } => Some(Suspected {
                since: *suspected_at,
                probes: 0,
                helpers: 0,
                nacks: 0,
            }),
            Condition::Well | Condition::Dead { .. } => None,
        }
    }

    pub(crate) fn step(&mut self, now: Time, input: Input, out: &mut Vec<Effect>) {
        self.notice_lateness(now, out);
        match input {
            Input::Watch(life) => {
                self.peers.entry(life).or_insert_with(|| Watched::new(now));
            }
            Input::Forget(life) => {
                self.isolation.unheard.remove(&life);
                self.peers.remove(&life);
            }
            Input::Doubt(life) => self.doubt(now, life, out),
            Input::Closed(life) => self.closed(now, life, out),
            Input::Sign(life, sign) => self.sign(now, life, sign, out),
            Input::Silent(life) => self.silent(&life),
            Input::Nack { suspect, helper } => self.nack(&suspect, &helper),
            Input::Suspended => self.late(now, out),
            Input::Wake => self.wake(now, out),
        }
        self.notice_majority(now, out);
        self.judge(now, out);
        self.notice_isolation(now, out);
        let is_calm = |watched: &Watched| watched.condition == Condition::Well || watched.is_dead();
        if self.isolation.is_isolated || !self.peers.values().all(is_calm) {
            self.tick = self.tick.min(now.saturating_sub(self.woke_at.unwrap_or(now)) + TICK);
        }
    }

    fn wake(&mut self, now: Time, out: &mut Vec<Effect>) {
        let late_by = self.woke_at.map(|woke_at| now.saturating_sub(woke_at + self.tick));
        (self.woke_at, self.tick) = (Some(now), self.tick_at_rest);
        self.health.pass(now);
        if let Some(late_by) = late_by.filter(|late_by| *late_by > SLOW_AFTER) {
            self.health.worse(now, 1);
            self.put_off(now, late_by);
        }
        for (life, watched) in &mut self.peers {
            match watched.condition {
                Condition::HeldDown { until, .. } if now >= until => {
                    watched.condition = Condition::Well;
                    out.push(Effect::Cleared(life.clone()));
                }
                Condition::Well | Condition::HeldDown { .. }
                    if !watched.reachable && watched.probed_at.is_none_or(|at| now >= at + REACH_INTERVAL) =>
                {
                    watched.probed_at = Some(now);
                    out.push(Effect::Probe(life.clone()));
                }
                Condition::Well | Condition::HeldDown { .. } | Condition::Suspect(_) | Condition::Dead { .. } => {}
            }
        }
        self.probe_next_dead(now, out);
    }

    /// Extends the running suspicion rounds by the length of a short pause of this node, during which no answer could be received.
    fn put_off(&mut self, now: Time, by: Duration) {
        for watched in self.peers.values_mut() {
            if let Condition::Suspect(round) = &mut watched.condition
                && now <= round.suspected_at + POSTPONED_MAX
            {
                round.began_at += by;
                round.asked_at = round.asked_at.map(|at| at + by);
            }
        }
    }

    /// Probes the next dead peer in rotation, if a probe is due.
    fn probe_next_dead(&mut self, now: Time, out: &mut Vec<Effect>) {
        let (probed_at, last) = &self.last_dead_probe;
        if now < *probed_at + DEAD_PROBE_INTERVAL {
            return;
        }
        let from = last.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
        let after = self.peers.range::<Life, _>((from, Bound::Unbounded));
        let is_due = |watched: &Watched| match watched.condition {
            Condition::Dead { died_at } => {
                now < died_at + LATELY_DEAD || watched.probed_at.is_none_or(|at| now >= at + LONG_DEAD_INTERVAL)
            }
            Condition::Well | Condition::HeldDown { .. } | Condition::Suspect(_) => false,
        };
        let next = after.chain(&self.peers).find(|(_, watched)| is_due(watched));
        if let Some(life) = next.map(|(life, _)| life.clone()) {
            self.last_dead_probe = (now, Some(life.clone()));
            if let Some(watched) = self.peers.get_mut(&life) {
                watched.probed_at = Some(now);
            }
            out.push(Effect::Probe(life));
        }
    }

    fn doubt(&mut self, now: Time, life: Life, out: &mut Vec<Effect>) {
        let Some(watched) = self.peers.get_mut(&life) else {
            return;
        };
        let suspected_at = match watched.condition {
            Condition::Well => {
                watched.count_flap(now);
                out.push(Effect::Suspected(life.clone()));
                now
            }
            // It is shown suspect already, but this is a new suspicion.
            Condition::HeldDown { .. } => now,
            Condition::Suspect(_) | Condition::Dead { .. } => return,
        };
        watched.condition = Condition::Suspect(Round {
            suspected_at,
            began_at: now,
            asked_at: None,
            helpers: BTreeMap::new(),
            probes: 1,
            is_port_closed: false,
        });
        watched.probed_at = Some(now);
        out.push(Effect::Probe(life));
    }

    fn closed(&mut self, now: Time, life: Life, out: &mut Vec<Effect>) {
        self.doubt(now, life.clone(), out);
        if let Some(Condition::Suspect(round)) = self.peers.get_mut(&life).map(|watched| &mut watched.condition) {
            round.is_port_closed = !self.isolation.is_isolated;
        }
    }

    fn sign(&mut self, now: Time, life: Life, sign: Sign, out: &mut Vec<Effect>) {
        let Some(watched) = self.peers.get_mut(&life) else {
            return;
        };
        self.isolation.unheard.remove(&life);
        watched.heard_at = Some(now);
        if sign == Sign::Direct {
            watched.answered_at = Some(now);
            watched.reachable = true;
        }
        match (&watched.condition, sign) {
            (Condition::Well | Condition::HeldDown { .. }, _) => {}
            (Condition::Suspect(round), Sign::Heartbeat) if round.awaits_witnesses() => {}
            (Condition::Suspect(round), _) => {
                match (round.asked_at, sign) {
                    // It is alive and did not answer in time: that may be this node's fault.
                    (Some(_), _) => self.health.worse(now, 1),
                    (None, Sign::Direct) => self.health.better(now),
                    (None, Sign::Heartbeat | Sign::Vouched) => {}
                }
                let suspected_at = round.suspected_at;
                watched.forgive(now);
                if watched.flaps >= FLAPS_MAX {
                    watched.condition = Condition::HeldDown {
                        suspected_at,
                        until: watched.flaps_since + FLAP_FORGIVEN_AFTER,
                    };
                } else {
                    watched.condition = Condition::Well;
                    out.push(Effect::Cleared(life));
                }
            }
            (Condition::Dead { .. }, Sign::Direct) => {
                watched.condition = Condition::Well;
                out.push(Effect::Cleared(life));
            }
            (Condition::Dead { .. }, Sign::Heartbeat | Sign::Vouched) => {
                // The heartbeat may have been on its way through others when the peer died, so it must answer for itself.
                if watched.probed_at.is_none_or(|at| now >= at + REVIVAL_INTERVAL) {
                    watched.probed_at = Some(now);
                    out.push(Effect::Probe(life));
                }
            }
        }
    }

    /// Marks a peer as unreachable from this node after an unanswered direct probe. It stays a member if others still hear from it.
    fn silent(&mut self, life: &Life) {
        if let Some(watched) = self.peers.get_mut(life)
            && watched.answered_at < watched.probed_at
        {
            watched.reachable = false;
        }
    }

    fn nack(&mut self, suspect: &Life, helper: &Life) {
        if let Some(watched) = self.peers.get_mut(helper) {
            watched.unhelpful = 0;
        }
        if let Some(Condition::Suspect(round)) = self.peers.get_mut(suspect).map(|watched| &mut watched.condition)
            && let Some(help) = round.helpers.get_mut(helper)
        {
            *help = Help::Nacked;
        }
    }

    /// Detects that this node was paused, and then restarts the suspicion rounds, because after a pause every peer looks silent.
    fn notice_lateness(&mut self, now: Time, out: &mut Vec<Effect>) {
        let Some(woke_at) = self.woke_at else {
            return;
        };
        if now > woke_at + self.tick + UNREAD_AFTER {
            self.unread_until = now + TICK;
        }
        let due = woke_at + self.tick + LATE_AFTER;
        if now <= due {
            return;
        }
        (self.woke_at, self.tick) = (Some(now), TICK);
        // The pause does not count against the time by which verdicts may be put off. The second that makes this node late does, so that a
        // node which is always late comes to a verdict all the same.
        for watched in self.peers.values_mut() {
            if let Condition::Suspect(round) = &mut watched.condition {
                round.suspected_at += now - due;
            }
        }
        self.late(now, out);
    }

    fn late(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.health.worse(now, LATE_COST);
        self.isolation.late_at = now;
        let members = self.peers.iter().filter(|(_, watched)| !watched.is_dead());
        self.isolation.unheard = members.map(|(life, _)| life.clone()).collect();
        out.push(Effect::Late);
        self.start_rounds_again(now, out);
    }

    /// Restarts the suspicion rounds when most peers, and at least two, become suspect together, as the fault is probably this node's.
    fn notice_majority(&mut self, now: Time, out: &mut Vec<Effect>) {
        let watched = self.peers.values().filter(|watched| !watched.is_dead()).count();
        let suspects = self.peers.values().filter(|watched| watched.is_suspect()).count();
        let mostly_suspect = watched >= 2 && suspects * 2 > watched;
        if mostly_suspect && !self.mostly_suspect {
            self.start_rounds_again(now, out);
        }
        self.mostly_suspect = mostly_suspect;
    }

    fn start_rounds_again(&mut self, now: Time, out: &mut Vec<Effect>) {
        for (life, watched) in &mut self.peers {
            let Condition::Suspect(round) = &mut watched.condition else {
                continue;
            };
            // Without lateness the verdict would have come at `suspected_at + confirm`.
            if round.began_at == now || now > round.suspected_at + POSTPONED_MAX {
                continue;
            }
            round.began_at = now;
            round.asked_at = None;
            round.is_port_closed = false;
            round.helpers.clear();
            round.probes += 1;
            watched.probed_at = Some(now);
            out.push(Effect::Probe(life.clone()));
        }
    }

    fn judge(&mut self, now: Time, out: &mut Vec<Effect>) {
        // Half of the stretch goes to the peer and half to the helpers.
        let stretch = self.health.stretch();
        let direct_probe = self.timeouts.direct_probe + stretch / 2;
        let confirm = self.timeouts.confirm + stretch;
        let (mut unanswered, mut silent_helpers) = (Vec::new(), Vec::new());
        for (life, watched) in &mut self.peers {
            let Condition::Suspect(round) = &mut watched.condition else {
                continue;
            };
            let unread = now < self.unread_until;
            if !unread && round.asked_at.is_some_and(|at| now >= at + NACK_WITHIN) {
                for (helper, help) in &mut round.helpers {
                    if *help == Help::Asked {
                        *help = Help::Missed;
                        silent_helpers.push(helper.clone());
                    }
                }
            }
            if now >= round.began_at + confirm || round.has_proved_crash(now) {
                if unread && now <= round.suspected_at + POSTPONED_MAX {
                    continue;
                }
                watched.condition = Condition::Dead { died_at: now };
                self.isolation.unheard.remove(life);
                out.push(Effect::Died(life.clone()));
            } else if (round.is_port_closed || now >= round.began_at + direct_probe) && round.asked_at.is_none() {
                round.asked_at = Some(now);
                unanswered.push(life.clone());
            }
        }
        self.count_missed_nacks(now, silent_helpers, out);
        for life in unanswered {
            self.ask_others(life, out);
        }
    }

    fn count_missed_nacks(&mut self, now: Time, silent_helpers: Vec<Life>, out: &mut Vec<Effect>) {
        let mut missed = 0;
        for helper in silent_helpers {
            // One that has fallen silent itself says nothing about us.
            if let Some(watched) = self.peers.get_mut(&helper)
                && watched.condition == Condition::Well
            {
                watched.unhelpful += 1;
                self.health.worse(now, 1);
                missed += 1;
            }
        }
        if missed > 0 {
            out.push(Effect::NacksMissed(missed));
        }
    }

    fn ask_others(&mut self, life: Life, out: &mut Vec<Effect>) {
        let helpers = self.helpers(&life);
        if helpers.is_empty() {
            return;
        }
        self.rounds += 1;
        if let Some(Condition::Suspect(round)) = self.peers.get_mut(&life).map(|watched| &mut watched.condition) {
            round.helpers = helpers.iter().map(|helper| (helper.clone(), Help::Asked)).collect();
        }
        out.push(Effect::ProbeThrough { life, helpers });
    }

    /// Picks the members to ask for an indirect probe of `suspect`: reachable ones, preferring those that replied last time. They are taken
    /// in name order after the suspect, from an offset that advances each round, so that the choice varies without random numbers.
    fn helpers(&self, suspect: &Life) -> Vec<Life> {
        let after = self
            .peers
            .range::<Life, _>((Bound::Excluded(suspect), Bound::Unbounded));
        let before = self.peers.range::<Life, _>(..suspect);
        let mut able: Vec<(&Life, &Watched)> = after
            .chain(before)
            .filter(|(_, watched)| watched.condition == Condition::Well && watched.reachable)
            .collect();
        if !able.is_empty() {
            let turn = self.rounds * HELPERS_MAX % able.len();
            able.rotate_left(turn);
        }
        able.sort_by_key(|(_, watched)| watched.unhelpful);
        able.truncate(HELPERS_MAX);
        able.into_iter().map(|(life, _)| life.clone()).collect()
    }

    fn notice_isolation(&mut self, now: Time, out: &mut Vec<Effect>) {
        let (mut well, mut suspects, mut lately_dead) = (0, 0, 0);
        for watched in self.peers.values() {
            match watched.condition {
                Condition::Well | Condition::HeldDown { .. } => well += 1,
                Condition::Suspect(_) => suspects += 1,
                Condition::Dead { died_at } if now < died_at + POSTPONED_MAX => lately_dead += 1,
                Condition::Dead { .. } => {}
            }
        }
        // No other node can speak for an only peer, so once it is declared dead there is nothing left to wait for.
        let only_suspect = well + lately_dead == 0 && suspects == 1;
        let members = well + suspects + lately_dead;
        let mostly_silent = only_suspect || (members >= 2 && (suspects + lately_dead) * 2 > members);
        let isolation = &mut self.isolation;
        isolation.mostly_silent_since = mostly_silent.then(|| isolation.mostly_silent_since.unwrap_or(now));
        let silent = isolation
            .mostly_silent_since
            .is_some_and(|since| now < since + POSTPONED_MAX);
        let late = !isolation.unheard.is_empty() && now < isolation.late_at + POSTPONED_MAX;
        if isolation.is_isolated != (silent || late) {
            isolation.is_isolated = silent || late;
            out.push(Effect::Isolated(isolation.is_isolated));
        }
    }
}

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
