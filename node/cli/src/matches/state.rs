//! A match's synced state as `rookery match show` prints it.

use rookery_admin::ops::state::StateView;
use rookery_tools::operator::{OpsClient, OpsError, segment};

use crate::logs::printable;
use crate::table::table;

pub(super) fn fetch(client: &OpsClient, target: &str, query: &str) -> Result<StateView, OpsError> {
    client.get(&format!("/v1/matches/{}/state{query}", segment(target)))
}

/// Formats the number of rows and bytes of each table in a match's synced state.
pub(super) fn sizes(view: &StateView) -> String {
    let rows = view.tables.iter().map(|size| {
        let name = if size.name.is_empty() { "(root)" } else { &size.name };
        let figures = [size.rows, size.bytes, size.step_bytes].map(|figure| figure.to_string());
        std::iter::once(printable(name)).chain(figures).collect()
    });
    table(&["TABLE", "ROWS", "BYTES", "BYTES A STEP"], &rows.collect::<Vec<_>>())
}
