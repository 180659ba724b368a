//! Publishes this node's load, its latency to the database and its compiled modules through gossip.

use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat;
use rookery_cluster::context::NodeContext;
use rookery_cluster::facts::{
    LOAD, MODULES, OUTDATED, STORE_DISTANCE, modules_fact, outdated_fact, store_distance_fact, store_distance_of,
};
use rookery_cluster::member::node_id;
use rookery_hosting::matches::Matches;

/// How often this node updates the facts that it publishes through gossip.
const STATE_EVERY: Duration = Duration::from_secs(2);

/// Periodically publishes this node's load, database latency and compiled modules through gossip, until the node stops.
pub(super) async fn keep_stating(context: Arc<NodeContext>, matches: Arc<Matches>) {
    loop {
        state(&context, &matches);
        beat::within(STATE_EVERY).await;
    }
}

pub(super) fn state(context: &NodeContext, matches: &Matches) {
    let load = quantised(matches.executor().owned()).to_string();
    let outdated = matches.modules().outdated();
    context.metrics().modules_outdated.set(outdated.len() as i64);
    let members = context.cluster().members().borrow().clone();
    let own = node_id(&context.local().name).and_then(|node| members.get(&node));
    let distance = store_distance_fact(own.and_then(store_distance_of), context.store().distance());
    for (fact, value) in [
        (STORE_DISTANCE, distance),
        (OUTDATED, outdated_fact(&outdated)),
        (LOAD, load),
        (MODULES, modules_fact(matches.modules().compiled_digests())),
    ] {
        if let Err(error) = context.cluster().set_fact(fact, &value) {
            tracing::warn!(%error, fact, "a fact cannot be stated");
        }
    }
}

/// Rounds the load down to steps of about a tenth, so that gossip does not carry every match that starts or ends.
fn quantised(load: u64) -> u64 {
    let step = (load / 10).max(1);
    load / step * step
}
