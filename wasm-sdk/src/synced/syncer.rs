//! Decides when a match syncs its state, and which tables it sends to the node. The real component and the mock host share this code, and
//! each passes the rows on in its own way.

use std::ops::Index;

use super::Synced;
use super::layout::{Layout, joined};
use super::losses;
use super::packer::{At, Fault, Packer, RowKey, Spoilt};
use super::shape::{Form, Shape};
use crate::manifest::Manifest;

/// The maximum number of warnings that one sync logs, because a call that logs too many lines fails. The rest are logged later.
const WARNINGS_MAX: usize = 4;

/// The panic message for a call that needs a synced state, in a match that has none.
pub(crate) const NOT_SYNCED: &str = "the match has no synced state: name it in `export!(.., state = ..)`";

/// Describes the synced state of a match of type `M`: its shape, and how to pack it. `export!` creates it.
pub struct Root<M> {
    pub shape: &'static Shape,
    pub pack: fn(&M, &mut Packer),
}

impl<M> Root<M> {
    /// Adds the schema of the state to the match's manifest.
    pub(crate) fn declare(&self, manifest: Manifest) -> Manifest {
        manifest.extra("state", &Layout::of(self.shape).schema())
    }
}

/// Returns the shape of the synced state type `S`, which is inferred from the accessor function `_state`.
pub const fn shape_of<M, S: Synced>(_state: fn(&M) -> &S) -> &'static Shape {
    assert!(
        matches!(S::SHAPE, Shape::Struct(_)),
        "the synced state must be a struct with named fields"
    );
    assert!(
        S::SHAPE.size(Form::Plain).tables < 64,
        "the synced state has more than 64 tables: each map, list, optional struct and field with a rule is one"
    );
    const { &S::SHAPE }
}

/// Packs the root's row, and with it all tables.
pub fn pack_root<S: Synced>(state: &S, out: &mut Packer) {
    state.pack(out, At::ROOT);
}

