//! Caches compressed copies of a web page's files on disk. A copy is made on its first request. It stays until its file changes, its game
//! release is removed, it is evicted, or the node restarts. `writing` does the compression.
//!
//! Invariant: the first request for a version in an encoding creates an entry, and no other request compresses while that entry exists. So
//! neither many concurrent requests nor a client that hangs up causes more work, and a file that does not shrink is tried only once.

mod writing;

use std::collections::HashMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::metrics::{CompressionOutcome, Metrics};
use rookery_compression::Encoding;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;
use tracing::warn;

use self::writing::{FILE_BYTES_MAX, PREFIX, Written};
use super::content::{Content, Origin};

/// The disk space that all compressed copies may use. Beyond this or `ENTRIES_MAX`, the least recently used ones are evicted.
const BYTES_MAX: u64 = 2 << 30;
const ENTRIES_MAX: usize = 50_000;

/// How many compressions may be queued or running. Each may hold an open file. Beyond that, a file is compressed only on a later request.
const PENDING_MAX: usize = 128;

/// The size limit of a "small" file. Larger ones are compressed on a separate thread, so scripts do not wait behind a large game engine.
const SMALL_BYTES_MAX: u64 = 1 << 20;

/// How long a failed compression is remembered before it is retried. Also the minimum time between two warnings.
const RETRY_AFTER: Duration = Duration::from_secs(60);

/// The compressed copies of one page's files.
pub struct Copies {
    dir: PathBuf,
    metrics: Arc<Metrics>,
    table: Mutex<Table>,
    pending: Arc<Semaphore>,
    /// Allows one small file's compression at a time. `large` and `needed` do so for large files, and for copies that a request awaits.
    small: Semaphore,
    large: Semaphore,
    needed: Semaphore,
}

/// The result of looking up a compressed copy of a file.
pub(super) enum Found {
    Copy(Content),
    /// Compressing the file saves too little, or its content is too large to re-encode.
    NoGain,
    NotYet,
    /// The compression failed. The cause has been logged.
    Failed,
}

#[derive(Default)]
struct Table {
    entries: HashMap<Key, Entry>,
    /// The total size of all cached compressed copies.
    bytes: u64,
    warned_at: Option<Instant>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Key {
    origin: Origin,
    from: Encoding,
    to: Encoding,
}

struct Entry {
    version: Arc<str>,
    used_at: Instant,
    state: State,
}

#[derive(Clone)]
enum State {
    Pending { since: Instant, done: CancellationToken },
    Kept(Arc<Written>),
    NoGain,
    Failed { at: Instant },
}

impl Copies {
    /// Creates a cache of compressed copies in its own folder, made on demand. Blocks, because it deletes an earlier process's copies.
    pub fn in_folder(dir: &Path, metrics: Arc<Metrics>) -> Arc<Self> {
        for entry in dir.read_dir().into_iter().flatten().flatten() {
            if entry.file_name().to_string_lossy().starts_with(PREFIX) {
                // A folder that takes no writes is reported with the first copy.
                let _ = fs::remove_file(entry.path());
            }
        }
        Self::beside_others(dir.into(), metrics)
    }

    /// Creates a cache of compressed copies in a folder that other processes use too.
    pub(super) fn beside_others(dir: PathBuf, metrics: Arc<Metrics>) -> Arc<Self> {
        Arc::new(Self {
            dir,
            metrics,
            table: Mutex::default(),
            pending: Arc::new(Semaphore::new(PENDING_MAX)),
            small: Semaphore::new(1),
            large: Semaphore::new(1),
            needed: Semaphore::new(1),
        })
    }

    /// Returns `content`, the file at `path`, re-encoded from `from` to `to`. Starts the compression if needed.
    ///
    /// If the original can be served instead, it waits only until `within` after the compression began. Otherwise it waits for `within`
    /// from now.
    pub(super) async fn find(
        self: &Arc<Self>,
        path: &str,
        content: &Content,
        (from, to): (Encoding, Encoding),
        within: Duration,
    ) -> Found {
        let origin = content.origin.clone();
        let key = Key { origin, from, to };
        if !key.is_needed() && content.len > FILE_BYTES_MAX {
            return Found::NoGain;
        }
        let mut state = self.look_up_or_begin(path, &key, content);
        if let Some(State::Pending { since, done }) = &state {
            let began = if key.is_needed() { Instant::now() } else { *since };
            let _ = timeout_at(began + within, done.cancelled()).await;
            state = self.table.lock().look_up(&key, &content.version);
        }
        match state {
            None | Some(State::Pending { .. }) => Found::NotYet,
            Some(State::NoGain) => Found::NoGain,
            Some(State::Failed { .. }) => Found::Failed,
            Some(State::Kept(written)) => self.open(path, &key, written).await,
        }
    }

