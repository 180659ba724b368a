//! Simulates leader election against one table of leases. The candidates' clocks drift, and they are paused, killed or cut off from the
//! database.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed, TestRunner};

use rookery_config::Timing;

use super::*;

const TTL_MS: u64 = Timing::DEFAULT.leader.lasts_ms;

/// The leader lease's row in the simulated database. Its expiry is in true time, not on any node's clock.
#[derive(Debug, Default)]
struct StoredLease {
    holder: Option<NodeLife>,
    epoch: u64,
    until_ms: u64,
}

impl StoredLease {
    fn acquire(&mut self, now_ms: u64, me: &NodeLife) {
        let is_mine = self.holder.as_ref() == Some(me) && self.until_ms > now_ms;
        let is_my_earlier_life = self.holder.as_ref().is_some_and(|holder| holder.name == me.name);
        if is_mine {
            self.until_ms = now_ms + TTL_MS;
        } else if self.until_ms <= now_ms || is_my_earlier_life {
            self.holder = Some(me.clone());
            self.epoch += 1;
            self.until_ms = now_ms + TTL_MS;
        }
    }

    fn release(&mut self, me: &NodeLife, epoch: u64) {
        if self.holder.as_ref() == Some(me) && self.epoch == epoch {
            self.until_ms = 0;
        }
    }

    fn lease(&self, now_ms: u64) -> LeaseState {
        let left_ms = self.until_ms.saturating_sub(now_ms);
        LeaseState {
            holder: self.holder.clone().filter(|_| left_ms > 0),
            epoch: self.epoch,
            left_ms,
        }
    }
}

/// A simulated node: its candidacy for leader, and its own clock, which is up to 4 % fast or slow.
struct Node {
    candidacy: Candidacy,
    offset_ms: u64,
    rate_percent: u64,
    is_paused: bool,
    life: NodeLife,
}

impl Node {
    fn now_ms(&self, true_ms: u64) -> u64 {
        self.offset_ms + true_ms * self.rate_percent / 100
    }
}

/// A request in flight to the database, or an answer in flight back.
enum InFlight {
    Asked { no: usize, generation: u64, effect: Effect },
    Answer { no: usize, generation: u64, input: Input },
}

#[derive(Debug, Clone)]
enum Fault {
    Pause { no: usize, for_ms: u64 },
    Kill { no: usize },
    StoreAway { for_ms: u64 },
    Resign { no: usize },
}

fn fault() -> impl Strategy<Value = (u64, Fault)> {
    let which = prop_oneof![
        (0..3usize, prop_oneof![Just(1_000u64), Just(20_000), 1..9_000u64])
            .prop_map(|(no, for_ms)| Fault::Pause { no, for_ms }),
        (0..3usize).prop_map(|no| Fault::Kill { no }),
        prop_oneof![Just(600u64), Just(15_000)].prop_map(|for_ms| Fault::StoreAway { for_ms }),
        (0..3usize).prop_map(|no| Fault::Resign { no }),
    ];
    (0..120_000u64, which)
}

/// A numbered series of tasks for the leader. Each is done by a compare-and-swap that expects the previous task's number.
#[derive(Default)]
struct Duties {
    last: u64,
    done: BTreeSet<u64>,
}

struct World {
    true_ms: u64,
    nodes: Vec<Node>,
    row: StoredLease,
    store_away_until_ms: u64,
    in_flight: BTreeMap<(u64, u64), InFlight>,
    sent: u64,
    wakes: BTreeMap<u64, Vec<usize>>,
    duties: Duties,
    /// The leader's conditional writes in flight: when each arrives, and the previous number that it expects.
    writes: Vec<(u64, u64)>,
    leaderless_since_ms: Option<u64>,
    /// Whether the database is slow, so that one answer in ten takes seconds.
    is_slow: bool,
    seed: u64,
}

