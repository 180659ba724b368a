//! Synced state for a client that has not asked for it: the rows that its seat sees, as published values with JSON text. The gateway decodes
//! the seat's frames as a client would, so the same rules decide what it gets.

use std::collections::BTreeSet;
use std::sync::Arc;

use rookery_protocol::MatchId;
use rookery_protocol::client::{PayloadCodec, PayloadOut, encode_match_data};
use rookery_state::schema::KeyKind;
use rookery_state::wire::{Frame, Kind};
use rookery_state::{Change, Key, Mirror, Replica};

use crate::listener::Listener;

/// The most rows that a client gets as published values. Its outbox holds 4,096 keys across all matches, and a replaced row takes two.
const ROWS_MAX: usize = 2_000;

/// The published key under which the fields of the state's root are sent.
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
        let of_other_schema = self.mirror.take_if(|mirror| mirror.schema() != replica.schema());
        let mut outdated = of_other_schema.map(|_| self.keys.clone()).unwrap_or_default();
        let mirror = self
            .mirror
            .get_or_insert_with(|| Mirror::new(Arc::clone(replica.schema())));
        let frame = Frame::read(frame).ok();
        let changes = frame.and_then(|frame| mirror.apply(frame.kind?, frame.body).ok());
        let read = match frame.and_then(|frame| frame.kind) {
            Some(Kind::View) => (0..mirror.schema().tables().len())
                .map(|table| mirror.rows_of(table))
                .sum(),
            _ => changes.as_ref().map_or(0, Vec::len),
        };
        let touched = (changes.iter().flatten()).filter_map(|change| top_level_row(mirror, change));
        // Small tables come first, so that the limit leaves out rows of the largest.
        let touched: BTreeSet<_> = touched
            .map(|(table, keys)| (mirror.rows_of(table), table, keys))
            .collect();
        let values = touched
            .into_iter()
            .filter_map(|(_, table, keys)| value_of(mirror, table, keys));
        let (removed, present): (Vec<_>, Vec<_>) = values.partition(|(_, json)| json.is_none());
        for (key, _) in &present {
            outdated.remove(key);
        }
        let outdated = outdated.into_iter().map(|key| (key, None));
        for (key, json) in outdated.chain(removed).chain(present) {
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
