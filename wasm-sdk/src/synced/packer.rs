//! Serializes the rows of all synced tables in the format of docs/reference/state-tables.md. It is independent of the state's Rust types,
//! and never fails: an invalid value is replaced, and recorded as a fault.

use std::mem;

use super::hiding::Deciding;
use super::shape::{Form, Size};

/// The node's limits on all tables' rows and bytes together. Packing stops just past them, so the node notices and logs the overflow.
const ROWS_MAX: u32 = 65_536;
const BYTES_MAX: usize = 1 << 20;

/// The maximum length of a row's text key, in bytes. The node drops a row with a longer key.
const KEY_BYTES_MAX: usize = 256;

/// A value's position in the state's schema (table and field), and its encoding.
#[derive(Debug, Clone, Copy)]
pub struct At {
    pub(super) table: usize,
    pub(super) field: usize,
    /// The index of the first table nested inside the value.
    pub(super) next: usize,
    pub(super) form: Form,
}

impl At {
    pub(super) const ROOT: At = At {
        table: 0,
        field: 0,
        next: 1,
        form: Form::Plain,
    };

    #[inline(always)]
    pub(super) fn after(self, size: Size) -> At {
        At {
            field: self.field + size.fields,
            next: self.next + size.tables,
            ..self
        }
    }
}

/// The key of a row.
#[derive(Debug, Clone, Copy)]
pub enum RowKey<'a> {
    None,
    Word(u32),
    Text(&'a str),
    /// An integer key that does not fit into 32 bits. Its row is left out.
    Unfit,
}

impl RowKey<'_> {
    /// Encodes the key as it is passed to the node. Returns `None` for a key that no row can have.
    pub(super) fn bytes(self) -> Option<Vec<u8>> {
        match self {
            Self::Word(word) => Some(word.to_le_bytes().into()),
            Self::Text(text) if text.len() <= KEY_BYTES_MAX => {
                Some([&(text.len() as u32).to_le_bytes(), text.as_bytes()].concat())
            }
            Self::Text(_) | Self::None | Self::Unfit => None,
        }
    }
}

/// A value of the synced state that was invalid, and so was replaced or left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Fault {
    pub(super) table: usize,
    /// The index of the invalid field, or `None` if the row's key is invalid.
    pub(super) field: Option<usize>,
    pub(super) why: Why,
}

/// The two parts of a warning about an invalid value: what is wrong, and the consequence to report if it does not affect visibility.
pub(super) type Why = (&'static str, &'static str);

/// A row in which a field that determines visibility had an invalid value and was replaced.
#[derive(Debug, Clone, Copy)]
pub(super) struct Spoilt {
    pub(super) table: usize,
    pub(super) row: u32,
    /// A bit set of the tables whose rows must be hidden as a result, as in [`Deciding`].
    pub(super) hides: u64,
}

/// The rows of one table. The buffer is kept from one sync to the next.
#[derive(Debug, Default)]
pub(super) struct Rows {
    pub(super) buffer: Vec<u8>,
    pub(super) len: usize,
    pub(super) count: u32,
}

/// Holds the serialized rows of all tables while a synced state is being packed.
#[derive(Debug, Default)]
pub struct Packer {
    /// The rows of the table that is being written. They are swapped out of `tables` meanwhile.
    open: Rows,
    pub(super) tables: Vec<Rows>,
    /// The root's row of the packing before.
    pub(super) last_root: Rows,
    /// A bit set of the tables to pack in this sync.
    wanted: u64,
    /// The invalid values found so far, once for each field, in order of discovery.
    pub(super) faults: Vec<Fault>,
    deciding: Vec<Deciding>,
    /// The rows of the last packing in which a field that determines visibility was invalid.
    pub(super) spoilt: Vec<Spoilt>,
    /// The numbers of the last packing that their fields cannot hold, each with its row.
    pub(super) lost: Vec<(Fault, u32)>,
}

impl Packer {
    pub(super) fn new(deciding: Vec<Deciding>) -> Packer {
        Packer {
            deciding,
            ..Packer::default()
        }
    }

    /// Returns a bit set of the tables whose rows are hidden when this field has an invalid value.
    pub(super) fn hidden_by(&self, table: usize, field: usize) -> u64 {
        let meant = self
            .deciding
            .iter()
            .filter(|one| (one.table, one.field) == (table, field));
        meant.fold(0, |hides, one| hides | one.hides)
    }

    /// Clears the buffers and packs the tables in the bit set `wanted`. `root` writes the root row.
    pub(super) fn fill(&mut self, tables: usize, wanted: u64, root: impl FnOnce(&mut Packer)) {
        self.tables.resize_with(tables, Rows::default);
        mem::swap(&mut self.last_root, &mut self.tables[0]);
        for rows in &mut self.tables {
            (rows.len, rows.count) = (0, 0);
            rows.put([0; 4]);
        }
        self.wanted = wanted;
        self.spoilt.clear();
        self.lost.clear();
        mem::swap(&mut self.open, &mut self.tables[0]);
        self.open.count = 1;
        root(self);
        mem::swap(&mut self.open, &mut self.tables[0]);
    }

