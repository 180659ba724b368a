//! Reports this node's unhealthy matches for `rookery status`: those that are not being saved, or have delayed
//! mail, transfers or leaves.

use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_executor::room::SaveHealth;
use rookery_protocol::peer::AffectedMatches;

use crate::matches::Matches;

/// The maximum number of modules that a node lists in its summary, those with the most matches first. The metrics count all of them.
const MODULES_MAX: usize = 16;

impl Matches {
    /// The parked matches that this node could not resume. Every node tries to resume a match that has stayed parked for some seconds.
    pub fn unresumed(&self) -> Vec<AffectedMatches> {
        self.unresumed.by_cause()
    }

    /// Why this node could not resume a parked match, if it has tried.
    pub fn why_unresumed(&self, id: rookery_protocol::MatchId) -> Option<String> {
        self.unresumed.why(id)
    }

    /// The matches that this node has taken over, and could not restore at the last try.
    pub fn unrestored(&self) -> Vec<AffectedMatches> {
        let mut all = self.unrestored.by_cause();
        for matches in &mut all {
            matches.why.insert_str(0, "not restored after a take-over: ");
        }
        all
    }

    /// The matches whose recent events are not saved in the database, by module.
    pub fn unsaved(&self) -> Vec<AffectedMatches> {
        self.affected(|health| health.unsaved.as_ref())
    }

    /// The matches whose mail, transfers or leaves have waited for long, by module.
    pub fn waiting(&self) -> Vec<AffectedMatches> {
        self.affected(|health| health.waiting.as_ref())
    }

    fn affected(&self, why: fn(&SaveHealth) -> Option<&Arc<str>>) -> Vec<AffectedMatches> {
        let mut by_module: BTreeMap<String, AffectedMatches> = BTreeMap::new();
        for example in self
            .executor
            .ids(None, usize::MAX, |listing| why(&listing.saves).is_some())
        {
            let Some(listing) = self.executor.listing_of(example) else {
                continue;
            };
            let Some(why) = why(&listing.saves) else { continue };
            let first = || AffectedMatches {
                module: listing.module.clone(),
                count: 0,
                example,
                why: why.to_string(),
            };
            by_module.entry(listing.module.clone()).or_insert_with(first).count += 1;
        }
        let mut affected: Vec<AffectedMatches> = by_module.into_values().collect();
        affected.sort_by_key(|matches| std::cmp::Reverse(matches.count));
        affected.truncate(MODULES_MAX);
        affected
    }
}
