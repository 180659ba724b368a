//! Decides on which nodes zones run: where missing zones are placed, and which zones move when nodes join or leave.
//!
//! It does no IO: [`Placement`] takes the configured zones, their rows and the nodes, and returns orders, a few at a time. The leader runs
//! it. It is safe even if two nodes run it at once: a zone is placed by inserting a row under its unique name, and moved by a
//! compare-and-swap on its epoch.
//!
//! Not here: the zones of a dead node. Their rows stay, and the node that takes them over continues from the saved state. A zone is missing
//! only if there is no live row with its name.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, VecDeque};

use rookery_protocol::{MatchId, NodeLife, NodeName};

/// The most zones that are being placed at once. Each needs a database row, a compiled module and a call of its `start`.
pub(crate) const PLACED_AT_ONCE: usize = 16;

/// The most missing zones that one observation of the cluster queues for placement. Queued zones are placed as earlier ones succeed.
const PLACED_IN_A_ROUND: usize = 256;

/// The most zones that are being moved at once. Each is paused for a moment.
pub(crate) const MOVED_AT_ONCE: usize = 2;

/// Zones are rebalanced only after the set of nodes was unchanged for this long, so that nodes that join together are handled together.
pub(crate) const SETTLED_AFTER_MS: u64 = 3_000;

/// The initial backoff before retrying a zone that failed to start or ended soon after. It doubles with each failure.
const RETRY_MS_MIN: u64 = 1_000;
const RETRY_MS_MAX: u64 = 60_000;

/// A zone that has run for this long counts as started, and its failures are cleared.
const STABLE_AFTER_MS: u64 = 60_000;

/// A configured zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WantedZone {
    /// Why the zone cannot be placed now, for example because its module is not published. `None` if it can.
    pub why_not: Option<String>,
}

/// The database row of a zone's live match.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placed {
    pub match_id: MatchId,
    pub owner: NodeLife,
    /// The row's status is `running`.
    pub is_running: bool,
}

/// A node that may have zones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Host {
    pub generation: u64,
    /// Whether the node may be given zones: it is ready, and in the region chosen for zones. Zones are moved away from other nodes.
    pub takes_zones: bool,
    /// How many matches the node owns, as last reported. Of two nodes with equally many zones, the less loaded gets the next.
    pub load: u64,
}

/// The input for zone placement: the configured zones, their database rows and the nodes. Zones are named `<world>/<zone>`.
#[derive(Debug, Clone, Default)]
pub struct Situation {
    pub zones: BTreeMap<String, WantedZone>,
    pub rows: BTreeMap<String, Placed>,
    pub nodes: BTreeMap<NodeName, Host>,
}

/// An event that drives the zone placement state machine.
#[derive(Debug)]
pub enum Input {
    /// The current state of zones and nodes. It is supplied at least once a second while this node is the leader.
    Observed(Situation),
    /// The outcome of an [`Order::Place`].
    Placed { zone: String, outcome: Result<(), String> },
    /// The outcome of an [`Order::Move`].
    Moved { zone: String, outcome: Result<(), String> },
    /// Another node has become the leader. Orders that are in progress are no longer tracked.
    Deposed,
}

/// What the driver must do. Each order is answered by [`Input::Placed`] or [`Input::Moved`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Order {
    Place {
        zone: String,
        on: NodeLife,
    },
    Move {
        zone: String,
        match_id: MatchId,
        from: NodeLife,
        to: NodeLife,
        cause: Cause,
    },
}

/// Why a zone moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// Its node is draining, or is in another region.
    Drain,
    /// Its node has more zones than others.
    Uneven,
}

/// A zone's consecutive failures, and when to retry it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Failure {
    times: u32,
    retry_at_ms: u64,
    why: String,
}

impl Failure {
    /// Records one more failure after `before`, doubling the backoff.
    fn after(before: Option<&Failure>, now_ms: u64, why: String) -> Self {
        let times = before.map_or(0, |before| before.times).saturating_add(1);
        let wait_ms = RETRY_MS_MIN.saturating_mul(1 << (times - 1).min(16)).min(RETRY_MS_MAX);
        Self {
            times,
            retry_at_ms: now_ms + wait_ms,
            why,
        }
    }
}

/// The state machine that places zones on nodes and moves them. It runs on the leader.
#[derive(Debug, Default)]
pub struct Placement {
    /// Zones that are being placed, and on which node.
    placing: BTreeMap<String, NodeName>,
    /// The zones that were missing in the last observation and are queued for placement, each with its chosen node.
    waiting: VecDeque<(String, NodeLife)>,
    /// Zones that are being moved: from which node, and to which.
    moving: BTreeMap<String, (NodeName, NodeName)>,
    /// The time of placement of each zone that has not yet run for [`STABLE_AFTER_MS`].
    placed_ms: BTreeMap<String, u64>,
    failures: BTreeMap<String, Failure>,
    move_failures: BTreeMap<String, Failure>,
    /// The nodes in the last observation, each with its generation and whether it takes zones.
    nodes: BTreeMap<NodeName, (u64, bool)>,
    nodes_since_ms: u64,
}

