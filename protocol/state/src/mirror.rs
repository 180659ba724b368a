//! A client's copy of the synced state that its seat may see. It applies frames and reports the rows that actually changed, even when a
//! full view replaces all rows.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use crate::bits::{Damaged, Reader};
use crate::rows::{Decoder, Observer};
use crate::schema::{KeyKind, Schema};
use crate::table::{Key, Slot, Table, keys_of};
use crate::values;
use crate::wire::Kind;

/// One row that a frame has added, changed or removed.
#[derive(Debug, Clone, PartialEq)]
pub struct Change {
    /// The table's name, such as `cars.hand`. It is empty for the root.
    pub table: Arc<str>,
    /// The keys of the row's ancestors and its own, the outermost first. Tables without keys are left out.
    pub keys: Vec<Key>,
    pub kind: ChangeKind,
}

/// How a row changed. `before` holds the row's previous fields, without its child tables.
#[derive(Debug, Clone, PartialEq)]
pub enum ChangeKind {
    Added,
    Changed { before: Value },
    Removed { before: Value },
}

/// A client's copy of the synced state that it may see.
#[derive(Debug, Clone)]
pub struct Mirror {
    schema: Arc<Schema>,
    names: Vec<Arc<str>>,
    /// A newly received schema, which takes effect with the next full view.
    next_schema: Option<Arc<Schema>>,
    tables: Vec<Table>,
    /// How many rows each table got in the last full view. Those rows have the ids up to this number.
    viewed: Vec<u64>,
    /// The number of frames applied, counting from the last full view as 1. It is 0 while waiting for a view.
    step: u64,
    at_ms: u64,
    n: u64,
}

/// Identifies a row by its table's name, the number of ancestor tables with the same name (for nested lists), and its keys.
type Identity = (Arc<str>, usize, Vec<Key>);

impl Mirror {
    /// Creates an empty mirror, which needs a full view as its first frame.
    pub fn new(schema: Arc<Schema>) -> Mirror {
        Mirror {
            names: schema.tables().iter().map(|table| table.name.as_str().into()).collect(),
            next_schema: None,
            tables: schema.tables().iter().map(Table::new).collect(),
            viewed: vec![0; schema.tables().len()],
            step: 0,
            at_ms: 0,
            n: 0,
            schema,
        }
    }

    /// Sets the schema that was received in a schema frame. The current rows stay until the full view that follows.
    pub fn set_schema(&mut self, schema: Arc<Schema>) {
        (self.next_schema, self.step) = (Some(schema), 0);
    }

    /// The schema of the rows.
    pub fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    /// The match time of the last frame.
    pub fn at_ms(&self) -> u64 {
        self.at_ms
    }

    /// Returns the number of the seat's last input that the state reflects.
    pub fn n(&self) -> u64 {
        self.n
    }

    /// The number of rows in a table.
    pub fn rows_of(&self, table: usize) -> usize {
        self.tables.get(table).map_or(0, |table| table.order.len())
    }

    /// Returns the whole state as JSON, or null before the first full view.
    pub fn value(&self) -> Value {
        values::state(&self.schema, &self.tables, false)
    }

    /// The row with these keys, as in [`Change::keys`], with its children.
    pub fn row(&self, table: usize, keys: &[Key]) -> Option<Value> {
        let slot = self.find(table, keys)?;
        Some(values::row(&self.schema, &self.tables, table, slot, false))
    }

    /// The row with these keys, without its children.
    pub fn fields(&self, table: usize, keys: &[Key]) -> Option<Value> {
        let slot = self.find(table, keys)?;
        Some(values::fields(&self.schema.tables()[table], &self.tables[table], slot))
    }

    /// The keys of all rows of a table, in the order in which they came.
    pub fn keys(&self, table: usize) -> impl Iterator<Item = Vec<Key>> {
        let slots = self.tables.get(table).into_iter().flat_map(|table| &table.order);
        slots.map(move |slot| keys_of(self.schema.tables(), &self.tables, table, *slot))
    }

    /// Returns a generation number for a row. It changes when the row, or the map entry that contains it, is deleted and set again. Returns
    /// `None` for rows from a full view, which does not say which rows are new.
    pub fn life(&self, table: usize, keys: &[Key]) -> Option<u64> {
        let (mut table, mut slot) = (table, self.find(table, keys)?);
        while !self.schema.tables()[table].key.is_of_map() {
            let parent = self.schema.tables()[table].nested_in()?;
            (table, slot) = (parent, self.tables[table].row(slot).parent.slot);
        }
        Some(self.tables[table].row(slot).id).filter(|id| *id > self.viewed[table])
    }

    fn find(&self, table: usize, keys: &[Key]) -> Option<Slot> {
        let schema = self.schema.tables().get(table)?;
        let (key, above) = match schema.key {
            KeyKind::None => (&Key::NONE, keys),
            _ => keys.split_last()?,
        };
        let parent_id = match schema.nested_in() {
            Some(parent) => self.tables[parent].row(self.find(parent, above)?).id,
            None => above.is_empty().then_some(0)?,
        };
        self.tables[table].find(parent_id, key)
    }

    /// Applies the body of any frame other than a schema frame, and returns the changes, parents before their children.
    ///
    /// # Errors
    /// The frame is corrupt, or no full view came before it. After an error the mirror may be empty, and accepts only a full view.
    pub fn apply(&mut self, kind: Kind, body: &[u8]) -> Result<Vec<Change>, Damaged> {
        let mut bits = Reader::new(body);
        let applied = match kind {
            Kind::View => self.view(&mut bits),
            Kind::Step | Kind::StepAfterRest | Kind::CatchUp if self.step > 0 => {
                let changes = self.step(kind, &mut bits);
                changes.inspect_err(|_| self.tables = self.schema.tables().iter().map(Table::new).collect())
            }
            _ => Err(Damaged("it does not follow a view")),
        };
        applied.inspect_err(|_| self.step = 0)
    }

