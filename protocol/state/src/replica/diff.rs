//! Diffs the rows that a guest wrote against a replica's tables, updates the tables, and encodes the changes as a step (a state update).
//!
//! Invariant: the step depends only on the tables and the written rows. What a [`Differ`] caches only speeds it up, or avoids reporting a
//! fault twice.

use super::put::{Fault, FaultKind, PutRows, Puts};
use crate::bits::Writer;
use crate::rows::{Gaps, write_added, write_removed};
use crate::schema::{Column, Schema, TableSchema};
use crate::table::{Key, RowRef, Slot, Table};
use crate::{BYTES_MAX, ROWS_MAX};

/// The placeholder slot of a row that was skipped or has not been added yet.
const NO_SLOT: Slot = Slot::MAX;

/// The weight of the newest update in the moving average of a table's update size.
const AVERAGE_WEIGHT: f32 = 1.0 / 16.0;

#[derive(Debug, Clone, Default)]
pub(super) struct Differ {
    memories: Vec<Memory>,
    /// The number of diffs run so far, including those that found no change.
    pass: u64,
    /// A buffer for one table's encoded row changes, in the order in which the guest wrote the rows.
    changes: Writer,
    changed: Vec<Slot>,
    spare_slots: Vec<Slot>,
    last_step_bytes: usize,
}

/// What the differ remembers about one table between diffs: look-up hints, and the faults found.
#[derive(Debug, Clone, Default)]
struct Memory {
    /// The rows' slots, in the order in which the guest wrote the rows.
    slots: Vec<Slot>,
    /// For each slot: the number of the last diff that saw its row, and the row's index in `slots`.
    seen: Vec<(u64, u32)>,
    /// The number of the last diff in which the guest wrote the whole table.
    put_in: u64,
    /// A bit set of the fault kinds found so far. `reported` has those already reported.
    found: u32,
    reported: u32,
    step_bits: f32,
}

impl Memory {
    fn note(&mut self, kind: FaultKind) {
        self.found |= 1 << kind as u32;
    }
}

/// How many more rows and bytes the written tables may take before the state's limits are reached.
struct Room {
    rows: usize,
    bytes: usize,
}

/// A row that the table does not have yet.
struct NewRow<'a> {
    parent: RowRef,
    key: Key,
    position: usize,
    bytes: &'a [u8],
}

/// The result of comparing the rows that a guest wrote with a table's existing rows.
#[derive(Default)]
struct Comparison<'a> {
    kept: usize,
    /// The table positions of the rows whose keys the guest listed after its last row, to mark them as deleted.
    named: Vec<usize>,
    new: Vec<NewRow<'a>>,
    /// The guest's bytes that follow its last row. Empty if reading stopped early.
    rest: &'a [u8],
}

/// The working state for diffing one table.
struct TableDiff<'a> {
    schema: &'a TableSchema,
    table: &'a mut Table,
    memory: &'a mut Memory,
    /// The parent table, with its rows' slots in the order in which the guest wrote them. `None` for the root and for top-level tables.
    parent: Option<(&'a Table, &'a [Slot])>,
    changes: &'a mut Writer,
    changed: &'a mut Vec<Slot>,
    takes_renewals: bool,
    /// Whether the guest wrote only changed rows. The other rows then stay, unless the guest lists their keys as deleted.
    is_patch: bool,
    pass: u64,
    step: u64,
}

impl Differ {
    pub(super) fn new(tables: usize) -> Differ {
        Differ {
            memories: vec![Memory::default(); tables],
            ..Differ::default()
        }
    }

    pub(super) fn step_bytes(&self, table: usize) -> usize {
        (self.memories[table].step_bits / 8.0).round() as usize
    }

    pub(super) fn last_step_bytes(&self) -> usize {
        self.last_step_bytes
    }

