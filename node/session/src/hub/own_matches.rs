//! Serves `match.mine`, which lists the matches in which a player has a seat. It wakes no sleeping match.
//!
//! The database lists the matches that the player has been in, and knows the seats of sleeping ones. The nodes know the seats of the
//! others. The database is read before the nodes are asked, and again if a match may have fallen asleep in between. A match that is still
//! unaccounted for may be waking, and is queried individually.

use std::collections::BTreeMap;
use std::time::Duration;

use rookery_boxed::boxed;
use rookery_hosting::modules::unavailable;
use rookery_protocol::client::{OwnMatch, Role};
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::ListQuery;
use rookery_protocol::peer::seats::FoundSeat;
use rookery_protocol::{MatchId, PlayerId};
use rookery_store::PlayedMatch;

use super::Hub;

/// A page ends after this many bytes of labels, so that it fits into a client's outbox.
const PAGE_BYTES_MAX: usize = 256 << 10;

/// How long `match.mine` waits for a match that is falling asleep or waking, whose seats neither the database nor a node reports.
const SETTLED_WITHIN: Duration = Duration::from_secs(2);

#[boxed]
impl Hub {
    /// A page of a player's matches before `query.after`, and the cursor of the next.
    ///
    /// # Errors
    /// `unavailable`.
    pub(crate) async fn own_matches(
        &self,
        player: PlayerId,
        query: ListQuery,
    ) -> Result<(Vec<OwnMatch>, Option<String>), Refusal> {
        let store = self.context().store();
        let read = || store.played_matches(player, query.module.clone(), query.after, query.limit);
        let played = read().await.map_err(|error| unavailable(&error))?;
        let mut last = played
            .last()
            .map(|last| last.row.id)
            .filter(|_| played.len() == query.limit as usize);
        let is_on_page = |id: MatchId| query.after.is_none_or(|after| id < after) && last.is_none_or(|last| id >= last);
        let mut found = BTreeMap::from_iter(played.iter().filter_map(asleep));
        for seat in self.survey_seats(&|_| true, &[player]).await.seats {
            let is_meant = query.module.as_ref().is_none_or(|module| *module == seat.module) && is_on_page(seat.target);
            let is_stored = || played.iter().any(|played| played.row.id == seat.target);
            if is_meant && (seat.label.is_some() || is_stored()) {
                found.extend(held(seat));
            }
        }
        if played
            .iter()
            .any(|played| !played.row.is_sleeping() && !found.contains_key(&played.row.id))
        {
            let again = read().await.map_err(|error| unavailable(&error))?;
            for (id, own) in again
                .iter()
                .filter_map(|played| asleep(played).or_else(|| self.waiting(played)))
            {
                if is_on_page(id) {
                    found.entry(id).or_insert(own);
                }
            }
            let mut rows = Vec::new();
            for PlayedMatch { row, .. } in again {
                let is_open = !row.is_sleeping() && is_on_page(row.id) && !found.contains_key(&row.id);
                if is_open && self.matches().may_sleep(&row).await {
                    rows.push(row);
                }
            }
            let seats = self.seats_in(rows, player, SETTLED_WITHIN).await?;
            found.extend(seats.into_iter().filter_map(held));
        }
        let (mut page, mut bytes) = (Vec::<OwnMatch>::new(), 0);
        for own in found.into_values().rev() {
            if page.len() == query.limit as usize || bytes > PAGE_BYTES_MAX {
                last = page.last().map(|own| own.target);
                break;
            }
            bytes += own
                .label
                .iter()
                .map(|(key, value)| key.len() + value.len())
                .sum::<usize>();
            page.push(own);
        }
        Ok((page, last.map(|id| id.to_string())))
    }

    /// Builds a list entry with the status `waiting` for a match that is awake but whose owner may be unreachable. Otherwise `None`.
    fn waiting(&self, PlayedMatch { row, .. }: &PlayedMatch) -> Option<(MatchId, OwnMatch)> {
        let is_heard = self.member().is_member(&row.configuration.owner) && !self.member().suspects_failure();
        (!row.is_sleeping() && !is_heard).then(|| (row.id, entry(row.id, row.module.clone(), Vec::new(), "waiting")))
    }
}

fn held(seat: FoundSeat) -> Option<(MatchId, OwnMatch)> {
    let status = if seat.is_asleep { "sleeping" } else { "running" };
    let own = entry(seat.target, seat.module, seat.label.unwrap_or_default(), status);
    (seat.hold.role == Role::Player && !seat.hold.is_lapsed).then_some((seat.target, own))
}

fn asleep(PlayedMatch { row, seated_label }: &PlayedMatch) -> Option<(MatchId, OwnMatch)> {
    Some((
        row.id,
        entry(row.id, row.module.clone(), seated_label.clone()?, "sleeping"),
    ))
}

fn entry(target: MatchId, module: String, label: Vec<(String, String)>, status: &str) -> OwnMatch {
    OwnMatch {
        target,
        module,
        label,
        status: status.into(),
    }
}
