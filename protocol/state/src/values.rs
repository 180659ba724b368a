//! Rows as JSON values: maps are objects, lists and bytes are arrays, and an optional field without a value is null. A field or struct
//! that is hidden by a rule of its own is absent.

use serde_json::{Map, Value};

use crate::schema::{Field, FieldKind, KeyKind, Schema, TableSchema};
use crate::table::{Slot, Table};

/// Converts the whole state to JSON: the root row with everything nested in it.
pub(crate) fn state(schema: &Schema, tables: &[Table], has_viewers: bool) -> Value {
    let root = tables[0].order.first();
    root.map_or(Value::Null, |slot| row(schema, tables, 0, *slot, has_viewers))
}

/// Converts a row to JSON, including its child tables.
pub(crate) fn row(schema: &Schema, tables: &[Table], table: usize, slot: Slot, has_viewers: bool) -> Value {
    let mut value = fields(&schema.tables()[table], &tables[table], slot);
    let id = if table == 0 { 0 } else { tables[table].row(slot).id };
    for child in schema.tables()[table].children.iter().copied() {
        let child_schema = &schema.tables()[child];
        let value_of = |slot| row(schema, tables, child, slot, has_viewers);
        let mut slots = tables[child].children(id);
        let collection = match child_schema.key {
            _ if !child_schema.is_sent && !has_viewers => None,
            KeyKind::None => slots.next().map(value_of),
            KeyKind::Index => Some(slots.map(value_of).collect()),
            KeyKind::Int | KeyKind::Seat | KeyKind::Text => Some(
                slots
                    .map(|slot| (tables[child].row(slot).key.to_string(), value_of(slot)))
                    .collect(),
            ),
        };
        match (collection, child_schema.path.split_last()) {
            (Some(collection), _) => *place(&mut value, &child_schema.path) = collection,
            (None, Some((_, structs))) => drop(members(place(&mut value, structs))),
            (None, None) => value = Value::Null,
        }
    }
    value
}

/// Converts a row's own fields to JSON, without its child tables.
pub(crate) fn fields(schema: &TableSchema, table: &Table, slot: Slot) -> Value {
    let mut value = Value::Object(Map::new());
    for field in &schema.fields {
        *place(&mut value, &field.path) = field_value(field, table, slot);
    }
    value
}

fn place<'a>(value: &'a mut Value, path: &[String]) -> &'a mut Value {
    (path.iter()).fold(value, |value, name| members(value).entry(name).or_insert(Value::Null))
}

fn members(value: &mut Value) -> &mut Map<String, Value> {
    if !value.is_object() {
        *value = Value::Object(Map::new());
    }
    value.as_object_mut().expect("it is an object now")
}

fn field_value(field: &Field, table: &Table, slot: Slot) -> Value {
    let words = table.words(slot);
    match &field.kind {
        _ if !field.is_present(words) => Value::Null,
        FieldKind::Bool => (words[field.at] != 0).into(),
        FieldKind::Int => (words[field.at] as i32).into(),
        FieldKind::Enum { values } => values
            .get(words[field.at] as usize)
            .unwrap_or(&values[0])
            .clone()
            .into(),
        FieldKind::Fixed { .. } | FieldKind::Angle { .. } | FieldKind::Float | FieldKind::Double => {
            field.number(words).into()
        }
        FieldKind::Text => String::from_utf8_lossy(&table.blobs(slot)[field.at]).into(),
        FieldKind::Bytes => table.blobs(slot)[field.at].iter().copied().collect(),
    }
}
