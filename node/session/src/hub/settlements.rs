//! Reads the database rows of matches whose results were announced before they were written, and sends `match.settled` once the outcome is
//! known. This is the driver of `settlement`.
//!
//! It needs neither the match's owner nor the node that announced the result, since either may be gone.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_base::beat;
use rookery_protocol::client::{ServerMessage, Settlement};
use rookery_protocol::{MatchId, SessionId};
use rookery_store::{MatchRow, StoreError};

use super::Hub;
use crate::Session;
use crate::listener::Listener;
use crate::settlement::{Awaited, Claim, settle};

const LOOK_EVERY: Duration = Duration::from_millis(500);
const ROWS_AT_ONCE: usize = 512;

/// The most unconfirmed match results that a client may ask about when it resumes.
const NAMED_MAX: usize = 64;

/// How long a match's row may be missing before its unconfirmed result counts as lost. After the database has lost writes, the owner
/// rewrites the row with its end. That takes seconds, or lasts until its cut-off region is back, for which other nodes wait 15 minutes.
const MISSING_FOR: Duration = Duration::from_mins(16);

impl Hub {
    pub(crate) fn await_settlement(&self, session: &Session, match_id: MatchId, claim: Claim) {
        let mut unsettled = self.unsettled.lock();
        unsettled
            .entry(match_id)
            .or_default()
            .sessions
            .insert(session.id(), claim);
        self.result_awaited.notify_one();
    }

    /// Subscribes a new session to the outcomes of the match results that it lists in `resume.unconfirmed`.
    pub(crate) fn resume_settlements(&self, session: &Session, named: &[(String, u64)]) {
        for (name, receipt) in named.iter().take(NAMED_MAX) {
            if let Ok(match_id) = name.parse() {
                self.await_settlement(session, match_id, Claim::Named(*receipt));
            }
        }
    }

    /// Polls the rows of matches with unconfirmed results, and sends `match.settled` to the waiting sessions. Runs until the node stops.
    pub(super) async fn settle_results(self: Arc<Self>) {
        let gauge = &self.context().metrics().results_unconfirmed;
        loop {
            if self.unsettled.lock().is_empty() {
                gauge.set(0);
                self.result_awaited.notified().await;
            }
            beat::within(LOOK_EVERY).await;
            let ids: Vec<MatchId> = {
                let mut unsettled = self.unsettled.lock();
                unsettled.retain(|_, Awaited { sessions, .. }| {
                    sessions.retain(|session, _| self.sessions().get(*session).is_some());
                    !sessions.is_empty()
                });
                gauge.set(unsettled.len() as i64);
                let all = unsettled.iter_mut();
                all.filter_map(|(id, awaited)| awaited.is_read_in_next_round().then_some(*id))
                    .collect()
            };
            for ids in ids.chunks(ROWS_AT_ONCE) {
                if let Err(error) = self.settle_some(ids).await {
                    // The store logs its outages itself.
                    tracing::debug!(error = &error as &dyn std::error::Error, "results stay unconfirmed");
                }
            }
        }
    }

    async fn settle_some(&self, ids: &[MatchId]) -> Result<(), StoreError> {
        let rows = self.context().store().read_matches(ids).await?;
        for &target in ids {
            let row = rows.get(&target);
            for (id, claim) in self.due(target, row) {
                if let Some(session) = self.sessions().get(id)
                    && let Some(commits) = self.settlement(&session, claim, row).await?
                {
                    self.context()
                        .metrics()
                        .results_lost
                        .inc_by((commits == Settlement::Lost && row.is_some()).into());
                    session.send(None, &ServerMessage::MatchSettled { target, commits });
                    self.unsettled.lock().entry(target).or_default().sessions.remove(&id);
                }
            }
        }
        Ok(())
    }

    /// The sessions waiting for the outcome of a match's result. Empty while the match's row is missing but may still be rewritten.
    fn due(&self, match_id: MatchId, row: Option<&MatchRow>) -> BTreeMap<SessionId, Claim> {
        let mut unsettled = self.unsettled.lock();
        let Awaited {
            sessions,
            missing_since,
            ..
        } = unsettled.entry(match_id).or_default();
        *missing_since = row.is_none().then(|| missing_since.unwrap_or_else(Instant::now));
        match missing_since {
            Some(since) if since.elapsed() < MISSING_FOR => BTreeMap::new(),
            Some(_) | None => sessions.clone(),
        }
    }

    async fn settlement(
        &self,
        session: &Session,
        claim: Claim,
        row: Option<&MatchRow>,
    ) -> Result<Option<Settlement>, StoreError> {
        let Some(row) = row else {
            return Ok(Some(Settlement::Lost));
        };
        let (Claim::Heard(receipt) | Claim::Named(receipt)) = claim;
        let settled = settle(row, receipt);
        // The record of an end names all who have played for it.
        let may_know = settled.is_none()
            || !row.private
            || matches!(claim, Claim::Heard(_))
            || self.context().store().has_played(row.id, session.player()).await?;
        Ok(if may_know { settled } else { Some(Settlement::Lost) })
    }
}
