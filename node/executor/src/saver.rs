//! Performs the writes of the matches' write logs, which `pieces` encodes. `run_time` records the time between saves.
//!
//! Outputs wait for these writes, so none waits for a batch to fill: those that come while a transaction is under way share the next one.
//! A match has one write at a time, and retries it itself.

pub mod pieces;
mod run_time;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use rookery_base::clock::boot_ms;
use rookery_base::metrics::SaveOutcome;
use rookery_cluster::context::NodeContext;
use rookery_protocol::{MatchId, PlayerId};
use rookery_store::{MatchWrite, StoreError};
use tokio::sync::{Notify, mpsc};

use super::executor::Executor;
use super::room::{JournalWrite, LogWrite};

/// The most writes in one transaction. `GROUP_BYTES_MAX` limits their bytes. On SQLite, other writers wait meanwhile.
const GROUP_LEN_MAX: usize = 256;
const GROUP_BYTES_MAX: usize = 1 << 20;

/// Writes with more bytes than this are encoded on a thread that may block.
const ENCODED_IN_PLACE_MAX: usize = 64 << 10;

/// How much of `matches.image_rate` that was left unused a burst of images may take.
const IMAGE_BURST_US: u64 = 1_000_000;

/// A handle that queues matches' writes for the database. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Saver {
    /// It needs no limit, since each match has only one write at a time.
    writes: mpsc::UnboundedSender<Queued>,
    progress: Arc<Progress>,
}

#[derive(Debug, Default)]
struct Progress {
    waiting: AtomicUsize,
    settled: Notify,
    /// Until when the images that were announced use up `matches.image_rate`, on the clock of [`boot_ms`].
    images_until_us: AtomicU64,
    /// The latest Unix time at which a saved match's timer is due. Until then, the node keeps recording in the database that it runs.
    last_timer_unix_ms: AtomicU64,
}

/// A write, with the match and the epoch under which it is made.
type Queued = (MatchId, u64, Arc<LogWrite>);

/// The receiving end of the queue, for [`run`].
pub struct Waiting {
    writes: mpsc::UnboundedReceiver<Queued>,
    progress: Arc<Progress>,
}

/// A kind of write. Each has its own queue, so that none waits behind a slower one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Lane {
    /// Pieces that replace nothing, which one statement writes.
    Appends,
    Bases,
    /// Writes that are large or change places. Each has its own transaction.
    Singles,
    Large,
}

impl Lane {
    fn of(write: &LogWrite) -> Self {
        match &write.journal {
            _ if pieces::bytes_of(write) > GROUP_BYTES_MAX => Self::Large,
            _ if !write.has_only_events() => Self::Singles,
            Some(JournalWrite::Records { .. } | JournalWrite::Base { is_first: true, .. }) => Self::Appends,
            Some(JournalWrite::Base { .. } | JournalWrite::State(_)) | None => Self::Bases,
        }
    }

    /// The most concurrent transactions. The rest of the node needs database connections too.
    fn at_once(self) -> usize {
        match self {
            Self::Appends | Self::Bases | Self::Large => 2,
            Self::Singles => 3,
        }
    }

    /// How many of the queued writes the next transaction takes.
    fn group_len(self, queued: &[Queued]) -> usize {
        let mut bytes = 0;
        let fits = |(.., write): &&Queued| {
            let before = bytes;
            bytes += pieces::bytes_of(write);
            before < GROUP_BYTES_MAX
        };
        match self {
            Self::Appends | Self::Bases => queued.iter().take(GROUP_LEN_MAX).take_while(fits).count(),
            Self::Singles | Self::Large => 1,
        }
    }
}

impl Saver {
    pub fn new() -> (Self, Waiting) {
        let ((writes, queued), progress) = (mpsc::unbounded_channel(), Arc::<Progress>::default());
        let waiting = Waiting {
            writes: queued,
            progress: Arc::clone(&progress),
        };
        (Self { writes, progress }, waiting)
    }

    /// Queues a write of a match.
    pub fn write(&self, match_id: MatchId, epoch: u64, write: Arc<LogWrite>) {
        self.progress.waiting.fetch_add(1, Ordering::AcqRel);
        if self.writes.send((match_id, epoch, write)).is_err() {
            self.progress.settle(1);
        }
    }

    /// Reserves the time that an image takes at the node's rate for images. Returns how long it must wait for those before it.
    pub fn image_turn(&self, bytes: usize, bytes_per_s: u64) -> Duration {
        let (now_us, takes_us) = (boot_ms() * 1_000, bytes as u64 * 1_000_000 / bytes_per_s.max(1));
        let reserve = |until_us: u64| until_us.max(now_us.saturating_sub(IMAGE_BURST_US)) + takes_us;
        let begins_us = (self.progress.images_until_us).update(Ordering::Relaxed, Ordering::Relaxed, reserve);
        Duration::from_micros(begins_us.saturating_sub(now_us))
    }

    /// Keeps recording in the database that this node is running until `unix_ms`, when a saved timer is due. After a crash, match clocks
    /// continue from that record.
    pub fn keep_time_until(&self, unix_ms: u64) {
        self.progress.last_timer_unix_ms.fetch_max(unix_ms, Ordering::Relaxed);
    }

