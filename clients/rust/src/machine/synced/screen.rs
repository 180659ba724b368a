//! Overlays the rows of multi-row predictions on the delayed state that is rendered. It also reports which rendered rows are new since the
//! previous draw although their keys are the same.
//!
//! Invariant: a row that a prediction has removed is not shown, even though the delayed state still has it.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rookery_state::{Change, ChangeKind, Key};
use serde_json::Value;

use super::bodies::{BodyId, Part};
use super::overlay::{self, Overlay};
use super::past::Past;
use super::paths;

/// A row by its table's name and its keys.
pub(super) type RowId = (Arc<str>, Vec<Key>);

#[derive(Debug, Default)]
pub(super) struct Screen {
    /// The render state of each predicted row, by predictor id and row.
    stands: BTreeMap<(u64, BodyId), Stand>,
    drawn_at: f64,
}

/// The render state of a row that is predicted, or is being blended back from a prediction.
#[derive(Debug)]
struct Stand {
    id: RowId,
    /// The row as it was last drawn.
    row: Value,
    is_ahead: bool,
    /// The version of the `SyncedCopy` at which the server removed the row, if it has.
    removed_at: Option<u64>,
    /// Each field's remaining visual offset, which fades out after the row switches between interpolation and prediction.
    offsets: Vec<f64>,
}

/// The context for drawing one predicted table or field in one rendered frame.
struct Drawing<'a> {
    overlay: &'a Overlay,
    part: &'a Part,
    past: &'a Past,
    now: f64,
}

impl Screen {
    /// Marks the predicted rows that the newest server frame has removed.
    pub(super) fn hear(&mut self, changes: &[Change], version: u64) {
        if self.stands.is_empty() {
            return;
        }
        let removed = BTreeSet::from_iter(removals(changes));
        for stand in self.stands.values_mut().filter(|stand| removed.contains(&stand.id)) {
            stand.removed_at = Some(version);
        }
    }

    /// Returns the rows of a predictor that the server has removed since this version.
    pub(super) fn removed_since(&self, predictor: u64, version: u64) -> Vec<BodyId> {
        let stands = self.stands.iter();
        let removed = stands.filter(|((id, _), stand)| *id == predictor && stand.removed_at > Some(version));
        removed.map(|((_, body), _)| body.clone()).collect()
    }

    /// Writes the predicted rows into the rendered `state`. On entry, `renewed` holds the rows that the delayed state has removed since the
    /// last draw. On return it holds those that count as removed or replaced in this draw.
    pub(super) fn draw(
        &mut self,
        state: &mut Value,
        (past, overlays): (&Past, &BTreeMap<u64, Overlay>),
        renewed: &mut BTreeSet<RowId>,
        now: f64,
    ) {
        let fade = overlay::fade(std::mem::replace(&mut self.drawn_at, now), now);
        let mut last = std::mem::take(&mut self.stands);
        for (predictor, overlay) in overlays {
            if overlay.table != 0 {
                overlay.draw(state, past.schema(), now);
                let id = (
                    overlay.schema.tables()[overlay.table].name.as_str().into(),
                    overlay.keys.clone(),
                );
                renewed.retain(|row| *row == id || !is_within(row, &id));
            }
            for part in &overlay.bodies.parts {
                let drawing = Drawing {
                    overlay,
                    part,
                    past,
                    now,
                };
                if part.table == 0 {
                    drawing.draw_fields(state);
                    continue;
                }
                let rows = part.rows(state).into_iter().chain(part.rows(&overlay.row));
                let stands = last
                    .keys()
                    .filter(|(id, (name, _))| id == predictor && *name == part.name);
                let keys = rows.map(|(key, _)| key).chain(stands.map(|(_, (_, key))| key.clone()));
                for key in BTreeSet::from_iter(keys) {
                    let id = (*predictor, (part.name.clone(), key));
                    let mut stand = last.remove(&id);
                    (stand.iter_mut().flat_map(|stand| &mut stand.offsets)).for_each(|offset| *offset *= fade);
                    if let Some(stand) = drawing.draw_row(state, &id.1, stand, renewed) {
                        self.stands.insert(id, stand);
                    }
                }
            }
        }
    }
}

