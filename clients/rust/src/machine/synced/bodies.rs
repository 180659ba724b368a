//! Tracks which rows of a predicted state are predicted, and how each of them moves. It is unused when only a single row is predicted.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_state::schema::{FieldKind, KeyKind};
use rookery_state::{Key, Schema};
use serde_json::Value;

use super::overlay::Leaf;
use super::{StateError, paths};

/// Identifies a predicted row: the name that was given to `predict_rows` for it, and its key.
pub(super) type BodyId = (String, Key);

/// Describes the predicted rows of one table, or the predicted fields of the root.
#[derive(Debug, Clone)]
pub(super) struct Part {
    pub(super) name: String,
    pub(super) table: usize,
    pub(super) leaves: Vec<Leaf>,
    path: Vec<String>,
    keys: KeyKind,
    /// The path of the field that marks a row as predicted when it holds the player's seat, if rows are selected that way.
    owner: Option<Vec<String>>,
    seat: u64,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Bodies {
    pub(super) parts: Vec<Part>,
    /// The per-field prediction state (`Leaf`) of each predicted row.
    pub(super) motions: BTreeMap<BodyId, Vec<Leaf>>,
    /// The predicted rows that existed in the last server frame.
    known: BTreeSet<BodyId>,
}

impl Part {
    /// Resolves a name given to `predict_rows` against a schema. Returns `None` if the schema has no such name.
    fn new(schema: &Schema, name: &str, seat: u64) -> Option<Self> {
        let part = |table: usize, leaves, owner| Self {
            name: name.to_owned(),
            table,
            leaves,
            path: schema.tables()[table].path.clone(),
            keys: schema.tables()[table].key,
            owner,
            seat,
        };
        let root = &schema.tables()[0];
        for index in root.children.iter().copied() {
            let table = &schema.tables()[index];
            let first = table.fields.first().map(|field| &field.path);
            let first = first.or(table.children.first().map(|child| &schema.tables()[*child].path));
            let has_structs = first.is_none_or(|path| !path.is_empty());
            if !(table.is_sent && has_structs && table.key != KeyKind::Index && paths::is_under(name, &table.name)) {
                continue;
            }
            let leaves = Leaf::all(schema, index);
            if name == table.name {
                return Some(part(index, leaves, None));
            }
            let mut fields = leaves.iter().map(|leaf| &leaf.field);
            let named = &name[table.name.len() + 1..];
            let owner = fields.find(|field| matches!(field.kind, FieldKind::Int) && field.path.join(".") == named)?;
            let owner = Some(owner.path.clone());
            return Some(part(index, leaves, owner));
        }
        let mut leaves = Leaf::all(schema, 0);
        leaves.truncate(root.fields.len());
        leaves.retain(|leaf| paths::is_under(&leaf.field.path.join("."), name));
        (!leaves.is_empty()).then(|| part(0, leaves, None))
    }

    /// Returns whether a row of the table is one of the predicted ones.
    pub(super) fn owns(&self, key: &Key, row: &Value) -> bool {
        match &self.owner {
            Some(path) => paths::at(row, path).and_then(Value::as_u64) == Some(self.seat),
            None => self.keys != KeyKind::Seat || *key == self.seat.into(),
        }
    }

    /// Returns all rows of the table in a state.
    pub(super) fn rows<'a>(&self, state: &'a Value) -> Vec<(Key, &'a Value)> {
        paths::rows(self.keys, paths::at(state, &self.path))
    }

    pub(super) fn row<'a>(&self, state: &'a Value, key: &Key) -> Option<&'a Value> {
        let rows = paths::at(state, &self.path)?;
        match self.keys {
            KeyKind::None => Some(rows).filter(|row| !row.is_null()),
            _ => rows.get(key.to_string()),
        }
    }

    /// Sets or removes a row of this table in `state`. Just after a module upgrade the state may still lack the table.
    pub(super) fn put(&self, state: &mut Value, key: &Key, row: Option<Value>) {
        let (holder, name) = match (self.keys, self.path.split_last()) {
            (KeyKind::None, Some((name, above))) => (above, name.clone()),
            _ => (&self.path[..], key.to_string()),
        };
        if let Some(Value::Object(rows)) = paths::at_mut(state, holder) {
            match row {
                Some(row) => rows.insert(name, row),
                None => rows.remove(&name),
            };
        }
    }

    /// Returns a row's key in the form that a `Change` uses: a list that holds the key, or is empty for a table without keys.
    pub(super) fn keys_of(&self, key: &Key) -> Vec<Key> {
        Vec::from_iter((self.keys != KeyKind::None).then(|| key.clone()))
    }

    fn owned<'a>(&self, state: &'a Value) -> impl Iterator<Item = (BodyId, &'a Value)> {
        let rows = self.rows(state).into_iter().filter(|(key, row)| self.owns(key, row));
        rows.map(|(key, row)| ((self.name.clone(), key), row))
    }
}

