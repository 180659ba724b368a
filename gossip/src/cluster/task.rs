//! Runs the membership task. It feeds gossip, connection events, probe results and look-ups to the state machines (`view.rs`,
//! `ping_schedule.rs`, `suspicion.rs`, `own_address.rs`, `rookery-discovery`), and performs their effects. It has no rules of its own.
//!
//! When idle, it runs on the gossip library's tick, and has no separate timer that would wake the node again.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rand::seq::IteratorRandom;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, sleep_until, timeout};
use tracing::{debug, info, trace, warn};

use super::gossip::Gossip;
use super::{Fault, Shared, own_member};
use crate::config::{Profile, Timing};
use crate::control::{self, Event, PROBE_PAUSE};
use crate::discovery::{self, Discovery, Outcome, SourceKind, Target};
use crate::identity::{Life, NodeId};
use crate::member::{MemberState, Members};
use crate::own_address::{OwnAddress, Verdict};
use crate::pace::{PARTNERS, Pace};
use crate::ping_schedule::{self, PingSchedule, Reading};
use crate::quic::greeting::{DialBack, DialledBack};
use crate::quic::{CloseCode, DialError, Established};
use crate::reach::{self, Reach, Tie};
use crate::refusal::Refusal;
use crate::report::{ClusterReport, MemberReport, OwnReport, SuspicionReport};
use crate::suspend_detector::SuspendDetector;
use crate::suspicion::{self, Sign, Suspicion, TICK, Time, Timeouts};
use crate::view::{self, Parting, View};

/// The minimum interval between reads of the gossip library's state. Keys take longer to spread, so this adds little delay.
const READ_EVERY: Duration = Duration::from_millis(50);

/// How long the membership task waits for an overdue tick of the gossip library before it wakes on its own timer.
const TICK_GRACE: Duration = Duration::from_millis(20);

/// How long a peer whose port was reported closed has to answer a probe, before it becomes suspect.
const CHECK_CLOSED_FOR: Duration = Duration::from_millis(100);

/// The minimum interval between wake-ups of peer discovery.
const DISCOVERY_EVERY: Duration = Duration::from_millis(180);

/// The interval for housekeeping: sweeping empty groups, refreshing round-trip times, and reading gossip's state if no message arrives.
const CHORES_EVERY: Duration = Duration::from_millis(900);

/// The capacity of the queue that returns results of probes, look-ups and dials to the membership task.
const RESULTS_LEN_MAX: usize = 256;

/// A command from the `Cluster` handle to the membership task.
#[derive(Debug)]
pub(super) enum Command {
    AddSeed {
        text: String,
        target: Target,
    },
    /// Probes this peer. The sender is dropped when the probe is over.
    Check(Life, oneshot::Sender<()>),
    CheckClosed(Life),
    Report {
        answer: oneshot::Sender<ClusterReport>,
    },
    Forget {
        node: NodeId,
        answer: oneshot::Sender<bool>,
    },
}

/// The result of background work that the membership task started.
enum Done {
    /// The peer said goodbye, and the wait for its last messages is over.
    Left(Life),
    /// The peer answered a direct probe.
    Answered(Life),
    /// The peer did not answer a direct probe in time.
    Silent(Life),
    /// The peer did not answer a probe requested by `Cluster::check`.
    Missed(Life),
    /// The peer did not answer a probe, after its port was reported closed.
    Closed(Life),
    /// The peer answered an indirect probe, made by another node on our behalf.
    Vouched(Life),
    /// The node `helper` reports that `suspect` has not answered its indirect probe.
    Nack {
        suspect: Life,
        helper: Life,
    },
    Resolved {
        source: usize,
        result: Result<Vec<SocketAddr>, String>,
    },
    Dialled {
        addr: SocketAddr,
        outcome: Outcome,
    },
    /// The result of asking a peer to dial this node back, to test this node's advertised address.
    DialledBack(NodeId, Option<DialledBack>),
}

/// A guard held by an essential task. If the task ends or panics, dropping the guard stops the mesh with a fault.
pub(super) struct Vital {
    shared: Arc<Shared>,
    task: &'static str,
}

impl Vital {
    pub(super) fn new(shared: Arc<Shared>, task: &'static str) -> Self {
        Self { shared, task }
    }
}

