//! Simulates the membership state machines (views and suspicions) of a small cluster, with lost and delayed packets, partitions and paused
//! nodes. Thousands of seeds run in seconds.
//!
//! Gossip is replaced by a minimal model: each node counts its heartbeats, and periodically sends all counts that it knows to some others.
//! This tests only the rules; `tests/sim` runs the real mesh in virtual time. `ROOKERY_SEED=17 cargo test -p rookery-gossip --lib
//! suspicion::simulation` runs one seed.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rookery_features::scaled;

use super::*;
use crate::identity::{Identity, Life, NodeId, Peer};
use crate::member::{Member, MemberState, Members};
use crate::view::{self, Parting, Report, View};

const SEEDS: u64 = 1_000;

/// The timeouts of the `lan` profile. `GOSSIP_INTERVAL` is from that profile too.
const TIMEOUTS: Timeouts = Timeouts {
    direct_probe: Duration::from_millis(500),
    confirm: Duration::from_millis(1_200),
};
const GOSSIP_INTERVAL: Duration = Duration::from_millis(200);

/// The simulated failure detector considers a node silent after this long without a new heartbeat. It is the longest that the real detector
/// takes.
const SILENT_AFTER: Duration = Duration::from_millis(2_300);

/// A connection on which nothing arrives is lost after this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);

/// The interval at which the simulation checks timers. The real driver reads gossip at the same rate.
const POLL: Duration = Duration::from_millis(50);

/// How long the helper of an indirect probe waits before it reports the suspect as silent (as in `control.rs`). `ASK_AGAIN` is the retry
/// interval of a probe.
const NACK_AFTER: Duration = Duration::from_millis(400);
const HELP_FOR: Duration = Duration::from_secs(1);
const ASK_AGAIN: Duration = Duration::from_millis(100);

/// How long faults are injected. `HEALING` is the time allowed for recovery afterwards, which covers a postponed death verdict and a member
/// held down for flapping.
const TROUBLE: Duration = Duration::from_secs(12);
const HEALING: Duration = Duration::from_secs(25);

type NodeNo = usize;

#[derive(Debug, Clone)]
enum Packet {
    /// The heartbeat count and state of every node generation that the sender knows.
    Gossip(BTreeMap<Life, (u64, MemberState)>),
    Ask {
        probe: u64,
    },
    Answer {
        life: Life,
        probe: u64,
    },
    Help {
        suspect: Life,
        of: NodeNo,
    },
    Nack {
        suspect: Life,
        helper: Life,
    },
    Vouch {
        suspect: Life,
    },
}

/// A probe of a node, which is resent until it is answered.
#[derive(Debug, Clone)]
struct Asking {
    suspect: Life,
    of: NodeNo,
    began: Time,
    until: Time,
    /// For an indirect probe: the node that requested it, and whether that node was already told that there is no answer yet. `None` for a
    /// node's own probe.
    behalf_of: Option<(NodeNo, bool)>,
}

#[derive(Debug, Clone, Copy)]
struct Known {
    count: u64,
    state: MemberState,
    raised_at: Time,
    raised: u32,
    /// Whether a new heartbeat has arrived since the last report to the membership view.
    heard: bool,
    changed: bool,
}

/// One process, from its start to its crash.
struct Process {
    life: Life,
    state: MemberState,
    view: View,
    suspicion: Suspicion,
    known: BTreeMap<Life, Known>,
    count: u64,
    gossips_at: Time,
    asking: BTreeMap<u64, Asking>,
    /// For each connected peer: its generation, and when packets could last pass in both directions.
    connected: BTreeMap<NodeNo, (Life, Time)>,
    asleep_until: Time,
    awake_since: Time,
    shown: Members,
    /// When each node generation last gave a sign of life.
    signs: BTreeMap<Life, Time>,
    /// The node generations that this process's suspicion machine has declared dead.
    judged: BTreeSet<Life>,
    suspected: BTreeMap<NodeId, u32>,
    arrivals: BTreeMap<NodeId, u32>,
    started_at: Time,
}