impl Bodies {
    /// Resolves the names given to `predict_rows`, skipping those that this schema lacks.
    pub(super) fn new(schema: &Schema, names: &[String], seat: u64) -> Self {
        let parts = names.iter().filter_map(|name| Part::new(schema, name, seat));
        Self {
            parts: parts.collect(),
            ..Self::default()
        }
    }

    /// Validates the names given to `predict_rows` against the schema.
    pub(super) fn check(schema: &Schema, names: &[&str]) -> Result<(), StateError> {
        let wrong = |why: String| StateError::Table(format!("`predict_rows` takes {why}"));
        let mut tables = BTreeSet::new();
        for name in names {
            let kinds = "top-level maps of structs, their int fields and fields of the root";
            let part = Part::new(schema, name, 0).ok_or_else(|| wrong(format!("{kinds}, and {name:?} is none")))?;
            if !tables.insert(part.table) && part.table != 0 {
                let table = &schema.tables()[part.table].name;
                return Err(wrong(format!("one name for each table, and has two for {table:?}")));
            }
        }
        match names {
            [] => Err(wrong("at least one name".into())),
            _ => Ok(()),
        }
    }

    /// Ends the interpolation of the last prediction step, so that its result is drawn in full. Called when the next step is due.
    pub(super) fn rest(&mut self) {
        self.motions.values_mut().flatten().for_each(|leaf| leaf.stride = 0.0);
    }

    /// Records how each predicted row moved in a step. A row that the input spawned is drawn moving from where it was before the tick.
    pub(super) fn step(&mut self, before: &Value, before_tick: Option<&Value>, after: &Value) {
        let mut last = std::mem::take(&mut self.motions);
        for part in &mut self.parts {
            for (id, row) in Vec::from_iter(part.owned(after)) {
                let start = |state| part.row(state, &id.1);
                let from = start(before).or_else(|| start(before_tick?));
                let mut leaves = last.remove(&id).unwrap_or_else(|| part.leaves.clone());
                for (leaf, shared) in leaves.iter_mut().zip(&mut part.leaves) {
                    shared.is_stepped |= from.is_some_and(|from| leaf.differs(from, row));
                    leaf.stride = from.and_then(|from| leaf.way(from, row)).unwrap_or_default();
                }
                self.motions.insert(id, leaves);
            }
        }
    }

    /// Returns whether the `expected` rows were mispredicted, given the server's state `truth`. A missing row is fine if the server had it
    /// before and removed it. It is a misprediction if the server never had it.
    pub(super) fn is_wrong(&self, expected: &Value, truth: &Value) -> bool {
        self.parts.iter().any(|part| {
            part.owned(expected).any(|(id, expected)| {
                let Some(row) = part.row(truth, &id.1).filter(|row| part.owns(&id.1, row)) else {
                    return !self.known.contains(&id);
                };
                (part.leaves.iter()).any(|leaf| leaf.is_stepped && leaf.differs(expected, row))
            })
        })
    }

    /// Records which predicted rows the server's state has. Keys in `renewed` now name different rows, so their motion is discarded.
    pub(super) fn hear(&mut self, truth: &Value, renewed: &[BodyId]) {
        let rows = self.parts.iter().flat_map(|part| part.owned(truth));
        self.known = rows.map(|(id, _)| id).collect();
        self.motions.retain(|id, _| !renewed.contains(id));
    }

    /// Records the correction that a server frame made to the predicted state, so that it can be smoothed out. `fade` is the fraction of
    /// the earlier corrections that remains.
    pub(super) fn correct(&mut self, before: &Value, after: &Value, fade: f64) {
        let mut last = std::mem::take(&mut self.motions);
        for part in &self.parts {
            for (id, row) in part.owned(after) {
                let leaves = match last.remove(&id).zip(part.row(before, &id.1)) {
                    Some((mut leaves, before)) => {
                        leaves.iter_mut().for_each(|leaf| leaf.correct(before, row, fade));
                        leaves
                    }
                    None => part.leaves.clone(),
                };
                self.motions.insert(id, leaves);
            }
        }
    }
}
