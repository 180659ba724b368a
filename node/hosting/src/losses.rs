//! Finds the matches that are lost when this node stops, although their settings should have preserved them. It compares what the node
//! still holds with the matches' database rows, however the stop has ended. `rule` decides for one match.
//!
//! Invariant: a match that the node still holds counts as lost unless its row, its save or its backup shows that it is safe.

mod rule;
pub(crate) mod shortfall;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_boxed::boxed;
use rookery_executor::room::NOT_PARKED;
use rookery_gossip::MemberState;
use rookery_protocol::{MatchId, NodeLife};
use rookery_store::{MatchRow, MatchStatus, StoreError};
use tokio::sync::OnceCell;
use tokio::time::timeout;

use self::rule::{Case, Held, Loss, Row};
use crate::matches::Matches;
use crate::moving::ready_life;

/// How many match ids the report of a node's stop names for each kind of loss. The whole text must fit into one gossiped fact.
const NAMED_MAX: usize = 5;

/// The most lost matches that are named individually in the node's log.
const LOGGED_MAX: usize = 1_000;

const READ_AT_ONCE: usize = 1_024;

/// How long the executor threads may take to report which matches have unsaved events.
const THREADS_WITHIN: Duration = Duration::from_secs(1);

/// The matches that are lost when this node stops, or whose last events are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Losses {
    matches: BTreeMap<Loss, Vec<MatchId>>,
    cause: Cause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    CutShort,
    StoreAway,
    NotTaken,
}

impl std::error::Error for Losses {}

impl fmt::Display for Losses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.cause {
            Cause::CutShort => "the stop has lost matches, because a second signal or a time-out cut it short",
            Cause::StoreAway => {
                "the stop has lost matches, because the database did not answer (a write without an answer may still have arrived)"
            }
            Cause::NotTaken => {
                "the stop has lost matches, because `drain.deadline` was too short or they could not be written (the log says which)"
            }
        })?;
        for (loss, ids) in &self.matches {
            let named = Vec::from_iter(ids.iter().take(NAMED_MAX).map(MatchId::to_string));
            write!(f, "; {} {}: {}", ids.len(), loss.as_str(), named.join(", "))?;
            if ids.len() > NAMED_MAX {
                write!(f, " and {} more", ids.len() - NAMED_MAX)?;
            }
        }
        Ok(())
    }
}

/// Tracks what happens to matches while the node stops, and determines once which of them are lost.
pub struct Tally {
    matches: Arc<Matches>,
    notes: Mutex<Notes>,
    found: OnceCell<Option<Losses>>,
}

#[derive(Debug, Clone, Default)]
struct Notes {
    /// The matches that were ended by the node's stop although they should have been parked.
    given_up: BTreeSet<MatchId>,
    /// Whether the node's stop has run to completion, instead of being cut short.
    is_finished: bool,
}

#[boxed]
impl Tally {
    pub fn new(matches: Arc<Matches>) -> Arc<Self> {
        Arc::new(Self {
            matches,
            notes: Mutex::default(),
            found: OnceCell::new(),
        })
    }

    pub(crate) fn note_given_up(&self, id: MatchId) {
        self.notes.lock().given_up.insert(id);
    }

    pub(crate) fn note_finished(&self) {
        self.notes.lock().is_finished = true;
    }

    /// Ends the node's lease for good, and returns what is lost if it exits now. The database has `within` to answer. The result is cached.
    pub async fn losses(&self, within: Duration) -> Option<&Losses> {
        self.found.get_or_init(|| self.find(within)).await.as_ref()
    }

    async fn find(&self, within: Duration) -> Option<Losses> {
        let (matches, notes) = (&*self.matches, self.notes.lock().clone());
        matches.fence.seal();
        let held = self.held(&notes).await;
        let is_up = *matches.context.store().up().borrow();
        let rows = match is_up {
            true => timeout(within, self.rows(&held)).await.ok().and_then(Result::ok),
            false => None,
        };
        let ids = BTreeSet::from_iter(held.keys().chain(rows.iter().flat_map(BTreeMap::keys)));
        let mut lost: BTreeMap<Loss, Vec<MatchId>> = BTreeMap::new();
        for id in ids {
            let case = Case {
                held: held.get(id).copied().unwrap_or(Held::No),
                row: (rows.as_ref()).map_or(Row::Unknown, |rows| self.read(rows.get(id))),
                parks: !matches.context.config().matches.parked_for.is_zero(),
            };
            if let Some(loss) = case.loss() {
                lost.entry(loss).or_default().push(*id);
            }
        }
        let each = lost.iter().flat_map(|(loss, ids)| ids.iter().map(move |id| (loss, id)));
        for (loss, id) in each.take(LOGGED_MAX) {
            tracing::error!(target = %id, how = loss.as_str(), "the stop loses a match");
        }
        if let count @ 1.. = lost.values().map(|ids| ids.len() as u64).sum::<u64>() {
            shortfall::note(&matches.context, count);
        }
        let cause = match (notes.is_finished, &rows) {
            (false, _) => Cause::CutShort,
            (true, None) => Cause::StoreAway,
            (true, Some(_)) => Cause::NotTaken,
        };
        (!lost.is_empty()).then_some(Losses { matches: lost, cause })
    }

