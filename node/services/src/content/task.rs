//! The driver of the content replica: reads the database when the replica asks, announces writes to the other nodes, and notifies matches
//! of changed values that they may have read.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_executor::Executor;
use rookery_gossip::Membership;
use rookery_hosting::modules::unavailable;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{self, ContentNews};
use rookery_store::{ContentOutcome, ContentWrite, Polled, Watched};
use tokio::sync::{Notify, watch};

use super::{COMPARE_EVERY_MS, Effect, Input, Item, PAGE_LEN, Replica, Snapshot};

/// The name of the broadcast group, joined by all nodes, to which content writes are announced.
pub const GROUP: &str = "content";

/// How long a content write waits for this node's replica to catch up. It then returns anyway, since the value is written.
const OWN_REPLICA_WITHIN: Duration = Duration::from_secs(2);

/// How often old records of deleted content are purged from the database. A node that was suspended for longer than `DELETIONS_KEPT`
/// reloads everything.
const SWEEP_EVERY: Duration = Duration::from_secs(600);
const DELETIONS_KEPT: Duration = Duration::from_secs(24 * 3_600);
const SWEPT_AT_ONCE: u32 = 1_000;

/// Shared content on this node.
pub struct Content {
    context: Arc<NodeContext>,
    executor: Executor,
    replica: Mutex<Replica>,
    /// The replica's version. `None` until all content has been loaded once.
    version: watch::Sender<Option<u64>>,
    /// The highest version that any node announced.
    announced: AtomicU64,
    news: Notify,
    /// This node's membership in the broadcast group for content writes. `None` if the mesh refused it: writes are then found by comparing
    /// with the database.
    _group: Option<Membership>,
}

#[boxed]
impl Content {
    /// Starts loading the shared content in the background. Reads are refused until [`Content::loaded`] returns.
    pub fn start(context: &Arc<NodeContext>, executor: &Executor) -> Arc<Self> {
        let group = context.cluster().join(GROUP).map_err(|error| {
            tracing::warn!(%error, "writes of content will be noticed late");
        });
        let content = Arc::new(Self {
            context: Arc::clone(context),
            executor: executor.clone(),
            replica: Mutex::default(),
            version: watch::Sender::new(None),
            announced: AtomicU64::new(0),
            news: Notify::new(),
            _group: group.ok(),
        });
        context.spawn(Arc::clone(&content).run());
        context.spawn(sweep(Arc::clone(context)));
        content
    }

