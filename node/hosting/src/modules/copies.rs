//! Keeps the module versions that a node uses as files, exactly as published, so that it can restore them if PostgreSQL loses them.
//! Compiled code cannot be turned back into a component, and memory would not outlast a restart.
//!
//! Nodes may share the folder, so a file's modification time records when any of them last used it.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{Digest, peer};
use rookery_runtime::wasm::module::Hashed;
use rookery_store::ModuleCopy;
use tokio::task::spawn_blocking;

/// The folder with this node's copies of published modules. Until a folder is set, nothing is kept. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Copies {
    dir: Arc<OnceLock<PathBuf>>,
}

impl Copies {
    pub(super) fn set_dir(&self, dir: PathBuf) {
        self.dir.get_or_init(|| dir);
    }

    pub(super) async fn keep(&self, copy: ModuleCopy) {
        let digest = copy.module.digest;
        self.in_dir("a module is not kept", move |dir| {
            let draft = dir.join(format!("{digest}.{:x}", rand::random::<u64>()));
            fs::create_dir_all(dir)?;
            fs::write(&draft, peer::encode(&copy))?;
            fs::rename(draft, dir.join(digest.to_string()))
        })
        .await;
    }

    /// Reads the copy of a module version. `None` if the file is gone or damaged.
    pub(super) async fn read(&self, digest: Digest) -> Option<ModuleCopy> {
        self.in_dir("the copy of a module cannot be read", move |dir| {
            let bytes = fs::read(dir.join(digest.to_string()))?;
            let copy: ModuleCopy = peer::decode(&bytes).map_err(io::Error::other)?;
            let is_intact =
                copy.module.digest == digest && Hashed::new(copy.module.component.clone()).digest() == digest;
            is_intact
                .then_some(copy)
                .ok_or_else(|| io::Error::other("its bytes are not those of its digest"))
        })
        .await
    }

    /// Returns the versions that are kept. It first deletes the files that have not been in use for `idle_for`, if that is given.
    pub(super) async fn list(
        &self,
        is_in_use: impl Fn(&Digest) -> bool + Send + 'static,
        idle_for: Option<Duration>,
    ) -> Vec<Digest> {
        let listing = self.in_dir("the copies of modules cannot be listed", move |dir| {
            let mut kept = Vec::new();
            fs::create_dir_all(dir)?;
            for entry in fs::read_dir(dir)? {
                let entry = entry?;
                let digest = entry.file_name().to_str().and_then(|name| name.parse::<Digest>().ok());
                let idle = entry
                    .metadata()
                    .and_then(|file| file.modified())
                    .ok()
                    .and_then(|at| at.elapsed().ok());
                // Another node may delete the file at any moment.
                if digest.as_ref().is_some_and(&is_in_use) {
                    let file = File::options().write(true).open(entry.path());
                    let _ = file.and_then(|file| file.set_modified(SystemTime::now()));
                } else if idle.zip(idle_for).is_some_and(|(idle, most)| idle >= most) {
                    let _ = fs::remove_file(entry.path());
                    continue;
                }
                kept.extend(digest);
            }
            Ok(kept)
        });
        listing.await.unwrap_or_default()
    }

    async fn in_dir<T: Send + 'static>(
        &self,
        failure: &'static str,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Option<T> {
        let dir = self.dir.get()?.clone();
        let working = spawn_blocking(move || {
            let warn = |error: &io::Error| {
                tracing::warn!(dir = %dir.display(), %error, "{failure}: this node cannot write it again after a failover");
            };
            work(&dir).inspect_err(warn).ok()
        });
        working.await.ok()?
    }
}

/// The refusal to load a version that the database does not have.
pub(crate) fn missing(digest: Digest) -> Refusal {
    let message = format!(
        "no module with digest {digest} is published. If matches wait for it, publish the same build again, or use \
         `rookery match upgrade --force` or `rookery match end`"
    );
    Refusal::new(ErrorCode::ModuleNotFound, message).with("missing", digest.to_string())
}

/// Whether this is a refusal of [`missing`].
pub(crate) fn is_missing(refusal: &Refusal) -> bool {
    refusal.code == ErrorCode::ModuleNotFound && refusal.details.get("missing").is_some()
}

#[cfg(test)]
mod tests {
    use rookery_store::NewModule;

    use super::*;

    fn copy(component: &'static [u8]) -> ModuleCopy {
        let module = NewModule {
            digest: Hashed::new(component.into()).digest(),
            name: "duel".into(),
            version: "1".into(),
            manifest: "{}".into(),
            component: component.into(),
            signature: None,
        };
        ModuleCopy {
            module,
            signatures: Vec::new(),
            published_at_ms: 1,
        }
    }

    #[tokio::test]
    async fn a_copy_lasts_while_it_is_used_and_a_damaged_one_is_not_read() {
        let (dir, copies) = (tempfile::tempdir().unwrap(), Copies::default());
        copies.set_dir(dir.path().join("published"));
        let (used, mut idle) = (copy(b"used"), copy(b"idle"));
        let (used_digest, idle_digest) = (used.module.digest, idle.module.digest);
        idle.module.component = "other".into();
        copies.keep(used).await;
        copies.keep(idle).await;
        assert!(copies.read(idle_digest).await.is_none());
        assert_eq!(copies.list(|_| false, None).await.len(), 2);
        assert_eq!(copies.list(|_| false, Some(Duration::from_hours(1))).await.len(), 2);
        let kept = copies.list(move |digest| *digest == used_digest, Some(Duration::ZERO));
        assert_eq!(kept.await, [used_digest]);
        assert_eq!(copies.read(used_digest).await.unwrap().module.component, "used");
        assert_eq!(fs::read_dir(dir.path().join("published")).unwrap().count(), 1);
    }
}