    /// Collects the state of each match on this node. States are read in the order that a match passes through them, so none is missed.
    async fn held(&self, notes: &Notes) -> BTreeMap<MatchId, Held> {
        let (matches, executor) = (&*self.matches, &self.matches.executor);
        let unsaved = timeout(THREADS_WITHIN, executor.unsaved()).await.ok();
        let mut held = BTreeMap::from_iter(matches.under_way.ids().into_iter().map(|id| (id, Held::No)));
        held.extend((matches.replicator.claiming().into_iter()).map(|id| (id, Held::AsCopy)));
        for id in executor.ids(None, usize::MAX, |_| true) {
            let Some(listing) = executor.listing_of(id) else {
                continue;
            };
            let running = Held::Running {
                is_saved: listing.is_saved,
                has_unsaved_events: unsaved.as_ref().is_none_or(|unsaved| unsaved.contains(&id)),
                has_backup: self.is_ready(listing.backup.as_ref()),
            };
            held.insert(id, running);
        }
        held.extend(executor.ending().into_keys().map(|id| (id, Held::Ending)));
        held.extend(notes.given_up.iter().map(|id| (*id, Held::GivenUp)));
        held
    }

    /// Reads the database rows of the `held` matches, and of all others that name this node as their owner.
    async fn rows(&self, held: &BTreeMap<MatchId, Held>) -> Result<BTreeMap<MatchId, MatchRow>, StoreError> {
        let (store, mut rows) = (self.matches.context.store(), BTreeMap::new());
        let named = store.running_on(self.matches.context.local()).await?;
        let ids = BTreeSet::from_iter(held.keys().chain(named.keys()).copied());
        for ids in Vec::from_iter(ids).chunks(READ_AT_ONCE) {
            rows.extend(store.read_matches(ids).await?);
        }
        Ok(rows)
    }

    fn read(&self, row: Option<&MatchRow>) -> Row {
        let Some(row) = row else { return Row::Settled };
        match row.status {
            MatchStatus::Lost => Row::Lost,
            MatchStatus::Failed if row.reason.as_deref() == Some(NOT_PARKED) => Row::Lost,
            MatchStatus::Running if row.configuration.owner == *self.matches.context.local() => Row::Ours {
                is_saved: row.is_saved(),
                has_backup: self.is_ready(row.configuration.backup.as_ref()),
            },
            MatchStatus::Running if self.has_only_copy(row) => Row::Ours {
                is_saved: row.is_saved(),
                has_backup: false,
            },
            MatchStatus::Starting | MatchStatus::Running | MatchStatus::Ended | MatchStatus::Failed => Row::Settled,
        }
    }

    /// Whether this node is the backup of a match whose owner does not answer, or has restarted.
    fn has_only_copy(&self, row: &MatchRow) -> bool {
        let life = &row.configuration.owner;
        let owner = self.matches.member.find(&life.name);
        row.configuration.backup.as_ref() == Some(self.matches.context.local())
            && owner.is_some_and(|owner| {
                owner.peer.generation > life.generation
                    || matches!(owner.state, MemberState::Suspect | MemberState::Dead)
            })
    }

    fn is_ready(&self, backup: Option<&NodeLife>) -> bool {
        backup.is_some_and(|backup| ready_life(&self.matches, &backup.name).as_ref() == Ok(backup))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_text_names_some_matches_of_each_kind_and_fits_into_a_fact() {
        let ids = Vec::from_iter((0..100_000).map(MatchId::from_u128));
        for cause in [Cause::CutShort, Cause::StoreAway, Cause::NotTaken] {
            let matches = [Loss::Match, Loss::LastEvents, Loss::End].map(|loss| (loss, ids.clone()));
            let matches = matches.into();
            let text = Losses { matches, cause }.to_string();
            assert!(text.len() < 1_000, "{text}");
            assert_eq!(text.matches(&format!("{} and 99995 more", ids[4])).count(), 3);
        }
    }
}