impl Drop for Vital {
    fn drop(&mut self) {
        self.shared.fail(Fault::Task { task: self.task });
    }
}

pub(super) fn spawn(
    shared: Arc<Shared>,
    gossip: Gossip,
    (discovery, own_address): (Discovery, OwnAddress),
    profile: Profile,
    events: mpsc::Receiver<Event>,
    commands: mpsc::Receiver<Command>,
) {
    let timing = profile.timing();
    let (done, results) = mpsc::channel(RESULTS_LEN_MAX);
    let task = Task {
        view: View::new(shared.local.peer.life(), shared.peers_max),
        suspicion: Suspicion::new(Timeouts {
            direct_probe: timing.direct_probe,
            confirm: timing.confirm,
        })
        .resting(timing.gossip_interval),
        ping_schedule: PingSchedule::new(shared.local.peer.node.clone(), timing),
        pace: Pace::default(),
        own_address,
        is_newcomer: true,
        first_dials: BTreeSet::new(),
        due: Due::default(),
        discovery,
        gossip,
        warned_of_keys: false,
        shown: Members::default(),
        sought: None,
        since: BTreeMap::new(),
        changed: true,
        done,
        suspend_detector: SuspendDetector::default(),
        timing,
        shared: shared.clone(),
    };
    let tracker = shared.tracker.clone();
    tracker.spawn(async move {
        let _vital = Vital::new(shared, "membership");
        task.run(events, commands, results).await;
    });
}

struct Task {
    shared: Arc<Shared>,
    view: View,
    suspicion: Suspicion,
    discovery: Discovery,
    ping_schedule: PingSchedule,
    pace: Pace,
    own_address: OwnAddress,
    gossip: Gossip,
    due: Due,
    /// Whether this node is still joining, and has not yet announced that it is ready.
    is_newcomer: bool,
    /// The ready peers that were just discovered through gossip and are being dialled for the first time.
    first_dials: BTreeSet<Life>,
    warned_of_keys: bool,
    shown: Members,
    /// The last member picked for a gossip exchange because gossip had no state of it yet. It is the cursor of a round-robin.
    sought: Option<NodeId>,
    /// In which state each member is, and since when.
    since: BTreeMap<NodeId, Since>,
    /// Whether the member list must be published again.
    changed: bool,
    done: mpsc::Sender<Done>,
    suspend_detector: SuspendDetector,
    timing: Timing,
}

/// The time at which each of the membership task's periodic jobs is next due.
#[derive(Default)]
struct Due {
    /// When to read the gossip library's state next. `None` if it has received no message since the last read.
    read: Option<Time>,
    read_allowed: Time,
    ping_schedule: Time,
    discovery: Time,
    chores: Time,
}

struct Since {
    at: Time,
    generation: u64,
    state: MemberState,
}

impl Task {
    async fn run(
        mut self,
        mut events: mpsc::Receiver<Event>,
        mut commands: mpsc::Receiver<Command>,
        mut results: mpsc::Receiver<Done>,
    ) {
        let shared = self.shared.clone();
        let (terminated, turns) = (self.gossip.terminated(), self.gossip.turns());
        let timer = sleep_until(shared.started_at);
        tokio::pin!(terminated, timer);
        loop {
            self.show();
            let wake_at = shared.started_at + self.next_wake();
            if timer.deadline() != wake_at {
                // A timer that is reset to a later time still wakes the runtime at the earlier one.
                timer.set(sleep_until(wake_at));
            }
            tokio::select! {
                () = shared.stop.cancelled() => break,
                ended = &mut terminated => {
                    let why = ended.err().map_or_else(|| "it stopped".to_owned(), |error| error.to_string());
                    shared.fail(Fault::Gossip { why });
                    break;
                }
                () = turns.turned.notified() => self.wake().await,
                () = &mut timer => self.wake().await,
                () = shared.own_changed.notified() => self.state_own().await,
                Some(event) = events.recv() => self.event(event),
                Some(command) = commands.recv() => self.command(command),
                Some(done) = results.recv() => self.done(done),
            }
        }
        // Also for a caller that cancels without `leave`: peers are told, and need not suspect this node.
        shared.quic.close();
        self.gossip.stop();
    }

