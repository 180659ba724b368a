//! Writes matches' saved states to the database, in batches and in order of arrival. No match waits for it. A failed write is not retried,
//! since a newer state follows. `images` writes memory snapshots, `zones` the write logs of zones, and `run_time` the time between saves.

mod images;
mod run_time;
pub mod zones;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use rookery_base::metrics::SaveOutcome;
use rookery_cluster::context::NodeContext;
use rookery_protocol::MatchId;
use rookery_store::{Save, StoreError};
use tokio::sync::{Notify, mpsc, watch};

use super::executor::{Executor, ImageToSave};
use super::room::LogWrite;

/// The capacity of the queue of states to save. A match has only one save in progress. When the queue is full a state is refused, and the
/// match is saved again after a delay.
const WAITING_MAX: usize = 8_192;

/// The most states written in one transaction. `GROUP_BYTES_MAX` limits their bytes. On SQLite, other writers wait meanwhile.
const GROUP_LEN_MAX: usize = 256;
const GROUP_BYTES_MAX: usize = 1 << 20;

/// A handle that queues matches' saves for writing to the database. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Saver {
    states: mpsc::Sender<Queued>,
    images: mpsc::Sender<ImageToSave>,
    /// The queue of zones' writes. It needs no limit, since each zone has only one write at a time.
    zones: mpsc::UnboundedSender<zones::Queued>,
    progress: Arc<Progress>,
}

#[derive(Debug, Default)]
struct Progress {
    waiting: AtomicUsize,
    settled: Notify,
    /// Set when the node is stopping, so that memory snapshots are written without the rate limit.
    is_hurried: watch::Sender<bool>,
    /// The latest Unix time at which a saved match's timer is due. Until then, the node keeps recording in the database that it runs.
    last_timer_unix_ms: AtomicU64,
}

#[derive(Debug)]
struct Queued {
    save: Save,
    /// Whether the match is notified of the result of this save.
    is_awaited: bool,
}

/// The receiving end of the queue, for [`run`].
pub struct Waiting {
    states: mpsc::Receiver<Queued>,
    images: mpsc::Receiver<ImageToSave>,
    zones: mpsc::UnboundedReceiver<zones::Queued>,
    progress: Arc<Progress>,
}

impl Saver {
    pub fn new() -> (Self, Waiting) {
        let (states, queued_states) = mpsc::channel(WAITING_MAX);
        let (images, queued_images) = mpsc::channel(WAITING_MAX);
        let (zones, queued_zones) = mpsc::unbounded_channel();
        let progress = Arc::new(Progress::default());
        let waiting = Waiting {
            states: queued_states,
            images: queued_images,
            zones: queued_zones,
            progress: Arc::clone(&progress),
        };
        (
            Self {
                states,
                images,
                zones,
                progress,
            },
            waiting,
        )
    }

    /// Queues a state; false if too many wait.
    pub fn save(&self, save: Save) -> bool {
        self.queue(&self.states, Queued { save, is_awaited: true })
    }

    /// Queues a state whose match is not told the result, unless too many wait.
    pub fn save_beside(&self, save: Save) {
        self.queue(
            &self.states,
            Queued {
                save,
                is_awaited: false,
            },
        );
    }

    /// Queues a snapshot of guest memory. Returns false if the queue is full.
    pub fn save_image(&self, image: ImageToSave) -> bool {
        self.queue(&self.images, image)
    }

    /// Queues a write of a zone.
    pub fn write_zone(&self, match_id: MatchId, epoch: u64, write: Arc<LogWrite>) {
        self.progress.waiting.fetch_add(1, Ordering::AcqRel);
        if self.zones.send((match_id, epoch, write)).is_err() {
            self.progress.settle(1);
        }
    }

    /// Keeps recording in the database that this node is running until `unix_ms`, when a saved timer is due. After a crash, match clocks
    /// continue from that record.
    pub fn keep_time_until(&self, unix_ms: u64) {
        self.progress.last_timer_unix_ms.fetch_max(unix_ms, Ordering::Relaxed);
    }

    /// Lifts the rate limit for writing memory snapshots, because the node is stopping.
    pub fn hurry(&self) {
        self.progress.is_hurried.send_replace(true);
    }

    fn queue<T>(&self, queue: &mpsc::Sender<T>, item: T) -> bool {
        self.progress.waiting.fetch_add(1, Ordering::AcqRel);
        let taken = queue.try_send(item).is_ok();
        if !taken {
            self.progress.settle(1);
        }
        taken
    }

