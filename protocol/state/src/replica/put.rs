//! Collects the table rows that a guest writes ("puts") during a call, and parses them one by one (docs/reference/state-tables.md). The
//! bytes are untrusted, so parsing never fails: it stops early or repairs the value.

use std::borrow::Cow;
use std::fmt;

use crate::schema::{Column, FieldKind, KeyKind, TABLES_MAX, TableSchema};
use crate::table::Key;
use crate::{BYTES_MAX, KEY_BYTES_MAX, ROWS_MAX};

/// The flag in a table's row count that marks the rows as a patch rather than the whole table.
const PATCH: u32 = 1 << 31;

/// The synced-state tables that a guest has written during one call.
#[derive(Debug, Clone, Default)]
pub struct Puts {
    tables: Vec<Option<Vec<u8>>>,
    pub(super) ignores_renewals: bool,
    takes_patches: bool,
    /// A bit set of the tables that were written as a patch rather than in full.
    patches: u128,
}

impl Puts {
    /// Stores the guest's rows for a table, replacing any from earlier in the call. Bytes beyond what any state could hold are dropped.
    pub fn put(&mut self, table: u32, mut rows: Vec<u8>) {
        let table = (table as usize).min(TABLES_MAX);
        if self.tables.len() <= table {
            self.tables.resize(table + 1, None);
        }
        self.tables[table] = None;
        let held: usize = self.tables.iter().flatten().map(Vec::len).sum();
        let room = (2 * BYTES_MAX).min((4 * BYTES_MAX).saturating_sub(held));
        if rows.len() > room {
            rows = rows[..room].to_vec();
        }
        self.patches &= !(1 << table);
        if let Some(count) = rows.first_chunk_mut().filter(|_| self.takes_patches) {
            let word = u32::from_le_bytes(*count);
            self.patches |= u128::from(word & PATCH != 0) << table;
            *count = (word & !PATCH).to_le_bytes();
        }
        self.tables[table] = Some(rows);
    }

    /// Allows the current guest call to write patches if possible, and returns whether it may. It may not if an earlier call for the same
    /// event has written rows, because the patch would replace them.
    pub fn allow_patches(&mut self) -> bool {
        self.takes_patches = self.is_empty();
        self.takes_patches
    }

    pub(super) fn is_patch(&self, table: usize, schema: &TableSchema) -> bool {
        self.patches >> table & 1 == 1 && schema.parent == Some(0) && schema.key.is_of_map()
    }

    pub fn is_empty(&self) -> bool {
        self.tables.is_empty()
    }

    /// Returns the total number of rows that the written tables declare in their headers.
    pub fn rows(&self) -> u64 {
        let counts = self.iter().filter_map(|(_, rows)| rows.first_chunk().copied());
        counts.map(|count| u64::from(u32::from_le_bytes(count))).sum()
    }

    /// Treats a row that was deleted and set again under the same key as the same row, as 0.2.0 did. This lasts until [`Puts::clear`].
    pub fn ignore_renewals(&mut self) {
        self.ignores_renewals = true;
    }

    pub fn clear(&mut self) {
        self.tables.clear();
        (self.ignores_renewals, self.takes_patches, self.patches) = (false, false, 0);
    }

    /// Returns the index and bytes of each table that the guest wrote, in table order.
    pub fn iter(&self) -> impl Iterator<Item = (usize, &[u8])> {
        (0..self.tables.len()).filter_map(|table| Some((table, self.get(table)?)))
    }

    pub(super) fn get(&self, table: usize) -> Option<&[u8]> {
        self.tables.get(table)?.as_deref()
    }
}

/// A problem with the synced state that a match wrote. It displays as a one-line message for the module's author.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    pub(super) table: String,
    pub(super) kind: FaultKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FaultKind {
    CutOff,
    TooManyRows,
    TooManyBytes,
    LongKey,
    RepeatedKey,
    NoParent,
    WithoutParent,
    Repaired,
    UnknownTable,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let dot = if self.table.is_empty() { "" } else { "." };
        write!(f, "state{dot}{}: ", self.table)?;
        match self.kind {
            FaultKind::CutOff => write!(
                f,
                "its bytes end within a row, or exceed {BYTES_MAX}; the rest is left out"
            ),
            FaultKind::TooManyRows => write!(f, "the state has more than {ROWS_MAX} rows; the rest is left out"),
            FaultKind::TooManyBytes => write!(f, "the state has more than {BYTES_MAX} bytes; rows are left out"),
            FaultKind::LongKey => write!(f, "a key has more than {KEY_BYTES_MAX} bytes; its row is left out"),
            FaultKind::RepeatedKey => write!(f, "two rows have the same key; the second is left out"),
            FaultKind::NoParent => write!(f, "a row names a parent that was not put; it is left out"),
            FaultKind::WithoutParent => write!(f, "it was put without its parent table, and stays as it was"),
            FaultKind::Repaired => write!(f, "a value does not fit its type, and was repaired"),
            FaultKind::UnknownTable => write!(f, "a table was put that the schema does not have"),
        }
    }
}

