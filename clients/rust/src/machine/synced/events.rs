//! Queues one table's row events for the application. Rows are compared with how they were last reported, so only real changes produce
//! events.
//!
//! Invariant: applying the queued events yields the mirror's rows. For a reader that falls behind, events are merged, and no change is
//! lost.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rookery_state::schema::KeyKind;
use rookery_state::{Change, Key, Mirror, Schema};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::items::{Items, gone_and_came};
use super::{Reader, StateError, paths};

/// The queue length from which each row's events are merged into one.
const MERGED_FROM: usize = 4096;

/// A row has appeared, changed or gone. `key` is 0 in a table without keys. `parents` are the keys of the rows above, the outermost first.
///
/// For a list, `Add` and `Remove` carry the item that was added or removed, and their `key` is the index that the list gains or loses, at
/// its end. `Change` is reported for each index whose values differ.
#[derive(Debug, Clone, PartialEq)]
#[expect(
    missing_docs,
    reason = "the fields are the same in each variant, and explained above"
)]
pub enum RowEvent<R> {
    /// The row has appeared, or was there when the events were asked for.
    Add { key: Key, parents: Vec<Key>, row: R },
    /// The row's own fields have changed. Its maps and lists are tables with events of their own.
    Change {
        key: Key,
        parents: Vec<Key>,
        row: R,
        before: R,
    },
    /// The row was removed, or is no longer visible to this player. `row` has its last values.
    Remove { key: Key, parents: Vec<Key>, row: R },
}

impl RowEvent<Value> {
    pub(crate) fn read<R: DeserializeOwned>(self, reader: &Reader) -> Result<RowEvent<R>, StateError> {
        Ok(match self {
            Self::Add { key, parents, row } => {
                let row = reader.read(&row)?;
                RowEvent::Add { key, parents, row }
            }
            Self::Change {
                key,
                parents,
                row,
                before,
            } => {
                let (row, before) = (reader.read(&row)?, reader.read(&before)?);
                RowEvent::Change {
                    key,
                    parents,
                    row,
                    before,
                }
            }
            Self::Remove { key, parents, row } => {
                let row = reader.read(&row)?;
                RowEvent::Remove { key, parents, row }
            }
        })
    }
}

/// A row's keys, and the row before and after.
type Event = (Vec<Key>, Option<Value>, Option<Value>);

#[derive(Debug)]
pub(super) struct Events {
    name: String,
    has_key: bool,
    /// The rows as they will be after all queued events, each with its [`Mirror::life`], which changes when a row is deleted and recreated.
    rows: BTreeMap<Vec<Key>, (Value, Option<u64>)>,
    waiting: VecDeque<Event>,
    /// The length of the event queue after its events were last merged.
    merged: usize,
}

impl Events {
    pub(super) fn new(mirror: &Mirror, name: &str) -> Result<Self, StateError> {
        let table = paths::table(mirror.schema(), name)?;
        let mut events = Self {
            name: name.to_owned(),
            has_key: mirror.schema().tables()[table].key != KeyKind::None,
            rows: BTreeMap::new(),
            waiting: VecDeque::new(),
            merged: 0,
        };
        events.compare_all(mirror);
        Ok(events)
    }

    pub(super) fn next(&mut self) -> Option<RowEvent<Value>> {
        let (mut parents, before, after) = self.waiting.pop_front()?;
        let key = parents.pop_if(|_| self.has_key).unwrap_or(Key::Int(0));
        Some(match (before, after) {
            (Some(before), Some(row)) => RowEvent::Change {
                key,
                parents,
                row,
                before,
            },
            (Some(row), None) => RowEvent::Remove { key, parents, row },
            (None, row) => {
                let row = row.unwrap_or_default();
                RowEvent::Add { key, parents, row }
            }
        })
    }

