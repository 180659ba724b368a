//! Writes the whole-match recordings of this node's matches to the database, and deletes old ones. `backlog` has the rules of the queue.
//!
//! No match waits for these writes. Queued pieces are lost if the node dies; a backup that takes over records the events that it has
//! replayed again.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_cluster::{retry, turns};
use rookery_executor::Executor;
use rookery_executor::executor::RecordedPiece;
use rookery_protocol::MatchId;
use rookery_runtime::matches::recording_buffer::RecordingPiece;
use rookery_store::{Appended, NewPiece, RecordingLimits, StoreError};
use tokio::sync::{Notify, watch};

use super::backlog::{Backlog, Entry};

/// How often each match's recording buffer is flushed as a piece. A match without a backup loses this much of it if its node dies.
const CUT_EVERY: Duration = Duration::from_secs(2);

/// How long to wait for queued pieces to be written: before reading a recording, writing a match's end or stopping the node.
pub(super) const WRITTEN_WITHIN: Duration = Duration::from_millis(1_500);

const SWEEP_SOONEST: Duration = Duration::from_secs(1);
const SWEEP_EVERY: Duration = Duration::from_secs(60);

/// The pause between two transactions that delete recordings, so that other writers get their turn on a SQLite file.
const DELETE_PAUSE: Duration = Duration::from_millis(5);

/// Queues the whole-match recordings of this node and writes them to the database.
pub struct Recorder {
    context: Arc<NodeContext>,
    executor: Executor,
    backlog: Mutex<Backlog<Arc<RecordingPiece>>>,
    added: Notify,
    /// Wakes the task that flushes recording buffers, which sleeps while no match is recorded.
    begun: Notify,
    /// How many pieces have left the backlog.
    done: watch::Sender<u64>,
}

#[boxed]
impl Recorder {
    pub fn start(context: &Arc<NodeContext>, executor: &Executor) -> Arc<Self> {
        let recorder = Arc::new(Self {
            context: Arc::clone(context),
            executor: executor.clone(),
            backlog: Mutex::new(Backlog::new()),
            added: Notify::new(),
            begun: Notify::new(),
            done: watch::Sender::new(0),
        });
        context.spawn(Arc::clone(&recorder).keep_cutting());
        context.spawn(Arc::clone(&recorder).keep_writing());
        context.spawn(Arc::clone(&recorder).keep_sweeping());
        recorder
    }

    /// Queues recording pieces from an executor thread, to be written to the database.
    pub(crate) fn add(&self, recorded_piece: RecordedPiece) {
        let RecordedPiece {
            match_id,
            epoch,
            pieces,
        } = recorded_piece;
        for piece in pieces {
            let entry = Entry {
                match_id,
                epoch,
                bytes: piece.bytes(),
                has_base: piece.begins().is_some(),
                piece: Arc::new(piece),
            };
            let mut backlog = self.backlog.lock();
            let is_broken = backlog.add(entry);
            self.context
                .metrics()
                .recording_waiting_bytes
                .set(backlog.bytes() as i64);
            drop(backlog);
            if is_broken {
                self.context.metrics().recording_gaps.inc();
                tracing::warn!(target = %match_id, "the recording of a match gets a gap: too much waits for the store");
            }
            self.added.notify_one();
            self.begun.notify_one();
        }
    }

    /// Stops tracking a match that has left this node. Its queued pieces are still written.
    pub(crate) fn forget(&self, match_id: MatchId) {
        self.backlog.lock().forget(match_id);
    }

    /// Flushes this node's unwritten pieces of a match's recording to the database. It waits only briefly; any left are written later.
    pub async fn write_of(&self, match_id: MatchId) {
        self.write_now(&[match_id], |other| other == match_id).await;
    }

    /// Writes all recordings, before the node stops.
    pub async fn write_all(&self) {
        let matches = self.backlog.lock().matches();
        self.write_now(&matches, |_| true).await;
    }

    async fn write_now(&self, matches: &[MatchId], is_wanted: impl Fn(MatchId) -> bool) {
        let written = async {
            self.cut(matches).await;
            let count = self.backlog.lock().done_after(is_wanted);
            let _ = self.done.subscribe().wait_for(|done| *done >= count).await;
        };
        let _ = tokio::time::timeout(WRITTEN_WITHIN, written).await;
    }

