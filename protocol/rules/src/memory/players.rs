//! Maps the player names used in tests to player ids, which the backend's rules need.

use std::collections::BTreeMap;

use rookery_protocol::PlayerId;

use crate::op::Rejection;

#[derive(Debug, Default)]
pub(super) struct Players {
    ids: BTreeMap<String, PlayerId>,
    names: BTreeMap<PlayerId, String>,
}

impl Players {
    /// Returns the id for a player name, assigning one on first use. The rules break ties by id, so ids sort like their names: by the first
    /// 12 bytes, then by order of first use.
    pub(super) fn id(&mut self, name: &str) -> PlayerId {
        *self.ids.entry(name.to_owned()).or_insert_with(|| {
            let bytes = name.bytes().chain([0; 12]).take(12);
            let start = bytes.fold(0, |bits, byte| bits << 8 | u128::from(byte));
            let id = name.parse();
            let id = id.unwrap_or(PlayerId::from_u128(start << 32 | self.names.len() as u128));
            self.names.insert(id, name.to_owned());
            id
        })
    }

    pub(super) fn name(&self, id: PlayerId) -> &str {
        &self.names[&id]
    }

    pub(super) fn reader(&mut self) -> impl FnMut(&str, &str) -> Result<PlayerId, Rejection> {
        |_, name| Ok(self.id(name))
    }
}