impl World {
    fn new(seed: u64, clocks: &[(u64, u64)]) -> Self {
        let nodes = clocks.iter().enumerate().map(|(no, (offset_ms, rate_percent))| {
            let life = NodeLife {
                name: format!("node-{no}").parse().unwrap(),
                generation: 1,
            };
            Node {
                candidacy: Candidacy::new(life.clone(), 100 * no as u64, Timing::DEFAULT.leader),
                offset_ms: *offset_ms,
                rate_percent: *rate_percent,
                is_paused: false,
                life,
            }
        });
        Self {
            true_ms: 0,
            nodes: nodes.collect(),
            row: StoredLease::default(),
            store_away_until_ms: 0,
            in_flight: BTreeMap::new(),
            sent: 0,
            wakes: BTreeMap::new(),
            duties: Duties::default(),
            writes: Vec::new(),
            leaderless_since_ms: None,
            is_slow: true,
            seed,
        }
    }

    /// Draws a pseudo-random number less than `below`. The generator is written out here, so that a seed gives the same run everywhere.
    fn draw(&mut self, below: u64) -> u64 {
        self.seed = self
            .seed
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.seed >> 33) % below
    }

    fn send(&mut self, delay_ms: u64, in_flight: InFlight) {
        self.sent += 1;
        self.in_flight.insert((self.true_ms + delay_ms, self.sent), in_flight);
    }

    fn step(&mut self, no: usize, input: Input) {
        let mut out = Vec::new();
        let node = &mut self.nodes[no];
        let now_ms = node.now_ms(self.true_ms);
        node.candidacy.step(now_ms, input, &mut out);
        let generation = node.life.generation;
        for effect in out {
            // Usually fast; sometimes as slow as the store's own timeout allows.
            let delay_ms = if self.draw(10) == 0 && self.is_slow {
                self.draw(3_000)
            } else {
                self.draw(30)
            };
            self.send(delay_ms, InFlight::Asked { no, generation, effect });
        }
    }

    fn deliver(&mut self) {
        while let Some(entry) = self.in_flight.first_entry() {
            if entry.key().0 > self.true_ms {
                return;
            }
            match entry.remove() {
                InFlight::Asked { no, generation, effect } => self.serve(no, generation, effect),
                InFlight::Answer { no, generation, input } => {
                    if self.nodes[no].life.generation != generation {
                        continue;
                    }
                    if self.nodes[no].is_paused {
                        // The answer waits in the socket while the node is paused.
                        self.send(50, InFlight::Answer { no, generation, input });
                    } else {
                        self.step(no, input);
                    }
                }
            }
        }
    }

    fn serve(&mut self, no: usize, generation: u64, effect: Effect) {
        let life = NodeLife {
            name: self.nodes[no].life.name.clone(),
            generation,
        };
        let is_away = self.true_ms < self.store_away_until_ms;
        // During an outage the write may still succeed while its answer is lost.
        let is_served = !is_away || self.draw(4) == 0;
        let asked_ms = match effect {
            Effect::Acquire { asked_ms } => {
                if is_served {
                    self.row.acquire(self.true_ms, &life);
                }
                asked_ms
            }
            Effect::Look { asked_ms } => asked_ms,
            Effect::Release { epoch } => {
                if is_served {
                    self.row.release(&life, epoch);
                }
                return;
            }
        };
        let lease = (!is_away).then(|| self.row.lease(self.true_ms));
        let delay_ms = if is_away { 2_000 } else { self.draw(20) };
        let input = Input::Answered { asked_ms, lease };
        self.send(delay_ms, InFlight::Answer { no, generation, input });
    }

    /// The leader does a duty now and then: it reads the last number and writes the next one, if no other write came
    /// between. The write may arrive late.
    fn do_duties(&mut self) {
        for no in 0..self.nodes.len() {
            let node = &self.nodes[no];
            let leads = node.candidacy.term(node.now_ms(self.true_ms)).is_some();
            if leads && !node.is_paused && self.draw(5) == 0 {
                let delay_ms = if self.draw(8) == 0 {
                    self.draw(8_000)
                } else {
                    self.draw(40)
                };
                self.writes.push((self.true_ms + delay_ms, self.duties.last));
            }
        }
        let (true_ms, duties) = (self.true_ms, &mut self.duties);
        self.writes.retain(|(at_ms, assumed)| {
            if *at_ms > true_ms {
                return true;
            }
            if *assumed == duties.last {
                duties.last += 1;
                assert!(duties.done.insert(duties.last), "a duty is done twice with effect");
            }
            false
        });
    }

    fn leaders(&self) -> Vec<usize> {
        let leads = |no: &usize| {
            let node = &self.nodes[*no];
            node.candidacy.term(node.now_ms(self.true_ms)).is_some()
        };
        (0..self.nodes.len()).filter(leads).collect()
    }

    fn begin(&mut self, fault: &Fault) {
        match fault {
            Fault::Pause { no, for_ms } => {
                self.nodes[*no].is_paused = true;
                self.wakes.entry(self.true_ms + for_ms).or_default().push(*no);
            }
            Fault::Kill { no } => {
                let down_ms = self.draw(12_000);
                self.nodes[*no].is_paused = true;
                self.nodes[*no].life.generation += 1;
                let life = self.nodes[*no].life.clone();
                self.nodes[*no].candidacy = Candidacy::new(life, 100 * *no as u64, Timing::DEFAULT.leader);
                self.wakes.entry(self.true_ms + down_ms).or_default().push(*no);
            }
            Fault::StoreAway { for_ms } => self.store_away_until_ms = self.true_ms + for_ms,
            Fault::Resign { no } => {
                if !self.nodes[*no].is_paused {
                    self.step(*no, Input::Resign);
                }
            }
        }
    }

    fn run_until(&mut self, end_ms: u64, faults: &[(u64, Fault)]) {
        let mut coming = faults.iter().peekable();
        while self.true_ms < end_ms {
            self.true_ms += 25;
            while let Some((_, fault)) = coming.next_if(|(at_ms, _)| *at_ms <= self.true_ms) {
                self.begin(fault);
            }
            let due: Vec<u64> = self.wakes.range(..=self.true_ms).map(|(at_ms, _)| *at_ms).collect();
            for at_ms in due {
                for no in self.wakes.remove(&at_ms).unwrap_or_default() {
                    self.nodes[no].is_paused = false;
                }
            }
            self.deliver();
            for no in 0..self.nodes.len() {
                if !self.nodes[no].is_paused {
                    self.step(no, Input::Eligible(true));
                    let node = &self.nodes[no];
                    if node.candidacy.next_wake_ms() <= node.now_ms(self.true_ms) {
                        self.step(no, Input::Wake);
                    }
                }
            }
            self.do_duties();
            let leaders = self.leaders();
            assert!(leaders.len() <= 1, "{leaders:?} lead at {} ms", self.true_ms);
            if leaders.is_empty() {
                self.leaderless_since_ms.get_or_insert(self.true_ms);
            } else {
                self.leaderless_since_ms = None;
            }
        }
    }
}

