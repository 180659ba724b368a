//! Passes the number of matches lost in a node's stop to its next run, through a file, so that the metrics include them. Nobody scrapes a
//! node's metrics in its last second.

use std::path::PathBuf;

use rookery_base::metrics::ParkingOutcome;
use rookery_cluster::context::NodeContext;

pub(super) fn note(context: &NodeContext, matches: u64) {
    context.metrics().count_parkings(ParkingOutcome::NotParked, matches);
    if let Err(error) = std::fs::write(path(context), matches.to_string()) {
        tracing::warn!(%error, "the metrics of the next start will lack the matches that were not parked");
    }
}

pub(crate) fn report(context: &NodeContext) {
    let text = std::fs::read_to_string(path(context)).unwrap_or_default();
    if let Ok(matches) = text.parse::<u64>() {
        tracing::warn!(matches, "the last stop of this node did not park all matches");
        context.metrics().count_parkings(ParkingOutcome::NotParked, matches);
        // If the file stays, they are only counted again.
        let _ = std::fs::remove_file(path(context));
    }
}

fn path(context: &NodeContext) -> PathBuf {
    context
        .config()
        .node
        .data_dir
        .join(format!("{}.not_parked", context.local().name))
}
