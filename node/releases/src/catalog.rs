//! A snapshot of all stored game releases with their manifests, including those that this node refuses to serve.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::{StreamExt, stream};
use rookery_config::signature::Keys;
use rookery_hosting::modules::unavailable;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::Store;
use rookery_store::releases::{ReleaseRow, ReleaseState};

use crate::chunks::{self, READS_AT_ONCE, blocking};
use crate::manifest::Manifest;
use crate::retained::{Release, Retained};
use crate::verdict;
use crate::wire::{ReleaseView, Signatures};

#[derive(Default)]
pub(crate) struct Catalog {
    pub(crate) state: ReleaseState,
    /// One entry for each release in `state`.
    pub(crate) entries: Vec<Entry>,
}

#[derive(Clone)]
pub(crate) struct Entry {
    pub(crate) row: ReleaseRow,
    /// The release's manifest. `None` if it is damaged, or was written by a later version of Rookery.
    pub(crate) manifest: Option<Arc<Manifest>>,
    pub(crate) verdict: Result<Release, Refusal>,
}

impl Catalog {
    /// Reads the releases again. Only manifests that are new are fetched.
    pub(crate) async fn reread(&self, store: &Store, keys: &Keys) -> Result<Self, Refusal> {
        let state = store.read_releases().await.map_err(|error| unavailable(&error))?;
        let fetch = |row: ReleaseRow| async move {
            let text = match self.known(&row) {
                Some(_) => Ok(Default::default()),
                None => chunks::read_whole(store, row.digest, row.manifest.clone()).await,
            };
            (row, text)
        };
        let mut fetched = stream::iter(state.releases.clone()).map(fetch).buffered(READS_AT_ONCE);
        let mut entries: Vec<Entry> = Vec::new();
        while let Some((row, text)) = fetched.next().await {
            let entry = match (self.known(&row), text) {
                (Some(known), _) => Entry { row, ..known.clone() },
                (None, Err(refusal)) if refusal.code == ErrorCode::Unavailable => return Err(refusal),
                (None, text) => {
                    let similar = entries
                        .last()
                        .or(self.active())
                        .and_then(|entry| entry.manifest.clone());
                    let keys = keys.clone();
                    blocking(move || {
                        let manifest = text.and_then(|text| decode(&text, &similar.unwrap_or_default()));
                        Ok(Entry::new(row, manifest, &keys))
                    })
                    .await?
                }
            };
            entries.push(entry);
        }
        Ok(Self { state, entries })
    }

    pub(crate) fn get(&self, number: u64) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.row.number == number)
    }

    pub(crate) fn active(&self) -> Option<&Entry> {
        self.get(self.state.active?)
    }

    pub(crate) fn retained(&self) -> Retained {
        let mut earlier = Vec::from_iter(&self.entries);
        earlier.retain(|entry| Some(entry.row.number) != self.state.active);
        earlier.sort_by_key(|entry| Reverse(entry.row.replaced_at));
        let served = |entry: &Entry| entry.verdict.clone().ok();
        Retained {
            active: self.active().and_then(served),
            earlier: earlier.into_iter().filter_map(served).collect(),
        }
    }

    /// The modules of which clients may not create matches once `next` is active. A module that a game release has dropped stays published,
    /// so it keeps `create = "server"` until a release includes it again.
    pub(crate) fn guarded_under(&self, next: &Release) -> BTreeSet<String> {
        let mut guarded = self.state.guarded.clone();
        guarded.retain(|name| !next.manifest.modules.contains_key(name));
        if let Some(Ok(active)) = self.active().map(|entry| &entry.verdict) {
            // The key of a module that was published by hand goes with its release.
            let manifests = self.entries.iter().filter_map(|entry| entry.manifest.as_ref());
            let released = BTreeSet::from_iter(manifests.flat_map(|manifest| manifest.modules.keys()));
            let own = active.settings.created_by_server();
            guarded.retain(|name| released.contains(name) || !own.contains(name.as_str()));
        }
        guarded.retain(|name| !next.settings.create.contains_key(name));
        guarded.extend(next.settings.created_by_server().into_iter().map(str::to_owned));
        guarded
    }

    /// The cached entry for this release, if its digest and signatures are unchanged, so that it need not be read and verified again.
    fn known(&self, row: &ReleaseRow) -> Option<&Entry> {
        let entry = self.get(row.number)?;
        let is_same = entry.row.digest == row.digest && entry.row.signatures == row.signatures;
        (is_same && entry.manifest.is_some()).then_some(entry)
    }
}

impl Entry {
    fn new(row: ReleaseRow, manifest: Result<Arc<Manifest>, Refusal>, keys: &Keys) -> Self {
        let ReleaseRow { number, digest, .. } = row;
        let verdict = manifest.clone().and_then(|manifest| {
            let settings = verdict::admit(&manifest, &digest, signatures_of(&row).as_ref(), keys)?.into();
            Ok(Release::new(number, digest, manifest, settings))
        });
        if let Err(refusal) = &verdict {
            tracing::warn!(number, why = ?refusal.message, "a stored release is not served");
        }
        Self {
            row,
            manifest: manifest.ok(),
            verdict,
        }
    }

    pub(crate) fn view(&self) -> ReleaseView {
        let manifest = self.manifest.clone().unwrap_or_default();
        let modules = manifest.modules.iter();
        ReleaseView {
            number: self.row.number,
            digest: self.row.digest,
            previous: self.row.previous,
            author: self.row.author.clone(),
            created_at: self.row.created_at,
            modules: modules.map(|(name, module)| (name.clone(), module.digest)).collect(),
            files: manifest.files.len() as u64,
            page_bytes: manifest.page_bytes(),
            refused: self.verdict.as_ref().err().map(|refusal| refusal.message.clone()),
        }
    }
}

pub(crate) fn signatures_of(row: &ReleaseRow) -> Option<Signatures> {
    serde_json::from_str(row.signatures.as_ref()?).ok()
}

/// Parses a manifest. File entries that `similar` also has share its memory, since most files are the same across a hundred releases.
fn decode(text: &[u8], similar: &Manifest) -> Result<Arc<Manifest>, Refusal> {
    let mut manifest: Manifest = serde_json::from_slice(text).map_err(|error| {
        let message = format!("the release's manifest cannot be read by this version: {error}");
        Refusal::new(ErrorCode::Internal, message)
    })?;
    let files = manifest.files.into_iter();
    let shared = files.map(|(path, file)| match similar.files.get_key_value(&path) {
        Some((path, same)) if *same == file => (Arc::clone(path), same.clone()),
        Some(_) | None => (path, file),
    });
    manifest.files = shared.collect();
    Ok(Arc::new(manifest))
}
