//! Produces row events for the rendered state. They are computed when they are read, by comparing the last draw with the rows already
//! reported to the reader. So applying them yields exactly the rows that are drawn, and nothing piles up while nothing is drawn or read.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use rookery_state::schema::KeyKind;
use rookery_state::{Key, Schema};
use serde_json::Value;

use super::copy::Subscription;
use super::events::{RowEvent, differs};
use super::paths;
use super::screen::RowId;

#[derive(Debug, Default)]
pub(super) struct Shown {
    /// The rows of the last draw that have been removed since, even if the next draw has new rows with the same keys.
    pub(super) renewed: BTreeSet<RowId>,
    /// Whether the match has changed since the last draw, so that all rows but the root count as replaced.
    is_another_match: bool,
    drawings: u64,
    tables: BTreeMap<Subscription, ShownTable>,
}

/// The drawn rows by their keys. A plain value in a list is keyed by its value and occurrence number instead of by its index.
type DrawnRows = BTreeMap<Vec<Key>, DrawnRow>;

#[derive(Debug, Default)]
struct ShownTable {
    name: String,
    /// The schema of the last draw that contained the table, and the table's index in it.
    table: Option<(Arc<Schema>, usize)>,
    drawn: DrawnRows,
    /// The rows as the reader will know them after all queued events.
    told: DrawnRows,
    is_told: bool,
    waiting: VecDeque<RowEvent<Value>>,
}

#[derive(Debug, Clone)]
struct DrawnRow {
    /// The number of the draw in which the row first appeared.
    since: u64,
    key: Key,
    parents: Vec<Key>,
    value: Value,
}

impl Shown {
    pub(super) fn subscribe(&mut self, subscription: Subscription, name: &str) {
        self.tables.entry(subscription).or_default().name = name.to_owned();
    }

    pub(super) fn unsubscribe(&mut self, subscription: Subscription) {
        self.tables.remove(&subscription);
    }

    pub(super) fn leave_match(&mut self) {
        self.is_another_match = true;
    }

    /// Records rows that the delayed state has removed. Only those that affect a subscribed table's last draw are kept.
    pub(super) fn note_removed(&mut self, rows: impl Iterator<Item = RowId>) {
        let is_drawn = |(name, keys): &RowId| {
            self.tables.values().any(|table| {
                let next = table.drawn.range(keys.clone()..).next();
                paths::is_under(&table.name, name) && next.is_some_and(|(drawn, _)| drawn.starts_with(keys))
            })
        };
        self.renewed.extend(rows.filter(is_drawn));
    }

    pub(super) fn draw(&mut self, schema: &Arc<Schema>, state: &Value) {
        self.drawings += 1;
        let (renewed, is_another) = (
            std::mem::take(&mut self.renewed),
            std::mem::take(&mut self.is_another_match),
        );
        for table in self.tables.values_mut() {
            let last = std::mem::take(&mut table.drawn);
            table.is_told = false;
            let Some(index) = schema.table(&table.name) else {
                continue;
            };
            table.table = Some((Arc::clone(schema), index));
            let declared = &schema.tables()[index];
            let is_plain = declared.fields.first().is_some_and(|field| field.path.is_empty());
            let are_items = is_plain && declared.key == KeyKind::Index;
            // The root stays in another match, and an item of its lists is the same as an equal one.
            let stays = index == 0 || (are_items && paths::key_count(schema, index) == 1);
            let mut counts: BTreeMap<(Vec<Key>, String), usize> = BTreeMap::new();
            for (mut id, value) in rows_of(schema, index, state) {
                let mut parents = id.clone();
                let key = parents.pop_if(|_| declared.key != KeyKind::None).unwrap_or(Key::Int(0));
                if are_items {
                    let nth = counts.entry((parents.clone(), value.to_string())).or_default();
                    *nth += 1;
                    id[parents.len()] = Key::Text(format!("{nth} {value}").into());
                }
                let is_around = |(name, keys): &RowId| paths::is_under(&table.name, name) && id.starts_with(keys);
                let is_new = !stays && (is_another || renewed.iter().any(is_around));
                let since = last.get(&id).filter(|_| !is_new).map(|row| row.since);
                let row = DrawnRow {
                    since: since.unwrap_or(self.drawings),
                    key,
                    parents,
                    value: value.clone(),
                };
                table.drawn.insert(id, row);
            }
        }
    }

    /// Records an empty draw, which removes all rows but the root. Used when the player is in a match without synced state.
    pub(super) fn draw_nothing(&mut self) {
        for table in self.tables.values_mut().filter(|table| !table.name.is_empty()) {
            (table.drawn, table.is_told) = (DrawnRows::new(), false);
        }
    }

    pub(super) fn next(&mut self, subscription: Subscription) -> Option<RowEvent<Value>> {
        let table = self.tables.get_mut(&subscription)?;
        if table.waiting.is_empty() && !std::mem::replace(&mut table.is_told, true) {
            table.compare();
        }
        table.waiting.pop_front()
    }
}

impl ShownTable {
    /// Compares the last draw with the rows already reported, and queues events: removals, then additions, then changes.
    fn compare(&mut self) {
        let Some((schema, table)) = &self.table else { return };
        let mut told = std::mem::replace(&mut self.told, self.drawn.clone());
        let is_gone = |id: &Vec<Key>, old: &mut DrawnRow| self.drawn.get(id).is_none_or(|row| row.since != old.since);
        told.retain(|id, old| {
            let stays = !is_gone(id, old);
            if !stays {
                let (key, parents, row) = (old.key.clone(), old.parents.clone(), old.value.take());
                self.waiting.push_back(RowEvent::Remove { key, parents, row });
            }
            stays
        });
        let mut changes = Vec::new();
        for (id, drawn) in &self.drawn {
            let before = told.remove(id).map(|old| old.value);
            if (before.as_ref()).is_some_and(|before| !differs(schema, *table, before, &drawn.value)) {
                continue;
            }
            let (key, parents, row) = (drawn.key.clone(), drawn.parents.clone(), drawn.value.clone());
            match before {
                None => self.waiting.push_back(RowEvent::Add { key, parents, row }),
                Some(before) => changes.push(RowEvent::Change {
                    key,
                    parents,
                    row,
                    before,
                }),
            }
        }
        self.waiting.extend(changes);
    }
}

/// Returns all rows of a table in a state, with their keys.
fn rows_of<'a>(schema: &Schema, table: usize, state: &'a Value) -> Vec<(Vec<Key>, &'a Value)> {
    let table = &schema.tables()[table];
    let Some(parent) = table.parent else {
        return vec![(Vec::new(), state)];
    };
    let mut rows = Vec::new();
    for (above, holder) in rows_of(schema, parent, state) {
        for (key, row) in paths::rows(table.key, paths::at(holder, &table.path)) {
            let own = (table.key != KeyKind::None).then_some(key);
            rows.push((above.iter().cloned().chain(own).collect(), row));
        }
    }
    rows
}
