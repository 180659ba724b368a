//! Encodes and decodes rows in the bit-level format that state updates, snapshots and frames share (docs/reference/protocol.md). It has the
//! only decoder for that format.

use std::ops::Range;

use crate::bits::{Damaged, Reader, Writer};
use crate::schema::{Column, KeyKind, Schema, TableSchema};
use crate::table::{Key, RowRef, Slot, Table};
use crate::wire::Kind;
use crate::{BYTES_MAX, ROWS_MAX};

/// Writes ascending positions as the gaps between them.
#[derive(Default)]
pub(crate) struct Gaps {
    next: usize,
}

impl Gaps {
    #[inline]
    pub(crate) fn write(&mut self, out: &mut Writer, place: usize) {
        out.count(place - self.next);
        self.next = place + 1;
    }

    #[inline]
    fn read(&mut self, bits: &mut Reader<'_>, len: usize) -> Result<usize, Damaged> {
        let place = self.next + bits.count()?;
        self.next = place + 1;
        (place < len)
            .then_some(place)
            .ok_or(Damaged("it names a row that is not there"))
    }
}

pub(crate) fn write_removed(out: &mut Writer, places: &[usize]) {
    out.count(places.len());
    let mut gaps = Gaps::default();
    places.iter().for_each(|place| gaps.write(out, *place));
}

pub(crate) fn write_key(out: &mut Writer, kind: KeyKind, key: &Key) {
    match key {
        Key::Int(_) if kind == KeyKind::None => {}
        Key::Int(key) => out.number(*key),
        Key::Text(key) => out.blob(key.as_bytes()),
    }
}

pub(crate) fn read_key(bits: &mut Reader<'_>, kind: KeyKind) -> Result<Key, Damaged> {
    Ok(match kind {
        KeyKind::None => Key::NONE,
        KeyKind::Index | KeyKind::Int | KeyKind::Seat => Key::Int(bits.number()?),
        KeyKind::Text => Key::text(&bits.blob()?),
    })
}

pub(crate) fn write_whole(out: &mut Writer, schema: &TableSchema, table: &Table, slot: Slot) {
    for column in &schema.layout.columns {
        match *column {
            Column::Word(word) => out.number(table.words(slot)[word] as i32),
            Column::Blob(blob) => out.blob(&table.blobs(slot)[blob]),
        }
    }
}

/// Encodes a newly added row. `place_of` maps a parent row's slot to its position in the receiver's row list.
pub(crate) fn write_added(
    out: &mut Writer,
    schema: &TableSchema,
    table: &Table,
    slot: Slot,
    place_of: impl Fn(usize, Slot) -> u32,
) {
    let row = table.row(slot);
    if let Some(parent) = schema.nested_in() {
        out.count(place_of(parent, row.parent.slot) as usize);
    }
    write_key(out, schema.key, &row.key);
    write_whole(out, schema, table, slot);
}

/// Callbacks for row changes while tables are decoded. They run before a row is removed or changed, and after a row is added.
pub(crate) trait Observer {
    fn removing(&mut self, _tables: &[Table], _table: usize, _slot: Slot) {}
    fn changing(&mut self, _tables: &[Table], _table: usize, _slot: Slot) {}
    fn added(&mut self, _tables: &[Table], _table: usize, _slot: Slot) {}
    /// Called after a table is decoded, with the range of bits that it occupied.
    fn read(&mut self, _table: usize, _bits: Range<usize>) {}
}

impl Observer for () {}

/// Decodes the tables of one state update, snapshot or frame, and applies them.
pub(crate) struct Decoder<'a> {
    pub(crate) schema: &'a Schema,
    pub(crate) kind: Kind,
    /// The number of the update being decoded, which follows the previous update's number.
    pub(crate) step: u64,
    /// Whether the data includes the tables of viewers and their groups, which clients never get.
    pub(crate) has_viewers: bool,
}

