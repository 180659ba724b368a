//! Chooses the node for a new match: the less loaded one of two random ready nodes. Nodes without capacity are left out
//! unless all are full. Also chooses the node for a backup.
//!
//! Pure: the caller passes the candidates and the random numbers. Two random choices keep the load nearly as even as
//! exact knowledge of all loads would, without sending everything to the one node that looked empty a second ago
//! (Mitzenmacher, "The Power of Two Choices in Randomized Load Balancing", 2001).

#![deny(clippy::disallowed_methods)]

use rookery_protocol::NodeLife;

/// A node that may own matches, and its load.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    pub node: NodeLife,
    /// Matches owned, as last reported.
    pub load: u64,
    /// The node's resource use; see [`Headroom::pressure`](crate::facts::Headroom::pressure). It is compared before the match count.
    pub pressure: u64,
    /// Whether the node accepts more matches.
    pub has_room: bool,
}

/// Picks one of the candidates. None only if there are none. `draws` are two uniform random numbers.
pub fn choose(candidates: &[Candidate], draws: (u64, u64)) -> Option<&Candidate> {
    let with_room: Vec<&Candidate> = candidates.iter().filter(|candidate| candidate.has_room).collect();
    let candidates = match with_room.is_empty() {
        true => candidates.iter().collect(),
        false => with_room,
    };
    let count = candidates.len() as u64;
    if count == 0 {
        return None;
    }
    let first = draws.0 % count;
    // The second choice differs from the first if there is more than one candidate.
    let second = if count > 1 {
        (first + 1 + draws.1 % (count - 1)) % count
    } else {
        first
    };
    let (first, second) = (candidates[first as usize], candidates[second as usize]);
    Some(if (second.pressure, second.load) < (first.pressure, first.load) {
        second
    } else {
        first
    })
}

/// How suitable a node is as the backup of a match. The greater value is better, and fields are compared in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fitness {
    pub is_in_other_zone: bool,
    /// Whether the node has compiled the match's module. The players of a match that lost its backup wait while the new one compiles.
    pub has_module: bool,
    /// Whether the node has the capacity to run the match, and not only to keep its replica.
    pub has_room: bool,
}

/// Picks one of the most suitable nodes at random, so that a node that fails as a backup is not chosen every time.
pub fn choose_backup<N>(mut candidates: Vec<(N, Fitness)>, draw: u64) -> Option<N> {
    let best = candidates.iter().map(|(_, fitness)| *fitness).max()?;
    candidates.retain(|(_, fitness)| *fitness == best);
    let index = draw % candidates.len() as u64;
    Some(candidates.swap_remove(index as usize).0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn candidate(name: &str, load: u64) -> Candidate {
        Candidate {
            node: NodeLife {
                name: name.parse().unwrap(),
                generation: 1,
            },
            load,
            pressure: 0,
            has_room: true,
        }
    }

    #[test]
    fn the_less_loaded_of_two_different_nodes_is_chosen() {
        let candidates = [candidate("a", 5), candidate("b", 0), candidate("c", 9)];
        for draws in 0..9 {
            let chosen = choose(&candidates, (draws / 3, draws)).unwrap();
            assert_ne!(chosen.node.name.as_str(), "c", "c is the most loaded of any pair");
        }
        assert_eq!(choose(&candidates[..1], (7, 3)).unwrap().node.name.as_str(), "a");
        assert!(choose(&[], (0, 0)).is_none());
    }

    #[test]
    fn a_node_that_takes_no_more_is_chosen_only_when_none_does() {
        let mut candidates = [candidate("a", 0), candidate("b", 9), candidate("c", 9)];
        candidates[0].has_room = false;
        for draws in 0..9 {
            let chosen = choose(&candidates, (draws / 3, draws)).unwrap();
            assert_ne!(chosen.node.name.as_str(), "a");
        }
        candidates.iter_mut().for_each(|candidate| candidate.has_room = false);
        assert!(
            choose(&candidates, (0, 0)).is_some(),
            "one that leaves hands its matches over all the same"
        );
    }

    #[test]
    fn a_node_under_pressure_is_passed_over_however_few_matches_it_has() {
        let candidates = [
            Candidate {
                pressure: 7,
                ..candidate("a", 1)
            },
            candidate("b", 90),
        ];
        assert!((0..2).all(|draw| choose(&candidates, (draw, 0)) == Some(&candidates[1])));
    }

    #[test]
    fn a_backup_is_in_another_zone_if_it_can_be_and_has_the_module_if_it_can() {
        let fitness = |is_in_other_zone, has_module| Fitness {
            is_in_other_zone,
            has_module,
            has_room: true,
        };
        let all = [
            ('a', fitness(false, true)),
            ('b', fitness(true, false)),
            ('c', fitness(true, true)),
            ('d', fitness(true, true)),
        ];
        let chosen = |count: usize| [0, 1].map(|draw| choose_backup(all[..count].to_vec(), draw).unwrap());
        assert_eq!([1, 2, 4].map(chosen), [['a', 'a'], ['b', 'b'], ['c', 'd']]);
    }

    #[test]
    fn even_nodes_stay_even() {
        let mut candidates = [
            candidate("a", 0),
            candidate("b", 0),
            candidate("c", 0),
            candidate("d", 0),
        ];
        let mut state = 1u64;
        let mut draw = || {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            state >> 33
        };
        for _ in 0..1_000 {
            let chosen = choose(&candidates, (draw(), draw())).unwrap().node.clone();
            candidates
                .iter_mut()
                .find(|candidate| candidate.node == chosen)
                .unwrap()
                .load += 1;
        }
        let loads: Vec<u64> = candidates.iter().map(|candidate| candidate.load).collect();
        assert!(
            loads.iter().max().unwrap() - loads.iter().min().unwrap() <= 8,
            "{loads:?}"
        );
    }
}
