//! Unit tests of the lease, and a simulation with suspended nodes, drifting clocks, database outages, and nodes that take over ownerless
//! matches. Two nodes must never send for the same match.

use super::*;

fn step(lease: &mut Lease, now_ms: u64, input: Input) -> Vec<Effect> {
    let mut out = Vec::new();
    lease.step(now_ms, input, &mut out);
    out
}

#[test]
fn a_lease_counts_from_when_it_was_asked_for() {
    let mut lease = Lease::new(1_000, LeaseTimes::NODE);
    assert_eq!(lease.until_ms(), 1_000 + LEASE_MS - MARGIN_MS);
    assert_eq!(lease.next_wake_ms(), Some(1_000 + RENEW_EVERY_MS));
    assert_eq!(step(&mut lease, 2_000, Input::Wake), []);
    assert_eq!(
        step(&mut lease, 3_500, Input::Wake),
        [Effect::Renew { asked_ms: 3_500 }]
    );
    assert_eq!(lease.next_wake_ms(), None);
    let until_ms = 3_500 + LEASE_MS - MARGIN_MS;
    assert_eq!(
        step(&mut lease, 6_000, Input::Renewed { asked_ms: 3_500 }),
        [Effect::Open { until_ms }]
    );
}

#[test]
fn an_answer_that_comes_after_the_lease_is_not_believed_before_the_rows_were_read() {
    let mut lease = Lease::new(0, LeaseTimes::NODE);
    step(&mut lease, 2_500, Input::Wake);
    let late_ms = LEASE_MS + 5_000;
    assert_eq!(
        step(&mut lease, late_ms, Input::Renewed { asked_ms: 2_500 }),
        [Effect::Check { asked_ms: 2_500 }]
    );
    // The check took so long that this renewal is over: the next one is requested at once.
    assert_eq!(step(&mut lease, late_ms, Input::Checked { asked_ms: 2_500 }), []);
    assert_eq!(
        step(&mut lease, late_ms, Input::Wake),
        [Effect::Renew { asked_ms: late_ms }]
    );
    assert_eq!(
        step(&mut lease, late_ms, Input::Renewed { asked_ms: late_ms }),
        [Effect::Check { asked_ms: late_ms }]
    );
    let until_ms = late_ms + LEASE_MS - MARGIN_MS;
    assert_eq!(
        step(&mut lease, late_ms, Input::Checked { asked_ms: late_ms }),
        [Effect::Open { until_ms }, Effect::Resume]
    );
}

#[test]
fn a_node_whose_time_may_have_stood_still_reads_its_rows_once() {
    let mut lease = Lease::new(0, LeaseTimes::NODE);
    step(&mut lease, 2_500, Input::Wake);
    assert_eq!(step(&mut lease, 2_510, Input::Doubted), []);
    let check = [Effect::Check { asked_ms: 2_500 }];
    assert_eq!(step(&mut lease, 2_510, Input::Renewed { asked_ms: 2_500 }), check);
    // A doubt lasts until the rows were read.
    step(&mut lease, 2_520, Input::Unchecked);
    step(&mut lease, 3_020, Input::Wake);
    let check = [Effect::Check { asked_ms: 3_020 }];
    assert_eq!(step(&mut lease, 3_030, Input::Renewed { asked_ms: 3_020 }), check);
    step(&mut lease, 3_040, Input::Checked { asked_ms: 3_020 });
    step(&mut lease, 6_000, Input::Wake);
    let until_ms = 6_000 + LEASE_MS - MARGIN_MS;
    assert_eq!(
        step(&mut lease, 6_010, Input::Renewed { asked_ms: 6_000 }),
        [Effect::Open { until_ms }]
    );
}

#[test]
fn a_store_that_does_not_answer_is_asked_again_soon() {
    let mut lease = Lease::new(0, LeaseTimes::NODE);
    step(&mut lease, 2_500, Input::Wake);
    assert_eq!(step(&mut lease, 2_600, Input::Failed), []);
    assert!(lease.next_wake_ms().is_some_and(|wake_ms| wake_ms <= 3_100));
}

