//! Simulates the ping schedules of several nodes in steps of 10 ms. A running node acknowledges a ping immediately, and a paused one when
//! it resumes.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::config::Profile;

const STEP: Duration = Duration::from_millis(10);

struct World {
    now: Time,
    timing: Timing,
    ping_schedules: Vec<PingSchedule>,
    next_wake: Vec<Time>,
    /// The traffic between nodes, indexed by sender and then by receiver.
    traffic: Vec<Vec<Traffic>>,
    stopped: BTreeSet<usize>,
    /// Stopped nodes that the others have dropped from their members.
    gone: BTreeSet<usize>,
    /// When each node first doubted that another was alive, keyed by the pair of nodes.
    doubts: BTreeMap<(usize, usize), Time>,
    pings: usize,
}

fn life(index: usize) -> Life {
    Life {
        node: format!("n{index:02}").parse().unwrap(),
        generation: 1,
    }
}

fn index(node: &NodeId) -> usize {
    node.as_str()[1..].parse().unwrap()
}

impl World {
    /// Creates an idle, healthy cluster. `phases` gives each node's wake-up offset within the interval.
    fn new(profile: Profile, phases: &[u32]) -> Self {
        let (timing, count) = (profile.timing(), phases.len());
        let mut world = Self {
            now: Time::ZERO,
            timing,
            ping_schedules: (0..count)
                .map(|index| PingSchedule::new(life(index).node, timing))
                .collect(),
            next_wake: phases
                .iter()
                .map(|phase| timing.gossip_interval * *phase / 10)
                .collect(),
            traffic: vec![vec![Traffic::default(); count]; count],
            stopped: BTreeSet::new(),
            gone: BTreeSet::new(),
            doubts: BTreeMap::new(),
            pings: 0,
        };
        world.run(Duration::from_secs(6));
        world
    }

    fn run(&mut self, span: Duration) {
        let until = self.now + span;
        while self.now < until {
            self.now += STEP;
            for node in 0..self.ping_schedules.len() {
                if !self.stopped.contains(&node) && self.now >= self.next_wake[node] {
                    self.wake(node);
                }
            }
            for (to, traffic) in self.traffic.iter_mut().flat_map(|row| row.iter_mut().enumerate()) {
                if !self.stopped.contains(&to) {
                    traffic.acknowledged = traffic.sent;
                }
            }
        }
    }

    fn wake(&mut self, node: usize) {
        let others = (0..self.ping_schedules.len()).filter(|other| *other != node && !self.gone.contains(other));
        let reading = |other: usize| Reading {
            life: life(other),
            connection: Some((0, self.traffic[node][other])),
            heard_at: None,
            is_data_owed: false,
            is_suspected: false,
        };
        let (readings, mut effects): (Vec<_>, _) = (others.map(reading).collect(), Vec::new());
        self.ping_schedules[node].wake(self.now, &readings, &mut effects);
        let is_waiting = self.ping_schedules[node].is_waiting();
        self.next_wake[node] = self.now
            + if is_waiting {
                10 * STEP
            } else {
                self.timing.gossip_interval
            };
        for effect in effects {
            match effect {
                Effect::Ping(to, left) => {
                    let to = index(&to);
                    self.pings += 1;
                    self.traffic[node][to].sent += 1;
                    let arrives = !left.is_zero() && !self.stopped.contains(&to);
                    if arrives && self.ping_schedules[to].alerted(self.now, &life(node), left) {
                        self.next_wake[to] = self.now;
                    }
                }
                Effect::Doubt(life) => drop(self.doubts.entry((node, index(&life.node))).or_insert(self.now)),
                Effect::Broken(_) => {}
            }
        }
    }

    /// Runs ten intervals, and returns whether the nodes sent only as many pings as an idle, healthy cluster does.
    fn rests(&mut self) -> bool {
        let count = self.ping_schedules.len() - self.gone.len();
        let each = if count - 1 <= ALL_PINGED_UP_TO { count - 1 } else { 1 };
        self.pings = 0;
        self.run(self.timing.gossip_interval * 10);
        self.pings == count * each * 10
    }
}

fn worlds() -> impl Strategy<Value = (Profile, Vec<u32>)> {
    let profile = prop::sample::select(&[Profile::Default, Profile::Lan]);
    (profile, prop::collection::vec(0..10u32, 2..16))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn every_node_doubts_every_crashed_one_in_time_and_rests_again(
        (profile, phases) in worlds(),
        crashed in prop::collection::btree_set(1..16usize, 1..7),
    ) {
        let mut world = World::new(profile, &phases);
        prop_assert!(world.rests());
        world.stopped = crashed.into_iter().filter(|node| *node < phases.len()).collect();
        world.run(world.timing.gossip_interval * 2 + world.timing.unanswered + 15 * STEP);
        let living = (0..phases.len()).filter(|node| !world.stopped.contains(node));
        let expected: Vec<_> = living.flat_map(|node| world.stopped.iter().map(move |crashed| (node, *crashed))).collect();
        prop_assert_eq!(world.doubts.keys().copied().collect::<Vec<_>>(), expected);
        world.gone = world.stopped.clone();
        world.run(ALERT_FOR + world.timing.gossip_interval * 2);
        prop_assert!(world.rests());
    }

    #[test]
    fn a_short_pause_raises_no_doubt_and_a_long_one_none_in_the_paused_node((profile, phases) in worlds()) {
        let mut world = World::new(profile, &phases);
        for pause in [world.timing.unanswered - 2 * STEP, Duration::from_secs(60)] {
            prop_assert!(world.doubts.is_empty());
            world.stopped.insert(0);
            world.run(pause);
            world.stopped.clear();
            world.run(Duration::from_secs(5));
            prop_assert!(world.rests());
        }
        prop_assert!(world.doubts.keys().all(|(_, doubted)| *doubted == 0));
    }
}

#[test]
fn a_peer_without_a_connection_is_doubted_only_when_its_heartbeats_stop() {
    let mut ping_schedule = PingSchedule::new(life(0).node, Profile::Default.timing());
    let doubted_at = (1..100).map(|turn| Duration::from_millis(500) * turn).find(|now| {
        let reading = Reading {
            life: life(1),
            connection: None,
            heard_at: Some(Duration::from_secs(20).min(*now)),
            is_data_owed: false,
            is_suspected: false,
        };
        let mut effects = Vec::new();
        ping_schedule.wake(*now, &[reading], &mut effects);
        assert!(ping_schedule.is_alert(*now));
        effects == [Effect::Doubt(life(1))]
    });
    assert_eq!(doubted_at, Some(Duration::from_secs(23)));
}
