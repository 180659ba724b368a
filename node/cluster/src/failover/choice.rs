//! Decides whether a node may write to the PostgreSQL primary that it has reached.
//!
//! Of two primaries, the one that an operator chose last wins. Otherwise the later timeline of the same database system wins. Timelines
//! only rank primaries: they do not show whether writes were lost.
//!
//! Invariant: nodes that know of each other's primaries never write to two different ones. No node returns to a primary that it has left,
//! unless an operator has chosen that primary since.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::NodeName;
use rookery_protocol::peer::failover::Primary;
use rookery_store::outranks;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Write,
    /// Leave this primary, because another one has replaced it.
    Leave,
    /// Stop writing, because there is another primary and neither outranks the other.
    Stop,
}

#[derive(Debug, Default)]
pub(super) struct Choice {
    /// The primary to which this node wrote last, or one that outranks it.
    best: Option<Primary>,
    left: BTreeSet<i64>,
    /// The primaries that other nodes reach, where they differ from ours. An entry stays when its node stops responding, since that primary
    /// may have writes that ours lacks.
    rivals: BTreeMap<NodeName, Primary>,
}

impl Choice {
    /// Decides whether this node may write to its primary `own`. The primaries in `others` must have answered their nodes between two
    /// answers of `own`, which proves that all were running at the same time.
    pub(super) fn judge(&mut self, own: Primary, others: impl IntoIterator<Item = (NodeName, Primary)>) -> Verdict {
        self.rivals.extend(others);
        self.rivals
            .retain(|_, rival| rival.instance != own.instance && !outranks(&own, rival));
        let before = self.best.filter(|best| best.instance != own.instance);
        if let Some(better) = before.iter().chain(self.rivals.values()).find(|it| outranks(it, &own)) {
            self.best = Some(*better);
            return Verdict::Leave;
        }
        if self.left.contains(&own.instance) && before.is_some_and(|before| !outranks(&own, &before)) {
            return Verdict::Leave;
        }
        if !self.rivals.is_empty() {
            return Verdict::Stop;
        }
        self.left.extend(before.map(|before| before.instance));
        self.best = Some(own);
        Verdict::Write
    }

    /// The names of the nodes that reach a different primary, separated by commas.
    pub(super) fn rivals(&self) -> String {
        Vec::from_iter(self.rivals.keys().map(NodeName::as_str)).join(", ")
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::Verdict::*;
    use super::*;

    fn primary(instance: i64, system: i64, timeline: u32, chosen_at_ms: u64) -> Primary {
        let timeline = (system > 0).then_some((system, timeline));
        Primary {
            instance,
            timeline,
            chosen_at_ms,
        }
    }

    fn of(node: usize, primary: Primary) -> (NodeName, Primary) {
        (format!("n{node}").parse().unwrap(), primary)
    }

    #[test]
    fn a_node_follows_restarts_promotions_and_moves_and_never_returns_by_itself() {
        let mut choice = Choice::default();
        for (reached, verdict) in [
            (primary(1, 1, 1, 0), Write),
            (primary(2, 1, 1, 0), Write),
            (primary(3, 1, 2, 0), Write),
            (primary(4, 1, 1, 0), Leave),
            (primary(5, 2, 1, 0), Write),
            (primary(3, 1, 2, 0), Leave),
            (primary(3, 1, 2, 9), Write),
        ] {
            assert_eq!(choice.judge(reached, []), verdict, "{reached:?}");
        }
    }

    #[test]
    fn a_rival_counts_also_when_its_node_is_silent() {
        for (rival, verdict) in [
            (primary(2, 1, 2, 0), Leave),
            (primary(2, 1, 1, 0), Stop),
            (primary(2, 0, 0, 0), Stop),
        ] {
            let (mut choice, own) = (Choice::default(), primary(1, 1, 1, 0));
            assert_eq!(choice.judge(own, [of(1, rival)]), verdict);
            assert_eq!(choice.judge(own, []), verdict);
        }
    }

    #[test]
    fn nodes_that_hear_each_other_write_to_one_primary_and_a_choice_ends_any_stop() {
        for seed in 0..2_000 {
            let mut rng = StdRng::seed_from_u64(seed);
            let mut servers = [1, 2, 3].map(|id| primary(id, rng.random_range(0..3), rng.random_range(1..4), 0));
            let mut nodes: [Choice; 3] = Default::default();
            for now_ms in 1..12 {
                let reached = [(); 3].map(|()| rng.random_range(0..3));
                let chosen = rng.random_bool(0.2).then_some(reached[0]);
                chosen.inspect(|chosen| servers[*chosen].chosen_at_ms = now_ms);
                let mut written = BTreeSet::new();
                for (node, own) in nodes.iter_mut().zip(reached) {
                    let verdict = node.judge(servers[own], (0..3).map(|node| of(node, servers[reached[node]])));
                    written.extend((verdict == Write).then_some(own));
                    let expected = chosen.map(|chosen| if chosen == own { Write } else { Leave });
                    assert_eq!(verdict, expected.unwrap_or(verdict), "seed {seed}");
                }
                assert!(written.len() <= 1, "seed {seed}");
            }
        }
    }
}