#[test]
fn the_lease_of_a_pair_ends_with_its_term_or_its_support_and_never_before_the_shorter_one() {
    let ends = |supported_until_ms| {
        let moment = Moment::under_lease(0, 100, 900, supported_until_ms);
        (moment.alone_until_ms, moment.paired_until_ms)
    };
    assert_eq!([u64::MAX, 400, 50].map(ends), [(100, 1_000), (100, 400), (100, 100)]);
}

/// The simulation. Each seed is one run; `ROOKERY_SEED=n` runs only that one.
mod world {
    use std::collections::BTreeMap;

    use rand_xoshiro::Xoshiro256PlusPlus;
    use rand_xoshiro::rand_core::{Rng, SeedableRng};

    use super::super::*;

    const SEEDS: u64 = 60;
    const NODES: usize = 3;
    const MATCHES: usize = 4;
    const STEP_MS: u64 = 10;
    const TROUBLE_MS: u64 = 90_000;
    const HEALING_MS: u64 = 40_000;
    const SAVE_EVERY_MS: u64 = 1_000;
    /// The longest time that the store takes to answer while it is available.
    const DELAY_MS: u64 = 60;

    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    enum Row {
        Starting,
        Running,
    }

    /// A match's row: the node and generation of its owner, and the last saved event.
    #[derive(Debug, Clone)]
    struct MatchRow {
        owner: (usize, u64),
        epoch: u64,
        status: Row,
        saved: u64,
    }

    /// The database, which has a clock of its own.
    struct Store {
        renewed_at: [u64; NODES],
        generation: [u64; NODES],
        matches: Vec<MatchRow>,
        away_until: u64,
    }

    impl Store {
        fn lease_is_over(&self, now: u64, (node, generation): (usize, u64)) -> bool {
            self.generation[node] != generation || self.renewed_at[node] + LEASE_MS <= now
        }
    }

    /// The answer of the store to a node.
    #[derive(Debug, Clone)]
    enum Answer {
        Renewed {
            asked_ms: u64,
        },
        Failed,
        Checked {
            asked_ms: u64,
            held: BTreeMap<usize, u64>,
            ours: BTreeMap<usize, u64>,
        },
        Unchecked,
        Taken(Vec<(usize, u64, u64)>),
        Runs {
            game: usize,
            epoch: u64,
            saved: u64,
            swapped: bool,
        },
        Saved {
            game: usize,
            epoch: u64,
            written: bool,
        },
    }

    #[derive(Debug, Clone)]
    struct Owned {
        epoch: u64,
        event: u64,
        /// When the next save is due. `None` while one is under way.
        save_at_ms: Option<u64>,
    }

    struct Node {
        generation: u64,
        lease: Lease,
        until_ms: u64,
        owned: BTreeMap<usize, Owned>,
        answers: Vec<(u64, Answer)>,
        paused_until: u64,
        /// If the node has crashed, the time at which it restarts. It has lost all its state.
        dead_until: Option<u64>,
        look_at: u64,
        /// The rate of the node's clock against real time, in thousandths. `offset` is the clock's start value.
        rate: u64,
        offset: u64,
    }

    impl Node {
        fn clock(&self, now: u64) -> u64 {
            self.offset + now * self.rate / 1_000
        }
    }

    struct World {
        rng: Xoshiro256PlusPlus,
        now: u64,
        store: Store,
        nodes: Vec<Node>,
        /// For each match: the highest epoch under which any node has sent output, that node, its last event, and the time of that event.
        spoken: Vec<(u64, usize, u64, u64)>,
    }

    impl World {
        fn new(seed: u64) -> Self {
            let mut rng = Xoshiro256PlusPlus::seed_from_u64(seed);
            let nodes = (0..NODES)
                .map(|_| {
                    let (rate, offset) = (990 + rng.next_u64() % 21, rng.next_u64() % 1_000_000);
                    Node {
                        generation: 1,
                        lease: Lease::new(offset, LeaseTimes::NODE),
                        until_ms: Lease::new(offset, LeaseTimes::NODE).until_ms(),
                        owned: BTreeMap::new(),
                        answers: Vec::new(),
                        paused_until: 0,
                        dead_until: None,
                        look_at: rng.next_u64() % 1_000,
                        rate,
                        offset,
                    }
                })
                .collect();
            let matches = (0..MATCHES)
                .map(|game| MatchRow {
                    owner: (game % NODES, 0),
                    epoch: 1,
                    status: Row::Running,
                    saved: 0,
                })
                .collect();
            Self {
                rng,
                now: 0,
                store: Store {
                    renewed_at: [0; NODES],
                    generation: [1; NODES],
                    matches,
                    away_until: 0,
                },
                nodes,
                spoken: vec![(0, 0, 0, 0); MATCHES],
            }
        }

