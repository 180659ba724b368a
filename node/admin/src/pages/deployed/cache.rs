//! Caches on this node the web page files of the retained game releases. A chunk is fetched from the database once, and stays on disk while
//! any release contains it. So `releases.storage` bounds the cache, and no pattern of requests evicts anything.
//!
//! Invariant: a database read whose chunk does not end up on disk, and so may be repeated, is rate-limited.

use std::collections::{HashMap, VecDeque};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use axum::body::Bytes;
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use rookery_base::backoff::Backoff;
use rookery_cluster::context::NodeContext;
use rookery_protocol::Digest;
use rookery_releases::manifest::{Blob, CHUNK_BYTES};
use rookery_releases::{Release, Releases};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::disk::{Chunks, Disk};
use crate::pages::content::Origin;
use crate::pages::copies::Copies;

/// How many chunks may be fetched from the database concurrently. Up to `WARMING_MAX` of them may be prefetches.
const FETCHES_MAX: usize = 3;
const WARMING_MAX: usize = 2;
/// How many threads may access the disk concurrently. Each may hold a whole chunk in memory.
const DISK_CALLS_MAX: usize = 8;
/// The pause after fetching a full-size chunk that did not end up on disk. It scales with the chunk's size, down to `PAUSE_MIN`.
const PAUSE_PER_CHUNK: Duration = Duration::from_millis(500);
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// The memory limit for chunks that could not be written to disk. The oldest is evicted first.
const SPARE_BYTES_MAX: usize = 64 << 20;
/// How long a request waits for a chunk. The listener gives up after 30 s.
const FILL_WITHIN: Duration = Duration::from_secs(20);
const WARM_AGAIN: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));
const WARN_EVERY: Duration = Duration::from_secs(60);

pub(super) struct Cache {
    context: Arc<NodeContext>,
    releases: Releases,
    disk: Arc<Disk>,
    disk_calls: Arc<Semaphore>,
    fetches: Arc<Semaphore>,
    /// A lock for each chunk that is being fetched.
    filling: Mutex<HashMap<Digest, Weak<tokio::sync::Mutex<()>>>>,
    spare: Mutex<Spare>,
    warned_at: Mutex<HashMap<&'static str, Instant>>,
}

/// The chunks that are kept in memory because they could not be written to disk.
#[derive(Default)]
struct Spare {
    chunks: HashMap<Digest, Bytes>,
    order: VecDeque<Digest>,
    bytes: usize,
}

/// Where a chunk is after it was fetched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kept {
    OnDisk,
    InMemory,
    Nowhere,
}

impl Cache {
    pub(super) fn new(context: Arc<NodeContext>, releases: Releases) -> Self {
        Self {
            disk: Arc::new(Disk::new(context.config().node.data_dir.join("pages"))),
            context,
            releases,
            disk_calls: Arc::new(Semaphore::new(DISK_CALLS_MAX)),
            fetches: Arc::new(Semaphore::new(FETCHES_MAX)),
            filling: Mutex::default(),
            spare: Mutex::default(),
            warned_at: Mutex::default(),
        }
    }

    /// Reads a part of a chunk, which is fetched if this node lacks it.
    pub(super) async fn read(self: Arc<Self>, chunk: Digest, part: Range<usize>) -> io::Result<Bytes> {
        if let Ok(bytes) = self.read_local(chunk, part.clone()).await {
            return Ok(bytes);
        }
        let filled = timeout(FILL_WITHIN, self.fill(chunk)).await;
        filled.inspect_err(|error| self.report("a file of the page came too late from the database", error))?;
        self.read_local(chunk, part).await
    }

