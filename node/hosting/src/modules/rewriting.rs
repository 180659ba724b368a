//! Writes the versions again that live matches use and the database has lost, from this node's `copies`. It does not rely on a loss having
//! been noticed.
//!
//! Invariant: a name never comes to mean another version by this, and a version that no live match names stays away.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_protocol::Digest;
use rookery_store::{Gate, StoreError};

use super::Modules;

/// How often the copies are compared with the database: while it is in doubt, and otherwise.
const SOON: Duration = Duration::from_secs(2);
const ANYWAY_EVERY: Duration = Duration::from_secs(60);

/// How long after another server has answered a row may still come to name a lost version: nodes cache what a name means.
const DOUBTED_FOR: Duration = Duration::from_secs(30);

/// How long a copy outlasts its module in memory, and a start of the node.
const KEPT_FOR: Duration = Duration::from_secs(10 * 60);

#[boxed]
impl Modules {
    /// Keeps a copy of each version in this folder from now on. SQLite needs none, since it goes back only as a whole.
    pub fn keep_copies_in(&self, dir: PathBuf) {
        if self.inner.store.gate().is_some() {
            self.inner.copies.set_dir(dir);
        }
    }

    /// Runs until the node stops.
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

    /// False if the database cannot tell yet what it lacks.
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
