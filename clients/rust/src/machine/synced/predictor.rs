//! Client-side prediction. Each input is applied to the predicted row immediately, and is kept until a server frame includes it. After a
//! frame the remaining inputs are replayed on the server's row. The row is rounded to the schema after each input, as the match logic
//! rounds it. When several rows are predicted, the row is the state's root.
//!
//! The predictor runs the application's code, so it borrows the [`SyncedCopy`] only in calls that run none of it.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;
use std::sync::Arc;

use rookery_state::schema::KeyKind;
use rookery_state::{Key, Schema};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::bodies::{Bodies, BodyId};
use super::copy::{SyncedCopy, Ticket};
use super::overlay::{Leaf, Overlay};
use super::{Reader, StateError, paths};

// Without frames the row stops after a second. The seat has at most 128 inputs under way.
const AHEAD_MIN: usize = 4;
const AHEAD_MAX: usize = 120;
// An application that was busy for longer makes up for only so much.
const BEHIND_MS: f64 = 250.0;
// A node takes 300 inputs a second.
const HZ_MAX: u32 = 240;

type Step<R, I> = Box<dyn FnMut(&mut R, &I, u64) + Send>;
type Tick<R> = Box<dyn FnMut(&mut R) + Send>;

/// Predicts one row of a top-level table, or several rows. For each drawn frame call [`Predictor::look`], [`Predictor::advance`] and
/// [`Predictor::show`], in this order.
pub struct Predictor<R, I> {
    /// The id under which the `SyncedCopy` stores this predictor's overlay (its predicted rows for rendering).
    id: u64,
    table: String,
    /// The predicted row's key. `None` means the player's current seat, even if that changes.
    key: Option<Key>,
    /// The names given to `predict_rows` when several rows are predicted, in which case `table` is the root.
    names: Vec<String>,
    /// The id of the player's match at the last call of `look`.
    target: String,
    hz: u32,
    rules: Rules<R, I>,
    pending: VecDeque<Pending<I>>,
    /// The version of the `SyncedCopy` at the last call of `look`.
    version: u64,
    found: Option<Found>,
    /// The row's [`Mirror::life`](rookery_state::Mirror::life) at the last `look`. It changes when the row is deleted and recreated.
    life: Option<u64>,
    overlay: Option<Overlay>,
    row: Option<R>,
    stepped_at: Option<f64>,
    advanced_at: f64,
    /// The factor by which the node wants the input rate `hz` scaled.
    pace: f64,
    predictions: u64,
    mispredictions: u64,
}

struct Rules<R, I> {
    step: Step<R, I>,
    tick: Option<Tick<R>>,
    seat: u64,
    reader: Reader,
}

struct Pending<I> {
    ticket: Ticket,
    input: I,
    /// The predicted row after this input, to compare with the server's.
    expected: Value,
}

/// The server's version of the predicted row, as `Predictor::look` found it.
struct Found {
    schema: Arc<Schema>,
    table: usize,
    keys: Vec<Key>,
    row: Value,
    /// The row as it was predicted for the last input that the server's row includes.
    expected: Option<Value>,
    /// The predicted rows that the server has removed since the last call of `look`. Their keys may already belong to new rows.
    removed: Vec<BodyId>,
}

impl<R, I> Predictor<R, I> {
    /// Returns the row after all inputs so far, or `None` while the state has no such row.
    pub fn row(&self) -> Option<&R> {
        self.row.as_ref()
    }

    /// Returns how many times a prediction has been checked against a server frame that included the predicted input.
    pub fn predictions(&self) -> u64 {
        self.predictions
    }

    /// Returns how many predictions were wrong: the server's row differed in a field that the step function writes.
    pub fn mispredictions(&self) -> u64 {
        self.mispredictions
    }

