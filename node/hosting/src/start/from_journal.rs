//! Resumes a match from its journal. Its match logic is not asked to `load`, and code that waits at an `await` goes on.

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use rookery_executor::executor::Origin;
use rookery_executor::room::Rebuilt;
use rookery_executor::saver::pieces;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::{JournalPiece, MatchRow};

use super::restore::{Resumed, unreadable};
use crate::matches::Matches;

#[boxed]
impl Matches {
    /// Restores a match from its journal, onto its executor thread.
    pub(super) async fn restore_journal(&self, row: &MatchRow, stored: Vec<JournalPiece>) -> Result<Resumed, Refusal> {
        let decoded = self.beside_tasks(move || pieces::decode(&stored)).await?;
        let (snapshot, changes) = decoded.map_err(|error| unreadable("journal", error))?;
        let digest = snapshot.since.room.as_ref().map_or(row.digest, |room| room.digest);
        let module = self.module_of(row, digest).await?;
        let ran_until_ms = self.ran_until(row, module.manifest().tick_hz == 0).await?;
        let (modules, incarnation) = (BTreeMap::from([(digest, module.clone())]), row.incarnation as u32);
        let context = std::sync::Arc::clone(&self.context);
        let replayed = self.beside_tasks(move || {
            Rebuilt::new(&snapshot, &changes, &modules).map(|rebuilt| {
                let saved_at_ms = rebuilt.part().start().unix_start_ms + rebuilt.part().now_ms();
                (
                    rebuilt.restored(incarnation, ran_until_ms, context.unix_ms()),
                    saved_at_ms.max(ran_until_ms),
                )
            })
        });
        let (rebuilt, saved_at_ms) = replayed.await?.map_err(|error| match error.is_lack_of_room() {
            true => Refusal::new(
                ErrorCode::Unavailable,
                "the node has no memory or mappings left for the match",
            ),
            false => Refusal::new(ErrorCode::Internal, format!("its journal cannot be replayed: {error}")),
        })?;
        let (event, now_ms) = (rebuilt.part().event_no(), rebuilt.part().now_ms());
        let origin = Origin::Copy {
            rebuilt: Box::new(rebuilt),
            now_ms,
            backup: None,
        };
        self.pin_restored(row, digest).await?;
        self.put_on_thread(row, module, origin).await?;
        tracing::info!(target = %row.id, name = row.name, event, incarnation, "a match goes on from its journal");
        Ok(Resumed::under(digest, row, saved_at_ms))
    }
}

impl Matches {
    /// Runs `work` on a thread that may block, once a processor is free of other replays.
    async fn beside_tasks<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, Refusal> {
        let _turn = self.turns.replay.acquire().await;
        let done = tokio::task::spawn_blocking(work).await;
        done.map_err(|error| unreadable("journal", error))
    }
}
