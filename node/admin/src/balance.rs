//! Plans the rebalancing of matches, backups and sessions between nodes, a few at a time. No IO: it is given each node's load, and returns
//! what each node should hand to which other. Only the leader runs it, so that no two nodes fill the same gap.
//!
//! Invariants: nothing moves while the nodes are within a quarter of their even share, or until they have been further apart for some time.
//! Once started, rebalancing continues until they are much closer than that, so it does not restart immediately. No move leaves the
//! receiver with more than the giver, and no backup moves into its owner's zone from another one. Each region is balanced separately:
//! nothing moves between regions, except a match that returns to the region in which it was created.
#![deny(clippy::disallowed_methods)]

// The driver reads the clock.
#[allow(clippy::disallowed_methods)]
pub mod task;

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::NodeName;
use rookery_protocol::peer::{Holdings, Shed};

/// How long the load must be uneven, with unchanged membership, before rebalancing starts. Most steps of a rolling restart come sooner.
const UNEVEN_FOR_MS: u64 = 10_000;

/// The most matches that one node sends back to their regions in a round.
const HOMEWARD_MAX: u64 = 32;

/// Each node's load: its matches, backups and sessions.
pub type Survey = BTreeMap<NodeName, Holdings>;
/// One round of rebalancing: what each node is to hand to other nodes.
pub type Plan = BTreeMap<NodeName, Vec<Shed>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Matches,
    Backups,
    Sessions,
}

impl Kind {
    const ALL: [Self; 3] = [Self::Matches, Self::Backups, Self::Sessions];

    /// Two lower bounds for this kind of load: the deviation from an even share that is always tolerated, and how many a node may always
    /// give away per round.
    fn floors(self) -> (u64, u64) {
        match self {
            Self::Matches => (2, 4),
            Self::Backups => (4, 8),
            Self::Sessions => (8, 20),
        }
    }

    fn counts(self, survey: &Survey) -> BTreeMap<&NodeName, u64> {
        let own = |holdings: &Holdings| match self {
            Self::Matches => holdings.matches,
            Self::Backups => 0,
            Self::Sessions => holdings.sessions,
        };
        let mut counts: BTreeMap<_, _> = survey.iter().map(|(name, holdings)| (name, own(holdings))).collect();
        for (name, count) in survey
            .values()
            .filter(|_| self == Self::Backups)
            .flat_map(|holdings| &holdings.backups)
        {
            counts.entry(name).and_modify(|sum| *sum += count);
        }

        counts
    }

    fn is_uneven(self, survey: &Survey) -> bool {
        let counts = self.counts(survey);
        let (total, nodes) = (counts.values().sum::<u64>(), counts.len() as u64);
        let allowed = (total / 4).max(self.floors().0 * nodes);
        counts.values().any(|count| (count * nodes).abs_diff(total) > allowed)
    }
}

/// The state of automatic rebalancing, which decides when a round is due.
#[derive(Debug, Default)]
pub(crate) struct Balance {
    /// For each kind of load, since when it has been uneven or is being rebalanced.
    since_ms: BTreeMap<Kind, u64>,
    /// Since when there are matches that could return to their regions.
    abroad_since_ms: Option<u64>,
}

impl Balance {
    /// Returns the plan for the next round of rebalancing. The caller must start with a new [`Balance`] whenever the membership changes.
    pub(crate) fn step(&mut self, now_ms: u64, survey: &Survey) -> Plan {
        let (mut plan, afterwards) = homeward(survey);
        self.abroad_since_ms = (!plan.is_empty()).then(|| self.abroad_since_ms.unwrap_or(now_ms));
        if self
            .abroad_since_ms
            .is_some_and(|since_ms| now_ms < since_ms + UNEVEN_FOR_MS)
        {
            plan.clear();
        }
        let (regions, mut due) = (by_region(&afterwards), Vec::new());
        for kind in Kind::ALL {
            let since_ms = *self.since_ms.entry(kind).or_insert(now_ms);
            let is_due = now_ms >= since_ms + UNEVEN_FOR_MS;
            if is_due && !round(&regions, &[kind]).is_empty() {
                due.push(kind);
            } else if is_due || !regions.iter().any(|region| kind.is_uneven(region)) {
                self.since_ms.remove(&kind);
            }
        }
        followed_by(plan, round(&regions, &due))
    }
}

/// Plans a round of rebalancing immediately, at an operator's request. The plan is empty if the nodes are as even as they can get.
pub(crate) fn round_now(survey: &Survey) -> Plan {
    let (plan, afterwards) = homeward(survey);
    followed_by(plan, round(&by_region(&afterwards), &Kind::ALL))
}

