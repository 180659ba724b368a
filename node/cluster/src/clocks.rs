//! Measures the offset of the other nodes' wall clocks from this node's.
//!
//! Correctness never depends on wall clocks: leases use the database's clock, timeouts use monotonic clocks, and a seat
//! belongs to whoever claimed it last. But people compare the nodes' logs, clients are told a node's time, and tokens
//! issued by a node whose clock is more than five minutes off expire early or late on the others. So the difference is
//! measured, and logged if it is too large.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use rookery_base::beat;
use rookery_gossip::Member;
use rookery_protocol::NodeName;
use rookery_protocol::peer::{PeerAnswer, PeerRequest};

use super::member::LocalMember;
use super::peers::Peers;
use crate::context::NodeContext;

/// How often other nodes are asked for their time.
const ASK_EVERY: Duration = Duration::from_secs(15);

/// How many nodes whose clocks were in sync are rechecked each round. A node whose own clock jumped can detect that from any of them.
const ASKED_AGAIN_MAX: usize = 4;

/// The timeout for asking a node for its time. A measurement can be off by half of the round trip, so slower answers are ignored.
const ANSWERED_WITHIN: Duration = Duration::from_millis(500);

/// The smallest clock offset between two nodes that is logged. NTP keeps clocks within a few milliseconds.
pub const APART_MS: u64 = 2_000;

/// The last measured clock offset of each node; positive if its clock is ahead of ours.
#[derive(Debug, Default)]
struct Differences {
    by_node: BTreeMap<NodeName, i64>,
    /// The round-robin position among the nodes whose clocks were in sync, at which the next round continues.
    turn: usize,
}

/// Whether a new measurement shows a node's clock going out of sync or back into sync. Used for logging.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    None,
    Apart,
    Together,
}

impl Differences {
    /// Splits the nodes into those whose clocks this round measures, and those that it measures only if it finds a change.
    fn plan(&mut self, names: Vec<NodeName>) -> (Vec<NodeName>, Vec<NodeName>) {
        let has_agreed = |name: &NodeName| self.by_node.get(name).is_some_and(|ahead_ms| !is_apart(*ahead_ms));
        let (mut agreed, mut asked): (Vec<_>, Vec<_>) = names.into_iter().partition(has_agreed);
        let first = self.turn % agreed.len().max(1);
        self.turn = first + ASKED_AGAIN_MAX;
        agreed.rotate_left(first);
        asked.extend(agreed.drain(..agreed.len().min(ASKED_AGAIN_MAX)));
        (asked, agreed)
    }

    fn note(&mut self, node: NodeName, ahead_ms: i64) -> Change {
        let before = self.by_node.insert(node, ahead_ms).is_some_and(is_apart);
        match (before, is_apart(ahead_ms)) {
            (false, true) => Change::Apart,
            (true, false) => Change::Together,
            (true, true) | (false, false) => Change::None,
        }
    }

    fn largest_ms(&self) -> u64 {
        self.by_node
            .values()
            .map(|ahead_ms| ahead_ms.unsigned_abs())
            .max()
            .unwrap_or(0)
    }
}

fn is_apart(ahead_ms: i64) -> bool {
    ahead_ms.unsigned_abs() >= APART_MS
}

/// Estimates how far another node's clock is ahead. Its response carried `theirs_ms`, had the round trip `took`, and came at `ours_ms`.
fn ahead_ms(theirs_ms: u64, ours_ms: u64, took: Duration) -> i64 {
    let then_ms = ours_ms.saturating_sub(took.as_millis() as u64 / 2);
    i64::try_from(i128::from(theirs_ms) - i128::from(then_ms)).unwrap_or(i64::MAX)
}

/// Measures the clocks of the other nodes.
pub struct Clocks {
    context: Arc<NodeContext>,
    member: Arc<LocalMember>,
    peers: Peers,
    differences: Mutex<Differences>,
}

impl Clocks {
    pub fn start(context: &Arc<NodeContext>, member: &Arc<LocalMember>, peers: &Peers) -> Arc<Self> {
        let clocks = Arc::new(Self {
            context: Arc::clone(context),
            member: Arc::clone(member),
            peers: peers.clone(),
            differences: Mutex::default(),
        });
        context.spawn(Arc::clone(&clocks).run());
        clocks
    }

    /// How far the clock of a node is ahead of this one's, in milliseconds.
    pub fn ahead_ms(&self, node: &NodeName) -> Option<i64> {
        self.differences().by_node.get(node).copied()
    }