struct World {
    seed: u64,
    random: StdRng,
    now: Time,
    processes: Vec<Option<Process>>,
    generations: Vec<u64>,
    /// The packets in flight, ordered by arrival time.
    in_flight: BTreeMap<(Time, u64), (NodeNo, NodeNo, Packet)>,
    packets_sent: u64,
    loss: f64,
    cuts: BTreeMap<(NodeNo, NodeNo), Time>,
    /// Until when each node was last paused, cut off or down. Such a disturbance can excuse a death verdict about that node or by it.
    disturbed: Vec<Time>,
    deaths: u64,
    false_suspicions: u64,
}

fn name(no: NodeNo) -> NodeId {
    format!("n{no}").parse().unwrap()
}

fn number(node: &NodeId) -> NodeNo {
    node.as_str()[1..].parse().unwrap()
}

fn addr(no: NodeNo) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, no as u8], 1))
}

fn identity(life: &Life) -> Identity {
    let gossip_addr = addr(number(&life.node));
    let peer = Peer {
        node: life.node.clone(),
        generation: life.generation,
        addr: gossip_addr.to_string(),
    };
    Identity { peer, gossip_addr }
}

impl Process {
    fn new(now: Time, no: NodeNo, generation: u64) -> Self {
        let life = Life {
            node: name(no),
            generation,
        };
        Self {
            view: View::new(life.clone(), usize::MAX),
            life,
            state: MemberState::Ready,
            suspicion: Suspicion::new(TIMEOUTS),
            known: BTreeMap::new(),
            count: 0,
            gossips_at: now,
            asking: BTreeMap::new(),
            connected: BTreeMap::new(),
            asleep_until: Time::ZERO,
            awake_since: now,
            shown: Members::default(),
            signs: BTreeMap::new(),
            judged: BTreeSet::new(),
            suspected: BTreeMap::new(),
            arrivals: BTreeMap::new(),
            started_at: now,
        }
    }

    fn members(&self) -> Members {
        self.view.members(Member {
            peer: identity(&self.life).peer,
            state: self.state,
            facts: std::sync::Arc::default(),
            departed: false,
            mesh_version: 1,
            rtt: None,
        })
    }
}

impl World {
    fn new(seed: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let nodes = random.random_range(2..=6);
        let loss = [0.0, 0.0, 0.1, 0.3][random.random_range(0..4)];
        let mut world = Self {
            seed,
            random,
            now: Time::ZERO,
            processes: (0..nodes).map(|no| Some(Process::new(Time::ZERO, no, 1))).collect(),
            generations: vec![1; nodes],
            in_flight: BTreeMap::new(),
            packets_sent: 0,
            loss,
            cuts: BTreeMap::new(),
            disturbed: vec![Time::ZERO; nodes],
            deaths: 0,
            false_suspicions: 0,
        };
        while !world.is_well() {
            world.run_for(Duration::from_millis(200));
            assert!(world.now < HEALING, "seed {seed}: they never met");
        }
        world
    }

    fn process(&mut self, no: NodeNo) -> &mut Process {
        self.processes[no].as_mut().expect("it runs")
    }

    fn runs(&self, no: NodeNo) -> bool {
        self.processes[no].is_some()
    }

    fn is_awake(&self, no: NodeNo) -> bool {
        self.processes[no]
            .as_ref()
            .is_some_and(|process| self.now >= process.asleep_until)
    }

    fn is_cut(&self, from: NodeNo, to: NodeNo) -> bool {
        self.cuts.get(&(from, to)).is_some_and(|until| self.now < *until)
    }

    fn send(&mut self, from: NodeNo, to: NodeNo, packet: Packet) {
        if self.is_cut(from, to) || self.random.random_bool(self.loss) {
            return;
        }
        let slow = self.random.random_bool(0.02);
        let delay_ms = self.random.random_range(if slow { 20..300 } else { 1..20 });
        self.packets_sent += 1;
        let arrives = self.now + Duration::from_millis(delay_ms);
        self.in_flight.insert((arrives, self.packets_sent), (from, to, packet));
    }

    fn run_for(&mut self, duration: Duration) {
        let end = self.now + duration;
        while self.now < end {
            self.now += POLL;
            self.deliver();
            for no in 0..self.processes.len() {
                if self.is_awake(no) {
                    self.poll(no);
                }
            }
        }
    }

