//! The simulated cluster, with its messages in flight and its network partitions. Its other methods are in `driving` (a node's behaviour)
//! and `faults`.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};

use super::client::{Client, Told};
use super::node::{Node, Running};
use super::store::{Ask, Reply, Store};
use crate::lease::LeaseTimes;
use crate::message::ToOwner;
use crate::row::Claim;
use crate::testing::game::CLIENTS;
use crate::testing::invariants::{Broken, Heard};
use crate::testing::{Life, Message};
use crate::watch::Terms;

/// The lease durations of the simulation. They are short, so that leases often expire.
pub(super) const TERMS: Terms = Terms {
    node: LeaseTimes {
        lasts_ms: 5_000,
        renew_every_ms: 750,
        margin_ms: 2_000,
    },
    pair_lease_ms: 9_000,
};

/// The lease durations for every second seed. The lease of an owner and backup pair outlasts the faults, so only witnesses can end it in
/// time.
pub(super) const LONG_TERMS: Terms = Terms {
    pair_lease_ms: 16_000,
    ..TERMS
};
/// How long the lease of an owner and backup pair stays valid without the database, when no majority of witnesses vouches for it.
pub(super) const EARLY_MS: u64 = 3_500;

/// How long faults are injected in each run.
const FAULTS_MS: u64 = 12_000;

/// Within this time after the faults end, every match must be running again or marked as lost. It allows for both leases to expire, one
/// after the other.
const HEALED_WITHIN_MS: u64 = 30_000;

/// How many inputs of each client must be acknowledged after the faults end, for its match to count as running again.
const GOES_ON_INPUTS: u16 = 4;

pub(super) const TICK_MS: u64 = 50;
pub(super) const POLL_MS: u64 = 100;

#[derive(Debug, Clone)]
pub(super) enum Event {
    Tick(u8),
    Poll(usize),
    Message(Life, Life, usize, Message),
    Answer(Life, Life, usize, ToOwner),
    Ask(Life, u64, Ask),
    Reply(Life, u64, Reply),
    /// A node asks a witness to vouch for it. The fields are the sender, the witness, the time of the request, and the lease renewal's
    /// number.
    Vouch(Life, Life, u64, u64),
    Vouched(Life, Life, u64),
    Inputs(Life, usize, Client),
    Told(usize, Told),
}

struct Due {
    at_ms: u64,
    no: u64,
    event: Event,
}

impl Ord for Due {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.at_ms, self.no).cmp(&(other.at_ms, other.no))
    }
}
impl PartialOrd for Due {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl PartialEq for Due {
    fn eq(&self, other: &Self) -> bool {
        self.no == other.no
    }
}
impl Eq for Due {}

/// Counts notable events, to check that the seeds exercise the hard cases.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Counts {
    pub(crate) cleared: u64,
    pub(crate) taken_over: u64,
    pub(crate) claimed: u64,
    pub(crate) lost: u64,
    pub(crate) moved: u64,
    /// Matches that were claimed from an owner and backup pair after its witnesses had given it up.
    pub(crate) claimed_early: u64,
}

pub(super) struct World {
    pub(super) terms: Terms,
    pub(super) rng: Xoshiro256PlusPlus,
    pub(super) now_ms: u64,
    queue: BinaryHeap<Reverse<Due>>,
    sent: u64,
    pub(super) nodes: Vec<Node>,
    pub(super) clients: Vec<Client>,
    pub(super) store: Store,
    /// Until when the network is cut from each node to each other node. `store_cut_until_ms` is the same for each node's path to the
    /// database.
    pub(super) cut_until_ms: Vec<Vec<u64>>,
    pub(super) store_cut_until_ms: Vec<u64>,
    pub(super) store_away_until_ms: u64,
    /// While faults are on, one message in this many is lost, and one in this many is delayed.
    pub(super) loss: u64,
    pub(super) is_faulty: bool,
    pub(super) heard: Vec<Heard>,
    pub(super) saved_matches: usize,
    pub(super) counts: Counts,
    /// Whether to print a trace of events. Set when only one seed is run.
    is_told: bool,
}

