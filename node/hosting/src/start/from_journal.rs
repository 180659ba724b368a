//! Resuming a consistent zone from its journal. Its match logic is not asked to `load`, and code that waits at an `await` goes on.
//!
//! Invariant: a zone that has a journal neither begins anew nor fails here. Whatever goes wrong, it stays `starting` and is tried again.

use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_executor::executor::Origin;
use rookery_executor::room::Rebuilt;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer;
use rookery_protocol::peer::replication::{Changes, Snapshot};
use rookery_protocol::trouble::{Occurrence, TroubleKind};
use rookery_store::{JournalPiece, MatchRow};

use crate::matches::Matches;
use crate::modules::{Purpose, unavailable};

impl Matches {
    /// Restores a zone from its journal, onto its executor thread. Returns `false` if it has no journal.
    pub(super) async fn restore_journal(self: &Arc<Self>, row: &MatchRow) -> Result<bool, Refusal> {
        let pieces = self.context.store().read_journal(row.id).await;
        let pieces = pieces.map_err(|error| unavailable(&error))?;
        if pieces.is_empty() {
            return Ok(false);
        }
        self.executor.expect_matches();
        match self.replay_journal(row, pieces).await {
            Ok(()) => {
                self.unrestorable.lock().remove(&row.id);
                Ok(true)
            }
            Err(refusal) if super::may_pass(&refusal) => Err(refusal),
            Err(refusal) => {
                self.unrestorable.lock().insert(row.id, row.configuration.epoch);
                let why = format!(
                    "the zone cannot be restored, and its players wait until it is or is ended: {}",
                    refusal.message
                );
                (self.logs).trouble(row.id, &row.module, &Occurrence::new(TroubleKind::SaveFailed, &why));
                Err(Refusal::new(ErrorCode::Unavailable, why))
            }
        }
    }

    async fn replay_journal(self: &Arc<Self>, row: &MatchRow, pieces: Vec<JournalPiece>) -> Result<(), Refusal> {
        let snapshot: Snapshot = peer::decode(&pieces[0].bytes).map_err(unreadable)?;
        let digest = snapshot.since.room.as_ref().map_or(row.digest, |room| room.digest);
        let module = match digest == row.digest {
            true => self.modules().load(digest, Purpose::RunningMatch).await?,
            false => self.take_upgrade_back(row, digest).await?,
        };
        let (modules, incarnation) = (BTreeMap::from([(digest, module.clone())]), row.incarnation as u32);
        let (context, turn) = (Arc::clone(&self.context), self.turns.replay.acquire().await);
        let replayed = tokio::task::spawn_blocking(move || {
            let changes = pieces[1..].iter().map(|piece| peer::decode::<Changes>(&piece.bytes));
            let changes = changes.collect::<Result<Vec<_>, _>>().map_err(unreadable)?;
            let rebuilt =
                Rebuilt::new(&snapshot, &changes, &modules).map_err(|error| match error.is_lack_of_room() {
                    true => Refusal::new(
                        ErrorCode::Unavailable,
                        "the node has no memory or mappings left for the zone",
                    ),
                    false => unreadable(error),
                })?;
            Ok::<_, Refusal>(rebuilt.restored(incarnation, context.unix_ms()))
        });
        let rebuilt = replayed.await.map_err(unreadable)??;
        drop(turn);
        let (event, now_ms) = (rebuilt.part().event_no(), rebuilt.part().now_ms());
        tracing::info!(target = %row.id, name = row.name, event, incarnation, "a zone goes on from its journal");
        let origin = Origin::Copy {
            rebuilt: Box::new(rebuilt),
            now_ms,
            backup: None,
        };
        self.put_on_thread(row, module, origin).await
    }
}

fn unreadable(error: impl std::fmt::Display) -> Refusal {
    Refusal::new(ErrorCode::Internal, format!("its journal cannot be replayed: {error}"))
}
