//! The schema of a module's synced state, validated and resolved into columns and visibility rules. `declared` has its JSON form.

mod check;
mod declared;

use std::f64::consts::TAU;

use serde::Deserialize;

/// The key in a manifest's `extra` under which a module has its schema.
pub const MANIFEST_KEY: &str = "state";

/// The most tables of a schema.
pub(crate) const TABLES_MAX: usize = 64;

/// The maximum length of a table's history for lag compensation, in milliseconds.
pub(crate) const HISTORY_MS_MAX: u32 = 2_000;

/// The error for an invalid state schema. The message is meant for the module's author.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the schema of the state is not valid: {0}")]
pub struct SchemaError(pub String);

/// The schema of a module's synced state, as a list of tables. The root comes first, and parents come before their children.
#[derive(Debug, Clone)]
pub struct Schema {
    text: String,
    tables: Vec<TableSchema>,
    /// The index of the viewers table, which has each seat's visibility settings. The next table has the viewers' groups.
    pub(crate) viewers: Option<usize>,
}

impl Schema {
    /// Parses and validates the state schema's JSON from a manifest.
    ///
    /// # Errors
    /// The schema is invalid. The message names the first problem and its table.
    pub fn parse(text: &str) -> Result<Schema, SchemaError> {
        let (tables, viewers) = check::tables_of(text).map_err(SchemaError)?;
        Ok(Schema {
            text: text.to_owned(),
            tables,
            viewers,
        })
    }

    /// Returns the schema's JSON, as the module wrote it.
    pub fn text(&self) -> &str {
        &self.text
    }

    pub fn tables(&self) -> &[TableSchema] {
        &self.tables
    }

    /// The position of the table with this name, such as `cars.hand`.
    pub fn table(&self, name: &str) -> Option<usize> {
        self.tables.iter().position(|table| table.name == name)
    }

    /// Returns the longest history that any table keeps for lag compensation, in milliseconds.
    pub fn history_ms(&self) -> u32 {
        self.tables.iter().map(|table| table.history_ms).max().unwrap_or(0)
    }
}

impl PartialEq for Schema {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

/// One table of a schema.
#[derive(Debug, Clone)]
pub struct TableSchema {
    /// The table's full path from the root, joined by dots, such as `cars.hand`. Empty for the root.
    pub name: String,
    /// The index of the parent table. `None` for the root.
    pub parent: Option<usize>,
    /// The path of field names that leads to this table within a row of its parent.
    pub path: Vec<String>,
    pub children: Vec<usize>,
    pub key: KeyKind,
    pub fields: Vec<Field>,
    pub rule: Rule,
    pub history_ms: u32,
    /// Whether the table represents a set, stored as a map whose keys are the members.
    pub is_set: bool,
    /// Every seat sees every row.
    pub is_public: bool,
    /// Whether the table is sent to clients. False for the tables of viewers and their groups.
    pub is_sent: bool,
    pub(crate) layout: Layout,
}

impl TableSchema {
    /// The parent table's index, or `None` for the root and the tables directly under it. Only nested tables' rows have a parent row.
    pub fn nested_in(&self) -> Option<usize> {
        self.parent.filter(|parent| *parent > 0)
    }
}

/// The kind of key that identifies a row among the children of its parent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum KeyKind {
    /// The table has no key: each parent row has at most one row in it.
    None,
    Index,
    Int,
    Seat,
    Text,
}

impl KeyKind {
    /// Whether tables with these keys are maps, whose rows can be deleted and set again.
    pub(crate) fn is_of_map(self) -> bool {
        matches!(self, Self::Int | Self::Seat | Self::Text)
    }
}

/// One field of a table's rows.
#[derive(Debug, Clone)]
pub struct Field {
    /// The field's path of names within its row. Empty if the rows are plain values.
    pub path: Vec<String>,
    pub kind: FieldKind,
    pub is_smooth: bool,
    /// The largest change of a smooth field that clients interpolate. On a larger change the value jumps.
    pub jump: Option<f64>,
    /// For an optional field, the index of the row's 32-bit word that says whether it has a value.
    pub(crate) present: Option<usize>,
    /// The index of the field's first 32-bit word in its row, or of its blob for text and bytes.
    pub(crate) at: usize,
}

impl Field {
    pub fn is_optional(&self) -> bool {
        self.present.is_some()
    }

    pub(crate) fn is_present(&self, words: &[u32]) -> bool {
        self.present.is_none_or(|present| words[present] != 0)
    }

