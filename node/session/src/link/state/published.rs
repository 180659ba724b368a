//! Synced state for a client that has not asked for it: the rows that its seat sees, as published values with JSON text. The gateway decodes
//! the seat's frames as a client would, so the same rules decide what it gets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rookery_protocol::MatchId;
use rookery_protocol::client::{PayloadCodec, PayloadOut, encode_match_data};
use rookery_state::schema::KeyKind;
use rookery_state::wire::{Frame, Kind};
use rookery_state::{Change, Key, Mirror, Replica};

use crate::listener::Listener;

/// The most rows that one client gets. Its outbox has room for 4,096 keys of all matches, and a row that is replaced takes two.
const ROWS_MAX: usize = 2_000;

/// The key of the root's fields.
const ROOT: &str = "state";

/// The rows that a client has as published values.
#[derive(Default)]
pub(super) struct PublishedRows {
    mirror: Option<Mirror>,
    keys: BTreeSet<Arc<str>>,
}

impl PublishedRows {
    /// Publishes the rows that a frame changes. Returns how many rows were read as JSON for that.
    pub(super) fn apply(
        &mut self,
        session: &impl Listener,
        match_id: MatchId,
        codec: PayloadCodec,
        replica: &Replica,
        frame: &[u8],
    ) -> usize {
        let mut rows: BTreeMap<Arc<str>, Option<String>> = BTreeMap::new();
        if (self.mirror.take_if(|mirror| mirror.schema() != replica.schema())).is_some() {
            rows.extend(self.keys.iter().map(|key| (Arc::clone(key), None)));
        }
        let mirror = self
            .mirror
            .get_or_insert_with(|| Mirror::new(Arc::clone(replica.schema())));
        let frame = Frame::read(frame).ok();
        let changes = frame.and_then(|frame| mirror.apply(frame.kind?, frame.body).ok());
        let read = match frame.and_then(|frame| frame.kind) {
            Some(Kind::View) => mirror.row_count(),
            _ => changes.as_ref().map_or(0, Vec::len),
        };
        let touched: BTreeSet<_> = (changes.iter().flatten())
            .filter_map(|change| top_level_row(mirror, change))
            .collect();
        rows.extend(
            touched
                .into_iter()
                .filter_map(|(table, key)| value_of(mirror, table, key)),
        );
        let (removed, others): (Vec<_>, Vec<_>) = rows.into_iter().partition(|(_, json)| json.is_none());
        for (key, json) in removed.into_iter().chain(others) {
            if json.is_some() && self.keys.len() < ROWS_MAX {
                self.keys.insert(Arc::clone(&key));
            }
            let is_sent = match json {
                Some(_) => self.keys.contains(&key),
                None => self.keys.remove(&key),
            };
            if is_sent {
                let data = json.map(|json| PayloadOut {
                    codec,
                    bytes: json.into(),
                });
                let (encoding, seq, at_ms) = (session.encoding(), replica.seq(), replica.at_ms());
                let frame = encode_match_data(
                    encoding,
                    match_id,
                    seq,
                    at_ms,
                    Some(&key),
                    data.as_ref(),
                    data.is_none(),
                );
                session.push_latest(match_id, key, frame);
            }
        }
        read
    }
}

/// The root or the top-level row that a change is in.
fn top_level_row<'a>(mirror: &Mirror, change: &'a Change) -> Option<(usize, &'a [Key])> {
    let tables = mirror.schema().tables();
    let mut table = mirror.schema().table(&change.table)?;
    while let Some(parent) = tables[table].nested_in() {
        table = parent;
    }
    Some((
        table,
        change.keys.get(..usize::from(tables[table].key != KeyKind::None))?,
    ))
}

/// The key under which a row is published, and its JSON if it is there.
fn value_of(mirror: &Mirror, table: usize, keys: &[Key]) -> Option<(Arc<str>, Option<String>)> {
    let schema = &mirror.schema().tables()[table];
    let (key, value) = match keys.first() {
        None if table == 0 && schema.fields.is_empty() => return None,
        None if table == 0 => (ROOT.into(), mirror.fields(table, keys)),
        None => (schema.name.clone(), mirror.row(table, keys)),
        Some(key) => (format!("{}/{key}", schema.name), mirror.row(table, keys)),
    };
    Some((key.into(), value.map(|value| value.to_string())))
}