impl Decoder<'_> {
    /// Decodes the changes in `bits` and applies them to `tables`. After an error the tables must be discarded.
    pub(crate) fn apply(
        &self,
        tables: &mut [Table],
        bits: &mut Reader<'_>,
        observer: &mut impl Observer,
    ) -> Result<(), Damaged> {
        for (index, schema) in self.schema.tables().iter().enumerate() {
            let start = bits.at();
            if (schema.is_sent || self.has_viewers) && bits.bit()? {
                tables[index].changed = self.step;
                self.remove(tables, index, bits, observer)?;
                self.change(tables, index, bits, observer)?;
                self.add(tables, index, bits, observer)?;
            }
            observer.read(index, start..bits.at());
            if let Some(parent) = schema
                .nested_in()
                .filter(|parent| tables[*parent].reshaped == self.step)
            {
                let table = &tables[index];
                if !table
                    .order
                    .iter()
                    .all(|slot| tables[parent].has(table.row(*slot).parent))
                {
                    return Err(Damaged("a row outlives its parent"));
                }
            }
        }
        match tables[0].order.len() {
            1 => Ok(()),
            _ => Err(Damaged("the root has no row")),
        }
    }

    fn remove(
        &self,
        tables: &mut [Table],
        index: usize,
        bits: &mut Reader<'_>,
        observer: &mut impl Observer,
    ) -> Result<(), Damaged> {
        let (mut gaps, mut places) = (Gaps::default(), Vec::new());
        for _ in 0..bits.count()? {
            let place = gaps.read(bits, tables[index].order.len())?;
            observer.removing(tables, index, tables[index].order[place]);
            places.push(place);
        }
        tables[index].remove(&places, self.step);
        Ok(())
    }

    fn change(
        &self,
        tables: &mut [Table],
        index: usize,
        bits: &mut Reader<'_>,
        observer: &mut impl Observer,
    ) -> Result<(), Damaged> {
        let (schema, mut gaps) = (&self.schema.tables()[index], Gaps::default());
        for _ in 0..bits.count()? {
            let slot = tables[index].order[gaps.read(bits, tables[index].order.len())?];
            observer.changing(tables, index, slot);
            let table = &mut tables[index];
            table.touch(slot, self.step);
            if self.kind == Kind::CatchUp {
                read_whole(bits, schema, table, slot)?;
                continue;
            }
            let is_moving = self.kind == Kind::Step && table.row(slot).changed + 1 == self.step;
            let start = bits.at() as u32;
            let (words, movements) = table.numbers_mut(slot);
            for (smooth, movement) in schema.layout.smooth.iter().zip(movements) {
                let before = if is_moving { *movement } else { 0 };
                *movement = smooth.wrap(before.wrapping_add(bits.number()?));
                let word = &mut words[smooth.word];
                *word = word.wrapping_add_signed(*movement) & (u32::MAX >> smooth.spare);
            }
            let middle = bits.at() as u32;
            if bits.bit()? {
                read_plain(bits, schema, table, slot)?;
            }
            let row = &mut table.rows[slot as usize];
            (row.changed, row.bits) = (self.step, [start, middle, bits.at() as u32]);
        }
        Ok(())
    }

    fn add(
        &self,
        tables: &mut [Table],
        index: usize,
        bits: &mut Reader<'_>,
        observer: &mut impl Observer,
    ) -> Result<(), Damaged> {
        let (schema, count) = (&self.schema.tables()[index], bits.count()?);
        // Later tables still have the rows that this step removes, so the limits hold for those up to this one.
        let rows: usize = tables[..=index].iter().map(|table| table.order.len()).sum();
        let bytes: usize = tables[..=index].iter().map(Table::bytes).sum();
        if rows + count > ROWS_MAX || bytes + count * schema.layout.row_bytes > BYTES_MAX {
            return Err(Damaged("it has more rows than a state may have"));
        }
        for _ in 0..count {
            let parent = match schema.nested_in() {
                Some(parent) => {
                    let slot = tables[parent].order.get(bits.count()?);
                    tables[parent].row_ref(*slot.ok_or(Damaged("it names a parent that is not there"))?)
                }
                None => RowRef::default(),
            };
            let table = &mut tables[index];
            let slot = table.add(parent, read_key(bits, schema.key)?);
            let slot = slot.ok_or(Damaged("it adds a row that is there"))?;
            read_whole(bits, schema, table, slot)?;
            table.reshaped = self.step;
            table.touch(slot, self.step);
            observer.added(tables, index, slot);
        }
        Ok(())
    }
}

fn read_whole(bits: &mut Reader<'_>, schema: &TableSchema, table: &mut Table, slot: Slot) -> Result<(), Damaged> {
    for column in &schema.layout.columns {
        match *column {
            Column::Word(word) => table.numbers_mut(slot).0[word] = bits.number()? as u32,
            Column::Blob(blob) => table.set_blob(slot, blob, &bits.blob()?),
        }
    }
    table.numbers_mut(slot).1.fill(0);
    Ok(())
}

fn read_plain(bits: &mut Reader<'_>, schema: &TableSchema, table: &mut Table, slot: Slot) -> Result<(), Damaged> {
    for column in &schema.layout.plain {
        match *column {
            _ if !bits.bit()? => {}
            Column::Word(word) => {
                let word = &mut table.numbers_mut(slot).0[word];
                *word = word.wrapping_add_signed(bits.number()?);
            }
            Column::Blob(blob) => table.set_blob(slot, blob, &bits.blob()?),
        }
    }
    Ok(())
}
