//! Caches match recordings in memory for timelines.
//!
//! A live match's recording changes all the time. So a fetched recording is cached for some minutes under an id, and requests with that id
//! see the same events. A cached recording is dropped when a player of its match is erased, or when the recording is deleted from the
//! database.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rookery_hosting::matches::Matches;
use rookery_hosting::modules::unavailable;
use rookery_hosting::recordings::reading::{self, Stored};
use rookery_hosting::recordings::whole::WholeRecording;
use rookery_protocol::MatchId;
use rookery_protocol::error::Refusal;
use rookery_store::{MatchRow, Store, StoreError};

use super::search::Paces;
use super::{Ending, Replay};

/// How many recordings are cached. The least recently used one is evicted first.
const KEPT_MAX: usize = 8;
const KEPT_BYTES_MAX: usize = 256 << 20;
const KEPT_FOR: Duration = Duration::from_secs(600);

/// A cached recording, with the results of replaying it so far.
pub(super) struct Kept {
    pub(super) match_id: MatchId,
    pub(super) id: String,
    /// The id of the evicted recording that this one was fetched to replace. Without it, each request with that id would fetch again.
    replaces: Mutex<Option<String>>,
    pub(super) whole: Arc<WholeRecording>,
    pub(super) stored: Stored,
    /// The epoch in the match's database row when the recording was read.
    epoch: u64,
    bytes: usize,
    pub(super) ending: OnceLock<Ending>,
    pub(super) paces: OnceLock<Paces>,
    /// The replay where the last request left it. A request for a later event of the same chapter continues from there.
    pub(super) replay: Mutex<Option<Replay>>,
}

/// The cached recordings, each with the time of its last use, and ordered by that time.
type Recordings = Mutex<VecDeque<(Arc<Kept>, Instant)>>;

pub(super) struct Shelf {
    store: Store,
    recordings: Arc<Recordings>,
}

impl Shelf {
    pub(super) fn new(store: Store) -> Self {
        let recordings = Arc::default();
        Self { store, recordings }
    }

    /// Returns the cached recording with this id, or else a cached whole-match one containing `event`, or else fetches the match's.
    pub(super) async fn get(
        &self,
        matches: &Matches,
        row: &MatchRow,
        id: Option<&str>,
        event: Option<u64>,
    ) -> Result<Arc<Kept>, Refusal> {
        // Only another owner takes events back.
        let has_event = |kept: &Kept| {
            let is_current = kept.stored.recorded.is_some() && kept.epoch == row.configuration.epoch;
            is_current && event.is_some_and(|event| kept.whole.chapter_of(event).is_some())
        };
        let asked = id.map(str::to_owned);
        let has_id = |kept: &Kept| id.is_some_and(|id| kept.id == id || *kept.replaces.lock() == asked);
        let found = self.find(row.id, has_id);
        if let Some(kept) = found.or_else(|| self.find(row.id, has_event)) {
            if !is_void(&self.store, &kept).await.map_err(|error| unavailable(&error))? {
                return Ok(self.keep(kept));
            }
            self.recordings.lock().retain(|(other, _)| other.match_id != row.id);
        }
        let known = self.find(row.id, |_| true).map(|kept| kept.stored.clone());
        let (whole, stored) = reading::read(matches, row, known.unwrap_or_default()).await?;
        let (epoch, mut hasher) = (row.configuration.epoch, DefaultHasher::new());
        let stopped = stored.recorded.map(|recorded| recorded.stopped.is_some());
        let gaps: Vec<_> = whole.gaps().iter().map(|gap| (gap.after, gap.next)).collect();
        (row.id, epoch, whole.span(), gaps, stopped).hash(&mut hasher);
        let id = format!("{:016x}", hasher.finish());
        if let Some(same) = self.find(row.id, |kept| kept.id == id) {
            if asked.is_some() {
                *same.replaces.lock() = asked;
            }
            return Ok(self.keep(same));
        }
        let kept = Arc::new(Kept {
            match_id: row.id,
            id,
            replaces: Mutex::new(asked),
            bytes: whole.bytes(),
            whole: Arc::new(whole),
            stored,
            epoch,
            ending: OnceLock::new(),
            paces: OnceLock::new(),
            replay: Mutex::default(),
        });
        let (recordings, store) = (Arc::downgrade(&self.recordings), self.store.clone());
        tokio::spawn(forget(recordings, store, Arc::downgrade(&kept)));
        Ok(self.keep(kept))
    }

    fn find(&self, match_id: MatchId, is_wanted: impl Fn(&Kept) -> bool) -> Option<Arc<Kept>> {
        let recordings = self.recordings.lock();
        let mut newest_first = recordings.iter().rev().map(|(kept, _)| kept);
        newest_first
            .find(|kept| kept.match_id == match_id && is_wanted(kept))
            .cloned()
    }

    fn keep(&self, kept: Arc<Kept>) -> Arc<Kept> {
        let mut recordings = self.recordings.lock();
        recordings.retain(|(other, _)| other.id != kept.id);
        while recordings.len() >= KEPT_MAX
            || recordings.iter().map(|(other, _)| other.bytes).sum::<usize>() > KEPT_BYTES_MAX
        {
            recordings.pop_front();
        }
        recordings.push_back((Arc::clone(&kept), Instant::now()));
        kept
    }
}

async fn is_void(store: &Store, kept: &Kept) -> Result<bool, StoreError> {
    match kept.stored.recorded {
        Some(_) => Ok(store.recorded_matches(&[kept.match_id]).await?.is_empty()),
        None => store.is_record_erased(kept.match_id).await,
    }
}

/// Evicts a cached recording once it has been unused for a while, or has been deleted or erased in the database.
async fn forget(recordings: Weak<Recordings>, store: Store, kept: Weak<Kept>) -> Option<()> {
    loop {
        tokio::time::sleep(KEPT_FOR / 60).await;
        let kept = kept.upgrade()?;
        let is_void = is_void(&store, &kept).await.unwrap_or(false);
        let stays =
            |(other, used): &(Arc<Kept>, Instant)| used.elapsed() < KEPT_FOR && !(is_void && other.id == kept.id);
        recordings.upgrade()?.lock().retain(stays);
    }
}