impl Placement {
    /// Takes one input, and appends what the driver must do.
    pub(crate) fn step(&mut self, now_ms: u64, input: Input, out: &mut Vec<Order>) {
        match input {
            Input::Observed(situation) => self.observe(now_ms, &situation, out),
            Input::Placed { zone, outcome } => {
                if self.placing.remove(&zone).is_none() {
                    return;
                }
                match outcome {
                    Ok(()) => {
                        self.placed_ms.insert(zone, now_ms);
                        self.place_waiting(out);
                    }
                    Err(why) => {
                        self.waiting.clear();
                        let failure = Failure::after(self.failures.get(&zone), now_ms, why);
                        self.failures.insert(zone, failure);
                    }
                }
            }
            Input::Moved { zone, outcome } => {
                if self.moving.remove(&zone).is_none() {
                    return;
                }
                match outcome {
                    Ok(()) => drop(self.move_failures.remove(&zone)),
                    Err(why) => {
                        let failure = Failure::after(self.move_failures.get(&zone), now_ms, why);
                        self.move_failures.insert(zone, failure);
                    }
                }
            }
            Input::Deposed => *self = Self::default(),
        }
    }

    /// Whether a zone is being moved.
    pub(crate) fn is_moving(&self, zone: &str) -> bool {
        self.moving.contains_key(zone)
    }

    /// The zones that are being moved.
    pub(crate) fn moving(&self) -> impl Iterator<Item = &str> {
        self.moving.keys().map(String::as_str)
    }

    /// The zones that failed to start or ended soon, each with the reason.
    pub(crate) fn failures(&self) -> impl Iterator<Item = (&str, &str)> {
        self.failures
            .iter()
            .map(|(zone, failure)| (zone.as_str(), failure.why.as_str()))
    }

    fn observe(&mut self, now_ms: u64, situation: &Situation, out: &mut Vec<Order>) {
        let nodes: BTreeMap<NodeName, (u64, bool)> = situation
            .nodes
            .iter()
            .map(|(name, host)| (name.clone(), (host.generation, host.takes_zones)))
            .collect();
        if nodes != self.nodes {
            self.nodes = nodes;
            self.nodes_since_ms = now_ms;
        }
        self.record_ends(now_ms, situation);
        let mut counts = self.counts(situation);
        self.find_missing(now_ms, situation, &mut counts);
        self.place_waiting(out);
        self.move_away(now_ms, situation, &mut counts, out);
        self.rebalance(now_ms, situation, &mut counts, out);
    }

    /// Records zones that ended soon after they were placed, and clears the failures of those that are stable.
    fn record_ends(&mut self, now_ms: u64, situation: &Situation) {
        let is_known = |zone: &String| situation.zones.contains_key(zone);
        self.failures.retain(|zone, _| is_known(zone));
        self.move_failures.retain(|zone, _| situation.rows.contains_key(zone));
        let placed = std::mem::take(&mut self.placed_ms);
        for (zone, placed_ms) in placed.into_iter().filter(|(zone, _)| is_known(zone)) {
            let is_live = situation.rows.contains_key(&zone);
            if now_ms >= placed_ms + STABLE_AFTER_MS {
                if is_live {
                    self.failures.remove(&zone);
                }
            } else if is_live {
                self.placed_ms.insert(zone, placed_ms);
            } else {
                let why = "it ended soon after it began".to_owned();
                let failure = Failure::after(self.failures.get(&zone), now_ms, why);
                self.failures.insert(zone, failure);
            }
        }
    }

    /// How many zones each node has, or is about to have.
    fn counts(&self, situation: &Situation) -> BTreeMap<NodeName, u64> {
        let mut counts: BTreeMap<NodeName, u64> = situation.nodes.keys().map(|name| (name.clone(), 0)).collect();
        let mut add = |name: &NodeName| {
            if let Some(count) = counts.get_mut(name) {
                *count += 1;
            }
        };
        for (zone, row) in &situation.rows {
            match self.moving.get(zone) {
                // It counts for the node that it moves to, whichever node its row has by now.
                Some((_, to)) => add(to),
                None => add(&row.owner.name),
            }
        }
        for (zone, on) in &self.placing {
            if !situation.rows.contains_key(zone) {
                add(on);
            }
        }
        counts
    }

