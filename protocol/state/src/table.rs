//! Stores the rows of one synced-state table in flat vectors. A row keeps its slot for its lifetime, and freed slots are reused. The list
//! `order` has the rows in insertion order, which is the same on the owner, on gateways and, for a public table, on clients.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use crate::schema::{KeyKind, TableSchema};

/// The index of a row in a table's storage vectors.
pub(crate) type Slot = u32;

pub(crate) type Blob = Arc<[u8]>;

/// The key of a row among the children of its parent. A table without keys has `Int(0)`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Key {
    Int(i32),
    Text(Arc<str>),
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Int(key) => key.fmt(f),
            Self::Text(key) => key.fmt(f),
        }
    }
}

impl From<i32> for Key {
    fn from(key: i32) -> Self {
        Self::Int(key)
    }
}

/// Converts a seat number to a key.
impl From<u32> for Key {
    fn from(key: u32) -> Self {
        Self::Int(key as i32)
    }
}

/// Converts a seat number, in the type that clients use for it, to a key.
impl From<u64> for Key {
    fn from(key: u64) -> Self {
        Self::Int(key as i32)
    }
}

impl From<&str> for Key {
    fn from(key: &str) -> Self {
        Self::Text(key.into())
    }
}

impl Key {
    pub(crate) const NONE: Key = Key::Int(0);

    pub(crate) fn text(bytes: &[u8]) -> Key {
        Key::Text(String::from_utf8_lossy(bytes).into())
    }

    fn text_bytes(&self) -> usize {
        match self {
            Self::Int(_) => 0,
            Self::Text(key) => key.len(),
        }
    }
}

/// A reference to a row by slot and id. The id detects that the row was removed and its slot reused.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct RowRef {
    pub(crate) slot: Slot,
    /// The row's id, which rises in insertion order and is never reused. The root row and top-level rows refer to the parent id 0.
    pub(crate) id: u64,
}

#[derive(Debug, Clone)]
pub(crate) struct Row {
    /// See [`RowRef::id`]; 0 in a free slot.
    pub(crate) id: u64,
    pub(crate) key: Key,
    pub(crate) parent: RowRef,
    /// The number of the last update that changed the row, or 0 if none has.
    pub(crate) changed: u64,
    /// The bit offsets of the row's last change in the encoded update: where the smooth columns start, where the others do, and the end.
    pub(crate) bits: [u32; 3],
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Table {
    pub(crate) order: Vec<Slot>,
    pub(crate) rows: Vec<Row>,
    /// The number of the last update that added, removed or changed a row.
    pub(crate) changed: u64,
    /// The number of the last update that added or removed a row.
    pub(crate) reshaped: u64,
    /// On the owner: how many rows the table's last change added. They are at the end of `order`.
    pub(crate) added: usize,
    /// The slots whose rows the update `touched_in.1` added, removed or changed. No other update after `touched_in.0` touched the table.
    touched: Vec<Slot>,
    touched_in: (u64, u64),
    /// For each slot, its row's position in `order`. These are stored contiguously because one removal changes many of them.
    places: Vec<u32>,
    words: Vec<u32>,
    /// For each row and smooth column, the amount by which it changed in the row's last update.
    movements: Vec<i32>,
    blobs: Vec<Blob>,
    /// The number of 32-bit words, of smooth columns and of blobs in each row.
    widths: [usize; 3],
    free: Vec<Slot>,
    by_key: BTreeMap<(u64, Key), Slot>,
    last_id: u64,
    row_bytes: usize,
    /// The total size of all blobs and text keys, in bytes.
    loose_bytes: usize,
}

impl Table {
    pub(crate) fn new(schema: &TableSchema) -> Table {
        let layout = &schema.layout;
        Table {
            widths: [layout.words, layout.smooth.len(), layout.blobs],
            row_bytes: layout.row_bytes,
            ..Table::default()
        }
    }

    /// Returns the size of the table's rows, in the format in which the guest writes them.
    pub(crate) fn bytes(&self) -> usize {
        self.order.len() * self.row_bytes + self.loose_bytes
    }

    #[inline]
    fn span(&self, width: usize, slot: Slot) -> Range<usize> {
        let (slot, width) = (slot as usize, self.widths[width]);
        slot * width..(slot + 1) * width
    }

    #[inline]
    pub(crate) fn row(&self, slot: Slot) -> &Row {
        &self.rows[slot as usize]
    }

    /// Returns a row's position in the table's insertion order.
    #[inline]
    pub(crate) fn place(&self, slot: Slot) -> u32 {
        self.places[slot as usize]
    }

    pub(crate) fn row_ref(&self, slot: Slot) -> RowRef {
        let id = self.row(slot).id;
        RowRef { slot, id }
    }

    #[inline]
    pub(crate) fn has(&self, row: RowRef) -> bool {
        self.rows.get(row.slot as usize).is_some_and(|held| held.id == row.id)
    }

    #[inline]
    pub(crate) fn words(&self, slot: Slot) -> &[u32] {
        &self.words[self.span(0, slot)]
    }