    fn next_wake(&self) -> Time {
        let due = self.suspicion.next_wake().min(self.due.ping_schedule) + TICK_GRACE;
        self.due.read.map_or(due, |read| read.min(due))
    }

    async fn wake(&mut self) {
        let (has_ticked, has_received) = self.gossip.take_turns();
        let now = self.shared.now();
        let is_due = has_ticked || now >= self.suspicion.next_wake().min(self.due.ping_schedule);
        if is_due {
            self.suspicion(suspicion::Input::Wake);
            self.shared
                .counters
                .local_health
                .set(u64::from(self.suspicion.health()));
        }
        if has_received || (is_due && now >= self.due.chores) {
            self.due.read = Some(self.due.read_allowed);
        }
        if self.due.read.take_if(|at| now >= *at).is_some() {
            self.due.read_allowed = now + READ_EVERY;
            self.read_gossip().await;
        }
        if !is_due {
            return;
        }
        self.send_due_pings();
        self.check_own_address();
        if has_ticked {
            let partners = self.pace.round(now, self.ping_schedule.is_alert(now));
            self.gossip_with_some(partners);
        }
        if now >= self.due.discovery {
            self.due.discovery = now + DISCOVERY_EVERY;
            self.seek_unheard();
            let connected = self
                .shared
                .dialler
                .book()
                .held()
                .map(|(addr, life)| (addr, life.clone()))
                .collect();
            let alone = self.view.is_alone();
            self.discovery(discovery::Input::Wake { alone, connected });
        }
        if self.discovery.has_dials_waiting(now) {
            self.due.ping_schedule = self.due.ping_schedule.min(self.due.discovery);
        }
        if now >= self.due.chores {
            self.due.chores = now + CHORES_EVERY;
            self.shared.with_own(|own| own.sweep(now));
            self.refresh_round_trips();
            let is_wanted = |life: &Life| {
                self.gossip.knows(life)
                    || self.view.identity(life).is_some()
                    || self.shared.links.life(&life.node).as_ref() == Some(life)
            };
            self.shared.dialler.book().retain(is_wanted);
        }
    }

    /// Checks the connections to all members, dials those without one, and performs the ping schedule's effects.
    fn send_due_pings(&mut self) {
        let (shared, now) = (self.shared.clone(), self.shared.now());
        let (connected, ran) = (shared.control.connected(), self.ping_schedule.ran(now));
        let read = |(life, _): (Life, MemberState)| {
            let connection = connected.get(&life);
            if connection.is_none() {
                shared.control.seek(&life);
            }
            Reading {
                connection: connection.map(|connected| (connected.number, connected.traffic)),
                heard_at: self.suspicion.heard_at(&life),
                is_data_owed: shared.links.look(&life.node, ran),
                is_suspected: self.suspicion.suspected(&life).is_some(),
                life,
            }
        };
        let (readings, mut effects): (Vec<_>, _) = (self.view.present().map(read).collect(), Vec::new());
        self.ping_schedule.wake(now, &readings, &mut effects);
        self.due.ping_schedule = now
            + if self.ping_schedule.is_waiting() {
                TICK
            } else {
                self.timing.gossip_interval
            };
        for effect in effects {
            match effect {
                ping_schedule::Effect::Ping(node, alert_for) => shared.control.ping(&node, alert_for),
                ping_schedule::Effect::Doubt(life) => self.suspicion(suspicion::Input::Doubt(life)),
                ping_schedule::Effect::Broken(node) => {
                    shared.control.close_silent(&node);
                    shared.links.close(&node, CloseCode::Silent);
                }
            }
        }
    }

    /// Asks a peer to dial this node's advertised address, if that check is due.
    fn check_own_address(&mut self) {
        let now = self.shared.now();
        if !self.own_address.is_check_due(now) {
            return;
        }
        let Some(peer) = self.shared.control.connected().into_keys().choose(&mut rand::rng()) else {
            return;
        };
        self.own_address.begin_check();
        let shared = self.shared.clone();
        self.begin(async move {
            let at = DialBack {
                addr: shared.local.gossip_addr,
                name: Some(shared.local.peer.addr.clone()),
            };
            let found = shared.dialler.ask_to_dial_back(&peer, at).await;
            Some(Done::DialledBack(peer.node, found))
        });
    }

