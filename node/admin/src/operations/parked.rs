//! Lists parked matches for operators, and handles operators' commands to a parked match.

use std::time::{Duration, Instant};

use rookery_hosting::modules::unavailable;
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::PeerRequest;
use rookery_store::{FinalStatus, MatchRow};

use super::views::view_of_row;
use super::{Operator, VIEW_TIMEOUT};
use crate::ops::view::MatchView;

/// How long an operator's command waits for a parked match to be resumed.
const RESUMED_WITHIN: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_millis(100);

impl Operator {
    /// Lists up to `limit` parked matches with ids after `after`. `None` if the database does not answer in time.
    pub(super) async fn parked_matches(&self, mut after: Option<MatchId>, limit: u32) -> Option<Vec<MatchView>> {
        if self.parts.member.impairment().is_some() {
            return None;
        }
        let (store, mut views) = (self.parts.context.store(), Vec::new());
        let reading = async {
            while views.len() < limit as usize {
                let entries = store.list_parked(after, limit).await.ok()?;
                let Some(last) = entries.last() else { break };
                after = Some(last.id);
                let ids = Vec::from_iter(entries.iter().map(|entry| entry.id));
                let mut rows = store.read_matches(&ids).await.ok()?;
                for entry in entries {
                    // One that was resumed just now may be in no node's answer.
                    let row = rows.remove(&entry.id).filter(|row| row.status.is_live());
                    views.extend(row.map(|row| MatchView {
                        players: entry.players as u32,
                        unresumed: self.parts.matches.why_unresumed(entry.id),
                        ..view_of_row(row)
                    }));
                }
            }
            Some(())
        };
        tokio::time::timeout(VIEW_TIMEOUT, reading).await.ok()??;
        Some(views)
    }

    /// Reads a match's database row. A parked match is resumed first, if any node can resume it.
    pub(super) async fn resumed_row(&self, target: &str) -> Result<MatchRow, Refusal> {
        let (mut row, began) = (self.row(target).await?, Instant::now());
        while row.is_parked() && began.elapsed() < RESUMED_WITHIN {
            self.parts.matches.hurry_parked(&row);
            row = self.row(&row.id.to_string()).await?;
            // After the read: the row names the next owner a moment before the match runs there.
            tokio::time::sleep(LOOK_EVERY).await;
        }
        Ok(row)
    }

    /// Handles an operator's command to a match that stays parked or cannot be woken. Any command but ending it is refused.
    pub(super) async fn order_parked(&self, row: &MatchRow, order: &PeerRequest) -> Result<(), Refusal> {
        if let PeerRequest::End { .. } = order {
            let ended = self.parts.matches.end_parked(row, FinalStatus::Ended, None).await;
            if ended.map_err(|error| unavailable(&error))? {
                // The leader does not watch zones that sleep.
                self.announce(&row.module);
                return Ok(());
            }
        }
        Err(Refusal::new(
            ErrorCode::Unavailable,
            "the match is parked; try again when a node has resumed it",
        ))
    }
}