    async fn cut(&self, matches: &[MatchId]) {
        let order = |match_id: &MatchId| {
            let order = self.backlog.lock().order(*match_id)?;
            Some(self.executor.order_recording(*match_id, order))
        };
        let orders: Vec<_> = matches.iter().filter_map(order).collect();
        join_all(orders).await;
    }

    async fn keep_cutting(self: Arc<Self>) {
        loop {
            tokio::time::sleep(CUT_EVERY).await;
            let matches = self.backlog.lock().matches();
            // One slow match must not hold up the orders of the others.
            let _ = tokio::time::timeout(CUT_EVERY, self.cut(&matches)).await;
            self.context.metrics().matches_recorded.set(matches.len() as i64);
            if matches.is_empty() {
                self.begun.notified().await;
            }
        }
    }

    async fn keep_writing(self: Arc<Self>) {
        loop {
            let batch = self.backlog.lock().batch();
            if batch.is_empty() {
                self.added.notified().await;
                continue;
            }
            let matches: Vec<MatchId> = batch.iter().map(|entry| entry.match_id).collect();
            let appended = self.write(batch).await;
            let (metrics, mut backlog) = (self.context.metrics(), self.backlog.lock());
            match appended {
                Some(appended) => {
                    appended.closed.into_iter().for_each(|id| backlog.close(id));
                    metrics.recording_written_bytes.inc_by(appended.bytes);
                    metrics.recordings_stopped.inc_by(appended.stopped);
                    metrics.recordings_evicted.inc_by(appended.evicted);
                }
                None => {
                    let broken = matches.iter().filter(|id| backlog.refused(**id));
                    metrics.recording_gaps.inc_by(broken.count() as u64);
                }
            }
            self.done.send_replace(backlog.finish(matches.len()));
            metrics.recording_waiting_bytes.set(backlog.bytes() as i64);
        }
    }

    /// Writes a batch of pieces to the database, retrying through outages. `None` if the database refuses them permanently.
    async fn write(&self, batch: Vec<Entry<Arc<RecordingPiece>>>) -> Option<Appended> {
        let encode = |entry: Entry<Arc<RecordingPiece>>| NewPiece {
            match_id: entry.match_id,
            epoch: entry.epoch,
            digest: entry.piece.begins(),
            piece: entry.piece.record().encode(),
        };
        let encoding = tokio::task::spawn_blocking(move || batch.into_iter().map(encode).collect::<Vec<_>>());
        let (pieces, rules) = (encoding.await.ok()?, &self.context.config().matches);
        let limits = RecordingLimits {
            match_bytes: rules.recording_size.bytes(),
            total_bytes: rules.recordings_total.bytes(),
        };
        let waits = |error: &StoreError| {
            tracing::debug!(error = error as &dyn std::error::Error, "recordings wait for the store");
        };
        let append = || self.context.store().append_recordings(&pieces, limits);
        match retry::until_answered(append, waits).await {
            Ok(appended) => {
                // What has made room must go as fast as new pieces come. What is left is the next sweep's.
                if appended.evicted > 0 {
                    let _ = self.delete_void().await;
                }
                Some(appended)
            }
            Err(error) => {
                let error = &error as &dyn std::error::Error;
                tracing::error!(error, "recordings get a gap: the store refuses their pieces");
                None
            }
        }
    }

    /// Periodically deletes expired recordings. It always runs, since any node may start recording at any time. Without recordings it costs
    /// the whole cluster one read of an empty index a minute.
    async fn keep_sweeping(self: Arc<Self>) {
        let rules = &self.context.config().matches;
        let kept_for = rules.recordings_for.min(rules.records_for);
        loop {
            tokio::time::sleep(kept_for.clamp(SWEEP_SOONEST, SWEEP_EVERY)).await;
            if !turns::is_youngest(&self.context) {
                continue;
            }
            if let Err(error) = self.sweep(kept_for).await {
                tracing::debug!(
                    error = &error as &dyn std::error::Error,
                    "old recordings were not swept"
                );
            }
        }
    }

    async fn sweep(&self, kept_for: Duration) -> Result<(), StoreError> {
        let store = self.context.store();
        if !store.has_recordings().await? {
            return Ok(());
        }
        while store.expire_recordings(kept_for.as_millis() as u64).await? {
            self.delete_void().await?;
        }
        self.delete_void().await
    }

    async fn delete_void(&self) -> Result<(), StoreError> {
        while self.context.store().delete_void_recordings().await? {
            tokio::time::sleep(DELETE_PAUSE).await;
        }
        Ok(())
    }
}
