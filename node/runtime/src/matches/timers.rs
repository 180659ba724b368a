//! The timers of one match: when each id is due, in match time.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Timers by id. Timers that are due at the same time fire in the order of their ids.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Timers {
    by_id: BTreeMap<u32, u64>,
    by_due: BTreeSet<(u64, u32)>,
}

impl Timers {
    /// Sets, moves or cancels a timer. Returns when it was due before.
    pub(crate) fn put(&mut self, id: u32, due_ms: Option<u64>) -> Option<u64> {
        let was = match due_ms {
            Some(due_ms) => self.by_id.insert(id, due_ms),
            None => self.by_id.remove(&id),
        };
        if let Some(was) = was {
            self.by_due.remove(&(was, id));
        }
        if let Some(due_ms) = due_ms {
            self.by_due.insert((due_ms, id));
        }
        was
    }

    pub(crate) fn due_ms(&self, id: u32) -> Option<u64> {
        self.by_id.get(&id).copied()
    }

    /// The next timer: when it is due, and its id.
    pub(crate) fn first(&self) -> Option<(u64, u32)> {
        self.by_due.first().copied()
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = u32> {
        self.by_id.keys().copied()
    }

    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }
}

impl Serialize for Timers {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_id.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Timers {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let by_id = BTreeMap::<u32, u64>::deserialize(deserializer)?;
        let by_due = by_id.iter().map(|(id, due_ms)| (*due_ms, *id)).collect();
        Ok(Self { by_id, by_due })
    }
}
