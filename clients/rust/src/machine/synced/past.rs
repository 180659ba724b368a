//! The interpolation buffer: holds the slightly delayed state that is rendered. A second mirror applies each frame when its time is
//! displayed, and smooth fields are interpolated towards the frames that are still buffered, as docs/reference/protocol.md specifies.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use rookery_state::wire::Kind;
use rookery_state::{Change, ChangeKind, Key, Mirror, Schema};
use serde_json::Value;

use super::paths;
use super::screen::{RowId, removals};

// While nothing is drawn, frames wait no longer than this beyond the two ticks. The clock is never so far behind.
const KEPT_MS: f64 = 1000.0;
const FRAMES_MAX: usize = 1000;

#[derive(Debug)]
pub(super) struct Past {
    mirror: Mirror,
    frames: VecDeque<Waiting>,
    /// When each row with smooth fields was last added or changed, by table and keys.
    changed_at: BTreeMap<(Arc<str>, Vec<Key>), f64>,
    /// The rows that the frames applied so far have removed. They accumulate until the `SyncedCopy` collects them.
    pub(super) removed: Vec<RowId>,
}

#[derive(Debug)]
struct Waiting {
    time_ms: f64,
    schema: Arc<Schema>,
    kind: Kind,
    body: Vec<u8>,
    moves: Vec<Move>,
    removed: Vec<RowId>,
}

/// A change to a row with smooth fields, which is interpolated from `begin_ms` on towards the values `to`.
#[derive(Debug)]
struct Move {
    table: usize,
    keys: Vec<Key>,
    begin_ms: f64,
    to: Value,
}

impl Past {
    pub(super) fn new(newest: &Mirror) -> Self {
        Self {
            mirror: newest.clone(),
            frames: VecDeque::new(),
            changed_at: BTreeMap::new(),
            removed: Vec::new(),
        }
    }

    /// Buffers a frame that the up-to-date mirror `newest` has just applied. `changes` are the changes that it made there.
    pub(super) fn add(&mut self, newest: &Mirror, (kind, body): (Kind, &[u8]), changes: &[Change], tick_ms: f64) {
        let (schema, time_ms) = (newest.schema(), newest.at_ms() as f64);
        let mut moves = Vec::new();
        for change in changes {
            let identity = (Arc::clone(&change.table), change.keys.clone());
            if matches!(change.kind, ChangeKind::Removed { .. }) {
                self.changed_at.remove(&identity);
            } else if let Some(table) = smooth_table(schema, change) {
                let since = self.changed_at.insert(identity, time_ms);
                let since = since.filter(|since| time_ms - since <= 1.5 * tick_ms);
                if change.kind != ChangeKind::Added {
                    moves.push(Move {
                        table,
                        keys: change.keys.clone(),
                        begin_ms: since.unwrap_or(time_ms - tick_ms),
                        to: newest.fields(table, &change.keys).unwrap_or_default(),
                    });
                }
            }
        }
        self.frames.push_back(Waiting {
            time_ms,
            schema: Arc::clone(schema),
            kind,
            body: body.to_vec(),
            moves,
            removed: removals(changes).collect(),
        });
        self.reach(match self.frames.len() > FRAMES_MAX {
            true => self.frames[0].time_ms,
            false => time_ms - 2.0 * tick_ms - KEPT_MS,
        });
    }

    fn reach(&mut self, time_ms: f64) {
        while let Some(frame) = self.frames.pop_front_if(|frame| frame.time_ms <= time_ms) {
            if frame.kind == Kind::View {
                self.mirror.set_schema(frame.schema);
            }
            // The newest mirror has taken the same bytes.
            let _ = self.mirror.apply(frame.kind, &frame.body);
            self.removed.extend(frame.removed);
        }
    }

    /// Whether a frame that is still buffered removes this row.
    pub(super) fn will_remove(&self, row: &RowId) -> bool {
        self.frames.iter().any(|frame| frame.removed.contains(row))
    }

    /// The schema of the rows that are shown.
    pub(super) fn schema(&self) -> &Arc<Schema> {
        self.mirror.schema()
    }

    /// Advances to this match time, and returns the interpolated state. The time must not go backwards.
    pub(super) fn show(&mut self, time_ms: f64, tick_ms: f64) -> Value {
        self.reach(time_ms);
        let (mut state, schema) = (self.mirror.value(), self.mirror.schema());
        let is_near = |frame: &&Waiting| frame.time_ms - 1.5 * tick_ms <= time_ms && frame.schema == *schema;
        for frame in self.frames.iter().take_while(is_near) {
            for change in frame.moves.iter().filter(|change| change.begin_ms <= time_ms) {
                let Some(row) = paths::row_mut(&mut state, schema, change.table, &change.keys) else {
                    continue;
                };
                let share = (time_ms - change.begin_ms) / (frame.time_ms - change.begin_ms);
                for field in schema.tables()[change.table]
                    .fields
                    .iter()
                    .filter(|field| field.is_smooth)
                {
                    if let Some(value) = paths::at_mut(row, &field.path)
                        && let Some(from) = value.as_f64()
                        && let Some(to) = paths::at(&change.to, &field.path).and_then(Value::as_f64)
                    {
                        *value = paths::number(field, field.blend(from, to, share));
                    }
                }
            }
        }
        state
    }
}

/// Returns the index of a change's table, if it has smooth fields. The name alone is ambiguous, because nested lists share one.
fn smooth_table(schema: &Schema, change: &Change) -> Option<usize> {
    schema.tables().iter().enumerate().position(|(index, table)| {
        table.name == *change.table
            && table.fields.iter().any(|field| field.is_smooth)
            && paths::key_count(schema, index) == change.keys.len()
    })
}
