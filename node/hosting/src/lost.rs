//! Marks the matches of a dead node as lost, and drops matches that this node no longer owns.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_base::backoff;
use rookery_boxed::boxed;
use rookery_executor::executor::Footing;
use rookery_protocol::{MatchId, NodeLife, NodeName};
use rookery_store::{Configuration, MatchRow, MatchStatus, StoreError};

use super::matches::Matches;

/// After this node was suspended, how long other nodes may still be writing their verdict that it is dead: the last
/// step of the failure detector, and a grouped write.
const VERDICT_WITHIN: Duration = Duration::from_secs(5);

/// How often a node that considers another one dead checks whether the database can confirm that.
const STOPPED_POLL: Duration = Duration::from_millis(250);

/// How long after the mesh reports a node as gone its member list may still show it. For this long, being in the list does not count as
/// evidence that the node is alive.
const SHOWN_WITHIN: Duration = Duration::from_secs(5);

/// How many matches are checked for ownership before the list of this node's matches is read again.
const CHECKED_AT_ONCE: usize = 256;

/// The most matches whose rows get a new owner in one statement.
const REASSIGNED_AT_ONCE: u32 = 256;

#[boxed]
impl Matches {
    /// Marks the matches of this node's previous run (generation) as lost.
    ///
    /// # Errors
    /// The database's error.
    pub async fn lose_earlier_life(self: &Arc<Self>) -> Result<(), StoreError> {
        let NodeLife { name, generation } = self.context.local();
        self.lose_matches_of(name, generation - 1).await
    }

    /// Gives up the running matches of a node generation that is known to have ended, and takes over those that it had not started.
    ///
    /// # Errors
    /// The database's error.
    pub(crate) async fn lose_matches_of(self: &Arc<Self>, node: &NodeName, generation: u64) -> Result<(), StoreError> {
        let (store, local) = (self.context.store(), self.context.local());
        self.note_lost(node, generation, &store.lose_matches_of(node, generation).await?);
        while self.start_reassigned(
            store
                .reassign_starting(node, generation, local, REASSIGNED_AT_ONCE)
                .await?,
        ) {}
        Ok(())
    }

    /// Like [`Matches::lose_matches_of`] for a node that has become unreachable, but only once the database shows that it has stopped
    /// renewing its lease. Returns then, or when the node is reachable again. `on_error` is called while the database does not answer.
    pub async fn write_off(self: &Arc<Self>, life: &NodeLife, mut on_error: impl FnMut(&StoreError)) {
        let (store, stopped_ms) = (self.context.store(), self.context.config().timing().stopped_after_ms());
        let mut again = backoff::STORE;
        let began = Instant::now();
        while began.elapsed() < SHOWN_WITHIN || !self.member.is_member(life) {
            let may_live = self.member.is_member(life) || self.member.spared().contains(life);
            if may_live || !self.member.trusts_view() || !self.member.may_have_stopped(life) {
                tokio::time::sleep(STOPPED_POLL).await;
                continue;
            }
            match store
                .write_off(life, stopped_ms, self.context.local(), REASSIGNED_AT_ONCE)
                .await
            {
                Ok(Some(written)) => {
                    self.note_lost(&life.name, life.generation, &written.lost);
                    if !self.start_reassigned(written.reassigned) {
                        return;
                    }
                }
                Ok(None) => tokio::time::sleep(STOPPED_POLL * 2).await,
                Err(error) => {
                    on_error(&error);
                    again.pause().await;
                }
            }
        }
    }

    fn note_lost(&self, node: &NodeName, generation: u64, lost: &[MatchId]) {
        if !lost.is_empty() {
            self.context.metrics().matches_lost.inc_by(lost.len() as u64);
            tracing::warn!(%node, generation, matches = lost.len(), "matches were lost with their node");
        }
    }

    /// Starts the matches that were reassigned to this node. Returns whether the batch was full, so that there may be more.
    fn start_reassigned(self: &Arc<Self>, rows: Vec<MatchRow>) -> bool {
        let is_full = rows.len() == REASSIGNED_AT_ONCE as usize;
        for row in rows {
            self.context.spawn(Arc::clone(self).start_and_log(row));
        }
        is_full
    }

    /// Drops the matches that this node no longer owns according to the database, after it was suspended and the others declared it dead.
    /// It checks twice, since their verdict may not have reached the database yet.
    pub async fn drop_lost(self: Arc<Self>) {
        for wait in [Duration::ZERO, VERDICT_WITHIN] {
            tokio::time::sleep(wait).await;
            let mut after = None;
            loop {
                let ids = self.executor.ids(after, CHECKED_AT_ONCE, |_| true);
                let Some(last) = ids.last().copied() else { break };
                for match_id in ids {
                    if let Err(error) = self.drop_if_lost(match_id).await {
                        tracing::warn!(
                            error = &error as &dyn std::error::Error,
                            "the store is away: matches were not checked"
                        );
                        return;
                    }
                }
                after = Some(last);
            }
        }
    }

    /// Handles another node's announcement that it owns the match under `epoch`, by dropping any older instance here.
    pub fn owned_elsewhere(&self, match_id: MatchId, epoch: u64) {
        if self.executor.held_epoch_of(match_id).is_some_and(|ours| ours < epoch) {
            self.executor.drop_match(match_id, epoch - 1);
        }
    }