        fn chance(&mut self, one_in: u64) -> bool {
            self.rng.next_u64().is_multiple_of(one_in)
        }

        fn below(&mut self, most: u64) -> u64 {
            self.rng.next_u64() % most
        }

        /// Applies a request to the simulated database now, and schedules the answer. During an outage the request may be applied and its
        /// answer lost.
        fn ask(&mut self, node: usize, failed: Answer, apply: impl FnOnce(&mut Store, u64) -> Answer) {
            let at = self.now + 1 + self.below(DELAY_MS);
            let away = self.now < self.store.away_until;
            let lost = away && !self.chance(4);
            let answer = if lost {
                failed.clone()
            } else {
                let answer = apply(&mut self.store, self.now);
                if away { failed } else { answer }
            };
            self.nodes[node].answers.push((at, answer));
        }

        fn trouble(&mut self) {
            if self.chance(1_500) {
                self.store.away_until = self.now + 500 + self.below(15_000);
            }
            for node in 0..NODES {
                if self.chance(2_000) {
                    let until = self.now + 100 + self.below(25_000);
                    self.nodes[node].paused_until = until;
                } else if self.chance(4_000) {
                    let until = self.now + 100 + self.below(15_000);
                    let dead = &mut self.nodes[node];
                    (dead.dead_until, dead.paused_until) = (Some(until), 0);
                    dead.owned.clear();
                    dead.answers.clear();
                }
            }
        }

        fn step(&mut self) {
            self.now += STEP_MS;
            for node in 0..NODES {
                if let Some(until) = self.nodes[node].dead_until {
                    if self.now >= until && self.now >= self.store.away_until {
                        self.begin_again(node);
                    }
                    continue;
                }
                if self.now < self.nodes[node].paused_until {
                    continue;
                }
                // The executor may run before the waiting answers are handled: it finds the fence as it was.
                if self.chance(2) {
                    self.speak(node);
                }
                self.hear(node);
                self.wake(node);
                self.speak(node);
            }
        }

        fn begin_again(&mut self, node: usize) {
            let asked_ms = self.nodes[node].clock(self.now);
            self.store.generation[node] += 1;
            self.store.renewed_at[node] = self.now;
            let (generation, now) = (self.store.generation[node], self.now);
            let begun = &mut self.nodes[node];
            begun.dead_until = None;
            begun.generation = generation;
            begun.lease = Lease::new(asked_ms, LeaseTimes::NODE);
            begun.until_ms = begun.lease.until_ms();
            begun.look_at = now + 500;
        }

        fn hear(&mut self, node: usize) {
            let now = self.now;
            let answers = std::mem::take(&mut self.nodes[node].answers);
            let (due, later): (Vec<_>, Vec<_>) = answers.into_iter().partition(|(at, _)| *at <= now);
            self.nodes[node].answers = later;
            for (_, answer) in due {
                match answer {
                    Answer::Renewed { asked_ms } => self.lease(node, Input::Renewed { asked_ms }),
                    Answer::Failed => self.lease(node, Input::Failed),
                    Answer::Unchecked => self.lease(node, Input::Unchecked),
                    Answer::Checked { asked_ms, held, ours } => {
                        let owned = &mut self.nodes[node].owned;
                        owned.retain(|game, owned| {
                            held.get(game) != Some(&owned.epoch) || ours.get(game) == Some(&owned.epoch)
                        });
                        self.lease(node, Input::Checked { asked_ms });
                    }
                    Answer::Taken(taken) => {
                        for (game, epoch, saved) in taken {
                            self.start(node, game, epoch, saved);
                        }
                    }
                    Answer::Runs {
                        game,
                        epoch,
                        saved,
                        swapped,
                    } if swapped => {
                        let owned = Owned {
                            epoch,
                            event: saved,
                            save_at_ms: Some(0),
                        };
                        self.nodes[node].owned.insert(game, owned);
                    }
                    Answer::Runs { .. } => {}
                    Answer::Saved { game, epoch, written } => {
                        if let Some(owned) = self.nodes[node].owned.get_mut(&game)
                            && owned.epoch == epoch
                        {
                            owned.save_at_ms = Some(self.now + if written { SAVE_EVERY_MS } else { 100 });
                        }
                    }
                }
            }
        }

