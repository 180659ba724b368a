//! Parses the input schema from a module's manifest, and enforces its limits, which wasm-sdk/typescript/sdk/input-schema.ts also keeps.

use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use super::codes::Grid;
use super::{FIELDS_MAX, Field, InputType, JSON_BYTES_MAX, Kind, NUMBER_LIMIT, Number};

const TEXT_BYTES_MAX: usize = 16 << 10;
const TYPES_MAX: usize = 128;

/// The maximum length of a number as JSON text, in bytes.
const VALUE_BYTES: usize = 24;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct DeclaredType {
    #[serde(rename = "type")]
    tag: Value,
    fields: Vec<DeclaredField>,
}

/// A field of an input schema, as declared in the manifest. Its numbers are kept as text, because serde_json may parse a float one ULP off.
#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
struct DeclaredField {
    name: String,
    kind: String,
    optional: bool,
    values: Vec<Value>,
    fields: Vec<DeclaredField>,
    min: Option<Box<RawValue>>,
    max: Option<Box<RawValue>>,
    scale: Option<Box<RawValue>>,
    unit: Option<Box<RawValue>>,
    round: Option<Round>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Round {
    Grid,
    Float,
}

/// The running totals of slots and JSON bytes that an input type's fields take.
#[derive(Default)]
struct Size {
    slots: usize,
    json_bytes: usize,
}

pub(super) fn types_of(text: &str) -> Option<Vec<InputType>> {
    let types: Vec<DeclaredType> = (text.len() <= TEXT_BYTES_MAX).then(|| serde_json::from_str(text).ok())??;
    (types.len() <= TYPES_MAX).then(|| types.into_iter().map(type_of).collect())?
}

fn type_of(DeclaredType { tag, mut fields }: DeclaredType) -> Option<InputType> {
    let tag = DeclaredField {
        name: "type".into(),
        kind: "enum".into(),
        values: vec![tag],
        ..DeclaredField::default()
    };
    fields.insert(0, tag);
    let mut size = Size::default();
    let fields = fields_of(fields, &mut size)?;
    let Size { slots, json_bytes } = size;
    (slots <= FIELDS_MAX && json_bytes < JSON_BYTES_MAX).then_some(InputType { fields, slots })
}

fn fields_of(declared: Vec<DeclaredField>, size: &mut Size) -> Option<Vec<Field>> {
    let mut fields = Vec::<Field>::new();
    for field in declared {
        let (key, slot) = (format!("{}:", Value::from(field.name.as_str())), size.slots);
        let is_plain = |value: &Value| value.is_string() || value.is_i64();
        if fields.iter().any(|other| other.key == key) || !field.values.iter().all(is_plain) {
            return None;
        }
        let values: Vec<String> = field.values.iter().map(Value::to_string).collect();
        size.slots += 1;
        size.json_bytes += key.len() + values.iter().map(String::len).fold(VALUE_BYTES, usize::max) + 1;
        let kind = match field.kind.as_str() {
            "bool" => Kind::Bool,
            "enum" if !values.is_empty() => Kind::Enum(values),
            "int" | "number" => Kind::Number(number_of(&field)?),
            "struct" => Kind::Struct(fields_of(field.fields, size)?),
            _ => return None,
        };
        fields.push(Field {
            key,
            slot,
            is_optional: field.optional,
            kind,
        });
    }
    Some(fields)
}

fn number_of(field: &DeclaredField) -> Option<Number> {
    let read = |given: Option<&RawValue>, otherwise: f64| {
        let number = given.map_or(Some(otherwise), |given| given.get().parse().ok());
        number.filter(|number| number.is_finite())
    };
    Some(Number {
        is_whole: field.kind == "int",
        min: read(field.min.as_deref(), -NUMBER_LIMIT)?,
        max: read(field.max.as_deref(), NUMBER_LIMIT)?,
        grid: Grid {
            scale: read(field.scale.as_deref(), 1.0).filter(|scale| *scale > 0.0)?,
            unit: read(field.unit.as_deref(), 1.0).filter(|unit| *unit > 0.0)?,
        },
        round: field.round,
    })
}
