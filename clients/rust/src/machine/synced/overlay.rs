//! Computes how a predicted row is drawn: interpolated between its last two steps, and offset by the remaining corrections.

#![deny(clippy::disallowed_methods)]

use std::f64::consts::TAU;
use std::sync::Arc;

use rookery_state::schema::{Field, FieldKind, KeyKind};
use rookery_state::{Key, Schema};
use serde_json::Value;

use super::bodies::Bodies;
use super::paths;

/// The time constant with which a prediction's correction fades: it shrinks to about a third in this time.
const FADE_MS: f64 = 100.0;

#[derive(Debug, Clone)]
pub(super) struct Overlay {
    pub(super) schema: Arc<Schema>,
    pub(super) table: usize,
    pub(super) keys: Vec<Key>,
    /// The predicted row after all inputs so far.
    pub(super) row: Value,
    pub(super) leaves: Vec<Leaf>,
    /// The set of predicted rows when several are predicted, in which case `row` is the state's root.
    pub(super) bodies: Bodies,
    /// The version of the `SyncedCopy` on which the prediction is based.
    pub(super) version: u64,
    pub(super) step_ms: f64,
    pub(super) stepped_at: f64,
    /// The time at which each field's `error` was last updated. The errors fade from then on.
    pub(super) faded_at: f64,
}

/// The prediction state of one field of a predicted row, or of a struct nested in it.
#[derive(Debug, Clone)]
pub(super) struct Leaf {
    /// The field's schema, with a path that is relative to the predicted row.
    pub(super) field: Field,
    /// Whether the application's step function has ever changed this field.
    pub(super) is_stepped: bool,
    /// How far this interpolated field moved in the last prediction step.
    pub(super) stride: f64,
    /// The remaining correction of an interpolated field: the offset between where it is drawn and its predicted value.
    pub(super) error: f64,
}

impl Overlay {
    /// Returns the fraction of the corrections that has not faded yet at `now`.
    pub(super) fn fade(&self, now: f64) -> f64 {
        fade(self.faded_at, now)
    }

    /// Writes the predicted row over the same row in the rendered `state`, if that row exists there.
    pub(super) fn draw(&self, state: &mut Value, schema: &Schema, now: f64) {
        let table = schema.table(&self.schema.tables()[self.table].name);
        let Some(row) = table.and_then(|table| paths::row_mut(state, schema, table, &self.keys)) else {
            return;
        };
        row.clone_from(&self.row);
        self.leaves.iter().for_each(|leaf| self.shift(row, leaf, now));
    }

    /// Moves one field of a predicted row to its drawn position: interpolated within the last step, plus the remaining correction.
    pub(super) fn shift(&self, row: &mut Value, leaf: &Leaf, now: f64) {
        let ahead = 1.0 - ((now - self.stepped_at) / self.step_ms).clamp(0.0, 1.0);
        leaf.shift(row, leaf.error * self.fade(now) - leaf.stride * ahead);
    }
}

/// Returns the fraction of a correction that remains after decaying exponentially from `since` to `now`.
pub(super) fn fade(since: f64, now: f64) -> f64 {
    ((since - now).min(0.0) / FADE_MS).exp()
}

impl Leaf {
    /// Creates a `Leaf` for each field of a table, including those with their own visibility rule, which are stored as keyless tables.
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

    /// Adds `by` to this field's value in `row`, if it is a smooth (interpolated) field.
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

    /// Records the correction that a server frame made to this field, so that it can be smoothed out. `fade` is the fraction of the earlier
    /// corrections that remains.
    pub(super) fn correct(&mut self, before: &Value, after: &Value, fade: f64) {
        (self.error, self.stride) = match self.way(after, before) {
            Some(error) => (self.error * fade + error, self.stride),
            None => (0.0, 0.0),
        };
    }

    pub(super) fn differs(&self, one: &Value, other: &Value) -> bool {
        paths::at(one, &self.field.path) != paths::at(other, &self.field.path)
    }

    /// Returns how far this field moved between two versions of a row, or `None` if the change is not to be interpolated.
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