    /// Waits until every queued write was made, or has failed.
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

/// Makes queued writes until the node stops. `refused` is called for each match that has another epoch in the store: another node may own
/// it.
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
        () = writer.run(waiting.writes, &waiting.progress) => {}
        () = run_time::run(&writer, &waiting.progress) => {}
    }
}

struct Writer<F> {
    context: Arc<NodeContext>,
    executor: Executor,
    refused: F,
}

impl<F: Fn(MatchId)> Writer<F> {
    async fn run(&self, mut queued: mpsc::UnboundedReceiver<Queued>, progress: &Progress) {
        // For each lane, its waiting writes and the number of its transactions.
        let mut lanes = BTreeMap::<Lane, (Vec<Queued>, usize)>::new();
        let (mut transactions, mut arrived, mut is_failing) = (FuturesUnordered::new(), Vec::new(), false);
        loop {
            for (&lane, (waiting, under_way)) in &mut lanes {
                while !waiting.is_empty() && *under_way < lane.at_once() {
                    let group = Vec::from_iter(waiting.drain(..lane.group_len(waiting)));
                    transactions.push(async move { (lane, group.len(), self.write(lane, group).await) });
                    *under_way += 1;
                }
            }
            tokio::select! {
                count = queued.recv_many(&mut arrived, usize::MAX) => {
                    if count == 0 {
                        return;
                    }
                    for write in arrived.drain(..) {
                        lanes.entry(Lane::of(&write.2)).or_default().0.push(write);
                    }
                }
                Some((lane, count, error)) = transactions.next() => {
                    lanes.entry(lane).or_default().1 -= 1;
                    progress.settle(count);
                    if let Some(error) = error.as_ref().filter(|_| !is_failing) {
                        let error = error as &dyn std::error::Error;
                        tracing::warn!(error, "matches are not saved: they play on, and their writes, mail and doors wait");
                    }
                    is_failing = error.is_some();
                }
            }
        }
    }

    /// Makes a group of writes, and reports the result to each match. Returns the error, if not all were answered.
    async fn write(&self, lane: Lane, group: Vec<Queued>) -> Option<StoreError> {
        let has_image = Vec::from_iter(group.iter().map(|(.., write)| pieces::has_image(write)));
        let bytes: usize = group.iter().map(|(.., write)| pieces::bytes_of(write)).sum();
        let encode = move || {
            Vec::from_iter(
                group
                    .iter()
                    .map(|(id, epoch, write)| pieces::encode(*id, *epoch, write)),
            )
        };
        let writes = match bytes > ENCODED_IN_PLACE_MAX || has_image.contains(&true) {
            // It fails only when the runtime shuts down.
            true => tokio::task::spawn_blocking(encode).await.ok()?,
            false => encode(),
        };
        let taken = self.transact(lane, &writes).await;
        if writes.len() == 1 || !taken.as_ref().is_err_and(StoreError::is_lasting) {
            return self.report(&writes, &has_image, taken);
        }
        // Only the faulty write is to fail.
        let mut error = None;
        for (write, has_image) in writes.chunks(1).zip(has_image.chunks(1)) {
            error = self
                .report(write, has_image, self.transact(lane, write).await)
                .or(error);
        }
        error
    }

    async fn transact(
        &self,
        lane: Lane,
        writes: &[MatchWrite],
    ) -> Result<BTreeMap<MatchId, Vec<PlayerId>>, StoreError> {
        let store = self.context.store();
        match lane {
            Lane::Appends => Ok(store
                .append_journals(writes)
                .await?
                .into_iter()
                .map(|id| (id, Vec::new()))
                .collect()),
            Lane::Bases | Lane::Singles | Lane::Large => store.write_logs(writes).await,
        }
    }

    fn report(
        &self,
        writes: &[MatchWrite],
        has_image: &[bool],
        mut taken: Result<BTreeMap<MatchId, Vec<PlayerId>>, StoreError>,
    ) -> Option<StoreError> {
        let metrics = self.context.metrics();
        for (write, has_image) in writes.iter().zip(has_image) {
            let (outcome, lost) = match taken.as_mut().map(|taken| taken.remove(&write.id)) {
                Ok(Some(lost)) => (SaveOutcome::Written, Some(lost)),
                Ok(None) => (SaveOutcome::Refused, None),
                Err(_) => (SaveOutcome::Failed, None),
            };
            let bytes = write.bytes() as u64;
            if bytes > 0 {
                metrics.match_saved(outcome);
            }
            if lost.is_some() {
                let counter = if *has_image {
                    &metrics.match_image_bytes
                } else {
                    &metrics.match_journal_bytes
                };
                counter.inc_by(bytes);
                self.context
                    .mods()
                    .of_match(write.id)
                    .inspect(|of| of.note_written(bytes));
            } else if taken.is_ok() {
                (self.refused)(write.id);
            }
            self.executor.log_written(write.id, write.epoch, lost);
        }
        taken.err()
    }
}
