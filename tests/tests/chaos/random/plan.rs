//! Generates the fault schedule for a seed: which faults begin when, and how long they last.
//!
//! Faults come in waves of one to three, with pauses in which the cluster may or may not recover. Without pauses every match would soon
//! lack its backup, and every loss would be excused.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeSet;
use std::fmt;

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use rookery_test_proxy::Trouble;

use super::record::Ms;

/// How long before the end of the run the last wave of faults begins. No fault outlasts the run.
const LAST_WAVE_MS: Ms = 6_000;

/// How long a slow rebuild needs. Permanently killed nodes need up to 45 s. Runs shorter than `LONG_RUN_MS` have neither fault.
const SLOW_REBUILD_MS: Ms = 25_000;
const LONG_RUN_MS: Ms = 40_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) seed: u64,
    pub(super) nodes: usize,
    /// The value of `cluster.profile`.
    pub(super) profile: &'static str,
    pub(super) lasts: Ms,
    /// The planned faults, sorted by start time. Times are relative to the start of fault injection.
    pub(super) spans: Vec<Span>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) from: Ms,
    pub(super) until: Ms,
    pub(super) fault: Fault,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Fault {
    /// Kills the node with `kill -9`. It restarts when the fault's span is over.
    Kill(usize, Return),
    /// Sends the node SIGTERM. It restarts once it has exited and the fault's span is over.
    Drain(usize, Return),
    /// Freezes the node with SIGSTOP.
    Stop(usize),
    /// The node runs for an eighth of the time, as in a container with a small share of a processor.
    Starve(usize),
    /// A network partition: datagrams are dropped for these (from, to) pairs of nodes. The string describes the partition's shape.
    Cut(String, BTreeSet<(usize, usize)>),
    Store(Vec<usize>, Trouble),
    /// The node gets large matches with long journals, and is killed while a backup is starved.
    SlowRebuild(usize),
    /// A new version of a module is published, and its matches are upgraded.
    Upgrade,
    /// An operator moves some matches.
    Moves,
    /// The test machine stalled. This fault is only observed, never planned.
    Stall,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Return {
    Warm,
    /// The node restarts with an empty data directory.
    Cold,
    Never,
}

impl Span {
    pub(super) fn overlaps(&self, from: Ms, until: Ms) -> bool {
        self.from <= until && from <= self.until
    }
}

impl Plan {
    pub(super) fn new(seed: u64, seconds: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let mut plan = Self {
            seed,
            nodes: *[3, 3, 4, 5].choose(&mut random).unwrap(),
            profile: ["lan", "default"].choose(&mut random).unwrap(),
            lasts: seconds * 1_000,
            spans: Vec::new(),
        };
        let mut rebuilds = plan.lasts >= LONG_RUN_MS && random.random_bool(0.4);
        let mut wave = 1_000;
        while wave + LAST_WAVE_MS <= plan.lasts {
            let left = plan.lasts - wave;
            if rebuilds && left >= SLOW_REBUILD_MS && (left < 2 * SLOW_REBUILD_MS || random.random_bool(0.2)) {
                rebuilds = false;
                let node = random.random_range(0..plan.nodes);
                plan.add(wave, SLOW_REBUILD_MS, Fault::SlowRebuild(node));
                wave += 14_000;
            }
            let mut from = wave;
            for _ in 0..*[1, 2, 2, 3].choose(&mut random).unwrap() {
                plan.add_any(from, &mut random);
                from += random.random_range(0..4_000);
            }
            wave += random.random_range(8_000..18_000);
        }
        if plan.lasts >= LONG_RUN_MS && random.random_bool(0.3) {
            let from = plan.lasts - random.random_range(1_000..LAST_WAVE_MS);
            let count = if plan.nodes == 5 { 2 } else { random.random_range(1..=2) };
            for node in plan.shuffled(&mut random).into_iter().take(count) {
                plan.add(from, LAST_WAVE_MS, Fault::Kill(node, Return::Never));
            }
        }
        plan.spans.sort_by_key(|span| span.from);
        plan
    }

    /// Whether more than half of the nodes live in the end. If not, an operator has to forget the others.
    pub(super) fn keeps_a_majority(&self) -> bool {
        let is_final = |span: &&Span| matches!(span.fault, Fault::Kill(_, Return::Never));
        2 * self.spans.iter().filter(is_final).count() < self.nodes
    }

    fn add(&mut self, from: Ms, lasts: Ms, fault: Fault) {
        if from < self.lasts {
            let until = self.lasts.min(from + lasts);
            self.spans.push(Span { from, until, fault });
        }
    }

    fn shuffled(&self, random: &mut StdRng) -> Vec<usize> {
        let mut nodes: Vec<usize> = (0..self.nodes).collect();
        nodes.shuffle(random);
        nodes
    }

    fn add_any(&mut self, from: Ms, random: &mut StdRng) {
        let nodes = self.shuffled(random);
        let everyone: Vec<usize> = (0..self.nodes).collect();
        // Half of the faults end about when they are noticed, the others outlast a node's lease.
        let lasts = if random.random() {
            random.random_range(1_000..8_000)
        } else {
            random.random_range(8_000..20_000)
        };
        let back = *[Return::Warm, Return::Cold].choose(random).unwrap();
        let outage = *[Trouble::Silent, Trouble::Closed].choose(random).unwrap();
        match random.random_range(0..100) {
            0..10 => self.add(from, lasts, Fault::Kill(nodes[0], back)),
            // A host that is gone does not even report the closed port.
            10..14 => {
                self.add(from, lasts, links(&nodes[..1], &nodes[1..], BOTH_WAYS));
                self.add(from, lasts, Fault::Kill(nodes[0], back));
            }
            14..17 => {
                for node in &nodes[..2] {
                    self.add(from, lasts, Fault::Kill(*node, back));
                }
            }
            17..27 => self.add(from, lasts / 4, Fault::Drain(nodes[0], back)),
            27..36 => self.add(from, lasts, Fault::Stop(nodes[0])),
            36..62 => {
                let (cut, side) = cut(&nodes, random);
                self.add(from, lasts, cut);
                if random.random_bool(0.35) {
                    self.add(from, lasts, Fault::Store(side, outage));
                }
            }
            62..70 => self.add(from, lasts * 2 / 3, Fault::Store(everyone, outage)),
            70..75 => self.add(from, lasts, Fault::Store(vec![nodes[0]], outage)),
            75..85 => {
                let trouble = *[Trouble::LosesAnswers, Trouble::WithholdsAnswers]
                    .choose(random)
                    .unwrap();
                self.add(from, lasts, Fault::Store(everyone, trouble));
            }
            85..88 => self.add(from, lasts, Fault::Store(everyone, Trouble::Slow)),
            88..94 => self.add(from, 0, Fault::Upgrade),
            _ => self.add(from, 0, Fault::Moves),
        }
    }
}

/// Returns a partition of some shape, and the nodes on its first side.
fn cut(nodes: &[usize], random: &mut StdRng) -> (Fault, Vec<usize>) {
    let (side, others) = match random.random_range(0..8) {
        0..4 => nodes.split_at(1),
        4 => nodes.split_at(nodes.len() / 2),
        5 => (&nodes[..1], &nodes[1..2]),
        // The last node is a bridge between the two sides.
        6 => nodes[..nodes.len() - 1].split_at(nodes.len() / 2),
        _ => (nodes, nodes),
    };
    let ways = match random.random_range(0..5) {
        0 => ("-/->", true, false),
        1 => ("<-/-", false, true),
        _ => BOTH_WAYS,
    };
    (links(side, others, ways), side.to_vec())
}

/// The directions of a partition: its symbol in reports, whether it drops traffic from its first side, and whether it drops traffic to that
/// side.
type Ways = (&'static str, bool, bool);

const BOTH_WAYS: Ways = ("<-/->", true, true);

fn links(side: &[usize], others: &[usize], (sign, out, back): Ways) -> Fault {
    let mut links = BTreeSet::new();
    for &one in side {
        for &other in others.iter().filter(|other| **other != one) {
            links.extend(out.then_some((one, other)));
            links.extend(back.then_some((other, one)));
        }
    }
    let shape = format!("{} {sign} {}", names(side), names(others));
    Fault::Cut(shape, links)
}

pub(super) fn name(node: usize) -> String {
    format!("node-{}", node + 1)
}

fn names(nodes: &[usize]) -> String {
    let sorted: BTreeSet<String> = nodes.iter().copied().map(name).collect();
    Vec::from_iter(sorted).join(" ")
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kill(node, back) => write!(f, "kill {}, returns: {back:?}", name(*node)),
            Self::Drain(node, back) => write!(f, "drain {}, returns: {back:?}", name(*node)),
            Self::Stop(node) => write!(f, "stop {}", name(*node)),
            Self::Starve(node) => write!(f, "starve {}", name(*node)),
            Self::Cut(shape, _) => write!(f, "cut {shape}"),
            Self::Store(nodes, trouble) => write!(f, "store of {}: {trouble:?}", names(nodes)),
            Self::SlowRebuild(node) => write!(f, "large matches on {}", name(*node)),
            Self::Upgrade => write!(f, "upgrade a module"),
            Self::Moves => write!(f, "move matches"),
            Self::Stall => write!(f, "the machine stood still"),
        }
    }
}

#[test]
fn a_seed_is_the_same_plan_in_every_run() {
    assert_eq!(Plan::new(7, 120), Plan::new(7, 120));
    assert_ne!(Plan::new(7, 120).spans, Plan::new(8, 120).spans);
}

#[test]
fn sixty_seeds_have_every_fault_and_end_in_time() {
    let plans: Vec<Plan> = (1..=60).map(|seed| Plan::new(seed, 120)).collect();
    let spans = || plans.iter().flat_map(|plan| &plan.spans);
    assert!(spans().all(|span| span.from <= span.until && span.until <= 120_000));
    let all: String = spans().map(|span| format!("{}\n", span.fault)).collect();
    let words = "kill drain Warm Cold Never stop <-/-> -/-> <-/- Slow Loses Withholds Silent Closed large upgrade move";
    for word in words.split(' ') {
        assert!(all.matches(word).count() >= 10, "{word}");
    }
    assert!(plans.iter().any(|plan| !plan.keeps_a_majority()));
}