    /// Removes the copies of the files that are not wanted any more.
    pub(super) fn keep_only(&self, is_wanted: impl Fn(&Origin) -> bool) {
        self.change(|table| {
            let unwanted = table.entries.keys().filter(|key| !is_wanted(&key.origin));
            let unwanted: Vec<Key> = unwanted.cloned().collect();
            unwanted.iter().filter_map(|key| table.remove(key)).collect()
        });
    }

    /// Returns a compressed copy's state, and starts the compression if there is no entry. `None` if too many are pending.
    fn look_up_or_begin(self: &Arc<Self>, path: &str, key: &Key, content: &Content) -> Option<State> {
        let mut state = None;
        self.change(|table| {
            state = table.look_up(key, &content.version);
            if state.is_some() {
                return Vec::new();
            }
            let Ok(place) = Arc::clone(&self.pending).try_acquire_owned() else {
                return Vec::new();
            };
            let (since, done) = (Instant::now(), CancellationToken::new());
            let (copies, ended) = (Arc::clone(self), done.clone().drop_guard());
            let job = (path.to_owned(), key.clone(), content.clone());
            // It ends by itself, and leaves no file if the runtime ends first.
            tokio::spawn(async move {
                let (path, key, content) = job;
                copies.make(&path, &key, &content).await;
                drop((place, ended));
            });
            let pending = State::Pending { since, done };
            state = Some(pending.clone());
            table.put(key, &content.version, pending)
        });
        state
    }

    async fn make(&self, path: &str, key: &Key, content: &Content) {
        let lane = match content.len {
            _ if key.is_needed() => &self.needed,
            0..=SMALL_BYTES_MAX => &self.small,
            _ => &self.large,
        };
        let _turn = lane.acquire().await;
        let is_awaited =
            |table: &mut Table| matches!(table.look_up(key, &content.version), Some(State::Pending { .. }));
        if !is_awaited(&mut self.table.lock()) {
            return;
        }
        // A copy that only saves traffic must save a tenth of it.
        let len_max = match key.is_needed() {
            true => FILE_BYTES_MAX,
            false => content.len - content.len / 10,
        };
        let (outcome, state) = match writing::write(&self.dir, content, (key.from, key.to), len_max).await {
            Ok(written) => (CompressionOutcome::Kept, State::Kept(Arc::new(written))),
            Err(error) if error.kind() == io::ErrorKind::FileTooLarge => {
                if key.is_needed() {
                    self.warn(path, key, &error);
                }
                (CompressionOutcome::Discarded, State::NoGain)
            }
            Err(error) => {
                self.warn(path, key, &error);
                (CompressionOutcome::Failed, State::Failed { at: Instant::now() })
            }
        };
        self.metrics.page_compression(outcome);
        self.change(|table| match is_awaited(table) {
            true => table.put(key, &content.version, state),
            false => Vec::new(),
        });
    }

    /// Opens a compressed copy on disk. If its file was changed or deleted, the entry is dropped, so that the next request recreates it.
    async fn open(&self, path: &str, key: &Key, written: Arc<Written>) -> Found {
        let (origin, own) = (key.origin.clone(), Arc::clone(&written));
        let open = move || {
            let content = Content::of_file(origin, File::open(&own.path)?)?;
            let changed = || io::Error::new(io::ErrorKind::NotFound, "its copy was changed");
            (content.version == own.version).then_some(content).ok_or_else(changed)
        };
        match tokio::task::spawn_blocking(open)
            .await
            .map_err(io::Error::from)
            .flatten()
        {
            Ok(content) => Found::Copy(content),
            // A lack of file descriptors, say, does not harm the copy.
            Err(error) if !matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
                self.warn(path, key, &error);
                Found::Failed
            }
            Err(error) => {
                self.warn(path, key, &error);
                self.change(|table| match table.entries.get(key).map(|entry| &entry.state) {
                    Some(State::Kept(kept)) if Arc::ptr_eq(kept, &written) => Vec::from_iter(table.remove(key)),
                    Some(_) | None => Vec::new(),
                });
                Found::NotYet
            }
        }
    }