#[test]
fn at_no_time_do_two_nodes_lead_and_no_duty_is_done_twice() {
    let mut config = Config::with_cases(400);
    if let Some(seed) = std::env::var("ROOKERY_SEED").ok().and_then(|seed| seed.parse().ok()) {
        config.rng_seed = RngSeed::Fixed(seed);
    }
    let clock = (0..1_000_000u64, 96..=104u64);
    let strategy = (
        any::<u64>(),
        prop::collection::vec(clock, 3),
        prop::collection::vec(fault(), 0..25),
    );
    TestRunner::new(config)
        .run(&strategy, |(seed, clocks, mut faults)| {
            faults.sort_by_key(|(at_ms, _)| *at_ms);
            let mut world = World::new(seed, &clocks);
            world.run_until(120_000, &faults);
            // After the faults everything is restarted. Within ten seconds there must be a leader, and it must continue
            // to lead.
            world.store_away_until_ms = 0;
            world.is_slow = false;
            for no in 0..world.nodes.len() {
                let node = &mut world.nodes[no];
                node.is_paused = false;
                node.life.generation += 1;
                node.candidacy = Candidacy::new(node.life.clone(), 100 * no as u64, Timing::DEFAULT.leader);
            }
            world.run_until(130_000, &[]);
            prop_assert!(world.leaders().len() == 1, "nobody leads after ten seconds");
            let done = world.duties.last;
            world.run_until(150_000, &[]);
            prop_assert!(world.leaders().len() == 1 && world.leaderless_since_ms.is_none());
            prop_assert!(world.duties.last > done, "the leader does its duties");
            Ok(())
        })
        .unwrap();
}