    /// Applies the written rows to `tables` and encodes the changes to `out`. Returns whether any row was added, removed or changed.
    pub(super) fn diff(
        &mut self,
        schema: &Schema,
        tables: &mut [Table],
        puts: &Puts,
        step: u64,
        out: &mut Writer,
        faults: &mut Vec<Fault>,
    ) -> bool {
        self.pass += 1;
        let mut room = self.begin(schema, tables, puts);
        for (index, schema) in schema.tables().iter().enumerate() {
            let ((above, rest), start) = (tables.split_at_mut(index), out.len());
            let (memories_above, memories) = self.memories.split_at_mut(index);
            let mut diff = TableDiff {
                schema,
                table: &mut rest[0],
                memory: &mut memories[0],
                parent: (schema.nested_in()).map(|parent| (&above[parent], &memories_above[parent].slots[..])),
                changes: &mut self.changes,
                changed: &mut self.changed,
                is_patch: puts.is_patch(index, schema),
                takes_renewals: schema.key.is_of_map() && !puts.ignores_renewals,
                pass: self.pass,
                step,
            };
            match puts
                .get(index)
                .filter(|_| diff.is_patch || diff.memory.put_in == self.pass)
            {
                Some(bytes) => diff.take(bytes, &mut room, &mut self.spare_slots, out),
                None => diff.drop_orphans(out),
            }
            let memory = &mut memories[0];
            memory.step_bits += ((out.len() - start) as f32 - memory.step_bits) * AVERAGE_WEIGHT;
            if memory.found != memory.reported {
                report(schema, memory, faults);
            }
        }
        self.last_step_bytes = out.len() / 8;
        tables.iter().any(|table| table.changed == step)
    }

    /// Marks the tables that the guest wrote in full, and returns how much of the row and byte limits the other tables leave for them.
    fn begin(&mut self, schema: &Schema, tables: &[Table], puts: &Puts) -> Room {
        if puts.iter().any(|(table, _)| table >= tables.len()) {
            self.memories[0].note(FaultKind::UnknownTable);
        }
        let (mut rows, mut bytes) = (ROWS_MAX, BYTES_MAX);
        for (index, (schema, table)) in schema.tables().iter().zip(tables).enumerate() {
            let has_parent = (schema.nested_in()).is_none_or(|parent| self.memories[parent].put_in == self.pass);
            match puts.get(index).filter(|_| !puts.is_patch(index, schema)) {
                Some(_) if has_parent => self.memories[index].put_in = self.pass,
                put => {
                    if put.is_some() {
                        self.memories[index].note(FaultKind::WithoutParent);
                    }
                    rows = rows.saturating_sub(table.order.len());
                    bytes = bytes.saturating_sub(table.bytes());
                }
            }
        }
        Room { rows, bytes }
    }
}

fn report(schema: &TableSchema, memory: &mut Memory, faults: &mut Vec<Fault>) {
    use FaultKind::*;
    let kinds = [
        CutOff,
        TooManyRows,
        TooManyBytes,
        LongKey,
        RepeatedKey,
        NoParent,
        WithoutParent,
        Repaired,
        UnknownTable,
    ];
    let is_new = |kind: &FaultKind| memory.found & !memory.reported & (1 << *kind as u32) != 0;
    faults.extend(kinds.into_iter().filter(is_new).map(|kind| Fault {
        table: schema.name.clone(),
        kind,
    }));
    memory.reported = memory.found;
}

impl<'a> TableDiff<'a> {
    /// Handles a table that the guest did not write: removes only the rows whose parent row is gone.
    fn drop_orphans(&mut self, out: &mut Writer) {
        let removed = match self.parent.filter(|(parents, _)| parents.reshaped == self.step) {
            Some((parents, _)) => self.places(|slot| !parents.has(self.table.row(slot).parent)),
            None => Vec::new(),
        };
        out.bit(!removed.is_empty());
        if !removed.is_empty() {
            self.remove(&removed, out);
            out.count(0);
            out.count(0);
        }
    }

    fn places(&self, is_meant: impl Fn(Slot) -> bool) -> Vec<usize> {
        let order = self.table.order.iter().enumerate();
        order
            .filter_map(|(place, slot)| is_meant(*slot).then_some(place))
            .collect()
    }

    fn remove(&mut self, places: &[usize], out: &mut Writer) {
        write_removed(out, places);
        self.table.remove(places, self.step);
        self.table.changed = self.step;
    }

    /// Updates the table to match the rows that the guest wrote, and encodes the changes to `out`.
    fn take(&mut self, bytes: &'a [u8], room: &mut Room, spare_slots: &mut Vec<Slot>, out: &mut Writer) {
        let mut rows = PutRows::new(self.schema, bytes);
        spare_slots.clear();
        std::mem::swap(spare_slots, &mut self.memory.slots);
        self.memory.seen.resize(self.table.rows.len(), (0, 0));
        self.changes.clear();
        self.changed.clear();
        let mut comparison = self.compare(&mut rows, spare_slots, room);
        if (self.takes_renewals || self.is_patch) && !comparison.rest.is_empty() {
            self.renew(bytes, &mut comparison);
        }
        let Comparison { kept, named, new, .. } = comparison;
        let mut removed = Vec::new();
        if self.is_patch {
            removed = named;
            removed.sort_unstable();
            removed.dedup();
        } else if kept < self.table.order.len() {
            match self.schema.parent {
                Some(_) => removed = self.places(|slot| self.memory.seen[slot as usize].0 != self.pass),
                // The root keeps its row.
                None => {
                    (room.rows, room.bytes) = (
                        room.rows.saturating_sub(1),
                        room.bytes.saturating_sub(self.table.bytes()),
                    )
                }
            }
        }
        let is_changed = !removed.is_empty() || !self.changed.is_empty() || !new.is_empty();
        out.bit(is_changed);
        if is_changed {
            self.remove(&removed, out);
            self.write_changed(out);
            self.add(new, &mut rows, out);
        }
    }

