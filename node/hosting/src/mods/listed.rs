//! The list of mods that a node keeps between two requests.

use std::sync::Arc;
use std::time::Instant;

use rookery_protocol::client::ListedModule;

/// The cached list of mods, sorted by player count, highest first.
#[derive(Default)]
pub(crate) struct Catalog(pub(super) tokio::sync::Mutex<Option<Listed>>);

pub(super) struct Listed {
    pub(super) at: Instant,
    pub(super) changes: tokio::sync::watch::Receiver<()>,
    pub(super) modules: Arc<[ListedModule]>,
}