    fn deliver(&mut self) {
        while let Some(entry) = self.in_flight.first_entry().filter(|entry| entry.key().0 <= self.now) {
            let (from, to, packet) = entry.remove();
            if self.is_awake(to) {
                self.take(from, to, packet);
            } else if let Some(until) = self.processes[to].as_ref().map(|process| process.asleep_until) {
                // It waits in the sleeper's socket.
                self.packets_sent += 1;
                self.in_flight.insert((until, self.packets_sent), (from, to, packet));
            }
        }
    }

    fn take(&mut self, from: NodeNo, to: NodeNo, packet: Packet) {
        let now = self.now;
        match packet {
            Packet::Gossip(counts) => {
                let own = self.process(to).life.clone();
                for (life, (count, state)) in counts.into_iter().filter(|(life, _)| *life != own) {
                    let known = self.process(to).known.entry(life).or_insert(Known {
                        count: 0,
                        state,
                        raised_at: now,
                        raised: 0,
                        heard: false,
                        changed: true,
                    });
                    if count > known.count {
                        // The first count may be an old one.
                        known.heard = known.raised > 0;
                        known.changed |= known.state != state;
                        (known.count, known.state, known.raised_at) = (count, state, now);
                        known.raised += 1;
                    }
                }
            }
            Packet::Ask { probe } => {
                let life = self.process(to).life.clone();
                self.send(to, from, Packet::Answer { life, probe });
            }
            Packet::Answer { life, probe } => {
                let Some(asking) = self
                    .process(to)
                    .asking
                    .get(&probe)
                    .filter(|asking| asking.suspect == life)
                else {
                    return;
                };
                let (suspect, behalf_of) = (asking.suspect.clone(), asking.behalf_of);
                self.process(to).asking.remove(&probe);
                match behalf_of {
                    Some((asker, _)) => self.send(to, asker, Packet::Vouch { suspect }),
                    None => self.suspicion(to, Input::Sign(suspect, Sign::Direct)),
                }
            }
            Packet::Help { suspect, of } => self.ask(to, suspect, of, HELP_FOR, Some((from, false))),
            Packet::Nack { suspect, helper } => {
                self.suspicion(to, Input::Nack { suspect, helper });
            }
            Packet::Vouch { suspect } => self.suspicion(to, Input::Sign(suspect, Sign::Vouched)),
        }
    }

    fn ask(&mut self, no: NodeNo, suspect: Life, of: NodeNo, lasts: Duration, behalf_of: Option<(NodeNo, bool)>) {
        self.packets_sent += 1;
        let probe = self.packets_sent;
        let asking = Asking {
            suspect,
            of,
            began: self.now,
            until: self.now + lasts,
            behalf_of,
        };
        self.process(no).asking.insert(probe, asking);
        self.send(no, of, Packet::Ask { probe });
    }

    fn poll(&mut self, no: NodeNo) {
        let now = self.now;
        if now >= self.process(no).suspicion.next_wake() {
            self.suspicion(no, Input::Wake);
        }
        self.probe_on(no);
        self.look_at_connections(no);
        if now >= self.process(no).gossips_at {
            self.gossip(no);
        }
        let reports = self.process(no).known.iter_mut().map(|(life, known)| {
            let report = Report {
                life: life.clone(),
                gossip_addr: addr(number(&life.node)),
                live: known.raised > 1 && now <= known.raised_at + SILENT_AFTER,
                heard: std::mem::take(&mut known.heard),
                stated: None,
            };
            (report, *known)
        });
        let mut reports: Vec<(Report, Known)> = reports.collect();
        for (report, known) in &mut reports {
            let process = self.process(no);
            if known.changed || process.view.lacks_statement(&report.life) {
                report.stated = Some(vec![("st".to_owned(), known.state.as_str().to_owned())]);
            }
            if let Some(known) = process.known.get_mut(&report.life) {
                known.changed = false;
            }
        }
        self.view(
            no,
            view::Input::Gossip(reports.into_iter().map(|(report, _)| report).collect()),
        );
        self.show(no);
    }

