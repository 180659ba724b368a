//! Handles the operators' requests about game releases. The steps of deploys and rollbacks are in `activation`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_cluster::peers::Peers;
use rookery_config::GameSettings;
use rookery_hosting::modules::{Modules, unavailable};
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::StoreError;
use rookery_store::releases::CHUNK_OVERHEAD;
use tokio::sync::{Mutex, Notify, Semaphore};

use crate::catalog::{Catalog, Entry};
use crate::chunks::{self, blocking};
use crate::following::Releases;
use crate::manifest::{CHUNK_BYTES, Manifest, sha256};
use crate::nodes::Nodes;
use crate::wire::{Changes, Plan, PlanRequest, ReleasesView, Signatures};
use crate::{batch, changes, sweep, verdict};

/// How many uploaded batches of chunks may be in memory at once. Further uploads wait before their body is read.
const UPLOADS_MAX: usize = 4;

/// Deploys, rolls back and removes game releases for the whole cluster. Each method fails with `unavailable` if the database is down.
pub struct Deployer {
    pub(crate) context: Arc<NodeContext>,
    pub(crate) modules: Modules,
    pub(crate) releases: Releases,
    pub(crate) nodes: Nodes,
    /// Held during an activation, so that an early retry of a request waits for its first attempt.
    pub(crate) activating: Mutex<()>,
    pub(crate) sweep_due: Arc<Notify>,
    uploads: Semaphore,
    /// Held while a batch is written, so that uploads take one connection, or one place in the queue of SQLite's writer.
    writing: Mutex<()>,
}

/// A game release that an operator has submitted, after the checks that need no database.
pub(crate) struct Candidate {
    pub(crate) manifest: Arc<Manifest>,
    pub(crate) digest: Digest,
    /// The chunks of the manifest itself.
    pub(crate) encoded: Vec<(Digest, Bytes)>,
    pub(crate) settings: Arc<GameSettings>,
    pub(crate) signatures: Option<Signatures>,
}

#[boxed]
impl Deployer {
    pub fn start(context: &Arc<NodeContext>, releases: &Releases, modules: &Modules, peers: &Peers) -> Arc<Self> {
        let sweep_due = Arc::new(Notify::new());
        context.spawn(sweep::run(
            Arc::clone(context),
            releases.clone(),
            Arc::clone(&sweep_due),
        ));
        Arc::new(Self {
            context: Arc::clone(context),
            modules: modules.clone(),
            releases: releases.clone(),
            nodes: Nodes::new(Arc::clone(context), peers.clone()),
            activating: Mutex::default(),
            sweep_due,
            uploads: Semaphore::new(UPLOADS_MAX),
            writing: Mutex::default(),
        })
    }

    pub fn releases(&self) -> &Releases {
        &self.releases
    }

    pub async fn list(&self) -> Result<ReleasesView, Refusal> {
        let catalog = self.releases.read().await?;
        Ok(ReleasesView {
            active: catalog.state.active,
            releases: catalog.entries.iter().map(Entry::view).collect(),
            stored_bytes: catalog.state.bytes,
            stored_bytes_max: self.bytes_max(),
            url: self.nodes.own_url(),
        })
    }

    /// Checks a release as far as that is possible without its chunks, and tells which of them to upload.
    pub async fn plan(&self, request: PlanRequest) -> Result<Plan, Refusal> {
        let candidate = self.admit(request.manifest, request.signatures).await?;
        let catalog = self.releases.read().await?;
        let changes = self.compare(&catalog, &candidate.manifest, &candidate.settings).await?;
        self.check_needs(&candidate.settings)?;
        let wanted = BTreeMap::from_iter(candidate.manifest.chunks());
        let missing = chunks::missing(self.context.store(), wanted).await?;
        let cost: u64 = missing.values().map(|len| len + CHUNK_OVERHEAD).sum();
        if cost > self.bytes_max().saturating_sub(catalog.state.bytes) {
            sweep::sweep(&self.context, &self.releases, sweep::GRACE_WHEN_FULL).await?;
            if self.releases.read().await?.state.bytes + cost > self.bytes_max() {
                return Err(chunks::storage_full(self.bytes_max()));
            }
        }
        Ok(Plan {
            active: catalog.state.active,
            missing: missing.into_keys().collect(),
            changes,
            left_behind: self.left_behind(&candidate.settings).await?,
        })
    }

    /// Refuses a release whose game needs an endpoint or a hook that the nodes lack.
    pub(crate) fn check_needs(&self, settings: &GameSettings) -> Result<(), Refusal> {
        let lacking = settings.lacking_in(self.context.config());
        if lacking.is_empty() {
            return Ok(());
        }
        let message = format!(
            "the nodes lack {}, which the project has. Add each to their configuration, or give it `dev_only = true` in the \
             project's file (upgrade step \"deploys\")",
            lacking.join(", ")
        );
        Err(Refusal::new(ErrorCode::BadMessage, message))
    }