    /// Reads the latest server state from `copy`, for `advance` to reconcile with.
    pub fn look(&mut self, copy: &SyncedCopy) {
        self.pace = copy.pace();
        let looked_at = std::mem::replace(&mut self.version, copy.version());
        if looked_at == self.version {
            return;
        }
        if self.target != copy.target() || self.rules.seat != copy.seat() {
            (self.target, self.rules.seat, self.overlay) = (copy.target().to_owned(), copy.seat(), None);
        }
        let shown = self.pending.iter_mut().find(|pending| copy.shows_last(pending.ticket));
        let expected = shown.map(|pending| pending.expected.take());
        self.pending.retain(|pending| copy.is_open(pending.ticket));
        self.found = copy.current().and_then(|mirror| {
            let (schema, table) = (Arc::clone(mirror.schema()), mirror.schema().table(&self.table)?);
            let keys = match schema.tables()[table].key {
                KeyKind::None => Vec::new(),
                _ => vec![self.key.clone().unwrap_or_else(|| copy.seat().into())],
            };
            let row = mirror.row(table, &keys)?;
            let life = mirror.life(table, &keys);
            // A new row begins where it is.
            if std::mem::replace(&mut self.life, life) != life && life.is_some() {
                self.overlay = None;
            }
            Some(Found {
                schema,
                table,
                keys,
                row,
                expected,
                removed: copy.removed_since(self.id, looked_at),
            })
        });
        if self.found.is_none() {
            (self.overlay, self.row) = (None, None);
        }
    }

    /// Sets the function that simulates one tick on the predicted rows. It runs after each input, so `hz` must be the match's tick rate.
    pub fn set_tick(&mut self, tick: impl FnMut(&mut R) + Send + 'static) {
        self.rules.tick = Some(Box::new(tick));
    }

    /// Makes [`SyncedCopy::at`] draw the row as it is predicted.
    pub fn show(&self, copy: &mut SyncedCopy) {
        copy.set_overlay(self.id, self.overlay.clone());
    }

    /// Makes [`SyncedCopy::at`] draw the row like the others again.
    pub fn hide(&self, copy: &mut SyncedCopy) {
        copy.set_overlay(self.id, None);
    }
}

impl<R: Serialize + DeserializeOwned, I> Predictor<R, I> {
    /// Creates a predictor that makes `hz` inputs a second. If the key is the player's seat, the prediction follows the seat when a
    /// transfer changes it.
    ///
    /// # Errors
    /// The table is not top-level or has other keys, or the rate is not from 1 to 240.
    pub fn new(
        copy: &mut SyncedCopy,
        (table, key): (&str, Key),
        mut step: impl FnMut(&mut R, &I) + Send + 'static,
        hz: u32,
    ) -> Result<Self, StateError> {
        let kind = copy.top_level(table, &key)?;
        Ok(Self {
            table: table.to_owned(),
            key: Some(key).filter(|key| kind == KeyKind::Index || *key != copy.seat().into()),
            ..Self::of_root(copy, Box::new(move |row, input, _| step(row, input)), hz)?
        })
    }

    /// Creates a predictor of several rows. Its row type `R` is the whole state. `step` also gets the player's seat. The names are those of
    /// [`World::predict_rows`](crate::World::predict_rows).
    ///
    /// # Errors
    /// The schema lacks a name, or the rate is not from 1 to 240.
    pub fn of_rows(
        copy: &mut SyncedCopy,
        names: &[&str],
        step: impl FnMut(&mut R, &I, u64) + Send + 'static,
        hz: u32,
    ) -> Result<Self, StateError> {
        Bodies::check(copy.mirror()?.schema(), names)?;
        Ok(Self {
            names: names.iter().map(ToString::to_string).collect(),
            ..Self::of_root(copy, Box::new(step), hz)?
        })
    }