    /// Updates the written rows that the table already has, and collects the new ones. `before` has the slots in the last write's order.
    fn compare(&mut self, rows: &mut PutRows<'a>, before: &[Slot], room: &mut Room) -> Comparison<'a> {
        let (mut comparison, mut guess) = (Comparison::default(), 0);
        for position in 0..rows.remaining as usize {
            let bytes = rows.rest();
            // Rows that are left out count too, since rows may have no bytes at all.
            if room.rows == 0 || position == ROWS_MAX {
                self.memory.note(FaultKind::TooManyRows);
                return comparison;
            }
            if rows.read(bytes).is_none() {
                self.memory.note(FaultKind::CutOff);
                return comparison;
            }
            self.memory.slots.push(NO_SLOT);
            let Some(parent) = self.parent_of(rows) else { continue };
            let size = bytes.len() - rows.rest().len();
            if size > room.bytes {
                // To go on with smaller rows would leave holes in lists.
                self.memory.note(FaultKind::TooManyBytes);
                return comparison;
            }
            (room.rows, room.bytes) = (room.rows - 1, room.bytes - size);
            let guessed = before.get(guess).copied().filter(|slot| {
                let row = self.table.rows.get(*slot as usize);
                row.is_some_and(|row| row.id != 0 && row.parent.id == parent.id && rows.has_key(&row.key))
            });
            let Some(slot) = guessed.or_else(|| self.table.find(parent.id, &rows.key())) else {
                comparison.new.push(NewRow {
                    parent,
                    key: rows.key(),
                    position,
                    bytes,
                });
                continue;
            };
            let (pass, position_before) = self.memory.seen[slot as usize];
            if pass == self.pass {
                self.memory.note(FaultKind::RepeatedKey);
                continue;
            }
            guess = position_before as usize + 1;
            self.memory.seen[slot as usize] = (self.pass, position as u32);
            self.memory.slots[position] = slot;
            comparison.kept += 1;
            if self.differs(slot, rows) {
                if rows.repair() {
                    self.memory.note(FaultKind::Repaired);
                }
                if self.differs(slot, rows) {
                    self.change(slot, rows);
                }
            }
        }
        comparison.rest = rows.rest();
        comparison
    }

    /// Treats rows that the guest deleted and set again as new rows. The guest lists their keys after its last row.
    #[cold]
    fn renew(&mut self, table: &'a [u8], comparison: &mut Comparison<'a>) {
        let (mut keys, mut renewed) = (PutRows::new(self.schema, comparison.rest), Vec::new());
        for _ in 0..ROWS_MAX.min(keys.remaining as usize) {
            let Some(()) = keys.read_key(keys.rest()) else { break };
            let parent = self.parent_of(&keys);
            let slot = parent.and_then(|parent| self.table.find(parent.id, &keys.key()));
            (comparison.named).extend(slot.map(|slot| self.table.place(slot) as usize));
            if let Some(slot) = slot.filter(|slot| self.memory.seen[*slot as usize].0 == self.pass) {
                renewed.push((std::mem::take(&mut self.memory.seen[slot as usize]).1 as usize, slot));
            }
        }
        renewed.sort_unstable();
        let (mut rows, mut read) = (PutRows::new(self.schema, table), 0);
        for (position, slot) in renewed {
            for _ in std::mem::replace(&mut read, position)..position {
                rows.read(rows.rest()).expect("it was read before");
            }
            let row = self.table.row(slot);
            comparison.kept -= 1;
            comparison.new.push(NewRow {
                parent: row.parent,
                key: row.key.clone(),
                position,
                bytes: rows.rest(),
            });
        }
    }

    /// Returns the parent of the row that was just read, or `None` if the row is to be skipped.
    #[inline]
    fn parent_of(&mut self, rows: &PutRows<'_>) -> Option<RowRef> {
        if rows.has_long_key() {
            self.memory.note(FaultKind::LongKey);
            return None;
        }
        let Some((parents, slots)) = self.parent else {
            return Some(RowRef::default());
        };
        match slots.get(rows.parent as usize) {
            Some(&NO_SLOT) => None,
            Some(slot) => Some(parents.row_ref(*slot)),
            None => {
                self.memory.note(FaultKind::NoParent);
                None
            }
        }
    }

    #[inline]
    fn differs(&self, slot: Slot, rows: &PutRows<'_>) -> bool {
        let mut blobs = self.table.blobs(slot).iter().zip(&rows.blobs);
        self.table.words(slot).iter().ne(&rows.words) || blobs.any(|(held, put)| **held != **put)
    }

    #[inline]
    fn change(&mut self, slot: Slot, rows: &PutRows<'_>) {
        let (layout, table, out) = (&self.schema.layout, &mut *self.table, &mut *self.changes);
        let (start, is_moving) = (out.len() as u32, table.row(slot).changed + 1 == self.step);
        let (words, movements) = table.numbers_mut(slot);
        for (smooth, movement) in layout.smooth.iter().zip(movements) {
            let before = if is_moving { *movement } else { 0 };
            *movement = smooth.wrap(rows.words[smooth.word].wrapping_sub(words[smooth.word]) as i32);
            words[smooth.word] = rows.words[smooth.word];
            out.number(smooth.wrap(movement.wrapping_sub(before)));
        }
        let middle = out.len() as u32;
        let differs = |table: &Table, column: Column| match column {
            Column::Word(word) => table.words(slot)[word] != rows.words[word],
            Column::Blob(blob) => *table.blobs(slot)[blob] != *rows.blobs[blob],
        };
        let has_plain = layout.plain.iter().any(|column| differs(table, *column));
        out.bit(has_plain);
        for column in layout.plain.iter().take_while(|_| has_plain) {
            let is_changed = differs(table, *column);
            out.bit(is_changed);
            match *column {
                _ if !is_changed => {}
                Column::Word(word) => {
                    let before = std::mem::replace(&mut table.numbers_mut(slot).0[word], rows.words[word]);
                    out.number(rows.words[word].wrapping_sub(before) as i32);
                }
                Column::Blob(blob) => {
                    out.blob(&rows.blobs[blob]);
                    table.set_blob(slot, blob, &rows.blobs[blob]);
                }
            }
        }
        self.changed.push(slot);
        table.touch(slot, self.step);
        let row = &mut table.rows[slot as usize];
        (row.changed, row.bits) = (self.step, [start, middle, out.len() as u32]);
    }

    fn write_changed(&mut self, out: &mut Writer) {
        self.changed.retain(|slot| self.table.row(*slot).id != 0);
        self.changed.sort_unstable_by_key(|slot| self.table.place(*slot));
        out.count(self.changed.len());
        let (changes, mut gaps) = (self.changes.finish(), Gaps::default());
        for slot in self.changed.iter() {
            let row = self.table.row(*slot);
            gaps.write(out, self.table.place(*slot) as usize);
            out.copy(changes, row.bits[0] as usize..row.bits[2] as usize);
        }
    }

    /// Adds new rows in key order. The order in which the guest wrote them may be secret, like that of a shuffled deck.
    fn add(&mut self, mut new: Vec<NewRow<'a>>, rows: &mut PutRows<'a>, out: &mut Writer) {
        let count = new.len();
        new.sort_by(|a, b| (a.parent.id, &a.key).cmp(&(b.parent.id, &b.key)));
        new.dedup_by(|a, b| (a.parent.id, &a.key) == (b.parent.id, &b.key));
        if new.len() < count {
            self.memory.note(FaultKind::RepeatedKey);
        }
        out.count(new.len());
        self.table.added = new.len();
        for row in new {
            rows.read(row.bytes).expect("it was read before");
            if rows.repair() {
                self.memory.note(FaultKind::Repaired);
            }
            let slot = self.table.add(row.parent, row.key).expect("it was not found");
            self.table.numbers_mut(slot).0.copy_from_slice(&rows.words);
            for (blob, bytes) in rows.blobs.iter().enumerate() {
                self.table.set_blob(slot, blob, bytes);
            }
            self.table.reshaped = self.step;
            self.table.touch(slot, self.step);
            self.memory.seen.resize(self.table.rows.len(), (0, 0));
            self.memory.seen[slot as usize] = (self.pass, row.position as u32);
            self.memory.slots[row.position] = slot;
            let place_of = |_, slot| self.parent.map_or(0, |(parents, _)| parents.place(slot));
            write_added(out, self.schema, self.table, slot, place_of);
        }
    }
}
