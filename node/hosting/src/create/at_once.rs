//! A fast path that creates a match with one database write instead of two: its row says `running` from the start.
//!
//! It applies to a match that starts on this node, would end with this node, and that nobody can find before its creator knows its id. No
//! node scans for such a row to start it. Invariant: if the match does not start, its row is marked as over. This needs a database that
//! keeps the order of writes, or the row could appear after its end was written.
//!
//! With a high latency to the database the saved round trip matters more, so every unnamed match that starts here takes this path. If its
//! row does appear late, the audit finds it within seconds.

use std::sync::Arc;

use rookery_cluster::distance::is_far;
use rookery_cluster::retry;
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::{CreateMatchError, Durability, MatchKind, NewMatch, StoreError};

use super::not_created;
use crate::matches::Matches;
use crate::start::not_started;
use crate::start_record;

/// The epoch of a new row.
const EPOCH: u64 = 1;

impl Matches {
    pub(super) fn may_run_at_once(&self, row: &NewMatch) -> bool {
        let store = self.context.store();
        let is_plain = row.durability == Durability::Memory && row.quick_key.is_none() && store.keeps_order();
        row.owner == *self.context.local() && row.kind == MatchKind::Match && row.name.is_none() && (is_plain || is_far(store.distance()))
            // While the store is away each attempt would leave a task behind.
            && self.unconfirmed.lock().is_empty()
    }

    pub(super) async fn create_running(self: &Arc<Self>, mut row: NewMatch) -> Result<MatchId, Refusal> {
        row.is_running = true;
        let match_id = row.id;
        let _mark = self.under_way.mark(match_id);
        let mut attempt = Attempt {
            matches: self,
            match_id,
            state: State::Open,
        };
        let created = match self.context.store().create_match(row.clone()).await {
            Ok(created) => created,
            Err(error) => {
                let may_be_written =
                    matches!(&error, CreateMatchError::Store(error) if !matches!(error, StoreError::Busy));
                if !may_be_written {
                    attempt.state = State::Settled;
                }
                return Err(not_created(error));
            }
        };
        let row = start_record::row_of(row, created.epoch, created.created_at_ms);
        if let Err(refusal) = self.create_room(&row).await {
            // The creator may read the record next.
            attempt.state = match self.mark_failed(match_id, EPOCH, &refusal).await {
                true => State::Settled,
                false => State::Refused(refusal.clone()),
            };
            return Err(refusal);
        }
        self.context.store().hold(&row);
        self.executor().open(match_id);
        attempt.state = State::Settled;
        self.await_beginning(&row).await?;
        Ok(match_id)
    }
}

/// A guard for creating a match. If dropped before the match is known to run, even by cancellation, it marks the match's row as over.
struct Attempt<'a> {
    matches: &'a Arc<Matches>,
    match_id: MatchId,
    state: State,
}

enum State {
    Open,
    /// The match did not start, and its row may not say so.
    Refused(Refusal),
    /// The match runs, or it has no live row.
    Settled,
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        let refusal = match std::mem::replace(&mut self.state, State::Settled) {
            State::Open => Refusal::new(ErrorCode::Unavailable, "the match was not started"),
            State::Refused(refusal) => refusal,
            State::Settled => return,
        };
        let (matches, match_id) = (Arc::clone(self.matches), self.match_id);
        matches.executor().drop_match(match_id, EPOCH);
        matches.unconfirmed.lock().insert((match_id, EPOCH));
        self.matches.context.spawn(async move {
            let (store, finish) = (matches.context.store(), not_started(match_id, EPOCH, &refusal));
            if let Err(error) = retry::until_answered(|| store.finish_match(finish.clone()), |_| {}).await {
                let error = &error as &dyn std::error::Error;
                tracing::error!(target = %match_id, error, "a match that did not start cannot be marked so");
            }
            matches.unconfirmed.lock().remove(&(match_id, EPOCH));
        });
    }
}