    /// Updates what this node knows about its own address, and publishes the result in gossip.
    fn with_own_address(&mut self, change: impl FnOnce(&mut OwnAddress, Time)) {
        let was_wrong = matches!(self.own_address.verdict(), Verdict::Wrong(_));
        change(&mut self.own_address, self.shared.now());
        match self.own_address.verdict() {
            Verdict::Wrong(why) if !was_wrong => warn!("{why}"),
            Verdict::Fine if was_wrong => info!("the advertised address leads to this node now"),
            Verdict::Wrong(_) | Verdict::Fine | Verdict::Unknown => {}
        }
        if let Some(confirmed) = self.own_address.confirmed() {
            self.discovery.confirm(confirmed);
        }
        self.shared.with_own(|own| own.set_addresses(&self.own_address));
        self.changed = true;
    }

    fn connected(&mut self, established: Established) {
        let node = established.identity.peer.node.clone();
        self.view(view::Input::Connected(established.identity));
        let sight = established.sight;
        let is_direct = self.own_address.is_guess() && self.shared.quic.is_own(sight.you_at);
        self.with_own_address(|own, now| {
            own.met(now, sight.you_at, established.begun);
            if is_direct {
                own.note_direct(sight.you_at);
            }
        });
        self.check_own_address();
        self.gossip.exchange_with(control::handle(&node));
    }

    fn event(&mut self, event: Event) {
        self.changed |= !matches!(event, Event::Alert(..));
        match event {
            Event::Connected(established) => self.connected(established),
            Event::Disconnected { life, parting, addrs } => self.disconnected(life, parting, addrs),
            Event::DialFailed => {}
            Event::Alert(by, left) => {
                if self.ping_schedule.alerted(self.shared.now(), &by, left) {
                    self.send_due_pings();
                    // The last heartbeats of a node that has crashed must be everywhere before it is doubted.
                    self.gossip_with_some(PARTNERS);
                }
            }
            Event::Seen(life) => self.view(view::Input::Seen(life)),
            Event::Forget(life) => {
                self.shared.control.free_name(&life);
                self.view(view::Input::Forget(life));
            }
            Event::Superseded { by_generation } => self.superseded(by_generation),
        }
    }

    /// Reports a closed control connection to the membership view. After a goodbye it first waits for the peer's earlier messages, because
    /// the report ends the data link.
    fn disconnected(&mut self, life: Life, parting: Parting, addrs: Vec<SocketAddr>) {
        for addr in addrs.into_iter().filter(|_| parting == Parting::Goodbye) {
            self.discovery(discovery::Input::Departed {
                addr,
                life: life.clone(),
                name: life.node.to_string(),
            });
        }
        if !self.view.is_goodbye(&life, parting) {
            return self.view(view::Input::Disconnected { life, parting });
        }
        // Otherwise its silence during the wait could be taken for its death.
        self.suspicion(suspicion::Input::Forget(life.clone()));
        let shared = self.shared.clone();
        self.begin(async move {
            shared.links.read_to_end(&life).await;
            Some(Done::Left(life))
        });
    }

    /// Removes a departed node from every node's list of members.
    fn forget(&mut self, node: &NodeId) -> bool {
        let Some(member) = self.shown.get(node).filter(|member| member.departed) else {
            return false;
        };
        let life = member.peer.life();
        let Some(gossip_addr) = self.view.identity(&life).map(|identity| identity.gossip_addr) else {
            return false;
        };
        self.changed = true;
        self.shared.control.forget_everywhere(&life, gossip_addr);
        self.shared.control.free_name(&life);
        self.view(view::Input::Forget(life));
        true
    }

    fn command(&mut self, command: Command) {
        match command {
            Command::AddSeed { text, target } => self.discovery(discovery::Input::Add { text, target }),
            Command::Check(life, under_way) => self.probe(life, self.timing.check, |life| {
                drop(under_way);
                Done::Missed(life)
            }),
            Command::CheckClosed(life) => self.probe(life, CHECK_CLOSED_FOR, Done::Closed),
            // Who asked may have gone away.
            Command::Report { answer } => drop(answer.send(self.report())),
            Command::Forget { node, answer } => drop(answer.send(self.forget(&node))),
        }
    }

