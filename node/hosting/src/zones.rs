//! Creates on-demand zones, and resolves the world settings that apply to zones on this node.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use rookery_boxed::boxed;
use rookery_config::Zone;
use rookery_executor::room::{WorldRules, ZoneRules};
use rookery_protocol::MatchId;
use rookery_protocol::client::Payload;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::{Cas, FinalStatus, Finish, MatchKind, MatchRow};

use crate::matches::Matches;
use crate::modules::unavailable;

/// A guard that removes a zone's name from the set of zones that this node is creating, when the caller finishes or gives up.
struct Summoned<'a>(&'a Mutex<BTreeSet<String>>, &'a str);

impl Drop for Summoned<'_> {
    fn drop(&mut self) {
        self.0.lock().remove(self.1);
    }
}

#[boxed]
impl Matches {
    pub fn world_rules(&self) -> WorldRules {
        WorldRules::new(self.context.config(), self.context.game_settings())
    }

    pub(crate) fn zone_rules(&self, row: &MatchRow) -> ZoneRules {
        let name = row.name.as_deref().filter(|name| name.contains('/'));
        name.and_then(|name| self.world_rules().of(name)).unwrap_or_default()
    }

    /// Ends a local match that cannot be restored, without calling its logic. Returns whether `id` was one and is now ended.
    pub async fn end_unrestorable(&self, id: MatchId) -> bool {
        let Some(epoch) = self.unrestorable.lock().remove(&id) else {
            return false;
        };
        let finish = Finish {
            id,
            epoch,
            status: FinalStatus::Failed,
            outcome: None,
            reason: Some("not_restored".into()),
        };
        matches!(self.context.store().finish_match(finish).await, Ok(Cas::Done))
    }

    /// Returns the on-demand zone with this full name, creating it if it does not exist. `None` if no zone pattern matches the name.
    ///
    /// # Errors
    /// `match.too_many` if the pattern has its maximum number of zones, `unavailable`, or why the zone did not start.
    pub async fn summon_zone(self: &Arc<Self>, name: &str) -> Result<Option<MatchId>, Refusal> {
        let (settings, store) = (self.context.game_settings(), self.context.store());
        let Some((world, zone)) = name.split_once('/') else {
            return Ok(None);
        };
        let Some((prefix, pattern)) = settings.worlds.get(world).and_then(|rules| rules.pattern_of(zone)) else {
            return Ok(None);
        };
        let (prefix, max) = (format!("{world}/{prefix}"), pattern.max.unwrap_or(Zone::DEFAULT_MAX));
        let _summoned = self
            .summoning
            .lock()
            .insert(name.to_owned())
            .then(|| Summoned(&self.summoning, name));
        let mut names = self.summoning.lock().clone();
        let named = store.get_match(name).await.map_err(|error| unavailable(&error))?;
        if let Some(row) = named.filter(|row| row.kind == MatchKind::Zone) {
            return Ok(Some(row.id));
        }
        let count = store
            .count_zones_named(&prefix)
            .await
            .map_err(|error| unavailable(&error))?;
        // Some of them may be of longer patterns, which only matters near the bound.
        if count + names.len() as u64 > max.into() {
            let stored = store.zones_named(&prefix).await.map_err(|error| unavailable(&error))?;
            names.extend(stored.into_iter().map(|(name, _)| name));
        }
        let is_of_pattern = |other: &&String| {
            let zone = other.strip_prefix(world).and_then(|rest| rest.strip_prefix('/'));
            let found = zone.and_then(|zone| settings.worlds[world].pattern_of(zone));
            found.is_some_and(|(_, other)| std::ptr::eq(other, pattern))
        };
        if names.iter().filter(is_of_pattern).count() > max as usize {
            let message = format!("world {world} has {max} zones {prefix}*, which is their `max`");
            tracing::warn!(
                zone = name,
                max,
                "a zone on demand is not made: its pattern has as many as it may"
            );
            return Err(Refusal::new(ErrorCode::MatchTooMany, message));
        }
        let created = self.create_zone(name.to_owned(), &pattern.module, params_of(pattern), self.place());
        match created.await {
            Err(refusal) if refusal.code == ErrorCode::NameTaken => {
                let existing = refusal.details.get("match").and_then(|id| id.as_str()?.parse().ok());
                existing.map(Some).ok_or(refusal)
            }
            Err(refusal) => {
                tracing::warn!(zone = name, %refusal, reason = ?refusal.details.get("reason"), "a zone on demand did not start");
                Err(refusal)
            }
            Ok(id) => Ok(Some(id)),
        }
    }
}

/// The parameters with which a zone's match is started.
pub fn params_of(zone: &Zone) -> Payload {
    match &zone.params {
        serde_json::Value::Null => Payload::Absent,
        params => Payload::Json(params.to_string().into()),
    }
}
