//! Generates TypeScript types for synced state, matching the values that `sync` of `@rookery/client/state` provides.

use rookery_state::schema::{FieldKind, KeyKind};
use serde_json::json;

use super::{Definition, Type};

pub(super) fn source(named: &[(String, Definition)]) -> String {
    let define = |(name, definition): &(String, Definition)| match definition {
        Definition::Struct(fields) if fields.is_empty() => format!("\nexport type {name} = Record<never, never>;\n"),
        Definition::Struct(fields) => {
            let fields: String = fields.iter().map(|(name, of)| field(name, of)).collect();
            format!("\nexport interface {name} {{\n{fields}}}\n")
        }
        Definition::Enum(values) => {
            let values: Vec<String> = values.iter().map(|value| json!(value).to_string()).collect();
            format!("\nexport type {name} = {};\n", values.join(" | "))
        }
    };
    named.iter().map(define).collect()
}

fn field(name: &str, of: &Type) -> String {
    let is_plain =
        name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') && !name.starts_with(|c: char| c.is_ascii_digit());
    let name = if is_plain {
        name.to_owned()
    } else {
        json!(name).to_string()
    };
    match of {
        Type::Optional(_) | Type::Child(_) => format!("  {name}?: {};\n", written(of.present())),
        _ => format!("  {name}: {};\n", written(of)),
    }
}

fn written(of: &Type) -> String {
    match of {
        Type::Scalar(FieldKind::Bool) => "boolean".into(),
        Type::Scalar(FieldKind::Text) => "string".into(),
        Type::Scalar(FieldKind::Bytes) => "Uint8Array".into(),
        Type::Scalar(_) => "number".into(),
        Type::Named(name) => name.clone(),
        Type::Optional(_) | Type::Child(_) => format!("({} | undefined)", written(of.present())),
        Type::List(item) => format!("{}[]", written(item)),
        Type::Set(KeyKind::Text, _) => "Set<string>".into(),
        Type::Set(..) => "Set<number>".into(),
        Type::Map(KeyKind::Text, row) => format!("Map<string, {}>", written(row)),
        Type::Map(_, row) => format!("Map<number, {}>", written(row)),
    }
}
