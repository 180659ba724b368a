//! Reports the outcome of a node's shutdown to `rookery drain`. It is gossiped, so the command can read it from any node.

use std::time::Duration;

use rookery_cluster::context::NodeContext;
use rookery_cluster::facts::{STOP, STOP_CLEAN};
use rookery_cluster::member::LocalMember;
use rookery_hosting::losses::Losses;
use tokio::time::{sleep, timeout};

/// How long a stopping node waits for a `rookery drain` that polls it directly to read the outcome.
const READ_WITHIN: Duration = Duration::from_secs(5);

/// How long a stopping node lingers so that `rookery drain` can read the outcome from another node. A supervisor may restart the node at
/// once, which replaces its gossiped state there.
const SHOWN_FOR: Duration = Duration::from_millis(600);

/// Gossips the shutdown's outcome. If a command ordered the shutdown, returns only after that command has had time to read it.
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
