//! Sends the players of a node that is cut off to the other nodes. `cluster::node_leases` decides when it is.
//!
//! A node that lacks the store too keeps its players for as long as the others wait for a silent region. After that no win would be paid.

use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_cluster::node_leases::Standing;
use rookery_gateway::outbox::Close;
use rookery_session::hub::Hub;

/// How often the players are sent on while the node is cut off, or lacks the store and a majority.
const CHECK_EVERY: Duration = Duration::from_millis(250);

/// Runs until the node stops.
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

/// The nodes in the order for the next session. Clients take the first one, so each session gets another.
pub fn next_order(nodes: &mut [String]) -> Vec<String> {
    nodes.rotate_left(nodes.len().min(1));
    nodes.to_vec()
}
