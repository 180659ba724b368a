//! Restores module versions that live matches use and the database has lost, from this node's files (`copies`). It does not rely on the
//! loss having been noticed.
//!
//! Invariant: this never changes which version a name refers to, and a version that no live match uses is not restored.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_protocol::Digest;
use rookery_store::{Gate, StoreError};

use super::Modules;

/// How often this node's module copies are compared with the database after a suspected failover or lost writes; otherwise `ANYWAY_EVERY`.
const SOON: Duration = Duration::from_secs(2);
const ANYWAY_EVERY: Duration = Duration::from_secs(60);

/// How long after a suspected database failover a new match's row may name a lost module version, as nodes cache what a name refers to.
const DOUBTED_FOR: Duration = Duration::from_secs(30);

/// How long a module's file is kept after the module has left memory, and after the node has started.
const KEPT_FOR: Duration = Duration::from_secs(10 * 60);

#[boxed]
impl Modules {
    /// Keeps a copy of each module version in this folder from now on. SQLite needs none, since it is only ever rolled back as a whole.
    pub fn keep_copies_in(&self, dir: PathBuf) {
        if self.inner.store.gate().is_some() {
            self.inner.copies.set_dir(dir);
        }
    }

    /// Periodically restores the module versions that live matches use and the database has lost. Runs until the node stops.
    pub async fn rewrite_lost(self) {
        let (store, began) = (&self.inner.store, Instant::now());
        if store.gate().is_none() {
            return std::future::pending().await;
        }
        let (mut losses, mut due) = (store.losses(), began);
        loop {
            let doubted_ago_ms = store.gate().and_then(Gate::doubted_ago_ms);
            let is_in_doubt = doubted_ago_ms.is_some_and(|ago_ms| Duration::from_millis(ago_ms) < DOUBTED_FOR);
            if is_in_doubt || Instant::now() >= due {
                let idle_for = (began.elapsed() >= KEPT_FOR && *store.up().borrow()).then_some(KEPT_FOR);
                let pause = match self.rewrite_missing(idle_for).await {
                    Ok(true) => ANYWAY_EVERY,
                    Err(error) if error.is_lasting() => {
                        let error = &error as &dyn std::error::Error;
                        tracing::error!(error, "a lost module cannot be written again");
                        ANYWAY_EVERY
                    }
                    // The store logs its outages itself.
                    Ok(false) | Err(_) => Duration::ZERO,
                };
                due = Instant::now() + pause;
            }
            tokio::select! {
                () = beat::within(SOON) => {}
                Ok(()) = losses.changed() => due = Instant::now(),
            }
        }
    }

    /// Restores the module versions that live matches use and the database lacks. Returns false if it cannot tell yet what it lacks.
    async fn rewrite_missing(&self, idle_for: Option<Duration>) -> Result<bool, StoreError> {
        let (store, this) = (&self.inner.store, self.clone());
        let is_in_use = move |digest: &Digest| {
            this.is_compiled(digest) || this.mod_code().is_ok_and(|code| code.get(digest).is_some())
        };
        let kept = self.inner.copies.list(is_in_use, idle_for).await;
        if kept.is_empty() {
            return Ok(true);
        }
        for digest in store.missing_modules(&kept).await? {
            if !store.is_whole().await? {
                return Ok(false);
            }
            if store.is_module_used(&digest).await?
                && let Some(copy) = self.inner.copies.read(digest).await
                && store.rewrite_module(&copy).await?
            {
                let (module, version) = (&copy.module.name, &copy.module.version);
                tracing::warn!(module, version, %digest, "the database had lost a version that matches use; it is written again");
                self.forget(module);
            }
        }
        Ok(true)
    }
}