    /// Prefetches the active game release's page to disk whenever the releases change. Removes the chunks and compressed `copies` that no
    /// retained release contains.
    pub(super) async fn follow_releases(self: Arc<Self>, copies: Arc<Copies>) {
        let (mut watched, mut backoff) = (self.releases.retained(), WARM_AGAIN);
        loop {
            let retained = Arc::clone(&watched.borrow_and_update());
            let (all, copies) = (Arc::clone(&retained), Arc::clone(&copies));
            let sweep = move |disk: &Disk| {
                let wanted = chunks_of(all.iter());
                copies.keep_only(|origin| match origin {
                    Origin::Chunks(chunks) => chunks.iter().all(|chunk| wanted.contains_key(chunk)),
                    Origin::Path(_) => true,
                });
                disk.keep_only(&wanted)
            };
            let swept = self.on_disk(sweep).await;
            let kept = swept
                .inspect_err(|error| self.report("cannot clear the cache of pages in node.data_dir", error))
                .unwrap_or_default();
            self.context
                .metrics()
                .page_cache_bytes
                .set(kept.values().sum::<u64>().cast_signed());
            let until_retry = async {
                if let Some(active) = &retained.active
                    && !self.warm(active, kept).await
                {
                    return backoff.pause().await;
                }
                backoff.reset();
                std::future::pending().await
            };
            tokio::select! {
                () = until_retry => {}
                changed = watched.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Fetches the chunks of a release that are not `kept`. Returns whether all are on disk now.
    async fn warm(self: &Arc<Self>, release: &Release, kept: Chunks) -> bool {
        if self.save_spare().await.is_err() {
            return false;
        }
        let mut missing = chunks_of(std::iter::once(release));
        missing.retain(move |chunk, _| !kept.contains_key(chunk));
        let bytes: u64 = missing.values().sum();
        let fills = stream::iter(missing.into_keys()).map(|chunk| self.fill(chunk));
        let is_whole = fills
            .buffer_unordered(WARMING_MAX)
            .all(|kept| std::future::ready(kept == Kept::OnDisk))
            .await;
        if is_whole && bytes > 0 {
            info!(
                release = release.number,
                bytes, "the page of the release is on this node's disk"
            );
        }
        is_whole
    }

    /// Moves the chunks in memory to the disk, as far as it takes them by now.
    async fn save_spare(&self) -> io::Result<()> {
        let spare = self.spare.lock().chunks.clone();
        for (chunk, content) in spare {
            self.write(chunk, content).await?;
            self.spare.lock().remove(chunk);
        }
        Ok(())
    }

    async fn read_local(&self, chunk: Digest, part: Range<usize>) -> io::Result<Bytes> {
        // A copy, so that slow clients keep no chunk alive beyond the bound.
        let spare = self.spare.lock().chunks.get(&chunk).cloned();
        match spare {
            Some(content) => Ok(Bytes::copy_from_slice(
                content.get(part).ok_or(ErrorKind::UnexpectedEof)?,
            )),
            None => Ok(self.on_disk(move |disk| disk.read(chunk, part)).await?.into()),
        }
    }

    /// Fetches a chunk, unless another caller has done so meanwhile.
    async fn fill(self: &Arc<Self>, chunk: Digest) -> Kept {
        let turn = self.lock_of(chunk).lock_owned().await;
        if self.spare.lock().chunks.contains_key(&chunk) {
            return Kept::InMemory;
        }
        match self.read_local(chunk, 0..0).await {
            Ok(_) => return Kept::OnDisk,
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {}
            Err(error) => self.report("a file in the cache of pages is damaged, and is fetched again", &error),
        }
        if !*self.context.store().up().borrow() {
            self.report("cannot read a file of the page from the database", &"it is away");
            return Kept::Nowhere;
        }
        let place = Arc::clone(&self.fetches).acquire_owned().await;
        let (cache, (done, is_done)) = (Arc::clone(self), oneshot::channel());
        // In a task, or a client that hangs up could have the same chunk read again and again.
        self.context.spawn(async move {
            let (kept, len) = cache.fetch(chunk).await;
            drop((turn, done.send(kept)));
            if kept != Kept::OnDisk {
                sleep(PAUSE_PER_CHUNK.mul_f64(len as f64 / CHUNK_BYTES as f64).max(PAUSE_MIN)).await;
            }
            drop(place);
        });
        is_done.await.unwrap_or(Kept::Nowhere)
    }

    /// Fetches a chunk from the database and stores it. Returns where the chunk is now, and how many bytes the database may have sent.
    async fn fetch(&self, chunk: Digest) -> (Kept, usize) {
        let found = self
            .releases
            .chunk(&chunk)
            .await
            .map_err(|refusal| refusal.message.to_string());
        let content = match found.and_then(|content| content.ok_or_else(|| format!("chunk {chunk} is missing"))) {
            Ok(content) => content,
            Err(error) => {
                self.report("cannot read a file of the page from the database", &error);
                return (Kept::Nowhere, CHUNK_BYTES);
            }
        };
        let len = content.len();
        self.context.metrics().page_fetched_bytes.inc_by(len as u64);
        if self.write(chunk, content.clone()).await.is_ok() {
            return (Kept::OnDisk, len);
        }
        self.spare.lock().insert(chunk, content);
        (Kept::InMemory, len)
    }

    async fn write(&self, chunk: Digest, content: Bytes) -> io::Result<()> {
        let len = content.len() as i64;
        // Reading it back verifies it, and finds a disk that takes what it cannot return.
        let written = self
            .on_disk(move |disk| disk.write(chunk, &content).and_then(|()| disk.read(chunk, 0..0)))
            .await;
        written.inspect_err(|error| self.report("cannot write the cache of pages in node.data_dir", error))?;
        self.context.metrics().page_cache_bytes.add(len);
        Ok(())
    }

    fn lock_of(&self, chunk: Digest) -> Arc<tokio::sync::Mutex<()>> {
        let mut filling = self.filling.lock();
        filling.get(&chunk).and_then(Weak::upgrade).unwrap_or_else(|| {
            let lock = Arc::default();
            filling.retain(|_, lock| lock.strong_count() > 0);
            filling.insert(chunk, Arc::downgrade(&lock));
            lock
        })
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        call: impl FnOnce(&Disk) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (disk, place) = (
            Arc::clone(&self.disk),
            Arc::clone(&self.disk_calls).acquire_owned().await,
        );
        tokio::task::spawn_blocking(move || {
            let _place = place;
            call(&disk)
        })
        .await?
    }

    /// Counts a fault, and logs each kind once in a while.
    fn report(&self, what: &'static str, error: &dyn std::fmt::Display) {
        self.context.metrics().page_faults.inc();
        let mut warned_at = self.warned_at.lock();
        if warned_at.get(what).is_none_or(|at| at.elapsed() >= WARN_EVERY) {
            warned_at.insert(what, Instant::now());
            warn!(%error, "{what}");
        }
    }
}

impl Spare {
    fn insert(&mut self, chunk: Digest, content: Bytes) {
        self.bytes += content.len();
        self.chunks.insert(chunk, content);
        self.order.push_back(chunk);
        while self.bytes > SPARE_BYTES_MAX
            && let Some(oldest) = self.order.front()
        {
            self.remove(*oldest);
        }
    }

    fn remove(&mut self, chunk: Digest) {
        self.bytes -= self.chunks.remove(&chunk).map_or(0, |content| content.len());
        self.order.retain(|other| *other != chunk);
    }
}

fn chunks_of<'a>(releases: impl Iterator<Item = &'a Release>) -> Chunks {
    releases
        .flat_map(|release| release.manifest.files.values())
        .flat_map(Blob::pieces)
        .collect()
}