    fn decode(&mut self, kind: Kind, bits: &mut Reader<'_>, observer: &mut impl Observer) -> Result<(), Damaged> {
        self.at_ms = self.at_ms.saturating_add(bits.varint()?);
        self.n = self.n.saturating_add(bits.varint()?);
        self.step += 1;
        let decoder = Decoder {
            schema: &self.schema,
            kind,
            step: self.step,
            has_viewers: false,
        };
        decoder.apply(&mut self.tables, bits, observer)?;
        match bits.rest() {
            [] => Ok(()),
            _ => Err(Damaged("it goes on after the last table")),
        }
    }

    fn step(&mut self, kind: Kind, bits: &mut Reader<'_>) -> Result<Vec<Change>, Damaged> {
        let (schema, names) = (Arc::clone(&self.schema), self.names.clone());
        let mut recorder = Recorder {
            schema: &schema,
            names: &names,
            changes: Vec::new(),
            removed: BTreeMap::new(),
        };
        self.decode(kind, bits, &mut recorder)?;
        let mut changes = recorder.changes;
        if kind == Kind::CatchUp {
            // A row may have changed and changed back.
            changes.retain(|change| match &change.kind {
                ChangeKind::Changed { before } => !self.has(change, before),
                ChangeKind::Added | ChangeKind::Removed { .. } => true,
            });
        }
        Ok(changes)
    }

    /// Whether the row that `change` refers to currently has exactly these fields.
    fn has(&self, change: &Change, fields: &Value) -> bool {
        let mut named = (0..self.names.len()).filter(|table| self.names[*table] == change.table);
        named.any(|table| self.fields(table, &change.keys).as_ref() == Some(fields))
    }

    fn view(&mut self, bits: &mut Reader<'_>) -> Result<Vec<Change>, Damaged> {
        let mut next = Mirror::new(Arc::clone(self.next_schema.as_ref().unwrap_or(&self.schema)));
        next.decode(Kind::View, bits, &mut ())?;
        next.viewed = next.tables.iter().map(|table| table.order.len() as u64).collect();
        let mut before: BTreeMap<Identity, Value> = self.rows().collect();
        *self = next;
        let mut changes = Vec::new();
        for (identity, fields) in self.rows() {
            let kind = match before.remove(&identity) {
                Some(before) if before == fields => continue,
                Some(before) => ChangeKind::Changed { before },
                None => ChangeKind::Added,
            };
            changes.push(change(identity, kind));
        }
        let removed = before.into_iter();
        let removed = removed.map(|(identity, before)| change(identity, ChangeKind::Removed { before }));
        Ok(removed.chain(changes).collect())
    }

    fn rows(&self) -> impl Iterator<Item = (Identity, Value)> {
        let schemas = self.schema.tables();
        self.tables.iter().enumerate().flat_map(move |(index, table)| {
            let name = &self.names[index];
            let depth = self.names[..index].iter().filter(|above| *above == name).count();
            table.order.iter().map(move |slot| {
                let identity = (Arc::clone(name), depth, keys_of(schemas, &self.tables, index, *slot));
                (identity, values::fields(&schemas[index], table, *slot))
            })
        })
    }
}

fn change((table, _, keys): Identity, kind: ChangeKind) -> Change {
    Change { table, keys, kind }
}

/// Collects the row changes while a step or catch-up frame is decoded.
struct Recorder<'a> {
    schema: &'a Schema,
    names: &'a [Arc<str>],
    changes: Vec<Change>,
    /// The keys of removed rows, by table and row id. A removed parent's slot is free or reused by the time its children are decoded.
    removed: BTreeMap<(usize, u64), Vec<Key>>,
}

impl Recorder<'_> {
    fn push(&mut self, table: usize, keys: Vec<Key>, kind: ChangeKind) {
        let table = Arc::clone(&self.names[table]);
        self.changes.push(Change { table, keys, kind });
    }

    fn keys(&self, tables: &[Table], table: usize, slot: Slot) -> Vec<Key> {
        let (schema, row) = (&self.schema.tables()[table], tables[table].row(slot));
        let gone = schema
            .nested_in()
            .and_then(|parent| self.removed.get(&(parent, row.parent.id)));
        let own = (schema.key != KeyKind::None).then(|| row.key.clone());
        match gone {
            Some(above) => above.iter().cloned().chain(own).collect(),
            None => keys_of(self.schema.tables(), tables, table, slot),
        }
    }
}

impl Observer for Recorder<'_> {
    fn removing(&mut self, tables: &[Table], table: usize, slot: Slot) {
        let keys = self.keys(tables, table, slot);
        self.removed.insert((table, tables[table].row(slot).id), keys.clone());
        let before = values::fields(&self.schema.tables()[table], &tables[table], slot);
        self.push(table, keys, ChangeKind::Removed { before });
    }

    fn changing(&mut self, tables: &[Table], table: usize, slot: Slot) {
        let before = values::fields(&self.schema.tables()[table], &tables[table], slot);
        self.push(table, self.keys(tables, table, slot), ChangeKind::Changed { before });
    }

    fn added(&mut self, tables: &[Table], table: usize, slot: Slot) {
        self.push(table, self.keys(tables, table, slot), ChangeKind::Added);
    }
}
