//! Builds the schema of the input types that clients can pack, and decodes the binary records into which the node converts such inputs.
//! docs/reference/protocol.md has both formats.
//!
//! Invariant: the schema is the same text that wasm-sdk/typescript/sdk/input-schema.ts writes for the same declaration.

use std::any::TypeId;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Write;

use super::shape::{Field, Kind, Shape, Variant};
use super::values::Checked;
use super::words::{number, quoted};

/// The node's limits on an input schema. They mirror those in protocol/state/src/inputs/declared.rs.
const TEXT_BYTES_MAX: usize = 16 << 10;
const TYPES_MAX: usize = 128;
const JSON_BYTES_MAX: usize = 990;
const VALUE_BYTES: usize = 24;

/// The first byte of a binary input record. No JSON text starts with it.
const MARK: u8 = 0xC1;

/// The property names that every JavaScript object inherits. Inputs with a field of such a name are not packed, because the JavaScript
/// client would mistake the inherited property for a missing field's value.
const INHERITED: &str = "__defineGetter__ __defineSetter__ __lookupGetter__ __lookupSetter__ __proto__ constructor hasOwnProperty \
                         isPrototypeOf propertyIsEnumerable toLocaleString toString valueOf";

thread_local! {
    /// A cache of each input enum's variants that can be packed.
    static PACKED: RefCell<BTreeMap<TypeId, Vec<Packed>>> = const { RefCell::new(BTreeMap::new()) };
}

/// The layout of one input variant that can be packed.
struct Packed {
    position: usize,
    slots: Vec<Slot>,
}

/// How a field is represented in a binary input record.
enum Slot {
    /// The field is not in the record. Inputs that set this field stay JSON.
    Absent,
    Value,
    Struct(Vec<Slot>),
}

/// A list of fields converted for the input schema: their JSON declaration, record slots and maximum size.
struct Declared {
    json: String,
    slots: Vec<Slot>,
    /// The maximum size of these fields as JSON, in bytes.
    bytes: usize,
}

/// Returns the schema for the manifest; none if no type can be packed.
pub(super) fn schema_of(variants: &[Variant]) -> Option<String> {
    let texts: Vec<String> = declare(variants).into_iter().map(|(text, _)| text).collect();
    (!texts.is_empty()).then(|| format!("[{}]", texts.join(",")))
}

/// Decodes a binary input record of `T`, which has these `variants`. Returns `None` for any other payload. It validates the values again,
/// because a node stops clients from forging records only if the module declares this schema.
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

/// Skips the values of a missing struct's fields, which still occupy their slots in the record.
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

/// Returns the schema JSON for a numeric field: its kind, followed by its bounds, grid and rounding.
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

/// Returns the maximum size of a field in JSON, including its name, colon and comma.
fn bytes_of(name: &str, value_bytes: usize) -> usize {
    quoted(name).len() + value_bytes.max(VALUE_BYTES) + 2
}
