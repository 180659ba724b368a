//! Lists for operators the matches that this node has tried and failed to run, each with the cause. It does not retry them.
//!
//! Invariant: a caller that adds a match also prunes the list to those that still wait, so the list is never longer than the set of waiting
//! matches.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::AffectedMatches;
use rookery_store::MatchRow;

/// The maximum number of distinct causes that are reported.
const CAUSES_MAX: usize = 16;

/// Matches that cannot run, each with its module and the cause.
#[derive(Default)]
pub(crate) struct Stuck(Mutex<BTreeMap<MatchId, (String, String)>>);

impl Stuck {
    pub(crate) fn note(&self, row: &MatchRow, refusal: &Refusal) {
        self.0.lock().insert(row.id, (row.module.clone(), explained(refusal)));
    }

    pub(crate) fn forget(&self, id: MatchId) {
        self.0.lock().remove(&id);
    }

    /// Forgets all but these matches, and returns how many are left.
    pub(crate) fn keep(&self, waiting: impl IntoIterator<Item = MatchId>) -> usize {
        let mut stuck = self.0.lock();
        let mut before = std::mem::take(&mut *stuck);
        stuck.extend(waiting.into_iter().filter_map(|id| before.remove_entry(&id)));
        stuck.len()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.lock().len()
    }

    pub(crate) fn why(&self, id: MatchId) -> Option<String> {
        self.0.lock().get(&id).map(|(_, why)| why.clone())
    }

    pub(crate) fn by_cause(&self) -> Vec<AffectedMatches> {
        let mut all: Vec<AffectedMatches> = Vec::new();
        for (id, (module, why)) in &*self.0.lock() {
            match all.iter().position(|like| like.module == *module && like.why == *why) {
                Some(like) => all[like].count += 1,
                None if all.len() < CAUSES_MAX => all.push(AffectedMatches {
                    module: module.clone(),
                    count: 1,
                    example: *id,
                    why: why.clone(),
                }),
                None => {}
            }
        }
        all
    }
}

/// Describes for an operator why a match cannot run, and how to fix that.
fn explained(refusal: &Refusal) -> String {
    if let Some(digest) = refusal.details.get("missing").and_then(|digest| digest.as_str()) {
        return format!(
            "no module with digest {digest} is published; publish that version again, or give it up with `rookery match end`. \
             A match with a saved state can also go on from that, with `rookery match upgrade --force`"
        );
    }
    let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
    let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
    let cure = match refusal.code {
        ErrorCode::ModuleUnsigned => "publish that version again with a signature",
        ErrorCode::ModuleNotFound => "publish that version again",
        ErrorCode::ModuleInvalid => "start a node with the settings and the release under which it ran",
        _ => "wait until the cause is gone",
    };
    format!(
        "{}{reason}; {cure}, or give it up with `rookery match end`",
        refusal.message
    )
}