    /// Appends the keys of renewed rows to a packed top-level table, so that the node treats those rows as new.
    pub(super) fn name_renewed<'a>(&mut self, table: usize, keys: impl Iterator<Item = &'a [u8]> + Clone) {
        let (rows, count) = (&mut self.tables[table], keys.clone().count() as u32);
        if count > 0 {
            rows.put(count.to_le_bytes());
            keys.for_each(|key| rows.extend(key.len()).copy_from_slice(key));
        }
    }

    pub(super) fn rows(&mut self, table: usize) -> &[u8] {
        let rows = &mut self.tables[table];
        rows.buffer[..4].copy_from_slice(&rows.count.to_le_bytes());
        &rows.buffer[..rows.len]
    }

    /// Writes rows of the table `at.next`, as children of the row that is being written.
    #[inline]
    pub(super) fn table<'a, T>(
        &mut self,
        at: At,
        rows: impl Iterator<Item = (RowKey<'a>, T)>,
        pack: impl Fn(T, &mut Packer, At),
    ) {
        let table = at.next;
        if self.wanted >> table & 1 == 0 {
            return;
        }
        let parent = self.open.count - 1;
        let inside = At {
            table,
            field: 0,
            next: table + 1,
            form: at.form,
        };
        // The parent's rows wait in the place of this table, which nothing inside of it refers to.
        mem::swap(&mut self.open, &mut self.tables[table]);
        for (key, row) in rows {
            if self.open.count > ROWS_MAX || self.open.len > BYTES_MAX {
                break;
            }
            if let RowKey::Unfit = key {
                self.note(
                    table,
                    None,
                    (
                        "has a key outside of -2,147,483,648 to 2,147,483,647",
                        "; that row is left out",
                    ),
                );
                continue;
            }
            self.open.count += 1;
            if at.table != 0 {
                self.word(parent);
            }
            match key {
                RowKey::Word(word) => self.word(word),
                // The node leaves out a key that is too long, and says so.
                RowKey::Text(text) => self.blob(&text.as_bytes()[..text.floor_char_boundary(1_024)]),
                RowKey::None | RowKey::Unfit => {}
            }
            pack(row, self, inside);
        }
        mem::swap(&mut self.open, &mut self.tables[table]);
    }

    #[inline(always)]
    pub fn word(&mut self, word: u32) {
        self.open.put(word.to_le_bytes());
    }

    #[inline(always)]
    pub(super) fn double(&mut self, value: f64) {
        self.open.put(value.to_le_bytes());
    }

    pub(super) fn text(&mut self, at: At, text: &str) {
        self.room(at, text.len())
            .iter_mut()
            .zip(text.as_bytes())
            .for_each(|(to, from)| *to = *from);
    }

    /// Writes a blob's length, and returns the buffer to fill with its bytes.
    pub(super) fn room(&mut self, at: At, mut len: usize) -> &mut [u8] {
        if len > BYTES_MAX {
            self.fault(at, ("is longer than 1 MiB", "; clients get it empty"));
            len = 0;
        }
        self.word(len as u32);
        self.open.extend(len)
    }

    fn blob(&mut self, bytes: &[u8]) {
        self.word(bytes.len() as u32);
        self.open.extend(bytes.len()).copy_from_slice(bytes);
    }

    /// Records a number that its field cannot hold. What is written in its place reaches no client.
    #[cold]
    pub(super) fn lose(&mut self, at: At, what: &'static str) {
        let (table, field) = (at.table, Some(at.field));
        let why = match table {
            0 => (what, "; clients keep its last value"),
            _ => (what, "; clients do not get that row"),
        };
        self.lost.push((Fault { table, field, why }, self.open.count - 1));
        self.fault(at, why);
    }

    #[cold]
    pub(super) fn fault(&mut self, at: At, why: Why) {
        let (table, row, hides) = (at.table, self.open.count - 1, self.hidden_by(at.table, at.field));
        if hides != 0 {
            self.spoilt.push(Spoilt { table, row, hides });
        }
        self.note(at.table, Some(at.field), why);
    }

    #[cold]
    fn note(&mut self, table: usize, field: Option<usize>, why: Why) {
        if !self
            .faults
            .iter()
            .any(|known| (known.table, known.field) == (table, field))
        {
            self.faults.push(Fault { table, field, why });
        }
    }
}

impl Rows {
    /// Appends `N` bytes with a direct store. In a module optimised for size, `extend_from_slice` would call `memcpy` for each word.
    #[inline(always)]
    fn put<const N: usize>(&mut self, bytes: [u8; N]) {
        if let Some(room) = self.extend(N).first_chunk_mut() {
            *room = bytes;
        }
    }

    #[inline(always)]
    fn extend(&mut self, by: usize) -> &mut [u8] {
        let start = self.len;
        self.len += by;
        if self.len > self.buffer.len() {
            self.grow();
        }
        &mut self.buffer[start..self.len]
    }

    #[cold]
    #[inline(never)]
    fn grow(&mut self) {
        self.buffer.resize(self.len.next_power_of_two().max(64), 0);
    }
}
