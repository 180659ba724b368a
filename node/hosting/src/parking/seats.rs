//! The seats of a sleeping match, read from what is stored of it. The match stays asleep.

use rookery_boxed::boxed;
use rookery_executor::room::holds;
use rookery_protocol::PlayerId;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::seats::FoundSeat;
use rookery_store::{MatchKind, MatchRow};

use crate::matches::Matches;
use crate::modules::unavailable;

#[boxed]
impl Matches {
    /// A player's seat in a sleeping match, as its owner would report it. No search leads back to a match that has failed to wake.
    ///
    /// # Errors
    /// `unavailable`, also if the match has woken since it had this row; `internal`, `module.unsigned`.
    pub async fn seat_in_sleeper(&self, row: &MatchRow, player: PlayerId) -> Result<Option<FoundSeat>, Refusal> {
        let version = self.modules.resolve(&format!("{}@{}", row.module, row.digest)).await?;
        let part = self.part_of_sleeper(row).await?;
        let mut holds = holds(&part, &version.manifest).into_iter();
        let Some((_, mut hold)) = holds.find(|(holder, _)| *holder == player) else {
            return Ok(None);
        };
        let read = self.context.store().read_sleepers(&[row.id]).await;
        let sleeper = read.map_err(|error| unavailable(&error))?.pop();
        hold.is_resumable &= sleeper.is_none_or(|sleeper| sleeper.trouble.is_none());
        let start = part.start();
        let is_quick = start.listed && !row.private && start.quick_play && !start.is_locked;
        Ok(Some(FoundSeat {
            player,
            target: row.id,
            module: row.module.clone(),
            quick_label: is_quick.then(|| part.label().to_vec()),
            label: (row.kind != MatchKind::Zone).then(|| part.label().to_vec()),
            hold,
        }))
    }
}