/// One item of a sync's output: a table's rows, or a warning.
pub(crate) enum Packed<'a> {
    Rows(u32, &'a [u8]),
    Warning(&'a str),
}

/// Syncs one match's state, from its `start` or `load` onwards.
#[derive(Debug)]
pub(crate) struct Syncer {
    layout: Layout,
    packer: Packer,
    is_ticking: bool,
    /// A bit set of the tables that the next sync sends even if they are `manual`.
    touched: u64,
    /// For each table, a bit set of the tables that its invalid values hid when it was last sent. Empty until the first such value.
    hid: Vec<u64>,
    /// The table index and encoded key of each row that the next sync marks as new.
    renewed: Vec<(usize, Vec<u8>)>,
    /// How many of the packer's faults have already been logged.
    told: usize,
}

impl Syncer {
    pub(crate) fn new(shape: &'static Shape, tick_hz: u32) -> Syncer {
        losses::forget();
        let layout = Layout::of(shape);
        Syncer {
            packer: Packer::new(layout.deciding()),
            layout,
            is_ticking: tick_hz > 0,
            touched: u64::MAX,
            hid: Vec::new(),
            renewed: Vec::new(),
            told: 0,
        }
    }

    /// Syncs the state at the end of a call. A match with ticks syncs only if `is_due` is set.
    pub(crate) fn end_call(&mut self, is_due: bool, pack: &dyn Fn(&mut Packer), out: &mut dyn FnMut(Packed<'_>)) {
        if self.is_ticking && !is_due {
            return;
        }
        for line in std::iter::from_fn(losses::take_line).take(WARNINGS_MAX) {
            out(Packed::Warning(&line));
        }
        let wanted = self.pack(pack);
        let tables = &self.layout.tables;
        for number in (0..tables.len()).filter(|number| wanted >> number & 1 == 1) {
            let renewed = self.renewed.iter().filter(|(table, _)| *table == number);
            self.packer.name_renewed(number, renewed.map(|(_, key)| &key[..]));
            out(Packed::Rows(number as u32, self.packer.rows(number)));
        }
        self.renewed.clear();
        for fault in self.packer.faults[self.told..].iter().take(WARNINGS_MAX) {
            let (table, path) = (&tables[fault.table], self.path_of(fault));
            let (what, otherwise) = fault.why;
            let instead = match fault.field.map_or(0, |field| self.packer.hidden_by(fault.table, field)) {
                0 => otherwise,
                _ if table.is_viewers => "; no row is near that seat",
                _ => "; it decides who sees what, so nobody gets the rows that depend on it",
            };
            out(Packed::Warning(&format!("{path} {what}{instead}")));
            self.told += 1;
        }
    }

    fn path_of(&self, fault: &Fault) -> String {
        let table = &self.layout.tables[fault.table];
        let path = fault.field.map_or(&[][..], |field| &table.columns[field].path);
        joined(&joined("state", &[&table.name]), path)
    }

    /// Keeps the numbers from clients that they would get as others: hides their rows, or gives a field of the root its last value.
    ///
    /// # Panics
    /// In a match without ticks. A tick that failed for a number would fail again and again, so a player could end the match with one.
    #[cold]
    fn leave_out_lost(&mut self) {
        for (fault, row) in std::mem::take(&mut self.packer.lost) {
            if self.layout.tables[fault.table].is_viewers {
                continue;
            }
            let (what, step) = (fault.why.0, "(upgrade step \"values\")");
            assert!(self.is_ticking, "{} {what} {step}", self.path_of(&fault));
            match (fault.table, fault.field) {
                (0, Some(field)) => self.layout.keep_last(&mut self.packer, field),
                (table, _) => {
                    let hides = self.layout.with_those_below(table);
                    self.packer.spoilt.push(Spoilt { table, row, hides });
                }
            }
        }
    }

    /// Packs the tables that are due to be sent, and returns them as a bit set.
    fn pack(&mut self, pack: &dyn Fn(&mut Packer)) -> u64 {
        let touched = std::mem::take(&mut self.touched);
        let (count, mut wanted) = (self.layout.tables.len(), self.due(touched | 1));
        loop {
            self.packer.fill(count, wanted, pack);
            if !self.packer.lost.is_empty() {
                self.leave_out_lost();
            }
            let packed = self.hid.iter_mut().enumerate().filter(|(at, _)| wanted >> at & 1 == 1);
            packed.for_each(|(_, hid)| *hid = 0);
            if self.packer.spoilt.is_empty() {
                return wanted;
            }
            self.hid.resize(count, 0);
            (self.packer.spoilt.iter()).for_each(|spoilt| self.hid[spoilt.table] |= spoilt.hides);
            let due = self.due(wanted);
            if due == wanted {
                self.layout.hide(&mut self.packer);
                return wanted;
            }
            wanted = due;
        }
    }

    /// Extends the bit set `due` with all the tables that must be sent along with those in it.
    ///
    /// The node keeps a `manual` table unchanged even when the field that determines its visibility changes. So such a table is sent when
    /// an invalid value hides its rows, and again when that value may have been fixed.
    fn due(&self, mut due: u64) -> u64 {
        loop {
            let before = due;
            for (number, table) in self.layout.tables.iter().enumerate() {
                let parent = table.parent.unwrap_or(0);
                due |= (u64::from(!table.how.is_manual) & due >> parent) << number;
                if due >> number & 1 == 1 {
                    due |= 1 << parent | self.hid.get(number).unwrap_or(&0);
                }
            }
            if due == before {
                return due;
            }
        }
    }

    /// Includes a table and its ancestor tables in the next sync.
    ///
    /// # Panics
    /// When there is no such table.
    pub(crate) fn touch(&mut self, name: &str) {
        let mut at = Some(self.find(name));
        while let Some(number) = at {
            self.touched |= 1 << number;
            at = self.layout.tables[number].parent;
        }
    }

    /// Marks a row as new in the next sync. The node drops everything nested in the old row, so the `manual` tables nested in it are sent
    /// too.
    ///
    /// # Panics
    /// When there is no such table, or it is not a top-level map.
    pub(crate) fn renew(&mut self, name: &str, key: RowKey<'_>) {
        let (number, tables) = (self.find(name), &self.layout.tables);
        assert!(
            tables[number].parent == Some(0) && !matches!(tables[number].key, "none" | "index"),
            "`renew` is for maps that are in no other map or list, and `{name}` is none"
        );
        assert!(
            (tables[number].key == "text") == matches!(key, RowKey::Text(_)),
            "`{name}` has keys of another type"
        );
        let mut below = 1 << number;
        for (at, table) in tables.iter().enumerate().skip(number + 1) {
            below |= (below >> table.parent.unwrap_or(0) & 1) << at;
        }
        self.touched |= below;
        self.renewed.extend(key.bytes().map(|key| (number, key)));
    }

    /// Looks up a row's past values for lag compensation. The callback `past` does the look-up, given the table's index and the key's
    /// bytes.
    ///
    /// # Panics
    /// When there is no such table, or it has no history.
    pub(crate) fn past(&self, name: &str, key: RowKey<'_>, past: impl FnOnce(u32, &[u8]) -> Vec<f64>) -> Option<Seen> {
        let number = self.find(name);
        let table = &self.layout.tables[number];
        assert!(
            table.how.history_ms.is_some(),
            "`{name}` keeps no past: give it `#[sync(history = 500)]`"
        );
        let is_key = |(table, renewed): &(usize, Vec<u8>)| *table == number && key.bytes().as_ref() == Some(renewed);
        let values = match key {
            _ if self.renewed.iter().any(is_key) => Vec::new(),
            RowKey::Word(word) => past(number as u32, &word.to_le_bytes()),
            RowKey::Text(text) => past(number as u32, text.as_bytes()),
            RowKey::None | RowKey::Unfit => Vec::new(),
        };
        let smooth = table.columns.iter().filter(|column| column.how.is_smooth);
        let fields: Vec<_> = smooth.map(|column| joined("", &column.path)).zip(values).collect();
        (!fields.is_empty()).then_some(Seen { fields })
    }

    fn find(&self, name: &str) -> usize {
        let found = self.layout.tables.iter().position(|table| table.name == name);
        found.unwrap_or_else(|| panic!("the synced state has no table `{name}`"))
    }
}

/// The smooth fields of a row as a player saw them: `seen["x"]`, or `seen["place.x"]` in a nested struct. Indexing panics for
/// a field that is not smooth.
#[derive(Debug, Clone, PartialEq)]
pub struct Seen {
    fields: Vec<(String, f64)>,
}

impl Index<&str> for Seen {
    type Output = f64;

    fn index(&self, name: &str) -> &f64 {
        let found = self.fields.iter().find(|(field, _)| field == name);
        &found
            .unwrap_or_else(|| panic!("the row has no smooth field `{name}`"))
            .1
    }
}
