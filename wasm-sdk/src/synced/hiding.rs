//! Drops the rows whose visibility depends on an invalid value that was replaced, because the replacement could reveal them to the wrong
//! player. It works on rows that are already packed, so that normal packing costs nothing extra.

use super::layout::{Layout, Table};
use super::packer::Packer;
use super::shape::See;

/// The packed `x`, `y` and `radius` that put a viewer out of range of every row. If unset, the viewer would use its own row's position.
const BLIND: [u32; 6] = [1, f32::MAX.to_bits(), 1, f32::MAX.to_bits(), 1, 0];

/// A field that determines which seats can see certain rows.
#[derive(Debug)]
pub(super) struct Deciding {
    pub(super) table: usize,
    pub(super) field: usize,
    /// A bit set of the tables whose rows are hidden when this field has an invalid value: the field's own row, or rows nested in it. For
    /// the viewers table, its own bit means that the viewer sees no nearby rows.
    pub(super) hides: u64,
}

impl Layout {
    /// Returns the fields that determine rows' visibility. A field may be listed more than once.
    pub(super) fn deciding(&self) -> Vec<Deciding> {
        let mut all = Vec::new();
        let mut add = |table, field, hides| all.push(Deciding { table, field, hides });
        for (number, table) in self.tables.iter().enumerate() {
            if table.is_viewers {
                (0..BLIND.len() / 2).for_each(|field| add(number, field, 1 << number));
                add(number + 1, 0, 1 << (number + 1));
            } else if let See::Near { x, y, .. } = table.how.see {
                let position = |at: usize| Some((at, [self.tables[at].number(x)?, self.tables[at].number(y)?]));
                let mut tables = std::iter::once(number).chain(0..self.tables.len());
                let eye = tables.find_map(|at| position(at).filter(|_| self.tables[at].has_eyes()));
                for (at, fields) in position(number).into_iter().chain(eye) {
                    fields
                        .into_iter()
                        .for_each(|field| add(at, field, self.with_those_below(at)));
                }
            } else if let Some((_, source, Some(field))) = self.source(number) {
                add(source, field, self.with_those_below(number));
            }
        }
        all
    }

    pub(super) fn with_those_below(&self, number: usize) -> u64 {
        let tables = self.tables.iter().enumerate();
        tables.fold(1 << number, |bits, (at, table)| {
            bits | table.parent.map_or(0, |parent| bits >> parent & 1) << at
        })
    }

    /// Gives a number in the root's row the value that it had in the packing before, or else 0.
    pub(super) fn keep_last(&self, packer: &mut Packer, field: usize) {
        let root = &self.tables[0];
        let place = |bytes: &[u8]| root.columns_end(bytes, 4, field)..root.columns_end(bytes, 4, field + 1);
        let (last, bytes) = (&packer.last_root, &mut packer.tables[0].buffer);
        let to = place(bytes);
        match last.count {
            0 => bytes[to].fill(0),
            _ => bytes[to].copy_from_slice(&last.buffer[place(&last.buffer)]),
        }
    }

    /// Removes the hidden rows from the tables that were packed.
    #[cold]
    pub(super) fn hide(&self, packer: &mut Packer) {
        // For each row of each table: the tables that it hides, and its position among the rows that stay.
        let mut fates: Vec<Vec<(u64, u32)>> = Vec::new();
        for (number, (table, rows)) in self.tables.iter().zip(&mut packer.tables).enumerate() {
            let mut own = vec![(0, 0); rows.count as usize];
            for spoilt in packer.spoilt.iter().filter(|spoilt| spoilt.table == number) {
                own[spoilt.row as usize].0 |= spoilt.hides;
            }
            let (bytes, mut from) = (&mut rows.buffer, 4);
            (rows.len, rows.count) = (4, 0);
            for (hides, position) in &mut own {
                let end = table.columns_end(bytes, from, table.columns.len());
                match table.parent {
                    None => {}
                    Some(0) => *hides |= fates[0][0].0,
                    Some(parent) => {
                        let (above, moved_to) = fates[parent][word(bytes, from)];
                        *hides |= above;
                        set_word(bytes, from, moved_to);
                    }
                }
                let is_hidden = *hides >> number & 1 == 1;
                if is_hidden && table.is_viewers {
                    (1..)
                        .zip(BLIND)
                        .for_each(|(at, blind)| set_word(bytes, from + 4 * at, blind));
                }
                if !is_hidden || table.is_viewers {
                    bytes.copy_within(from..end, rows.len);
                    *position = rows.count;
                    (rows.len, rows.count) = (rows.len + end - from, rows.count + 1);
                }
                from = end;
            }
            fates.push(own);
        }
    }
}

impl Table {
    /// Returns the index of the column with this name, if it is numeric and so can be a coordinate.
    fn number(&self, name: &str) -> Option<usize> {
        let is_number = |at: &usize| matches!(self.columns[*at].kind(), "int" | "fixed" | "float" | "double");
        self.column(name).filter(is_number)
    }

    /// Whether this table can supply a seat's position for `near` rules: it is a top-level map by seat, other than the viewers table.
    fn has_eyes(&self) -> bool {
        self.parent == Some(0) && self.key == "seat" && !self.is_viewers
    }

    /// Where the first `count` columns end in the row that begins at `start`.
    fn columns_end(&self, bytes: &[u8], start: usize, count: usize) -> usize {
        let after = |at: usize, kind: &str| match kind {
            "none" => at,
            "text" | "bytes" => at + 4 + word(bytes, at),
            "double" => at + 8,
            _ => at + 4,
        };
        let key = start + 4 * usize::from(self.parent > Some(0));
        (self.columns[..count].iter()).fold(after(key, self.key), |at, column| {
            after(at + 4 * usize::from(column.is_optional), column.kind())
        })
    }
}

fn word(bytes: &[u8], at: usize) -> usize {
    bytes[at..]
        .first_chunk()
        .map_or(0, |word| u32::from_le_bytes(*word) as usize)
}

fn set_word(bytes: &mut [u8], at: usize, word: u32) {
    bytes[at..at + 4].copy_from_slice(&word.to_le_bytes());
}