    fn find_missing(&mut self, now_ms: u64, situation: &Situation, counts: &mut BTreeMap<NodeName, u64>) {
        self.waiting.clear();
        for (zone, wanted) in &situation.zones {
            let waits = self
                .failures
                .get(zone)
                .is_some_and(|failure| now_ms < failure.retry_at_ms);
            let is_there = situation.rows.contains_key(zone) || self.placing.contains_key(zone);
            if is_there || wanted.why_not.is_some() || waits {
                continue;
            }
            if self.waiting.len() >= PLACED_IN_A_ROUND {
                return;
            }
            let Some(on) = least_loaded(situation, counts) else {
                return;
            };
            *counts.entry(on.name.clone()).or_default() += 1;
            self.waiting.push_back((zone.clone(), on));
        }
    }

    fn place_waiting(&mut self, out: &mut Vec<Order>) {
        while self.placing.len() < PLACED_AT_ONCE
            && let Some((zone, on)) = self.waiting.pop_front()
        {
            self.placing.insert(zone.clone(), on.name.clone());
            out.push(Order::Place { zone, on });
        }
    }

    /// Moves zones off nodes that should have none, because they are draining or in another region.
    fn move_away(
        &mut self,
        now_ms: u64,
        situation: &Situation,
        counts: &mut BTreeMap<NodeName, u64>,
        out: &mut Vec<Order>,
    ) {
        for (zone, row) in &situation.rows {
            let leaves = situation
                .nodes
                .get(&row.owner.name)
                .is_some_and(|host| !host.takes_zones);
            if !leaves || !self.may_move(now_ms, situation, zone, row) {
                continue;
            }
            if self.moving.len() >= MOVED_AT_ONCE {
                return;
            }
            let Some(to) = least_loaded(situation, counts) else {
                return;
            };
            self.move_zone((zone, row), to, Cause::Drain, counts, out);
        }
    }

    /// Moves zones until the nodes' zone counts differ by at most one.
    fn rebalance(
        &mut self,
        now_ms: u64,
        situation: &Situation,
        counts: &mut BTreeMap<NodeName, u64>,
        out: &mut Vec<Order>,
    ) {
        // Missing zones are placed on the nodes with the fewest, which may balance the nodes already.
        let all_run = situation
            .zones
            .iter()
            .filter(|(_, wanted)| wanted.why_not.is_none())
            .all(|(zone, _)| {
                let runs = situation.rows.get(zone).is_some_and(|row| row.is_running);
                runs || self.failures.contains_key(zone)
            });
        if !all_run || !self.placing.is_empty() || now_ms < self.nodes_since_ms + SETTLED_AFTER_MS {
            return;
        }
        while self.moving.len() < MOVED_AT_ONCE {
            let takes = |name: &&NodeName| situation.nodes.get(*name).is_some_and(|host| host.takes_zones);
            let most = counts.keys().filter(takes).map(|name| counts[name]).max().unwrap_or(0);
            let Some(to) = least_loaded(situation, counts) else {
                return;
            };
            let least = counts.get(&to.name).copied().unwrap_or(0);
            if most < least + 2 {
                return;
            }
            let candidate = situation.rows.iter().find(|(zone, row)| {
                let from = &row.owner.name;
                counts.get(from) == Some(&most) && takes(&from) && self.may_move(now_ms, situation, zone, row)
            });
            let Some((zone, row)) = candidate else { return };
            self.move_zone((zone, row), to, Cause::Uneven, counts, out);
        }
    }

    fn may_move(&self, now_ms: u64, situation: &Situation, zone: &str, row: &Placed) -> bool {
        let owner_lives = situation
            .nodes
            .get(&row.owner.name)
            .is_some_and(|host| host.generation == row.owner.generation);
        let waits = self
            .move_failures
            .get(zone)
            .is_some_and(|failure| now_ms < failure.retry_at_ms);
        row.is_running && owner_lives && !waits && !self.moving.contains_key(zone)
    }

    fn move_zone(
        &mut self,
        (zone, row): (&str, &Placed),
        to: NodeLife,
        cause: Cause,
        counts: &mut BTreeMap<NodeName, u64>,
        out: &mut Vec<Order>,
    ) {
        let from = row.owner.clone();
        if let Some(count) = counts.get_mut(&from.name) {
            *count = count.saturating_sub(1);
        }
        *counts.entry(to.name.clone()).or_default() += 1;
        self.moving
            .insert(zone.to_owned(), (from.name.clone(), to.name.clone()));
        out.push(Order::Move {
            zone: zone.to_owned(),
            match_id: row.match_id,
            from,
            to,
            cause,
        });
    }
}

/// The node with the fewest zones, and of several the one with the least load.
fn least_loaded(situation: &Situation, counts: &BTreeMap<NodeName, u64>) -> Option<NodeLife> {
    let hosts = situation.nodes.iter().filter(|(_, host)| host.takes_zones);
    let (name, host) = hosts.min_by_key(|(name, host)| (counts.get(*name).copied().unwrap_or(0), host.load, *name))?;
    Some(NodeLife {
        name: name.clone(),
        generation: host.generation,
    })
}

#[cfg(test)]
mod tests;
