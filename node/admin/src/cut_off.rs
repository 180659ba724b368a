//! Redirects players to other nodes when this node is cut off from the cluster. `cluster::node_leases` decides when that is the case.
//!
//! A node that has also lost the database keeps its players for as long as the other nodes wait for a silent region. After that, players
//! could no longer be rewarded for a win here.

use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_cluster::node_leases::Standing;
use rookery_gateway::outbox::Close;
use rookery_session::hub::Hub;

/// How often to check whether players must be redirected, while this node is cut off or has lost both the database and a majority.
const CHECK_EVERY: Duration = Duration::from_millis(250);

/// Redirects all sessions to other nodes whenever this node is cut off. Runs until the node stops.
#[boxed]
pub async fn send_players_on(hub: Arc<Hub>) {
    let timing = hub.context().config().timing();
    let awaited_ms = timing.pair_lease_ms - timing.unsupported_ms();
    let mut changes = hub.member().changes();
    loop {
        let is_well = hub.member().standing() != Standing::CutOff && hub.member().unsupported_for_ms().is_none();
        if is_well {
            tokio::select! {
                () = changes.next() => {}
                () = beat::next() => continue,
            }
        }
        beat::within(CHECK_EVERY).await;
        let is_given_up = hub.member().unsupported_for_ms() >= Some(awaited_ms);
        if hub.member().standing() != Standing::CutOff && !is_given_up {
            continue;
        }
        let mut nodes = hub.member().unheard_urls();
        for session in hub.sessions().all() {
            session.send_on("unreachable", 0, next_order(&mut nodes));
            session.outbox().close(Close::GOING_AWAY);
        }
    }
}

/// Rotates the list of nodes by one and returns it for the next session. Clients try the first node, so this spreads the sessions.
pub fn next_order(nodes: &mut [String]) -> Vec<String> {
    nodes.rotate_left(nodes.len().min(1));
    nodes.to_vec()
}