        /// Asks the database to mark a match that this node took over as running.
        fn start(&mut self, node: usize, game: usize, epoch: u64, saved: u64) {
            let life = (node, self.nodes[node].generation);
            let failed = Answer::Runs {
                game,
                epoch,
                saved,
                swapped: false,
            };
            self.ask(node, failed, |store, _| {
                let row = &mut store.matches[game];
                let swapped = row.epoch == epoch && row.owner == life;
                if swapped {
                    row.status = Row::Running;
                }
                Answer::Runs {
                    game,
                    epoch,
                    saved,
                    swapped,
                }
            });
        }

        fn lease(&mut self, node: usize, input: Input) {
            let clock = self.nodes[node].clock(self.now);
            let mut effects = Vec::new();
            self.nodes[node].lease.step(clock, input, &mut effects);
            let life = (node, self.nodes[node].generation);
            for effect in effects {
                match effect {
                    Effect::Renew { asked_ms } => self.ask(node, Answer::Failed, |store, now| {
                        if store.generation[node] != life.1 {
                            return Answer::Failed;
                        }
                        store.renewed_at[node] = now;
                        Answer::Renewed { asked_ms }
                    }),
                    Effect::Check { asked_ms } => {
                        let owned = self.nodes[node].owned.iter();
                        let held = owned.map(|(game, owned)| (*game, owned.epoch)).collect();
                        self.ask(node, Answer::Unchecked, |store, _| {
                            let rows = store.matches.iter().enumerate();
                            let ours = rows.filter(|(_, row)| row.owner == life && row.status == Row::Running);
                            Answer::Checked {
                                asked_ms,
                                held,
                                ours: ours.map(|(game, row)| (game, row.epoch)).collect(),
                            }
                        });
                    }
                    Effect::Open { until_ms } => self.nodes[node].until_ms = until_ms,
                    Effect::Resume => {}
                }
            }
        }

        fn wake(&mut self, node: usize) {
            let clock = self.nodes[node].clock(self.now);
            if self.nodes[node]
                .lease
                .next_wake_ms()
                .is_some_and(|wake_ms| wake_ms <= clock)
            {
                self.lease(node, Input::Wake);
            }
            if self.now >= self.nodes[node].look_at {
                self.nodes[node].look_at = self.now + 500 + self.below(1_000);
                if clock < self.nodes[node].until_ms {
                    self.look(node);
                }
            }
        }

        /// Takes over matches without an owner, and matches that this node has taken over but not started.
        fn look(&mut self, node: usize) {
            let life = (node, self.nodes[node].generation);
            let held: Vec<usize> = self.nodes[node].owned.keys().copied().collect();
            self.ask(node, Answer::Taken(Vec::new()), |store, now| {
                let mut taken = Vec::new();
                for game in 0..store.matches.len() {
                    let row = store.matches[game].clone();
                    let is_lost = row.owner == life && !held.contains(&game) && row.status == Row::Starting;
                    if is_lost {
                        taken.push((game, row.epoch, row.saved));
                    } else if row.owner != life && store.lease_is_over(now, row.owner) {
                        let row = &mut store.matches[game];
                        (row.owner, row.epoch, row.status) = (life, row.epoch + 1, Row::Starting);
                        taken.push((game, row.epoch, row.saved));
                    }
                }
                Answer::Taken(taken)
            });
            // Matches that should run here according to the store, and do not, are started again.
            let missing: Vec<usize> = (0..MATCHES)
                .filter(|game| {
                    let row = &self.store.matches[*game];
                    row.owner == life && row.status == Row::Running && !held.contains(game)
                })
                .collect();
            let nothing_under_way = self.nodes[node].answers.len() == 1;
            if nothing_under_way && !missing.is_empty() {
                self.ask(node, Answer::Taken(Vec::new()), |store, _| {
                    let mut taken = Vec::new();
                    for game in missing {
                        let row = &mut store.matches[game];
                        if row.owner == life && row.status == Row::Running {
                            (row.epoch, row.status) = (row.epoch + 1, Row::Starting);
                            taken.push((game, row.epoch, row.saved));
                        }
                    }
                    Answer::Taken(taken)
                });
            }
        }

