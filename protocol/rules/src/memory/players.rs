//! Gives the names that tests use for players an id each, as the rules need it.

use std::collections::BTreeMap;

use rookery_protocol::PlayerId;

use crate::op::Rejection;

#[derive(Debug, Default)]
pub(super) struct Players {
    ids: BTreeMap<String, PlayerId>,
    names: BTreeMap<PlayerId, String>,
}

impl Players {
    /// Rules break ties by ids, so an id sorts as its name does: by the first 12 bytes, and then by when the name first came up.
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