    /// Records a node's clock offset from the response to some other request, whose round trip was at most `took`. It is recorded only if
    /// the clock has gone into or out of sync, which the regular rounds might take minutes to notice.
    pub fn overhear(&self, node: &NodeName, theirs_ms: u64, took: Duration) {
        let ahead_ms = ahead_ms(theirs_ms, self.context.unix_ms(), took);
        if took <= ANSWERED_WITHIN && self.ahead_ms(node).is_some_and(is_apart) != is_apart(ahead_ms) {
            self.note(node.clone(), ahead_ms);
        }
    }

    async fn run(self: Arc<Self>) {
        // The first measurement comes soon after the start, as that is when somebody looks at it.
        tokio::time::sleep(ASK_EVERY / 5).await;
        loop {
            self.measure().await;
            beat::within(ASK_EVERY).await;
        }
    }

    async fn measure(&self) {
        let members = self.context.cluster().members().borrow().clone();
        let name_of = |member: &Member| member.peer.node.as_str().parse::<NodeName>().ok();
        let mut names: Vec<NodeName> = members.iter().filter_map(name_of).collect();
        names.retain(|name| *name != self.context.local().name);
        self.differences().by_node.retain(|name, _| names.contains(name));
        names.retain(|name| self.member.is_alive(name));
        let (asked, others) = self.differences().plan(names);
        if self.ask(asked).await {
            self.ask(others).await;
        }
        let largest_s = self.differences().largest_ms() / 1_000;
        let gauge = &self.context.metrics().clock_difference_s;
        gauge.set(i64::try_from(largest_s).unwrap_or(i64::MAX));
    }

    /// Measures the clocks of these nodes. Returns whether any of them has gone into or out of sync.
    async fn ask(&self, names: Vec<NodeName>) -> bool {
        let mut has_changed = false;
        for name in names {
            let asked = Instant::now();
            let answer = self
                .peers
                .ask_other(&name, &PeerRequest::Summary, ANSWERED_WITHIN)
                .await;
            if let Ok(PeerAnswer::Summary(summary)) = answer
                && let Some(theirs_ms) = summary.unix_ms
            {
                let ahead_ms = ahead_ms(theirs_ms, self.context.unix_ms(), asked.elapsed());
                has_changed |= self.note(name, ahead_ms) != Change::None;
            }
        }
        has_changed
    }

    fn note(&self, node: NodeName, ahead_ms: i64) -> Change {
        let change = self.differences().note(node.clone(), ahead_ms);
        match change {
            Change::Apart => tracing::warn!(
                %node,
                ahead_ms,
                "the clocks of this node and another one are apart: have both set by NTP"
            ),
            Change::Together => tracing::info!(%node, ahead_ms, "the clocks of this node and another one agree again"),
            Change::None => {}
        }
        change
    }

    fn differences(&self) -> MutexGuard<'_, Differences> {
        self.differences.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_asks_new_nodes_and_those_that_are_apart_and_the_others_in_turn() {
        let names: Vec<NodeName> = "abcdefgh"
            .chars()
            .map(|name| name.to_string().parse().unwrap())
            .collect();
        let mut differences = Differences::default();
        for (name, ahead_ms) in names.iter().zip([0, 0, 0, 0, 0, 0, 9_000]) {
            differences.note(name.clone(), ahead_ms);
        }
        let text = |names: Vec<NodeName>| names.iter().map(NodeName::as_str).collect::<String>();
        for round in [("ghabcd", "ef"), ("ghefab", "cd"), ("ghcdef", "ab")] {
            let (asked, others) = differences.plan(names.clone());
            assert_eq!((&*text(asked), &*text(others)), round);
        }
    }

    #[test]
    fn a_difference_is_what_is_left_when_the_way_of_the_answer_is_taken_off() {
        let took = Duration::from_millis(40);
        for (theirs_ms, ahead) in [(10_000, 0), (10_007, 7), (70_000, 60_000), (4_000, -6_000)] {
            assert_eq!(ahead_ms(theirs_ms, 10_020, took), ahead);
        }
        assert_eq!(ahead_ms(u64::MAX, 0, took), i64::MAX);
    }

    #[test]
    fn clocks_that_drift_apart_are_said_once_and_so_is_that_they_agree_again() {
        let node = || "b".parse::<NodeName>().unwrap();
        let mut differences = Differences::default();
        let said = [0, 1_999, -2_000, 9_000, 3, 2].map(|ahead_ms| differences.note(node(), ahead_ms));
        let (none, apart, together) = (Change::None, Change::Apart, Change::Together);
        assert_eq!(said, [none, none, apart, none, together, none]);
        differences.note("c".parse().unwrap(), -70);
        assert_eq!(differences.largest_ms(), 70);
    }
}