        /// Makes every match of the node execute an event and send output, if the node's lease is valid now.
        fn speak(&mut self, node: usize) {
            let clock = self.nodes[node].clock(self.now);
            if clock >= self.nodes[node].until_ms {
                return;
            }
            let mut saves = Vec::new();
            for (game, owned) in &mut self.nodes[node].owned {
                owned.event += 1;
                let (epoch, who, event, at) = self.spoken[*game];
                assert!(
                    owned.epoch >= epoch,
                    "node {node} speaks for match {game} under epoch {}, node {who} spoke under {epoch} at {at} of {}",
                    owned.epoch,
                    self.now
                );
                assert!(
                    owned.epoch > epoch || (who == node && owned.event > event),
                    "one epoch speaks with one voice, and goes forward"
                );
                self.spoken[*game] = (owned.epoch, node, owned.event, self.now);
                if owned.save_at_ms.take_if(|at_ms| self.now >= *at_ms).is_some() {
                    saves.push((*game, owned.epoch, owned.event));
                }
            }
            for (game, epoch, event) in saves {
                let failed = Answer::Saved {
                    game,
                    epoch,
                    written: false,
                };
                self.ask(node, failed, |store, _| {
                    let row = &mut store.matches[game];
                    let written = row.epoch == epoch;
                    if written {
                        row.saved = row.saved.max(event);
                    }
                    Answer::Saved { game, epoch, written }
                });
            }
        }
    }

    fn run(seed: u64) {
        let mut world = World::new(seed);
        while world.now < TROUBLE_MS {
            world.trouble();
            world.step();
        }
        world.store.away_until = world.now;
        for node in &mut world.nodes {
            node.paused_until = 0;
            node.dead_until = node.dead_until.map(|_| world.now);
        }
        while world.now < TROUBLE_MS + HEALING_MS {
            world.step();
        }
        for (game, (epoch, node, _, at)) in world.spoken.iter().enumerate() {
            assert_eq!(*at, world.now, "match {game} is silent");
            let row = &world.store.matches[game];
            assert_eq!((row.epoch, row.owner.0, row.status), (*epoch, *node, Row::Running));
            let owners = world.nodes.iter().filter(|node| node.owned.contains_key(&game)).count();
            assert_eq!(owners, 1, "match {game} has one owner");
        }
    }

    #[test]
    fn no_match_has_two_voices_and_every_one_has_a_voice_again() {
        let only = std::env::var("ROOKERY_SEED").ok().map(|seed| seed.parse().unwrap());
        for seed in only.map_or(0..SEEDS, |seed| seed..seed + 1) {
            println!("seed {seed}");
            run(seed);
        }
    }

    /// An owner dies without other faults: the restored state is at most one interval and two writes old.
    #[test]
    fn what_comes_back_is_at_most_an_interval_old() {
        for seed in 0..SEEDS {
            println!("seed {seed}");
            let mut world = World::new(seed);
            while world.now < 40_000 {
                world.step();
            }
            let game = 0;
            let (_, owner, _, at) = world.spoken[game];
            assert_eq!(at, world.now, "it plays");
            let node = &mut world.nodes[owner];
            let died = world.now;
            let before = node.owned[&game].event;
            let events_per_ms = 2.0 / STEP_MS as f64;
            node.dead_until = Some(u64::MAX);
            node.owned.clear();
            node.answers.clear();
            while world.now < died + 20_000 && world.spoken[game].1 == owner {
                world.step();
            }
            let (_, next, event, at) = world.spoken[game];
            assert_ne!(next, owner, "another goes on within 20 s");
            assert!(at > died);
            let lost = before.saturating_sub(event);
            let most = (SAVE_EVERY_MS + 2 * DELAY_MS + 2 * STEP_MS) as f64 * events_per_ms;
            assert!((lost as f64) <= most, "{lost} events are missing, more than {most}");
        }
    }
}
