//! The types of input that clients pack and the node checks: their schema, and the records that the node makes of such inputs.
//! docs/reference/protocol.md has both formats.
//!
//! Invariant: the schema is the text that wasm-sdk/typescript/sdk/input-schema.ts writes for the same declaration.

use std::any::TypeId;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Write;

use super::shape::{Field, Kind, Shape, Variant};
use super::values::Checked;
use super::words::{number, quoted};

/// The limits of protocol/state/src/inputs/declared.rs.
const TEXT_BYTES_MAX: usize = 16 << 10;
const TYPES_MAX: usize = 128;
const JSON_BYTES_MAX: usize = 990;
const VALUE_BYTES: usize = 24;

/// The first byte of a record, with which no JSON begins.
const MARK: u8 = 0xC1;

/// What every object of JavaScript has. Its client would take that for the value of a field that is missing.
const INHERITED: &str = "__defineGetter__ __defineSetter__ __lookupGetter__ __lookupSetter__ __proto__ constructor hasOwnProperty \
                         isPrototypeOf propertyIsEnumerable toLocaleString toString valueOf";

thread_local! {
    /// For each type of inputs, its variants that are packed.
    static PACKED: RefCell<BTreeMap<TypeId, Vec<Packed>>> = const { RefCell::new(BTreeMap::new()) };
}

/// A variant that is packed.
struct Packed {
    position: usize,
    slots: Vec<Slot>,
}

/// What a record has of a field.
enum Slot {
    /// Nothing: inputs that have this field stay JSON.
    Absent,
    Value,
    Struct(Vec<Slot>),
}

/// Fields as the schema has them.
struct Declared {
    json: String,
    slots: Vec<Slot>,
    /// The most that their values take as JSON.
    bytes: usize,
}

/// Returns the schema for the manifest; none if no type can be packed.
pub(super) fn schema_of(variants: &[Variant]) -> Option<String> {
    let texts: Vec<String> = declare(variants).into_iter().map(|(text, _)| text).collect();
    (!texts.is_empty()).then(|| format!("[{}]", texts.join(",")))
}

/// Reads a record of `T`, whose variants these are; none for anything else. It checks the values again, because only the node of a
/// module with this schema makes sure that no client sends such bytes.
pub(super) fn read<T: 'static>(variants: &[Variant], payload: &[u8]) -> Option<Checked> {
    let [MARK, at, values @ ..] = payload else { return None };
    // The first value stands for `type`.
    let mut values = values
        .as_chunks()
        .0
        .iter()
        .skip(1)
        .map(|bytes| f64::from_le_bytes(*bytes));
    PACKED.with_borrow_mut(|known| {
        let declared = || declare(variants).into_iter().map(|(_, packed)| packed).collect();
        let packed = known.entry(TypeId::of::<T>()).or_insert_with(declared);
        let Packed { position, slots } = packed.get(usize::from(*at))?;
        let fields = read_fields(variants[*position].fields, slots, &mut values)?;
        values.next().is_none().then_some(Checked::Variant(*position, fields))
    })
}

fn read_fields(fields: &[Field], slots: &[Slot], values: &mut dyn Iterator<Item = f64>) -> Option<Vec<Checked>> {
    let read = |(Field { shape, .. }, slot): (&Field, &Slot)| {
        let value = if matches!(slot, Slot::Absent) {
            f64::NAN
        } else {
            values.next()?
        };
        if value.is_nan() {
            skip_within(slot, values);
            return (shape.is_optional || shape.has_default).then_some(Checked::Missing);
        }
        match (shape.kind, slot) {
            (Kind::Struct(fields), Slot::Struct(slots)) => read_fields(fields, slots, values).map(Checked::Parts),
            (Kind::Bool, _) => Some(Checked::Number(value)),
            (Kind::Enum(variants), _) => {
                ((value as usize) < variants.len()).then(|| Checked::Variant(value as usize, Vec::new()))
            }
            _ => shape.number(value).map(Checked::Number),
        }
    };
    fields.iter().zip(slots).map(read).collect()
}