    fn replica(&self) -> MutexGuard<'_, Replica> {
        self.replica.lock()
    }

    /// Returns a value.
    ///
    /// # Errors
    /// `unavailable` before all content was read once.
    pub fn get(&self, collection: &str, key: &str) -> Result<Option<Item>, Refusal> {
        self.read(|snapshot| snapshot.get(collection, key).cloned())
    }

    /// Reads the snapshot. The closure must be short, as it runs under the replica's lock.
    ///
    /// # Errors
    /// `unavailable` before all content was read once.
    pub fn read<T>(&self, read: impl FnOnce(&Snapshot) -> T) -> Result<T, Refusal> {
        let replica = self.replica();
        if !replica.is_loaded() {
            return Err(Refusal::new(ErrorCode::Unavailable, "content has not been read yet"));
        }
        Ok(read(replica.snapshot()))
    }

    /// Waits until all content was read once.
    pub async fn loaded(&self) {
        // The channel cannot be closed while `self` exists.
        let _ = self.version.subscribe().wait_for(Option::is_some).await;
    }

    /// Handles another node's announcement that it has written content.
    pub(crate) fn announced(&self, bytes: &Bytes) {
        match peer::decode::<ContentNews>(bytes) {
            Ok(news) => self.set_announced(news.version),
            Err(_) => self.context.metrics().peer_undecodable.inc(),
        }
    }

    fn set_announced(&self, version: u64) {
        self.announced.fetch_max(version, Ordering::AcqRel);
        self.news.notify_one();
    }

    /// Writes or deletes a value for all nodes. Returns its version when this node's own replica has it.
    ///
    /// # Errors
    /// `storage.conflict` with the present version, `storage.not_found`, `too_large`, `unavailable`.
    pub async fn write(&self, write: &ContentWrite) -> Result<u64, Refusal> {
        let context = &self.context;
        let written = context.store().write_content(write).await;
        let version = match written.map_err(|error| unavailable(&error))? {
            ContentOutcome::Written { version } => version,
            ContentOutcome::Conflict { version: 0 } => {
                return Err(Refusal::new(ErrorCode::StorageConflict, "there is no such value").with("version", 0));
            }
            ContentOutcome::Conflict { version } => {
                return Err(
                    Refusal::new(ErrorCode::StorageConflict, "the value has another version").with("version", version),
                );
            }
            ContentOutcome::NotFound => return Err(Refusal::new(ErrorCode::StorageNotFound, "there is no such value")),
            ContentOutcome::Full { bytes } => {
                let limit = write.bytes_max;
                let message = format!("all content may take {limit} bytes on every node (content.total)");
                return Err(Refusal::new(ErrorCode::TooLarge, message)
                    .with("bytes", bytes)
                    .with("limit", limit));
            }
        };
        // A node that does not get this compares versions within seconds.
        let news = peer::encode(&ContentNews { version });
        let _ = context.cluster().broadcast(GROUP, &news);
        self.set_announced(version);
        let mut at = self.version.subscribe();
        let has_it = at.wait_for(|at| at.is_some_and(|at| at >= version));
        // After a timeout the replica follows by itself.
        let _ = tokio::time::timeout(OWN_REPLICA_WITHIN, has_it).await;
        Ok(version)
    }

    /// Keeps the replica equal to the store until the node stops.
    async fn run(self: Arc<Self>) {
        let context = &self.context;
        let (mut effects, mut losses) = (Vec::new(), context.store().losses());
        loop {
            let now_ms = context.now_ms();
            let due_ms = self.replica().next_wake_ms().unwrap_or(now_ms);
            let input = tokio::select! {
                () = self.news.notified() => Input::Announced {
                    version: self.announced.load(Ordering::Acquire),
                },
                () = self.until_due(Duration::from_millis(due_ms.saturating_sub(now_ms))) => Input::Wake,
                Ok(()) = losses.changed() => {
                    self.replica().start_over();
                    Input::Wake
                }
            };
            self.replica().step(context.now_ms(), input, &mut effects);
            while !effects.is_empty() {
                let mut answer = None;
                for effect in effects.drain(..) {
                    match effect {
                        Effect::Changed { collection, key } => {
                            context.metrics().content_changes.inc();
                            self.executor.content_changed(&collection, &key);
                        }
                        Effect::Read { after } => {
                            answer = Some(match context.store().read_content(after, PAGE_LEN).await {
                                Ok(page) => Input::Page(page),
                                Err(error) => {
                                    tracing::debug!(
                                        error = &error as &dyn std::error::Error,
                                        "content was not compared"
                                    );
                                    Input::Failed
                                }
                            });
                        }
                    }
                }
                if let Some(answer) = answer {
                    self.replica().step(context.now_ms(), answer, &mut effects);
                }
                self.publish();
            }
        }
    }

    /// Waits for at least `wait`, and until the database's content version differs from the replica's. If the replica is not loaded or its
    /// reads are failing, waits only for `wait`.
    async fn until_due(&self, wait: Duration) {
        let version = {
            let replica = self.replica();
            (replica.is_loaded() && !replica.is_failing).then(|| replica.snapshot().version())
        };
        let due = tokio::time::sleep(wait);
        if let Some(version) = version {
            let (store, every) = (self.context.store(), Duration::from_millis(COMPARE_EVERY_MS));
            (store.until_watched(Watched::Content, every, |change_poll: &Polled| {
                change_poll.mark != version
            }))
            .await;
        }
        due.await;
    }

    /// Publishes the replica's version and size.
    fn publish(&self) {
        let metrics = self.context.metrics();
        let (version, size) = {
            let replica = self.replica();
            if !replica.is_loaded() {
                return;
            }
            (replica.snapshot().version(), replica.snapshot().size())
        };
        metrics.content_version.set(version as i64);
        metrics.content_values.set(size.items as i64);
        metrics.content_bytes.set(size.bytes as i64);
        self.version.send_if_modified(|at| at.replace(version) != Some(version));
    }
}

/// Periodically purges old records of deleted content from the database, until the node stops.
async fn sweep(context: Arc<NodeContext>) {
    loop {
        tokio::time::sleep(SWEEP_EVERY).await;
        let older_than_ms = DELETIONS_KEPT.as_millis() as u64;
        match context.store().sweep_content(older_than_ms, SWEPT_AT_ONCE).await {
            Ok(0) => {}
            Ok(swept) => tracing::debug!(swept, "deletions of content were forgotten"),
            Err(error) => tracing::debug!(error = &error as &dyn std::error::Error, "deletions were not swept"),
        }
    }
}