    fn of_root(copy: &mut SyncedCopy, step: Step<R, I>, hz: u32) -> Result<Self, StateError> {
        if !(1..=HZ_MAX).contains(&hz) {
            return Err(StateError::Rate(hz));
        }
        Ok(Self {
            id: copy.next_id(),
            table: String::new(),
            key: None,
            names: Vec::new(),
            target: String::new(),
            hz,
            rules: Rules {
                step,
                tick: None,
                seat: 0,
                reader: Reader::default(),
            },
            pending: VecDeque::new(),
            version: 0,
            found: None,
            life: None,
            overlay: None,
            row: None,
            stepped_at: None,
            advanced_at: 0.0,
            pace: 1.0,
            predictions: 0,
            mispredictions: 0,
        })
    }

    /// Reconciles the row, and runs the prediction steps that are due at `now`, in milliseconds. For each step, `send` gets the row, sends
    /// an input and returns it, or returns `None` to skip the step.
    ///
    /// # Errors
    /// The row does not fit its type, or `send` has failed.
    pub fn advance(
        &mut self,
        now: f64,
        mut send: impl FnMut(&R) -> Result<Option<(I, Ticket)>, StateError>,
    ) -> Result<(), StateError> {
        let step_ms = 1000.0 / f64::from(self.hz);
        let delay_ms = (now - std::mem::replace(&mut self.advanced_at, now)) * (1.0 - self.pace);
        let stepped_at = self.stepped_at.map_or(now - step_ms, |at| at + delay_ms);
        let mut stepped_at = stepped_at.max(now - BEHIND_MS.max(2.0 * step_ms));
        self.stepped_at = Some(stepped_at);
        if let Some(overlay) = &mut self.overlay {
            overlay.stepped_at += delay_ms;
        }
        if let Some(found) = self.found.take() {
            self.reconcile(found, now, (step_ms, stepped_at))?;
        }
        while stepped_at + step_ms <= now {
            stepped_at += step_ms;
            self.stepped_at = Some(stepped_at);
            let (Some(overlay), Some(row)) = (&mut self.overlay, &self.row) else {
                continue;
            };
            overlay.stepped_at = stepped_at;
            overlay.leaves.iter_mut().for_each(|leaf| leaf.stride = 0.0);
            overlay.bodies.rest();
            if self.pending.len() >= (self.hz as usize).clamp(AHEAD_MIN, AHEAD_MAX) {
                continue;
            }
            let Some((input, ticket)) = send(row)? else { continue };
            let before = overlay.row.clone();
            let before_tick = self
                .rules
                .step(&overlay.schema, overlay.table, &mut overlay.row, &input)?;
            overlay.bodies.step(&before, before_tick.as_ref(), &overlay.row);
            for leaf in &mut overlay.leaves {
                leaf.is_stepped |= leaf.differs(&before, &overlay.row);
                leaf.stride = leaf.way(&before, &overlay.row).unwrap_or_default();
            }
            self.row = Some(self.rules.reader.read(&overlay.row)?);
            let expected = overlay.row.clone();
            self.pending.push_back(Pending {
                ticket,
                input,
                expected,
            });
        }
        Ok(())
    }

    fn reconcile(&mut self, found: Found, now: f64, (step_ms, stepped_at): (f64, f64)) -> Result<(), StateError> {
        let Found {
            schema,
            table,
            keys,
            mut row,
            expected,
            removed,
        } = found;
        apply(&self.rules.reader, (&schema, table), &mut row, |_: &mut R| {})?;
        let before = self.overlay.take();
        let mut before = before.filter(|before| before.schema == schema && before.keys == keys);
        if let Some((before, expected)) = before.as_ref().zip(expected) {
            let mut stepped = before.leaves.iter().filter(|leaf| leaf.is_stepped);
            let is_wrong = stepped.any(|leaf| leaf.differs(&expected, &row)) || before.bodies.is_wrong(&expected, &row);
            self.predictions += 1;
            self.mispredictions += u64::from(is_wrong);
        }
        let mut bodies = match &mut before {
            Some(before) => std::mem::take(&mut before.bodies),
            None => Bodies::new(&schema, &self.names, self.rules.seat),
        };
        bodies.hear(&row, &removed);
        for pending in &mut self.pending {
            self.rules.step(&schema, table, &mut row, &pending.input)?;
            pending.expected.clone_from(&row);
        }
        let leaves = match before {
            Some(mut before) => {
                let fade = before.fade(now);
                for leaf in &mut before.leaves {
                    leaf.correct(&before.row, &row, fade);
                }
                bodies.correct(&before.row, &row, fade);
                before.leaves
            }
            None => {
                bodies.correct(&row, &row, 0.0);
                if table == 0 {
                    Vec::new()
                } else {
                    Leaf::all(&schema, table)
                }
            }
        };
        self.row = Some(self.rules.reader.read(&row)?);
        self.overlay = Some(Overlay {
            schema,
            table,
            keys,
            row,
            leaves,
            bodies,
            version: self.version,
            step_ms,
            stepped_at,
            faded_at: now,
        });
        Ok(())
    }
}

