//! Simulates a cluster whose nodes lose and regain the database at different times, with delayed gossip.

use proptest::prelude::*;

use super::*;

const TIMING: Timing = Timing::DEFAULT;
const STEP_MS: u64 = 500;
/// Time for the nodes to decide who alone has lost the database: two challenge rounds and the grace period between them, at the longest
/// gossip delay.
const SETTLED_MS: u64 = 50_000;

struct Node {
    comparison: Comparison,
    renewals: Renewals,
    next_ms: u64,
    /// The delay, in simulation steps, with which this node's gossip reaches the others.
    lag: usize,
    is_ready: bool,
    stated: Vec<Statement>,
}

struct World {
    now_ms: u64,
    nodes: Vec<Node>,
}

impl World {
    fn new(lags: &[usize]) -> Self {
        let node = |(index, lag): (usize, &usize)| Node {
            comparison: Comparison::new(&TIMING, (index as u32) << 24),
            renewals: Renewals::default(),
            next_ms: index as u64 * STEP_MS,
            lag: *lag,
            is_ready: true,
            stated: Vec::new(),
        };
        let nodes = lags.iter().enumerate().map(node).collect();
        Self { now_ms: 0, nodes }
    }

    /// Runs for `for_ms`. `writes(node, at_ms)` tells whether a node can reach the database then. Returns, for each step, which nodes
    /// concluded that the database is down for them alone.
    fn run(&mut self, for_ms: u64, writes: impl Fn(usize, u64) -> bool) -> Vec<Vec<bool>> {
        let steps = (0..for_ms).step_by(STEP_MS as usize);
        steps.map(|at_ms| self.step(|node| writes(node, at_ms))).collect()
    }

    fn step(&mut self, writes: impl Fn(usize) -> bool) -> Vec<bool> {
        self.now_ms += STEP_MS;
        let heard = |node: &Node| {
            let stated = node.stated.iter().rev().nth(node.lag).cloned().unwrap_or_default();
            Peer {
                is_ready: node.is_ready,
                question: stated.question,
                answers: stated.answers,
            }
        };
        let (all, now_ms) = (Vec::from_iter(self.nodes.iter().map(heard)), self.now_ms);
        let mut down = Vec::new();
        for (index, node) in self.nodes.iter_mut().enumerate() {
            if now_ms >= node.next_ms && writes(index) {
                (node.renewals.confirmed_ms, node.renewals.failed_ms) = (Some(now_ms), None);
                node.next_ms = now_ms + TIMING.node.renew_every_ms;
            } else if now_ms >= node.next_ms {
                node.renewals.failed_ms = Some(now_ms);
            }
            let mut peers = all.clone();
            peers.remove(index);
            let statement = node.comparison.step(now_ms, node.renewals, &peers);
            down.push(statement.is_down_here);
            node.stated.push(statement);
        }
        down
    }
}

fn lags() -> impl Strategy<Value = Vec<usize>> {
    prop::collection::vec(0..10_usize, 1..6)
}

fn nobody(steps: &[Vec<bool>]) -> bool {
    steps.iter().flatten().all(|is_down| !is_down)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(rookery_features::scaled(100, 5_000)))]

    #[test]
    fn outages_for_all_make_nobody_unready_although_nodes_notice_them_at_different_moments(
        lags in lags(),
        outages in prop::collection::vec((0..60_000_u64, prop::array::uniform5((0..6_000_u64, 0..6_000_u64))), 1..4),
    ) {
        let mut world = World::new(&lags);
        for (lasts_ms, late) in outages {
            let is_out = |node: usize, at_ms| (late[node].0..lasts_ms + late[node].1).contains(&at_ms);
            // An outage of which some node misses everything is none for all.
            let lasts_for_all = lasts_ms > 6_000 + TIMING.node.renew_every_ms;
            prop_assert!(nobody(&world.run(lasts_ms + 20_000, |node, at_ms| !(lasts_for_all && is_out(node, at_ms)))));
        }
    }

    #[test]
    fn whatever_fails_a_node_stays_ready_and_in_the_end_exactly_those_that_fail_beside_a_writer_are_not(
        lags in lags(),
        phases in prop::collection::vec((0..40_000_u64, any::<[bool; 5]>()), 0..6),
        last in any::<[bool; 5]>(),
    ) {
        let mut world = World::new(&lags);
        for (for_ms, writes) in phases.into_iter().chain([(SETTLED_MS, last)]) {
            for down in world.run(for_ms, |node, _| writes[node]) {
                prop_assert!(down.contains(&false));
            }
        }
        let last = &last[..lags.len()];
        let expected = Vec::from_iter(last.iter().map(|writes| !writes && last.contains(&true)));
        for down in world.run(2 * SETTLED_MS, |node, _| last[node]) {
            prop_assert_eq!(&down, &expected);
        }
    }
}

#[test]
fn a_peer_that_drains_or_whose_statement_is_stale_keeps_nobody_unready() {
    let first_writes = |node, _| node == 0;
    let mut world = World::new(&[0, 0]);
    assert_eq!(world.run(SETTLED_MS, first_writes).pop().unwrap(), [false, true]);
    world.nodes[0].is_ready = false;
    assert!(nobody(&world.run(SETTLED_MS, first_writes)));

    world.nodes[0].is_ready = true;
    assert_eq!(world.run(SETTLED_MS, first_writes).pop().unwrap(), [false, true]);
    let stale = [Peer {
        is_ready: true,
        question: None,
        answers: world.nodes[0].stated.pop().unwrap().answers,
    }];
    let Node {
        comparison, renewals, ..
    } = &mut world.nodes[1];
    let mut is_down = |after_ms| comparison.step(world.now_ms + after_ms, *renewals, &stale).is_down_here;
    assert_eq!([is_down(0), is_down(SETTLED_MS)], [true, false]);
}