    /// A sentence for each published module that these settings would move out of a namespace that has data.
    pub(crate) async fn left_behind(&self, settings: &GameSettings) -> Result<Vec<String>, Refusal> {
        let (old, new) = (
            self.context.game_settings(),
            settings.clone().under(self.context.config()),
        );
        let (store, mut sentences) = (self.context.store(), Vec::new());
        for module in BTreeSet::from_iter(old.namespaces.keys().chain(new.namespaces.keys())) {
            let (from, to) = (old.namespace(module), new.namespace(module));
            let has_data = async { Ok(store.find_module(module).await?.is_some() && store.has_data_in(from).await?) };
            if from != to && has_data.await.map_err(|error: StoreError| unavailable(&error))? {
                sentences.push(format!(
                    "the module {module:?} would move to the namespace {to:?}, and no longer see what is stored in {from:?}"
                ));
            }
        }
        Ok(sentences)
    }

    /// Receives a [`batch`] when there is room for it, and stores its chunks. After an error some may be stored.
    pub async fn upload(&self, body: BoxFuture<'static, Result<Bytes, Refusal>>) -> Result<(), Refusal> {
        let _place = self.uploads.acquire().await;
        let body = body.await?;
        self.write(blocking(move || batch::read(body)).await?).await
    }

    /// Removes an inactive release, and waits until the nodes stop serving its files. Returns the nodes that have not confirmed that.
    pub async fn remove(&self, number: u64) -> Result<Vec<String>, Refusal> {
        loop {
            let catalog = self.releases.read().await?;
            if catalog.get(number).is_none() {
                return Err(Refusal::new(
                    ErrorCode::StorageNotFound,
                    format!("no release {number} is retained"),
                ));
            }
            if catalog.state.active == Some(number) {
                let message = format!("release {number} is active: deploy another one or roll back first");
                return Err(Refusal::new(ErrorCode::StorageConflict, message));
            }
            let removed = self
                .context
                .store()
                .remove_releases(catalog.state.mark, &[number])
                .await;
            if removed.map_err(|error| unavailable(&error))? {
                tracing::info!(number, "a release was removed");
                let unanswered = self.nodes.unconfirmed().await;
                self.sweep_due.notify_one();
                return Ok(unanswered);
            }
        }
    }

    pub(crate) async fn admit(&self, manifest: Manifest, signatures: Option<Signatures>) -> Result<Candidate, Refusal> {
        let keys = self.releases.keys().clone();
        blocking(move || {
            let text = Bytes::from(manifest.encode());
            let digest = sha256(&text);
            let encoded = text
                .chunks(CHUNK_BYTES)
                .map(|chunk| (sha256(chunk), text.slice_ref(chunk)));
            Ok(Candidate {
                settings: verdict::admit(&manifest, &digest, signatures.as_ref(), &keys)?.into(),
                manifest: manifest.into(),
                digest,
                encoded: encoded.collect(),
                signatures,
            })
        })
        .await
    }

    /// Computes what a game release would change. Refuses the release if its settings need a module that would be missing, or if a node
    /// could not read them.
    pub(crate) async fn compare(
        &self,
        catalog: &Catalog,
        manifest: &Arc<Manifest>,
        settings: &GameSettings,
    ) -> Result<Changes, Refusal> {
        if let Some((key, node)) = settings.newer_key().zip(self.context.older_node()) {
            let message = format!(
                "{key}: the node {node} runs a version that takes this from no release; upgrade all nodes first (upgrade step \"deploys\")"
            );
            return Err(Refusal::new(ErrorCode::BadMessage, message));
        }
        // A key of a module that is not there is a typing error in a new release, and harmless in one that is retained.
        let is_retained = (catalog.entries.iter()).any(|entry| entry.manifest.as_ref() == Some(manifest));
        let mut used = settings.modules_used();
        used.retain(|(key, _)| !(is_retained && key.starts_with("modules.")));
        let used = used.into_iter();
        let mut foreign = BTreeMap::from_iter(used.map(|(key, module)| (module.to_owned(), key)));
        for (name, module) in &manifest.modules {
            foreign.remove(name);
            foreign.remove(&format!("{name}@{}", module.digest));
        }
        let store = self.context.store();
        for (module, key) in foreign {
            if store
                .find_module(&module)
                .await
                .map_err(|error| unavailable(&error))?
                .is_none()
            {
                let message = format!(
                    "{key}: the module {module:?} is neither in the release nor published; publish it with `rookery module publish`"
                );
                return Err(Refusal::new(ErrorCode::ModuleNotFound, message));
            }
        }
        let heads = store.list_module_heads().await.map_err(|error| unavailable(&error))?;
        let (old, new) = (
            catalog.active().and_then(|entry| entry.manifest.clone()),
            Arc::clone(manifest),
        );
        blocking(move || Ok(changes::between(&old.unwrap_or_default(), &new, &heads))).await
    }

    pub(crate) async fn write(&self, chunks: BTreeMap<Digest, Bytes>) -> Result<(), Refusal> {
        let _writing = self.writing.lock().await;
        chunks::write(self.context.store(), chunks, self.bytes_max()).await
    }

    fn bytes_max(&self) -> u64 {
        self.context.config().releases.storage.bytes()
    }
}