    fn done(&mut self, done: Done) {
        match done {
            Done::Left(life) => {
                self.changed = true;
                let parting = Parting::Goodbye;
                self.view(view::Input::Disconnected { life, parting });
            }
            Done::Answered(life) => self.suspicion(suspicion::Input::Sign(life, Sign::Direct)),
            Done::Silent(life) => self.suspicion(suspicion::Input::Silent(life)),
            Done::Missed(life) => self.suspicion(suspicion::Input::Doubt(life)),
            Done::Closed(life) => self.suspicion(suspicion::Input::Closed(life)),
            Done::Vouched(life) => self.suspicion(suspicion::Input::Sign(life, Sign::Vouched)),
            Done::Nack { suspect, helper } => self.suspicion(suspicion::Input::Nack { suspect, helper }),
            Done::Resolved { source, result } => self.discovery(discovery::Input::Resolved { source, result }),
            Done::Dialled { addr, outcome } => self.discovery(discovery::Input::Dialled { addr, outcome }),
            Done::DialledBack(peer, found) => self.with_own_address(|own, now| own.checked(now, peer.as_str(), found)),
        }
    }

    fn report(&self) -> ClusterReport {
        let now = self.shared.now();
        let round_trips = self.shared.control.round_trips();
        let members = self.shown.iter().map(|member| {
            let (node, life) = (&member.peer.node, member.peer.life());
            let itself = *node == self.shared.local.peer.node;
            let (connected, keys) = if itself {
                (true, self.gossip.own_keys())
            } else {
                self.view.figures(node)
            };
            let suspicion = self.suspicion.suspected(&life).map(|suspected| SuspicionReport {
                since: now.saturating_sub(suspected.since),
                probes: suspected.probes,
                helpers: suspected.helpers,
                nacks: suspected.nacks,
            });
            let since = self.since.get(node).map_or(now, |since| since.at);
            MemberReport {
                peer: member.peer.clone(),
                state: member.state,
                departed: member.departed,
                since: now.saturating_sub(since),
                reachable: itself || !member.departed && self.suspicion.is_reachable(&life),
                connected,
                last_heard: self.suspicion.heard_at(&life).map(|at| now.saturating_sub(at)),
                rtt: round_trips.get(node).copied(),
                keys,
                suspicion,
            }
        });
        let own = self.shared.own();
        ClusterReport {
            members: members.collect(),
            own: OwnReport {
                health: self.suspicion.health(),
                isolated: *self.shared.isolated.borrow(),
                own_keys: own.key_count(),
                keys_soft: self.shared.keys_soft,
                keys_hard: self.shared.keys_hard,
                cluster_keys: self.view.keys() + self.gossip.own_keys(),
            },
            sources: self.discovery.status(self.shared.now()),
        }
    }

    fn superseded(&mut self, by_generation: Option<u64>) {
        warn!(
            ?by_generation,
            "a newer process bears the name of this node, which stops"
        );
        self.shared.fail(Fault::Superseded);
    }

    fn gossip_with_some(&self, count: usize) {
        if count > 0 {
            self.shared
                .control
                .partners(count)
                .into_iter()
                .for_each(|partner| self.gossip.exchange_with(partner));
        }
    }

    /// Starts a gossip exchange with the next connected member that gossip does not know yet, one per call. The first exchange on a new
    /// connection is three datagrams that may be lost, and a new node must not have to wait until it is picked at random.
    fn seek_unheard(&mut self) {
        let Some(identity) = self.view.next_unheard(self.sought.as_ref()) else {
            return;
        };
        self.gossip.exchange_with(control::handle(&identity.peer.node));
        self.sought = Some(identity.peer.node.clone());
    }

    async fn read_gossip(&mut self) {
        let read = self.gossip.read(&self.view, &self.shared.dialler).await;
        // A node that has left drops off the list by time.
        self.changed |= read.is_changed || self.shown.count(MemberState::Leaving) > 0;
        if read.has_news {
            let partners = self.pace.news();
            self.gossip_with_some(partners);
        }
        // A connection makes a life a member sooner than its heartbeats would.
        for (life, state) in read.brought {
            self.shared.control.seek(&life);
            self.first_dials.extend((state == MemberState::Ready).then_some(life));
        }
        self.first_dials.retain(|life| self.shared.control.is_dialling(life));
        self.view(view::Input::Gossip(read.reports));
    }