    fn probe_on(&mut self, no: NodeNo) {
        let now = self.now;
        let asking: Vec<(u64, Asking)> = self
            .process(no)
            .asking
            .iter()
            .map(|(probe, asking)| (*probe, asking.clone()))
            .collect();
        for (probe, asking) in asking {
            if now >= asking.until {
                self.process(no).asking.remove(&probe);
                if asking.behalf_of.is_none() {
                    self.suspicion(no, Input::Silent(asking.suspect));
                }
                continue;
            }
            if let Some((asker, false)) = asking.behalf_of
                && now >= asking.began + NACK_AFTER
            {
                let (suspect, helper) = (asking.suspect.clone(), self.process(no).life.clone());
                self.send(no, asker, Packet::Nack { suspect, helper });
                if let Some(asking) = self.process(no).asking.get_mut(&probe) {
                    asking.behalf_of = Some((asker, true));
                }
            }
            if (now - asking.began).as_millis().is_multiple_of(ASK_AGAIN.as_millis()) {
                self.send(no, asking.of, Packet::Ask { probe });
            }
        }
    }

    /// Updates a node's simulated connections. A connection exists while packets can pass both ways, and breaks some time after they no
    /// longer can.
    fn look_at_connections(&mut self, no: NodeNo) {
        for peer in (0..self.processes.len()).filter(|peer| *peer != no) {
            let passes = self.is_awake(peer) && !self.is_cut(no, peer) && !self.is_cut(peer, no);
            let life = self.processes[peer].as_ref().map(|process| process.life.clone());
            let (now, connected) = (self.now, self.process(no).connected.get(&peer).cloned());
            match (passes, life, connected) {
                (true, Some(life), Some((before, _))) if before == life => {
                    self.process(no).connected.insert(peer, (life, now));
                }
                (true, Some(life), before) => {
                    // Another life at the address ends the connection to the one before at once.
                    if let Some((before, _)) = before {
                        self.process(no).connected.remove(&peer);
                        let parting = Parting::Lost;
                        self.view(no, view::Input::Disconnected { life: before, parting });
                    }
                    // Dials are few: now and then one is due.
                    if self.random.random_bool(0.1) {
                        self.process(no).connected.insert(peer, (life.clone(), now));
                        self.view(no, view::Input::Connected(identity(&life)));
                    }
                }
                (_, _, Some((before, passed_at))) if now >= passed_at + IDLE_TIMEOUT => {
                    self.process(no).connected.remove(&peer);
                    let parting = Parting::Lost;
                    self.view(no, view::Input::Disconnected { life: before, parting });
                }
                _ => {}
            }
        }
    }

    fn gossip(&mut self, no: NodeNo) {
        let process = self.processes[no].as_mut().expect("it runs");
        process.gossips_at = self.now + GOSSIP_INTERVAL;
        process.count += 1;
        let mut counts: BTreeMap<Life, (u64, MemberState)> =
            BTreeMap::from([(process.life.clone(), (process.count, process.state))]);
        counts.extend(
            process
                .known
                .iter()
                .map(|(life, known)| (life.clone(), (known.count, known.state))),
        );
        for _ in 0..3 {
            let to = self.random.random_range(0..self.processes.len());
            if to != no {
                self.send(no, to, Packet::Gossip(counts.clone()));
            }
        }
    }

    fn suspicion(&mut self, no: NodeNo, input: Input) {
        let now = self.now;
        if let Input::Sign(life, _) = &input {
            let life = life.clone();
            self.process(no).signs.insert(life, now);
        }
        let mut effects = Vec::new();
        self.process(no).suspicion.step(now, input, &mut effects);
        for effect in effects {
            match effect {
                Effect::Suspected(life) => {
                    *self.process(no).suspected.entry(life.node.clone()).or_default() += 1;
                    self.view(no, view::Input::Suspected(life));
                }
                Effect::Cleared(life) => {
                    self.false_suspicions += 1;
                    self.view(no, view::Input::Cleared(life));
                }
                Effect::Died(life) => {
                    self.judge(no, &life);
                    self.view(no, view::Input::Died(life));
                }
                Effect::Probe(life) => {
                    let process = self.process(no);
                    let lasts = process.suspicion.probe_for();
                    if process.view.identity(&life).is_some() {
                        let of = number(&life.node);
                        self.ask(no, life, of, lasts, None);
                    }
                }
                Effect::ProbeThrough { life, helpers } => {
                    if self.process(no).view.identity(&life).is_some() {
                        for helper in helpers {
                            let (suspect, of) = (life.clone(), number(&life.node));
                            self.send(no, number(&helper.node), Packet::Help { suspect, of });
                        }
                    }
                }
                Effect::Late | Effect::NacksMissed(_) | Effect::Isolated(_) => {}
            }
        }
    }

