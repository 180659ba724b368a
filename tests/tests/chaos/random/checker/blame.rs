//! Decides when a node process counts as failed, which excuses a match for losing what that process held. It has failed if:
//!
//! - It was killed.
//! - It is silent: a fault keeps it from renewing its lease, **and** some running node cannot reach it. One of the two is never enough.
//! - It drained, and a fault kept it from handing everything over.

use rookery_test_proxy::Trouble;

use super::super::plan::{Fault, name};
use super::super::record::{End, Holder, Life, Ms, Record};
use super::DRAIN_DEADLINE_MS;

/// How old a node's last lease renewal must be before the node may count as failed. A node renews every 2.5 s, so a younger renewal is no
/// evidence of failure.
const UNRENEWED_MS: Ms = 3_000;

/// How old the last lease renewal of a CPU-starved node must be before it may count as failed. Such a node usually renews late, so it must
/// miss a whole renewal.
const STARVED_UNRENEWED_MS: Ms = 6_000;

/// A node's lease of 10 s, less the 3 s that can pass between a renewal and its commit.
const LEASE_MS: Ms = 7_000;

/// A margin for a statement's running time, because a statement does not see a lease renewal that is committed while it runs.
const STATEMENT_MS: Ms = 250;

/// How long the cluster may need to recover after a fault. Nodes retry their seeds every 10 s, and notice sooner that the database is back.
pub(super) const RECOVERY_MS: Ms = 13_000;

/// How long before its deadline a draining node gives up its matches.
const GIVES_UP_MS: Ms = 2_000;

/// The interval at which the checker samples the run's timeline. No fault is shorter, so none falls between two samples.
const MOMENT_MS: usize = 100;

pub(super) fn life_of<'a>(record: &'a Record, holder: &Holder) -> Option<&'a Life> {
    let is_it = |life: &&Life| name(life.node) == holder.name && life.started <= holder.generation;
    record.lives.iter().filter(is_it).max_by_key(|life| life.started)
}

pub(super) fn has_failed(record: &Record, holder: &Holder, at: Ms) -> bool {
    let Some(life) = life_of(record, holder) else {
        return false;
    };
    match &life.end {
        Some((end, End::Killed | End::Crashed(_))) if *end <= at => true,
        Some((end, End::Left)) if *end <= at => could_not_drain(record, life, *end),
        _ => is_silent(record, holder, life.node, at) || could_not_drain(record, life, at),
    }
}

/// Whether a database fault has made this node process's lease expire by `at`.
pub(super) fn lease_ran_out(record: &Record, holder: &Holder, at: Ms) -> bool {
    let renewed = last_renewal(record, holder, at);
    let lacked_store = |life: &Life| any_fault(record, renewed, at, |fault| takes_store(fault, life.node));
    renewed + LEASE_MS <= at && life_of(record, holder).is_some_and(lacked_store)
}

fn last_renewal(record: &Record, holder: &Holder, at: Ms) -> Ms {
    let renewals = record.stored.renewals.iter().filter(|(of, _)| of == holder);
    let renewals = renewals.flat_map(|(_, times)| times.iter().copied());
    let renewed = renewals.filter(|renewed| renewed + STATEMENT_MS <= at).max();
    renewed.unwrap_or(holder.generation)
}

fn is_silent(record: &Record, holder: &Holder, node: usize, at: Ms) -> bool {
    let renewed = last_renewal(record, holder, at);
    let mut faults = record.spans.iter().filter(|span| span.overlaps(renewed, at));
    let is_unrenewed = faults.any(|span| match &span.fault {
        Fault::Starve(of) => *of == node && renewed + STARVED_UNRENEWED_MS <= at,
        fault => (pauses(fault, node) || takes_store(fault, node)) && renewed + UNRENEWED_MS <= at,
    });
    let mut moments = (renewed.min(at.saturating_sub(RECOVERY_MS))..=at).step_by(MOMENT_MS);
    is_unrenewed && moments.any(|moment| is_unheard(record, node, moment))
}

/// Whether some running node can reach `node` neither directly nor through a third node. Those are the two ways in which nodes probe each
/// other.
fn is_unheard(record: &Record, node: usize, at: Ms) -> bool {
    let is_paused = |node| any_fault(record, at, at, |fault| pauses(fault, node));
    let is_up = |life: &&Life| life.started <= at && life.end.as_ref().is_none_or(|(end, _)| *end > at);
    let running = record.lives.iter().filter(is_up).map(|life| life.node);
    let peers: Vec<usize> = running.filter(|peer| *peer != node && !is_paused(*peer)).collect();
    let is_linked = |one, other| !any_fault(record, at, at, |fault| parts(fault, one, other));
    let hears = |peer: &usize| {
        let mut thirds = peers.iter();
        thirds.any(|third| is_linked(node, *third) && (third == peer || is_linked(*third, *peer)))
    };
    is_paused(node) || !peers.iter().all(hears)
}

/// Whether a draining node had an excuse at `at` for not handing everything over: it had no healthy peer, or faults delayed it until its
/// deadline.
fn could_not_drain(record: &Record, life: &Life, at: Ms) -> bool {
    let Some(since) = life.drained.filter(|since| *since <= at) else {
        return false;
    };
    let (node, from) = (life.node, since.saturating_sub(RECOVERY_MS));
    let is_sound = |peer: &&Life| {
        let hinders = |fault: &Fault| {
            let hits = |node| pauses(fault, node) || takes_store(fault, node);
            hits(node) || hits(peer.node) || parts(fault, node, peer.node)
        };
        let left = peer.drained.or(peer.end.as_ref().map(|(end, _)| *end));
        // A node's readiness takes a moment to reach the others.
        let stays = peer.ready.is_some_and(|ready| ready + 2_000 < since) && left.is_none_or(|left| left > at);
        peer.node != node && stays && !any_fault(record, from, at, hinders)
    };
    let is_disturbance = |fault: &Fault| match fault {
        Fault::Drain(of, _) => *of != node,
        Fault::Upgrade | Fault::Moves | Fault::SlowRebuild(_) => false,
        _ => true,
    };
    let is_late = at + GIVES_UP_MS >= since + DRAIN_DEADLINE_MS;
    !record.lives.iter().any(|peer| is_sound(&peer)) || is_late && any_fault(record, from, at, is_disturbance)
}

pub(super) fn any_fault(record: &Record, from: Ms, until: Ms, is_it: impl Fn(&Fault) -> bool) -> bool {
    let mut spans = record.spans.iter();
    spans.any(|span| span.overlaps(from, until) && is_it(&span.fault))
}

fn pauses(fault: &Fault, node: usize) -> bool {
    [Fault::Stop(node), Fault::Starve(node), Fault::Stall].contains(fault)
}

pub(super) fn takes_store(fault: &Fault, node: usize) -> bool {
    matches!(fault, Fault::Store(nodes, trouble) if nodes.contains(&node) && *trouble != Trouble::Slow)
}

/// Whether the fault disconnects these two nodes. Cutting either direction is enough.
fn parts(fault: &Fault, one: usize, other: usize) -> bool {
    matches!(fault, Fault::Cut(_, links) if links.contains(&(one, other)) || links.contains(&(other, one)))
}