#[test]
fn a_killed_leader_has_a_successor_within_ten_seconds() {
    for seed in 0..50 {
        let mut world = World::new(seed, &[(0, 100), (5_000, 98), (70_000, 102)]);
        world.run_until(10_000, &[]);
        let [leader] = world.leaders()[..] else {
            panic!("one node leads")
        };
        world.nodes[leader].is_paused = true;
        world.nodes[leader].candidacy = Candidacy::new(world.nodes[leader].life.clone(), 0, Timing::DEFAULT.leader);
        world.run_until(20_000, &[]);
        assert_eq!(world.leaders().len(), 1, "seed {seed}");
        assert_ne!(world.leaders()[0], leader);
    }
}

#[test]
fn who_resigns_is_followed_at_once_and_does_not_come_back() {
    let mut world = World::new(7, &[(0, 100), (0, 100), (0, 100)]);
    world.run_until(10_000, &[]);
    let [leader] = world.leaders()[..] else {
        panic!("one node leads")
    };
    world.step(leader, Input::Resign);
    assert!(world.leaders().is_empty(), "it stops before the store hears of it");
    world.run_until(12_500, &[]);
    let [next] = world.leaders()[..] else {
        panic!("another leads within seconds")
    };
    assert_ne!(next, leader);
    world.run_until(60_000, &[]);
    assert_eq!(world.leaders(), [next]);
}

#[test]
fn everybody_knows_who_leads() {
    let mut world = World::new(3, &[(0, 100), (9_000, 97), (0, 103)]);
    world.run_until(10_000, &[]);
    let leader = world.leaders()[0];
    for node in &world.nodes {
        let named = node.candidacy.leader(node.now_ms(world.true_ms));
        assert_eq!(named, Some(&world.nodes[leader].life.name));
    }
}

#[test]
fn a_lease_from_before_the_clock_was_set_back_keeps_nobody_from_leading() {
    let life = |name: &str| NodeLife {
        name: name.parse().unwrap(),
        generation: 1,
    };
    let mut candidacy = Candidacy::new(life("a"), 100, Timing::DEFAULT.leader);
    let mut out = Vec::new();
    candidacy.step(0, Input::Eligible(true), &mut out);
    assert_eq!(out, [Effect::Acquire { asked_ms: 0 }]);
    let dead = LeaseState {
        holder: Some(life("b")),
        epoch: 1,
        left_ms: 3_600_000,
    };
    let answer = |asked_ms| Input::Answered {
        asked_ms,
        lease: Some(dead.clone()),
    };
    // The store does not grant the lease yet: its holder may be alive and renew it.
    candidacy.step(10, answer(0), &mut out);
    assert_eq!(candidacy.leader(10), None);
    assert_eq!(candidacy.next_wake_ms(), 10 + LOOK_EVERY_MS);
    out.clear();
    candidacy.step(10 + LOOK_EVERY_MS, Input::Wake, &mut out);
    assert_eq!(
        out,
        [Effect::Acquire {
            asked_ms: 10 + LOOK_EVERY_MS
        }]
    );
}

#[test]
fn a_candidate_that_sees_the_lease_renewed_asks_nothing_until_it_ends() {
    let life = |name: &str| NodeLife {
        name: name.parse().unwrap(),
        generation: 1,
    };
    let (mut candidacy, mut asked) = (Candidacy::new(life("a"), 100, Timing::DEFAULT.leader), Vec::new());
    candidacy.eligible = true;
    let mut now_ms = 0_u64;
    while asked.is_empty() {
        if now_ms.is_multiple_of(900) {
            // The last renewal is at 9 s.
            let left_ms = (now_ms.min(9_000) + TTL_MS).saturating_sub(now_ms);
            let holder = (left_ms > 0).then(|| life("b"));
            let epoch = 1;
            candidacy.see(now_ms, now_ms, LeaseState { holder, epoch, left_ms }, &mut asked);
        }
        candidacy.step(now_ms, Input::Wake, &mut asked);
        now_ms += 100;
    }
    let asked_ms = 9_000 + TTL_MS + 100;
    assert_eq!(asked, [Effect::Acquire { asked_ms }]);
}