    #[inline]
    pub(crate) fn movements(&self, slot: Slot) -> &[i32] {
        &self.movements[self.span(1, slot)]
    }

    #[inline]
    pub(crate) fn blobs(&self, slot: Slot) -> &[Blob] {
        &self.blobs[self.span(2, slot)]
    }

    /// Returns a row's 32-bit values, and the last change of each of its smooth columns.
    #[inline]
    pub(crate) fn numbers_mut(&mut self, slot: Slot) -> (&mut [u32], &mut [i32]) {
        let (words, movements) = (self.span(0, slot), self.span(1, slot));
        (&mut self.words[words], &mut self.movements[movements])
    }

    /// Records that the row in `slot` is added, removed or changed in the update `step`.
    #[inline]
    pub(crate) fn touch(&mut self, slot: Slot, step: u64) {
        if self.touched_in.1 != step {
            self.touched.clear();
            self.touched_in = (self.touched_in.1, step);
        }
        self.touched.push(slot);
    }

    /// Returns the slots that were modified after the update `step`, possibly with duplicates. `None` if they are no longer known, or if
    /// scanning all rows is faster.
    pub(crate) fn few_touched_after(&self, step: u64) -> Option<&[Slot]> {
        let touched = if self.touched_in.1 > step {
            &self.touched[..]
        } else {
            &[]
        };
        (self.touched_in.0 <= step && touched.len() <= self.order.len() / 4).then_some(touched)
    }

    pub(crate) fn set_blob(&mut self, slot: Slot, blob: usize, bytes: &[u8]) {
        let at = self.span(2, slot).start + blob;
        self.loose_bytes = self.loose_bytes + bytes.len() - self.blobs[at].len();
        self.blobs[at] = if bytes.is_empty() {
            Blob::default()
        } else {
            bytes.into()
        };
    }

    pub(crate) fn find(&self, parent_id: u64, key: &Key) -> Option<Slot> {
        self.by_key.get(&(parent_id, key.clone())).copied()
    }

    /// The rows under one parent, in key order.
    pub(crate) fn children(&self, parent_id: u64) -> impl Iterator<Item = Slot> {
        let from = self.by_key.range((parent_id, Key::Int(i32::MIN))..);
        from.map_while(move |((parent, _), slot)| (*parent == parent_id).then_some(*slot))
    }

    /// Adds a row of zeros at the end of the list. None if its parent has a row with this key.
    pub(crate) fn add(&mut self, parent: RowRef, key: Key) -> Option<Slot> {
        let slot = self.free.last().copied().unwrap_or(self.rows.len() as Slot);
        if *self.by_key.entry((parent.id, key.clone())).or_insert(slot) != slot {
            return None;
        }
        self.last_id += 1;
        self.loose_bytes += key.text_bytes();
        let row = Row {
            id: self.last_id,
            key,
            parent,
            changed: 0,
            bits: [0; 3],
        };
        let place = self.order.len() as u32;
        self.order.push(slot);
        if self.free.pop().is_some() {
            self.rows[slot as usize] = row;
            self.places[slot as usize] = place;
            let (words, movements) = self.numbers_mut(slot);
            words.fill(0);
            movements.fill(0);
        } else {
            self.rows.push(row);
            self.places.push(place);
            self.words.resize(self.span(0, slot).end, 0);
            self.movements.resize(self.span(1, slot).end, 0);
            self.blobs.resize(self.span(2, slot).end, Blob::default());
        }
        Some(slot)
    }

    /// Removes the rows at these positions of `order`, which must be ascending.
    pub(crate) fn remove(&mut self, places: &[usize], step: u64) {
        for place in places {
            let slot = self.order[*place];
            self.touch(slot, step);
            self.reshaped = step;
            (0..self.widths[2]).for_each(|blob| self.set_blob(slot, blob, &[]));
            let row = &mut self.rows[slot as usize];
            row.id = 0;
            let key = std::mem::replace(&mut row.key, Key::NONE);
            self.loose_bytes -= key.text_bytes();
            self.by_key.remove(&(row.parent.id, key));
            self.free.push(slot);
        }
        for (before, place) in places.iter().enumerate() {
            let end = places.get(before + 1).copied().unwrap_or(self.order.len());
            self.order.copy_within(place + 1..end, place - before);
        }
        self.order.truncate(self.order.len() - places.len());
        let first = places.first().copied().unwrap_or(self.order.len());
        for (place, slot) in (first as u32..).zip(&self.order[first..]) {
            self.places[*slot as usize] = place;
        }
    }
}

/// The keys of a row and its ancestors, the outermost first. Tables without keys are left out.
pub(crate) fn keys_of(schemas: &[TableSchema], tables: &[Table], mut table: usize, mut slot: Slot) -> Vec<Key> {
    let mut keys = Vec::new();
    loop {
        let row = tables[table].row(slot);
        if schemas[table].key != KeyKind::None {
            keys.insert(0, row.key.clone());
        }
        match schemas[table].nested_in() {
            Some(parent) => (table, slot) = (parent, row.parent.slot),
            None => return keys,
        }
    }
}