    /// Waits until every queued state and image was written, or has failed.
    pub async fn settled(&self) {
        loop {
            let settled = self.progress.settled.notified();
            tokio::pin!(settled);
            settled.as_mut().enable();
            if self.progress.waiting.load(Ordering::Acquire) == 0 {
                return;
            }
            settled.await;
        }
    }
}

impl Progress {
    fn settle(&self, count: usize) {
        self.waiting.fetch_sub(count, Ordering::AcqRel);
        self.settled.notify_waiters();
    }
}

/// Writes queued states until the node stops. `refused` is called for each match that has another epoch in the store:
/// another node may own it.
pub async fn run(
    context: Arc<NodeContext>,
    executor: Executor,
    waiting: Waiting,
    refused: impl Fn(MatchId) + Send + Sync,
) {
    let writer = Writer {
        context,
        executor,
        refused,
    };
    tokio::select! {
        () = write_states(&writer, waiting.states, &waiting.progress) => {}
        () = images::run(&writer, waiting.images, &waiting.progress) => {}
        () = zones::run(&writer, waiting.zones, &waiting.progress) => {}
        () = run_time::run(&writer, &waiting.progress) => {}
    }
}

async fn write_states<F: Fn(MatchId)>(writer: &Writer<F>, mut states: mpsc::Receiver<Queued>, progress: &Progress) {
    let mut is_failing = false;
    while let Some(first) = states.recv().await {
        let (mut group, mut awaited) = (BTreeMap::new(), BTreeSet::new());
        let (mut taken, mut bytes, mut next) = (0, 0, Some(first));
        while let Some(Queued { save, is_awaited }) = next.take() {
            taken += 1;
            bytes += size(&save);
            awaited.extend(is_awaited.then_some(save.id));
            // Only the newest state of a match is written.
            group.insert(save.id, save);
            if group.len() < GROUP_LEN_MAX && bytes < GROUP_BYTES_MAX {
                next = states.try_recv().ok();
            }
        }
        let group: Vec<Save> = group.into_values().collect();
        let written = writer.write(&group, &awaited).await;
        progress.settle(taken);
        if let Err(error) = &written
            && !is_failing
        {
            let error = error as &dyn std::error::Error;
            tracing::warn!(error, "matches are not saved");
        }
        is_failing = written.is_err();
    }
}

struct Writer<F> {
    context: Arc<NodeContext>,
    executor: Executor,
    refused: F,
}

impl<F: Fn(MatchId)> Writer<F> {
    /// Writes a group of states, and reports the result to each match. If the database rejects the group, each state is
    /// written alone, so that only the faulty one fails.
    ///
    /// # Errors
    /// Why none of them, or not all, were written.
    async fn write(&self, group: &[Save], awaited: &BTreeSet<MatchId>) -> Result<(), StoreError> {
        let told = |saves: &[Save]| -> Vec<(MatchId, u64)> {
            let saves = saves.iter().filter(|save| awaited.contains(&save.id));
            saves.map(|save| (save.id, save.epoch)).collect()
        };
        let written = self.context.store().save_matches(group).await;
        if group.len() == 1 || !written.as_ref().is_err_and(StoreError::is_lasting) {
            return self.report(told(group), written);
        }
        let mut all = Ok(());
        for single in group.chunks(1) {
            let written = self.context.store().save_matches(single).await;
            all = self.report(told(single), written).and(all);
        }
        all
    }

    /// Reports a batch's result to its matches. `written` has those whose saves were refused, or the error if nothing was written.
    fn report(
        &self,
        group: impl IntoIterator<Item = (MatchId, u64)>,
        written: Result<BTreeSet<MatchId>, StoreError>,
    ) -> Result<(), StoreError> {
        let (refused, error) = match written {
            Ok(refused) => (refused, None),
            Err(error) => (BTreeSet::new(), Some(error)),
        };
        for (id, epoch) in group {
            let is_refused = refused.contains(&id);
            let outcome = match (&error, is_refused) {
                (Some(_), _) => SaveOutcome::Failed,
                (None, true) => SaveOutcome::Refused,
                (None, false) => SaveOutcome::Written,
            };
            self.context.metrics().match_saved(outcome);
            self.executor.saved(id, epoch, error.is_none() && !is_refused);
            if is_refused {
                (self.refused)(id);
            }
        }
        error.map_or(Ok(()), Err)
    }
}

fn size(save: &Save) -> usize {
    save.state.len() + save.part.len()
}