    /// Queues the removal of all rows but the root when the match changes, since another match's rows differ even with the same keys.
    pub(super) fn leave_match(&mut self) {
        if !self.name.is_empty() {
            let rows = std::mem::take(&mut self.rows).into_iter();
            self.waiting
                .extend(rows.map(|(keys, (row, _))| (keys, Some(row), None)));
        }
    }

    /// Compares all rows after a view (full snapshot), and queues events for the differences.
    pub(super) fn compare_all(&mut self, mirror: &Mirror) {
        let table = mirror.schema().table(&self.name);
        let there = table.into_iter().flat_map(|table| mirror.keys(table));
        self.compare(mirror, self.rows.keys().cloned().chain(there).collect());
    }

    /// Compares only the rows that a delta frame changed, and queues events for the differences.
    pub(super) fn compare_changed(&mut self, mirror: &Mirror, changes: &[Change]) {
        let Some(table) = mirror.schema().table(&self.name) else {
            return;
        };
        let count = paths::key_count(mirror.schema(), table);
        let is_within = |change: &&Change| match change.table.strip_prefix(&self.name) {
            // The whole state is not read again for each row that moves.
            Some(_) if table == 0 => change.keys.is_empty(),
            Some(rest) => rest.is_empty() || rest.starts_with('.'),
            None => false,
        };
        let keys = changes.iter().filter(is_within);
        let keys = keys.filter_map(|change| Some(change.keys.get(..count)?.to_vec()));
        self.compare(mirror, keys.collect());
    }

    fn compare(&mut self, mirror: &Mirror, rows: BTreeSet<Vec<Key>>) {
        let (schema, table) = (mirror.schema(), mirror.schema().table(&self.name));
        let is_news = |before: Option<&Value>, after: Option<&Value>| match (table, before, after) {
            (Some(table), Some(before), Some(after)) => differs(schema, table, before, after),
            _ => before.is_some() != after.is_some(),
        };
        let (mut touched, mut added) = (Vec::new(), Vec::new());
        for keys in rows {
            let after = table.and_then(|table| mirror.row(table, &keys));
            let life = table.and_then(|table| mirror.life(table, &keys));
            let before = match &after {
                Some(row) => self.rows.insert(keys.clone(), (row.clone(), life)),
                None => self.rows.remove(&keys),
            };
            match before {
                Some((before, lived)) if life.is_some() && life != lived => {
                    self.waiting.push_back((keys.clone(), Some(before), None));
                    added.push((keys, None, after));
                }
                before => touched.push((keys, before.map(|(row, _)| row), after)),
            }
        }
        touched.retain(|(_, before, after)| before != after);
        let list = table.filter(|table| schema.tables()[*table].key == KeyKind::Index);
        let in_new_rows: BTreeSet<&[Key]> = added.iter().map(parents_of).collect();
        let (mut others, mut rest) = (Vec::new(), touched.into_iter().peekable());
        while let Some(first) = rest.next() {
            let mut siblings = vec![first];
            while let Some(next) = rest.next_if(|next| list.is_some() && parents_of(next) == parents_of(&siblings[0])) {
                siblings.push(next);
            }
            let list = list.filter(|_| !in_new_rows.contains(parents_of(&siblings[0])));
            match list.and_then(|list| self.by_items(mirror, list, &siblings)) {
                Some(events) => others.extend(events),
                None => {
                    self.waiting
                        .extend(siblings.extract_if(.., |(_, _, after)| after.is_none()));
                    others.append(&mut siblings);
                }
            }
        }
        let events = added.into_iter().chain(others);
        (self.waiting).extend(events.filter(|(_, before, after)| is_news(before.as_ref(), after.as_ref())));
        if self.waiting.len() >= MERGED_FROM.max(2 * self.merged) {
            // For each row its first values, its last ones, and whether it was replaced by another.
            let mut merged: BTreeMap<Vec<Key>, (Option<Value>, Option<Value>, bool)> = BTreeMap::new();
            for (keys, before, after) in self.waiting.drain(..) {
                let (_, last, is_replaced) = merged.entry(keys).or_insert((before, None, false));
                *is_replaced |= after.is_none() && list.is_none();
                *last = after;
            }
            for (keys, (mut before, after, is_replaced)) in merged {
                let removal = before
                    .take_if(|_| is_replaced)
                    .map(|row| (keys.clone(), Some(row), None));
                let events = removal.into_iter().chain([(keys, before, after)]);
                (self.waiting).extend(events.filter(|(_, before, after)| is_news(before.as_ref(), after.as_ref())));
            }
            self.merged = self.waiting.len();
        }
    }

