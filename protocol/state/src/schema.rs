//! The schema of a module's state, checked and resolved into columns and rules. `declared` has its JSON.

mod check;
mod declared;

use std::f64::consts::TAU;

use serde::Deserialize;

/// The key in a manifest's `extra` under which a module has its schema.
pub const MANIFEST_KEY: &str = "state";

/// The most tables of a schema.
pub(crate) const TABLES_MAX: usize = 64;

/// The longest history of a table.
pub(crate) const HISTORY_MS_MAX: u32 = 2_000;

/// A schema that cannot be used. The text is for the author.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the schema of the state is not valid: {0}")]
pub struct SchemaError(pub String);

/// The tables of a state. Parents come before their children, and the root is first.
#[derive(Debug, Clone)]
pub struct Schema {
    text: String,
    tables: Vec<TableSchema>,
    /// The table of viewers. Their groups are in the next one.
    pub(crate) viewers: Option<usize>,
}

impl Schema {
    /// Reads and checks the JSON of a manifest.
    ///
    /// # Errors
    /// The first fault, with its table.
    pub fn parse(text: &str) -> Result<Schema, SchemaError> {
        let (tables, viewers) = check::tables_of(text).map_err(SchemaError)?;
        Ok(Schema {
            text: text.to_owned(),
            tables,
            viewers,
        })
    }

    /// The JSON, as the module wrote it.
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

    /// The longest history of any table.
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
    /// The paths from the root, joined by dots. Empty for the root.
    pub name: String,
    /// None for the root.
    pub parent: Option<usize>,
    /// Where the table is in its parent's row.
    pub path: Vec<String>,
    pub children: Vec<usize>,
    pub key: KeyKind,
    pub fields: Vec<Field>,
    pub rule: Rule,
    pub history_ms: u32,
    /// The table is a map whose keys are the members of a set.
    pub is_set: bool,
    /// Every seat sees every row.
    pub is_public: bool,
    /// False for the viewers and their groups, which clients never get.
    pub is_sent: bool,
    pub(crate) layout: Layout,
}

impl TableSchema {
    /// The parent table, unless it is the root. Only rows of such tables name their parents.
    pub fn nested_in(&self) -> Option<usize> {
        self.parent.filter(|parent| *parent > 0)
    }
}

/// The kind of key that identifies a row among the children of its parent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum KeyKind {
    /// A parent has at most one row.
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
    /// Empty if the rows are plain values.
    pub path: Vec<String>,
    pub kind: FieldKind,
    pub is_smooth: bool,
    /// A larger change of a smooth field is not blended.
    pub jump: Option<f64>,
    /// The word that says whether an optional field has a value.
    pub(crate) present: Option<usize>,
    /// The field's first word in its row, or its blob.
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

    /// The value of a smooth field on the way between two values, as clients show it. `share` is from 0 to below 1.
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
    /// The number that a field of one word stands for.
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

/// Who sees a row whose parent is visible.
#[derive(Debug, Clone, PartialEq)]
pub enum Rule {
    Everyone,
    Owner(Source),
    Group(Source),
    Near(Near),
}

/// A field, or without one the key, of the row itself or of an ancestor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Source {
    pub table: usize,
    pub field: Option<usize>,
}

/// The rule for rows that are seen from nearby.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Near {
    pub x: usize,
    pub y: usize,
    pub radius: f64,
    pub max: Option<usize>,
    /// The table in which a seat has its own row, and that table's fields for the position.
    #[serde(skip)]
    pub(crate) eye: Option<(usize, usize, usize)>,
}

/// Where a row has its columns.
#[derive(Debug, Clone, Default)]
pub(crate) struct Layout {
    /// All columns, in the order of the fields.
    pub(crate) columns: Vec<Column>,
    pub(crate) smooth: Vec<Smooth>,
    /// The columns that are not smooth.
    pub(crate) plain: Vec<Column>,
    pub(crate) words: usize,
    pub(crate) blobs: usize,
    /// The bytes of a row as it is put, without the contents of its blobs and of a key of text.
    pub(crate) row_bytes: usize,
}

/// A position among a row's words or blobs.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Column {
    Word(usize),
    Blob(usize),
}

/// A smooth column.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Smooth {
    pub(crate) word: usize,
    /// The high bits that it does not use.
    pub(crate) spare: u32,
}

impl Smooth {
    /// The signed value of a difference in this column's width.
    #[inline]
    pub(crate) fn wrap(self, difference: i32) -> i32 {
        (difference << self.spare) >> self.spare
    }
}
