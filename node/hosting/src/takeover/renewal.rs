//! Renews this node's lease in the database. While renewals fail, it asks other nodes (its witnesses) to vouch for it. This module does the
//! IO for `rookery_ownership::lease` and `rookery_ownership::quorum::Support`; both control the fence that lets matches send.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use rookery_base::beat;
use rookery_base::clock::boot_ms;
use rookery_cluster::member::node_id;
use rookery_executor::fence::Holds;
use rookery_ownership::lease::{Effect, Input, Lease};
use rookery_ownership::quorum::Support;
use rookery_protocol::NodeName;
use rookery_protocol::peer::{self, PeerAnswer, PeerRequest};
use rookery_store::Renewed;

use super::pause;
use crate::matches::Matches;

type SharedSupport = Arc<Mutex<Support<NodeName>>>;

/// Why a node's lease has ended for good.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lapse {
    /// Another process has registered under this node's name.
    Superseded,
    /// A SQLite file has lost writes.
    WentBack,
}

/// Renews the node's row, and with it the lease on the node's matches, until the node stops. `lapsed` is called if it must stop.
pub async fn keep_lease(matches: Arc<Matches>, asked_ms: u64, lapsed: impl Fn(Lapse)) {
    let (context, timing) = (&matches.context, matches.context.config().timing());
    let mut lease = Lease::new(asked_ms, timing.node);
    let term_ms = timing.unsupported_ms() - timing.node.margin_ms;
    let support = Arc::new(Mutex::new(Support::new(
        context.local().name.clone(),
        term_ms,
        asked_ms,
    )));
    matches.fence.open_until(lease.until_ms());
    context.spawn(pause::task::run(Arc::clone(&matches)));
    context.spawn(ask_witnesses(Arc::clone(&matches), Arc::clone(&support)));
    context.spawn(save_after_losses(Arc::clone(&matches)));
    let mut input = Input::Wake;
    let mut effects = Vec::new();
    // While this node wrote to another primary, its lease may have run out on the present one.
    let doubts = || context.store().clock_steps_total() + *context.store().losses().borrow();
    let mut doubted = doubts();
    while !matches.fence.is_sealed() {
        let seen = doubts();
        if std::mem::replace(&mut doubted, seen) != seen {
            lease.step(boot_ms(), Input::Doubted, &mut effects);
        }
        lease.step(boot_ms(), input, &mut effects);
        input = Input::Wake;
        for effect in effects.drain(..) {
            match effect {
                Effect::Renew { asked_ms } => input = renew(&matches, &support, asked_ms, &lapsed).await,
                Effect::Check { asked_ms } => input = check(&matches, asked_ms).await,
                Effect::Open { until_ms } => {
                    change(&matches, &support, Support::confirm);
                    matches.fence.open_until(until_ms);
                    tell_witnesses(&matches, &support);
                }
                Effect::Resume => {
                    tracing::info!("the lease holds again: matches go on");
                    matches.executor.lease_restored();
                }
            }
        }
        if let (Input::Wake, Some(wake_ms)) = (input, lease.next_wake_ms()) {
            tokio::time::sleep(Duration::from_millis(wake_ms.saturating_sub(boot_ms()))).await;
        }
    }
}

async fn save_after_losses(matches: Arc<Matches>) {
    let mut losses = matches.context.store().losses();
    while losses.changed().await.is_ok() {
        matches.executor.doubt_saves();
    }
}

/// Applies `step` to the state of the witnesses' support for this node, and updates the fence with the resulting expiry time.
fn change<T>(matches: &Matches, support: &SharedSupport, step: impl FnOnce(&mut Support<NodeName>) -> T) -> T {
    let mut support = support.lock();
    let result = step(&mut support);
    matches.fence.support_until(support.until_ms());
    result
}