    /// Publishes this node's changed keys in gossip.
    async fn state_own(&mut self) {
        let wanted = {
            let mut own = self.shared.own();
            if !own.take_changed() {
                return;
            }
            own.keys()
        };
        self.changed = true;
        if !self.gossip.state(wanted).await {
            return;
        }
        self.pace.news();
        self.gossip_with_some(PARTNERS);
        self.warn_of_keys();
    }

    fn warn_of_keys(&mut self) {
        let (keys, soft) = (self.shared.own().key_count(), self.shared.keys_soft);
        if keys > soft && !self.warned_of_keys {
            warn!(
                keys,
                soft, "this node states many facts and groups, and every node keeps them all"
            );
        }
        self.warned_of_keys = keys > soft;
    }

    fn view(&mut self, input: view::Input) {
        let mut effects = Vec::new();
        self.view.step(self.shared.now(), input, &mut effects);
        // Arrivals and departures are shown one at a time, since a life may end before the next turn of the loop.
        let turned = effects
            .iter()
            .any(|effect| matches!(effect, view::Effect::Arrived(_) | view::Effect::Gone(_)));
        for effect in effects {
            // A sign of life changes nothing that is shown unless suspicion says so.
            self.changed |= !matches!(effect, view::Effect::Sign(..));
            match effect {
                view::Effect::Arrived(identity) => {
                    info!(peer = %identity.peer, addr = %identity.peer.addr, "member arrived");
                    self.shared.control.note_arrival(&identity.peer.life());
                    self.shared.links.ensure(&identity);
                }
                view::Effect::Gone(life) => {
                    info!(node = %life.node, generation = life.generation, "member gone");
                    self.shared.links.retire(&life);
                    self.shared.control.retire(&life);
                }
                view::Effect::Watch(life) => self.suspicion(suspicion::Input::Watch(life)),
                view::Effect::Forget(life) => self.suspicion(suspicion::Input::Forget(life)),
                view::Effect::Doubt(life) => self.suspicion(suspicion::Input::Doubt(life)),
                view::Effect::Sign(life, sign) => self.suspicion(suspicion::Input::Sign(life, sign)),
                view::Effect::Superseded { by_generation } => self.superseded(Some(by_generation)),
            }
        }
        if turned {
            self.show();
        }
    }

    fn suspicion(&mut self, input: suspicion::Input) {
        let (now, mut effects) = (self.shared.now(), Vec::new());
        // The machine must know that this node was late before it is told that anybody has been silent.
        if !matches!(input, suspicion::Input::Sign(..)) && self.suspend_detector.was_suspended() {
            self.suspicion.step(now, suspicion::Input::Suspended, &mut effects);
        }
        self.suspicion.step(now, input, &mut effects);
        for effect in effects {
            self.changed = true;
            match effect {
                suspicion::Effect::Suspected(life) => {
                    info!(node = %life.node, generation = life.generation, "member suspected");
                    self.shared.counters.suspicions.add(1);
                    self.view(view::Input::Suspected(life));
                }
                suspicion::Effect::Cleared(life) => {
                    info!(node = %life.node, generation = life.generation, "suspicion cleared");
                    self.shared.counters.false_suspicions.add(1);
                    self.view(view::Input::Cleared(life));
                }
                suspicion::Effect::NacksMissed(missed) => self.shared.counters.nacks_missed.add(missed),
                suspicion::Effect::Died(life) => {
                    warn!(node = %life.node, generation = life.generation, "member dead");
                    self.shared.counters.deaths.add(1);
                    self.view(view::Input::Died(life));
                }
                suspicion::Effect::Probe(life) => self.probe(life, self.suspicion.probe_for(), Done::Silent),
                suspicion::Effect::ProbeThrough { life, helpers } => self.probe_through(&life, &helpers),
                suspicion::Effect::Isolated(isolated) => {
                    if isolated {
                        warn!("this node hears from too few others, or was late, and trusts its view less");
                    } else {
                        info!("this node trusts its view again");
                    }
                    self.shared.isolated.send_replace(isolated);
                }
                suspicion::Effect::Late => {
                    warn!("this node was paused or starved for more than a second and trusts its view less");
                    self.shared.counters.self_late.add(1);
                    // The others' alerts may have come and gone meanwhile.
                    self.ping_schedule.alert(now);
                }
            }
        }
    }