    fn view(&mut self, no: NodeNo, input: view::Input) {
        let now = self.now;
        let mut effects = Vec::new();
        self.process(no).view.step(now, input, &mut effects);
        for effect in effects {
            match effect {
                view::Effect::Watch(life) => self.suspicion(no, Input::Watch(life)),
                view::Effect::Forget(life) => self.suspicion(no, Input::Forget(life)),
                view::Effect::Doubt(life) => self.suspicion(no, Input::Doubt(life)),
                view::Effect::Sign(life, sign) => self.suspicion(no, Input::Sign(life, sign)),
                view::Effect::Gone(life) => {
                    // The driver closes the connection to a life that is over.
                    self.process(no).connected.remove(&number(&life.node));
                    self.show(no);
                }
                view::Effect::Arrived(_) => self.show(no),
                view::Effect::Superseded { .. } => panic!("seed {}: nobody bears a name twice", self.seed),
            }
        }
    }

    /// Records that node `no` has declared `dead` dead, and checks the invariants of such a verdict.
    fn judge(&mut self, no: NodeNo, dead: &Life) {
        let (seed, now, other) = (self.seed, self.now, number(&dead.node));
        self.deaths += 1;
        let process = self.process(no);
        process.judged.insert(dead.clone());
        let heard_at = process.signs.get(dead).copied().unwrap_or_default();
        assert!(
            now >= heard_at + TIMEOUTS.confirm,
            "seed {seed}: n{no} declares {dead:?} dead {:?} after a sign of its life",
            now - heard_at
        );
        assert!(
            now >= process.awake_since + TIMEOUTS.confirm,
            "seed {seed}: n{no} declares {dead:?} dead {:?} after it woke up",
            now - process.awake_since
        );
        // With both at peace for as long as any round lasts, a tenth of the packets lost is no reason.
        let disturbed_at = self.disturbed[no].max(self.disturbed[other]);
        let peaceful = now > disturbed_at + SILENT_AFTER + TIMEOUTS.confirm + IDLE_TIMEOUT;
        assert!(
            !(self.runs(other) && self.process(other).life == *dead && peaceful && self.loss <= 0.1),
            "seed {seed}: n{no} declares {dead:?} dead, which ran all the while"
        );
    }

    /// Updates the member list that node `no` reports, and checks that each change is legal.
    fn show(&mut self, no: NodeNo) {
        let seed = self.seed;
        let process = self.process(no);
        let members = process.members();
        for before in process.shown.iter().filter(|before| !before.departed) {
            let is_listed = members.get(&before.peer.node).is_some();
            assert!(is_listed, "seed {seed}: {} vanishes", before.peer);
        }
        for member in members.iter() {
            let (peer, before) = (&member.peer, process.shown.get(&member.peer.node));
            assert!(
                before.is_none_or(
                    |before| before.departed && member.departed || before.peer.generation <= peer.generation
                ),
                "seed {seed}: an older life of {} is shown",
                peer.node
            );
            let was_present =
                before.is_some_and(|before| before.peer.generation == peer.generation && !before.departed);
            if !was_present && !member.departed {
                *process.arrivals.entry(peer.node.clone()).or_default() += 1;
            }
            // A verdict on the life before is none on this one.
            assert!(
                !was_present || member.state != MemberState::Dead || process.judged.contains(&peer.life()),
                "seed {seed}: n{no} shows {peer} dead, on which there was no verdict"
            );
        }
        process.shown = members;
    }

    fn disturb(&mut self, no: NodeNo, until: Time) {
        self.disturbed[no] = self.disturbed[no].max(until);
    }

