use proptest::prelude::*;

use super::*;

/// Nodes with their zones, and matches as pairs of owner and backup.
#[derive(Debug, Clone)]
struct World {
    zones: Vec<Option<String>>,
    matches: Vec<(usize, usize)>,
    sessions: Vec<u64>,
}

fn name(node: usize) -> NodeName {
    format!("{node}").parse().unwrap()
}

fn index(name: &NodeName) -> usize {
    name.as_str().parse().unwrap()
}

impl World {
    fn survey(&self) -> Survey {
        let count =
            |fits: &dyn Fn(&(usize, usize)) -> bool| self.matches.iter().filter(|pair| fits(pair)).count() as u64;
        let nodes = || 0..self.zones.len();
        let holdings = |node| Holdings {
            matches: count(&|pair| pair.0 == node),
            sessions: self.sessions[node],
            backups: nodes()
                .map(|backup| (name(backup), count(&|pair| *pair == (node, backup))))
                .collect(),
            zone: self.zones[node].clone(),
            has_room: true,
            ..Holdings::default()
        };
        nodes().map(|node| (name(node), holdings(node))).collect()
    }

    /// Carries a plan out, and returns how many matches have moved.
    fn follow(&mut self, plan: Plan) -> u64 {
        let mut moved = 0;
        for (node, order) in plan
            .iter()
            .flat_map(|(node, orders)| orders.iter().map(move |order| (index(node), order)))
        {
            match order {
                Shed::Abroad { .. } => unreachable!("these nodes have no regions"),
                Shed::Matches { to, count } => {
                    let own = self.matches.iter_mut().filter(|pair| pair.0 == node);
                    own.take(*count as usize).for_each(|pair| *pair = (index(to), node));
                    moved += count;
                }
                Shed::Backups { from, to, count } => {
                    let is_near =
                        |other: &NodeName| self.zones[node].is_some() && self.zones[node] == self.zones[index(other)];
                    assert!(index(to) != node && (is_near(from) || !is_near(to)));
                    let own = self.matches.iter_mut().filter(|pair| **pair == (node, index(from)));
                    own.take(*count as usize).for_each(|pair| pair.1 = index(to));
                }
                Shed::Sessions { to, count } => {
                    self.sessions[node] -= count;
                    self.sessions[index(to)] += count;
                }
            }
        }
        moved
    }
}

fn on_one_of_three(matches: usize, sessions: u64) -> World {
    World {
        zones: vec![None; 3],
        matches: vec![(0, 1); matches],
        sessions: vec![sessions, 0, 0],
    }
}

#[test]
fn what_is_on_one_node_spreads_after_ten_seconds_and_within_forty_more() {
    let (mut world, mut balance, mut moved) = (on_one_of_three(23, 300), Balance::default(), 0);
    for now_ms in (0..50_000).step_by(2_000) {
        let plan = balance.step(now_ms, &world.survey());
        assert!(now_ms >= UNEVEN_FOR_MS || plan.is_empty());
        let now = world.follow(plan);
        assert!(now <= 4);
        moved += now;
    }
    assert_eq!(moved, 15, "none moves twice");
    assert!(
        Kind::ALL.iter().all(|kind| !kind.is_uneven(&world.survey())),
        "{world:?}"
    );
}

#[test]
fn small_and_passing_differences_move_nothing_unless_an_operator_asks() {
    let mut balance = Balance::default();
    for now_ms in (0..120_000).step_by(2_000) {
        let world = if now_ms % 10_000 == 0 {
            on_one_of_three(3, 12)
        } else {
            on_one_of_three(30, 300)
        };
        assert_eq!(balance.step(now_ms, &world.survey()), Plan::new());
    }
    let mut world = on_one_of_three(3, 12);
    assert_eq!(world.follow(round_now(&world.survey())), 2);
}

#[test]
fn a_node_without_room_is_given_nothing() {
    let mut survey = on_one_of_three(30, 300).survey();
    survey.values_mut().for_each(|holdings| holdings.has_room = false);
    assert_eq!(round_now(&survey), Plan::new());
}

proptest! {
    #[test]
    fn any_cluster_comes_to_rest_with_even_matches_and_sessions(
        nodes in prop::collection::vec((prop::option::of(0..3_u8), 0..60_usize, 0..400_u64), 2..7),
    ) {
        let pairs = nodes.iter().enumerate().flat_map(|(node, (_, count, _))| vec![(node, usize::from(node == 0)); *count]);
        let mut world = World {
            zones: nodes.iter().map(|(zone, ..)| zone.map(|zone| zone.to_string())).collect(),
            matches: pairs.collect(),
            sessions: nodes.iter().map(|(.., sessions)| *sessions).collect(),
        };
        let mut balance = Balance::default();
        for round in 0..100 {
            let plan = balance.step(round * 2_000, &world.survey());
            prop_assert!(round < 80 || plan.is_empty(), "{plan:?}");
            world.follow(plan);
        }
        prop_assert!(!Kind::Matches.is_uneven(&world.survey()) && !Kind::Sessions.is_uneven(&world.survey()), "{world:?}");
    }
}

#[test]
fn nothing_moves_from_one_region_to_another() {
    let holdings = |region: &str, count| Holdings {
        matches: count,
        sessions: count,
        region: Some(region.into()),
        has_room: true,
        ..Holdings::default()
    };
    let survey = |second| {
        let all = [holdings("eu", 100), holdings("eu", second), holdings("us", 0)];
        (0..).map(name).zip(all).collect::<Survey>()
    };
    assert_eq!(round_now(&survey(100)), Plan::new());
    let orders = [
        Shed::Matches { to: name(1), count: 5 },
        Shed::Sessions { to: name(1), count: 20 },
    ];
    assert_eq!(round_now(&survey(20)), Plan::from([(name(0), orders.to_vec())]));
}

proptest! {
    /// Each generated node is a tuple: its region, whether it has spare capacity, and the regions in which its matches were created.
    #[test]
    fn matches_return_to_their_regions_where_those_have_room(
        mut nodes in prop::collection::vec((0..3_u8, any::<bool>(), prop::collection::vec(0..4_u8, 0..100)), 1..7),
    ) {
        let open = BTreeSet::from_iter(nodes.iter().filter(|node| node.1).map(|node| node.0));
        let mut balance = Balance::default();
        for now_ms in (0..120_000).step_by(2_000) {
            let holdings = |(region, has_room, homes): &(u8, bool, Vec<u8>)| {
                let count = |home| (format!("{home}"), homes.iter().filter(|one| **one == home).count() as u64);
                Holdings {
                    matches: homes.len() as u64,
                    region: Some(region.to_string()),
                    abroad: (0..4).filter(|home| home != region).map(count).collect(),
                    has_room: *has_room,
                    ..Holdings::default()
                }
            };
            let survey = nodes.iter().enumerate().map(|(no, node)| (name(no), holdings(node))).collect();
            for (from, orders) in balance.step(now_ms, &survey) {
                prop_assert!(now_ms >= UNEVEN_FOR_MS);
                for order in orders {
                    let Shed::Abroad { to, count } = order else { continue };
                    let (region, has_room, _) = nodes[index(&to)];
                    let leaving = nodes[index(&from)].2.extract_if(.., |home| *home == region);
                    let moved = Vec::from_iter(leaving.take(count as usize));
                    prop_assert!(has_room && moved.len() as u64 == count && count <= HOMEWARD_MAX);
                    nodes[index(&to)].2.extend(moved);
                }
            }
        }
        for (region, _, homes) in &nodes {
            prop_assert!(homes.iter().all(|home| home == region || !open.contains(home)));
        }
    }
}