/// A cursor over the rows that a guest wrote for a table. It holds the values of the row read last.
pub(super) struct PutRows<'a> {
    schema: &'a TableSchema,
    rest: &'a [u8],
    /// How many of the declared rows have not been read yet.
    pub(super) remaining: u32,
    pub(super) parent: u32,
    int_key: i32,
    text_key: &'a [u8],
    pub(super) words: Vec<u32>,
    pub(super) blobs: Vec<Cow<'a, [u8]>>,
}

impl<'a> PutRows<'a> {
    pub(super) fn new(schema: &'a TableSchema, bytes: &'a [u8]) -> Self {
        let mut rows = PutRows {
            schema,
            rest: bytes,
            remaining: 0,
            parent: 0,
            int_key: 0,
            text_key: &[],
            words: vec![0; schema.layout.words],
            blobs: vec![Cow::Borrowed(&[][..]); schema.layout.blobs],
        };
        rows.remaining = rows.word().unwrap_or(0);
        rows
    }

    /// The bytes from the next row on.
    pub(super) fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Reads the row at the beginning of these bytes. None if it is cut off.
    #[inline]
    pub(super) fn read(&mut self, bytes: &'a [u8]) -> Option<()> {
        self.read_key(bytes)?;
        for column in &self.schema.layout.columns {
            match *column {
                Column::Word(word) => self.words[word] = self.word()?,
                Column::Blob(blob) => self.blobs[blob] = Cow::Borrowed(self.blob()?),
            }
        }
        Some(())
    }

    /// Reads the parent index and the key at the start of a row.
    #[inline]
    pub(super) fn read_key(&mut self, bytes: &'a [u8]) -> Option<()> {
        self.rest = bytes;
        if self.schema.nested_in().is_some() {
            self.parent = self.word()?;
        }
        match self.schema.key {
            KeyKind::None => {}
            KeyKind::Index | KeyKind::Int | KeyKind::Seat => self.int_key = self.word()? as i32,
            KeyKind::Text => self.text_key = self.blob()?,
        }
        Some(())
    }

    #[inline]
    fn word(&mut self) -> Option<u32> {
        let (word, rest) = self.rest.split_first_chunk()?;
        self.rest = rest;
        Some(u32::from_le_bytes(*word))
    }

    #[inline]
    fn blob(&mut self) -> Option<&'a [u8]> {
        let len = self.word()?;
        self.rest.split_off(..len as usize)
    }

    pub(super) fn has_long_key(&self) -> bool {
        self.text_key.len() > KEY_BYTES_MAX
    }

    #[inline]
    pub(super) fn has_key(&self, key: &Key) -> bool {
        match key {
            Key::Int(key) => *key == self.int_key,
            Key::Text(key) => key.as_bytes() == self.text_key,
        }
    }

    pub(super) fn key(&self) -> Key {
        match self.schema.key {
            KeyKind::Text => Key::text(repaired(self.text_key).as_deref().unwrap_or(self.text_key)),
            KeyKind::None | KeyKind::Index | KeyKind::Int | KeyKind::Seat => Key::Int(self.int_key),
        }
    }

    /// Coerces the current row's values into their types' valid ranges. Returns whether the author should be told about a repair.
    #[inline]
    pub(super) fn repair(&mut self) -> bool {
        let mut is_repaired = false;
        for field in &self.schema.fields {
            let (words, at) = (&mut self.words, field.at);
            if let Some(present) = field.present {
                words[present] = words[present].min(1);
            }
            let is_present = field.is_present(words);
            match &field.kind {
                FieldKind::Text | FieldKind::Bytes if !is_present => self.blobs[at] = Cow::Borrowed(&[]),
                FieldKind::Double if !is_present => words[at..at + 2].fill(0),
                _ if !is_present => words[at] = 0,
                FieldKind::Bool => words[at] = words[at].min(1),
                FieldKind::Angle { bits } => words[at] &= (1 << bits) - 1,
                FieldKind::Enum { values } if words[at] as usize >= values.len() => {
                    (words[at], is_repaired) = (0, true)
                }
                FieldKind::Float if !f32::from_bits(words[at]).is_finite() => (words[at], is_repaired) = (0, true),
                FieldKind::Double if field.number(words).is_some_and(|number| !number.is_finite()) => {
                    (words[at], words[at + 1], is_repaired) = (0, 0, true);
                }
                FieldKind::Text => {
                    if let Some(text) = repaired(&self.blobs[at]) {
                        (self.blobs[at], is_repaired) = (Cow::Owned(text), true);
                    }
                }
                _ => {}
            }
        }
        is_repaired
    }
}

/// Replaces each invalid UTF-8 byte with `?`, which preserves the length. Returns `None` if the text is already valid.
#[inline]
fn repaired(text: &[u8]) -> Option<Vec<u8>> {
    (!text.is_ascii() && str::from_utf8(text).is_err()).then(|| {
        let chunks = text.utf8_chunks();
        let bytes = chunks.flat_map(|chunk| chunk.valid().bytes().chain(chunk.invalid().iter().map(|_| b'?')));
        bytes.collect()
    })
}