    /// Runs `change` on the locked cache table. It returns the entries it removed; dropping them deletes their files, which may block.
    fn change(&self, change: impl FnOnce(&mut Table) -> Vec<Entry>) {
        let mut table = self.table.lock();
        let removed = change(&mut table);
        self.metrics.page_compressed_bytes.set(table.bytes.cast_signed());
        if removed.iter().any(|entry| entry.bytes() > 0) {
            tokio::task::spawn_blocking(move || drop(removed));
        }
    }

    fn warn(&self, path: &str, key: &Key, error: &io::Error) {
        let mut table = self.table.lock();
        if table.warned_at.is_none_or(|at| at.elapsed() >= RETRY_AFTER) {
            table.warned_at = Some(Instant::now());
            let (from, to, folder) = (key.from.name(), key.to.name(), self.dir.display());
            warn!(path, %error, from, to, %folder, "a file of the page cannot be compressed or recoded");
        }
    }
}

impl Table {
    /// The cached state for this version of a file. `None` if there is no entry, or its failed compression is due for a retry.
    fn look_up(&mut self, key: &Key, version: &str) -> Option<State> {
        if let Some(entry) = self.entries.get_mut(key).filter(|entry| *entry.version == *version) {
            entry.used_at = Instant::now();
            let is_due = matches!(entry.state, State::Failed { at } if at.elapsed() >= RETRY_AFTER);
            return (!is_due).then(|| entry.state.clone());
        }
        // What Brotli cannot shrink, gzip with its smaller window cannot either.
        let to = Encoding::Brotli;
        let other = self.entries.get(&Key { to, ..key.clone() })?;
        (*other.version == *version && matches!(other.state, State::NoGain)).then_some(State::NoGain)
    }

    /// Inserts an entry, and returns the entries that it replaced or evicted.
    fn put(&mut self, key: &Key, version: &Arc<str>, state: State) -> Vec<Entry> {
        let entry = Entry {
            version: Arc::clone(version),
            used_at: Instant::now(),
            state,
        };
        let mut removed = Vec::from_iter(self.remove(key));
        if self.bytes + entry.bytes() > BYTES_MAX || self.entries.len() >= ENTRIES_MAX {
            let mut by_age = Vec::from_iter(self.entries.iter().map(|(key, entry)| (entry.used_at, key.clone())));
            by_age.sort_unstable_by_key(|(used_at, _)| *used_at);
            // A tenth more goes, so that not every later entry sorts them again.
            for (_, oldest) in by_age {
                if self.bytes + entry.bytes() <= BYTES_MAX / 10 * 9 && self.entries.len() <= ENTRIES_MAX / 10 * 9 {
                    break;
                }
                removed.extend(self.remove(&oldest));
            }
        }
        self.bytes += entry.bytes();
        self.entries.insert(key.clone(), entry);
        removed
    }

    fn remove(&mut self, key: &Key) -> Option<Entry> {
        self.entries.remove(key).inspect(|entry| self.bytes -= entry.bytes())
    }
}

impl Key {
    /// Whether the request must wait for this copy, because the client cannot decode the file's stored encoding.
    fn is_needed(&self) -> bool {
        self.from != Encoding::Identity
    }
}

impl Entry {
    fn bytes(&self) -> u64 {
        match &self.state {
            State::Kept(written) => written.len,
            State::Pending { .. } | State::NoGain | State::Failed { .. } => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn copies_that_were_unused_longest_make_room_and_a_failure_is_tried_again() {
        let key = |name: &str| Key {
            origin: Origin::Path(name.into()),
            from: Encoding::Identity,
            to: Encoding::Gzip,
        };
        let (mut table, version) = (Table::default(), Arc::from("1"));
        for name in ["a", "b", "c", "d"] {
            let written = Written {
                path: tempfile::NamedTempFile::new().unwrap().into_temp_path(),
                len: BYTES_MAX / 10 * 3,
                version: "".into(),
            };
            table.put(&key(name), &version, State::Kept(Arc::new(written)));
            tokio::time::advance(Duration::from_secs(1)).await;
            table.look_up(&key("a"), "1");
        }
        let kept = ["a", "b", "c", "d"].map(|name| table.look_up(&key(name), "1").is_some());
        assert_eq!((kept, table.bytes), ([true, false, true, true], BYTES_MAX / 10 * 9));

        table.put(&key("e"), &version, State::Failed { at: Instant::now() });
        assert!(table.look_up(&key("e"), "1").is_some() && table.look_up(&key("e"), "2").is_none());
        tokio::time::advance(RETRY_AFTER).await;
        assert!(table.look_up(&key("e"), "1").is_none());
    }
}