    /// Injects one random fault.
    fn trouble(&mut self) {
        let (now, nodes) = (self.now, self.processes.len());
        let no = self.random.random_range(0..nodes);
        let lasts = Duration::from_millis(self.random.random_range(100..6_000));
        match self.random.random_range(0..6) {
            0 if self.runs(no) => {
                self.processes[no] = None;
                self.disturb(no, now);
            }
            0 | 1 if !self.runs(no) => {
                self.generations[no] += 1;
                self.processes[no] = Some(Process::new(now, no, self.generations[no]));
                self.disturb(no, now);
            }
            2 if self.is_awake(no) => {
                let process = self.process(no);
                process.asleep_until = now + lasts;
                // A nap only puts a round off; and one sleep after the other uses up the time by which a verdict may be put off.
                if lasts > TICK + LATE_AFTER + POLL && now > process.awake_since + POSTPONED_MAX {
                    process.awake_since = now + lasts;
                }
                self.disturb(no, now + lasts);
            }
            3 if self.is_awake(no) => self.leave(no),
            4 | 5 => {
                let other = (no + self.random.random_range(1..nodes)) % nodes;
                self.cuts.insert((no, other), now + lasts);
                if self.random.random_bool(0.5) {
                    self.cuts.insert((other, no), now + lasts);
                }
                self.disturb(no, now + lasts);
                self.disturb(other, now + lasts);
            }
            _ => {}
        }
    }

    /// Makes a node announce that it is leaving, and stops it. Its goodbye reaches a random subset of the others.
    fn leave(&mut self, no: NodeNo) {
        self.process(no).state = MemberState::Leaving;
        self.gossip(no);
        let life = self.process(no).life.clone();
        self.processes[no] = None;
        self.disturb(no, self.now);
        for other in (0..self.processes.len()).filter(|other| *other != no) {
            let hears = self.is_awake(other) && !self.is_cut(no, other) && self.random.random_bool(0.8);
            if hears && self.process(other).connected.remove(&no).is_some() {
                let (life, parting) = (life.clone(), Parting::Goodbye);
                self.view(other, view::Input::Disconnected { life, parting });
            }
        }
    }

    fn run(mut self) -> (u64, u64) {
        let end = self.now + TROUBLE;
        while self.now < end {
            if self.random.random_bool(0.5) {
                self.trouble();
            }
            self.run_for(Duration::from_millis(500));
        }
        self.cuts.clear();
        self.loss = 0.0;
        for no in 0..self.processes.len() {
            self.disturb(no, self.now);
        }
        let end = self.now + HEALING;
        let mut well_since = None;
        while self.now < end && well_since.is_none_or(|since| self.now < since + Duration::from_secs(1)) {
            self.run_for(Duration::from_millis(200));
            well_since = self.is_well().then(|| well_since.unwrap_or(self.now));
        }
        self.check_the_end();
        (self.deaths, self.false_suspicions)
    }

    fn is_well(&self) -> bool {
        let sees = |process: &Process, no: NodeNo| {
            let seen = process.shown.get(&name(no));
            match &self.processes[no] {
                Some(other) => {
                    let right = (other.life.generation, other.state);
                    seen.is_some_and(|seen| (seen.peer.generation, seen.state) == right)
                }
                None => seen.is_none_or(|seen| seen.departed),
            }
        };
        let mut processes = self.processes.iter().flatten();
        processes.all(|process| (0..self.processes.len()).all(|no| sees(process, no)))
    }

    /// Checks at the end of a run that all views are correct again, and that no node was suspected more often than flap damping allows.
    fn check_the_end(&self) {
        let seed = self.seed;
        for process in self.processes.iter().flatten() {
            for (no, other) in self.processes.iter().enumerate() {
                let seen = process.shown.get(&name(no));
                match other {
                    Some(other) => {
                        let seen = seen.unwrap_or_else(|| panic!("seed {seed}: {:?} misses n{no}", process.life));
                        assert_eq!(
                            seen.peer.generation, other.life.generation,
                            "seed {seed}: {:?}",
                            process.life
                        );
                        assert_eq!(seen.state, other.state, "seed {seed}: {:?} of n{no}", process.life);
                    }
                    None => assert!(
                        seen.is_none_or(|seen| seen.departed),
                        "seed {seed}: {:?} of n{no}: {seen:?}",
                        process.life
                    ),
                }
            }
            let lived = self.now - process.started_at;
            for (node, suspected) in &process.suspected {
                let arrivals = process.arrivals.get(node).copied().unwrap_or_default();
                let most = arrivals * (FLAPS_MAX + 1) + (lived.as_secs() / FLAP_FORGIVEN_AFTER.as_secs()) as u32;
                assert!(
                    *suspected <= most,
                    "seed {seed}: {node} was suspected {suspected} times"
                );
            }
        }
    }
}

