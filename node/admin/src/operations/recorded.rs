//! Looks up whole-match recordings, to show them in lists of matches and to block the removal of module versions that they need.

use std::collections::BTreeMap;

use rookery_hosting::modules::unavailable;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{Digest, MatchId};

use super::{Operator, VIEW_TIMEOUT};
use crate::ops::view::{MatchView, RecordedView};

impl Operator {
    pub(super) async fn recordings_of(&self, ids: &[MatchId]) -> Result<BTreeMap<MatchId, RecordedView>, Refusal> {
        let recorded = self.parts.context.store().recorded_matches(ids).await;
        let recorded = recorded.map_err(|error| unavailable(&error))?;
        Ok(recorded.into_iter().map(|(id, row)| (id, row.into())).collect())
    }

    /// Adds recording details to the views of live matches. While the database is unavailable the views stay without them.
    pub(super) async fn name_recordings(&self, views: &mut [MatchView]) {
        let is_recorded =
            rookery_hosting::recordings::wanted::guess(self.parts.context.config(), self.parts.matches.modules());
        let wanted = views.iter().filter(|view| is_recorded(&view.module, view.id));
        let ids: Vec<MatchId> = wanted.map(|view| view.id).collect();
        if let Ok(Ok(mut recorded)) = tokio::time::timeout(VIEW_TIMEOUT, self.recordings_of(&ids)).await {
            views
                .iter_mut()
                .for_each(|view| view.recorded = recorded.remove(&view.id));
        }
    }

    /// Fails if a whole-match recording still needs the module version `reference`, given as `name@digest`.
    pub(super) async fn unless_recorded(&self, reference: &str) -> Result<(), Refusal> {
        let digest = reference
            .split_once('@')
            .and_then(|(_, digest)| digest.parse::<Digest>().ok());
        let Some(digest) = digest else { return Ok(()) };
        let is_recorded = self.parts.context.store().is_module_recorded(&digest).await;
        if is_recorded.map_err(|error| unavailable(&error))? {
            let message = "recordings of matches need it: wait until they are deleted (matches.recordings_for), or remove it with \
                           --force (`?force=true`), after which they cannot be replayed";
            return Err(Refusal::new(ErrorCode::ModuleInUse, message).with("recorded", true));
        }
        Ok(())
    }
}
