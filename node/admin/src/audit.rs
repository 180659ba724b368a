//! Writes the audit log, and deletes its old entries. `ops::entry` decides what an entry says.
//!
//! A request waits until its entry is written, except while the database is unavailable: operators must still be able to drain a node then.
//! Such an entry goes to the node's log at once, and to the database when that is back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::metrics::Metrics;
use rookery_boxed::boxed;
use rookery_store::{AuditRow, Store};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};
use ulid::Ulid;

use crate::tokens::unix_ms;

/// How many audit entries, of a few hundred bytes each, may be queued for the database. Further ones only go to the node's log.
const WAITING_MAX: usize = 10_000;

/// The most audit entries that one statement writes.
const BATCH_LEN_MAX: usize = 200;

/// How long an operator's request waits for its audit entry to be written.
const WAIT_MAX: Duration = Duration::from_secs(1);

const RETRY_AFTER: Duration = Duration::from_millis(500);

/// How often old audit entries are deleted, unless the retention period is shorter.
const SWEEP_EVERY: Duration = Duration::from_secs(600);

/// The pause between two statements while many old audit entries are being deleted.
const SWEEP_PAUSE: Duration = Duration::from_millis(100);

type Write = (AuditRow, oneshot::Sender<()>);

/// The audit log as this node writes it. [`Audit::run`] does the writing.
pub struct Audit {
    store: Store,
    metrics: Arc<Metrics>,
    node: String,
    last_id: Mutex<u128>,
    writes: mpsc::Sender<Write>,
    waiting: tokio::sync::Mutex<mpsc::Receiver<Write>>,
    /// Set when a request has timed out waiting for its audit entry, until the next successful write. Meanwhile requests do not wait.
    is_behind: AtomicBool,
}

#[boxed]
impl Audit {
    pub(crate) fn new(store: Store, metrics: Arc<Metrics>, node: &str) -> Arc<Self> {
        let (writes, waiting) = mpsc::channel(WAITING_MAX);
        Arc::new(Self {
            store,
            metrics,
            node: node.into(),
            last_id: Mutex::new(0),
            writes,
            waiting: waiting.into(),
            is_behind: AtomicBool::new(false),
        })
    }

    /// Writes entries, and deletes those that are older than `keep`, until it is cancelled.
    pub(crate) async fn run(self: Arc<Self>, keep: Duration) {
        tokio::join!(self.write_all(), self.sweep(keep));
    }

    /// Creates an audit entry with its id, time and node filled in. One node's ids always increase, even within a millisecond.
    pub(crate) fn new_entry(&self) -> AuditRow {
        let (at, mut last_id) = (unix_ms(), self.last_id.lock());
        *last_id = Ulid::from_parts(at, rand::random()).0.max(*last_id + 1);
        AuditRow {
            id: Ulid(*last_id).to_string().to_ascii_lowercase(),
            at,
            node: self.node.clone(),
            ..AuditRow::default()
        }
    }

    /// Writes or completes an entry. When it returns, the entry is in the database or in the node's log.
    pub(crate) async fn write(&self, row: &AuditRow) {
        // An entry is completed after its request has written.
        self.store.note_notable_write();
        let (done, written) = oneshot::channel();
        match self.writes.try_send((row.clone(), done)) {
            Ok(()) => self.metrics.audit_waiting.inc(),
            Err(_) => self.metrics.audit_dropped.inc(),
        }
        if !self.is_behind.load(Ordering::Relaxed) && *self.store.up().borrow() {
            match timeout(WAIT_MAX, written).await {
                Ok(Ok(())) => return,
                Ok(Err(_)) => {}
                Err(_) => self.is_behind.store(true, Ordering::Relaxed),
            }
        }
        // No erasure reaches a log, so it gets nothing that may hold a player's text.
        let (path, detail) = match row.player {
            Some(_) => (&row.route, None),
            None => (&row.path, row.detail.as_deref()),
        };
        tracing::warn!(
            id = row.id,
            operator = row.operator,
            method = row.method,
            path,
            player = row.player,
            detail,
            status = row.status,
            "an entry of the audit log is not in the database yet"
        );
    }

    async fn write_all(&self) {
        let (mut waiting, mut batch) = (self.waiting.lock().await, Vec::new());
        while waiting.recv_many(&mut batch, BATCH_LEN_MAX).await > 0 {
            // Of two writes of one entry, the later has the status.
            let by_id: BTreeMap<&str, &AuditRow> = batch.iter().map(|(row, _)| (&*row.id, row)).collect();
            let rows: Vec<&AuditRow> = by_id.into_values().collect();
            let is_written = self.append(&rows).await;
            self.metrics.audit_waiting.sub(batch.len() as i64);
            self.is_behind.store(false, Ordering::Relaxed);
            for (_, done) in batch.drain(..) {
                match is_written {
                    // The request may have stopped waiting.
                    true => drop(done.send(())),
                    false => self.metrics.audit_dropped.inc(),
                }
            }
        }
    }

    /// Writes audit entries, retrying until that succeeds or the database reports a permanent error. Returns whether they were written.
    async fn append(&self, rows: &[&AuditRow]) -> bool {
        loop {
            match self.store.append_audit(rows).await {
                Ok(()) => return true,
                Err(error) if error.is_lasting() => {
                    let error = &error as &dyn std::error::Error;
                    tracing::error!(
                        error,
                        entries = rows.len(),
                        "the store refused entries of the audit log"
                    );
                    return false;
                }
                Err(_) => sleep(RETRY_AFTER).await,
            }
        }
    }

    async fn sweep(&self, keep: Duration) {
        let keep_ms = u64::try_from(keep.as_millis()).unwrap_or(u64::MAX);
        loop {
            sleep(keep.clamp(Duration::from_secs(1), SWEEP_EVERY)).await;
            while let Ok(true) = self.store.sweep_audit(unix_ms(), keep_ms).await {
                sleep(SWEEP_PAUSE).await;
            }
        }
    }
}