#[test]
fn whatever_goes_wrong_no_verdict_is_wrong_and_all_heals() {
    let wanted = std::env::var("ROOKERY_SEED")
        .ok()
        .map(|seed| seed.parse::<u64>().unwrap());
    let count = scaled(200, SEEDS);
    let seeds = wanted.map_or(0..count, |seed| seed..seed + 1);
    let next = AtomicU64::new(seeds.start);
    let work = || {
        let (mut deaths, mut false_suspicions) = (0, 0);
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return (deaths, false_suspicions);
            }
            let (died, cleared) = World::new(seed).run();
            deaths += died;
            false_suspicions += cleared;
        }
    };
    let (deaths, false_suspicions) = std::thread::scope(|scope| {
        let other = std::thread::Builder::new().spawn_scoped(scope, work).unwrap();
        let (mine, others) = (work(), other.join().unwrap());
        (mine.0 + others.0, mine.1 + others.1)
    });
    println!("{deaths} verdicts and {false_suspicions} suspicions that were wrong");
    // Worlds that are too peaceful would prove nothing.
    assert!(wanted.is_some() || (deaths > count && false_suspicions > count));
}

/// All nodes detect a crash in an otherwise healthy cluster within the time that the profile promises.
#[test]
fn a_crash_is_known_to_all_within_four_seconds() {
    let mut longest = Duration::ZERO;
    for seed in 0..200 {
        let mut world = World::new(seed);
        world.loss = world.loss.min(0.1);
        world.run_for(Duration::from_secs(3));
        let victim = world.random.random_range(0..world.processes.len());
        world.processes[victim] = None;
        let crashed_at = world.now;
        world.disturb(victim, crashed_at);
        let is_known = |world: &World| {
            let state = |process: &Process| process.shown.get(&name(victim)).map(|member| member.state);
            world
                .processes
                .iter()
                .flatten()
                .all(|process| state(process) == Some(MemberState::Dead))
        };
        while !is_known(&world) {
            world.run_for(POLL);
            assert!(
                world.now < crashed_at + Duration::from_secs(10),
                "seed {seed}: never known"
            );
        }
        longest = longest.max(world.now - crashed_at);
    }
    // The made-up gossip tells of the last heartbeat for up to two rounds more; the promise is counted from the last one heard.
    assert!(longest <= Duration::from_secs(4) + 2 * GOSSIP_INTERVAL, "{longest:?}");
    println!("known to all within {longest:?}");
}

/// A node's old generation is declared dead while the gossip that announces its new generation is being processed. The verdict must apply
/// only to the old one.
#[test]
fn a_verdict_that_comes_with_the_next_life_is_about_the_one_before() {
    let mut world = (0..).map(World::new).find(|world| world.processes.len() > 2).unwrap();
    world.loss = 0.0;
    let (old, new, other) = (
        world.process(1).life.clone(),
        Life {
            node: name(1),
            generation: 2,
        },
        world.process(2).life.clone(),
    );
    world.processes[1] = None;
    let verdict_due = |world: &mut World| {
        let suspicion = &world.process(0).suspicion;
        match &suspicion.peers[&old].condition {
            Condition::Suspect(round) => Some(round.began_at + suspicion.probe_for()),
            Condition::Well | Condition::HeldDown { .. } => None,
            Condition::Dead { .. } => panic!("the verdict has fallen already"),
        }
    };
    while verdict_due(&mut world).is_none_or(|due| world.now + POLL < due) {
        world.run_for(POLL);
    }
    world.now = verdict_due(&mut world).unwrap();
    let report = |life: &Life, live| Report {
        life: life.clone(),
        gossip_addr: addr(number(&life.node)),
        live,
        heard: live,
        stated: None,
    };
    let reports = vec![report(&other, true), report(&old, false), report(&new, true)];
    world.view(0, view::Input::Gossip(reports));
    let process = world.process(0);
    assert_eq!(process.judged, BTreeSet::from([old]));
    let members = process.members();
    let shown = members.get(&new.node).unwrap();
    assert_eq!((shown.peer.life(), shown.state), (new.clone(), MemberState::Joining));
    assert_eq!(process.suspicion.peers[&new].condition, Condition::Well);
}
