//! Remembers the latest life (process run) of each node, and for how long it supersedes earlier ones. Does no I/O.
//!
//! A later life supersedes all earlier ones while it is a member, and for 15 minutes after. It does not do so forever, and no generation is
//! refused for lying in the future. When two clocks differ nobody can tell which is wrong, and a node once started with a wrong clock would
//! otherwise lose its name.
//!
//! A node whose generations come from persistent storage, as ours do, exceeds its own wrong one at the next start anyway. One that has lost
//! that storage gets its name back after the 15 minutes. So does a node whose name another holder of the cluster's secret claimed with the
//! highest possible generation. The secret does not prove which node is which; an operator's certificates do.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::time::Duration;

use crate::identity::{Life, NodeId};
use crate::suspicion::Time;

/// How long a departed node process still supersedes older processes of the same name.
pub(crate) const FREE_AFTER: Duration = Duration::from_secs(15 * 60);

/// The most departed node names that are remembered. The one that departed first is forgotten first.
const DEPARTED_MAX: usize = 4_096;

#[derive(Debug, Default)]
pub(crate) struct LatestLives {
    newest: BTreeMap<NodeId, LatestLife>,
}

#[derive(Debug)]
struct LatestLife {
    generation: u64,
    /// When this node process departed. `None` while it is a member.
    departed_at: Option<Time>,
}

impl LatestLives {
    /// Records that a node process has become a member or has connected.
    pub(crate) fn arrived(&mut self, life: &Life) {
        let newest = self.newest.entry(life.node.clone()).or_insert(LatestLife {
            generation: life.generation,
            departed_at: None,
        });
        if life.generation >= newest.generation {
            *newest = LatestLife {
                generation: life.generation,
                departed_at: None,
            };
        }
    }

    /// Records that a node process has died or left, or was not admitted after all.
    pub(crate) fn departed(&mut self, now: Time, life: &Life) {
        if let Some(newest) = self.newest.get_mut(&life.node)
            && newest.generation == life.generation
        {
            newest.departed_at.get_or_insert(now);
        }
        if self.newest.len() > DEPARTED_MAX {
            self.forget(now);
        }
    }

    /// Lets processes with a lower generation use this node name again, after an operator has declared this one dead.
    pub(crate) fn free_name(&mut self, life: &Life) {
        let is_gone = |newest: &&LatestLife| newest.generation == life.generation && newest.departed_at.is_some();
        if self.newest.get(&life.node).filter(is_gone).is_some() {
            self.newest.remove(&life.node);
        }
    }

    /// Whether a newer process of the same node supersedes this one.
    pub(crate) fn is_superseded(&self, now: Time, life: &Life) -> bool {
        self.newest
            .get(&life.node)
            .is_some_and(|newest| newest.generation > life.generation && newest.counts(now))
    }

    fn forget(&mut self, now: Time) {
        self.newest.retain(|_, newest| newest.counts(now));
        let departed = self
            .newest
            .iter()
            .filter_map(|(node, newest)| Some((newest.departed_at?, node)));
        let (count, oldest) = departed.fold((0, None), |(count, oldest), next| {
            (
                count + 1,
                Some(oldest.map_or(next, |oldest: (Time, &NodeId)| oldest.min(next))),
            )
        });
        if let Some(oldest) = oldest.filter(|_| count > DEPARTED_MAX).map(|(_, node)| node.clone()) {
            self.newest.remove(&oldest);
        }
    }
}

impl LatestLife {
    fn counts(&self, now: Time) -> bool {
        self.departed_at.is_none_or(|at| now < at + FREE_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn life(node: &str, generation: u64) -> Life {
        Life {
            node: node.parse().unwrap(),
            generation,
        }
    }

    const START: Time = Duration::from_secs(1_000);

    #[test]
    fn a_wrong_clock_at_one_start_does_not_doom_a_name() {
        let mut lives = LatestLives::default();
        let far = life("n1", u64::MAX);
        lives.arrived(&far);
        let right = life("n1", 1_795_261_356_000);
        // As long as it is here, and for a while after.
        assert!(lives.is_superseded(START + 10 * FREE_AFTER, &right));
        lives.departed(START, &far);
        assert!(lives.is_superseded(START + FREE_AFTER - Duration::from_millis(1), &right));
        assert!(!lives.is_superseded(START + FREE_AFTER, &right));
        lives.arrived(&right);
        assert!(
            lives.is_superseded(START, &life("n1", right.generation - 1)),
            "the rule goes on from there"
        )
    }

    #[test]
    fn a_newer_life_ends_the_older_one_and_the_end_of_that_changes_nothing() {
        let mut lives = LatestLives::default();
        lives.arrived(&life("n1", 5));
        lives.arrived(&life("n1", 7));
        lives.arrived(&life("n1", 6));
        assert!(lives.is_superseded(START, &life("n1", 6)) && !lives.is_superseded(START, &life("n1", 7)));
        lives.departed(START, &life("n1", 5));
        lives.departed(START, &life("n1", 7));
        // It is back, and its earlier farewell does not count.
        lives.arrived(&life("n1", 7));
        assert!(lives.is_superseded(START + 2 * FREE_AFTER, &life("n1", 6)));
    }

    #[test]
    fn an_operator_frees_the_name_of_a_life_that_is_gone_and_no_other() {
        let mut lives = LatestLives::default();
        lives.arrived(&life("n1", 9));
        lives.free_name(&life("n1", 9));
        assert!(lives.is_superseded(START, &life("n1", 8)), "it is arrived");
        lives.departed(START, &life("n1", 9));
        lives.free_name(&life("n1", 7));
        assert!(lives.is_superseded(START, &life("n1", 8)));
        lives.free_name(&life("n1", 9));
        assert!(!lives.is_superseded(START, &life("n1", 8)));
    }

    #[test]
    fn names_of_those_who_are_gone_do_not_pile_up() {
        let mut lives = LatestLives::default();
        lives.arrived(&life("stays", 1));
        for n in 0..DEPARTED_MAX + 100 {
            let life = life(&format!("n{n}"), 1);
            lives.arrived(&life);
            lives.departed(START + Duration::from_millis(n as u64), &life);
        }
        assert_eq!(lives.newest.len(), DEPARTED_MAX + 1);
        assert!(lives.is_superseded(START, &life("stays", 0)) && !lives.is_superseded(START, &life("n0", 0)));
        let late = life("late", 1);
        lives.arrived(&late);
        lives.departed(START + 2 * FREE_AFTER, &late);
        assert_eq!(lives.newest.len(), 2);
    }
}