impl<R: Serialize + DeserializeOwned, I> Rules<R, I> {
    /// Applies an input, and then the tick if there is one. Returns the row as it was before that tick.
    fn step(&mut self, schema: &Schema, table: usize, row: &mut Value, input: &I) -> Result<Option<Value>, StateError> {
        apply(&self.reader, (schema, table), row, |row| {
            (self.step)(row, input, self.seat)
        })?;
        let Some(tick) = &mut self.tick else { return Ok(None) };
        let before = row.clone();
        apply(&self.reader, (schema, table), row, tick)?;
        Ok(Some(before))
    }
}

/// Deserializes a row into the application's type, applies `change`, and writes the rounded result back. Passing a row through with no
/// change normalizes it, so that it can be compared with changed rows.
fn apply<R: Serialize + DeserializeOwned>(
    reader: &Reader,
    (schema, table): (&Schema, usize),
    row: &mut Value,
    change: impl FnOnce(&mut R),
) -> Result<(), StateError> {
    let mut typed: R = reader.read(row)?;
    change(&mut typed);
    let mut stepped = serde_json::to_value(typed).map_err(|error| StateError::Type(error.to_string()))?;
    round(schema, table, &mut stepped);
    // The types may have fewer fields than the rows.
    for table in schema
        .tables()
        .iter()
        .filter(|child| table == 0 && child.parent == Some(0))
    {
        match (
            paths::at_mut(row, &table.path),
            paths::at_mut(&mut stepped, &table.path),
        ) {
            (Some(old), Some(new)) if table.key == KeyKind::None => keep_fields(old, new),
            (Some(Value::Object(old)), Some(Value::Object(new))) => {
                for (key, new) in new {
                    old.get_mut(key).into_iter().for_each(|old| keep_fields(old, new));
                }
            }
            _ => {}
        }
    }
    keep_fields(row, &mut stepped);
    *row = stepped;
    Ok(())
}

/// Moves each field of `old` that `new` lacks into `new`.
fn keep_fields(old: &mut Value, new: &mut Value) {
    if let (Value::Object(old), Value::Object(new)) = (old, new) {
        for (name, value) in std::mem::take(old) {
            new.entry(name).or_insert(value);
        }
    }
}

/// Recursively rounds a row's numbers to the schema's precision.
fn round(schema: &Schema, table: usize, row: &mut Value) {
    let table = &schema.tables()[table];
    for field in &table.fields {
        if let Some(value) = paths::at_mut(row, &field.path)
            && let Some(number) = value.as_f64()
        {
            *value = paths::number(field, field.kind.round(number));
        }
    }
    for child in table.children.iter().copied() {
        let (key, path) = (schema.tables()[child].key, &schema.tables()[child].path);
        match paths::at_mut(row, path) {
            Some(row) if key == KeyKind::None => round(schema, child, row),
            Some(Value::Array(rows)) => rows.iter_mut().for_each(|row| round(schema, child, row)),
            Some(Value::Object(rows)) => rows.values_mut().for_each(|row| round(schema, child, row)),
            Some(_) | None => {}
        }
    }
}