/// The fields of a missing struct still have their values.
fn skip_within(slot: &Slot, values: &mut dyn Iterator<Item = f64>) {
    let Slot::Struct(slots) = slot else { return };
    for slot in slots.iter().filter(|slot| !matches!(slot, Slot::Absent)) {
        values.next();
        skip_within(slot, values);
    }
}

fn declare(variants: &[Variant]) -> Vec<(String, Packed)> {
    let (mut types, mut text_bytes) = (Vec::new(), 1);
    for (position, variant) in variants.iter().enumerate() {
        let tag = variant
            .number()
            .map_or_else(|| quoted(variant.name), |number| number.to_string());
        let fits = |declared: &Declared| declared.bytes + bytes_of("type", tag.len()) < JSON_BYTES_MAX;
        let Some(Declared { json, slots, .. }) = declare_fields(variant.fields).filter(fits) else {
            continue;
        };
        let text = format!(r#"{{"type":{tag},"fields":[{json}]}}"#);
        if types.len() < TYPES_MAX && text_bytes + text.len() < TEXT_BYTES_MAX {
            text_bytes += text.len() + 1;
            types.push((text, Packed { position, slots }));
        }
    }
    types
}

fn declare_fields(fields: &[Field]) -> Option<Declared> {
    let (mut texts, mut slots, mut bytes) = (Vec::new(), Vec::new(), 0);
    for Field { name, shape } in fields {
        if INHERITED.split(' ').any(|inherited| inherited == *name) {
            return None;
        }
        let (mut value_bytes, mut slot) = (0, Slot::Value);
        let kind = match shape.kind {
            Kind::Bool => Some(r#""bool""#.into()),
            Kind::Int | Kind::Fixed(_) | Kind::Angle(_) | Kind::Float | Kind::Double => Some(declare_number(shape)),
            Kind::Enum(variants) => {
                let values: Vec<String> = variants.iter().map(|variant| quoted(variant.name)).collect();
                value_bytes = values.iter().map(String::len).max().unwrap_or(0);
                Some(format!(r#""enum","values":[{}]"#, values.join(",")))
            }
            Kind::Struct(fields) => declare_fields(fields).map(|inner| {
                (bytes, slot) = (bytes + inner.bytes, Slot::Struct(inner.slots));
                format!(r#""struct","fields":[{}]"#, inner.json)
            }),
            Kind::Text | Kind::Bytes | Kind::Tagged(_) | Kind::List(_) | Kind::Set(_) | Kind::Map(..) => None,
        };
        let Some(kind) = kind else {
            // Inputs that lack this field are still packed.
            slots.push((shape.is_optional && !shape.has_default).then_some(Slot::Absent)?);
            continue;
        };
        // The engine of scripts makes no defaults of structs.
        let is_optional = if shape.has_default {
            matches!(slot, Slot::Value)
        } else {
            shape.is_optional
        };
        let optional = if is_optional { r#","optional":true"# } else { "" };
        texts.push(format!(r#"{{"name":{},"kind":{kind}{optional}}}"#, quoted(name)));
        slots.push(slot);
        bytes += bytes_of(name, value_bytes);
    }
    let json = texts.join(",");
    Some(Declared { json, slots, bytes })
}

/// The kind of a number, and the properties that follow it.
fn declare_number(shape: &Shape) -> String {
    let mut json = String::from(if matches!(shape.kind, Kind::Int) {
        r#""int""#
    } else {
        r#""number""#
    });
    let ((least, most), (scale, unit)) = (shape.range(), shape.grid());
    let (min, max) = (
        Some(least).filter(|min| *min > f32::MIN.into()),
        Some(most).filter(|max| *max < f32::MAX.into()),
    );
    for (name, value) in [("min", min), ("max", max), ("scale", scale), ("unit", unit)] {
        if let Some(value) = value {
            let _ = write!(json, r#","{name}":{}"#, number(value));
        }
    }
    match shape.kind {
        _ if !shape.is_rounded => json,
        Kind::Float => json + r#","round":"float""#,
        _ => json + r#","round":"grid""#,
    }
}

/// The most that a field takes in JSON, with its colon and comma.
fn bytes_of(name: &str, value_bytes: usize) -> usize {
    quoted(name).len() + value_bytes.max(VALUE_BYTES) + 2
}
