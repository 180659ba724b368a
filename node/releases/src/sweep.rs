//! Removes expired game releases, and the chunks and module versions that nothing needs. Any node may do this at any time, because the
//! database refuses each step if the releases have changed since they were read.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rookery_cluster::context::NodeContext;
use rookery_cluster::turns::Turns;
use rookery_hosting::modules::unavailable;
use rookery_protocol::Digest;
use rookery_protocol::error::Refusal;
use rookery_store::StoreError;
use tokio::sync::Notify;

use crate::catalog::Catalog;
use crate::chunks::in_groups;
use crate::following::Releases;
use crate::retention;

const SWEEP_EVERY: Duration = Duration::from_secs(3_600);

/// The minimum time for which unused chunks are kept, so that a deploy has this long between its plan and its activation.
const UPLOAD_WITHIN: Duration = Duration::from_secs(3_600);

/// How long unused chunks are kept while the storage is full. A deploy that loses some uploads them again.
pub(crate) const GRACE_WHEN_FULL: Duration = Duration::from_secs(60);

/// The maximum number of game releases that one transaction removes.
const RELEASES_AT_ONCE: usize = 4;
const BYTES_AT_ONCE: u64 = 4 << 20;

/// Sweeps unused releases and chunks whenever `due` is notified, and periodically when it is this node's turn, until the node stops.
pub(crate) async fn run(context: Arc<NodeContext>, releases: Releases, due: Arc<Notify>) {
    let grace = context.config().releases.keep_for.max(UPLOAD_WITHIN);
    let mut turns = Turns::new(SWEEP_EVERY);
    loop {
        let is_due = tokio::time::timeout(SWEEP_EVERY / 4, due.notified()).await.is_ok();
        if (is_due || turns.take(&context))
            && let Err(refusal) = sweep(&context, &releases, grace).await
        {
            tracing::warn!(%refusal, "old releases stay until the next sweep");
        }
    }
}

/// Removes expired game releases, and unused chunks and module versions. A chunk is kept if a deploy asked for it within `grace`.
pub(crate) async fn sweep(context: &NodeContext, releases: &Releases, grace: Duration) -> Result<(), Refusal> {
    loop {
        let catalog = releases.read().await?;
        let mut expired = retention::expired(&catalog.state, &context.config().releases);
        if expired.is_empty() {
            return remove_unused(context, &catalog, grace)
                .await
                .map_err(|error| unavailable(&error));
        }
        expired.truncate(RELEASES_AT_ONCE);
        let removed = context.store().remove_releases(catalog.state.mark, &expired).await;
        if removed.map_err(|error| unavailable(&error))? {
            tracing::info!(numbers = ?expired, "releases have expired");
        }
    }
}

async fn remove_unused(context: &NodeContext, catalog: &Arc<Catalog>, grace: Duration) -> Result<(), StoreError> {
    let (store, state) = (context.store(), &catalog.state);
    let shared = Arc::clone(catalog);
    let Ok(Some(chunks)) = tokio::task::spawn_blocking(move || chunks_in_use(&shared)).await else {
        tracing::warn!("no chunk is removed while the manifest of a release cannot be read");
        return Ok(());
    };
    let modules = modules_in_use(context, catalog);
    for digest in store.idle_released_modules().await? {
        if !modules.contains(&digest) && !store.remove_released_module(state.mark, &digest).await? {
            return Ok(());
        }
    }
    let since_ms = u128::from(state.now_ms).saturating_sub(grace.as_millis()) as u64;
    let mut after = None;
    loop {
        let mut page = store.list_chunks(after).await?;
        let Some(last) = page.last() else { return Ok(()) };
        after = Some(last.digest);
        page.retain(|chunk| chunk.wanted_at < since_ms && !chunks.contains(&chunk.digest));
        for group in in_groups(page, BYTES_AT_ONCE, |chunk| chunk.bytes) {
            let digests: Vec<Digest> = group.iter().map(|chunk| chunk.digest).collect();
            if !store.remove_chunks(state.mark, &digests, since_ms).await? {
                return Ok(());
            }
        }
    }
}

fn chunks_in_use(catalog: &Catalog) -> Option<BTreeSet<Digest>> {
    let mut used = BTreeSet::new();
    for entry in &catalog.entries {
        used.extend(&entry.row.manifest);
        used.extend(entry.manifest.as_ref()?.chunks().map(|(digest, _)| digest));
    }
    Some(used)
}

/// The module versions that a game release includes, or that a setting names as `name@digest`.
fn modules_in_use(context: &NodeContext, catalog: &Catalog) -> BTreeSet<Digest> {
    let (retained, in_force) = (catalog.retained(), context.game_settings());
    let settings = retained.iter().map(|release| &release.settings).chain([&in_force]);
    let named = settings.flat_map(|settings| settings.modules_used());
    let named = named.filter_map(|(_, module)| module.split_once('@')?.1.parse().ok());
    let manifests = catalog.entries.iter().filter_map(|entry| entry.manifest.as_ref());
    let modules = manifests.flat_map(|manifest| manifest.modules.values());
    modules.map(|module| module.digest).chain(named).collect()
}