impl World {
    pub(super) fn new(seed: u64) -> Self {
        let mut rng = Xoshiro256PlusPlus::seed_from_u64(seed);
        let terms = if seed.is_multiple_of(2) { TERMS } else { LONG_TERMS };
        let nodes = 3 + (rng.next_u64() % 3) as u8;
        let matches = 1 + (rng.next_u64() % 3) as usize;
        let first = rng.next_u64();
        let row_of = |game_match: usize| {
            let owner = ((first + game_match as u64) % u64::from(nodes)) as u8;
            let backup = !first.is_multiple_of(3);
            ((owner, 1), backup.then_some(((owner + 1) % nodes, 1)))
        };
        let store = Store::new(nodes, matches, row_of);
        let mut all: Vec<Node> = (0..nodes)
            .map(|name| {
                let clock = (rng.next_u64() % 1_000_000, rng.next_u64() % 5_000);
                Node::new((name, 1), terms, clock, nodes, matches)
            })
            .collect();
        for (index, row) in store.rows.iter().enumerate() {
            let (owner, _) = row.configuration.owner;
            all[usize::from(owner)].hosts[index].start(row.configuration.clone(), Default::default());
        }
        let clients = (0..matches * CLIENTS).map(|index| Client {
            game_match: index / CLIENTS,
            id: (index % CLIENTS) as u8,
            at: 0,
            incarnation: 0,
            seen: 0,
            acknowledged: 0,
            heard_ms: 0,
            acknowledged_ms: 0,
            longest_wait_ms: 0,
        });
        let mut world = Self {
            terms,
            now_ms: 0,
            queue: BinaryHeap::new(),
            sent: 0,
            nodes: all,
            clients: clients.collect(),
            store,
            cut_until_ms: vec![vec![0; nodes.into()]; nodes.into()],
            store_cut_until_ms: vec![0; nodes.into()],
            store_away_until_ms: 0,
            loss: [20, 100, 1_000][(rng.next_u64() % 3) as usize],
            is_faulty: true,
            heard: vec![Heard::default(); matches],
            saved_matches: (rng.next_u64() % 3) as usize,
            counts: Counts::default(),
            is_told: std::env::var("ROOKERY_SEED").is_ok(),
            rng,
        };
        for name in 0..nodes {
            let after_ms = world.below(TICK_MS);
            world.send(after_ms, Event::Tick(name));
        }
        for client in 0..world.clients.len() {
            let after_ms = world.below(POLL_MS);
            world.send(after_ms, Event::Poll(client));
        }
        world
    }

    /// Prints a line of the trace, if tracing is on.
    pub(super) fn tell(&self, line: impl FnOnce() -> String) {
        if self.is_told {
            eprintln!("{:>6} {}", self.now_ms, line());
        }
    }

    pub(super) fn below(&mut self, count: u64) -> u64 {
        self.rng.next_u64() % count
    }

    pub(super) fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    pub(super) fn send(&mut self, after_ms: u64, event: Event) {
        self.sent += 1;
        self.queue.push(Reverse(Due {
            at_ms: self.now_ms + after_ms,
            no: self.sent,
            event,
        }));
    }

    /// Sends something over a network that loses, repeats and delays.
    pub(super) fn transmit(&mut self, event: Event) {
        let mut delay_ms = 1 + self.below(8);
        if self.is_faulty {
            if self.one_in(self.loss) {
                return;
            }
            if self.one_in(self.loss) {
                delay_ms += self.below(2_000);
            }
            if self.one_in(self.loss) {
                let after_ms = delay_ms + self.below(500);
                self.send(after_ms, event.clone());
            }
        }
        self.send(delay_ms, event);
    }

    /// Sends an event from one node to another, unless the network between them is cut.
    pub(super) fn transmit_between(&mut self, from: u8, to: u8, event: Event) {
        if self.now_ms >= self.cut_until_ms[usize::from(from)][usize::from(to)] {
            self.transmit(event);
        }
    }

    fn reaches_store(&self, name: u8) -> bool {
        self.now_ms >= self.store_away_until_ms.max(self.store_cut_until_ms[usize::from(name)])
    }

    /// Lets time pass, without faults.
    pub(super) fn advance(&mut self, by_ms: u64) {
        let until_ms = self.now_ms + by_ms;
        while self.queue.peek().is_some_and(|Reverse(due)| due.at_ms <= until_ms)
            && let Some(Reverse(Due { at_ms, event, .. })) = self.queue.pop()
        {
            self.now_ms = at_ms;
            self.handle(event).expect("nothing breaks an invariant");
        }
        self.now_ms = until_ms;
    }

    /// Runs the simulation through its faults until the cluster has recovered. Returns the event counts, or the violated invariant.
    pub(super) fn run(&mut self) -> Result<Counts, Broken> {
        let mut next_fault_ms = self.below(1_000);
        let mut goal: Vec<(u64, u16)> = Vec::new();
        while let Some(Reverse(Due { at_ms, event, .. })) = self.queue.pop() {
            self.now_ms = at_ms;
            if self.is_faulty && at_ms >= next_fault_ms {
                next_fault_ms = at_ms + 100 + self.below(900);
                self.inject_fault()?;
            }
            if self.is_faulty && at_ms >= FAULTS_MS {
                self.heal();
                let reached = self
                    .clients
                    .iter()
                    .map(|client| (client.incarnation, client.acknowledged));
                goal = reached.collect();
            }
            let is_tick = matches!(event, Event::Tick(0));
            self.handle(event)?;
            if !self.is_faulty && is_tick {
                if self.is_well(&mut goal) {
                    self.counts.lost = self.store.rows.iter().filter(|row| row.is_over).count() as u64;
                    return Ok(self.counts);
                }
                if at_ms > FAULTS_MS + HEALED_WITHIN_MS {
                    return Err(Broken::EveryMatchGoesOnOrIsLost);
                }
            }
        }
        unreachable!("nodes tick for ever")
    }

