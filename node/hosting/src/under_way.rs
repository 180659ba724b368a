//! Tracks the matches that this node is responsible for but does not run yet: backup copies that wait to be rebuilt, and matches that are
//! being created or moved here. Without this list they would count as missing (`audit`), and a stopping node would not save them.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use parking_lot::Mutex;
use rookery_protocol::MatchId;

/// The matches that this node is responsible for but does not run yet. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct UnderWay(Arc<Mutex<HashMap<MatchId, u32>>>);

/// A guard that keeps a match in `UnderWay` until the guard is dropped.
#[derive(Debug)]
pub(crate) struct Mark {
    list: UnderWay,
    match_id: MatchId,
}

impl UnderWay {
    pub(crate) fn mark(&self, match_id: MatchId) -> Mark {
        *self.0.lock().entry(match_id).or_default() += 1;
        Mark {
            list: self.clone(),
            match_id,
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.0.lock().len()
    }

    pub(crate) fn ids(&self) -> Vec<MatchId> {
        self.0.lock().keys().copied().collect()
    }

    pub(crate) fn contains(&self, match_id: MatchId) -> bool {
        self.0.lock().contains_key(&match_id)
    }
}

impl Drop for Mark {
    fn drop(&mut self) {
        if let Entry::Occupied(mut marks) = self.list.0.lock().entry(self.match_id) {
            *marks.get_mut() -= 1;
            if *marks.get() == 0 {
                marks.remove();
            }
        }
    }
}