impl Drawing<'_> {
    fn draw_fields(&self, state: &mut Value) {
        let leaves = self.overlay.bodies.motions.get(&(self.part.name.clone(), Key::Int(0)));
        for leaf in leaves.into_iter().flatten() {
            let path = &leaf.field.path;
            if let Some((shown, predicted)) = paths::at_mut(state, path).zip(paths::at(&self.overlay.row, path)) {
                shown.clone_from(predicted);
                self.overlay.shift(state, leaf, self.now);
            }
        }
    }

    /// Draws one row of a predicted table, and returns its render state (`Stand`) if that must be kept for the next draw.
    fn draw_row(
        &self,
        state: &mut Value,
        body: &BodyId,
        mut last: Option<Stand>,
        renewed: &mut BTreeSet<RowId>,
    ) -> Option<Stand> {
        let (Self { overlay, part, .. }, key) = (self, &body.1);
        let (shown, predicted) = (part.row(state, key), part.row(&overlay.row, key));
        let is_ahead = last.as_ref().is_some_and(|last| last.is_ahead);
        let Some(predicted) = predicted else {
            // The row is gone in the present, so the past must not bring it back.
            if is_ahead || part.owns(key, shown?) {
                last = last.filter(|_| shown.is_some());
                part.put(state, key, None);
                return last;
            }
            return self.release(state, key, last?);
        };
        let is_removed = |last: &mut Stand| match last.is_ahead {
            true => last.removed_at.is_some_and(|version| version <= overlay.version),
            false => renewed.contains(&last.id),
        };
        if let Some(removed) = last.take_if(is_removed) {
            renewed.insert(removed.id);
        }
        let Some(leaves) = overlay.bodies.motions.get(body) else {
            return self.release(state, key, last?);
        };
        let mut row = predicted.clone();
        leaves.iter().for_each(|leaf| overlay.shift(&mut row, leaf, self.now));
        let id: RowId = (
            overlay.schema.tables()[part.table].name.as_str().into(),
            part.keys_of(key),
        );
        let (offsets, removed_at) = match last {
            Some(last) if last.is_ahead => {
                renewed.retain(|row| !is_within(row, &id));
                (last.offsets, last.removed_at)
            }
            _ if self.past.will_remove(&id) => {
                renewed.insert(id.clone());
                (Vec::new(), None)
            }
            _ => {
                let from = last.as_ref().map(|last| &last.row).or(shown);
                (from.map(|from| self.offsets(&row, from)).unwrap_or_default(), None)
            }
        };
        let stand = Stand {
            id,
            row,
            is_ahead: true,
            removed_at,
            offsets,
        };
        Some(self.put(state, key, stand))
    }

    /// Blends a row that is no longer predicted back to the delayed state. Returns `None` once the blend is complete.
    fn release(&self, state: &mut Value, key: &Key, mut stand: Stand) -> Option<Stand> {
        let Some(shown) = self.part.row(state, key) else {
            // The row has left the prediction before the past has it.
            return stand.is_ahead.then(|| {
                self.part.put(state, key, Some(stand.row.clone()));
                stand
            });
        };
        if std::mem::take(&mut stand.is_ahead) {
            stand.offsets = self.offsets(shown, &stand.row);
        } else if stand.offsets.iter().all(|offset| offset.abs() <= 1e-6) {
            return None;
        }
        stand.row.clone_from(shown);
        Some(self.put(state, key, stand))
    }

    fn put(&self, state: &mut Value, key: &Key, mut stand: Stand) -> Stand {
        // An upgrade may have changed the leaves.
        if stand.offsets.len() == self.part.leaves.len() {
            (self.part.leaves.iter().zip(&stand.offsets))
                .for_each(|(leaf, offset)| leaf.shift(&mut stand.row, *offset));
        }
        self.part.put(state, key, Some(stand.row.clone()));
        stand
    }

    fn offsets(&self, from: &Value, to: &Value) -> Vec<f64> {
        let leaves = self.part.leaves.iter();
        leaves.map(|leaf| leaf.way(from, to).unwrap_or_default()).collect()
    }
}

/// Returns the rows that these changes remove.
pub(super) fn removals(changes: &[Change]) -> impl Iterator<Item = RowId> {
    let removed = changes
        .iter()
        .filter(|change| matches!(change.kind, ChangeKind::Removed { .. }));
    removed.map(|change| (Arc::clone(&change.table), change.keys.clone()))
}

/// Returns whether the first row is the second row, or is nested in it.
fn is_within((table, keys): &RowId, (above, above_keys): &RowId) -> bool {
    paths::is_under(table, above) && keys.starts_with(above_keys)
}
