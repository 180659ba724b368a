//! A predicted row as it is drawn: between its last two steps, and with what is left of its corrections.

#![deny(clippy::disallowed_methods)]

use std::f64::consts::TAU;
use std::sync::Arc;

use rookery_state::schema::{Field, FieldKind, KeyKind};
use rookery_state::{Key, Schema};
use serde_json::Value;

use super::bodies::Bodies;
use super::paths;

/// A correction shrinks to about a third in this time.
const FADE_MS: f64 = 100.0;

#[derive(Debug, Clone)]
pub(super) struct Overlay {
    pub(super) schema: Arc<Schema>,
    pub(super) table: usize,
    pub(super) keys: Vec<Key>,
    /// The row after all inputs.
    pub(super) row: Value,
    pub(super) leaves: Vec<Leaf>,
    /// The predicted rows, if the row is the root.
    pub(super) bodies: Bodies,
    /// The copy's version that the row builds on.
    pub(super) version: u64,
    pub(super) step_ms: f64,
    pub(super) stepped_at: f64,
    /// When the errors of the leaves were as they say.
    pub(super) faded_at: f64,
}

/// A field of the row, or of a struct in it.
#[derive(Debug, Clone)]
pub(super) struct Leaf {
    /// Its path begins at the row.
    pub(super) field: Field,
    /// Whether the step function has ever changed it.
    pub(super) is_stepped: bool,
    /// The movement of a smooth field in the last step.
    pub(super) stride: f64,
    /// How far from the prediction a smooth field is still drawn.
    pub(super) error: f64,
}

impl Overlay {
    /// The share of the errors that is left at this time.
    pub(super) fn fade(&self, now: f64) -> f64 {
        fade(self.faded_at, now)
    }

    /// Puts the row in its place, if the state has one.
    pub(super) fn draw(&self, state: &mut Value, schema: &Schema, now: f64) {
        let table = schema.table(&self.schema.tables()[self.table].name);
        let Some(row) = table.and_then(|table| paths::row_mut(state, schema, table, &self.keys)) else {
            return;
        };
        row.clone_from(&self.row);
        self.leaves.iter().for_each(|leaf| self.shift(row, leaf, now));
    }

    /// Moves a leaf of a predicted row to where it is drawn.
    pub(super) fn shift(&self, row: &mut Value, leaf: &Leaf, now: f64) {
        let ahead = 1.0 - ((now - self.stepped_at) / self.step_ms).clamp(0.0, 1.0);
        leaf.shift(row, leaf.error * self.fade(now) - leaf.stride * ahead);
    }
}

/// The share of a correction that is left after some time.
pub(super) fn fade(since: f64, now: f64) -> f64 {
    ((since - now).min(0.0) / FADE_MS).exp()
}

impl Leaf {
    /// The leaves of a table's rows. A field with a rule of its own is a table without keys.
    pub(super) fn all(schema: &Schema, table: usize) -> Vec<Leaf> {
        let table = &schema.tables()[table];
        let leaf = |field: &Field| Leaf {
            field: field.clone(),
            is_stepped: false,
            stride: 0.0,
            error: 0.0,
        };
        let mut leaves: Vec<Leaf> = table.fields.iter().map(leaf).collect();
        for child in table
            .children
            .iter()
            .filter(|child| schema.tables()[**child].key == KeyKind::None)
        {
            for mut leaf in Leaf::all(schema, *child) {
                leaf.field.path = [&schema.tables()[*child].path[..], &leaf.field.path].concat();
                leaves.push(leaf);
            }
        }
        leaves
    }

    /// Moves a smooth field.
    pub(super) fn shift(&self, row: &mut Value, by: f64) {
        if self.field.is_smooth
            && let Some(value) = paths::at_mut(row, &self.field.path)
            && let Some(number) = value.as_f64()
        {
            *value = match self.field.kind {
                FieldKind::Angle { .. } => (number + by).rem_euclid(TAU).into(),
                _ => paths::number(&self.field, number + by),
            };
        }
    }

    /// A frame has changed the predicted row. `fade` is the share of the earlier corrections that is left.
    pub(super) fn correct(&mut self, before: &Value, after: &Value, fade: f64) {
        (self.error, self.stride) = match self.way(after, before) {
            Some(error) => (self.error * fade + error, self.stride),
            None => (0.0, 0.0),
        };
    }

    pub(super) fn differs(&self, one: &Value, other: &Value) -> bool {
        paths::at(one, &self.field.path) != paths::at(other, &self.field.path)
    }

    /// The movement from one row to another, if it is one that is blended.
    pub(super) fn way(&self, from: &Value, to: &Value) -> Option<f64> {
        let number = |row| paths::at(row, &self.field.path)?.as_f64();
        let way = number(to)? - number(from)?;
        let way = match self.field.kind {
            FieldKind::Angle { .. } => (way + TAU * 1.5).rem_euclid(TAU) - TAU / 2.0,
            _ => way,
        };
        (self.field.is_smooth && self.field.jump.is_none_or(|jump| way.abs() <= jump)).then_some(way)
    }
}