async fn renew(matches: &Matches, support: &SharedSupport, asked_ms: u64, lapsed: &impl Fn(Lapse)) -> Input {
    let (witnesses, hears) = (matches.member.choose_witnesses(), matches.member.hears_others());
    let (confirmed, renewal) = change(matches, support, |support| {
        (support.renewal(), support.attempt(asked_ms, witnesses))
    });
    let renewed = matches
        .context
        .store()
        .renew_and_report(matches.context.local(), confirmed, renewal, hears);
    let lapse = match renewed.await {
        Ok(Renewed::Done) => return Input::Renewed { asked_ms },
        Ok(Renewed::Superseded) => Lapse::Superseded,
        Ok(Renewed::WentBack) if matches.context.store().suspect_loss() => return Input::Failed,
        Ok(Renewed::WentBack) => Lapse::WentBack,
        Err(error) => {
            tracing::debug!(
                error = &error as &dyn std::error::Error,
                "the node's row was not renewed"
            );
            return Input::Failed;
        }
    };
    // A node that stops ends its life in the store itself.
    if !matches.fence.is_sealed() {
        matches.fence.seal();
        lapsed(lapse);
    }
    Input::Failed
}

/// Notifies the witnesses (the nodes that vouch for this one) of a confirmed lease renewal, since they seldom read the table of node
/// leases. A witness that misses it gives this node up some seconds later.
fn tell_witnesses(matches: &Matches, support: &SharedSupport) {
    // Nobody waits for the leases of a node without matches and copies.
    let has_none = matches.executor.owned() == 0 && matches.executor.ending().is_empty();
    if has_none && !matches.replicator.has_copies() && matches.replicator.awaiting_room() == 0 {
        return;
    }
    let (renewal, witnesses) = change(matches, support, |support| (support.renewal(), support.witnesses()));
    let (context, life) = (&matches.context, matches.context.local().clone());
    let within = Duration::from_millis(context.config().timing().node.renew_every_ms);
    let request = peer::encode(&PeerRequest::Vouch { life, renewal });
    for witness in witnesses.iter().filter_map(node_id) {
        let (cluster, request) = (context.cluster().clone(), request.clone());
        context.spawn(async move { drop(cluster.request(&witness, request, within).await) });
    }
}

/// Once the node's shorter database lease expires, keeps asking its witnesses to vouch for it, to extend the lease of backed-up matches.
async fn ask_witnesses(matches: Arc<Matches>, support: SharedSupport) {
    let every = Duration::from_millis(matches.context.config().timing().node.renew_every_ms / 2);
    while !matches.fence.is_sealed() {
        match matches.fence.is_open() {
            true => beat::within(every).await,
            false => tokio::time::sleep(every).await,
        }
        if matches.fence.is_open() {
            continue;
        }
        let (renewal, witnesses) = change(&matches, &support, |support| (support.renewal(), support.witnesses()));
        let (asked_ms, life) = (boot_ms(), matches.context.local().clone());
        let request = PeerRequest::Vouch { life, renewal };
        let ask = |witness: NodeName| async { (matches.peers.ask_other(&witness, &request, every).await, witness) };
        let mut answers: FuturesUnordered<_> = witnesses.into_iter().map(ask).collect();
        while let Some((answer, witness)) = answers.next().await {
            if answer == Ok(PeerAnswer::Done) {
                let had_lapsed = matches.fence.holds() == Holds::ForNone;
                change(&matches, &support, |support| support.vouched(witness, asked_ms));
                if had_lapsed && matches.fence.holds() != Holds::ForNone {
                    matches.executor.lease_restored();
                }
            }
        }
    }
}

/// Drops the matches that were taken over while this node's lease was, or may have been, expired. The renewed lease protects the others.
async fn check(matches: &Matches, asked_ms: u64) -> Input {
    if matches.fence.is_open() {
        tracing::info!("the database or its clock has jumped: this node's matches are compared with the store");
    } else {
        tracing::warn!("this node's lease had lapsed: its matches are compared with the store");
    }
    // Listed before the rows are read: a match that starts in between is not in this list, and must not be dropped for
    // lack of a row.
    let held = matches.executor.leased();
    let ours = match matches.context.store().leased_by(matches.context.local()).await {
        Ok(ours) => ours,
        Err(error) => {
            let error = &error as &dyn std::error::Error;
            tracing::debug!(error, "the matches under the lease could not be read");
            return Input::Unchecked;
        }
    };
    for (match_id, epoch) in held {
        // A later epoch is that of another backup.
        if ours.get(&match_id).is_none_or(|stored| *stored < epoch) {
            tracing::warn!(target = %match_id, epoch, "a match was taken over meanwhile, and is dropped");
            matches.context.metrics().ownership_conflicts.inc();
            matches.executor.drop_match(match_id, epoch);
        }
    }
    Input::Checked { asked_ms }
}
