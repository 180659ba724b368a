//! The seats of a sleeping match, read from what is stored of it. The match stays asleep.

use rookery_boxed::boxed;
use rookery_executor::room::holds;
use rookery_protocol::PlayerId;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::seats::FoundSeat;
use rookery_store::{MatchKind, MatchRow};

use crate::matches::Matches;
use crate::modules::Published;

#[boxed]
impl Matches {
    /// Whether a match may be asleep. `false` only if its module version is known never to sleep.
    pub async fn may_sleep(&self, row: &MatchRow) -> bool {
        let version = self.version_of(row).await;
        !version.is_ok_and(|version| version.manifest.sleep_after_ms().is_none())
    }

    async fn version_of(&self, row: &MatchRow) -> Result<Published, Refusal> {
        self.modules.resolve(&format!("{}@{}", row.module, row.digest)).await
    }

    /// A player's seat in a sleeping match, as its owner would report it.
    ///
    /// # Errors
    /// `unavailable`, also if the match has woken since it had this row; `internal`, `module.unsigned`.
    pub async fn seat_in_sleeper(&self, row: &MatchRow, player: PlayerId) -> Result<Option<FoundSeat>, Refusal> {
        let version = self.version_of(row).await?;
        let part = self.part_of_sleeper(row).await?;
        let mut holds = holds(&part, &version.manifest).into_iter();
        let Some((_, hold)) = holds.find(|(holder, _)| *holder == player) else {
            return Ok(None);
        };
        let start = part.start();
        let is_quick = start.listed && !row.private && start.quick_play && !start.is_locked;
        Ok(Some(FoundSeat {
            player,
            target: row.id,
            module: row.module.clone(),
            quick_label: is_quick.then(|| part.label().to_vec()),
            label: (row.kind != MatchKind::Zone).then(|| part.label().to_vec()),
            hold,
            is_asleep: true,
        }))
    }
}