    /// Spawns background work whose result is sent back to the membership task.
    fn begin(&self, work: impl Future<Output = Option<Done>> + Send + 'static) {
        let done = self.done.clone();
        self.run_beside(async move {
            if let Some(result) = work.await {
                // The task has stopped: nobody waits for the result.
                let _ = done.send(result).await;
            }
        });
    }

    fn run_beside(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.shared
            .tracker
            .spawn(self.shared.stop.clone().run_until_cancelled_owned(work));
    }

    fn probe(&self, life: Life, round: Duration, unanswered: impl FnOnce(Life) -> Done + Send + 'static) {
        if self.view.identity(&life).is_none() {
            return;
        }
        self.shared.counters.probes_direct.add(1);
        let shared = self.shared.clone();
        self.begin(async move {
            let answered = async {
                while !shared.control.probe(&life).await {
                    sleep(PROBE_PAUSE).await;
                }
            };
            Some(match timeout(round, answered).await {
                Ok(()) => {
                    trace!(node = %life.node, generation = life.generation, "a probe was answered");
                    Done::Answered(life)
                }
                Err(_) => unanswered(life),
            })
        });
    }

    fn probe_through(&self, life: &Life, helpers: &[Life]) {
        let Some(addr) = self.view.identity(life).map(|identity| identity.gossip_addr) else {
            return;
        };
        for helper in helpers.iter().filter(|helper| self.view.identity(helper).is_some()) {
            self.shared.counters.probes_indirect.add(1);
            let (helper, shared, done) = (helper.clone(), self.shared.clone(), self.done.clone());
            let (life, round) = (life.clone(), self.suspicion.probe_for());
            let asking = async move {
                let asked = shared.control.probe_through(&helper, &life, addr);
                let Some(mut helped) = asked.await else {
                    return;
                };
                while let Some(alive) = helped.next().await {
                    let suspect = life.clone();
                    let word = if alive {
                        trace!(node = %life.node, generation = life.generation, "a probe through another was answered");
                        Done::Vouched(suspect)
                    } else {
                        let helper = helper.clone();
                        Done::Nack { suspect, helper }
                    };
                    // The task has stopped: nobody waits for the reply.
                    let _ = done.send(word).await;
                }
            };
            self.run_beside(async move {
                // A later reply is too late for the round.
                let _ = timeout(round, asking).await;
            });
        }
    }

    fn discovery(&mut self, input: discovery::Input<Life>) {
        let mut effects = Vec::new();
        let now = self.shared.now();
        self.discovery.step(now, input, &mut effects);
        if self.discovery.take_changed() {
            *self
                .shared
                .discovery_status
                .lock()
                .expect("nothing panics under this lock") = (now, self.discovery.status(now));
        }
        for effect in effects {
            match effect {
                discovery::Effect::Resolve { source, target } => {
                    let shared = self.shared.clone();
                    let remedy = self.discovery.kind_of(source).unwrap_or(SourceKind::Seed).remedy();
                    self.begin(async move {
                        let result = shared
                            .resolver
                            .look_up(&target)
                            .await
                            .map_err(|why| format!("{why}; {remedy}"));
                        Some(Done::Resolved { source, result })
                    });
                }
                discovery::Effect::Dial(addr) => {
                    let shared = self.shared.clone();
                    self.begin(async move {
                        let outcome = match shared.control.dial(addr).await {
                            Ok(identity) => Outcome::Reached(Some(identity.peer.life())),
                            // When both ends dial at once, the other one's connection is as good.
                            Err(DialError::Closed(CloseCode::Duplicate)) => Outcome::Reached(None),
                            Err(DialError::UnderWay) => Outcome::Elsewhere,
                            Err(DialError::Ourselves) => Outcome::Ourselves,
                            Err(
                                error @ DialError::Refused(
                                    Refusal::NotAdmitted { .. } | Refusal::NotAdmittedThere { .. },
                                ),
                            ) => Outcome::NotAdmitted(error.explained()),
                            Err(DialError::Refused(refusal)) if refusal.is_of_cluster() => {
                                Outcome::Refused(DialError::Refused(refusal).explained())
                            }
                            Err(error) => Outcome::Failed(error.explained()),
                        };
                        debug!(peer_addr = %addr, ?outcome, "dialled");
                        Some(Done::Dialled { addr, outcome })
                    });
                }
                discovery::Effect::Failed { kind: SourceKind::Seed } => {
                    self.shared.counters.discovery_failures_seed.add(1)
                }
                discovery::Effect::Failed { kind: SourceKind::Dns } => {
                    self.shared.counters.discovery_failures_dns.add(1)
                }
                discovery::Effect::Warn { source, why } => warn!(%source, %why, "no peer found"),
                discovery::Effect::Recovered { source } => info!(%source, "the source works again"),
            }
        }
    }

