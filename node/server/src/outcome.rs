//! Tells `rookery drain` how a stop has gone. The outcome is a fact in gossip, so the command can read it from any node.

use std::time::Duration;

use rookery_cluster::context::NodeContext;
use rookery_cluster::facts::{STOP, STOP_CLEAN};
use rookery_cluster::member::LocalMember;
use rookery_hosting::losses::Losses;
use tokio::time::{sleep, timeout};

/// How long the node stays for a command that asks the node itself.
const READ_WITHIN: Duration = Duration::from_secs(5);

/// How long it stays for a command that asks another node. A supervisor may start the next life at once, which replaces this one there.
const SHOWN_FOR: Duration = Duration::from_millis(600);

/// States the outcome. If a command has ordered the stop, this returns when that has had the time to read it.
pub(super) async fn tell(context: &NodeContext, member: &LocalMember, losses: Option<&Losses>, is_by_command: bool) {
    let outcome = losses.map_or_else(|| STOP_CLEAN.to_owned(), Losses::to_string);
    if let Err(error) = context.cluster().set_fact(STOP, &outcome) {
        return tracing::debug!(%error, "other nodes do not learn how this stop has gone");
    }
    let _ = timeout(READ_WITHIN, member.draining().outcome_read()).await;
    if is_by_command {
        sleep(SHOWN_FOR).await;
    }
}