    /// Checks in the background whether this node still owns a match, and drops it if not, as after the database has refused a save.
    pub fn check_ownership(self: &Arc<Self>, match_id: MatchId) {
        let matches = Arc::clone(self);
        self.context.spawn(async move {
            if let Err(error) = matches.drop_if_lost(match_id).await {
                let error = &error as &dyn std::error::Error;
                tracing::debug!(target = %match_id, error, "whose the match is could not be read");
            }
        });
    }

    /// Drops a match if it is not ours according to the store, and has its players told.
    pub(super) async fn drop_if_lost(&self, match_id: MatchId) -> Result<(), StoreError> {
        let Some(epoch) = self.executor.held_epoch_of(match_id) else {
            return Ok(());
        };
        // Read after the epoch. The row may have a later one because the match has got another backup.
        let row = self.context.store().read_match(match_id).await?;
        if self.context.store().mends(match_id, row.as_ref())
            || row
                .as_ref()
                .is_some_and(|row| is_ours(row, self.context.local(), epoch))
        {
            return Ok(());
        }
        // Asked after the row: a move may have begun and ended while that was read.
        let footing = self.executor.footing(match_id).await;
        match judge(row.as_ref(), self.context.local(), epoch, footing) {
            Verdict::OwnChange => {}
            Verdict::Stowed => self.executor.drop_match(match_id, epoch),
            Verdict::Conflict => {
                if row.is_some_and(|row| row.status == MatchStatus::Lost) {
                    self.executor.keep_recording(match_id);
                }
                tracing::warn!(target = %match_id, epoch, "a match is no longer ours, and is dropped");
                self.context.metrics().ownership_conflicts.inc();
                self.executor.drop_match(match_id, epoch);
                if self.lost.try_send(match_id).is_err() {
                    tracing::error!(target = %match_id, "too many matches were lost at once: players of this one are not told");
                }
            }
        }
        Ok(())
    }
}

/// Why the row of a match does not name this node.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    /// This node has moved or ended the match, or is doing so. That operation finds out who owns it.
    OwnChange,
    /// This node has parked the match or put it to sleep.
    Stowed,
    Conflict,
}

fn is_ours(row: &MatchRow, local: &NodeLife, epoch: u64) -> bool {
    row.status.is_live() && row.configuration.epoch >= epoch && row.configuration.owner == *local
}

/// Decides why a match's row does not name this node. `epoch` is its epoch here before the row was read, and `footing` its state after.
fn judge(row: Option<&MatchRow>, local: &NodeLife, epoch: u64, footing: Option<Footing>) -> Verdict {
    let Some(footing) = footing.filter(|footing| footing.epoch == epoch) else {
        return Verdict::OwnChange;
    };
    let Some(row) = row.filter(|row| row.status != MatchStatus::Lost) else {
        return Verdict::Conflict;
    };
    let Configuration {
        epoch: stored, owner, ..
    } = &row.configuration;
    let is_own_end = footing.is_over && !row.status.is_live() && (*stored, owner) == (epoch, local);
    if (row.is_parked() || row.is_sleeping()) && *stored == epoch + 1 && !footing.is_changing {
        Verdict::Stowed
    } else if footing.is_changing || is_own_end {
        Verdict::OwnChange
    } else {
        Verdict::Conflict
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_node_has_done_itself_to_a_match_is_no_conflict() {
        use MatchStatus::{Ended, Lost, Running};
        use Verdict::{Conflict, OwnChange, Stowed};
        let life = |name: &str, generation| NodeLife {
            name: name.parse().unwrap(),
            generation,
        };
        let (local, other, parked) = (life("a", 1), life("b", 1), life("a", 0));
        let here = |epoch, is_changing, is_over| {
            Some(Footing {
                epoch,
                is_changing,
                is_over,
            })
        };
        for (case, owner, epoch, status, footing, expected) in [
            ("taken over", &other, 6, Running, here(5, false, false), Conflict),
            ("moving", &other, 6, Running, here(5, true, false), OwnChange),
            ("moved", &other, 6, Running, None, OwnChange),
            ("moved and back", &other, 6, Running, here(7, false, false), OwnChange),
            (
                "moving, and ended there",
                &other,
                6,
                Ended,
                here(5, true, false),
                OwnChange,
            ),
            ("given up while moving", &local, 5, Lost, here(5, true, false), Conflict),
            ("ended here", &local, 5, Ended, here(5, false, true), OwnChange),
            (
                "ended by another owner",
                &other,
                6,
                Ended,
                here(5, false, true),
                Conflict,
            ),
            (
                "ended in the row alone",
                &local,
                5,
                Ended,
                here(5, false, false),
                Conflict,
            ),
            ("parked", &parked, 6, Running, here(5, false, false), Stowed),
        ] {
            let mut row = MatchRow::of_tests();
            (row.configuration.owner, row.configuration.epoch, row.status) = (owner.clone(), epoch, status);
            assert!(!is_ours(&row, &local, 5), "{case}");
            assert_eq!(judge(Some(&row), &local, 5, footing), expected, "{case}");
        }
        assert_eq!(judge(None, &local, 5, here(5, false, false)), Conflict);
    }
}