    /// Publishes the member list to watchers, if it has changed.
    fn show(&mut self) {
        if !std::mem::take(&mut self.changed) {
            return;
        }
        self.shared
            .counters
            .cluster_keys
            .set((self.view.keys() + self.gossip.own_keys()) as u64);
        self.judge_reach();
        self.shared.group_nodes.store(Arc::new(self.view.group_nodes()));
        let members = self.view.members(own_member(&self.shared));
        if members != self.shown {
            self.note_states(&members);
            self.shown = members.clone();
            self.shared
                .members
                .send_replace(Arc::new(self.with_round_trips(members)));
        }
    }

    /// Updates whether the other members can reach this joining node. It runs before the members are published, so that a watcher who sees
    /// the first peer does not read a result from when the node was alone.
    fn judge_reach(&mut self) {
        self.is_newcomer &= self.shared.own().state() == MemberState::Joining;
        if !self.is_newcomer {
            return;
        }
        let (control, connected) = (&self.shared.control, self.shared.control.connected());
        let ready = self.view.present().filter(|(_, state)| *state == MemberState::Ready);
        // One that is no member and has failed to answer may be long dead.
        let sought = self
            .first_dials
            .iter()
            .filter(|life| self.view.lacks_statement(life) && control.is_dialling(life));
        let tie = |life: Life| {
            let tie = match self.shared.dialler.book().last_error(&life) {
                _ if connected.contains_key(&life) => Tie::Connected,
                Some(why) => Tie::Failed(why.to_owned()),
                None => Tie::Dialling,
            };
            (life.node, tie)
        };
        let lives: Vec<Life> = ready.map(|(life, _)| life).chain(sought.cloned()).collect();
        let serving: Vec<_> = lives.into_iter().map(tie).collect();
        let has_gossiped =
            self.view.is_alone() || self.view.present().any(|(life, _)| !self.view.lacks_statement(&life));
        let advertised = match self.own_address.verdict() {
            // There is nobody to ask.
            Verdict::Unknown if connected.is_empty() => &Verdict::Fine,
            verdict => verdict,
        };
        let reach = if has_gossiped {
            reach::judge(advertised, &serving)
        } else {
            Reach::Unknown
        };
        self.shared
            .reach
            .send_if_modified(|shown| std::mem::replace(shown, reach) != *shown);
    }

    fn note_states(&mut self, members: &Members) {
        let now = self.shared.now();
        self.since.retain(|node, _| members.get(node).is_some());
        for member in members.iter() {
            let since = Since {
                at: now,
                generation: member.peer.generation,
                state: member.state,
            };
            match self.since.get(&member.peer.node) {
                Some(known) if known.generation == since.generation && known.state == since.state => {}
                _ => drop(self.since.insert(member.peer.node.clone(), since)),
            }
        }
    }

    /// Updates the round-trip times in the published members without waking subscribers, since those times change constantly.
    fn refresh_round_trips(&self) {
        if !self.shown.is_empty() {
            let members = Arc::new(self.with_round_trips(self.shown.clone()));
            self.shared.members.send_if_modified(|shown| {
                *shown = members;
                false
            });
        }
    }

    fn with_round_trips(&self, mut members: Members) -> Members {
        for (node, rtt) in self.shared.control.round_trips() {
            if let Some(member) = members.by_node.get_mut(&node) {
                member.rtt = Some(rtt);
            }
        }
        members
    }
}