    /// Whether every match is lost, or has a backup and acknowledges the inputs of all its clients.
    fn is_well(&self, goal: &mut [(u64, u16)]) -> bool {
        let mut is_well = true;
        for (client, (incarnation, before)) in self.clients.iter().zip(goal) {
            if client.incarnation > *incarnation {
                (*incarnation, *before) = (client.incarnation, client.acknowledged);
            }
            let is_over = self.store.rows[client.game_match].is_over;
            is_well &= is_over || client.acknowledged >= *before + GOES_ON_INPUTS;
        }
        is_well
            && self.store.rows.iter().enumerate().all(|(index, row)| {
                let owner = self.nodes[usize::from(row.configuration.owner.0)].hosts[index]
                    .owner
                    .as_ref();
                row.is_over || owner.is_some_and(|owner| !owner.is_degraded())
            })
    }

    fn handle(&mut self, event: Event) -> Result<(), Broken> {
        match event {
            Event::Tick(name) => {
                self.send(TICK_MS, Event::Tick(name));
                return self.tick(name);
            }
            Event::Poll(index) => self.poll(index),
            Event::Ask(from, asked_ms, ask) => {
                if self.reaches_store(from.0) {
                    let is_change = matches!(ask, Ask::Register | Ask::Swap(..) | Ask::Claim(..));
                    if let Ask::Claim(index, claim) = &ask {
                        self.check_claim(from, *index, claim)?;
                    }
                    let reply = self.store.answer(self.now_ms, from, ask.clone());
                    if is_change {
                        self.tell(|| format!("database: {from:?} {ask:?} -> {reply:?}"));
                    }
                    if let Reply::Claimed(_, claim, row, _) = &reply {
                        self.counts.claimed += u64::from(Some(&row.configuration) == claim.to.as_ref());
                    }
                    self.transmit(Event::Reply(from, asked_ms, reply));
                }
            }
            Event::Told(index, told) => {
                let now_ms = self.now_ms;
                if self.clients[index].hear(now_ms, told)? {
                    self.look_up(index);
                }
            }
            Event::Message(_, to, ..)
            | Event::Answer(_, to, ..)
            | Event::Vouch(_, to, ..)
            | Event::Vouched(_, to, _)
            | Event::Reply(to, ..)
            | Event::Inputs(to, ..) => {
                let node = &mut self.nodes[usize::from(to.0)];
                // Clients know names of nodes, not their lives.
                let is_for_it = node.me == to || matches!(event, Event::Inputs(..));
                match node.running {
                    Running::Yes if is_for_it => return self.deliver(to.0, event),
                    Running::Paused => node.waiting.push(event),
                    Running::Yes | Running::No => {}
                }
            }
        }
        Ok(())
    }

    /// Checks that a claim that is about to succeed does not take a match from a healthy owner.
    fn check_claim(&mut self, from: Life, index: usize, claim: &Claim<Life>) -> Result<(), Broken> {
        let registered = |life: &Life| Some(&self.store.nodes[usize::from(life.0)]).filter(|row| row.life == *life);
        let mut row = self.store.rows[index].clone();
        row.claim(claim, |life| registered(life).map(|row| row.stamp));
        let Some(owner) = registered(&claim.from.owner).filter(|_| row != self.store.rows[index]) else {
            return Ok(());
        };
        self.counts.claimed_early += u64::from(claim.from.backup.is_some() && owner.is_given_up());
        let is_healthy = match owner.life == from {
            true => self.nodes[usize::from(from.0)].hosts[index].rebuilding.as_ref() == Some(&claim.from),
            false => self.now_ms < self.store.renewed_ms[usize::from(owner.life.0)] + self.terms.node.lasts_ms / 10,
        };
        if is_healthy {
            Err(Broken::NoHealthyMatchIsWrittenOff)
        } else {
            Ok(())
        }
    }

    /// Points a client at another node: the owner in the match's row, as a gateway would. While faults are on it picks a random node, so
    /// that it also reaches owners that have been replaced.
    fn look_up(&mut self, index: usize) {
        let client = &self.clients[index];
        let (owner, _) = self.store.rows[client.game_match].configuration.owner;
        self.clients[index].at = if self.is_faulty {
            self.below(self.nodes.len() as u64) as u8
        } else {
            owner
        };
    }

    fn poll(&mut self, index: usize) {
        self.send(POLL_MS, Event::Poll(index));
        if self.now_ms > self.clients[index].heard_ms + 600 {
            self.look_up(index);
        }
        let client = self.clients[index].clone();
        self.transmit(Event::Inputs((client.at, 0), index, client));
    }
}