/// Plans the return of matches to their regions, each to the emptiest node there that has room. Also returns the survey without the
/// matches that can return, so that those are not spread over the region that they are about to leave.
fn homeward(survey: &Survey) -> (Plan, Survey) {
    let (mut plan, mut afterwards) = (Plan::new(), survey.clone());
    let mut given: BTreeMap<&NodeName, u64> = BTreeMap::new();
    for (from, holdings) in survey {
        let (mut orders, mut left) = (BTreeMap::<_, u64>::new(), HOMEWARD_MAX);
        for (region, count) in &holdings.abroad {
            let takes = |name: &&NodeName| survey[*name].has_room && survey[*name].region.as_ref() == Some(region);
            let takers = Vec::from_iter(survey.keys().filter(takes));
            if let Some(own) = afterwards.get_mut(from).filter(|_| !takers.is_empty()) {
                own.matches = own.matches.saturating_sub(*count);
            }
            for _ in 0..left.min(*count) {
                let load = |name: &&NodeName| survey[*name].matches + given.get(name).unwrap_or(&0);
                let Some(to) = takers.iter().copied().min_by_key(load) else {
                    break;
                };
                *given.entry(to).or_default() += 1;
                *orders.entry(to.clone()).or_default() += 1;
                left -= 1;
            }
        }
        for (to, count) in orders {
            plan.entry(from.clone()).or_default().push(Shed::Abroad { to, count });
        }
    }
    (plan, afterwards)
}

fn followed_by(mut plan: Plan, more: Plan) -> Plan {
    for (node, orders) in more {
        plan.entry(node).or_default().extend(orders);
    }
    plan
}

/// Splits the survey into one per region. Nodes without a region form one group.
fn by_region(survey: &Survey) -> Vec<Survey> {
    let mut regions: BTreeMap<_, Survey> = BTreeMap::new();
    for (name, holdings) in survey {
        let region = regions.entry(&holdings.region).or_default();
        region.insert(name.clone(), holdings.clone());
    }
    regions.into_values().collect()
}

fn round(regions: &[Survey], kinds: &[Kind]) -> Plan {
    regions.iter().flat_map(|region| round_within(region, kinds)).collect()
}

fn round_within(survey: &Survey, kinds: &[Kind]) -> Plan {
    let mut plan = Plan::new();
    let mut are_matches_moving = false;
    for &kind in kinds {
        // A move changes the match's backup.
        if kind == Kind::Backups && are_matches_moving {
            continue;
        }
        for ((node, from, to), count) in transfers(survey, kind) {
            let (from, to) = (from.clone(), to.clone());
            are_matches_moving |= kind == Kind::Matches;
            plan.entry(node.clone()).or_default().push(match kind {
                Kind::Matches => Shed::Matches { to, count },
                Kind::Backups => Shed::Backups { from, to, count },
                Kind::Sessions => Shed::Sessions { to, count },
            });
        }
    }
    plan
}

/// Plans the moves of one kind of load, as counts by (executing node, source, destination). Each move goes from the fullest node to the
/// emptiest one that can take it.
fn transfers(survey: &Survey, kind: Kind) -> BTreeMap<(&NodeName, &NodeName, &NodeName), u64> {
    let mut counts = kind.counts(survey);
    let close_enough = (counts.values().sum::<u64>() / counts.len().max(1) as u64 / 10).max(1);
    let mut allowance: BTreeMap<_, _> = counts
        .iter()
        .map(|(name, count)| (*name, kind.floors().1.max(count / 20)))
        .collect();
    let pairs = survey.iter().flat_map(|(owner, holdings)| {
        holdings
            .backups
            .iter()
            .map(move |(backup, count)| ((owner, backup), *count))
    });
    let mut backups: BTreeMap<_, _> = pairs.collect();
    let takers: BTreeSet<&NodeName> = survey.keys().filter(|name| survey[*name].has_room).collect();
    let shares_zone = |a: &NodeName, b: &NodeName| survey[a].zone.is_some() && survey[a].zone == survey[b].zone;
    let mut transfers = BTreeMap::new();
    while let Some(&from) = allowance.keys().max_by_key(|name| counts[*name]) {
        let mut emptier: Vec<&NodeName> = takers
            .iter()
            .copied()
            .filter(|to| counts[to] + close_enough < counts[from])
            .collect();
        emptier.sort_by_key(|to| counts[to]);
        let carrier = |to: &NodeName| match kind {
            Kind::Matches | Kind::Sessions => Some(from),
            Kind::Backups => survey.keys().find(|owner| {
                let has_one = backups.get(&(*owner, from)).is_some_and(|count| *count > 0);
                has_one && *owner != to && (!shares_zone(owner, to) || shares_zone(owner, from))
            }),
        };
        let found = emptier.into_iter().find_map(|to| Some((carrier(to)?, to)));
        let (Some((node, to)), Some(left @ 1..)) = (found, allowance.get_mut(from)) else {
            allowance.remove(from);
            continue;
        };
        *left -= 1;
        if kind == Kind::Backups {
            backups.entry((node, from)).and_modify(|count| *count -= 1);
        }
        counts.entry(from).and_modify(|count| *count -= 1);
        counts.entry(to).and_modify(|count| *count += 1);
        *transfers.entry((node, from, to)).or_default() += 1;
        // A node that is given something gives nothing in the same round.
        allowance.remove(to);
    }
    transfers
}

#[cfg(test)]
mod tests;
