//! Performs zones' database writes. Players wait for them, so no write waits for a batch to fill or for `matches.image_rate`. A zone has
//! one write at a time, and retries it itself.

use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use rookery_base::metrics::SaveOutcome;
use rookery_protocol::{MatchId, PlayerId, peer};
use rookery_store::{JournalPiece, StoreError, ZoneWrite};
use tokio::sync::{Semaphore, mpsc};

use super::{GROUP_BYTES_MAX, GROUP_LEN_MAX, Progress, Writer};
use crate::room::{JournalWrite, LogWrite};

/// The most concurrent transactions that append zones' event records. The other kinds of write have their own limits. The rest of the node
/// needs database connections too.
const RECORDS_AT_ONCE: usize = 2;
const OTHERS_AT_ONCE: usize = 3;
const BASES_AT_ONCE: usize = 2;

/// A write, with the zone and the epoch under which it is made.
pub(super) type Queued = (MatchId, u64, Arc<LogWrite>);

/// Makes queued writes until the node stops.
pub(super) async fn run<F: Fn(MatchId)>(
    writer: &Writer<F>,
    mut queued: mpsc::UnboundedReceiver<Queued>,
    progress: &Progress,
) {
    let (others, bases) = (Semaphore::new(OTHERS_AT_ONCE), Semaphore::new(BASES_AT_ONCE));
    let (mut singles, mut groups, mut records) = (FuturesUnordered::new(), FuturesUnordered::new(), Vec::new());
    let mut is_failing = false;
    loop {
        if !records.is_empty() && groups.len() < RECORDS_AT_ONCE {
            let mut bytes = 0;
            let fits = |write: &&ZoneWrite| {
                let before = bytes;
                bytes += write.piece.as_ref().map_or(0, |piece| piece.bytes.len());
                before < GROUP_BYTES_MAX
            };
            let count = records.iter().take(GROUP_LEN_MAX).take_while(fits).count();
            groups.push(writer.append(records.drain(..count).collect()));
        }
        let (count, error) = tokio::select! {
            next = queued.recv() => {
                let Some((id, epoch, write)) = next else { return };
                let is_records = matches!(write.journal, Some(JournalWrite::Records { .. }));
                match is_records && write.places.is_empty() && write.receipts.is_none() {
                    true => records.push(encode(id, epoch, &write)),
                    false if matches!(write.journal, Some(JournalWrite::Base { .. })) => singles.push(writer.write_zone((id, epoch, write), &bases)),
                    false => singles.push(writer.write_zone((id, epoch, write), &others)),
                }
                continue;
            }
            Some(error) = singles.next() => (1, error),
            Some(ended) = groups.next() => ended,
        };
        progress.settle(count);
        if let Some(error) = error.as_ref().filter(|_| !is_failing) {
            let error = error as &dyn std::error::Error;
            tracing::warn!(error, "the writes of zones are repeated: their doors and entries wait");
        }
        is_failing = error.is_some();
    }
}

impl<F: Fn(MatchId)> Writer<F> {
    async fn append(&self, writes: Vec<ZoneWrite>) -> (usize, Option<StoreError>) {
        let taken = self.context.store().append_journals(&writes).await;
        for write in &writes {
            let lost = taken.as_ref().map(|taken| taken.contains(&write.id).then(Vec::new));
            self.report_zone(write, lost.ok());
        }
        (writes.len(), taken.err())
    }

    async fn write_zone(&self, (id, epoch, write): Queued, turns: &Semaphore) -> Option<StoreError> {
        let _turn = turns.acquire().await;
        let is_base = matches!(write.journal, Some(JournalWrite::Base { .. }));
        let write = match is_base {
            // It fails only when the runtime shuts down.
            true => tokio::task::spawn_blocking(move || encode(id, epoch, &write))
                .await
                .ok()?,
            false => encode(id, epoch, &write),
        };
        let lost = self.context.store().write_zone(&write).await;
        self.report_zone(&write, lost.as_ref().ok().cloned());
        lost.err()
    }

    /// Reports a write's result to its zone. `answer` is `None` if the database did not answer, and `Some(None)` if it refused the epoch.
    fn report_zone(&self, write: &ZoneWrite, answer: Option<Option<Vec<PlayerId>>>) {
        let outcome = match &answer {
            Some(Some(_)) => SaveOutcome::Written,
            Some(None) => SaveOutcome::Refused,
            None => SaveOutcome::Failed,
        };
        if let Some(piece) = &write.piece {
            self.context.metrics().match_saved(outcome);
            self.context
                .metrics()
                .zone_journal_bytes
                .inc_by(piece.bytes.len() as u64);
        }
        if matches!(answer, Some(None)) {
            (self.refused)(write.id);
        }
        self.executor.zone_written(write.id, write.epoch, answer.flatten());
    }
}

/// Encodes a zone's write for the database.
pub fn encode(id: MatchId, epoch: u64, write: &LogWrite) -> ZoneWrite {
    let piece = write.journal.clone().map(|journal| match journal {
        JournalWrite::Base { last, room } => JournalPiece {
            after: 0,
            last,
            bytes: peer::encode(&room.encode()),
        },
        JournalWrite::Records { after, last, changes } => JournalPiece {
            after,
            last,
            bytes: peer::encode(&changes),
        },
    });
    ZoneWrite {
        id,
        epoch,
        world: write.world.clone(),
        piece,
        places: write.places.clone(),
        receipts: write.receipts.as_ref().map(peer::encode),
    }
}
