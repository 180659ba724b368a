//! Locates tables, rows and fields in the JSON form of a synced state.

#![deny(clippy::disallowed_methods)]

use rookery_state::schema::{Field, FieldKind, KeyKind};
use rookery_state::{Key, Schema};
use serde_json::Value;

use super::StateError;

pub(super) fn at<'a>(value: &'a Value, path: &[String]) -> Option<&'a Value> {
    path.iter().try_fold(value, |value, name| value.get(name))
}

pub(super) fn at_mut<'a>(value: &'a mut Value, path: &[String]) -> Option<&'a mut Value> {
    path.iter().try_fold(value, |value, name| value.get_mut(name))
}

/// The row of a table that has these keys.
pub(super) fn row_mut<'a>(state: &'a mut Value, schema: &Schema, table: usize, keys: &[Key]) -> Option<&'a mut Value> {
    let table = schema.tables().get(table)?;
    let Some(parent) = table.parent else { return Some(state) };
    if table.key == KeyKind::None {
        return at_mut(row_mut(state, schema, parent, keys)?, &table.path);
    }
    let (key, above) = keys.split_last()?;
    let rows = at_mut(row_mut(state, schema, parent, above)?, &table.path)?;
    match key {
        Key::Int(index) if table.key == KeyKind::Index => rows.get_mut(usize::try_from(*index).ok()?),
        Key::Int(_) | Key::Text(_) => rows.get_mut(key.to_string()),
    }
}

/// The rows of a collection of this kind, with their keys.
pub(super) fn rows(kind: KeyKind, rows: Option<&Value>) -> Vec<(Key, &Value)> {
    let key = |text: &String| match kind {
        KeyKind::Text => Some(Key::Text(text.as_str().into())),
        _ => text.parse().ok().map(Key::Int),
    };
    match (kind, rows) {
        (_, None | Some(Value::Null)) => Vec::new(),
        (KeyKind::None, Some(row)) => vec![(Key::Int(0), row)],
        (_, Some(Value::Array(rows))) => (0..).map(Key::Int).zip(rows).collect(),
        (_, Some(Value::Object(rows))) => rows.iter().filter_map(|(text, row)| Some((key(text)?, row))).collect(),
        (_, Some(_)) => Vec::new(),
    }
}

/// Whether a dotted path equals `above` or is nested under it.
pub(super) fn is_under(name: &str, above: &str) -> bool {
    (name.strip_prefix(above)).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Returns how many keys identify a row of this table, including those of its ancestors.
pub(super) fn key_count(schema: &Schema, table: usize) -> usize {
    let table = &schema.tables()[table];
    usize::from(table.key != KeyKind::None) + table.parent.map_or(0, |parent| key_count(schema, parent))
}

/// Returns the index of the table with this name, or an error if there is no such table that clients receive.
pub(super) fn table(schema: &Schema, name: &str) -> Result<usize, StateError> {
    let found = schema.table(name).filter(|table| schema.tables()[*table].is_sent);
    found.ok_or_else(|| {
        let sent = schema.tables().iter().filter(|table| table.is_sent);
        let names: Vec<String> = sent.map(|table| format!("{:?}", table.name)).collect();
        StateError::Table(format!("the state has no table {name:?}: it has {}", names.join(", ")))
    })
}

/// Converts a number to a field's JSON value. It is rounded for an `int` field, or it would not deserialize into the application's type.
pub(super) fn number(field: &Field, number: f64) -> Value {
    match field.kind {
        FieldKind::Int => (field.kind.round(number) as i64).into(),
        _ => number.into(),
    }
}