    /// The value of a numeric field.
    pub(crate) fn number(&self, words: &[u32]) -> Option<f64> {
        match self.kind {
            _ if !self.is_present(words) => None,
            FieldKind::Double => Some(f64::from_bits(
                u64::from(words[self.at]) | u64::from(words[self.at + 1]) << 32,
            )),
            FieldKind::Text | FieldKind::Bytes => None,
            _ => Some(self.kind.read(words[self.at])),
        }
    }

    /// Interpolates a smooth field between `from` and `to`, as clients do. `share` is the fraction, from 0 to below 1.
    pub fn blend(&self, from: f64, to: f64, share: f64) -> f64 {
        let is_angle = matches!(self.kind, FieldKind::Angle { .. });
        let way = match is_angle {
            true => (to - from + TAU * 1.5).rem_euclid(TAU) - TAU / 2.0,
            false => to - from,
        };
        match self.jump {
            Some(jump) if way.abs() > jump => from,
            _ if is_angle => (from + way * share).rem_euclid(TAU),
            _ => from + way * share,
        }
    }
}

/// The type of a field.
#[derive(Debug, Clone, PartialEq)]
pub enum FieldKind {
    Bool,
    Int,
    Enum { values: Vec<String> },
    Fixed { scale: f64 },
    Angle { bits: u32 },
    Float,
    Double,
    Text,
    Bytes,
}

impl FieldKind {
    /// Decodes the 32-bit word of a field of this type to the number that it represents.
    pub(crate) fn read(&self, word: u32) -> f64 {
        match self {
            Self::Fixed { scale } => f64::from(word as i32) / scale,
            Self::Angle { bits } => f64::from(word) * (TAU / f64::from(1u32 << bits)),
            Self::Float => f32::from_bits(word).into(),
            _ => f64::from(word as i32),
        }
    }

    /// The value that clients get for a number in a field of this type.
    pub fn round(&self, value: f64) -> f64 {
        let nearest = |value: f64| (value + 0.5).floor();
        match self {
            _ if !value.is_finite() => 0.0,
            Self::Int => self.read(nearest(value) as i32 as u32),
            Self::Fixed { scale } => self.read(nearest(value * scale) as i32 as u32),
            Self::Angle { bits } => {
                let steps = f64::from(1u32 << bits);
                self.read(nearest(value * (steps / TAU)).rem_euclid(steps) as u32)
            }
            Self::Float => (value as f32).into(),
            Self::Bool | Self::Enum { .. } | Self::Double | Self::Text | Self::Bytes => value,
        }
    }
}

/// A table's visibility rule: which seats see a row, provided that they see its parent.
#[derive(Debug, Clone, PartialEq)]
pub enum Rule {
    Everyone,
    Owner(Source),
    Group(Source),
    Near(Near),
}

/// Where a visibility rule finds a row's owner or group: in a field of the row or of an ancestor, or in the key if `field` is `None`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Source {
    pub table: usize,
    pub field: Option<usize>,
}

/// The visibility rule for an area of interest: a seat sees the rows within a radius of its position.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Near {
    pub x: usize,
    pub y: usize,
    pub radius: f64,
    pub max: Option<usize>,
    /// Where to find a seat's own position: the table that has a row for each seat, and that table's x and y fields.
    #[serde(skip)]
    pub(crate) eye: Option<(usize, usize, usize)>,
}

/// The storage layout of a table's rows: which word or blob holds each column.
#[derive(Debug, Clone, Default)]
pub(crate) struct Layout {
    /// All columns, in the order of the fields.
    pub(crate) columns: Vec<Column>,
    pub(crate) smooth: Vec<Smooth>,
    /// The columns that are not smooth (interpolated).
    pub(crate) plain: Vec<Column>,
    pub(crate) words: usize,
    pub(crate) blobs: usize,
    /// The fixed size of a row in the format in which the guest writes it, excluding the contents of blobs and of a text key.
    pub(crate) row_bytes: usize,
}

/// Where a column is stored: an index into a row's 32-bit words or into its blobs.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Column {
    Word(usize),
    Blob(usize),
}

/// A column of a smooth field, which clients interpolate.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Smooth {
    pub(crate) word: usize,
    /// The number of high bits in the column's 32-bit word that are unused.
    pub(crate) spare: u32,
}

impl Smooth {
    /// Wraps a difference to this column's bit width, and sign-extends it.
    #[inline]
    pub(crate) fn wrap(self, difference: i32) -> i32 {
        (difference << self.spare) >> self.spare
    }
}