    /// Converts one list's per-index changes into per-item events. Each event is an exact operation on a copy of the list that grows and
    /// shrinks at its end: removed items are first moved to the end, and added items are moved from there. Returns `None` if the list is
    /// gone, or corrupt data has left gaps.
    fn by_items(&self, mirror: &Mirror, table: usize, touched: &[Event]) -> Option<Vec<Event>> {
        let (schema, parents) = (&mirror.schema().tables()[table], parents_of(touched.first()?));
        mirror.fields(schema.parent?, parents)?;
        let keys = |place: usize| [parents, &[Key::Int(place as i32)]].concat();
        let place_of = |keys: &[Key]| match keys.last()? {
            Key::Int(place) => usize::try_from(*place).ok(),
            Key::Text(_) => None,
        };
        let (mut before, mut after) = (Items::new(), Items::new());
        for (keys, was, is) in touched {
            let place = place_of(keys)?;
            before.extend(was.as_ref().map(|item| (place, item)));
            after.extend(is.as_ref().map(|item| (place, item)));
        }
        let last = self.rows.range(keys(0)..=keys(i32::MAX as usize)).next_back();
        let len = last.map_or(Some(0), |(keys, _)| Some(place_of(keys)? + 1))?;
        let (gone, came) = gone_and_came(schema, &before, &after);
        let end = len.checked_sub(came.len())?;
        let is = |place: usize| self.rows.get(&keys(place)).map(|(row, _)| row.clone());
        let was = |place: usize| before.get(&place).map(|item| (*item).clone()).or_else(|| is(place));
        let mut events = Vec::new();
        for (nth, place) in gone.into_iter().enumerate().rev() {
            events.push((keys(end + nth), Some(was(end + nth)?), was(place)));
            events.push((keys(end + nth), was(place), None));
        }
        events.extend((end..).zip(&came).map(|(at, place)| (keys(at), None, is(*place))));
        for place in after.keys().filter(|place| **place < end) {
            events.push((keys(*place), Some((*before.get(place)?).clone()), is(*place)));
        }
        for (at, place) in (end..).zip(&came) {
            events.push((keys(at), is(*place), Some(is(at)?)));
        }
        Some(events)
    }
}

/// The keys of the rows above an item of a list.
fn parents_of((keys, ..): &Event) -> &[Key] {
    keys.split_last().map_or(&[], |(_, parents)| parents)
}

/// Whether two rows differ in their own fields. One of them may be of an earlier schema.
pub(super) fn differs(schema: &Schema, table: usize, one: &Value, other: &Value) -> bool {
    let own = |row: &Value| {
        let mut row = row.clone();
        drop_collections(schema, table, &mut row);
        row
    };
    one != other && (schema.tables()[table].children.is_empty() || own(one) != own(other))
}

/// Strips a row's maps and lists, leaving only its own fields. A field with its own visibility rule counts as one of those.
fn drop_collections(schema: &Schema, table: usize, row: &mut Value) {
    for index in schema.tables()[table].children.iter().copied() {
        let child = &schema.tables()[index];
        if child.key == KeyKind::None {
            if let Some(row) = paths::at_mut(row, &child.path) {
                drop_collections(schema, index, row);
            }
        } else if let Some((name, structs)) = child.path.split_last() {
            if let Some(Value::Object(fields)) = paths::at_mut(row, structs) {
                fields.remove(name);
            }
        } else {
            *row = Value::Null;
        }
    }
}
